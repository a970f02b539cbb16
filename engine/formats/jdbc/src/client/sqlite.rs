//! SQLite, in this process. Its calls block, so each runs on a thread for that.

use super::cells::{Cell, cell, misfit};
use super::{Client, Connection, CustomTypes, Row, Scan};
use crate::column::{Column, Comparison, TypeOptions, decimal};
use crate::error::{self, Result, of_server, other};
use crate::values::Value;
use crate::{Dialect, Endpoint, time};
use arrow::array::RecordBatch;
use arrow::datatypes::DataType as Arrow;
use async_trait::async_trait;
use firesteel_sources::SourceError;
use firesteel_sources::columnar::Zone;
use firesteel_types::DataType;
use rusqlite::types::ValueRef;
use rusqlite::{ErrorCode, InterruptHandle, OpenFlags, ffi};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::mpsc::Sender;

/// How long another connection's lock is waited for.
const BUSY_TIME: Duration = Duration::from_secs(120);
/// SQLite keeps a decimal as a double, and prints so many digits of it.
const DIGITS_MAX: usize = 15;

struct Sqlite {
    connection: Arc<Mutex<rusqlite::Connection>>,
    interrupt: InterruptHandle,
    server: String,
    zone: Zone,
}

/// `file` is the endpoint's own, or that of a staging table.
pub fn open(endpoint: &Endpoint, file: &str, creates: bool) -> Result<Connection> {
    let server = endpoint.to_string();
    let mut flags = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    flags.set(OpenFlags::SQLITE_OPEN_CREATE, creates);
    let connection = rusqlite::Connection::open_with_flags(file, flags).map_err(|error| {
        let message = format!(
            "{server}: {error}; check the path, and that the driver and all workers see its directory"
        );
        SourceError::new(error::UNREACHABLE, message)
    })?;
    connection.busy_timeout(BUSY_TIME).map_err(other)?;
    let (interrupt, zone) = (connection.get_interrupt_handle(), time::zone(&endpoint.time_zone));
    Ok(Box::new(Sqlite { connection: Arc::new(Mutex::new(connection)), interrupt, server, zone }))
}

/// A cancelled query must not keep its locks.
impl Drop for Sqlite {
    fn drop(&mut self) {
        self.interrupt.interrupt();
    }
}

enum Failure {
    Sqlite(rusqlite::Error),
    Own(SourceError),
}

impl From<rusqlite::Error> for Failure {
    fn from(error: rusqlite::Error) -> Self {
        Self::Sqlite(error)
    }
}

impl From<SourceError> for Failure {
    fn from(error: SourceError) -> Self {
        Self::Own(error)
    }
}

impl Sqlite {
    async fn run<T: Send + 'static>(
        &mut self,
        work: impl FnOnce(&rusqlite::Connection) -> Result<T, Failure> + Send + 'static,
    ) -> Result<T> {
        let connection = Arc::clone(&self.connection);
        let work = move || work(&connection.lock().unwrap_or_else(PoisonError::into_inner));
        tokio::task::spawn_blocking(work).await.map_err(other)?.map_err(|failure| match failure {
            Failure::Own(error) => error,
            // Its text would repeat the statement.
            Failure::Sqlite(rusqlite::Error::SqlInputError { msg, .. }) => {
                of_server(&self.server, error::SYNTAX, &msg)
            }
            Failure::Sqlite(error) => of_server(&self.server, sqlstate(&error), &error.to_string()),
        })
    }
}

fn sqlstate(failure: &rusqlite::Error) -> &'static str {
    match failure.sqlite_error().map(|error| (error.code, error.extended_code.get())) {
        Some((_, ffi::SQLITE_CONSTRAINT_PRIMARYKEY | ffi::SQLITE_CONSTRAINT_UNIQUE)) => error::DUPLICATE_KEY,
        Some((ErrorCode::ConstraintViolation, _)) => error::CONSTRAINT,
        Some((ErrorCode::TypeMismatch, _)) => error::BAD_VALUE,
        Some((ErrorCode::ReadOnly | ErrorCode::PermissionDenied, _)) => error::NO_RIGHT,
        _ if failure.to_string().starts_with("no such table") => error::NO_TABLE,
        _ => error::OTHER,
    }
}

