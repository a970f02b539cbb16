//! For `row_number() <= k` and `rank() <= k`: drops a row before the shuffle, or before the sort, once `k` rows of its window partition have passed that come
//! before it. It holds no rows. The window and its filter stay above, so it may let any row pass.

use crate::keys::GroupKeys;
use crate::sort::leading_words;
use arrow::array::{BooleanArray, RecordBatch};
use arrow::buffer::BooleanBuffer;
use arrow::compute::{SortOptions, filter_record_batch};
use datafusion::error::Result;
use datafusion::execution::memory_pool::{MemoryConsumer, MemoryReservation};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use firesteel_operators::one_input;
use futures::StreamExt;
use std::fmt;
use std::hint::black_box;
use std::sync::Arc;

/// After so many rows it gives up unless it has dropped a tenth of them.
const TRIAL_ROWS: usize = 200_000;
/// The same if keys repeat: many window partitions take long to get their first `k` rows.
const LONG_TRIAL_ROWS: usize = 2_000_000;
const BLOCK_ROWS: usize = 256;

#[derive(Debug, Clone)]
pub struct WindowGroupLimitExec {
    pub input: Arc<dyn ExecutionPlan>,
    /// The columns of `PARTITION BY`, one at least.
    pub keys: Vec<usize>,
    /// The first column of `ORDER BY`.
    pub order: (usize, SortOptions),
    /// One at least.
    pub limit: usize,
}

struct Leaders {
    groups: GroupKeys,
    /// For each group its `limit` least words so far, in their order.
    words: Vec<u64>,
    seen: usize,
    dropped: usize,
    memory: MemoryReservation,
}

impl WindowGroupLimitExec {
    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Ok(Self { input, ..self.clone() })
    }

    fn candidates(&self, batch: RecordBatch, state: &mut Option<Leaders>) -> Result<RecordBatch> {
        let Some(leaders) = state else { return Ok(batch) };
        let (words, mut groups) = (leading_words(batch.column(self.order.0), self.order.1)?, Vec::new());
        let keys = batch.project(&self.keys)?;
        if let Some(successor) = leaders.groups.successor_for(keys.columns())? {
            (leaders.groups, leaders.words) = (successor, Vec::new());
        }
        leaders.groups.intern(keys.columns(), &mut groups)?;
        leaders.words.resize(leaders.groups.len() * self.limit, u64::MAX);
        let passes = BooleanBuffer::collect_bool(batch.num_rows(), |row| {
            if row % BLOCK_ROWS == 0 {
                // Without branches in between, cache misses overlap.
                let block = groups[row..].iter().take(BLOCK_ROWS);
                black_box(block.fold(0, |all, group| all ^ leaders.words[(group + 1) * self.limit - 1]));
            }
            let (least, mut word) =
                (&mut leaders.words[groups[row] * self.limit..][..self.limit], words[row]);
            // Later keys decide between equal words.
            let passes = word <= least[self.limit - 1];
            // For a few words, a branch that is hard to predict costs more.
            if self.limit <= 4 || passes {
                least.iter_mut().for_each(|own| (*own, word) = (word.min(*own), word.max(*own)));
            }
            passes
        });
        leaders.seen += passes.len();
        leaders.dropped += passes.len() - passes.count_set_bits();
        let bytes = leaders.groups.size() + leaders.words.capacity() * size_of::<u64>();
        let trial = if 10 * leaders.groups.len() < 9 * leaders.seen { LONG_TRIAL_ROWS } else { TRIAL_ROWS };
        if leaders.memory.try_resize(bytes).is_err() || leaders.seen > trial.max(10 * leaders.dropped) {
            *state = None;
        }
        Ok(filter_record_batch(&batch, &BooleanArray::from(passes))?)
    }
}

impl DisplayAs for WindowGroupLimitExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "WindowGroupLimitExec: limit={}", self.limit)
    }
}

impl ExecutionPlan for WindowGroupLimitExec {
    // With "Window" in its name, it would be measured as one.
    one_input!("GroupLimitExec");

    fn properties(&self) -> &Arc<PlanProperties> {
        self.input.properties()
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let groups = GroupKeys::new(&Arc::new(self.schema().project(&self.keys)?))?;
        let memory = MemoryConsumer::new(format!("WindowGroupLimit[{partition}]"))
            .with_can_spill(true)
            .register(context.memory_pool());
        let (this, mut state) =
            (self.clone(), Some(Leaders { groups, words: Vec::new(), seen: 0, dropped: 0, memory }));
        let rows =
            self.input.execute(partition, context)?.map(move |batch| this.candidates(batch?, &mut state));
        Ok(Box::pin(RecordBatchStreamAdapter::new(self.schema(), rows)))
    }
}
