//! What Spark's clients ask runs on an application's executors.

use super::environment::Surroundings;
use super::job_claims::JobClaims;
use super::private_files;
use super::store_settings::{StoreSettings, Submitted};
use crate::driver::cached_table::{CachedTable, OwnedTable};
use crate::driver::error::ClientError;
use crate::driver::{Attached, DriverSession};
use crate::registry::registry;
use datafusion::catalog::TableProvider;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::{SendableRecordBatchStream, SessionStateBuilder};
use datafusion::logical_expr::LogicalPlan;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::prelude::{SessionConfig, SessionContext};
use firesteel_common::protections::{self, Exposure};
use firesteel_common::settings::{self, Property, Reader};
use firesteel_common::{ProgramLaunch, PythonLaunch, local, pyspark};
use firesteel_operators::UpdateOwner;
use firesteel_runtime::notices::{self, Notices};
use firesteel_runtime::panics::lock;
use firesteel_runtime::plans::optimized::SplitsHotKeys;
use firesteel_runtime::settings::{EXCLUDED_RULES, SCHEDULER_POOL, check_set};
use firesteel_sources::PlanTarget;
use firesteel_sources::file_counts::CommittedFiles;
use firesteel_spark_python::{Environment, Language};
use firesteel_spark_session::client::JobProgress;
use firesteel_spark_session::{
    Artifact, Cache, Engine, EngineSession, Explained, InDriver, Query, StreamFunction,
};
use firesteel_spark_streaming::with_metrics;
use futures::future::BoxFuture;
use futures::{StreamExt, TryStreamExt, stream};
use std::collections::BTreeMap;
use std::future::ready;
use std::io::Write;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use tokio::sync::OnceCell;

type Settings = BTreeMap<String, String>;

pub(super) const POOL_PROPERTY: &str = "spark.scheduler.pool";

/// The executors of one application, for any number of clients' sessions.
pub struct Executors {
    launch: ProgramLaunch,
    attached: Attached,
    submitted: Arc<Submitted>,
    /// Begins with the first client's session, whose settings shape the application. With what the script had said by then.
    first: OnceCell<(DriverSession, Settings)>,
    surroundings: Arc<Surroundings>,
    python: Option<Arc<PythonLaunch>>,
}

impl Executors {
    pub fn new(launch: ProgramLaunch, attached: Attached, initial: Settings) -> Self {
        let surroundings = Arc::new(Surroundings::new(&launch, None));
        let submitted = Arc::new(Submitted { initial, conf: launch.conf.clone() });
        Self { launch, attached, submitted, first: OnceCell::new(), surroundings, python: None }
    }

    /// Functions find the files that were sent along with the script.
    /// The driver can start a Python for a client's `foreachBatch`.
    pub fn with_python(self, launch: PythonLaunch) -> Self {
        let surroundings = Arc::new(Surroundings::new(&self.launch, Some(&launch)));
        Self { surroundings, python: Some(Arc::new(launch)), ..self }
    }

    /// For a program, which has asked for its executors itself.
    pub fn begun_with(self, first: DriverSession) -> Self {
        Self { first: OnceCell::from((first, Settings::new())), ..self }
    }

    /// Removes what cancelled writes have left.
    pub async fn clear_up(&self) {
        if let Some((session, _)) = self.first.get() {
            session.clear_up().await;
        }
    }

    async fn begin(&self, said: &Settings) -> Result<DriverSession> {
        if firesteel_common::real_spark::is_chosen(said) {
            return Err(configuration("firesteel.engine=spark comes too late in a script; --conf sets it"));
        }
        let launch = match self.attached.local() {
            Some(_) => self.start_executor(said)?,
            None => self.configure(said).await?,
        };
        DriverSession::on_executors(&launch, &self.attached, registry(&launch.conf)).map_err(configuration)
    }

    /// Of local mode. It starts this late so that it has the script's settings.
    fn start_executor(&self, said: &Settings) -> Result<ProgramLaunch> {
        let mut launch = self.launch.clone();
        for (key, value) in said {
            if settings::DRIVER_MEMORY.about.is_called(key) {
                let memory =
                    settings::DRIVER_MEMORY.value(&Property::of(key, value)).map_err(configuration)?;
                launch.memory_mib = memory.mib();
            } else if local::is_for_clusters(key) {
                self.attached.board.notice(format!("{key} is ignored in local mode"));
            } else if pyspark::shapes_application(key) && is_of_engine(key) {
                launch.conf.insert(key.clone(), value.clone());
            }
        }
        crate::local_executor::start(&launch, &self.attached).map_err(configuration)?;
        Ok(launch)
    }

