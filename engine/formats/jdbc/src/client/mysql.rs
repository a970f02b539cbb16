//! MySQL's protocol, which MariaDB and TiDB speak too.

use super::cells::{Cell, cell, misfit};
use super::{Client, Connection, CustomTypes, Row, Scan, causes};
use crate::column::{Column, Comparison, TypeOptions, arrow_type, decimal};
use crate::endpoint::TlsMode;
use crate::error::{self, Result, of_server};
use crate::statements::StatementResult;
use crate::time::{self, DAY, SECOND};
use crate::values::Value;
use crate::{Dialect, Endpoint};
use arrow::array::RecordBatch;
use arrow::datatypes::DataType as Arrow;
use async_trait::async_trait;
use firesteel_common::hex;
use firesteel_sources::SourceError;
use firesteel_sources::columnar::Zone;
use firesteel_types::DataType;
use mysql_async::consts::{ColumnFlags, ColumnType};
use mysql_async::prelude::Queryable;
use mysql_async::{ClientIdentity, Conn, DriverError, Error, OptsBuilder, SslOpts};
use std::fmt::Write;
use tokio::sync::mpsc::Sender;

/// Of one `INSERT`: well below any server's `max_allowed_packet`. `LOAD DATA LOCAL` is faster, but MySQL has it off, and it turns
/// errors into warnings.
const STATEMENT_BYTES: usize = 1 << 20;
/// The character set of what is no text.
const BINARY: u16 = 63;

struct MySql {
    connection: Conn,
    server: String,
    zone: Zone,
    machine_zone: Zone,
}

pub async fn connect(endpoint: &Endpoint) -> Result<Connection> {
    let verifies = matches!(endpoint.tls, TlsMode::VerifyCa | TlsMode::VerifyFull);
    let mut tls = SslOpts::default()
        .with_danger_accept_invalid_certs(!verifies)
        .with_danger_skip_domain_validation(endpoint.tls != TlsMode::VerifyFull);
    if let Some(pem) = &endpoint.root_certificates {
        tls = tls.with_root_certs(vec![pem.clone().into_bytes().into()]).with_disable_built_in_roots(true);
    }
    if let Some((certificate, key)) = &endpoint.client_identity {
        let identity = ClientIdentity::new(
            certificate.clone().into_bytes().into(),
            key.expose().as_bytes().to_vec().into(),
        );
        tls = tls.with_client_identity(Some(identity));
    }
    let plain = OptsBuilder::default()
        .ip_or_hostname(&endpoint.host)
        .tcp_port(endpoint.port)
        .user(Some(&endpoint.user))
        .pass(endpoint.password.as_ref().map(|password| password.expose()))
        .db_name(Some(&endpoint.database).filter(|name| !name.is_empty()))
        .prefer_socket(false)
        .client_found_rows(true);
    let server = endpoint.to_string();
    let connection =
        match Conn::new(plain.clone().ssl_opts((endpoint.tls != TlsMode::Disable).then_some(tls))).await {
            Err(Error::Driver(DriverError::NoClientSslFlagFromServer)) if endpoint.tls == TlsMode::Prefer => {
                Conn::new(plain).await
            }
            connection => connection,
        };
    let connection = connection.map_err(|error| failed(&server, &error, error::UNREACHABLE))?;
    let mut client = MySql {
        connection,
        server,
        zone: time::zone(&endpoint.time_zone),
        machine_zone: time::zone(&endpoint.session.machine_zone),
    };
    client.execute("SET NAMES utf8mb4").await?;
    if endpoint.is_shadowed() {
        client.execute("SET SESSION TRANSACTION READ ONLY").await?;
    }
    for statement in &endpoint.session.statements {
        endpoint.check_stays_read_only(statement)?;
        client.execute(statement).await?;
    }

    // A slow consumer must not end a read, and a value that does not fit must not be cut.
    let session = "SET SESSION net_write_timeout = 86400, SESSION autocommit = 1, SESSION sql_mode = \
                   CONCAT_WS(',', NULLIF(@@sql_mode, ''), 'STRICT_ALL_TABLES')";
    client.execute(session).await?;
    if endpoint.query_seconds > 0 {
        let (seconds, millis) = (endpoint.query_seconds, endpoint.query_seconds.saturating_mul(1000));
        if client.execute(&format!("SET SESSION max_statement_time = {seconds}")).await.is_err() {
            client.execute(&format!("SET SESSION max_execution_time = {millis}")).await?;
        }
    }
    Ok(Box::new(client))
}

