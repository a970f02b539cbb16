//! Keys as a few machine words each: numbers, dates and short texts.

use arrow::array::{Array, ArrayData, ArrayRef, AsArray, StringArray, StringViewArray, make_array};
use arrow::buffer::{BooleanBuffer, Buffer, NullBuffer, OffsetBuffer};
use arrow::datatypes::{ArrowNativeType, DataType};
use datafusion::common::internal_err;
use datafusion::error::Result;
use std::sync::Arc;

/// Rows of more than eight words are padded to this, so that few widths are compiled.
pub const WORDS_MAX: usize = 12;
/// With its length. One long text widens all rows.
const TEXT_BYTES_MAX: usize = 48;
/// A view holds a text of so many bytes itself.
const INLINE_MAX: usize = 12;

#[derive(Clone, PartialEq)]
struct Key {
    data_type: DataType,
    /// A text has whole words: a byte for its length, its own bytes, and zeros.
    bytes: usize,
    /// Its first byte in a row. Small keys share a word.
    offset: usize,
}

#[derive(Clone, PartialEq)]
pub struct Layout {
    keys: Vec<Key>,
    /// Whether a row has a bit for each key that is NULL. They count down from the top of its last word.
    has_nulls: bool,
    pub width: usize,
}

pub(super) fn is_text(data_type: &DataType) -> bool {
    matches!(data_type, DataType::Utf8 | DataType::Utf8View)
}

/// The bytes that the longest text takes in a row.
fn text_bytes(column: &ArrayRef) -> usize {
    let longest = match (column.as_string_view_opt(), column.as_string_opt::<i32>()) {
        // Below 16, the bits of all lengths tell as much as the greatest.
        (Some(texts), _) if texts.data_buffers().is_empty() => {
            texts.views().iter().fold(0, |all, view| all | view) as u32
        }
        (Some(texts), _) => texts.lengths().fold(0, u32::max),
        (_, Some(texts)) => {
            texts.offsets().windows(2).map(|ends| ends[1].wrapping_sub(ends[0])).fold(0, i32::max) as u32
        }
        _ => return 0,
    };
    (longest as usize + 1).next_multiple_of(8)
}

impl Layout {
    /// The narrowest for these types, if they have one.
    pub fn new(types: impl IntoIterator<Item = DataType>) -> Option<Self> {
        let key = |data_type: DataType| {
            // Equal floats may have different bits.
            let fixed = data_type.primitive_width().filter(|bytes| *bytes <= 16 && !data_type.is_floating());
            Some(Key { bytes: if is_text(&data_type) { 8 } else { fixed? }, data_type, offset: 0 })
        };
        Self::of(types.into_iter().map(key).collect::<Option<_>>()?, false)
    }

    fn of(mut keys: Vec<Key>, has_nulls: bool) -> Option<Self> {
        let mut end = 0usize;
        for key in &mut keys {
            key.offset = end.next_multiple_of(key.bytes.min(8));
            end = key.offset + key.bytes;
        }
        let null_bits = if has_nulls { keys.len() } else { 0 };
        let words = (end * 8 + null_bits).div_ceil(64);
        let fits = words <= WORDS_MAX
            && (1..=64).contains(&keys.len())
            && keys.iter().all(|key| key.bytes <= TEXT_BYTES_MAX);
        fits.then_some(Self { keys, has_nulls, width: if words > 8 { WORDS_MAX } else { words } })
    }

    /// One that has room for these keys, too.
    pub fn widened(&self, columns: &[ArrayRef]) -> Option<Self> {
        let key = |(key, column): (&Key, &ArrayRef)| Key {
            bytes: key.bytes.max(text_bytes(column)),
            ..key.clone()
        };
        let has_nulls = self.has_nulls || columns.iter().any(|column| column.null_count() > 0);
        Self::of(self.keys.iter().zip(columns).map(key).collect(), has_nulls)
    }

