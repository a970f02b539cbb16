//! What operators cost, in about nanoseconds of processor time, and so which side of a join is built and how it gets to the tasks.

use datafusion::common::config::ConfigOptions;
use datafusion::logical_expr::JoinType;

/// Times the threshold for broadcasts that a build side may have, if that spares a much larger one the shuffle.
const BROADCAST_FACTOR_MAX: f64 = 8.0;
/// And that it may have if its conditions drop far less than is estimated: each task would spill it.
const BROADCAST_FACTOR_AT_WORST: f64 = 32.0;
/// For each byte of the smallest file that is worth several partitions: that option says what counts as little work.
const RUN_COST_PER_BYTE: f64 = 20.0;
/// Of planning and opening a file, somewhere between a disk and a store.
const FILE_COST: f64 = 1e6;
/// The share of a scan's work that remains when a run-time filter drops all of its rows.
const THINNED_MIN: f64 = 0.25;

/// The share of the work that remains when a run-time filter lets this share of the rows pass.
pub fn remaining(passing: f64) -> f64 {
    THINNED_MIN + (1.0 - THINNED_MIN) * passing
}

/// Whether a join that builds its left side needs the rows of its right side that have no partner.
pub fn keeps_probe_rows(join_type: JoinType) -> bool {
    matches!(join_type, JoinType::Right | JoinType::RightAnti | JoinType::RightMark | JoinType::Full)
}

/// The rows of a plan and the work for them.
#[derive(Debug, Clone, Copy)]
pub struct Size {
    pub rows: f64,
    /// If no condition dropped any.
    pub unfiltered_rows: f64,
    pub row_bytes: f64,
    pub cost: f64,
    /// The part of the cost that shrinks with a run-time filter from a join above.
    pub avoidable_cost: f64,
}

impl Size {
    pub fn of_scan(rows: f64, row_bytes: f64) -> Self {
        let cost = rows * row_bytes * 0.7;
        Self { rows, unfiltered_rows: rows, row_bytes, cost, avoidable_cost: cost }
    }

    /// After a grouping that enters each row into `sets` groups.
    pub fn grouped(self, groups: f64, sets: f64, row_bytes: f64) -> Self {
        let own = self.rows * sets * (8.0 + 0.5 * row_bytes) + groups * (60.0 + 3.0 * row_bytes);
        let (cost, avoidable_cost) = (self.cost + own, self.avoidable_cost + own);
        Self { rows: groups, row_bytes, cost, avoidable_cost, ..self }
    }

    pub fn sorted(self) -> Self {
        Self { cost: self.cost + self.rows * (100.0 + 2.0 * self.row_bytes), ..self }
    }

    fn bytes(self) -> f64 {
        self.rows * self.row_bytes
    }
}

/// How a join runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sides {
    pub builds_left: bool,
    /// Whether each task gets the whole build side. Otherwise both sides are shuffled.
    pub is_broadcast: bool,
}

/// What a join makes of its inputs, whichever is built.
#[derive(Debug, Clone, Copy)]
pub struct Outcome {
    pub join_type: JoinType,
    /// Pairs of rows with equal keys; `None` without keys.
    pub pairs: Option<f64>,
    pub rows: f64,
    pub row_bytes: f64,
}

#[derive(Debug, Clone, Copy)]
pub struct Costs {
    broadcast_bytes: f64,
    /// Of a run of stages, beside what they compute.
    run: f64,
    /// Whether tables count whose rows are guessed from their bytes. That is good enough to choose a side, but not an order.
    pub takes_guesses: bool,
}

impl Costs {
    pub fn of(options: &ConfigOptions) -> Self {
        Self {
            broadcast_bytes: options.optimizer.hash_join_single_partition_threshold as f64,
            run: options.optimizer.repartition_file_min_size as f64 * RUN_COST_PER_BYTE,
            takes_guesses: false,
        }
    }

