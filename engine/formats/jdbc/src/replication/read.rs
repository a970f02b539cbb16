//! What is read of a replicated table: its changes, a snapshot, the backlog, a sample.

use super::events::{EventWriter, Origin};
use super::pgoutput::{self, Attribute, Cell, Message};
use super::{Identity, POLL_INTERVAL, ReplicatedTable, Replication, text};
use crate::Dialect;
use crate::error::{Result, no_column, other};
use futures::TryStreamExt;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::pin::pin;
use tokio_postgres::types::PgLsn;
use tokio_postgres::{SimpleQueryMessage, SimpleQueryRow};

/// A backlog is counted up to about this.
const COUNTED_MAX: u32 = 1_000_000;

/// A transaction that has changed the table. A log that was written again has another at its position.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommitMark {
    lsn: u64,
    micros: i64,
}

/// What a read of the slot has found.
#[derive(Default)]
pub struct Changes {
    /// The position behind the transactions.
    pub end: u64,
    pub has_more: bool,
    pub last_commit: Option<CommitMark>,
}

/// One table's part in a read of the slot.
pub struct TableReader<'a> {
    pub table: &'a ReplicatedTable,
    /// The catalog of the last batch.
    pub known: &'a Identity,
    pub events: EventWriter,
    /// Some were of columns or partitions that the catalog has not shown, or may lack their row's old key.
    pub has_unexplained_events: bool,
}

fn changes_table(message: &Message<'_>, table: &ReplicatedTable) -> bool {
    match message {
        Message::Change { oid, .. } => *oid == table.oid,
        Message::Truncate { oids } => oids.contains(&table.oid),
        _ => false,
    }
}

fn cells(row: &SimpleQueryRow) -> Vec<Cell<'_>> {
    (0..row.len()).map(|at| row.get(at).map_or(Cell::Null, Cell::Text)).collect()
}

fn parsed(bytes: &[u8]) -> Result<Message<'_>> {
    pgoutput::parse(bytes).ok_or_else(|| other("the replication slot has a message that is not of pgoutput"))
}

/// The condition that finds a row whose key has changed, if it has values that the log lacks.
fn moved_row(keys: &[String], attributes: &[Attribute], after: &[Cell<'_>]) -> Option<String> {
    let equality = |key: &String| match after.get(attributes.iter().position(|own| own.name == *key)?)? {
        Cell::Text(value) => Some(format!("{} = {}", Dialect::Postgres.quote(key), text(value))),
        Cell::Null | Cell::Unchanged => None,
    };
    after
        .contains(&Cell::Unchanged)
        .then(|| Some(keys.iter().map(equality).collect::<Option<Vec<_>>>()?.join(" AND ")))?
}

fn fill_unchanged<'a>(row: &mut [Cell<'a>], value: impl Fn(usize) -> Option<Cell<'a>>) {
    for (at, cell) in row.iter_mut().enumerate().filter(|(_, cell)| **cell == Cell::Unchanged) {
        *cell = value(at).filter(|found| *found != Cell::Null).unwrap_or(Cell::Unchanged);
    }
}

impl Replication {
    fn peek(&self, until: &str, messages_max: Option<u32>) -> String {
        format!(
            "pg_logical_slot_peek_binary_changes({}, {until}, {}, 'proto_version', '1', 'publication_names', {})",
            text(&self.options.slot),
            messages_max.map_or("NULL".to_owned(), |most| most.to_string()),
            text(&Dialect::Postgres.quote(&self.options.publication)),
        )
    }

    async fn rows(&self, query: &str) -> Result<Vec<SimpleQueryRow>> {
        let messages = self.postgres.client.simple_query(query).await.map_err(self.postgres.lost())?;
        Ok(messages
            .into_iter()
            .filter_map(|message| if let SimpleQueryMessage::Row(row) = message { Some(row) } else { None })
            .collect())
    }

    async fn flushed_lsn(&mut self) -> Result<u64> {
        Ok(self.client().number("SELECT pg_current_wal_flush_lsn() - '0/0'").await?.unsigned_abs())
    }

    pub async fn confirmed_lsn(&mut self) -> Result<u64> {
        let query = format!("SELECT confirmed_flush_lsn - '0/0' FROM {}", self.own_slot());
        Ok(self.client().number(&query).await?.unsigned_abs())
    }

