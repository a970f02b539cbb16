//! Where a query's batches go.

mod files;
mod kafka;
mod lake;
mod memory;
mod script;

pub use lake::LakeSink;
pub use memory::MemoryTable;

use super::callbacks::Script;
use super::invalid;
use super::options::StreamOptions;
use crate::catalog::CachedRelation;
use crate::context::StatementContext;
use crate::protocol::WriteStreamOperationStart;
use crate::protocol::write_stream_operation_start::SinkDestination;
use firesteel_spark_files::lake::format_named;
use firesteel_spark_files::{format_name, is_built_in};
use firesteel_spark_plans::{Resolved, Rows};
use firesteel_spark_tree::{Condition, DataType, Field, Node, Relation, TableDefinition};
use firesteel_state::OutputMode;
use firesteel_stream::Timeline;
use std::sync::Arc;

pub trait Sink: Send {
    /// What a query's progress calls it.
    fn description(&self) -> String;

    /// Returns the number of rows, if it counts them. After a restart, the last batch may come again.
    fn add_batch(&mut self, cx: &StatementContext<'_>, id: u64, rows: Rows)
    -> Result<Option<u64>, Condition>;

    /// Of the last batch, if it gets all rows of the only source and counts them. Then no job has to.
    fn input_counts(&self) -> Option<InputCounts> {
        None
    }
}

#[derive(Clone, Copy, Default)]
pub struct InputCounts {
    pub rows: u64,
    pub bad_rows: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum SinkKind {
    Console,
    Memory,
    Noop,
    ForeachBatch,
    Kafka,
    Files,
    Lake,
}

/// What `writeStream` says of its sink.
pub struct SinkRequest {
    pub kind: SinkKind,
    format: String,
    path: Option<String>,
    table: Option<Vec<String>>,
    partition_by: Vec<String>,
    options: StreamOptions,
    query_name: String,
    script: Option<Script>,
    mode: OutputMode,
    schema: Vec<Field>,
}

impl SinkRequest {
    /// Changes nothing.
    pub fn of(
        cx: &StatementContext<'_>,
        start: &WriteStreamOperationStart,
        mut options: StreamOptions,
        script: Option<Script>,
        (mode, schema): (OutputMode, Vec<Field>),
    ) -> Result<Self, Condition> {
        if !start.clustering_column_names.is_empty() {
            return Err(Condition::unsupported("clusterBy for a stream")
                .instead("toTable into a table that was created with CLUSTER BY"));
        }
        let (path, table) = match (&start.sink_destination, options.text("path")) {
            (Some(SinkDestination::TableName(name)), path) => {
                (path, Some(firesteel_spark_sql::parse_name(name)?))
            }
            (Some(SinkDestination::Path(path)), _) => (Some(path.clone()), None),
            (None, path) => (path, None),
        };
        let given = Some(format_name(&start.format)).filter(|format| !format.is_empty());
        let stored = table.as_deref().map(|name| cx.find(name)).transpose()?.flatten();
        let format = match (stored.as_ref().map(|table| (table, table.files())), given) {
            (Some((table, None)), _) => {
                return Err(crate::catalog::not_a_table(&table.name, "toTable", "the table that it reads"));
            }
            (Some((table, Some(files))), Some(given)) if given != format_name(&files.format) => {
                let message = format!(
                    "`{}` is a table of {}, not of {given}; leave the format out",
                    table.name, files.format
                );
                return Err(invalid("STREAMING_TABLE_FORMAT_MISMATCH", message));
            }
            (Some((_, Some(files))), _) => format_name(&files.format),
            (None, Some(given)) => given,
            (None, None) => {
                let new =
                    TableDefinition { name: table.clone().unwrap_or_default(), ..TableDefinition::default() };
                let of_catalog = if table.is_some() { cx.new_lake_format(&new)? } else { None };
                format_name(
                    of_catalog
                        .map(|format| format.name())
                        .or(cx.setting("spark.sql.sources.default"))
                        .unwrap_or("parquet"),
                )
            }
        };
        let kind = match format.as_str() {
            _ if start.foreach_writer.is_some() || (start.foreach_batch.is_some() && script.is_none()) => {
                let nearest =
                    "submit, `python job.py` and `submit shell`, whose own process calls the function";
                return Err(
                    Condition::unsupported("foreach or foreachBatch from a client at sc://").instead(nearest)
                );
            }
            _ if start.foreach_batch.is_some() => SinkKind::ForeachBatch,
            "console" => SinkKind::Console,
            "memory" => SinkKind::Memory,
            "noop" => SinkKind::Noop,
            _ if firesteel_kafka::is_kafka(&format) => SinkKind::Kafka,
            _ if crate::delta::is_delta(&format) || format_named(&format).is_some() => SinkKind::Lake,
            _ if is_built_in(&format) => SinkKind::Files,
            _ => {
                return Err(Condition::unsupported(format!("writeStream to the format {format}"))
                    .instead("foreachBatch with df.write"));
            }
        };
        let partition_by = start.partitioning_column_names.clone();
        let request = Self {
            kind,
            format,
            path,
            table,
            partition_by,
            options,
            query_name: start.query_name.clone(),
            script,
            mode,
            schema,
        };
        request.check().map(|()| request)
    }

