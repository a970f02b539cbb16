//! The commit: the staged rows of one or several writes become visible together, or not at all.

use super::ids::{self, WRITES};
use super::method::{Existing, Method};
use super::options::OnConflict;
use super::outcome::{Evidence, was_published};
use super::progress::Progress;
use super::stage::{self, TAG, lock};
use super::{Mode, Staged};
use crate::client::Connection;
use crate::error::{self, Result};
use crate::{Dialect, TableName};
use firesteel_sources::SourceError;
use firesteel_sources::write::CommitProgress;
use firesteel_types::{DataType, Field};
use std::collections::{BTreeMap, BTreeSet};

/// Of a transaction that the database has ended to break a deadlock.
const ATTEMPTS_MAX: usize = 10;

#[derive(Debug, Clone, Default)]
pub struct Published {
    /// Of a statement that changes rows: how many each of its actions has.
    pub counts: Vec<u64>,
    pub notices: Vec<String>,
}

/// One try to publish.
pub(super) struct Publication<'a> {
    pub all: &'a [Staged],
    pub published: Published,
    /// The write that is being applied.
    pub current: Option<&'a Staged>,
    /// There once the statement that commits is sent.
    pub evidence: Option<Evidence>,
    /// MySQL has committed the removal of the old rows by itself.
    pub has_emptied: bool,
    /// Whether MySQL has got tables under the names of the stages.
    pub has_swap_tables: bool,
}

/// All are of one login. Their stages are removed afterwards.
pub async fn publish(all: Vec<Staged>, progress: &CommitProgress) -> Result<Published> {
    let Some(first) = all.first() else { return Ok(Published::default()) };
    let mut publication = Publication {
        all: &all,
        published: Published::default(),
        current: None,
        evidence: None,
        has_emptied: false,
        has_swap_tables: false,
    };
    let mut attempts = 0;
    let outcome = loop {
        attempts += 1;
        publication.current = None;
        publication.evidence = None;
        break match publication.run(first, progress).await {
            Ok(()) => Ok(publication.published),
            Err(error) if error.sqlstate == error::DEADLOCK && attempts < ATTEMPTS_MAX => continue,
            Err(error)
                if error.sqlstate == error::CONNECTION_LOST
                    && let Some(evidence) = &publication.evidence =>
            {
                progress.report("waiting for the database", None);
                match was_published(&all, first, evidence).await {
                    Some(true) => Ok(publication.published),
                    Some(false) => Err(explained(error, &publication).await),
                    None => Err(unknown(&error)),
                }
            }
            Err(error) => Err(explained(error, &publication).await),
        };
    };
    let has_swap_tables = publication.has_swap_tables;
    for staged in all {
        if has_swap_tables && staged.spool.is_some() {
            stage::remove(&staged.write.endpoint, &staged.name).await;
        }
        if outcome.is_ok() {
            staged.write.id.iter().for_each(ids::WriteId::keep);
            staged.remove().await;
        } else {
            staged.abandon().await;
        }
    }
    outcome
}

async fn explained(mut error: SourceError, publication: &Publication<'_>) -> SourceError {
    if let Some(staged) = publication.current {
        let (write, stage) = (&staged.write, &staged.name.rows().name);
        // The user knows the table by its own name.
        for (temporary, own) in [
            (format!("{stage}_0"), format!("{}_pkey", write.table.name)),
            (format!("{stage}_new"), write.table.name.clone()),
        ] {
            error.message = error.message.replace(&temporary, &own);
        }
        match error.sqlstate {
            error::BAD_VALUE => {
                if write.endpoint.dialect == Dialect::Postgres
                    && staged.spool.is_none()
                    && let Some(column) = staged.misfit_column().await
                {
                    error.message += &format!(" in the column {column} of {}", write.table);
                }
                error.message += "; cast or correct the values, or change the column's type";
            }
            error::DUPLICATE_KEY
                if !write.options.merges_duplicates() && !matches!(write.mode, Mode::Change(_)) =>
            {
                error.message += "; the option onConflict can ignore, replace or update such rows";
            }
            error::UNSUPPORTED if error.message.contains("truncate") => {
                error.message += "; use DELETE and an append in one transaction";
            }
            error::CONSTRAINT => error.message = error.message.replace(stage, &write.table.name),
            _ => {}
        }
    }
    let state =
        if publication.has_emptied { "The table has lost its old rows" } else { "No table has changed" };
    SourceError::new(error.sqlstate, format!("{}. {state}", error.message))
}

