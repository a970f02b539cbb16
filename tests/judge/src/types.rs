//! The types of columns, and their values as text.

use crate::choices::Choices;
use crate::sql::{Sql, sql, sql_in};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Type {
    Int,
    Text,
    Bool,
    /// Its values are multiples of a quarter, so that sums do not depend on their order.
    Double,
    Decimal,
    Date,
    Timestamp,
    /// A point in time, with a time zone.
    Instant,
    /// Of numbers.
    List,
}

pub const TYPES: [Type; 9] = [
    Type::Int,
    Type::Text,
    Type::Bool,
    Type::Double,
    Type::Decimal,
    Type::Date,
    Type::Timestamp,
    Type::Instant,
    Type::List,
];

/// Few, so that many are equal; of every kind that is easily mistaken for another.
const TEXTS: [&str; 12] = ["a", "b", "ab", "B", "", " a", "b ", "10", "9", "é", "it's", "a,b"];

impl Type {
    /// As columns are declared and casts are written.
    pub fn name(self) -> Sql {
        match self {
            Self::Int => "BIGINT".into(),
            Self::Text => "STRING".into(),
            Self::Bool => "BOOLEAN".into(),
            Self::Double => "DOUBLE".into(),
            Self::Decimal => "DECIMAL(12,2)".into(),
            Self::Date => "DATE".into(),
            Self::Timestamp => Sql::differing("TIMESTAMP_NTZ", "TIMESTAMP"),
            Self::Instant => Sql::differing("TIMESTAMP", "TIMESTAMPTZ"),
            Self::List => Sql::differing("ARRAY<BIGINT>", "BIGINT[]"),
        }
    }

    pub fn cast(self, value: Sql) -> Sql {
        sql("CAST({} AS {})", &[value, self.name()])
    }

    /// A value as text, as a CSV file holds it.
    pub fn value(self, choices: &mut Choices) -> String {
        match self {
            Self::Int => choices.below(12).to_string(),
            Self::Text => choices.pick(&TEXTS).to_owned(),
            Self::Bool => choices.pick(&["false", "true"]).to_owned(),
            Self::Double => {
                let quarters = f64::from(choices.below(12)) - if choices.chance(30) { 8.0 } else { 0.0 };
                format!("{:.2}", quarters / 4.0)
            }
            Self::Decimal => {
                let sign = if choices.chance(20) { "-" } else { "" };
                format!("{sign}{}.{:02}", choices.below(4), choices.pick(&[0, 50, 5]) + 1)
            }
            Self::Date => format!("2024-{:02}-{:02}", choices.below(2) + 1, choices.below(4) * 9 + 1),
            Self::Instant => Self::Timestamp.value(choices) + "Z",
            // Engines do not agree on the place of a NULL among a list's elements.
            Self::List => {
                let numbers = choices.repeat(60, 3, |choices| choices.below(4).to_string());
                format!("[{}]", numbers.join(","))
            }
            Self::Timestamp => {
                let (day, hour) = (choices.below(2) + 30, choices.pick(&[0, 7, 23]));
                format!("2023-12-{day:02} {hour:02}:{:02}:00", choices.pick(&[0, 59]))
            }
        }
    }

    /// A column of this type as a CSV file can hold it, alike for both engines. `without_empty` has texts without characters be NULL.
    pub fn shown(self, column: &str, without_empty: bool) -> Sql {
        let column = [column.into()];
        match self {
            // A NULL would look like a text without characters.
            Self::Text if without_empty => sql("coalesce(nullif({}, ''), 'NULL')", &column),
            Self::Text => sql("coalesce({}, 'NULL')", &column),
            Self::List => sql_in(
                "coalesce(array_join({}, ' '), 'NULL')",
                "coalesce(array_to_string({}, ' '), 'NULL')",
                &column,
            ),
            Self::Instant => sql_in("unix_seconds({})", "CAST(epoch({}) AS BIGINT)", &column),
            _ => sql("{}", &column),
        }
    }

    /// The value of this text as each dialect writes it.
    pub fn literal(self, text: &str) -> Sql {
        match self {
            Self::Int | Self::Bool => text.into(),
            Self::Text => format!("'{}'", text.replace('\'', "''")).into(),
            Self::Double | Self::Decimal => self.cast(format!("'{text}'").into()),
            Self::List => self.cast(sql_in("array({})", "[{}]", &[text.trim_matches(['[', ']']).into()])),
            Self::Date | Self::Timestamp | Self::Instant => sql("{} '{}'", &[self.name(), text.into()]),
        }
    }
}
