//! A batch's row counts and event times, as the partitions that read it report them.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Times are in microseconds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub struct Metrics {
    /// Of event times: those that have one.
    pub rows: u64,
    pub min_time: Option<i64>,
    pub max_time: Option<i64>,
    pub time_sum: i128,
}

impl Metrics {
    pub fn add(&mut self, other: Self) {
        self.rows += other.rows;
        self.min_time = self.min_time.into_iter().chain(other.min_time).min();
        self.max_time = self.max_time.max(other.max_time);
        self.time_sum += other.time_sum;
    }
}

/// A partition sends one without metrics when it begins, and one with them at its end.
#[derive(Serialize, Deserialize)]
pub struct Update {
    /// Tells the times apart that a batch is read, as by several actions of `foreachBatch`.
    pub pass: u64,
    pub metrics: Option<Metrics>,
}

/// The totals of a pass in which each partition that has begun has ended; of several, the one with most rows.
pub fn complete_pass(updates: Vec<Update>) -> Option<Metrics> {
    let mut passes: BTreeMap<u64, (i64, Metrics)> = BTreeMap::new();
    for Update { pass, metrics } in updates {
        let (open_partitions, total) = passes.entry(pass).or_default();
        *open_partitions += if metrics.is_none() { 1 } else { -1 };
        total.add(metrics.unwrap_or_default());
    }

    let complete = passes.into_values().filter(|(open_partitions, _)| *open_partitions == 0);
    complete.map(|(_, total)| total).max_by_key(|total| total.rows)
}
