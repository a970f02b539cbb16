//! The order of rows, found one machine word of their keys at a time. Only rows that tie so far are sorted by the next word.

use arrow::array::{Array, ArrayRef, AsArray, BinaryArray, BinaryViewArray};
use arrow::buffer::NullBuffer;
use arrow::compute::SortOptions;
use arrow::datatypes::{ArrowNativeType, DataType, Decimal128Type};
use arrow::row::{RowConverter, Rows, SortField};
use datafusion::error::Result;
use std::ops::Range;
use std::sync::Arc;

const SIGN: u64 = 1 << 63;
/// A word has so many bytes of a text. Its lowest byte counts those that are left, up to one more.
const WORD_BYTES: usize = 7;
/// One step sorts at least so many rows.
const STEP_ROWS: usize = 1 << 14;

/// A row's current word, and its index.
type Entry = (u64, u32);
/// Gives entries their words, at an offset into their values.
type Load = Box<dyn Fn(&mut [Entry], usize) + Send>;

/// A key, or a part of one.
struct Level {
    load: Load,
    /// All ones for a descending key.
    flip: u64,
    /// Whether a value may have more words.
    is_text: bool,
}

impl Level {
    /// All NULLs tie.
    fn new(
        nulls: Option<NullBuffer>,
        is_descending: bool,
        word: impl Fn(usize, usize) -> u64 + Send + 'static,
    ) -> Self {
        let flip = if is_descending { u64::MAX } else { 0 };
        let load = move |entries: &mut [Entry], offset| {
            for (own, row) in entries {
                let is_null = nulls.as_ref().is_some_and(|nulls| nulls.is_null(*row as usize));
                *own = flip ^ if is_null { 0 } else { word(*row as usize, offset) };
            }
        };
        Self { load: Box::new(load), flip, is_text: false }
    }

    fn of_numbers<T: ArrowNativeType>(
        key: &ArrayRef,
        is_descending: bool,
        word: impl Fn(T) -> u64 + Send + 'static,
    ) -> Self {
        let data = key.to_data();
        let values =
            arrow::buffer::ScalarBuffer::<T>::new(data.buffers()[0].clone(), data.offset(), data.len());
        Self::new(key.logical_nulls(), is_descending, move |row, _| word(values[row]))
    }

    fn of_bytes<T: Send + 'static>(
        key: &ArrayRef,
        is_descending: bool,
        values: T,
        value: impl Fn(&T, usize) -> &[u8] + Send + 'static,
    ) -> Self {
        let word = move |row, offset: usize| {
            let rest = &value(&values, row)[offset..];
            match rest.first_chunk() {
                Some(eight) => u64::from_be_bytes(*eight) & !0xff | 8,
                None => {
                    rest.iter().rfold(0, |word, byte| word >> 8 | u64::from(*byte) << 56) | rest.len() as u64
                }
            }
        };
        Self { is_text: true, ..Self::new(key.logical_nulls(), is_descending, word) }
    }
}

/// As `total_cmp` orders a float with these upper bits.
fn of_float(bits: u64) -> u64 {
    if bits < SIGN { bits | SIGN } else { !bits }
}

