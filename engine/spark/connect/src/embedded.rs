//! Stored tables and views for sessions of another dialect, which have no client.

use crate::engine::{Cache, EngineSession, Explained, Query};
use crate::operation::ask;
use crate::planner::Planner;
use crate::protocol::execute_plan_response::ExecutionProgress;
use crate::session::Session;
use datafusion::common::not_impl_err;
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, SessionState};
use datafusion::logical_expr::LogicalPlan;
use datafusion::prelude::SessionContext;
use firesteel_sources::catalog::Catalogs;
use firesteel_spark_python::Environment;
use firesteel_spark_tree::{Condition, Field, Node, Options};
use futures::future::BoxFuture;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The columns and all rows of the table or view `name`, as Spark's dialect reads it with these settings.
pub async fn plan_table(
    state: SessionState,
    catalogs: Catalogs,
    settings: BTreeMap<String, String>,
    name: Vec<String>,
) -> Result<(Vec<Field>, LogicalPlan), Condition> {
    ask(move |work| {
        let user = std::env::var("USER").unwrap_or_default();
        let session = Session::new("embedded", &user, Arc::default(), &settings).with_catalogs(catalogs);
        let engine = Arc::new(InDriver(SessionContext::new_with_state(state)));
        let planner = Planner::new(&session, engine, work, String::new());
        let table = planner.resolve(&Node::Table { name, options: Options::new() }.into())?;
        Ok((table.fields(), table.plan()?))
    })
    .await
}

/// Runs what has to be known before a view has a plan, such as the values of a `PIVOT`. A stored view needs nothing else.
struct InDriver(SessionContext);

impl EngineSession for InDriver {
    fn context(&self) -> &SessionContext {
        &self.0
    }

    /// The catalogs that it is given tell their own session.
    fn notify(&self, notice: String) {
        tracing::warn!("{notice}");
    }

    fn result_max(&self) -> Option<u64> {
        None
    }

    fn run(&self, query: Query, _label: &str) -> BoxFuture<'static, Result<SendableRecordBatchStream>> {
        let context = self.0.clone();
        Box::pin(async move { context.execute_logical_plan(query.plan).await?.execute_stream().await })
    }

    fn environment(&self, _artifacts: &[crate::Artifact]) -> Result<Environment> {
        not_impl_err!("a stored view calls no Python")
    }

    fn accumulator_updates(&self) -> BoxFuture<'_, Vec<Vec<u8>>> {
        Box::pin(async { Vec::new() })
    }

    fn progress(&self, _label: &str) -> ExecutionProgress {
        ExecutionProgress::default()
    }

    fn explain(&self, _query: Query) -> BoxFuture<'_, Result<Explained>> {
        Box::pin(async { not_impl_err!("a stored view explains nothing") })
    }

    fn cache(&self, _name: &str, _query: Query) -> Result<Arc<dyn Cache>> {
        not_impl_err!("a stored view caches nothing")
    }
}
