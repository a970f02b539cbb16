//! Runs of a query: again when executors die before a row has left, or when what went wrong may pass.

use crate::cached_table::FingerprintColumns;
use crate::cluster::ClusterBackend;
use crate::commit::RunCommit;
use crate::error::RunError;
use crate::filters::FilterExchange;
use crate::fleet::Executor;
use crate::held_rows::{HeldRows, IN_MEMORY_BYTES};
use crate::jobs::{Command, KeptOutput, Purpose, StagedQuery, VirtualUrls, exclude_unreachable};
use crate::metering::Metering;
use crate::mode::{self, Choice};
use crate::pipelined::{Routes, TrackedChannels};
use crate::planning::Planned;
use crate::prepare::{Prepared, Room, prepare, state_on};
use crate::query_output::{Output, Outputs};
use crate::reach::Pin;
use arrow::array::RecordBatch;
use datafusion::error::Result as DfResult;
use datafusion::execution::{SessionState, TaskContext};
use datafusion::logical_expr::LogicalPlan;
use datafusion::physical_plan::{ExecutionPlan, execute_stream};
use datafusion_distributed::{DistributedExt, RouteTasksEvent};
use firesteel_common::exclusion::ExclusionReason;
use firesteel_engine_core::{JobError, JobErrorKind};
use firesteel_runtime::error_text::friendly;
use firesteel_runtime::find_error::find_error;
use firesteel_runtime::panics::Since;
use firesteel_runtime::settings::{Mode, Rule, Settings, StatementSettings};
use firesteel_runtime::shuffle::{ShuffleError, find_shuffle_error};
use firesteel_sources::directory::Directory;
use firesteel_sources::write::CommitMessage;
use futures::TryStreamExt;
use std::error::Error;
use std::future::ready;
use std::sync::Arc;

pub(super) const NO_ANSWER: &str = "an executor did not answer when its query was about to start";

/// A query that is to run, and who takes its rows.
#[derive(Clone, Copy)]
pub struct Query<'a> {
    pub cluster: &'a ClusterBackend,
    /// As it was when the statement began.
    pub session: &'a SessionState,
    pub settings: &'a Settings,
    pub query: &'a LogicalPlan,
    /// The rules that have changed `query`, if it is optimized already.
    pub optimized_by: Option<&'a [Rule]>,
    pub job: u32,
    pub outputs: &'a Outputs,
}

