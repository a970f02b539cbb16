//! Whole numbers in JSON. Arrow's parser would read `1.5` as 1, so it reads them as text, and they are converted here.

use arrow::array::{
    Array, ArrayRef, AsArray, Int64Array, ListArray, RecordBatch, RecordBatchOptions, StructArray,
};
use arrow::datatypes::{DataType, FieldRef, Fields, Schema, SchemaRef};
use arrow::error::ArrowError;
use std::sync::Arc;

/// What the parser reads.
pub fn as_text(schema: &Schema) -> SchemaRef {
    Arc::new(Schema::new(schema.fields().iter().map(field_as_text).collect::<Fields>()))
}

fn field_as_text(field: &FieldRef) -> FieldRef {
    let data_type = match field.data_type() {
        DataType::Int64 => DataType::Utf8,
        DataType::Struct(fields) => DataType::Struct(fields.iter().map(field_as_text).collect()),
        DataType::List(item) => DataType::List(field_as_text(item)),
        _ => return Arc::clone(field),
    };
    Arc::new(field.as_ref().clone().with_data_type(data_type))
}

/// What the parser has read, with the types of `schema`.
pub fn restored(batch: &RecordBatch, schema: &SchemaRef) -> Result<RecordBatch, ArrowError> {
    let options = RecordBatchOptions::new().with_row_count(Some(batch.num_rows()));
    RecordBatch::try_new_with_options(
        Arc::clone(schema),
        columns(batch.columns(), schema.fields())?,
        &options,
    )
}

fn columns(arrays: &[ArrayRef], fields: &Fields) -> Result<Vec<ArrayRef>, ArrowError> {
    arrays.iter().zip(fields).map(|(array, field)| column(array, field)).collect()
}

fn column(array: &ArrayRef, field: &FieldRef) -> Result<ArrayRef, ArrowError> {
    Ok(match field.data_type() {
        same if same == array.data_type() => Arc::clone(array),
        DataType::Struct(fields) => {
            let (parts, nulls) = (columns(array.as_struct().columns(), fields)?, array.nulls().cloned());
            Arc::new(StructArray::try_new_with_length(fields.clone(), parts, nulls, array.len())?)
        }
        DataType::List(item) => {
            let (_, offsets, values, nulls) = array.as_list::<i32>().clone().into_parts();
            Arc::new(ListArray::try_new(Arc::clone(item), offsets, column(&values, item)?, nulls)?)
        }
        _ => {
            let texts = array.as_string::<i32>().iter();
            let numbers = texts.map(|text| text.map(|text| whole(text, field.name())).transpose());
            Arc::new(numbers.collect::<Result<Int64Array, _>>()?)
        }
    })
}

fn whole(text: &str, column: &str) -> Result<i64, ArrowError> {
    // `12.0` and `1e3` are whole.
    let exact =
        || text.parse::<f64>().ok().filter(|number| number.fract() == 0.0 && number.abs() < i64::MAX as f64);
    text.parse().ok().or_else(|| exact().map(|number| number as i64)).ok_or_else(|| {
        let (shown, wider) = (
            &text[..text.floor_char_boundary(60)],
            if text.parse::<f64>().is_ok() { "DOUBLE" } else { "VARCHAR" },
        );
        ArrowError::JsonError(format!(
            "{column} is '{shown}', which is not a whole number\nhint: declare the column as {wider}"
        ))
    })
}