    fn check(&self) -> Result<(), Condition> {
        let has_target = self.path.is_some() || self.table.is_some();
        let name = if self.kind == SinkKind::ForeachBatch { "foreachBatch" } else { &self.format };
        match (self.kind, self.mode) {
            (SinkKind::Files, OutputMode::Update | OutputMode::Complete)
            | (SinkKind::Lake, OutputMode::Update) => {
                let mode = format!("{:?}", self.mode).to_lowercase();
                let message = format!(
                    "{name} does not take the output mode {mode}; use append, or foreachBatch with MERGE"
                );
                Err(invalid("STREAMING_OUTPUT_MODE.UNSUPPORTED_DATASOURCE", message))
            }
            (SinkKind::Memory, _) if self.query_name.is_empty() => Err(invalid(
                "_LEGACY_ERROR_TEMP_1058",
                "queryName must be specified for memory sink: it names the table",
            )),
            _ if self.writes_files() && !has_target => {
                Err(invalid("PATH_NOT_SPECIFIED", format!("{name} needs a path: start(\"…\"), or toTable")))
            }
            _ if !self.writes_files() && (has_target || !self.partition_by.is_empty()) => Err(invalid(
                "INVALID_OPTIONS",
                format!("{name} writes no files; leave out the path, the table and partitionBy"),
            )),
            _ => Ok(()),
        }
    }

    /// Whether its rows outlast the query, whose checkpoint then has to, too.
    pub fn is_durable(&self) -> bool {
        self.writes_files() || self.kind == SinkKind::Kafka
    }

    fn writes_files(&self) -> bool {
        matches!(self.kind, SinkKind::Files | SinkKind::Lake)
    }

    pub fn open(
        mut self,
        cx: &StatementContext<'_>,
        query_id: &str,
        timeline: &Timeline,
    ) -> Result<Box<dyn Sink>, Condition> {
        Ok(match (self.kind, self.script.take()) {
            (SinkKind::Files, _) => Box::new(files::FileSink::open(cx, self, timeline)?),
            (SinkKind::Lake, _) => Box::new(lake::LakeSink::open(cx, self, query_id)?),
            (SinkKind::Kafka, _) => {
                Box::new(kafka::KafkaSink(cx.kafka_writer(self.options.0, &self.schema)?))
            }
            (SinkKind::Memory, _) => Box::new(memory::MemorySink::open(cx, self)?),
            (SinkKind::Console, script) => Box::new(script::ConsoleSink::open(cx, self.options, script)?),
            (SinkKind::ForeachBatch, Some(script)) => {
                self.options.finish(cx, "foreachBatch");
                Box::new(script::ForeachBatchSink(script))
            }
            (SinkKind::Noop | SinkKind::ForeachBatch, _) => {
                self.options.finish(cx, "noop");
                Box::new(NoopSink)
            }
        })
    }

    /// The table of this name, which is created if it is not there.
    fn table(
        &self,
        cx: &StatementContext<'_>,
        name: &[String],
        location: Option<&str>,
    ) -> Result<Arc<crate::catalog::Table>, Condition> {
        if cx.find(name)?.is_none() {
            let columns = self.schema.iter().map(|field| Field { nullable: true, ..field.clone() });
            cx.create_table(TableDefinition {
                name: name.to_vec(),
                schema: Some(DataType::Struct(columns.collect())),
                format: Some(self.format.clone()),
                // Readers of files need the options that they were written with.
                options: if self.kind == SinkKind::Files {
                    self.options.0.clone()
                } else {
                    Default::default()
                },
                partition_by: self.partition_by.clone(),
                location: location.map(str::to_owned),
                if_not_exists: true,
                ..TableDefinition::default()
            })?;
        }
        let table = cx.table(name)?;
        let normalized = firesteel_sources::warehouse::normalized;
        let own = table.files().map(|files| normalized(&files.location));
        if location
            .map(|path| cx.location(path))
            .transpose()?
            .is_some_and(|given| Some(normalized(&given)) != own)
        {
            return Err(invalid(
                "INVALID_LOCATION",
                format!(
                    "`{}` lies in another location than the option `path` says; leave that out",
                    table.name
                ),
            ));
        }
        let own = table.partition_by().join(", ");
        if !self.partition_by.is_empty() && !self.partition_by.join(", ").eq_ignore_ascii_case(&own) {
            return Err(invalid(
                "INVALID_OPTIONS",
                format!("`{}` is partitioned by ({own}); leave partitionBy out", table.name),
            ));
        }
        Ok(table)
    }
}

/// Calls `with` with a relation that stands for the rows.
pub fn as_relation<T>(cx: &StatementContext<'_>, rows: Rows, with: impl FnOnce(Relation) -> T) -> T {
    let id = uuid::Uuid::new_v4().to_string();
    cx.session.keep(&id, CachedRelation::Checkpoint(Arc::new(rows)));
    let outcome = with(Node::CachedRelation(id.clone()).into());
    cx.session.forget([id.as_str()]);
    outcome
}

struct NoopSink;

impl Sink for NoopSink {
    fn description(&self) -> String {
        "NoopTable".to_owned()
    }

    fn add_batch(&mut self, cx: &StatementContext<'_>, _: u64, rows: Rows) -> Result<Option<u64>, Condition> {
        let rows = cx.run(cx.query(Resolved::from(rows).plan()?))?;
        rows.map(|rows| Ok(rows?.num_rows() as u64)).sum::<Result<u64, _>>().map(Some)
    }
}
