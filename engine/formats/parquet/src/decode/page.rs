//! A chunk's pages. Each tells, row after row, where its values are; none is converted here.

#[cfg(target_arch = "x86_64")]
use super::avx2::Avx2;
use super::hybrid::{self, Hybrid, SLACK};
use super::values::{Kind, NULL, Values, length_at};
use super::{corrupt, snappy};
use arrow::buffer::BooleanBuffer;
use bytes::{Buf, Bytes};
use parquet::basic::{Compression, Encoding};
use parquet::column::page::{Page, PageReader};
use parquet::errors::{ParquetError, Result};
use parquet::file::metadata::ColumnChunkMetaData;
use parquet::file::reader::{ChunkReader, Length};
use parquet::file::serialized_reader::SerializedPageReader;
use parquet::schema::types::ColumnDescPtr;
use std::ops::Range;
use std::sync::Arc;

/// Where no more than one row in so many is wanted, its code is looked up instead of unpacking all.
const FEW_ROWS: usize = 12;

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
    /// Has been told that nothing is compressed, so a look at a page costs nothing.
    raw: SerializedPageReader<Chunk>,
    /// Follows it, for codecs other than [`snappy`].
    decompressing: Option<SerializedPageReader<Chunk>>,
    next: Option<Page>,
    is_snappy: bool,
    has_levels: bool,
    column: ColumnDescPtr,
    kind: Kind,
    pub dictionary: Option<Values>,
}

impl Pages {
    pub fn new(bytes: Bytes, column: &ColumnChunkMetaData, kind: Kind) -> Result<Self> {
        let is_snappy = column.compression() == Compression::SNAPPY;
        let raw = column.clone().into_builder().set_compression(Compression::UNCOMPRESSED).build()?;
        let chunk = Arc::new(Chunk { start: column.byte_range().0, bytes });
        let reader = |column| SerializedPageReader::new(Arc::clone(&chunk), column, 0, None);
        let is_ours = is_snappy || column.compression() == Compression::UNCOMPRESSED;
        Ok(Self {
            raw: reader(&raw)?,
            decompressing: (!is_ours).then(|| reader(column)).transpose()?,
            next: None,
            is_snappy,
            has_levels: column.column_descr().max_def_level() > 0,
            column: column.column_descr_ptr(),
            kind,
            dictionary: (kind == Kind::Boolean).then(Values::booleans),
        })
    }

    /// The rows of the next data page.
    pub fn peek(&mut self) -> Result<usize> {
        loop {
            if self.next.is_none() {
                self.next = self.raw.get_next_page()?;
            }
            let page = self.next.as_ref().ok_or_else(|| corrupt("a column lacks rows"))?;
            if page.is_data_page() {
                return Ok(page.num_values() as usize);
            }
            let Some(Page::DictionaryPage {
                buf,
                num_values,
                encoding: Encoding::PLAIN | Encoding::PLAIN_DICTIONARY,
                ..
            }) = self.take()?
            else {
                return Err(corrupt("a dictionary is not plain"));
            };
            if self.dictionary.is_some() {
                return Err(corrupt("a column has a dictionary too many"));
            }
            self.dictionary = Some(Values::dictionary(self.plain(buf)?, num_values as usize, self.kind)?);
        }
    }

    /// The page that [`Self::peek`] has looked at.
    pub fn skip(&mut self) -> Result<()> {
        self.next = None;
        let Some(reader) = &mut self.decompressing else { return Ok(()) };
        // Only after a look does it know that the page is one of data. It would panic at a header that `raw` has refused.
        reader.peek_next_page()?;
        reader.skip_next_page()
    }

    fn take(&mut self) -> Result<Option<Page>> {
        let raw = self.next.take();
        self.decompressing.as_mut().map_or(Ok(raw), PageReader::get_next_page)
    }

