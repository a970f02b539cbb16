//! The order in which Spark's shuffle leaves few rows in local mode. Nobody promises it, but unit tests
//! compare lists of rows.
//!
//! Adaptive execution reads all blocks in one task: by map task, then by reduce partition.

use super::columns::{among, with_column, with_inputs};
use super::spark_plan::{
    AggregateStrategy, FIRST_KEY, JoinStrategy, Side, aggregate_strategy, distinct_arguments, is_adaptive,
    is_clustered, join_keys, shuffle_partitions, written_calls,
};
use super::{Positioned, Tracer, by_values, reads_stored_positions};
use crate::context::{LOCAL_SCAN, RANGE_SCAN, VALUES_SCAN};
use crate::expression::{int, sure};
use crate::faults::Result;
use crate::rows::Key;
use crate::scope::{by_id, new_id};
use crate::size::{input_rows, is_small, leaf_parallelism};
use datafusion::common::tree_node::TreeNode;
use datafusion::functions::expr_fn::{coalesce, greatest};
use datafusion::functions_aggregate::expr_fn::{first_value, min};
use datafusion::logical_expr::{Aggregate, Expr, ExprSchemable, Join, JoinType, LogicalPlan, lit};
use firesteel_operators::ROW_BITS;
use firesteel_spark_functions::{self as functions, Session, Typed, spark_type};
use firesteel_spark_tree::{SPARK_VERSION, SqlConf};
use std::collections::HashSet;
use std::sync::Arc;

const INPUT_ROWS_MAX: usize = 100_000;
/// Joins may multiply the rows, and each of them carries its keys.
const JOINED_ROWS_MAX: usize = 1000;
/// An aggregate keeps so many keys of its input's order. Each step of a chain adds some.
const KEPT_KEYS_MAX: usize = 8;

/// Whether a PySpark script reads few rows in local mode.
pub(crate) fn follows_shuffle(plan: &LogicalPlan, conf: &SqlConf) -> bool {
    let has_join = || plan.exists(|node| Ok(matches!(node, LogicalPlan::Join(_)))).unwrap_or(true);

    conf.get(SPARK_VERSION).is_some()
        && conf.get("spark.master").is_some_and(|master| master.starts_with("local"))
        && is_small(plan, conf)
        && input_rows(plan)
            .is_some_and(|rows| rows <= JOINED_ROWS_MAX || (rows <= INPUT_ROWS_MAX && !has_join()))
}

/// `None` for `local[*]`: the order is not to depend on the machine.
fn local_cores(conf: &SqlConf) -> Option<i64> {
    match conf.get("spark.master")?.strip_prefix("local[") {
        Some(rest) => rest.split([']', ',']).next()?.trim().parse().ok().filter(|cores| *cores > 0),
        None => Some(1),
    }
}

