//! The default dialect's file formats as table formats.

use crate::store::address;
use crate::tables::factory::{FileTables, directory_columns};
use crate::tables::undeclared::lake_table;
use crate::tables::write::{FileType, Layout, SinkWriter, single_file};
use async_trait::async_trait;
use datafusion::arrow::datatypes::SchemaRef;
use datafusion::common::{DFSchema, TableReference, config_err, plan_err};
use datafusion::datasource::listing::ListingTableUrl;
use datafusion::error::Result;
use datafusion::execution::SessionState;
use datafusion::logical_expr::CreateExternalTable;
use datafusion::physical_plan::empty::EmptyExec;
use firesteel_macros::outline_futures;
use firesteel_operators::{Arrangement, Spread};
use firesteel_sources::authorization::{PathAccess, authorize_paths};
use firesteel_sources::codec::from_json;
use firesteel_sources::directory::{self, DirectoryTarget};
use firesteel_sources::write::{CommitProtocol, DataWriter, WritePlan, directory_write};
use firesteel_sources::{Context, LoadedTable, SaveMode, SourceError, TableFormat, TableSpec};
use std::collections::BTreeMap;
use std::sync::Arc;

/// DataFusion's option of a `COPY`, and its setting.
const KEEP_PARTITION_COLUMNS: &str = "execution.keep_partition_by_columns";
const SINGLE_FILE: &str = "single_file_output";

#[async_trait]
#[outline_futures]
impl TableFormat for FileType {
    fn name(&self) -> &str {
        self.registry_name()
    }

    async fn read(&self, table: &TableSpec, cx: &Context<'_>) -> Result<LoadedTable> {
        let schema = table.schema.clone().map_or_else(|| Ok(DFSchema::empty()), DFSchema::try_from)?;
        let (name, format) = (TableReference::bare("files"), FileType::name(*self).to_uppercase());
        let mut statement = CreateExternalTable::builder(name, "", format, Arc::new(schema)).build();
        statement.locations.clone_from(&table.paths);
        statement.options =
            table.options.iter().map(|(key, value)| (format!("format.{key}"), value.clone())).collect();
        statement.table_partition_cols.clone_from(&table.partition_by);
        if let Some(schema) = table.schema.as_ref().filter(|_| table.partition_by.is_empty()) {
            statement.table_partition_cols = directory_columns(cx.state, &statement).await?;
            statement.table_partition_cols.retain(|column| schema.index_of(column).is_ok());
        }
        let table = FileTables::open(cx.state, &statement).await?;
        let partition_by = table.place.partition_columns.iter().map(|(name, _)| name.clone()).collect();
        Ok(LoadedTable { provider: Arc::new(table), partition_by })
    }

    async fn write(&self, table: &TableSpec, mode: &SaveMode, cx: &Context<'_>) -> Result<Option<WritePlan>> {
        let location = ListingTableUrl::parse(table.path()?)?;
        if matches!(mode, SaveMode::ErrorIfExists | SaveMode::Ignore)
            && directory::exists(cx.state.runtime_env(), &location.object_store(), location.prefix()).await?
        {
            let message =
                format!("{} exists; overwrite it, or append to it", address::as_written(location.as_str()));
            return if *mode == SaveMode::Ignore {
                Ok(None)
            } else {
                Err(SourceError::new("42K04", message).into())
            };
        }
        let write = FileWrite {
            file_type: *self,
            location: &location,
            options: table.options.clone(),
            schema: table.write_schema()?,
            partition_by: &table.partition_by,
        };
        write.plan(mode, cx.state).await.map(Some)
    }

    fn decode_writer(&self, bytes: &[u8]) -> Result<Arc<dyn DataWriter>> {
        Ok(Arc::new(from_json::<SinkWriter>(bytes)?))
    }
}

/// Rows for a file or a directory.
pub(super) struct FileWrite<'a> {
    pub file_type: FileType,
    pub location: &'a ListingTableUrl,
    pub options: BTreeMap<String, String>,
    pub schema: &'a SchemaRef,
    pub partition_by: &'a [String],
}