fn add_levels(key: &ArrayRef, options: SortOptions, levels: &mut Vec<Level>) -> Result<()> {
    use DataType::*;
    if let Some(nulls) = key.logical_nulls().filter(|nulls| nulls.null_count() > 0) {
        levels.push(Level::new(Some(nulls), !options.nulls_first, |_, _| 1));
    }
    let down = options.descending;
    let last = match key.data_type() {
        Int32 | Date32 => Level::of_numbers(key, down, |bits: u32| u64::from(bits) << 32 ^ SIGN),
        Int64 | Timestamp(..) => Level::of_numbers(key, down, |bits: u64| bits ^ SIGN),
        Float64 => Level::of_numbers(key, down, of_float),
        Decimal128(..) => {
            let clamped = |value: i128| value.clamp(i64::MIN.into(), i64::MAX.into());
            levels.push(Level::of_numbers(key, down, move |value| clamped(value) as u64 ^ SIGN));
            if key.as_primitive::<Decimal128Type>().values().iter().all(|value| clamped(*value) == *value) {
                return Ok(());
            }
            levels.push(Level::of_numbers(key, down, |value: i128| (value >> 64) as u64 ^ SIGN));
            Level::of_numbers(key, down, |value: i128| value as u64)
        }
        Utf8 => {
            Level::of_bytes(key, down, BinaryArray::from(key.as_string::<i32>().clone()), BinaryArray::value)
        }
        Utf8View => {
            Level::of_bytes(key, down, key.as_string_view().clone().to_binary_view(), BinaryViewArray::value)
        }
        other => {
            let rows = RowConverter::new(vec![SortField::new_with_options(other.clone(), options)])?
                .convert_columns(&[Arc::clone(key)])?;
            Level::of_bytes(key, false, rows, |rows: &Rows, row| rows.row(row).data())
        }
    };
    levels.push(last);
    Ok(())
}

/// For each value a word. Of two values, in any arrays of this type, the one with the smaller word comes first.
pub fn leading_words(key: &ArrayRef, options: SortOptions) -> Result<Vec<u64>> {
    let (mut levels, mut entries) = (Vec::new(), Vec::from_iter((0..key.len() as u32).map(|row| (0, row))));
    add_levels(key, options, &mut levels)?;
    let nulls = key.logical_nulls().filter(|nulls| nulls.null_count() > 0);
    (levels[usize::from(nulls.is_some())].load)(&mut entries, 0);
    let of_null = if options.nulls_first { 0 } else { u64::MAX };
    Ok(entries
        .iter()
        .map(
            |(word, row)| {
                if nulls.as_ref().is_some_and(|nulls| nulls.is_null(*row as usize)) { of_null } else { *word }
            },
        )
        .collect())
}

/// Rows that are equal before this level, and in it before this offset.
struct Tie {
    entries: Range<usize>,
    level: usize,
    offset: usize,
}

/// A stable sort, in steps.
pub struct Sorter {
    levels: Vec<Level>,
    entries: Vec<Entry>,
    ties: Vec<Tie>,
}

impl Sorter {
    /// What it needs for a row at most, besides the keys.
    pub const ROW_BYTES: usize = 2 * size_of::<Entry>() + size_of::<Tie>() / 2;

    /// There is a key at least.
    pub fn new(keys: &[(ArrayRef, SortOptions)], rows: u32) -> Result<Self> {
        let mut levels = Vec::new();
        keys.iter().try_for_each(|(key, options)| add_levels(key, *options, &mut levels))?;
        let all = Tie { entries: 0..rows as usize, level: 0, offset: 0 };
        Ok(Self { levels, entries: (0..rows).map(|row| (0, row)).collect(), ties: vec![all] })
    }

    /// After the last step, the rows' indexes in their order.
    pub fn step(&mut self) -> Option<Vec<u32>> {
        let mut sorted = 0;
        while sorted < STEP_ROWS {
            let Some(Tie { entries, level, offset }) = self.ties.pop() else {
                return Some(self.entries.iter().map(|(_, row)| *row).collect());
            };
            let (own, mut start, entries) = (&self.levels[level], entries.start, &mut self.entries[entries]);
            (own.load)(entries, offset);
            entries.sort_by_key(|(word, _)| *word);
            sorted += entries.len();
            for run in entries.chunk_by(|one, next| one.0 == next.0) {
                let goes_on = own.is_text && usize::from((run[0].0 ^ own.flip) as u8) > WORD_BYTES;
                let (level, offset) = if goes_on { (level, offset + WORD_BYTES) } else { (level + 1, 0) };
                if run.len() > 1 && level < self.levels.len() {
                    self.ties.push(Tie { entries: start..start + run.len(), level, offset });
                }
                start += run.len();
            }
        }
        None
    }
}
