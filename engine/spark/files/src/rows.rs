//! What all text formats have in common: text goes in by and by, batches come out.

use crate::options::{Mode, raised};
use arrow::array::BooleanArray;
use arrow::compute::filter_record_batch;
use arrow::datatypes::SchemaRef;
use arrow::record_batch::{RecordBatch, RecordBatchOptions};
use datafusion::error::{DataFusionError, Result};
use firesteel_operators::batches::BATCH_BYTES;
use firesteel_sources::invalid_utf8;
use firesteel_spark_functions::formats::columns::{Column, Named};
use firesteel_spark_tree::{Condition, DataType};
use std::collections::VecDeque;

/// Makes batches of a file's text.
pub trait Parser: Send {
    /// Takes what is complete of the text, and says how much that was; the rest comes again with what follows it. `last`: nothing does.
    fn read(&mut self, text: &[u8], last: bool) -> Result<usize>;

    /// Says that the file has begun with a byte-order mark, which is no part of the text.
    fn note_mark(&mut self) {}

    /// The next batch that is full; the unfinished one at the end.
    fn take(&mut self, last: bool) -> Result<Option<RecordBatch>>;
}

/// Rows that are being read.
pub struct Rows {
    pub fields: Named,
    schema: SchemaRef,
    /// The column for records that do not fit.
    corrupt: Option<usize>,
    mode: Mode,
    batch_size: usize,
    count: usize,
    /// Of the records of these rows.
    bytes: usize,
    /// In the mode that leaves rows out: which stay.
    kept: Vec<bool>,
    full: VecDeque<RecordBatch>,
}

impl Rows {
    pub fn new(schema: SchemaRef, corrupt: Option<usize>, mode: Mode, batch_size: usize) -> Result<Self> {
        Ok(Self {
            fields: Named::new(schema.fields())?,
            schema,
            corrupt,
            mode,
            batch_size: batch_size.max(1),
            count: 0,
            bytes: 0,
            kept: Vec::new(),
            full: VecDeque::new(),
        })
    }

    /// `declared` is the user's schema as JSON, if it has intervals.
    pub fn with_units(mut self, declared: Option<&str>) -> Result<Self> {
        if let Some(declared) = declared {
            self.fields.set_units(&DataType::from_json(declared).map_err(raised)?);
        }
        Ok(self)
    }

    /// Whether it shows in the result that a record is malformed.
    pub fn tells_malformed(&self) -> bool {
        self.corrupt.is_some() || self.mode != Mode::Permissive
    }

    /// All columns but that for malformed records have got their value of this row.
    pub fn close(&mut self, fits: bool, record: &[u8], malformed: impl FnOnce() -> Condition) -> Result<()> {
        match self.mode {
            Mode::FailFast if !fits => return Err(DataFusionError::Execution(malformed().carried())),
            Mode::DropMalformed => self.kept.push(fits),
            Mode::FailFast | Mode::Permissive => {}
        }
        if let Some(column) = self.corrupt.and_then(|at| self.fields.columns.get_mut(at)) {
            match column {
                Column::Text(values) if !fits => values.append_value(invalid_utf8::kept(record)),
                _ => column.null()?,
            }
        }
        self.count += 1;
        self.bytes += record.len();
        if self.count >= self.batch_size || self.bytes >= BATCH_BYTES {
            self.finish()?;
        }
        Ok(())
    }

    fn finish(&mut self) -> Result<()> {
        self.bytes = 0;
        let columns = self.fields.columns.iter_mut().map(Column::finish).collect();
        let options = RecordBatchOptions::new().with_row_count(Some(std::mem::take(&mut self.count)));
        let batch = RecordBatch::try_new_with_options(self.schema.clone(), columns, &options)?;
        let kept = std::mem::take(&mut self.kept);
        self.full.push_back(match kept.contains(&false) {
            true => filter_record_batch(&batch, &BooleanArray::from(kept))?,
            false => batch,
        });
        Ok(())
    }

    pub fn take(&mut self, last: bool) -> Result<Option<RecordBatch>> {
        if last && self.count > 0 {
            self.finish()?;
        }
        Ok(self.full.pop_front())
    }
}

/// One line of a text: where it is, and where the next one begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Line {
    pub start: usize,
    pub end: usize,
    pub next: usize,
}

/// The line that begins at `start`, if all of it is there. Lines end with `\n`, `\r\n` or `\r`, unless something else is said.
pub fn line(text: &[u8], start: usize, last: bool, separator: Option<&str>) -> Option<Line> {
    let rest = text.get(start..).filter(|rest| !rest.is_empty())?;
    let found = match separator {
        Some(separator) => {
            memchr::memmem::find(rest, separator.as_bytes()).map(|end| (end, end + separator.len()))
        }
        None => memchr::memchr2(b'\n', b'\r', rest).and_then(|end| match &rest[end..] {
            [b'\r'] if !last => None,
            [b'\r', b'\n', ..] => Some((end, end + 2)),
            _ => Some((end, end + 1)),
        }),
    };
    let (end, next) = match found {
        Some(found) => found,
        None if last => (rest.len(), rest.len()),
        None => return None,
    };
    Some(Line { start, end: start + end, next: start + next })
}