fn unknown(error: &SourceError) -> SourceError {
    let message = format!(
        "{}. The commit may or may not have happened, in all its tables or in none; look at the rows, or run a write that has a \
         write id again",
        error.message
    );
    SourceError::new(error::OUTCOME_UNKNOWN, message)
}

/// Our writers take turns at a table, so each sees the definition and the write ids that the one before has left.
pub(super) async fn lock_tables(client: &mut Connection, all: &[Staged]) -> Result<()> {
    let dialect = client.dialect();
    let tables: BTreeSet<&TableName> = all.iter().map(|staged| &staged.write.table).collect();
    let begin = match dialect {
        Dialect::Postgres => "BEGIN ISOLATION LEVEL READ COMMITTED",
        // Its gap locks keep others from inserting a key between an upsert's two statements.
        Dialect::MySql => "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ",
        Dialect::Sqlite => "BEGIN IMMEDIATE",
    };
    client.execute(begin).await?;
    if dialect == Dialect::MySql {
        client.execute("SET SESSION sql_safe_updates = 0").await?;
    }
    for table in tables {
        client.query(&lock(dialect, &table.to_string(), true)).await?;
    }
    Ok(())
}

impl<'a> Publication<'a> {
    async fn run(&mut self, first: &'a Staged, shown: &CommitProgress) -> Result<()> {
        let endpoint = &first.write.endpoint;
        shown.report("waiting for the table", None);
        let mut client = endpoint.connect().await?;
        let progress = Progress::new(shown, endpoint, &mut client).await?;
        for staged in self.all {
            if endpoint.dialect == Dialect::Sqlite {
                let (file, name) =
                    (Dialect::Sqlite.text(&staged.name.file(endpoint)), &staged.name.rows().name);
                client.execute(&format!("ATTACH {file} AS {name}")).await?;
            }
            if staged.write.id.is_some() {
                ids::create_table(&mut client, &staged.write.table).await?;
            }
        }
        lock_tables(&mut client, self.all).await?;
        match endpoint.dialect {
            Dialect::MySql => self.run_in_mysql(&mut client, first, progress).await,
            _ => self.transaction(&mut client, &[], progress).await,
        }
    }

    /// Whether the write has to be left out, because another driver has published it meanwhile.
    pub async fn is_repeated(&mut self, client: &mut Connection, staged: &Staged) -> Result<bool> {
        let (write, Some(id)) = (&staged.write, &staged.write.id) else { return Ok(false) };
        let is_repeated = id.is_published(client, &write.table).await?;
        let notice = id.skipped(&write.table);
        if is_repeated && !self.published.notices.contains(&notice) {
            self.published.notices.push(notice);
        }
        Ok(is_repeated)
    }

    /// Applies all writes in the open transaction, and commits it. `created` are the stages whose tables were just created or emptied.
    pub async fn transaction(
        &mut self,
        client: &mut Connection,
        created: &[&TableName],
        progress: Progress<'_>,
    ) -> Result<()> {
        let dialect = client.dialect();
        let mut renumbered = Vec::new();
        for staged in self.all {
            let write = &staged.write;
            self.current = Some(staged);
            if self.is_repeated(client, staged).await? {
                continue;
            }
            progress.watch("checking rows", None, staged.verify(client)).await?;
            let existing = staged.existing(client).await?;
            let method = if created.contains(&staged.name.rows()) {
                Method::Insert { empties: false }
            } else {
                write.method(existing.as_ref())?
            };
            match (method, &write.mode, existing.as_ref().map(|existing| &existing.info)) {
                (Method::Create, _, _) if dialect == Dialect::MySql => {
                    return Err(super::swap::mixed(&write.table));
                }
                (Method::Create, _, old) => staged.create_table(client, old, progress).await?,
                (Method::Insert { empties }, ..) if let Some(existing) = &existing => {
                    staged.insert(client, existing, empties, progress).await?;
                    if empties && write.restarted_counter(&existing.info).is_some() {
                        renumbered.push(write);
                    }
                }
                (Method::Change, Mode::Change(changes), Some(info)) => {
                    staged.add_partitions(client).await?;
                    self.published.counts = staged.change(client, changes, info, progress).await?;
                }
                _ => {}
            }
            if let Some(id) = &write.id {
                client
                    .execute(&id.record(dialect, &write.table.sibling(WRITES), &write.table, staged.rows()))
                    .await?;
            }
        }
        self.current = None;
        self.evidence = Some(Evidence::leave(client, self.all).await?);
        client.execute("COMMIT").await?;

        for write in renumbered {
            self.published.notices.extend(write.set_counter_back(client).await);
        }
        Ok(())
    }
}

