//! Whether a part of a plan that runs again has the same rows: when an output is lost, readers before and after see two runs of it.

use crate::plans::scan::split_scan;
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::physical_plan::aggregates::AggregateExec;
use datafusion::physical_plan::limit::{GlobalLimitExec, LocalLimitExec};
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::windows::{BoundedWindowAggExec, WindowAggExec};
use datafusion::physical_plan::{ExecutionPlan, Partitioning};
use datafusion_distributed::NetworkBoundaryExt;
use std::sync::Arc;

/// Whether readers of a stage's output cannot tell its runs apart.
///
/// A reader may see another run of the task than the readers before it, or than it has seen itself when it ran before. Then the
/// rows must not depend on which came first, nor on chance, nor a key on the order of a sum.
pub fn is_repeatable(plan: &Arc<dyn ExecutionPlan>) -> Result<bool> {
    if let Some(head) = plan.downcast_ref::<RepartitionExec>()
        && let Partitioning::Hash(keys, _) = head.partitioning()
    {
        let schema = head.input().schema();
        for key in keys {
            if key.data_type(&schema)?.is_floating() {
                return Ok(false);
            }
        }
    }
    has_the_same_rows_each_time(plan)
}

/// Whether the plan, with all stages below it, gives the same rows whenever it runs.
pub fn is_repeatable_throughout(plan: &Arc<dyn ExecutionPlan>) -> Result<bool> {
    has_the_same_rows(plan, TreeNodeRecursion::Continue)
}

/// Whether a part of a stage gives the same rows whenever its task runs, given the same inputs.
pub fn has_the_same_rows_each_time(part: &Arc<dyn ExecutionPlan>) -> Result<bool> {
    has_the_same_rows(part, TreeNodeRecursion::Jump)
}

/// `beyond`: whether to go on where another stage begins.
fn has_the_same_rows(plan: &Arc<dyn ExecutionPlan>, beyond: TreeNodeRecursion) -> Result<bool> {
    let mut repeatable = true;
    plan.apply(|node| {
        if node.is_network_boundary() {
            return Ok(beyond);
        }
        let depends_on_order = node.fetch().is_some()
            || node.is::<GlobalLimitExec>()
            || node.is::<LocalLimitExec>()
            || node
                .downcast_ref::<firesteel_operators::NumberRowsExec>()
                .is_some_and(|numbers| !numbers.is_deterministic())
            || node
                .downcast_ref::<firesteel_operators::SplitHotKeysExec>()
                .is_some_and(|split| !split.is_deterministic())
            || node.name() == firesteel_operators::USER_CODE
            || node.is::<WindowAggExec>()
            || node.is::<BoundedWindowAggExec>()
            || node.downcast_ref::<AggregateExec>().is_some_and(aggregates_by_order);
        let mut volatile = false;
        node.apply_expressions(&mut |expression| {
            expression.apply(|part| {
                volatile |= part.is_volatile_node();
                Ok(TreeNodeRecursion::Continue)
            })
        })?;
        let may_change = split_scan(node).is_some_and(|scan| !scan.is_repeatable());
        if depends_on_order || volatile || may_change {
            repeatable = false;
            return Ok(TreeNodeRecursion::Stop);
        }
        Ok(TreeNodeRecursion::Continue)
    })?;
    Ok(repeatable)
}

/// Whether the order of the input may show in the result: the first of something, a list, a sum of floats.
fn aggregates_by_order(aggregate: &AggregateExec) -> bool {
    aggregate.limit_options().is_some()
        || aggregate.aggr_expr().iter().any(|function| {
            let floating = function.field().data_type().is_floating();
            let by_order = !matches!(
                function.fun().name(),
                "count" | "min" | "max" | "bool_and" | "bool_or" | "sum" | "avg" | "single_value"
            );
            by_order || floating
        })
}
