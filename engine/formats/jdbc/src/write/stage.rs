//! The staging table of a write, with its log: created and removed by the driver, and by the next write if that was killed.

use super::ids::{WRITES, digest};
use super::method::Method;
use super::{JdbcWrite, RowIdentity, Spool};
use crate::client::{Connection, open_sqlite};
use crate::column::is_text;
use crate::error::{self, Result, other};
use crate::{Dialect, Endpoint, TableName, table_info};
use firesteel_sources::SourceError;
use firesteel_types::{DataType, Field};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

const PREFIX: &str = "firesteel_stage_";
const NAME_BYTES: usize = PREFIX.len() + 16;
/// Which chunk a row came with, where the database does not note that itself.
pub const TAG: &str = "firesteel_chunk";
/// Entries of the log, beside the hashes of chunks.
pub const PUBLISHED: &str = "published";
const RESUMABLE: &str = "resumable";
const RESUMABLE_SECONDS: u64 = 86_400;
/// For removing a stage while its owner is dropped.
const CLEANUP_TIME: Duration = Duration::from_secs(10);

/// Whether a table is one of those that writes keep for themselves.
pub fn is_internal(table: &str) -> bool {
    table.starts_with(PREFIX) || table == WRITES
}

/// Of a stage's tables. They are beside the target; SQLite's are in a file of their own, which readers of the target do not lock.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct StageName(TableName);

impl StageName {
    /// `key` tells it from all others.
    pub fn new(dialect: Dialect, target: &TableName, key: &str) -> Self {
        Self::beside(dialect, target, format!("{PREFIX}{}", &digest(&[key])[..16]))
    }

    fn beside(dialect: Dialect, target: &TableName, name: String) -> Self {
        Self(TableName { schema: target.schema.clone().filter(|_| dialect != Dialect::Sqlite), name })
    }

    pub fn rows(&self) -> &TableName {
        &self.0
    }

    pub fn part(&self, suffix: &str) -> TableName {
        self.0.sibling(format!("{}_{suffix}", self.0.name))
    }

    pub fn log(&self) -> TableName {
        self.part("log")
    }

    fn directory(&self, endpoint: &Endpoint) -> String {
        format!("{}.{}", endpoint.database, self.0.name)
    }

    pub fn file(&self, endpoint: &Endpoint) -> String {
        format!("{}/rows.db", self.directory(endpoint))
    }

    pub async fn connect(&self, endpoint: &Endpoint) -> Result<Connection> {
        if endpoint.dialect != Dialect::Sqlite {
            return endpoint.connect().await;
        }
        let mut client = open_sqlite(endpoint, &self.file(endpoint), false)?;
        // The commit counts the rows.
        client.execute("PRAGMA synchronous = OFF").await.map(|_| client)
    }

    /// It is safe whether or not the write was published. MySQL's tables go in an order that lets no late `RENAME` through.
    async fn remove(&self, client: &mut Connection) -> Result<()> {
        let dialect = client.dialect();
        let drop = |table: TableName| format!("DROP TABLE IF EXISTS {}", table.sql(dialect));
        if dialect == Dialect::MySql {
            client.execute_all(&["new", "pending", "old"].map(|suffix| drop(self.part(suffix)))).await?;
            let (receipt, writes) = (self.part("receipt").sql(dialect), self.0.sibling(WRITES).sql(dialect));
            let copied =
                client.execute(&format!("INSERT IGNORE INTO {writes} SELECT * FROM {receipt}")).await;
            if let Err(error) = copied
                && error.sqlstate != error::NO_TABLE
            {
                return Err(error);
            }
        }
        client.execute_all(&[drop(self.0.clone()), drop(self.log()), drop(self.part("receipt"))]).await
    }

    /// Whether a later try may still want its rows.
    async fn is_kept(&self, client: &mut Connection) -> bool {
        let entries = format!(
            "SELECT entry, tag FROM {} WHERE entry IN ('{PUBLISHED}', '{RESUMABLE}')",
            self.log().sql(client.dialect())
        );
        let entries = client.query(&entries).await.unwrap_or_default().concat();
        matches!(&entries[..], [entry, since] if entry == RESUMABLE && since.parse().is_ok_and(|since: u64| since + RESUMABLE_SECONDS > now()))
    }
}

fn now() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs()
}

