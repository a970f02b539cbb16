//! Mode `pipelined`: where the tasks of a query whose stages all run at once go, and who notes it.

use crate::fleet::Executor;
use crate::jobs::near;
use crate::progress::ProgressBoard;
use arrow::array::RecordBatch;
use datafusion::common::exec_err;
use datafusion::error::{DataFusionError, Result as DfResult};
use datafusion::execution::TaskContext;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::metrics::ExecutionPlanMetricsSet;
use datafusion_distributed::{
    ChannelResolver, CoordinatorToWorkerMsg, ExecuteTaskRequest, GetWorkerInfoRequest, GetWorkerInfoResponse,
    NetworkBoundaryExt, RouteTasksEvent, RouteTasksEventResponse, SetPlanRequest, Stage, WorkerChannel,
    WorkerToCoordinatorMsg,
};
use firesteel_common::shuffle::OutputId;
use firesteel_proto::v1::TaskState;
use firesteel_runtime::metering::TASK_HEADER;
use firesteel_runtime::panics::lock;
use firesteel_runtime::transport::{ApplicationChannels, address_of};
use futures::stream::BoxStream;
use http::HeaderMap;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use url::Url;

/// How many of the application's pipelined queries use each executor. Cloning shares it.
#[derive(Debug, Clone, Default)]
pub struct ExecutorLoads(Arc<Mutex<BTreeMap<u32, usize>>>);

/// The executors that one query uses, in the order of its tasks. They count as loaded until it is dropped.
#[derive(Debug)]
pub struct Claim {
    loads: ExecutorLoads,
    offered: Vec<u32>,
    /// Indexes into `offered`.
    taken: Mutex<Vec<usize>>,
}

impl Claim {
    pub fn new(loads: &ExecutorLoads, offered: Vec<u32>) -> Self {
        Self { loads: loads.clone(), offered, taken: Mutex::default() }
    }

    /// For each of so many tasks an index into the offered executors. Where more are needed than before, the least loaded are added, of
    /// equal ones those from `first` on.
    pub fn places(&self, tasks: usize, first: usize) -> Vec<usize> {
        let mut taken = lock(&self.taken);
        let count = self.offered.len();
        if taken.len() < tasks.min(count) {
            let mut loads = lock(&self.loads.0);
            let mut others =
                Vec::from_iter((0..count).map(|at| (at + first) % count).filter(|at| !taken.contains(at)));
            others.sort_by_key(|at| loads.get(&self.offered[*at]).copied().unwrap_or(0));
            others.truncate(tasks - taken.len());
            others.iter().for_each(|at| *loads.entry(self.offered[*at]).or_default() += 1);
            taken.extend(others);
        }
        taken.iter().copied().cycle().take(tasks).collect()
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        let taken = lock(&self.taken);
        let mut loads = lock(&self.loads.0);
        for at in taken.iter() {
            loads.entry(self.offered[*at]).and_modify(|queries| *queries -= 1);
        }
        loads.retain(|_, queries| *queries > 0);
    }
}

/// The executors that one attempt at a query runs on.
#[derive(Debug)]
pub struct Routes {
    /// Numbers and URLs.
    executors: Vec<(u32, Url)>,
    /// The worker that each of them runs under.
    workers: Vec<String>,
    /// The statement being run.
    job: u32,
    claim: Claim,
    /// The executors that have been sent a task.
    used: Mutex<BTreeSet<u32>>,
}

impl Routes {
    pub fn new(job: u32, executors: &[Executor], loads: &ExecutorLoads) -> DfResult<Self> {
        let urls = executors
            .iter()
            .map(|e| Ok((e.number, Url::parse(&format!("http://{}", e.address))?)))
            .collect::<Result<Vec<_>, url::ParseError>>()
            .map_err(|e| DataFusionError::External(Box::new(e)))?;
        let claim = Claim::new(loads, executors.iter().map(|e| e.number).collect());
        Ok(Self {
            executors: urls,
            workers: executors.iter().map(|e| e.worker.clone()).collect(),
            job,
            claim,
            used: Mutex::default(),
        })
    }

    /// Whether an executor of this worker has been sent a task.
    pub fn uses(&self, worker: &str) -> bool {
        let used = lock(&self.used);
        self.executors
            .iter()
            .zip(&self.workers)
            .any(|((number, _), own)| own == worker && used.contains(number))
    }

