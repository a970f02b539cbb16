//! When an executor gives freed memory back to the system. The allocator would do so every second, and the kernel then spends a tenth of all
//! queries' time on clearing the same pages again.

use firesteel_os::MemoryGauge;
use rustix::time::{ClockId, clock_gettime};
use std::sync::{LazyLock, OnceLock};
use std::time::Duration;

const LOOK: Duration = Duration::from_secs(1);
/// Between two looks, the size of a working executor is checked so often.
const CHECKS: u32 = 25;
/// Percent of its memory beyond which it gives back at once.
const GIVE_BACK_PERCENT: u64 = 70;
/// A task fails so far beyond that memory. The worker's overhead ends at a tenth, and at least 384 MiB.
const OVERDRAFT_MIB: u64 = 300;
const OVERDRAFT_DIVISOR: u64 = 12;
/// An executor keeps what it has freed while it holds no more than one part in so many of its memory,
const KEPT_DIVISOR: u64 = 2;
/// and has worked within so many looks.
const IDLE_LOOKS: u32 = 20;
/// Less processor time between two looks is no work.
const WORK_MIN: Duration = Duration::from_millis(20);

/// What the program's allocator can be told.
#[derive(Clone, Copy)]
pub struct FreedMemory {
    pub keep: fn(),
    pub give_back: fn(),
}

static ALLOCATOR: OnceLock<FreedMemory> = OnceLock::new();

/// In local mode operators spill earlier as the process nears its memory, too. No task fails beyond it: nothing kills the process,
/// and it also holds what the driver collects.
pub(crate) fn watch_local(memory_mib: u64) {
    if let Some(allocator) = ALLOCATOR.get() {
        allocator.watch(memory_mib, Process::Local);
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Process {
    Executor,
    Local,
}

impl FreedMemory {
    pub(crate) fn register(self) {
        ALLOCATOR.get_or_init(|| self);
    }

    fn check_headroom(self, memory_mib: u64, process: Process) {
        let mut resident = resident_mib().unwrap_or(0);
        if resident > memory_mib * GIVE_BACK_PERCENT / 100 {
            (self.give_back)();
            resident = resident_mib().unwrap_or(0);
        }
        let headroom = memory_mib.saturating_sub(resident) << 20;
        crate::memory::set_headroom(headroom as usize);

        let is_overdrawn = process == Process::Executor
            && resident > memory_mib + OVERDRAFT_MIB.max(memory_mib / OVERDRAFT_DIVISOR);
        crate::memory::set_overdrawn(is_overdrawn.then_some((resident << 20) as usize));
    }

    /// For as long as the process lives. Where its size cannot be seen, the allocator decides.
    pub fn manage(self, memory_mib: u64) {
        self.watch(memory_mib, Process::Executor);
    }

    fn watch(self, memory_mib: u64, process: Process) {
        if resident_mib().is_none() {
            return;
        }
        let watch = move || {
            if process == Process::Executor {
                (self.keep)();
            }
            let (mut worked, mut idle) = (Duration::ZERO, 0u32);
            loop {
                let checks = if idle < IDLE_LOOKS { CHECKS } else { 1 };
                for _ in 0..checks {
                    std::thread::sleep(LOOK / checks);
                    self.check_headroom(memory_mib, process);
                }

                let now = clock_gettime(ClockId::ProcessCPUTime).try_into().unwrap_or(worked);
                idle = if now.saturating_sub(worked) < WORK_MIN { idle.saturating_add(1) } else { 0 };
                worked = now;
                if idle == IDLE_LOOKS || resident_mib().is_none_or(|mib| mib > memory_mib / KEPT_DIVISOR) {
                    (self.give_back)();
                }
            }
        };
        if let Err(error) = std::thread::Builder::new().name("freed".to_owned()).spawn(watch) {
            tracing::warn!("freed memory is left to the allocator: {error}");
        }
    }
}

fn resident_mib() -> Option<u64> {
    static GAUGE: LazyLock<MemoryGauge> = LazyLock::new(MemoryGauge::of_this_process);
    Some(GAUGE.bytes()? >> 20)
}
