//! Variants as columns of a type, and back.

use super::{Value, is_variant};
use crate::cast::{can_cast, try_cast};
use crate::error::{Result, engine, runtime};
use crate::spark_type;
use crate::time::zone::Zone;
use arrow::array::{Array, ArrayRef, AsArray, ListArray, StringArray, StructArray, new_null_array};
use arrow::buffer::OffsetBuffer;
use arrow::datatypes::DataType;
use datafusion::common::ScalarValue;
use std::collections::BTreeMap;
use std::sync::Arc;

/// One row of any column; `None` for NULL.
pub(crate) fn from_column(array: &dyn Array, row: usize) -> Result<Option<Value>> {
    let inner = |array: &ArrayRef, row| from_column(array, row).map(|value| value.unwrap_or(Value::Null));
    Ok(Some(match array.data_type() {
        _ if array.is_null(row) || array.data_type().is_null() => return Ok(None),
        variant if is_variant(variant) => return super::read(array, row),
        DataType::List(_) => {
            let values = array.as_list::<i32>().value(row);
            Value::List((0..values.len()).map(|at| inner(&values, at)).collect::<Result<_>>()?)
        }
        DataType::Struct(fields) => {
            let fields = fields.iter().zip(array.as_struct().columns());
            Value::Object(
                fields
                    .map(|(field, column)| Ok((field.name().clone(), inner(column, row)?)))
                    .collect::<Result<_>>()?,
            )
        }
        DataType::Map(..) => {
            let entries = array.as_map().value(row);
            let entry = |at| {
                Ok((
                    ScalarValue::try_from_array(entries.column(0), at)?.to_string(),
                    inner(entries.column(1), at)?,
                ))
            };
            Value::Object((0..entries.len()).map(entry).collect::<Result<_>>()?)
        }
        whole if whole.is_integer() => {
            Value::Scalar(ScalarValue::try_from_array(array, row)?.cast_to(&DataType::Int64)?)
        }
        _ => Value::Scalar(ScalarValue::try_from_array(array, row)?),
    }))
}

/// What does not fit the type is an error if `is_strict`, else NULL.
pub(crate) fn to_column(
    values: &[Option<&Value>],
    to: &DataType,
    zone: &Zone,
    is_strict: bool,
) -> Result<ArrayRef> {
    let inner = |values: Vec<Option<&Value>>, to: &DataType| to_column(&values, to, zone, is_strict);
    let objects = || {
        values.iter().map(|value| if let Some(Value::Object(fields)) = value { Some(fields) } else { None })
    };
    let array: ArrayRef = match to {
        variant if is_variant(variant) => super::column(values.iter().map(|value| Ok(value.cloned())))?,
        DataType::List(item) => {
            let lists = || {
                values.iter().map(|value| if let Some(Value::List(list)) = value { Some(list) } else { None })
            };
            let offsets = OffsetBuffer::from_lengths(lists().map(|list| list.map_or(0, Vec::len)));
            let elements = inner(lists().flatten().flatten().map(Some).collect(), item.data_type())?;
            Arc::new(ListArray::try_new(
                Arc::clone(item),
                offsets,
                elements,
                Some(lists().map(|list| list.is_some()).collect()),
            )?)
        }
        DataType::Struct(fields) => {
            let columns = fields.iter().map(|field| {
                inner(objects().map(|object| object?.get(field.name())).collect(), field.data_type())
            });
            let nulls = objects().map(|object| object.is_some()).collect();
            Arc::new(StructArray::try_new_with_length(
                fields.clone(),
                columns.collect::<Result<_>>()?,
                Some(nulls),
                values.len(),
            )?)
        }
        DataType::Map(entries, _) => {
            let DataType::Struct(parts) = entries.data_type() else {
                return Err(engine("a map without entries"));
            };
            let keys: StringArray = objects().flatten().flat_map(BTreeMap::keys).map(Some).collect();
            let found = inner(
                objects().flatten().flat_map(BTreeMap::values).map(Some).collect(),
                parts[1].data_type(),
            )?;
            let sizes: Vec<_> = objects().map(|object| object.map(BTreeMap::len)).collect();
            crate::conform(crate::kernels::maps::build(Arc::new(keys), found, &sizes)?, to)?
        }
        _ => scalars(values, to, zone)?,
    };
    let mut lost = values
        .iter()
        .enumerate()
        .filter_map(|(row, value)| value.filter(|value| **value != Value::Null && array.is_null(row)));
    match lost.next().filter(|_| is_strict) {
        Some(value) => {
            let message = format!(
                "the variant {} is no \"{}\"; `try_variant_get` gives NULL instead",
                value.json(zone)?,
                spark_type(to)?.sql()
            );
            Err(runtime("INVALID_VARIANT_CAST", "22023", message).into())
        }
        None => Ok(array),
    }
}

/// Casts all values of one type at once.
fn scalars(values: &[Option<&Value>], to: &DataType, zone: &Zone) -> Result<ArrayRef> {
    let (mut kinds, mut places) =
        (vec![(DataType::Null, vec![ScalarValue::Null])], Vec::with_capacity(values.len()));
    for value in values {
        let scalar = match value {
            Some(Value::Scalar(scalar)) => scalar.clone(),
            Some(nested @ (Value::List(_) | Value::Object(_))) if *to == DataType::Utf8 => {
                nested.json(zone)?.into()
            }
            _ => ScalarValue::Null,
        };
        let at = kinds.iter().position(|(kind, _)| *kind == scalar.data_type()).unwrap_or(kinds.len());
        kinds.extend((at == kinds.len()).then(|| (scalar.data_type(), Vec::new())));
        places.push((at, kinds[at].1.len()));
        kinds[at].1.push(scalar);
    }
    let cast =
        |(kind, scalars): (DataType, Vec<ScalarValue>)| match can_cast(&spark_type(&kind)?, &spark_type(to)?)
        {
            true => try_cast(&ScalarValue::iter_to_array(scalars)?, to, *zone),
            false => Ok(new_null_array(to, scalars.len())),
        };
    let arrays = kinds.into_iter().map(cast).collect::<Result<Vec<_>>>()?;
    Ok(arrow::compute::interleave(&arrays.iter().map(AsRef::as_ref).collect::<Vec<_>>(), &places)?)
}
