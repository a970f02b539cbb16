//! Filter pushdown. A condition goes to the database only where that cannot change a row, or where Spark sends it. Pure.

use crate::Dialect;
use crate::column::{Column, Comparison, is_text};
use crate::time::{self, DAY, FIRST_DAY, LAST_DAY};
use arrow::datatypes::{DataType as Arrow, Decimal128Type, DecimalType};
use datafusion::common::ScalarValue;
use datafusion::logical_expr::{BinaryExpr, Expr, Operator};
use firesteel_common::hex;
use firesteel_sources::columnar::Zone;
use firesteel_types::DataType;

/// SQLite's parser stops at a depth of 1,000.
const DEPTH_MAX: usize = 100;

pub struct Pushed {
    pub sql: String,
    /// Otherwise it lets more rows through, and the engine filters again.
    pub is_exact: bool,
}

fn exact(sql: String) -> Option<Pushed> {
    Some(Pushed { sql, is_exact: true })
}

pub struct Translator<'a> {
    pub dialect: Dialect,
    pub columns: &'a [Column],
    pub zone: Zone,
    /// Otherwise strings are compared by their bytes.
    pub follows_collation: bool,
}

impl<'a> Translator<'a> {
    pub fn filter(&self, filter: &Expr) -> Option<Pushed> {
        self.condition(filter, 0)
    }

    fn condition(&self, condition: &Expr, depth: usize) -> Option<Pushed> {
        let inner = |condition: &Expr| self.condition(condition, depth + 1);
        match condition {
            _ if depth > DEPTH_MAX => None,
            Expr::BinaryExpr(BinaryExpr { left, op: op @ (Operator::And | Operator::Or), right }) => {
                let (left, right) = (inner(left)?, inner(right)?);
                Some(Pushed {
                    sql: format!("({} {op} {})", left.sql, right.sql),
                    is_exact: left.is_exact && right.is_exact,
                })
            }
            Expr::BinaryExpr(BinaryExpr { left, op, right }) => match (left.as_ref(), right.as_ref()) {
                (column, Expr::Literal(value, _)) => self.compare(column, *op, value),
                (Expr::Literal(value, _), column) => self.compare(column, op.swap()?, value),
                _ => None,
            },
            Expr::Not(condition) => {
                exact(format!("(NOT {})", inner(condition).filter(|inner| inner.is_exact)?.sql))
            }
            Expr::IsNull(value) | Expr::IsNotNull(value) => {
                let column =
                    self.column(value).filter(|column| column.comparison != Comparison::Different)?;
                let not = if matches!(condition, Expr::IsNull(_)) { "" } else { "NOT " };
                // Of the value that is read: a composite whose fields are NULL is NULL to the database, and its text is not.
                exact(format!("({} IS {not}NULL)", column.select))
            }
            Expr::InList(list) if !list.list.is_empty() => {
                let values = list.list.iter().map(Expr::as_literal).collect::<Option<Vec<_>>>()?;
                let sql = self.exactly(&list.expr, "IN", &values)?;
                exact(if list.negated { format!("(NOT {sql})") } else { sql })
            }
            Expr::Like(like) if !like.case_insensitive => {
                let pattern = like.pattern.as_literal()?.try_as_str()??;
                let text = pattern.trim_matches('%');
                // Spark sends a prefix, a suffix or a part, and evaluates other patterns itself.
                let is_simple = !text.is_empty() && !text.contains(['%', '_', '\\']);
                let sql = self.like(&like.expr, &pattern.replace('!', "!!")).filter(|_| is_simple)?;
                exact(if like.negated { format!("(NOT {sql})") } else { sql })
            }
            Expr::ScalarFunction(call) => {
                let [.., value, part] = call.args.as_slice() else { return None };
                let part = part
                    .as_literal()?
                    .try_as_str()??
                    .replace('!', "!!")
                    .replace('%', "!%")
                    .replace('_', "!_");
                let pattern = match call.name().trim_start_matches("spark_") {
                    "startswith" => format!("{part}%"),
                    "endswith" => format!("%{part}"),
                    "contains" => format!("%{part}%"),
                    _ => return None,
                };
                exact(self.like(value, &pattern)?)
            }
            Expr::Column(_) => self.compare(condition, Operator::Eq, &ScalarValue::Boolean(Some(true))),
            _ => None,
        }
    }

