//! `writeStream.start()`: all that can be wrong with a query or its checkpoint is found here, before its thread begins.

use super::batch::{BatchContext, Parts};
use super::callbacks::{self, Callbacks};
use super::checkpoint::Checkpoint;
use super::monitor::Monitor;
use super::query::{Status, StreamingQuery};
use super::run::{Run, RunSettings};
use super::state::State;
use crate::Streams;
use crate::sinks::PlannedSink;
use firesteel_shadow::{Output, OutputKind, Shadow};
use firesteel_spark_session::catalog::CachedRelation;
use firesteel_spark_session::connector::Sink;
use firesteel_spark_session::connector::stream_options::StreamOptions;
use firesteel_spark_session::directory::Directory;
use firesteel_spark_session::errors::invalid_stream;
use firesteel_spark_session::{Session, StatementContext, StreamStatus};
use firesteel_spark_tree::{Condition, Field, Relation};
use firesteel_state::OutputMode;
use firesteel_stream::{Timeline, Trigger};
use std::sync::Arc;
use tokio::sync::watch;

/// The option by which our Python package says that a thread of the script takes callbacks.
const TAKES_CALLBACKS: &str = "firesteel.callbacks";
const ILLEGAL: &str = "java.lang.IllegalArgumentException";

/// What a `DataStreamWriter` has been told.
pub struct WriteStream {
    pub query_name: Option<String>,
    pub mode: OutputMode,
    pub trigger: Trigger,
    pub format: Option<String>,
    pub path: Option<String>,
    pub table: Option<Vec<String>>,
    pub partition_by: Vec<String>,
    pub options: StreamOptions,
    pub has_foreach_batch: bool,
    /// The driver starts a Python that takes the callbacks.
    pub has_pickled_function: bool,
}

pub fn start(
    cx: &StatementContext<'_>,
    session: &Arc<Session>,
    input: Relation,
    start: WriteStream,
) -> Result<Arc<StreamingQuery>, Condition> {
    cx.guard.check(|| vec![("statement", "stream".to_owned())])?;
    cx.check_no_transaction("a streaming query")?;
    // The query's names mean what they do now, for as long as it runs.
    let relation_id = uuid::Uuid::new_v4().to_string();
    session.keep(&relation_id, CachedRelation::DataFrame(cx.bind(input)?.query));
    start_bound(cx, session, &relation_id, start).inspect_err(|_| session.forget([relation_id.as_str()]))
}

fn start_bound(
    cx: &StatementContext<'_>,
    session: &Arc<Session>,
    relation_id: &str,
    mut start: WriteStream,
) -> Result<Arc<StreamingQuery>, Condition> {
    if Shadow::current().is_some() && matches!(start.trigger, Trigger::ProcessingTime { .. }) {
        cx.engine.notify(
            "in a shadow run a stream takes what is there now and ends, as with availableNow".to_owned(),
        );
        start.trigger = Trigger::AvailableNow;
    }
    let WriteStream { mode, trigger, .. } = start;
    let settings = RunSettings::of(&cx.functions.conf, mode, trigger)?;
    let (parts, schema) = first_pass(cx, relation_id, mode)?;

    let name = start.query_name.clone();
    let options = &mut start.options;
    let (script, callbacks) = (options.flag(TAKES_CALLBACKS, false)? || start.has_pickled_function)
        .then(callbacks::channel)
        .unzip();
    let location = options.text("checkpointLocation").or_else(|| {
        let root = cx.setting("spark.sql.streaming.checkpointLocation")?.trim_end_matches('/');
        Some(format!("{root}/{}", name.as_deref().unwrap_or(relation_id)))
    });
    let sink = PlannedSink::of(cx, start, script, mode, schema)?;
    if name.is_some() && Streams::of(session).active().iter().any(|query| query.name == name) {
        let message = format!(
            "a query with the name {} is already active; stop it, or choose another queryName",
            name.unwrap_or_default()
        );
        return Err(invalid_stream("STREAMING_QUERY_NAME_IN_USE", message).raised_as(ILLEGAL));
    }
    let directory = match location {
        Some(location) => {
            let directory = Directory::open(cx, &location)?;
            cx.note_output(|| Output {
                kind: OutputKind::Checkpoint,
                ..Output::files(&directory.address())
            })?;
            directory
        }
        None if !sink.is_durable() => Directory::in_memory(cx)?,
        None => {
            let message = "checkpointLocation must be specified, as an option or in spark.sql.streaming.checkpointLocation";
            return Err(invalid_stream("_LEGACY_ERROR_TEMP_1298", message));
        }
    };
    let launch = Launch { relation_id: relation_id.to_owned(), name, settings, parts, directory, callbacks };
    launch.start(cx, session, |id, checkpoint, timeline| {
        if sink.is_in_memory() && mode != OutputMode::Complete && timeline.next_id() > 0 {
            return Err(checkpoint.unusable("the memory sink has lost the rows of earlier batches"));
        }
        sink.open(cx, id, timeline)
    })
}

