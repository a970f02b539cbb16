//! The two passes over the records of a CSV file literal: the survey, and the read.

use super::columns::{ColumnSurvey, GivenFormats, Spelling, is_missing, is_typed};
use super::layout::{self, BadQuote, SEPARATOR_LINE, TITLE_ROWS_MAX};
use super::{NOT_UTF8, shown, unclear};
use crate::csv::{CsvReadOptions, Record, Records};
use crate::options::{Mode, raised};
use crate::patterns::Patterns;
use crate::rows::{Parser, Rows};
use arrow::datatypes::Schema;
use arrow::record_batch::RecordBatch;
use datafusion::error::Result;
use firesteel_spark_functions::formats::bytes::Block;
use firesteel_spark_functions::formats::csv_values::CsvValues;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

const TOTAL_LABELS: [&str; 9] =
    ["total", "totals", "subtotal", "grand total", "sum", "summe", "gesamt", "totale", "totaal"];

/// What every file of a CSV file literal has to look like.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CsvTable {
    /// The header up to its last name. It is empty without a header.
    pub header: Vec<String>,
    /// The fewest values of a record, and the most that are not empty.
    pub least_values: usize,
    pub width: usize,
    pub totals: TotalRows,
    /// One for each column, once the survey has decided them.
    pub spellings: Vec<Spelling>,
    /// Whether a file may be read in splits. The first split would have to reach a header below a title.
    pub has_splits: bool,
    /// Whether tasks of Spark or Firesteel have written all files, as their names show.
    pub is_of_tasks: bool,
    /// Whether a survey reports a flaw instead of failing, because other options may cure it.
    pub is_trial: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum TotalRows {
    Refused,
    Kept,
    Skipped,
}

/// Why a record is no row of the table.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Flaw {
    message: String,
    pub is_above_header: bool,
    pub has_open_quote: bool,
    /// Whether its bad quotes may be escaped with a backslash.
    pub has_escaped_quote: bool,
}

impl Flaw {
    fn new(record: &[u8], cause: &str) -> Self {
        Self { message: format!("the record '{}' {cause}", shown(record)), ..Self::default() }
    }

    fn above_header() -> Self {
        Self {
            message: "its first line is not the header".to_owned(),
            is_above_header: true,
            ..Self::default()
        }
    }

    fn of_quotes(record: &[u8], quote: BadQuote) -> Self {
        let cause = "has quotes that do not pair up; mend it, or say WITH (escape '\\\\') or WITH (quote '')";
        Self {
            has_open_quote: quote == BadQuote::Open,
            has_escaped_quote: memchr::memmem::find(record, b"\\\"").is_some(),
            ..Self::new(record, cause)
        }
    }

    fn raised(self) -> datafusion::error::DataFusionError {
        raised(unclear(self.message))
    }
}

/// The records that are rows: those below the header, without empty ones.
struct DataRecords {
    reading: Arc<CsvReadOptions>,
    table: Arc<CsvTable>,
    records: Records,
    /// The number of titles so far, until the header has come.
    titles: Option<usize>,
}

impl DataRecords {
    fn new(reading: &Arc<CsvReadOptions>, table: &Arc<CsvTable>, at_start: bool) -> Self {
        Self {
            records: Records::new(Arc::clone(reading)),
            titles: (at_start && reading.header).then_some(0),
            reading: Arc::clone(reading),
            table: Arc::clone(table),
        }
    }

    /// Moves `at` behind the next row, whose values [`Self::value`] then has.
    fn next(&mut self, block: Block<'_>, at: &mut usize, last: bool) -> Result<Option<Record>, Flaw> {
        while let Some(record) = self.records.next(block.bytes, *at, last) {
            *at = record.next;
            let is_first = self.titles.is_some() && self.table.has_splits;
            if self.is_row(block, record)? {
                return Ok(Some(record));
            }
            if is_first && (record.start > 0 || self.titles.is_some()) {
                return Err(Flaw::above_header());
            }
        }

        match self.titles.filter(|_| last) {
            Some(0) if self.table.has_splits && !block.bytes.is_empty() => Err(Flaw::above_header()),
            Some(1..) => {
                Err(Flaw { message: format!("it lacks the header {}", self.header()), ..Flaw::default() })
            }
            _ => Ok(None),
        }
    }

