//! DataFusion's own rules, kept from plans that they get wrong.

use datafusion::common::tree_node::{Transformed, TreeNodeRecursion};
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

/// Common subexpression elimination takes `f(x) OVER (PARTITION BY k)` for `f(x) OVER (ORDER BY k)` where the frames are equal, and
/// moves the supposed twins into a projection, which cannot compute a window function.
pub fn except_of_window_functions(
    rule: &dyn OptimizerRule,
    plan: LogicalPlan,
    config: &dyn OptimizerConfig,
) -> Result<Transformed<LogicalPlan>> {
    if !has_node(&plan, |node| matches!(node, LogicalPlan::Window(_)))? {
        return rule.rewrite(plan, config);
    }

    let rewritten = rule.rewrite(plan.clone(), config)?;
    match rewritten.transformed && has_node(&rewritten.data, projects_window_function)? {
        true => Ok(Transformed::no(plan)),
        false => Ok(rewritten),
    }
}

fn projects_window_function(plan: &LogicalPlan) -> bool {
    let LogicalPlan::Projection(projection) = plan else { return false };
    let mut aliased = projection.expr.iter().filter_map(|expr| match expr {
        Expr::Alias(alias) => Some(alias.expr.as_ref()),
        _ => None,
    });
    aliased.any(|expr| matches!(expr, Expr::WindowFunction(_)))
}

fn has_node(plan: &LogicalPlan, is_wanted: fn(&LogicalPlan) -> bool) -> Result<bool> {
    let end = plan.apply_with_subqueries(|node| {
        Ok(if is_wanted(node) { TreeNodeRecursion::Stop } else { TreeNodeRecursion::Continue })
    })?;
    Ok(end == TreeNodeRecursion::Stop)
}
