//! `GROUP BY GROUPING SETS (())`: sets without any key.
//!
//! Such a grouping reaches an executor without its sets, and gives no row. It is an aggregate of all rows, once for each set.

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::Transformed;
use datafusion::error::Result;
use datafusion::logical_expr::{
    Aggregate, Expr, GroupingSet, LogicalPlan, LogicalPlanBuilder, cast, col, lit,
};
use datafusion::optimizer::AnalyzerRule;

#[derive(Debug)]
pub struct EmptySets;

impl AnalyzerRule for EmptySets {
    fn analyze(&self, plan: LogicalPlan, _config: &ConfigOptions) -> Result<LogicalPlan> {
        Ok(plan.transform_up_with_subqueries(without_sets)?.data)
    }

    fn name(&self) -> &str {
        "empty_sets"
    }
}

fn without_sets(plan: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
    let LogicalPlan::Aggregate(Aggregate { input, group_expr, aggr_expr, schema, .. }) = &plan else {
        return Ok(Transformed::no(plan));
    };
    let sets = match group_expr.as_slice() {
        [Expr::GroupingSet(GroupingSet::GroupingSets(sets))] if sets.iter().all(Vec::is_empty) => sets.len(),
        [Expr::GroupingSet(GroupingSet::Rollup(keys) | GroupingSet::Cube(keys))] if keys.is_empty() => 1,
        _ => return Ok(Transformed::no(plan)),
    };
    let id = cast(col("column1"), schema.field(0).data_type().clone()).alias(Aggregate::INTERNAL_GROUPING_ID);
    let mut rows =
        LogicalPlanBuilder::values((0..sets as u64).map(|set| vec![lit(set)]).collect())?.project([id])?;
    if !aggr_expr.is_empty() {
        let all = LogicalPlanBuilder::from(input.clone()).aggregate(Vec::<Expr>::new(), aggr_expr.clone())?;
        rows = rows.cross_join(all.build()?)?;
    }
    Ok(Transformed::yes(rows.build()?))
}