    /// Tells the master the script's settings.
    async fn configure(&self, said: &Settings) -> Result<ProgramLaunch> {
        if said.keys().any(|key| settings::DRIVER_MEMORY.about.is_called(key)) {
            self.attached.board.notice("spark.driver.memory comes too late in a script, whose driver runs already; --driver-memory sets it".to_owned());
        }
        if said.keys().any(|key| settings::QUEUE.about.is_called(key)) {
            self.attached
                .board
                .notice("spark.yarn.queue comes too late in a script; --queue sets it".to_owned());
        }
        let is_late = |key: &&String| {
            settings::find(key).is_some_and(|setting| setting.about().reader == Reader::Scheduler)
        };
        for key in said.keys().filter(is_late).filter(|key| !pyspark::shapes_application(key)) {
            self.attached.board.notice(format!("{key} comes too late in a script; --conf sets it"));
        }
        let mut shape = said.clone();
        shape.retain(|key, _| pyspark::shapes_application(key));
        let mut launch = self.launch.clone();
        if !shape.is_empty() {
            self.attached.configure(shape.clone()).await.map_err(configuration)?;
            launch.conf.extend(shape.into_iter().filter(|(key, _)| is_of_engine(key)));
        }
        Ok(launch)
    }
}

/// Also what is misspelt, for the engine to refuse.
pub(super) fn is_of_engine(key: &str) -> bool {
    let is_ours = key.starts_with("firesteel.") || key.starts_with(settings::DATAFUSION);
    is_ours && settings::find(key).is_none_or(|setting| setting.about().reader != Reader::Submission)
}

/// The options of statements that `SET` has changed since their session began.
pub(super) fn changed_options(begun_with: &Settings, settings: &Settings) -> Vec<(String, String)> {
    let is_option =
        |key: &str| key.starts_with(settings::DATAFUSION) || [EXCLUDED_RULES, SCHEDULER_POOL].contains(&key);
    let changed =
        settings.iter().filter(|(key, value)| is_option(key) && begun_with.get(*key) != Some(value));
    // Spark's SET keeps the quotes around a value.
    changed.map(|(key, value)| (key.clone(), value.clone())).collect()
}

impl Engine for Executors {
    fn session<'a>(&'a self, settings: &'a Settings) -> BoxFuture<'a, Result<Arc<dyn EngineSession>>> {
        Box::pin(async move {
            let is_open = self.attached.local().is_none() && self.launch.authorities.is_none();
            let exposure = if is_open { Exposure::Open } else { Exposure::Closed };
            if let Some(refusal) = protections::refusal(settings, exposure) {
                return Err(configuration(refusal));
            }

            let mut said = self.submitted.said(settings);
            let begin = async || Ok::<_, DataFusionError>((self.begin(&said).await?, said.clone()));
            let (first, said_first) = self.first.get_or_try_init(begin).await?;
            let stores = Arc::new(StoreSettings::new(Arc::clone(&self.submitted), said_first));
            stores.follow(settings);
            said.retain(|key, _| is_of_engine(key) && !settings::is_of_application(key));
            let spread = first.new_session(&said).map_err(configuration)?;
            plan_for_spark(spread.context().state_ref().write().config_mut());
            Ok(Arc::new(OnExecutors {
                in_order: Arc::new(spread.in_order()),
                spread: Arc::new(spread),
                attached: self.attached.clone(),
                private: self.launch.scratch_dir.clone(),
                surroundings: Arc::clone(&self.surroundings),
                python: self.python.clone(),
                has_python: Arc::default(),
                last_job: Arc::default(),
                claims: Arc::default(),
                looping: Arc::default(),
                pool: None,
                begun_with: Arc::new(settings.clone()),
                options: Vec::new(),
                stores,
            }) as _)
        })
    }

    fn in_driver(&self, settings: &Settings) -> Result<InDriver> {
        let mut conf = self.launch.conf.clone();
        conf.extend(self.submitted.said(settings).into_iter().filter(|(key, _)| is_of_engine(key)));
        let settings = crate::settings::Settings::parse(&conf).map_err(configuration)?;
        let builder = SessionStateBuilder::new()
            .with_default_features()
            .with_config(crate::session::config(&settings, 2)?)
            .with_runtime_env(crate::session::runtime(&settings, None, &self.launch.scratch_dir)?);
        let context = SessionContext::new_with_state(
            registry(&conf).for_planning(builder, PlanTarget::ThisProcess).build(),
        );
        let board = self.attached.board.clone();
        Notices::attach(&context, move |notice| board.notice(notice));
        let told = context.clone();
        Ok(InDriver { context, notify: Box::new(move |notice| notices::say(&told.state(), &notice)) })
    }
}

