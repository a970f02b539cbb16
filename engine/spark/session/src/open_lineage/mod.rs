//! OpenLineage's events for writes: one at the start and one at the end, with what is read and written.
//!
//! Lineage never fails a statement. What cannot be found out is left out of an event.

mod dataset;
mod transport;

use crate::catalog::Table;
use crate::context::StatementContext;
use crate::extensions::lock;
use dataset::Dataset;
use firesteel_spark_tree::{
    Condition, Field, LakeStatement, Options, Relation, RowChange, SaveMode, Statement, Write, WriteTarget,
};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use transport::Transport;

const PREFIX: &str = "spark.openlineage.";
const PRODUCER: &str = concat!("urn:firesteel:", env!("CARGO_PKG_VERSION"));
const EVENT_SCHEMA: &str = "https://openlineage.io/spec/2-0-2/OpenLineage.json#/$defs/RunEvent";

/// The settings below [`PREFIX`].
type Settings = BTreeMap<String, String>;

/// Kept with a statement.
#[derive(Default)]
struct Recorder {
    /// A write may be made of other statements, which are no runs of their own.
    has_run: AtomicBool,
    /// There while a write's query is resolved for its inputs.
    inputs: Mutex<Option<Vec<Dataset>>>,
}

impl StatementContext<'_> {
    fn note_input(&self, input: impl FnOnce() -> Vec<Dataset>) {
        if let Some(inputs) = &mut *lock(&self.extensions.get::<Recorder>().inputs) {
            inputs.extend(input());
        }
    }

    pub(crate) fn note_table_read(&self, table: &Table) {
        self.note_input(|| Vec::from_iter(Dataset::of_table(table)));
    }

    pub(crate) fn note_read(&self, paths: &[String], options: &Options, fields: impl FnOnce() -> Vec<Field>) {
        self.note_input(|| Dataset::of_source(self, paths, options, &fields()));
    }
}

enum Target {
    Table(Vec<String>),
    Source { paths: Vec<String>, options: Options },
}

/// What a statement writes.
struct Intent<'s> {
    /// The middle of the job's name.
    command: &'static str,
    target: Target,
    query: Option<&'s Relation>,
    /// Of OpenLineage's facet `lifecycleStateChange`.
    change: Option<&'static str>,
}

impl<'s> Intent<'s> {
    fn of(statement: &'s Statement) -> Option<Self> {
        let of_table = |command, name: &[String], query, change| {
            Some(Self { command, target: Target::Table(name.to_vec()), query, change })
        };
        match statement {
            Statement::Write(write) | Statement::InsertInto(write) => {
                Some(Self::of_write(write, write.mode == SaveMode::Overwrite))
            }
            Statement::OverwriteWhere(write, _) | Statement::OverwritePartitions(write) => {
                Some(Self::of_write(write, true))
            }
            Statement::SaveAsTable(table, SaveMode::Append) => {
                of_table("insert", &table.name, table.query.as_ref(), None)
            }
            Statement::CreateTable(table) | Statement::SaveAsTable(table, _) => {
                let replaces =
                    table.replace || matches!(statement, Statement::SaveAsTable(_, SaveMode::Overwrite));
                let change = Some(if replaces { "OVERWRITE" } else { "CREATE" });
                of_table("create_table_as_select", &table.name, Some(table.query.as_ref()?), change)
            }
            Statement::Lake(LakeStatement::ChangeRows(change)) => {
                let name = crate::statements::target_name(change.target()).ok()?;
                match change {
                    RowChange::Merge(merge) => of_table("merge", name, Some(&merge.source), None),
                    RowChange::Update { .. } => of_table("update", name, Some(change.target()), None),
                    RowChange::Delete { .. } => of_table("delete", name, Some(change.target()), None),
                }
            }
            _ => None,
        }
    }

    fn of_write(write: &'s Write, overwrites: bool) -> Self {
        let options = write.options.clone();
        let (command, target) = match &write.target {
            WriteTarget::Insert(insert) => ("insert", Target::Table(insert.table.clone())),
            WriteTarget::Path(path) => ("save", Target::Source { paths: vec![path.clone()], options }),
            WriteTarget::None => ("save", Target::Source { paths: Vec::new(), options }),
        };
        Self { command, target, query: Some(&write.input), change: overwrites.then_some("OVERWRITE") }
    }
}

pub(crate) struct Run {
    id: uuid::Uuid,
    job_name: String,
    settings: Settings,
    transports: Vec<Transport>,
    inputs: Vec<Dataset>,
    target: Target,
    /// Of the query.
    fields: Vec<Field>,
    change: Option<&'static str>,
}

