//! Hive's lock of a table, under which Iceberg's writers swap its metadata. A metastore without a housekeeper keeps a lock for ever, so
//! one whose answer is lost is looked for, by the `agentInfo` that it was asked with.

use super::ThriftClient;
use super::service::*;
use crate::client::{MetastoreClient, MetastoreError, Result};
use crate::model::Table;
use serde_json::{Value, json};
use std::convert::Infallible;
use std::time::{Duration, Instant};

const LOCK_WAIT: Duration = Duration::from_secs(180);
const LOCK_POLL: Duration = Duration::from_millis(100);
/// The server ends a lock that is silent for five minutes, unless it is told otherwise.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(30);
const ATTEMPTS: usize = 3;
/// An answer is usually lost because the metastore restarts.
const RESTART_WAIT: Duration = Duration::from_secs(120);
const RESTART_POLL: Duration = Duration::from_secs(1);

impl ThriftClient {
    pub(super) async fn swap_under_lock(self, old: Table, new: Table, parameter: String) -> Result<()> {
        let not_locked =
            |why: String| MetastoreError::Refused(format!("{} cannot be locked: {why}", old.name));
        let mut lock = self.request_lock(&old).await.map_err(|error| not_locked(error.to_string()))?;
        let id = json!([{ "Id": lock["Id"] }]);

        let swap = async {
            let begun = Instant::now();
            while lock["State"] == WAITING && begun.elapsed() < LOCK_WAIT {
                tokio::time::sleep(LOCK_POLL).await;
                lock = self
                    .call(&CHECK_LOCK, id.clone())
                    .await
                    .map_err(|error| not_locked(error.to_string()))?;
            }
            if lock["State"] != ACQUIRED {
                return Err(not_locked("another writer holds it, which Hive's SHOW LOCKS names".to_owned()));
            }

            match self.table(&old.database_name, &old.name).await? {
                Some(now) if now == old => self.alter(&old, &new, Some(&parameter)).await,
                _ => Err(MetastoreError::Conflict),
            }
        };
        let swapped = tokio::select! {
            swapped = swap => swapped,
            never = self.heartbeat(&id) => match never {},
        };

        if let Err(error) = self.unlock(&id).await {
            tracing::warn!("the lock of {} stays until it expires: {error}", old.name);
        }
        swapped
    }

    /// Returns its id and state.
    async fn request_lock(&self, table: &Table) -> Result<Value> {
        let agent = format!("Firesteel-{}", uuid::Uuid::new_v4());
        let component = json!({
            "Type": EXCLUSIVE, "Level": TABLE_LEVEL, "Database": table.database_name, "Table": table.name
        });
        let request = json!([{ "Components": [component], "User": self.server.user, "Host": "firesteel", "Agent": agent }]);

        let mut attempts = 1;
        loop {
            let error = match self.call(&LOCK, request.clone()).await {
                Err(error @ MetastoreError::Failed(_)) => error,
                answer => return answer,
            };

            let of_table = json!([{ "Database": table.database_name, "Table": table.name }]);
            let shown =
                past_a_restart(|| self.call(&SHOW_LOCKS, of_table.clone())).await.map_err(|error| {
                    MetastoreError::Failed(format!(
                        "{error}. A lock of {agent} may remain, which Hive's SHOW LOCKS names"
                    ))
                })?;
            if let Some(own) =
                shown["Locks"].as_array().into_iter().flatten().find(|lock| lock["Agent"] == agent)
            {
                return Ok(own.clone());
            }
            if attempts == ATTEMPTS {
                return Err(error);
            }
            attempts += 1;
        }
    }

    async fn heartbeat(&self, id: &Value) -> Infallible {
        loop {
            tokio::time::sleep(HEARTBEAT_INTERVAL).await;
            if let Err(error) = self.call(&HEARTBEAT, id.clone()).await {
                tracing::warn!("the heartbeat of a table's lock has failed: {error}");
            }
        }
    }

    async fn unlock(&self, id: &Value) -> Result<()> {
        match past_a_restart(|| self.call(&UNLOCK, id.clone())).await {
            Ok(_) | Err(MetastoreError::NotFound(_)) => Ok(()),
            Err(error) => Err(error),
        }
    }
}

async fn past_a_restart<F: Future<Output = Result<Value>>>(call: impl Fn() -> F) -> Result<Value> {
    let begun = Instant::now();
    loop {
        match call().await {
            // A server that takes no connection counts as a refusal.
            Err(MetastoreError::Failed(_) | MetastoreError::Refused(_)) if begun.elapsed() < RESTART_WAIT => {
                tokio::time::sleep(RESTART_POLL).await
            }
            answer => return answer,
        }
    }
}
