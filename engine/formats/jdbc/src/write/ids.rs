//! Write ids: a write that has one is published once, however often it runs. The table `firesteel_writes` has those that were.

use crate::client::Connection;
use crate::error::{NO_TABLE, Result, unsupported};
use crate::table_info::TableInfo;
use crate::{Dialect, TableName};
use firesteel_common::hex;
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

pub const WRITES: &str = "firesteel_writes";
pub const COLUMNS: &str =
    "(write_key CHAR(64) PRIMARY KEY, write_id TEXT, table_name TEXT, row_count BIGINT, written_at TEXT)";

pub fn digest(parts: &[&str]) -> String {
    hex(&parts.iter().fold(Sha256::new(), |hash, part| hash.chain_update(part).chain_update([0])).finalize())
}

/// The ids that a session has taken from its setting. The setting names all its writes, so those to one table are numbered.
#[derive(Debug, Clone, Default)]
pub struct WriteIds(Arc<Mutex<BTreeSet<String>>>);

impl WriteIds {
    fn taken(&self) -> MutexGuard<'_, BTreeSet<String>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn next(&self, id: &str, table: &TableName, database: &str) -> WriteId {
        let mut taken = self.taken();
        let mut number = 1;
        loop {
            let new =
                WriteId::new(&if number == 1 { id.to_owned() } else { format!("{id}#{number}") }, table);
            let slot = format!("{database} {}", new.key);
            if taken.insert(slot.clone()) {
                return WriteId {
                    slot: Some(Slot { ids: self.clone(), slot, is_kept: AtomicBool::new(false) }),
                    ..new
                };
            }
            number += 1;
        }
    }
}

/// A write that fails gives its number back, so that the script's next try is the same write.
#[derive(Debug)]
struct Slot {
    ids: WriteIds,
    slot: String,
    is_kept: AtomicBool,
}

impl Drop for Slot {
    fn drop(&mut self) {
        if !*self.is_kept.get_mut() {
            self.ids.taken().remove(&self.slot);
        }
    }
}

#[derive(Debug)]
pub struct WriteId {
    pub id: String,
    /// Of the id and the table.
    pub key: String,
    slot: Option<Slot>,
}

impl WriteId {
    pub fn new(id: &str, table: &TableName) -> Self {
        Self { id: id.to_owned(), key: digest(&[id, &table.name]), slot: None }
    }

    /// It has been published, now or earlier.
    pub fn keep(&self) {
        self.slot.iter().for_each(|slot| slot.is_kept.store(true, Ordering::Relaxed));
    }

    pub async fn is_published(&self, client: &mut Connection, table: &TableName) -> Result<bool> {
        let writes = table.sibling(WRITES).sql(client.dialect());
        match client.number(&format!("SELECT count(*) FROM {writes} WHERE write_key = '{}'", self.key)).await
        {
            Err(error) if error.sqlstate == NO_TABLE => Ok(false),
            count => Ok(count? > 0),
        }
    }

    /// The statement that adds it to `into`, which has [`COLUMNS`].
    pub fn record(&self, dialect: Dialect, into: &TableName, table: &TableName, rows: u64) -> String {
        let now =
            chrono::DateTime::<chrono::Utc>::from(std::time::SystemTime::now()).format("%Y-%m-%d %H:%M:%SZ");
        let (id, name) = (dialect.text(&self.id), dialect.text(&table.name));
        format!("INSERT INTO {} VALUES ('{}', {id}, {name}, {rows}, '{now}')", into.sql(dialect), self.key)
    }

    pub fn skipped(&self, table: &TableName) -> String {
        format!("{table} has the write {} already, so nothing is written; see the table {WRITES}", self.id)
    }
}

/// Outside any transaction. Another driver may create it at the same moment.
pub async fn create_table(client: &mut Connection, beside: &TableName) -> Result<()> {
    let writes = beside.sibling(WRITES);
    let created = client
        .execute(&format!("CREATE TABLE IF NOT EXISTS {} {COLUMNS}", writes.sql(client.dialect())))
        .await;
    match created {
        Err(error) if TableInfo::load(client, &writes).await?.is_none() => Err(error),
        _ => Ok(()),
    }
}

/// A subscriber stops at the first row of a table that it lacks.
pub async fn require_table(client: &mut Connection, beside: &TableName) -> Result<()> {
    let writes = beside.sibling(WRITES);
    if TableInfo::load(client, &writes).await?.is_some() {
        return Ok(());
    }
    let way_out = format!("run this on all subscribers, and then here: CREATE TABLE {writes} {COLUMNS}");
    Err(unsupported("creating the table of write ids where a publication would replicate it", &way_out))
}
