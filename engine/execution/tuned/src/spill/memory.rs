//! Reservations of operators that can spill.

use super::Spills;
use crate::fallback::Batches;
use arrow::array::RecordBatch;
use datafusion::common::utils::memory::{RecordBatchMemoryCounter, get_record_batch_memory_size};
use datafusion::error::Result;
use datafusion::execution::TaskContext;
use datafusion::execution::memory_pool::{MemoryConsumer, MemoryLimit, MemoryReservation};
use datafusion::physical_plan::metrics::Gauge;
use firesteel_operators::batches::{repeated_row_bytes, used_bytes};
use firesteel_operators::copies::copy;
use futures::{StreamExt, TryStreamExt, stream};

/// An operator gets this part of the pool even if others hold all of it: they may be waiting for its rows.
const GUARANTEED_DIVISOR: usize = 64;
const GUARANTEED_BYTES_MAX: usize = 16 << 20;
/// Below this, the offsets of a column's texts fit into 31 bits.
const GATHERED_BYTES_MAX: usize = 3 << 29;
/// A batch that keeps so many times its own size alive is copied.
const WASTE_MAX: usize = 8;

pub struct Budget {
    pub reservation: MemoryReservation,
    guaranteed: usize,
    spills_always: bool,
    peak: Gauge,
}

impl Budget {
    pub fn new(name: &str, context: &TaskContext, peak: Gauge) -> Self {
        let pool = context.memory_pool();
        let spills_always = context.session_config().get_extension::<crate::SpillAlways>().is_some();
        let guaranteed = match pool.memory_limit() {
            MemoryLimit::Finite(limit) => GUARANTEED_BYTES_MAX.min(limit / GUARANTEED_DIVISOR),
            MemoryLimit::Infinite | MemoryLimit::Unknown => 0,
        };
        Self {
            reservation: MemoryConsumer::new(name).with_can_spill(true).register(pool),
            guaranteed,
            spills_always,
            peak,
        }
    }

    /// Whether it now has so many bytes.
    pub fn try_resize(&self, bytes: usize) -> bool {
        if self.spills_always {
            return false;
        }
        if bytes <= self.guaranteed {
            self.reservation.resize(bytes);
        } else if self.reservation.try_resize(bytes).is_err() {
            return false;
        }
        self.peak.set_max(bytes);
        true
    }
}

/// Batches in memory, with room for one copy of them.
pub struct Gathered {
    pub batches: Vec<RecordBatch>,
    pub rows: usize,
    pub used_bytes: usize,
    pub budget: Budget,
    buffers: RecordBatchMemoryCounter,
    /// What the operator needs for each row besides.
    row_overhead: usize,
}

impl Gathered {
    pub fn new(spills: &Spills, row_overhead: usize) -> Self {
        Self {
            batches: Vec::new(),
            rows: 0,
            used_bytes: 0,
            budget: spills.budget(),
            buffers: RecordBatchMemoryCounter::new(),
            row_overhead,
        }
    }

    /// Takes the batch in any case, and says whether there was room for it.
    pub fn push(&mut self, mut batch: RecordBatch) -> Result<bool> {
        if batch.num_rows() == 0 {
            return Ok(true);
        }
        let bytes = used_bytes(&batch);
        if get_record_batch_memory_size(&batch) > WASTE_MAX * bytes {
            batch = copy(&batch)?;
        }

        self.rows += batch.num_rows();
        self.used_bytes += bytes;
        self.buffers.count_batch(&batch);
        self.batches.push(batch);
        Ok(self.used_bytes < GATHERED_BYTES_MAX
            && self.budget.try_resize(self.held_bytes() + self.used_bytes))
    }

    /// Reads while there is room. Says whether the input has ended.
    pub async fn fill(&mut self, input: &mut Batches) -> Result<bool> {
        while let Some(batch) = input.try_next().await? {
            if !self.push(batch)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Without the copy.
    pub fn held_bytes(&self) -> usize {
        self.buffers.memory_usage() + self.rows * self.row_overhead
    }

    pub fn row_bytes(&self) -> usize {
        self.used_bytes.div_ceil(self.rows.max(1))
    }

    pub fn repeated_row_bytes(&self) -> usize {
        self.batches.iter().map(repeated_row_bytes).max().unwrap_or(0)
    }

    /// The reservation ends with the last batch.
    pub fn into_stream(self) -> Batches {
        self.budget.reservation.resize(self.buffers.memory_usage());
        crate::fallback::holding(stream::iter(self.batches).map(Ok).boxed(), self.budget)
    }
}
