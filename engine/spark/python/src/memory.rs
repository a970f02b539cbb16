//! Python's part of an executor's memory. At the limit the largest Python process is ended, so that the kernel does not end them all.

use crate::fork_server::{ForkServer, Process};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// A worker allows an executor at least 384 MiB beyond what it has asked for. The rest of that is for what happens between two looks.
const OVERHEAD_BYTES: u64 = 128 << 20;

/// Resident, without what files back. 0 for a process that is gone.
fn anonymous_bytes(proc: &Path) -> u64 {
    let status = std::fs::read_to_string(proc.join("status")).unwrap_or_default();
    let kib = status
        .lines()
        .find_map(|line| line.strip_prefix("RssAnon:")?.trim().strip_suffix(" kB")?.parse().ok());
    kib.unwrap_or(0u64) << 10
}

/// What a worker has beyond that which it shares with its fork server.
pub fn own_bytes(server: &ForkServer, process: &Process) -> u64 {
    anonymous_bytes(&process.proc).saturating_sub(anonymous_bytes(&server.proc))
}

pub struct Usage {
    /// Of the executor and the fork servers.
    base: u64,
    workers: Vec<(u64, Arc<Process>)>,
}

impl Usage {
    pub fn of(servers: &[Arc<ForkServer>]) -> Self {
        let (mut base, mut workers) = (anonymous_bytes(Path::new("/proc/self")), Vec::new());
        for server in servers {
            let shared = anonymous_bytes(&server.proc);
            base += shared;
            let living = server.processes().into_iter();
            let living = living.filter(|process| !process.is_killed());
            workers.extend(
                living.map(|process| (anonymous_bytes(&process.proc).saturating_sub(shared), process)),
            );
        }
        Self { base, workers }
    }

    pub fn of_workers(&self) -> u64 {
        self.workers.iter().map(|(bytes, _)| bytes).sum()
    }

    /// Whether all would fit without the workers, and does not with them.
    pub fn is_too_much(&self, memory_bytes: u64) -> bool {
        self.base + self.of_workers() > (memory_bytes + OVERHEAD_BYTES).max(self.base + OVERHEAD_BYTES)
    }

    pub fn end_largest(self) {
        if let Some((bytes, process)) = self.workers.into_iter().max_by_key(|(bytes, _)| *bytes) {
            process.killed_at_bytes.store(bytes.max(1), Ordering::Relaxed);
            process.kill();
        }
    }
}
