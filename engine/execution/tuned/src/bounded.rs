//! Gives a task's plan operators whose memory is bounded, where DataFusion's is not. Unlike the faster stand-ins these are no
//! choice of the driver. Each takes the place and the name of one planned operator, so measurements keep their shape.

pub use crate::batch_sizes::with_counted_repartitioning;

use crate::batch_sizes;
use crate::explode::Explode;
use crate::fallback::{self, Batches};
use crate::join::{RangeJoin, SpillingJoinExec};
use crate::sort::TopK;
use crate::spill::{SingleGroup, Spills};
use crate::window::{Overflow, SpillingWindow};
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_plan::execution_plan::replace_children_if_necessary;
use datafusion::physical_plan::metrics::{BaselineMetrics, ExecutionPlanMetricsSet, MetricsSet};
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use firesteel_operators::in_time_slices;
use futures::{StreamExt, TryStreamExt, future};
use std::fmt;
use std::sync::Arc;

pub(crate) type Plan = Arc<dyn ExecutionPlan>;

pub fn with_bounded_memory(plan: Plan, overflow: Overflow) -> Result<Plan> {
    plan.transform_up(|node| {
        let own = bounded(Arc::clone(&node), overflow)?;
        let is_replaced = !Arc::ptr_eq(&own, &node);
        Ok(Transformed::new_transformed(own, is_replaced))
    })
    .data()
}

fn bounded(planned: Plan, overflow: Overflow) -> Result<Plan> {
    if let Some(join) = planned.downcast_ref() {
        return Ok(Arc::new(SpillingJoinExec::new(join, false)?));
    }

    let runner: Box<dyn Runner> = if let Some(join) = RangeJoin::of(&planned) {
        Box::new(join)
    } else if let Some(window) = SpillingWindow::of(&planned, overflow) {
        Box::new(window)
    } else if let Some(sort) = TopK::of(&planned) {
        Box::new(sort)
    } else if let Some(explode) = planned.downcast_ref().and_then(Explode::of) {
        Box::new(explode)
    } else if let Some(aggregate) = SingleGroup::of(&planned) {
        Box::new(aggregate)
    } else if let Some(runner) = batch_sizes::runner(&planned)? {
        runner
    } else {
        return Ok(planned);
    };
    Ok(Arc::new(BoundedExec { planned, runner, overflow, metrics: ExecutionPlanMetricsSet::new() }))
}

/// Gives the rows of a planned operator.
pub(crate) trait Runner: Send + Sync {
    /// Starts the inputs at once: a shuffle has to hear of a partition that is dropped unread.
    fn execute(&self, run: Execution) -> Result<Batches>;
}

#[derive(Clone)]
pub(crate) struct Execution {
    pub planned: Plan,
    pub partition: usize,
    pub context: Arc<TaskContext>,
    pub metrics: ExecutionPlanMetricsSet,
}

impl Execution {
    pub fn input(&self) -> Result<Batches> {
        Ok(self.planned.children()[0].execute(self.partition, Arc::clone(&self.context))?.boxed())
    }

    pub fn spills(&self, operator: &str) -> Spills {
        Spills::new(operator, self.partition, &self.context, &self.metrics)
    }

    pub fn baseline(&self) -> BaselineMetrics {
        BaselineMetrics::new(&self.metrics, self.partition)
    }
}

struct BoundedExec {
    planned: Plan,
    runner: Box<dyn Runner>,
    overflow: Overflow,
    metrics: ExecutionPlanMetricsSet,
}

impl fmt::Debug for BoundedExec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl DisplayAs for BoundedExec {
    fn fmt_as(&self, format: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.planned.fmt_as(format, f)
    }
}

impl ExecutionPlan for BoundedExec {
    fn name(&self) -> &str {
        self.planned.name()
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        self.planned.properties()
    }

    fn children(&self) -> Vec<&Plan> {
        self.planned.children()
    }

    fn apply_expressions(
        &self,
        visit: &mut dyn FnMut(&PhysicalExprRef) -> Result<TreeNodeRecursion>,
    ) -> Result<TreeNodeRecursion> {
        self.planned.apply_expressions(visit)
    }

    fn with_new_children(self: Arc<Self>, children: Vec<Plan>) -> Result<Plan> {
        bounded(replace_children_if_necessary(Arc::clone(&self.planned), children)?, self.overflow)
    }

    fn reset_state(self: Arc<Self>) -> Result<Plan> {
        bounded(Arc::clone(&self.planned).reset_state()?, self.overflow)
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let run = Execution {
            planned: Arc::clone(&self.planned),
            partition,
            context,
            metrics: self.metrics.clone(),
        };
        let batches = in_time_slices(fallback::with_schema(self.schema(), self.runner.execute(run)?));
        Ok(fallback::with_schema(
            self.schema(),
            batches.try_filter(|batch| future::ready(batch.num_rows() > 0)).boxed(),
        ))
    }

    fn metrics(&self) -> Option<MetricsSet> {
        Some(self.metrics.clone_inner())
    }
}