impl Tracer<'_> {
    /// The rows of `plan` as a hash aggregate by `keys` gets them.
    pub fn shuffled(&self, plan: &LogicalPlan, seen: &[String], keys: &[Expr]) -> Result<Positioned> {
        let rows = self.inexact().counted(plan, seen)?;
        let blocks = self.blocks(&rows, keys)?;
        sorted_first_by(rows, blocks)
    }

    pub(super) fn shuffled_aggregate(&self, node: &Aggregate, ids: &[String]) -> Result<Positioned> {
        let keys = &node.group_expr;
        let strategy = aggregate_strategy(node);
        if strategy == AggregateStrategy::Sort {
            return by_values(LogicalPlan::Aggregate(node.clone()), ids);
        }

        let rows = match distinct_arguments(node) {
            Some(arguments) => self.shuffled(&node.input, ids, &[keys.clone(), arguments].concat())?,
            None => self.inexact().counted(&node.input, ids)?,
        };
        let groups = first_rows(node, &rows, ids)?;

        let mut order = self.blocks(&Positioned { keys: groups.keys.clone(), ..rows }, keys)?;
        if strategy != AggregateStrategy::ObjectHash {
            // The fast hash map takes no NULL key, and is read first. Only `distinct` has one after the shuffle.
            let is_distinct = written_calls(node).next().is_none();
            let place = if is_distinct && is_adaptive(self.conf) { 0 } else { order.len() };
            order.insert(place, greatest(keys.iter().map(|key| key.clone().is_null()).collect()));
        }
        sorted_first_by(groups, order)
    }

    pub(super) fn shuffled_join(
        &self,
        join: &Join,
        strategy: JoinStrategy,
        seen: &[String],
    ) -> Result<Positioned> {
        let (left_keys, right_keys) = join_keys(join);
        let side = |plan: &LogicalPlan, keys: &[Expr], side: Side| {
            let seen = among(plan, seen);
            match strategy {
                JoinStrategy::BroadcastHash { streamed, is_shuffled: true } if streamed == side => {
                    self.shuffled(plan, &seen, keys)
                }
                _ => Ok(self.pinned(plan, &seen)?.thinned()),
            }
        };

        let left = side(&join.left, &left_keys, Side::Left)?;
        let right = match join.join_type {
            JoinType::LeftSemi | JoinType::LeftAnti => {
                Positioned::by(join.right.as_ref().clone(), Vec::new())
            }
            _ => side(&join.right, &right_keys, Side::Right)?,
        };
        let plan =
            with_inputs(&LogicalPlan::Join(join.clone()), vec![left.plan.clone(), right.plan.clone()])?;

        let streams_right = join.join_type == JoinType::Right
            || matches!(strategy, JoinStrategy::BroadcastHash { streamed: Side::Right, .. });
        let (streamed, other) = if streams_right { (right, left) } else { (left, right) };
        let mut rows = Positioned { plan, ..streamed };

        if strategy != JoinStrategy::SortMerge {
            // A hash relation gives the last row of a key first.
            let reversed =
                |key: Key| Key { descending: !key.descending, nulls_first: !key.nulls_first, ..key };
            rows.keys.extend(other.keys.into_iter().map(reversed));
            return Ok(rows);
        }

        let keys = match join.join_type {
            JoinType::Full => {
                left_keys.into_iter().zip(right_keys).map(|(a, b)| coalesce(vec![a, b])).collect()
            }
            JoinType::Right => right_keys,
            _ => left_keys,
        };
        let partition = self.reduce_partition(&rows.plan, &keys).filter(|_| !is_adaptive(self.conf));
        rows.keys.extend(other.keys);
        sorted_first_by(rows, partition.into_iter().chain(keys).collect())
    }

    /// Filters have to pass, because they may keep an expression below from failing.
    fn inexact(&self) -> Tracer<'_> {
        Tracer { conf: self.conf, is_exact: false }
    }

    /// What orders the blocks of a shuffle by `keys`. Nothing, if it leaves the order alone.
    fn blocks(&self, rows: &Positioned, keys: &[Expr]) -> Result<Vec<Expr>> {
        let partition = self.reduce_partition(&rows.plan, keys);
        if partition.is_none() || is_clustered(&rows.plan, keys, self.conf) {
            return Ok(Vec::new());
        }
        Ok(self.map_task(rows)?.into_iter().chain(partition).collect())
    }

    /// `None` if there is only one, or a key has no hash.
    fn reduce_partition(&self, plan: &LogicalPlan, keys: &[Expr]) -> Option<Expr> {
        let count = Some(shuffle_partitions(self.conf)).filter(|count| *count > 1)?;
        let typed = |key: &Expr| {
            let data_type = spark_type(&key.get_type(plan.schema()).ok()?).ok()?;
            Some(Typed { nullable: true, ..sure(key.clone(), data_type) })
        };

        let session = Session::default();
        let hash =
            functions::scalar("hash", keys.iter().map(typed).collect::<Option<_>>()?, &session).ok()?;
        Some(functions::scalar("pmod", vec![hash, int(count)], &session).ok()?.expr)
    }

    /// `None` if there is only one, or blocks are read by their reduce partitions first.
    fn map_task(&self, rows: &Positioned) -> Result<Option<Expr>> {
        if rows.partitions.is_none() || !is_adaptive(self.conf) {
            return Ok(None);
        }

        let position = by_id(&rows.keys[0].id);
        let cores = local_cores(self.conf);
        let is_sliced =
            rows.plan.exists(|node| Ok(sliced_scan(node).is_some()))? || reads_stored_positions(&rows.plan)?;
        if !is_sliced || cores == Some(1) || leaf_parallelism(self.conf).is_some() {
            return Ok(Some(position >> lit(i64::from(ROW_BITS))));
        }

        let mut leaf = &rows.plan;
        while let [input] = leaf.inputs()[..] {
            leaf = input;
        }
        let (Some(cores), Some(name @ (LOCAL_SCAN | VALUES_SCAN)), Some(count @ 1..)) =
            (cores, sliced_scan(leaf), input_rows(leaf))
        else {
            // As on a machine with a core for each row.
            return Ok(Some(position));
        };

        // PySpark deals whole batches.
        let count = count as i64;
        let batch = if name == LOCAL_SCAN { (count / cores).max(1) } else { 1 };
        let batches = (count + batch - 1) / batch;
        Ok(Some(((position / lit(batch) + lit(1i64)) * lit(cores) - lit(1i64)) / lit(batches)))
    }
}

/// The name of a scan whose rows Spark divides among its cores. Here they are one partition.
fn sliced_scan(node: &LogicalPlan) -> Option<&str> {
    let LogicalPlan::TableScan(scan) = node else { return None };
    Some(scan.table_name.table()).filter(|name| [LOCAL_SCAN, VALUES_SCAN, RANGE_SCAN].contains(name))
}

/// The aggregate over `rows`, with its groups in the order of their first rows.
fn first_rows(node: &Aggregate, rows: &Positioned, ids: &[String]) -> Result<Positioned> {
    // DataFusion's `first_value` takes no key twice.
    let mut known = HashSet::new();
    let distinct = rows.keys.iter().filter(|key| known.insert(&key.id));
    let kept: Vec<Key> = distinct.take(KEPT_KEYS_MAX).cloned().collect();

    let mut calls = node.aggr_expr.clone();
    let mut keys = Vec::new();

    for key in &kept {
        let first = match (rows.partitions, &kept[..]) {
            (Some(_), [_]) => min(by_id(&key.id)),
            _ => first_value(by_id(&key.id), kept.iter().map(Key::sort).collect()),
        };
        let id = new_id(FIRST_KEY);
        calls.push(first.alias(&id));
        keys.push(Key { id, ..key.clone() });
    }

    let groups = Aggregate::try_new(Arc::new(rows.plan.clone()), node.group_expr.clone(), calls)?;
    let ties = if kept.len() == KEPT_KEYS_MAX { ids } else { &[] };
    let mut groups = by_values(LogicalPlan::Aggregate(groups), ties)?;
    groups.keys.splice(..0, keys);
    Ok(groups)
}

fn sorted_first_by(rows: Positioned, values: Vec<Expr>) -> Result<Positioned> {
    let mut plan = rows.plan;
    let mut keys = Vec::new();

    for value in values {
        let id = new_id("shuffle");
        plan = with_column(plan, value, &id)?;
        keys.push(Key::ascending(id));
    }
    keys.extend(rows.keys);
    Ok(Positioned::by(plan, keys))
}
