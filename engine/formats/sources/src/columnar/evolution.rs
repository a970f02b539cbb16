//! Schema evolution: the columns of one file as the columns of its table, matched by name.

use arrow::array::{Array, ArrayRef, AsArray, ListArray, MapArray, StructArray, make_array, new_null_array};
use arrow::compute::{CastOptions, cast_with_options};
use arrow::datatypes::{DataType, FieldRef, Fields, Int32Type, IntervalUnit, IntervalYearMonthType};
use datafusion::error::Result;
use std::sync::Arc;

/// The index of the file's field that holds the table's field `name`. A name in another case counts, unless the table has that name, too.
pub fn find_field(file: &Fields, table: &Fields, name: &str, case_sensitive: bool) -> Option<usize> {
    let exact = file.find(name).map(|(index, _)| index);
    if exact.is_some() || case_sensitive {
        return exact;
    }
    let name = name.to_lowercase();
    file.iter().position(|field| field.name().to_lowercase() == name && table.find(field.name()).is_none())
}

/// The values with the table's type. Fields of structs are matched by name at every depth, and a missing one is NULL.
/// A value that does not fit is an error.
pub fn evolve(array: &ArrayRef, to: &DataType, case_sensitive: bool) -> Result<ArrayRef> {
    let strict = CastOptions { safe: false, ..CastOptions::default() };
    Ok(match (array.data_type(), to) {
        (from, to) if from == to => Arc::clone(array),
        (DataType::Null, _) | (_, DataType::Null) => new_null_array(to, array.len()),
        // Spark stores months as numbers.
        (DataType::Interval(IntervalUnit::YearMonth), DataType::Int32) => {
            Arc::new(array.as_primitive::<IntervalYearMonthType>().reinterpret_cast::<Int32Type>())
        }
        (DataType::Struct(own), DataType::Struct(fields)) => {
            let child = |field: &FieldRef| match find_field(own, fields, field.name(), case_sensitive) {
                Some(index) => evolve(array.as_struct().column(index), field.data_type(), case_sensitive),
                None => Ok(new_null_array(field.data_type(), array.len())),
            };
            let children = fields.iter().map(child).collect::<Result<_>>()?;
            let nulls = array.nulls().cloned();
            Arc::new(StructArray::try_new_with_length(fields.clone(), children, nulls, array.len())?)
        }
        (
            DataType::List(own) | DataType::LargeList(own) | DataType::FixedSizeList(own, _),
            DataType::List(item) | DataType::LargeList(item) | DataType::FixedSizeList(item, _),
        ) => {
            let list = cast_with_options(array, &DataType::List(Arc::clone(own)), &strict)?;
            let (_, offsets, values, nulls) = list.as_list::<i32>().clone().into_parts();
            let values = evolve(&values, item.data_type(), case_sensitive)?;
            cast_with_options(&ListArray::try_new(Arc::clone(item), offsets, values, nulls)?, to, &strict)?
        }
        // Writers name keys and values as they like.
        (DataType::Map(..), DataType::Map(entry, is_sorted))
            if let DataType::Struct(fields) = entry.data_type() =>
        {
            let (_, offsets, entries, nulls, _) = array.as_map().clone().into_parts();
            let children = entries.columns().iter().zip(fields);
            let children = children.map(|(child, field)| evolve(child, field.data_type(), case_sensitive));
            let entries = StructArray::try_new(fields.clone(), children.collect::<Result<_>>()?, None)?;
            Arc::new(MapArray::try_new(Arc::clone(entry), offsets, entries, nulls, *is_sorted)?)
        }
        _ => cast_with_options(array, to, &strict)?,
    })
}

/// Replaces each array of plain values within a column, from left to right, by one of the same type.
pub fn map_leaves(
    array: &ArrayRef,
    change: &mut dyn FnMut(&ArrayRef) -> Result<ArrayRef>,
) -> Result<ArrayRef> {
    if !array.data_type().is_nested() && !matches!(array.data_type(), DataType::Dictionary(..)) {
        return change(array);
    }
    let data = array.to_data();
    let child =
        |child: &arrow::array::ArrayData| Ok(map_leaves(&make_array(child.clone()), change)?.to_data());
    let children: Vec<_> = data.child_data().iter().map(child).collect::<Result<_>>()?;
    if children.iter().zip(data.child_data()).all(|(new, old)| new.ptr_eq(old)) {
        return Ok(Arc::clone(array));
    }
    Ok(make_array(data.into_builder().child_data(children).build()?))
}
