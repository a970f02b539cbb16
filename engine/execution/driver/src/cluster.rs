//! Queries on the application's executors: which mode a query runs in, its plan, and its runs.

use crate::Attached;
use crate::backend::{Backend, Plans};
use crate::cached_table::{Kept, KeptResult};
use crate::error::RunError;
use crate::fair_pools::pools_of;
use crate::fleet::Fleet;
use crate::jobs::{Command, Jobs, KeptOutput, Purpose};
use crate::kept::KeptOutputs;
use crate::link::MasterView;
use crate::mode::{self, Choice};
use crate::pipelined::ExecutorLoads;
use crate::planning::{Planned, planning_session};
use crate::prelude::PreludeRuns;
use crate::prepare::{Room, choose, prepare, state_on};
use crate::progress::ProgressBoard;
use crate::query_output::Outputs;
use crate::reach::{Reach, UnderWay, news};
use crate::runs::Query;
use crate::writes::Writes;
use arrow::datatypes::SchemaRef;
use datafusion::common::internal_datafusion_err;
use datafusion::error::Result as DfResult;
use datafusion::execution::SessionState;
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::logical_expr::LogicalPlan;
use datafusion::prelude::SessionContext;
use datafusion_distributed::DistributedMetricsFormat;
use firesteel_common::ApplicationId;
use firesteel_engine_core::{Policy, Speculation};
use firesteel_operators::{JobFilter, UpdateOwner};
use firesteel_runtime::error_text::friendly;
use firesteel_runtime::notices::Notices;
use firesteel_runtime::parcels::{Outbox, Parcel};
use firesteel_runtime::plans::optimized::{
    Improved, Sharing, Splittable, after_shared, logical_text, optimized,
};
use firesteel_runtime::session::settings_of;
use firesteel_runtime::settings::{Mode, Settings};
use firesteel_runtime::shuffle::OutputReader;
use firesteel_runtime::tasks::Fingerprint;
use firesteel_runtime::transport::{ANSWER_TIMEOUT, ApplicationChannels};
use firesteel_shadow::{Event, Role, Shadow};
use firesteel_sources::{Registry, file_counts};
use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::sync::{Arc, MutexGuard};
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// How long a driver that is stopped may take to remove what its statement has written. `submit` waits a little longer.
const CLEAR_UP_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a failure is held back until the master says how the executors ended that were seen dead.
const END_TIMEOUT: Duration = Duration::from_secs(2);
/// So long a pipelined query may go on with executors beyond its application's share.
const GIVE_WAY_AFTER: Duration = Duration::from_secs(1);
/// Runs any number of queries at once: what belongs to one of them is in the session's state that it was planned with.
pub struct ClusterBackend {
    pub(super) application: ApplicationId,
    pub(super) channels: ApplicationChannels,
    pub(super) board: ProgressBoard,
    pub(super) reach: Reach,
    pub(super) view: watch::Receiver<MasterView>,
    pub(super) jobs: Jobs,
    pub(super) loads: ExecutorLoads,
    pub(super) reader: OutputReader,
    pub(super) writes: Arc<Writes>,
    pub(super) is_local: bool,
    pub(super) attached: Attached,
    registry: Arc<Registry>,
}

impl ClusterBackend {
    pub fn new(
        application: &ApplicationId,
        conf: &BTreeMap<String, String>,
        settings: &Settings,
        channels: ApplicationChannels,
        attached: &Attached,
        registry: Arc<Registry>,
    ) -> Self {
        let (board, view) = (attached.board.clone(), attached.view.clone());
        let patience = Duration::from_secs(settings.executor_wait_secs);
        let policy = Policy {
            task_attempts_max: settings.task_attempts_max,
            speculation: settings.speculation.then(Speculation::default),
            order: settings.scheduler_order,
            pools: pools_of(settings).map_err(|notice| board.notice(notice)).unwrap_or_default(),
            ..Policy::default()
        };
        let reach = Reach::new(channels.clone(), board.clone(), view.clone(), patience);
        let backend = Self {
            application: application.clone(),
            writes: Arc::new(Writes::new(channels.clone(), reach.clone(), conf)),
            reach: reach.clone(),
            jobs: Jobs::start(
                application.clone(),
                policy,
                channels.clone(),
                attached.clone(),
                settings,
                reach,
            ),
            loads: ExecutorLoads::default(),
            reader: OutputReader::new(application.clone(), channels.clone(), None),
            channels,
            board,
            view,
            is_local: attached.local().is_some(),
            attached: attached.clone(),
            registry,
        };
        backend.follow_master();
        backend
    }

