//! New tables in MySQL, where DDL commits. They are filled under other names, and one `RENAME TABLE` publishes them all.

use super::Staged;
use super::ids::COLUMNS;
use super::method::Method;
use super::outcome::Evidence;
use super::progress::Progress;
use super::publish::Publication;
use super::stage::{lock, remove_abandoned};
use crate::client::Connection;
use crate::error::{Result, unsupported};
use crate::table_info::TableInfo;
use crate::{Dialect, TableName};
use firesteel_sources::SourceError;

const MYSQL: Dialect = Dialect::MySql;

pub fn mixed(table: &TableName) -> SourceError {
    unsupported(
        format!("in MySQL, replacing the columns of {table} in a transaction that also changes rows"),
        "keep its columns with truncate=true, or overwrite it by itself",
    )
}

pub fn not_atomic(table: &TableName) -> SourceError {
    unsupported(
        format!("in MySQL, a transaction that has to truncate or drop {table}"),
        "overwrite it by itself, or use DELETE",
    )
}

impl<'a> Publication<'a> {
    /// As Spark does, where triggers or missing rights leave no atomic way. The new rows are all computed by now.
    async fn empty_first(&mut self, client: &mut Connection, verb: &str, table: &TableName) -> Result<()> {
        if self.all.len() > 1 {
            return Err(not_atomic(table));
        }

        let emptied = client.execute(&format!("{verb} TABLE {}", table.sql(MYSQL))).await;
        self.has_emptied |= emptied.as_ref().err().is_none_or(|error| error.is_retryable);
        self.published.notices.push(format!(
            "{table} was overwritten in two steps, with {verb}, because of a trigger or a missing right"
        ));
        emptied.map(drop)
    }

    pub(super) async fn run_in_mysql(
        &mut self,
        client: &mut Connection,
        first: &'a Staged,
        progress: Progress<'_>,
    ) -> Result<()> {
        let (mut new, mut changes_rows) = (Vec::<(&Staged, Option<TableInfo>)>::new(), false);
        let mut empty = Vec::new();
        let mut prefers_rows = false;
        for staged in self.all {
            let write = &staged.write;
            if write.id.is_some() {
                // A driver may have died after its RENAME, with the id still in its receipt.
                remove_abandoned(client, &write.endpoint, &write.table).await;
            }
            if self.is_repeated(client, staged).await? {
                continue;
            }
            let existing = staged.existing(client).await?;
            match write.method(existing.as_ref())? {
                Method::Create if new.iter().all(|(earlier, _)| earlier.write.table != write.table) => {
                    let mut old = existing.map(|existing| existing.info);
                    if staged.spool.is_some() && write.environment.forbids_staging && old.take().is_some() {
                        self.empty_first(client, "DROP", &write.table).await?;
                    }
                    // Readers of the binlog have to see the rows arrive under the table's own name.
                    prefers_rows |= staged.spool.is_some();
                    new.push((staged, old));
                }
                Method::Insert { empties: true }
                    if existing.as_ref().is_some_and(|existing| existing.needs_truncate) =>
                {
                    staged.verify(client).await?;
                    self.empty_first(client, "TRUNCATE", &write.table).await?;
                    empty.push(staged.name.rows());
                }
                Method::Skip => {}
                _ => changes_rows = true,
            }
        }
        if !changes_rows && new.iter().any(|(_, old)| old.is_some() || !prefers_rows) {
            return self.swap(client, first, &new, progress).await;
        }
        if let Some((replacing, _)) = new.iter().find(|(_, old)| old.is_some()) {
            return Err(mixed(&replacing.write.table));
        }
        // Nothing renames and changes rows in one step. New tables are there first, empty, and get their rows with the others.
        let mut created = Vec::new();
        let outcome = async {
            for (staged, _) in &new {
                client.execute_all(&staged.write.definition(&staged.write.table, None)?).await?;
                created.push(*staged);
                empty.push(staged.name.rows());
            }
            client.execute("BEGIN").await?;
            self.transaction(client, &empty, progress).await
        }
        .await;
        if outcome.is_err() && client.execute("ROLLBACK").await.is_ok() {
            for table in created.iter().map(|staged| staged.write.table.sql(MYSQL)) {
                if client
                    .query(&format!("SELECT 1 FROM {table} LIMIT 1"))
                    .await
                    .is_ok_and(|rows| rows.is_empty())
                {
                    let _ = client.execute(&format!("DROP TABLE {table}")).await;
                }
            }
        }
        outcome
    }

    /// The same statement renames a table with each write's id, so that it tells whether the swap has happened.
    async fn swap(
        &mut self,
        client: &mut Connection,
        first: &'a Staged,
        new: &[(&'a Staged, Option<TableInfo>)],
        progress: Progress<'_>,
    ) -> Result<()> {
        self.has_swap_tables = true;
        let mut renames = Vec::new();
        let mut rename = |from: &TableName, to: &TableName| {
            renames.push(format!("{} TO {}", from.sql(MYSQL), to.sql(MYSQL)))
        };
        for staged in self.all {
            let (pending, filled) = (staged.name.part("pending"), staged.name.part("new"));
            let own = new.iter().find(|(own, _)| std::ptr::eq(*own, staged));
            if own.is_none() && !std::ptr::eq(staged, first) {
                continue;
            }
            if staged.spool.is_some() {
                // It has no lease, and others would take its tables for abandoned.
                client.query(&lock(MYSQL, &staged.name.rows().to_string(), true)).await?;
            }
            client
                .execute(&format!("DROP TABLE IF EXISTS {}, {}", pending.sql(MYSQL), filled.sql(MYSQL)))
                .await?;
            client.execute(&format!("CREATE TABLE {} {COLUMNS}", pending.sql(MYSQL))).await?;
            rename(&pending, &staged.name.part("receipt"));
            let Some((_, old)) = own else { continue };
            let write = &staged.write;
            self.current = Some(staged);
            progress.watch("checking rows", None, staged.verify(client)).await?;
            client.execute_all(&write.definition(&filled, old.as_ref())?).await?;
            staged.fill(client, &filled, &write.as_created(), true, progress).await?;
            if let Some(id) = &write.id {
                client.execute(&id.record(MYSQL, &pending, &write.table, staged.rows())).await?;
            }
            if old.is_some() {
                rename(&write.table, &staged.name.part("old"));
            }
            rename(&filled, &write.table);
        }
        self.current = None;
        self.evidence = Some(Evidence::Stage(first.name.clone()));
        client.execute(&format!("RENAME TABLE {}", renames.join(", "))).await?;
        // Before the tables' locks go, the next writer has to find the ids where it looks.
        for (staged, _) in new.iter().filter(|(staged, _)| staged.write.id.is_some()) {
            let (writes, receipt) =
                (staged.write.table.sibling(super::ids::WRITES), staged.name.part("receipt"));
            let _ = client
                .execute(&format!(
                    "INSERT IGNORE INTO {} SELECT * FROM {}",
                    writes.sql(MYSQL),
                    receipt.sql(MYSQL)
                ))
                .await;
        }
        Ok(())
    }
}
