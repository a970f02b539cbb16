//! PostgreSQL's logical replication, for syncs: a publication, a slot, and the changes of its tables.
//!
//! The slot is read with SQL functions over an ordinary connection. A sync polls anyway, and a peek consumes nothing, so the slot
//! moves only when a batch has been committed.

mod events;
mod identity;
mod pgoutput;
mod read;
mod table;

pub use events::{EventWriter, NUMBER_DIGITS};
pub use identity::Identity;
pub use read::{Changes, CommitMark, TableReader};
pub use table::ReplicatedTable;

use crate::client::Client;
use crate::client::postgres::{self, Postgres};
use crate::error::{NO_RIGHT, Result, SYNTAX};
use crate::{Dialect, Endpoint, JdbcOptions, TableName};
use firesteel_sources::SourceError;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio_postgres::types::PgLsn;

const VERSION_MIN: i64 = 130_000;
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// So often a slot is looked at while the backend of a killed driver still holds it.
const RELEASE_POLLS: u32 = 200;

fn text(text: &str) -> String {
    Dialect::Postgres.text(text)
}

/// Not retryable.
fn refused(message: String) -> SourceError {
    SourceError::new(SYNTAX, message)
}

#[derive(Debug, Clone)]
pub struct ReplicationOptions {
    endpoint: Endpoint,
    tables: Vec<TableName>,
    pub slot: String,
    /// Named like the slot if it is the sync's own.
    publication: String,
}

impl std::fmt::Display for ReplicationOptions {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "{} of {}",
            Vec::from_iter(self.tables.iter().map(ToString::to_string)).join(", "),
            self.endpoint
        )
    }
}

impl ReplicationOptions {
    /// Of a source's options. `None` if it is no database.
    pub fn of(options: &BTreeMap<String, String>, sync_id: &str) -> Result<Option<Self>> {
        let mut options = options.clone();
        let (Some(server), Some(database)) = (options.remove("server"), options.remove("database")) else {
            return Ok(None);
        };
        let slot = firesteel_common::sync::slot_name(sync_id);
        let publication = options.remove("publication").unwrap_or_else(|| slot.clone());
        let database = utf8_percent_encode(&database, NON_ALPHANUMERIC);
        options.insert("url".to_owned(), format!("jdbc:postgresql://{server}/{database}"));

        let list = options.remove("dbtable").unwrap_or_default();
        let names = firesteel_common::sync::listed_tables(&list);
        let tables =
            names.iter().map(|name| TableName::parse(name, Dialect::Postgres)).collect::<Result<_>>()?;
        options.insert("dbtable".to_owned(), names[0].to_owned());
        let parsed = JdbcOptions::parse(&options, &BTreeMap::new())?;
        Ok(Some(Self { tables, endpoint: parsed.endpoint, slot, publication }))
    }

    pub async fn connect(&self) -> Result<Replication> {
        let endpoint = Endpoint { query_seconds: 0, ..self.endpoint.clone() };
        endpoint.check_not_shadowed("a replication slot")?;
        let mut postgres = endpoint.within_timeout(postgres::open(&endpoint)).await?;
        postgres.use_session().await?;
        // Row security would leave rows out of a snapshot; this makes it an error.
        postgres.execute("SET row_security = off; SET extra_float_digits = 3; SET bytea_output = hex; SET statement_timeout = 0").await?;
        let mut replication = Replication { options: self.clone(), postgres, known_lsn: None };
        if replication.client().number("SHOW server_version_num").await? < VERSION_MIN {
            return Err(refused(format!(
                "{} is too old; a sync needs PostgreSQL 13 or later",
                self.endpoint
            )));
        }
        Ok(replication)
    }
}

pub struct Replication {
    options: ReplicationOptions,
    postgres: Postgres,
    /// Up to here the server of this connection has the log that the sync has read.
    known_lsn: Option<u64>,
}

impl Replication {
    fn client(&mut self) -> &mut (dyn Client + 'static) {
        &mut self.postgres
    }

    async fn has_rows(&mut self, from: &str) -> Result<bool> {
        Ok(self.client().number(&format!("SELECT count(*) FROM {from}")).await? > 0)
    }

    fn own_slot(&self) -> String {
        format!("pg_replication_slots WHERE slot_name = {}", text(&self.options.slot))
    }

    pub async fn describe(&mut self) -> Result<Vec<ReplicatedTable>> {
        let mut tables = Vec::new();
        for name in &self.options.tables {
            tables.push(ReplicatedTable::describe(&mut self.postgres, name).await?);
        }
        Ok(tables)
    }

    /// Fails unless the server decodes its log.
    pub async fn check_server(&mut self) -> Result<()> {
        match self.client().value("SHOW wal_level").await?.unwrap_or_default().as_str() {
            "logical" => Ok(()),
            level => Err(refused(format!(
                "{} has wal_level = {level}; run ALTER SYSTEM SET wal_level = logical there, and restart it",
                self.options.endpoint
            ))),
        }
    }

