//! How much of a CPU this process gets. The driver compares that among hosts, and so finds one that is overloaded or throttled.

use rustix::time::{ClockId, clock_gettime};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// More than the slice that a kernel gives a new thread at once.
pub const CPU_PROBE_TIME: Duration = Duration::from_millis(10);
const PROBE_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub struct CpuProbe {
    started: Option<Instant>,
    last_micros: Arc<AtomicU64>,
}

impl CpuProbe {
    /// How long the last probe has taken to get its CPU time. Starts the next one when it is due.
    pub fn last(&mut self) -> Duration {
        let is_running = Arc::strong_count(&self.last_micros) > 1;
        if !is_running && self.started.is_none_or(|started| started.elapsed() >= PROBE_INTERVAL) {
            let started = *self.started.insert(Instant::now());
            let last_micros = Arc::clone(&self.last_micros);
            tokio::task::spawn_blocking(move || {
                spin();
                last_micros.store(started.elapsed().as_micros() as u64, Ordering::Relaxed);
            });
        }
        Duration::from_micros(self.last_micros.load(Ordering::Relaxed))
    }
}

fn spin() {
    let used = || Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).unwrap_or(Duration::MAX);
    let end = used().saturating_add(CPU_PROBE_TIME);
    while used() < end {
        std::hint::spin_loop();
    }
}
