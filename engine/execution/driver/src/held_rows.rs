//! The rows of a result that have not left the driver yet. As long as none has, the query can start again unseen.
//!
//! They wait on the driver's disk, not in map outputs: those would be lost with their worker half way through the reading, and a
//! pipelined query has none.

use arrow::array::RecordBatch;
use datafusion::common::utils::memory::get_record_batch_memory_size;
use datafusion::error::Result;
use datafusion::execution::SendableRecordBatchStream;
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::physical_plan::SpillManager;
use datafusion::physical_plan::metrics::{ExecutionPlanMetricsSet, SpillMetrics};
use firesteel_operators::batches::used_bytes;
use futures::stream::{self, BoxStream, StreamExt};
use std::sync::Arc;

/// More than this goes to a spill file.
pub const IN_MEMORY_BYTES: u64 = 16 << 20;

pub struct HeldRows {
    runtime: Arc<RuntimeEnv>,
    bytes_left: u64,
    /// The first rows.
    files: Vec<SendableRecordBatchStream>,
    batches: Vec<RecordBatch>,
    memory_bytes: u64,
}

impl HeldRows {
    pub fn new(runtime: Arc<RuntimeEnv>, bytes_max: u64) -> Self {
        Self { runtime, bytes_left: bytes_max, files: Vec::new(), batches: Vec::new(), memory_bytes: 0 }
    }

    /// Takes the batch in any case, and says whether there is room for more.
    pub fn push(&mut self, batch: RecordBatch) -> bool {
        self.bytes_left = self.bytes_left.saturating_sub(used_bytes(&batch) as u64);
        self.memory_bytes += get_record_batch_memory_size(&batch) as u64;
        self.batches.push(batch);
        if self.bytes_left > 0
            && self.memory_bytes > IN_MEMORY_BYTES
            && let Err(error) = self.spill()
        {
            tracing::warn!("the result cannot be held back any longer: {error}");
            self.bytes_left = 0;
        }
        self.bytes_left > 0
    }

    fn spill(&mut self) -> Result<()> {
        let Some(first) = self.batches.first() else { return Ok(()) };
        let metrics = SpillMetrics::new(&ExecutionPlanMetricsSet::new(), 0);
        let manager = SpillManager::new(Arc::clone(&self.runtime), metrics, first.schema());
        if let Some(file) = manager.spill_record_batch_and_finish(&self.batches, "holding a result back")? {
            self.files.push(manager.read_spill_as_stream_unbuffered(file, None)?);
            self.batches.clear();
            self.memory_bytes = 0;
        }
        Ok(())
    }

    /// All that are held, in their order. None is held back from now on.
    pub fn release(&mut self) -> BoxStream<'static, Result<RecordBatch>> {
        self.bytes_left = 0;
        self.memory_bytes = 0;
        let files = stream::iter(std::mem::take(&mut self.files)).flatten();
        files.chain(stream::iter(std::mem::take(&mut self.batches)).map(Ok)).boxed()
    }
}
