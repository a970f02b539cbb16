//! Cached rows give way to operators.

use crate::cached::memory::BatchMemory;
use datafusion::error::Result;
use datafusion::execution::memory_pool::{MemoryConsumer, MemoryLimit, MemoryPool, MemoryReservation};
use std::fmt;
use std::sync::Arc;

/// The operators' pool, from which cached rows go when an operator finds no room that cannot spill, or has nothing to spill yet. Others
/// spill instead: otherwise every large sort would empty the memory, and spill nevertheless.
#[derive(Debug)]
pub struct YieldingPool {
    operators: Arc<dyn MemoryPool>,
    cached: Arc<BatchMemory>,
}

impl YieldingPool {
    /// `cached` must be accounted in `operators`.
    pub fn new(operators: Arc<dyn MemoryPool>, cached: Arc<BatchMemory>) -> Self {
        Self { operators, cached }
    }
}

impl fmt::Display for YieldingPool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.operators.fmt(f)
    }
}

impl MemoryPool for YieldingPool {
    fn name(&self) -> &str {
        self.operators.name()
    }

    fn register(&self, consumer: &MemoryConsumer) {
        self.operators.register(consumer);
    }

    fn unregister(&self, consumer: &MemoryConsumer) {
        self.operators.unregister(consumer);
    }

    fn grow(&self, reservation: &MemoryReservation, additional: usize) {
        self.operators.grow(reservation, additional);
    }

    fn shrink(&self, reservation: &MemoryReservation, shrink: usize) {
        self.operators.shrink(reservation, shrink);
    }

    fn try_grow(&self, reservation: &MemoryReservation, additional: usize) -> Result<()> {
        let mut grown = self.operators.try_grow(reservation, additional);
        let has_no_way_out = !reservation.consumer().can_spill() || reservation.size() == 0;
        while grown.is_err() && has_no_way_out && self.cached.drop_oldest() {
            grown = self.operators.try_grow(reservation, additional);
        }
        grown
    }

    fn reserved(&self) -> usize {
        self.operators.reserved()
    }

    fn memory_limit(&self) -> MemoryLimit {
        self.operators.memory_limit()
    }
}
