//! Parquet's mixture of repeated and bit-packed numbers, in which it writes dictionary codes and which values are NULL. Runs are often
//! a dozen numbers short, so they are written in whole blocks, beyond their ends.

use super::corrupt;
use arrow::buffer::BooleanBuffer;
use bytes::Bytes;
use parquet::errors::{ParquetError, Result};
use std::hint::select_unpredictable;

/// So many numbers behind those that were asked for may be overwritten.
pub const SLACK: usize = 32;

pub struct Hybrid {
    data: Bytes,
    width: usize,
    run: Run,
    /// Unpacked with those before them, and not yet asked for.
    spare: Vec<u32>,
}

#[derive(Clone, Copy)]
struct Run {
    /// `None` for packed numbers.
    value: Option<u32>,
    /// Numbers that it still has.
    left: usize,
    /// Where its next packed number is, or else the next run.
    at: usize,
}

impl Run {
    #[inline]
    fn at(data: &[u8], at: usize, width: usize) -> Option<Self> {
        let (header, length) = varint(data.get(at..)?)?;
        let (at, count) = (at + length, header as usize >> 1);
        if header & 1 == 0 {
            let bytes = data.get(at..at + width.div_ceil(8))?;
            let value = bytes.iter().rev().fold(0, |value, byte| (value << 8) | u32::from(*byte));
            return Some(Self { value: Some(value), left: count, at: at + bytes.len() });
        }
        // Writers may leave out the padding of the last run.
        let there = data.len() - at;
        Some(Self {
            value: None,
            left: if count * width <= there { count * 8 } else { there * 8 / width },
            at,
        })
    }
}

fn too_few() -> ParquetError {
    corrupt("a page has fewer values than it says")
}

impl Hybrid {
    pub fn new(data: Bytes, width: u8) -> Self {
        Self { data, width: width.into(), run: Run { value: None, left: 0, at: 0 }, spare: Vec::new() }
    }

    /// One bit after the other, without a header.
    pub fn bits(data: Bytes) -> Self {
        Self { run: Run { value: None, left: data.len() * 8, at: 0 }, ..Self::new(data, 1) }
    }

    /// `out` has room for `count` numbers and [`SLACK`].
    pub fn read(&mut self, out: &mut [u32], count: usize) -> Result<()> {
        let spare = self.spare.len();
        out[..spare].copy_from_slice(&self.spare);
        macro_rules! by_width {
            ($($bits:literal)*) => {
                match self.width {
                    $($bits => self.runs::<$bits>(out, spare, count).ok_or_else(too_few)?,)*
                    _ => return Err(corrupt("codes of more than 32 bits")),
                }
            };
        }
        let end = by_width!(0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26 27 28 29 30 31 32);
        self.spare.clear();
        self.spare.extend_from_slice(&out[count..end]);
        Ok(())
    }

    /// Says how many numbers there are then: up to seven more than `count`.
    fn runs<const WIDTH: usize>(&mut self, out: &mut [u32], mut done: usize, count: usize) -> Option<usize> {
        let (data, mut run) = (&self.data[..], self.run);
        while done < count {
            if run.left == 0 {
                run = Run::at(data, run.at, WIDTH)?;
            }
            let mut taken = run.left.min(count - done);
            if let Some(value) = run.value {
                let (first, rest) = out[done..].as_chunks_mut::<SLACK>().0.split_first_mut()?;
                *first = [value; SLACK];
                rest.iter_mut()
                    .take(taken.saturating_sub(1) / SLACK)
                    .for_each(|block| *block = [value; SLACK]);
            } else {
                let groups = taken.div_ceil(8);
                unpack::<WIDTH>(data.get(run.at..)?, out[done..].as_chunks_mut().0.get_mut(..groups)?);
                (run.at, taken) = (run.at + groups * WIDTH, run.left.min(groups * 8));
            }
            (run.left, done) = (run.left - taken, done + taken);
        }
        self.run = run;
        Some(done)
    }
}

/// Eight numbers fill whole bytes, so all shifts are constants.
#[inline]
fn unpack<const WIDTH: usize>(data: &[u8], groups: &mut [[u32; 8]]) {
    let eight = |bytes: &[u8; 40]| {
        std::array::from_fn(|at| {
            let word = bytes[at * WIDTH / 8..].first_chunk().map_or(0, |word| u64::from_le_bytes(*word));
            ((word >> (at * WIDTH % 8)) & ((1 << WIDTH) - 1)) as u32
        })
    };
    let (mut rest, mut padded) = (data, [0; 40]);
    for group in groups {
        let (bytes, next) = match rest.first_chunk() {
            Some(bytes) => (bytes, &rest[WIDTH..]),
            None => {
                padded[..rest.len()].copy_from_slice(rest);
                (&padded, rest.get(WIDTH..).unwrap_or_default())
            }
        };
        (*group, rest) = (eight(bytes), next);
    }
}

/// From the levels of a flat column: a set bit for each row without a value. `None` where there is none.
pub fn nulls(levels: &[u8], rows: usize) -> Result<Option<BooleanBuffer>> {
    if rows == 0 || Run::at(levels, 0, 1).is_some_and(|run| run.value == Some(1) && run.left >= rows) {
        return Ok(None);
    }
    let (mut words, mut at, mut row) = (vec![0u64; rows / 64 + 2], 0, 0);
    let mut set = |row: usize, bits: u64| {
        let both = u128::from(bits) << (row % 64);
        words[row / 64] |= both as u64;
        words[row / 64 + 1] |= (both >> 64) as u64;
    };
    while row < rows {
        // A few packed bytes and a few values take turns where NULLs are scattered: both go the same way.
        if let Some(word) =
            levels.get(at..).and_then(<[u8]>::first_chunk).map(|word| u64::from_le_bytes(*word))
            && (word & 0xf1 == 1) | (word & 0xff81 == 0x100)
        {
            let (count, is_packed) = (word as usize >> 1 & 0x3f, word & 1 == 1);
            let packed = select_unpredictable(is_packed, count * 8, 0);
            set(row, !word >> 8 & !(u64::MAX << packed));
            (at, row) = (at + 1 + select_unpredictable(is_packed, count, 1), row + count.max(packed));
            continue;
        }
        let run = Run::at(levels, at, 1).ok_or_else(too_few)?;
        let count = run.left.min(rows - row);
        match run.value {
            Some(1) => {}
            Some(0) => (0..count)
                .step_by(64)
                .for_each(|first| set(row + first, u64::MAX >> (64 - (count - first).min(64)))),
            Some(_) => return Err(corrupt("a flat column has levels of a nested one")),
            None => levels[run.at..][..count.div_ceil(8)]
                .iter()
                .zip((row..).step_by(8))
                .for_each(|(byte, row)| set(row, (!byte).into())),
        }
        (at, row) = (run.at + if run.value.is_none() { run.left / 8 } else { 0 }, row + count);
    }
    Ok(Some(BooleanBuffer::new(words.into_iter().map(u64::to_le).collect(), 0, rows)))
}

/// A number of seven bits a byte, and its length.
#[inline]
pub fn varint(bytes: &[u8]) -> Option<(u32, usize)> {
    let mut number = 0u64;
    for (at, byte) in bytes.iter().take(5).enumerate() {
        number |= u64::from(byte & 0x7f) << (7 * at);
        if byte & 0x80 == 0 {
            return Some((number.try_into().ok()?, at + 1));
        }
    }
    None
}
