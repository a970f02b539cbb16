//! Blocking calls over pooled connections.

use super::codec::next_field;
use super::sasl::Sasl;
use super::service::{EXCEPTION, Method, SET_USER};
use crate::client::{MetastoreError, Result};
use serde_json::{Value, json};
use std::io::{self, BufReader, Cursor, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use thrift::protocol::{
    TBinaryInputProtocol, TBinaryOutputProtocol, TInputProtocol, TMessageIdentifier, TMessageType,
    TOutputProtocol,
};

/// For the connection, and again for the first answer.
const CONNECT_WAIT: Duration = Duration::from_secs(10);
/// A firewall may have dropped an older connection without a word.
const IDLE_MAX: Duration = Duration::from_secs(30);
const DEFAULT_PORT: u16 = 9083;
const NO_ANSWER: &str = "no answer has come";

/// Catalogs last for one statement, and the server opens a session of its database for each connection.
static IDLE: Mutex<Vec<Idle>> = Mutex::new(Vec::new());

struct Connection {
    socket: TcpStream,
    sasl: Option<Sasl>,
}

struct Idle {
    server: Server,
    connection: Connection,
    since: Instant,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Server {
    /// Separated by commas. The first that answers is used.
    pub uris: String,
    pub user: String,
    /// The server's, if it asks for Kerberos. `_HOST` stands for its name.
    pub principal: Option<String>,
    pub timeout: Duration,
    /// How often all addresses are tried while none takes a connection, as during a restart.
    pub retries: u32,
    pub retry_delay: Duration,
}

enum Reply {
    Value(Value),
    Exception { id: Option<i16>, message: String },
}

fn idle() -> MutexGuard<'static, Vec<Idle>> {
    let mut all = IDLE.lock().unwrap_or_else(PoisonError::into_inner);
    all.retain(|idle| idle.since.elapsed() < IDLE_MAX);
    all
}

impl Server {
    pub fn call(&self, method: &Method, arguments: &Value) -> Result<Value> {
        let mut connection = self.reused().map_or_else(|| self.connect(), Ok)?;
        let mut reply = exchange(&mut connection, method, arguments);
        if reply.is_err() && ["get_", "show_", "check_"].iter().any(|start| method.name.starts_with(start)) {
            connection = self.connect()?;
            reply = exchange(&mut connection, method, arguments);
        }

        let failed = |why: &str| format!("the metastore at {} has failed {}: {why}", self.uris, method.name);
        let reply = reply.map_err(|error| MetastoreError::Failed(failed(&cause(error))))?;
        idle().push(Idle { server: self.clone(), connection, since: Instant::now() });

        let (id, message) = match reply {
            Reply::Value(value) => return Ok(value),
            Reply::Exception { id, message } => (id, failed(message.lines().next().unwrap_or_default())),
        };
        Err(match id {
            Some(_) if id == method.not_found => MetastoreError::NotFound(message),
            Some(_) if id == method.exists => MetastoreError::Exists(message),
            _ => MetastoreError::Failed(message),
        })
    }

    fn reused(&self) -> Option<Connection> {
        let mut all = idle();
        let at = all.iter().rposition(|idle| idle.server == *self)?;
        let connection = all.remove(at).connection;
        let socket = &connection.socket;

        socket.set_nonblocking(true).ok()?;
        let is_open = socket.peek(&mut [0]).is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock);
        socket.set_nonblocking(false).ok()?;
        is_open.then_some(connection)
    }

    fn connect(&self) -> Result<Connection> {
        let mut causes = Vec::new();
        for round in 0..=self.retries {
            std::thread::sleep(if round == 0 { Duration::ZERO } else { self.retry_delay });
            causes.clear();

            let mut is_away = false;
            for uri in self.uris.split(',').map(str::trim) {
                match self.log_in(uri) {
                    Ok(connection) => return Ok(connection),
                    Err(error) => {
                        is_away |= error.kind() == io::ErrorKind::ConnectionRefused
                            || error.to_string().contains(NO_ANSWER);
                        causes.push(format!("{uri} ({error})"));
                    }
                }
            }
            if !is_away {
                break;
            }
        }

        let hint = match self.principal {
            Some(_) => {
                "run kinit, and give hive.metastore.uris and hive.metastore.kerberos.principal when you submit"
            }
            None => {
                "check hive.metastore.uris; a server with Kerberos needs hive.metastore.sasl.enabled=true"
            }
        };
        Err(MetastoreError::Refused(format!("no metastore answers at {}\nhint: {hint}", causes.join(", "))))
    }

    fn log_in(&self, uri: &str) -> io::Result<Connection> {
        let address = uri
            .strip_prefix("thrift://")
            .ok_or_else(|| io::Error::other("it has to begin with thrift://"))?;
        let address = address.trim_end_matches('/');
        let addresses = if address.contains(':') {
            address.to_socket_addrs()
        } else {
            (address, DEFAULT_PORT).to_socket_addrs()
        };

        let mut socket = Err(io::ErrorKind::AddrNotAvailable.into());
        for address in addresses? {
            socket = socket.or_else(|_: io::Error| TcpStream::connect_timeout(&address, CONNECT_WAIT));
        }
        let socket = socket?;

        socket.set_nodelay(true)?;
        socket.set_write_timeout(Some(self.timeout))?;
        socket.set_read_timeout(Some(CONNECT_WAIT))?;
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host).to_lowercase();
        let log_in =
            |principal: &String| Sasl::log_in(&socket, &self.uris, &principal.replace("_HOST", &host));
        let mut connection = Connection { sasl: self.principal.as_ref().map(log_in).transpose()?, socket };
        if connection.sasl.is_none() {
            // The server makes and deletes directories as this user.
            exchange(&mut connection, &SET_USER, &json!([self.user, []]))
                .map_err(|error| io::Error::other(cause(error)))?;
        }

        connection.socket.set_read_timeout(Some(self.timeout))?;
        Ok(connection)
    }
}

