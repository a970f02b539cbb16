//! What a CSV file's columns are called, and which types their values have: the narrowest that all of them fit.

use super::CsvReadOptions;
use super::misread::{self, SAMPLE_RECORDS, SampledRecord, USUAL_SEPARATORS};
use super::records::Records;
use crate::rows::Parser;
use crate::text;
use arrow::record_batch::RecordBatch;
use datafusion::error::Result;
use datafusion::object_store::{ObjectMeta, ObjectStore};
use firesteel_spark_functions::formats::bytes::Block;
use firesteel_spark_functions::formats::csv::{Token, Tokens};
use firesteel_spark_functions::formats::csv_values::{CsvValues, Guess};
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

/// One for each column.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Columns(pub Vec<Guess>);

impl Columns {
    pub fn look_at(
        &mut self,
        block: Block<'_>,
        tokens: &Tokens,
        reading: &CsvReadOptions,
        values: &CsvValues,
    ) {
        let mut spare = String::new();
        for (at, guess) in self.0.iter_mut().enumerate() {
            if *guess != Guess::Text
                && let Some(value) = tokens.text(block, at, &reading.empty, &mut spare)
                && !value.is_empty()
                && value != reading.null
            {
                *guess = values.widened(*guess, value);
            }
        }
    }

    /// Of another part of the files.
    pub fn merge(&mut self, other: &Self, reading: &CsvReadOptions) {
        for (at, other) in other.0.iter().enumerate() {
            match self.0.get_mut(at) {
                Some(guess) => *guess = guess.common(*other, &reading.patterns),
                None => self.0.push(*other),
            }
        }
    }

    pub fn types(&self) -> Vec<DataType> {
        self.0.iter().map(|guess| guess.data_type()).collect()
    }
}

/// Reads a part of the files and says in one row what its columns are.
pub struct SchemaInference {
    reading: Arc<CsvReadOptions>,
    values: CsvValues,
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
        Self { values: reading.values(), reading, records, first, columns, is_told: false }
    }
}

impl Parser for SchemaInference {
    fn read(&mut self, text: &[u8], last: bool) -> Result<usize> {
        let (block, mut at) = (Block::new(text), 0);
        while let Some(record) = self.records.next(text, at, last) {
            let is_header =
                self.first.as_ref().is_some_and(|first| first.as_bytes() == &text[record.start..record.end]);
            if !is_header {
                self.columns.look_at(block, &self.records.tokens, &self.reading, &self.values);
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