    /// Keeps the fleet as the master tells it, and meets executors as soon as they are up.
    fn follow_master(&self) {
        let (mut view, reach, jobs) = (self.view.clone(), self.reach.clone(), self.jobs.clone());
        tokio::spawn(async move {
            loop {
                let hosts = {
                    // While it is borrowed nobody can apply a newer one.
                    let news = view.borrow_and_update();
                    reach.apply(news.clone());
                    news.hosts.clone()
                };
                reach.report();
                let (meeting, running) = (reach.clone(), reach.running());
                tokio::spawn(async move { meeting.meet(&running).await });
                jobs.send(Command::Fleet { hosts });
                tokio::select! {
                    changed = view.changed() => if changed.is_err() { return },
                    () = reach.changed() => {}
                }
            }
        });
    }

    /// A session's state of its own: catalog and settings.
    pub fn context(&self, settings: &Settings, runtime: Arc<RuntimeEnv>) -> DfResult<SessionContext> {
        let (board, context) = (self.board.clone(), planning_session(settings, runtime, &self.registry, 1)?);
        Notices::attach(&context, move |notice| board.notice(notice));
        Ok(context)
    }

    /// After the optimizer, which may plan scans for its estimates. A restart plans with a state of its own, so no scan counts twice.
    fn count_files(&self, state: &mut SessionState, job: u32) {
        let board = self.board.clone();
        file_counts::listen(state, move |files| board.files_scanned(job, files));
    }

    fn fleet(&self) -> MutexGuard<'_, Fleet> {
        self.reach.fleet()
    }

    /// An application that has given its executors back asks for new ones now.
    fn begin_query(&self) -> UnderWay {
        let under_way = self.reach.begin_query();
        self.jobs.send(Command::Allocate);
        under_way
    }

    /// Executors have it before they begin another task.
    pub fn bring(&self, parcel: Parcel) {
        self.channels.outbox.add(parcel);
    }

    /// What tasks have printed since the last call.
    pub async fn printed(&self) -> Vec<u8> {
        let executors = self.reach.running();
        let asked = executors.iter().map(|executor| async {
            let answer =
                tokio::time::timeout(ANSWER_TIMEOUT, Outbox::printed(&self.channels, &executor.address));
            answer.await.unwrap_or_default()
        });
        futures::future::join_all(asked).await.concat()
    }

    /// After each query of a shadow run, while its executors are still there: a function may have caught what was refused.
    async fn note_refusals(&self) -> DfResult<()> {
        let Some(shadow) = Shadow::current().filter(|shadow| shadow.role == Role::Driver) else {
            return Ok(());
        };
        let executors = self.reach.running();
        let asked = executors.iter().map(|executor| async {
            let answer =
                tokio::time::timeout(ANSWER_TIMEOUT, Outbox::refusals(&self.channels, &executor.address));
            answer.await.unwrap_or_default()
        });

        for what in futures::future::join_all(asked).await.concat() {
            shadow.note(&Event::Refused { what }).map_err(firesteel_sources::SourceError::from)?;
        }
        Ok(())
    }

    /// What queries have added to accumulators that have ended since the last call.
    pub async fn accumulator_updates(&self, owner: UpdateOwner, jobs: JobFilter) -> Vec<Vec<u8>> {
        let (taken, updates) = tokio::sync::oneshot::channel();
        self.jobs.send(Command::TakeUpdates(owner, jobs, taken));
        updates.await.unwrap_or_default()
    }

    /// When the application is stopped: removes what statements have written that were dropped, as far as there is time.
    pub async fn clear_up(&self, ctx: &SessionContext) {
        let runtime = ctx.runtime_env();
        let _ = tokio::time::timeout(CLEAR_UP_TIMEOUT, self.writes.clear_up_all(&runtime)).await;
    }

    /// A failure together with why workers have killed executors meanwhile, which may well be its cause.
    async fn with_killings<T>(
        &self,
        before: &BTreeSet<u32>,
        outcome: Result<T, RunError>,
    ) -> Result<T, RunError> {
        let error = match outcome {
            Ok(done) => return Ok(done),
            // It says so itself.
            Err(error @ (RunError::NoExecutors(_) | RunError::Stopped(_))) => return Err(error),
            Err(error) => error,
        };
        let mut view = self.view.clone();
        let deadline = Instant::now() + END_TIMEOUT;
        loop {
            self.reach.apply(view.borrow_and_update().clone());
            let left = deadline.saturating_duration_since(Instant::now());
            if left.is_zero() || !self.fleet().misses_any() {
                break;
            }
            news(&mut view, Some(left)).await;
        }
        let killings = self.fleet().killings(before);
        Err(match killings.is_empty() {
            true => error,
            false => RunError::ExecutorsKilled { error: Box::new(error), killings },
        })
    }
}

