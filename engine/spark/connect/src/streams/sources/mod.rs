//! What `readStream` reads. A definition belongs to a DataFrame, and an open source to one run of a query.

mod delta;
mod files;
mod kafka;
mod lake;
pub(super) mod postgres;
mod rate;
mod socket;

use super::directory::Directory;
use super::monitor::PartitionLag;
use super::options::StreamOptions;
use crate::catalog::Table;
use crate::context::StatementContext;
use crate::faults::of_engine;
use arrow::datatypes::SchemaRef;
use datafusion::catalog::{Session, TableProvider};
use datafusion::datasource::{TableType, provider_as_source};
use datafusion::error::DataFusionError;
use datafusion::logical_expr::{Expr, LogicalPlanBuilder};
use datafusion::physical_plan::ExecutionPlan;
use firesteel_macros::outline_futures;
use firesteel_spark_files::Scan;
use firesteel_spark_files::lake::format_named;
use firesteel_spark_plans::{MessageFields, Resolved, Rows};
use firesteel_spark_tree::{Condition, DataType, Field, Node};
use firesteel_stream::Offset;
use std::sync::Arc;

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

    /// The batch that ends here is committed, and is never read again.
    fn commit(&mut self, _planner: &StatementContext<'_>, _end: &Offset) {}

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

trait SourceFormat: Send + Sync {
    /// What a query's progress calls it.
    fn name(&self) -> String;

    /// `directory` is the source's own in the checkpoint.
    fn open(&self, cx: &StatementContext<'_>, directory: Directory) -> Result<Box<dyn Source>, Condition>;
}

pub struct SourceDefinition {
    pub schema: Vec<Field>,
    /// With the column that describes a row's file, if there is one.
    plan_schema: SchemaRef,
    message_fields: Option<Arc<dyn MessageFields>>,
    format: Box<dyn SourceFormat>,
}

impl SourceDefinition {
    /// `table` is what `read` names, if it names one.
    pub fn of(cx: &StatementContext<'_>, read: &Node, table: Option<&Table>) -> Result<Arc<Self>, Condition> {
        if let (Node::Table { options, .. }, Some(table)) = (read, table)
            && let Some(open) = cx.lake_table(table)?
        {
            return lake::define(cx, open, StreamOptions(options.clone())).map(Arc::new);
        }
        let (format, schema, mut options, path) =
            match (read, table.and_then(|table| Some((table, table.files()?)))) {
                (Node::Table { options, .. }, Some((table, files))) => {
                    let stored = crate::tables::stored(&table.schema, &[]);
                    let schema = table.delta_location().is_none().then_some(DataType::Struct(stored));
                    let options = files.options.clone().into_iter().chain(options.clone()).collect();
                    (files.format.clone(), schema, StreamOptions(options), Some(files.location.clone()))
                }
                (Node::Read { format, schema, options, paths }, _) if paths.len() <= 1 => {
                    let format =
                        format.as_deref().or(cx.setting("spark.sql.sources.default")).unwrap_or("parquet");
                    (
                        format.to_owned(),
                        schema.clone(),
                        StreamOptions(options.clone()),
                        paths.first().cloned(),
                    )
                }
                _ => return Err(Condition::unsupported("a stream of several paths").instead("union")),
            };
        let (format, own_path) = (firesteel_spark_files::format_name(&format), options.text("path"));
        let (written, lake) = (path.or(own_path), format_named(&format));
        let path = written.as_ref().map(|path| cx.absolute(path));
        let needed = || {
            path.clone().ok_or_else(|| {
                super::invalid("PATH_NOT_SPECIFIED", "a stream of files needs a path: load(\"…\")")
            })
        };
        let definition = match format.as_str() {
            "rate" | "rate-micro-batch" | "socket" | "delta" | "iceberg" | "paimon" if schema.is_some() => {
                return Err(super::invalid(
                    "UNSUPPORTED_STREAMING_SOURCE",
                    format!("{format} has its own schema; leave out .schema(…)"),
                ));
            }
            "rate" | "rate-micro-batch" | "socket" if path.is_some() => {
                return Err(super::invalid(
                    "UNSUPPORTED_STREAMING_SOURCE",
                    format!("{format} reads no path; call load() without one"),
                ));
            }
            "rate" | "rate-micro-batch" => rate::define(cx, &format, options)?,
            _ if firesteel_kafka::is_kafka(&format) && path.is_some() => return Err(crate::kafka::no_path()),
            _ if firesteel_kafka::is_kafka(&format) => kafka::define(cx, schema.as_ref(), options)?,
            postgres::FORMAT => postgres::define(cx, options)?,
            "socket" => socket::define(cx, options)?,
            "delta" => delta::define(cx, needed()?, options)?,
            _ if let Some(lake) = lake => {
                let name = crate::lake::named_by_path(lake, &written.map_or_else(needed, Ok)?)?;
                let open = cx.lake_table(&*cx.table(&name)?)?;
                let open = open.filter(|open| open.table.format() == lake.name()).ok_or_else(|| {
                    let message = format!("`{}` is no {format} table; use readStream.table", name.join("."));
                    super::invalid("UNSUPPORTED_STREAMING_SOURCE", message)
                })?;
                lake::define(cx, open, options)?
            }
            _ if firesteel_spark_files::is_built_in(&format) => {
                files::define(cx, format, needed()?, (schema, table.is_some()), options)?
            }
            _ => {
                let nearest =
                    "a stream of files, of a lake table, and of kafka, rate, rate-micro-batch and socket";
                return Err(
                    Condition::unsupported(format!("readStream of the format {format}")).instead(nearest)
                );
            }
        };
        Ok(Arc::new(definition))
    }

    fn like_scan(scan: Scan, format: impl SourceFormat + 'static) -> Self {
        Self {
            plan_schema: Arc::clone(scan.with_files.schema().inner()),
            schema: scan.schema,
            message_fields: None,
            format: Box::new(format),
        }
    }

    fn like_rows(rows: Rows, format: impl SourceFormat + 'static) -> Result<Self, Condition> {
        let rows = Resolved::from(rows);
        Ok(Self {
            plan_schema: Arc::clone(rows.plan()?.schema().inner()),
            schema: rows.fields(),
            message_fields: None,
            format: Box::new(format),
        })
    }

    pub fn name(&self) -> String {
        self.format.name()
    }

    pub(super) fn open(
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

#[tonic::async_trait]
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

/// `maxFilesPerTrigger` and `maxBytesPerTrigger`. A batch has one file at least.
#[derive(Clone, Copy, Default)]
struct Budget {
    files_max: Option<u64>,
    bytes_max: Option<u64>,
    /// The file that reaches it is the last.
    rows_max: Option<u64>,
    files: u64,
    bytes: u64,
    rows: u64,
}

impl Budget {
    fn of(options: &mut StreamOptions) -> Result<Self, Condition> {
        let files_max = options.number("maxFilesPerTrigger", 1)?.map(i64::unsigned_abs);
        Ok(Self { files_max, bytes_max: options.bytes("maxBytesPerTrigger")?, ..Self::default() })
    }

    fn has_room(&self, size: u64) -> bool {
        self.files == 0
            || (self.files_max.is_none_or(|most| self.files < most)
                && self.rows_max.is_none_or(|most| self.rows < most)
                && self.bytes_max.is_none_or(|most| self.bytes.saturating_add(size) <= most))
    }

    fn take(&mut self, size: u64) -> bool {
        let has_room = self.has_room(size);
        if has_room {
            (self.files, self.bytes) = (self.files + 1, self.bytes.saturating_add(size));
        }
        has_room
    }

    fn take_rows(&mut self, size: u64, rows: u64) -> bool {
        let has_room = self.take(size);
        self.rows = self.rows.saturating_add(if has_room { rows } else { 0 });
        has_room
    }
}

/// A part of an offset that a checkpoint holds; `None` before the first.
fn part_of<T>(
    offset: &Offset,
    read: impl Fn(&serde_json::Value) -> Option<T>,
) -> Result<Option<T>, Condition> {
    let foreign = |offset| {
        let message = format!(
            "the checkpoint's offset {offset} is of another kind of source; start anew with another checkpointLocation"
        );
        super::invalid("INVALID_STREAMING_CHECKPOINT", message)
    };
    offset.as_ref().map(|offset| read(offset).ok_or_else(|| foreign(offset))).transpose()
}
