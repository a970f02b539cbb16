//! The choice of a query's sink, and the sinks that need no connector.

mod memory;
mod script;

use super::callbacks::Script;
use crate::WriteStream;
use firesteel_spark_files::format_name;
use firesteel_spark_plans::{Resolved, Rows};
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::catalog::not_a_table;
use firesteel_spark_session::connector::{Connector, Sink, SinkRequest, SinkSupport};
use firesteel_spark_session::errors::invalid_stream;
use firesteel_spark_tree::{Condition, Field};
use firesteel_state::OutputMode;
use firesteel_stream::Timeline;

enum SinkKind {
    Console(Option<Script>),
    /// With the name of its view.
    Memory(String),
    Noop,
    ForeachBatch(Script),
    Connector(&'static dyn Connector),
}

/// A sink that has been checked, and is not open yet.
pub struct PlannedSink {
    kind: SinkKind,
    request: SinkRequest,
}

impl PlannedSink {
    /// Changes nothing.
    pub fn of(
        cx: &StatementContext<'_>,
        write: WriteStream,
        script: Option<Script>,
        mode: OutputMode,
        schema: Vec<Field>,
    ) -> Result<Self, Condition> {
        let format = sink_format(cx, &write)?;
        let connector = cx.connectors().of_format(&format);
        let mut support = SinkSupport::WITHOUT_FILES;

        let kind = match format.as_str() {
            _ if write.has_foreach_batch => SinkKind::ForeachBatch(script.ok_or_else(no_script)?),
            "console" => SinkKind::Console(script),
            "memory" => {
                let message = "queryName must be specified for memory sink: it names the table";
                SinkKind::Memory(write.query_name.ok_or(invalid_stream("_LEGACY_ERROR_TEMP_1058", message))?)
            }
            "noop" => SinkKind::Noop,
            _ => {
                support = connector.sink_support(&format).ok_or_else(|| {
                    Condition::unsupported(format!("writeStream to the format {format}"))
                        .instead("foreachBatch with df.write")
                })?;
                SinkKind::Connector(connector)
            }
        };

        let WriteStream { path, table, partition_by, mut options, .. } = write;
        if let Some(name) = &table
            && let Some(table) = cx.find_stored(name)?
        {
            cx.authorize(&table, firesteel_common::grants::Privilege::Modify)?;
        }

        let path = path.or(options.text("path"));
        let sink =
            Self { kind, request: SinkRequest { format, path, table, partition_by, options, mode, schema } };
        sink.check(support)?;
        Ok(sink)
    }

    fn check(&self, support: SinkSupport) -> Result<(), Condition> {
        let request = &self.request;
        let name =
            if matches!(self.kind, SinkKind::ForeachBatch(_)) { "foreachBatch" } else { &request.format };
        let has_target = request.path.is_some() || request.table.is_some();

        if !support.output_modes.contains(&request.mode) {
            let mode = format!("{:?}", request.mode).to_lowercase();
            let message = format!(
                "{name} does not take the output mode {mode}; use append, or foreachBatch with MERGE"
            );
            return Err(invalid_stream("STREAMING_OUTPUT_MODE.UNSUPPORTED_DATASOURCE", message));
        }
        if support.writes_files && !has_target {
            let message = format!("{name} needs a path: start(\"…\"), or toTable");
            return Err(invalid_stream("PATH_NOT_SPECIFIED", message));
        }
        if !support.writes_files && (has_target || !request.partition_by.is_empty()) {
            let message = format!("{name} writes no files; leave out the path, the table and partitionBy");
            return Err(invalid_stream("INVALID_OPTIONS", message));
        }
        Ok(())
    }

    /// Whether its rows outlast the query, whose checkpoint then has to, too.
    pub fn is_durable(&self) -> bool {
        matches!(self.kind, SinkKind::Connector(_))
    }

    pub fn is_in_memory(&self) -> bool {
        matches!(self.kind, SinkKind::Memory(_))
    }

    pub fn open(
        self,
        cx: &StatementContext<'_>,
        query_id: &str,
        timeline: &Timeline,
    ) -> Result<Box<dyn Sink>, Condition> {
        let Self { kind, request } = self;
        Ok(match kind {
            SinkKind::Connector(connector) => connector.stream_sink(cx, request, query_id, timeline)?,
            SinkKind::Memory(view) => Box::new(memory::MemorySink::open(cx, &view, request)?),
            SinkKind::Console(script) => Box::new(script::ConsoleSink::open(cx, request.options, script)?),
            SinkKind::ForeachBatch(script) => {
                request.options.finish(cx, "foreachBatch");
                Box::new(script::ForeachBatchSink(script))
            }
            SinkKind::Noop => {
                request.options.finish(cx, "noop");
                Box::new(NoopSink)
            }
        })
    }
}

/// That of the table, or the given one, or that of the catalog, or the session's default.
fn sink_format(cx: &StatementContext<'_>, write: &WriteStream) -> Result<String, Condition> {
    let given = write.format.as_deref();
    let Some(name) = &write.table else { return Ok(format_name(cx.format_or_default(given))) };
    let Some(table) = cx.find(name)? else {
        let of_catalog = cx.connector_of_name(name)?.map(Connector::name);
        return Ok(format_name(cx.format_or_default(given.or(of_catalog))));
    };

    let files =
        table.files().ok_or_else(|| not_a_table(&table.name, "toTable", "the table that it reads"))?;
    let own = format_name(&files.format);
    if let Some(given) = given.map(format_name).filter(|given| *given != own) {
        let message = format!("`{}` is a table of {own}, not of {given}; leave the format out", table.name);
        return Err(invalid_stream("STREAMING_TABLE_FORMAT_MISMATCH", message));
    }
    Ok(own)
}

fn no_script() -> Condition {
    Condition::unsupported("foreach or foreachBatch in another language than Python")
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