impl Query<'_> {
    /// The plan for `state`: the one that is `known`, if it was made for as many cores.
    pub async fn planned(self, known: Option<Planned>, state: &SessionState) -> DfResult<Planned> {
        match (known.filter(|planned| planned.is_for(state)), self.optimized_by) {
            (Some(planned), _) => Ok(planned),
            (None, Some(rules)) => Planned::of_optimized(state, self.query.clone(), rules.to_vec()).await,
            (None, None) => Planned::of(state, self.query).await,
        }
    }

    /// With all stages at once.
    pub async fn run_pipelined(self, choice: &Choice, planned: Planned) -> Result<(), RunError> {
        let cluster = self.cluster;
        let (mut restarts, mut known) = (0, Some(planned));
        loop {
            let (executors, _pin) = cluster.reach.pinned().await?;
            let state = state_on(self.session, &executors)?;
            let planned = self.planned(known.take(), &state).await?;
            let room = Room::on(&executors);
            let mut run = prepare(state, &planned, choice.clone(), room, Purpose::Deliver).await?;
            let _filters = cluster.exchange_filters(&run, &executors).await;
            let Some(write) = RunCommit::begin(cluster, &run, &executors).await? else {
                restarts = self.restart(restarts, NO_ANSWER.to_owned())?;
                continue;
            };
            cluster.board.stages_planned(self.job, &run.shown(), &run.stages, restarts);
            let routes = cluster.use_executors(&mut run, self.job, &executors)?;
            let metering = Metering::new(cluster, self.job, &run);
            let attempt = async { Ok(self.execute(&run, ready(Ok(()))).await) };
            // Every stage waits for the slowest host, so the query is better off beginning again without it.
            let give_up = |worker: &str, reason: ExclusionReason| {
                let may_restart = !self.outputs.have_begun() && restarts < self.settings.max_restarts;
                (may_restart && routes.uses(worker) && cluster.reach.exclude(worker, reason))
                    .then_some(Err(reason))
            };
            let error = match metering.during(attempt, give_up).await {
                Ok(Ok(messages)) => return self.commit(write, messages).await,
                Ok(Err(error)) => error,
                Err(reason) => {
                    write.abort().await;
                    restarts =
                        self.restart(restarts, format!("a host is left out, because {}", reason.in_words()))?;
                    continue;
                }
            };
            let dead = match &error {
                RunError::DataFusion(_) => cluster.reach.bury_the_dead(&executors).await,
                _ => 0,
            };
            write.abort().await;
            let RunError::DataFusion(cause) = &error else { return Err(error) };
            // A connection can break though both ends live. What an executor says itself has no source here.
            let call_broke =
                find_error::<tonic::Status>(cause).is_some_and(|status| status.source().is_some());
            if dead == 0 && mode::is_of_a_connection(cause) {
                exclude_unreachable(cluster, &executors).await;
            }
            // In `auto` it goes on in stages, where only what has failed runs again.
            let is_retryable = self.settings.mode == Mode::Pipelined
                && !self.outputs.have_begun()
                && restarts < self.settings.max_restarts
                && mode::is_retryable(cause)
                && !(restarts > 0 && mode::may_be_lack_of_a_host(cause));
            if dead == 0 && !call_broke && !is_retryable {
                return Err(error);
            }
            // The error of a broken stream names no cause that a user could act on.
            let losses = cluster.reach.fleet().losses(&executors);
            restarts = self.restart(restarts, losses.unwrap_or_else(|| friendly(cause)))?;
        }
    }

    /// Stage by stage. What is lost is made again without this noticing; only a result that was lost after a part of it had been read
    /// starts the query again. Returns the outputs of one whose rows are to be kept.
    pub async fn run_staged(
        self,
        choice: &Choice,
        planned: Option<Planned>,
        purpose: Purpose,
    ) -> Result<Vec<KeptOutput>, RunError> {
        let cluster = self.cluster;
        let (mut restarts, mut known) = (0, planned);
        loop {
            let (executors, pin) = cluster.reach.pinned().await?;
            let state = state_on(self.session, &executors)?;
            let planned = self.planned(known.take(), &state).await?;
            let mut run = prepare(state, &planned, choice.clone(), Room::on(&executors), purpose).await?;
            // A local directory may be on the disk of these executors alone, and one of them has to commit it.
            let pin = run.directory().is_some_and(Directory::is_local).then_some(pin);
            let Some(write) = RunCommit::begin(cluster, &run, &executors).await? else {
                restarts = self.restart(restarts, NO_ANSWER.to_owned())?;
                continue;
            };
            let _pin = pin.map(Pin::keep_first);
            cluster.board.stages_planned(self.job, &run.shown(), &run.stages, restarts);
            let stages = cluster.use_stages(&mut run, self.job, purpose);
            let _ends_with_us = stages.guard();
            let metering = Metering::new(cluster, self.job, &run);
            let attempt = self.execute(&run, stages.belongs_together());
            // Here only that host's tasks run again.
            let leave_out = |worker: &str, reason| {
                cluster.reach.exclude(worker, reason);
                None
            };
            let outcome = tokio::select! {
                outcome = metering.during(attempt, leave_out) => outcome,
                starved = cluster.reach.starved() => Err(starved),
            };
            let error = match outcome {
                Ok(_) if purpose == Purpose::Keep => {
                    let kept = stages.kept().await;
                    stages.conclude().await;
                    if let Some(kept) = kept {
                        return Ok(kept);
                    }
                    restarts = self.restart(restarts, "a part of the rows to keep got lost".to_owned())?;
                    continue;
                }
                Ok(messages) => {
                    stages.conclude().await;
                    self.commit(write, messages).await?;
                    return Ok(Vec::new());
                }
                Err(error) => error,
            };
            stages.conclude().await;
            write.abort().await;
            let RunError::DataFusion(cause) = &error else { return Err(error) };
            let failed = find_error::<JobError>(cause).cloned();
            // Rows that are still held back can be had again.
            let restarts_help = match &failed {
                Some(failed) => failed.kind == JobErrorKind::Delivered && !self.outputs.have_begun(),
                None => matches!(find_shuffle_error(cause), Some(ShuffleError::Lost { .. })),
            };
            if !restarts_help {
                return Err(match failed {
                    Some(failed) => {
                        let application = cluster.application.clone();
                        RunError::Job { error: Box::new(failed), application }
                    }
                    None => error,
                });
            }
            restarts = self.restart(restarts, friendly(cause))?;
        }
    }

    /// Executes a run. The rows of a query go to its reader; a write gives its commit messages instead.
    async fn execute(
        self,
        run: &Prepared,
        is_right: impl Future<Output = DfResult<()>>,
    ) -> Result<Option<Vec<CommitMessage>>, RunError> {
        let (plan, context) = (Arc::clone(&run.plan), run.state.task_ctx());
        if run.write.is_none() {
            return self.attempt(plan, context, is_right).await.map(|()| None);
        }
        let messages = commit_messages(plan, context).await?;
        is_right.await?;
        Ok(Some(messages))
    }

    /// Ends a run that has succeeded. A write reports its rows only once they count.
    async fn commit(
        self,
        write: RunCommit<'_>,
        messages: Option<Vec<CommitMessage>>,
    ) -> Result<(), RunError> {
        let Some(messages) = messages else { return Ok(()) };
        write.commit(self.job, &messages).await?;
        self.cluster.board.committed(self.job, messages.iter().map(|message| message.rows).sum());
        let count = CommitMessage::count(&messages)?;
        self.outputs.send(Output::Schema(count.schema())).await?;
        Ok(self.outputs.send(Output::Batch(count)).await?)
    }

    /// One attempt. Rows wait until they are too many or the query has ended, well if `is_right` says so.
    async fn attempt(
        self,
        plan: Arc<dyn ExecutionPlan>,
        context: Arc<TaskContext>,
        is_right: impl Future<Output = DfResult<()>>,
    ) -> Result<(), RunError> {
        let panics = Since::now();
        let schema = plan.schema();
        // In local mode there is no executor that could be lost by itself.
        let bytes_max = self.settings.result_buffer_bytes.min(if self.cluster.is_local {
            IN_MEMORY_BYTES
        } else {
            u64::MAX
        });
        let mut held = HeldRows::new(context.runtime_env(), bytes_max);
        let emit = async |held: &mut HeldRows| {
            if !self.outputs.have_begun() {
                self.outputs.send(Output::Schema(Arc::clone(&schema))).await?;
            }
            let mut batches = held.release();
            while let Some(batch) = batches.try_next().await? {
                self.outputs.send(Output::Batch(batch)).await?;
            }
            Ok::<(), RunError>(())
        };

        let mut batches = execute_stream(plan, context)?;
        let mut rows = 0;
        while let Some(batch) = batches.try_next().await? {
            rows += batch.num_rows() as u64;
            if !held.push(batch) || self.outputs.have_begun() {
                emit(&mut held).await?;
                self.cluster.board.rows_so_far(self.job, rows);
            }
        }
        if let Some(panic) = panics.panic() {
            return Err(RunError::Panicked(panic));
        }
        is_right.await?;
        emit(&mut held).await
    }

    /// The number of restarts with this one, or why there is none.
    fn restart(self, restarts: u32, cause: String) -> Result<u32, RunError> {
        if self.outputs.have_begun() {
            return Err(RunError::LostAfterRows(cause));
        }
        if restarts >= self.settings.max_restarts {
            return Err(RunError::TooManyRestarts { restarts, last: cause });
        }
        tracing::warn!("starting the query again ({}): {cause}", restarts + 1);
        self.cluster.board.restarting(self.job, &cause);
        Ok(restarts + 1)
    }
}

