//! Aggregates, and arithmetic with decimals.

use super::from::{Column, Generator};
use super::kinds::Class;
use crate::sql::{Sql, sql, sql_in};
use crate::types::Type;

/// A sum of all rows of any join cannot overflow where its terms have at most so many digits.
const SUMMED_DIGITS_MAX: u32 = 32;

/// How many digits a column's values may have, and how many of them stand after the point.
pub(super) fn decimal(column: &Column) -> Option<(u32, u32)> {
    match column.kind.class {
        Class::Decimal { digits, scale } => Some((digits, scale)),
        _ => None,
    }
}

/// Whose sums stay within BIGINT.
fn is_small(column: &Column) -> bool {
    matches!(column.kind.class, Class::Signed { bits: ..=32 } | Class::Unsigned { bits: ..=32 })
}

/// DuckDB would compute in 64 bits, and fail where they do not suffice.
pub(super) fn widened(column: &Column) -> Sql {
    let scale = decimal(column).map_or(0, |(_, scale)| scale);
    sql_in("{}", &format!("CAST({{}} AS DECIMAL(38,{scale}))"), &[column.sql()])
}

impl<'t> Generator<'t> {
    /// A product of up to three decimals, sums and differences, as prices are, that has at most so many digits.
    pub(super) fn product(&mut self, columns: &[Column<'t>], mut digits_left: u32) -> Option<Sql> {
        let mut factors = Vec::new();
        while factors.len() < 3 && (factors.is_empty() || self.choices.chance(60)) {
            let fits = |column: &Column| decimal(column).is_some_and(|(digits, _)| digits <= digits_left);
            let Some(column) = self.column(columns, fits) else { break };
            let digits = decimal(&column)?.0;
            let form = if digits < digits_left { self.choices.below(5) } else { 0 };
            // In Spark a product has one digit more than its factors.
            digits_left = (digits_left - digits - u32::from(form > 1)).saturating_sub(1);
            factors.push(match form {
                2 => sql("(1 - {})", &[widened(&column)]),
                3 => sql("(1 + {})", &[widened(&column)]),
                4 => {
                    let other = self.column(columns, |other| other.kind == column.kind)?;
                    sql("({} + {})", &[widened(&column), other.sql()])
                }
                _ => widened(&column),
            });
        }
        (!factors.is_empty()).then(|| Sql::join(&factors, " * "))
    }

    /// An aggregate that is a whole number, as HAVING and subqueries compare them.
    pub(super) fn counting(&mut self, columns: &[Column<'t>]) -> Sql {
        let form = self.choices.pick(&["count(*)", "sum({})", "sum({})", "count({})", "max({})", "min({})"]);
        match self.column(columns, is_small) {
            Some(column) if form != "count(*)" => sql(form, &[column.sql()]),
            _ => "count(*)".into(),
        }
    }

    pub(super) fn measure(&mut self, columns: &[Column<'t>]) -> (Sql, Type) {
        let begin = self.choices.begin();
        let measure = self.some_measure(columns).unwrap_or_else(|| ("count(*)".into(), Type::Int));
        self.choices.end(begin);
        measure
    }

    fn some_measure(&mut self, columns: &[Column<'t>]) -> Option<(Sql, Type)> {
        let of = |form: &str, column: Column| sql(form, &[column.sql()]);
        let any = self.one_of(columns);
        Some(
            match self.choices.weighted(&[
                (4, 0),
                (4, 1),
                (8, 2),
                (3, 3),
                (6, 4),
                (2, 5),
                (2, 6),
                (1, 7),
                (1, 8),
                (1, 9),
            ]) {
                0 => return None,
                1 => (of("sum({})", self.column(columns, is_small)?), Type::Int),
                2 => (sql("sum({})", &[self.product(columns, SUMMED_DIGITS_MAX)?]), Type::Decimal),
                3 => (of("count({})", any), Type::Int),
                4 => any.kind.shown(of(self.choices.pick(&["min({})", "max({})"]), any.clone())),
                5 => (of("avg({})", self.column(columns, is_small)?), Type::Double),
                6 => {
                    // Firesteel's average has four more digits and is rounded half up; DuckDB's is a floating-point number.
                    let column = self
                        .column(columns, |column| decimal(column).is_some_and(|(digits, _)| digits <= 20))?;
                    let (name, scale) = (column.sql().duckdb, decimal(&column)?.1);
                    let (unit, last) =
                        (10_u64.pow(scale + 4), format!("0.{}1", "0".repeat(scale as usize + 3)));
                    let exact = format!(
                        "CAST(sign(sum({name})) * ((CAST(abs(sum({name})) * {unit} AS HUGEINT) * 2 + count({name})) \
                         // (2 * count({name}))) AS DECIMAL(38,0)) * {last}"
                    );
                    (Sql::differing(format!("avg({name})"), exact), Type::Decimal)
                }
                7 => (of("count(DISTINCT {})", any), Type::Int),
                8 => (
                    of("sum({})", self.column(columns, |column| column.kind.class == Class::Float)?),
                    Type::Double,
                ),
                _ => {
                    let parts = [self.predicate(columns), self.column(columns, is_small)?.sql()];
                    let [condition, value] = parts.clone();
                    match self.choices.chance(50) {
                        false => {
                            (sql("sum(CASE WHEN {} THEN CAST({} AS BIGINT) ELSE 1 END)", &parts), Type::Int)
                        }
                        true => (sql("sum({}) FILTER (WHERE {})", &[value, condition]), Type::Int),
                    }
                }
            },
        )
    }
}
