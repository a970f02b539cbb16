//! Spark's types and values as HiveServer2 sends them.

use crate::wire::{Writer, kind};
use arrow::array::{Array, ArrayRef, AsArray, BooleanBufferBuilder};
use arrow::datatypes::{Float32Type, Float64Type, Int8Type, Int16Type, Int32Type, Int64Type};
use firesteel_spark_connect::client::RemoteError;
use firesteel_spark_functions::time::zone::Zone;
use firesteel_spark_functions::{arrow_type, conform, hive_strings};
use firesteel_spark_tree::{DataType, Field};
use std::sync::Arc;

/// A type's number in `TTypeId`, and in `java.sql.Types`.
pub struct TypeIds {
    hive: i32,
    pub jdbc: i32,
}

pub fn type_ids(data_type: &DataType) -> TypeIds {
    let (hive, jdbc) = match data_type {
        DataType::Boolean => (0, 16),
        DataType::Byte => (1, -6),
        DataType::Short => (2, 5),
        DataType::Integer => (3, 4),
        DataType::Long => (4, -5),
        DataType::Float => (5, 6),
        DataType::Double => (6, 8),
        DataType::String | DataType::Collated(_) => (7, 12),
        DataType::CalendarInterval | DataType::Variant => (7, 1111),
        DataType::Time { .. } => (7, 92),
        DataType::Timestamp | DataType::TimestampNtz => (8, 93),
        DataType::Binary => (9, -2),
        DataType::Array { .. } => (10, 2003),
        DataType::Map { .. } => (11, 2000),
        DataType::Struct(_) => (12, 2002),
        DataType::Decimal { .. } => (15, 3),
        DataType::Null => (16, 0),
        DataType::Date => (17, 91),
        DataType::VarChar(_) => (18, 12),
        DataType::Char(_) => (19, 1),
        DataType::YearMonthInterval { .. } => (20, 1111),
        DataType::DayTimeInterval { .. } => (21, 1111),
        DataType::UserDefined(user_defined) => return type_ids(&user_defined.stored),
    };
    TypeIds { hive, jdbc }
}

/// Writes the fields of a `TColumnDesc`.
pub fn describe(field: &Field, position: i32, description: &mut Writer) {
    let qualifiers: Vec<(&str, i32)> = match field.data_type {
        DataType::Decimal { precision, scale } => {
            vec![("precision", precision.into()), ("scale", scale.into())]
        }
        DataType::Char(length) | DataType::VarChar(length) => {
            vec![("characterMaximumLength", i32::try_from(length).unwrap_or(i32::MAX))]
        }
        _ => Vec::new(),
    };
    let primitive_entry = |entry: &mut Writer| {
        entry.i32(1, type_ids(&field.data_type).hive);
        entry.structure(2, |all| {
            all.map(1, kind::STRUCT, qualifiers.len());
            for (name, number) in qualifiers {
                all.string_item(name);
                all.struct_item(|value| value.i32(1, number));
            }
        });
    };

    description.string(1, &field.name);
    description.structure(2, |types| {
        types.list(1, kind::STRUCT, 1);
        types.struct_item(|entry| entry.structure(1, primitive_entry));
    });
    description.i32(3, position);
    description.string(4, field.comment().unwrap_or_default());
}

/// Adds a `TColumn` with the values of all `arrays` to a list.
pub fn encode(
    arrays: &[&ArrayRef],
    data_type: &DataType,
    zone: &Zone,
    list: &mut Writer,
) -> Result<(), RemoteError> {
    let (variant, item_kind) = match data_type {
        DataType::UserDefined(user_defined) => return encode(arrays, &user_defined.stored, zone, list),
        DataType::Boolean => (1, kind::BOOL),
        DataType::Byte => (2, kind::BYTE),
        DataType::Short => (3, kind::I16),
        DataType::Integer => (4, kind::I32),
        DataType::Long => (5, kind::I64),
        DataType::Float | DataType::Double => (6, kind::DOUBLE),
        DataType::Binary => (8, kind::STRING),
        _ => (7, kind::STRING),
    };
    let rows = arrays.iter().map(|array| array.len()).sum();
    let mut column = Writer::default();
    let mut nulls = BooleanBufferBuilder::new(rows);
    column.list(1, item_kind, rows);
    for array in arrays {
        values(array, data_type, zone, &mut column)
            .map_err(|error| RemoteError::new("XX000", error.to_string()))?;
        match array.logical_nulls() {
            Some(validity) => nulls.append_buffer(&!validity.inner()),
            None => nulls.append_n(array.len(), false),
        }
    }
    column.string(2, nulls.as_slice());

    list.struct_item(|union| union.structure(variant, |fields| fields.append(&column)));
    Ok(())
}

/// A NULL has a value, too, which the client ignores.
fn values(
    array: &ArrayRef,
    data_type: &DataType,
    zone: &Zone,
    out: &mut Writer,
) -> datafusion::error::Result<()> {
    let array = conform(Arc::clone(array), &arrow_type(data_type))?;
    macro_rules! numbers {
        ($arrow_type:ty) => {
            array
                .as_primitive::<$arrow_type>()
                .values()
                .iter()
                .for_each(|value| out.item(value.to_be_bytes()))
        };
    }
    match data_type {
        DataType::Boolean => array.as_boolean().values().iter().for_each(|value| out.item([value.into()])),
        DataType::Byte => numbers!(Int8Type),
        DataType::Short => numbers!(Int16Type),
        DataType::Integer => numbers!(Int32Type),
        DataType::Long => numbers!(Int64Type),
        DataType::Double => numbers!(Float64Type),
        // By way of its text, so that 0.1F is the double 0.1.
        DataType::Float => {
            for value in array.as_primitive::<Float32Type>().values() {
                out.item(format!("{value:e}").parse().unwrap_or(f64::from(*value)).to_be_bytes());
            }
        }
        DataType::Binary | DataType::String => {
            let bytes = arrow::compute::cast(&array, &arrow::datatypes::DataType::Binary)?;
            bytes.as_binary::<i32>().iter().for_each(|value| out.string_item(value.unwrap_or_default()));
        }
        _ => {
            let texts = hive_strings(&array, data_type, zone)?;
            texts.iter().for_each(|text| out.string_item(text));
        }
    }
    Ok(())
}
