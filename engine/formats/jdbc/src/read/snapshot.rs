//! One state of a PostgreSQL database for all scans and tasks of a query. The driver exports it, and keeps its transaction open.

use crate::client::Connection;
use crate::error::{Result, SYNTAX, UNSUPPORTED};
use crate::{Dialect, Endpoint};
use chrono::{DateTime, Utc};
use datafusion::catalog::Session;
use std::sync::{Arc, Weak};
use tokio::sync::Mutex;

/// A session, the start of one of its queries, and a database.
type Key = (String, DateTime<Utc>, Endpoint);

/// DataFusion plans each scan by itself, so the scans of a query find each other here.
static OPEN: std::sync::Mutex<Vec<(Key, Weak<Snapshot>)>> = std::sync::Mutex::new(Vec::new());

pub const BEGIN: &str = "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY";

/// It ends with the last plan that has it.
pub struct Snapshot {
    pub id: String,
    _exporter: Mutex<Connection>,
}

impl std::fmt::Debug for Snapshot {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.id)
    }
}

impl Snapshot {
    /// `None` where the database has none.
    pub async fn of_query(session: &dyn Session, endpoint: &Endpoint) -> Result<Option<Arc<Self>>> {
        if endpoint.dialect != Dialect::Postgres {
            return Ok(None);
        }
        let started = session.execution_props().query_execution_start_time;
        let key = started.map(|started| (session.session_id().to_owned(), started, endpoint.clone()));
        if let Some(shared) = share(key.as_ref(), None) {
            return Ok(Some(shared));
        }
        let mut client = endpoint.connect().await?;
        let export = format!(
            "{BEGIN}; SET LOCAL idle_in_transaction_session_timeout = 0; SELECT pg_export_snapshot()"
        );
        let id = match client.value(&export).await {
            // Another server that speaks the protocol.
            Err(error) if [UNSUPPORTED, SYNTAX].contains(&error.sqlstate) => return Ok(None),
            id => id?.unwrap_or_default(),
        };
        Ok(share(key.as_ref(), Some(Arc::new(Self { id, _exporter: Mutex::new(client) }))))
    }
}

/// The query's snapshot if it has one; otherwise `new` becomes that.
fn share(key: Option<&Key>, new: Option<Arc<Snapshot>>) -> Option<Arc<Snapshot>> {
    let mut open = OPEN.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
    open.retain(|(_, snapshot)| snapshot.strong_count() > 0);
    open.iter().find(|(known, _)| Some(known) == key).and_then(|(_, snapshot)| snapshot.upgrade()).or_else(
        || {
            open.extend(key.cloned().zip(new.as_ref().map(Arc::downgrade)));
            new
        },
    )
}