impl ClusterBackend {
    /// In the mode that suits it.
    pub(super) async fn deliver(&self, query: Query<'_>, planned: Planned) -> Result<(), RunError> {
        let Query { settings, job, outputs, .. } = query;
        // Which mode fits depends on what the executors have, so they must be there.
        let choice = choose(settings, &planned, &self.reach.ready().await?, self.reach.standing())?;
        self.board.mode_chosen(job, choice.to_string());
        if choice.mode == Mode::Staged {
            return query.run_staged(&choice, Some(planned), Purpose::Deliver).await.map(drop);
        }
        let outcome = tokio::select! {
            outcome = Box::pin(query.run_pipelined(&choice, planned)) => outcome,
            true = async {
                self.reach.beyond_share_for(GIVE_WAY_AFTER).await;
                !outputs.have_begun()
            }, if choice.gives_way => {
                let choice = Choice::for_sharing();
                self.board.restarting(job, "other applications wait for executors");
                self.board.mode_chosen(job, choice.to_string());
                return query.run_staged(&choice, None, Purpose::Deliver).await.map(drop);
            }
        };
        let Err(RunError::DataFusion(error)) = &outcome else { return outcome };
        let choice = match settings.mode {
            _ if outputs.have_begun() => return outcome,
            Mode::Auto if mode::stages_would_help(error) => Choice::after_failure(),
            Mode::Pipelined if settings.max_restarts > 0 && mode::may_be_lack_of_a_host(error) => {
                Choice::to_find_a_host()
            }
            _ => return outcome,
        };
        tracing::warn!(
            "the query has failed while all stages ran at once, so it runs stage by stage: {}",
            friendly(error)
        );
        self.board.mode_chosen(job, choice.to_string());
        query.run_staged(&choice, None, Purpose::Deliver).await.map(drop)
    }

    /// Runs the query and returns its plan with what was measured, `by_task` or of all tasks together.
    pub(super) async fn analyze(
        &self,
        ctx: &SessionContext,
        query: &LogicalPlan,
        job: u32,
        by_task: bool,
    ) -> Result<String, RunError> {
        let (_under_way, killed) = (self.begin_query(), self.fleet().killed_so_far());
        let format = match by_task {
            true => DistributedMetricsFormat::PerTask,
            false => DistributedMetricsFormat::Aggregated,
        };
        let (session, outputs) = (&ctx.state(), &Outputs::nowhere());
        let settings = &settings_of(session);
        let query = Query { cluster: self, session, settings, query, optimized_by: None, job, outputs };
        let measured = query.measure(format).await;
        self.with_killings(&killed, measured).await
    }

    async fn deliver_after(
        &self,
        prelude: &mut PreludeRuns<'_>,
        query: Query<'_>,
        state: &SessionState,
        improved: &Improved,
    ) -> Result<(), RunError> {
        let plan = Box::pin(prelude.run(improved)).await?;
        let rest = Query { query: &plan, optimized_by: Some(&improved.rules), ..query };
        self.deliver(rest, rest.planned(None, state).await?).await
    }

    pub(super) fn kept(&self, table: &str, schema: SchemaRef, outputs: Vec<KeptOutput>) -> KeptOutputs {
        let (application, channels) = (self.application.clone(), self.channels.clone());
        KeptOutputs::new(table, schema, outputs, application, channels, self.view.clone(), self.jobs.clone())
    }

    /// The stages of a plan as they would run, in this mode or the one that suits it.
    async fn shown(
        &self,
        state: &SessionState,
        planned: &Planned,
        choice: Option<Choice>,
    ) -> Result<String, RunError> {
        let executors = self.reach.running();
        let (choice, purpose) = match choice {
            Some(choice) => (choice, Purpose::Keep),
            None => {
                (choose(&settings_of(state), planned, &executors, self.reach.standing())?, Purpose::Deliver)
            }
        };
        // Those that are still to come count, too.
        let (tasks, here) = (self.fleet().planned(), Room::on(&executors));
        let room = Room { executors: tasks, slots: here.slots.max(tasks) };
        let run = prepare(state.clone(), planned, choice, room, purpose).await?;
        Ok(format!("mode: {}\n{}", run.choice, run.shown()))
    }
}

