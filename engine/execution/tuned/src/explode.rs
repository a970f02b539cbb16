//! The `UnnestExec` of one list. DataFusion's puts all elements of a row into one batch, each with a copy of the other columns.

use crate::bounded::{Execution, Runner};
use crate::fallback::{self, Batches};
use arrow::array::{Array, AsArray, RecordBatch, UInt32Array, UInt32Builder};
use arrow::compute::take;
use arrow::datatypes::{DataType, SchemaRef};
use datafusion::common::NullHandling;
use datafusion::error::Result;
use datafusion::physical_plan::unnest::UnnestExec;
use firesteel_operators::batches::{repeated_row_bytes, rows_per_batch};
use futures::{StreamExt, TryStreamExt, stream};
use std::sync::Arc;

#[derive(Clone, Copy)]
pub struct Explode {
    column: usize,
    null_handling: NullHandling,
}

impl Explode {
    pub fn of(unnest: &UnnestExec) -> Option<Self> {
        let [list] = unnest.list_column_indices() else { return None };
        let column = list.index_in_input_schema;
        let is_plain = list.depth == 1
            && unnest.struct_column_indices().is_empty()
            && matches!(unnest.input().schema().field(column).data_type(), DataType::List(_));
        is_plain.then_some(Self { column, null_handling: unnest.options().null_handling })
    }

    fn exploded(self, batch: RecordBatch, schema: SchemaRef, batch_size: usize) -> Batches {
        let mut others = batch;
        let lists = others.remove_column(self.column).as_list::<i32>().clone();
        let values = Arc::clone(lists.values());
        let batch_size = rows_per_batch(repeated_row_bytes(&others), batch_size);

        let mut pairs = (0..lists.len()).flat_map(move |row| {
            let offsets = lists.value_offsets();
            let elements =
                if lists.is_null(row) { 0..0 } else { offsets[row] as u32..offsets[row + 1] as u32 };
            let gives_null = match self.null_handling {
                NullHandling::Drop => false,
                NullHandling::Preserve => lists.is_null(row),
                NullHandling::PreserveAndExpandEmpty => elements.is_empty(),
            };
            elements.map(Some).chain(gives_null.then_some(None)).map(move |element| (row as u32, element))
        });
        let indices = std::iter::from_fn(move || {
            let mut rows = Vec::new();
            let mut elements = UInt32Builder::new();
            pairs.by_ref().take(batch_size).for_each(|(row, element)| {
                rows.push(row);
                elements.append_option(element);
            });
            (!rows.is_empty()).then(|| (UInt32Array::from(rows), elements.finish()))
        });

        let batches = indices.map(move |(rows, elements)| {
            let mut columns = arrow::compute::take_arrays(others.columns(), &rows, None)?;
            columns.insert(self.column, take(&values, &elements, None)?);
            Ok(RecordBatch::try_new(Arc::clone(&schema), columns)?)
        });
        stream::iter(batches).boxed()
    }
}

impl Runner for Explode {
    fn execute(&self, run: Execution) -> Result<Batches> {
        let this = *self;
        let metrics = run.baseline();
        let exploded = run.input()?.map_ok(move |batch| {
            let rows = this.exploded(batch, run.planned.schema(), run.context.session_config().batch_size());
            fallback::measured(rows, metrics.clone())
        });
        Ok(exploded.try_flatten().boxed())
    }
}