    /// Whether the server still has the log that was read up to `lsn`. The slot goes back after a crash as after a
    /// restore, but only after a crash does it come to the same last commit again.
    pub async fn continues(
        &mut self,
        tables: &[ReplicatedTable],
        lsn: u64,
        last_commit: Option<CommitMark>,
    ) -> Result<bool> {
        if self.known_lsn >= Some(lsn) {
            return Ok(true);
        }
        if self.flushed_lsn().await? < lsn {
            return Ok(false);
        }

        let confirmed = self.confirmed_lsn().await?;
        let expected = last_commit.filter(|commit| commit.lsn >= confirmed);
        let continues = confirmed >= lsn || self.last_commit_before(tables, lsn).await? == expected;
        self.known_lsn = continues.then_some(lsn);
        Ok(continues)
    }

    /// Of those that are not confirmed.
    pub async fn last_commit_before(
        &self,
        tables: &[ReplicatedTable],
        lsn: u64,
    ) -> Result<Option<CommitMark>> {
        let query = format!("SELECT data FROM {}", self.peek(&format!("'{}'", PgLsn::from(lsn)), None));
        let mut rows =
            pin!(self.postgres.client.query_raw(&query, [0i32; 0]).await.map_err(self.postgres.lost())?);
        let mut current = None;
        let mut last = None;
        while let Some(row) = rows.try_next().await.map_err(self.postgres.lost())? {
            match parsed(row.try_get(0).map_err(other)?)? {
                Message::Begin { commit_lsn, micros } if commit_lsn < lsn => {
                    current = Some(CommitMark { lsn: commit_lsn, micros })
                }
                Message::Begin { .. } => current = last,
                message if tables.iter().any(|table| changes_table(&message, table)) => last = current,
                _ => {}
            }
        }
        Ok(last)
    }

