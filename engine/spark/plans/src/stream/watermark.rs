//! Which rows move a watermark.
//!
//! Spark pushes a later filter below `withWatermark` unless it reads the event time. Otherwise one bad row
//! of the far future, which the query drops, would make all others late.

use super::MetricsId;
use super::constraints::constraints;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::logical_expr::utils::conjunction;
use datafusion::logical_expr::{EmptyRelation, Expr, LogicalPlan, LogicalPlanBuilder};
use datafusion::optimizer::extract_equijoin_predicate::ExtractEquijoinPredicate;
use datafusion::optimizer::filter_null_join_keys::FilterNullJoinKeys;
use datafusion::optimizer::push_down_filter::PushDownFilter;
use datafusion::optimizer::{Optimizer, OptimizerContext};
use datafusion::physical_plan::ExecutionPlan;
use firesteel_operators::{PlansItself, step_as};
use std::sync::Arc;

/// Marks the place of a `withWatermark` in a plan.
#[derive(Debug)]
pub struct EventTimeWatermark {
    pub number: usize,
    pub column: String,
    pub time: Expr,
    pub metrics: MetricsId,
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
    if !plan.exists(|node| Ok(step_as::<EventTimeWatermark>(node).is_some()))? {
        return Ok(found);
    }

    push_down_filters(plan.clone())?.apply(|node| {
        if let (Some(watermark), &[input]) = (step_as::<EventTimeWatermark>(node), &node.inputs()[..]) {
            let times = LogicalPlanBuilder::from(input.clone()).project([watermark.time.clone()])?;
            found.push((watermark.number, times.build()?));
        }
        Ok(TreeNodeRecursion::Continue)
    })?;
    Ok(found)
}

/// The number of each watermark in a plan, with the condition of the filters above that take rows from it.
pub fn watermark_filters(plan: &LogicalPlan) -> Result<Vec<(usize, Option<Expr>)>> {
    let is_watermark = |node: &LogicalPlan| step_as::<EventTimeWatermark>(node).is_some();
    let emptied = |input: LogicalPlan| {
        let leaf = EmptyRelation { produce_one_row: false, schema: Arc::clone(input.schema()) };
        Ok(Transformed::yes(LogicalPlan::EmptyRelation(leaf)))
    };
    if !plan.exists(|node| Ok(is_watermark(node)))? {
        return Ok(Vec::new());
    }
    let upper_part = plan.clone().transform_down(|node| {
        if is_watermark(&node) { node.map_children(emptied) } else { Ok(Transformed::no(node)) }
    })?;

    let mut found = Vec::new();
    push_down_filters(upper_part.data)?.apply(|node| {
        if let Some(watermark) = step_as::<EventTimeWatermark>(node) {
            let condition = match node.inputs()[..] {
                [LogicalPlan::Filter(filter)] => Some(filter.predicate.clone()),
                _ => None,
            };
            found.push((watermark.number, condition));
        }
        Ok(TreeNodeRecursion::Continue)
    })?;
    Ok(found)
}

fn push_down_filters(plan: LogicalPlan) -> Result<LogicalPlan> {
    let plan = plan.transform(|mut node| {
        if let LogicalPlan::Filter(filter) = &mut node
            && let Some(all) = conjunction(constraints(&filter.predicate))
        {
            filter.predicate = all;
        }
        Ok(Transformed::yes(node))
    })?;

    let optimizer = Optimizer::with_rules(vec![
        Arc::new(ExtractEquijoinPredicate::new()),
        Arc::new(FilterNullJoinKeys::default()),
        Arc::new(PushDownFilter::new()),
    ]);
    optimizer.optimize(plan.data, &OptimizerContext::new(), |_, _| {})
}