/// The name of the zone in which the server shows times.
pub async fn session_zone(client: &mut Connection) -> Result<String> {
    const JANUARY_AND_JULY_2025: [i64; 2] = [1_736_899_200, 1_752_537_600];
    let query = "SELECT IF(@@time_zone = 'SYSTEM', @@system_time_zone, @@time_zone)";
    let name = client.value(query).await?.unwrap_or_default();
    let zone = Zone::find(&name);

    // The system's zone is an abbreviation, and CST is that of Chicago as well as of Shanghai.
    for instant in JANUARY_AND_JULY_2025 {
        let query = format!("SELECT TIMESTAMPDIFF(SECOND, '1970-01-01', FROM_UNIXTIME({instant}))");
        let offset = client.number(&query).await? - instant;
        if zone.is_none_or(|zone| zone.offset(instant) != offset) {
            return Err(error::invalid(format!(
                "the server calls its time zone {name}, which does not tell its rules; \
                 set connectionTimeZone to a name such as Asia/Shanghai"
            )));
        }
    }
    Ok(name)
}

/// `broken` is the SQLSTATE of a connection that fails.
fn failed(server: &str, failure: &Error, broken: &'static str) -> SourceError {
    let Error::Server(answer) = failure else {
        let text = causes(failure);
        return match failure {
            _ if text.contains("certificate") => SourceError::new(
                error::UNREACHABLE,
                format!("{server}: {text}; name the server's CA in sslrootcert"),
            ),
            Error::Io(_) | Error::Driver(DriverError::ConnectionClosed) => of_server(server, broken, &text),
            _ => of_server(server, error::OTHER, &text),
        };
    };
    if answer.state == firesteel_sources::shadow::REFUSED_STATE
        && let Some(refused) = crate::shadow::refused_write(server, &answer.message)
    {
        return refused;
    }
    // ER_CANT_EXECUTE_IN_READ_ONLY_TRANSACTION
    if answer.code == 1792 {
        return error::writing_query();
    }
    let sqlstate = match (answer.code, answer.state.get(..2).unwrap_or_default()) {
        (1045 | 1698, _) => error::LOGIN,
        (1044 | 1142 | 1143 | 1227, _) => error::NO_RIGHT,
        (1040 | 1203 | 1226, _) => error::TOO_MANY_CONNECTIONS,
        (1050, _) => error::TABLE_EXISTS,
        (1146, _) => error::NO_TABLE,
        (1062, _) => error::DUPLICATE_KEY,
        (1213, _) => error::DEADLOCK,
        (1927, _) | (_, "08") => broken,
        (1265 | 1366, _) | (_, "22") => error::BAD_VALUE,
        (1364, _) | (_, "23") => error::CONSTRAINT,
        (_, "42") => error::SYNTAX,
        _ => error::OTHER,
    };
    of_server(server, sqlstate, &answer.message)
}

#[async_trait]
impl Client for MySql {
    fn dialect(&self) -> Dialect {
        Dialect::MySql
    }

    async fn execute(&mut self, sql: &str) -> Result<u64> {
        let done = self.connection.query_drop(sql).await;
        done.map_err(|error| failed(&self.server, &error, error::CONNECTION_LOST))?;
        Ok(self.connection.affected_rows())
    }

    async fn query(&mut self, sql: &str) -> Result<Vec<Row>> {
        let rows = self.run_verbatim(sql).await?.rows;
        Ok(rows.into_iter().map(|row| row.into_iter().map(Option::unwrap_or_default).collect()).collect())
    }

    async fn run_verbatim(&mut self, sql: &str) -> Result<StatementResult> {
        let lost = |error| failed(&self.server, &error, error::CONNECTION_LOST);
        let text = |value: mysql_async::Value| match value {
            mysql_async::Value::Bytes(bytes) => Some(String::from_utf8_lossy(&bytes).into_owned()),
            _ => None,
        };

        let result = self.connection.query_iter(sql).await.map_err(lost)?;
        let columns = result.columns_ref().iter().map(|column| column.name_str().into_owned()).collect();
        let rows: Vec<mysql_async::Row> = result.collect_and_drop().await.map_err(lost)?;
        let rows =
            rows.into_iter().map(|row| row.unwrap_raw().into_iter().flatten().map(text).collect()).collect();
        Ok(StatementResult { columns, rows, count: self.connection.affected_rows() })
    }

