//! PostgreSQL. Rows travel by `COPY` in its binary format, both ways.

mod decode;
mod encode;
mod insert;
pub mod types;

use super::{Client, CustomTypes, InsertTemplate, Row, Scan, causes, tls};
use crate::column::{Column, TypeOptions};
use crate::endpoint::TlsMode;
use crate::error::{self, Result, of_server};
use crate::session::ServerType;
use crate::statements::StatementResult;
use crate::{Dialect, Endpoint, time};
use arrow::array::RecordBatch;
use async_trait::async_trait;
use bytes::Bytes;
use firesteel_sources::SourceError;
use firesteel_sources::columnar::Zone;
use firesteel_sources::shadow::REFUSED_STATE;
use futures::{SinkExt, TryStreamExt};
use std::pin::pin;
use std::time::Duration;
use tokio::sync::mpsc::Sender;
use tokio::task::AbortHandle;
use tokio_postgres::config::{ChannelBinding, SslMode, TargetSessionAttrs};
use tokio_postgres::types::Type;
use tokio_postgres::{Config, SimpleQueryMessage};
use tokio_postgres_rustls::MakeRustlsConnect;

/// Microseconds and days from 1970 to 2000, where PostgreSQL counts from.
pub const EPOCH: i64 = EPOCH_DAYS * time::DAY;
const EPOCH_DAYS: i64 = 10_957;

pub struct Postgres {
    pub client: tokio_postgres::Client,
    connection: AbortHandle,
    server: String,
    /// What follows `SET`, until the session has got it. Behind a pooler such as PgBouncer each transaction may
    /// have another session, which others use too. So each sets these anew, with `SET LOCAL`.
    settings: Vec<String>,
    /// The same for timeouts and a shadow run's ban on writes, which never go to the session.
    timeouts: Vec<String>,
    is_in_transaction: bool,
    /// The library keeps prepared statements for them, whose names would clash with the next client's.
    has_type_lookups: bool,
}

/// Closes the socket, so that a cancelled `COPY` is not read to its end.
impl Drop for Postgres {
    fn drop(&mut self) {
        // An idle connection says goodbye by itself, which keeps the server's log clean.
        let connection = self.connection.clone();
        if let Ok(runtime) = tokio::runtime::Handle::try_current() {
            runtime.spawn(async move {
                tokio::time::sleep(Duration::from_millis(100)).await;
                connection.abort();
            });
        }
    }
}

pub async fn open(endpoint: &Endpoint) -> Result<Postgres> {
    let mut config = Config::new();
    config.host(&endpoint.host).port(endpoint.port).user(&endpoint.user).dbname(&endpoint.database);
    config.application_name(&endpoint.application_name).ssl_mode(match endpoint.tls {
        TlsMode::Disable => SslMode::Disable,
        TlsMode::Prefer => SslMode::Prefer,
        TlsMode::Require | TlsMode::VerifyCa | TlsMode::VerifyFull => SslMode::Require,
    });
    if let Some(password) = &endpoint.password {
        config.password(password.expose());
    }
    let server = endpoint.to_string();
    for (host, port) in &endpoint.fallbacks {
        config.host(host).port(*port);
    }
    config.connect_timeout(Duration::from_secs(endpoint.connect_seconds));
    if let Some(options) = &endpoint.session.startup_options {
        config.options(options);
    }
    if endpoint.session.requires_channel_binding {
        config.channel_binding(ChannelBinding::Require);
    }

    let mut server_types = endpoint.session.server_types.iter();
    let (client, connection) = loop {
        config.target_session_attrs(match server_types.next() {
            Some(ServerType::Primary) => TargetSessionAttrs::ReadWrite,
            Some(ServerType::Secondary) => TargetSessionAttrs::ReadOnly,
            Some(ServerType::Any) | None => TargetSessionAttrs::Any,
        });
        let connected = config.connect(MakeRustlsConnect::new(tls::config(endpoint)?)).await;
        if connected.is_ok() || server_types.len() == 0 {
            break connected.map_err(|error| failed(&server, &error, error::UNREACHABLE))?;
        }
    };

    let mut client = Postgres {
        client,
        connection: tokio::spawn(connection).abort_handle(),
        server,
        settings: settings(endpoint),
        timeouts: Vec::new(),

        is_in_transaction: false,
        has_type_lookups: false,
    };

    if endpoint.is_shadowed() {
        client.timeouts.push("transaction_read_only = on".to_owned());
    }
    if endpoint.query_seconds > 0 {
        client.timeouts.push(format!("statement_timeout = '{}s'", endpoint.query_seconds));
    }
    // The statement of a process that was killed ends, and frees its locks.
    let interval = "client_connection_check_interval";
    let has_it =
        format!("SELECT WHERE current_setting('{interval}', true) <> '' AND version() LIKE '%linux%'");
    if client.execute(&has_it).await? > 0 {
        client.timeouts.push(format!("{interval} = 1000"));
    }
    Ok(client)
}

