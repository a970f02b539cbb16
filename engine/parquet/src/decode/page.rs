//! A chunk's pages. Each tells, row after row, where its values are; none is converted here.

use super::hybrid::Hybrid;
use super::values::{Kind, NULL, Values, length_at};
use super::{corrupt, snappy};
use bytes::{Buf, Bytes};
use parquet::basic::{Compression, Encoding};
use parquet::column::page::{Page, PageReader};
use parquet::errors::{ParquetError, Result};
use parquet::file::metadata::ColumnChunkMetaData;
use parquet::file::reader::{ChunkReader, Length};
use parquet::file::serialized_reader::SerializedPageReader;
use std::sync::Arc;

/// The one part of a file that has been fetched.
struct Chunk {
    start: u64,
    bytes: Bytes,
}

impl Chunk {
    fn from(&self, start: u64) -> Result<Bytes> {
        let at = start.checked_sub(self.start).filter(|at| *at <= self.bytes.len() as u64);
        Ok(self.bytes.slice(at.ok_or_else(|| corrupt("a page lies outside of its column"))? as usize..))
    }
}

impl Length for Chunk {
    fn len(&self) -> u64 {
        self.start + self.bytes.len() as u64
    }
}

impl ChunkReader for Chunk {
    type T = bytes::buf::Reader<Bytes>;

    fn get_read(&self, start: u64) -> Result<Self::T> {
        Ok(self.from(start)?.reader())
    }

    fn get_bytes(&self, start: u64, length: usize) -> Result<Bytes> {
        front(&mut self.from(start)?, length)
    }
}

fn front(bytes: &mut Bytes, length: usize) -> Result<Bytes> {
    match length <= bytes.len() {
        true => Ok(bytes.split_to(length)),
        false => Err(corrupt("a page ends early")),
    }
}

/// What follows its own length.
fn counted(bytes: &mut Bytes) -> Result<Bytes> {
    let length = front(bytes, 4)?.get_u32_le();
    front(bytes, length as usize)
}

pub struct Pages {
    reader: SerializedPageReader<Chunk>,
    /// The library is told that such pages are not compressed: see [`snappy`].
    is_snappy: bool,
    has_levels: bool,
    kind: Kind,
    pub dictionary: Option<Values>,
}

impl Pages {
    pub fn new(bytes: Bytes, column: &ColumnChunkMetaData, kind: Kind) -> Result<Self> {
        let is_snappy = column.compression() == Compression::SNAPPY;
        let told = if is_snappy { Compression::UNCOMPRESSED } else { column.compression() };
        let told = column.clone().into_builder().set_compression(told).build()?;
        let chunk = Arc::new(Chunk { start: column.byte_range().0, bytes });
        Ok(Self {
            reader: SerializedPageReader::new(chunk, &told, 0, None)?,
            is_snappy,
            has_levels: column.column_descr().max_def_level() > 0,
            kind,
            dictionary: (kind == Kind::Boolean).then(Values::booleans),
        })
    }

    /// The rows of the next data page.
    pub fn peek(&mut self) -> Result<usize> {
        loop {
            let page = self.reader.peek_next_page()?.ok_or_else(|| corrupt("a column lacks rows"))?;
            if !page.is_dict {
                return page.num_levels.ok_or_else(|| corrupt("a page does not count its values"));
            }
            let Some(Page::DictionaryPage {
                buf,
                num_values,
                encoding: Encoding::PLAIN | Encoding::PLAIN_DICTIONARY,
                ..
            }) = self.reader.get_next_page()?
            else {
                return Err(corrupt("a dictionary is not plain"));
            };
            if self.dictionary.is_some() {
                return Err(corrupt("a column has a dictionary too many"));
            }
            self.dictionary = Some(Values::dictionary(self.plain(buf)?, num_values as usize, self.kind)?);
        }
    }

    pub fn skip(&mut self) -> Result<()> {
        self.reader.skip_next_page()
    }

    pub fn open(&mut self) -> Result<DataPage> {
        let (rows, levels, encoding, mut bytes) = match self.reader.get_next_page()? {
            Some(Page::DataPage { buf, num_values, encoding, def_level_encoding, .. }) => {
                let mut bytes = self.plain(buf)?;
                let levels = match (self.has_levels, def_level_encoding) {
                    (false, _) => None,
                    (true, Encoding::RLE) => Some(counted(&mut bytes)?),
                    (true, other) => return Err(unlisted(other)),
                };
                (num_values, levels, encoding, bytes)
            }
            Some(Page::DataPageV2 {
                mut buf,
                num_values,
                encoding,
                def_levels_byte_len,
                rep_levels_byte_len,
                is_compressed,
                ..
            }) => {
                front(&mut buf, rep_levels_byte_len as usize)?;
                let levels = front(&mut buf, def_levels_byte_len as usize)?;
                let bytes = if is_compressed { self.plain(buf)? } else { buf };
                (num_values, self.has_levels.then_some(levels), encoding, bytes)
            }
            _ => return Err(corrupt("a page of data is missing")),
        };
        let cursor = match (encoding, self.kind) {
            (Encoding::PLAIN, Kind::Boolean) => Cursor::Codes(Hybrid::bits(bytes)),
            (Encoding::RLE, Kind::Boolean) if bytes.is_empty() => Cursor::Codes(Hybrid::bits(bytes)),
            (Encoding::RLE, Kind::Boolean) => Cursor::Codes(Hybrid::new(counted(&mut bytes)?, 1)?),
            (Encoding::PLAIN, kind) => Cursor::Plain { values: Values::plain(bytes, kind), next: 0 },
            (Encoding::RLE_DICTIONARY | Encoding::PLAIN_DICTIONARY, _) => {
                // A page of nothing but NULLs may be empty.
                let width = bytes.try_get_u8().unwrap_or(0);
                Cursor::Codes(Hybrid::new(bytes, width)?)
            }
            (other, _) => return Err(unlisted(other)),
        };
        Ok(DataPage {
            left: rows as usize,
            levels: levels.map(|levels| Hybrid::new(levels, 1)).transpose()?,
            cursor,
            codes: self.dictionary.as_ref().map_or(0, Values::len),
            kind: self.kind,
        })
    }