impl Staged {
    /// Times that were read from the table may go back into it.
    async fn check_drops_no_date(&self, client: &mut Connection, existing: &Existing) -> Result<()> {
        let write = &self.write;
        for (field, column) in Vec::from_iter(write.pairs(&existing.columns)) {
            if !write.is_time_of_day(column)
                || !matches!(field.data_type, DataType::Timestamp | DataType::TimestampNtz)
            {
                continue;
            }

            let has_date = match &self.spool {
                Some(spool) => spool.columns_with_dates.contains(&field.name),
                None => {
                    let query = format!(
                        "SELECT 1 FROM (SELECT * FROM {}) s WHERE {} NOT BETWEEN '1969-12-31' AND '1970-01-03' LIMIT 1",
                        self.counted(),
                        client.dialect().quote(&field.name)
                    );
                    client.number(&query).await? == 1
                }
            };
            if has_date {
                let what = format!(
                    "changing {} from TIME to TIMESTAMP while other objects depend on {}",
                    column.name, write.table
                );
                return Err(crate::error::unsupported(
                    what,
                    "alter the column, or let the database drop the dates with truncate=true",
                ));
            }
        }
        Ok(())
    }

    pub(super) async fn existing(&self, client: &mut Connection) -> Result<Option<Existing>> {
        let (write, dialect) = (&self.write, client.dialect());
        let Some(mut existing) = write.existing(client).await? else { return Ok(None) };
        if existing.info.has_dependents && !write.options.truncate {
            self.check_drops_no_date(client, &existing).await?;
        }

        let is_required =
            |name: &str| existing.info.column(name, &write.table).is_ok_and(|column| column.is_required);
        let has_refused_null = match &self.spool {
            Some(spool) => spool.columns_with_nulls.iter().any(|name| is_required(name)),
            None if matches!(write.mode, Mode::Overwrite) => {
                let doubtful = write.fields.iter().filter(|field| field.nullable && is_required(&field.name));
                let nulls = doubtful.map(|field| format!("{} IS NULL", dialect.quote(&field.name)));
                self.has_row(client, &Vec::from_iter(nulls).join(" OR ")).await?
            }
            None => false,
        };

        let rounded = self.rounded_column(client, &existing).await?;
        if let Some(name) = rounded.filter(|_| existing.info.has_dependents) {
            let what = format!("rounding the times of {name} while other objects depend on {}", write.table);
            let instead = "cut them with date_trunc, or let the database round them with truncate=true";
            return Err(crate::error::unsupported(what, instead));
        }
        existing.refuses_rows = has_refused_null || rounded.is_some();
        Ok(Some(existing))
    }

