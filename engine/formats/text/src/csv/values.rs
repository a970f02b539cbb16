//! What a value of a typed column is to those who parse it: `1,250.50` becomes `1250.50`, `NA` nothing.

use super::{Column, Decimal, Kind, Options, dates, numbers};
use crate::Problem;
use std::borrow::Cow;

/// What people and programs write for a value that is missing. In a column of text these are text: `NA` may be Namibia.
const MARKS: [&str; 17] = [
    "NA", "N/A", "n/a", "na", "#N/A", "#NA", "NULL", "Null", "null", "None", "none", "nil", "<NA>", "-",
    "--", "–", "—",
];

pub(super) fn is_mark(value: &str) -> bool {
    MARKS.contains(&value)
}

/// The value as programs write it.
pub(super) fn clean<'a>(
    value: &'a str,
    column: &Column,
    options: &Options,
    line: u64,
) -> Result<Cow<'a, str>, Problem> {
    if column.kind == Kind::Text {
        return Ok(Cow::Borrowed(value));
    }
    let text = value.trim();
    if text.is_empty() || is_mark(text) {
        return Ok(Cow::Borrowed(""));
    }
    let refused =
        || Problem::Value { line, column: column.name.clone(), kind: column.kind, value: value.to_owned() };
    match column.kind {
        Kind::Text => Ok(Cow::Borrowed(value)),
        Kind::Integer | Kind::Number => {
            let is_plain = options.decimal != Some(Decimal::Comma) && numbers::is_plain(text.as_bytes());
            let number =
                match is_plain {
                    true => Cow::Borrowed(text),
                    false => match is_unordinary(text) {
                        true => Cow::Borrowed(text),
                        false => Cow::Owned(number(text, options.decimal).map_err(|is_ambiguous| {
                            match is_ambiguous {
                                true => Problem::Ambiguous {
                                    line,
                                    column: column.name.clone(),
                                    value: value.to_owned(),
                                },
                                false => refused(),
                            }
                        })?),
                    },
                };
            if column.kind == Kind::Number {
                return Ok(number);
            }
            match number {
                Cow::Borrowed(number) => numbers::whole(number).map(Cow::Borrowed),
                Cow::Owned(number) => numbers::whole(&number).map(|whole| Cow::Owned(whole.to_owned())),
            }
            .ok_or_else(refused)
        }
        Kind::Boolean => match text.to_ascii_lowercase().as_str() {
            "true" | "t" | "yes" | "y" | "1" => Ok(Cow::Borrowed("true")),
            "false" | "f" | "no" | "n" | "0" => Ok(Cow::Borrowed("false")),
            _ => Err(refused()),
        },
        // Forms that begin with the year and a hyphen, and times, are the parser's unless somebody says otherwise.
        Kind::Date | Kind::Time | Kind::Timestamp | Kind::Instant => {
            match dates::read(text, column.kind, options) {
                Some(date) => Ok(Cow::Owned(date)),
                None if dates::is_iso(text) || column.kind == Kind::Time => Ok(Cow::Borrowed(text)),
                None => Err(refused()),
            }
        }
    }
}

fn is_unordinary(text: &str) -> bool {
    matches!(text, "NaN" | "nan" | "inf" | "-inf" | "Infinity" | "-Infinity" | "infinity" | "-infinity")
}

/// The error is whether the text would be a number if one knew what its comma means.
fn number(text: &str, decimal: Option<Decimal>) -> Result<String, bool> {
    if let Some(decimal) = decimal {
        return numbers::read(text, decimal).ok_or(false);
    }
    match (numbers::read(text, Decimal::Point), numbers::read(text, Decimal::Comma)) {
        (Some(point), None) => Ok(point),
        (Some(point), Some(comma)) if point == comma => Ok(point),
        (None, None) => Err(false),
        _ => Err(true),
    }
}