/// Runs the tasks of a write.
pub(super) async fn commit_messages(
    plan: Arc<dyn ExecutionPlan>,
    context: Arc<TaskContext>,
) -> Result<Vec<CommitMessage>, RunError> {
    let panics = Since::now();
    let batches: Vec<RecordBatch> = execute_stream(plan, context)?.try_collect().await?;
    match panics.panic() {
        Some(panic) => Err(RunError::Panicked(panic)),
        None => Ok(CommitMessage::in_batches(&batches)?),
    }
}

impl ClusterBackend {
    /// Has the run's filters exchanged, as long as what this returns lives.
    pub async fn exchange_filters(&self, run: &Prepared, executors: &[Executor]) -> Option<FilterExchange> {
        if !run.has_filters {
            return None;
        }
        let addresses: Vec<String> = executors.iter().map(|e| e.address.clone()).collect();
        match FilterExchange::open(&self.channels, &addresses, &run.graph.filter_scope).await {
            Ok(exchange) => Some(exchange),
            Err(status) => {
                tracing::warn!("the query runs without run-time filters: {}", status.message());
                None
            }
        }
    }

    /// The run takes place on these executors, with all stages at once.
    pub fn use_executors(
        &self,
        run: &mut Prepared,
        job: u32,
        executors: &[Executor],
    ) -> DfResult<Arc<Routes>> {
        let routes = Arc::new(Routes::new(job, executors, &self.loads)?);
        let config = run.state.config_mut();
        config.set_distributed_channel_resolver(TrackedChannels {
            channels: self.channels.clone(),
            board: self.board.clone(),
            routes: Arc::clone(&routes),
            // `EXPLAIN ANALYZE` counts on the operators that it has sent.
            metered_as: (run.purpose != Purpose::Measure).then_some(run.graph.query),
        });
        let router = Arc::clone(&routes);
        config.set_distributed_route_tasks_handler(move |event: RouteTasksEvent| Some(router.route(&event)));
        Ok(routes)
    }

    /// The run goes stage by stage: where, the scheduler says.
    pub fn use_stages(&self, run: &mut Prepared, job: u32, purpose: Purpose) -> StagedQuery {
        let config = run.state.config_mut();
        let fingerprinted = config.get_extension::<FingerprintColumns>();
        run.graph.fingerprint_columns = fingerprinted.map_or(0, |columns| columns.0 as u32);
        let settings = config.options().extensions.get::<StatementSettings>();
        let pool = settings.map_or("", |settings| settings.scheduler_pool.as_str());
        let stages = StagedQuery::new(&self.jobs, pool, run.graph.clone(), self.reader.clone(), purpose);
        self.jobs.send(Command::Watch { job: stages.job(), statement: job });
        config.set_distributed_channel_resolver(stages.clone());
        let urls = VirtualUrls::default();
        config.set_distributed_route_tasks_handler(move |event: RouteTasksEvent| Some(urls.route(&event)));
        stages
    }
}
