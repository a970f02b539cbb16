//! Sessions on an application's executors, which run plans.

use crate::backend::{self, Backend, Plans};
use crate::cached_table::with_cached_tables;
use crate::cluster::ClusterBackend;
use crate::error::ClientError;
use crate::link::MasterView;
use crate::progress::ProgressBoard;
use crate::query_rows::UnderWay;
use crate::{Attached, QueryRows};
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::logical_expr::LogicalPlan;
use datafusion::prelude::SessionContext;
use firesteel_common::ProgramLaunch;
use firesteel_common::settings::is_of_application;
use firesteel_operators::{InOrder, JobFilter, UpdateOwner};
use firesteel_runtime::network::Network;
use firesteel_runtime::session;
use firesteel_runtime::settings::{InvalidSetting, Settings};
use firesteel_sources::Registry;
use futures::future::BoxFuture;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use tokio::sync::watch;

/// Runs plans on the application's executors, with options of its own. A clone is the same session.
#[derive(Clone)]
pub struct DriverSession {
    pub(crate) backend: Arc<ClusterBackend>,
    pub(crate) ctx: SessionContext,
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

impl DriverSession {
    /// The first session of an application whose line to the master is up.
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
        Self::begin(Arc::new(backend), shared, &settings)
    }

    fn begin(
        backend: Arc<ClusterBackend>,
        shared: Arc<Shared>,
        settings: &Settings,
    ) -> Result<Self, ClientError> {
        let ctx = backend.context(settings, Arc::clone(&shared.runtime))?;
        Ok(Self { backend, ctx, shared })
    }

    /// Another session on the same executors, with the settings that the application was submitted with, and `conf`.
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
        Self::begin(Arc::clone(&self.backend), Arc::clone(&self.shared), &settings)
    }

    /// What the session's plans are made with.
    pub fn context(&self) -> &SessionContext {
        &self.ctx
    }

    /// Runs a plan as a new job, and returns the job's id and its rows. The pages show the title and the line of source code.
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
    pub fn loop_job(&self, title: &str, source_line: &str) -> u32 {
        let job = self.shared.job(title);
        self.shared.board.called_from(job, source_line);
        self.shared.board.loop_started(job);
        job
    }

    /// Runs a query as a job that is listed.
    pub fn query_in(
        &self,
        job: u32,
        plan: LogicalPlan,
    ) -> BoxFuture<'static, Result<QueryRows, ClientError>> {
        Box::pin(QueryRows::of(self.clone(), plan, job, self.shared.view.clone()))
    }

    /// Lists a job that has needed no query and is over, and returns its id.
    pub fn job_without_query(&self, title: &str, source_line: &str) -> u32 {
        let (job, board) = (self.shared.job(title), &self.shared.board);
        board.called_from(job, source_line);
        board.job_started(job);
        board.job_ended(job, 0, None);
        job
    }

    /// The same session for queries that one task runs: their rows come in the same order each time.
    pub fn in_order(&self) -> Self {
        let mut state = self.ctx.state();
        state.config_mut().set_extension(Arc::new(InOrder));
        Self { ctx: SessionContext::new_with_state(state), ..self.clone() }
    }

    /// The same session, but for one of the options that `SET` can change.
    pub fn with_option(&self, key: &str, value: &str) -> datafusion::error::Result<Self> {
        Ok(Self { ctx: backend::with_option(&self.ctx, key, value)?, ..self.clone() })
    }

    pub fn bring(&self, parcel: firesteel_runtime::parcels::Parcel) {
        self.backend.bring(parcel);
    }

    pub fn printed(&self) -> BoxFuture<'_, Vec<u8>> {
        Box::pin(self.backend.printed())
    }

    pub fn accumulator_updates(&self, owner: UpdateOwner, jobs: JobFilter) -> BoxFuture<'_, Vec<Vec<u8>>> {
        Box::pin(self.backend.accumulator_updates(owner, jobs))
    }

    /// Removes what cancelled queries have written, as far as there is time. For a program that is about to end.
    pub fn clear_up(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.backend.clear_up(&self.ctx))
    }

    /// The plans of a query as it would run.
    pub fn explain<'a>(&'a self, plan: &'a LogicalPlan) -> BoxFuture<'a, Result<Plans, ClientError>> {
        Box::pin(async { Ok(self.backend.explain(&self.ctx, plan).await?) })
    }

    /// Runs a query without giving its rows, and returns its plan with what each operator has measured.
    pub fn analyze<'a>(
        &'a self,
        plan: &'a LogicalPlan,
        title: &'a str,
        by_task: bool,
    ) -> BoxFuture<'a, Result<String, ClientError>> {
        Box::pin(async move {
            let (job, board) = (self.shared.job(title), &self.shared.board);
            board.job_started(job);
            let mut under_way = UnderWay::new(self, job);
            let measure = || self.backend.analyze(&self.ctx, plan, job, by_task);
            let measured = with_cached_tables(&*self.backend, &self.ctx, plan, job, measure, || true).await;
            under_way.is_over();
            board.job_ended(job, 0, measured.as_ref().err().map(ToString::to_string).as_deref());
            Ok(measured?)
        })
    }
}
