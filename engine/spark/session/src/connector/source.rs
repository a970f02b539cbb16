//! What `readStream` reads. A definition belongs to a DataFrame, and an open source to one run of a query.

use super::stream_options::StreamOptions;
use crate::PartitionLag;
use crate::catalog::Table;
use crate::context::StatementContext;
use crate::directory::Directory;
use crate::errors::{invalid_stream, of_engine};
use crate::session::Registered;
use crate::tables::stored;
use arrow::datatypes::SchemaRef;
use datafusion::catalog::{Session, TableProvider};
use datafusion::datasource::{TableType, provider_as_source};
use datafusion::error::DataFusionError;
use datafusion::logical_expr::{Expr, LogicalPlanBuilder};
use datafusion::physical_plan::ExecutionPlan;
use firesteel_macros::outline_futures;
use firesteel_sources::authorization::Privilege;
use firesteel_spark_files::{Scan, format_name};
use firesteel_spark_plans::{MessageFields, Resolved, Rows, StreamContext};
use firesteel_spark_tree::{Condition, DataType, Field, Node, Options};
use firesteel_stream::Offset;
use std::sync::Arc;

/// What `readStream` says of its source.
pub struct SourceRequest<'a> {
    pub format: String,
    pub schema: Option<DataType>,
    /// As the user has written it, or the table's location.
    pub path: Option<String>,
    pub table: Option<&'a Table>,
    pub options: StreamOptions,
}

impl SourceRequest<'_> {
    pub fn required_path(&self) -> Result<&str, Condition> {
        let message = "a stream of files needs a path: load(\"…\")";
        self.path.as_deref().ok_or_else(|| invalid_stream("PATH_NOT_SPECIFIED", message))
    }

    pub fn check_no_path(&self) -> Result<(), Condition> {
        self.path.as_ref().map_or(Ok(()), |_| Err(self.refused("reads no path; call load() without one")))
    }

    pub fn check_no_schema(&self) -> Result<(), Condition> {
        self.schema.as_ref().map_or(Ok(()), |_| Err(self.refused("has its own schema; leave out .schema(…)")))
    }

    fn refused(&self, why: &str) -> Condition {
        invalid_stream("UNSUPPORTED_STREAMING_SOURCE", format!("{} {why}", self.format))
    }

    pub fn unsupported(&self) -> Condition {
        let nearest = "a stream of files, of a lake table, and of kafka, rate, rate-micro-batch and socket";
        Condition::unsupported(format!("readStream of the format {}", self.format)).instead(nearest)
    }
}

/// The batch of a streaming query, while the query is resolved for it.
pub trait MicroBatch: StreamContext {
    /// Makes `rand()` and `uuid()` differ from batch to batch.
    fn salt(&self) -> i64;

    /// `None` in the first pass, which only notes the source.
    fn rows_of(&self, source: &Arc<SourceDefinition>) -> Option<Rows>;
}

