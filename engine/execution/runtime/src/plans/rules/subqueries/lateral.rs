//! Decorrelation of `LATERAL` subqueries. DataFusion makes joins only of those with conditions in WHERE alone.

use super::correlated::{Outer, has_subquery, in_subquery, join_same, outer_columns};
use super::domain::materialized;
use super::forms;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{JoinType, not_impl_err};
use datafusion::error::Result;
use datafusion::logical_expr::utils::conjunction;
use datafusion::logical_expr::{BinaryExpr, Expr, Join, LogicalPlan, LogicalPlanBuilder, Operator};
use datafusion::optimizer::AnalyzerRule;

#[derive(Debug)]
pub struct LateralJoins;

impl AnalyzerRule for LateralJoins {
    fn analyze(&self, plan: LogicalPlan, _config: &ConfigOptions) -> Result<LogicalPlan> {
        let plan = plan.transform_up_with_subqueries(in_plan)?;
        match plan.transformed {
            true => Ok(plan.data.transform_up_with_subqueries(with_current_references)?.data),
            false => Ok(plan.data),
        }
    }

    fn name(&self) -> &str {
        "lateral_joins"
    }
}

/// A subquery with a lateral join in it has listed that join's references as its own.
fn with_current_references(plan: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
    plan.map_expressions(|expr| match has_subquery(&expr) {
        true => expr.transform_up(|part| in_subquery(part, |plan| Ok(plan.clone()))),
        false => Ok(Transformed::no(expr)),
    })
}

fn in_plan(plan: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
    let LogicalPlan::Join(lateral @ Join { join_type: JoinType::Inner | JoinType::Left, .. }) = &plan else {
        return Ok(Transformed::no(plan));
    };
    let Some(subquery) = subquery_of(&lateral.right)? else { return Ok(Transformed::no(plan)) };
    let equal = lateral.on.iter().map(|(left, right)| left.clone().eq(right.clone()));
    let condition = conjunction(equal.chain(lateral.filter.clone()));
    if let Some(joined) = row_by_row(lateral, &subquery, condition.clone())? {
        return Ok(Transformed::yes(joined));
    }
    if is_left_to_datafusion(lateral, &subquery)? {
        return Ok(Transformed::no(plan));
    }
    by_value(lateral, &subquery, condition).map(Transformed::yes)
}

/// The right side of a lateral join as an ordinary plan, which still refers to the left one; `None` for another join.
fn subquery_of(right: &LogicalPlan) -> Result<Option<LogicalPlan>> {
    let plan = right.clone().transform_down(|node| match node {
        LogicalPlan::Subquery(inner) => {
            Ok(Transformed::new(LogicalPlan::clone(&inner.subquery), true, TreeNodeRecursion::Stop))
        }
        // What it is called, and its columns.
        LogicalPlan::SubqueryAlias(_) | LogicalPlan::Projection(_) => Ok(Transformed::no(node)),
        node => Ok(Transformed::new(node, false, TreeNodeRecursion::Stop)),
    })?;
    Ok(plan.transformed.then_some(plan.data))
}

/// Its join reads the left side once. A null-safe comparison would become a key that takes all NULLs for equal.
fn is_left_to_datafusion(lateral: &Join, subquery: &LogicalPlan) -> Result<bool> {
    let is_null_safe = |part: &Expr| {
        Ok(matches!(part, Expr::BinaryExpr(BinaryExpr { op: Operator::IsNotDistinctFrom, .. })))
    };
    let has_null_safe = |node: &LogicalPlan| {
        Ok(node.expressions().iter().any(|expr| expr.exists(is_null_safe).unwrap_or(true)))
    };
    let unnamed = if let LogicalPlan::SubqueryAlias(alias) = subquery { &alias.input } else { subquery };
    Ok(forms::is_simple(unnamed)?
        && !subquery.exists(has_null_safe)?
        && outer_columns(subquery)?.iter().all(|column| lateral.left.schema().has_column(column)))
}

/// Projections, filters and generators of an inner join run right above the left side's rows.
fn row_by_row(
    lateral: &Join,
    subquery: &LogicalPlan,
    condition: Option<Expr>,
) -> Result<Option<LogicalPlan>> {
    let outer = Outer::each_row(&lateral.left)?;
    if lateral.join_type != JoinType::Inner || !outer.is_row_wise(subquery)? {
        return Ok(None);
    }
    let Some(rows) = outer.rows_of(subquery)? else { return Ok(None) };
    let left = outer.columns().into_iter().zip(lateral.left.schema().columns());
    let left = left.map(|(value, column)| value.alias_qualified(column.relation, column.name));
    let columns = left.chain(subquery.schema().columns().into_iter().map(Expr::Column));
    let joined = LogicalPlanBuilder::from(rows).project(columns)?;
    Ok(Some(match condition {
        Some(condition) => joined.filter(condition)?.build()?,
        None => joined.build()?,
    }))
}

fn by_value(lateral: &Join, subquery: &LogicalPlan, condition: Option<Expr>) -> Result<LogicalPlan> {
    let left = LogicalPlan::clone(&lateral.left);
    let outer = outer_columns(subquery)?.into_iter().filter(|column| left.schema().has_column(column));
    let outer: Vec<Expr> = outer.map(Expr::Column).collect();
    if outer.is_empty() {
        return join_same(left, subquery.clone(), lateral.join_type, Vec::new(), condition);
    }
    let (outer, left) = match Outer::new(&left, outer.clone())? {
        Some(outer) => (outer, left),
        None => {
            let left = materialized(left)?;
            (Outer::of(left.clone(), outer.clone(), outer)?, left)
        }
    };
    let Some(rows) = outer.rows_of(subquery)? else {
        return not_impl_err!(
            "LATERAL that refers to its left side from below GROUPING SETS, a recursion or the like\nhint: join with it instead"
        );
    };
    let joined = join_same(left, rows, lateral.join_type, outer.pairs(), condition)?;
    LogicalPlanBuilder::from(joined).project(lateral.schema.columns())?.build()
}
