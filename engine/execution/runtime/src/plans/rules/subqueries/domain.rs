//! Where the values that a subquery refers to can be read a second time.
//!
//! The rows of a `LIMIT` or a sample may be others each time. Their values are among those of the input, and it does no harm to answer
//! the subquery for more values than are asked for. Where no such input has them, as with `random()`, the rows are materialized.

use super::correlated::{fresh, has_subquery};
use super::not_in::is_the_same_each_time;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{DFSchema, JoinType, not_impl_err};
use datafusion::datasource::cte_worktable::CteWorkTable;
use datafusion::datasource::source_as_provider;
use datafusion::error::Result;
use datafusion::logical_expr::{Distinct, Expr, LogicalPlan};
use std::any::Any;

/// The rows of `plan`, computed once before the query.
pub fn materialized(plan: LogicalPlan) -> Result<LogicalPlan> {
    let is_work_table = |node: &LogicalPlan| {
        let LogicalPlan::TableScan(scan) = node else { return Ok(false) };
        Ok(source_as_provider(&scan.source)
            .is_ok_and(|table| (table.as_ref() as &dyn Any).is::<CteWorkTable>()))
    };
    if !plan.all_out_ref_exprs().is_empty() || plan.exists(is_work_table)? {
        return not_impl_err!(
            "a correlated subquery on non-deterministic values inside another one, or inside a recursion\nhint: join with it instead"
        );
    }
    firesteel_optimizer::materialized(plan, fresh("materialized"))
}

/// A deterministic part of `plan`, and expressions over it that take at least the values that `values` take over `plan`.
pub fn repeatable_source(plan: &LogicalPlan, values: Vec<Expr>) -> Result<Option<(&LogicalPlan, Vec<Expr>)>> {
    if values.iter().any(Expr::is_volatile) {
        return Ok(None);
    }
    if is_the_same_each_time(plan)? {
        return Ok(Some((plan, values)));
    }
    if values.iter().any(has_subquery) {
        return Ok(None);
    }
    let is_of = |input: &LogicalPlan| {
        values.iter().flat_map(Expr::column_refs).all(|column| input.schema().has_column(column))
    };
    let (input, definitions) = match plan {
        LogicalPlan::Projection(projection) => (&*projection.input, projection.expr.clone()),
        LogicalPlan::Aggregate(aggregate) => match aggregate.group_expr.as_slice() {
            [Expr::GroupingSet(_)] => {
                return Ok(None);
            }
            keys => (&*aggregate.input, keys.to_vec()),
        },
        LogicalPlan::SubqueryAlias(alias) => {
            (&*alias.input, alias.input.schema().columns().into_iter().map(Expr::Column).collect())
        }
        LogicalPlan::Join(join) => {
            use JoinType::{Inner, Left, LeftAnti, LeftSemi, Right};
            return match join.join_type {
                Inner | Left | LeftSemi | LeftAnti if is_of(&join.left) => {
                    repeatable_source(&join.left, values)
                }
                Inner | Right if is_of(&join.right) => repeatable_source(&join.right, values),
                _ => Ok(None),
            };
        }
        LogicalPlan::Filter(_)
        | LogicalPlan::Limit(_)
        | LogicalPlan::Sort(_)
        | LogicalPlan::Window(_)
        | LogicalPlan::Distinct(Distinct::All(_))
        | LogicalPlan::Extension(_) => {
            let hands_on = !matches!(plan, LogicalPlan::Extension(_))
                || firesteel_operators::added_columns(plan).is_some();
            return match plan.inputs()[..] {
                [input] if hands_on && is_of(input) => repeatable_source(input, values),
                _ => Ok(None),
            };
        }
        _ => return Ok(None),
    };
    let below = values.into_iter().map(|value| inlined(value, plan.schema(), &definitions));
    match below.collect::<Result<Option<Vec<Expr>>>>()? {
        Some(values) => repeatable_source(input, values),
        None => Ok(None),
    }
}

/// `value` with the definition of each column of `schema` in its place; `None` if it reads one that has none.
pub fn inlined(value: Expr, schema: &DFSchema, definitions: &[Expr]) -> Result<Option<Expr>> {
    let mut is_complete = true;
    let value = value.transform_up(|part| {
        let Expr::Column(column) = &part else { return Ok(Transformed::no(part)) };
        let definition = schema.maybe_index_of_column(column).and_then(|at| definitions.get(at));
        is_complete &= definition.is_some();
        Ok(Transformed::yes(definition.cloned().map_or(part, Expr::unalias)))
    })?;
    Ok(is_complete.then_some(value.data))
}
