//! A column chunk, window after window. A window is loaded once, as a slot for each row; filters and arrays then take what they need.

use super::hybrid::SLACK;
use super::page::{DataPage, Pages};
use super::values::{self, Kind, NULL, Part, Values};
use super::{Selection, corrupt};
use arrow::array::ArrayRef;
use arrow::buffer::{BooleanBuffer, NullBuffer};
use arrow::datatypes::DataType;
use bytes::Bytes;
use firesteel_sources::columnar::canonical_nans;
use parquet::basic::Encoding;
use parquet::errors::{ParquetError, Result};
use parquet::file::metadata::ColumnChunkMetaData;
use std::ops::Range;

pub struct Column {
    pages: Pages,
    kind: Kind,
    data_type: DataType,
    page: Option<DataPage>,
    rows: usize,
    /// Rows of the chunk that have been passed.
    position: usize,
    window: Range<usize>,
    /// Where each row of the window has its value. Only rows of pieces have a slot.
    slots: Vec<u32>,
    pieces: Vec<Piece>,
    has_nulls: bool,
    dense: Vec<u32>,
}

/// Rows of the window that are of one page.
struct Piece {
    rows: Range<usize>,
    /// `None`: the dictionary.
    values: Option<Values>,
}

impl Column {
    pub fn can_read(column: &ColumnChunkMetaData, data_type: &DataType) -> bool {
        let (descriptor, has_levels) = (column.column_descr(), column.column_descr().max_def_level() > 0);
        let has_runs = column.encodings().any(|encoding| encoding == Encoding::RLE);
        #[allow(deprecated)]
        let is_known = |encoding| match encoding {
            Encoding::PLAIN | Encoding::RLE | Encoding::PLAIN_DICTIONARY | Encoding::RLE_DICTIONARY => true,
            // Spark names it for levels that a column does not have.
            Encoding::BIT_PACKED => has_runs || !has_levels,
            _ => false,
        };
        let start = column.dictionary_page_offset().unwrap_or(column.data_page_offset());
        Kind::of(descriptor, data_type).is_some()
            && column.encodings().all(is_known)
            && start >= 0
            && column.compressed_size() >= 0
    }

    /// `bytes` are the whole chunk.
    pub fn new(bytes: Bytes, column: &ColumnChunkMetaData, data_type: &DataType) -> Result<Self> {
        let kind = Kind::of(column.column_descr(), data_type)
            .ok_or_else(|| ParquetError::NYI(format!("{} as {data_type}", column.column_path())))?;
        Ok(Self {
            pages: Pages::new(bytes, column, kind)?,
            kind,
            data_type: data_type.clone(),
            page: None,
            rows: column.num_values().try_into()?,
            position: 0,
            window: 0..0,
            slots: Vec::new(),
            pieces: Vec::new(),
            has_nulls: false,
            dense: Vec::new(),
        })
    }

    /// Makes the selected rows available, and so any fewer of them. Windows follow each other; some may be left out. A page without a
    /// selected row is not even decompressed.
    pub fn load(&mut self, selection: &Selection) -> Result<()> {
        let window = selection.window().clone();
        if self.window == window {
            return Ok(());
        }
        self.slots.resize(window.len() + SLACK, NULL);
        self.pieces.clear();
        self.has_nulls = false;
        while self.position < window.end {
            let left = match &self.page {
                Some(page) => page.left,
                None => self.pages.peek()?,
            };
            let end = self.position + left;
            if end > self.rows {
                return Err(corrupt("a page has more rows than its column"));
            }
            let rows =
                self.position.saturating_sub(window.start)..end.min(window.end).saturating_sub(window.start);
            let is_wanted = selection.within(&rows).map_or(rows.len(), <[u32]>::len) > 0;
            if !is_wanted && end <= window.end {
                if self.page.take().is_none() {
                    self.pages.skip()?;
                }
                self.position = end;
                continue;
            }
            if !is_wanted {
                break;
            }
            let page = match &mut self.page {
                Some(page) => page,
                none => none.insert(self.pages.open()?),
            };
            while self.position < window.start {
                let count = (window.start - self.position).min(window.len());
                page.read(&mut self.slots, count, &mut self.dense)?;
                self.position += count;
            }
            self.has_nulls |= match selection.within(&rows) {
                Some(wanted) => page.read_some(&mut self.slots, rows.clone(), wanted, &mut self.dense)?,
                None => page.read(&mut self.slots[rows.start..], rows.len(), &mut self.dense)?,
            };
            self.position += rows.len();
            self.pieces.push(Piece { rows, values: page.values().cloned() });
            self.page.take_if(|page| page.left == 0);
        }
        self.slots.truncate(window.len());
        self.window = window;
        Ok(())
    }

    /// The selected rows, which have been loaded.
    pub fn array(&self, selection: &Selection) -> Result<ArrayRef> {
        // Pages of nothing but NULLs need no dictionary.
        let none = Values::plain(Bytes::new(), self.kind);
        let part = |piece| {
            let Piece { rows, values }: &Piece = piece;
            let values = values.as_ref().or(self.pages.dictionary.as_ref()).unwrap_or(&none);
            match selection.within(rows) {
                None => Part { values, slots: &self.slots[rows.clone()], rows: None },
                rows => Part { values, slots: &self.slots, rows },
            }
        };
        let parts: Vec<Part> = self.pieces.iter().map(part).collect();
        let nulls = self.has_nulls.then(|| match selection.within(&(0..self.slots.len())) {
            None => BooleanBuffer::collect_bool(self.slots.len(), |row| self.slots[row] != NULL),
            Some(rows) => BooleanBuffer::collect_bool(rows.len(), |at| self.slots[rows[at] as usize] != NULL),
        });
        let nulls = nulls.map(NullBuffer::new).filter(|nulls| nulls.null_count() > 0);
        self.decoded(&parts, selection.len(), nulls)
    }

    fn decoded(&self, parts: &[Part], rows: usize, nulls: Option<NullBuffer>) -> Result<ArrayRef> {
        let array = values::array(parts, rows, nulls, self.kind, &self.data_type)?;
        canonical_nans(&array).map_err(|error| ParquetError::External(Box::new(error)))
    }

    /// The size of the dictionary, if all loaded rows are in it.
    pub fn codes(&self) -> Option<usize> {
        let dictionary = self.pages.dictionary.as_ref()?;
        self.pieces.iter().all(|piece| piece.values.is_none()).then(|| dictionary.len())
    }

    /// These entries of the dictionary. The one behind its last is NULL.
    pub fn entries(&self, codes: Range<usize>) -> Result<ArrayRef> {
        let values =
            self.pages.dictionary.as_ref().ok_or_else(|| ParquetError::NYI("no dictionary".to_owned()))?;
        let slots: Vec<u32> =
            codes.map(|code| if code < values.len() { code as u32 } else { NULL }).collect();
        let nulls = (slots.last() == Some(&NULL)).then(|| slots.iter().map(|slot| *slot != NULL).collect());
        self.decoded(&[Part { values, slots: &slots, rows: None }], slots.len(), nulls)
    }

    /// Keeps the rows whose [`entries`](Self::entries) pass.
    pub fn keep(&self, passes: &[bool], selection: &mut Selection) {
        let Some((null, passes)) = passes.split_last() else { return };
        selection.keep_by(&self.slots, |code| *passes.get(code as usize).unwrap_or(null));
    }
}
