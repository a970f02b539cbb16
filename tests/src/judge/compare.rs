//! Whether two engines agree.

use super::engine::Question;
use crate::csv::{self, Table};
use crate::statements::Outcome;
use firesteel_judge::types::Type;

/// How two outcomes differ. What a smaller statement shows has to be the same kind of thing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Difference {
    pub kind: Kind,
    pub text: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Kind {
    Rows,
    /// The error without what is particular to the statement.
    Fails(String),
}

/// What comes of comparing two outcomes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    /// So many rows are the same.
    Same(usize),
    Different(Difference),
    /// The engine that is tested says that it cannot do this, or the other one could not either.
    Nothing(String),
}

impl Verdict {
    pub fn difference(self) -> Option<Difference> {
        match self {
            Self::Different(difference) => Some(difference),
            Self::Same(_) | Self::Nothing(_) => None,
        }
    }
}

pub fn verdict(question: &Question<'_>, tested: &Outcome, right: &Outcome) -> Verdict {
    match (tested, right) {
        (Ok(_), Err(error)) if question.statement.must_fail_alike && is_overflow(error) => {
            Verdict::Different(Difference { kind: Kind::Rows, text: format!("rows instead of {error}") })
        }
        (Err(tested), Err(right))
            if question.statement.must_fail_alike && is_overflow(tested) && is_overflow(right) =>
        {
            Verdict::Same(1)
        }
        (_, Err(error)) => Verdict::Nothing(essence(error)),
        (Err(error), Ok(_)) if is_refusal(error) => Verdict::Nothing(essence(error)),
        (Err(error), Ok(_)) => {
            Verdict::Different(Difference { kind: Kind::Fails(essence(error)), text: error.clone() })
        }
        (Ok(tested), Ok(right)) => {
            let rows = right.rows.len();
            let [tested, right] = [tested, right].map(|table| plain(table, &question.statement.columns));
            let compare =
                if question.statement.is_ordered() { csv::difference_in_order } else { csv::difference };
            match compare(&tested, &right) {
                None => Verdict::Same(rows),
                Some(text) => Verdict::Different(Difference { kind: Kind::Rows, text }),
            }
        }
    }
}

/// Of a decimal's 38 digits. DuckDB's errors read otherwise.
pub fn is_overflow(error: &str) -> bool {
    error.contains("[NUMERIC_VALUE_OUT_OF_RANGE")
}

/// Says that something cannot be done, not that something has gone wrong. A hint alone says neither.
fn is_refusal(error: &str) -> bool {
    let error = error.to_lowercase();
    ["not implemented", "not supported", "unsupported", "does not support"]
        .iter()
        .any(|word| error.contains(word))
}

/// The error without where it was met and what is particular to the statement: the same in every mode.
pub fn essence(error: &str) -> String {
    let error = error.rsplit_once("queries.sql:").map_or(error, |(_, rest)| rest);
    let error = error.rsplit_once(" times: ").map_or(error, |(_, rest)| rest);
    let error = error.split("\nhint:").next().unwrap_or(error);
    let words =
        error.split_whitespace().filter(|word| word.chars().all(|c| c.is_alphabetic() || ":,.'".contains(c)));
    words.take(12).collect::<Vec<_>>().join(" ")
}

/// Values as both engines would write them: decimals without zeros at the end, floats with their shortest digits. Quotes keep
/// long numbers from being compared as floats are, by their first digits.
fn plain(table: &Table, types: &[Type]) -> Table {
    let cell = |(cell, kind): (&String, &Type)| match kind {
        Type::Decimal => format!("'{}'", csv::without_last_zeros(cell)),
        Type::Double => cell.parse::<f64>().map_or_else(|_| cell.clone(), |number| format!("{number:?}")),
        _ => format!("'{cell}'"),
    };
    let row = |row: &Vec<String>| row.iter().zip(types).map(cell).collect();
    Table { header: table.header.clone(), rows: table.rows.iter().map(row).collect() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_is_the_same_in_every_mode_and_a_hint_makes_no_refusal() {
        let direct = "exit code 1: error: /tmp/x/queries.sql:12: Execution error: Expects rows to be ordered";
        let staged = "exit code 1: error: /tmp/x/queries.sql:12: stage 3, task 0 failed 4 times: Execution error: Expects rows to be ordered\nhint: submit logs app-1";
        assert_eq!(essence(staged), essence(direct));
        assert!(!is_refusal(staged));
        assert!(is_refusal("This feature is not implemented: RANGE over texts\nhint: take ROWS"));
    }

    #[test]
    fn digits_may_be_written_in_two_ways_and_texts_may_not() {
        let table =
            |cells: [&str; 3]| Table { header: vec![], rows: vec![cells.map(str::to_owned).to_vec()] };
        let types = [Type::Decimal, Type::Double, Type::Text];
        assert_eq!(
            plain(&table(["1.50", "2", "1.50"]), &types),
            plain(&table(["1.5", "2.0", "1.50"]), &types)
        );
        assert_ne!(
            plain(&table(["1.50", "2", "1.50"]), &types),
            plain(&table(["1.5", "2.0", "1.5"]), &types)
        );
        assert_ne!(plain(&table(["10", "", ""]), &types), plain(&table(["1", "", ""]), &types));
        let [a, b] = ["1234567890123456789.01", "1234567890123456789.02"]
            .map(|long| plain(&table([long, "", ""]), &types));
        assert!(csv::difference(&a, &b).is_some());
    }
}
