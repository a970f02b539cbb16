//! Filters as a driver gets them, with their values as parameters. As in Spark, the database's collation compares strings. Pure.

use super::rows::Accessor;
use super::vendors::Vendor;
use crate::time;
use datafusion::common::ScalarValue;
use datafusion::logical_expr::{BinaryExpr, Expr, Operator};
use firesteel_sources::columnar::Zone;

/// SQL Server takes 2,100 in a statement, and Oracle 1,000 in a list.
const PARAMETERS_MAX: usize = 200;
/// 1582-10-15. Drivers do not agree on which day a `java.sql.Date` before it means.
const FIRST_GREGORIAN_DAY: i32 = -141_427;

pub struct Pushed {
    pub sql: String,
    pub parameters: Vec<(ScalarValue, Accessor)>,
}

/// A column whose values the database can compare.
#[derive(Clone)]
pub struct FilterColumn {
    pub sql: String,
    pub accessor: Accessor,
    /// The database's own name of its type, in lower case.
    pub type_name: String,
}

/// `zone` is that of the driver's JVM.
pub fn pushed(
    filter: &Expr,
    vendor: Vendor,
    zone: Zone,
    column: &dyn Fn(&str) -> Option<FilterColumn>,
) -> Option<Pushed> {
    let mut translator = Translator { vendor, zone, column, parameters: Vec::new(), nodes: 0 };
    let sql = translator.condition(filter)?;
    Some(Pushed { sql, parameters: translator.parameters })
}

/// The latest value of SQL Server's `DATETIME` that is not after this time, as its driver reads it. The
/// type counts in 300ths of a second, so its milliseconds end in 0, 3 or 7.
fn datetime_at_or_before(local: i64) -> i64 {
    let within = local.rem_euclid(10_000);
    local - within + [7_000, 3_000].into_iter().find(|step| *step <= within).unwrap_or(0)
}

struct Translator<'a> {
    vendor: Vendor,
    zone: Zone,
    column: &'a dyn Fn(&str) -> Option<FilterColumn>,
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
            Expr::IsNull(value) => Some(format!("({} IS NULL)", self.column(value)?.sql)),
            Expr::IsNotNull(value) => Some(format!("({} IS NOT NULL)", self.column(value)?.sql)),
            Expr::InList(list) if !list.list.is_empty() => {
                let column = self.column(&list.expr)?;
                let marks = list
                    .list
                    .iter()
                    .map(|value| self.parameter(value, &column))
                    .collect::<Option<Vec<_>>>()?;
                let not = if list.negated { "NOT " } else { "" };
                Some(format!("({} {not}IN ({}))", column.sql, marks.join(", ")))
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
        let column = self.column(value)?;
        let name = &column.sql;

        // The server would round a time that lies between two values of the type.
        if let Some(local) = self.wall_clock(constant).filter(|_| self.is_datetime(&column))
            && datetime_at_or_before(local) != local
        {
            let operator = match op {
                Operator::Gt | Operator::GtEq => ">",
                Operator::Lt | Operator::LtEq => "<=",
                _ => return None,
            };
            return Some(format!("({name} {operator} {})", sql_server_time(datetime_at_or_before(local))?));
        }
        Some(format!("({name} {operator} {})", self.parameter(constant, &column)?))
    }

    fn column(&self, value: &Expr) -> Option<FilterColumn> {
        (self.column)(&value.try_as_col()?.name)
    }

    fn is_datetime(&self, column: &FilterColumn) -> bool {
        self.vendor == Vendor::SqlServer && column.type_name == "datetime"
    }

    /// A timestamp as the driver would send it. It shifts those without a zone from UTC, too.
    fn wall_clock(&self, constant: &Expr) -> Option<i64> {
        match constant.as_literal()? {
            ScalarValue::TimestampMicrosecond(Some(time), _) => Some(time::to_local(*time, &self.zone)),
            _ => None,
        }
    }

    fn parameter(&mut self, constant: &Expr, column: &FilterColumn) -> Option<String> {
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
        // A parameter would be a DATETIME2, beside which the server takes .003 for .0033333. A literal gets
        // its column's type, which for SMALLDATETIME would round it to a minute.
        if self.vendor == Vendor::SqlServer
            && column.type_name != "smalldatetime"
            && let Some(local) = self.wall_clock(constant)
        {
            let is_exact = !self.is_datetime(column) || datetime_at_or_before(local) == local;
            return sql_server_time(local).filter(|_| is_exact);
        }
        self.parameters.push((value.clone(), column.accessor));
        Some("?".to_owned())
    }
}

/// The form with a `T` means the same in every language of the server. `None` before `DATETIME` begins.
fn sql_server_time(local: i64) -> Option<String> {
    let text = time::timestamp_text(local).filter(|text| text.as_str() >= "1753")?;
    Some(format!("'{}'", text.replacen(' ', "T", 1)))
}
