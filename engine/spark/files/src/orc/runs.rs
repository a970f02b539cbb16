//! ORC's run-length encodings. Both versions of integers are read, and the first is written.

use super::broken;
use bytes::Bytes;
use datafusion::error::Result;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Coding {
    /// Eight truth values in each of [`Self::Bytes`].
    Bits,
    Bytes,
    First {
        signed: bool,
    },
    Second {
        signed: bool,
    },
}

/// A stream that is being read.
pub struct Runs {
    bytes: Bytes,
    /// The rest of the last run.
    ahead: Vec<i64>,
}

fn with_sign(zigzag: u128) -> i128 {
    (zigzag >> 1) as i128 ^ -((zigzag & 1) as i128)
}

/// The bits that a code of five bits stands for.
fn width(code: u8) -> u32 {
    match code & 31 {
        code @ ..24 => u32::from(code) + 1,
        code => [26, 28, 30, 32, 40, 48, 56, 64][usize::from(code - 24)],
    }
}

impl Runs {
    pub fn new(bytes: Bytes) -> Self {
        Self { bytes, ahead: Vec::new() }
    }

    pub fn raw(&mut self, count: usize) -> Result<Bytes> {
        if count <= self.bytes.len() {
            Ok(self.bytes.split_to(count))
        } else {
            Err(broken("a stream ends too early"))
        }
    }

    fn byte(&mut self) -> Result<u8> {
        bytes::Buf::try_get_u8(&mut self.bytes).map_err(|_| broken("a stream ends too early"))
    }

    pub fn varint(&mut self, signed: bool) -> Result<i128> {
        let mut value = 0;
        for shift in (0..128).step_by(7) {
            let byte = self.byte()?;
            value |= u128::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok(if signed { with_sign(value) } else { value as i128 });
            }
        }
        Err(broken("a number has more than 128 bits"))
    }

    /// The next values.
    pub fn take(&mut self, count: usize, coding: Coding) -> Result<Vec<i64>> {
        let mut values = std::mem::take(&mut self.ahead);
        while values.len() < count {
            match coding {
                Coding::Bits => values.extend(
                    self.byte_run()?
                        .iter()
                        .flat_map(|byte| (0..8).rev().map(move |bit| i64::from(byte >> bit & 1))),
                ),
                Coding::Bytes => values.extend(self.byte_run()?.iter().map(|byte| i64::from(*byte as i8))),
                Coding::First { signed } => values.extend(self.first_run(signed)?),
                Coding::Second { signed } => values.extend(self.second_run(signed)?),
            }
        }
        self.ahead = values.split_off(count);
        Ok(values)
    }

    fn byte_run(&mut self) -> Result<Bytes> {
        match usize::from(self.byte()?) {
            head @ ..128 => Ok(vec![self.byte()?; head + 3].into()),
            head => self.raw(256 - head),
        }
    }

    fn first_run(&mut self, signed: bool) -> Result<Vec<i64>> {
        match i64::from(self.byte()?) {
            head @ ..128 => {
                let (step, base) = (i64::from(self.byte()? as i8), self.varint(signed)? as i64);
                Ok((0..head + 3).map(|at| base.wrapping_add(at * step)).collect())
            }
            head => (head..256).map(|_| Ok(self.varint(signed)? as i64)).collect(),
        }
    }

    /// Numbers of so many bits each, the highest bit first.
    fn packed(&mut self, count: usize, bits: u32) -> Result<Vec<u64>> {
        let bytes = self.raw((count * bits as usize).div_ceil(8))?;
        let (mut bytes, mut held, mut have) = (bytes.iter(), 0u128, 0);
        let next = |_| {
            while have < bits {
                (held, have) = (held << 8 | u128::from(*bytes.next().unwrap_or(&0)), have + 8);
            }
            have -= bits;
            (held >> have) as u64 & (u64::MAX >> (64 - bits))
        };
        Ok((0..count).map(next).collect())
    }

    fn second_run(&mut self, signed: bool) -> Result<Vec<i64>> {
        let value = |bits: u64| if signed { with_sign(bits.into()) as i64 } else { bits as i64 };
        let head = self.byte()?;
        if head >> 6 == 0 {
            return Ok(vec![
                value(self.packed(1, 8 * (u32::from(head >> 3) + 1))?[0]);
                usize::from(head & 7) + 3
            ]);
        }
        let (bits, count) = (width(head >> 1), (usize::from(head & 1) << 8 | usize::from(self.byte()?)) + 1);
        match head >> 6 {
            1 => Ok(self.packed(count, bits)?.into_iter().map(value).collect()),
            2 => self.patched(count, bits),
            _ => {
                let (base, step) = (self.varint(signed)? as i64, self.varint(true)? as i64);
                let further = count.saturating_sub(2);
                let steps =
                    if bits == 1 { vec![step.unsigned_abs(); further] } else { self.packed(further, bits)? };
                let steps =
                    steps.into_iter().map(|size| if step < 0 { size.wrapping_neg() } else { size } as i64);
                let values = [0, step].into_iter().chain(steps).scan(base, |value, step| {
                    *value = value.wrapping_add(step);
                    Some(*value)
                });
                Ok(values.take(count).collect())
            }
        }
    }

    /// Distances from a base. The few that need more bits have those in a list behind.
    fn patched(&mut self, count: usize, bits: u32) -> Result<Vec<i64>> {
        let wrong = || broken("a patch lies outside its run");
        let (third, fourth) = (self.byte()?, self.byte()?);
        let (base_bits, patch_bits) = (8 * (u32::from(third >> 5) + 1), width(third));
        let (base, sign) = (self.packed(1, base_bits)?[0], 1 << (base_bits - 1));
        let base = if base & sign == 0 { base } else { (base ^ sign).wrapping_neg() };
        let (mut values, mut at) = (self.packed(count, bits)?, 0);
        let entry_bits =
            (0..32).map(width).find(|bits| *bits > patch_bits + u32::from(fourth >> 5)).ok_or_else(wrong)?;
        for entry in self.packed(usize::from(fourth & 31), entry_bits)? {
            at += (entry >> patch_bits) as usize;
            *values.get_mut(at).ok_or_else(wrong)? |= (entry & ((1 << patch_bits) - 1)).unbounded_shl(bits);
        }
        Ok(values.into_iter().map(|value| base.wrapping_add(value) as i64).collect())
    }
}

