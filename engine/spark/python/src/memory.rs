//! Python's part of an executor's memory. At the limit the largest Python process is ended, so that the kernel does not end them all.

use crate::area::AREA_BYTES;
use crate::fork_server::{ForkServer, Process};
use crate::work::Language;
use firesteel_os::MemoryGauge;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// A worker allows an executor at least 384 MiB beyond what it has asked for. The rest of that is for what happens between two looks.
const OVERHEAD_BYTES: u64 = 128 << 20;

/// A process that is gone holds nothing.
fn held_bytes(process: &MemoryGauge) -> u64 {
    process.bytes().unwrap_or(0)
}

/// What a worker has beyond that which it shares with its fork server.
pub fn own_bytes(server: &ForkServer, process: &Process) -> u64 {
    held_bytes(&process.memory).saturating_sub(held_bytes(&server.memory))
}

pub struct Usage {
    /// Of the executor, the fork servers, and the areas that workers share with the executor.
    base: u64,
    /// A part of `base`. A JVM is bounded by its heap, and never ended.
    jvms: u64,
    workers: Vec<(u64, Arc<Process>)>,
}

impl Usage {
    pub fn of(executor: &MemoryGauge, servers: &[Arc<ForkServer>]) -> Self {
        let (mut base, mut workers) = (held_bytes(executor), Vec::new());
        let mut jvms = 0;
        for server in servers {
            let shared = held_bytes(&server.memory);
            base += shared;
            if server.language == Language::Jvm {
                jvms += shared;
                continue;
            }

            let living = server.processes().into_iter();
            let living = living.filter(|process| !process.is_killed());
            workers
                .extend(living.map(|process| (held_bytes(&process.memory).saturating_sub(shared), process)));
        }
        Self { base: base + (workers.len() * AREA_BYTES) as u64, jvms, workers }
    }

    pub fn of_functions(&self) -> u64 {
        self.jvms + self.of_workers()
    }

    fn of_workers(&self) -> u64 {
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