pub trait Source: Send {
    /// For `availableNow`: no batch goes beyond what there is now.
    fn pin(&mut self, cx: &StatementContext<'_>) -> Result<(), Condition>;

    /// Where the batch after `start` ends. It `is_capped` by options such as `maxFilesPerTrigger`. Without new data: `start`, or `None`.
    fn next_offset(
        &mut self,
        cx: &StatementContext<'_>,
        start: &Offset,
        is_capped: bool,
    ) -> Result<Offset, Condition>;

    /// The rows between two offsets, and their number if that is known. Nothing before `start` is asked for again.
    fn read(
        &mut self,
        cx: &StatementContext<'_>,
        start: &Offset,
        end: &Offset,
    ) -> Result<(Rows, Option<u64>), Condition>;

    /// Whether the tasks that read a batch count it. Otherwise a job does, which is better where metadata has the
    /// count, or where a scan skips rows for a filter.
    fn is_counted_while_read(&self) -> bool {
        false
    }

    /// Whether the columns that are read decide which records are corrupt.
    fn has_parse_mode(&self) -> bool {
        false
    }

    /// The batch that ends here is committed, and is never read again.
    fn commit(&mut self, _planner: &StatementContext<'_>, _end: &Offset) {}

    /// For a query's progress: the newest offset that it has seen.
    fn latest_offset(&self) -> Offset {
        None
    }

    /// For a query's progress, after the batch that ends here.
    fn metrics(&self, _end: &Offset) -> Options {
        Options::new()
    }

    /// Whether the last batch was capped, and has left data.
    fn is_behind(&self) -> bool {
        false
    }

    /// What waits behind this offset, if the source can tell.
    fn lag(
        &self,
        _planner: &StatementContext<'_>,
        _committed: &Offset,
    ) -> Result<Vec<PartitionLag>, Condition> {
        Ok(Vec::new())
    }
}

pub trait SourceFormat: Send + Sync {
    /// What a query's progress calls it.
    fn name(&self) -> String;

    /// `directory` is the source's own in the checkpoint.
    fn open(&self, cx: &StatementContext<'_>, directory: Directory) -> Result<Box<dyn Source>, Condition>;
}

/// The option with what `readStream.name(…)` says. No user's option has a blank in its name.
pub const SOURCE_NAME: &str = "source name";

pub struct SourceDefinition {
    pub given_name: Option<String>,
    pub schema: Vec<Field>,
    /// With the column that describes a row's file, if there is one.
    plan_schema: SchemaRef,
    message_fields: Option<Arc<dyn MessageFields>>,
    format: Box<dyn SourceFormat>,
}

impl SourceDefinition {
    /// `table` is what `read` names, if it names one.
    pub fn of(cx: &StatementContext<'_>, read: &Node, table: Option<&Table>) -> Result<Arc<Self>, Condition> {
        if let Node::Read { format: Some(format), schema, options, paths } = read
            && let Some(source) = cx.session.registered(Registered::Source, format)
        {
            let mut options = options.clone();
            let given_name = options.remove(SOURCE_NAME);
            let definition = crate::python_streams::define(cx, source, schema.as_ref(), &options, paths)?;
            return Ok(Arc::new(Self { given_name, ..definition }));
        }

        let mut request = match (read, table.zip(table.and_then(Table::files))) {
            (Node::Table { options, .. }, Some((table, files))) => SourceRequest {
                format: format_name(&files.format),
                schema: (!cx.is_versioned(table)).then(|| DataType::Struct(stored(&table.schema, &[]))),
                path: Some(files.location.clone()),
                table: Some(table),
                options: StreamOptions(files.options.clone().into_iter().chain(options.clone()).collect()),
            },
            (Node::Read { format, schema, options, paths }, _) if paths.len() <= 1 => SourceRequest {
                format: format_name(cx.format_or_default(format.as_deref())),
                schema: schema.clone(),
                path: paths.first().cloned(),
                table: None,
                options: StreamOptions(options.clone()),
            },
            _ => return Err(Condition::unsupported("a stream of several paths").instead("union")),
        };
        request.path = request.path.or(request.options.text("path"));
        table.iter().try_for_each(|table| cx.authorize(table, Privilege::Select))?;

        let given_name = request.options.0.remove(SOURCE_NAME);
        let definition = cx.connectors().of_format(&request.format).stream_source(cx, request)?;
        Ok(Arc::new(Self { given_name, ..definition }))
    }

    pub fn like_scan(scan: Scan, format: impl SourceFormat + 'static) -> Self {
        Self {
            plan_schema: Arc::clone(scan.with_files.schema().inner()),
            schema: scan.schema,
            given_name: None,
            message_fields: None,
            format: Box::new(format),
        }
    }

    pub fn like_rows(rows: Rows, format: impl SourceFormat + 'static) -> Result<Self, Condition> {
        let rows = Resolved::from(rows);
        Ok(Self {
            plan_schema: Arc::clone(rows.plan()?.schema().inner()),
            schema: rows.fields(),
            given_name: None,
            message_fields: None,
            format: Box::new(format),
        })
    }

    pub fn with_message_fields(self, fields: Arc<dyn MessageFields>) -> Self {
        Self { message_fields: Some(fields), ..self }
    }

    pub fn name(&self) -> String {
        self.format.name()
    }

    pub fn open(
        &self,
        cx: &StatementContext<'_>,
        directory: Directory,
    ) -> Result<Box<dyn Source>, Condition> {
        self.format.open(cx, directory)
    }

    /// Its columns, over a scan that refuses to run.
    pub fn unstarted(&self) -> Result<Rows, Condition> {
        let table = provider_as_source(Arc::new(Unstarted(Arc::clone(&self.plan_schema))));
        let plan = LogicalPlanBuilder::scan("stream", table, None).and_then(LogicalPlanBuilder::build);
        let rows = Rows::of(plan.map_err(|error| of_engine(&error))?, &self.schema)?;
        Ok(self.message_fields.iter().cloned().fold(rows, Rows::with_message_fields))
    }
}

#[derive(Debug)]
struct Unstarted(SchemaRef);

#[async_trait::async_trait]
#[outline_futures]
impl TableProvider for Unstarted {
    fn schema(&self) -> SchemaRef {
        Arc::clone(&self.0)
    }

    fn table_type(&self) -> TableType {
        TableType::Base
    }

    async fn scan(
        &self,
        _: &dyn Session,
        _: Option<&Vec<usize>>,
        _: &[Expr],
        _: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>, DataFusionError> {
        let message = "Queries with streaming sources must be executed with writeStream.start()";
        Err(DataFusionError::Plan(Condition::new("_LEGACY_ERROR_TEMP_3102", "42000", message).carried()))
    }
}

/// A part of an offset that a checkpoint holds; `None` before the first.
pub fn part_of<T>(
    offset: &Offset,
    read: impl Fn(&serde_json::Value) -> Option<T>,
) -> Result<Option<T>, Condition> {
    let foreign = |offset| {
        let message = format!(
            "the checkpoint's offset {offset} is of another kind of source; start anew with another checkpointLocation"
        );
        invalid_stream("INVALID_STREAMING_CHECKPOINT", message)
    };
    offset.as_ref().map(|offset| read(offset).ok_or_else(|| foreign(offset))).transpose()
}