    /// A column whose type in the table would round a new time, where Spark's overwrite replaces that type.
    async fn rounded_column(&self, client: &mut Connection, existing: &Existing) -> Result<Option<&str>> {
        let write = &self.write;
        if !matches!(write.mode, Mode::Overwrite) || write.options.truncate {
            return Ok(None);
        }

        let is_time =
            |field: &&Field| matches!(field.data_type, DataType::Timestamp | DataType::TimestampNtz);
        for field in write.fields.iter().filter(is_time) {
            let column = existing.info.column(&field.name, &write.table).ok();
            let Some(step) = column.and_then(|column| column.time_step) else { continue };
            let is_rounded = match &self.spool {
                Some(spool) => spool.time_steps.get(&field.name).is_some_and(|own| *own < step),
                None => {
                    let name = client.dialect().quote(&field.name);
                    self.has_row(client, &format!("extract(microseconds FROM {name})::int % {step} <> 0"))
                        .await?
                }
            };
            if is_rounded {
                return Ok(Some(&field.name));
            }
        }
        Ok(None)
    }

    /// Whether a staged row meets this condition. None meets an empty one.
    async fn has_row(&self, client: &mut Connection, condition: &str) -> Result<bool> {
        let query = format!("SELECT 1 FROM (SELECT * FROM {}) s WHERE {condition} LIMIT 1", self.counted());
        Ok(!condition.is_empty() && client.number(&query).await? == 1)
    }

    /// Fails unless every chunk that counts is there, whole. Rows of other attempts are kept out.
    pub(super) async fn verify(&self, client: &mut Connection) -> Result<()> {
        if self.spool.is_some() {
            return Ok(());
        }

        let (dialect, rows) = (client.dialect(), self.name.rows().sql(client.dialect()));
        let tag = if dialect == Dialect::Postgres { "xmin" } else { TAG };
        if dialect == Dialect::Postgres {
            // A late attempt could still commit.
            client
                .execute(&format!(
                    "{}; LOCK TABLE {rows} IN SHARE ROW EXCLUSIVE MODE",
                    stage::end_loaders(&self.name)
                ))
                .await?;
        }
        let counts = client.query(&format!("SELECT {tag}, count(*) FROM {rows} GROUP BY {tag}")).await?;
        let count = |row: &Vec<String>| Some((row.first()?.parse().ok()?, row.get(1)?.parse().ok()?));
        let counts: BTreeMap<i64, u64> = counts.iter().filter_map(count).collect();
        if self.chunks.iter().any(|(tag, rows)| counts.get(tag) != Some(rows)) {
            let message = format!(
                "{} has lost staged rows, as it does in a crash; run the write again",
                self.write.endpoint
            );
            return Err(SourceError::new(error::OTHER, message));
        }
        let others =
            Vec::from_iter(counts.keys().filter(|tag| !self.chunks.contains_key(tag)).map(i64::to_string));
        if dialect == Dialect::Postgres && !others.is_empty() {
            client
                .execute(&format!("DELETE FROM {rows} WHERE xmin = ANY ('{{{}}}'::xid[])", others.join(",")))
                .await?;
        }
        Ok(())
    }

    async fn insert(
        &self,
        client: &mut Connection,
        existing: &Existing,
        empties: bool,
        progress: Progress<'_>,
    ) -> Result<()> {
        let (write, dialect) = (&self.write, client.dialect());
        let info = &existing.info;
        let table = write.table.sql(dialect);
        if dialect == Dialect::Postgres && (empties || write.options.on_conflict != OnConflict::Fail) {
            // Readers go on. Another writer could add a key between the two statements.
            let lock = format!("LOCK TABLE {table} IN SHARE ROW EXCLUSIVE MODE");
            progress.watch("waiting for the table", None, client.execute(&lock)).await?;
        }
        if empties {
            let is_postgres = dialect == Dialect::Postgres;
            let only =
                if is_postgres && !info.is_partitioned && !write.options.is_delete { "ONLY " } else { "" };
            let empty = match (is_postgres, existing.needs_truncate) {
                (true, _) if write.options.cascade_truncate => format!("TRUNCATE {only}{table} CASCADE"),
                (true, true) => format!("TRUNCATE {only}{table}"),
                (false, true) => return Err(super::swap::not_atomic(&write.table)),
                // After TRUNCATE, a reader with an older snapshot would see an empty table.
                (_, false) => format!("DELETE FROM {only}{table}"),
            };
            progress.watch("deleting old rows", None, client.execute(&empty)).await?;
        }
        self.add_partitions(client).await?;
        self.fill(client, &write.table, info, empties, progress).await
    }
}