/// Whether a query has failed because rows that were kept for it are gone with their worker.
async fn has_lost_rows(kept: &[Arc<KeptOutputs>], error: &RunError) -> bool {
    for rows in kept.iter().filter(|_| error.may_be_a_lost_table()) {
        if rows.is_lost() || rows.look_after(&error.to_string()).await {
            return true;
        }
    }
    false
}

impl Backend for ClusterBackend {
    async fn query(
        &self,
        ctx: &SessionContext,
        query: &LogicalPlan,
        job: u32,
        outputs: &Outputs,
    ) -> Result<(), RunError> {
        let (_under_way, killed) = (self.begin_query(), self.fleet().killed_so_far());
        // It is planned while the executors still start.
        let session = &ctx.state();
        let mut state = state_on(session, &self.reach.running())?;
        let settings = &settings_of(session);
        let query = Query { cluster: self, session, settings, query, optimized_by: None, job, outputs };
        let mut improved = query.optimized(&state, Sharing::On).await?;
        self.count_files(&mut state, job);
        let mut restarts = 0;
        loop {
            let mut prelude = PreludeRuns::new(query, &state);
            let outcome = Box::pin(self.deliver_after(&mut prelude, query, &state, &improved)).await;
            let may_restart = !outputs.have_begun() && restarts <= settings.max_restarts;
            match outcome {
                Err(error) if may_restart && has_lost_rows(&prelude.kept, &error).await => {
                    tracing::warn!("shared rows were lost, so the query runs again: {error}");
                    improved = query.optimized(&state, Sharing::Required).await?;
                    restarts += 1;
                    self.board.forget_files(job);
                }
                outcome => {
                    self.note_refusals().await?;
                    return self.with_killings(&killed, outcome).await;
                }
            }
        }
    }

    async fn explain(&self, ctx: &SessionContext, query: &LogicalPlan) -> Result<Plans, RunError> {
        let state = state_on(&ctx.state(), &self.reach.running())?;
        let improved = optimized(&state, query, Sharing::On, None).await?;
        let (logical, mut parts) = (logical_text(&improved), Vec::new());
        for part in &improved.shared {
            let planned = Planned::of_optimized(&state, part.plan.clone(), Vec::new()).await?;
            parts.push(self.shown(&state, &planned, Some(Choice::for_shared_rows())).await?);
            part.rows.are(Arc::new(self.kept(&part.rows.name, planned.plan.schema(), Vec::new())));
        }
        let planned = Planned::of_optimized(&state, improved.plan, improved.rules).await?;
        let physical = after_shared(&improved.shared, parts, &self.shown(&state, &planned, None).await?);
        Ok(Plans { logical, physical })
    }

    async fn keep(
        &self,
        ctx: &SessionContext,
        table: &str,
        query: &LogicalPlan,
        schema: SchemaRef,
        job: u32,
    ) -> Result<Kept, RunError> {
        let session = &ctx.state();
        let mut state = state_on(session, &self.reach.running())?;
        let (_under_way, killed) = (self.begin_query(), self.fleet().killed_so_far());
        let (settings, outputs) = (&settings_of(session), &Outputs::nowhere());
        let query = Query { cluster: self, session, settings, query, optimized_by: None, job, outputs };
        let improved = query.optimized(&state, Sharing::Required).await?;
        self.count_files(&mut state, job);
        let mut prelude = PreludeRuns::new(query, &state);
        // Who reads the cache may observe its partitions.
        prelude.splittable = Splittable::Nothing;
        let plan = self.with_killings(&killed, Box::pin(prelude.run(&improved)).await).await?;

        let query = Query { query: &plan, optimized_by: Some(&improved.rules), ..query };
        let planned = query.planned(None, &state).await?;
        let rows = planned.plan.schema();
        let types =
            |schema: &SchemaRef| schema.fields().iter().map(|f| f.data_type().clone()).collect::<Vec<_>>();
        if types(&rows) != types(&schema) {
            return Err(internal_datafusion_err!("{table} promises {schema}, but has {rows}").into());
        }
        let choice = Choice::for_kept_rows();
        self.board.mode_chosen(job, choice.to_string());
        let run = query.run_staged(&choice, Some(planned), Purpose::Keep).await;
        self.note_refusals().await?;
        let outputs = self.with_killings(&killed, run).await?;
        let fingerprint =
            outputs.iter().map(|output| output.fingerprint).fold(Fingerprint::default(), Fingerprint::and);
        let kept = self.kept(table, schema, outputs).cached(&self.board, &self.reach, state.task_ctx());
        Ok(Kept { rows: kept.rows(), result: Arc::new(kept), fingerprint })
    }
}
