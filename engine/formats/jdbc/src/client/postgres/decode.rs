//! Rows of a binary `COPY`. All numbers are big-endian, and each value has its length before it, or -1 for NULL.

use super::types::oid;
use super::{EPOCH, EPOCH_DAYS, encode};
use crate::column::Column;
use crate::error::{Result, other};
use crate::time::{DAY, FIRST_DAY, LAST_DAY, SECOND};
use crate::values::{BatchBuilder, ColumnBuilder, Value};
use firesteel_types::DataType;

/// Spark reads `-infinity` and `infinity` as the ends of its calendar.
const FIRST: i64 = FIRST_DAY * DAY;
const LAST: i64 = (LAST_DAY + 1) * DAY - 1000;

fn take<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    let (first, rest) = bytes.split_first_chunk()?;
    *bytes = rest;
    Some(*first)
}

/// `Some(None)` is NULL.
#[inline]
fn field<'a>(bytes: &mut &'a [u8]) -> Option<Option<&'a [u8]>> {
    match usize::try_from(i32::from_be_bytes(take(bytes)?)) {
        Ok(length) => bytes.split_off(..length).map(Some),
        Err(_) => Some(None),
    }
}

/// Adds the values of one message. False for the trailer.
pub fn row(mut message: &[u8], is_first: bool, columns: &[Column], rows: &mut BatchBuilder) -> Result<bool> {
    let damaged = || other("the server has sent a row that is not in the binary format of COPY");
    if is_first {
        message = message.strip_prefix(encode::HEADER).ok_or_else(damaged)?;
    }
    if message.is_empty() || i16::from_be_bytes(take(&mut message).ok_or_else(damaged)?) < 0 {
        return Ok(false);
    }
    for (at, (column, builder)) in columns.iter().zip(&mut rows.columns).enumerate() {
        let pushed = match field(&mut message).ok_or_else(damaged)? {
            None => builder.push(Value::Null),
            Some(bytes) if builder.elements.is_some() => array(bytes, column.wire_type, builder),
            Some(bytes) => scalar(bytes, column.wire_type, builder),
        };
        if pushed.is_none() {
            return Err(rows.misfit(at, "a value"));
        }
    }
    Ok(true)
}

#[inline(always)]
fn scalar(mut bytes: &[u8], wire_type: u32, builder: &mut ColumnBuilder) -> Option<()> {
    let timestamp = |time: i64| match time {
        i64::MIN => Some(FIRST),
        i64::MAX => Some(LAST),
        time => time.checked_add(EPOCH),
    };
    let bytes = &mut bytes;
    let value = match wire_type {
        oid::INT8 => Value::Int(i64::from_be_bytes(take(bytes)?)),
        oid::INT4 => Value::Int(i32::from_be_bytes(take(bytes)?).into()),
        oid::INT2 => Value::Int(i16::from_be_bytes(take(bytes)?).into()),
        oid::BOOL => Value::Int(u8::from_be_bytes(take(bytes)?).into()),
        oid::FLOAT8 => Value::Float(f64::from_be_bytes(take(bytes)?)),
        oid::FLOAT4 => Value::Float(f32::from_be_bytes(take(bytes)?).into()),
        oid::NUMERIC => match builder.data_type {
            DataType::Decimal { scale, .. } => Value::Decimal(numeric(bytes, scale.into())?),
            _ => return None,
        },
        oid::DATE => Value::Local(match i32::from_be_bytes(take(bytes)?) {
            i32::MIN => FIRST,
            i32::MAX => LAST,
            days => (i64::from(days) + EPOCH_DAYS).checked_mul(DAY)?,
        }),
        oid::TIME => Value::Local(i64::from_be_bytes(take(bytes)?)),
        oid::TIMETZ => {
            let (time, west) = (i64::from_be_bytes(take(bytes)?), i32::from_be_bytes(take(bytes)?));
            Value::Instant(time.checked_add(i64::from(west) * SECOND)?)
        }
        oid::TIMESTAMP => Value::Local(timestamp(i64::from_be_bytes(take(bytes)?))?),
        oid::TIMESTAMPTZ => Value::Instant(timestamp(i64::from_be_bytes(take(bytes)?))?),
        _ => Value::Bytes(bytes),
    };
    builder.push(value)
}

/// Digits of base 10,000, the first of which counts `weight` times that. Rounds half up; `None` for NaN, the infinities and overflow.
#[inline]
fn numeric(bytes: &mut &[u8], scale: i32) -> Option<i128> {
    let [_, _, w1, w2, s1, s2, _, _] = take(bytes)?;
    let mut exponent = 4 * (i32::from(i16::from_be_bytes([w1, w2])) + 1) + scale;
    let mut number = 0u128;
    for digit in bytes.as_chunks().0.iter().map(|digit| u32::from(u16::from_be_bytes(*digit))) {
        if exponent < 4 {
            if let Ok(kept) = u32::try_from(exponent) {
                let unit = 10u32.pow(4 - kept);
                number =
                    number.checked_mul(10u128.pow(kept))?.checked_add(((digit + unit / 2) / unit).into())?;
            }
            exponent = 0;
            break;
        }
        number = number.checked_mul(10_000)?.checked_add(digit.into())?;
        exponent -= 4;
    }
    if number != 0 && exponent > 0 {
        number = number.checked_mul(10u128.checked_pow(exponent.unsigned_abs())?)?;
    }
    match [s1, s2] {
        [0, 0] => i128::try_from(number).ok(),
        [0x40, 0] => i128::try_from(number).ok().map(|number| -number),
        _ => None,
    }
}

/// The number of dimensions, a flag, the elements' type, each dimension's length and lower bound, and all elements.
fn array(mut bytes: &[u8], wire_type: u32, builder: &mut ColumnBuilder) -> Option<()> {
    let dimensions = u32::from_be_bytes(take(&mut bytes)?);
    take::<8>(&mut bytes)?;
    let length = |_| take::<8>(&mut bytes).map(|both| (u64::from_be_bytes(both) >> 32) as usize);
    let lengths: Vec<usize> = (0..dimensions).map(length).collect::<Option<_>>()?;
    nested(&mut bytes, &lengths, wire_type, builder)
}

fn nested(bytes: &mut &[u8], lengths: &[usize], wire_type: u32, builder: &mut ColumnBuilder) -> Option<()> {
    let (length, inner) = lengths.split_first().unwrap_or((&0, &[]));
    let elements = builder.elements.as_deref_mut()?;
    for _ in 0..*length {
        match (inner.is_empty(), elements.elements.is_some()) {
            (false, true) => nested(bytes, inner, wire_type, elements)?,
            (true, false) => match field(bytes)? {
                Some(value) => scalar(value, wire_type, elements)?,
                None => elements.push(Value::Null)?,
            },
            // The server does not enforce the dimensions that a column declares.
            _ => return None,
        }
    }
    builder.end_array()
}