    async fn describe(
        &mut self,
        query: &str,
        types: TypeOptions,
        custom: &CustomTypes,
    ) -> Result<Vec<Column>> {
        let statement = self.connection.prep(query).await;
        let statement = statement.map_err(|error| failed(&self.server, &error, error::CONNECTION_LOST))?;
        let column = |column: &mysql_async::Column| {
            let (name, (own, mut comparison)) = (column.name_str().into_owned(), spark_type(column, types));
            let (mut select, data_type) =
                (Dialect::MySql.quote(&name), custom.get(&name).unwrap_or(&own).clone());
            let is_date = matches!(own, DataType::Date | DataType::Timestamp | DataType::TimestampNtz);
            match column.column_type() {
                // Spark has a letter for each bit.
                ColumnType::MYSQL_TYPE_BIT if data_type == DataType::Binary => {
                    select = format!("LPAD(BIN({select}), {}, '0')", column.column_length());
                }
                ColumnType::MYSQL_TYPE_BIT => select = format!("({select} + 0)"),
                ColumnType::MYSQL_TYPE_YEAR if data_type == DataType::Date => {
                    select = format!("MAKEDATE({select}, 1)")
                }
                // JDBC's getInt cuts a fraction off.
                ColumnType::MYSQL_TYPE_NEWDECIMAL
                | ColumnType::MYSQL_TYPE_DOUBLE
                | ColumnType::MYSQL_TYPE_FLOAT
                    if arrow_type(&data_type).is_integer() =>
                {
                    select = format!("TRUNCATE({select}, 0)")
                }
                _ if is_date && types.zero_date_is_null => comparison = Comparison::Different,
                _ if data_type == DataType::String && own != data_type => {
                    select = format!("CAST({select} AS CHAR)")
                }
                _ => {}
            }
            if data_type != own {
                comparison = Comparison::Different;
            }
            Column { name, data_type, select, wire_type: 0, comparison }
        };
        Ok(statement.columns().iter().map(column).collect())
    }

