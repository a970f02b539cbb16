//! `EXPLAIN ANALYZE`: runs a query or an `INSERT` for what its operators measure.

use crate::context::StatementContext;
use crate::engine::Query;
use crate::errors::of_engine;
use crate::extensions::lock;
use firesteel_spark_tree::{Condition, Statement};
use std::sync::{Arc, Mutex};

/// The measured plans of a statement's writes.
pub(crate) struct MeasuredWrites {
    by_task: bool,
    plans: Mutex<Vec<String>>,
}

impl MeasuredWrites {
    pub(crate) fn add(&self, cx: &StatementContext<'_>, write: Query) -> Result<(), Condition> {
        let plan = measure(cx, write, self.by_task)?;
        lock(&self.plans).push(plan);
        Ok(())
    }
}

/// Runs a plan without giving its rows, and returns it as text.
pub(crate) fn measure(cx: &StatementContext<'_>, query: Query, by_task: bool) -> Result<String, Condition> {
    cx.check_runnable()?;
    cx.note_variations(&query.plan)?;
    cx.wait(cx.engine.analyze(query, &cx.label, by_task))?.map_err(|error| of_engine(&error))
}

/// Carries out the statement, and returns the plans that have written its rows.
pub(crate) fn measure_insert(
    cx: &StatementContext<'_>,
    insert: Statement,
    by_task: bool,
) -> Result<String, Condition> {
    let writes = Arc::new(MeasuredWrites { by_task, plans: Mutex::default() });
    let mut measuring = cx.clone();
    measuring.measured_writes = Some(Arc::clone(&writes));
    measuring.execute(insert)?;
    Ok(lock(&writes.plans).join("\n\n"))
}
