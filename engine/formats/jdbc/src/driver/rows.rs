//! Rows between this process and `Bridge.java`. Each value is a byte that says whether it is there, and then eight bytes, or a length
//! and so many bytes.

use crate::error::{Result, other};
use crate::time::DAY;
use crate::values::{BatchBuilder, Value};
use arrow::array::{ArrayRef, AsArray};
use arrow::compute::{CastOptions, cast_with_options};
use arrow::datatypes::{DataType as Arrow, Float64Type, Int64Type};
use bytes::{Buf, BufMut};
use firesteel_types::DataType;
use serde::{Deserialize, Serialize};

/// Which of JDBC's getters or setters a value takes. `Bridge.java` has the same names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Accessor {
    Boolean,
    Int,
    Long,
    Float,
    Double,
    /// As plain digits.
    Decimal,
    String,
    Bytes,
    /// This and those below are microseconds.
    Date,
    Time,
    LocalTimestamp,
    /// A time without a zone, which the driver is given as if it were in UTC.
    UtcTimestamp,
    Instant,
}

impl Accessor {
    pub fn of(data_type: &DataType) -> Option<Self> {
        Some(match data_type {
            DataType::Boolean => Self::Boolean,
            DataType::Byte | DataType::Short | DataType::Integer => Self::Int,
            DataType::Long => Self::Long,
            DataType::Float => Self::Float,
            DataType::Double => Self::Double,
            DataType::Decimal { .. } => Self::Decimal,
            DataType::String | DataType::Char(_) | DataType::VarChar(_) => Self::String,
            DataType::Binary => Self::Bytes,
            DataType::Date => Self::Date,
            DataType::Time { .. } => Self::Time,
            DataType::TimestampNtz => Self::LocalTimestamp,
            DataType::Timestamp => Self::Instant,
            _ => return None,
        })
    }

    /// As one argument of a request.
    pub fn list(all: &[Self]) -> String {
        Vec::from_iter(all.iter().map(|accessor| format!("{accessor:?}"))).join(" ")
    }
}

/// Adds one row from the beginning of `bytes`, and returns whether the batch is full.
pub fn decode_row(bytes: &mut &[u8], accessors: &[Accessor], rows: &mut BatchBuilder) -> Result<bool> {
    // A row begins with a byte of its own, since it may have no column.
    bytes.try_get_u8().map_err(other)?;
    for (at, accessor) in accessors.iter().enumerate() {
        if bytes.try_get_u8().map_err(other)? == 0 {
            rows.push(at, Value::Null)?;
            continue;
        }
        let value = match accessor {
            Accessor::Decimal | Accessor::String | Accessor::Bytes => {
                let length = bytes.try_get_u32().map_err(other)? as usize;
                Value::Bytes(
                    bytes.split_off(..length).ok_or_else(|| other("a value from the JVM is cut off"))?,
                )
            }
            Accessor::Float | Accessor::Double => Value::Float(bytes.try_get_f64().map_err(other)?),
            Accessor::Boolean | Accessor::Int | Accessor::Long => {
                Value::Int(bytes.try_get_i64().map_err(other)?)
            }
            Accessor::Instant => Value::Instant(bytes.try_get_i64().map_err(other)?),
            Accessor::Date | Accessor::Time | Accessor::LocalTimestamp | Accessor::UtcTimestamp => {
                Value::Local(bytes.try_get_i64().map_err(other)?)
            }
        };
        rows.push(at, value)?;
    }
    Ok(rows.end_row())
}

/// All rows of these columns.
pub fn encode(columns: &[ArrayRef], accessors: &[Accessor]) -> Result<Vec<u8>> {
    let cast = |column: &ArrayRef, to: &Arrow| {
        cast_with_options(column, to, &CastOptions { safe: false, ..CastOptions::default() }).map_err(other)
    };
    let plain = columns.iter().zip(accessors).map(|(column, accessor)| match accessor {
        Accessor::Decimal | Accessor::String => cast(&cast(column, &Arrow::Utf8)?, &Arrow::Binary),
        Accessor::Bytes => cast(column, &Arrow::Binary),
        Accessor::Float | Accessor::Double => cast(column, &Arrow::Float64),
        _ => cast(column, &Arrow::Int64),
    });
    let plain = plain.collect::<Result<Vec<_>>>()?;

    let mut bytes = Vec::new();
    for row in 0..plain.first().map_or(0, |column| column.len()) {
        bytes.put_u8(1);
        for (column, accessor) in plain.iter().zip(accessors) {
            bytes.put_u8(column.is_valid(row).into());
            let number = || column.as_primitive::<Int64Type>().value(row);
            match accessor {
                _ if column.is_null(row) => {}
                Accessor::Decimal | Accessor::String | Accessor::Bytes => {
                    let value = column.as_binary::<i32>().value(row);
                    bytes.put_u32(value.len() as u32);
                    bytes.put_slice(value);
                }
                Accessor::Float | Accessor::Double => {
                    bytes.put_f64(column.as_primitive::<Float64Type>().value(row))
                }
                Accessor::Date => bytes.put_i64(number().saturating_mul(DAY)),
                Accessor::Time => bytes.put_i64(number() / 1000),
                _ => bytes.put_i64(number()),
            }
        }
    }
    Ok(bytes)
}
