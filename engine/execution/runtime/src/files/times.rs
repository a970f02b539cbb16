//! Dates and timestamps of CSV files whose types come from a sample. Arrow's parser would cut what a later row has more of, so it
//! reads them as text, and they are converted here.

use arrow::array::{ArrayRef, AsArray, RecordBatch, RecordBatchOptions};
use arrow::compute::{CastOptions, cast_with_options};
use arrow::datatypes::{DataType, Field, FieldRef, Fields, Schema, SchemaRef, TimeUnit};
use arrow::error::ArrowError;
use std::sync::Arc;

/// Of `2024-12-31`.
const DATE_BYTES: usize = 10;
const HINT: &str = "hint: declare the column as TIMESTAMP";

/// How many decimals of a second it has, if it could have more.
fn decimals(data_type: &DataType) -> Option<usize> {
    match data_type {
        DataType::Date32 | DataType::Timestamp(TimeUnit::Second, _) => Some(0),
        DataType::Timestamp(TimeUnit::Millisecond, _) => Some(3),
        DataType::Timestamp(TimeUnit::Microsecond, _) => Some(6),
        _ => None,
    }
}

/// What the parser reads.
pub fn as_text(schema: &Schema) -> SchemaRef {
    let field = |field: &FieldRef| match decimals(field.data_type()) {
        Some(_) => Arc::new(field.as_ref().clone().with_data_type(DataType::Utf8)),
        None => Arc::clone(field),
    };
    Arc::new(Schema::new(schema.fields().iter().map(field).collect::<Fields>()))
}

/// What the parser has read, with the types of `schema`.
pub fn restored(batch: &RecordBatch, schema: &SchemaRef) -> Result<RecordBatch, ArrowError> {
    let columns = batch.columns().iter().zip(schema.fields()).map(|(texts, field)| column(texts, field));
    let options = RecordBatchOptions::new().with_row_count(Some(batch.num_rows()));
    RecordBatch::try_new_with_options(Arc::clone(schema), columns.collect::<Result<_, _>>()?, &options)
}

fn column(texts: &ArrayRef, field: &Field) -> Result<ArrayRef, ArrowError> {
    let Some(decimals) = decimals(field.data_type()) else { return Ok(Arc::clone(texts)) };
    let times =
        cast_with_options(texts, field.data_type(), &CastOptions { safe: false, ..Default::default() })?;

    let is_date = *field.data_type() == DataType::Date32;
    let is_cut = |text: &&str| {
        let rest = if is_date {
            text.get(DATE_BYTES + 1..)
        } else {
            text.split_once('.').and_then(|(_, rest)| rest.get(decimals..))
        };
        let time =
            rest.unwrap_or_default().bytes().take_while(|byte| byte.is_ascii_digit() || b":.".contains(byte));
        time.into_iter().any(|byte| (b'1'..=b'9').contains(&byte))
    };
    let Some(text) = texts.as_string::<i32>().iter().flatten().find(is_cut) else { return Ok(times) };

    let more = if is_date { "a time" } else { "more decimals" };
    Err(ArrowError::ParseError(format!(
        "{} is '{text}', which has {more} unlike the rows that its type comes from\n{HINT}",
        field.name()
    )))
}

pub fn is_cut(error: &impl ToString) -> bool {
    error.to_string().contains(HINT)
}