/// The query that takes a lock by name and gives 1, or else 0. PostgreSQL holds it to the end of the transaction, which also works
/// behind PgBouncer; MySQL to the end of the session.
pub fn lock(dialect: Dialect, name: &str, waits: bool) -> String {
    let hash = digest(&[name]);
    match (dialect, waits) {
        (Dialect::Postgres, true) => format!("SELECT 1 FROM pg_advisory_xact_lock(x'{}'::int8)", &hash[..16]),
        (Dialect::Postgres, false) => {
            format!("SELECT pg_try_advisory_xact_lock(x'{}'::int8)::int", &hash[..16])
        }
        (Dialect::MySql, _) => {
            format!("SELECT GET_LOCK('firesteel_{}', {})", &hash[..32], u32::from(waits) * 31_536_000)
        }
        (Dialect::Sqlite, _) => "SELECT 1".to_owned(),
    }
}

/// Removes the stages beside `target` whose drivers have died. What fails is left for the next write.
pub async fn remove_abandoned(client: &mut Connection, endpoint: &Endpoint, target: &TableName) {
    let removed = match endpoint.dialect {
        Dialect::Sqlite => remove_abandoned_files(endpoint, target).await,
        _ => remove_abandoned_tables(client, endpoint, target).await,
    };
    if let Err(error) = removed {
        tracing::info!("cannot remove the staging tables of earlier writes: {error}");
    }
}

async fn remove_abandoned_tables(
    client: &mut Connection,
    endpoint: &Endpoint,
    target: &TableName,
) -> Result<()> {
    let (dialect, tables) =
        (endpoint.dialect, table_info::tables(client, target.schema.as_deref().unwrap_or_default()).await?);
    let is_stage = |name: &&str| {
        name.strip_prefix(PREFIX).is_some_and(|hash| hash.bytes().all(|digit| digit.is_ascii_hexdigit()))
    };
    for name in
        tables.iter().filter_map(|table| table.get(..NAME_BYTES)).filter(is_stage).collect::<BTreeSet<_>>()
    {
        let (stage, mut client) =
            (StageName::beside(dialect, target, name.to_owned()), endpoint.connect().await?);
        if stage.is_kept(&mut client).await {
            continue;
        }
        let begin = if dialect == Dialect::Postgres {
            "BEGIN; SET LOCAL lock_timeout = '5s'"
        } else {
            "SET lock_wait_timeout = 5"
        };
        client.execute(begin).await?;
        // Another user's stage cannot be dropped.
        if client.number(&lock(dialect, &stage.0.to_string(), false)).await? == 1
            && stage.remove(&mut client).await.is_ok()
        {
            client.execute("COMMIT").await?;
        }
    }
    Ok(())
}

async fn remove_abandoned_files(endpoint: &Endpoint, target: &TableName) -> Result<()> {
    let Some(parent) = std::path::Path::new(&endpoint.database).parent() else { return Ok(()) };
    for entry in std::fs::read_dir(parent).map_err(other)?.flatten() {
        let path = entry.path().display().to_string();
        let name = path.strip_prefix(&format!("{}.", endpoint.database));
        let Some(name) = name.filter(|name| name.starts_with(PREFIX) && name.len() == NAME_BYTES) else {
            continue;
        };
        let (stage, directory) =
            (StageName::beside(Dialect::Sqlite, target, name.to_owned()), File::open(&path).map_err(other)?);
        if directory.try_lock().is_ok() {
            let is_kept = match stage.connect(endpoint).await {
                Ok(mut client) => stage.is_kept(&mut client).await,
                Err(_) => false,
            };
            if !is_kept {
                std::fs::remove_dir_all(&path).map_err(other)?;
            }
        }
    }
    Ok(())
}

/// Shows other writes that a stage's driver lives. It ends with that process.
enum Lease {
    Lock { _holder: tokio::sync::Mutex<Connection> },
    Directory { _locked: File },
}

/// A write's rows on their way. Dropped, they are removed, unless they are resumable.
pub struct Staged {
    pub write: Arc<JdbcWrite>,
    pub(super) name: StageName,
    /// The tags of the chunks that count, with their numbers of rows.
    pub(super) chunks: BTreeMap<i64, u64>,
    lease: Option<Lease>,
    /// Has the rows in place of a staging table.
    pub(super) spool: Option<Spool>,
}

impl std::fmt::Debug for Staged {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.name.fmt(f)
    }
}

impl Staged {
    pub fn spooled(write: JdbcWrite, spool: Spool) -> Self {
        let name = StageName::new(write.endpoint.dialect, &write.table, &uuid::Uuid::new_v4().to_string());
        let write = Arc::new(JdbcWrite { is_spooled: true, ..write });
        Self { write, name, chunks: BTreeMap::new(), lease: None, spool: Some(spool) }
    }