fn settings(endpoint: &Endpoint) -> Vec<String> {
    let text = |text: &str| Dialect::Postgres.text(text);
    let zone = match time::zone(&endpoint.time_zone) {
        Zone::Fixed(seconds) => format!("INTERVAL '{seconds} seconds'"),
        Zone::Region(region) => text(&region.to_string()),
    };
    let mut settings = vec![format!("TIME ZONE {zone}"), "DateStyle = ISO".to_owned()];

    if let Some(path) = &endpoint.search_path {
        let mut is_quoted = false;
        let names = path.split(|letter| {
            is_quoted ^= letter == '"';
            letter == ',' && !is_quoted
        });
        let schema = |name: &str| match name.strip_prefix('"').and_then(|name| name.strip_suffix('"')) {
            Some(quoted) => text(&quoted.replace("\"\"", "\"")),
            None => text(&name.to_ascii_lowercase()),
        };
        settings
            .push(format!("search_path = {}", Vec::from_iter(names.map(str::trim).map(schema)).join(", ")));
    }
    settings
}

/// `broken` is the SQLSTATE of a connection that fails.
fn failed(server: &str, failure: &tokio_postgres::Error, broken: &'static str) -> SourceError {
    let Some(answer) = failure.as_db_error() else {
        let text = causes(failure);
        let hopeless = |hint: &str| SourceError::new(error::UNREACHABLE, format!("{server}: {text}; {hint}"));
        return match () {
            () if text.contains("password missing") => {
                of_server(server, error::LOGIN, "the server asks for a password")
            }
            () if text.contains("certificate") => {
                hopeless("name the server's CA in sslrootcert, and its host as the certificate does")
            }
            () if text.contains("does not support TLS") => {
                hopeless("turn it on there, or set sslmode=prefer")
            }
            () => of_server(server, broken, &text),
        };
    };
    let code = answer.code().code();
    if code == REFUSED_STATE
        && let Some(refused) = crate::shadow::refused_write(server, answer.message())
    {
        return refused;
    }
    let sqlstate = match (code, code.get(..2).unwrap_or_default()) {
        ("42501", _) => error::NO_RIGHT,
        ("42P01", _) => error::NO_TABLE,
        ("42P07", _) => error::TABLE_EXISTS,
        ("23505", _) => error::DUPLICATE_KEY,
        ("40P01" | "40001", _) => error::DEADLOCK,
        ("53300", _) => error::TOO_MANY_CONNECTIONS,
        ("57P01" | "57P02" | "57P03", _) | (_, "08") => broken,
        ("42804" | "42846", _) | (_, "22") => error::BAD_VALUE,
        (_, "0A") => error::UNSUPPORTED,
        (_, "23") => error::CONSTRAINT,
        (_, "28") => error::LOGIN,
        (_, "42" | "3D" | "3F") => error::SYNTAX,
        _ => error::OTHER,
    };
    let column = answer
        .where_()
        .filter(|place| place.starts_with("COPY"))
        .and_then(|place| place.split_once(", column "));
    let place = column.map(|(_, column)| format!(" in the column {column}")).unwrap_or_default();
    let detail =
        answer.detail().map(|detail| format!(" ({})", detail.trim_end_matches('.'))).unwrap_or_default();
    of_server(server, sqlstate, &format!("{}{place}{detail}", answer.message()))
}

