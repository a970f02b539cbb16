//! The database of a SQL catalog: SQLite or PostgreSQL, for a thread that may block.

use firesteel_jdbc::statements::ScriptConnection;
use firesteel_lake::error::invalid;
use firesteel_lake::{Properties, Result};
use firesteel_types::Condition;
use rusqlite::params_from_iter;
use std::time::Duration;
use tokio::runtime::Handle;

pub type SqlResult<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

const TABLES: &str = "
    CREATE TABLE IF NOT EXISTS iceberg_tables (
        catalog_name VARCHAR(255) NOT NULL, table_namespace VARCHAR(255) NOT NULL, table_name VARCHAR(255) NOT NULL,
        metadata_location VARCHAR(1000), previous_metadata_location VARCHAR(1000), iceberg_type VARCHAR(5),
        PRIMARY KEY (catalog_name, table_namespace, table_name));
    CREATE TABLE IF NOT EXISTS iceberg_namespace_properties (
        catalog_name VARCHAR(255) NOT NULL, namespace VARCHAR(255) NOT NULL, property_key VARCHAR(255), property_value VARCHAR(1000),
        PRIMARY KEY (catalog_name, namespace, property_key));";
/// Iceberg's own among the `jdbc.*` properties. The others are the driver's.
const CATALOG_PROPERTIES: [&str; 3] = ["schema-version", "strict-mode", "init-catalog-tables"];

#[derive(Clone)]
pub enum Server {
    Sqlite {
        file: String,
    },
    /// With the options of the format `jdbc`.
    Postgres(Properties),
}

/// For messages, too. PostgreSQL's options hold a password, and its errors name the server.
impl std::fmt::Debug for Server {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Sqlite { file } => write!(f, "the database {file}"),
            Self::Postgres(_) => f.write_str("its database"),
        }
    }
}

impl Server {
    pub fn new(catalog: &str, uri: &str, properties: &Properties) -> Result<Self> {
        if uri.starts_with("jdbc:postgresql:") {
            let given = properties
                .iter()
                .filter_map(|(key, value)| Some((key.strip_prefix("jdbc.")?.to_lowercase(), value.clone())));
            let given = given.filter(|(key, _)| !CATALOG_PROPERTIES.contains(&key.as_str()));
            return Ok(Self::Postgres(given.chain([("url".to_owned(), uri.to_owned())]).collect()));
        }

        let Some(file) = uri.strip_prefix("jdbc:sqlite:") else {
            let kind = uri
                .split(':')
                .nth(1)
                .filter(|kind| kind.chars().all(char::is_alphanumeric))
                .unwrap_or("this database");
            return Err(Condition::unsupported(format!("an Iceberg catalog in {kind}"))
                .instead("jdbc:postgresql://HOST/DATABASE, jdbc:sqlite:FILE, or a REST catalog"));
        };
        if file.contains(":memory:") || file.contains("mode=memory") || file.is_empty() {
            return Err(invalid(format!(
                "the catalog {catalog} needs a file: each statement opens the database anew"
            )));
        }
        Ok(Self::Sqlite { file: file.to_owned() })
    }

    /// A connection within a transaction, to a database that has the catalog's tables. Dropped, it rolls back.
    pub fn begin(&self, writes: bool) -> SqlResult<Connection> {
        match self {
            Self::Sqlite { file } => {
                let sqlite = rusqlite::Connection::open(file)?;
                sqlite.busy_timeout(Duration::from_secs(60))?;
                sqlite.execute_batch(TABLES)?;
                sqlite.execute_batch(if writes { "BEGIN IMMEDIATE" } else { "BEGIN" })?;
                Ok(Connection::Sqlite(sqlite))
            }
            Self::Postgres(options) => {
                let opened = Handle::current()
                    .block_on(ScriptConnection::open(options.clone(), &Properties::new()))?;
                let mut connection = Connection::Postgres(Box::new(opened));

                // IF NOT EXISTS needs the right to create, and fails for the second of two at once.
                let is_new = "SELECT 1 WHERE to_regclass('iceberg_tables') IS NULL OR to_regclass('iceberg_namespace_properties') IS NULL";
                if !connection.run(is_new, &[])?.rows.is_empty() {
                    connection.run(
                        &format!("SELECT pg_advisory_xact_lock(hashtext('iceberg_tables')); {TABLES}"),
                        &[],
                    )?;
                }
                connection
                    .run("BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL lock_timeout = '60s'", &[])?;
                Ok(connection)
            }
        }
    }
}

pub enum Connection {
    Sqlite(rusqlite::Connection),
    Postgres(Box<ScriptConnection>),
}

pub struct Answer {
    pub columns: Vec<String>,
    /// NULL is empty.
    pub rows: Vec<Vec<String>>,
    pub changed: u64,
}

impl Connection {
    /// `?1` to `?9` stand for the parameters.
    pub fn run(&mut self, sql: &str, parameters: &[&str]) -> SqlResult<Answer> {
        match self {
            Self::Sqlite(sqlite) => {
                let mut statement = sqlite.prepare(sql)?;
                let columns = Vec::from_iter(statement.column_names().map(str::to_owned));
                let texts = |row: &rusqlite::Row<'_>| {
                    (0..columns.len())
                        .map(|index| Ok(row.get::<_, Option<String>>(index)?.unwrap_or_default()))
                        .collect()
                };
                let rows = statement
                    .query_map(params_from_iter(parameters), texts)?
                    .collect::<rusqlite::Result<_>>()?;
                Ok(Answer { columns, rows, changed: sqlite.changes() })
            }
            Self::Postgres(postgres) => {
                let mut pieces = sql.split('?');
                let mut parts = Vec::from_iter(pieces.next().map(str::to_owned));
                for piece in pieces {
                    let (number, rest) = piece.split_at(1);
                    parts.extend([parameters[number.parse::<usize>()? - 1].to_owned(), rest.to_owned()]);
                }

                let result = Handle::current().block_on(postgres.run(&parts))?;
                let rows = result
                    .rows
                    .into_iter()
                    .map(|row| row.into_iter().map(Option::unwrap_or_default).collect());
                Ok(Answer { columns: result.columns, rows: rows.collect(), changed: result.count })
            }
        }
    }
}
