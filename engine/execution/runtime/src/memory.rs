//! What operators of an executor may use together.

use datafusion::common::human_readable_size;
use datafusion::common::resources_datafusion_err;
use datafusion::error::Result;
use datafusion::execution::memory_pool::{MemoryLimit, MemoryPool, MemoryReservation};
use datafusion_distributed::{ExecuteTaskRequest, ProducerHead, TaskKey, Worker};
use futures::FutureExt;
use std::fmt;
use std::sync::atomic::{AtomicUsize, Ordering};
use uuid::Uuid;

/// Frees what pipelined queries have held that have ended: their plans were removed from the worker, but are still in its cache. That lets
/// go of them only when it is asked something: at once after 64 questions (`READ_LOG_FLUSH_POINT` of moka), else after 300 ms.
pub fn free_ended(pipelined: &Worker, at_once: bool) {
    for _ in 0..if at_once { 65 } else { 1 } {
        let nothing = ExecuteTaskRequest {
            task_key: TaskKey { query_id: Uuid::nil(), stage_id: 0, task_number: 0 },
            target_partition_start: 0,
            target_partition_end: 0,
            producer_head: ProducerHead::None,
        };
        let _ = pipelined.execute_task(nothing).now_or_never();
    }
}

/// An operator that can spill may hold so many times what it leaves free.
const SHARE: usize = 2;
/// What an operator that can spill gets as long as there is any: a sort must hold a batch before it can spill one.
const FLOOR_DIVISOR: usize = 16;

/// How much more the process may take before it nears its limit.
static HEADROOM: AtomicUsize = AtomicUsize::new(usize::MAX);

/// Scans, writers and the allocator hold memory that the pool does not count. Where that is much, operators spill earlier.
pub fn set_headroom(bytes: usize) {
    HEADROOM.store(bytes, Ordering::Relaxed);
}

/// The size of a process that is about to be killed for it, or 0.
static OVERDRAWN: AtomicUsize = AtomicUsize::new(0);

pub fn set_overdrawn(resident_bytes: Option<usize>) {
    OVERDRAWN.store(resident_bytes.unwrap_or(0), Ordering::Relaxed);
}

/// Fails one working task, before the kernel takes all of the executor's.
pub fn check_not_overdrawn() -> Result<()> {
    if OVERDRAWN.load(Ordering::Relaxed) == 0 {
        return Ok(());
    }
    Err(resources_datafusion_err!(
        "the executor has grown to {} by what cannot spill, such as a sliding window frame, large rows or large row groups: raise --executor-memory",
        human_readable_size(OVERDRAWN.swap(0, Ordering::Relaxed))
    ))
}

/// A pool without fixed shares. An operator that can spill may hold twice what is left free then, so that one alone gets two
/// thirds, two get two fifths each, and there is always something left for the next. DataFusion's own fair pool divides by all
/// operators that have registered, most of which hold nothing: in a plan of thirty joins each got a thirtieth.
///
/// (Choudhury, Hahne: "Dynamic Queue Length Thresholds for Shared-Memory Packet Switches", 1998.)
#[derive(Debug)]
pub struct ThresholdPool {
    limit: usize,
    used: AtomicUsize,
}

impl ThresholdPool {
    pub fn new(limit: usize) -> Self {
        Self { limit, used: AtomicUsize::new(0) }
    }

    /// Whether who holds `size` and can spill may have `additional` of what is `free`.
    fn within_share(&self, size: usize, additional: usize, free: usize) -> bool {
        if size == 0 {
            // Who holds nothing has nothing to spill: to refuse it is to fail it.
            return true;
        }
        let left = free.min(HEADROOM.load(Ordering::Relaxed)).saturating_sub(additional);
        let size = size.saturating_add(additional);
        size <= left.saturating_mul(SHARE) || size <= self.limit / FLOOR_DIVISOR
    }
}

impl fmt::Display for ThresholdPool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} for operators", human_readable_size(self.limit))
    }
}

impl MemoryPool for ThresholdPool {
    fn name(&self) -> &str {
        "threshold"
    }

    fn grow(&self, _reservation: &MemoryReservation, additional: usize) {
        self.used.fetch_add(additional, Ordering::Relaxed);
    }

    fn shrink(&self, _reservation: &MemoryReservation, shrink: usize) {
        self.used.fetch_sub(shrink, Ordering::Relaxed);
    }

    fn try_grow(&self, reservation: &MemoryReservation, additional: usize) -> Result<()> {
        let (size, can_spill) = (reservation.size(), reservation.consumer().can_spill());
        let granted = self.used.try_update(Ordering::Relaxed, Ordering::Relaxed, |used| {
            let free = self.limit.saturating_sub(used);
            let fits = additional <= free && (!can_spill || self.within_share(size, additional, free));
            fits.then_some(used + additional)
        });
        match granted {
            Ok(_) => Ok(()),
            Err(used) => Err(resources_datafusion_err!(
                "{} needs {} more memory and has {}; {} of {self} are free: raise --executor-memory",
                reservation.consumer().name(),
                human_readable_size(additional),
                human_readable_size(size),
                human_readable_size(self.limit.saturating_sub(used))
            )),
        }
    }

    fn reserved(&self) -> usize {
        self.used.load(Ordering::Relaxed)
    }

    fn memory_limit(&self) -> MemoryLimit {
        MemoryLimit::Finite(self.limit)
    }
}
