//! `SubplanFusion`: groupings of the same tables that differ in their conditions or aggregates become one, which runs before the rest
//! of the query (Bruno and others, "Computation reuse via fusion in Amazon Athena", 2022). A `WITH` query under several filters has
//! this form, and so have the subqueries of a report with a column for each case.

mod flat;
mod fused;

use crate::Improver;
use crate::estimate::Estimate;
use crate::shared::{Shared, named};
use crate::statistics::{Rows, measured, with_rows};
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode, TreeNodeRecursion};
use datafusion::datasource::provider_as_source;
use datafusion::error::Result;
use datafusion::logical_expr::{LogicalPlan, LogicalPlanBuilder};
use flat::FlatGrouping;
use fused::FusedGrouping;
use std::sync::Arc;

/// Of one query. Each is planned, whether it pays or not.
const FAMILIES_MAX: usize = 8;
/// Of the cost without it: estimates are rough.
const COST_SHARE_MAX: f64 = 0.9;

/// The rest of a plan whose scans are measured, and the fused groupings, whose joins have their order.
pub async fn extract(mut plan: LogicalPlan, improver: Improver<'_>) -> Result<(LogicalPlan, Vec<Shared>)> {
    let mut parts = Vec::new();
    for family in families(&plan)?.into_iter().take(FAMILIES_MAX) {
        let name = format!("fused_{}", parts.len() + 1);
        if let Some((rest, part)) = fuse(&plan, &family, name, improver).await? {
            plan = rest;
            parts.push(part);
        }
    }
    Ok((plan, parts))
}

/// Groupings that can be fused, and are not all the same.
fn families(plan: &LogicalPlan) -> Result<Vec<Vec<FlatGrouping>>> {
    let mut families: Vec<Vec<FlatGrouping>> = Vec::new();
    plan.apply(|node| {
        let Some(grouping) = FlatGrouping::of(node) else { return Ok(TreeNodeRecursion::Continue) };
        match families.iter_mut().find(|family| family[0].is_related_to(&grouping)) {
            Some(family) => family.push(grouping),
            None => families.push(vec![grouping]),
        }
        Ok(TreeNodeRecursion::Jump)
    })?;
    families.retain(|family| family.iter().any(|grouping| !grouping.is_same_as(&family[0])));
    Ok(families)
}

/// `None` if it does not pay.
async fn fuse(
    plan: &LogicalPlan,
    family: &[FlatGrouping],
    name: String,
    improver: Improver<'_>,
) -> Result<Option<(LogicalPlan, Shared)>> {
    let Improver { session, costs, .. } = improver;
    let Some(fused) = FusedGrouping::of(family)? else { return Ok(None) };
    let optimized = session.optimizer().optimize(fused.plan.clone(), session, |_, _| {})?;
    // A table that prunes less for the fused conditions may meet a damaged file that no copy reads.
    let Ok(optimized) = measured(optimized, session).await else { return Ok(None) };
    let ordered = improver.reordered(optimized)?.plan;
    let Some(Estimate { size, columns, .. }) = Estimate::of(&ordered, costs) else { return Ok(None) };

    let part = Shared::new(ordered, name.clone())?;
    let rows = Rows {
        read: size.unfiltered_rows,
        kept: size.rows,
        columns,
        is_guess: false,
        without_nulls: Vec::new(),
    };
    let table = provider_as_source(with_rows(Arc::clone(&part.rows) as _, rows));
    let scan = named(LogicalPlanBuilder::scan(name, table, None)?.build()?, fused.plan.schema().columns())?;

    let rest = plan.clone().transform_down(|node| {
        let member =
            FlatGrouping::of(&node).and_then(|own| family.iter().position(|member| member.is_same_as(&own)));
        let Some(member) = member else { return Ok(Transformed::no(node)) };
        let rows = named(fused.rows_of(member, scan.clone())?, node.schema().columns())?;
        Ok(Transformed::new(rows, true, TreeNodeRecursion::Jump))
    });
    let rest = rest.data()?;

    // Of whole plans, since no run-time filter reaches rows that are made before.
    let cost = |plan: &LogicalPlan| {
        let estimate = Estimate::of(&improver.reordered(plan.clone())?.plan, costs);
        Result::<_>::Ok(estimate.map(|estimate| estimate.size.cost))
    };
    let Some((before, after)) = cost(plan)?.zip(cost(&rest)?) else { return Ok(None) };
    let pays = costs.of_shared_part(size) < (before - after) * COST_SHARE_MAX;
    Ok(pays.then_some((rest, part)))
}
