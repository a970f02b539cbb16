//! DataFusion's own rules, kept from plans that they get wrong.

use datafusion::common::tree_node::Transformed;
use datafusion::error::Result;
use datafusion::logical_expr::{Aggregate, Expr, LogicalPlan};
use datafusion::optimizer::{OptimizerConfig, OptimizerRule};

pub fn except_above_totals(
    rule: &dyn OptimizerRule,
    plan: LogicalPlan,
    config: &dyn OptimizerConfig,
) -> Result<Transformed<LogicalPlan>> {
    if is_above_total(&plan) { Ok(Transformed::no(plan)) } else { rule.rewrite(plan, config) }
}

/// A total has a row even where there is nothing to add up. DataFusion moves conditions on a group's keys below the aggregate, and takes one
/// without columns (`(SELECT max(b) FROM u) > 5`, `NULL`) for such: below a total it would keep rows from being counted, not the count from
/// the result. A random key would be drawn a second time there.
fn is_above_total(plan: &LogicalPlan) -> bool {
    let LogicalPlan::Filter(filter) = plan else { return false };
    match filter.input.as_ref() {
        LogicalPlan::Aggregate(Aggregate { group_expr, .. }) => {
            group_expr.iter().all(|key| matches!(key, Expr::GroupingSet(_)))
                || group_expr.iter().any(Expr::is_volatile)
        }
        // The rule makes one of both.
        input => is_above_total(input),
    }
}

/// `ORDER BY k, id` loses its `id` where `k` was unique in a table that has been joined since, and the rows are grouped by both.
pub fn except_in_sorts(
    rule: &dyn OptimizerRule,
    plan: LogicalPlan,
    config: &dyn OptimizerConfig,
) -> Result<Transformed<LogicalPlan>> {
    match plan {
        LogicalPlan::Sort(_) => Ok(Transformed::no(plan)),
        plan => rule.rewrite(plan, config),
    }
}