    /// Waits for another driver that has a resumable stage of this name.
    pub(super) async fn create(write: Arc<JdbcWrite>, name: StageName) -> Result<Self> {
        let (endpoint, dialect) = (&write.endpoint, write.endpoint.dialect);
        let lease = match dialect {
            Dialect::Sqlite => Lease::Directory { _locked: lock_directory(name.directory(endpoint)).await? },
            _ => {
                let mut holder = endpoint.connect().await?;
                let begin = match dialect {
                    Dialect::Postgres => {
                        "BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL idle_in_transaction_session_timeout = 0"
                    }
                    _ => "SET wait_timeout = 31536000",
                };
                holder.execute_all(&[begin.to_owned(), lock(dialect, &name.0.to_string(), true)]).await?;
                Lease::Lock { _holder: holder.into() }
            }
        };
        let mut client = match dialect {
            Dialect::Sqlite => open_sqlite(endpoint, &name.file(endpoint), true)?,
            _ => endpoint.connect().await?,
        };
        let mut staged = Self { write, name, chunks: BTreeMap::new(), lease: Some(lease), spool: None };
        match client.execute_all(&staged.definition()?).await {
            Ok(()) => Ok(staged),
            Err(mut error) if error.sqlstate == error::NO_RIGHT => {
                error.message += ". This write stages its rows in a table beside its target";
                staged.lease = None;
                Err(error)
            }
            Err(error) => {
                staged.remove().await;
                Err(error)
            }
        }
    }

    fn definition(&self) -> Result<Vec<String>> {
        let (write, dialect) = (&self.write, self.write.endpoint.dialect);
        let (log, rows, columns) =
            (self.name.log().sql(dialect), self.name.0.sql(dialect), write.staged_columns()?);
        // A crash empties an unlogged table, which the commit notices. No publication has one.
        let is_durable = write.options.resume && !write.environment.publishes_new_tables;
        let create = |is_logged: bool| {
            let unlogged = if dialect == Dialect::Postgres && !is_logged { "UNLOGGED " } else { "" };
            format!("CREATE {unlogged}TABLE IF NOT EXISTS")
        };
        let more_columns = match dialect {
            Dialect::Postgres => String::new(),
            // Managed servers have sql_require_primary_key.
            Dialect::MySql => format!(", {TAG} BIGINT, firesteel_row BIGINT AUTO_INCREMENT PRIMARY KEY"),
            Dialect::Sqlite => format!(", {TAG} BIGINT"),
        };
        let engine = if dialect == Dialect::MySql { " ENGINE = InnoDB" } else { "" };

        let mut statements = vec![
            format!("{} {log} (entry VARCHAR(64) PRIMARY KEY, tag BIGINT){engine}", create(is_durable)),
            format!(
                "{} {rows} ({columns}{more_columns}){engine}",
                create(is_durable || write.stages_final_table())
            ),
        ];
        if dialect == Dialect::Postgres {
            // Without a policy only the owner sees rows, whatever default privileges grant.
            statements.push(format!("ALTER TABLE {rows} ENABLE ROW LEVEL SECURITY"));
        }
        if write.options.resume {
            statements.push(format!("DELETE FROM {log} WHERE entry = '{RESUMABLE}'"));
            statements.push(format!("INSERT INTO {log} VALUES ('{RESUMABLE}', {})", now()));
        }
        Ok(statements)
    }

    pub fn rows(&self) -> u64 {
        self.spool.as_ref().map_or_else(|| self.chunks.values().sum(), |spool| spool.rows)
    }

    /// After a commit or a rollback.
    pub async fn remove(mut self) {
        if let Some(_lease) = self.lease.take() {
            remove(&self.write.endpoint, &self.name).await;
        }
    }

    /// After a failure: resumable rows stay.
    pub async fn abandon(mut self) {
        match self.write.options.resume {
            true => self.lease = None,
            false => self.remove().await,
        }
    }
}

async fn lock_directory(path: String) -> Result<File> {
    let shown = path.clone();
    let lock = move || loop {
        std::fs::create_dir_all(&path)?;
        let directory = File::open(&path)?;
        directory.lock()?;
        // Another write may have taken it for abandoned before it was locked.
        if std::fs::exists(&path)? {
            return std::io::Result::Ok(directory);
        }
    };
    let locked = tokio::task::spawn_blocking(lock).await.map_err(other)?;
    locked
        .map_err(|error| SourceError::new(error::NO_RIGHT, format!("cannot stage rows in {shown}: {error}")))
}

pub(super) async fn remove(endpoint: &Endpoint, name: &StageName) {
    let removed = async {
        if endpoint.dialect == Dialect::Sqlite {
            return std::fs::remove_dir_all(name.directory(endpoint)).map_err(other);
        }
        let mut client = endpoint.connect().await?;
        match endpoint.dialect {
            Dialect::Postgres => {
                client
                    .execute(&format!("BEGIN; SET LOCAL lock_timeout = '60s'; {}", end_loaders(name)))
                    .await?
            }
            _ => client.execute("SET lock_wait_timeout = 60").await?,
        };
        name.remove(&mut client).await?;
        client.execute("COMMIT").await.map(drop)
    };
    if let Err(error) = removed.await {
        tracing::warn!("{} stays until the next write: {error}", name.0);
    }
}