/// People who come from `local[*]` expect `foreach(print)` to show something.
async fn show_printed(session: &DriverSession) {
    let text = session.printed().await;
    // A closed standard error is no reason for a query to fail.
    let _ = std::io::stderr().write_all(&text);
}

#[derive(Clone)]
struct OnExecutors {
    spread: Arc<DriverSession>,
    in_order: Arc<DriverSession>,
    attached: Attached,
    /// The driver's own directory, which executors do not see.
    private: PathBuf,
    surroundings: Arc<Surroundings>,
    python: Option<Arc<PythonLaunch>>,
    /// Whether a function may have printed something.
    has_python: Arc<AtomicBool>,
    /// Of the operation that this is for, since its last commit.
    last_job: Arc<Mutex<Option<u32>>>,
    claims: Arc<JobClaims>,
    looping: Arc<Mutex<Looping>>,
    /// The scheduler pool that the operation's thread has named.
    pool: Option<String>,
    begun_with: Arc<Settings>,
    /// See [`changed_options`].
    options: Vec<(String, String)>,
    stores: Arc<StoreSettings>,
}

/// Whether an operation's queries are one job.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Looping {
    #[default]
    No,
    /// It is listed with its first query.
    Begun,
    Listed(u32),
}

impl OnExecutors {
    fn loop_job(&self, label: &str, source_line: &str) -> Option<u32> {
        let mut looping = lock(&self.looping);
        if *looping == Looping::Begun {
            *looping = Looping::Listed(self.spread.loop_job(label, source_line));
        }
        if let Looping::Listed(job) = *looping { Some(job) } else { None }
    }

    fn plain_session(&self, query: &Query) -> &Arc<DriverSession> {
        if query.in_order { &self.in_order } else { &self.spread }
    }

    /// With the options of this operation.
    fn session(&self, query: &Query) -> Result<Arc<DriverSession>> {
        let mut session = Arc::clone(self.plain_session(query));
        let options = self.options.iter().map(|(key, value)| (key.as_str(), value));
        for (key, value) in options.chain(self.pool.iter().map(|pool| (SCHEDULER_POOL, pool))) {
            check_set(key, value).map_err(configuration)?;
            session = Arc::new(session.with_option(key, value)?);
        }
        Ok(session)
    }
}

impl EngineSession for OnExecutors {
    fn for_operation(self: Arc<Self>, properties: &str) -> Arc<dyn EngineSession> {
        let mut properties = url::form_urlencoded::parse(properties.as_bytes());
        let pool = properties.find(|(key, _)| key == POOL_PROPERTY).map(|(_, pool)| pool.into_owned());
        let claims = Arc::new(self.claims.for_operation());
        Arc::new(Self {
            pool,
            claims,
            last_job: Arc::default(),
            looping: Arc::default(),
            ..Self::clone(&self)
        })
    }

    fn with_settings(self: Arc<Self>, settings: &Settings) -> Arc<dyn EngineSession> {
        self.stores.follow(settings);
        let options = changed_options(&self.begun_with, settings);
        if options == self.options { self } else { Arc::new(Self { options, ..Self::clone(&self) }) }
    }

    fn context(&self) -> &SessionContext {
        self.spread.context()
    }

    fn notify(&self, notice: String) {
        notices::say(&self.context().state(), &notice);
    }

    fn stream_changed(&self, status: &firesteel_spark_session::StreamStatus) {
        self.attached.board.stream_changed(super::streams::progress(status));
    }