    fn plain(&self, bytes: Bytes) -> Result<Bytes> {
        match self.is_snappy && !bytes.is_empty() {
            true => snappy::decompress(&bytes, self.kind.stored_bytes() == 8)
                .ok_or_else(|| corrupt("a page is not Snappy")),
            false => Ok(bytes),
        }
    }
}

fn unlisted(encoding: Encoding) -> ParquetError {
    ParquetError::General(format!(
        "a page is encoded as {encoding}, which the file's footer does not say\n\
         hint: firesteel.optimizer.excludedRules=SelectiveScan reads it"
    ))
}

enum Cursor {
    Codes(Hybrid),
    Plain { values: Values, next: usize },
}

pub struct DataPage {
    /// Rows that have not been passed.
    pub left: usize,
    levels: Option<Hybrid>,
    cursor: Cursor,
    /// The size of the dictionary.
    codes: usize,
    kind: Kind,
}

impl DataPage {
    /// `None` where slots are codes of the dictionary.
    pub fn values(&self) -> Option<&Values> {
        match &self.cursor {
            Cursor::Codes(_) => None,
            Cursor::Plain { values, .. } => Some(values),
        }
    }

    /// Writes the slots of the next rows, and says whether one is [`NULL`]. `levels` is room to work in.
    pub fn read(&mut self, slots: &mut [u32], levels: &mut Vec<u32>) -> Result<bool> {
        let present = self.present(slots.len(), levels)?;
        self.read_present(&mut slots[..present])?;
        if present == slots.len() {
            return Ok(false);
        }
        // From the end, so that no value is overwritten before it has moved.
        let mut from = present;
        for (row, level) in levels[..slots.len()].iter().enumerate().rev() {
            from = from.wrapping_sub(*level as usize);
            slots[row] = slots[from] | level.wrapping_sub(1);
        }
        const { assert!(NULL == 0u32.wrapping_sub(1)) };
        Ok(true)
    }

    /// Passes as many rows as `room` has.
    pub fn skip(&mut self, room: &mut [u32], levels: &mut Vec<u32>) -> Result<()> {
        let present = self.present(room.len(), levels)?;
        match &mut self.cursor {
            Cursor::Codes(codes) => codes.skip(present),
            Cursor::Plain { .. } => self.read_present(&mut room[..present]),
        }
    }

    /// How many of the next rows have a value. Unless all have, `levels` gets 1 for those that have and 0 for the others.
    fn present(&mut self, rows: usize, levels: &mut Vec<u32>) -> Result<usize> {
        self.left -= rows;
        let Some(defined) = &mut self.levels else { return Ok(rows) };
        if defined.skip_repeated(1, rows)? {
            return Ok(rows);
        }
        levels.resize(rows.max(levels.len()), 0);
        defined.read(&mut levels[..rows])?;
        match levels[..rows]
            .iter()
            .fold((0u32, 0), |(sum, bits), level| (sum.wrapping_add(*level), bits | level))
        {
            (present, 0 | 1) => Ok(present as usize),
            _ => Err(corrupt("a flat column has levels of a nested one")),
        }
    }

    fn read_present(&mut self, slots: &mut [u32]) -> Result<()> {
        match &mut self.cursor {
            Cursor::Codes(codes) => {
                codes.read(slots)?;
                let end = u32::try_from(self.codes).unwrap_or(NULL);
                if slots.iter().fold(false, |beyond, code| beyond | (*code >= end)) {
                    return Err(corrupt("a code is not in the dictionary"));
                }
            }
            Cursor::Plain { values, next } if matches!(self.kind, Kind::Bytes { .. }) => {
                let (bytes, mut at) = (values.bytes(), *next);
                for slot in slots {
                    *slot = at as u32;
                    at += 4 + length_at(bytes, at).ok_or_else(|| corrupt("a page ends within a value"))?;
                }
                *next = at;
            }
            Cursor::Plain { values, next } => {
                let first = *next as u32;
                *next += slots.len();
                if *next > values.len() {
                    return Err(corrupt("a page has fewer values than it says"));
                }
                slots.iter_mut().enumerate().for_each(|(at, slot)| *slot = first.wrapping_add(at as u32));
            }
        }
        Ok(())
    }
}
