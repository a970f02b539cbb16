//! Finds out whether a commit has happened whose answer was lost.

use super::Staged;
use super::publish::lock_tables;
use super::stage::{PUBLISHED, StageName};
use crate::Dialect;
use crate::client::Connection;
use crate::error::{BAD_VALUE, Result};
use crate::table_info::TableInfo;
use std::time::{Duration, Instant};

/// How long a database may be away before the outcome counts as unknown.
const OUTCOME_TIME: Duration = Duration::from_secs(60);
const OUTCOME_PAUSE: Duration = Duration::from_millis(250);
/// Changes when PostgreSQL starts, or recovers from a crash. It may then give a lost transaction's id again.
const INCARNATION: &str = "SELECT concat(pg_postmaster_start_time(), stats_reset) FROM pg_stat_bgwriter";

/// What a commit changes beside its tables.
pub enum Evidence {
    /// The stage gets a table `receipt`, or its log an entry.
    Stage(StageName),
    /// PostgreSQL remembers what became of it.
    Transaction { id: i64, incarnation: Option<String> },
    /// At most a write id.
    Nothing,
}

impl Evidence {
    /// As the last step before `COMMIT`.
    pub async fn leave(client: &mut Connection, all: &[Staged]) -> Result<Self> {
        let dialect = client.dialect();
        let stage = all.iter().find(|staged| staged.spool.is_none()).map(|staged| staged.name.clone());

        match (dialect, stage) {
            // The log may be unlogged, and then only its name outlives a crash.
            (Dialect::Postgres, Some(stage)) => {
                let receipt = stage.part("receipt");
                client
                    .execute(&format!(
                        "DROP TABLE IF EXISTS {}; ALTER TABLE {} RENAME TO {}",
                        receipt.sql(dialect),
                        stage.log().sql(dialect),
                        dialect.quote(&receipt.name)
                    ))
                    .await?;
                Ok(Self::Stage(stage))
            }
            (Dialect::Postgres, None) => {
                let id = client.number("SELECT txid_current()").await?;
                Ok(Self::Transaction { id, incarnation: client.value(INCARNATION).await? })
            }
            (Dialect::MySql, Some(stage)) => {
                client
                    .execute(&format!("INSERT INTO {} VALUES ('{PUBLISHED}', 0)", stage.log().sql(dialect)))
                    .await?;
                Ok(Self::Stage(stage))
            }
            (Dialect::MySql, None) | (Dialect::Sqlite, _) => Ok(Self::Nothing),
        }
    }

    async fn read(&self, client: &mut Connection) -> Result<Option<bool>> {
        match self {
            Self::Stage(stage) => {
                if TableInfo::load(client, &stage.part("receipt")).await?.is_some() {
                    return Ok(Some(true));
                }
                let log = stage.log().sql(client.dialect());
                Ok(Some(
                    client.number(&format!("SELECT count(*) FROM {log} WHERE entry = '{PUBLISHED}'")).await?
                        > 0,
                ))
            }
            Self::Transaction { id, incarnation } => {
                let is_same_server = client.value(INCARNATION).await? == *incarnation;
                let status = match client.value(&format!("SELECT txid_status({id})")).await {
                    // The id is "in the future": a crash has lost all of the transaction.
                    Err(error) if error.sqlstate == BAD_VALUE => return Ok(Some(false)),
                    status => status?,
                };
                Ok(match status.as_deref() {
                    Some("committed") if is_same_server => Some(true),
                    Some("aborted") => Some(false),
                    _ => None,
                })
            }
            Self::Nothing => Ok(None),
        }
    }
}

/// Asks the database, once the lost connection's locks are gone. `None` if it does not come back, or cannot tell.
pub async fn was_published(all: &[Staged], first: &Staged, evidence: &Evidence) -> Option<bool> {
    let deadline = Instant::now() + OUTCOME_TIME;
    let ask = async || -> Result<Option<bool>> {
        let mut client = first.write.endpoint.connect().await?;
        lock_tables(&mut client, all).await?;
        if let Some(known) = evidence.read(&mut client).await? {
            return Ok(Some(known));
        }

        for Staged { write, .. } in all {
            let Some(id) = &write.id else { return Ok(None) };
            if !id.is_published(&mut client, &write.table).await? {
                return Ok(Some(false));
            }
        }
        Ok(Some(true))
    };

    loop {
        match tokio::time::timeout_at(deadline.into(), ask()).await.ok()? {
            Err(error) if error.is_retryable && Instant::now() < deadline => {
                tokio::time::sleep(OUTCOME_PAUSE).await
            }
            answer => return answer.ok()?,
        }
    }
}
