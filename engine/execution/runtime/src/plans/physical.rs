//! From an optimized plan to operators.

use async_trait::async_trait;
use datafusion::catalog::Session;
use datafusion::error::Result;
use datafusion::execution::context::QueryPlanner;
use datafusion::logical_expr::LogicalPlan;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_planner::PhysicalPlanner;
use firesteel_expressions::lowered;
use firesteel_macros::outline_futures;
use firesteel_operators::physical_planner;
use futures::future::BoxFuture;
use std::sync::Arc;

pub fn physical_plan<'a>(
    optimized: &'a LogicalPlan,
    session: &'a dyn Session,
) -> BoxFuture<'a, Result<Arc<dyn ExecutionPlan>>> {
    Box::pin(async move {
        let plan = lowered(optimized, session)?;
        physical_planner().create_physical_plan(&plan, session).await
    })
}

/// For a session whose plans run in its own process.
#[derive(Debug)]
pub struct LocalPlanner;

#[async_trait]
#[outline_futures]
impl QueryPlanner for LocalPlanner {
    async fn create_physical_plan(
        &self,
        query: &LogicalPlan,
        session: &dyn Session,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        physical_plan(query, session).await
    }
}