    pub fn open(&mut self) -> Result<DataPage> {
        let (rows, levels, encoding, mut bytes) = match self.take()? {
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
        let nulls = levels.map(|levels| hybrid::nulls(&levels, rows as usize)).transpose()?.flatten();
        let cursor = match (encoding, self.kind) {
            (Encoding::PLAIN, Kind::Boolean) => Cursor::Codes(Hybrid::bits(bytes)),
            (Encoding::RLE, Kind::Boolean) if bytes.is_empty() => Cursor::Codes(Hybrid::bits(bytes)),
            (Encoding::RLE, Kind::Boolean) => Cursor::Codes(Hybrid::new(counted(&mut bytes)?, 1)),
            (Encoding::PLAIN, kind) => Cursor::Plain { values: Values::plain(bytes, kind), next: 0 },
            (Encoding::RLE_DICTIONARY | Encoding::PLAIN_DICTIONARY, _) => {
                // A page of nothing but NULLs may be empty.
                let width = bytes.try_get_u8().unwrap_or(0);
                Cursor::Codes(Hybrid::new(bytes, width))
            }
            (other, kind) => {
                let count =
                    (rows as usize).saturating_sub(nulls.as_ref().map_or(0, BooleanBuffer::count_set_bits));
                let bytes = super::unlisted::as_plain(bytes, count, other, &self.column)?;
                Cursor::Plain { values: Values::plain(bytes, kind), next: 0 }
            }
        };
        Ok(DataPage {
            left: rows as usize,
            nulls,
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
    /// Of all its rows.
    nulls: Option<BooleanBuffer>,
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

    /// Writes the slots of the next rows, and says whether one is [`NULL`]. `slots` has [`SLACK`] behind them; `dense` is room to work in.
    pub fn read(&mut self, slots: &mut [u32], rows: usize, dense: &mut Vec<u32>) -> Result<bool> {
        let nulls = self.nulls.as_ref().map(|all| all.slice(all.len() - self.left, rows));
        self.left -= rows;
        let missing = nulls.as_ref().map_or(0, BooleanBuffer::count_set_bits);
        let Some(nulls) = nulls.filter(|_| missing > 0) else {
            return self.read_present(slots, rows).map(|()| false);
        };
        dense.resize(dense.len().max(rows + SLACK), 0);
        self.read_present(dense, rows - missing)?;
        hybrid::expand(&nulls, dense, slots);
        Ok(true)
    }

    /// As [`Self::read`], but only the slots of `wanted` rows have to be written. They ascend, and lie within `rows`, which say
    /// where in `slots` the next rows belong.
    pub fn read_some(
        &mut self,
        slots: &mut [u32],
        rows: Range<usize>,
        wanted: &[u32],
        dense: &mut Vec<u32>,
    ) -> Result<bool> {
        let (Cursor::Codes(codes), true) = (&mut self.cursor, wanted.len() * FEW_ROWS <= rows.len()) else {
            return self.read(&mut slots[rows.start..], rows.len(), dense);
        };
        let nulls = self.nulls.as_ref().map(|all| all.slice(all.len() - self.left, rows.len()));
        self.left -= rows.len();

        // For each 64 rows, which are NULL and how many before them.
        let mut missing = 0;
        let chunks = nulls.as_ref().map(BooleanBuffer::bit_chunks);
        let words = chunks.iter().flat_map(|chunks| chunks.iter_padded());
        let words = Vec::from_iter(words.map(|word| {
            let before = missing;
            missing += word.count_ones();
            (word, before)
        }));
        let place = |row: u32| {
            let at = row - rows.start as u32;
            let (word, before) = words.get(at as usize / 64).copied().unwrap_or_default();
            (word >> (at % 64) & 1 == 0).then(|| at - before - (word & !(u64::MAX << (at % 64))).count_ones())
        };

        dense.clear();
        for row in wanted {
            let place = place(*row);
            slots[*row as usize] = place.map_or(NULL, |_| dense.len() as u32);
            dense.extend(place);
        }
        codes.pick(dense, rows.len() - missing as usize)?;
        check_codes(dense, self.codes)?;
        for row in wanted {
            let slot = &mut slots[*row as usize];
            *slot = *dense.get(*slot as usize).unwrap_or(&NULL);
        }
        Ok(missing > 0)
    }

    fn read_present(&mut self, room: &mut [u32], count: usize) -> Result<()> {
        if let Cursor::Codes(codes) = &mut self.cursor {
            codes.read(room, count)?;
        }
        let slots = &mut room[..count];
        match &mut self.cursor {
            Cursor::Codes(_) => check_codes(slots, self.codes)?,
            Cursor::Plain { values, next } if matches!(self.kind, Kind::Bytes { .. }) => {
                *next = text_slots(values.bytes(), *next, slots)
                    .ok_or_else(|| corrupt("a page ends within a value"))?;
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

fn check_codes(codes: &[u32], dictionary_size: usize) -> Result<()> {
    match codes.is_empty() || greatest(codes) < u32::try_from(dictionary_size).unwrap_or(NULL) {
        true => Ok(()),
        false => Err(corrupt("a code is not in the dictionary")),
    }
}

fn greatest(codes: &[u32]) -> u32 {
    #[cfg(target_arch = "x86_64")]
    if let Some(avx2) = Avx2::detect() {
        return avx2.enabled(
            #[inline(always)]
            || codes.iter().copied().fold(0, u32::max),
        );
    }
    codes.iter().copied().fold(0, u32::max)
}

/// Notes where each text begins, from `at` on, and gives the end of the last. `None` if the bytes end before.
fn text_slots(bytes: &[u8], mut at: usize, slots: &mut [u32]) -> Option<usize> {
    /// Each length is found by the one before, so that a walk waits for every load. Keys and digests have one length: after so many
    /// equal ones the next are only checked.
    const ALIKE: usize = 64;
    let mut usual_length = None;
    for block in slots.chunks_mut(ALIKE) {
        let first = at;
        if let Some(length) = usual_length
            && let Some(texts) = bytes.get(at..at + block.len() * (4 + length))
            && texts
                .chunks_exact(4 + length)
                .fold(true, |all, text| all & text.starts_with(&(length as u32).to_le_bytes()))
        {
            block.iter_mut().zip((at..).step_by(4 + length)).for_each(|(slot, at)| *slot = at as u32);
            at += texts.len();
            continue;
        }
        let mut length = 0;
        for slot in &mut *block {
            *slot = at as u32;
            length = length_at(bytes, at)?;
            at += 4 + length;
        }
        usual_length = (at - first == block.len() * (4 + length)).then_some(length);
    }
    Some(at)
}
