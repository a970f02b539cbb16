//! Structs: made of columns, and their fields.

use crate::call::{Call, Column};
use crate::error::{Result, engine};
use arrow::array::*;
use arrow::compute::take;
use arrow::datatypes::*;
use std::sync::Arc;

/// A column with all its rows.
pub(super) fn whole(column: &Column, rows: usize) -> Result<ArrayRef> {
    if !column.constant {
        return Ok(Arc::clone(&column.array));
    }
    Ok(take(&column.array, &UInt32Array::from(vec![0; rows]), None)?)
}

/// A struct of all arguments; the plan knows its names.
pub(crate) fn make(call: &Call<'_>) -> Result<ArrayRef> {
    let DataType::Struct(fields) = call.result else { return Err(engine("a struct is expected")) };
    let columns = call.columns.iter().map(|column| whole(column, call.rows)).collect::<Result<Vec<_>>>()?;
    let columns = columns
        .into_iter()
        .zip(fields)
        .map(|(column, field)| crate::conform::conform(column, field.data_type()));
    let columns = columns.collect::<Result<Vec<_>>>()?;
    Ok(Arc::new(StructArray::try_new_with_length(fields.clone(), columns, None, call.rows)?))
}

/// `field(struct, index)`: a field, NULL where the struct is.
pub(crate) fn field(call: &Call<'_>) -> Result<ArrayRef> {
    let column = whole(call.column(0)?, call.rows)?;
    column_of(column.as_struct(), index(call)?)
}

fn index(call: &Call<'_>) -> Result<usize> {
    number(call, 1)
}

/// A constant argument.
fn number(call: &Call<'_>, at: usize) -> Result<usize> {
    Ok(call.int(at)?.get(0).and_then(|index| usize::try_from(index).ok()).unwrap_or(0))
}

fn column_of(structs: &StructArray, index: usize) -> Result<ArrayRef> {
    let column =
        structs.columns().get(index).ok_or_else(|| engine(format!("a struct has no field {index}")))?;
    let Some(nulls) = structs.nulls().filter(|nulls| nulls.null_count() > 0) else {
        return Ok(Arc::clone(column));
    };
    let missing = BooleanArray::new(!nulls.inner(), None);
    Ok(arrow::compute::nullif(column, &missing)?)
}

/// The same field of each struct in an array.
pub(crate) fn field_of_each(call: &Call<'_>) -> Result<ArrayRef> {
    let column = whole(call.column(0)?, call.rows)?;
    let (_, offsets, values, nulls) = column.as_list::<i32>().clone().into_parts();
    let values = column_of(values.as_struct(), index(call)?)?;
    let item = Arc::new(Field::new("item", values.data_type().clone(), true));
    Ok(Arc::new(ListArray::try_new(item, offsets, values, nulls)?))
}

/// A column in its full type, with NULL for the fields that its scan has left out.
pub(crate) fn with_pruned_fields(call: &Call<'_>) -> Result<ArrayRef> {
    Ok(firesteel_sources::columnar::evolve(&call.column(0)?.array, call.result, true)?)
}

/// `with_field(struct, value, length of the path, path…, indexes…)`: the struct at the end of the path gets the value at these indexes.
pub(crate) fn with_field(call: &Call<'_>) -> Result<ArrayRef> {
    let value = whole(call.column(1)?, call.rows)?;
    update(call, 2, &|columns, index| match columns.get_mut(index) {
        Some(column) => *column = Arc::clone(&value),
        None => columns.push(Arc::clone(&value)),
    })
}

/// `drop_fields(struct, length of the path, path…, indexes…)`
pub(crate) fn drop_fields(call: &Call<'_>) -> Result<ArrayRef> {
    update(call, 1, &|columns, index| {
        if index < columns.len() {
            columns.remove(index);
        }
    })
}

/// Changes a struct's column of this index.
type Change<'a> = dyn Fn(&mut Vec<ArrayRef>, usize) + 'a;

fn update(call: &Call<'_>, first_number: usize, change: &Change<'_>) -> Result<ArrayRef> {
    let numbers =
        (first_number..call.columns.len()).map(|at| number(call, at)).collect::<Result<Vec<_>>>()?;
    let parts = numbers.split_first().and_then(|(length, rest)| rest.split_at_checked(*length));
    let (path, indexes) = parts.ok_or_else(|| engine("the path to a field is expected"))?;

    let change_all = |columns: &mut Vec<ArrayRef>| indexes.iter().rev().for_each(|&at| change(columns, at));
    update_at(&whole(call.column(0)?, call.rows)?, path, call.result, &change_all)
}

/// A changed struct is NULL where it was before.
fn update_at(
    structs: &ArrayRef,
    path: &[usize],
    result: &DataType,
    change: &dyn Fn(&mut Vec<ArrayRef>),
) -> Result<ArrayRef> {
    let (Some(structs), DataType::Struct(fields)) = (structs.as_struct_opt(), result) else {
        return Err(engine("a struct is expected"));
    };

    let mut columns = structs.columns().to_vec();
    match path.split_first() {
        Some((&index, rest)) => {
            let inner = columns.get_mut(index).zip(fields.get(index));
            let (column, field) = inner.ok_or_else(|| engine(format!("a struct has no field {index}")))?;
            *column = update_at(column, rest, field.data_type(), change)?;
        }
        None => change(&mut columns),
    }

    let columns = columns.into_iter().zip(fields);
    let columns = columns.map(|(column, field)| crate::conform::conform(column, field.data_type()));
    let columns = columns.collect::<Result<Vec<_>>>()?;
    let nulls = structs.nulls().cloned();
    Ok(Arc::new(StructArray::try_new_with_length(fields.clone(), columns, nulls, structs.len())?))
}
