//! Analysis without an action: the errors and the schema of a query, from the outlines of its bound inputs.
//!
//! A loop of a thousand `withColumn`s so resolves each step once.

use crate::context::StatementContext;
use crate::errors::internal;
use firesteel_spark_plans::Resolved;
use firesteel_spark_tree::Condition;
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Of so many bound queries a session keeps the outlines. Others are made again when they are needed.
const OUTLINES_MAX: usize = 128;

/// The outlines that were used last, by the ids of their bindings.
#[derive(Default)]
pub struct Outlines(VecDeque<(u64, Arc<Resolved>)>);

impl Outlines {
    pub fn get(&mut self, id: u64) -> Option<Arc<Resolved>> {
        let at = self.0.iter().position(|(known, _)| *known == id)?;
        let (_, outline) = self.0.remove(at)?;
        self.0.push_front((id, Arc::clone(&outline)));
        Some(outline)
    }

    pub fn insert(&mut self, id: u64, query: &Resolved) -> Arc<Resolved> {
        let outline = Arc::new(query.outline());
        self.0.truncate(OUTLINES_MAX - 1);
        self.0.push_front((id, Arc::clone(&outline)));
        outline
    }
}

/// The state of one analysis.
#[derive(Default)]
pub struct Analysis {
    has_outline: AtomicBool,
    needs_rows: AtomicBool,
}

impl Analysis {
    /// The outline of the bound query `id`, which `resolve` gives if the session does not have it.
    pub fn outline(
        &self,
        cx: &StatementContext<'_>,
        id: u64,
        resolve: impl FnOnce() -> Result<Resolved, Condition>,
    ) -> Result<Resolved, Condition> {
        let known = cx.session.outlines().get(id);
        let outline = match known {
            Some(outline) => outline,
            None => {
                let query = resolve()?;
                cx.session.outlines().insert(id, &query)
            }
        };
        let outline = Resolved::clone(&outline);
        // Two inputs may have the same ancestors.
        if self.has_outline.swap(true, Ordering::Relaxed) { outline.with_new_ids() } else { Ok(outline) }
    }

    /// Notes that the plan has an empty relation in the place of a graph algorithm's result, so that it must not run.
    pub fn has_stand_in(&self) {
        self.has_outline.store(true, Ordering::Relaxed);
    }

    /// Fails if a plan may have an outline in the place of its input. The analysis then starts again without outlines.
    pub fn check_runnable(&self) -> Result<(), Condition> {
        if !self.has_outline.load(Ordering::Relaxed) {
            return Ok(());
        }
        self.needs_rows.store(true, Ordering::Relaxed);
        Err(internal("an outline has no rows"))
    }
}

impl StatementContext<'_> {
    /// Calls `resolve` with a context whose plans have the right columns, and must not run.
    pub fn analyze<T>(
        &self,
        resolve: impl Fn(&StatementContext<'_>) -> Result<T, Condition>,
    ) -> Result<T, Condition> {
        let (analysis, mut cx) = (Arc::new(Analysis::default()), self.clone());
        cx.analysis = Some(Arc::clone(&analysis));
        let outcome = resolve(&cx);
        if analysis.needs_rows.load(Ordering::Relaxed) { resolve(self) } else { outcome }
    }
}
