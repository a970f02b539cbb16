//! `EagerAggregation`: rows are grouped before they are joined, where that leaves far fewer.

use super::Functions;
use super::place::{Place, free_prefix, places};
use super::split::Split;
use crate::cost::Costs;
use crate::estimate::Estimate;
use datafusion::common::tree_node::Transformed;
use datafusion::error::Result;
use datafusion::logical_expr::{Aggregate, LogicalPlan};
use std::sync::Arc;

/// Rows for each early group, at least.
const REDUCTION_MIN: f64 = 3.0;
/// Of the cost without it. Estimates are rough, and a grouping is a stage more.
const COST_SHARE_MAX: f64 = 0.85;

pub fn rewrite(plan: LogicalPlan, functions: Functions, costs: Costs) -> Result<Transformed<LogicalPlan>> {
    let rewritten = each_grouping(plan.clone(), functions, costs)?;
    // Early groups are often a build side, which the filter of a join further up does not reach.
    let cost = |plan: &LogicalPlan| Estimate::of(plan, costs).map(|estimate| estimate.size.cost);
    let is_dearer =
        rewritten.transformed && cost(&rewritten.data).zip(cost(&plan)).is_some_and(|(new, old)| new > old);
    Ok(if is_dearer { Transformed::no(plan) } else { rewritten })
}

fn each_grouping(plan: LogicalPlan, functions: Functions, costs: Costs) -> Result<Transformed<LogicalPlan>> {
    plan.transform_up_with_subqueries(|node| {
        let LogicalPlan::Aggregate(aggregate) = &node else { return Ok(Transformed::no(node)) };
        let prefix = free_prefix(&node)?;
        let mut plans = Vec::new();
        let whole = Split::of(aggregate, functions, &prefix, false);
        let lifted = Split::of(aggregate, functions, &prefix, true);
        let lifted = lifted.filter(|split| split.still_read.len() > aggregate.group_expr.len());
        for split in whole.into_iter().chain(lifted) {
            for place in places(&aggregate.input, &split)? {
                if let Some(grouped) = grouped(&place, costs)? {
                    plans.push(split.above(place.input_with(grouped)?)?);
                }
            }
        }
        let cost = |plan: &LogicalPlan| Estimate::of(plan, costs).map(|estimate| estimate.size.cost);
        let plans = plans.into_iter().filter_map(|plan| Some((cost(&plan)?, plan)));
        Ok(match plans.min_by(|a, b| a.0.total_cmp(&b.0)) {
            Some((least, plan)) if cost(&node).is_some_and(|own| least < own * COST_SHARE_MAX) => {
                Transformed::yes(plan)
            }
            _ => Transformed::no(node),
        })
    })
}

/// The early grouping at a place, if it is safe and leaves few rows.
fn grouped(place: &Place, costs: Costs) -> Result<Option<LogicalPlan>> {
    // The place above has the same rows, and keeps what a projection computes once.
    if !place.path.last().is_some_and(|step| matches!(step.node, LogicalPlan::Join(_))) {
        return Ok(None);
    }
    let Some(before) = Estimate::of(place.plan, costs).filter(|input| place.is_safe(input)) else {
        return Ok(None);
    };
    let parts = place.parts.iter().map(|part| part.call().alias(&part.name)).collect();
    let plan =
        LogicalPlan::Aggregate(Aggregate::try_new(Arc::new(place.plan.clone()), place.key_columns(), parts)?);
    let is_worth_it =
        Estimate::of(&plan, costs).is_some_and(|after| after.size.rows * REDUCTION_MIN <= before.size.rows);
    Ok(is_worth_it.then_some(plan))
}