impl Run {
    /// Sends the first event, if the statement writes and the session has a transport. A shadow run changes nothing, so it sends none.
    pub fn start(cx: &StatementContext<'_>, statement: &Statement) -> Option<Self> {
        let Intent { command, target, query, change } = Intent::of(statement)?;
        let settings: Settings = cx.session.settings(|settings| {
            let own = |(key, value): (&String, &String)| {
                Some((key.strip_prefix(PREFIX)?.to_owned(), value.clone()))
            };
            settings.all().iter().filter_map(own).collect()
        });
        let is_wanted = settings.keys().any(|key| key.starts_with("transport."))
            || cx
                .setting("spark.extraListeners")
                .is_some_and(|listeners| listeners.contains("io.openlineage."));
        let is_disabled = settings.get("disabled").is_some_and(|value| value.eq_ignore_ascii_case("true"));
        if !is_wanted || is_disabled || firesteel_shadow::Shadow::current().is_some() {
            return None;
        }
        let transports = Transport::all(cx, &settings);
        let recorder = cx.extensions.get::<Recorder>();
        if transports.is_empty() || recorder.has_run.swap(true, Ordering::Relaxed) {
            return None;
        }

        // An analysis would take the outlines of DataFrames from the session, and not look at their inputs.
        *lock(&recorder.inputs) = Some(Vec::new());
        let fields = query.and_then(|query| Some(cx.resolve(query).ok()?.fields()));
        let mut inputs = lock(&recorder.inputs).take().unwrap_or_default();
        inputs.sort_by(|one, other| one.id().cmp(&other.id()));
        inputs.dedup_by(|one, other| one.id() == other.id());

        let target_name = match &target {
            Target::Table(name) => name.join("_"),
            Target::Source { paths, options } => Dataset::of_source(cx, paths, options, &[])
                .first()
                .map(Dataset::short_name)
                .unwrap_or_default(),
        };
        let application = settings.get("appName").map(String::as_str).or(cx.setting("spark.app.name"));
        let job_name = [application.unwrap_or_default(), command, &target_name].map(snake_case).join(".");

        let id = uuid::Uuid::new_v4();
        let run = Self {
            id,
            job_name,
            settings,
            transports,
            inputs,
            target,
            fields: fields.unwrap_or_default(),
            change,
        };
        run.send(cx, "START", None);
        Some(run)
    }

    pub fn end(self, cx: &StatementContext<'_>, failure: Option<&Condition>) {
        self.send(cx, if failure.is_some() { "FAIL" } else { "COMPLETE" }, failure);
        cx.extensions.get::<Recorder>().has_run.store(false, Ordering::Relaxed);
    }

    fn send(&self, cx: &StatementContext<'_>, event_type: &str, failure: Option<&Condition>) {
        // A new table is found only at the end.
        let outputs = match &self.target {
            Target::Table(name) => {
                Vec::from_iter(cx.table(name).ok().and_then(|table| Dataset::of_table(&table)))
            }
            Target::Source { paths, options } => Dataset::of_source(cx, paths, options, &self.fields),
        };
        let engine = json!({"name": "firesteel", "version": env!("CARGO_PKG_VERSION")});
        let error = failure.map(|failure| {
            json!({"message": firesteel_common::redacted(&failure.to_string()), "programmingLanguage": "SQL"})
        });
        let job_type = json!({"processingType": "BATCH", "integration": "SPARK", "jobType": "SQL_JOB"});

        let event = json!({
            "eventType": event_type,
            "eventTime": chrono::DateTime::from_timestamp_millis(crate::now_ms()).unwrap_or_default().to_rfc3339(),
            "producer": PRODUCER,
            "schemaURL": EVENT_SCHEMA,
            "run": {
                "runId": self.id.to_string(),
                "facets": facets([
                    ("processing_engine", "1-1-1/ProcessingEngineRunFacet", Some(engine)),
                    ("parent", "1-1-0/ParentRunFacet", self.parent()),
                    ("errorMessage", "1-0-1/ErrorMessageRunFacet", error),
                ]),
            },
            "job": {
                "namespace": self.settings.get("namespace").map_or("default", String::as_str),
                "name": self.job_name,
                "facets": facets([("jobType", "2-0-3/JobTypeJobFacet", Some(job_type))]),
            },
            "inputs": Vec::from_iter(self.inputs.iter().map(|input| input.to_json(None))),
            "outputs": Vec::from_iter(outputs.iter().map(|output| output.to_json(self.change))),
        });
        self.transports.iter().for_each(|transport| transport.send(cx, &event));
    }

    /// The scheduler's task, as Airflow passes it.
    fn parent(&self) -> Option<Value> {
        let run = |prefix: &str| {
            let said = |name: &str| self.settings.get(&format!("{prefix}{name}"));
            let job = json!({"namespace": said("JobNamespace")?, "name": said("JobName")?});
            Some(json!({"run": {"runId": said("RunId")?}, "job": job}))
        };
        let mut parent = run("parent")?;
        if let Some(root) = run("rootParent") {
            parent["root"] = root;
        }
        Some(parent)
    }
}

/// Each has its key, its schema's version and name, and its content if there is any.
fn facets<const N: usize>(all: [(&str, &str, Option<Value>); N]) -> Map<String, Value> {
    let facet = |(key, schema, content): (&str, &str, Option<Value>)| {
        let mut facet = content?;
        let name = schema.rsplit('/').next().unwrap_or_default();
        facet["_producer"] = PRODUCER.into();
        facet["_schemaURL"] =
            format!("https://openlineage.io/spec/facets/{schema}.json#/$defs/{name}").into();
        Some((key.to_owned(), facet))
    };
    all.into_iter().filter_map(facet).collect()
}

fn snake_case(text: &str) -> String {
    let words = text.split(|letter: char| !letter.is_alphanumeric()).filter(|word| !word.is_empty());
    Vec::from_iter(words).join("_").to_lowercase()
}
