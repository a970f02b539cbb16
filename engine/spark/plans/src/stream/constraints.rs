//! What Spark's optimizer infers from a condition. That decides which rows move a watermark.

use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::logical_expr::{BinaryExpr, Expr, Operator, not};

/// The functions through which Spark infers `IS NOT NULL`, by their names in a plan.
const NULL_INTOLERANT: &str = "abs add cast character_length contains datediff divide ends_with length like lower \
                               multiply negative remainder rlike starts_with substring subtract upper";

/// Its conjuncts, also those of `NOT (a OR b)`, and `IS NOT NULL` of each column that they compare.
pub(super) fn constraints(condition: &Expr) -> Vec<Expr> {
    let both = |left: &Expr, right: &Expr| [constraints(left), constraints(right)].concat();
    match condition {
        Expr::BinaryExpr(BinaryExpr { left, op: Operator::And, right }) => both(left, right),
        Expr::Not(inner) if let Expr::BinaryExpr(BinaryExpr { left, op: Operator::Or, right }) = &**inner => {
            both(&not(Expr::clone(left)), &not(Expr::clone(right)))
        }
        _ => [vec![condition.clone()], not_null(condition)].concat(),
    }
}

/// What holds of its columns if it has a value.
pub(super) fn not_null(expr: &Expr) -> Vec<Expr> {
    match expr {
        Expr::Column(_) => vec![expr.clone().is_not_null()],
        Expr::Not(inner) => not_null(inner),
        Expr::Cast(cast) => not_null(&cast.expr),
        Expr::BinaryExpr(BinaryExpr { left, op, right }) if op.returns_null_on_null() => {
            [not_null(left), not_null(right)].concat()
        }
        Expr::ScalarFunction(call)
            if NULL_INTOLERANT.split(' ').any(|name| name == call.name().trim_start_matches("spark_")) =>
        {
            call.args.iter().flat_map(not_null).collect()
        }
        _ => Vec::new(),
    }
}

/// A condition on the other side of a join, with the keys of `side` in place of that one's.
pub(super) fn across_keys(condition: &Expr, keys: &[[Expr; 2]], side: usize) -> Option<Expr> {
    let replace = |part: Expr| {
        Ok(match keys.iter().find(|pair| pair[1 - side] == part) {
            Some(pair) => Transformed::yes(pair[side].clone()),
            None => Transformed::no(part),
        })
    };
    condition.clone().transform_up(replace).ok().map(|replaced| replaced.data)
}
