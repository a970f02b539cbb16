//! Batches for a task that has run out of memory: small ones, each charged with nothing but its own rows.
//!
//! Text that comes from Parquet is views into the pages it was read from. A batch that looks at a few rows of a page is charged
//! with all of it, in whatever pieces it is cut: smaller batches would take more memory, not less. So the text is copied.
//! All columns of a cached table's batch lie in one buffer, with which each of them is charged. So those that are read are copied.

use crate::cached::CachedScanExec;
use arrow::array::RecordBatch;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::datasource::source::DataSourceExec;
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use firesteel_operators::copies::{compact, copy};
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
