//! `DATE '2024-03-10' + INTERVAL '1 hour'`, which is a time: DataFusion leaves the hour out.

use datafusion::arrow::datatypes::{DataType, TimeUnit};
use datafusion::common::{DFSchema, ScalarValue};
use datafusion::error::Result;
use datafusion::logical_expr::planner::{ExprPlanner, PlannerResult, RawBinaryExpr};
use datafusion::logical_expr::{Expr, ExprSchemable, cast};
use datafusion::sql::sqlparser::ast::BinaryOperator;

/// Plans dates that hours are added to as times.
#[derive(Debug)]
pub struct DatesWithHours;

impl ExprPlanner for DatesWithHours {
    fn plan_binary_op(
        &self,
        mut expr: RawBinaryExpr,
        schema: &DFSchema,
    ) -> Result<PlannerResult<RawBinaryExpr>> {
        if matches!(expr.op, BinaryOperator::Plus | BinaryOperator::Minus) {
            if has_hours(&expr.right, schema) && is_date(&expr.left, schema) {
                expr.left = cast(expr.left, DataType::Timestamp(TimeUnit::Nanosecond, None));
            } else if has_hours(&expr.left, schema) && is_date(&expr.right, schema) {
                expr.right = cast(expr.right, DataType::Timestamp(TimeUnit::Nanosecond, None));
            }
        }
        Ok(PlannerResult::Original(expr))
    }
}

fn is_date(expr: &Expr, schema: &DFSchema) -> bool {
    matches!(expr.get_type(schema), Ok(DataType::Date32 | DataType::Date64))
}

/// Whether it may be an interval with more than days.
fn has_hours(expr: &Expr, schema: &DFSchema) -> bool {
    match expr {
        Expr::Literal(ScalarValue::IntervalMonthDayNano(Some(interval)), _) => interval.nanoseconds != 0,
        Expr::Literal(ScalarValue::IntervalDayTime(Some(interval)), _) => interval.milliseconds != 0,
        Expr::Literal(..) => false,
        expr => matches!(expr.get_type(schema), Ok(DataType::Interval(_))),
    }
}
