//! Batches that keep no other rows alive.

use datafusion::arrow::array::{
    Array, ArrayRef, AsArray, MutableArrayData, RecordBatch, RecordBatchOptions, make_array,
};
use datafusion::arrow::datatypes::DataType;
use datafusion::error::Result;
use std::sync::Arc;

/// The same rows in memory of their own.
pub fn copy(batch: &RecordBatch) -> Result<RecordBatch> {
    with_columns(batch, |column| {
        let data = column.to_data();
        let mut copied = MutableArrayData::new(vec![&data], false, data.len());
        copied.try_extend(0, 0, data.len())?;
        with_own_text(&make_array(copied.freeze()))
    })
}

/// Copies only the text of views.
pub fn compact(batch: &RecordBatch) -> Result<RecordBatch> {
    with_columns(batch, with_own_text)
}

fn with_columns(batch: &RecordBatch, change: impl Fn(&ArrayRef) -> Result<ArrayRef>) -> Result<RecordBatch> {
    let columns = batch.columns().iter().map(change).collect::<Result<_>>()?;
    // Rows that are only counted have no columns.
    let options = RecordBatchOptions::new().with_row_count(Some(batch.num_rows()));
    Ok(RecordBatch::try_new_with_options(batch.schema(), columns, &options)?)
}

fn with_own_text(array: &ArrayRef) -> Result<ArrayRef> {
    match array.data_type() {
        DataType::Utf8View => Ok(Arc::new(array.as_string_view().gc())),
        DataType::BinaryView => Ok(Arc::new(array.as_binary_view().gc())),
        kind if has_views(kind) => {
            let data = array.to_data();
            let children = data.child_data().iter().map(|child| with_own_text(&make_array(child.clone())));
            let children = children.map(|child| Ok(child?.to_data())).collect::<Result<_>>()?;
            Ok(make_array(data.into_builder().child_data(children).build()?))
        }
        _ => Ok(Arc::clone(array)),
    }
}

fn has_views(data_type: &DataType) -> bool {
    match data_type {
        DataType::List(part)
        | DataType::LargeList(part)
        | DataType::FixedSizeList(part, _)
        | DataType::Map(part, _) => has_views(part.data_type()),
        DataType::Struct(parts) => parts.iter().any(|part| has_views(part.data_type())),
        other => other.is_nested() || matches!(other, DataType::Utf8View | DataType::BinaryView),
    }
}
