//! Who executes queries.

use crate::cached_table::{Kept, with_cached_tables};
use crate::error::RunError;
use crate::query_output::{Output, Outputs, outputs};
use arrow::datatypes::SchemaRef;
use datafusion::error::DataFusionError;
use datafusion::logical_expr::LogicalPlan;
use datafusion::prelude::SessionContext;
use futures::stream::BoxStream;
use std::sync::Arc;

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
}

/// What the query gives, as job number `job`. It runs while it is read; dropped, it is cancelled.
pub(crate) fn query<'a, B: Backend + 'a>(
    backend: Arc<B>,
    ctx: SessionContext,
    plan: LogicalPlan,
    job: u32,
) -> BoxStream<'a, Result<Output, RunError>> {
    // DataFusion remembers the listings of a program's own tables for good, without the files that came since.
    if let Some(listings) = ctx.runtime_env().cache_manager.get_list_files_cache() {
        listings.clear();
    }

    outputs(move |outputs| async move {
        let run = || backend.query(&ctx, &plan, job, &outputs);
        with_cached_tables(&*backend, &ctx, &plan, job, run, || !outputs.have_begun()).await
    })
}

/// A copy of a context in which this option is set.
pub(crate) fn with_option(
    ctx: &SessionContext,
    key: &str,
    value: &str,
) -> Result<SessionContext, DataFusionError> {
    let mut state = ctx.state();
    state.config_mut().options_mut().set(key, value)?;
    Ok(SessionContext::new_with_state(state))
}
