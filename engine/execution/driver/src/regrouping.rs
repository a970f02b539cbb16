//! Which stages can be [sized](super::jobs::Sizing) by what their producers have written, and writes whose files are chosen so.

use crate::jobs::{Regrouping, Writers};
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::{ExecutionPlan, Partitioning};
use datafusion_distributed::{NetworkBoundaryExt, NetworkBroadcastExec, NetworkShuffleExec};
use firesteel_sources::write::WriteExec;
use std::sync::Arc;

type Plan = Arc<dyn ExecutionPlan>;

/// These hand on each row by itself, in whatever company it comes.
const ROW_BY_ROW: [&str; 8] = [
    "CarrierExec",
    "CooperativeExec",
    "FilterExec",
    "FilterRowsExec",
    "ProjectionExec",
    "SortExec",
    "UnsureExec",
    "YieldAtEndExec",
];
const JOINS: [&str; 2] = ["HashJoinExec", "SortMergeJoinExec"];
/// These need all rows of a key together, at most, and do not ask which partition they are. Whatever is in none of the lists keeps its
/// stage as planned: it may number partitions, keep state for them, or cost far more than its bytes tell.
const BY_KEY: [&str; 11] = [
    "AggregateExec",
    "BoundedWindowAggExec",
    "BroadcastExec",
    "CoalescePartitionsExec",
    "CollectKeysExec",
    "GroupLimitExec",
    "LocalLimitExec",
    "RepartitionExec",
    "SortExec(TopK)",
    "SortPreservingMergeExec",
    "WindowAggExec",
];

/// Of the stage whose top this is.
pub fn regrouping(top: &Plan) -> Option<Regrouping> {
    let Some(write) = top.downcast_ref::<WriteExec>() else {
        return is_regroupable(top).then_some(Regrouping::Tasks);
    };
    let input = top.children()[0];
    if !write.is_rebalanced() || !is_regroupable(input) {
        return None;
    }
    Some(Regrouping::Writers(if below_row_by_row(input).is::<NetworkShuffleExec>() {
        Writers::OfShuffle
    } else if in_stage(input).iter().any(|node| JOINS.contains(&node.name())) {
        Writers::AfterJoin
    } else {
        Writers::AfterGrouping
    }))
}

fn is_regroupable(part: &Plan) -> bool {
    let nodes = in_stage(part);
    let is_known = |node: &&Plan| {
        let name = node.name();
        ROW_BY_ROW.contains(&name)
            || JOINS.contains(&name)
            || BY_KEY.contains(&name)
            || node.is::<NetworkShuffleExec>()
            || node.is::<NetworkBroadcastExec>()
    };
    nodes.iter().all(is_known) && nodes.iter().any(|node| node.is::<NetworkShuffleExec>())
}

/// Down to the boundaries, and these too.
fn in_stage(part: &Plan) -> Vec<&Plan> {
    let mut nodes = vec![part];
    let mut next = 0;
    while let Some(&node) = nodes.get(next) {
        nodes.extend(node.children().into_iter().filter(|_| !node.is_network_boundary()));
        next += 1;
    }
    nodes
}

fn below_row_by_row(mut node: &Plan) -> &Plan {
    while let ([input], true, None) = (&node.children()[..], ROW_BY_ROW.contains(&node.name()), node.fetch())
    {
        node = *input;
    }
    node
}

fn is_shuffle(node: &Plan) -> bool {
    node.downcast_ref::<RepartitionExec>()
        .is_some_and(|exchange| matches!(exchange.partitioning(), Partitioning::Hash(..)))
}

fn is_rebalanced_write(node: &Plan) -> bool {
    node.downcast_ref::<WriteExec>().is_some_and(WriteExec::is_rebalanced)
}

/// Whether a plan that has not been spread yet writes files whose number its stages could choose.
pub fn has_sized_write(plan: &Plan) -> Result<bool> {
    plan.exists(|node| Ok(is_rebalanced_write(node) && node.exists(|below| Ok(is_shuffle(below)))?))
}

/// Without the shuffle that brings the rows of a table's partition together. Where writers cannot be sized, a large partition would pass
/// through one of them.
pub fn without_rebalancing(plan: Plan) -> Result<Plan> {
    plan.transform_down(|node| {
        let Some(shuffle) =
            is_rebalanced_write(&node).then(|| Arc::clone(below_row_by_row(node.children()[0])))
        else {
            return Ok(Transformed::no(node));
        };
        node.transform_down(|below| match Arc::ptr_eq(&below, &shuffle) && is_shuffle(&below) {
            true => Ok(Transformed::yes(Arc::clone(below.children()[0]))),
            false => Ok(Transformed::no(below)),
        })
    })
    .data()
}