    /// What it saves to compute a plan once and keep its rows. `copies`: the share of each that [remains](remaining) as it is.
    pub fn saved_by_sharing(self, size: Size, copies: &[f64]) -> f64 {
        let kept = (copies.len() + 2) as f64 * size.rows * (5.0 + 0.7 * size.row_bytes);
        // Kept rows are made in stages, which cost more.
        (copies.iter().sum::<f64>() - 1.15) * size.cost - kept - self.run
    }

    /// Of computing a part before the rest of its query, and keeping its rows.
    pub fn of_shared_part(self, size: Size) -> f64 {
        size.cost + 2.0 * size.rows * (5.0 + 0.7 * size.row_bytes) + self.run
    }

    /// Whether the work costs less than starting a run for it.
    pub fn is_little(self, size: Size) -> bool {
        size.cost < self.run
    }

    /// Whether it pays to run a small query first, if that may spare a scan these files.
    pub fn is_worth_a_run(self, files: usize, bytes: u64) -> bool {
        files > 1 && files as f64 * FILE_COST + bytes as f64 > self.run
    }

    /// The cheaper way to run a join.
    pub fn join(self, left: Size, right: Size, outcome: Outcome) -> (Size, Sides) {
        let (on_left, left_is_broadcast) = self.building(left, right, outcome.join_type, outcome);
        let (on_right, right_is_broadcast) = self.building(right, left, outcome.join_type.swap(), outcome);
        match on_left.cost <= on_right.cost {
            true => (on_left, Sides { builds_left: true, is_broadcast: left_is_broadcast }),
            false => (on_right, Sides { builds_left: false, is_broadcast: right_is_broadcast }),
        }
    }

    /// `join_type` has the build side on its left.
    fn building(self, build: Size, probe: Size, join_type: JoinType, outcome: Outcome) -> (Size, bool) {
        use JoinType::{Inner, Right, RightAnti, RightMark, RightSemi};
        let Outcome { rows, row_bytes, .. } = outcome;
        let unfiltered_rows = build.unfiltered_rows.max(probe.unfiltered_rows).max(rows);
        let made = build.cost + probe.cost + rows * (3.0 + 0.4 * row_bytes);
        let Some(pairs) = outcome.pairs else {
            let cost = made + build.rows * probe.rows + build.bytes();
            return (Size { rows, unfiltered_rows, row_bytes, cost, avoidable_cost: 0.0 }, true);
        };
        let is_broadcast = match matches!(join_type, Inner | Right | RightSemi | RightAnti | RightMark) {
            true => self.is_worth_broadcasting(build, probe),
            // One task has to see which rows of the build side found a partner.
            false => build.bytes().max(probe.unfiltered_rows * probe.row_bytes) < self.broadcast_bytes,
        };
        // A build side that nothing has thinned sends no keys to other stages.
        let is_filtered = is_broadcast || build.rows < build.unfiltered_rows;
        let passing =
            if keeps_probe_rows(join_type) || !is_filtered { probe.rows } else { probe.rows.min(pairs) };
        let avoided = probe.avoidable_cost * (1.0 - remaining(passing / probe.rows));
        let table = build.rows * (25.0 + 0.5 * build.row_bytes);
        let sent = |rows: f64, side: Size| rows * (15.0 + side.row_bytes);
        let exchange = sent(build.rows, build) + if is_broadcast { table } else { sent(passing, probe) };
        let cost = made + table + exchange + 2.0 * probe.rows + 8.0 * passing + 3.0 * pairs - avoided;
        let avoidable_cost = (probe.avoidable_cost - avoided) * passing / probe.rows;
        (Size { rows, unfiltered_rows, row_bytes, cost, avoidable_cost }, is_broadcast)
    }

    fn is_worth_broadcasting(self, build: Size, probe: Size) -> bool {
        let at_worst = (build.rows * build.unfiltered_rows).sqrt() * build.row_bytes;
        let limit =
            (probe.bytes() / 4.0).clamp(self.broadcast_bytes, self.broadcast_bytes * BROADCAST_FACTOR_MAX);
        build.bytes() < limit && at_worst < self.broadcast_bytes * BROADCAST_FACTOR_AT_WORST
    }
}
