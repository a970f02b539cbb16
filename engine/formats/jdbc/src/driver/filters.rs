//! Filters as a driver gets them, with their values as parameters. As in Spark, the database's collation compares strings. Pure.

use super::rows::Accessor;
use super::vendors::Vendor;
use crate::time;
use datafusion::common::ScalarValue;
use datafusion::logical_expr::{BinaryExpr, Expr, Operator};

/// SQL Server takes 2,100 in a statement, and Oracle 1,000 in a list.
const PARAMETERS_MAX: usize = 200;
/// 1582-10-15. Drivers do not agree on which day a `java.sql.Date` before it means.
const FIRST_GREGORIAN_DAY: i32 = -141_427;

pub struct Pushed {
    pub sql: String,
    pub parameters: Vec<(ScalarValue, Accessor)>,
}

/// `column` gives the SQL and the accessor of a column whose values the database can compare.
pub fn pushed(
    filter: &Expr,
    vendor: Vendor,
    column: &dyn Fn(&str) -> Option<(String, Accessor)>,
) -> Option<Pushed> {
    let mut translator = Translator { vendor, column, parameters: Vec::new(), nodes: 0 };
    let sql = translator.condition(filter)?;
    Some(Pushed { sql, parameters: translator.parameters })
}

struct Translator<'a> {
    vendor: Vendor,
    column: &'a dyn Fn(&str) -> Option<(String, Accessor)>,
    parameters: Vec<(ScalarValue, Accessor)>,
    nodes: usize,
}

impl Translator<'_> {
    fn condition(&mut self, condition: &Expr) -> Option<String> {
        self.nodes += 1;
        match condition {
            _ if self.nodes > PARAMETERS_MAX => None,
            Expr::BinaryExpr(BinaryExpr { left, op: op @ (Operator::And | Operator::Or), right }) => {
                Some(format!("({} {op} {})", self.condition(left)?, self.condition(right)?))
            }
            Expr::BinaryExpr(BinaryExpr { left, op, right }) if left.as_literal().is_some() => {
                self.comparison(right, op.swap()?, left)
            }
            Expr::BinaryExpr(BinaryExpr { left, op, right }) => self.comparison(left, *op, right),
            Expr::Not(inner) => Some(format!("(NOT {})", self.condition(inner)?)),
            Expr::IsNull(value) => Some(format!("({} IS NULL)", self.column(value)?.0)),
            Expr::IsNotNull(value) => Some(format!("({} IS NOT NULL)", self.column(value)?.0)),
            Expr::InList(list) if !list.list.is_empty() => {
                let (name, accessor) = self.column(&list.expr)?;
                let marks = list
                    .list
                    .iter()
                    .map(|value| self.parameter(value, accessor))
                    .collect::<Option<Vec<_>>>()?;
                Some(format!("({name} {}IN ({}))", if list.negated { "NOT " } else { "" }, marks.join(", ")))
            }
            _ => None,
        }
    }

    fn comparison(&mut self, value: &Expr, op: Operator, constant: &Expr) -> Option<String> {
        let operator = match op {
            Operator::NotEq => "<>".to_owned(),
            Operator::Eq | Operator::Lt | Operator::LtEq | Operator::Gt | Operator::GtEq => op.to_string(),
            _ => return None,
        };
        let (name, accessor) = self.column(value)?;
        Some(format!("({name} {operator} {})", self.parameter(constant, accessor)?))
    }

    fn column(&self, value: &Expr) -> Option<(String, Accessor)> {
        (self.column)(&value.try_as_col()?.name)
    }

    fn parameter(&mut self, constant: &Expr, accessor: Accessor) -> Option<String> {
        self.nodes += 1;
        let value = constant.as_literal().filter(|value| !value.is_null() && self.nodes <= PARAMETERS_MAX)?;
        // Derby gives a parameter its column's type, and refuses a number beyond that.
        if value.data_type().is_integer() {
            return Some(value.to_string());
        }
        if let ScalarValue::Date32(Some(day @ ..FIRST_GREGORIAN_DAY)) = value {
            let text = time::date_text((*day).into())?;
            return Some(if self.vendor == Vendor::Oracle {
                format!("{{d '{text}'}}")
            } else {
                format!("'{text}'")
            });
        }
        self.parameters.push((value.clone(), accessor));
        Some("?".to_owned())
    }
}
