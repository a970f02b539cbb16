//! Sessions on an application's executors: for programs, which get them from `firesteel_engine::client`, and for Spark's front end.

mod rows;

pub use rows::{QueryRows, Rows};

use crate::driver::cluster::ClusterBackend;
use crate::driver::link::MasterView;
use crate::driver::progress::ProgressBoard;
use crate::driver::{Attached, wait_for_stop};
use crate::error::RunError;
use crate::launch::LaunchError;
use crate::session::{self, backend::Backend, backend::Plans};
use crate::sql::run::run_job;
use crate::sql::script::{self, Parsed, ScriptStatement, SyntaxError};
use datafusion::error::DataFusionError;
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::logical_expr::LogicalPlan;
use datafusion::prelude::SessionContext;
use datafusion::sql::parser::Statement;
use datafusion::sql::sqlparser::ast::Statement as SqlStatement;
use firesteel_common::settings::is_of_application;
use firesteel_common::{InvalidMasterUrl, PROGRAM_ENVIRONMENT, ProgramLaunch, redacted};
use firesteel_operators::{JobFilter, UpdateOwner};
use firesteel_runtime::network::Network;
use firesteel_runtime::settings::{InvalidSetting, SCHEDULER_POOL, Settings};
use firesteel_runtime::transport::InvalidToken;
use firesteel_security::TlsError;
use firesteel_sources::Registry;
use futures::future::{BoxFuture, LocalBoxFuture};
use rows::{Collected, UnderWay};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use tokio::sync::{Mutex, watch};

