//! What a CSV file's columns are called, and which types their values have: the narrowest that all of them fit.

use super::misread::{self, SAMPLE_RECORDS, SampledRecord, USUAL_SEPARATORS};
use super::records::Records;
use super::{CsvReadOptions, read};
use crate::patterns::Clock;
use crate::rows::Parser;
use crate::text;
use arrow::record_batch::RecordBatch;
use datafusion::error::Result;
use datafusion::object_store::{ObjectMeta, ObjectStore};
use firesteel_spark_functions::formats::bytes::Block;
use firesteel_spark_functions::formats::csv::{Token, Tokens};
use firesteel_spark_functions::formats::numbers;
use firesteel_spark_tree::DataType;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::sync::Arc;

/// Names from a first record. Those that repeat are numbered, and so are those that are missing.
pub fn header<'a>(tokens: impl Iterator<Item = Token<'a>>, reading: &CsvReadOptions) -> Vec<String> {
    let names: Vec<String> = tokens.map(|token| String::from_utf8_lossy(token.text).into_owned()).collect();
    if !reading.header {
        return (0..names.len()).map(|at| format!("_c{at}")).collect();
    }
    let key = |name: &str| if reading.case_sensitive { name.to_owned() } else { name.to_lowercase() };
    let mut counts = HashMap::new();
    for name in &names {
        *counts.entry(key(name)).or_insert(0) += 1;
    }
    let name = |(at, name): (usize, &String)| match counts.get(&key(name)) {
        _ if name.is_empty() || *name == reading.null => format!("_c{at}"),
        Some(2..) => format!("{name}{at}"),
        _ => name.clone(),
    };
    names.iter().enumerate().map(name).collect()
}

/// What a column's values are, as far as they were seen.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Guess {
    Nothing,
    Integer,
    Long,
    Decimal { digits: u32 },
    Double,
    Date,
    TimestampNtz,
    Timestamp,
    Boolean,
    Text,
}

/// One for each column.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Columns(pub Vec<Guess>);

impl Columns {
    pub fn look_at(&mut self, block: Block<'_>, tokens: &Tokens, reading: &CsvReadOptions, clock: &Clock) {
        let mut spare = String::new();
        for (at, guess) in self.0.iter_mut().enumerate() {
            if *guess != Guess::Text
                && let Some(value) = tokens.text(block, at, &reading.empty, &mut spare)
                && !value.is_empty()
                && value != reading.null
            {
                let found = guess.of(value, reading, clock);
                if found != *guess {
                    *guess = guess.common(found, reading);
                }
            }
        }
    }

    /// Of another part of the files.
    pub fn merge(&mut self, other: &Self, reading: &CsvReadOptions) {
        for (at, other) in other.0.iter().enumerate() {
            match self.0.get_mut(at) {
                Some(guess) => *guess = guess.common(*other, reading),
                None => self.0.push(*other),
            }
        }
    }

    pub fn types(&self) -> Vec<DataType> {
        self.0.iter().map(|guess| guess.data_type()).collect()
    }
}

impl Guess {
    fn data_type(self) -> DataType {
        match self {
            Self::Nothing | Self::Text => DataType::String,
            Self::Integer => DataType::Integer,
            Self::Long => DataType::Long,
            Self::Decimal { digits } => {
                DataType::Decimal { precision: u8::try_from(digits).unwrap_or(38), scale: 0 }
            }
            Self::Double => DataType::Double,
            Self::Date => DataType::Date,
            Self::TimestampNtz => DataType::TimestampNtz,
            Self::Timestamp => DataType::Timestamp,
            Self::Boolean => DataType::Boolean,
        }
    }

    /// What one more value is. Types that were left behind are not tried again.
    fn of(self, value: &str, reading: &CsvReadOptions, clock: &Clock) -> Self {
        let begins = |at: Self| self.rank() <= at.rank();
        if begins(Self::Integer) && value.parse::<i32>().is_ok() {
            return Self::Integer;
        }
        if begins(Self::Long) && value.parse::<i64>().is_ok() {
            return Self::Long;
        }
        if begins(Self::Decimal { digits: 0 })
            && let Some(decimal) = reading
                .patterns
                .locale
                .decimal(value)
                .filter(|decimal| decimal.scale == 0 && decimal.precision() <= 38)
        {
            return Self::Decimal { digits: decimal.precision() };
        }
        if begins(Self::Double)
            && (numbers::Decimal::read_short(value).is_some()
                || numbers::double(value).is_some()
                || read::unordinary(value, reading).is_some())
        {
            return Self::Double;
        }
        if reading.prefers_date && begins(Self::Date) && clock.is_date(value) {
            return Self::Date;
        }
        if reading.patterns.infers_ntz && begins(Self::TimestampNtz) && clock.is_timestamp(value) {
            return Self::TimestampNtz;
        }
        if begins(Self::Timestamp) && clock.is_instant(value) {
            return Self::Timestamp;
        }
        match value.eq_ignore_ascii_case("true") || value.eq_ignore_ascii_case("false") {
            true => Self::Boolean,
            false => Self::Text,
        }
    }

    fn rank(self) -> u8 {
        match self {
            Self::Nothing | Self::Integer => 0,
            Self::Long => 1,
            Self::Decimal { .. } => 2,
            Self::Double => 3,
            Self::Date => 4,
            Self::TimestampNtz => 5,
            Self::Timestamp => 6,
            Self::Boolean => 7,
            Self::Text => 8,
        }
    }

