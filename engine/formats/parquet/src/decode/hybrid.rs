//! Parquet's mixture of repeated and bit-packed numbers, in which it writes dictionary codes and which values are NULL. Runs are often
//! a dozen numbers short, so they are written in whole blocks, beyond their ends.

#[cfg(target_arch = "x86_64")]
use super::avx2::{Avx2, Unpacker};
use super::corrupt;
use super::values::NULL;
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
    #[cfg(target_arch = "x86_64")]
    unpacker: Option<Unpacker>,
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
    #[inline(always)]
    fn at(data: &[u8], at: usize, width: usize) -> Option<Self> {
        let (header, length) = varint(data.get(at..)?)?;
        let (at, count) = (at + length, header as usize >> 1);
        if header & 1 == 0 {
            let bytes = data.get(at..at + width.div_ceil(8))?;
            let value = match data[at..].first_chunk() {
                Some(word) => u32::from_le_bytes(*word) & !(u64::MAX << (8 * bytes.len())) as u32,
                None => bytes.iter().rev().fold(0, |value, byte| (value << 8) | u32::from(*byte)),
            };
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

fn too_wide() -> ParquetError {
    corrupt("codes of more than 32 bits")
}

impl Hybrid {
    pub fn new(data: Bytes, width: u8) -> Self {
        Self {
            data,
            width: width.into(),
            run: Run { value: None, left: 0, at: 0 },
            spare: Vec::new(),
            #[cfg(target_arch = "x86_64")]
            unpacker: Unpacker::new(width.into()),
        }
    }

    /// As on a CPU without vector instructions of ours.
    pub fn portable(self) -> Self {
        Self {
            #[cfg(target_arch = "x86_64")]
            unpacker: None,
            ..self
        }
    }

    /// One bit after the other, without a header.
    pub fn bits(data: Bytes) -> Self {
        Self { run: Run { value: None, left: data.len() * 8, at: 0 }, ..Self::new(data, 1) }
    }

    /// `out` has room for `count` numbers and [`SLACK`].
    pub fn read(&mut self, out: &mut [u32], count: usize) -> Result<()> {
        let spare = self.spare.len();
        out[..spare].copy_from_slice(&self.spare);
        let end = self.fill(out, spare, count)?;
        self.spare.clear();
        self.spare.extend_from_slice(&out[count..end]);
        Ok(())
    }

    /// Passes `count` numbers, and unpacks only a few: each of `places`, which ascend and are below `count`, becomes the number there.
    pub fn pick(&mut self, mut places: &mut [u32], count: usize) -> Result<()> {
        if self.width > 32 {
            return Err(too_wide());
        }
        let mut done = 0;
        while done < count {
            if self.spare.is_empty() && self.run.left == 0 {
                self.run = Run::at(&self.data, self.run.at, self.width).ok_or_else(too_few)?;
                continue;
            }
            let Run { value, left, at } = self.run;
            let wanted = count - done;
            let mut replace = |taken: usize, number: &dyn Fn(usize) -> u32| {
                while let Some(place) = places.first_mut().filter(|place| (**place as usize) < done + taken) {
                    *place = number(*place as usize - done);
                    places = &mut std::mem::take(&mut places)[1..];
                }
                done += taken;
            };

            let of_run = left.min(wanted);
            if !self.spare.is_empty() || value.is_none() && of_run < 8 {
                // A part of a group of eight.
                let taken = if self.spare.is_empty() { of_run } else { self.spare.len().min(wanted) };
                let mut numbers = [0; 8 + SLACK];
                self.read(&mut numbers, taken)?;
                replace(taken, &|place| numbers[place]);
            } else if let Some(value) = value {
                replace(of_run, &|_| value);
                self.run.left -= of_run;
            } else {
                let groups = of_run / 8;
                replace(groups * 8, &|place| packed_at(&self.data, at * 8 + place * self.width, self.width));
                self.run = Run { value, left: left - groups * 8, at: at + groups * self.width };
            }
        }
        Ok(())
    }

    /// Says how many numbers there are then: up to seven more than `count`.
    fn fill(&mut self, out: &mut [u32], done: usize, count: usize) -> Result<usize> {
        #[cfg(target_arch = "x86_64")]
        if let Some(unpacker) = self.unpacker {
            let end = unpacker.avx2.enabled(
                #[inline(always)]
                || self.runs(out, done, count, unpacker),
            );
            return end.ok_or_else(too_few);
        }
        macro_rules! by_width {
            ($($bits:literal)*) => {
                match self.width {
                    $($bits => self.runs(out, done, count, Portable::<$bits>).ok_or_else(too_few),)*
                    _ => Err(too_wide()),
                }
            };
        }
        by_width!(0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26 27 28 29 30 31 32)
    }

    #[inline(always)]
    fn runs(
        &mut self,
        out: &mut [u32],
        mut done: usize,
        count: usize,
        kernels: impl Kernels,
    ) -> Option<usize> {
        let (data, width, mut run) = (&self.data[..], self.width, self.run);
        while done < count {
            if run.left == 0 {
                run = Run::at(data, run.at, width)?;
            }
            let mut taken = run.left.min(count - done);
            if let Some(value) = run.value {
                let (first, rest) = out[done..].as_chunks_mut::<SLACK>().0.split_first_mut()?;
                kernels.repeat(value, first);
                rest.iter_mut()
                    .take(taken.saturating_sub(1) / SLACK)
                    .for_each(|block| kernels.repeat(value, block));
            } else {
                let groups = taken.div_ceil(8);
                kernels.unpack(data.get(run.at..)?, out[done..].as_chunks_mut().0.get_mut(..groups)?);
                (run.at, taken) = (run.at + groups * width, run.left.min(groups * 8));
            }
            (run.left, done) = (run.left - taken, done + taken);
        }
        self.run = run;
        Some(done)
    }
}

/// Writes the numbers of runs of one width.
pub(super) trait Kernels {
    fn repeat(&self, value: u32, block: &mut [u32; SLACK]);

    /// Numbers behind the end of `data` get any value.
    fn unpack(&self, data: &[u8], groups: &mut [[u32; 8]]);
}

struct Portable<const WIDTH: usize>;

impl<const WIDTH: usize> Kernels for Portable<WIDTH> {
    #[inline(always)]
    fn repeat(&self, value: u32, block: &mut [u32; SLACK]) {
        *block = [value; SLACK];
    }

    #[inline(always)]
    fn unpack(&self, data: &[u8], groups: &mut [[u32; 8]]) {
        unpack::<WIDTH>(data, groups);
    }
}

/// The number that begins at this bit.
#[inline]
fn packed_at(data: &[u8], bit: usize, width: usize) -> u32 {
    let bytes = data.get(bit / 8..).unwrap_or_default();
    let word = match bytes.first_chunk() {
        Some(word) => u64::from_le_bytes(*word),
        None => bytes.iter().rfold(0, |word, byte| word << 8 | u64::from(*byte)),
    };
    (word >> (bit % 8) & !(u64::MAX << width)) as u32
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

/// Gives each row its next value of `dense`, or [`NULL`]. `nulls` has a bit for each row. Both others have room for all rows and [`SLACK`].
pub fn expand(nulls: &BooleanBuffer, dense: &[u32], slots: &mut [u32]) {
    #[cfg(target_arch = "x86_64")]
    if let Some(avx2) = Avx2::detect() {
        let slots = slots[..nulls.len().next_multiple_of(8)].as_chunks_mut().0;
        return avx2.expand(nulls.bit_chunks().iter_padded(), dense, slots);
    }
    expand_portably(nulls, dense, slots);
}

pub fn expand_portably(nulls: &BooleanBuffer, dense: &[u32], slots: &mut [u32]) {
    let rows = nulls.len();
    if nulls.count_set_bits() > rows / 6 {
        slots[..rows].fill(NULL);
        return (!nulls).set_indices().zip(dense).for_each(|(row, slot)| slots[row] = *slot);
    }
    // What lies between two NULLs is copied in whole blocks; the next copy corrects what was too much.
    let mut row = 0;
    for (before, null) in nulls.set_indices().chain([rows]).enumerate() {
        while row < null {
            slots[row..][..SLACK].copy_from_slice(&dense[row - before..][..SLACK]);
            row += SLACK;
        }
        (slots[null], row) = (NULL, null + 1);
    }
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
