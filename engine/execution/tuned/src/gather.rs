//! `take` from arrays that are larger than the CPU's caches. Arrow's kernel waits for each text's bytes before it asks for the next.

use crate::keys::{PACKED_ROWS, RowLayout, RowTable};
use arrow::array::{Array, ArrayRef, AsArray, StringArray, UInt32Array};
use arrow::buffer::{BooleanBuffer, NullBuffer, OffsetBuffer};
use arrow::compute::take;
use datafusion::error::Result;
use std::hint::black_box;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

const BLOCK_ROWS: usize = 128;
/// A column of texts gets a dictionary when it has given each of its rows so many times,
const USES_BEFORE_CODING: usize = 2;
/// if that has so many times fewer texts.
const SHRINKING_MIN: usize = 4;
/// A dictionary is not counted as the memory of an operator.
const CODED_BYTES_MAX: usize = 32 << 20;
/// Texts of fewer bytes in all are in a near cache.
const CACHED_BYTES: usize = 128 << 10;

/// A column from which rows are taken again and again, as from a join's build side.
pub struct GatheredColumn {
    values: ArrayRef,
    gathered_rows: AtomicUsize,
    dictionary: OnceLock<Option<Dictionary>>,
}

/// The texts of a dimension repeat: two bytes a row and the distinct texts stay in a cache, where the column would not.
struct Dictionary {
    codes: Vec<u16>,
    texts: ArrayRef,
}

impl Dictionary {
    fn of(column: &ArrayRef) -> Result<Option<Self>> {
        let suits = |texts: &StringArray| (CACHED_BYTES..CODED_BYTES_MAX).contains(&texts.value_data().len());
        let layout = RowLayout::new([column.data_type().clone()]);
        let Some(layout) = layout.filter(|_| column.as_string_opt().is_some_and(suits)) else {
            return Ok(None);
        };
        let layout = layout.widened(std::slice::from_ref(column));
        let distinct_max = (column.len() / SHRINKING_MIN).min(u16::MAX.into());

        let mut table = RowTable::new();
        let mut groups = Vec::new();
        let mut codes = Vec::with_capacity(column.len());
        for first in (0..column.len()).step_by(PACKED_ROWS) {
            let part = column.slice(first, PACKED_ROWS.min(column.len() - first));
            table.intern(&layout.pack(&[part])?, &mut groups);
            if table.len() > distinct_max {
                return Ok(None);
            }
            codes.extend(groups.iter().map(|group| *group as u16));
        }
        let distinct = Vec::from_iter((0..table.len()).map(|group| table.key(group)));
        Ok(layout.unpack(&distinct)?.pop().map(|texts| Self { codes, texts }))
    }
}

impl GatheredColumn {
    pub fn new(values: ArrayRef) -> Self {
        Self { values, gathered_rows: AtomicUsize::new(0), dictionary: OnceLock::new() }
    }

    /// As [`gather`].
    pub fn gather(&self, rows: &UInt32Array) -> Result<ArrayRef> {
        let gathered = self.gathered_rows.fetch_add(rows.len(), Ordering::Relaxed);
        if gathered > USES_BEFORE_CODING * self.values.len()
            && let Some(dictionary) = self.dictionary.get_or_init(|| Dictionary::of(&self.values).ok()?)
        {
            let codes = rows.values().iter().map(|row| u32::from(dictionary.codes[*row as usize]));
            return gather(&dictionary.texts, &UInt32Array::new(codes.collect(), rows.nulls().cloned()));
        }
        gather(&self.values, rows)
    }
}

/// Indexes are in range, also where they are NULL.
pub fn gather(column: &ArrayRef, rows: &UInt32Array) -> Result<ArrayRef> {
    let Some(texts) = column.as_string_opt::<i32>().filter(|texts| !texts.value_data().is_empty()) else {
        return Ok(take(column, rows, None)?);
    };
    let (offsets, all) = (texts.value_offsets(), texts.value_data());
    let own_nulls = texts.nulls().map(|nulls| {
        BooleanBuffer::collect_bool(rows.len(), |at| nulls.is_valid(rows.value(at) as usize)).into()
    });
    let nulls = NullBuffer::union(rows.nulls(), own_nulls.as_ref());
    let span =
        |row: &u32| Span { start: offsets[*row as usize] as u32, end: offsets[*row as usize + 1] as u32 };
    let mut spans: Vec<_> = rows.values().iter().map(span).collect();
    if let Some(nulls) = &nulls {
        (!nulls.inner()).set_indices().for_each(|at| spans[at] = Span { start: 0, end: 0 });
    }
    let lengths = spans.iter().map(|span| span.len());
    let total: usize = lengths.clone().sum();
    if i32::try_from(total).is_err() {
        return Err(arrow::error::ArrowError::OffsetOverflowError(total).into());
    }
    let bytes = match lengths.clone().fold(0, |all, length| all | length) {
        ..16 => copied::<16>(all, &spans, total),
        16..32 => copied::<32>(all, &spans, total),
        _ => copied::<64>(all, &spans, total),
    };
    // SAFETY: between two offsets lies one whole text of `texts`, or nothing. `nulls` is of the same rows.
    Ok(Arc::new(unsafe {
        StringArray::new_unchecked(OffsetBuffer::from_lengths(lengths), bytes.into(), nulls)
    }))
}

/// Where a text is among the bytes of its array.
#[derive(Clone, Copy)]
struct Span {
    start: u32,
    end: u32,
}

impl Span {
    fn len(self) -> usize {
        self.end.wrapping_sub(self.start) as usize
    }
}

/// A text of up to `SHORT` bytes is copied as one block, of which the next text overwrites the rest. `all` is not empty.
fn copied<const SHORT: usize>(all: &[u8], spans: &[Span], total: usize) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(total + SHORT);
    let byte_near = |at: u32| all[(at as usize).min(all.len() - 1)];
    for block in spans.chunks(BLOCK_ROWS) {
        if all.len() >= CACHED_BYTES {
            black_box(block.iter().fold(0, |seen, span| seen ^ byte_near(span.start) ^ byte_near(span.end)));
        }
        for span in block {
            let (rest, filled) = (&all[span.start as usize..], bytes.len() + span.len());
            match rest.first_chunk::<SHORT>().filter(|_| span.len() <= SHORT) {
                Some(short) => bytes.extend_from_slice(short),
                None => bytes.extend_from_slice(&rest[..span.len()]),
            }
            bytes.truncate(filled);
        }
    }
    bytes
}
