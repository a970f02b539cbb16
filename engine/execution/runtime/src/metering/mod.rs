//! Measures tasks while they run, in either mode. The driver asks for the numbers (`Tasks/Measure`).

mod frequent_key;
mod metered;
pub mod operators;
mod readings;

use crate::panics::lock;
use datafusion::error::Result;
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_plan::execution_plan::{ChildrenPropertiesMode, ReplaceChildrenOptions};
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::{ExecutionPlan, Partitioning};
use datafusion_distributed::BroadcastExec;
use firesteel_common::shuffle::OutputId;
use firesteel_proto::v1::{TaskMeasurement, TaskName};
use metered::{Meter, MeteredExec};
use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

/// This header names a task of a pipelined query, as an [`OutputId`].
pub const TASK_HEADER: &str = "x-firesteel-task";
/// A driver that has not asked for so long has cancelled the query.
const ABANDONED: Duration = Duration::from_secs(600);

/// The tasks of an executor whose last numbers nobody has fetched, by the run of their query. Cloning shares them.
#[derive(Clone, Default)]
pub struct Meters(Arc<Mutex<HashMap<u128, Run>>>);

struct Run {
    tasks: Vec<Arc<Meter>>,
    asked: Instant,
}

impl Meters {
    /// The same plan, measured as this task. `keys` are those by which its rows are shuffled.
    pub fn metered(
        &self,
        task: &OutputId,
        plan: Arc<dyn ExecutionPlan>,
        keys: &[PhysicalExprRef],
    ) -> Arc<dyn ExecutionPlan> {
        let meter = Arc::new(Meter::new(task, Arc::clone(&plan), keys));
        let mut runs = lock(&self.0);
        runs.retain(|_, run| run.asked.elapsed() < ABANDONED);
        let run = runs.entry(task.query).or_insert_with(|| Run { tasks: Vec::new(), asked: Instant::now() });
        run.tasks.push(Arc::clone(&meter));
        Arc::new(MeteredExec::new(plan, meter))
    }

    /// A pipelined task replaces the exchange at its top, so the meter goes below that.
    pub fn metered_below_head(
        &self,
        task: &OutputId,
        plan: Arc<dyn ExecutionPlan>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        if !plan.is::<RepartitionExec>() && !plan.is::<BroadcastExec>() {
            return Ok(self.metered(task, plan, &[]));
        }
        let keys = match plan.downcast_ref::<RepartitionExec>().map(RepartitionExec::partitioning) {
            Some(Partitioning::Hash(keys, _)) => keys.as_slice(),
            _ => &[],
        };
        let inputs =
            plan.children().into_iter().map(|input| self.metered(task, Arc::clone(input), keys)).collect();
        plan.replace_children(inputs, ReplaceChildrenOptions::new(ChildrenPropertiesMode::Recompute))
    }

    /// The numbers of a run's tasks. They are kept until the driver says that it has those of `known` tasks' ends, or `is_last`.
    pub fn measure(&self, query: u128, known: &HashSet<TaskName>, is_last: bool) -> Vec<TaskMeasurement> {
        let mut runs = lock(&self.0);
        let Some(run) = runs.get_mut(&query) else { return Vec::new() };
        run.asked = Instant::now();
        run.tasks.retain(|meter| !known.contains(&meter.task));
        let tasks = run.tasks.clone();
        if is_last {
            runs.remove(&query);
        }
        drop(runs);
        tasks.iter().map(|meter| meter.read()).collect()
    }
}
