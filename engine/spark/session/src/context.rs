//! One plan's way: names looked up, run, collected. It blocks, on the thread of its operation.

use crate::analysis::Analysis;
use crate::catalog::{Locals, Names};
use crate::client::{Client, PROGRESS_INTERVAL};
use crate::connector::MicroBatch;
use crate::engine::{Engine, EngineSession, Query};
use crate::errors::{internal, of_engine};
use crate::extensions::Extensions;
use crate::features::warn_of_settings;
use crate::measured::MeasuredWrites;
use crate::session::Session;
use crate::session_cache::FrameCaches;
use crate::settings::{Settings, WORKING_DIRECTORY};
use crate::work::Work;
use arrow::array::RecordBatch;
use datafusion::error::DataFusionError;
use datafusion::logical_expr::LogicalPlan;
use firesteel_common::hadoop;
use firesteel_sources::authorization::{self, Privilege};
use firesteel_sources::files::scheme::{SchemeError, check_not_mistaken_for_local};
use firesteel_spark_files::{Files, Scan};
use firesteel_spark_functions as functions;
use firesteel_spark_plans::Resolved;
use firesteel_spark_python::{Environment, Language};
use firesteel_spark_settings::{Direction, Guard};
use firesteel_spark_tree::{Condition, DataType, Options, Relation, SqlConf};
use futures::future::BoxFuture;
use futures::{StreamExt, TryStreamExt};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

/// How the settings begin that PySpark reads when it converts a function's values.
const FOR_FUNCTIONS: [&str; 6] = [
    "spark.sql.datetime.java8API.enabled",
    "spark.sql.execution.",
    "spark.sql.legacy.execution.",
    "spark.sql.session.timeZone",
    "spark.executor.extraClassPath",
    "spark.executor.extraJavaOptions",
];
/// For `firesteel/worker/task.py`.
const RETRIES_ALL: &str = "retries every failure";

#[derive(Clone)]
pub struct StatementContext<'a> {
    pub session: &'a Session,
    pub engine: Arc<dyn EngineSession>,
    /// There while `engine` is only [`crate::InDriver`], so that the script can still set what executors start with.
    pub not_begun: Option<&'a dyn Engine>,
    work: &'a Work,
    /// The client that waits for this plan, if one does.
    pub client: Option<&'a dyn Client>,
    pub functions: functions::Session,
    settings: BTreeMap<String, String>,
    pub guard: Arc<Guard>,
    /// What the engine shows for the jobs of this plan.
    pub label: String,
    /// The text of the script's line that `label` names; may be empty.
    pub source_line: String,
    /// For [`Environment::properties`].
    pub properties: String,
    /// Whether the client binds each DataFrame when it is made.
    pub client_binds: bool,
    /// Whether `other.x` may mean the same column of a common ancestor. Not where it may be an outer reference.
    pub finds_relatives: bool,
    pub frame_caches: FrameCaches,
    /// There while plans are made only for their columns.
    pub analysis: Option<Arc<Analysis>>,
    /// The variables of the script that this statement is in.
    pub locals: Locals,
    /// Connectors keep here the versions of tables that the statement has opened.
    pub extensions: Arc<Extensions>,
    /// There while a batch of a streaming query is resolved.
    pub batch: Option<&'a dyn MicroBatch>,
    /// There under `EXPLAIN ANALYZE INSERT`.
    pub(crate) measured_writes: Option<Arc<MeasuredWrites>>,
    /// There in the thread of a streaming query.
    pub stream_events: Option<std::sync::mpsc::Sender<String>>,
}