    async fn read(&mut self, scan: Scan, batches: Sender<RecordBatch>) -> Result<()> {
        let Scan { query, columns, types, mut rows } = scan;
        let lost = |error| failed(&self.server, &error, error::CONNECTION_LOST);
        // The binary protocol: as text, a FLOAT has only six digits.
        let mut result = self.connection.exec_iter(query, ()).await.map_err(lost)?;
        while let Some(row) = result.next().await.map_err(lost)? {
            for (at, column) in columns.iter().enumerate() {
                use mysql_async::Value as V;
                let digits;
                let value = match row.as_ref(at).unwrap_or(&V::NULL) {
                    V::NULL => Value::Null,
                    V::Bytes(bytes) => Value::Bytes(bytes),
                    V::Int(number) => Value::Int(*number),
                    V::UInt(number) => {
                        digits = number.to_string();
                        Value::Bytes(digits.as_bytes())
                    }
                    // 1.1, and not 1.100000023841858.
                    V::Float(number) if column.data_type != DataType::Float => {
                        digits = number.to_string();
                        Value::Bytes(digits.as_bytes())
                    }
                    V::Float(number) => Value::Float((*number).into()),
                    V::Double(number) => Value::Float(*number),
                    V::Time(is_negative, days, hours, minutes, seconds, micros) => {
                        let time = i64::from(*days) * DAY + of_day(*hours, *minutes, *seconds, *micros);
                        let time = if *is_negative { -time } else { time };
                        match column.data_type {
                            DataType::Timestamp => Value::Instant(time::to_instant(time, &self.machine_zone)),
                            _ => Value::Local(time),
                        }
                    }
                    V::Date(year, month, day, hours, minutes, seconds, micros) => {
                        match time::of_parts((*year).into(), (*month).into(), (*day).into()) {
                            Some(day) => Value::Local(day + of_day(*hours, *minutes, *seconds, *micros)),
                            None if types.zero_date_is_null => Value::Null,
                            None => return Err(zero_date(rows.name(at), *year, *month, *day)),
                        }
                    }
                };
                rows.push(at, value)?;
            }
            if rows.end_row()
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
        tag: Option<i64>,
    ) -> Result<()> {
        let mut insert = format!("INSERT INTO {table} ({columns}) VALUES ");
        let (head, end) = (insert.len(), tag.map_or_else(|| "),".to_owned(), |tag| format!(",{tag}),")));
        for batch in batches {
            for row in 0..batch.num_rows() {
                for at in 0..batch.num_columns() {
                    insert.push(if at == 0 { '(' } else { ',' });
                    let _ = match cell(batch, at, row, &self.zone)? {
                        Cell::Null => insert.write_str("NULL"),
                        Cell::Int(number) => write!(insert, "{number}"),
                        Cell::Float(number) if number.is_finite() => {
                            insert.write_str(&float_literal(number, batch.column(at).data_type()))
                        }
                        Cell::Float(_) => {
                            return Err(misfit(batch, at, "Infinity, which MySQL cannot hold; replace it"));
                        }
                        Cell::Decimal(digits) => insert.write_str(&digits),
                        Cell::Text(text) => insert.write_str(&Dialect::MySql.text(&text)),
                        Cell::Bytes(bytes) => write!(insert, "X'{}'", hex(bytes)),
                    };
                }
                insert.push_str(&end);
                if insert.len() >= STATEMENT_BYTES {
                    self.execute(insert.trim_end_matches(',')).await?;
                    insert.truncate(head);
                }
            }
        }
        if insert.len() > head {
            self.execute(insert.trim_end_matches(',')).await?;
        }
        Ok(())
    }
}

/// The shortest digits, as Java prints them. Without an exponent the server takes them for a decimal, and rounds half up.
fn float_literal(number: f64, data_type: &Arrow) -> String {
    // The shortest digits of the largest float lie above it.
    let is_single = *data_type == Arrow::Float32 && number.abs() < f32::MAX.into();
    let number = if is_single { (number as f32).to_string().parse().unwrap_or(number) } else { number };

    if (1e-3..1e7).contains(&number.abs()) || number.to_bits() == 0 {
        format!("{number:?}")
    } else {
        format!("{number:e}")
    }
}

fn of_day(hours: u8, minutes: u8, seconds: u8, micros: u32) -> i64 {
    ((i64::from(hours) * 60 + i64::from(minutes)) * 60 + i64::from(seconds)) * SECOND + i64::from(micros)
}

fn zero_date(column: &str, year: u16, month: u8, day: u8) -> SourceError {
    let message = format!(
        "the column {column} has {year:04}-{month:02}-{day:02}, which is no date; the option zeroDateTimeBehavior=CONVERT_TO_NULL \
         reads it as NULL"
    );
    SourceError::new(error::BAD_VALUE, message)
}

fn spark_type(column: &mysql_async::Column, types: TypeOptions) -> (DataType, Comparison) {
    use ColumnType::*;
    use Comparison::{NullsOnly, Same};
    let (length, flags) = (column.column_length(), column.flags());
    let is_unsigned = flags.contains(ColumnFlags::UNSIGNED_FLAG);
    let integer = |signed, unsigned| (if is_unsigned { unsigned } else { signed }, Same);
    match column.column_type() {
        MYSQL_TYPE_TINY if length == 1 && !is_unsigned && !types.tinyint_is_number => {
            (DataType::Boolean, NullsOnly)
        }
        MYSQL_TYPE_BIT if length == 1 => (DataType::Boolean, NullsOnly),
        MYSQL_TYPE_TINY => integer(DataType::Byte, DataType::Short),
        MYSQL_TYPE_SHORT => integer(DataType::Short, DataType::Integer),
        MYSQL_TYPE_INT24 => (DataType::Integer, Same),
        MYSQL_TYPE_LONG => integer(DataType::Integer, DataType::Long),
        MYSQL_TYPE_LONGLONG => integer(DataType::Long, decimal(20, 0)),
        MYSQL_TYPE_FLOAT => (if is_unsigned { DataType::Double } else { DataType::Float }, NullsOnly),
        // DOUBLE(m,d) compares with a tolerance.
        MYSQL_TYPE_DOUBLE => (DataType::Double, if column.decimals() >= 31 { Same } else { NullsOnly }),
        MYSQL_TYPE_DECIMAL | MYSQL_TYPE_NEWDECIMAL => {
            let scale = i32::from(column.decimals());
            let precision = length.min(100) as i32 - i32::from(scale > 0) - i32::from(!is_unsigned);
            (decimal(precision, scale), if precision <= 38 { Same } else { NullsOnly })
        }
        MYSQL_TYPE_DATE | MYSQL_TYPE_NEWDATE => (DataType::Date, Same),
        MYSQL_TYPE_YEAR => (DataType::Date, Comparison::Different),
        MYSQL_TYPE_TIME | MYSQL_TYPE_TIME2 => (types.time(column.decimals().min(6)), NullsOnly),
        MYSQL_TYPE_DATETIME | MYSQL_TYPE_DATETIME2 => types.timestamp(),
        MYSQL_TYPE_TIMESTAMP | MYSQL_TYPE_TIMESTAMP2 => (DataType::Timestamp, Comparison::LocalTime),
        MYSQL_TYPE_JSON | MYSQL_TYPE_NULL => (DataType::String, NullsOnly),
        _ if column.character_set() == BINARY => (DataType::Binary, NullsOnly),
        _ if flags.intersects(ColumnFlags::ENUM_FLAG | ColumnFlags::SET_FLAG) => {
            (DataType::String, Comparison::Collated)
        }
        // In bytes of utf8mb4. MariaDB sends its UUID and INET types as CHAR, too.
        MYSQL_TYPE_STRING => (DataType::Char(length / 4), Comparison::Collated),
        MYSQL_TYPE_VAR_STRING | MYSQL_TYPE_VARCHAR => (DataType::VarChar(length / 4), Same),
        _ => (DataType::String, Same),
    }
}
