//! `a.k = b.k AND a.n = b.n + 1` joins neighbours. The sum may overflow, so it is only computed for pairs with equal `k`, which are many.
//! A sum that wraps around cannot fail, and can be one more key. The condition stays, and decides about the few pairs that are left.

use datafusion::common::tree_node::Transformed;
use datafusion::common::{Column, NullEquality};
use datafusion::error::Result;
use datafusion::logical_expr::utils::split_conjunction;
use datafusion::logical_expr::{
    BinaryExpr, Expr, ExprSchemable, Join, JoinType, LogicalPlan, Operator, binary_expr,
};
use firesteel_expressions::LazyKind;
use std::sync::Arc;

pub fn rewrite(plan: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
    plan.transform_up_with_subqueries(|mut node| {
        let mut has_changed = false;
        match &mut node {
            LogicalPlan::Join(join) => {
                let keys = join.filter.as_ref().map_or_else(Vec::new, |condition| new_keys(condition, join));
                has_changed = !keys.is_empty();
                join.on.extend(keys);
            }
            LogicalPlan::Filter(filter) => {
                if let LogicalPlan::Join(join) = filter.input.as_ref()
                    && join.join_type == JoinType::Inner
                    && let keys @ [_, ..] = &new_keys(&filter.predicate, join)[..]
                {
                    let on = [&join.on[..], keys].concat();
                    filter.input = Arc::new(LogicalPlan::Join(Join { on, ..join.clone() }));
                    has_changed = true;
                }
            }
            _ => {}
        }
        Ok(Transformed::new_transformed(node, has_changed))
    })
}

fn new_keys(condition: &Expr, join: &Join) -> Vec<(Expr, Expr)> {
    if join.on.is_empty() || join.null_aware || join.null_equality != NullEquality::NullEqualsNothing {
        return Vec::new();
    }
    let is_of = |column: &Column, own: &LogicalPlan, other: &LogicalPlan| {
        own.schema().has_column(column) && !other.schema().has_column(column)
    };
    let key = |left: &Expr, right: &Expr| {
        let (left, left_column) = wrapping(left)?;
        let (right, right_column) = wrapping(right)?;
        let are_apart =
            is_of(left_column, &join.left, &join.right) && is_of(right_column, &join.right, &join.left);
        let kind =
            left.get_type(join.left.schema()).ok().filter(|kind| are_apart && kind.is_signed_integer())?;
        let has_offset = left.try_as_col().is_none() || right.try_as_col().is_none();
        (has_offset && right.get_type(join.right.schema()).ok()? == kind).then_some((left, right))
    };

    let mut keys = Vec::new();
    let mut open = vec![condition];
    while let Some(condition) = open.pop() {
        for part in split_conjunction(condition) {
            match part {
                Expr::ScalarFunction(call) if LazyKind::of_call(part) == Some(LazyKind::AllTrue) => {
                    open.extend(&call.args);
                }
                Expr::BinaryExpr(BinaryExpr { left, op: Operator::Eq, right }) => {
                    let found = key(left, right).or_else(|| key(right, left));
                    keys.extend(found.filter(|key| !keys.contains(key) && !join.on.contains(key)));
                }
                _ => {}
            }
        }
    }
    keys
}

/// A column, or a checked sum or difference of one and a constant as DataFusion's own, which wraps around.
fn wrapping(expr: &Expr) -> Option<(Expr, &Column)> {
    let Expr::ScalarFunction(call) = expr else { return Some((expr.clone(), expr.try_as_col()?)) };
    let (value, operator, constant) = match (call.name(), &call.args[..]) {
        ("checked_add", [value, constant]) | ("spark_add", [_, _, value, constant, _]) => {
            (value, Operator::Plus, constant)
        }
        ("checked_subtract", [value, constant]) | ("spark_subtract", [_, _, value, constant, _]) => {
            (value, Operator::Minus, constant)
        }
        _ => return None,
    };
    let column = value.try_as_col().filter(|_| constant.as_literal().is_some())?;
    Some((binary_expr(value.clone(), operator, constant.clone()), column))
}