impl<'a> StatementContext<'a> {
    pub fn new(session: &'a Session, engine: Arc<dyn EngineSession>, work: &'a Work, label: String) -> Self {
        let settings = session.settings(|settings| settings.all().clone());
        let user = authorization::user_name(&session.user).unwrap_or_default();
        let database = session.database();
        let functions = session.settings(|settings| function_session(settings, now(), user, database));
        let guard = Arc::new(Guard::new(&settings));
        let engine = engine.with_settings(&settings);
        warn_of_settings(session, engine.as_ref());
        Self {
            session,
            engine,
            not_begun: None,
            work,
            client: None,
            functions,
            settings,
            guard,
            label,
            source_line: String::new(),
            properties: String::new(),
            client_binds: false,
            finds_relatives: false,
            frame_caches: FrameCaches::All,
            analysis: None,
            locals: Locals::default(),
            extensions: Arc::default(),
            batch: None,
            measured_writes: None,
            stream_events: None,
        }
    }

    /// The session on the engine, which begins now if it has not.
    pub fn begun_engine(&self) -> Result<Arc<dyn EngineSession>, Condition> {
        match self.not_begun {
            Some(engine) => {
                self.wait(self.session.engine(engine))?.cloned().map_err(|error| of_engine(&error))
            }
            None => Ok(Arc::clone(&self.engine)),
        }
    }

    /// Fails before the session on the engine has begun. Whoever binds the DataFrame then begins it, and tries again.
    fn check_begun(&self) -> Result<(), Condition> {
        self.not_begun.map_or(Ok(()), |_| Err(internal("this needs executors")))
    }

    /// The same, with these settings only.
    pub fn with_conf(&self, conf: &SqlConf) -> Self {
        let functions::Session { now, user, database, .. } = self.functions.clone();
        let functions = function_session(&Settings::new(conf.all()), now, user, database);
        let guard = Arc::new(Guard::new(conf.all()));
        Self { functions, guard, settings: conf.all().clone(), ..self.clone() }
    }

    pub fn with_locals(&self, locals: Locals) -> Self {
        Self { locals, ..self.clone() }
    }

    /// For the next statement of a script: the time, the settings and the database may have changed.
    pub fn renewed(&self, locals: Locals) -> Self {
        let new = Self::new(self.session, Arc::clone(&self.engine), self.work, self.label.clone());
        Self {
            client: self.client,
            source_line: self.source_line.clone(),
            properties: self.properties.clone(),
            client_binds: self.client_binds,
            stream_events: self.stream_events.clone(),
            locals,
            ..new
        }
    }

    /// A notice that a streaming query also logs, and keeps across its runs.
    pub fn record_event(&self, notice: String) {
        if let Some(events) = &self.stream_events {
            let _ = events.send(notice.clone());
        }
        self.engine.notify(notice);
    }

