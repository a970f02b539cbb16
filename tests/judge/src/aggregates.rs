//! Groups: GROUP BY in all its forms, aggregates, HAVING.

use crate::queries::named;
use crate::relation::{Generator, Query};
use crate::sql::{Sql, sql, sql_in};
use crate::types::Type::{self, Bool, Date, Decimal, Double, Instant, Int, List, Text, Timestamp};

/// An aggregate as DuckDB spells it, and the type that it takes.
pub struct Aggregate(pub &'static str, pub Option<Type>);

/// Spark's spelling of the aggregates that order their input.
const ORDERED: [(&str, &str); 3] = [
    ("string_agg({}, ',' ORDER BY {})~", "string_agg({}, ',') WITHIN GROUP (ORDER BY {})~"),
    ("string_agg({}, ',' ORDER BY {} DESC)~", "string_agg({}, ',') WITHIN GROUP (ORDER BY {} DESC)~"),
    (
        "array_agg(coalesce({}, 0) ORDER BY coalesce({}, 0))~",
        "CASE WHEN count(*)~ > 0 THEN array_sort(array_agg(coalesce({}, 0L))~) END",
    ),
];

/// Averages are cut to quarters: sums of them would depend on their order.
const INT: &[Aggregate] = &[
    Aggregate("count(*)~", None),
    Aggregate("CAST(sum({})~ AS BIGINT)", Some(Int)),
    Aggregate("count({})~", Some(Text)),
    Aggregate("count(DISTINCT {})~", Some(Int)),
    Aggregate("min({})~", Some(Int)),
    Aggregate("max({})~", Some(Int)),
    Aggregate("count(DISTINCT {})~", Some(Text)),
    Aggregate("CAST(sum(DISTINCT {})~ AS BIGINT)", Some(Int)),
    Aggregate("count(DISTINCT {})~", Some(Date)),
];
const TEXT: &[Aggregate] = &[
    Aggregate("min({})~", Some(Text)),
    Aggregate("max({})~", Some(Text)),
    Aggregate("string_agg({}, ',' ORDER BY {})~", Some(Text)),
    Aggregate("string_agg({}, ',' ORDER BY {} DESC)~", Some(Text)),
];
const BOOL: &[Aggregate] = &[Aggregate("bool_and({})~", Some(Bool)), Aggregate("bool_or({})~", Some(Bool))];
const DOUBLE: &[Aggregate] = &[
    Aggregate("sum({})~", Some(Double)),
    Aggregate("min({})~", Some(Double)),
    Aggregate("max({})~", Some(Double)),
    Aggregate("floor(avg({})~ * 4) / 4", Some(Double)),
    Aggregate("floor(avg(CAST({} AS DOUBLE))~ * 4) / 4", Some(Int)),
    Aggregate("median({})~", Some(Double)),
    // A sliding frame cannot take NaN or infinity out of its sum again. `least` makes both a number.
    Aggregate("least(sum(coalesce(nullif({}, 1), CAST('NaN' AS DOUBLE)))~, 999)", Some(Double)),
    Aggregate("least(sum(coalesce(nullif({}, 1), CAST('Infinity' AS DOUBLE)))~, 999)", Some(Double)),
];
const DECIMAL: &[Aggregate] = &[
    Aggregate("CAST(sum({})~ AS DECIMAL(16,2))", Some(Decimal)),
    Aggregate("min({})~", Some(Decimal)),
    Aggregate("max({})~", Some(Decimal)),
];
const DATE: &[Aggregate] = &[Aggregate("min({})~", Some(Date)), Aggregate("max({})~", Some(Date))];
const TIMESTAMP: &[Aggregate] =
    &[Aggregate("min({})~", Some(Timestamp)), Aggregate("max({})~", Some(Timestamp))];
const INSTANT: &[Aggregate] = &[Aggregate("min({})~", Some(Instant)), Aggregate("max({})~", Some(Instant))];
const LIST: &[Aggregate] = &[
    Aggregate("min({})~", Some(List)),
    Aggregate("max({})~", Some(List)),
    Aggregate("array_agg(coalesce({}, 0) ORDER BY coalesce({}, 0))~", Some(Int)),
];

pub fn aggregates(kind: Type) -> &'static [Aggregate] {
    match kind {
        Int => INT,
        Text => TEXT,
        Bool => BOOL,
        Double => DOUBLE,
        Decimal => DECIMAL,
        Date => DATE,
        Timestamp => TIMESTAMP,
        Instant => INSTANT,
        List => LIST,
    }
}

