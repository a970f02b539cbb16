//! Stored tables and views for sessions of another dialect, which have no client.

use crate::catalog::ApplicationCatalog;
use crate::connector::Connectors;
use crate::context::StatementContext;
use crate::in_driver::InDriver;
use crate::session::Session;
use crate::work::ask;
use datafusion::execution::SessionState;
use datafusion::logical_expr::LogicalPlan;
use datafusion::prelude::SessionContext;
use firesteel_sources::catalog::Catalogs;
use firesteel_spark_tree::{Condition, Field, Node, Options};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The columns and all rows of the table or view `name`, as Spark's dialect reads it with these settings.
pub async fn plan_table(
    state: SessionState,
    catalogs: Catalogs,
    connectors: Connectors,
    settings: BTreeMap<String, String>,
    name: Vec<String>,
) -> Result<(Vec<Field>, LogicalPlan), Condition> {
    ask(move |work| {
        let user = std::env::var("USER").unwrap_or_default();
        let session =
            Session::new(&user, ApplicationCatalog::new(connectors), &settings).with_catalogs(catalogs);
        // The catalogs that it is given tell their own session.
        let notify = Box::new(|notice| tracing::warn!("{notice}"));
        let engine = Arc::new(InDriver { context: SessionContext::new_with_state(state), notify });
        let cx = StatementContext::new(&session, engine, work, String::new());
        let table = cx.resolve(&Node::Table { name, options: Options::new() }.into())?;
        Ok((table.fields(), table.plan()?))
    })
    .await
}
