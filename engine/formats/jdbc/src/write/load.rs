//! A task's part of a write: it loads its rows in chunks, each in a transaction of its own and with a tag of its own.

use super::stage::{StageName, TAG, lock};
use crate::client::Connection;
use crate::error::{Result, TOO_MANY_CONNECTIONS, in_task, other};
use crate::{Dialect, Endpoint, FORMAT, TableName};
use arrow::array::RecordBatch;
use arrow::row::{RowConverter, SortField};
use async_trait::async_trait;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use firesteel_common::hex;
use firesteel_sources::codec::to_json;
use firesteel_sources::write::{Attempt, CommitMessage, DataWriter};
use futures::TryStreamExt;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::sync::Arc;
use std::time::Duration;

const CHUNK_BYTES: usize = 16 << 20;
const CHUNK_ROWS: usize = 1 << 18;
/// Between tries to get one of the connections that `numPartitions` allows.
const SLOT_PAUSE: Duration = Duration::from_millis(250);
const REFUSALS_MAX: u32 = 240;

/// The tags of an attempt's chunks, with their numbers of rows.
pub type Chunks = Vec<(i64, u64)>;

#[derive(Debug, Serialize, Deserialize)]
pub enum Loader {
    /// For a job that only commits.
    Nothing,
    Rows(Box<Load>),
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Load {
    pub(super) endpoint: Endpoint,
    pub(super) table: TableName,
    /// Quoted.
    pub(super) columns: String,
    pub(super) resumable_key: Option<String>,
    pub(super) connections_max: Option<u64>,
    pub(super) direct: Option<Direct>,
}

/// `atomic=false`: each chunk goes into `table`, between these statements, and is visible at once.
#[derive(Debug, Serialize, Deserialize)]
pub struct Direct {
    pub before: Vec<String>,
    pub table: String,
    pub after: Vec<String>,
}

#[async_trait]
impl DataWriter for Loader {
    fn decodes_strings(&self) -> bool {
        true
    }

    fn format(&self) -> &str {
        FORMAT
    }

    fn encode(&self) -> datafusion::error::Result<Vec<u8>> {
        to_json(self)
    }

    async fn write(
        &self,
        attempt: &Attempt,
        mut rows: SendableRecordBatchStream,
        _: &Arc<TaskContext>,
    ) -> datafusion::error::Result<CommitMessage> {
        let Self::Rows(load) = self else { return Ok(CommitMessage::new(0, to_json(&Chunks::new())?)) };
        let (mut chunks, mut client, mut is_at_end) = (Chunks::new(), None, false);
        let mut chunk = next_chunk(&mut rows, &mut is_at_end).await?;
        while !chunk.is_empty() {
            // The database loads one chunk while the query computes the next.
            let loaded =
                async { load.chunk(&mut client, attempt, chunks.len(), &chunk).await.map_err(in_task) };
            let (tag, next) = futures::try_join!(loaded, next_chunk(&mut rows, &mut is_at_end))?;
            chunks.push((tag, chunk.iter().map(|batch| batch.num_rows() as u64).sum()));
            chunk = next;
        }
        Ok(CommitMessage::new(chunks.iter().map(|(_, rows)| rows).sum(), to_json(&chunks)?))
    }
}

async fn next_chunk(
    rows: &mut SendableRecordBatchStream,
    is_at_end: &mut bool,
) -> datafusion::error::Result<Vec<RecordBatch>> {
    let (mut chunk, mut bytes, mut count) = (Vec::new(), 0, 0);
    while !*is_at_end && bytes < CHUNK_BYTES && count < CHUNK_ROWS {
        match rows.try_next().await? {
            None => *is_at_end = true,
            Some(batch) if batch.num_rows() == 0 => {}
            Some(batch) => {
                for column in batch.columns() {
                    bytes += column.to_data().get_slice_memory_size()?;
                }
                count += batch.num_rows();
                chunk.push(batch);
                // The load must get its turn, also beside a query that never waits.
                tokio::task::yield_now().await;
            }
        }
    }
    Ok(chunk)
}

/// Equal for the same rows at the same place of a write.
fn content_hash(partition: usize, number: usize, chunk: &[RecordBatch]) -> Result<String> {
    let mut hash = Sha256::new().chain_update(format!("{partition} {number} "));
    for batch in chunk {
        let fields =
            batch.columns().iter().map(|column| SortField::new(column.data_type().clone())).collect();
        let rows = RowConverter::new(fields)
            .and_then(|converter| converter.convert_columns(batch.columns()))
            .map_err(other)?;
        rows.iter().for_each(|row| hash.update(row.as_ref()));
    }
    Ok(hex(&hash.finalize()))
}

impl Load {
    /// Returns the chunk's tag. `kept` is the connection of the chunk before, if that may stay open.
    async fn chunk(
        &self,
        kept: &mut Option<Connection>,
        attempt: &Attempt,
        number: usize,
        chunk: &[RecordBatch],
    ) -> Result<i64> {
        let dialect = self.endpoint.dialect;
        let stage =
            StageName::new(dialect, &self.table, self.resumable_key.as_ref().unwrap_or(&attempt.run.id));
        let slot = self
            .connections_max
            .filter(|max| *max < attempt.partitions as u64)
            .map(|max| attempt.partition as u64 % max);
        let mut client =
            self.begin(kept.take(), &stage, slot.map(|slot| format!("{} {slot}", attempt.run.id))).await?;
        let tag = match &self.direct {
            Some(direct) => {
                client.execute_all(&direct.before).await?;
                client.load(&direct.table, &self.columns, chunk, None).await?;
                client.execute_all(&direct.after).await.map(|()| 0)?
            }
            None => {
                let hash = self
                    .resumable_key
                    .as_ref()
                    .map(|_| content_hash(attempt.partition, number, chunk))
                    .transpose()?;
                self.stage(&mut client, &stage, hash, chunk).await?
            }
        };
        client.execute("COMMIT").await?;
        if dialect == Dialect::MySql {
            client.execute("SET wait_timeout = DEFAULT").await?;
        }
        *kept = slot.is_none().then_some(client);
        Ok(tag)
    }

