//! What rules have to know of an expression before they move it.

use crate::estimate::{Values, number};
use datafusion::arrow::datatypes::DataType;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{Column, DFSchema};
use datafusion::error::Result;
use datafusion::logical_expr::{BinaryExpr, Cast, Expr, ExprSchemable, Operator};
use firesteel_expressions::operation_may_fail;

/// Whether its value follows from its columns alone, however often and wherever it is evaluated.
pub fn is_movable(expr: &Expr) -> bool {
    let looks_elsewhere = |part: &Expr| {
        Ok(part.is_volatile_node()
            || matches!(
                part,
                Expr::ScalarSubquery(_)
                    | Expr::InSubquery(_)
                    | Expr::Exists(_)
                    | Expr::SetComparison(_)
                    | Expr::OuterReferenceColumn(..)
            ))
    };
    !expr.exists(looks_elsewhere).unwrap_or(true)
}

/// Whether equal values of the type are the same value, to joins, groupings and `=` alike. Zero has two signs.
pub fn has_plain_equality(data_type: &DataType) -> bool {
    match data_type {
        DataType::Dictionary(_, values) => has_plain_equality(values),
        other => !other.is_floating() && !other.is_nested() && !other.is_null(),
    }
}

/// The expression over other columns.
pub fn substituted(expr: &Expr, mut other: impl FnMut(&Column) -> Result<Expr>) -> Result<Expr> {
    let expr = expr.clone().transform_up(|part| match &part {
        Expr::Column(column) => other(column).map(Transformed::yes),
        _ => Ok(Transformed::no(part)),
    })?;
    Ok(expr.data)
}

/// Each projection may double an expression that is followed through it.
pub fn is_short(expr: &Expr) -> bool {
    const NODES_MAX: usize = 200;

    let mut nodes = 0..;
    !expr.exists(|_| Ok(nodes.next() == Some(NODES_MAX))).unwrap_or(true)
}

/// The columns that expressions are evaluated over; `values` is empty if nothing is known of them.
pub struct Input<'a> {
    pub schema: &'a DFSchema,
    pub values: &'a [Values],
}

impl Input<'_> {
    /// Whether a row might make it fail. What is not known to be safe counts as that.
    pub fn may_fail(&self, expr: &Expr) -> bool {
        expr.exists(|part| Ok(!self.is_safe(part))).unwrap_or(true)
    }

    /// Whether a sum of so many values fits into its type.
    pub fn sum_fits(&self, expr: &Expr, rows: f64, sum: &DataType) -> bool {
        self.magnitude(expr).zip(capacity(sum)).is_some_and(|(value, most)| value * rows < most)
    }

    /// Of the operation alone, without its operands.
    fn is_safe(&self, expr: &Expr) -> bool {
        let fits = || {
            let most = expr.get_type(self.schema).ok().as_ref().and_then(capacity);
            self.computed_magnitude(expr).zip(most).is_some_and(|(value, most)| value < most)
        };
        match expr {
            Expr::BinaryExpr(BinaryExpr { op, .. }) if op.is_numerical_operators() => {
                expr.get_type(self.schema).is_ok_and(|result| result.is_floating()) || fits()
            }
            Expr::BinaryExpr(BinaryExpr { op, .. }) => {
                op.is_logic_operator() || op.negate().is_some() && op.swap().is_some()
            }
            Expr::Cast(Cast { expr, field }) => {
                let to = field.data_type();
                let is_widened = |from: DataType| {
                    from == *to
                        || (from.is_string() && to.is_string())
                        || (from.is_numeric() && to.is_floating())
                };
                expr.get_type(self.schema).is_ok_and(is_widened) || fits()
            }
            Expr::ScalarFunction(_) => !operation_may_fail(expr, self.schema) || fits(),
            Expr::Like(like) => like.pattern.as_literal().is_some(),
            Expr::Column(_)
            | Expr::Literal(..)
            | Expr::Alias(_)
            | Expr::Not(_)
            | Expr::IsNull(_)
            | Expr::IsNotNull(_)
            | Expr::IsTrue(_)
            | Expr::IsNotTrue(_)
            | Expr::IsFalse(_)
            | Expr::IsNotFalse(_)
            | Expr::Between(_)
            | Expr::InList(_)
            | Expr::Case(_)
            | Expr::TryCast(_) => true,
            _ => false,
        }
    }

    /// A bound for the absolute value of an exact number.
    fn magnitude(&self, expr: &Expr) -> Option<f64> {
        let of_type = capacity(&expr.get_type(self.schema).ok()?)?;
        Some(self.computed_magnitude(expr).map_or(of_type, |value| value.min(of_type)))
    }

    /// The same by its operands, whether or not its type has room.
    fn computed_magnitude(&self, expr: &Expr) -> Option<f64> {
        let of = |left: &Expr, operator, right: &Expr| match operator {
            Operator::Plus | Operator::Minus => Some(self.magnitude(left)? + self.magnitude(right)?),
            Operator::Multiply => Some(self.magnitude(left)? * self.magnitude(right)?),
            // The dividend is scaled up first.
            Operator::Divide if right.as_literal().and_then(number)? >= 1.0 => {
                self.magnitude(left).filter(|value| *value < 1e15)
            }
            _ => None,
        };
        match expr {
            Expr::Column(column) => {
                let values = self.values.get(self.schema.maybe_index_of_column(column)?)?;
                let (min, max) = values.range.filter(|_| values.is_range_proven)?;
                Some(min.abs().max(max.abs()))
            }
            Expr::Literal(value, _) if value.is_null() => Some(0.0),
            Expr::Literal(value, _) => number(value).map(f64::abs),
            Expr::Alias(alias) => self.magnitude(&alias.expr),
            Expr::Cast(cast) => self.magnitude(&cast.expr),
            Expr::BinaryExpr(BinaryExpr { left, op, right }) => of(left, *op, right),
            Expr::Case(case) => {
                let mut results = case.when_then_expr.iter().map(|(_, then)| then).chain(&case.else_expr);
                results.try_fold(0.0, |most, result| Some(f64::max(most, self.magnitude(result)?)))
            }
            Expr::ScalarFunction(call) => match (call.name(), call.args.as_slice()) {
                ("checked_add" | "checked_subtract", [left, right]) => of(left, Operator::Plus, right),
                ("checked_multiply", [left, right]) => of(left, Operator::Multiply, right),
                // Spark's functions have their type and the settings in front, and a mode behind.
                ("spark_add" | "spark_subtract", [_, _, left, right, _]) => of(left, Operator::Plus, right),
                ("spark_multiply", [_, _, left, right, _]) => of(left, Operator::Multiply, right),
                ("spark_divide", [_, _, left, right, _]) => of(left, Operator::Divide, right),
                ("spark_long_as_decimal", [_, _, value]) => self.magnitude(value),
                _ => None,
            },
            _ => None,
        }
    }
}

/// The absolute value up to which a signed type has room, give or take the last digit; `None` for all but exact numbers.
fn capacity(data_type: &DataType) -> Option<f64> {
    match data_type {
        DataType::Decimal128(precision, scale) => Some(10f64.powi(i32::from(*precision) - i32::from(*scale))),
        whole if whole.is_signed_integer() => Some(2f64.powi(8 * whole.primitive_width()? as i32 - 1)),
        _ => None,
    }
}
