//! Plain files in a directory, and the formats of the registry that have no connector of their own.

mod clean_source;
mod create;
mod entry;
mod file_log;
mod metastore;
mod registration;
mod scan;
mod stream_sink;
mod stream_source;
pub(crate) mod write;

use crate::write_options::{check_no_transforms, required_path};
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::logical_expr::LogicalPlan;
use firesteel_hive::MetastoreCatalog;
use firesteel_sources::catalog::{Catalog, Properties};
use firesteel_spark_files::{files_of, is_built_in};
use firesteel_spark_plans::Rows;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::catalog::{Names, Table};
use firesteel_spark_session::connector::{
    Connector, ReadRequest, Sink, SinkRequest, SinkSupport, SourceDefinition, SourceRequest, SparkTable,
    WriteRequest,
};
use firesteel_spark_settings::{check_no_lake_options, check_no_lake_properties};
use firesteel_spark_tree::{Condition, MetadataChange, Options, SaveMode, TableChange, TableDefinition};
use firesteel_state::OutputMode;
use firesteel_stream::Timeline;
use std::sync::Arc;

pub struct FileConnector;

impl Connector for FileConnector {
    fn name(&self) -> &'static str {
        "files"
    }

    fn has_name(&self, _: &str) -> bool {
        false
    }

    fn read(&self, names: &Names<'_>, request: &ReadRequest<'_>) -> Result<Rows, Condition> {
        check_no_lake_options(names.cx.format_or_default(request.format), request.options)?;
        names.bound_files(request).or_else(|error| {
            let is_parquet = names.cx.format_or_default(request.format).eq_ignore_ascii_case("parquet");
            let may_be_delta = is_parquet && error.name == "UNSUPPORTED_FEATURE";
            may_be_delta.then(|| crate::delta::read_as_parquet(names, request)).flatten().ok_or(error)
        })
    }

    fn save(
        &self,
        cx: &StatementContext<'_>,
        format: &str,
        path: Option<&str>,
        request: WriteRequest,
    ) -> Result<(), Condition> {
        cx.check_format(format)?;
        write::check_given_options(format, &request)?;
        let path = cx.data_path(required_path(path)?)?;
        let at_risk = write::partitions_at_risk(cx, &path, &request);
        write::write_files(
            cx,
            &cx.resolve(&request.input)?,
            format,
            write::Destination::directory(&path),
            &request,
        )?;
        if !at_risk.is_empty() {
            cx.engine
                .notify(crate::lost_partitions::notice_of_path(&firesteel_common::redacted(&path), &at_risk));
        }
        Ok(())
    }

    fn create(
        &self,
        cx: &StatementContext<'_>,
        new: TableDefinition,
        saved: Option<SaveMode>,
    ) -> Result<(), Condition> {
        cx.check_no_transaction("CREATE TABLE")?;
        check_no_transforms(&new)?;
        let format = cx.format_or_default(new.format.as_deref());
        check_no_lake_options(format, &new.options)?;
        // Whoever names the format may mean them for a later `CONVERT TO DELTA`.
        if new.format.is_none() {
            check_no_lake_properties(format, &new.properties)?;
        }

        if new.query.is_none() {
            return create::declare(cx, new);
        }

        create::create_table_as(cx, new, saved)
    }

    fn open(&self, table: Table) -> Box<dyn SparkTable> {
        Box::new(FileTable(table))
    }

    fn catalogs(&self, settings: &Properties, runtime: &Arc<RuntimeEnv>) -> Vec<Arc<dyn Catalog>> {
        Vec::from_iter(MetastoreCatalog::of_session(settings, runtime).map(|catalog| Arc::new(catalog) as _))
    }

    fn scanned_addresses(&self, plan: &LogicalPlan) -> datafusion::error::Result<Vec<String>> {
        files_of(plan)
    }

    fn stream_source(
        &self,
        cx: &StatementContext<'_>,
        request: SourceRequest<'_>,
    ) -> Result<SourceDefinition, Condition> {
        if !is_built_in(&request.format) {
            return Err(request.unsupported());
        }
        if request.table.is_none() {
            check_no_lake_options(&request.format, &request.options.0)?;
        }
        let path = cx.data_path(request.required_path()?)?;
        stream_source::define(
            cx,
            request.format,
            path,
            (request.schema, request.table.is_some()),
            request.options,
        )
    }

    fn sink_support(&self, format: &str) -> Option<SinkSupport> {
        is_built_in(format).then_some(SinkSupport { output_modes: &[OutputMode::Append], writes_files: true })
    }

    fn stream_sink(
        &self,
        cx: &StatementContext<'_>,
        request: SinkRequest,
        _: &str,
        timeline: &Timeline,
    ) -> Result<Box<dyn Sink>, Condition> {
        check_no_lake_options(&request.format, &request.options.0)?;
        if let Some(name) = &request.table
            && let Some(table) = cx.find_stored(name)?
        {
            metastore::check_writable(&table)?;
            if table.is_in_metastore() && table.is_hive_serde() {
                return Err(Condition::unsupported("a stream into a metastore's table that is STORED AS")
                    .instead("foreachBatch with insertInto"));
            }
        }
        Ok(Box::new(stream_sink::FileSink::open(cx, request, timeline)?))
    }
}

struct FileTable(Table);

impl FileTable {
    fn format(&self) -> &str {
        self.0.files().map_or("", |files| &files.format)
    }
}

impl SparkTable for FileTable {
    fn entry(&self) -> &Table {
        &self.0
    }

    fn scan(&self, names: &Names<'_>, options: &Options) -> Result<Rows, Condition> {
        check_no_lake_options(self.format(), options)?;
        scan::scan_table(names, &self.0, options)
    }

    fn write(&self, cx: &StatementContext<'_>, request: WriteRequest) -> Result<(), Condition> {
        write::check_given_options(self.format(), &request)?;
        write::insert(cx, &self.0, request)
    }

    fn truncate(&self, cx: &StatementContext<'_>) -> Result<(), Condition> {
        if !self.0.files().is_some_and(|files| files.is_managed) {
            return Err(Condition::unsupported("TRUNCATE of an external table"));
        }
        cx.delete_rows(&self.0, None)
    }

    fn alter(&self, cx: &StatementContext<'_>, change: TableChange) -> Result<(), Condition> {
        match &change {
            TableChange::Metadata(MetadataChange::SetProperties(new)) => {
                check_no_lake_properties(self.format(), new)?;
            }
            TableChange::AddColumns(added) => {
                cx.check_not_null(self.format(), &Vec::from_iter(added.iter().map(|new| new.field.clone())))?;
            }
            _ => {}
        }
        cx.alter_entry(&self.0, change)
    }
}
