//! Decoded pieces of cached tables, the least recently used ones going first.
//!
//! Pieces of the same table do not push each other out: a table that is larger than the memory would otherwise, scanned from
//! its beginning to its end, lose each piece right before it is read again (Spark's MemoryStore has the same rule).

use arrow::array::{Array, ArrayData, RecordBatch};
use datafusion::execution::memory_pool::{MemoryConsumer, MemoryPool, MemoryReservation};
use firesteel_common::shuffle::OutputId;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// An output and one of its partitions.
pub type PieceKey = (OutputId, u32);

/// What an executor holds of cached tables, accounted in the memory pool of its operators.
#[derive(Debug)]
pub struct BatchMemory {
    /// Not the one that asks for room here when it has none ([`crate::cached::YieldingPool`]).
    pool: Arc<dyn MemoryPool>,
    bytes_max: usize,
    kept: Mutex<Kept>,
}

#[derive(Debug, Default)]
struct Kept {
    pieces: HashMap<PieceKey, Held>,
    /// By the time of the last use, which is `clock`.
    order: BTreeMap<u64, PieceKey>,
    clock: u64,
    /// Of all pieces, also those that are being read.
    bytes: usize,
}

#[derive(Debug)]
struct Held {
    batches: Arc<[RecordBatch]>,
    bytes: usize,
    used: u64,
    _reservation: MemoryReservation,
}

/// A piece on its way into memory. Dropped, it leaves nothing there.
#[derive(Debug)]
pub struct Arriving {
    memory: Arc<BatchMemory>,
    key: PieceKey,
    batches: Vec<RecordBatch>,
    /// Batches share buffers: each counts once.
    seen: HashSet<usize>,
    bytes: usize,
    reservation: MemoryReservation,
}

impl BatchMemory {
    pub fn new(pool: &Arc<dyn MemoryPool>, bytes_max: usize) -> Arc<Self> {
        Arc::new(Self { pool: Arc::clone(pool), bytes_max, kept: Mutex::default() })
    }

    fn kept(&self) -> MutexGuard<'_, Kept> {
        self.kept.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn get(&self, key: &PieceKey) -> Option<Arc<[RecordBatch]>> {
        let mut kept = self.kept();
        let kept = &mut *kept;
        let held = kept.pieces.get_mut(key)?;
        kept.clock += 1;
        if let Some(key) = kept.order.remove(&held.used) {
            kept.order.insert(kept.clock, key);
        }
        held.used = kept.clock;
        Some(Arc::clone(&held.batches))
    }

    /// Begins to take in a piece.
    pub fn take_in(self: &Arc<Self>, key: PieceKey) -> Arriving {
        let reservation = MemoryConsumer::new(format!("cached table, {}", key.0)).register(&self.pool);
        let (memory, batches, seen) = (Arc::clone(self), Vec::new(), HashSet::new());
        Arriving { memory, key, batches, seen, bytes: 0, reservation }
    }

    /// The table of this run of a query is not cached any more.
    pub fn forget(&self, query: u128) {
        let mut kept = self.kept();
        let of_it: Vec<PieceKey> = kept.pieces.keys().filter(|key| key.0.query == query).cloned().collect();
        of_it.iter().for_each(|key| kept.remove(key));
    }

    /// Drops the piece that was not used for the longest time; `false` when there is none.
    pub fn drop_oldest(&self) -> bool {
        self.kept().drop_oldest(|_| true)
    }

    /// Of everything that is here.
    pub fn bytes(&self) -> usize {
        self.kept().bytes
    }
}

impl Kept {
    fn remove(&mut self, key: &PieceKey) {
        if let Some(held) = self.pieces.remove(key) {
            self.order.remove(&held.used);
            self.bytes -= held.bytes;
        }
    }

    /// Drops the piece that was not used for the longest time, of those that may go.
    fn drop_oldest(&mut self, may_go: impl Fn(&PieceKey) -> bool) -> bool {
        let oldest = self.order.values().find(|key| may_go(key)).cloned();
        oldest.inspect(|key| self.remove(key)).is_some()
    }
}

impl Arriving {
    /// Adds a batch; `false` when there is no room for the piece, which then stays outside.
    pub fn push(&mut self, batch: &RecordBatch) -> bool {
        let bytes = batch.columns().iter().map(|c| new_bytes(&c.to_data(), &mut self.seen)).sum::<usize>();
        let mut kept = self.memory.kept();
        loop {
            let fits = kept.bytes.saturating_add(bytes) <= self.memory.bytes_max;
            if fits && self.reservation.try_grow(bytes).is_ok() {
                break;
            }
            if !kept.drop_oldest(|key| key.0.query != self.key.0.query) {
                return false;
            }
        }
        kept.bytes += bytes;
        self.bytes += bytes;
        self.batches.push(batch.clone());
        true
    }

    /// All batches are there.
    pub fn keep(mut self) {
        let memory = Arc::clone(&self.memory);
        let mut kept = memory.kept();
        // Another task may have read the same piece meanwhile.
        kept.remove(&self.key);
        kept.clock += 1;
        let held = Held {
            batches: std::mem::take(&mut self.batches).into(),
            bytes: std::mem::take(&mut self.bytes),
            used: kept.clock,
            _reservation: self.reservation.take(),
        };
        let used = held.used;
        kept.order.insert(used, self.key.clone());
        kept.pieces.insert(self.key.clone(), held);
    }
}

impl Drop for Arriving {
    fn drop(&mut self) {
        if self.bytes > 0 {
            self.memory.kept().bytes -= self.bytes;
        }
    }
}

/// Bytes of the allocations that were not seen before.
fn new_bytes(data: &ArrayData, seen: &mut HashSet<usize>) -> usize {
    let buffers = data.buffers().iter().chain(data.nulls().map(|nulls| nulls.buffer()));
    let own: usize = buffers
        .filter(|buffer| seen.insert(buffer.data_ptr().as_ptr() as usize))
        .map(|buffer| buffer.capacity())
        .sum();
    own + data.child_data().iter().map(|child| new_bytes(child, seen)).sum::<usize>()
}
