//! Rows for a binary `COPY`, in the types that `Dialect::column_type` gives Spark's.

use super::types::oid;
use super::{EPOCH, EPOCH_DAYS};
use crate::client::cells::misfit;
use crate::error::Result;
use arrow::array::{
    Array, ArrayRef, AsArray, BinaryArray, BooleanArray, ListArray, RecordBatch, StringArray,
};
use arrow::buffer::NullBuffer;
use arrow::datatypes::*;

pub const HEADER: &[u8] = b"PGCOPY\n\xff\r\n\0\0\0\0\0\0\0\0\0";
pub const TRAILER: &[u8] = &[0xff, 0xff];

enum Values<'a> {
    Bool(&'a BooleanArray),
    Byte(&'a [i8]),
    Short(&'a [i16]),
    Int(&'a [i32]),
    Long(&'a [i64]),
    Float(&'a [f32]),
    Double(&'a [f64]),
    Decimal(&'a [i128], u32),
    Text(&'a StringArray),
    Binary(&'a BinaryArray),
    Date(&'a [i32]),
    Time(&'a [i64]),
    Timestamp(&'a [i64]),
    Array(&'a ListArray, Box<Encoder<'a>>),
}

struct Encoder<'a> {
    values: Values<'a>,
    nulls: Option<&'a NullBuffer>,
    /// Of the values, or of an array's innermost elements.
    oid: u32,
}

pub fn rows(batch: &RecordBatch) -> Result<Vec<u8>> {
    let encoder =
        |(at, array)| Encoder::new(array).ok_or_else(|| misfit(batch, at, "a type that PostgreSQL lacks"));
    let encoders = batch.columns().iter().enumerate().map(encoder).collect::<Result<Vec<_>>>()?;
    let (mut out, count) =
        (Vec::with_capacity(batch.num_rows() * 16 * encoders.len()), encoders.len() as u16);
    for row in 0..batch.num_rows() {
        out.extend(count.to_be_bytes());
        for (at, encoder) in encoders.iter().enumerate() {
            if encoder.write(row, &mut out).is_none() {
                return Err(misfit(
                    batch,
                    at,
                    "an array whose inner arrays are NULL or differ in length; use to_json",
                ));
            }
        }
    }
    Ok(out)
}

#[inline]
fn put(out: &mut Vec<u8>, bytes: &[u8]) {
    out.extend_from_slice(&(bytes.len() as u32).to_be_bytes());
    out.extend_from_slice(bytes);
}

impl<'a> Encoder<'a> {
    fn new(array: &'a ArrayRef) -> Option<Self> {
        let (values, oid) = match array.data_type() {
            DataType::Boolean => (Values::Bool(array.as_boolean()), oid::BOOL),
            DataType::Int8 => (Values::Byte(array.as_primitive::<Int8Type>().values()), oid::INT2),
            DataType::Int16 => (Values::Short(array.as_primitive::<Int16Type>().values()), oid::INT2),
            DataType::Int32 => (Values::Int(array.as_primitive::<Int32Type>().values()), oid::INT4),
            DataType::Int64 => (Values::Long(array.as_primitive::<Int64Type>().values()), oid::INT8),
            DataType::Float32 => (Values::Float(array.as_primitive::<Float32Type>().values()), oid::FLOAT4),
            DataType::Float64 => (Values::Double(array.as_primitive::<Float64Type>().values()), oid::FLOAT8),
            DataType::Decimal128(_, scale) => {
                let values = array.as_primitive::<Decimal128Type>().values();
                (Values::Decimal(values, u32::try_from(*scale).ok()?), oid::NUMERIC)
            }
            DataType::Utf8 => (Values::Text(array.as_string()), oid::TEXT),
            DataType::Binary => (Values::Binary(array.as_binary()), oid::BYTEA),
            DataType::Date32 => (Values::Date(array.as_primitive::<Date32Type>().values()), oid::DATE),
            DataType::Time64(_) => {
                (Values::Time(array.as_primitive_opt::<Time64NanosecondType>()?.values()), oid::TIME)
            }
            DataType::Timestamp(_, zone) => {
                let values =
                    Values::Timestamp(array.as_primitive_opt::<TimestampMicrosecondType>()?.values());
                (values, if zone.is_some() { oid::TIMESTAMPTZ } else { oid::TIMESTAMP })
            }
            DataType::List(_) => {
                let elements = Self::new(array.as_list::<i32>().values())?;
                let oid = elements.oid;
                (Values::Array(array.as_list(), Box::new(elements)), oid)
            }
            _ => return None,
        };
        Some(Self { values, nulls: array.nulls(), oid })
    }

    fn is_null(&self, row: usize) -> bool {
        self.nulls.is_some_and(|nulls| nulls.is_null(row))
    }

    /// `None` for an array that is not rectangular.
    #[inline]
    fn write(&self, row: usize, out: &mut Vec<u8>) -> Option<()> {
        match &self.values {
            _ if self.is_null(row) => out.extend_from_slice(&[0xff; 4]),
            Values::Bool(values) => put(out, &[values.value(row).into()]),
            Values::Byte(values) => put(out, &i16::from(values[row]).to_be_bytes()),
            Values::Short(values) => put(out, &values[row].to_be_bytes()),
            Values::Int(values) => put(out, &values[row].to_be_bytes()),
            Values::Long(values) => put(out, &values[row].to_be_bytes()),
            Values::Float(values) => put(out, &values[row].to_be_bytes()),
            Values::Double(values) => put(out, &values[row].to_be_bytes()),
            Values::Decimal(values, scale) => numeric(values[row], *scale, out),
            Values::Text(values) => put(out, values.value(row).as_bytes()),
            Values::Binary(values) => put(out, values.value(row)),
            // One above the smallest value is out of range for the server, and the smallest would be `-infinity`.
            Values::Date(values) => {
                put(out, &values[row].saturating_sub(EPOCH_DAYS as i32).max(i32::MIN + 1).to_be_bytes())
            }
            Values::Timestamp(values) => {
                put(out, &values[row].saturating_sub(EPOCH).max(i64::MIN + 1).to_be_bytes())
            }
            Values::Time(values) => put(out, &(values[row] / 1000).to_be_bytes()),
            Values::Array(..) => self.write_array(row, out)?,
        }
        Some(())
    }

    fn write_array(&self, row: usize, out: &mut Vec<u8>) -> Option<()> {
        let (mut level, mut range, mut lengths) = (self, row..row + 1, Vec::new());
        while let Values::Array(lists, elements) = &level.values {
            let length = if range.is_empty() { 0 } else { lists.value_length(range.start) };
            if range.clone().any(|at| level.is_null(at) || lists.value_length(at) != length) {
                return None;
            }
            let offsets = lists.value_offsets();
            (level, range) = (elements, offsets[range.start] as usize..offsets[range.end] as usize);
            lengths.push(length);
        }
        let mut array = Vec::new();
        array.extend([lengths.len() as u32, 1, self.oid].into_iter().flat_map(u32::to_be_bytes));
        array.extend(lengths.into_iter().flat_map(|length| [length, 1]).flat_map(i32::to_be_bytes));
        range.into_iter().try_for_each(|at| level.write(at, &mut array))?;
        put(out, &array);
        Some(())
    }
}

/// Digits of base 10,000 that meet at the decimal point. The server strips zeros at both ends.
#[inline]
fn numeric(number: i128, scale: u32, out: &mut Vec<u8>) {
    let (mut digits, mut first) = ([0u16; 12], 12);
    let mut rest = number.unsigned_abs();
    let mut next = |base: u16| {
        // Dividing 128 bits is slow, and rarely needed.
        let (quotient, digit) = match u64::try_from(rest) {
            Ok(small) => (u128::from(small / u64::from(base)), (small % u64::from(base)) as u16),
            Err(_) => (rest / u128::from(base), (rest % u128::from(base)) as u16),
        };
        rest = quotient;
        (digit, quotient == 0)
    };
    let mut is_last = number == 0;
    if !scale.is_multiple_of(4) {
        let (digit, ends) = next(10u16.pow(scale % 4));
        (first, digits[11], is_last) = (11, digit * 10u16.pow(4 - scale % 4), ends);
    }
    while !is_last {
        first -= 1;
        (digits[first], is_last) = next(10_000);
    }
    let count = 12 - first as u16;
    let weight = (count as i16 - 1 - scale.div_ceil(4) as i16).cast_unsigned();
    out.extend_from_slice(&(8 + 2 * u32::from(count)).to_be_bytes());
    for part in
        [count, weight, if number < 0 { 0x4000 } else { 0 }, scale as u16].iter().chain(&digits[first..])
    {
        out.extend_from_slice(&part.to_be_bytes());
    }
}