impl Postgres {
    async fn columns_of(
        &mut self,
        query: &str,
        types: TypeOptions,
        custom: &CustomTypes,
    ) -> Result<Vec<Column>> {
        let statement = self.client.prepare(query).await.map_err(self.lost())?;
        self.has_type_lookups |=
            statement.columns().iter().any(|column| Type::from_oid(column.type_().oid()).is_none());
        let is_utf8 = self.query("SHOW server_encoding").await?.concat() == ["UTF8"];
        let mut columns = Vec::new();
        for column in statement.columns() {
            let mut dimensions = 1;
            if let (Some(table), Some(number), true) =
                (column.table_oid(), column.column_id(), types::is_array(column))
            {
                let declared = format!(
                    "SELECT attndims FROM pg_attribute WHERE attrelid = {table} AND attnum = {number}"
                );
                dimensions = (self as &mut dyn Client).number(&declared).await?.max(1);
            }
            columns.push(types::column(column, dimensions, is_utf8, types, custom.get(column.name()))?);
        }
        Ok(columns)
    }

    async fn send(&mut self, sql: &str) -> Result<Vec<SimpleQueryMessage>> {
        let ends_transaction = ["COMMIT", "ROLLBACK"].contains(&sql);
        if ends_transaction && std::mem::take(&mut self.has_type_lookups) {
            self.close_prepared().await?;
        }

        let mut text = String::new();
        if !self.is_in_transaction {
            text.extend(
                self.settings.iter().chain(&self.timeouts).map(|setting| format!("SET LOCAL {setting}; ")),
            );
        }
        self.is_in_transaction = sql.starts_with("BEGIN") || self.is_in_transaction && !ends_transaction;
        self.client.simple_query(&(text + sql)).await.map_err(self.lost())
    }

    async fn close_prepared(&self) -> Result<()> {
        let own =
            "SELECT name FROM pg_prepared_statements WHERE prepare_time >= now() AND name ~ '^s[0-9]+$'";
        for message in self.client.simple_query(own).await.map_err(self.lost())? {
            if let SimpleQueryMessage::Row(row) = message
                && let Some(name) = row.get(0)
            {
                self.client.batch_execute(&format!("DEALLOCATE {name}")).await.map_err(self.lost())?;
            }
        }
        Ok(())
    }

    pub fn lost(&self) -> impl Fn(tokio_postgres::Error) -> SourceError {
        |error| failed(&self.server, &error, error::CONNECTION_LOST)
    }
}

#[async_trait]
impl Client for Postgres {
    fn dialect(&self) -> Dialect {
        Dialect::Postgres
    }

    async fn execute(&mut self, sql: &str) -> Result<u64> {
        match self.send(sql).await?.last() {
            Some(SimpleQueryMessage::CommandComplete(rows)) => Ok(*rows),
            _ => Ok(0),
        }
    }

    async fn query(&mut self, sql: &str) -> Result<Vec<Row>> {
        let row = |message: &SimpleQueryMessage| match message {
            SimpleQueryMessage::Row(row) => {
                Some((0..row.len()).map(|at| row.get(at).unwrap_or_default().to_owned()).collect())
            }
            _ => None,
        };
        Ok(self.send(sql).await?.iter().filter_map(row).collect())
    }

