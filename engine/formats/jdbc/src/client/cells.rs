//! From Arrow's arrays to the values of an `INSERT`, for the databases that have no binary format for rows.

use crate::error::{BAD_VALUE, Result};
use crate::time;
use arrow::array::{Array, AsArray, RecordBatch};
use arrow::datatypes::*;
use firesteel_sources::SourceError;
use firesteel_sources::columnar::Zone;
use std::borrow::Cow;

pub enum Cell<'a> {
    Null,
    Int(i64),
    Float(f64),
    Decimal(String),
    Text(Cow<'a, str>),
    Bytes(&'a [u8]),
}

pub fn misfit(batch: &RecordBatch, column: usize, why: &str) -> SourceError {
    SourceError::new(BAD_VALUE, format!("the column {} has {why}", batch.schema().field(column).name()))
}

/// Instants become wall clock times in `zone`.
pub fn cell<'a>(batch: &'a RecordBatch, column: usize, row: usize, zone: &Zone) -> Result<Cell<'a>> {
    let array = batch.column(column);
    let dated = |text: Option<String>| {
        let why = "a date outside the years 1 to 9999, which the database cannot hold; filter such rows out";
        text.map(|text| Cell::Text(text.into())).ok_or_else(|| misfit(batch, column, why))
    };
    let float = |number: f64| match number.is_nan() {
        true => Err(misfit(batch, column, "NaN, which the database cannot hold; replace it with nanvl")),
        false => Ok(Cell::Float(number)),
    };
    Ok(match array.data_type() {
        _ if array.is_null(row) => Cell::Null,
        DataType::Boolean => Cell::Int(array.as_boolean().value(row).into()),
        DataType::Int8 => Cell::Int(array.as_primitive::<Int8Type>().value(row).into()),
        DataType::Int16 => Cell::Int(array.as_primitive::<Int16Type>().value(row).into()),
        DataType::Int32 => Cell::Int(array.as_primitive::<Int32Type>().value(row).into()),
        DataType::Int64 => Cell::Int(array.as_primitive::<Int64Type>().value(row)),
        DataType::Float32 => float(array.as_primitive::<Float32Type>().value(row).into())?,
        DataType::Float64 => float(array.as_primitive::<Float64Type>().value(row))?,
        DataType::Decimal128(..) => {
            Cell::Decimal(array.as_primitive::<Decimal128Type>().value_as_string(row))
        }
        DataType::Utf8 => Cell::Text(array.as_string::<i32>().value(row).into()),
        DataType::Binary => Cell::Bytes(array.as_binary::<i32>().value(row)),
        DataType::Date32 => dated(time::date_text(array.as_primitive::<Date32Type>().value(row).into()))?,
        DataType::Time64(_) => {
            dated(time::time_text(array.as_primitive::<Time64NanosecondType>().value(row) / 1000))?
        }
        DataType::Timestamp(_, utc) => {
            let time = array.as_primitive::<TimestampMicrosecondType>().value(row);
            dated(time::timestamp_text(if utc.is_some() { time::to_local(time, zone) } else { time }))?
        }
        other => return Err(misfit(batch, column, &format!("the type {other}, which the database lacks"))),
    })
}
