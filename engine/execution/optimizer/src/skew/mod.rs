//! Spreads the hot keys of joins and windows over all tasks. A window without `PARTITION BY` has one such key.
//!
//! This runs in the driver just before a query, because it asks small queries of its own. The first reads a batch of each stream of
//! a scan, so even keys cost little. What it misses stays in one task, or is shared out by the scheduler.

mod calls;
mod join;
mod keys;
mod pieces;
mod totals;
mod window;

use crate::cost::Costs;
use crate::shared::Shared;
use crate::sides::shuffled_join;
use crate::statistics::measured;
use async_trait::async_trait;
use datafusion::arrow::array::RecordBatch;
use datafusion::catalog::Session;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::logical_expr::LogicalPlan;
use firesteel_operators::added_columns;
use keys::HotKey;

/// A key is hot with so many times the rows that a core would have otherwise.
const HOT_FACTOR: f64 = 1.5;
/// Two cores gain less than the samples cost.
const SLOTS_MIN: usize = 3;
/// A shuffle deals pieces by their hash, which is even only for many.
const PIECES_PER_SLOT: usize = 16;
const PIECES_MAX: usize = 1024;
/// Of one query. Each may cost runs of its own.
const OPERATORS_MAX: usize = 32;

/// An extension of sessions whose scans of one table give the same rows, and whose windows break their ties: those of Spark's resolver.
pub struct SplitsHotKeys;

/// Runs the queries that are needed before the user's.
#[async_trait]
pub trait Prelude: Send {
    /// The plan is not optimized yet. `None` without rows, and if it fails: it may compute what the user's query would not.
    async fn collect(&mut self, plan: LogicalPlan) -> Option<RecordBatch>;

    /// Computes a part of the user's query, and gives its number of rows.
    async fn keep(&mut self, part: &Shared) -> Result<u64>;
}

/// Which operators may split a key. Scripts rely on its rows' being together where they can see that.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Splittable {
    Nothing,
    /// As Spark's adaptive execution does. A window leaves the rows of a key in one partition, in their order.
    Joins,
    JoinsAndWindows,
}

impl Splittable {
    /// For a shared part that any node of the plan may read.
    pub fn anywhere_in(self, plan: &LogicalPlan) -> Result<Self> {
        Ok(if crate::has(plan, may_observe_partitions)? { Self::Nothing } else { self })
    }

    /// For each of the [`candidates`], in their order.
    fn of_candidates(self, node: &LogicalPlan, are_allowed: &mut Vec<bool>) {
        let below = match node {
            _ if may_observe_partitions(node) => Self::Nothing,
            // It brings its groups together itself.
            LogicalPlan::Aggregate(_) => Self::JoinsAndWindows,
            _ => self,
        };
        node.inputs().into_iter().for_each(|input| below.of_candidates(input, are_allowed));

        let needed = if matches!(node, LogicalPlan::Window(_)) { Self::JoinsAndWindows } else { Self::Joins };
        are_allowed.extend(is_candidate(node).then_some(self >= needed));
    }
}

#[derive(Clone, Copy)]
pub struct SkewPlanner<'a> {
    pub session: &'a dyn Session,
    /// Tasks that run at once.
    pub slots: usize,
    /// A key with less is left alone.
    pub bytes_min: f64,
    /// What the reader or the writer of the result allows.
    pub splittable: Splittable,
}

fn is_candidate(node: &LogicalPlan) -> bool {
    matches!(node, LogicalPlan::Window(_)) || shuffled_join(node).is_some()
}

/// Such as `mapPartitions`.
fn may_observe_partitions(node: &LogicalPlan) -> bool {
    matches!(node, LogicalPlan::Extension(_)) && added_columns(node).is_none()
}

/// Inputs come first.
fn candidates(plan: &LogicalPlan) -> Result<Vec<LogicalPlan>> {
    let mut found = Vec::new();
    plan.clone().transform_up(|node| {
        found.extend(is_candidate(&node).then(|| node.clone()));
        Ok(Transformed::no(node))
    })?;
    Ok(found)
}

fn with_candidate(plan: LogicalPlan, place: usize, replacement: &LogicalPlan) -> Result<LogicalPlan> {
    let mut places = 0..;
    plan.transform_up(|node| match is_candidate(&node) && places.next() == Some(place) {
        true => Ok(Transformed::yes(replacement.clone())),
        false => Ok(Transformed::no(node)),
    })
    .data()
}

impl SkewPlanner<'_> {
    pub fn may_split(self, plan: &LogicalPlan) -> Result<bool> {
        let config = self.session.config();
        Ok(self.slots >= SLOTS_MIN
            && config.target_partitions() > 1
            && config.get_extension::<SplitsHotKeys>().is_some()
            && plan.exists(|node| Ok(is_candidate(node)))?
            && !crate::is_special(plan)?)
    }

    /// `plan` is optimized, and the shared parts that it reads have been computed.
    pub async fn split(self, mut plan: LogicalPlan, prelude: &mut dyn Prelude) -> Result<LogicalPlan> {
        if !self.may_split(&plan)? {
            return Ok(plan);
        }

        plan = measured(plan, self.session).await?;
        let limited = window::limited_columns(&plan)?;
        let all = candidates(&plan)?;
        let mut are_allowed = Vec::new();
        self.splittable.of_candidates(&plan, &mut are_allowed);

        for (number, original) in
            all.iter().enumerate().filter(|(at, _)| are_allowed[*at]).take(OPERATORS_MAX)
        {
            // Of each input. `None` for one that is small, or too dear to sample.
            let origins = match (original, shuffled_join(original)) {
                (LogicalPlan::Window(window), _) => [self.window_origin(window, &limited), None],
                (_, Some((join, _))) => self.join_origins(join),
                _ => continue,
            };
            if origins.iter().all(Option::is_none) {
                continue;
            }

            // Earlier candidates may have left the plan, so places count from the end.
            let current = candidates(&plan)?;
            let place = current.len() - (all.len() - number);
            let name = format!("skew_{}", number + 1);
            let split = match (&origins, &current[place]) {
                ([Some(origin), _], LogicalPlan::Window(window)) => {
                    self.split_window(window, origin, &name, prelude).await?
                }
                (_, node) => self.split_join(node, &origins, &name, prelude).await?,
            };
            if let Some(split) = split {
                plan = with_candidate(plan, place, &split)?;
            }
        }
        Ok(plan)
    }

    fn costs(self) -> Costs {
        let mut costs = Costs::of(self.session.config_options());
        costs.takes_guesses = true;
        costs
    }

    /// From which share a key is hot among rows of so many bytes.
    fn hot_share(self, bytes: f64) -> f64 {
        (HOT_FACTOR / self.slots as f64).max(self.bytes_min / bytes)
    }

    fn pieces_of_all(self) -> usize {
        (self.slots * PIECES_PER_SLOT).min(PIECES_MAX)
    }

    fn pieces_of(self, key: &HotKey) -> usize {
        (key.share * self.pieces_of_all() as f64).ceil() as usize
    }
}