impl FileWrite<'_> {
    pub async fn plan(mut self, mode: &SaveMode, state: &SessionState) -> Result<WritePlan> {
        let tag = self.options.remove(firesteel_sources::replacement::FILE_TAG);
        let layout = self.layout(mode, state)?;
        let (store, path) = (self.location.object_store(), self.location.prefix().clone());
        let target = firesteel_sources::files::error::address(&store, &path);
        authorize_paths(state.runtime_env(), &[target], PathAccess::PlainWrite).await?;

        // A sink that never runs, so that wrong options are refused before any task starts.
        let (nothing, config) =
            (EmptyExec::new(Arc::clone(self.schema)), single_file(&store, &path, self.schema)?);
        let format = self.file_type.format(state, &self.options)?;
        format.create_writer_physical_plan(Arc::new(nothing), state, config, None).await?;
        let (commit, is_one_task) = match layout {
            Layout::SingleFile { .. } => (CommitProtocol::ByWriter, true),
            _ => {
                let objects = state.runtime_env().object_store(&store)?;
                if *mode != SaveMode::Overwrite
                    && let Some(table) = lake_table(objects.as_ref(), self.location).await
                {
                    return plan_err!(
                        "the target is a table of {}, which would never show these rows\nhint: write them STORED AS {}",
                        table.format,
                        table.format_name().to_uppercase()
                    );
                }
                let target = DirectoryTarget { store, path, write: directory_write(mode, false) };
                // This is how DataFusion's users ask for one file in a directory.
                let wants_one = state.config_options().execution.minimum_parallel_output_files.get() == 1;
                (CommitProtocol::Directory(target), wants_one)
            }
        };
        let partition_columns = self.partition_by.iter().filter_map(|name| self.schema.index_of(name).ok());
        let spread = if is_one_task { Spread::One } else { Spread::Rebalanced(partition_columns.collect()) };
        Ok(WritePlan {
            schema: Arc::clone(self.schema),
            writer: Arc::new(SinkWriter { file_type: self.file_type, options: self.options, layout, tag }),
            commit,
            arrangement: Arrangement { spread, ..Arrangement::default() },
        })
    }

    fn layout(&mut self, mode: &SaveMode, state: &SessionState) -> Result<Layout> {
        let keeps_columns = self.flag(KEEP_PARTITION_COLUMNS)?;
        let keeps_columns =
            keeps_columns.unwrap_or(state.config_options().execution.keep_partition_by_columns);
        let is_single_file = self.flag(SINGLE_FILE)?.unwrap_or_else(|| is_file(self.location));
        if *mode != SaveMode::Append && self.location.get_glob().is_some() {
            return plan_err!(
                "a table whose location is a pattern cannot be overwritten\nhint: name its directory"
            );
        }
        if self.partition_by.is_empty() {
            let (store, path) =
                (self.location.object_store().to_string(), self.location.prefix().to_string());
            return Ok(match is_single_file {
                true => Layout::SingleFile { store, path },
                false => Layout::Directory { keeps_schema: *mode != SaveMode::Append },
            });
        }
        if !keeps_columns && self.schema.fields().iter().all(|field| self.partition_by.contains(field.name()))
        {
            return plan_err!("nothing is left for the files: all columns are in PARTITIONED BY");
        }
        Ok(Layout::Partitioned { by: self.partition_by.to_vec(), keeps_columns })
    }

    fn flag(&mut self, name: &str) -> Result<Option<bool>> {
        match self.options.remove(name).map(|value| value.trim().to_lowercase()).as_deref() {
            None => Ok(None),
            Some("true") => Ok(Some(true)),
            Some("false") => Ok(Some(false)),
            Some(other) => config_err!("{name} is '{other}', and should be true or false"),
        }
    }
}

/// Whether the target of a write means a file: it has an extension, and no slash at its end.
pub(super) fn is_file(location: &ListingTableUrl) -> bool {
    !location.is_collection() && location.file_extension().is_some()
}
