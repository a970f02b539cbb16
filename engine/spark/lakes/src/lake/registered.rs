//! Lake tables in the registry, through which the default dialect and programs read and write them.

use super::delete_writer::DeleteWriter;
use super::write::{self, FileKind, WrittenFiles, is_mapped, set_overwrite};
use super::writer::{EncodedWriter, LakeWriter};
use super::{OpenTable, SparkFormat, catalog, lake_io, location, no_table};
use arrow::datatypes::Schema;
use async_trait::async_trait;
use datafusion::datasource::ViewTable;
use datafusion::error::Result;
use datafusion::execution::runtime_env::RuntimeEnv;
use firesteel_lake::catalog::IDENTIFIER;
use firesteel_lake::definition::id_of;
use firesteel_lake::evolution::of_query;
use firesteel_lake::{Definition, LakeError, LakeTable, Overwrite, Transaction, Transform, commit_all};
use firesteel_macros::outline_futures;
use firesteel_sources::codec::from_json;
use firesteel_sources::write::{CommitMessage, Committer, DataWriter, WritePlan, WriteRun};
use firesteel_sources::{Context, LoadedTable, SaveMode, TableFormat, TableSpec};
use firesteel_spark_files::format::{fields, files, session, source_error};
use firesteel_spark_files::{Files, options};
use firesteel_spark_tree::{Condition, DataType, Field};
use std::fmt;
use std::sync::Arc;

const OPTIONS: [&str; 4] = ["versionasof", "timestampasof", "compression", "maxrecordsperfile"];

