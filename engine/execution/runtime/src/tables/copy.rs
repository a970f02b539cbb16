//! `COPY … TO` as a write of a table format.

use crate::notices;
use crate::store::address;
use crate::tables::factory::{plain_options, plain_path};
use crate::tables::format::is_file;
use crate::tables::names::is_hidden;
use crate::tables::write::FileType;
use async_trait::async_trait;
use datafusion::arrow::datatypes::SchemaRef;
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::config::{ConfigEntry, ConfigFileType, ConfigOptions, TableOptions};
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{TableReference, config_err, internal_err, plan_err};
use datafusion::datasource::file_format::csv::CsvFormatFactory;
use datafusion::datasource::file_format::json::JsonFormatFactory;
use datafusion::datasource::file_format::parquet::ParquetFormatFactory;
use datafusion::datasource::file_format::{FileFormatFactory, file_type_to_format};
use datafusion::datasource::listing::ListingTableUrl;
use datafusion::datasource::provider_as_source;
use datafusion::error::Result;
use datafusion::logical_expr::dml::{CopyTo, InsertOp};
use datafusion::logical_expr::{DmlStatement, Expr, LogicalPlan, TableType, WriteOp};
use datafusion::optimizer::AnalyzerRule;
use datafusion::physical_plan::ExecutionPlan;
use firesteel_macros::outline_futures;
use firesteel_sources::authorization::{Privilege, authorize_paths};
use firesteel_sources::write::CommitProtocol;
use firesteel_sources::{Context, Registry, SaveMode, TableSpec};
use futures::{StreamExt, TryStreamExt};
use std::collections::HashMap;
use std::future::ready;
use std::sync::Arc;

/// The option that says what becomes of the files in the target.
const OVERWRITE: &str = "overwrite";

/// Makes each `COPY` an insert into its target, so that it is planned as every other write is.
#[derive(Debug)]
pub struct CopyAsInsert;

impl AnalyzerRule for CopyAsInsert {
    fn analyze(&self, plan: LogicalPlan, _config: &ConfigOptions) -> Result<LogicalPlan> {
        let plan = plan.transform_down(|node| match node {
            LogicalPlan::Copy(copy) => Ok(Transformed::complete(as_insert(copy)?)),
            LogicalPlan::Analyze(_) | LogicalPlan::Explain(_) => Ok(Transformed::no(node)),
            other => Ok(Transformed::new(other, false, TreeNodeRecursion::Stop)),
        });
        Ok(plan?.data)
    }

    fn name(&self) -> &str {
        "copy_as_insert"
    }
}

fn as_insert(copy: CopyTo) -> Result<LogicalPlan> {
    let mut options = options_in(file_type_to_format(&copy.file_type)?.as_ref());
    options.extend(copy.options);
    let mut options = plain_options(&options)?;
    let mode = match options.remove(OVERWRITE).map(|value| value.to_lowercase()).as_deref() {
        None => None,
        Some("false") => Some(SaveMode::Append),
        Some("true") => Some(SaveMode::Overwrite),
        Some("partitions") if copy.partition_by.is_empty() => {
            return config_err!("{OVERWRITE} 'partitions' needs PARTITIONED BY");
        }
        Some("partitions") => Some(SaveMode::OverwritePartitions),
        Some(other) => {
            return config_err!("{OVERWRITE} is '{other}', and should be true, false or 'partitions'");
        }
    };
    let name = copy.file_type.get_ext();
    let (format, path) = match FileType::named(&name) {
        Some(file_type) => (file_type.registry_name().to_owned(), copy.output_url),
        None if name == "jdbc" => (name, copy.output_url),
        None if is_file(&ListingTableUrl::parse(&copy.output_url)?) => {
            return plan_err!(
                "{name} is written as a directory, not as one file\nhint: end the target with a /"
            );
        }
        None => (name, plain_path(&copy.output_url)),
    };
    let schema = Arc::clone(copy.input.schema().inner());
    let table = TableSpec {
        format,
        paths: vec![path],
        options,
        schema: Some(Arc::clone(&schema)),
        partition_by: copy.partition_by,
    };
    let target = provider_as_source(Arc::new(CopyTarget { table, schema, mode }));
    let insert = WriteOp::Insert(InsertOp::Append);
    Ok(LogicalPlan::Dml(DmlStatement::new(TableReference::bare("files"), target, insert, copy.input)))
}