impl Generator<'_> {
    /// An aggregate of the rows in scope.
    pub fn aggregate(&mut self, kind: Type) -> Sql {
        let all = aggregates(kind);
        let Aggregate(form, argument) = &all[self.choices.below(all.len() as u32) as usize];
        let argument = argument.map(|kind| self.value(kind, 1));
        let filter =
            if self.choices.chance(15) { sql(" FILTER (WHERE {})", &[self.predicate(1)]) } else { "".into() };
        call(form, argument, &filter)
    }

    pub fn grouped(&mut self, depth: u32, wanted: Option<&[Type]>) -> Query {
        let (from, rows) = self.from(depth);
        let filter = self.filtered(depth);
        let keys: Vec<(Sql, Type)> = self.group_keys();
        let texts: Vec<Sql> = keys.iter().map(|(key, _)| key.clone()).collect();
        let (group, is_plain) = self.group_by(&texts);
        let (mut items, mut columns) = (Vec::new(), Vec::new());
        if let Some(wanted) = wanted {
            for kind in wanted {
                let same: Vec<&Sql> = keys.iter().filter(|(_, of)| of == kind).map(|(key, _)| key).collect();
                let item = if same.is_empty() || self.choices.chance(30) {
                    self.aggregate(*kind)
                } else {
                    same[self.choices.below(same.len() as u32) as usize].clone()
                };
                items.push(item);
            }
            columns = wanted.to_vec();
        } else {
            for (key, kind) in &keys {
                items.push(key.clone());
                columns.push(*kind);
                if !is_plain && self.choices.chance(30) {
                    items.push(sql("CAST(grouping({}) AS BIGINT)", std::slice::from_ref(key)));
                    columns.push(Int);
                }
            }
            for kind in self.some_types() {
                items.push(self.aggregate(kind));
                columns.push(kind);
            }
        }
        let condition = self.choices.chance(15).then(|| {
            let kind = self.some_type();
            sql("{} > {}", &[self.aggregate(kind), self.literal(kind)])
        });
        let having = having(condition, is_plain);
        self.scopes.pop();
        let key = (is_plain && wanted.is_none()).then(|| (0..keys.len()).collect());
        let text = sql("SELECT {} FROM {}{}{}{}", &[named(&items), from, filter, group, having]);
        Query { sql: text, columns, key, rows }
    }

    /// Columns, or now and then expressions.
    fn group_keys(&mut self) -> Vec<(Sql, Type)> {
        let mut keys: Vec<(Sql, Type)> = Vec::new();
        while keys.len() < 3 && self.choices.chance(if keys.is_empty() { 85 } else { 40 }) {
            let kind = self.some_type();
            let columns = self.columns(kind);
            if columns.is_empty() {
                break;
            }
            let column = columns[self.choices.below(columns.len() as u32) as usize].clone();
            let key = match kind {
                Int if self.choices.chance(30) => sql("({} % 3)", &[column]),
                Text if self.choices.chance(30) => sql("upper({})", &[column]),
                _ => column,
            };
            if !keys.iter().any(|(other, _)| *other == key) {
                keys.push((key, kind));
            }
        }
        keys
    }

    /// The clause, and whether every group is told by its keys alone.
    fn group_by(&mut self, keys: &[Sql]) -> (Sql, bool) {
        let [first, ..] = keys else { return ("".into(), true) };
        let all = Sql::join(keys, ", ");
        match self.choices.weighted(&[(12, 0), (1, 1), (1, 2), (1, 3)]) {
            0 => (sql(" GROUP BY {}", &[all]), true),
            1 => (sql(" GROUP BY ROLLUP ({})", &[all]), false),
            2 => (sql(" GROUP BY CUBE ({})", &[all]), false),
            _ => (sql(" GROUP BY GROUPING SETS (({}), ({}), ())", &[all, first.clone()]), false),
        }
    }
}

/// ` HAVING …`. Over no rows, Spark's grouping sets give no row, and DuckDB's give one for the empty set.
pub fn having(condition: Option<Sql>, is_plain: bool) -> Sql {
    match (condition, is_plain) {
        (None, true) => "".into(),
        (None, false) => Sql::differing("", " HAVING count(*) > 0"),
        (Some(condition), true) => sql(" HAVING {}", &[condition]),
        (Some(condition), false) => sql_in(" HAVING {}", " HAVING count(*) > 0 AND {}", &[condition]),
    }
}

/// An aggregate of its argument. What belongs to the function itself, as FILTER and OVER do, takes the place of `~`.
pub fn call(form: &str, argument: Option<Sql>, suffix: &Sql) -> Sql {
    let in_spark = ORDERED.iter().find(|(own, _)| *own == form).map_or(form, |(_, spark)| spark);
    let fill = |form: &str, argument: Option<&str>, suffix: &str| {
        form.replace('~', suffix).replace("{}", argument.unwrap_or_default())
    };
    let argument = argument.as_ref();
    Sql::differing(
        fill(in_spark, argument.map(|a| a.firesteel.as_str()), &suffix.firesteel),
        fill(form, argument.map(|a| a.duckdb.as_str()), &suffix.duckdb),
    )
}
