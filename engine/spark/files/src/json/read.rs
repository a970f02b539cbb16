//! Records of a JSON file as batches.

use super::JsonReadOptions;
use crate::rows::{self, Parser, Rows};
use arrow::datatypes::{DataType, SchemaRef};
use arrow::record_batch::RecordBatch;
use datafusion::error::Result;
use firesteel_spark_functions::formats::bytes::{Block, lossy};
use firesteel_spark_functions::formats::json_values::{JsonValues, Outcome, Parsed};
use firesteel_spark_functions::formats::tape::{Kind, Tape};
use firesteel_spark_tree::Condition;
use std::sync::Arc;

pub struct Reader {
    reading: Arc<JsonReadOptions>,
    values: JsonValues,
    rows: Rows,
    tape: Tape,
    /// Of the options' `defaults`.
    defaults: Tape,
    /// Where the column for malformed records is.
    corrupt: Option<usize>,
    /// A struct of the other columns.
    row_type: DataType,
    /// A whole file that is malformed is given with its byte-order mark.
    mark: &'static [u8],
}

impl Reader {
    pub fn new(reading: Arc<JsonReadOptions>, schema: SchemaRef, batch_size: usize) -> Result<Self> {
        let corrupt = schema.fields().iter().position(|field| *field.name() == reading.corrupt);
        let others = schema.fields().iter().filter(|field| *field.name() != reading.corrupt);
        let row_type = DataType::Struct(others.cloned().collect());

        let rows =
            Rows::new(schema, corrupt, reading.mode, batch_size)?.with_units(reading.intervals.as_deref())?;
        let values = JsonValues::new(reading.rules.clone());
        let mut defaults = Tape::default();
        if let Some(record) = &reading.defaults
            && defaults.read(record.as_bytes(), 0, reading.rules.grammar).is_none()
        {
            return datafusion::common::internal_err!("the defaults of a table are no JSON");
        }
        Ok(Self { values, reading, rows, tape: Tape::default(), defaults, corrupt, row_type, mark: &[] })
    }

    /// A line, or a file. It is given as bytes if it is not UTF-8.
    fn record(&mut self, mut record: Result<&str, &[u8]>) -> Result<()> {
        loop {
            let end = self.value(record)?;
            let Some(rest) = self.reading.rest(record, end) else { return Ok(()) };
            record = Ok(rest);
        }
    }

    /// Reads the first value of a record, and returns where it ends.
    fn value(&mut self, record: Result<&str, &[u8]>) -> Result<usize> {
        let grammar = self.reading.rules.grammar;
        let bytes = record.map_or_else(|bytes| bytes, str::as_bytes);
        if grammar.is_blank(bytes) {
            return Ok(bytes.len());
        }

        // What follows the first value is not looked at, so it may be any bytes.
        let text =
            record.unwrap_or_else(|bytes| bytes.utf8_chunks().next().map_or("", |chunk| chunk.valid()));
        if let Some(end) = self.tape.read(text.as_bytes(), 0, grammar) {
            return self.add_rows(text, bytes, true).map(|()| end);
        }

        let is_readable =
            self.reading.single_variant.is_none() && (record.is_ok() || self.reading.rules.is_of_bytes);
        match is_readable.then(|| self.values.recover(bytes, &self.row_type)).flatten() {
            Some(sound) if self.tape.read(sound.as_bytes(), 0, grammar).is_some() => {
                self.add_rows(&sound, bytes, false)?;
            }
            _ => self.add_row("", None, bytes, false)?,
        }
        Ok(bytes.len())
    }

    /// An object is a row, and an array has several. One of them that is malformed makes all so.
    fn add_rows(&mut self, text: &str, record: &[u8], is_sound: bool) -> Result<()> {
        let kind = |at: usize| self.tape.nodes[at].kind;
        if kind(0) == Kind::Object || self.reading.single_variant.is_some() {
            return self.add_row(text, Some(0), record, is_sound);
        }
        if kind(0) != Kind::Array || self.tape.inside(0).any(|at| kind(at) != Kind::Object) {
            return self.add_row(text, None, record, false);
        }

        let objects = Vec::from_iter(self.tape.inside(0));
        let json = Parsed { text, tape: &self.tape };
        let all_fit = is_sound
            && (!self.rows.tells_malformed() || self.values.all_fit(json, &self.row_type, &objects)?);
        objects.into_iter().try_for_each(|at| self.add_row(text, Some(at), record, all_fit))
    }

    fn add_row(&mut self, text: &str, value: Option<usize>, record: &[u8], is_sound: bool) -> Result<()> {
        let (json, fields) = (Parsed { text, tape: &self.tape }, &mut self.rows.fields);
        let fits = match (value, &self.reading.single_variant) {
            (Some(at), Some(name)) => match fields.places.get(name) {
                Some(place) => {
                    self.values.add_or_null(json, &mut fields.columns[*place], at)? == Outcome::Fits
                }
                None => true,
            },
            (Some(at), None) => {
                let defaults =
                    self.reading.defaults.as_deref().map(|text| Parsed { text, tape: &self.defaults });
                self.values.fields_or(defaults, json, fields, at, self.corrupt)?
            }
            (None, _) => fields.nulls(self.corrupt).map(|()| false)?,
        };

        let fits = fits && is_sound;
        // A row counts against its batch with its own bytes, and not with those of the array that it is in.
        let own = value.filter(|_| fits).map(|at| self.tape.nodes[at]);
        let record = own.and_then(|node| text.as_bytes().get(node.start..node.end)).unwrap_or(record);
        let marked = (!fits && !self.mark.is_empty()).then(|| [self.mark, record].concat());
        self.rows.close(fits, marked.as_deref().unwrap_or(record), || {
            let text = lossy(record);
            let message = format!("a record does not fit its columns: {text}");
            Condition::new("MALFORMED_RECORD_IN_PARSING.WITHOUT_SUGGESTION", "22023", message)
                .with("badRecord", text)
                .with("failFastMode", "FAILFAST")
        })
    }
}

impl Parser for Reader {
    fn read(&mut self, text: &[u8], last: bool) -> Result<usize> {
        if self.reading.multi_line {
            if !last {
                return Ok(0);
            }
            self.record(str::from_utf8(text).map_err(|_| text))?;
            return Ok(text.len());
        }
        let separator = self.reading.line_separator.clone();
        let (block, mut at) = (Block::new(text), 0);
        while let Some(line) = rows::line(text, at, last, separator.as_deref()) {
            self.record(block.checked(line.start..line.end))?;
            at = line.next;
        }
        Ok(at)
    }

    fn note_mark(&mut self) {
        self.mark = if self.reading.multi_line { "\u{feff}".as_bytes() } else { &[] };
    }

    fn take(&mut self, last: bool) -> Result<Option<RecordBatch>> {
        self.rows.take(last)
    }
}