/// A query that has been checked.
pub struct Launch {
    /// By which the session keeps its DataFrame.
    pub relation_id: String,
    pub name: Option<String>,
    pub settings: RunSettings,
    /// Of its first pass.
    pub parts: Parts,
    /// Of its checkpoint.
    pub directory: Directory,
    pub callbacks: Option<Callbacks>,
}

impl Launch {
    /// Recovers it and begins its thread. `open_sink` gets the query's id.
    pub fn start(
        self,
        cx: &StatementContext<'_>,
        session: &Arc<Session>,
        open_sink: impl FnOnce(&str, &Directory, &Timeline) -> Result<Box<dyn Sink>, Condition>,
    ) -> Result<Arc<StreamingQuery>, Condition> {
        let Self { relation_id, name, settings, parts, directory, callbacks } = self;
        let retained = cx.functions.conf.number("spark.sql.streaming.minBatchesToRetain", 100);
        let checkpoint = Checkpoint::new(directory, retained.unsigned_abs(), parts.scans);
        let id = checkpoint.query_id()?;
        stop_earlier_run(cx, &id)?;
        let names = parts.sources.iter().map(|(definition, _)| definition.given_name.as_deref());
        checkpoint.check_source_names(&Vec::from_iter(names))?;
        let timeline = checkpoint.recover(parts.sources.len())?;
        let mut sources = Vec::new();
        for (number, (definition, _)) in parts.sources.into_iter().enumerate() {
            let source = definition.open(cx, checkpoint.directory.below("sources").below(number))?;
            sources.push((definition, source));
        }
        // After the sources, which say better why a type has changed.
        let state = State::load(cx, &checkpoint, parts.schemas, timeline.next_id())?;
        let sink = open_sink(&id, &checkpoint.directory, &timeline)?;

        let run_id = uuid::Uuid::new_v4().to_string();
        let status = StreamStatus {
            run_id: run_id.clone(),
            name: name.clone().unwrap_or_else(|| id.chars().take(8).collect()),
            sources: sources.iter().map(|(definition, _)| definition.name()).collect(),
            sink: sink.description(),
            is_active: true,
            ..StreamStatus::default()
        };
        let monitor =
            Monitor::new(Arc::clone(&cx.engine), status, checkpoint.directory.clone(), settings.is_endless());
        let status = watch::Sender::new(Status { message: "Initializing sources", ..Status::default() });
        let query = Arc::new(StreamingQuery {
            id,
            run_id,
            name,
            status,
            cancelled: watch::Sender::new(false),
            callbacks,
        });
        let run = Run {
            query: Arc::clone(&query),
            relation_id,
            settings,
            checkpoint,
            timeline,
            sources,
            state,
            sink,
            monitor,
        };
        Streams::of(session).add(Arc::clone(&query));
        run.spawn(cx).inspect_err(|error| Streams::of(session).end(&query, Err(error.clone())))?;
        Ok(query)
    }
}

/// Resolves the query without running it, which checks its operations and finds its sources and operators.
pub fn first_pass(
    cx: &StatementContext<'_>,
    relation_id: &str,
    mode: OutputMode,
) -> Result<(Parts, Vec<Field>), Condition> {
    let context = BatchContext::first_pass(mode);
    let rows = context.resolve(cx, relation_id)?.rows;
    match rows.stream() {
        None => Err(invalid_stream(
            "WRITE_STREAM_NOT_ALLOWED",
            "writeStream is for DataFrames from readStream; use write",
        )),
        Some(stream) if mode == OutputMode::Complete && !stream.is_aggregated => {
            let message = "the output mode complete is not supported without a streaming aggregation; use append or update";
            Err(invalid_stream("STREAMING_OUTPUT_MODE.UNSUPPORTED_OPERATION", message))
        }
        Some(_) => Ok((context.parts.take(), rows.into_batch().fields())),
    }
}

fn stop_earlier_run(cx: &StatementContext<'_>, id: &str) -> Result<(), Condition> {
    let Some(earlier) = Streams::of(cx.session).active().into_iter().find(|query| query.id == id) else {
        return Ok(());
    };
    if !cx.functions.conf.flag("spark.sql.streaming.stopActiveRunOnRestart", true) {
        return Err(invalid_stream(
            "CONCURRENT_QUERY",
            format!("the query {id} of this checkpoint is active; stop it first"),
        ));
    }
    cx.engine.notify(format!(
        "the active run of the query {id} is stopped, since it starts again from its checkpoint"
    ));
    cx.wait(earlier.stop())
}