fn exchange(connection: &mut Connection, method: &Method, arguments: &Value) -> thrift::Result<Reply> {
    let mut request = Vec::new();
    let mut output = TBinaryOutputProtocol::new(&mut request, true);
    output.write_message_begin(&TMessageIdentifier::new(method.name, TMessageType::Call, 0))?;
    for (at, argument) in method.arguments.iter().enumerate() {
        argument.write_field(at as i16 + 1, &arguments[at], &mut output)?;
    }
    output.write_field_stop()?;

    let Connection { socket, sasl } = connection;
    let answer: Box<dyn Read> = match sasl {
        Some(sasl) => Box::new(Cursor::new(sasl.exchange(socket, &request)?)),
        None => {
            socket.write_all(&request)?;
            Box::new(BufReader::new(socket))
        }
    };
    let mut input = TBinaryInputProtocol::new(answer, true);
    if input.read_message_begin()?.message_type == TMessageType::Exception {
        return Err(thrift::Error::read_application_error_from_in_protocol(&mut input)?.into());
    }

    let mut reply = Reply::Value(Value::Null);
    while let Some(field) = next_field(&mut input)? {
        reply = match field.id {
            Some(0) => Reply::Value(method.result.read(field.field_type, &mut input)?),
            id => {
                let exception = EXCEPTION.read(field.field_type, &mut input)?;
                Reply::Exception { id, message: exception["Message"].as_str().unwrap_or_default().to_owned() }
            }
        };
    }
    Ok(reply)
}

/// The library displays only the kind.
fn cause(error: thrift::Error) -> String {
    match error {
        thrift::Error::Transport(error) => format!("{NO_ANSWER}: {}", error.message),
        thrift::Error::Protocol(error) => error.message,
        thrift::Error::Application(error) => error.message,
        other => other.to_string(),
    }
}
