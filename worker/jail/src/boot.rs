//! Time since boot, which goes on while the machine sleeps, and which boot that is.

use rustix::time::{ClockId, clock_gettime};
use std::time::Duration;

pub fn now() -> Duration {
    let time = clock_gettime(ClockId::Boottime);
    // The kernel gives neither a negative time nor a second's worth of nanoseconds.
    Duration::new(time.tv_sec.try_into().unwrap_or(0), time.tv_nsec.try_into().unwrap_or(0))
}

/// Names this boot of the machine; `None` when the system does not say.
pub fn boot_id() -> Option<String> {
    let id = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
    Some(id.trim().to_owned()).filter(|id| !id.is_empty())
}