    /// Writes whole transactions that are not confirmed yet.
    pub async fn changes(
        &mut self,
        readers: &mut [TableReader<'_>],
        messages_max: Option<u32>,
    ) -> Result<Changes> {
        let flushed = self.flushed_lsn().await?;
        let query =
            format!("SELECT data FROM {}", self.peek(&format!("'{}'", PgLsn::from(flushed)), messages_max));
        let mut rows =
            pin!(self.postgres.client.query_raw(&query, [0i32; 0]).await.map_err(self.postgres.lost())?);
        let mut changes = Changes { end: flushed, ..Changes::default() };
        let mut count = 0u64;
        let mut origin = Origin::default();
        let indexes: HashMap<u32, usize> = readers.iter().map(|reader| reader.table.oid).zip(0..).collect();
        let mut columns = vec![Vec::new(); readers.len()];
        // The partitioned table that the last message has described.
        let mut root: Option<usize> = None;
        // This connection is busy with the peek.
        let mut second = None;
        while let Some(row) = rows.try_next().await.map_err(self.postgres.lost())? {
            count += 1;
            let message = parsed(row.try_get(0).map_err(other)?)?;
            if readers.iter().any(|reader| changes_table(&message, reader.table)) {
                changes.last_commit = origin.lsn.map(|lsn| CommitMark { lsn, micros: origin.micros });
                root = None;
            }
            match message {
                Message::Begin { commit_lsn, micros } => origin = Origin { lsn: Some(commit_lsn), micros },
                Message::Commit { end_lsn } => changes.end = end_lsn,
                Message::Relation { oid, attributes } if let Some(&at) = indexes.get(&oid) => {
                    let table = readers[at].table;
                    // From version 18 on, a publication may have generated columns.
                    let stored = attributes.iter().filter(|own| !table.generated.contains(&own.name));
                    readers[at].has_unexplained_events |=
                        !table.attributes.starts_with(&Vec::from_iter(stored.cloned()));
                    root = table.is_partitioned.then_some(at);
                    columns[at] = attributes;
                }
                // The partition of the next change.
                Message::Relation { oid, .. } if let Some(at) = root => {
                    readers[at].has_unexplained_events |= !readers[at].known.has_relation(oid)
                }
                Message::Truncate { oids } => {
                    for reader in readers.iter_mut().filter(|reader| oids.contains(&reader.table.oid)) {
                        reader.events.push('t', origin, &[], [None, None]).await?;
                    }
                }
                Message::Change { oid, op, before, after } if let Some(&at) = indexes.get(&oid) => {
                    let TableReader { table, events, has_unexplained_events, .. } = &mut readers[at];
                    *has_unexplained_events |= table.has_foreign_identity && op != 'c';
                    let columns = &columns[at];
                    let current;
                    let mut after: Option<Vec<Cell<'_>>> = after;
                    if let (Some(before), Some(after)) = (&before, &mut after) {
                        fill_unchanged(after, |at| before.get(at).copied());
                        // The lake table has no row of the new key to keep them from. If they have changed since, that event follows.
                        if let Some(condition) = moved_row(&table.keys, columns, after) {
                            let second = match &mut second {
                                Some(second) => second,
                                none => none.insert(self.options.connect().await?),
                            };
                            current =
                                second.rows(&format!("{} WHERE {condition}", table.select_all())).await?;
                            fill_unchanged(after, |at| {
                                current.first()?.try_get(columns.get(at)?.name.as_str()).ok()?.map(Cell::Text)
                            });
                        }
                    }
                    events.push(op, origin, columns, [before.as_deref(), after.as_deref()]).await?;
                }
                _ => {}
            }
        }
        changes.has_more = messages_max.is_some_and(|most| count >= most.into());
        self.known_lsn = Some(changes.end);
        Ok(changes)
    }

    /// Writes all rows, after a truncation if it `replaces` the old ones. They include all changes that were read before.
    ///
    /// Returns the table as it was then: a migration may have ended since it was described.
    pub async fn snapshot(
        &mut self,
        table: &ReplicatedTable,
        replaces: bool,
        events: &mut EventWriter,
    ) -> Result<ReplicatedTable> {
        // A commit is in the log before queries see it; with a synchronous standby, long before.
        let newest = self.client().number("SELECT txid_current()").await?;
        while self.client().number("SELECT txid_snapshot_xmin(txid_current_snapshot())").await? < newest {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        let origin = Origin {
            lsn: None,
            micros: self.client().number("SELECT (extract(epoch FROM now()) * 1000000)::bigint").await?,
        };
        if replaces {
            events.push('t', origin, &[], [None, None]).await?;
        }

        // The query's lock keeps the columns' types until the commit.
        self.client()
            .execute(&format!("BEGIN ISOLATION LEVEL READ COMMITTED; SELECT FROM {} LIMIT 0", table.relation))
            .await?;
        let locked = ReplicatedTable::describe(self.client(), &table.name).await?;
        for described in &table.catalog_columns {
            if !locked
                .catalog_columns
                .iter()
                .any(|own| own.number == described.number && own.name == described.name)
            {
                let names = Vec::from_iter(locked.attributes.iter().map(|own| own.name.as_str()));
                return Err(no_column(&described.name, &table.name, &names));
            }
        }
        let attributes = Vec::from_iter(table.attributes.iter().map(|described| {
            locked.attributes.iter().find(|own| own.name == described.name).unwrap_or(described).clone()
        }));

        let mut rows = pin!(
            self.postgres.client.simple_query_raw(&table.select_all()).await.map_err(self.postgres.lost())?
        );
        while let Some(message) = rows.try_next().await.map_err(self.postgres.lost())? {
            if let SimpleQueryMessage::Row(row) = message {
                events.push('r', origin, &attributes, [None, Some(&cells(&row))]).await?;
            }
        }
        self.client().execute("COMMIT").await?;
        Ok(locked)
    }

    /// How many changes are not confirmed, and the microseconds of the oldest one's commit.
    pub async fn backlog(&mut self, tables: &[ReplicatedTable]) -> Result<(u64, Option<i64>)> {
        let query = format!(
            "WITH m AS (SELECT n, substr(data, 1, 21) AS head FROM {} WITH ORDINALITY AS p (lsn, xid, data, n)),
             own AS (SELECT n FROM m WHERE substr(head, 1, 1) IN ('I', 'U', 'D') AND substr(head, 2, 4) IN ({}))
             SELECT (SELECT count(*) FROM own), (SELECT head FROM m WHERE substr(head, 1, 1) = 'B' AND n < (SELECT min(n) FROM own) ORDER BY n DESC LIMIT 1)",
            self.peek("NULL", Some(COUNTED_MAX)),
            Vec::from_iter(tables.iter().map(|table| format!("oidsend({})", table.oid))).join(", ")
        );
        let row = self.postgres.client.query_one(&query, &[]).await.map_err(self.postgres.lost())?;
        let (count, begin): (i64, Option<&[u8]>) =
            (row.try_get(0).map_err(other)?, row.try_get(1).map_err(other)?);
        let oldest = if let Some(Message::Begin { micros, .. }) = begin.and_then(pgoutput::parse) {
            Some(micros)
        } else {
            None
        };
        Ok((count.unsigned_abs(), oldest))
    }

    /// Some rows as JSON objects.
    pub async fn sample(&mut self, table: &ReplicatedTable, count: usize) -> Result<Vec<String>> {
        let query =
            format!("SELECT row_to_json(sampled.*) FROM ({} LIMIT {count}) sampled", table.select_all());
        Ok(self.client().query(&query).await?.concat())
    }
}
