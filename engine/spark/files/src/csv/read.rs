//! Records of a CSV file as batches.

use super::CsvReadOptions;
use super::records::{Record, Records};
use crate::rows::{Parser, Rows};
use arrow::datatypes::Schema;
use arrow::record_batch::RecordBatch;
use datafusion::error::{DataFusionError, Result};
use firesteel_spark_functions::formats::bytes::{Block, lossy};
use firesteel_spark_functions::formats::csv_values::CsvValues;
use firesteel_spark_tree::Condition;
use std::sync::Arc;

pub struct Reader {
    reading: Arc<CsvReadOptions>,
    values: CsvValues,
    /// Which value of a record each column is; the column of malformed records has none.
    places: Vec<Option<usize>>,
    /// How many values a record has. Nobody looks when not all are read.
    width: Option<usize>,
    names: Vec<String>,
    rows: Rows,
    records: Records,
    /// Whether the next record is the header.
    at_header: bool,
}

impl Reader {
    /// `file` are the columns of a record, `wanted` those that are read.
    pub fn new(
        reading: Arc<CsvReadOptions>,
        file: &Schema,
        wanted: &[usize],
        batch_size: usize,
        at_start: bool,
    ) -> Result<Self> {
        let is_value = |at: &usize| file.field(*at).name() != &reading.corrupt;
        let values: Vec<usize> = (0..file.fields().len()).filter(is_value).collect();
        let places: Vec<Option<usize>> =
            wanted.iter().map(|at| values.iter().position(|value| value == at)).collect();
        let all_are_read = values.iter().all(|value| wanted.contains(value));
        Ok(Self {
            values: reading.values(),
            width: ((all_are_read || reading.checks_width) && !values.is_empty()).then_some(values.len()),
            names: values.iter().map(|at| file.field(*at).name().clone()).collect(),
            rows: Rows::new(
                Arc::new(file.project(wanted)?),
                places.iter().position(Option::is_none),
                reading.mode,
                batch_size,
            )?
            .with_units(reading.intervals.as_deref())?,
            places,
            records: Records::new(Arc::clone(&reading)),
            at_header: at_start && reading.header,
            reading,
        })
    }

    fn row(&mut self, block: Block<'_>, record: Record) -> Result<()> {
        let (tokens, mut spare) = (&self.records.tokens, String::new());
        let mut fits = self.width.is_none_or(|width| tokens.len() == width);
        for (column, place) in self.rows.fields.columns.iter_mut().zip(&self.places) {
            let Some(place) = place else { continue };
            match tokens.text(block, *place, &self.reading.empty, &mut spare) {
                Some(text) if text != self.reading.null => fits &= self.values.add(column, text)?,
                _ => column.null()?,
            }
        }
        let record = &block.bytes[record.start..record.end];
        let malformed = || {
            let record = String::from_utf8_lossy(record);
            let message = format!("a record does not fit its columns: {record}");
            Condition::new("MALFORMED_RECORD_IN_PARSING.WITHOUT_SUGGESTION", "22023", message)
                .with("badRecord", record)
                .with("failFastMode", "FAILFAST")
        };
        // Spark has decoded the line, so a malformed one has U+FFFD for bytes that are not UTF-8.
        let decoded = (!fits).then(|| lossy(record));
        self.rows.close(fits, decoded.as_deref().map_or(record, str::as_bytes), malformed)
    }

    /// No mode forgives a record that exceeds them.
    fn check_limits(&self, text: &[u8]) -> Result<()> {
        let (tokens, [columns, characters]) = (&self.records.tokens, self.reading.limits);
        let is_longer = |value: &[u8], most| value.len() > most && lossy(value).encode_utf16().count() > most;
        let mut read = self.places.iter().flatten().filter_map(|place| tokens.get(text, *place));
        let exceeded = match (columns, characters) {
            (Some(most), _) if tokens.len() > most => format!("more values than maxColumns={most}"),
            (_, Some(most)) if read.any(|token| is_longer(token.text, most)) => {
                format!("a value that is longer than maxCharsPerColumn={most}")
            }
            _ => return Ok(()),
        };
        let condition = Condition::new("MALFORMED_CSV_RECORD", "KD000", format!("a record has {exceeded}"));
        Err(DataFusionError::Execution(condition.carried()))
    }

    /// With `enforceSchema=false` a header has to name the schema's columns.
    fn check_names(&self, text: &[u8]) -> Result<()> {
        if !self.reading.checks_names {
            return Ok(());
        }
        let found = self.records.tokens.iter(text);
        let found: Vec<String> = found.map(|name| String::from_utf8_lossy(name.text).into_owned()).collect();
        let same = |(one, other): (&String, &String)| match self.reading.case_sensitive {
            true => one == other,
            false => one.to_lowercase() == other.to_lowercase(),
        };
        if found.len() == self.names.len() && found.iter().zip(&self.names).all(same) {
            return Ok(());
        }
        let message = format!(
            "a header names {}, and the schema {}; without enforceSchema=false columns go by their places",
            found.join(", "),
            self.names.join(", ")
        );
        let condition = Condition::new("INVALID_PARAMETER_VALUE", "22023", message)
            .raised_as("java.lang.IllegalArgumentException");
        Err(DataFusionError::Execution(condition.carried()))
    }
}

impl Parser for Reader {
    fn read(&mut self, text: &[u8], last: bool) -> Result<usize> {
        let (block, mut at) = (Block::new(text), 0);
        while let Some(record) = self.records.next(text, at, last) {
            if self.reading.limits != [None; 2] {
                self.check_limits(text)?;
            }
            match std::mem::take(&mut self.at_header) {
                true => self.check_names(text)?,
                false => self.row(block, record)?,
            }
            at = record.next;
        }
        Ok(at)
    }

    fn take(&mut self, last: bool) -> Result<Option<RecordBatch>> {
        self.rows.take(last)
    }
}
