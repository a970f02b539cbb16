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

/// By the `plan_id` of their relation. The last cache of each is in use. There are several if its columns have changed.
#[derive(Default)]
struct PinnedRows(Mutex<BTreeMap<i64, Vec<CachedScan>>>);

impl StatementContext<'_> {
    /// The first query that reads this relation stores its rows, and later ones read those.
    pub fn pin(&self, plan_id: i64) {
        lock(&self.extensions.get::<PinnedRows>().0).insert(plan_id, Vec::new());
    }

    pub fn unpin(&self, plan_id: i64) {
        lock(&self.extensions.get::<PinnedRows>().0).remove(&plan_id);
    }

    /// Whether queries may have seen different rows of a pinned relation, because a worker was lost with some of them.
    pub fn was_recomputed(&self, plan_id: i64) -> bool {
        let pinned = self.extensions.get::<PinnedRows>();
        let pinned = lock(&pinned.0);
        let caches = pinned.get(&plan_id).into_iter().flatten();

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

        rows.cached(&self.functions.conf, |plan| {
            let pinned = self.extensions.get::<PinnedRows>();
            let mut pinned = lock(&pinned.0);
            let caches = pinned.entry(plan_id).or_default();
            if let Some((scan, _)) = caches.last().filter(|(_, cache)| has_types_of(cache.as_ref(), &plan)) {
                return Ok(scan.clone());
            }

            let (scan, cache) =
                self.cached_scan(&format!("statement input {}", plan_id.unsigned_abs()), plan)?;
            caches.push((scan.clone(), cache));
            Ok(scan)
        })
    }
}

fn has_types_of(cache: &dyn Cache, plan: &LogicalPlan) -> bool {
    let stored = cache.table().schema();
    let stored = stored.fields().iter().map(|field| field.data_type());

    stored.eq(plan.schema().fields().iter().map(|field| field.data_type()))
}