    /// Whether the publication has all changes of the table. Row filters and column lists came with version 15, so they are asked by name.
    async fn is_published(&mut self, table: &ReplicatedTable) -> Result<bool> {
        let (name, oid, columns) = (text(&self.options.publication), table.oid, table.attributes.len());
        self.has_rows(&format!(
            "pg_publication JOIN pg_publication_tables t USING (pubname) JOIN pg_class c ON c.relname = t.tablename
             JOIN pg_namespace n ON n.oid = c.relnamespace AND n.nspname = t.schemaname
             WHERE pubname = {name} AND c.oid = {oid} AND pubinsert AND pubupdate AND pubdelete AND pubtruncate
             AND to_jsonb(t) ->> 'rowfilter' IS NULL AND coalesce(jsonb_array_length(to_jsonb(t) -> 'attnames') >= {columns}, true)"
        ))
        .await
    }

    async fn unpublished<'t>(&mut self, tables: &'t [ReplicatedTable]) -> Result<Option<&'t TableName>> {
        for table in tables {
            if !self.is_published(table).await? {
                return Ok(Some(&table.name));
            }
        }
        Ok(None)
    }

    /// False at first, and when the server has given up the slot's log, or somebody has dropped the slot, the publication or the table.
    pub async fn is_intact(&mut self, tables: &[ReplicatedTable]) -> Result<bool> {
        Ok(self.has_rows(&format!("{} AND wal_status <> 'lost'", self.own_slot())).await?
            && self.unpublished(tables).await?.is_none())
    }

    /// From now on the server keeps the table's changes. The publication has to be older than the slot.
    pub async fn subscribe(&mut self, tables: &[ReplicatedTable]) -> Result<()> {
        self.release().await?;
        let ReplicationOptions { slot, publication, .. } = self.options.clone();
        if publication == slot {
            let create = format!(
                "CREATE PUBLICATION {} FOR TABLE {} WITH (publish_via_partition_root)",
                Dialect::Postgres.quote(&slot),
                Vec::from_iter(tables.iter().map(|table| table.relation.as_str())).join(", ")
            );
            self.client().execute(&create).await.map_err(|mut error| {
                if error.sqlstate == NO_RIGHT {
                    error.message +=
                        ", or for a publication of the table, which the source's option publication names";
                }
                error
            })?;
            if let Some(name) = self.unpublished(tables).await? {
                self.release().await?;
                return Err(refused(format!(
                    "{name} is a partition of another table of the source; give it a source of its own"
                )));
            }
        } else if let Some(name) = self.unpublished(tables).await? {
            return Err(refused(format!(
                "the publication {publication} does not have all changes, rows and columns of {name}; add the table to it, or name another"
            )));
        }
        self.client()
            .execute(&format!("SELECT pg_create_logical_replication_slot({}, 'pgoutput')", text(&slot)))
            .await
            .map(drop)
    }

    /// From now on this connection reads a copy of the slot, which the sync does not move and which ends with it.
    pub async fn use_copy_of_slot(&mut self) -> Result<()> {
        let copy = format!("firesteel_verify_{}", self.client().number("SELECT pg_backend_pid()").await?);
        let query = format!(
            "SELECT pg_copy_logical_replication_slot({}, {}, true)",
            text(&self.options.slot),
            text(&copy)
        );
        self.client().execute(&query).await?;
        self.options.slot = copy;
        Ok(())
    }

    /// How much log a read of the slot decodes.
    pub async fn retained_bytes(&mut self) -> Result<u64> {
        let query = format!(
            "SELECT coalesce(max(pg_current_wal_flush_lsn() - confirmed_flush_lsn), 0) FROM {}",
            self.own_slot()
        );
        Ok(self.client().number(&query).await?.unsigned_abs())
    }

    /// Lets the server free its log up to here. A new connection does nothing: its server may have been restored,
    /// and have other changes before this position.
    pub async fn confirm(&mut self, lsn: u64) -> Result<()> {
        if self.known_lsn < Some(lsn) {
            return Ok(());
        }

        let (lsn, slot) = (PgLsn::from(lsn), self.own_slot());
        let advance = format!(
            "SELECT pg_replication_slot_advance(slot_name, '{lsn}') FROM {slot} AND confirmed_flush_lsn < '{lsn}'"
        );
        self.client().execute(&advance).await.map(drop)
    }

    /// Drops the slot, and the publication if it is the sync's own.
    pub async fn release(&mut self) -> Result<()> {
        let (slot, own) = (self.own_slot(), Dialect::Postgres.quote(&self.options.slot));
        for _ in 0..RELEASE_POLLS {
            if !self.has_rows(&format!("{slot} AND active")).await? {
                break;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        let drops = [
            format!("SELECT pg_drop_replication_slot(slot_name) FROM {slot}"),
            format!("DROP PUBLICATION IF EXISTS {own}"),
        ];
        self.client().execute_all(&drops).await
    }
}
