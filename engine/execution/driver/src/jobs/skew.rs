//! Tasks that have far more to read than the others of their stage are shared out.
//!
//! A hash join's task reads what all producers have for its keys. Where one key has most of the rows, so has one task; no
//! other partitioning by key helps. But rows of the probe side need not come together: each task of several takes what a part
//! of the producers have, and all of the build side.

use datafusion::logical_expr::JoinType;
use datafusion::physical_plan::aggregates::{AggregateExec, AggregateMode};
use datafusion::physical_plan::coalesce_partitions::CoalescePartitionsExec;
use datafusion::physical_plan::filter::FilterExec;
use datafusion::physical_plan::joins::HashJoinExec;
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::{ExecutionPlan, Partitioning};
use datafusion_distributed::{BroadcastExec, NetworkBoundaryExt, NetworkShuffleExec};
use firesteel_runtime::filters::{FilterRowsExec, SelectiveScanExec};
use firesteel_runtime::repeatable::has_the_same_rows_each_time;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

/// More shares than that cost more to put together than they bring.
const SHARES_MAX: u64 = 64;

/// Which tasks have too much.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Skew {
    /// So many bytes are no problem, whatever the others have.
    pub bytes_min: u64,
    /// So many times the median.
    pub factor: f64,
}

/// Part of a task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Share {
    pub task: u32,
    /// The producers of the probe side that it reads.
    pub producers: Range<u32>,
}

/// How the tasks of a stage are shared out.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Shares {
    /// What is left to the tasks that were shared out.
    first: BTreeMap<u32, Range<u32>>,
    /// The tasks that were added, numbered after the stage's own.
    pub more: Vec<Share>,
}

impl Shares {
    /// `bytes`: of each producer of the probe side, of each partition. The stage's `tasks` take as many partitions each.
    pub fn of(bytes: &[&[u64]], tasks: u32, skew: Skew) -> Self {
        let partitions = bytes.first().map_or(0, |partitions| partitions.len());
        let per_task = partitions / tasks.max(1) as usize;
        let uneven = per_task * tasks as usize != partitions || bytes.iter().any(|b| b.len() != partitions);
        if per_task == 0 || uneven {
            return Self::default();
        }
        let of_task = |task: usize, producer: &[u64]| -> u64 {
            producer[task * per_task..(task + 1) * per_task].iter().fold(0, |a, b| a.saturating_add(*b))
        };
        let sizes: Vec<u64> = (0..tasks as usize)
            .map(|task| bytes.iter().fold(0u64, |sum, producer| sum.saturating_add(of_task(task, producer))))
            .collect();
        let mut sorted = sizes.clone();
        sorted.sort_unstable();
        let median = sorted[(sorted.len() - 1) / 2];
        let too_much = (median as f64 * skew.factor).max(skew.bytes_min as f64);
        let target = median.max((skew.bytes_min as f64 / skew.factor) as u64).max(1);
        let mut shares = Self::default();
        for (task, &size) in sizes.iter().enumerate().filter(|(_, size)| **size as f64 > too_much) {
            let count = size.div_ceil(target).min(SHARES_MAX);
            let of_producers: Vec<u64> = bytes.iter().map(|producer| of_task(task, producer)).collect();
            let mut ranges = cut(&of_producers, size.div_ceil(count)).into_iter();
            let (Some(first), Some(second)) = (ranges.next(), ranges.next()) else { continue };
            let task = task as u32;
            shares.first.insert(task, first);
            shares.more.extend([second].into_iter().chain(ranges).map(|producers| Share { task, producers }));
        }
        shares
    }

    /// What a task of the stage does: which of its own `tasks` it is, or is part of, and which producers of the probe side it
    /// reads, if not all.
    pub fn of_task(&self, number: u32, tasks: u32) -> Option<(u32, Option<Range<u32>>)> {
        if number < tasks {
            return Some((number, self.first.get(&number).cloned()));
        }
        let share = self.more.get((number - tasks) as usize)?;
        Some((share.task, Some(share.producers.clone())))
    }
}

/// Neighbours that have about `target` together.
pub(super) fn cut(sizes: &[u64], target: u64) -> Vec<Range<u32>> {
    let (mut ranges, mut start, mut sum) = (Vec::new(), 0, 0u64);
    for (n, &size) in sizes.iter().enumerate() {
        // Whichever is nearer: with it, or without.
        if sum > 0 && size > 0 && sum.saturating_add(size / 2) > target {
            ranges.push(start..n as u32);
            (start, sum) = (n as u32, 0);
        }
        sum = sum.saturating_add(size);
    }
    ranges.push(start..sizes.len() as u32);
    ranges
}

/// The stage whose outputs the tasks of a stage may share among several: the probe side of its joins, if nothing above them needs
/// to see all rows of a key together.
pub fn probe_side(top: &Arc<dyn ExecutionPlan>) -> Option<u32> {
    let body = if let Some(head) = top.downcast_ref::<RepartitionExec>() {
        matches!(head.partitioning(), Partitioning::Hash(..)).then(|| head.input())?
    } else {
        top.downcast_ref::<BroadcastExec>()?.input()
    };
    let (mut node, mut joins) = (body, 0);
    loop {
        if let Some(boundary) = node.as_network_boundary() {
            let shuffle = node.is::<NetworkShuffleExec>() && joins > 0;
            return shuffle.then(|| boundary.input_stage().num() as u32);
        }
        node = if let Some(join) = node.downcast_ref::<HashJoinExec>() {
            joins += 1;
            // The others say what none of the probe side's rows has matched.
            let by_row = matches!(
                join.join_type(),
                JoinType::Inner
                    | JoinType::Right
                    | JoinType::RightSemi
                    | JoinType::RightAnti
                    | JoinType::RightMark
            );
            // Every share makes the other side anew: a key's rows must not meet different ones.
            let is_the_same = has_the_same_rows_each_time(join.left()).unwrap_or(false);
            (by_row && is_the_same).then(|| join.right())?
        } else if let Some(aggregate) = node.downcast_ref::<AggregateExec>() {
            (*aggregate.mode() == AggregateMode::Partial).then(|| aggregate.input())?
        } else if node.is::<FilterExec>()
            || node.is::<ProjectionExec>()
            || node.is::<RepartitionExec>()
            || node.is::<CoalescePartitionsExec>()
            || node.is::<FilterRowsExec>()
            || node.is::<SelectiveScanExec>()
        {
            if node.fetch().is_some() {
                return None;
            }
            let children = node.children();
            children.first().copied()?
        } else {
            return None;
        };
    }
}
