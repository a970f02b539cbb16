//! Plans for executors. The optimizer runs once for a query; what it makes is spread over as many tasks as there is room for, which
//! costs little and is done again when that changes.

use datafusion::catalog::Session;
use datafusion::common::plan_err;
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::datasource::sink::DataSinkExec;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::context::QueryPlanner;
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::execution::{SessionState, SessionStateBuilder};
use datafusion::logical_expr::LogicalPlan;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::union::UnionExec;
use datafusion::prelude::SessionContext;
use datafusion_distributed::{DistributedExt, NetworkBoundaryExt, SessionStateBuilderExt, WorkerResolver};
use firesteel_macros::outline_futures;
use firesteel_operators::range_tasks;
use firesteel_runtime::panics::lock;
use firesteel_runtime::plans::optimized::{Improved, Sharing, optimized};
use firesteel_runtime::plans::physical::physical_plan;
use firesteel_runtime::plans::{partitions, scan};
use firesteel_runtime::session;
use firesteel_runtime::settings::{MIN_TARGET_PARTITIONS, Rule, Settings};
use firesteel_sources::write::{CommitExec, CommitProtocol};
use firesteel_sources::{PlanTarget, Registry};
use std::sync::{Arc, Mutex};
use url::Url;

/// Bytes of files per partition of a pipelined scan: it is spread over more executors the smaller this is.
pub const PIPELINED_SCAN_BYTES: usize = 16 << 20;

/// A task with a part of more inputs would run too many at once.
const EVEN_UNION_INPUTS_MAX: usize = 24;

/// A query as one process would run it.
#[derive(Debug, Clone)]
pub struct Planned {
    /// Optimized.
    pub query: LogicalPlan,
    pub plan: Arc<dyn ExecutionPlan>,
    /// Of a write that executors run, whose plan then gives commit messages.
    pub commit: Option<CommitProtocol>,
    /// Those that have changed it.
    pub rules: Vec<Rule>,
    /// What a task works on at once.
    partitions: usize,
    tasks_max: usize,
}

impl Planned {
    pub async fn of(state: &SessionState, query: &LogicalPlan) -> Result<Self> {
        let Improved { plan, rules, .. } = optimized(state, query, Sharing::Off, None).await?;
        Self::of_optimized(state, plan, rules).await
    }

    pub async fn of_optimized(state: &SessionState, query: LogicalPlan, rules: Vec<Rule>) -> Result<Self> {
        let tasks_max =
            if is_recursive(&query)? || state.config().target_partitions() == 1 { 1 } else { usize::MAX };
        let plan = physical_plan(&query, state).await?;
        let (plan, commit) = CommitExec::take_off(check_executors_can_run(plan)?);
        Ok(Self { query, plan, commit, rules, partitions: state.config().target_partitions(), tasks_max })
    }

    pub fn is_for(&self, state: &SessionState) -> bool {
        self.partitions == state.config().target_partitions()
    }

    /// With up to `tasks` tasks per stage.
    pub async fn spread(&self, state: &mut SessionState, tasks: usize) -> Result<Arc<dyn ExecutionPlan>> {
        let plan = self.spread_over(state, tasks.min(self.tasks_max)).await?;
        match partitions::loses_rows_at_the_end(&plan) {
            true => self.spread_over(state, 1).await,
            false => Ok(plan),
        }
    }

    /// For a query whose stages run together. The library gives each input of a union tasks of its own, and the query then waits for
    /// the largest input on few executors. Here every task reads its part of all inputs. `None` without unions, or if one of the
    /// inputs would keep the stage to a single task.
    pub async fn spread_with_even_unions(
        &self,
        state: &mut SessionState,
        tasks: usize,
    ) -> Result<Option<Arc<dyn ExecutionPlan>>> {
        if tasks <= 1 || !(1..=EVEN_UNION_INPUTS_MAX).contains(&union_inputs(&self.plan)?) {
            return Ok(None);
        }
        let mut even = state.clone();
        even.config_mut().set_distributed_children_isolator_unions(false)?;
        let plan = self.spread(&mut even, tasks).await?;
        if has_union_in_one_task(&plan, 1) {
            return Ok(None);
        }
        *state = even;
        Ok(Some(plan))
    }

    async fn spread_over(&self, state: &mut SessionState, tasks: usize) -> Result<Arc<dyn ExecutionPlan>> {
        let config = state.config_mut();
        config.set_distributed_worker_resolver(PlannedTasks::new(tasks)?);
        config.set_extension(Arc::new(Known(Mutex::new(Some(Arc::clone(&self.plan))))));
        state.query_planner().create_physical_plan(&self.query, state).await
    }
}