#[async_trait]
impl Client for Sqlite {
    fn dialect(&self) -> Dialect {
        Dialect::Sqlite
    }

    async fn execute(&mut self, sql: &str) -> Result<u64> {
        let sql = sql.to_owned();
        self.run(move |connection| Ok(connection.execute_batch(&sql).map(|()| connection.changes())?)).await
    }

    async fn query(&mut self, sql: &str) -> Result<Vec<Row>> {
        let sql = sql.to_owned();
        self.run(move |connection| {
            let mut statement = connection.prepare(&sql)?;
            let count = statement.column_count();
            let text = |value: ValueRef<'_>| match value {
                ValueRef::Null => String::new(),
                ValueRef::Integer(number) => number.to_string(),
                ValueRef::Real(number) => number.to_string(),
                ValueRef::Text(bytes) | ValueRef::Blob(bytes) => String::from_utf8_lossy(bytes).into_owned(),
            };
            let rows =
                statement.query_map([], |row| (0..count).map(|at| row.get_ref(at).map(text)).collect())?;
            Ok(rows.collect::<Result<_, _>>()?)
        })
        .await
    }

    async fn describe(
        &mut self,
        query: &str,
        types: TypeOptions,
        custom: &CustomTypes,
    ) -> Result<Vec<Column>> {
        let (query, custom) = (query.to_owned(), custom.clone());
        self.run(move |connection| {
            let statement = connection.prepare(&query)?;
            let is_utf8 =
                connection.query_row("PRAGMA encoding", [], |row| row.get::<_, String>(0))? == "UTF-8";
            let column = |column: rusqlite::Column<'_>| {
                let (name, select) = (column.name().to_owned(), Dialect::Sqlite.quote(column.name()));
                let declared = declared_type(&column.decl_type().unwrap_or_default().to_uppercase(), types);
                let (data_type, comparison) = match (custom.get(&name), declared) {
                    (Some(custom), _) => (custom.clone(), Comparison::NullsOnly),
                    (None, Some((DataType::String, _))) if !is_utf8 => {
                        (DataType::String, Comparison::NullsOnly)
                    }
                    (None, Some(declared)) => declared,
                    // An expression has no type but those of its values.
                    (None, None) => {
                        let kinds = format!(
                            "SELECT coalesce(group_concat(DISTINCT typeof({select})), '') FROM ({query})"
                        );
                        let kinds: String = connection.query_row(&kinds, [], |row| row.get(0))?;
                        let types = [
                            ("blob", DataType::Binary),
                            ("text", DataType::String),
                            ("real", DataType::Double),
                            ("integer", DataType::Long),
                        ];
                        let found = types.into_iter().find(|(kind, _)| kinds.contains(kind));
                        (found.map_or(DataType::String, |(_, data_type)| data_type), Comparison::NullsOnly)
                    }
                };
                Ok(Column { name, data_type, select, wire_type: 0, comparison })
            };
            statement.columns().map(column).collect()
        })
        .await
    }

    async fn read(&mut self, scan: Scan, batches: Sender<RecordBatch>) -> Result<()> {
        let Scan { query, columns, mut rows, .. } = scan;
        self.run(move |connection| {
            let mut statement = connection.prepare(&query)?;
            let mut result = statement.query([])?;
            while let Some(row) = result.next()? {
                for at in 0..columns.len() {
                    let value = match row.get_ref(at)? {
                        ValueRef::Null => Value::Null,
                        ValueRef::Integer(number) => Value::Int(number),
                        ValueRef::Real(number) => Value::Float(number),
                        ValueRef::Text(bytes) | ValueRef::Blob(bytes) => Value::Bytes(bytes),
                    };
                    rows.push(at, value)?;
                }
                if rows.end_row() && rows.finish()?.is_some_and(|batch| batches.blocking_send(batch).is_err())
                {
                    return Ok(());
                }
            }
            rows.finish()?.into_iter().for_each(|batch| drop(batches.blocking_send(batch)));
            Ok(())
        })
        .await
    }

    async fn load(
        &mut self,
        table: &str,
        columns: &str,
        batches: &[RecordBatch],
        tag: Option<i64>,
    ) -> Result<()> {
        let count = batches.first().map_or(0, RecordBatch::num_columns);
        let values: Vec<String> =
            vec!["?".to_owned(); count].into_iter().chain(tag.map(|tag| tag.to_string())).collect();
        let insert = format!("INSERT INTO {table} ({columns}) VALUES ({})", values.join(", "));
        let (batches, is_utc) = (batches.to_vec(), matches!(self.zone, Zone::Fixed(0)));
        self.run(move |connection| {
            let mut insert = connection.prepare(&insert)?;
            for (batch, row) in batches.iter().flat_map(|batch| (0..batch.num_rows()).map(move |row| (batch, row))) {
                for at in 0..count {
                    let cell = match cell(batch, at, row, &Zone::Fixed(0))? {
                        // Without an offset it would be read as a time of the application's zone, which may have that time twice.
                        Cell::Text(time) if !is_utc && matches!(batch.column(at).data_type(), Arrow::Timestamp(_, Some(_))) => {
                            Cell::Text(format!("{time}+00:00").into())
                        }
                        cell => cell,
                    };
                    let value = match &cell {
                        Cell::Null => ValueRef::Null,
                        Cell::Int(number) => ValueRef::Integer(*number),
                        Cell::Float(number) => ValueRef::Real(*number),
                        Cell::Text(text) => ValueRef::Text(text.as_bytes()),
                        Cell::Bytes(bytes) => ValueRef::Blob(bytes),
                        Cell::Decimal(digits) => stored_decimal(digits).ok_or_else(|| {
                            let why = format!("{digits}, and SQLite keeps only {DIGITS_MAX} digits; round the column, or cast it to a string");
                            misfit(batch, at, &why)
                        })?,
                    };
                    insert.raw_bind_parameter(at + 1, value)?;
                }
                insert.raw_execute()?;
            }
            Ok(())
        })
        .await
    }
}

