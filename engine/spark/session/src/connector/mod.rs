//! The seam between statements and table formats, after Spark's DataSource V2.
//!
//! A statement finds a [`Connector`] by a format's or a catalog's name, and asks it or one of its
//! [`SparkTable`]s. What a connector does not implement is refused.

mod lookup;
mod sink;
mod source;
pub mod stream_options;
mod table;
mod write;

pub use lookup::Connectors;
pub use sink::{InputCounts, Sink, SinkRequest, SinkSupport, as_relation};
pub use source::{MicroBatch, SOURCE_NAME, Source, SourceDefinition, SourceFormat, SourceRequest, part_of};
pub use table::{Declaration, SparkTable, TableReport, unsupported_operation};
pub use write::{ColumnMatch, OVERWRITE_MODE, WriteMode, WriteRequest, without_static_mode};

use crate::catalog::{Names, Table, TableName, no_table};
use crate::{Output, StatementContext};
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::logical_expr::LogicalPlan;
use firesteel_sources::catalog::{Catalog, Properties};
use firesteel_spark_plans::Rows;
use firesteel_spark_tree::{Condition, DataType, Expression, Options, Relation, SaveMode, TableDefinition};
use firesteel_stream::Timeline;
use std::sync::Arc;

#[derive(Debug, Clone, Copy, Default)]
pub struct Capabilities {
    /// Its tables have their own schema and history, so a path can name one, and reads can travel in time.
    pub is_versioned: bool,
    /// Whether a read may have the `predicates` of `spark.read.jdbc`.
    pub takes_predicates: bool,
    /// Whether a temporary view `USING` the format can be written like a table.
    pub has_writable_views: bool,
    /// Its own name for the option `partitionOverwriteMode`.
    pub overwrite_mode_option: Option<&'static str>,
    /// Whether `partitionOverwriteMode` also narrows `writeTo(…).overwrite(lit(True))`.
    pub truncates_dynamically: bool,
    /// Whether an `INSERT` by position casts what is unsafe, such as a string to a date.
    pub inserts_any_type: bool,
    /// A format that statements may name in the place of its own, to mean that of the data files.
    pub data_format: Option<&'static str>,
}

/// `spark.read.format(…).load(…)`
pub struct ReadRequest<'a> {
    /// The node that has all of the following.
    pub relation: &'a Relation,
    pub format: Option<&'a str>,
    pub schema: Option<&'a DataType>,
    pub options: &'a Options,
    pub paths: &'a [String],
}

/// A table format or a kind of server. It has no state: that is in the `extensions` of sessions and statements.
#[allow(unused_variables)]
pub trait Connector: Send + Sync {
    /// In lower case, as after `USING`.
    fn name(&self) -> &'static str;

    fn has_name(&self, format: &str) -> bool {
        format.eq_ignore_ascii_case(self.name())
    }

    fn capabilities(&self) -> Capabilities {
        Capabilities::default()
    }

    fn read(&self, names: &Names<'_>, request: &ReadRequest<'_>) -> Result<Rows, Condition> {
        Err(unsupported_format("spark.read", self.name()))
    }

    /// `df.write.format(format).save(path)`. The path is as the user has written it.
    fn save(
        &self,
        cx: &StatementContext<'_>,
        format: &str,
        path: Option<&str>,
        request: WriteRequest,
    ) -> Result<(), Condition> {
        Err(unsupported_format("df.write", format))
    }

    /// `CREATE TABLE`, or with `saved` a `saveAsTable` that does not append to an existing table.
    fn create(
        &self,
        cx: &StatementContext<'_>,
        new: TableDefinition,
        saved: Option<SaveMode>,
    ) -> Result<(), Condition> {
        Err(unsupported_format("CREATE TABLE", self.name()))
    }

    /// Reads nothing, so that a damaged table can still be dropped.
    fn open(&self, table: Table) -> Box<dyn SparkTable> {
        Box::new(table)
    }

    /// `` format.`/data/t` `` as an external table that no catalog has. Only for a versioned format.
    fn table_at(&self, cx: &StatementContext<'_>, path: &str) -> Result<Option<Table>, Condition> {
        Ok(None)
    }

    /// Also true for a table that cannot be read, if the connector can tell.
    fn has_table_at(&self, cx: &StatementContext<'_>, path: &str) -> Result<bool, Condition> {
        Ok(self.table_at(cx, path)?.is_some())
    }

    /// The error for a path that has no table.
    fn no_table_at(&self, cx: &StatementContext<'_>, path: &str) -> Condition {
        no_table(&[self.name().to_owned(), path.to_owned()])
    }

    /// The catalogs of its own that the settings configure. Reaches no server.
    fn catalogs(&self, settings: &Properties, runtime: &Arc<RuntimeEnv>) -> Vec<Arc<dyn Catalog>> {
        Vec::new()
    }

    /// Where names without a namespace are in a catalog; `None` if that is not one of its own.
    fn default_namespace(&self, settings: &Properties, catalog: &str) -> Option<String> {
        None
    }

    /// From one of its own catalogs.
    fn load_table(&self, cx: &StatementContext<'_>, name: &TableName) -> Result<Option<Table>, Condition> {
        cx.load_entry(name)
    }

    /// `CALL`; `None` if the procedure is not one of its own.
    fn call(
        &self,
        cx: &StatementContext<'_>,
        procedure: &[String],
        arguments: &[Expression],
    ) -> Result<Option<Output>, Condition> {
        Ok(None)
    }

    /// What a plan reads of its tables. A write to such an address drops the plan's cached rows.
    fn scanned_addresses(&self, plan: &LogicalPlan) -> datafusion::error::Result<Vec<String>> {
        Ok(Vec::new())
    }

    fn stream_source(
        &self,
        cx: &StatementContext<'_>,
        request: SourceRequest<'_>,
    ) -> Result<SourceDefinition, Condition> {
        Err(request.unsupported())
    }

    /// `None` if no stream can be written in this format.
    fn sink_support(&self, format: &str) -> Option<SinkSupport> {
        None
    }

    /// The request has been checked against [`Self::sink_support`].
    fn stream_sink(
        &self,
        cx: &StatementContext<'_>,
        request: SinkRequest,
        query_id: &str,
        timeline: &Timeline,
    ) -> Result<Box<dyn Sink>, Condition> {
        Err(unsupported_format("writeStream", self.name()))
    }

    /// `executeCommand`: a command for the system behind the connector.
    fn execute_command(
        &self,
        cx: &StatementContext<'_>,
        command: &str,
        options: Options,
    ) -> Result<Output, Condition> {
        Err(Condition::unsupported("executeCommand"))
    }

    /// Makes a table of Parquet files one of this format, without copying them.
    fn convert(
        &self,
        cx: &StatementContext<'_>,
        table: &[String],
        partition_columns: Vec<firesteel_spark_tree::Field>,
    ) -> Result<(), Condition> {
        Err(Condition::unsupported("CONVERT"))
    }

    /// Whether the error says that its server is away. A streaming query then waits.
    fn is_unreachable(&self, error: &Condition) -> bool {
        false
    }
}

fn unsupported_format(operation: &str, format: &str) -> Condition {
    Condition::unsupported(format!("{operation} with the format {format}"))
}
