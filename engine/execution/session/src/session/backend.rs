//! Who executes queries.

use crate::error::RunError;
use crate::session::rows::Outputs;
use crate::sql::cache::Kept;
use arrow::datatypes::SchemaRef;
use datafusion::logical_expr::LogicalPlan;
use datafusion::prelude::SessionContext;
use std::future::ready;

/// The plans of a query, as `EXPLAIN` shows them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Plans {
    pub logical: String,
    pub physical: String,
}

/// One process, or the executors of an application. Sessions and queries share it.
pub trait Backend: Send + Sync {
    /// Runs a query and sends what it gives; returns once all of it was taken.
    fn query(
        &self,
        ctx: &SessionContext,
        query: &LogicalPlan,
        job: u32,
        outputs: &Outputs,
    ) -> impl Future<Output = Result<(), RunError>> + Send;

    /// The plans as they would run.
    fn explain(
        &self,
        ctx: &SessionContext,
        query: &LogicalPlan,
    ) -> impl Future<Output = Result<Plans, RunError>> + Send;

    /// Runs the query and returns its plan with what was measured, `by_task` or of all tasks together; `None` when
    /// [`Backend::query`] does that itself.
    fn analyze(
        &self,
        _ctx: &SessionContext,
        _query: &LogicalPlan,
        _job: u32,
        _by_task: bool,
    ) -> impl Future<Output = Result<Option<String>, RunError>> + Send {
        ready(Ok(None))
    }

    /// Runs the query and keeps its rows for later statements. `schema` is what they are to look like, `table` what to call
    /// them.
    fn keep(
        &self,
        ctx: &SessionContext,
        table: &str,
        query: &LogicalPlan,
        schema: SchemaRef,
        job: u32,
    ) -> impl Future<Output = Result<Kept, RunError>> + Send;

    fn job_started(&self, _job: u32) {}
    fn job_ended(&self, _job: u32, _rows: u64, _error: Option<&str>) {}
}
