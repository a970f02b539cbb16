//! Where the table is in a CSV file, by its first rows: the separator and the header. Pure.

use super::columns::{is_missing, is_typed};
use super::{shown, unclear};
use firesteel_spark_functions::formats::options::Dialect;
use firesteel_spark_tree::Condition;

pub const SEPARATORS: [char; 4] = [',', ';', '\t', '|'];
/// The header is looked for in so many rows.
pub const TITLE_ROWS_MAX: usize = 20;
/// What a spreadsheet's first line begins with if it names the separator.
pub const SEPARATOR_LINE: &str = "sep=";

/// The first rows of a file under one separator. None of them is empty.
pub struct Sample {
    pub separator: char,
    pub rows: Vec<Vec<String>>,
}

fn filled(row: &[String]) -> usize {
    row.iter().filter(|value| !value.is_empty()).count()
}

/// The number of a row's values up to the last that is not empty.
pub fn used_width(row: &[String]) -> usize {
    row.iter().rposition(|value| !value.is_empty()).map_or(0, |last| last + 1)
}

/// Whether a row with so many filled values may be a title above a table of this width.
pub fn may_be_title(filled: usize, width: usize) -> bool {
    filled * 2 <= width
}

impl Sample {
    fn width(&self) -> usize {
        self.rows.iter().map(|row| filled(row)).max().unwrap_or(0)
    }

    /// The number of rows above the header. Only a header with numbers or dates below it can be told from data.
    pub fn title_rows(&self) -> usize {
        let width = self.width();
        let has_typed = |row: &Vec<String>| row.iter().any(|value| is_typed(value));
        let is_title = |row: &&Vec<String>| {
            may_be_title(filled(row), width)
                && !has_typed(row)
                && row.first().is_some_and(|value| !value.is_empty())
        };
        let titles = self.rows.iter().take(TITLE_ROWS_MAX).take_while(is_title).count();
        match &self.rows[titles..] {
            [header, first, ..] if !has_typed(header) && has_typed(first) => titles,
            _ => 0,
        }
    }

    /// The header, and the rows below it.
    fn table(&self) -> (&[String], &[Vec<String>]) {
        self.rows[self.title_rows()..].split_first().map_or((&[], &[]), |(header, rows)| (header, rows))
    }

    fn is_table(&self) -> bool {
        let (header, rows) = self.table();
        let fits = |row: &Vec<String>| row.len() >= used_width(header) && used_width(row) <= header.len();
        header.len() > 1 && rows.iter().all(fits)
    }

    /// The text in the first row of a column of numbers or dates, if that row has none of those itself.
    fn unit(&self) -> Option<&str> {
        let (first, rest) = self.table().1.split_first()?;
        if first.iter().any(|value| is_typed(value)) {
            return None;
        }

        let is_given = |value: &&String| !value.is_empty() && !is_missing(value);
        let is_typed_below = |column: usize| {
            let values = Vec::from_iter(rest.iter().filter_map(|row| row.get(column)).filter(is_given));
            values.len() > 1 && values.iter().all(|value| is_typed(value))
        };
        let (_, unit) =
            first.iter().enumerate().find(|(at, value)| is_given(value) && is_typed_below(*at))?;
        Some(unit)
    }

    /// Whether a number or a date tells the rows from a header.
    pub fn has_typed_value(&self) -> bool {
        self.rows.iter().flatten().any(|value| is_typed(value))
    }

    /// Fails if the row that would be the header may be something else, or may go on in the next row.
    pub fn check_header(&self) -> Result<(), Condition> {
        if let Some(unit) = self.unit() {
            return Err(unclear(format!(
                "the row below the header may hold units or further names, because it has '{}' above numbers or \
                 dates; delete it, or say WITH (header true) if it is data",
                shown(unit.as_bytes())
            )));
        }

        let (header, _) = self.table();
        let cause = match header.iter().find(|name| is_typed(name)) {
            Some(value) => format!("it has the value '{}'", shown(value.as_bytes())),
            None if self.width() > 2 && may_be_title(filled(header), self.width()) => {
                "it names at most half of the columns".to_owned()
            }
            None => return Ok(()),
        };
        Err(unclear(format!(
            "the first row may be no header, because {cause}; say WITH (header false) or WITH (header true), \
             or delete a title"
        )))
    }
}

/// The separator that a first line such as `sep=;` names.
pub fn named_separator(text: &[u8]) -> Option<char> {
    match text.strip_prefix(SEPARATOR_LINE.as_bytes())? {
        [separator, b'\r' | b'\n', ..] if separator.is_ascii() => Some(char::from(*separator)),
        _ => None,
    }
}

/// The separator that makes a table of the most rows. Without one, that of the widest header.
pub fn separator(samples: &[Sample]) -> Result<char, Condition> {
    let mut tables = Vec::from_iter(samples.iter().filter(|sample| sample.is_table()));
    tables.sort_by_key(|sample| sample.title_rows());
    match tables[..] {
        [one, other, ..] if one.title_rows() == other.title_rows() => Err(unclear(format!(
            "its values may be separated by {:?} or by {:?}; say which, as in WITH (sep {:?})",
            one.separator, other.separator, one.separator
        ))),
        [table, ..] => Ok(table.separator),
        [] => {
            let widest = samples.iter().rev().max_by_key(|sample| sample.table().0.len());
            Ok(widest.map_or(',', |sample| sample.separator))
        }
    }
}

/// What is wrong with the quotes of a record. Spark's parser would make something of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BadQuote {
    /// A quoted value has not ended.
    Open,
    /// A value goes on behind its closing quote.
    Stray,
}

pub fn check_quotes(mut record: &[u8], dialect: &Dialect) -> Result<(), BadQuote> {
    let Some(quote) = dialect.quote.filter(|quote| memchr::memchr(*quote, record).is_some()) else {
        return Ok(());
    };
    let separator = dialect.separator.as_slice();
    let without_spaces = |text| skip_spaces(text, separator);

    loop {
        if dialect.trims_start {
            record = without_spaces(record);
        }
        if let Some(mut inside) = record.strip_prefix(&[quote]) {
            record = loop {
                inside = match inside {
                    [] => return Err(BadQuote::Open),
                    [escape, next, rest @ ..]
                        if Some(*escape) == dialect.escape && (*next == quote || next == escape) =>
                    {
                        rest
                    }
                    [byte, rest @ ..] if *byte == quote => break without_spaces(rest),
                    [_, rest @ ..] => rest,
                };
            };
            if !record.is_empty() && !record.starts_with(separator) {
                return Err(BadQuote::Stray);
            }
        }
        match record.windows(separator.len()).position(|part| part == separator) {
            Some(end) => record = &record[end + separator.len()..],
            None => return Ok(()),
        }
    }
}

fn skip_spaces<'a>(mut text: &'a [u8], separator: &[u8]) -> &'a [u8] {
    while let [..=b' ', rest @ ..] = text
        && !text.starts_with(separator)
    {
        text = rest;
    }
    text
}
