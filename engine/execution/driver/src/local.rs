//! Plans in one DataFusion process: the reference for executors.

use crate::backend::{self, Backend, Plans};
use crate::cached_table::{Kept, KeptResult};
use crate::error::RunError;
use crate::query_output::{Output, Outputs};
use crate::stages::show_plan;
use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use datafusion::common::internal_err;
use datafusion::datasource::MemTable;
use datafusion::error::DataFusionError;
use datafusion::execution::{SendableRecordBatchStream, SessionState, SessionStateBuilder};
use datafusion::logical_expr::LogicalPlan;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{ExecutionPlan, collect, collect_partitioned, execute_stream};
use datafusion::prelude::SessionContext;
use firesteel_runtime::notices::Notices;
use firesteel_runtime::plans::optimized::{
    Sharing, SideRunner, after_shared, logical_text, optimized, with_rule_names,
};
use firesteel_runtime::plans::physical::physical_plan;
use firesteel_runtime::session;
use firesteel_runtime::settings::Settings;
use firesteel_sources::{PlanTarget, Registry};
use futures::TryStreamExt;
use futures::future::BoxFuture;
use std::path::Path;
use std::sync::Arc;

struct LocalBackend;

/// It is all in this process: nothing gets lost.
impl KeptResult for MemTable {}

struct LocalSides<'a>(&'a SessionState);

#[async_trait::async_trait]
impl SideRunner for LocalSides<'_> {
    async fn rows(&self, plan: LogicalPlan) -> Option<Vec<RecordBatch>> {
        collect(physical_plan(&plan, self.0).await.ok()?, self.0.task_ctx()).await.ok()
    }
}

/// The plan of a query whose shared parts have been computed.
pub async fn ready(
    state: &SessionState,
    query: &LogicalPlan,
) -> Result<Arc<dyn ExecutionPlan>, DataFusionError> {
    let improved = optimized(state, query, Sharing::On, Some(&LocalSides(state))).await?;
    for part in &improved.shared {
        let plan = physical_plan(&part.plan, state).await?;
        let (schema, rows) = (plan.schema(), collect_partitioned(plan, state.task_ctx()).await?);
        part.rows.are(Arc::new(MemTable::try_new(schema, rows)?));
    }
    physical_plan(&improved.plan, state).await
}

impl Backend for LocalBackend {
    async fn query(
        &self,
        ctx: &SessionContext,
        query: &LogicalPlan,
        _job: u32,
        outputs: &Outputs,
    ) -> Result<(), RunError> {
        let state = ctx.state();
        let plan = ready(&state, query).await?;
        let schema = plan.schema();
        let mut batches = execute_stream(plan, state.task_ctx())?;
        while let Some(batch) = batches.try_next().await? {
            if !outputs.have_begun() {
                outputs.send(Output::Schema(Arc::clone(&schema))).await?;
            }
            outputs.send(Output::Batch(batch)).await?;
        }
        if !outputs.have_begun() {
            outputs.send(Output::Schema(schema)).await?;
        }
        Ok(())
    }

    async fn explain(&self, ctx: &SessionContext, query: &LogicalPlan) -> Result<Plans, RunError> {
        let state = ctx.state();
        let improved = optimized(&state, query, Sharing::On, None).await?;
        let mut parts = Vec::new();
        for part in &improved.shared {
            let plan = physical_plan(&part.plan, &state).await?;
            parts.push(show_plan(plan.as_ref()));
            part.rows.are(Arc::new(MemTable::try_new(plan.schema(), vec![Vec::new()])?));
        }
        let plan = physical_plan(&improved.plan, &state).await?;
        let plan = with_rule_names(show_plan(plan.as_ref()), &improved.rules);
        Ok(Plans { logical: logical_text(&improved), physical: after_shared(&improved.shared, parts, &plan) })
    }

    async fn keep(
        &self,
        ctx: &SessionContext,
        _table: &str,
        query: &LogicalPlan,
        schema: SchemaRef,
        _job: u32,
    ) -> Result<Kept, RunError> {
        let state = ctx.state();
        let plan = ready(&state, query).await?;
        let mut partitions = collect_partitioned(plan, state.task_ctx()).await?;
        let mut rows = 0;
        for batch in partitions.iter_mut().flatten() {
            rows += batch.num_rows() as u64;
            let columns = batch.columns().to_vec();
            *batch = RecordBatch::try_new(Arc::clone(&schema), columns).map_err(DataFusionError::from)?;
        }
        let result = Arc::new(MemTable::try_new(schema, partitions)?);
        // They cannot get lost.
        Ok(Kept { result, rows, fingerprint: Default::default() })
    }
}

/// A session whose plans run in this process.
#[derive(Clone)]
pub struct LocalSession(SessionContext);

impl LocalSession {
    pub fn new(
        settings: &Settings,
        cores: usize,
        scratch: &Path,
        registry: &Arc<Registry>,
    ) -> Result<Self, DataFusionError> {
        let builder = SessionStateBuilder::new()
            .with_default_features()
            .with_config(session::config(settings, cores)?)
            .with_runtime_env(session::runtime(settings, None, scratch)?);
        let state = registry.for_planning(builder, PlanTarget::ThisProcess).build();
        let ctx = SessionContext::new_with_state(state);
        Notices::attach(&ctx, |notice| eprintln!("notice: {notice}"));
        Ok(Self(ctx))
    }

    pub fn context(&self) -> &SessionContext {
        &self.0
    }

    pub fn with_option(&self, key: &str, value: &str) -> Result<Self, DataFusionError> {
        backend::with_option(&self.0, key, value).map(Self)
    }

    /// Returns when the first rows are there. The others come as they are read.
    pub fn query(
        self,
        plan: LogicalPlan,
    ) -> BoxFuture<'static, Result<SendableRecordBatchStream, DataFusionError>> {
        let mut rows = backend::query(Arc::new(LocalBackend), self.0, plan, 0).map_err(external);
        Box::pin(async move {
            let Some(Output::Schema(schema)) = rows.try_next().await? else {
                return internal_err!("a query has not begun with its schema");
            };
            let batches = rows.try_filter_map(async |output| match output {
                Output::Schema(_) => Ok(None),
                Output::Batch(batch) => Ok(Some(batch)),
            });
            Ok(Box::pin(RecordBatchStreamAdapter::new(schema, batches)) as _)
        })
    }

    pub fn explain<'a>(&'a self, plan: &'a LogicalPlan) -> BoxFuture<'a, Result<Plans, DataFusionError>> {
        Box::pin(async { LocalBackend.explain(&self.0, plan).await.map_err(external) })
    }
}

fn external(error: RunError) -> DataFusionError {
    DataFusionError::External(Box::new(error))
}
