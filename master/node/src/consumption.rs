//! The processor time and memory that an application has taken, by process and over time. Pure.

use firesteel_proto::v1::ProcessUsage;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// With so many samples, each two become one.
const SAMPLES_MAX: usize = 240;
/// Workers measure twice a second at most; a rate over less time would be noise.
const STEP_MS: u64 = 900;
/// A process that no report has named for so long has ended.
const SILENT_MS: u64 = 3000;
const PROCESSES_MAX: usize = 10_000;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Consumption {
    /// By name: `driver-0`, `executor-3`.
    pub processes: BTreeMap<String, ProcessUsage>,
    pub samples: Vec<Sample>,
    /// Each live process's last sample, with its processor time then.
    #[serde(skip)]
    live: BTreeMap<String, (Sample, u64)>,
    /// How often the samples were halved.
    #[serde(skip)]
    halvings: u32,
}

/// Of all processes under workers together.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sample {
    pub at_ms: u64,
    pub millicores: u64,
    pub memory_bytes: u64,
}

impl Consumption {
    /// Counts only ever grow, so a late or partial report takes nothing away.
    pub fn total(&mut self, process: &str, usage: ProcessUsage) {
        if self.processes.len() < PROCESSES_MAX || self.processes.contains_key(process) {
            let known = self.processes.entry(process.to_owned()).or_default();
            known.cpu_ms = known.cpu_ms.max(usage.cpu_ms);
            known.memory_peak_bytes = known.memory_peak_bytes.max(usage.memory_peak_bytes);
        }
    }

    /// What one worker has reported of the application's processes.
    pub fn report(&mut self, processes: &[(String, ProcessUsage)], at_ms: u64) {
        for (name, usage) in processes {
            self.total(name, *usage);
            let (last, cpu_ms) = self
                .live
                .entry(name.clone())
                .or_insert((Sample { at_ms, ..Sample::default() }, usage.cpu_ms));
            last.memory_bytes = usage.memory_bytes;
            if let elapsed @ STEP_MS.. = at_ms.saturating_sub(last.at_ms) {
                last.millicores = usage.cpu_ms.saturating_sub(*cpu_ms).saturating_mul(1000) / elapsed;
                (last.at_ms, *cpu_ms) = (at_ms, usage.cpu_ms);
            }
        }
        if self.samples.last().is_none_or(|last| at_ms.saturating_sub(last.at_ms) >= STEP_MS << self.halvings)
        {
            self.sample(at_ms);
        }
    }

    fn sample(&mut self, at_ms: u64) {
        self.live.retain(|_, (last, _)| at_ms.saturating_sub(last.at_ms) < SILENT_MS);
        let sum = |of: fn(&Sample) -> u64| {
            self.live.values().map(|(last, _)| of(last)).fold(0, u64::saturating_add)
        };
        self.samples.push(Sample {
            at_ms,
            millicores: sum(|one| one.millicores),
            memory_bytes: sum(|one| one.memory_bytes),
        });
        if self.samples.len() == SAMPLES_MAX {
            let merged = self.samples.as_chunks().0.iter().map(|[first, second]: &[Sample; 2]| Sample {
                at_ms: second.at_ms,
                millicores: first.millicores.midpoint(second.millicores),
                memory_bytes: first.memory_bytes.max(second.memory_bytes),
            });
            (self.samples, self.halvings) = (merged.collect(), self.halvings + 1);
        }
    }
}