pub fn put_varint(value: i128, signed: bool, out: &mut Vec<u8>) {
    let mut bits = if signed { value << 1 ^ value >> 127 } else { value } as u128;
    while bits >= 0x80 {
        out.push(bits as u8 | 0x80);
        bits >>= 7;
    }
    out.push(bits as u8);
}

pub fn put_bytes(values: &[u8], out: &mut Vec<u8>) {
    for run in values.chunks(128) {
        out.push((256 - run.len()) as u8);
        out.extend_from_slice(run);
    }
}

pub fn put_bits(values: &[bool], out: &mut Vec<u8>) {
    let byte =
        |bits: &[bool]| bits.iter().enumerate().fold(0, |byte, (at, bit)| byte | u8::from(*bit) << (7 - at));
    put_bytes(&values.chunks(8).map(byte).collect::<Vec<_>>(), out);
}

pub fn put_integers(values: impl IntoIterator<Item = i64>, signed: bool, out: &mut Vec<u8>) {
    for run in Vec::from_iter(values).chunks(128) {
        let mut steps = run.windows(2).map(|pair| i8::try_from(pair[1].checked_sub(pair[0])?).ok());
        match steps.next().flatten().filter(|first| run.len() >= 3 && steps.all(|step| step == Some(*first)))
        {
            Some(step) => {
                out.extend([run.len() as u8 - 3, step as u8]);
                put_varint(run[0].into(), signed, out);
            }
            None => {
                out.push((256 - run.len()) as u8);
                run.iter().for_each(|value| put_varint((*value).into(), signed, out));
            }
        }
    }
}
