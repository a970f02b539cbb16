//! Reads one split, in a task.

use super::snapshot::{BEGIN, Snapshot};
use crate::client::{Connection, Scan};
use crate::column::{Column, TypeOptions};
use crate::error::{CONFLICT, Result, in_task, writing_query};
use crate::values::BatchBuilder;
use crate::{Dialect, Endpoint, FORMAT, TableName, time};
use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use async_trait::async_trait;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use firesteel_sources::SourceError;
use firesteel_sources::codec::to_json;
use firesteel_sources::scan::{Split, SplitReader};
use futures::{StreamExt, stream};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use tokio::sync::mpsc::Sender;

#[derive(Debug, Serialize, Deserialize)]
pub struct Select {
    pub prefix: String,
    pub list: Vec<String>,
    pub from: String,
    pub filters: Vec<String>,
    pub limit: Option<usize>,
}

impl Select {
    /// `split` is one more condition, unless it is empty. A user's may end in a comment.
    pub fn sql(&self, split: &str) -> String {
        let list = if self.list.is_empty() { "1".to_owned() } else { self.list.join(", ") };
        let split = (!split.is_empty()).then(|| format!("({split}\n)"));
        let filters: Vec<String> = self.filters.iter().cloned().chain(split).collect();
        let filters =
            if filters.is_empty() { String::new() } else { format!(" WHERE {}", filters.join(" AND ")) };
        let limit = self.limit.map(|rows| format!(" LIMIT {rows}")).unwrap_or_default();
        format!("{}SELECT {list} FROM {}{filters}{limit}", self.prefix, self.from)
    }
}

/// What the functions that a user's query calls may change. A task can run twice, and would commit twice.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum AllowedWrites {
    None,
    /// Only PostgreSQL tells afterwards which tables a transaction has written.
    TemporaryTables,
    All,
}

/// Counts the lasting tables that this transaction of PostgreSQL has written.
const WRITTEN_TABLES: &str = "SELECT CASE WHEN txid_current_if_assigned() IS NULL THEN 0 ELSE \
    (SELECT count(*) FROM pg_locks l JOIN pg_class c ON c.oid = l.relation \
     WHERE pid = pg_backend_pid() AND mode NOT IN ('AccessShareLock', 'RowShareLock') \
     AND relpersistence <> 't' AND relkind IN ('r', 'p', 'f', 'm') \
     AND relnamespace <> 'pg_catalog'::regnamespace) END";

#[derive(Debug, Serialize, Deserialize)]
pub struct JdbcReader {
    pub(super) endpoint: Endpoint,
    pub(super) name: String,
    /// A table that has to be the one that the snapshot has.
    pub(super) table: Option<TableName>,
    pub(super) select: Select,
    pub(super) columns: Vec<Column>,
    pub(super) types: TypeOptions,
    pub(super) session_init: Option<String>,
    pub(super) snapshot_id: Option<String>,
    /// A view or a query may call `random()`.
    pub(super) is_plain_table: bool,
    pub(super) writes: AllowedWrites,
    /// In the driver, where it keeps the snapshot open.
    #[serde(skip)]
    pub(super) _snapshot: Option<Arc<Snapshot>>,
}

