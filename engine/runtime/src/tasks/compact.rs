//! Batches for a task that has run out of memory: small ones, each charged with nothing but its own rows.
//!
//! Text that comes from Parquet is views into the pages it was read from. A batch that looks at a few rows of a page is charged
//! with all of it, in whatever pieces it is cut: smaller batches would take more memory, not less. So the text is copied.
//! All columns of a cached table's batch lie in one buffer, with which each of them is charged. So those that are read are copied.

use crate::cached::CachedScanExec;
use arrow::array::{Array, ArrayRef, AsArray, MutableArrayData, RecordBatch, RecordBatchOptions, make_array};
use arrow::datatypes::DataType;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::datasource::source::DataSourceExec;
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use firesteel_operators::{one_input, same_statistics};
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use std::fmt;
use std::sync::Arc;

/// Lets the scans of a fragment hand on nothing but the rows themselves.
pub fn compact_scans(plan: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
    let plan =
        plan.transform_up(|node| match node.is::<DataSourceExec>() || node.is::<CachedScanExec>() {
            true => Ok(Transformed::yes(Arc::new(CompactExec { input: node }) as Arc<dyn ExecutionPlan>)),
            false => Ok(Transformed::no(node)),
        })?;
    Ok(plan.data)
}

/// Cuts what has more than `rows` rows: a map output's batches are as large as its own task had them, and a sort that has no memory
/// for one of them has no way out.
pub fn in_pieces(
    batches: BoxStream<'static, Result<RecordBatch>>,
    rows: usize,
) -> BoxStream<'static, Result<RecordBatch>> {
    let rows = rows.max(1);
    let pieces = move |batch: RecordBatch| {
        let count = batch.num_rows();
        let cut = (0..count.max(1)).step_by(rows).map(move |from| match count > rows {
            true => copy(&batch.slice(from, rows.min(count - from))),
            false => Ok(batch.clone()),
        });
        stream::iter(cut)
    };
    batches.map_ok(pieces).try_flatten().boxed()
}

/// The same rows in memory of their own.
fn copy(batch: &RecordBatch) -> Result<RecordBatch> {
    with_columns(batch, |column| {
        let data = column.to_data();
        let mut copied = MutableArrayData::new(vec![&data], false, data.len());
        copied.try_extend(0, 0, data.len())?;
        with_own_text(&make_array(copied.freeze()))
    })
}

fn compact(batch: &RecordBatch) -> Result<RecordBatch> {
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
        kind if kind.is_nested() => {
            let data = array.to_data();
            let children = data.child_data().iter().map(|child| with_own_text(&make_array(child.clone())));
            let children = children.map(|child| Ok(child?.to_data())).collect::<Result<_>>()?;
            Ok(make_array(data.into_builder().child_data(children).build()?))
        }
        _ => Ok(Arc::clone(array)),
    }
}

/// The rows of its input, each batch with text of its own.
#[derive(Debug)]
struct CompactExec {
    input: Arc<dyn ExecutionPlan>,
}

impl CompactExec {
    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Ok(Self { input })
    }
}

impl DisplayAs for CompactExec {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "CompactExec")
    }
}

impl ExecutionPlan for CompactExec {
    one_input!("CompactExec");
    same_statistics!();

    fn properties(&self) -> &Arc<PlanProperties> {
        self.input.properties()
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let rows = context.session_config().batch_size();
        let batches = self.input.execute(partition, context)?;
        let batches = match self.input.is::<CachedScanExec>() {
            true => {
                // `in_pieces` copies the larger ones.
                let own =
                    move |batch: RecordBatch| if batch.num_rows() > rows { Ok(batch) } else { copy(&batch) };
                in_pieces(batches.map(move |batch| own(batch?)).boxed(), rows)
            }
            false => batches.map(|batch| compact(&batch?)).boxed(),
        };
        Ok(Box::pin(RecordBatchStreamAdapter::new(self.schema(), batches)))
    }
}
