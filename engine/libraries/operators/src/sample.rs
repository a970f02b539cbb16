//! Samples for the planner. Unlike a limit, which DataFusion merges, they come from all tasks.

use crate::batches::row_bytes;
use crate::copies::compact;
use crate::{PlansItself, among_tasks, one_input};
use datafusion::arrow::array::{RecordBatch, UInt32Array};
use datafusion::arrow::compute::take_record_batch;
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, ExecutionPlan, ExecutionPlanProperties, PlanProperties,
};
use futures::{StreamExt, TryStreamExt, future};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;

/// Of all streams together.
const FIRST_ROWS: usize = 16 << 10;
/// A sample of larger rows has fewer.
const ROW_BYTES_MAX: usize = 256;

/// Each of its rows is one of the input, and none comes twice.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub enum Sample {
    /// Reads one batch of each stream.
    FirstBatches,
    /// Reads all, and gives about one of so many rows.
    OneIn(usize),
}

impl PlansItself for Sample {
    fn name(&self) -> &str {
        "Sample"
    }

    fn lets_limit_pass(&self) -> bool {
        false
    }

    fn operator(&self, input: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(SampleExec { input, how: *self }))
    }
}

/// Its gaps are pseudo-random, so that they match no period of the input.
struct Picker {
    next_row: usize,
    state: u64,
}

impl Picker {
    fn pick(&mut self, batch: &RecordBatch, one_in: usize) -> Result<RecordBatch> {
        let gap = (one_in * row_bytes(batch).div_ceil(ROW_BYTES_MAX)).max(1);
        let mut rows = Vec::new();
        while self.next_row < batch.num_rows() {
            rows.push(self.next_row as u32);
            self.state = BuildHasherDefault::<DefaultHasher>::new().hash_one(self.state);
            self.next_row += 1 + self.state as usize % (2 * gap - 1);
        }

        self.next_row -= batch.num_rows();
        compact(&take_record_batch(batch, &UInt32Array::from(rows))?)
    }
}

#[derive(Debug)]
pub(crate) struct SampleExec {
    pub input: Arc<dyn ExecutionPlan>,
    pub how: Sample,
}

impl SampleExec {
    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Ok(Self { input, how: self.how })
    }
}

impl DisplayAs for SampleExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SampleExec: {:?}", self.how)
    }
}

impl ExecutionPlan for SampleExec {
    one_input!("SampleExec");

    fn properties(&self) -> &Arc<PlanProperties> {
        self.input.properties()
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let (stream, streams) =
            among_tasks(partition, self.input.output_partitioning().partition_count(), &context);
        let mut picker = Picker { next_row: 0, state: stream as u64 };
        let has_rows = |batch: &RecordBatch| future::ready(batch.num_rows() > 0);
        let input = self.input.execute(partition, context)?.try_filter(has_rows);

        let rows = match self.how {
            Sample::OneIn(one_in) => input.map(move |batch| picker.pick(&batch?, one_in)).boxed(),
            Sample::FirstBatches => input
                .take(1)
                .and_then(move |batch| {
                    future::ready(picker.pick(&batch, (batch.num_rows() * streams).div_ceil(FIRST_ROWS)))
                })
                .boxed(),
        };
        Ok(Box::pin(RecordBatchStreamAdapter::new(self.schema(), rows.try_filter(has_rows))))
    }
}