    /// Task i of a stage runs on the query's executor i, round and round: partners of a shuffle meet on the same machine as often as
    /// can be. A stage of one task runs beside an input that is one task, too; the others take turns by statement.
    pub fn route(&self, event: &RouteTasksEvent) -> DfResult<RouteTasksEventResponse> {
        let executors = &self.executors;
        if executors.is_empty() {
            return exec_err!("no executor is running");
        }
        if event.task_count == 1
            && let Some(beside) = lone_input(event.plan)
        {
            return Ok(RouteTasksEventResponse::new(vec![beside]));
        }
        let near = near(event.plan, event.task_count)?;
        if !near.is_empty() {
            let urls = beside(&near, &self.workers).into_iter().map(|at| executors[at].1.clone());
            return Ok(RouteTasksEventResponse::new(urls.collect()));
        }
        let offset = if event.task_count == 1 { self.job as usize } else { 0 };
        let urls = self.claim.places(event.task_count, offset).into_iter().map(|at| executors[at].1.clone());
        Ok(RouteTasksEventResponse::new(urls.collect()))
    }
}

/// For each task an executor on the worker that it would like to be near, if that has one to spare: each gets its share of the
/// tasks and no more. The rest fill up in order. There is at least one worker.
pub fn beside(near: &[Option<String>], workers: &[String]) -> Vec<usize> {
    let share = near.len().div_ceil(workers.len().max(1));
    let mut tasks_on = vec![0; workers.len()];
    let mut take = |suits: &dyn Fn(usize) -> bool| {
        let free = (0..workers.len()).filter(|&at| tasks_on[at] < share && suits(at));
        let at = free.min_by_key(|&at| tasks_on[at])?;
        tasks_on[at] += 1;
        Some(at)
    };
    let placed: Vec<Option<usize>> =
        near.iter().map(|near| near.as_ref().and_then(|near| take(&|at| workers[at] == *near))).collect();
    placed.into_iter().map(|at| at.or_else(|| take(&|_| true)).unwrap_or(0)).collect()
}

/// Where the first input stage of one task runs, if there is one.
fn lone_input(plan: &Arc<dyn ExecutionPlan>) -> Option<Url> {
    if let Some(boundary) = plan.as_network_boundary() {
        return match boundary.input_stage() {
            Stage::Remote(input) if input.workers.len() == 1 => input.workers.first().cloned(),
            _ => None,
        };
    }
    plan.children().into_iter().find_map(lone_input)
}

/// Channels that note which task went to which executor.
pub struct TrackedChannels {
    pub channels: ApplicationChannels,
    pub board: ProgressBoard,
    pub routes: Arc<Routes>,
    /// The run under which executors measure the tasks.
    pub metered_as: Option<u128>,
}

#[async_trait::async_trait]
impl ChannelResolver for TrackedChannels {
    async fn get_worker_client_for_url(&self, url: &Url) -> DfResult<Box<dyn WorkerChannel>> {
        let executor = self.routes.executors.iter().find(|(_, u)| u == url).map(|(number, _)| *number);
        lock(&self.routes.used).extend(executor);
        let inner = self.channels.get_worker_client_for_url(url).await.inspect_err(|_| {
            if let Ok(address) = address_of(url) {
                self.channels.forget(&address);
            }
        })?;
        self.channels.outbox.deliver(&self.channels, &address_of(url)?).await?;
        Ok(Box::new(TrackedChannel {
            inner,
            executor,
            metered_as: self.metered_as,
            job: self.routes.job,
            board: self.board.clone(),
        }))
    }
}

struct TrackedChannel {
    inner: Box<dyn WorkerChannel>,
    executor: Option<u32>,
    metered_as: Option<u128>,
    job: u32,
    board: ProgressBoard,
}

#[async_trait::async_trait]
impl WorkerChannel for TrackedChannel {
    async fn coordinator_channel(
        &mut self,
        mut headers: HeaderMap,
        request: SetPlanRequest,
        messages: BoxStream<'static, CoordinatorToWorkerMsg>,
        metrics: ExecutionPlanMetricsSet,
        context: &Arc<TaskContext>,
    ) -> DfResult<BoxStream<'static, DfResult<WorkerToCoordinatorMsg>>> {
        let key = request.task_key;
        let task = self.metered_as.map(|query| OutputId {
            query,
            stage: key.stage_id as u32,
            task: key.task_number as u32,
            attempt: 0,
        });
        if let Some(Ok(task)) = task.map(|task| task.to_string().parse()) {
            headers.insert(TASK_HEADER, task);
        }
        let answers = self.inner.coordinator_channel(headers, request, messages, metrics, context).await?;
        // The stream of answers may end long before the task: its measurements tell when that does.
        self.board.task_changed(self.job, key, TaskState::Running, self.executor);
        Ok(answers)
    }

    async fn execute_task(
        &mut self,
        headers: HeaderMap,
        request: ExecuteTaskRequest,
        metrics: ExecutionPlanMetricsSet,
        context: &Arc<TaskContext>,
    ) -> DfResult<Vec<BoxStream<'static, DfResult<RecordBatch>>>> {
        self.inner.execute_task(headers, request, metrics, context).await
    }

    async fn get_worker_info(&mut self, request: GetWorkerInfoRequest) -> DfResult<GetWorkerInfoResponse> {
        self.inner.get_worker_info(request).await
    }
}
