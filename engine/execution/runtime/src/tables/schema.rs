//! The columns of a table whose files do not all have the same. Pure.

use crate::tables::error::TableError;
use datafusion::arrow::datatypes::{DataType, Field, FieldRef, Fields, Schema, TimeUnit};
use std::sync::Arc;

/// Adds the columns of `file` to `columns`: by their names, each with a type that has a place for the values of both.
pub fn add(columns: Schema, other: &Schema, is_text: bool, file: &str) -> Result<Schema, TableError> {
    let metadata = columns.metadata.clone();
    let fields = merged(&columns.fields, &other.fields, is_text, file)?;
    Ok(Schema::new_with_metadata(fields, metadata))
}

fn merged(ours: &Fields, theirs: &Fields, is_text: bool, file: &str) -> Result<Fields, TableError> {
    let mut fields: Vec<Field> = ours.iter().map(|field| field.as_ref().clone()).collect();
    for other in theirs {
        let Some(field) = fields.iter_mut().find(|field| field.name() == other.name()) else {
            fields.push(other.as_ref().clone().with_nullable(true));
            continue;
        };
        *field = merged_field(field, other, field.name(), is_text, file)?;
    }
    // Where a file lacks a column, its rows have NULL there.
    for field in &mut fields {
        if !theirs.iter().any(|other| other.name() == field.name()) {
            *field = field.clone().with_nullable(true);
        }
    }
    Ok(fields.into())
}

/// `column` is the name that an error has: those of a list's elements mean nothing to users.
fn merged_field(
    ours: &Field,
    theirs: &Field,
    column: &str,
    is_text: bool,
    file: &str,
) -> Result<Field, TableError> {
    use DataType::{FixedSizeList, LargeList, List, Map, Struct};
    let part =
        |ours: &FieldRef, theirs: &FieldRef| merged_field(ours, theirs, column, is_text, file).map(Arc::new);
    let data_type = match (ours.data_type(), theirs.data_type()) {
        (one, other) if one == other => one.clone(),
        (Struct(ours), Struct(theirs)) => Struct(merged(ours, theirs, is_text, file)?),
        (FixedSizeList(ours, size), FixedSizeList(theirs, same)) if size == same => {
            FixedSizeList(part(ours, theirs)?, *size)
        }
        (List(ours) | FixedSizeList(ours, _), List(theirs) | FixedSizeList(theirs, _)) => {
            List(part(ours, theirs)?)
        }
        (List(ours) | LargeList(ours), List(theirs) | LargeList(theirs)) => LargeList(part(ours, theirs)?),
        (Map(entry, _), Map(other, _))
            if let (Struct(ours), Struct(theirs)) = (entry.data_type(), other.data_type()) =>
        {
            let parts = ours.iter().zip(theirs).map(|(ours, theirs)| part(ours, theirs));
            let parts = Struct(parts.collect::<Result<_, _>>()?);
            Map(Arc::new(entry.as_ref().clone().with_data_type(parts)), false)
        }
        (one, other) => common(one, other, is_text).ok_or_else(|| TableError::Types {
            column: column.to_owned(),
            one: one.clone(),
            other: other.clone(),
            file: file.to_owned(),
        })?,
    };
    Ok(ours.clone().with_data_type(data_type).with_nullable(ours.is_nullable() || theirs.is_nullable()))
}

/// A type that has every value of both unchanged. Text becomes text again where nothing else fits.
fn common(one: &DataType, other: &DataType, is_text: bool) -> Option<DataType> {
    use DataType::*;
    if one == other {
        return Some(one.clone());
    }
    // Each pair in one order only.
    let either = |one: &DataType, other: &DataType| match (one, other) {
        (Null, other) => Some(other.clone()),
        (Float32, Float64) | (Int8 | Int16 | Int32 | UInt8 | UInt16 | UInt32 | Float16, Float64) => {
            Some(Float64)
        }
        (Int8 | Int16 | UInt8 | UInt16 | Float16, Float32) => Some(Float32),
        (Int64, Float64) if is_text => Some(Float64),
        (integer, Decimal128(precision, scale)) if digits(integer).is_some() => {
            let whole = digits(integer)?.max(precision.checked_sub(u8::try_from(*scale).ok()?)?);
            decimal(whole, *scale)
        }
        (Decimal128(p, s), Decimal128(q, t)) => {
            let whole = p.checked_sub(u8::try_from(*s).ok()?)?.max(q.checked_sub(u8::try_from(*t).ok()?)?);
            decimal(whole, *s.max(t))
        }
        (Utf8 | LargeUtf8, Utf8View) | (Utf8, LargeUtf8) => Some(other.clone()),
        (Binary | LargeBinary, BinaryView) | (Binary, LargeBinary) => Some(other.clone()),
        (Date32, Date64 | Timestamp(_, None)) => Some(other.clone()),
        (Timestamp(one, zone), Timestamp(other, same)) if zone == same && unit(one) < unit(other) => {
            Some(Timestamp(*other, zone.clone()))
        }
        (one, other) if one.is_integer() && other.is_integer() => integer(one, other),
        _ => None,
    };
    let found = either(one, other).or_else(|| either(other, one));
    found.or_else(|| (is_text && !one.is_nested() && !other.is_nested()).then_some(Utf8))
}

fn unit(unit: &TimeUnit) -> u8 {
    match unit {
        TimeUnit::Second => 0,
        TimeUnit::Millisecond => 1,
        TimeUnit::Microsecond => 2,
        TimeUnit::Nanosecond => 3,
    }
}

fn digits(integer: &DataType) -> Option<u8> {
    match integer {
        DataType::Int8 | DataType::UInt8 => Some(3),
        DataType::Int16 | DataType::UInt16 => Some(5),
        DataType::Int32 | DataType::UInt32 => Some(10),
        DataType::Int64 => Some(19),
        DataType::UInt64 => Some(20),
        _ => None,
    }
}

fn decimal(whole: u8, scale: i8) -> Option<DataType> {
    let precision = whole.checked_add(u8::try_from(scale).ok()?)?;
    (precision <= 38).then_some(DataType::Decimal128(precision, scale))
}

fn integer(one: &DataType, other: &DataType) -> Option<DataType> {
    let bits = |integer: &DataType| integer.primitive_width().map(|bytes| bytes * 8);
    let (a, b) = (bits(one)?, bits(other)?);
    // An unsigned one beside a signed one needs a bit more.
    let (is_unsigned, wanted) = match (one.is_unsigned_integer(), other.is_unsigned_integer()) {
        (true, true) => (true, a.max(b)),
        (false, false) => (false, a.max(b)),
        (true, false) => (false, (a + 1).max(b)),
        (false, true) => (false, a.max(b + 1)),
    };
    match (is_unsigned, wanted) {
        (true, 0..=16) => Some(DataType::UInt16),
        (true, 17..=32) => Some(DataType::UInt32),
        (true, _) => Some(DataType::UInt64),
        (false, 0..=16) => Some(DataType::Int16),
        (false, 17..=32) => Some(DataType::Int32),
        (false, 33..=64) => Some(DataType::Int64),
        (false, _) => Some(DataType::Decimal128(20, 0)),
    }
}

/// A column in which no value has been seen is text: as `Null` it would lose the ones that come.
pub fn without_unknown(columns: &Schema) -> Schema {
    let fields = columns.fields.iter().map(|field| match field.data_type() {
        DataType::Null => Arc::new(field.as_ref().clone().with_data_type(DataType::Utf8)),
        _ => Arc::clone(field),
    });
    Schema::new_with_metadata(fields.collect::<Fields>(), columns.metadata.clone())
}