    pub(crate) fn spawn<T: Send + 'static>(
        &self,
        task: impl Future<Output = T> + Send + 'static,
    ) -> tokio::task::JoinHandle<T> {
        self.work.runtime.spawn(task)
    }

    /// Waits, unless the plan is cancelled.
    pub fn wait<T>(&self, future: impl Future<Output = T>) -> Result<T, Condition> {
        let Some(client) = self.client else { return self.work.wait(future) };

        let mut future = std::pin::pin!(future);
        loop {
            let part = async { tokio::time::timeout(PROGRESS_INTERVAL, future.as_mut()).await.ok() };
            if let Some(value) = self.work.wait(part)? {
                return Ok(value);
            }
            client.send_progress(self.engine.progress(&self.label))?;
        }
    }

    pub fn resolve(&self, relation: &Relation) -> Result<Resolved, Condition> {
        Names::of(self).resolve(relation)
    }

    /// A plan whose rows go to the client.
    pub fn query(&self, plan: LogicalPlan) -> Query {
        Query { in_order: firesteel_spark_plans::runs_in_order(&plan, &self.functions.conf), plan }
    }

    /// Fails while plans are made only for their columns. Whoever makes them then tries again, for their rows.
    pub fn check_runnable(&self) -> Result<(), Condition> {
        self.check_begun()?;
        self.analysis.as_deref().map_or(Ok(()), Analysis::check_runnable)
    }

    /// Shows all queries of `work` as one job: a fit, or a graph algorithm.
    pub fn as_one_job<T>(&self, work: impl FnOnce() -> Result<T, Condition>) -> Result<T, Condition> {
        let is_outermost = self.engine.begin_loop();
        let outcome = work();
        if is_outermost {
            self.engine.end_loop(outcome.as_ref().err().map(ToString::to_string).as_deref());
        }
        outcome
    }

    /// Starts a plan: its rows come as they are made.
    pub fn run(
        &self,
        query: Query,
    ) -> Result<impl Iterator<Item = Result<RecordBatch, Condition>>, Condition> {
        let mut batches = match &self.measured_writes {
            // Nobody reads the one row of a write.
            Some(writes) if matches!(query.plan, LogicalPlan::Dml(_)) => {
                writes.add(self, query)?;
                futures::stream::empty().boxed()
            }
            _ => {
                self.check_runnable()?;
                self.note_variations(&query.plan)?;
                let started = self.wait(self.engine.run(query, &self.label, &self.source_line))?;
                started.map_err(|error| of_engine(&error))?.boxed()
            }
        };
        Ok(std::iter::from_fn(move || {
            self.wait(batches.try_next())
                .and_then(|batch| batch.map_err(|error| of_engine(&error)))
                .transpose()
        }))
    }

    pub fn collect(&self, query: &Resolved) -> Result<Vec<RecordBatch>, Condition> {
        let mut kept = Vec::new();
        for batch in self.run(self.query(query.plan()?))? {
            query.finish.gather(&mut kept, batch?);
        }
        query.finish.apply(kept)
    }

    pub fn parse_sql(&self, expression: &str) -> Result<firesteel_spark_tree::Expression, Condition> {
        firesteel_spark_sql::parse_expression_with(expression, &self.functions.conf.clone().into())
    }

    /// The format that a statement names, or else the session's default.
    pub fn format_or_default<'f>(&'f self, format: Option<&'f str>) -> &'f str {
        format.or(self.setting("spark.sql.sources.default")).unwrap_or("parquet")
    }

    pub fn setting(&self, key: &str) -> Option<&str> {
        self.settings.get(key).map(String::as_str)
    }

    /// What Python functions find around them.
    pub fn environment(&self, language: Language) -> Result<Environment, Condition> {
        if self.not_begun.is_some() {
            return Ok(Environment { language, ..Environment::default() });
        }
        let artifacts = self.session.artifacts.all();
        let mut environment =
            self.engine.environment(&artifacts, language).map_err(|error| of_engine(&error))?;
        environment.properties.clone_from(&self.properties);
        crate::shadow::check_functions(&environment)?;
        // Spark tries every failed task again, but in local mode only for `local[N,F]`.
        if self
            .setting("spark.master")
            .is_none_or(|master| !master.starts_with("local") || master.contains(','))
        {
            environment.settings.insert(RETRIES_ALL.to_owned(), "true".to_owned());
        }
        for (key, value) in &self.settings {
            if let Some(name) = key.strip_prefix("spark.executorEnv.") {
                environment.variables.insert(name.to_owned(), value.clone());
            } else if FOR_FUNCTIONS.iter().any(|begin| key.starts_with(begin)) {
                environment.settings.insert(key.clone(), value.clone());
            }
        }
        Ok(environment)
    }

    /// A relative path starts where the application was submitted, wherever its driver runs.
    pub fn absolute(&self, path: &str) -> String {
        let local = path.strip_prefix("file:").unwrap_or(path);
        match self.setting(WORKING_DIRECTORY) {
            Some(directory) if !(local.is_empty() || local.starts_with('/') || path.contains("://")) => {
                format!("{}/{local}", directory.trim_end_matches('/'))
            }
            _ => path.to_owned(),
        }
    }

    pub fn read(
        &self,
        format: Option<&str>,
        schema: Option<&DataType>,
        options: &Options,
        paths: &[String],
    ) -> Result<Scan, Condition> {
        self.check_files(Direction::Read, format, options)?;
        // A file that was sent along is found by its name.
        let sent = |path: &String| {
            let path = format!(
                "{}/{path}",
                self.setting("spark.files.directory")
                    .filter(|_| path.starts_with(|c: char| c.is_alphanumeric()))?
            );
            std::path::Path::new(&path).exists().then_some(path)
        };
        let paths: Vec<String> = paths
            .iter()
            .map(|path| sent(path).map_or_else(|| self.data_path(path), Ok))
            .collect::<Result<_, _>>()?;
        let mut options = options.clone();
        for key in ["path", "basepath"] {
            if let Some(path) = options.get_mut(key) {
                *path = self.data_path(path)?;
            }
        }
        paths.iter().chain(options.get("path")).try_for_each(|path| self.check_store(path))?;
        self.authorize_paths(&paths, Privilege::Select)?;

        let scan = self.with_files(async |files| files.read(format, schema, &options, &paths).await)?;
        self.authorize_scan(&scan.plan).map(|()| scan)
    }

    /// The [absolute](Self::absolute) path of data, or its URL on `fs.defaultFS`.
    pub fn data_path(&self, path: &str) -> Result<String, Condition> {
        let settings = self.functions.conf.all();
        if let Some(url) = hadoop::qualified(settings, path).filter(|_| !self.is_in_local_table(path)) {
            return Ok(url);
        }
        if path.starts_with("hdfs:///") || path.starts_with("hdfs:/") && !path.contains("://") {
            let message = format!(
                "{path} names no NameNode; write hdfs://HOST:PORT/…, or set fs.defaultFS or HADOOP_CONF_DIR"
            );
            return Err(Condition::new("INVALID_LOCATION", "42K05", message));
        }
        check_not_mistaken_for_local(path).map_err(invalid_location)?;

        // The result may come here again.
        let absolute = self.absolute(path);
        let needs_scheme = absolute.starts_with('/') && hadoop::default_file_system(settings).is_some();
        Ok(if needs_scheme { format!("file:{absolute}") } else { absolute })
    }

    /// The keys of stores are settings of the application, so it has to have begun.
    pub fn check_store(&self, path: &str) -> Result<(), Condition> {
        if path.contains("://") && !path.starts_with("file:") { self.check_begun() } else { Ok(()) }
    }

    /// Fails unless there is a format of this name.
    pub fn check_format(&self, name: &str) -> Result<(), Condition> {
        self.with_files(async |files| files.check_format(name))
    }

    pub fn with_files<T>(
        &self,
        work: impl AsyncFnOnce(Files<'_>) -> Result<T, Condition>,
    ) -> Result<T, Condition> {
        let (state, run) = (self.engine.context().state(), self.runner());
        let engine = &self.engine;
        self.wait(work(Files {
            notify: &|notice| engine.notify(notice),
            session: &self.functions,
            state: &state,
            settings: &self.settings,
            run: &run,
        }))?
    }

    /// Runs what files ask before a plan is there.
    fn runner(
        &self,
    ) -> impl Fn(LogicalPlan) -> BoxFuture<'static, Result<Vec<RecordBatch>, DataFusionError>> + use<> {
        let (engine, label) = (Arc::clone(&self.engine), format!("{}: types of columns", self.label));
        let (is_in_driver, conf) = (self.not_begun.is_some(), self.functions.conf.clone());
        move |plan| {
            if is_in_driver && !firesteel_spark_plans::is_small(&plan, &conf) {
                return Box::pin(async { datafusion::common::not_impl_err!("large files need executors") });
            }
            let stream = engine.run(Query { plan, in_order: false }, &label, "");
            Box::pin(async move { stream.await?.try_collect().await })
        }
    }
}

pub(crate) fn invalid_location(error: SchemeError) -> Condition {
    Condition::new("INVALID_LOCATION", "42K05", error.to_string())
}

fn function_session(settings: &Settings, now: i64, user: String, database: String) -> functions::Session {
    functions::Session {
        now,
        user,
        database,
        ..functions::Session::new(SqlConf::new(settings.all().clone()))
    }
}

/// Microseconds since 1970.
pub fn now() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_micros()).unwrap_or(i64::MAX)
}

pub fn now_ms() -> i64 {
    now() / 1000
}
