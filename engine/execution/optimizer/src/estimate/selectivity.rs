//! The share of rows that pass a condition. Values count as evenly spread, and columns as independent.

use super::values::{Values, number};
use datafusion::common::{DFSchema, ScalarValue};
use datafusion::logical_expr::utils::{split_binary, split_conjunction};
use datafusion::logical_expr::{BinaryExpr, Expr, Operator};

/// The shares that are guessed where statistics say nothing.
const EQUAL: f64 = 0.1;
const LIKE: f64 = 0.1;
const BEYOND_BOUND: f64 = 0.3;
const OTHER: f64 = 0.5;

/// The share of rows that pass. `columns` become those of these rows.
pub fn narrow(condition: &Expr, schema: &DFSchema, columns: &mut [Values]) -> f64 {
    let mut scope = Scope { schema, columns };
    let mut parts = split_conjunction(condition);
    // These narrow no column, and often repeat what the others say.
    parts.sort_by_key(|part| matches!(part, Expr::BinaryExpr(BinaryExpr { op: Operator::Or, .. })));
    parts.into_iter().map(|part| scope.share(part).clamp(1e-9, 1.0)).product()
}

/// The share of a join's pairs that pass a condition beyond the keys. What it says of one side alone has been applied there before.
pub fn share_of_pairs(condition: &Expr) -> f64 {
    narrow(condition, &DFSchema::empty(), &mut []).max(0.2)
}

struct Scope<'a> {
    schema: &'a DFSchema,
    columns: &'a mut [Values],
}

impl Scope<'_> {
    fn share(&mut self, condition: &Expr) -> f64 {
        match condition {
            Expr::Alias(alias) => narrow(&alias.expr, self.schema, self.columns),
            Expr::IsTrue(inner) => narrow(inner, self.schema, self.columns),
            Expr::Not(inner) | Expr::IsNotTrue(inner) => (1.0 - self.aside(inner)).max(EQUAL),
            Expr::BinaryExpr(BinaryExpr { op: Operator::Or, .. }) => {
                let shares = split_binary(condition, Operator::Or).into_iter().map(|part| self.aside(part));
                1.0 - shares.map(|share| 1.0 - share).product::<f64>()
            }
            Expr::BinaryExpr(BinaryExpr { left, op, right }) => match (left.as_literal(), right.as_literal())
            {
                (_, Some(value)) => self.compared(left, *op, value),
                (Some(value), _) => op.swap().map_or(OTHER, |op| self.compared(right, op, value)),
                _ if *op == Operator::Eq => EQUAL,
                _ if *op == Operator::NotEq => 1.0 - EQUAL,
                _ => OTHER,
            },
            Expr::InList(list) if list.negated => 1.0 - EQUAL,
            Expr::InList(list) => self.one_of(&list.expr, list.list.len() as f64),
            Expr::Like(like) if like.negated => 1.0 - LIKE,
            Expr::Like(_) => LIKE,
            Expr::IsNull(value) => self.values(value).map_or(EQUAL, |values| values.nulls),
            Expr::IsNotNull(value) => {
                self.values(value).map_or(1.0, |values| 1.0 - std::mem::take(&mut values.nulls))
            }
            Expr::Literal(ScalarValue::Boolean(Some(true)), _) => 1.0,
            _ => OTHER,
        }
    }

    /// The share for a condition that not all rows have to meet.
    fn aside(&self, condition: &Expr) -> f64 {
        narrow(condition, self.schema, &mut self.columns.to_vec())
    }

    fn values(&mut self, expr: &Expr) -> Option<&mut Values> {
        match expr {
            Expr::Column(column) => self.columns.get_mut(self.schema.maybe_index_of_column(column)?),
            Expr::Cast(cast) if cast.field.data_type().is_integer() => {
                self.values(&cast.expr).filter(|values| values.is_whole)
            }
            _ => None,
        }
    }

    fn one_of(&mut self, expr: &Expr, count: f64) -> f64 {
        let guess = 1.0 - (1.0 - EQUAL).powf(count);
        let Some(values) = self.values(expr) else { return guess };
        let share = if values.is_counted { count / values.domain } else { guess.max(count / values.domain) };
        *values = values.with_domain(count);
        share
    }

    fn compared(&mut self, expr: &Expr, operator: Operator, value: &ScalarValue) -> f64 {
        let (is_lower, is_strict) = match operator {
            Operator::Eq | Operator::IsNotDistinctFrom => return self.one_of(expr, 1.0),
            Operator::NotEq | Operator::IsDistinctFrom => return 1.0 - EQUAL,
            Operator::Gt => (true, true),
            Operator::GtEq => (true, false),
            Operator::Lt => (false, true),
            Operator::LtEq => (false, false),
            _ => return OTHER,
        };
        let Some((values, bound)) = self.values(expr).zip(number(value)) else { return BEYOND_BOUND };
        let Some((min, max)) = values.range else { return BEYOND_BOUND };
        let step = if values.is_whole { 1.0 } else { 0.0 };
        let beyond = if is_strict { step } else { 0.0 };
        let (low, high) =
            if is_lower { (min.max(bound + beyond), max) } else { (min, max.min(bound - beyond)) };
        if low > high {
            return 0.0;
        }
        let share = if min == max { 1.0 } else { (high - low + step) / (max - min + step) };
        values.range = Some((low, high));
        values.domain = (values.domain * share).max(1.0);
        values.distinct = values.distinct.min(values.domain);
        share
    }
}
