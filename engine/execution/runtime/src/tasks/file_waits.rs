//! For how long this process has been waiting for a file system. The driver compares that among hosts, and so finds a hung mount.

use firesteel_os::{FileWait, file_waits};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// A look reads two files for each thread.
const LOOK_INTERVAL: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub struct FileWaits {
    /// When each call was first seen.
    since: BTreeMap<FileWait, Instant>,
    looked: Option<Instant>,
}

impl FileWaits {
    /// Of the longest call that was under way at the last look.
    pub fn longest(&mut self) -> Duration {
        let now = Instant::now();
        let looked = self.looked.get_or_insert(now);
        if now - *looked >= LOOK_INTERVAL {
            *looked = now;
            let with_start = |wait| {
                let since = self.since.get(&wait).copied().unwrap_or(now);
                (wait, since)
            };
            self.since = file_waits().into_iter().map(with_start).collect();
        }
        self.since.values().min().map_or(Duration::ZERO, |since| *looked - *since)
    }
}
