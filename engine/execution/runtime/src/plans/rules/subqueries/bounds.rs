//! `value < ANY (subquery)` and `ALL`, by the smallest and the largest row.

use super::correlated::fresh;
use datafusion::common::{ScalarValue, not_impl_err};
use datafusion::error::Result;
use datafusion::functions_aggregate::expr_fn::{max, min};
use datafusion::logical_expr::{
    Expr, LogicalPlan, LogicalPlanBuilder, Operator, Subquery, binary_expr, lit, scalar_subquery, when,
};
use firesteel_optimizer::kind_of_rows;
use std::sync::Arc;

/// Whether there is a NULL that may be equal, or greater, or less: among the rows, or the value itself unless there are none.
pub fn is_unknown(value: &Expr, subquery: &Subquery) -> Result<Expr> {
    let kind = scalar_subquery(Arc::new(kind_of_rows(&subquery.subquery)?));
    Ok(kind.gt(when(value.clone().is_null(), lit(0_i64)).otherwise(lit(1_i64))?))
}

/// `value op ANY (subquery)`, or `ALL`, by its smallest and its largest row.
pub fn by_bounds(value: Expr, op: Operator, subquery: &Subquery, all: bool) -> Result<Expr> {
    let Some(column) = subquery.subquery.schema().columns().into_iter().next() else {
        return not_impl_err!("a subquery without a column");
    };
    let bound = |is_largest: bool| -> Result<Expr> {
        let column = Expr::Column(column.clone());
        let bound = if is_largest { max(column) } else { min(column) };
        let rows = LogicalPlanBuilder::from(LogicalPlan::clone(&subquery.subquery));
        let bound = rows.aggregate(Vec::<Expr>::new(), [bound.alias(fresh("bound"))])?.build()?;
        Ok(scalar_subquery(Arc::new(bound)))
    };
    // What decides: for ALL one row that it does not hold for.
    let Some(deciding) = (if all { op.negate() } else { Some(op) }) else {
        return not_impl_err!("{op} with ANY or ALL");
    };
    let decided = match deciding {
        Operator::Gt | Operator::GtEq => binary_expr(value.clone(), deciding, bound(false)?),
        Operator::Lt | Operator::LtEq => binary_expr(value.clone(), deciding, bound(true)?),
        Operator::NotEq => value.clone().not_eq(bound(false)?).or(value.clone().not_eq(bound(true)?)),
        // Only `<> ALL` would come here, which is a NOT IN.
        _ => return not_impl_err!("{op} with ANY or ALL"),
    };
    when(decided, lit(!all))
        .when(is_unknown(&value, subquery)?, lit(ScalarValue::Boolean(None)))
        .otherwise(lit(all))
}