/// `None` if it would come back as another number.
fn stored_decimal(digits: &str) -> Option<ValueRef<'static>> {
    let short =
        if digits.contains('.') { digits.trim_end_matches('0').trim_end_matches('.') } else { digits };
    short.parse().map(ValueRef::Integer).ok().or_else(|| {
        let significant =
            short.trim_start_matches(['-', '0', '.']).bytes().filter(u8::is_ascii_digit).count();
        short.parse().map(ValueRef::Real).ok().filter(|_| significant <= DIGITS_MAX)
    })
}

/// By SQLite's rules of affinity, and by the names that new tables get. Dates have many spellings, which do not compare as text.
fn declared_type(declared: &str, types: TypeOptions) -> Option<(DataType, Comparison)> {
    let (name, arguments) = declared.trim_end_matches(')').split_once('(').unwrap_or((declared, ""));
    let numbers: Vec<i32> =
        arguments.split(',').filter_map(|number| number.trim().parse::<u8>().ok().map(i32::from)).collect();
    let has = |words: &[&str]| words.iter().any(|word| name.contains(word));
    let (same, nulls_only) = (Comparison::Same, Comparison::NullsOnly);
    Some(match (name.trim(), numbers.as_slice()) {
        ("BOOLEAN" | "BOOL" | "BIT", _) => (DataType::Boolean, nulls_only),
        ("TINYINT", _) => (DataType::Byte, same),
        ("SMALLINT", _) => (DataType::Short, same),
        ("FLOAT4", _) => (DataType::Float, nulls_only),
        ("INT", _) => (DataType::Integer, same),
        ("DECIMAL" | "NUMERIC", []) => (decimal(38, 18), nulls_only),
        ("DECIMAL" | "NUMERIC", [precision, scale @ ..]) => {
            (decimal(*precision, scale.first().copied().unwrap_or(0)), nulls_only)
        }
        ("DATE", _) => (DataType::Date, nulls_only),
        ("TIME", _) => (types.time(6), nulls_only),
        ("TIMESTAMP" | "DATETIME", _) => (types.timestamp().0, nulls_only),
        _ if has(&["INT"]) => (DataType::Long, same),
        _ if has(&["CHAR", "CLOB", "TEXT"]) => (DataType::String, same),
        _ if has(&["BLOB"]) => (DataType::Binary, nulls_only),
        _ if has(&["REAL", "FLOA", "DOUB"]) => (DataType::Double, same),
        _ => return None,
    })
}
