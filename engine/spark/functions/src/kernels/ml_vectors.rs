//! The vectors of `pyspark.ml`: structs of a kind (1 is dense), a sparse one's size and indices, and the values.

use crate::call::Call;
use crate::error::{Fault, Result, engine, runtime};
use arrow::array::*;
use arrow::buffer::OffsetBuffer;
use arrow::datatypes::{DataType, Field, Float64Type, Int8Type, Int32Type};
use std::sync::Arc;

/// Numbers that one batch of sparse vectors may become: 2 GiB. A few bytes in a file can name any size.
const NUMBERS_MAX: usize = 1 << 28;

/// Spark runs these two as functions of a user's.
fn failed(message: impl Into<String>) -> Fault {
    runtime("FAILED_EXECUTE_UDF", "39000", message).into()
}

pub(crate) fn to_array(call: &Call<'_>) -> Result<ArrayRef> {
    let column = call.column(0)?;
    let [kinds, sizes, indices, values] = column.array.as_struct().columns() else {
        return Err(engine("a vector has four parts"));
    };
    let (kinds, sizes) = (kinds.as_primitive::<Int8Type>(), sizes.as_primitive::<Int32Type>());
    let (indices, values) = (indices.as_list::<i32>(), values.as_list::<i32>());
    let (all_indices, all_values) =
        (indices.values().as_primitive::<Int32Type>(), values.values().as_primitive::<Float64Type>());
    let part = |lists: &ListArray, row: usize| {
        lists.value_offsets()[row] as usize..lists.value_offsets()[row + 1] as usize
    };
    let rows = (0..call.rows).map(|row| column.row(row));
    let damaged = || failed("a vector is damaged: its kind, size, indices and values do not fit each other");
    let is_whole = |lists: &ListArray, row: usize| {
        let elements = lists.values();
        lists.is_valid(row)
            && (elements.null_count() == 0 || part(lists, row).all(|at| elements.is_valid(at)))
    };
    let length = |row: usize| match kinds.value(row) {
        _ if column.array.is_null(row) => {
            Err(failed("`vector_to_array` takes no NULL; `when(v.isNotNull(), …)` passes over those rows"))
        }
        _ if kinds.is_null(row) || !is_whole(values, row) => Err(damaged()),
        1 => Ok(part(values, row).len()),
        0 if sizes.is_valid(row) && is_whole(indices, row) => {
            usize::try_from(sizes.value(row)).map_err(|_| damaged())
        }
        _ => Err(damaged()),
    };
    let lengths = rows.clone().map(length).collect::<Result<Vec<_>>>()?;
    let total: usize = lengths.iter().sum();
    if total > NUMBERS_MAX {
        return Err(failed(format!(
            "a batch of vectors would be {total} numbers as arrays, and may be {NUMBERS_MAX}; \
             `unwrap_udt` gives the indices and values of sparse vectors as they are"
        )));
    }
    let (mut numbers, offsets) = (vec![0.0; total], OffsetBuffer::<i32>::from_lengths(lengths));
    for (row, ends) in rows.zip(offsets.windows(2)) {
        let array = &mut numbers[ends[0] as usize..ends[1] as usize];
        let own = &all_values.values()[part(values, row)];
        if kinds.value(row) == 1 {
            array.copy_from_slice(own);
            continue;
        }
        let places = &all_indices.values()[part(indices, row)];
        if places.len() != own.len() {
            return Err(damaged());
        }
        for (place, value) in places.iter().zip(own) {
            *usize::try_from(*place).ok().and_then(|at| array.get_mut(at)).ok_or_else(damaged)? = *value;
        }
    }
    let element = Arc::new(Field::new_list_field(DataType::Float64, true));
    Ok(Arc::new(ListArray::try_new(element, offsets, Arc::new(Float64Array::from(numbers)), None)?))
}

/// Dense vectors, which keep the arrays' own buffers.
pub(crate) fn from_array(call: &Call<'_>) -> Result<ArrayRef> {
    let DataType::Struct(fields) = call.result else { return Err(engine("a vector is a struct")) };
    let arrays = call.list(0)?;
    let has_nulls = arrays.values().null_count() > 0;
    for row in 0..call.rows {
        let Some(mut elements) = arrays.get(row) else {
            return Err(failed(
                "`array_to_vector` takes no NULL; `when(a.isNotNull(), …)` passes over those rows",
            ));
        };
        if has_nulls && elements.any(|at| arrays.values().is_null(at)) {
            return Err(failed("an array for `array_to_vector` has a NULL among its numbers"));
        }
    }
    let values = super::structs::whole(call.column(0)?, call.rows)?;
    let part = |field: &Arc<Field>| match field.name().as_str() {
        "type" => Ok(Arc::new(Int8Array::from_value(1, call.rows)) as ArrayRef),
        "values" => crate::conform::conform(Arc::clone(&values), field.data_type()),
        _ => Ok(new_null_array(field.data_type(), call.rows)),
    };
    let parts = fields.iter().map(part).collect::<Result<_>>()?;
    Ok(Arc::new(StructArray::try_new(fields.clone(), parts, None)?))
}
