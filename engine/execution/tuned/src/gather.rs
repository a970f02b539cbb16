//! `take` from arrays that are larger than the CPU's caches. Arrow's kernel waits for each text's bytes before it asks for the next.

use arrow::array::{Array, ArrayRef, AsArray, StringArray, UInt32Array};
use arrow::buffer::{BooleanBuffer, NullBuffer, OffsetBuffer};
use arrow::compute::take;
use datafusion::error::Result;
use std::hint::black_box;
use std::sync::Arc;

/// Texts up to this length are copied as one block, of which the next text overwrites the rest.
const SHORT_BYTES: usize = 64;
const BLOCK_ROWS: usize = 128;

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
    let span = |row: &u32| (offsets[*row as usize] as usize, offsets[*row as usize + 1] as usize);
    let mut spans: Vec<_> = rows.values().iter().map(span).collect();
    if let Some(nulls) = &nulls {
        (!nulls.inner()).set_indices().for_each(|at| spans[at] = (0, 0));
    }
    let lengths = spans.iter().map(|(start, end)| end - start);
    let total: usize = lengths.clone().sum();
    if i32::try_from(total).is_err() {
        return Err(arrow::error::ArrowError::OffsetOverflowError(total).into());
    }
    let (mut bytes, last) = (Vec::with_capacity(total + SHORT_BYTES), all.len() - 1);
    for block in spans.chunks(BLOCK_ROWS) {
        black_box(
            block.iter().fold(0, |seen, (start, end)| seen ^ all[last.min(*start)] ^ all[last.min(*end)]),
        );
        for &(start, end) in block {
            let filled = bytes.len() + (end - start);
            match all[start..].first_chunk::<SHORT_BYTES>().filter(|_| end - start <= SHORT_BYTES) {
                Some(short) => bytes.extend_from_slice(short),
                None => bytes.extend_from_slice(&all[start..end]),
            }
            bytes.truncate(filled);
        }
    }
    Ok(Arc::new(StringArray::try_new(OffsetBuffer::from_lengths(lengths), bytes.into(), nulls)?))
}
