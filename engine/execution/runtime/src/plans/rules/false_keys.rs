//! Functional dependencies that do not hold.
//!
//! If `k` was unique in one side of a join, DataFusion takes it for unique after `GROUP BY k, id` too. It also keeps keys above an
//! unnest, such as `explode`. Its rules then drop a `DISTINCT k`, a grouping key or a join above.
//!
//! Schemas are derived anew all the time, so the dependency is hidden from each rule. The SQL planner, which adds to a `GROUP BY` the
//! columns that depend on its keys, gets each relation [with its true keys](with_true_keys).

use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{DFSchema, Dependency, FunctionalDependence, FunctionalDependencies};
use datafusion::error::Result;
use datafusion::logical_expr::{Aggregate, Distinct, Expr, LogicalPlan, Projection, Unnest};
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
    let is_at_risk = |node: &LogicalPlan| match node {
        LogicalPlan::Aggregate(aggregate) if aggregate.group_expr.len() > 1 => {
            // A cast has the name of its column, by which DataFusion takes it for that key.
            let has_cast =
                aggregate.group_expr.iter().any(|key| matches!(key, Expr::Cast(_) | Expr::TryCast(_)));
            let has_keys = !aggregate.input.schema().functional_dependencies().is_empty();
            Ok(has_cast && has_keys || may_have_false_key(&aggregate.input)?)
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

/// The same plan, whose schemas have only the dependencies that hold, until they are derived anew.
pub fn with_true_keys(plan: LogicalPlan) -> Result<LogicalPlan> {
    if !may_have_false_key(&plan)? {
        return Ok(plan);
    }

    let with = |schema: &DFSchema, dependencies| {
        schema.clone().with_functional_dependencies(FunctionalDependencies::new(dependencies)).map(Arc::new)
    };
    let plan = plan.transform_up(|node| {
        Ok(Transformed::yes(match node.recompute_schema()? {
            LogicalPlan::Unnest(mut unnest) => {
                unnest.schema = with(&unnest.schema, dependencies_of_unnest(&unnest))?;
                LogicalPlan::Unnest(unnest)
            }
            LogicalPlan::Aggregate(mut aggregate) => {
                aggregate.schema = with(&aggregate.schema, dependencies_of_groups(&aggregate))?;
                LogicalPlan::Aggregate(aggregate)
            }
            node => node,
        }))
    })?;
    Ok(plan.data)
}

/// Rows are repeated, and what was unnested depends on nothing.
fn dependencies_of_unnest(unnest: &Unnest) -> Vec<FunctionalDependence> {
    let output_index = |input_index: &usize| {
        let is_unnested = unnest.struct_type_columns.contains(input_index)
            || unnest.list_type_columns.iter().any(|(index, _)| index == input_index);
        unnest.dependency_indices.iter().position(|index| index == input_index).filter(|_| !is_unnested)
    };

    let kept = unnest.input.schema().functional_dependencies().iter().filter_map(|dependency| {
        let sources = dependency.source_indices.iter().map(output_index).collect::<Option<_>>()?;
        let targets = dependency.target_indices.iter().filter_map(output_index).collect();
        Some(FunctionalDependence::new(sources, targets, dependency.nullable))
    });
    kept.collect()
}

/// Some keys tell the groups apart only if all other keys depend on them.
fn dependencies_of_groups(aggregate: &Aggregate) -> Vec<FunctionalDependence> {
    let input = aggregate.input.schema();
    let keys = 0..aggregate.group_expr.len();
    let input_index = |key: usize| input.maybe_index_of_column(aggregate.group_expr.get(key)?.try_as_col()?);

    let corrected = aggregate.schema.functional_dependencies().iter().map(|claimed| {
        let sources = Vec::from_iter(claimed.source_indices.iter().filter_map(|key| input_index(*key)));
        let follows = |column: usize| {
            input.functional_dependencies().iter().any(|dependency| {
                dependency.target_indices.contains(&column)
                    && dependency.source_indices.iter().all(|source| sources.contains(source))
            })
        };
        let is_determined =
            |key: &usize| claimed.source_indices.contains(key) || input_index(*key).is_some_and(follows);

        let target_indices = Vec::from_iter(keys.clone().filter(is_determined));
        match target_indices.len() == keys.len() {
            true => claimed.clone(),
            false => FunctionalDependence { target_indices, mode: Dependency::Multi, ..claimed.clone() },
        }
    });
    corrected.collect()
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