    /// A text without room equals none that has room. A NULL without room has any words.
    pub fn pack(&self, columns: &[ArrayRef]) -> Result<Vec<u64>> {
        let width = self.width;
        let mut words = vec![0u64; columns.first().map_or(0, |column| column.len()) * width];
        for (number, (column, key)) in columns.iter().zip(&self.keys).enumerate() {
            let own = column.data_type();
            if is_text(own) != is_text(&key.data_type)
                || own.primitive_width() != key.data_type.primitive_width()
            {
                return internal_err!("a key of the type {own} instead of {}", key.data_type);
            }
            let (at, count, shift) = (key.offset / 8, key.bytes.div_ceil(8), key.offset % 8 * 8);
            let (data, rows) = (column.to_data(), words.chunks_exact_mut(width));
            match key.bytes {
                // Without the loop over a text's words, these take half as long.
                8 if is_text(own) => pack_texts(column, rows.map(|row| &mut row[at..][..1])),
                16 if is_text(own) => pack_texts(column, rows.map(|row| &mut row[at..][..2])),
                _ if is_text(own) => pack_texts(column, rows.map(|row| &mut row[at..][..count])),
                1 => rows
                    .zip(data.buffer::<u8>(0))
                    .for_each(|(row, value)| row[at] |= u64::from(*value) << shift),
                2 => rows
                    .zip(data.buffer::<u16>(0))
                    .for_each(|(row, value)| row[at] |= u64::from(*value) << shift),
                4 => rows
                    .zip(data.buffer::<u32>(0))
                    .for_each(|(row, value)| row[at] |= u64::from(*value) << shift),
                8 => rows
                    .zip(unaligned::<8>(&data))
                    .for_each(|(row, value)| row[at] = u64::from_ne_bytes(*value)),
                _ => rows.zip(unaligned::<16>(&data)).for_each(|(row, value)| {
                    let value = u128::from_ne_bytes(*value);
                    row[at..at + 2].copy_from_slice(&[value as u64, (value >> 64) as u64]);
                }),
            }
            let Some(nulls) = column.nulls().filter(|_| self.has_nulls) else { continue };
            for row in (!nulls.inner()).set_indices() {
                let row = &mut words[row * width..][..width];
                row[at..at + count].iter_mut().for_each(|word| *word &= !(low_bytes(key.bytes) << shift));
                row[width - 1] |= null_bit(number);
            }
        }
        Ok(words)
    }

    pub fn unpack(&self, words: &[u64]) -> Result<Vec<ArrayRef>> {
        fn buffer<T: ArrowNativeType>(values: impl Iterator<Item = T>) -> Buffer {
            Buffer::from_vec(values.collect())
        }
        let (width, count) = (self.width, words.len() / self.width);
        let column = |(number, key): (usize, &Key)| {
            let is_valid = |row: usize| words[(row + 1) * width - 1] & null_bit(number) == 0;
            let nulls = self.has_nulls.then(|| NullBuffer::new(BooleanBuffer::collect_bool(count, is_valid)));
            let nulls = nulls.filter(|nulls| nulls.null_count() > 0);
            let rows = words.chunks_exact(width).map(|row| &row[key.offset / 8..][..key.bytes.div_ceil(8)]);
            let shift = key.offset % 8 * 8;
            let values = match key.bytes {
                _ if is_text(&key.data_type) => return unpack_texts(key, rows, nulls),
                1 => buffer(rows.map(|own| (own[0] >> shift) as u8)),
                2 => buffer(rows.map(|own| (own[0] >> shift) as u16)),
                4 => buffer(rows.map(|own| (own[0] >> shift) as u32)),
                8 => buffer(rows.map(|own| own[0])),
                _ => buffer(rows.map(|own| u128::from(own[0]) | (u128::from(own[1]) << 64))),
            };
            Ok(make_array(
                ArrayData::builder(key.data_type.clone())
                    .len(count)
                    .add_buffer(values)
                    .nulls(nulls)
                    .build()?,
            ))
        };
        self.keys.iter().enumerate().map(column).collect()
    }
}

fn null_bit(key: usize) -> u64 {
    1 << (63 - key)
}