/// Ends the connections of attempts that hang in the middle of a `COPY`. For PostgreSQL.
pub fn end_loaders(name: &StageName) -> String {
    format!(
        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = current_user AND pid <> pg_backend_pid() AND pid IN \
         (SELECT pid FROM pg_locks WHERE relation = to_regclass({}) AND mode = 'RowExclusiveLock')",
        Dialect::Postgres.text(&name.0.sql(Dialect::Postgres))
    )
}

impl Drop for Staged {
    fn drop(&mut self) {
        if self.lease.is_none() || self.write.options.resume {
            return;
        }
        // It waits, because the process may be about to end: a script has left its transaction open.
        let cleanup = || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().ok()?;
            runtime.block_on(async {
                tokio::time::timeout(CLEANUP_TIME, remove(&self.write.endpoint, &self.name)).await.ok()
            })
        };
        let _ = std::thread::scope(|scope| scope.spawn(cleanup).join());
    }
}

impl JdbcWrite {
    /// Whether the staging table itself can become the new table, which saves copying its rows.
    pub(super) fn stages_final_table(&self) -> bool {
        self.endpoint.dialect == Dialect::Postgres
            && self.method == Method::Create
            && !self.is_spooled
            && !self.environment.publishes_new_tables
            && self.partition_by.is_none()
            && self.options.create_options.is_empty()
            && self.options.column_types.is_empty()
            && !self.options.merges_duplicates()
    }

    /// The definitions of the staging table's columns. Unless it becomes the table, they take any value: the target's types decide what fits.
    pub(super) fn staged_columns(&self) -> Result<String> {
        let dialect = self.endpoint.dialect;
        let column = |field: &Field| {
            let data_type = match (dialect, &field.data_type) {
                (_, data_type) if self.stages_final_table() => {
                    dialect.column_type(&field.name, data_type)?
                        + if field.nullable { "" } else { " NOT NULL" }
                }
                (Dialect::MySql, DataType::Timestamp) => "DATETIME(6)".to_owned(),
                (Dialect::MySql, DataType::Float | DataType::Double) => {
                    // Other types get the digits that a JDBC driver would send, and not the binary value.
                    let stored =
                        self.target.as_ref().and_then(|info| info.column(&field.name, &self.table).ok());
                    let is_compared = self.options.keys.contains(&field.name)
                        || self.options.sequence_by.contains(&field.name)
                        || self
                            .options
                            .update_where
                            .as_ref()
                            .is_some_and(|text| text.to_lowercase().contains(&field.name.to_lowercase()));
                    match stored.filter(|_| !is_compared) {
                        Some(column) if column.is_float => "DOUBLE PRECISION".to_owned(),
                        Some(_) => "VARCHAR(40)".to_owned(),
                        None => dialect.column_type(&field.name, &field.data_type)?,
                    }
                }
                (Dialect::MySql, DataType::Boolean) => "TINYINT".to_owned(),
                (Dialect::MySql, DataType::Binary) => "LONGBLOB".to_owned(),
                // Keys are equal here if they are in the target.
                (Dialect::MySql, text) if is_text(text) => {
                    let stored = self
                        .target
                        .as_ref()
                        .and_then(|info| info.column(RowIdentity::source(&field.name), &self.table).ok());
                    let is_key = self.options.keys.contains(&field.name)
                        || RowIdentity::source(&field.name) != field.name;
                    let collation =
                        stored.map(|column| column.collation.as_str()).filter(|name| !name.is_empty());
                    let data_type = if is_key { "VARCHAR(768)" } else { "LONGTEXT" };
                    format!("{data_type} COLLATE {}", dialect.quote(collation.unwrap_or("utf8mb4_bin")))
                }
                (_, data_type) => dialect.column_type(&field.name, &data_type.clone().without_lengths())?,
            };
            Ok(format!("{} {data_type}", dialect.quote(&field.name)))
        };
        Ok(self.fields.iter().map(column).collect::<Result<Vec<_>>>()?.join(", "))
    }

    /// Of a resumable write's stage, which all its tries share. Otherwise each run has its own.
    pub(super) fn resumable_key(&self) -> Result<Option<String>> {
        let id = self.id.as_ref().filter(|_| self.options.resume);
        id.map(|id| Ok(digest(&[&id.key, &self.staged_columns()?, &self.endpoint.time_zone]))).transpose()
    }
}
