//! Parquet's mixture of repeated and bit-packed numbers, in which it writes dictionary codes and which values are NULL.

use super::corrupt;
use bytes::Bytes;
use parquet::errors::Result;

pub struct Hybrid {
    data: Bytes,
    /// Where the next run's header is.
    header: usize,
    width: usize,
    run: Run,
    /// Numbers that the run still has.
    left: usize,
}

enum Run {
    Repeated(u32),
    /// Where its bytes begin, and how many of its numbers have been passed.
    Packed {
        start: usize,
        passed: usize,
    },
}

impl Hybrid {
    pub fn new(data: Bytes, width: u8) -> Result<Self> {
        if width > 32 {
            return Err(corrupt("codes of more than 32 bits"));
        }
        Ok(Self { data, header: 0, width: width.into(), run: Run::Repeated(0), left: 0 })
    }

    /// One bit after the other, without a header.
    pub fn bits(data: Bytes) -> Self {
        let run = Run::Packed { start: 0, passed: 0 };
        Self { header: data.len(), left: data.len() * 8, data, width: 1, run }
    }

    pub fn read(&mut self, mut out: &mut [u32]) -> Result<()> {
        while !out.is_empty() {
            let count = self.available()?.min(out.len());
            let (now, later) = out.split_at_mut(count);
            match self.run {
                Run::Repeated(value) => now.fill(value),
                Run::Packed { start, passed } => unpack(self.width, &self.data[start..], passed, now),
            }
            self.pass(count);
            out = later;
        }
        Ok(())
    }

    pub fn skip(&mut self, mut count: usize) -> Result<()> {
        while count > 0 {
            let now = self.available()?.min(count);
            self.pass(now);
            count -= now;
        }
        Ok(())
    }

    /// Skips so many numbers if one run says that all are `value`.
    pub fn skip_repeated(&mut self, value: u32, count: usize) -> Result<bool> {
        let all = self.available()? >= count && matches!(self.run, Run::Repeated(other) if other == value);
        if all {
            self.pass(count);
        }
        Ok(all)
    }

    fn pass(&mut self, count: usize) {
        self.left -= count;
        if let Run::Packed { passed, .. } = &mut self.run {
            *passed += count;
        }
    }

    #[inline]
    fn available(&mut self) -> Result<usize> {
        while self.left == 0 {
            self.next_run().ok_or_else(|| corrupt("a page has fewer values than it says"))?;
        }
        Ok(self.left)
    }

    fn next_run(&mut self) -> Option<()> {
        let (header, length) = varint(self.data.get(self.header..)?)?;
        let (start, count) = (self.header + length, header as usize >> 1);
        if header & 1 == 1 {
            // Writers may leave out the padding of the last run.
            let bytes = (count * self.width).min(self.data.len() - start);
            self.left = if bytes == count * self.width { count * 8 } else { bytes * 8 / self.width };
            (self.run, self.header) = (Run::Packed { start, passed: 0 }, start + bytes);
        } else {
            let bytes = self.data.get(start..start + self.width.div_ceil(8))?;
            let value = bytes.iter().rev().fold(0, |value, byte| (value << 8) | u32::from(*byte));
            (self.run, self.left, self.header) = (Run::Repeated(value), count, start + bytes.len());
        }
        Some(())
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

fn unpack(width: usize, data: &[u8], first: usize, out: &mut [u32]) {
    let (head, rest) = out.split_at_mut((first.next_multiple_of(8) - first).min(out.len()));
    let aligned = first + head.len();
    one_by_one(width, data, first, head);
    let groups = data.get(aligned / 8 * width..).unwrap_or_default();
    macro_rules! by_width {
        ($($bits:literal)*) => {
            match width {
                $($bits => in_eights::<$bits>(groups, rest),)*
                _ => 0,
            }
        };
    }
    let done = by_width!(0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20);
    one_by_one(width, data, aligned + done, &mut rest[done..]);
}

/// Eight numbers fill whole bytes, so all shifts are constants. Says how many numbers it has written.
fn in_eights<const WIDTH: usize>(mut data: &[u8], out: &mut [u32]) -> usize {
    let mut done = 0;
    for eight in out.as_chunks_mut::<8>().0 {
        let Some(bytes) = data.get(..WIDTH + 8) else { break };
        for (at, number) in eight.iter_mut().enumerate() {
            let word = bytes[at * WIDTH / 8..].first_chunk().map_or(0, |word| u32::from_le_bytes(*word));
            *number = (word >> (at * WIDTH % 8)) & ((1 << WIDTH) - 1);
        }
        (data, done) = (&data[WIDTH..], done + 8);
    }
    done
}

fn one_by_one(width: usize, data: &[u8], first: usize, out: &mut [u32]) {
    for (at, number) in (first..).zip(out) {
        let bytes = data.get(at * width / 8..).unwrap_or_default();
        let word = match bytes.first_chunk() {
            Some(word) => u64::from_le_bytes(*word),
            None => bytes.iter().rev().fold(0, |word, byte| (word << 8) | u64::from(*byte)),
        };
        *number = ((word >> (at * width % 8)) & ((1 << width) - 1)) as u32;
    }
}
