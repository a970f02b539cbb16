//! One value in a table's metadata: a partition value or a bound. Pure.

use arrow::array::{Array, AsArray};
use arrow::datatypes::{
    DataType, Date32Type, Decimal128Type, Float32Type, Float64Type, Int8Type, Int16Type, Int32Type,
    Int64Type, TimeUnit, TimestampMicrosecondType,
};
use datafusion::common::ScalarValue;
use serde::{Deserialize, Serialize};

/// Its column has the type. So a value stays the same when that is widened.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Datum {
    Null,
    Boolean(bool),
    /// Also days of dates, and microseconds of timestamps.
    Long(i64),
    /// The bits of a double, whose order means nothing.
    Double(u64),
    /// Unscaled.
    Decimal(i128),
    Text(String),
    Bytes(Vec<u8>),
}

impl Datum {
    pub fn double(number: f64) -> Self {
        Self::Double(if number.is_nan() { f64::NAN } else { number }.to_bits())
    }

    /// `None` for a type that metadata has no values of.
    pub fn of(array: &dyn Array, row: usize) -> Option<Self> {
        Some(match array.data_type() {
            _ if array.is_null(row) => Self::Null,
            DataType::Boolean => Self::Boolean(array.as_boolean().value(row)),
            DataType::Int8 => Self::Long(array.as_primitive::<Int8Type>().value(row).into()),
            DataType::Int16 => Self::Long(array.as_primitive::<Int16Type>().value(row).into()),
            DataType::Int32 => Self::Long(array.as_primitive::<Int32Type>().value(row).into()),
            DataType::Date32 => Self::Long(array.as_primitive::<Date32Type>().value(row).into()),
            DataType::Int64 => Self::Long(array.as_primitive::<Int64Type>().value(row)),
            DataType::Timestamp(TimeUnit::Microsecond, _) => {
                Self::Long(array.as_primitive::<TimestampMicrosecondType>().value(row))
            }
            DataType::Float32 => Self::double(array.as_primitive::<Float32Type>().value(row).into()),
            DataType::Float64 => Self::double(array.as_primitive::<Float64Type>().value(row)),
            DataType::Decimal128(..) => Self::Decimal(array.as_primitive::<Decimal128Type>().value(row)),
            DataType::Utf8 => Self::Text(array.as_string::<i32>().value(row).to_owned()),
            DataType::Utf8View => Self::Text(array.as_string_view().value(row).to_owned()),
            DataType::Binary => Self::Bytes(array.as_binary::<i32>().value(row).to_vec()),
            _ => return None,
        })
    }

    /// `None` if it is no value of this type.
    pub fn scalar(&self, data_type: &DataType) -> Option<ScalarValue> {
        Some(match (self.clone(), data_type) {
            (Self::Null, _) => ScalarValue::try_new_null(data_type).ok()?,
            (Self::Boolean(on), DataType::Boolean) => on.into(),
            (Self::Long(number), DataType::Int8) => i8::try_from(number).ok()?.into(),
            (Self::Long(number), DataType::Int16) => i16::try_from(number).ok()?.into(),
            (Self::Long(number), DataType::Int32) => i32::try_from(number).ok()?.into(),
            (Self::Long(number), DataType::Int64) => number.into(),
            (Self::Long(days), DataType::Date32) => ScalarValue::Date32(Some(days.try_into().ok()?)),
            (Self::Long(micros), DataType::Timestamp(TimeUnit::Microsecond, zone)) => {
                ScalarValue::TimestampMicrosecond(Some(micros), zone.clone())
            }
            (Self::Long(micros), DataType::Time64(TimeUnit::Nanosecond)) => {
                ScalarValue::Time64Nanosecond(Some(micros.checked_mul(1000)?))
            }
            (Self::Double(bits), DataType::Float32) => (f64::from_bits(bits) as f32).into(),
            (Self::Double(bits), DataType::Float64) => f64::from_bits(bits).into(),
            (Self::Decimal(unscaled), DataType::Decimal128(precision, scale)) => {
                ScalarValue::Decimal128(Some(unscaled), *precision, *scale)
            }
            (Self::Text(text), DataType::Utf8) => ScalarValue::Utf8(Some(text)),
            (Self::Text(text), DataType::Utf8View) => ScalarValue::Utf8View(Some(text)),
            (Self::Bytes(bytes), DataType::Binary) => ScalarValue::Binary(Some(bytes)),
            _ => return None,
        })
    }

    /// A decimal from its two's complement, with the highest byte first.
    pub fn decimal(bytes: &[u8]) -> Option<Self> {
        let sign = i128::from(bytes.first().filter(|_| bytes.len() <= 16)?.cast_signed() >> 7);
        Some(Self::Decimal(bytes.iter().fold(sign, |number, byte| number << 8 | i128::from(*byte))))
    }

    /// The inverse of [`Self::decimal`], in as few bytes as hold it.
    pub fn decimal_bytes(unscaled: i128) -> Vec<u8> {
        let unused_bits = if unscaled < 0 { unscaled.leading_ones() } else { unscaled.leading_zeros() } - 1;
        unscaled.to_be_bytes()[unused_bits as usize / 8..].to_vec()
    }
}
