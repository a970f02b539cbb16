//! One value of any of Spark's types, between a record's bytes and Arrow's columns.

use crate::error::Result;
use arrow::array::*;
use arrow::buffer::{NullBuffer, OffsetBuffer};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Decimal128Type, Float64Type, Int64Type};
use firesteel_spark_tree::Condition;
use std::sync::Arc;

#[derive(Debug, Clone, Default, PartialEq)]
pub enum Datum {
    #[default]
    Null,
    Boolean(bool),
    /// Also days, months and microseconds.
    Long(i64),
    Double(f64),
    /// Unscaled.
    Decimal(i128),
    Bytes(Vec<u8>),
    Text(String),
    /// The items of an array, the fields of a struct, or the entries of a map, each with two parts.
    Parts(Vec<Datum>),
}

impl Datum {
    pub fn parts(&self) -> &[Self] {
        if let Self::Parts(parts) = self { parts } else { &[] }
    }

    pub fn part(&self, at: usize) -> &Self {
        self.parts().get(at).unwrap_or(&Self::Null)
    }
}

fn reinterpreted(array: &dyn Array, data_type: &DataType) -> Result<ArrayRef> {
    Ok(make_array(array.to_data().into_builder().data_type(data_type.clone()).build()?))
}

pub fn to_array(values: &[&Datum], data_type: &DataType) -> Result<ArrayRef> {
    macro_rules! array {
        ($array:ty, $variant:ident, $convert:expr) => {
            <$array>::from_iter(
                values.iter().map(|value| {
                    if let Datum::$variant(own) = value { Some(own) } else { None }.map($convert)
                }),
            )
        };
    }
    let nulls = || Some(NullBuffer::from_iter(values.iter().map(|value| **value != Datum::Null)));
    let offsets = || OffsetBuffer::from_lengths(values.iter().map(|value| value.parts().len()));
    let items =
        |data_type| to_array(&Vec::from_iter(values.iter().flat_map(|value| value.parts())), data_type);

    Ok(match data_type {
        DataType::Null => Arc::new(NullArray::new(values.len())),
        DataType::Boolean => Arc::new(array!(BooleanArray, Boolean, bool::clone)),
        DataType::Float32 => Arc::new(array!(Float32Array, Double, |number| *number as f32)),
        DataType::Float64 => Arc::new(array!(Float64Array, Double, f64::clone)),
        DataType::Utf8 => Arc::new(array!(StringArray, Text, String::as_str)),
        DataType::Binary => Arc::new(array!(BinaryArray, Bytes, Vec::as_slice)),
        DataType::Decimal128(..) => reinterpreted(&array!(Decimal128Array, Decimal, i128::clone), data_type)?,
        DataType::List(item) => {
            Arc::new(ListArray::try_new(Arc::clone(item), offsets(), items(item.data_type())?, nulls())?)
        }
        DataType::Map(entry, _) => {
            let entries = items(entry.data_type())?.as_struct().clone();
            Arc::new(MapArray::try_new(Arc::clone(entry), offsets(), entries, nulls(), false)?)
        }
        DataType::Struct(fields) => {
            let column = |at: usize| {
                to_array(&Vec::from_iter(values.iter().map(|value| value.part(at))), fields[at].data_type())
            };
            let columns = (0..fields.len()).map(column).collect::<Result<_>>()?;
            Arc::new(StructArray::try_new_with_length(fields.clone(), columns, nulls(), values.len())?)
        }
        DataType::Int8 | DataType::Int16 => cast(&array!(Int64Array, Long, i64::clone), data_type)?,
        _ if data_type.primitive_width() == Some(4) => {
            reinterpreted(&array!(Int32Array, Long, |number| *number as i32), data_type)?
        }
        _ => reinterpreted(&array!(Int64Array, Long, i64::clone), data_type)?,
    })
}

pub fn from_array(array: &dyn Array) -> Result<Vec<Datum>> {
    fn each<T>(values: impl IntoIterator<Item = Option<T>>, datum: impl Fn(T) -> Datum) -> Vec<Datum> {
        values.into_iter().map(|value| value.map_or(Datum::Null, &datum)).collect()
    }
    let nested = |parts: &mut dyn FnMut(usize) -> Vec<Datum>| {
        each((0..array.len()).map(|row| array.is_valid(row).then(|| parts(row))), Datum::Parts)
    };
    let lists = |offsets: &[i32], items: &dyn Array| -> Result<_> {
        let mut items = from_array(items)?;
        Ok(nested(&mut |row| {
            items[offsets[row] as usize..offsets[row + 1] as usize].iter_mut().map(std::mem::take).collect()
        }))
    };

    Ok(match array.data_type() {
        DataType::Null => vec![Datum::Null; array.len()],
        DataType::Boolean => each(array.as_boolean(), Datum::Boolean),
        DataType::Decimal128(..) => each(array.as_primitive::<Decimal128Type>(), Datum::Decimal),
        own if own.is_floating() => {
            each(cast(array, &DataType::Float64)?.as_primitive::<Float64Type>(), Datum::Double)
        }
        own if own.is_integer() => {
            each(cast(array, &DataType::Int64)?.as_primitive::<Int64Type>(), Datum::Long)
        }
        own if own.is_string() => {
            each(cast(array, &DataType::Utf8)?.as_string::<i32>(), |text| Datum::Text(text.to_owned()))
        }
        DataType::Binary | DataType::BinaryView | DataType::LargeBinary => {
            each(cast(array, &DataType::Binary)?.as_binary::<i32>(), |bytes| Datum::Bytes(bytes.to_vec()))
        }
        DataType::List(_) => lists(array.as_list().offsets(), array.as_list::<i32>().values())?,
        DataType::Map(..) => lists(array.as_map().offsets(), array.as_map().entries())?,
        DataType::Struct(_) => {
            let mut columns = array
                .as_struct()
                .columns()
                .iter()
                .map(|column| from_array(column))
                .collect::<Result<Vec<_>>>()?;
            nested(&mut |row| columns.iter_mut().map(|column| std::mem::take(&mut column[row])).collect())
        }
        own if own.primitive_width() == Some(4) => from_array(&reinterpreted(array, &DataType::Int32)?)?,
        own if own.primitive_width() == Some(8) => from_array(&reinterpreted(array, &DataType::Int64)?)?,
        own => return Err(Condition::unsupported(format!("a value of {own} in Avro or Protobuf")).into()),
    })
}