/// Why a program cannot have what it asked for.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    #[error("{variable} names no descriptor\nhint: this program is started with `submit ./program`", variable = PROGRAM_ENVIRONMENT.launch_fd)]
    NotLaunched,
    #[error("what the program inherited has been read before: keep the first Application")]
    Taken,
    #[error(transparent)]
    Launch(#[from] LaunchError),
    #[error("a session needs a runtime of several threads\nhint: #[tokio::main(flavor = \"multi_thread\")]")]
    Runtime,
    #[error(transparent)]
    MasterUrl(#[from] InvalidMasterUrl),
    #[error(transparent)]
    Setting(#[from] InvalidSetting),
    #[error(transparent)]
    Token(#[from] InvalidToken),
    #[error("what this program was told of the cluster's security cannot be used: {0}")]
    Security(#[from] TlsError),
    #[error("{}", firesteel_runtime::error_text::friendly(.0))]
    Session(#[from] DataFusionError),
    #[error("cannot start the thread of the connections: {0}")]
    Network(std::io::Error),
    #[error("the application has no executors\nhint: ask for some, or submit it with --num-executors")]
    NoExecutors,
    #[error(transparent)]
    Syntax(#[from] SyntaxError),
    #[error("one statement was expected, and there are {0}")]
    NotOneStatement(usize),
    #[error(transparent)]
    Statement(#[from] RunError),
    /// The application was killed, or the master has given it up: the program is about to be ended, too.
    #[error("the application has ended: {0}")]
    Ended(String),
}

/// Queries on the application's executors. Tables, views and settings stay until it is dropped.
pub struct Session {
    session: session::Session<ClusterBackend>,
    /// Held by a statement that changes tables, views or settings: one at a time, beside any number of others.
    changes: Mutex<()>,
    settings: Settings,
    shared: Arc<Shared>,
}

/// What an application's sessions have in common, beside its executors.
struct Shared {
    /// What it was submitted with.
    conf: BTreeMap<String, String>,
    board: ProgressBoard,
    view: watch::Receiver<MasterView>,
    jobs: AtomicU32,
    runtime: Arc<RuntimeEnv>,
    /// Where the connections to executors live.
    _network: Network,
}

impl Shared {
    /// The number of one more job, for which the pages show `text`.
    fn job(&self, text: &str) -> u32 {
        let job = self.jobs.fetch_add(1, Ordering::Relaxed);
        self.board.add_job(job, text);
        job
    }
}

impl Session {
    /// The first session of an application whose line to the master is up.
    #[doc(hidden)]
    pub fn on_executors(
        launch: &ProgramLaunch,
        attached: &Attached,
        registry: Arc<Registry>,
    ) -> Result<Self, ClientError> {
        let Attached { board, view, .. } = attached.clone();
        let settings = Settings::parse(&launch.conf)?;
        let network = Network::start().map_err(ClientError::Network)?;
        let channels = attached.channels(&launch.token, network.handle())?;
        let runtime = session::runtime(&settings, None, &launch.scratch_dir)?;
        let backend =
            ClusterBackend::new(&launch.application, &launch.conf, &settings, channels, attached, registry);
        let (conf, jobs) = (launch.conf.clone(), AtomicU32::new(0));
        let shared = Arc::new(Shared { conf, board, view, jobs, runtime, _network: network });
        Self::begin(Arc::new(backend), shared, settings)
    }

    fn begin(
        backend: Arc<ClusterBackend>,
        shared: Arc<Shared>,
        settings: Settings,
    ) -> Result<Self, ClientError> {
        let ctx = backend.context(&settings, Arc::clone(&shared.runtime))?;
        let session = session::Session::new(backend, ctx, settings.working_directory.clone());
        Ok(Self { session, changes: Mutex::default(), settings, shared })
    }

    /// Another session on the same executors, with tables, views and settings of its own: those that the application was submitted
    /// with, and `conf`.
    ///
    /// # Errors
    /// A setting that does not exist, has no such value, or belongs to the whole application.
    pub fn new_session(&self, conf: &BTreeMap<String, String>) -> Result<Self, ClientError> {
        if let Some(key) = conf.keys().find(|key| is_of_application(key)) {
            let hint = format!("all sessions share it: submit --conf {key}=VALUE");
            return Err(InvalidSetting::Unknown { key: key.clone(), hint }.into());
        }
        let mut all = self.shared.conf.clone();
        all.extend(conf.clone());
        let settings = Settings::parse(&all)?;
        Self::begin(Arc::clone(&self.session.backend), Arc::clone(&self.shared), settings)
    }

    /// What the session's tables and functions are registered in, for plans that are built and not written. Such a plan runs on
    /// executors by [`Self::query`]; a `DataFrame` that is collected runs in this process.
    pub fn context(&self) -> &SessionContext {
        &self.session.ctx
    }

    /// The plan of a statement, as [`Self::sql`] would run it.
    pub async fn plan(&self, statement: &str) -> Result<LogicalPlan, ClientError> {
        match one(statement)?.parsed {
            Parsed::Sql(parsed) => Ok(self.session.plan(parsed).await?),
            Parsed::Cache(_) => {
                Err(RunError::Unsupported("CACHE and UNCACHE have no plan".to_owned()).into())
            }
        }
    }

    /// Runs a plan on executors. Returns when its first rows are there; the others come as they are made. Several may run at once, but
    /// each has to be read or dropped: one that is not read holds up the others once it has many rows.
    pub async fn query(&self, plan: LogicalPlan) -> Result<QueryRows, ClientError> {
        let title = title(&plan);
        self.query_as(plan, &title).await
    }

    /// As [`Self::query`]; the pages call it `title`.
    pub fn query_as(
        &self,
        plan: LogicalPlan,
        title: &str,
    ) -> BoxFuture<'static, Result<QueryRows, ClientError>> {
        self.query_from(plan, title, "").1
    }

    /// As [`Self::query_as`]; the pages also show the line of source code that has asked for it. Returns the job's id, too.
    pub fn query_from(
        &self,
        plan: LogicalPlan,
        title: &str,
        source_line: &str,
    ) -> (u32, BoxFuture<'static, Result<QueryRows, ClientError>>) {
        let number = self.shared.job(title);
        self.shared.board.called_from(number, source_line);
        (number, self.query_in(number, plan))
    }

    /// Lists a job that runs many queries, one after another, and returns its id.
    #[doc(hidden)]
    pub fn loop_job(&self, title: &str, source_line: &str) -> u32 {
        let job = self.shared.job(title);
        self.shared.board.called_from(job, source_line);
        self.shared.board.loop_started(job);
        job
    }

    /// Runs a query as a job that is listed.
    #[doc(hidden)]
    pub fn query_in(
        &self,
        job: u32,
        plan: LogicalPlan,
    ) -> BoxFuture<'static, Result<QueryRows, ClientError>> {
        Box::pin(QueryRows::of(self.session.clone(), plan, job, self.shared.view.clone()))
    }

    /// Lists a job that has needed no query and is over, and returns its id.
    #[doc(hidden)]
    pub fn job_without_query(&self, title: &str, source_line: &str) -> u32 {
        let (job, board) = (self.shared.job(title), &self.shared.board);
        board.called_from(job, source_line);
        board.job_started(job);
        board.job_ended(job, 0, None);
        job
    }

    /// The same tables and settings, for queries that one task runs: their rows come in the same order each time.
    pub fn in_order(&self) -> Self {
        let (settings, shared) = (self.settings.clone(), Arc::clone(&self.shared));
        Self { session: self.session.in_order(), changes: Mutex::default(), settings, shared }
    }

    /// The same tables and settings, but for one of those that `SET` can change.
    #[doc(hidden)]
    pub fn with_option(&self, key: &str, value: &str) -> datafusion::error::Result<Self> {
        let session = self.session.with_option(key, value)?;
        Ok(Self {
            session,
            changes: Mutex::default(),
            settings: self.settings.clone(),
            shared: Arc::clone(&self.shared),
        })
    }

    #[doc(hidden)]
    pub fn bring(&self, parcel: firesteel_runtime::parcels::Parcel) {
        self.session.backend.bring(parcel);
    }

    #[doc(hidden)]
    pub fn printed(&self) -> BoxFuture<'_, Vec<u8>> {
        Box::pin(self.session.backend.printed())
    }

    #[doc(hidden)]
    pub fn accumulator_updates(&self, owner: UpdateOwner, jobs: JobFilter) -> BoxFuture<'_, Vec<Vec<u8>>> {
        Box::pin(self.session.backend.accumulator_updates(owner, jobs))
    }

    /// Removes what cancelled queries have written, as far as there is time. For a program that is about to end.
    pub fn clear_up(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.session.backend.clear_up(&self.session.ctx))
    }

    /// The plans of a query as it would run.
    pub fn explain<'a>(&'a self, plan: &'a LogicalPlan) -> BoxFuture<'a, Result<Plans, ClientError>> {
        Box::pin(async { Ok(self.session.explain(plan).await?) })
    }

    /// Runs a query without giving its rows, and returns its plan with what each operator has measured.
    #[doc(hidden)]
    pub fn analyze<'a>(
        &'a self,
        plan: &'a LogicalPlan,
        title: &'a str,
        by_task: bool,
    ) -> BoxFuture<'a, Result<String, ClientError>> {
        Box::pin(async move {
            let (session, job) = (&self.session, self.shared.job(title));
            session.backend.job_started(job);
            let mut under_way = UnderWay::new(session, job);
            let measured = session.analyze(plan, job, by_task).await;
            under_way.is_over();
            session.backend.job_ended(job, 0, measured.as_ref().err().map(ToString::to_string).as_deref());
            Ok(measured?.unwrap_or_default())
        })
    }

    /// Runs one statement, of any kind that a script may hold, and returns its rows. Several may run at once.
    ///
    /// # Errors
    /// Also when the rows take more than `firesteel.result.maxSize`.
    pub fn sql<'a>(&'a self, statement: &'a str) -> LocalBoxFuture<'a, Result<Rows, ClientError>> {
        Box::pin(self.run(statement, None))
    }

    /// As [`Self::sql`], in this pool instead of `firesteel.scheduler.pool`'s. Settings that the statement changes are its own.
    pub fn sql_in_pool<'a>(
        &'a self,
        pool: &'a str,
        statement: &'a str,
    ) -> LocalBoxFuture<'a, Result<Rows, ClientError>> {
        Box::pin(self.run(statement, Some(pool)))
    }

    async fn run(&self, statement: &str, pool: Option<&str>) -> Result<Rows, ClientError> {
        let one = one(statement)?;
        let in_pool = match pool {
            None => None,
            Some(pool) => Some(self.session.with_option(SCHEDULER_POOL, pool).map_err(RunError::from)?),
        };
        let session = in_pool.as_ref().unwrap_or(&self.session);
        let _alone = match changes_session(&one.parsed) {
            true => Some(self.changes.lock().await),
            false => None,
        };
        let job = self.shared.job(&one.text);
        let mut collected = Collected::up_to(self.settings.result_max);
        let mut under_way = UnderWay::new(session, job);
        let reason = tokio::select! {
            outcome = run_job(session, one, job, &mut collected) => {
                under_way.is_over();
                outcome?;
                return Ok(collected.rows);
            }
            reason = wait_for_stop(self.shared.view.clone()) => reason,
        };
        session.backend.clear_up(&session.ctx).await;
        Err(ClientError::Ended(reason))
    }
}

fn one(statement: &str) -> Result<ScriptStatement, ClientError> {
    let statements = script::parse("statement", statement)?;
    let count = statements.len();
    let [one]: [ScriptStatement; 1] =
        statements.try_into().map_err(|_| ClientError::NotOneStatement(count))?;
    Ok(one)
}

/// What the pages call a plan. The options of a COPY may hold keys.
fn title(plan: &LogicalPlan) -> String {
    match plan {
        LogicalPlan::Copy(copy) => format!("CopyTo: {}", redacted(&copy.output_url)),
        plan => redacted(&plan.display().to_string()).into_owned(),
    }
}

/// Whether it may change tables, views or settings: all but queries and what writes files.
fn changes_session(statement: &Parsed) -> bool {
    match statement {
        Parsed::Sql(Statement::Statement(statement)) => {
            !matches!(**statement, SqlStatement::Query(_) | SqlStatement::Insert(_))
        }
        Parsed::Sql(Statement::CopyTo(_) | Statement::Explain(_)) => false,
        Parsed::Sql(_) | Parsed::Cache(_) => true,
    }
}