    /// `None` for NULL. The record is known to be UTF-8, so `spare` stays unused.
    fn value<'a>(&'a self, block: Block<'a>, at: usize, spare: &'a mut String) -> Option<&'a str> {
        let value = self.records.tokens.text(block, at, &self.reading.empty, spare)?;
        (value != self.reading.null && !value.is_empty()).then_some(value)
    }

    fn header(&self) -> String {
        format!("'{}'", shown(self.table.header.join(", ").as_bytes()))
    }

    fn is_row(&mut self, block: Block<'_>, record: Record) -> Result<bool, Flaw> {
        let text = &block.bytes[record.start..record.end];
        if block.checked(record.start..record.end).is_err() {
            return Err(Flaw::new(text, NOT_UTF8));
        }
        layout::check_quotes(text, &self.reading.dialect).map_err(|quote| Flaw::of_quotes(text, quote))?;

        let (tokens, table) = (&self.records.tokens, &self.table);
        let values = || tokens.iter(block.bytes).map(|token| token.text);
        let mut filled = values().filter(|value| !value.is_empty()).peekable();
        // A program writes a row of NULLs so, and a spreadsheet an empty row.
        let Some(first) = filled.next() else {
            return Ok(table.is_of_tasks && self.titles.is_none() && tokens.len() == table.width);
        };
        let has_values_behind =
            |width: usize| tokens.len() > width && values().skip(width).any(|value| !value.is_empty());

        if let Some(titles) = self.titles {
            let names = table.header.iter().map(String::as_bytes);
            if values().take(names.len()).eq(names) && !has_values_behind(table.header.len()) {
                self.titles = None;
            } else if titles < TITLE_ROWS_MAX
                && layout::may_be_title(1 + filled.count(), table.width)
                && !values().any(has_type)
            {
                self.titles = Some(titles + 1);
            } else if first != SEPARATOR_LINE.as_bytes() {
                let cause = format!(
                    "stands above or in the place of the header {}; delete it, or read the files one by one",
                    self.header()
                );
                return Err(Flaw::new(text, &cause));
            }
            return Ok(false);
        }

        if tokens.len() < table.least_values || has_values_behind(table.width) {
            let separator = String::from_utf8_lossy(&self.reading.dialect.separator);
            let cause = format!(
                "has {} values between {separator:?}, and the table has {} columns; mend it, delete any lines above \
                 the header, name another separator as in WITH (sep ';'), or read the file by Spark's rules as csv.`path`",
                tokens.len(),
                table.width
            );
            return Err(Flaw::new(text, &cause));
        }

        let label = first.strip_suffix(b":").unwrap_or(first);
        let is_total = table.totals != TotalRows::Kept
            && TOTAL_LABELS.iter().any(|total| label.eq_ignore_ascii_case(total.as_bytes()))
            && filled.peek().is_some()
            && filled.all(has_type);
        if is_total && table.totals == TotalRows::Refused {
            return Err(Flaw::new(
                text,
                "looks like totals; say WITH (totals 'skip') or WITH (totals 'keep')",
            ));
        }
        Ok(!is_total)
    }
}

fn has_type(value: &[u8]) -> bool {
    str::from_utf8(value).is_ok_and(is_typed)
}

/// What a part of the files has shown.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Survey {
    pub columns: Vec<ColumnSurvey>,
    pub flaw: Option<Flaw>,
}

/// Reads a part of the files, and gives its [`Survey`] as one row.
pub struct Surveyor {
    rows: DataRecords,
    given: GivenFormats,
    /// `None` once it has been given.
    survey: Option<Survey>,
}

