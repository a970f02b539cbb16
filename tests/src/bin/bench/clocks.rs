//! Processor time, which other work on the machine changes far less than it changes wall time.

use firesteel_tests::procs;
use std::path::Path;

/// The clocks of the processes that ran under a directory at one moment.
pub struct Clocks(Vec<libc::clockid_t>);

impl Clocks {
    pub fn under(dir: &Path) -> Self {
        let clock = |process: procs::Process| {
            let mut clock = 0;
            // SAFETY: the call writes one clock id, to a place that outlives it.
            (unsafe { libc::clock_getcpuclockid(process.pid, &mut clock) } == 0).then_some(clock)
        };
        Self(procs::under(dir).into_iter().filter_map(clock).collect())
    }

    /// What all their threads have used. `None` once one of the processes has ended.
    pub fn millis(&self) -> Option<f64> {
        let read = |clock: &libc::clockid_t| {
            let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
            // SAFETY: the call writes one time, to a place that outlives it.
            let is_read = unsafe { libc::clock_gettime(*clock, &mut time) } == 0;
            is_read.then_some(time.tv_sec as f64 * 1e3 + time.tv_nsec as f64 / 1e6)
        };
        self.0.iter().map(read).sum()
    }
}

/// What the ended children of a process have used, and theirs. The kernel tells the sum in whole ticks of 10 ms.
pub fn children_millis(pid: i32) -> f64 {
    const CUTIME_AFTER_NAME: usize = 13;
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).expect("the process lives");
    let fields = stat.rsplit_once(") ").expect("a name in brackets").1.split(' ');
    fields.skip(CUTIME_AFTER_NAME).take(2).map(|ticks| ticks.parse::<f64>().expect("ticks") * 10.0).sum()
}
