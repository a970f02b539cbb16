//! CSV: values in rows, separated by something.

mod classes;
mod columns;
mod dates;
mod layout;
mod numbers;
mod quotes;
mod records;
mod rewrite;
mod spaces;
mod values;
mod widen;

pub use columns::{Findings, Inference, Type};
pub use layout::Layout;
pub use quotes::Quotes;
pub use rewrite::Rewriter;

use crate::Encoding;
use regex::Regex;
use serde::{Deserialize, Serialize};

/// What is said of a table's files; `None` is found out from each.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Options {
    pub has_header: bool,
    pub delimiter: Option<u8>,
    pub quote: u8,
    pub escape: Option<u8>,
    /// Whether a quote in a value may be written as two.
    pub double_quote: bool,
    /// Lines that begin with it are no rows.
    pub comment: Option<u8>,
    /// What ends a row, if neither a line feed nor a carriage return does.
    pub terminator: Option<u8>,
    pub encoding: Option<Encoding>,
    /// Lines before the header.
    pub skip_rows: Option<u64>,
    /// Leaves out rows without any value.
    pub skip_empty_rows: bool,
    pub decimal: Option<Decimal>,
    /// A text that stands for nothing, and a pattern of such texts: beside no text at all.
    pub null_value: Option<String>,
    pub null_regex: Option<String>,
    /// As `strftime` has them.
    pub date_format: Option<String>,
    pub time_format: Option<String>,
    pub timestamp_format: Option<String>,
    pub timestamp_tz_format: Option<String>,
    /// Takes what is missing at a row's end for NULL.
    pub truncated_rows: bool,
    pub trim_start: bool,
    pub trim_end: bool,
    /// Values are made ordinary ones whatever a file's beginning looks like, because others of the table are not.
    pub clean: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            has_header: true,
            delimiter: None,
            quote: b'"',
            escape: None,
            double_quote: true,
            comment: None,
            terminator: None,
            encoding: None,
            skip_rows: None,
            skip_empty_rows: false,
            decimal: None,
            null_value: None,
            null_regex: None,
            date_format: None,
            time_format: None,
            timestamp_format: None,
            timestamp_tz_format: None,
            truncated_rows: false,
            trim_start: false,
            trim_end: false,
            clean: false,
        }
    }
}

impl Options {
    /// Whether the parser alone, which knows none of these, would read other rows.
    pub(crate) fn ask_for_cleaning(&self) -> bool {
        let formats =
            [&self.date_format, &self.time_format, &self.timestamp_format, &self.timestamp_tz_format];
        self.clean
            || self.decimal.is_some()
            || self.skip_empty_rows
            || self.trim_start
            || self.trim_end
            || !self.double_quote
            || formats.iter().any(|format| format.is_some())
    }

    /// Lines that are skipped before one sees the header.
    pub fn lines_above(&self) -> usize {
        usize::try_from(self.skip_rows.unwrap_or(0)).unwrap_or(usize::MAX - 1)
    }

    /// Whether one can tell from quotes alone what is inside of them: also not in comments.
    pub fn has_plain_quotes(&self) -> bool {
        self.comment.is_none() && self.double_quote
    }

    pub(crate) fn trim<'a>(&self, value: &'a str) -> &'a str {
        let value = if self.trim_start { value.trim_start() } else { value };
        if self.trim_end { value.trim_end() } else { value }
    }

    /// What stands for NULL, if it is said; no text at all always does.
    pub fn nulls(&self) -> Result<Option<Regex>, regex::Error> {
        let value = self
            .null_value
            .as_ref()
            .filter(|value| !value.is_empty())
            .map(|v| format!("^{}$", regex::escape(v)));
        let patterns: Vec<String> = [value, self.null_regex.clone()].into_iter().flatten().collect();
        match patterns.is_empty() {
            true => Ok(None),
            false => Regex::new(&format!("^$|{}", patterns.join("|"))).map(Some),
        }
    }
}

/// What stands before the decimals of a number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Decimal {
    Point,
    Comma,
}

/// A column of the table that a file is read into.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Column {
    pub name: String,
    pub kind: Kind,
}

/// What a column's texts stand for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Text,
    Boolean,
    Integer,
    /// Also with decimals.
    Number,
    Date,
    Time,
    Timestamp,
    /// With a time zone.
    Instant,
}

/// Whether programs read the text as a number as it is.
pub(crate) fn is_plain_number(text: &str) -> bool {
    numbers::is_plain(text.as_bytes())
}

impl Kind {
    pub(crate) fn in_words(self) -> &'static str {
        match self {
            Self::Text => "text",
            Self::Boolean => "true or false",
            Self::Integer => "a whole number",
            Self::Number => "a number",
            Self::Date => "a date like 2024-12-31",
            Self::Time => "a time like 23:59:59",
            Self::Timestamp | Self::Instant => "a date and time like 2024-12-31 23:59:59",
        }
    }
}