    /// A connection in a transaction, which holds the lock `slot`.
    async fn begin(
        &self,
        mut kept: Option<Connection>,
        stage: &StageName,
        slot: Option<String>,
    ) -> Result<Connection> {
        let (dialect, mut refusals) = (self.endpoint.dialect, 0);
        let begin = match dialect {
            Dialect::Postgres if self.direct.is_some() => "BEGIN",
            // The commit's own flush covers these.
            Dialect::Postgres => "BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL synchronous_commit = off",
            // The server ends the connection of an attempt that hangs, before the commit gives up waiting for its rows.
            Dialect::MySql => "SET wait_timeout = 40; BEGIN",
            Dialect::Sqlite => "BEGIN IMMEDIATE",
        };
        loop {
            let connected = match kept.take() {
                Some(client) => Ok(client),
                None => stage.connect(&self.endpoint).await,
            };
            match connected {
                Err(error)
                    if slot.is_some()
                        && error.sqlstate == TOO_MANY_CONNECTIONS
                        && refusals < REFUSALS_MAX =>
                {
                    refusals += 1
                }
                connected => {
                    let mut client = connected?;
                    client.execute(begin).await?;
                    match &slot {
                        Some(slot) if client.number(&lock(dialect, slot, false)).await? == 0 => {}
                        _ => return Ok(client),
                    }
                }
            }
            tokio::time::sleep(SLOT_PAUSE).await;
        }
    }

    /// With a `hash`, a chunk that an earlier try has loaded is not sent again.
    async fn stage(
        &self,
        client: &mut Connection,
        stage: &StageName,
        hash: Option<String>,
        chunk: &[RecordBatch],
    ) -> Result<i64> {
        let dialect = self.endpoint.dialect;
        let (tag, columns) = match dialect {
            // Each row has it as its `xmin`.
            Dialect::Postgres => {
                (client.number("SELECT txid_current() % 4294967296").await?, self.columns.clone())
            }
            _ => (
                (uuid::Uuid::new_v4().as_u64_pair().1 << 2 >> 2).cast_signed(),
                format!("{}, {TAG}", self.columns),
            ),
        };
        if let Some(hash) = hash {
            let log = stage.log().sql(dialect);
            let enter = match dialect {
                Dialect::MySql => format!("INSERT IGNORE INTO {log} VALUES ('{hash}', {tag})"),
                _ => format!("INSERT INTO {log} VALUES ('{hash}', {tag}) ON CONFLICT DO NOTHING"),
            };
            if client.execute(&enter).await? == 0 {
                return client.number(&format!("SELECT tag FROM {log} WHERE entry = '{hash}'")).await;
            }
        }
        client.load(&stage.rows().sql(dialect), &columns, chunk, Some(tag)).await.map(|()| tag)
    }
}