#[derive(Debug)]
pub struct RegisteredFormat(pub &'static dyn SparkFormat);

impl RegisteredFormat {
    async fn open(
        &self,
        files: &Files<'_>,
        spec: &TableSpec,
        path: &str,
    ) -> Result<Option<Arc<dyn LakeTable>>, Condition> {
        let known = [&OPTIONS, self.0.change_feed_options()].concat();
        if let Some(name) = spec
            .options
            .keys()
            .find(|name| !known.contains(&name.as_str()) && !IDENTIFIER.contains(&name.as_str()))
        {
            return Err(options::invalid(format!(
                "this {} table cannot have the option {name}; there are {}",
                self.0.name(),
                known.join(", ")
            )));
        }
        match IDENTIFIER.map(|key| spec.options.get(key)) {
            [None, None, None] => self.0.open(&lake_io(files), &location(path)?, &location(path)?).await,
            [Some(name), Some(namespace), Some(table)]
                if let Some(found) = catalog(files.settings, name, files.state.runtime_env()) =>
            {
                found?
                    .load_table(namespace, table)
                    .await?
                    .map(Some)
                    .ok_or_else(|| no_table(self.0.name(), path))
            }
            _ => Err(options::invalid("a table of a catalog is named as catalog.namespace.table")),
        }
    }

    async fn plan(
        &self,
        files: &Files<'_>,
        spec: &TableSpec,
        path: &str,
        given: &[Field],
        mode: &SaveMode,
    ) -> Result<Option<WritePlan>, Condition> {
        let old = self.open(files, spec, path).await?;
        let overwrite = match mode {
            _ if self.0.change_feed_options().iter().any(|name| spec.options.contains_key(*name)) => {
                return Err(options::invalid("a change feed cannot be written"));
            }
            _ if self.0.version(files, &spec.options)?.is_some() => {
                return Err(options::invalid("an earlier version cannot be written"));
            }
            SaveMode::Ignore if old.is_some() => return Ok(None),
            SaveMode::ErrorIfExists if old.is_some() => {
                return Err(self.0.condition(
                    LakeError::PathExists,
                    format!("{} exists", firesteel_common::redacted(path)),
                ));
            }
            SaveMode::Append | SaveMode::Ignore | SaveMode::ErrorIfExists => None,
            SaveMode::Overwrite => Some(Overwrite::All),
            SaveMode::OverwritePartitions => Some(Overwrite::Partitions),
            SaveMode::OverwriteWhere(_) => return Err(needs_spark("overwriting named partitions")),
        };
        let table = match old {
            Some(table) => table,
            None => {
                let columns = self.0.new_columns(&of_query(given));
                let definition = self.0.with_columns(&Definition::default(), columns, &spec.partition_by)?;
                self.0.stage(&lake_io(files), &location(path)?, &location(path)?, definition)?
            }
        };
        let partition_columns =
            check_table(self.0, table.as_ref(), &self.0.stored_columns(given.to_vec()), &spec.partition_by)?;

        firesteel_lake::keys::check_settings(table.as_ref(), "write", files.settings)?;
        let mut transaction = Transaction::begin(table, "WRITE");
        transaction.info.user = firesteel_sources::authorization::user_name("");
        let mode = if overwrite.is_some() { "Overwrite" } else { "Append" };
        transaction.info.parameters.insert("mode", mode.to_owned());
        if let Some(scope) = overwrite {
            transaction.base().check_removal()?;
            set_overwrite(files, &mut transaction, scope)?;
        }

        let committer = Arc::new(LakeCommitter {
            written: WrittenFiles::of(&transaction)?,
            transaction: transaction.clone(),
        });
        let plan = write::plan(
            files,
            &transaction,
            FileKind::Data,
            &spec.options,
            partition_columns,
            Default::default(),
            committer,
        )?;

        // So the engine checks NOT NULL.
        let fields = plan.schema.fields().iter().zip(&transaction.definition().columns);
        let fields = fields.map(|(field, column)| field.as_ref().clone().with_nullable(column.nullable));
        Ok(Some(WritePlan { schema: Arc::new(Schema::new(Vec::from_iter(fields))), ..plan }))
    }
}

#[async_trait]
#[outline_futures]
impl TableFormat for RegisteredFormat {
    fn name(&self) -> &str {
        self.0.name()
    }

    async fn read(&self, spec: &TableSpec, cx: &Context<'_>) -> Result<LoadedTable> {
        let (session, path) = (session(cx), spec.path()?);
        let files = files(cx, &session);
        let read = async {
            match self.open(&files, spec, path).await? {
                Some(table) => OpenTable::new(self.0, table).read(&files, &spec.options).await,
                None => Err(self.0.no_table(&files, path).await),
            }
        };
        let scan = read.await.map_err(source_error)?;
        Ok(LoadedTable {
            provider: Arc::new(ViewTable::new(scan.plan, None)),
            partition_by: scan.partition_by,
        })
    }

    async fn write(&self, spec: &TableSpec, mode: &SaveMode, cx: &Context<'_>) -> Result<Option<WritePlan>> {
        let given = fields(spec.write_schema()?)?;
        self.plan(&files(cx, &session(cx)), spec, spec.path()?, &given, mode).await.map_err(source_error)
    }

    fn decode_writer(&self, bytes: &[u8]) -> Result<Arc<dyn DataWriter>> {
        Ok(match from_json::<EncodedWriter<LakeWriter, DeleteWriter>>(bytes)? {
            EncodedWriter::Rows(writer) => Arc::new(writer),
            EncodedWriter::Deletes(writer) => Arc::new(writer),
        })
    }
}

/// The indexes of the partition columns. Only Spark's resolver fits rows to other columns, checks them, and
/// computes partition values.
fn check_table(
    format: &dyn SparkFormat,
    table: &dyn LakeTable,
    given: &[Field],
    partition_by: &[String],
) -> Result<Vec<usize>, Condition> {
    let definition = table.definition();
    let columns = table.columns(definition)?;
    let has_plain_files = format.rules().has_plain_files;

    let index = |id: i32| definition.columns.iter().position(|column| id_of(column) == Some(id));
    let indexes = definition
        .partitioning
        .iter()
        .map(|field| index(field.source_id).filter(|_| field.transform == Transform::Identity));
    let has_lengths = columns.declared.iter().any(|column| column.data_type.has_lengths());
    let indexes = indexes.collect::<Option<_>>().filter(|_| !has_lengths);
    let indexes = indexes
        .ok_or_else(|| needs_spark("writing a table with hidden partitioning or lengths of strings"))?;

    let [own, given] =
        [&columns.logical, given].map(|fields| DataType::Struct(fields.to_vec()).simple_string());
    if own != given && !(has_plain_files && own.eq_ignore_ascii_case(&given)) {
        let message = format!("the table has the columns {own}, and the rows {given}");
        return Err(format.condition(LakeError::LayoutMismatch, message));
    }

    let own = definition.partitioning_sql().join(", ");
    if !partition_by.is_empty() && !partition_by.join(", ").eq_ignore_ascii_case(&own) {
        return Err(
            format.condition(LakeError::LayoutMismatch, format!("the table is partitioned by ({own})"))
        );
    }

    // Plain files take a NULL in any field.
    let has_required =
        |part: &DataType| matches!(part, DataType::Struct(all) if all.iter().any(|one| !one.nullable));
    let needs_more = |(logical, physical): (&Field, &Field)| {
        is_mapped(logical, physical) || logical.data_type.contains(&has_required)
    };
    if !format.row_checks(definition)?.is_empty()
        || definition.columns.iter().any(|column| column.generation().is_some())
        || has_plain_files && columns.logical.iter().zip(&columns.physical).any(needs_more)
    {
        return Err(needs_spark("writing a table with constraints, generated columns or mapped structs"));
    }
    Ok(indexes)
}

fn needs_spark(what: &str) -> Condition {
    Condition::unsupported(format!("{what} in the default dialect")).instead("--dialect spark")
}

struct LakeCommitter {
    written: WrittenFiles,
    transaction: Transaction,
}

impl fmt::Debug for LakeCommitter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "LakeCommitter({})", self.transaction.base().name())
    }
}

#[async_trait]
impl Committer for LakeCommitter {
    async fn begin(&self, _: &WriteRun, _: &RuntimeEnv) -> Result<()> {
        Ok(())
    }

    async fn commit(&self, run: &WriteRun, messages: &[CommitMessage], runtime: &RuntimeEnv) -> Result<()> {
        self.written.commit(run, messages, runtime).await?;
        // A program may run one plan several times.
        let mut transaction = self.transaction.clone();
        transaction.id = uuid::Uuid::new_v4();
        transaction.add(self.written.take());
        transaction.record_output();
        commit_all(&[transaction]).await.map(drop).map_err(source_error)
    }

    async fn abort(&self, run: &WriteRun, runtime: &RuntimeEnv) {
        self.written.abort(run, runtime).await;
    }

    fn shared_directory(&self) -> Option<std::path::PathBuf> {
        self.written.shared_directory()
    }
}