    /// The type that has both.
    fn common(self, other: Self, reading: &CsvReadOptions) -> Self {
        use Guess::{Date, Decimal, Double, Integer, Long, Nothing, Text, Timestamp, TimestampNtz};
        /// A bigint may have as many.
        const LONG_DIGITS: u32 = 20;
        const INTEGER_DIGITS: u32 = 10;
        /// Dates in these patterns are timestamps to a cast.
        const ISO_DATES: [&str; 7] =
            ["yyyy-MM-dd", "yyyy-M-d", "yyyy-M-dd", "yyyy-MM-d", "yyyy-MM", "yyyy-M", "yyyy"];
        let patterns = &reading.patterns;
        let takes_dates = |pattern: &Option<String>| {
            pattern.is_none() && patterns.date.as_deref().is_none_or(|date| ISO_DATES.contains(&date))
        };
        match (self, other) {
            (one, other) if one == other => one,
            (Nothing, other) | (other, Nothing) => other,
            (Integer, Long) | (Long, Integer) => Long,
            (Integer, Decimal { digits }) | (Decimal { digits }, Integer) => {
                Decimal { digits: digits.max(INTEGER_DIGITS) }
            }
            (Long, Decimal { digits }) | (Decimal { digits }, Long) => {
                Decimal { digits: digits.max(LONG_DIGITS) }
            }
            (Decimal { digits: one }, Decimal { digits: other }) => Decimal { digits: one.max(other) },
            (Integer | Long | Decimal { .. }, Double) | (Double, Integer | Long | Decimal { .. }) => Double,
            (Date, Timestamp) | (Timestamp, Date) if takes_dates(&patterns.timestamp) => Timestamp,
            (Date, TimestampNtz) | (TimestampNtz, Date) if takes_dates(&patterns.timestamp_ntz) => {
                TimestampNtz
            }
            (TimestampNtz, Timestamp) | (Timestamp, TimestampNtz) => Timestamp,
            _ => Text,
        }
    }
}

/// Reads a part of the files and says in one row what its columns are.
pub struct SchemaInference {
    reading: Arc<CsvReadOptions>,
    clock: Clock,
    records: Records,
    /// Records that equal the first are headers.
    first: Option<String>,
    columns: Columns,
    is_told: bool,
}

impl SchemaInference {
    pub fn new(reading: Arc<CsvReadOptions>, first: Option<String>, width: usize) -> Self {
        let records = Records::new(Arc::clone(&reading));
        let columns = Columns(vec![Guess::Nothing; width]);
        Self { clock: reading.patterns.clock(), reading, records, first, columns, is_told: false }
    }
}

impl Parser for SchemaInference {
    fn read(&mut self, text: &[u8], last: bool) -> Result<usize> {
        let (block, mut at) = (Block::new(text), 0);
        while let Some(record) = self.records.next(text, at, last) {
            let is_header =
                self.first.as_ref().is_some_and(|first| first.as_bytes() == &text[record.start..record.end]);
            if !is_header {
                self.columns.look_at(block, &self.records.tokens, &self.reading, &self.clock);
            }
            at = record.next;
        }
        Ok(at)
    }

    fn take(&mut self, last: bool) -> Result<Option<RecordBatch>> {
        if !last || std::mem::replace(&mut self.is_told, true) {
            return Ok(None);
        }
        crate::infer::row(&self.columns).map(Some)
    }
}

pub struct FirstRecord {
    pub text: String,
    pub names: Vec<String>,
    /// Why the file looks misread, in words that follow its name.
    pub notice: Option<String>,
}

pub async fn first_record(
    store: &Arc<dyn ObjectStore>,
    file: &ObjectMeta,
    reading: &Arc<CsvReadOptions>,
) -> Result<Option<FirstRecord>> {
    text::begin(store, file, &reading.encoding, |text, last| {
        let mut records = Records::new(Arc::clone(reading));
        let record = records.next(text, 0, last)?;
        Some(FirstRecord {
            text: String::from_utf8_lossy(&text[record.start..record.end]).into_owned(),
            names: header(records.tokens.iter(text), reading),
            notice: notice_of_misreading(text, last, reading),
        })
    })
    .await
}

/// From as many records as the text has whole, so it costs no further request.
fn notice_of_misreading(text: &[u8], last: bool, reading: &Arc<CsvReadOptions>) -> Option<String> {
    let separator = String::from_utf8_lossy(&reading.dialect.separator);
    // Any other one was chosen on purpose, often to get whole lines.
    if !USUAL_SEPARATORS.iter().any(|usual| separator.chars().eq([*usual])) {
        return None;
    }

    let mut records = Records::new(Arc::clone(reading));
    let mut sample = Vec::new();
    let mut at = 0;
    while sample.len() < SAMPLE_RECORDS
        && let Some(record) = records.next(text, at, last)
    {
        sample.push(SampledRecord {
            text: String::from_utf8_lossy(&text[record.start..record.end]).into_owned(),
            values: records.tokens.iter(text).count(),
            filled_values: records.tokens.iter(text).filter(|token| !token.text.is_empty()).count(),
        });
        at = record.next;
    }
    misread::notice(&sample, &separator)
}
