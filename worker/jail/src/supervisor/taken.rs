//! What a payload has taken in all. The worker measures only now and then, and misses the end, or all of a short one.

use crate::log_files;
use std::io::{self, Write};
use std::os::fd::AsFd;
use std::path::Path;

/// Writes it beside the payload's logs, once its processes are reaped.
pub fn write(directory: &Path) -> io::Result<()> {
    // SAFETY: zeros are a valid `rusage`, and the call writes to nothing else.
    let usage = unsafe {
        let mut usage = std::mem::zeroed::<libc::rusage>();
        libc::getrusage(libc::RUSAGE_CHILDREN, &raw mut usage);
        usage
    };
    let cpu_ms = [usage.ru_utime, usage.ru_stime]
        .iter()
        .map(|time| time.tv_sec * 1000 + time.tv_usec / 1000)
        .sum::<i64>();
    let taken = serde_json::json!({ "cpu_ms": cpu_ms, "memory_peak_bytes": usage.ru_maxrss * 1024 });
    log_files::create(log_files::open_directory(directory)?.as_fd(), log_files::USAGE, 0)?
        .write_all(taken.to_string().as_bytes())
}
