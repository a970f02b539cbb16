//! Tells the user how far the database is with a statement, by asking it on a second connection.

use crate::client::Connection;
use crate::error::Result;
use crate::{Dialect, Endpoint, TableName};
use firesteel_sources::write::CommitProgress;
use std::time::Duration;

const PAUSE: Duration = Duration::from_millis(500);

#[derive(Clone, Copy)]
pub struct Progress<'a> {
    pub shown: &'a CommitProgress,
    pub endpoint: &'a Endpoint,
    /// The server's number for the connection that works.
    pub session: i64,
}

impl<'a> Progress<'a> {
    pub async fn new(
        shown: &'a CommitProgress,
        endpoint: &'a Endpoint,
        client: &mut Connection,
    ) -> Result<Self> {
        let session = match endpoint.dialect {
            Dialect::Postgres => client.number("SELECT pg_backend_pid()").await?,
            Dialect::MySql => client.number("SELECT CONNECTION_ID()").await?,
            Dialect::Sqlite => 0,
        };
        Ok(Self { shown, endpoint, session })
    }

    /// Builds the index with this number, of `count`.
    pub async fn index(
        self,
        client: &mut Connection,
        statement: &str,
        number: usize,
        count: usize,
    ) -> Result<u64> {
        // It scans the table, and then loads the sorted keys.
        let probe = format!(
            "SELECT ({number} + CASE WHEN tuples_total > 0 THEN 0.6 + 0.4 * tuples_done / tuples_total \
             ELSE 0.6 * blocks_done / greatest(blocks_total, 1) END) / {count} FROM pg_stat_progress_create_index WHERE pid = {}",
            self.session
        );
        self.watch(
            "building indexes",
            (self.endpoint.dialect == Dialect::Postgres).then_some(probe),
            client.execute(statement),
        )
        .await
    }

    /// The query that tells which share of a stage's `rows` have arrived in `target`.
    pub async fn growth(
        self,
        client: &mut Connection,
        stage: &TableName,
        target: &TableName,
        rows: u64,
    ) -> Result<Option<String>> {
        let size = |table: &TableName| {
            let oid = format!("to_regclass({})", Dialect::Postgres.text(&table.sql(Dialect::Postgres)));
            format!(
                "coalesce((SELECT sum(pg_relation_size(relid)) FROM pg_partition_tree({oid})), pg_relation_size({oid}))"
            )
        };
        Ok(match self.endpoint.dialect {
            Dialect::Postgres => {
                let before = client.number(&format!("SELECT {}", size(target))).await?;
                let all = client.number(&format!("SELECT {}", size(stage))).await?.max(1);
                Some(format!("SELECT ({} - {before})::float8 / {all}", size(target)))
            }
            Dialect::MySql => {
                let modified = format!(
                    "(SELECT trx_rows_modified FROM information_schema.innodb_trx WHERE trx_mysql_thread_id = {})",
                    self.session
                );
                // Not every user may look.
                let before = client.number(&format!("SELECT {modified}")).await.ok();
                before.map(|before| format!("SELECT ({modified} - {before}) / {}", rows.max(1)))
            }
            Dialect::Sqlite => None,
        })
    }

    /// `probe` is a query that gives the share that is done. If it fails, only the phase is shown.
    pub async fn watch<T>(self, phase: &str, probe: Option<String>, work: impl Future<Output = T>) -> T {
        self.shown.report(phase, None);
        let poll = async {
            tokio::time::sleep(PAUSE).await;
            if let Some(probe) = probe
                && let Ok(mut client) = self.endpoint.connect().await
            {
                while let Ok(done) = client.value(&probe).await {
                    self.shown.report(
                        phase,
                        done.and_then(|done| done.parse::<f64>().ok()).map(|done| done.min(0.99)),
                    );
                    tokio::time::sleep(PAUSE).await;
                }
            }
            std::future::pending().await
        };
        tokio::select! {
            done = work => done,
            never = poll => never,
        }
    }
}