/// Of all its unions together.
fn union_inputs(plan: &Arc<dyn ExecutionPlan>) -> Result<usize> {
    let mut inputs = 0;
    plan.apply(|node| {
        inputs += node.downcast_ref::<UnionExec>().map_or(0, |union| union.inputs().len());
        Ok(TreeNodeRecursion::Continue)
    })?;
    Ok(inputs)
}

/// `tasks` are those of the stage that `node` is in.
fn has_union_in_one_task(node: &Arc<dyn ExecutionPlan>, tasks: usize) -> bool {
    let tasks = node.as_network_boundary().map_or(tasks, |boundary| boundary.input_stage().task_count());
    node.is::<UnionExec>() && tasks == 1
        || node.children().into_iter().any(|input| has_union_in_one_task(input, tasks))
}

/// Refuses DataFusion's own writes, which have no commit: a task that runs again would write its rows twice.
fn check_executors_can_run(plan: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
    if plan.exists(|node| Ok(node.is::<DataSinkExec>()))? {
        return plan_err!(
            "executors do not run DataFusion's COPY or INSERT\nhint: Session::sql runs INSERT INTO and INSERT OVERWRITE DIRECTORY"
        );
    }
    Ok(plan)
}

/// A recursive query reads its own last step again and again, which no stream between tasks could give it: it is one task.
fn is_recursive(query: &LogicalPlan) -> Result<bool> {
    let mut found = false;
    query.apply_with_subqueries(|node| {
        found |= matches!(node, LogicalPlan::RecursiveQuery(_));
        Ok(if found { TreeNodeRecursion::Stop } else { TreeNodeRecursion::Continue })
    })?;
    Ok(found)
}

/// The plan that the distributed planner is to spread.
struct Known(Mutex<Option<Arc<dyn ExecutionPlan>>>);

/// Gives the distributed planner the plan that is known, so that it does not make it again.
#[derive(Debug)]
struct OncePlanner;

#[async_trait::async_trait]
#[outline_futures]
impl QueryPlanner for OncePlanner {
    async fn create_physical_plan(
        &self,
        query: &LogicalPlan,
        session: &dyn Session,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let known = session.config().get_extension::<Known>().and_then(|known| lock(&known.0).take());
        match known {
            Some(plan) => Ok(plan),
            None => physical_plan(query, session).await,
        }
    }
}

/// A session that plans for executors, with up to `tasks` tasks per stage.
pub fn planning_session(
    settings: &Settings,
    runtime: Arc<RuntimeEnv>,
    registry: &Arc<Registry>,
    tasks: usize,
) -> Result<SessionContext> {
    let config = session::config(settings, MIN_TARGET_PARTITIONS)?;
    // A file that is worth several tasks in either mode is cut before exchanges are planned.
    let scan_bytes = settings.scan_bytes_per_partition;
    let scan_bytes = scan_bytes
        .unwrap_or(PIPELINED_SCAN_BYTES.min(settings.task_bytes / config.target_partitions().max(1)));
    let builder = SessionStateBuilder::new()
        .with_default_features()
        .with_config(config)
        .with_runtime_env(runtime)
        .with_query_planner(Arc::new(OncePlanner));
    let builder = builder
        .with_distributed_worker_resolver(PlannedTasks::new(tasks)?)
        .with_distributed_desired_task_count_handler(partitions::one_task)
        .with_distributed_desired_task_count_handler(scan::tasks)
        .with_distributed_desired_task_count_handler(range_tasks);
    let state = registry
        .for_planning(builder, PlanTarget::Executors)
        .with_distributed_scale_up_leaf_node_handler(scan::spread)
        .with_distributed_metrics_collection(false)?
        .with_distributed_file_scan_config_bytes_per_partition(scan_bytes.max(1))?
        .with_distributed_planner()
        .build();
    Ok(SessionContext::new_with_state(state))
}

/// How many tasks per stage the planner may count on: one URL for each.
struct PlannedTasks(Vec<Url>);

impl PlannedTasks {
    fn new(tasks: usize) -> Result<Self> {
        Ok(Self((0..tasks.max(1)).map(placeholder).collect::<Result<_>>()?))
    }
}

/// Stands for an executor, or a task's place, in a plan that is made before there is one.
fn placeholder(index: usize) -> Result<Url> {
    Url::parse(&format!("http://executor-{index}")).map_err(|e| DataFusionError::External(Box::new(e)))
}

impl WorkerResolver for PlannedTasks {
    fn get_urls(&self) -> Result<Vec<Url>> {
        Ok(self.0.clone())
    }
}
