//! Which rows move a watermark.
//!
//! Spark pushes a later filter below `withWatermark` unless it reads the event time. Otherwise one bad row
//! of the far future, which the query drops, would make all others late.

use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder};
use datafusion::optimizer::extract_equijoin_predicate::ExtractEquijoinPredicate;
use datafusion::optimizer::filter_null_join_keys::FilterNullJoinKeys;
use datafusion::optimizer::push_down_filter::PushDownFilter;
use datafusion::optimizer::{Optimizer, OptimizerContext};
use datafusion::physical_plan::ExecutionPlan;
use firesteel_operators::{PlansItself, step_of};
use std::any::Any;
use std::sync::Arc;

/// Marks the place of a `withWatermark` in a plan.
#[derive(Debug)]
pub(super) struct EventTimeWatermark {
    pub number: usize,
    pub column: String,
    pub time: Expr,
}

impl EventTimeWatermark {
    fn of(plan: &LogicalPlan) -> Option<&Self> {
        (step_of(plan)? as &dyn Any).downcast_ref()
    }
}

impl PlansItself for EventTimeWatermark {
    fn name(&self) -> &str {
        "EventTimeWatermark"
    }

    fn lets_filter_pass(&self, column: &str) -> bool {
        column != self.column
    }

    fn is_narrow(&self) -> bool {
        true
    }

    fn operator(&self, input: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(input)
    }
}

/// The number of each watermark in a plan, with a plan of the event times that its filters leave.
pub fn filtered_event_times(plan: &LogicalPlan) -> Result<Vec<(usize, LogicalPlan)>> {
    let mut found = Vec::new();
    if !plan.exists(|node| Ok(EventTimeWatermark::of(node).is_some()))? {
        return Ok(found);
    }

    let optimizer = Optimizer::with_rules(vec![
        Arc::new(ExtractEquijoinPredicate::new()),
        Arc::new(FilterNullJoinKeys::default()),
        Arc::new(PushDownFilter::new()),
    ]);
    optimizer.optimize(plan.clone(), &OptimizerContext::new(), |_, _| {})?.apply(|node| {
        if let (Some(watermark), &[input]) = (EventTimeWatermark::of(node), &node.inputs()[..]) {
            let times = LogicalPlanBuilder::from(input.clone()).project([watermark.time.clone()])?;
            found.push((watermark.number, times.build()?));
        }
        Ok(TreeNodeRecursion::Continue)
    })?;
    Ok(found)
}
