//! A range partitioning reads its input twice, first for a sample. Unless that is a plain scan, it is computed once and kept.

use crate::Improved;
use crate::shared::Shared;
use datafusion::common::tree_node::TreeNodeRecursion::{Continue, Stop};
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::datasource::source_as_provider;
use datafusion::error::Result;
use datafusion::logical_expr::LogicalPlan;
use firesteel_operators::{Numbering, RangePartitioning};

pub fn with_sampled_inputs_shared(query: Improved) -> Result<Improved> {
    let mut shared = Vec::new();
    for Shared { plan, rows } in query.shared {
        let plan = share_inputs(plan, &mut shared)?;
        shared.push(Shared { plan, rows });
    }
    Ok(Improved { plan: share_inputs(query.plan, &mut shared)?, shared, rules: query.rules })
}

fn share_inputs(plan: LogicalPlan, shared: &mut Vec<Shared>) -> Result<LogicalPlan> {
    let is_costly =
        |node: &LogicalPlan| RangePartitioning::unsampled(node).is_some_and(|(_, input)| !is_cheap(input));
    let search = plan.apply_with_subqueries(|node| Ok(if is_costly(node) { Stop } else { Continue }))?;
    if search != Stop {
        return Ok(plan);
    }

    plan.transform_up_with_subqueries(|node| {
        if !is_costly(&node) {
            return Ok(Transformed::no(node));
        }
        node.map_children(|input| {
            let (part, scan) = Shared::with_scan(input, format!("sampled_{}", shared.len() + 1))?;
            shared.push(part);
            Ok(Transformed::yes(scan))
        })
    })
    .data()
}

fn is_cheap(plan: &LogicalPlan) -> bool {
    match plan {
        // A database does not tell its size.
        LogicalPlan::TableScan(scan) => {
            source_as_provider(&scan.source).is_ok_and(|table| table.statistics().is_some())
        }
        LogicalPlan::Projection(step) => is_cheap(&step.input),
        LogicalPlan::Filter(step) => is_cheap(&step.input),
        _ => Numbering::of(plan).is_some() && plan.inputs().into_iter().all(is_cheap),
    }
}
