//! Generated and identity columns, in the metadata that Delta's protocol gives them.

use crate::Field;
use serde_json::Value;

const EXPRESSION: &str = "delta.generationExpression";
const START: &str = "delta.identity.start";
const STEP: &str = "delta.identity.step";
const ALLOWS_INSERT: &str = "delta.identity.allowExplicitInsert";
const HIGH_WATER_MARK: &str = "delta.identity.highWaterMark";

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Generation {
    /// `GENERATED ALWAYS AS (sql)`
    Expression(String),
    Identity(Identity),
}

impl Generation {
    /// The clause of a column's definition.
    pub fn sql(&self) -> String {
        match self {
            Self::Expression(sql) => format!("GENERATED ALWAYS AS ({sql})"),
            Self::Identity(Identity { start, step, allows_insert, .. }) => {
                let when = if *allows_insert { "BY DEFAULT" } else { "ALWAYS" };
                format!("GENERATED {when} AS IDENTITY (START WITH {start} INCREMENT BY {step})")
            }
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Identity {
    pub start: i64,
    pub step: i64,
    /// `BY DEFAULT`, not `ALWAYS`.
    pub allows_insert: bool,
    /// The last value that was generated.
    pub high_water_mark: Option<i64>,
}

impl Identity {
    /// The first value of the sequence beyond the high water mark. `None` if it is no BIGINT.
    pub fn next_value(&self) -> Option<i64> {
        let Some(mark) = self.high_water_mark else { return Some(self.start) };
        let distance = i128::from(mark) - i128::from(self.start);
        let steps = (distance.checked_div(self.step.into())? + 1).max(0);
        (i128::from(self.start) + steps * i128::from(self.step)).try_into().ok()
    }

    /// After so many more values.
    pub fn advanced(self, count: u64) -> Option<Self> {
        let Some(steps) = count.checked_sub(1) else { return Some(self) };
        let last = i128::from(self.next_value()?) + i128::from(steps) * i128::from(self.step);
        Some(Self { high_water_mark: Some(last.try_into().ok()?), ..self })
    }
}

impl Field {
    pub fn generation(&self) -> Option<Generation> {
        let entries = self.entries();
        if let Some(sql) = entries.get(EXPRESSION) {
            return Some(Generation::Expression(sql.as_str()?.to_owned()));
        }

        let number = |key: &str| entries.get(key)?.as_i64();
        Some(Generation::Identity(Identity {
            start: number(START)?,
            step: number(STEP)?,
            allows_insert: entries.get(ALLOWS_INSERT) == Some(&Value::Bool(true)),
            high_water_mark: number(HIGH_WATER_MARK),
        }))
    }

    pub fn identity(&self) -> Option<Identity> {
        match self.generation()? {
            Generation::Identity(identity) => Some(identity),
            Generation::Expression(_) => None,
        }
    }

    #[must_use]
    pub fn with_generation(self, generation: &Generation) -> Self {
        let added: Vec<(&str, Value)> = match generation {
            Generation::Expression(sql) => vec![(EXPRESSION, sql.as_str().into())],
            Generation::Identity(identity) => vec![
                (START, identity.start.into()),
                (STEP, identity.step.into()),
                (ALLOWS_INSERT, identity.allows_insert.into()),
                (HIGH_WATER_MARK, identity.high_water_mark.into()),
            ],
        };

        let mut entries = self.entries();
        entries.extend(added.into_iter().map(|(key, value)| (key.to_owned(), value)));
        entries.retain(|key, value| key != HIGH_WATER_MARK || !value.is_null());
        entries.sort_keys();
        Self { metadata: Some(Value::Object(entries).to_string()), ..self }
    }
}
