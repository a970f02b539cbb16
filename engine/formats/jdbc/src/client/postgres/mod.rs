//! PostgreSQL. Rows travel by `COPY` in its binary format, both ways.

mod decode;
mod encode;
pub mod types;

use super::{Client, CustomTypes, Row, Scan, causes, tls};
use crate::column::{Column, TypeOptions};
use crate::endpoint::TlsMode;
use crate::error::{self, Result, of_server};
use crate::session::ServerType;
use crate::{Dialect, Endpoint, time};
use arrow::array::RecordBatch;
use async_trait::async_trait;
use bytes::Bytes;
use firesteel_sources::SourceError;
use firesteel_sources::columnar::Zone;
use futures::{SinkExt, TryStreamExt};
use std::pin::pin;
use std::time::Duration;
use tokio::sync::mpsc::Sender;
use tokio::task::AbortHandle;
use tokio_postgres::config::{ChannelBinding, SslMode, TargetSessionAttrs};
use tokio_postgres::{Config, SimpleQueryMessage};
use tokio_postgres_rustls::MakeRustlsConnect;

/// Microseconds and days from 1970 to 2000, where PostgreSQL counts from.
pub const EPOCH: i64 = EPOCH_DAYS * time::DAY;
const EPOCH_DAYS: i64 = 10_957;

pub struct Postgres {
    pub client: tokio_postgres::Client,
    connection: AbortHandle,
    server: String,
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

    let mut client = Postgres { client, connection: tokio::spawn(connection).abort_handle(), server };
    let text = |text: &str| Dialect::Postgres.text(text);
    let zone = match time::zone(&endpoint.time_zone) {
        Zone::Fixed(seconds) => format!("INTERVAL '{seconds} seconds'"),
        Zone::Region(region) => text(&region.to_string()),
    };
    let mut session = format!("SET TIME ZONE {zone}; SET DateStyle = ISO");
    if endpoint.query_seconds > 0 {
        session += &format!("; SET statement_timeout = '{}s'", endpoint.query_seconds);
    }
    if let Some(path) = &endpoint.search_path {
        session += &format!("; SELECT set_config('search_path', {}, false)", text(path));
    }
    // The statement of a process that was killed ends, and frees its locks.
    session += "; SELECT set_config(name, '1000', false) FROM pg_settings WHERE name = 'client_connection_check_interval' \
                AND version() LIKE '%linux%'";
    client.execute(&session).await?;
    Ok(client)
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
        match self.client.simple_query(sql).await.map_err(self.lost())?.last() {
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
        Ok(self.client.simple_query(sql).await.map_err(self.lost())?.iter().filter_map(row).collect())
    }

    async fn describe(
        &mut self,
        query: &str,
        types: TypeOptions,
        custom: &CustomTypes,
    ) -> Result<Vec<Column>> {
        let statement = self.client.prepare(query).await.map_err(self.lost())?;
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
