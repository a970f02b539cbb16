//! Functional dependencies that do not hold.
//!
//! If `k` was unique in one side of a join, DataFusion takes it for unique after `GROUP BY k, id` too. It also keeps keys above an
//! unnest, such as `explode`. Its rules then drop a `DISTINCT k`, a grouping key or a join above.
//!
//! Schemas are derived anew all the time, so the dependency is hidden from each rule.

use crate::settings::StatementSettings;
use datafusion::common::FunctionalDependencies;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::logical_expr::{Distinct, Expr, LogicalPlan, Projection};
use datafusion::optimizer::{OptimizerConfig, OptimizerRule};
use std::sync::Arc;

pub fn keeping_distinct(
    rule: &dyn OptimizerRule,
    plan: LogicalPlan,
    config: &dyn OptimizerConfig,
) -> Result<Transformed<LogicalPlan>> {
    match plan {
        LogicalPlan::Distinct(Distinct::All(input)) if may_have_false_key(&input)? => {
            rule.rewrite(LogicalPlan::Distinct(Distinct::All(without_dependencies(input)?)), config)
        }
        plan => rule.rewrite(plan, config),
    }
}

pub fn keeping_group_keys(
    rule: &dyn OptimizerRule,
    plan: LogicalPlan,
    config: &dyn OptimizerConfig,
) -> Result<Transformed<LogicalPlan>> {
    // DataFusion's SQL planner and DataFrame add the columns that seem to depend on the keys, and count on this rule to drop them.
    let options = config.options();
    let settings = options.extensions.get::<StatementSettings>();
    if !settings.is_some_and(|settings| settings.has_explicit_group_keys) {
        return rule.rewrite(plan, config);
    }

    let is_at_risk = |node: &LogicalPlan| match node {
        LogicalPlan::Aggregate(aggregate) if aggregate.group_expr.len() > 1 => {
            may_have_false_key(&aggregate.input)
        }
        _ => Ok(false),
    };
    if !has_node(&plan, is_at_risk)? {
        return rule.rewrite(plan, config);
    }

    let hidden = plan.transform_up_with_subqueries(|node| match is_at_risk(&node)? {
        true => node.map_children(|input| {
            Ok(Transformed::yes(Arc::unwrap_or_clone(without_dependencies(Arc::new(input))?)))
        }),
        false => Ok(Transformed::no(node)),
    })?;
    hidden.transform_data(|plan| rule.rewrite(plan, config))
}

pub fn keeping_joins(
    rule: &dyn OptimizerRule,
    plan: LogicalPlan,
    config: &dyn OptimizerConfig,
) -> Result<Transformed<LogicalPlan>> {
    let is_at_risk = |node: &LogicalPlan| match node {
        LogicalPlan::Join(join) => Ok(may_have_false_key(&join.left)? || may_have_false_key(&join.right)?),
        _ => Ok(false),
    };

    if has_node(&plan, is_at_risk)? { Ok(Transformed::no(plan)) } else { rule.rewrite(plan, config) }
}

/// Looks into subqueries too.
fn has_node(plan: &LogicalPlan, is_it: impl Fn(&LogicalPlan) -> Result<bool>) -> Result<bool> {
    let end = plan.apply_with_subqueries(|node| {
        Ok(if is_it(node)? { TreeNodeRecursion::Stop } else { TreeNodeRecursion::Continue })
    })?;
    Ok(end == TreeNodeRecursion::Stop)
}

/// Whether it has dependencies, and somewhere unnests rows or groups joined ones by several keys.
fn may_have_false_key(plan: &LogicalPlan) -> Result<bool> {
    if plan.schema().functional_dependencies().is_empty() {
        return Ok(false);
    }

    plan.exists(|node| match node {
        LogicalPlan::Unnest(_) => Ok(true),
        LogicalPlan::Aggregate(aggregate) if aggregate.group_expr.len() > 1 => {
            aggregate.input.exists(|below| Ok(matches!(below, LogicalPlan::Join(_))))
        }
        _ => Ok(false),
    })
}

/// The same rows, below a projection that `optimize_projections` removes.
fn without_dependencies(plan: Arc<LogicalPlan>) -> Result<Arc<LogicalPlan>> {
    let columns = plan.schema().columns().into_iter().map(Expr::Column).collect();
    let schema =
        plan.schema().as_ref().clone().with_functional_dependencies(FunctionalDependencies::empty())?;

    let projection = Projection::try_new_with_schema(columns, plan, Arc::new(schema))?;
    Ok(Arc::new(LogicalPlan::Projection(projection)))
}
