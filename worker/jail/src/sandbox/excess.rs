//! The cause of death of a payload that took more than it may, in words that say what to do.

use super::cgroup::Counters;
use super::spec::{Holds, Limits, MemoryLimit};
use firesteel_common::{MemorySize, ProcessId};
use serde::{Deserialize, Serialize};

/// What a payload took too much of.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Excess {
    /// `peak_bytes`: 0 when the kernel does not tell.
    Memory { limit: MemoryLimit, peak_bytes: u64 },
    /// It kept its limit; a group above it, or the machine, had no memory left.
    MemoryOfOthers { limit: MemoryLimit, peak_bytes: u64 },
    /// Processes and threads.
    Pids { max: u64 },
    /// A directory of its own.
    Disk { holds: Holds, max_bytes: u64 },
    /// Directories in each other: beyond this nobody looks how much is in them.
    Depth { max: usize },
    /// The disk of the scratch directory has less left than must stay free.
    DiskFree { floor_bytes: u64 },
}

fn size(bytes: u64) -> MemorySize {
    // Rounded up: a limit that was passed by a little must not read as one that was kept.
    MemorySize::from_mib(bytes.div_ceil(1 << 20))
}

/// How near to its limit a group has been that was stopped by it: pages are charged in bundles.
const CHARGED_AT_ONCE_BYTES: u64 = 4 << 20;

impl Excess {
    /// From the kernel's own counters, compared with their value at the start.
    pub fn counted(before: &Counters, now: &Counters, limits: &Limits) -> Option<Self> {
        if now.oom_kills > before.oom_kills
            && let Some(limit) = limits.memory
        {
            let peak_bytes = now.memory_peak_bytes;
            let at_its_limit = match (before.own_ooms, now.own_ooms) {
                (Some(before), Some(now)) => now > before,
                _ => peak_bytes == 0 || peak_bytes.saturating_add(CHARGED_AT_ONCE_BYTES) >= limit.bytes(),
            };
            return Some(if at_its_limit {
                Self::Memory { limit, peak_bytes }
            } else {
                Self::MemoryOfOthers { limit, peak_bytes }
            });
        }
        let max = limits.pids_max.filter(|_| now.pids_refused > before.pids_refused)?;
        Some(Self::Pids { max })
    }

    /// The cause of `id`'s death, and a way out.
    pub fn in_words(&self, id: &ProcessId) -> String {
        let (who, flag) = match id {
            ProcessId::Executor(executor) => (format!("executor {}", executor.number), "--executor-memory"),
            ProcessId::Driver { .. } => ("the driver".to_owned(), "--driver-memory"),
        };
        match self {
            Self::Memory { limit, peak_bytes } => {
                let peak = match peak_bytes {
                    0 => String::new(),
                    bytes => format!(", peak {}", size(*bytes)),
                };
                format!(
                    "{who} exceeded {} (+{} overhead{peak}): raise {flag}",
                    size(limit.asked_bytes),
                    size(limit.overhead_bytes)
                )
            }
            Self::MemoryOfOthers { limit, peak_bytes } => {
                let peak = match peak_bytes {
                    0 => String::new(),
                    bytes => format!(" with {} of its own", size(*bytes)),
                };
                format!(
                    "{who} was killed{peak}, within its {}: the machine, or a control group around the worker, had no memory left: \
                     lower the worker's --memory, or free some",
                    size(limit.bytes())
                )
            }
            Self::Pids { max } => format!(
                "{who} exceeded {max} processes and threads (pids): what it runs starts too many of them"
            ),
            Self::Disk { holds: Holds::MapOutputs, max_bytes } => format!(
                "{who} was writing while its application had more than {} of map outputs on its worker: raise the worker's \
                 --shuffle-quota",
                size(*max_bytes)
            ),
            Self::Depth { max } => format!(
                "{who} made more than {max} directories within each other, where its use of the disk is not measured: what it \
                 runs must not do that"
            ),
            Self::Disk { holds: Holds::Scratch, max_bytes } => format!(
                "{who} exceeded {} of disk in its scratch directory: raise {flag}, so that less spills, or put the worker's \
                 --work-dir on a larger disk",
                size(*max_bytes)
            ),
            Self::DiskFree { floor_bytes } => format!(
                "{who} was writing while its worker's disk had less than {} left: free some, or lower the worker's \
                 --shuffle-free-floor",
                size(*floor_bytes)
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn executor() -> ProcessId {
        ProcessId::from_name("app-1".parse().unwrap(), "executor-3").unwrap()
    }

    #[test]
    fn the_sentence_names_limit_overhead_peak_and_the_flag() {
        let limit = MemoryLimit::for_memory_mib(512);
        let excess = Excess::Memory { limit, peak_bytes: 896 << 20 };
        assert_eq!(
            excess.in_words(&executor()),
            "executor 3 exceeded 512 MiB (+384 MiB overhead, peak 896 MiB): raise --executor-memory"
        );
        let driver = ProcessId::Driver { application: "app-1".parse().unwrap(), attempt: 0 };
        assert_eq!(
            Excess::Memory { limit, peak_bytes: 0 }.in_words(&driver),
            "the driver exceeded 512 MiB (+384 MiB overhead): raise --driver-memory"
        );
    }

    #[test]
    fn who_was_within_its_limit_is_not_blamed_for_memory() {
        let limit = MemoryLimit::for_memory_mib(512);
        let limits = Limits { memory: Some(limit), ..Limits::default() };
        let counters = |oom_kills, own_ooms, peak| Counters {
            oom_kills,
            own_ooms,
            memory_peak_bytes: peak,
            ..Counters::default()
        };
        let judge = |own_before, own_now, peak| {
            Excess::counted(&counters(1, own_before, 0), &counters(2, own_now, peak), &limits)
        };
        let (own, others) = (
            |peak_bytes| Some(Excess::Memory { limit, peak_bytes }),
            |peak_bytes| Some(Excess::MemoryOfOthers { limit, peak_bytes }),
        );
        // Version 2 counts.
        assert_eq!(judge(Some(0), Some(1), 896 << 20), own(896 << 20));
        assert_eq!(judge(Some(1), Some(1), 896 << 20), others(896 << 20));
        // Version 1 does not: who was not near its limit was not stopped by it.
        assert_eq!(judge(None, None, 895 << 20), own(895 << 20));
        assert_eq!(judge(None, None, 400 << 20), others(400 << 20));
        assert_eq!(judge(None, None, 0), own(0));
        assert_eq!(Excess::counted(&counters(1, None, 0), &counters(1, None, 9), &limits), None);
    }

    #[test]
    fn every_cause_says_what_to_do() {
        for (excess, word) in [
            (Excess::Pids { max: 7 }, "7 processes and threads (pids)"),
            (Excess::Disk { holds: Holds::Scratch, max_bytes: 1 << 30 }, "1 GiB of disk"),
            (Excess::Disk { holds: Holds::MapOutputs, max_bytes: 1 << 30 }, "1 GiB of map outputs"),
            (Excess::Depth { max: 9 }, "more than 9 directories"),
            (
                Excess::MemoryOfOthers { limit: MemoryLimit::for_memory_mib(512), peak_bytes: 1 << 20 },
                "with 1 MiB of its own, within its 896 MiB",
            ),
            (Excess::DiskFree { floor_bytes: 1 }, "1 MiB left"),
        ] {
            let text = excess.in_words(&executor());
            assert!(text.contains(word) && text.contains(": "), "{text}");
            let json = serde_json::to_string(&excess).unwrap();
            assert_eq!(serde_json::from_str::<Excess>(&json).unwrap(), excess);
        }
    }
}