    async fn run_verbatim(&mut self, sql: &str) -> Result<StatementResult> {
        let mut current = StatementResult::default();
        let mut results = Vec::new();
        for message in self.client.simple_query(sql).await.map_err(self.lost())? {
            match message {
                SimpleQueryMessage::RowDescription(columns) => {
                    current.columns = columns.iter().map(|column| column.name().to_owned()).collect()
                }
                SimpleQueryMessage::Row(row) => {
                    current.rows.push((0..row.len()).map(|index| row.get(index).map(str::to_owned)).collect())
                }
                SimpleQueryMessage::CommandComplete(count) => {
                    results.push(StatementResult { count, ..std::mem::take(&mut current) })
                }
                _ => {}
            }
        }
        Ok(results.into_iter().next().unwrap_or_default())
    }

    async fn use_session(&mut self) -> Result<()> {
        // A pooler may have dropped the option of the start.
        if firesteel_shadow::Shadow::current().is_some()
            && self.query("SHOW default_transaction_read_only").await?.concat() != ["on"]
        {
            let what = || format!("a statement of the job's own in {}", self.server);
            firesteel_sources::shadow::refuse(
                what,
                "its session is not read-only; connect without a pooler",
            )?;
        }

        let settings: String = self.settings.drain(..).map(|setting| format!("SET {setting};")).collect();
        self.client.batch_execute(&settings).await.map_err(self.lost())
    }

    /// In a transaction, because a pooler keeps a prepared statement's session only so long.
    async fn describe(
        &mut self,
        query: &str,
        types: TypeOptions,
        custom: &CustomTypes,
    ) -> Result<Vec<Column>> {
        if self.is_in_transaction {
            return self.columns_of(query, types, custom).await;
        }

        self.execute("BEGIN").await?;
        let columns = self.columns_of(query, types, custom).await;
        let ended = self.execute("ROLLBACK").await;
        columns.and_then(|columns| ended.map(|_| columns))
    }

    async fn read(&mut self, scan: Scan, batches: Sender<RecordBatch>) -> Result<()> {
        let Scan { query, mut columns, mut rows, .. } = scan;
        let statement = self.client.prepare(&query).await.map_err(self.lost())?;
        for (column, now) in columns.iter_mut().zip(statement.columns()) {
            types::follow(column, now)?;
        }
        let copy = format!("COPY ({query}) TO STDOUT (FORMAT binary)");
        let mut messages = pin!(self.client.copy_out(&copy).await.map_err(self.lost())?);
        let mut is_first = true;
        // The server sends each row as a message of its own.
        while let Some(message) = messages.try_next().await.map_err(self.lost())? {
            if decode::row(&message, std::mem::take(&mut is_first), &columns, &mut rows)?
                && rows.end_row()
                && let Some(batch) = rows.finish()?
                && batches.send(batch).await.is_err()
            {
                return Ok(());
            }
        }
        if let Some(batch) = rows.finish()? {
            let _ = batches.send(batch).await;
        }
        Ok(())
    }

    async fn insert(&mut self, template: &InsertTemplate, batch: &RecordBatch) -> Result<()> {
        insert::insert(self, template, batch).await
    }

    async fn load(
        &mut self,
        table: &str,
        columns: &str,
        batches: &[RecordBatch],
        _: Option<i64>,
    ) -> Result<()> {
        let copy = format!("COPY {table} ({columns}) FROM STDIN (FORMAT binary)");
        let mut sink = pin!(self.client.copy_in::<_, Bytes>(&copy).await.map_err(self.lost())?);
        sink.feed(Bytes::from_static(encode::HEADER)).await.map_err(self.lost())?;
        for batch in batches {
            sink.feed(encode::rows(batch)?.into()).await.map_err(self.lost())?;
        }
        sink.feed(Bytes::from_static(encode::TRAILER)).await.map_err(self.lost())?;
        sink.finish().await.map(drop).map_err(self.lost())
    }
}
