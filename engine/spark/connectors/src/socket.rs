//! Lines of text from a TCP server, for trying things out. Nothing is kept, so a batch cannot be read again after a restart.

use arrow::array::{ArrayRef, RecordBatch, StringArray, TimestampMicrosecondArray};
use firesteel_spark_functions::arrow_type;
use firesteel_spark_plans::{Rows, in_memory};
use firesteel_spark_session::connector::stream_options::StreamOptions;
use firesteel_spark_session::connector::{
    Connector, Source, SourceDefinition, SourceFormat, SourceRequest, part_of,
};
use firesteel_spark_session::directory::Directory;
use firesteel_spark_session::errors::{internal, invalid_stream};
use firesteel_spark_session::{StatementContext, now_ms};
use firesteel_spark_tree::{Condition, DataType, Field};
use firesteel_stream::Offset;
use serde_json::Value;
use std::io::{ErrorKind, Read};
use std::net::TcpStream;
use std::sync::Arc;

/// Of one batch. TCP holds a faster server back.
const BYTES_MAX: u64 = 16 << 20;

#[derive(Clone)]
struct Socket {
    host: String,
    port: u16,
    has_timestamps: bool,
}

pub struct SocketConnector;

impl Connector for SocketConnector {
    fn name(&self) -> &'static str {
        "socket"
    }

    fn stream_source(
        &self,
        cx: &StatementContext<'_>,
        request: SourceRequest<'_>,
    ) -> Result<SourceDefinition, Condition> {
        request.check_no_schema()?;
        request.check_no_path()?;
        define(cx, request.options)
    }
}

fn define(cx: &StatementContext<'_>, mut options: StreamOptions) -> Result<SourceDefinition, Condition> {
    let port = options.number("port", 1)?.and_then(|port| u16::try_from(port).ok());
    let (host, port) = options.text("host").zip(port).ok_or_else(|| {
        invalid_stream("INVALID_OPTIONS", "socket needs the options host and port (up to 65535)")
    })?;
    let socket = Socket { host, port, has_timestamps: options.flag("includeTimestamp", false)? };
    options.finish(cx, "socket");
    SourceDefinition::like_rows(socket.rows(&[])?, socket)
}

impl Socket {
    fn rows(&self, lines: &[(String, i64)]) -> Result<Rows, Condition> {
        let values: ArrayRef = Arc::new(StringArray::from_iter_values(lines.iter().map(|(line, _)| line)));
        let times = TimestampMicrosecondArray::from_iter_values(lines.iter().map(|(_, ms)| ms * 1000));
        let times: ArrayRef = Arc::new(times.with_data_type(arrow_type(&DataType::Timestamp)));
        let width = 1 + usize::from(self.has_timestamps);
        let columns = [("value", values, true), ("timestamp", times, true)].into_iter().take(width);
        let batch =
            RecordBatch::try_from_iter_with_nullable(columns).map_err(|error| internal(error.to_string()))?;
        in_memory(
            batch,
            &[
                Field::new("value", DataType::String, true),
                Field::new("timestamp", DataType::Timestamp, true),
            ][..width],
        )
    }

    fn failed(&self, why: impl std::fmt::Display) -> Condition {
        let message = format!(
            "cannot read lines from {}:{}: {why}; start the server before the query, as with nc -lk",
            self.host, self.port
        );
        Condition::new("STREAMING_SOCKET_FAILED", "08006", message)
            .raised_as("org.apache.spark.SparkException")
    }
}

impl SourceFormat for Socket {
    fn name(&self) -> String {
        format!("TextSocketV2[host: {}, port: {}]", self.host, self.port)
    }

    fn open(&self, cx: &StatementContext<'_>, _: Directory) -> Result<Box<dyn Source>, Condition> {
        // It stays non-blocking.
        let connect =
            async { tokio::net::TcpStream::connect((self.host.as_str(), self.port)).await?.into_std() };
        let connection = cx.wait(connect)?.map_err(|error| self.failed(error))?;
        Ok(Box::new(SocketSource {
            socket: self.clone(),
            connection: Some(connection),
            partial: Vec::new(),
            lines: Vec::new(),
        }))
    }
}

struct SocketSource {
    socket: Socket,
    /// `None` once nothing more is to come.
    connection: Option<TcpStream>,
    partial: Vec<u8>,
    /// Those of the next batch, each with the time of its arrival.
    lines: Vec<(String, i64)>,
}

impl SocketSource {
    fn receive(&mut self) -> Result<(), Condition> {
        let Some(connection) = &self.connection else { return Ok(()) };
        let is_closed = match connection.take(BYTES_MAX).read_to_end(&mut self.partial) {
            Ok(count) => (count as u64) < BYTES_MAX,
            Err(error) if error.kind() == ErrorKind::WouldBlock => false,
            Err(error) => return Err(self.socket.failed(error)),
        };
        let whole = self.partial.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1);
        let text: Vec<u8> =
            self.partial.drain(..if is_closed { self.partial.len() } else { whole }).collect();
        let now = now_ms();
        self.lines.extend(String::from_utf8_lossy(&text).lines().map(|line| (line.to_owned(), now)));
        self.connection.take_if(|_| is_closed);
        if self.partial.len() as u64 > BYTES_MAX {
            Err(self.socket.failed("a line has more than 16 MiB"))
        } else {
            Ok(())
        }
    }
}

impl Source for SocketSource {
    fn pin(&mut self, _: &StatementContext<'_>) -> Result<(), Condition> {
        self.receive()?;
        self.connection = None;
        Ok(())
    }

    /// An offset is the number of the last line.
    fn next_offset(
        &mut self,
        _: &StatementContext<'_>,
        start: &Offset,
        _: bool,
    ) -> Result<Offset, Condition> {
        self.receive()?;
        Ok(Some(part_of(start, Value::as_i64)?.unwrap_or(-1).saturating_add(self.lines.len() as i64).into()))
    }

    fn read(
        &mut self,
        _: &StatementContext<'_>,
        _: &Offset,
        _: &Offset,
    ) -> Result<(Rows, Option<u64>), Condition> {
        let lines = std::mem::take(&mut self.lines);
        Ok((self.socket.rows(&lines)?, Some(lines.len() as u64)))
    }
}