    fn like(&self, value: &Expr, pattern: &str) -> Option<String> {
        let column = self.column(value).filter(|column| is_text(&column.data_type))?;
        let has_like = matches!(column.comparison, Comparison::Same | Comparison::Collated);
        (self.follows_collation && has_like && !pattern.contains('\0')).then(|| {
            format!("({} LIKE {} ESCAPE '!')", self.dialect.quote(&column.name), self.dialect.text(pattern))
        })
    }

    /// The column whose values an expression has, perhaps in a wider type.
    pub fn column(&self, value: &Expr) -> Option<&'a Column> {
        match value {
            Expr::Column(named) => self.columns.iter().find(|column| column.name == named.name),
            Expr::Alias(alias) => self.column(&alias.expr),
            Expr::Cast(cast) => {
                self.column(&cast.expr).filter(|column| widens(&column.data_type, cast.field.data_type()))
            }
            // What the resolver puts around floats that it compares, and around longs that it sums.
            Expr::ScalarFunction(call)
                if call.name() == "equality_key" || call.name().ends_with("long_as_decimal") =>
            {
                self.column(call.args.last()?)
            }
            _ => None,
        }
    }

    fn compare(&self, value: &Expr, op: Operator, constant: &ScalarValue) -> Option<Pushed> {
        use Operator::*;
        let column = self.column(value)?;
        let name = self.dialect.quote(&column.name);
        match (op, constant) {
            (Eq | Lt | LtEq | Gt | GtEq, ScalarValue::TimestampMicrosecond(Some(instant), Some(_)))
                if column.comparison == Comparison::LocalTime && matches!(self.zone, Zone::Region(_)) =>
            {
                // Where clocks change, wall clock times are not in the order of their instants. No zone is a day from UTC.
                let bound = |days: i64| self.timestamp(instant.checked_add(days * DAY)?, "");
                let sql = match op {
                    Eq => format!("({name} BETWEEN {} AND {})", bound(-1)?, bound(1)?),
                    Lt | LtEq => format!("({name} <= {})", bound(1)?),
                    _ => format!("({name} >= {})", bound(-1)?),
                };
                Some(Pushed { sql, is_exact: false })
            }
            (Eq | NotEq | Lt | LtEq | Gt | GtEq, _) => {
                exact(self.exactly(value, &op.to_string(), &[constant])?)
            }
            (IsNotDistinctFrom, _) => {
                exact(format!("({name} IS NOT NULL AND {})", self.exactly(value, "=", &[constant])?))
            }
            _ => None,
        }
    }

    /// `value OPERATOR (constants)`
    fn exactly(&self, value: &Expr, operator: &str, constants: &[&ScalarValue]) -> Option<String> {
        let column = self.column(value)?;
        let name = self.dialect.quote(&column.name);
        let test = |left: &str, right: Vec<String>| format!("({left} {operator} ({}))", right.join(", "));
        if !is_text(&column.data_type) {
            return Some(test(
                &name,
                constants.iter().map(|constant| self.literal(column, constant)).collect::<Option<_>>()?,
            ));
        }
        let texts: Vec<&str> =
            constants.iter().map(|constant| constant.try_as_str()?).collect::<Option<_>>()?;
        let is_sent = column.comparison == Comparison::Same
            || self.follows_collation
                && matches!(column.comparison, Comparison::Collated | Comparison::Parsed);
        if !is_sent || texts.iter().any(|text| text.contains('\0')) {
            return None;
        }
        let quoted: Vec<String> = texts.iter().map(|text| self.dialect.text(text)).collect();
        if self.follows_collation {
            return Some(test(&name, quoted));
        }

        let bytes = match self.dialect {
            Dialect::MySql => texts.iter().map(|text| format!("X'{}'", hex(text.as_bytes()))).collect(),
            Dialect::Postgres | Dialect::Sqlite => quoted.clone(),
        };
        let bytewise = test(&self.dialect.bytewise(&name), bytes);
        // The column's own equality finds these rows and perhaps more, and can use its index. MySQL fails on letters that the
        // column's character set lacks.
        let is_safe = self.dialect != Dialect::MySql
            || texts.iter().all(|text| text.is_ascii() && !text.contains('\\'));
        Some(if is_safe && matches!(operator, "=" | "IN") {
            format!("({} AND {bytewise})", test(&name, quoted))
        } else {
            bytewise
        })
    }

    fn literal(&self, column: &Column, constant: &ScalarValue) -> Option<String> {
        use ScalarValue as V;
        match (column.comparison, constant, self.zone) {
            (
                Comparison::LocalTime,
                V::TimestampMicrosecond(Some(instant), Some(_)),
                zone @ Zone::Fixed(_),
            ) => {
                return self.timestamp(time::to_local(*instant, &zone), "");
            }
            (Comparison::Same, ..) => {}
            _ => return None,
        }
        match constant {
            _ if constant.is_null() => None,
            V::Boolean(_) | V::Int8(_) | V::Int16(_) | V::Int32(_) | V::Int64(_) => {
                Some(constant.to_string())
            }
            V::Decimal128(Some(number), precision, scale @ 0..) if self.dialect != Dialect::Sqlite => {
                Some(Decimal128Type::format_decimal(*number, *precision, *scale))
            }
            V::Float32(Some(number)) => self.float(f64::from(*number)),
            V::Float64(Some(number)) => self.float(*number),
            V::Date32(Some(days)) if is_inside(i64::from(*days)) => {
                Some(format!("DATE '{}'", time::date_text((*days).into())?))
            }
            V::TimestampMicrosecond(Some(time), None) => self.timestamp(*time, ""),
            V::TimestampMicrosecond(Some(time), Some(_)) if self.dialect == Dialect::Postgres => {
                self.timestamp(*time, "+00")
            }
            _ => None,
        }
    }

    /// The dialects disagree on -0.0 and NaN, and SQLite may read the last digit otherwise.
    fn float(&self, number: f64) -> Option<String> {
        match self.dialect {
            _ if !number.is_normal() => None,
            Dialect::Postgres => Some(format!("FLOAT8 '{number:e}'")),
            Dialect::MySql => Some(format!("{number:e}")),
            Dialect::Sqlite => {
                (number.abs() < 1e9 && (number * 16.0).fract() == 0.0).then(|| format!("{number:?}"))
            }
        }
    }

    fn timestamp(&self, time: i64, offset: &str) -> Option<String> {
        let text = time::timestamp_text(time).filter(|_| is_inside(time.div_euclid(DAY)))?;
        Some(format!("TIMESTAMP{} '{text}{offset}'", if offset.is_empty() { "" } else { "TZ" }))
    }
}

/// Infinite dates are read as the calendar's ends, so they compare otherwise with those.
fn is_inside(day: i64) -> bool {
    (FIRST_DAY + 2..LAST_DAY - 2).contains(&day)
}

/// Whether a cast keeps every value.
fn widens(from: &DataType, to: &Arrow) -> bool {
    let (digits, scale, bytes) = match from {
        DataType::Byte => (3, 0, 1),
        DataType::Short => (5, 0, 2),
        DataType::Integer => (10, 0, 4),
        DataType::Long => (19, 0, 8),
        DataType::Decimal { precision, scale } => {
            (i32::from(*precision) - i32::from(*scale), *scale, usize::MAX)
        }
        DataType::Float => return *to == Arrow::Float64,
        from => return is_text(from) && matches!(to, Arrow::Utf8 | Arrow::Utf8View | Arrow::LargeUtf8),
    };
    match to {
        Arrow::Decimal128(precision, wider) => {
            *wider >= scale && i32::from(*precision) - i32::from(*wider) >= digits
        }
        to => to.is_signed_integer() && to.primitive_width() >= Some(bytes),
    }
}