impl JdbcReader {
    async fn begin(&self) -> Result<Connection> {
        let (dialect, mut client) = (self.endpoint.dialect, self.endpoint.connect().await?);
        if let Some(statement) = &self.session_init {
            client.use_session().await?;
            client.execute(statement).await?;
        }
        let begin = match dialect {
            Dialect::Postgres if self.writes != AllowedWrites::None => {
                "BEGIN ISOLATION LEVEL REPEATABLE READ"
            }
            Dialect::Postgres => BEGIN,
            Dialect::MySql if self.writes != AllowedWrites::None => "START TRANSACTION",
            Dialect::MySql => "START TRANSACTION READ ONLY",
            Dialect::Sqlite => "PRAGMA query_only = 1",
        };
        client.execute(begin).await?;
        let Some(id) = &self.snapshot_id else { return Ok(client) };
        let again = |why: String| {
            SourceError::new(CONFLICT, format!("{}: {why}; run the query again", self.endpoint))
        };
        match client.execute(&format!("SET TRANSACTION SNAPSHOT {}", dialect.text(id))).await {
            Err(error) if !error.is_retryable => {
                return Err(again("the query's snapshot has ended, as after a restart".to_owned()));
            }
            imported => imported?,
        };
        if let Some(table) = &self.table {
            // A snapshot does not hold against TRUNCATE, a rewrite or another table of the same name. The first statement locks it.
            let (name, own) = (table.sql(dialect), dialect.text(&table.name));
            let is_same = format!(
                "SELECT FROM {name} LIMIT 0; SELECT count(*) FROM pg_class WHERE oid = to_regclass({}) AND relname = {own} \
                 AND relfilenode IN (0, pg_relation_filenode(oid))",
                dialect.text(&name)
            );
            if client.number(&is_same).await? == 0 {
                return Err(again(format!("{table} was replaced or truncated after the query had begun")));
            }
        }
        Ok(client)
    }
}

/// The last batch follows the commit, because a consumer that has its rows ends the read.
async fn read_and_commit(
    mut client: Connection,
    scan: Scan,
    batches: Sender<RecordBatch>,
    writes: AllowedWrites,
) -> Result<()> {
    let (sender, mut receiver) = tokio::sync::mpsc::channel(1);
    let all_but_last = async {
        let mut last = None;
        while let Some(batch) = receiver.recv().await {
            if let Some(earlier) = last.replace(batch) {
                let _ = batches.send(earlier).await;
            }
        }
        last
    };
    let (read, last) = futures::join!(client.read(scan, sender), all_but_last);
    read?;

    if writes == AllowedWrites::TemporaryTables && client.number(WRITTEN_TABLES).await? > 0 {
        return Err(writing_query());
    }
    client.execute("COMMIT").await?;
    if let Some(last) = last {
        let _ = batches.send(last).await;
    }
    Ok(())
}

#[async_trait]
impl SplitReader for JdbcReader {
    fn format(&self) -> &str {
        FORMAT
    }

    fn encode(&self) -> datafusion::error::Result<Vec<u8>> {
        to_json(self)
    }

    fn table_name(&self) -> String {
        self.name.clone()
    }

    fn details(&self) -> Option<String> {
        Some(format!("query={}", firesteel_common::redacted(&self.select.sql("")).replace('\n', " ")))
    }

    fn is_repeatable(&self) -> bool {
        self.snapshot_id.is_some() && self.is_plain_table && self.select.limit.is_none()
    }

    async fn read(
        &self,
        split: &Split,
        schema: &SchemaRef,
        _: &Arc<TaskContext>,
    ) -> datafusion::error::Result<SendableRecordBatchStream> {
        let mut client = self.begin().await.map_err(in_task)?;
        let rows = BatchBuilder::new(&self.columns, Arc::clone(schema), time::zone(&self.endpoint.time_zone));
        let scan = Scan {
            query: self.select.sql(&split.address),
            columns: self.columns.clone(),
            types: self.types,
            rows,
        };
        let (sender, mut receiver) = tokio::sync::mpsc::channel(1);
        // The stream drives the read, so a cancelled query ends it, and its error cannot get lost.
        let writes = self.writes;
        let end = stream::once(async move {
            match writes {
                AllowedWrites::None => client.read(scan, sender).await,
                _ => read_and_commit(client, scan, sender, writes).await,
            }
        });
        let error = end.filter_map(|end| std::future::ready(end.err().map(|error| Err(in_task(error)))));
        let batches = stream::poll_fn(move |context| receiver.poll_recv(context)).map(Ok);
        Ok(Box::pin(RecordBatchStreamAdapter::new(Arc::clone(schema), stream::select(batches, error))))
    }
}