/// The options that a program has put into one of DataFusion's own format factories.
fn options_in(factory: &dyn FileFormatFactory) -> HashMap<String, String> {
    let (mut said, mut metadata) = (TableOptions::new(), HashMap::new());
    if let Some(CsvFormatFactory { options: Some(csv) }) = factory.downcast_ref() {
        said.set_config_format(ConfigFileType::CSV);
        said.csv = csv.clone();
    } else if let Some(JsonFormatFactory { options: Some(json) }) = factory.downcast_ref() {
        said.set_config_format(ConfigFileType::JSON);
        said.json = json.clone();
    } else if let Some(ParquetFormatFactory { options: Some(parquet) }) = factory.downcast_ref() {
        said.set_config_format(ConfigFileType::PARQUET);
        said.parquet = parquet.clone();
        metadata.clone_from(&parquet.key_value_metadata);
    } else {
        return HashMap::new();
    }
    let defaults =
        TableOptions { current_format: said.current_format.clone(), ..TableOptions::new() }.entries();
    let is_said =
        |entry: &ConfigEntry| !defaults.iter().any(|d| d.key == entry.key && d.value == entry.value);
    let entries =
        said.entries().into_iter().filter(is_said).filter_map(|entry| Some((entry.key, entry.value?)));
    let metadata = metadata
        .into_iter()
        .map(|(key, value)| (format!("format.metadata::{key}"), value.unwrap_or_default()));
    entries.chain(metadata).collect()
}

#[derive(Debug)]
struct CopyTarget {
    table: TableSpec,
    schema: SchemaRef,
    /// `None` where the statement does not say.
    mode: Option<SaveMode>,
}

#[async_trait]
#[outline_futures]
impl TableProvider for CopyTarget {
    fn schema(&self) -> SchemaRef {
        Arc::clone(&self.schema)
    }

    fn table_type(&self) -> TableType {
        TableType::Base
    }

    async fn scan(
        &self,
        _session: &dyn Session,
        _projection: Option<&Vec<usize>>,
        _filters: &[Expr],
        _limit: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        internal_err!("the target of a COPY is not read")
    }

    async fn insert_into(
        &self,
        session: &dyn Session,
        input: Arc<dyn ExecutionPlan>,
        _insert: InsertOp,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let (registry, mode) = (Registry::of(session), self.mode.as_ref().unwrap_or(&SaveMode::Append));
        let format = registry.format(&self.table.format)?;
        authorize_paths(session.runtime_env(), &self.table.paths, Privilege::Modify).await?;
        let Some(write) = format.write(&self.table, mode, &Context::new(session, &registry)?).await? else {
            return internal_err!("the format {} has skipped a COPY", format.name());
        };
        match (&write.commit, &self.mode) {
            (CommitProtocol::ByWriter, Some(SaveMode::Append)) => {
                return plan_err!(
                    "a single file is always replaced\nhint: leave {OVERWRITE} out, or write to a directory"
                );
            }
            (CommitProtocol::Directory(target), None) => {
                let store = session.runtime_env().object_store(&target.store)?;
                let is_data = |path: &object_store::path::Path| {
                    !path
                        .prefix_match(&target.path)
                        .into_iter()
                        .flatten()
                        .any(|part| is_hidden(part.as_ref()))
                };
                let mut files =
                    store.list(Some(&target.path)).try_filter(|file| ready(is_data(&file.location)));
                // The write itself says what is wrong with a target that cannot be listed.
                if let Some(Ok(_)) = files.next().await {
                    let shown = address::as_written(self.table.path()?);
                    let notice = format!(
                        "{shown} has files already, and COPY adds to them; OPTIONS ({OVERWRITE} true) replaces them, and OPTIONS \
                         ({OVERWRITE} false) adds without this notice"
                    );
                    notices::say(session, &notice);
                }
            }
            _ => {}
        }
        write.keeping_order_of(input)
    }
}
