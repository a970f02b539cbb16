//! One connection, with what reads and writes need of any database.

mod cells;
mod mysql;
pub mod postgres;
mod sqlite;
mod tls;

pub use postgres::types::oid;
pub use sqlite::open as open_sqlite;

use crate::column::{Column, TypeOptions};
use crate::error::{Result, UNREACHABLE, of_server, unsupported};
use crate::statements::StatementResult;
use crate::values::BatchBuilder;
use crate::{Dialect, Endpoint};
use arrow::array::RecordBatch;
use async_trait::async_trait;
use firesteel_types::DataType;
use std::time::Duration;
use tokio::sync::mpsc::Sender;

/// A row of a small result, as text. NULL is empty.
pub type Row = Vec<String>;
pub type Connection = Box<dyn Client>;

#[async_trait]
pub trait Client: Send {
    fn dialect(&self) -> Dialect;

    /// Returns how many rows the last statement has matched.
    async fn execute(&mut self, sql: &str) -> Result<u64>;

    async fn query(&mut self, sql: &str) -> Result<Vec<Row>>;

    /// Call it before a statement that may change the session's settings, such as a user's own.
    async fn use_session(&mut self) -> Result<()> {
        Ok(())
    }

    /// A user's statement, with nothing around it.
    async fn run_verbatim(&mut self, _sql: &str) -> Result<StatementResult> {
        Err(unsupported(
            format!("DriverManager for {}", self.dialect().name()),
            "use Python's module sqlite3",
        ))
    }

    /// The columns of a query, which does not run. `custom` gives the type that a column is to be read as, if not its own.
    async fn describe(
        &mut self,
        query: &str,
        types: TypeOptions,
        custom: &CustomTypes,
    ) -> Result<Vec<Column>>;

    /// Sends all rows of a query, or stops when nobody receives them.
    async fn read(&mut self, scan: Scan, batches: Sender<RecordBatch>) -> Result<()>;

    /// Adds rows to a table as fast as the database takes them. `tag` is the value of one more column, the last of `columns`.
    async fn load(
        &mut self,
        table: &str,
        columns: &str,
        batches: &[RecordBatch],
        tag: Option<i64>,
    ) -> Result<()>;

    /// Adds rows by plain `INSERT`s, which the server converts and checks as it does Spark's.
    async fn insert(&mut self, template: &InsertTemplate, batch: &RecordBatch) -> Result<()> {
        self.load(&template.table, &template.columns, std::slice::from_ref(batch), None).await
    }
}

pub type CustomTypes = std::collections::BTreeMap<String, DataType>;

/// The parts of an `INSERT`, as SQL.
pub struct InsertTemplate {
    pub table: String,
    pub columns: String,
    pub overriding: &'static str,
    /// What follows each parameter of a row in PostgreSQL.
    pub casts: Vec<String>,
}

pub struct Scan {
    pub query: String,
    pub columns: Vec<Column>,
    pub types: TypeOptions,
    pub rows: BatchBuilder,
}

impl dyn Client {
    /// The first value of a query's result.
    pub async fn value(&mut self, sql: &str) -> Result<Option<String>> {
        Ok(self.query(sql).await?.into_iter().flatten().next())
    }

    /// The first value, or 0.
    pub async fn number(&mut self, sql: &str) -> Result<i64> {
        Ok(self.value(sql).await?.and_then(|text| text.parse().ok()).unwrap_or(0))
    }

    pub async fn execute_all(&mut self, statements: &[String]) -> Result<()> {
        for statement in statements {
            self.execute(statement).await?;
        }
        Ok(())
    }
}

impl Endpoint {
    /// Creates no SQLite file.
    pub(crate) async fn connect(&self) -> Result<Connection> {
        let connect = async {
            match self.dialect {
                Dialect::Postgres => Ok(Box::new(postgres::open(self).await?) as Connection),
                Dialect::MySql => mysql::connect(self).await,
                Dialect::Sqlite => sqlite::open(self, &self.database, false),
            }
        };
        self.within_timeout(connect).await
    }

    /// Follows `connectionTimeZone=SERVER`. Connections that are made afterwards convert times by that zone.
    pub(crate) async fn learn_zone(&mut self, client: &mut Connection) -> Result<()> {
        if self.session.asks_for_zone {
            self.time_zone = mysql::session_zone(client).await?;
        }
        Ok(())
    }

    pub(crate) async fn within_timeout<T>(&self, connect: impl Future<Output = Result<T>>) -> Result<T> {
        let silent =
            || of_server(&self.to_string(), UNREACHABLE, &format!("no answer in {} s", self.connect_seconds));
        let tries = (1 + self.fallbacks.len()) * self.session.server_types.len().max(1);
        tokio::time::timeout(Duration::from_secs(self.connect_seconds.saturating_mul(tries as u64)), connect)
            .await
            .map_err(|_| silent())?
    }
}

/// An error with its causes.
fn causes(error: &(dyn std::error::Error + 'static)) -> String {
    let mut text = String::new();
    for cause in std::iter::successors(Some(error), |error| error.source()).map(ToString::to_string) {
        if !text.contains(&cause) {
            text = if text.is_empty() { cause } else { format!("{text}: {cause}") };
        }
    }
    text
}
