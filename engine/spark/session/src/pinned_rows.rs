//! Rows that several queries of one statement read, and that have to be the same in all of them: the source of a `MERGE`.
//!
//! They are not in the session's cache, which other statements may clear or refresh at any time.

use crate::context::StatementContext;
use crate::engine::Cache;
use crate::extensions::lock;
use crate::session_cache::CachedScan;
use datafusion::logical_expr::LogicalPlan;
use firesteel_spark_plans::Rows;
use firesteel_spark_tree::Condition;
use std::collections::BTreeMap;
use std::sync::Mutex;

#[derive(Debug, Clone, Copy)]
pub enum RowOrder {
    /// For rows that are written: they keep their order and partitions, as in a cached DataFrame.
    Kept,
    Any,
}

struct Pinned {
    order: RowOrder,
    /// The last one is in use. There are several if the relation's columns have changed.
    caches: Vec<CachedScan>,
}

/// By the `plan_id` of their relation.
#[derive(Default)]
struct PinnedRows(Mutex<BTreeMap<i64, Pinned>>);

impl StatementContext<'_> {
    /// The first query that reads this relation stores its rows, and later ones read those.
    pub fn pin(&self, plan_id: i64, order: RowOrder) {
        lock(&self.extensions.get::<PinnedRows>().0).insert(plan_id, Pinned { order, caches: Vec::new() });
    }

    pub fn unpin(&self, plan_id: i64) {
        lock(&self.extensions.get::<PinnedRows>().0).remove(&plan_id);
    }

    /// Whether queries may have seen different rows of a pinned relation, because a worker was lost with some of them.
    pub fn was_recomputed(&self, plan_id: i64) -> bool {
        let pinned = self.extensions.get::<PinnedRows>();
        let pinned = lock(&pinned.0);
        let caches = pinned.get(&plan_id).into_iter().flat_map(|pinned| &pinned.caches);

        caches.map(|(_, cache)| cache.computations()).sum::<u32>() > 1
    }

    pub(crate) fn is_pinned(&self, plan_id: i64) -> bool {
        lock(&self.extensions.get::<PinnedRows>().0).contains_key(&plan_id)
    }

    /// The same rows from their cache. A correlated subquery and a stream have no rows to store, and stay as they are.
    pub(crate) fn pinned(&self, plan_id: i64, rows: Rows) -> Result<Rows, Condition> {
        if rows.is_correlated() || rows.stream().is_some() {
            return Ok(rows);
        }

        let all = self.extensions.get::<PinnedRows>();
        let mut all = lock(&all.0);
        let Some(Pinned { order, caches }) = all.get_mut(&plan_id) else { return Ok(rows) };

        let keep = |plan: LogicalPlan| {
            if let Some((scan, _)) = caches.last().filter(|(_, cache)| has_types_of(cache.as_ref(), &plan)) {
                return Ok(scan.clone());
            }

            let name = format!("statement input {}", plan_id.unsigned_abs());
            let (scan, cache) = self.cached_scan(&name, plan.clone())?;
            self.note_pinned(&plan, &scan);
            caches.push((scan.clone(), cache));
            Ok(scan)
        };
        match order {
            RowOrder::Kept => rows.cached(&self.functions.conf, keep),
            RowOrder::Any => rows.cached_unordered(keep),
        }
    }
}

fn has_types_of(cache: &dyn Cache, plan: &LogicalPlan) -> bool {
    let stored = cache.table().schema();
    let stored = stored.fields().iter().map(|field| field.data_type());

    stored.eq(plan.schema().fields().iter().map(|field| field.data_type()))
}