/// Intervals are aligned as their parts are.
fn unaligned<const BYTES: usize>(data: &ArrayData) -> &[[u8; BYTES]] {
    &data.buffers()[0].as_chunks().0[data.offset()..]
}

/// The mask of so many bytes of a word, or of all.
#[inline]
fn low_bytes(count: usize) -> u64 {
    const MASKS: [u64; 9] = [0, !0 >> 56, !0 >> 48, !0 >> 40, !0 >> 32, !0 >> 24, !0 >> 16, !0 >> 8, !0];
    MASKS[count.min(8)]
}

fn pack_texts<'a>(column: &ArrayRef, rows: impl Iterator<Item = &'a mut [u64]>) {
    let Some(texts) = column.as_string_view_opt() else {
        let texts = column.as_string::<i32>();
        let bytes = texts.value_data();
        return rows.zip(texts.offsets().windows(2)).for_each(|(words, ends)| {
            pack_text(&bytes[ends[0] as usize..], (ends[1] - ends[0]) as usize, words)
        });
    };
    for (words, view) in rows.zip(texts.views()) {
        let length = *view as u32 as usize;
        if length > INLINE_MAX {
            let buffer = texts.data_buffers().get((view >> 64) as u32 as usize);
            pack_text(
                buffer.and_then(|bytes| bytes.get((view >> 96) as usize..)).unwrap_or_default(),
                length,
                words,
            );
            continue;
        }
        words[0] = ((view >> 32) as u64) << 8 | length as u64;
        if let Some(second) = words.get_mut(1) {
            *second = (view >> 88) as u64;
        }
    }
}

/// `bytes` begin with the text. Whole words are read beyond its end and masked, so no branch depends on its length.
#[inline(always)]
fn pack_text(bytes: &[u8], length: usize, words: &mut [u64]) {
    let mut carried = length.min(u8::MAX.into()) as u64;
    for (index, word) in words.iter_mut().enumerate() {
        let rest = bytes.get(index * 8..).unwrap_or_default();
        let eight = match rest.first_chunk() {
            Some(eight) => u64::from_le_bytes(*eight),
            None => rest.iter().rfold(0, |word, byte| word << 8 | u64::from(*byte)),
        } & low_bytes(length.saturating_sub(index * 8));
        (*word, carried) = (eight << 8 | carried, eight >> 56);
    }
}

fn unpack_texts<'a>(
    key: &Key,
    rows: impl ExactSizeIterator<Item = &'a [u64]> + Clone,
    nulls: Option<NullBuffer>,
) -> Result<ArrayRef> {
    if key.data_type == DataType::Utf8View
        && rows.clone().all(|words| usize::from(words[0] as u8) <= INLINE_MAX)
    {
        let view = |words: &[u64]| {
            u128::from(*words.get(1).unwrap_or(&0)) << 88
                | u128::from(words[0] >> 8) << 32
                | u128::from(words[0] as u8)
        };
        let views: Vec<u128> = rows.clone().map(view).collect();
        if views.iter().fold(0, |all, view| all | view).to_le_bytes().is_ascii() && nulls.is_none() {
            // SAFETY: each view has its length, which is short, then ASCII bytes, and then the zeros of `pack`.
            return Ok(Arc::new(unsafe { StringViewArray::new_unchecked(views.into(), Vec::new(), None) }));
        }
    }
    let offsets = OffsetBuffer::<i32>::from_lengths(rows.clone().map(|words| usize::from(words[0] as u8)));
    let mut bytes = Vec::with_capacity(offsets[rows.len()] as usize + key.bytes);
    for (words, end) in rows.zip(&offsets[1..]) {
        bytes.extend_from_slice(&words[0].to_le_bytes()[1..]);
        words[1..].iter().for_each(|word| bytes.extend_from_slice(&word.to_le_bytes()));
        bytes.truncate(*end as usize);
    }
    let texts = StringArray::try_new(offsets, bytes.into(), nulls)?;
    Ok(match key.data_type {
        DataType::Utf8View => Arc::new(StringViewArray::from(&texts).gc()),
        _ => Arc::new(texts),
    })
}
