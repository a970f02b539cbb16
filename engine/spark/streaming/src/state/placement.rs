//! Whether a batch is small, and how many ranges it is worth. Pure.

use firesteel_spark_plans::small_bytes;
use firesteel_spark_tree::SqlConf;
use firesteel_state::HashRanges;

const RANGES_MAX: u64 = 1024;
/// A batch that was too large for the driver has at least so many.
const LARGE_BATCH_RANGES: u64 = 8;
/// Rows in memory take about so many times the bytes of their files.
const EXPANSION: u64 = 8;
/// A range may hold so many times what it may work on in a batch.
const RESTING_FACTOR: u64 = 16;
/// After a wrong guess, so many batches like it count as large.
const BACKOFF_BATCHES: u64 = 16;

pub struct Limits {
    /// Of input, of state and of output that the driver holds for an operator.
    pub driver_bytes: u64,
    range_bytes: u64,
}

impl Limits {
    /// 32 and 128 MiB, unless the settings make smaller tasks.
    pub fn of(conf: &SqlConf) -> Self {
        Self {
            driver_bytes: small_bytes(conf).min(4 << 20) as u64 * EXPANSION,
            range_bytes: conf.bytes("spark.sql.files.maxPartitionBytes", 128 << 20).max(1),
        }
    }

    pub fn ranges_for(&self, bytes: u64) -> HashRanges {
        HashRanges(bytes.div_ceil(self.range_bytes).clamp(1, RANGES_MAX) as u16)
    }
}

/// What is known of an operator's batch before it runs, in bytes.
#[derive(Clone, Copy)]
pub struct Estimate {
    pub batch: u64,
    pub input: Option<u64>,
    /// Of the state, beside the input's keys.
    pub scanned: u64,
    pub state: u64,
}

impl Estimate {
    /// `wrong` is the last one that looked small and was not.
    pub fn looks_small(&self, limits: &Limits, wrong: Option<Self>) -> bool {
        let is_like = |wrong: Self| {
            let is_smaller = self.input.zip(wrong.input).is_some_and(|(own, other)| own < other / 2);
            self.batch < wrong.batch + BACKOFF_BATCHES && !is_smaller
        };
        self.input.unwrap_or(0).max(self.scanned) < limits.driver_bytes && !wrong.is_some_and(is_like)
    }

    pub fn ranges(&self, limits: &Limits, is_small: bool) -> HashRanges {
        let work = self.input.unwrap_or(0).saturating_mul(EXPANSION).saturating_add(self.scanned);
        match is_small {
            true => limits.ranges_for(work.max(self.state / RESTING_FACTOR)),
            false => limits
                .ranges_for(work.max(self.state).max(limits.range_bytes.saturating_mul(LARGE_BATCH_RANGES))),
        }
    }
}
