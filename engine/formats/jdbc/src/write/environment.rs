//! What an administrator has set up around a table, as far as a write has to respect it.

use crate::client::Connection;
use crate::error::{NO_RIGHT, NO_TABLE, Result};
use crate::{Dialect, TableName};

/// Of the target's schema.
#[derive(Debug, Clone, Copy, Default)]
pub struct Environment {
    /// Whether the user lacks a right to create, rename or drop a staging table.
    pub forbids_staging: bool,
    /// Whether others would notice a staging table: by MySQL's binlog, or by an event trigger.
    pub observes_staging: bool,
    /// Whether a publication of PostgreSQL has each new table that is not `UNLOGGED`.
    pub publishes_new_tables: bool,
}

impl Environment {
    pub async fn of(client: &mut Connection, table: &TableName) -> Result<Self> {
        match client.dialect() {
            Dialect::Postgres => Self::of_postgres(client, table).await,
            Dialect::MySql => Self::of_mysql(client, table).await,
            Dialect::Sqlite => Ok(Self::default()),
        }
    }

    async fn of_postgres(client: &mut Connection, table: &TableName) -> Result<Self> {
        let schema = Dialect::Postgres.text(table.schema.as_deref().unwrap_or_default());
        // By pg_depend, because servers before 15 have no pg_publication_namespace.
        let query = format!(
            "SELECT NOT has_schema_privilege(n.oid, 'CREATE'), \
             EXISTS (SELECT FROM pg_event_trigger WHERE evtenabled <> 'D'), \
             EXISTS (SELECT FROM pg_publication WHERE puballtables) OR EXISTS (SELECT FROM pg_depend \
               WHERE refclassid = n.tableoid AND refobjid = n.oid \
               AND classid = to_regclass('pg_publication_namespace')) \
             FROM pg_namespace n WHERE nspname = {schema}"
        );

        let row = client.query(&query).await?.concat();
        let flag = |index: usize| row.get(index).is_some_and(|value| value == "t");
        Ok(Self { forbids_staging: flag(0), observes_staging: flag(1), publishes_new_tables: flag(2) })
    }

    async fn of_mysql(client: &mut Connection, table: &TableName) -> Result<Self> {
        // The server checks the rights before it misses the table. Its catalog lacks those that come from roles.
        let absent = table.sibling("firesteel_stage_absent").sql(Dialect::MySql);
        let forbids_staging = is_denied(client, &format!("SELECT 1 FROM {absent}")).await?
            || is_denied(client, &format!("ALTER TABLE {absent} RENAME {absent}")).await?;

        let observes_staging = client.number("SELECT @@log_bin AND @@sql_log_bin").await? == 1;
        Ok(Self { forbids_staging, observes_staging, publishes_new_tables: false })
    }
}

async fn is_denied(client: &mut Connection, statement: &str) -> Result<bool> {
    match client.execute(statement).await {
        Err(error) if [NO_RIGHT, NO_TABLE].contains(&error.sqlstate) => Ok(error.sqlstate == NO_RIGHT),
        outcome => outcome.map(|_| false),
    }
}

/// Whether a `DELETE` of all rows would fail, or do anything else than Spark's `TRUNCATE` or `DROP`.
pub async fn delete_differs(client: &mut Connection, table: &TableName) -> Result<bool> {
    let dialect = client.dialect();
    let name = dialect.text(&table.name);
    let query = match dialect {
        // In tgtype, 8 is DELETE and 32 is TRUNCATE.
        Dialect::Postgres => format!(
            "SELECT count(*) FROM to_regclass({}) target, pg_class c JOIN pg_namespace n ON n.oid = relnamespace \
             WHERE (c.oid = target OR c.oid IN (SELECT relid FROM pg_partition_tree(target))) \
             AND (relkind = 'v' OR row_security_active(c.oid) OR NOT has_table_privilege(target, 'DELETE') \
               OR EXISTS (SELECT FROM pg_trigger WHERE tgrelid = c.oid AND NOT tgisinternal AND tgtype & 40 <> 0) \
               OR EXISTS (SELECT FROM pg_rewrite WHERE ev_class = c.oid AND ev_type = '4') \
               OR (nspname, relname) IN (SELECT schemaname, tablename FROM pg_publication_tables) \
             OR EXISTS (SELECT FROM pg_partition_ancestors(c.oid) a JOIN pg_publication_rel ON prrelid = a.relid))",
            dialect.text(&table.sql(dialect))
        ),
        Dialect::MySql => {
            let explain = format!("EXPLAIN DELETE FROM {}", table.sql(dialect));
            if is_denied(client, &explain).await? || has_hidden_trigger(client, table, &explain).await? {
                return Ok(true);
            }
            format!(
                "SELECT count(*) FROM information_schema.triggers WHERE event_manipulation = 'DELETE' \
                 AND event_object_schema = {} AND event_object_table = {name}",
                dialect.text(table.schema.as_deref().unwrap_or_default())
            )
        }
        Dialect::Sqlite => format!(
            "SELECT count(*) FROM main.sqlite_schema WHERE type = 'trigger' AND tbl_name = {name} COLLATE NOCASE \
             AND substr(sql, 1, instr(upper(sql), 'BEGIN')) LIKE '%DELETE%ON%'"
        ),
    };
    Ok(client.number(&query).await? > 0)
}

/// MySQL's catalog hides triggers from a user without the right `TRIGGER`. But planning a `DELETE` locks and
/// unlocks the tables that they use, beside the target and those that refer to it.
/// `explain` has run before, so that the data dictionary is cached.
async fn has_hidden_trigger(client: &mut Connection, table: &TableName, explain: &str) -> Result<bool> {
    let before = table_locks(client).await?;
    client.execute(explain).await?;
    let others = (table_locks(client).await? - before) / 2 - 1;

    let references = format!(
        "SELECT count(*) FROM information_schema.referential_constraints \
         WHERE unique_constraint_schema = {} AND referenced_table_name = {}",
        Dialect::MySql.text(table.schema.as_deref().unwrap_or_default()),
        Dialect::MySql.text(&table.name)
    );
    Ok(others > 0 && others > client.number(&references).await?)
}

async fn table_locks(client: &mut Connection) -> Result<i64> {
    let row = client.query("SHOW SESSION STATUS LIKE 'Handler_external_lock'").await?.concat();
    Ok(row.last().and_then(|count| count.parse().ok()).unwrap_or(0))
}
