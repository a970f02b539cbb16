//! The check for NULLs that stands beside the anti join of a `NOT IN`.
//!
//! It reads the subquery a second time. Every column of Spark's files may be NULL by its type, so the check is
//! dropped where the files have counted no NULL on either side.

use crate::statistics::rows_of;
use datafusion::common::Column;
use datafusion::common::tree_node::Transformed;
use datafusion::error::Result;
use datafusion::functions_aggregate::expr_fn::count;
use datafusion::logical_expr::{
    BinaryExpr, Expr, Join, JoinType, LogicalPlan, LogicalPlanBuilder, Operator, col, lit, when,
};

const ALL_ROWS: &str = "all_rows";
const KNOWN_ROWS: &str = "known_rows";

/// One row. 0: the plan has none. 1: it has some, and no NULL. 2: it has a NULL.
pub fn kind_of_rows(plan: &LogicalPlan) -> Result<LogicalPlan> {
    let first = plan.schema().columns().into_iter().next();
    let key = first.map_or_else(|| lit(1_i64), Expr::Column);
    let (all, known) = (col(ALL_ROWS), col(KNOWN_ROWS));
    let kind =
        when(all.clone().eq(lit(0_i64)), lit(0_i64)).when(all.eq(known), lit(1_i64)).otherwise(lit(2_i64))?;
    let counts = [count(lit(1_i64)).alias(ALL_ROWS), count(key).alias(KNOWN_ROWS)];
    LogicalPlanBuilder::from(plan.clone()).aggregate(Vec::<Expr>::new(), counts)?.project([kind])?.build()
}

/// A value without an equal row passes `NOT IN` if the [`kind_of_rows`] is below this.
pub fn passing_kinds(value: Expr) -> Result<Expr> {
    when(value.is_null(), lit(1_i64)).otherwise(lit(2_i64))
}

/// Drops the checks that every row passes. The plan's scans are measured.
pub(crate) fn rewrite(plan: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
    plan.transform_up_with_subqueries(|node| match &node {
        LogicalPlan::Join(join) if always_passes(join) == Some(true) => {
            // The kind's column stays for the schemas above, which do not read it.
            let kinds = join.right.schema().columns().into_iter();
            let kinds = kinds.map(|kind| lit(1_i64).alias_qualified(kind.relation, kind.name));
            let columns = join.left.schema().columns().into_iter().map(Expr::Column).chain(kinds);
            LogicalPlanBuilder::from(join.left.clone()).project(columns)?.build().map(Transformed::yes)
        }
        _ => Ok(Transformed::no(node)),
    })
}

/// `None` if the join is no such check.
fn always_passes(join: &Join) -> Option<bool> {
    let Expr::BinaryExpr(BinaryExpr { left: kind, op: Operator::Lt, right: limit }) = join.filter.as_ref()?
    else {
        return None;
    };
    let (key, rows) = checked_key(&join.right)?;
    let is_check = join.join_type == JoinType::Inner
        && join.on.is_empty()
        && join.right.schema().columns() == [kind.try_as_col()?.clone()];

    let is_known = |value: &Column| {
        passing_kinds(Expr::Column(value.clone())).is_ok_and(|passing| passing == **limit)
            && has_no_null(value, &join.left) == Some(true)
    };
    let has_known_value = **limit == lit(2_i64) || limit.column_refs().into_iter().any(is_known);
    Some(is_check && has_known_value && has_no_null(key, rows)?)
}

/// The key and the rows of a [`kind_of_rows`]. No column of a user's query has the names of its counts.
fn checked_key(plan: &LogicalPlan) -> Option<(&Column, &LogicalPlan)> {
    match plan {
        LogicalPlan::SubqueryAlias(_) | LogicalPlan::Projection(_) => checked_key(plan.inputs().pop()?),
        LogicalPlan::Aggregate(counts) if counts.group_expr.is_empty() => {
            let [Expr::Alias(all), Expr::Alias(known)] = counts.aggr_expr.as_slice() else { return None };
            let Expr::AggregateFunction(call) = known.expr.as_ref() else { return None };
            let key = call.params.args.first()?.try_as_col()?;
            (all.name == ALL_ROWS && known.name == KNOWN_ROWS).then_some((key, &counts.input))
        }
        _ => None,
    }
}

/// Follows a column down to its scan. `None` where an operator may make NULLs.
fn has_no_null(column: &Column, plan: &LogicalPlan) -> Option<bool> {
    let index = plan.schema().maybe_index_of_column(column)?;
    match plan {
        LogicalPlan::TableScan(scan) => Some(rows_of(scan)?.without_nulls.contains(&column.name)),
        LogicalPlan::Filter(filter) => has_no_null(column, &filter.input),
        LogicalPlan::SubqueryAlias(alias) => {
            has_no_null(&alias.input.schema().qualified_field(index).into(), &alias.input)
        }
        LogicalPlan::Projection(projection) => {
            has_no_null(projection.expr[index].clone().unalias().try_as_col()?, &projection.input)
        }
        LogicalPlan::Join(join) => match join.join_type {
            JoinType::Inner => has_no_null(column, &join.left).or_else(|| has_no_null(column, &join.right)),
            JoinType::Left | JoinType::LeftSemi | JoinType::LeftAnti => has_no_null(column, &join.left),
            _ => None,
        },
        _ => None,
    }
}
