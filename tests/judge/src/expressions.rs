//! Values of rows: columns, literals and functions of which both engines think alike.

use crate::relation::Generator;
use crate::sql::{Sql, sql, sql_in};
use crate::types::Type::{self, Bool, Date, Decimal, Double, Instant, Int, List, Text, Timestamp};

/// A function or operator: its spelling in Firesteel and, where it differs, in DuckDB.
struct Form(&'static str, Option<&'static str>, &'static [Type]);

const fn both(template: &'static str, arguments: &'static [Type]) -> Form {
    Form(template, None, arguments)
}

const fn differing(firesteel: &'static str, duckdb: &'static str, arguments: &'static [Type]) -> Form {
    Form(firesteel, Some(duckdb), arguments)
}

/// Products stay small: what leaves BIGINT is an error, and has tests of its own.
const INT: &[Form] = &[
    both("({} + {})", &[Int, Int]),
    both("({} - {})", &[Int, Int]),
    both("({} % 1009 * ({} % 1009))", &[Int, Int]),
    both("({} % 3)", &[Int]),
    differing("({} div 4)", "({} // 4)", &[Int]),
    both("abs({})", &[Int]),
    both("(- {})", &[Int]),
    both("greatest({}, {})", &[Int, Int]),
    both("least({}, {})", &[Int, Int]),
    both("length({})", &[Text]),
    both("instr({}, 'b')", &[Text]),
    both("CAST({} AS BIGINT)", &[Bool]),
    both("CAST(floor({}) AS BIGINT)", &[Double]),
    both("CAST(extract(year FROM {}) AS BIGINT)", &[Date]),
    both("CAST(extract(doy FROM {}) AS BIGINT)", &[Date]),
    differing("(dayofweek({}) - 1)", "dayofweek({})", &[Timestamp]),
    both("CAST(extract(minute FROM {}) AS BIGINT)", &[Timestamp]),
    both("CAST(extract(hour FROM {}) AS BIGINT)", &[Instant]),
    differing("size({})", "len({})", &[List]),
    differing("try_element_at({}, 1)", "({})[1]", &[List]),
    differing("nullif(array_position({}, 2), 0)", "array_position({}, 2)", &[List]),
];

const TEXT: &[Form] = &[
    both("({} || {})", &[Text, Text]),
    both("upper({})", &[Text]),
    both("lower({})", &[Text]),
    both("substr({}, 2)", &[Text]),
    both("substr({}, 1, 1)", &[Text]),
    both("left({}, 2)", &[Text]),
    both("right({}, 1)", &[Text]),
    both("replace({}, 'a', 'bb')", &[Text]),
    both("reverse({})", &[Text]),
    both("trim({})", &[Text]),
    differing("concat({}, '-', {})", "({} || '-' || {})", &[Text, Text]),
    both("lpad({}, 3, '*')", &[Text]),
    both("split_part({}, 'b', 1)", &[Text]),
    both("CAST({} AS STRING)", &[Int]),
    both("CAST({} AS STRING)", &[Date]),
    both("CAST({} AS STRING)", &[Bool]),
    both("greatest({}, {})", &[Text, Text]),
    differing("array_join({}, '-')", "array_to_string({}, '-')", &[List]),
];

/// No product and no minus sign: they make a negative zero, which is another value than zero in DataFusion.
const DOUBLE: &[Form] = &[
    both("({} + {})", &[Double, Double]),
    both("({} - {})", &[Double, Double]),
    both("abs({})", &[Double]),
    both("CAST(floor({}) AS DOUBLE)", &[Double]),
    both("CAST({} AS DOUBLE)", &[Int]),
    both("least({}, {})", &[Double, Double]),
];

const DECIMAL: &[Form] = &[
    both("({} + {})", &[Decimal, Decimal]),
    both("({} - {})", &[Decimal, Decimal]),
    both("abs({})", &[Decimal]),
    both("CAST({} % 1009 AS DECIMAL(12,2))", &[Int]),
    both("greatest({}, {})", &[Decimal, Decimal]),
];

const DATE: &[Form] = &[
    both("CAST({} + INTERVAL '3 days' AS DATE)", &[Date]),
    both("CAST({} - INTERVAL '1 month' AS DATE)", &[Date]),
    both("CAST(date_trunc('month', {}) AS DATE)", &[Date]),
    both("CAST({} AS DATE)", &[Timestamp]),
    both("greatest({}, {})", &[Date, Date]),
];

const TIMESTAMP: &[Form] = &[
    both("({} + INTERVAL '90 minutes')", &[Timestamp]),
    both("({} - INTERVAL '1 month')", &[Timestamp]),
    differing("CAST(date_trunc('hour', {}) AS TIMESTAMP_NTZ)", "date_trunc('hour', {})", &[Timestamp]),
    differing("CAST({} AS TIMESTAMP_NTZ)", "CAST({} AS TIMESTAMP)", &[Date]),
];

const INSTANT: &[Form] = &[
    both("({} + INTERVAL '90 minutes')", &[Instant]),
    differing("CAST({} AS TIMESTAMP)", "CAST({} AS TIMESTAMPTZ)", &[Timestamp]),
    differing(
        "CAST(convert_timezone('America/New_York', 'UTC', {}) AS TIMESTAMP)",
        "({} AT TIME ZONE 'America/New_York')",
        &[Timestamp],
    ),
    both("least({}, {})", &[Instant, Instant]),
];

const LIST: &[Form] = &[
    differing(
        "concat(coalesce({}, CAST(array() AS ARRAY<BIGINT>)), coalesce({}, array(1L)))",
        "array_concat(coalesce({}, CAST([] AS BIGINT[])), coalesce({}, CAST([1] AS BIGINT[])))",
        &[List, List],
    ),
    differing(
        "array_append(coalesce({}, CAST(array() AS ARRAY<BIGINT>)), coalesce({}, 0L))",
        "array_append(coalesce({}, CAST([] AS BIGINT[])), coalesce({}, 0))",
        &[List, Int],
    ),
    both("array_sort({})", &[List]),
    differing("slice({}, 1, 2)", "array_slice({}, 1, 2)", &[List]),
    both("array_sort(array_distinct({}))", &[List]),
];

impl Generator<'_> {
    /// An expression of this type, with functions nested up to `depth` deep.
    pub fn value(&mut self, kind: Type, depth: u32) -> Sql {
        let begin = self.choices.begin();
        let value = if depth > 0 && self.choices.chance(45) {
            self.composed(kind, depth - 1)
        } else {
            self.simple(kind)
        };
        self.choices.end(begin);
        value
    }

    fn composed(&mut self, kind: Type, depth: u32) -> Sql {
        if self.aims_at_rules && self.choices.chance(30) {
            return self.reducible_value(kind);
        }

        let forms = match kind {
            Int => INT,
            Text => TEXT,
            Double => DOUBLE,
            Decimal => DECIMAL,
            Date => DATE,
            Timestamp => TIMESTAMP,
            Instant => INSTANT,
            List => LIST,
            Bool => return self.predicate(depth),
        };
        match self.choices.weighted(&[(12, 0), (2, 1), (1, 2), (1, 3)]) {
            0 => {
                let Form(firesteel, duckdb, arguments) =
                    &forms[self.choices.below(forms.len() as u32) as usize];
                let parts: Vec<Sql> = arguments.iter().map(|kind| self.value(*kind, depth)).collect();
                sql_in(firesteel, duckdb.unwrap_or(firesteel), &parts)
            }
            1 => {
                let parts = [self.predicate(depth), self.value(kind, depth), self.value(kind, depth)];
                sql("CASE WHEN {} THEN {} ELSE {} END", &parts)
            }
            2 => sql("coalesce({}, {})", &[self.value(kind, depth), self.value(kind, depth)]),
            _ => sql("nullif({}, {})", &[self.value(kind, depth), self.value(kind, depth)]),
        }
    }

    /// A column if there is one of this type, mostly.
    pub fn simple(&mut self, kind: Type) -> Sql {
        let columns = self.columns(kind);
        if !columns.is_empty() && !self.choices.chance(15) {
            return columns[self.choices.below(columns.len() as u32) as usize].clone();
        }
        self.literal(kind)
    }

    pub fn literal(&mut self, kind: Type) -> Sql {
        if self.choices.chance(6) {
            return kind.cast("NULL".into());
        }
        kind.literal(&kind.value(&mut self.choices))
    }
}
