//! Queries with `OFFSET` or `LIMIT` below further sorts.
//!
//! While DataFusion plans sorts, it moves them below an `OFFSET`, so that other rows are passed by; or drops one whose rows are sorted
//! already, and hands its limit to the sort below without the rows that are passed by. So what has an `OFFSET` is planned by itself, and
//! looks like a table to the rest of the plan meanwhile.
//!
//! It also moves a sort's limit above a projection, which may then fail for the rows that the query has left out.

use crate::plans::rules::Rule;
use crate::plans::rules::projections::computes;
use datafusion::common::Statistics;
use datafusion::common::config::ConfigOptions;
use datafusion::common::internal_err;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_optimizer::output_requirements::{OutputRequirementExec, OutputRequirements};
use datafusion::physical_plan::limit::GlobalLimitExec;
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::sorts::sort::SortExec;
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties, StatisticsArgs, StatisticsContext,
};
use std::fmt;
use std::sync::Arc;

/// Wraps the rule that plans sorts, and leaves each `OFFSET` to a run of its own.
#[derive(Debug)]
pub struct OffsetsApart(pub Rule);

impl OffsetsApart {
    /// A projection between an `OFFSET` and its sort may leave out the keys. DataFusion would then see no need for the sort, so only what
    /// lies below is planned, as a query of its own.
    fn offset(
        &self,
        limit: Arc<dyn ExecutionPlan>,
        config: &ConfigOptions,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let below = below_projections(limit.children()[0]);
        if !below.is::<SortExec>() && !below.is::<OutputRequirementExec>() {
            return self.0.optimize(limit, config);
        }
        let sorted = self
            .0
            .optimize(OutputRequirements::new_add_mode().optimize(Arc::clone(below), config)?, config)?;
        let whole = Arc::clone(&limit).transform_down(|node| match Arc::ptr_eq(&node, below) {
            true => Ok(Transformed::new(Arc::clone(&sorted), true, TreeNodeRecursion::Stop)),
            false => Ok(Transformed::no(node)),
        })?;
        Ok(whole.data)
    }
}

fn below_projections(mut plan: &Arc<dyn ExecutionPlan>) -> &Arc<dyn ExecutionPlan> {
    while let Some(projection) = plan.downcast_ref::<ProjectionExec>() {
        plan = projection.input();
    }
    plan
}

/// A `LIMIT` that has not become part of its sort is in the same danger as an `OFFSET`.
fn is_at_risk(limit: &GlobalLimitExec) -> bool {
    let sort = below_projections(limit.input()).downcast_ref::<SortExec>();
    limit.skip() > 0 || sort.is_some_and(|sort| sort.fetch().is_none())
}

fn computes_for_first_rows(node: &Arc<dyn ExecutionPlan>) -> bool {
    let sort = below_projections(node).downcast_ref::<SortExec>();
    node.downcast_ref().is_some_and(computes) && sort.is_some_and(|sort| sort.fetch().is_some())
}

impl PhysicalOptimizerRule for OffsetsApart {
    fn optimize(
        &self,
        plan: Arc<dyn ExecutionPlan>,
        config: &ConfigOptions,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        // From the innermost one.
        let plan = plan.transform_up(|node| {
            if !node.downcast_ref().is_some_and(is_at_risk) && !computes_for_first_rows(&node) {
                return Ok(Transformed::no(node));
            }
            Ok(Transformed::yes(Arc::new(PlannedExec(self.offset(node, config)?)) as _))
        })?;
        let optimized = self.0.optimize(plan.data, config)?;
        if !plan.transformed {
            return Ok(optimized);
        }
        let whole = optimized.transform_down(|node| match node.downcast_ref::<PlannedExec>() {
            Some(PlannedExec(plan)) => Ok(Transformed::yes(Arc::clone(plan))),
            None => Ok(Transformed::no(node)),
        })?;
        Ok(whole.data)
    }

    fn name(&self) -> &str {
        self.0.name()
    }

    fn schema_check(&self) -> bool {
        self.0.schema_check()
    }
}

/// A part of a plan that is as it should be: nothing looks into it.
#[derive(Debug)]
struct PlannedExec(Arc<dyn ExecutionPlan>);

impl DisplayAs for PlannedExec {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl ExecutionPlan for PlannedExec {
    firesteel_operators::no_input!("PlannedExec");

    fn properties(&self) -> &Arc<PlanProperties> {
        self.0.properties()
    }

    fn execute(&self, _partition: usize, _context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        internal_err!("a part of a plan has not been put back")
    }

    fn statistics_from_inputs(
        &self,
        _inputs: &[Arc<Statistics>],
        args: &StatisticsArgs,
    ) -> Result<Arc<Statistics>> {
        StatisticsContext::new().compute(self.0.as_ref(), args)
    }
}