    fn serve_callbacks(&self, function: StreamFunction) -> BoxFuture<'static, String> {
        let launch = self.python.as_deref().cloned();
        Box::pin(async move {
            let Some(launch) = launch else { return "this application has no Python".to_owned() };
            match super::stream_function::run(launch, function).await {
                Ok(status) => format!("its Python has ended ({status}); the driver's log says why"),
                Err(error) => error.to_string(),
            }
        })
    }

    fn result_max(&self) -> Option<u64> {
        crate::session::settings_of(&self.context().state()).result_max.map(|size| size.bytes())
    }

    fn run(
        &self,
        query: Query,
        label: &str,
        source_line: &str,
    ) -> BoxFuture<'static, Result<SendableRecordBatchStream>> {
        let session = self.session(&query);
        let (label, private) = (firesteel_common::redacted(label).into_owned(), self.private.clone());
        let (source_line, last_job) = (source_line.to_owned(), Arc::clone(&self.last_job));
        let claims = Arc::clone(&self.claims);
        let loop_job = self.loop_job(&label, &source_line);
        let printer = self.has_python.load(Ordering::Relaxed).then(|| Arc::clone(&self.spread));
        let show = move || {
            let printer = printer.clone();
            async move {
                if let Some(session) = printer {
                    show_printed(&session).await;
                }
            }
        };
        Box::pin(async move {
            let plan = private_files::carried(with_metrics(query.plan)?, &private)?;
            let session = session?;
            let (job, rows) = match loop_job {
                Some(job) => (job, session.query_in(job, plan)),
                None => session.query_from(plan, &label, &source_line),
            };
            *lock(&last_job) = Some(job);
            claims.claim(job);
            let rows = rows.await;
            show().await;
            let rows = rows.map_err(external)?;
            let (schema, end) =
                (Arc::clone(rows.schema()), stream::once(show()).filter_map(|()| ready(None)));
            Ok(Box::pin(RecordBatchStreamAdapter::new(schema, rows.map_err(external).chain(end))) as _)
        })
    }

    fn begin_loop(&self) -> bool {
        let mut looping = lock(&self.looping);
        let is_new = *looping == Looping::No;
        if is_new {
            *looping = Looping::Begun;
        }
        is_new
    }

    fn iteration_ended(&self, done: usize, total: usize, loss: Option<f64>) {
        if let Looping::Listed(job) = *lock(&self.looping) {
            self.attached.board.iteration_ended(job, done, total, loss);
        }
    }

    fn end_loop(&self, error: Option<&str>) {
        if let Looping::Listed(job) = std::mem::take(&mut *lock(&self.looping)) {
            self.attached.board.loop_ended(job, error);
        }
    }

    fn committed(&self, files: CommittedFiles<'_>, label: &str, source_line: &str) {
        let job = match lock(&self.last_job).take() {
            Some(job) => job,
            None if files.added == 0 && files.removed == 0 => return,
            None => self.spread.job_without_query(&firesteel_common::redacted(label), source_line),
        };
        self.attached.board.files_committed(job, files);
    }

    fn bring_jars(&self, artifacts: &[Artifact], named: &[PathBuf]) -> Result<Vec<(String, PathBuf)>> {
        Ok(self.surroundings.bring_jars(&self.spread, artifacts, named)?)
    }

    fn environment(&self, artifacts: &[Artifact], language: Language) -> Result<Environment> {
        self.has_python.store(true, Ordering::Relaxed);
        Ok(self.surroundings.environment(&self.spread, artifacts, language)?)
    }

    fn accumulator_updates(&self, owner: UpdateOwner) -> BoxFuture<'_, Vec<Vec<u8>>> {
        match owner {
            UpdateOwner::Metrics(_) => self.spread.accumulator_updates(owner, Box::new(|_| true)),
            UpdateOwner::Script if self.has_python.load(Ordering::Relaxed) => {
                self.spread.accumulator_updates(owner, self.claims.not_of_others())
            }
            UpdateOwner::Script => Box::pin(ready(Vec::new())),
        }
    }

    fn progress(&self, label: &str) -> JobProgress {
        super::progress::of(&self.attached, label)
    }

    fn explain(&self, query: Query) -> BoxFuture<'_, Result<Explained>> {
        Box::pin(async move {
            let plans = self.session(&query)?.explain(&query.plan).await.map_err(external)?;
            Ok(Explained { logical: plans.logical, physical: plans.physical })
        })
    }

    fn analyze<'a>(&'a self, query: Query, label: &'a str, by_task: bool) -> BoxFuture<'a, Result<String>> {
        Box::pin(async move {
            let session = self.session(&query)?;
            let plan = private_files::carried(with_metrics(query.plan)?, &self.private)?;
            session.analyze(&plan, &firesteel_common::redacted(label), by_task).await.map_err(external)
        })
    }

    fn cache(&self, name: &str, query: Query) -> Result<Arc<dyn Cache>> {
        let maker = self.plain_session(&query).context();
        cached(name, private_files::carried(with_metrics(query.plan)?, &self.private)?, maker)
    }
}

/// The rows of a plan, which `maker` computes when they are first read.
pub(super) fn cached(name: &str, plan: LogicalPlan, maker: &SessionContext) -> Result<Arc<dyn Cache>> {
    Ok(Arc::new(Cached(CachedTable::of(name, plan, maker)?)))
}

struct Cached(Arc<OwnedTable>);

impl Cache for Cached {
    fn table(&self) -> Arc<dyn TableProvider> {
        Arc::new(self.0.0.clone())
    }

    fn computations(&self) -> u32 {
        self.0.0.computations()
    }

    fn make_final(&self, columns: usize) {
        self.0.0.make_final(columns);
    }
}

pub(super) fn plan_for_spark(config: &mut SessionConfig) {
    config.set_extension(Arc::new(SplitsHotKeys));
}

fn external(error: ClientError) -> DataFusionError {
    DataFusionError::External(Box::new(error))
}

fn configuration(error: impl ToString) -> DataFusionError {
    DataFusionError::Configuration(error.to_string())
}