impl Surveyor {
    pub fn new(reading: &Arc<CsvReadOptions>, table: &Arc<CsvTable>, at_start: bool) -> Self {
        let patterns = &reading.patterns;
        Self {
            rows: DataRecords::new(reading, table, at_start),
            given: GivenFormats {
                clock: patterns.clock(),
                has_date: patterns.date.is_some(),
                has_timestamp: patterns.timestamp.is_some(),
            },
            survey: Some(Survey { columns: vec![ColumnSurvey::default(); table.width], flaw: None }),
        }
    }
}

impl Parser for Surveyor {
    fn read(&mut self, text: &[u8], last: bool) -> Result<usize> {
        let Some(survey) = self.survey.as_mut().filter(|survey| survey.flaw.is_none()) else {
            return Ok(text.len());
        };
        let (block, mut at, mut spare) = (Block::new(text), 0, String::new());
        loop {
            match self.rows.next(block, &mut at, last) {
                Ok(Some(_)) => {}
                Ok(None) => return Ok(at),
                Err(flaw) if self.rows.table.is_trial => {
                    survey.flaw = Some(flaw);
                    return Ok(text.len());
                }
                Err(flaw) => return Err(flaw.raised()),
            }
            for (index, column) in survey.columns.iter_mut().enumerate() {
                if let Some(value) = self.rows.value(block, index, &mut spare) {
                    column.add(value, &self.given).map_err(raised)?;
                }
            }
        }
    }

    fn take(&mut self, last: bool) -> Result<Option<RecordBatch>> {
        self.survey.take_if(|_| last).as_ref().map(crate::infer::row).transpose()
    }
}

/// Reads the rows of files that have been surveyed.
pub struct LiteralReader {
    records: DataRecords,
    /// The index and the spelling of each column that is read.
    columns: Vec<(usize, Spelling)>,
    plain: CsvValues,
    with_given_formats: CsvValues,
    rows: Rows,
}

impl LiteralReader {
    /// `file` are the columns of a record, `wanted` those that are read.
    pub fn new(
        reading: &Arc<CsvReadOptions>,
        table: &Arc<CsvTable>,
        file: &Schema,
        wanted: &[usize],
        batch_size: usize,
        at_start: bool,
    ) -> Result<Self> {
        let iso = Patterns { zone: reading.patterns.zone.clone(), ..Patterns::default() };
        let spelling = |at: &usize| (*at, table.spellings.get(*at).copied().unwrap_or(Spelling::Text));
        Ok(Self {
            records: DataRecords::new(reading, table, at_start),
            columns: wanted.iter().map(spelling).collect(),
            plain: CsvValues::new(iso, reading.non_finite.clone()),
            with_given_formats: reading.values(),
            rows: Rows::new(Arc::new(file.project(wanted)?), None, Mode::FailFast, batch_size)?,
        })
    }
}

impl Parser for LiteralReader {
    fn read(&mut self, text: &[u8], last: bool) -> Result<usize> {
        let (block, mut at, mut spare) = (Block::new(text), 0, String::new());
        while let Some(record) = self.records.next(block, &mut at, last).map_err(Flaw::raised)? {
            let mut fits = true;
            for (column, (index, spelling)) in self.rows.fields.columns.iter_mut().zip(&self.columns) {
                let value = self.records.value(block, *index, &mut spare);
                let Some(value) = value.filter(|value| *spelling == Spelling::Text || !is_missing(value))
                else {
                    column.null()?;
                    continue;
                };
                let values =
                    if *spelling == Spelling::GivenFormat { &self.with_given_formats } else { &self.plain };
                fits &= spelling.to_plain(value).map_or(Ok(false), |plain| values.add(column, &plain))?;
            }

            let record = &text[record.start..record.end];
            self.rows.close(fits, record, || {
                unclear(format!(
                    "the record '{}' does not fit the types that were inferred; if the file has changed, run the \
                     statement again",
                    shown(record)
                ))
            })?;
        }
        Ok(at)
    }

    fn take(&mut self, last: bool) -> Result<Option<RecordBatch>> {
        self.rows.take(last)
    }
}
