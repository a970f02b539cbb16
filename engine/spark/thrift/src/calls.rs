//! The methods of `TCLIService`. The numbers of fields are those of its definition.

use crate::cursor::Cursor;
use crate::metadata::{Question, collect};
use crate::operation::{Operation, State};
use crate::sessions::{Login, Session, Sessions};
use crate::wire::{Call, Struct, Writer, kind};
use firesteel_spark_connect::client::RemoteError;
use std::sync::Arc;
use std::time::Duration;
use uuid::Uuid;

/// Of `TProtocolVersion`, which counts from 0. From V6 on, results are columns.
const PROTOCOL_V6: i32 = 5;
const PROTOCOL_V10: i32 = 9;
const STATUS_SUCCESS: i32 = 0;
const STATUS_ERROR: i32 = 3;
const EXECUTE_STATEMENT: i32 = 0;
const FETCH_NEXT: i64 = 0;
const FETCH_FIRST: i64 = 4;
const FETCH_LOG: i64 = 1;
const PAGE_ROWS_DEFAULT: usize = 1_000;
/// dbt and JDBC ask for the status without a pause, and rely on the server to wait.
const STATUS_WAIT: Duration = Duration::from_secs(2);

/// The fields of a response after its status.
type Response = Result<Writer, RemoteError>;

/// Whoever is at the other end of a socket, or has sent a request over HTTP.
pub struct Client {
    pub login: Option<Login>,
    pub sessions: Arc<Sessions>,
    /// Those that end with its socket. `None` over HTTP.
    own_sessions: Option<Vec<Uuid>>,
}

impl Client {
    pub fn of_socket(sessions: Arc<Sessions>) -> Self {
        Self { login: None, sessions, own_sessions: Some(Vec::new()) }
    }

    pub fn of_request(sessions: Arc<Sessions>, login: Login) -> Self {
        Self { login: Some(login), sessions, own_sessions: None }
    }

    /// Whether it has ever opened one, which shows that its token is good.
    pub fn has_sessions(&self) -> bool {
        self.own_sessions.as_ref().is_some_and(|own| !own.is_empty())
    }

    pub fn close_sessions(&self) {
        self.own_sessions.iter().flatten().for_each(|id| self.sessions.close(*id));
    }

    pub async fn answer(&mut self, call: &Call<'_>) -> Vec<u8> {
        let request = &call.request;
        let response = match call.method {
            "OpenSession" => self.open_session(request).await,
            "CloseSession" => {
                self.session(request).map(|session| self.sessions.close(session.id)).map(no_fields)
            }
            "GetInfo" => self.get_info(request).await,
            "ExecuteStatement" => self.execute_statement(request).await,
            "GetOperationStatus" => self.get_operation_status(request).await,
            "CancelOperation" => {
                self.operation(request).map(|(_, operation)| operation.cancel()).map(no_fields)
            }
            "CloseOperation" => self.close_operation(request),
            "GetResultSetMetadata" => self.get_result_set_metadata(request).await,
            "FetchResults" => self.fetch_results(request).await,
            method => match Question::of(method, request) {
                Ok(Some(question)) => self.ask(request, question).await,
                Ok(None) => return call.unknown_method(),
                Err(error) => Err(error),
            },
        };
        call.reply(|fields| match response {
            Ok(rest) => {
                fields.structure(1, |status| status.i32(1, STATUS_SUCCESS));
                fields.append(&rest);
            }
            Err(error) => write_failure(call.method, &error, fields),
        })
    }

    async fn open_session(&mut self, request: &Struct<'_>) -> Response {
        let protocol = request.integer(1).unwrap_or(0).clamp(0, PROTOCOL_V10.into()) as i32;
        if protocol < PROTOCOL_V6 {
            return Err(RemoteError::new("08004", "the client is older than Hive 0.13; use a newer driver"));
        }
        let named =
            || self.sessions.login(request.text(2).unwrap_or_default(), request.text(3).unwrap_or_default());
        let login = self.login.get_or_insert_with(named);
        let configuration = request.texts(4);
        let session =
            self.sessions.open(login, configuration.as_chunks().0, self.own_sessions.is_none()).await?;
        self.own_sessions.iter_mut().for_each(|own| own.push(session.id));

        let mut response = Writer::default();
        response.i32(2, protocol);
        response.structure(3, |handle| write_identifier(session.id, session.id, handle));
        response.map(4, kind::STRING, 0);
        Ok(response)
    }

    fn session(&self, request: &Struct<'_>) -> Result<Arc<Session>, RemoteError> {
        let found = || self.sessions.find(self.login.as_ref()?, identifier_part(request, 2)?);
        let message = "Invalid SessionHandle: the session is closed, or is not yours; connect again";
        found().ok_or_else(|| RemoteError::new("08003", message))
    }

    fn operation(&self, request: &Struct<'_>) -> Result<(Arc<Session>, Arc<Operation>), RemoteError> {
        let found = self.session(request).ok().and_then(|session| {
            let operation = session.operation(identifier_part(request, 1)?)?;
            Some((session, operation))
        });
        found.ok_or_else(|| {
            RemoteError::new("HY010", "Invalid OperationHandle: it is closed, or is not yours")
        })
    }

    async fn get_info(&self, request: &Struct<'_>) -> Response {
        const SERVER_NAME: i64 = 13;
        const DBMS_NAME: i64 = 17;
        const DBMS_VERSION: i64 = 18;
        /// Of columns, schemas and tables.
        const NAME_LENGTHS: [i64; 3] = [30, 32, 35];
        const ODBC_KEYWORDS: i64 = 10_006;

        let session = self.session(request)?;
        let texts = async |query: &str| {
            let rows = collect(session.remote.sql(query).await?).await?;
            Ok::<_, RemoteError>(rows.iter().map(|row| row.get("text")).collect::<Vec<_>>().join(","))
        };
        let mut value = Writer::default();
        match request.integer(2).unwrap_or(-1) {
            SERVER_NAME | DBMS_NAME => value.string(1, "Spark SQL"),
            DBMS_VERSION => value.string(1, texts("SELECT split_part(version(), ' ', 1) AS text").await?),
            ODBC_KEYWORDS => value.string(1, texts("SELECT keyword AS text FROM sql_keywords()").await?),
            number if NAME_LENGTHS.contains(&number) => value.i64(6, 128),
            number => {
                return Err(RemoteError::new("HY096", format!("Unrecognized GetInfoType value: {number}")));
            }
        }
        Ok(with_struct(2, &value))
    }

    /// Spark ignores the request's `confOverlay`, too.
    async fn execute_statement(&self, request: &Struct<'_>) -> Response {
        let session = self.session(request)?;
        let text =
            request.text(2).ok_or_else(|| RemoteError::new("22021", "the statement is not in UTF-8"))?;
        let seconds =
            request.integer(5).and_then(|seconds| u64::try_from(seconds).ok()).filter(|seconds| *seconds > 0);
        let work = Cursor::of_statement(session.remote.clone(), text.to_owned());
        let limits = [seconds.map(Duration::from_secs), session.time_limit(text).await?];
        let operation = session.add(|| Operation::start(work, limits.into_iter().flatten().min()))?;

        let is_asynchronous = request.integer(4).is_some_and(|flag| flag != 0);
        if !is_asynchronous {
            operation.outcome().await.inspect_err(|_| session.close_operation(operation.id))?;
        }
        Ok(operation_handle(&session, &operation, EXECUTE_STATEMENT))
    }

    async fn ask(&self, request: &Struct<'_>, question: Question) -> Response {
        let session = self.session(request)?;
        let operation_type = question.operation_type();
        let operation = session.add(|| Operation::start(question.answer(session.remote.clone()), None))?;

        operation.outcome().await.inspect_err(|_| session.close_operation(operation.id))?;
        Ok(operation_handle(&session, &operation, operation_type))
    }

    async fn get_operation_status(&self, request: &Struct<'_>) -> Response {
        let (_, operation) = self.operation(request)?;
        let _ = tokio::time::timeout(STATUS_WAIT, operation.outcome()).await;

        let state = operation.state();
        let number = match state {
            State::Running => 1,
            State::Finished => 2,
            State::Cancelled => 3,
            State::Failed(_) => 5,
            State::TimedOut => 8,
        };
        let mut response = Writer::default();
        response.i32(2, number);
        if let State::Failed(error) = &state {
            write_error(error, &mut response);
        }
        response.bool(9, true);
        Ok(response)
    }

    fn close_operation(&self, request: &Struct<'_>) -> Response {
        let (session, operation) = self.operation(request)?;
        session.close_operation(operation.id);
        Ok(Writer::default())
    }

    async fn get_result_set_metadata(&self, request: &Struct<'_>) -> Response {
        let (_, operation) = self.operation(request)?;
        Ok(with_struct(2, &operation.cursor().await?.schema()))
    }

    async fn fetch_results(&self, request: &Struct<'_>) -> Response {
        let (_, operation) = self.operation(request)?;
        let rows_max =
            request.integer(3).and_then(|rows| usize::try_from(rows).ok()).filter(|rows| *rows > 0);
        let page = match (request.integer(4), request.integer(2).unwrap_or(FETCH_NEXT)) {
            (Some(FETCH_LOG), _) => empty_log(),
            (_, orientation @ (FETCH_NEXT | FETCH_FIRST)) => {
                if orientation == FETCH_FIRST {
                    operation.cursor().await?.rewind()?;
                }
                operation.next_page(rows_max.unwrap_or(PAGE_ROWS_DEFAULT)).await?
            }
            _ => return Err(RemoteError::new("HY106", "results are read forwards only")),
        };

        // As with Spark, it is an empty page that ends the rows, whatever this says.
        let mut response = Writer::default();
        response.bool(2, false);
        response.structure(3, |row_set| row_set.append(&page));
        Ok(response)
    }
}

fn no_fields((): ()) -> Writer {
    Writer::default()
}

fn with_struct(id: i16, fields: &Writer) -> Writer {
    let mut outer = Writer::default();
    outer.structure(id, |inner| inner.append(fields));
    outer
}

/// A handle's `guid` is its own id, and its `secret` is its session's.
fn write_identifier(id: Uuid, session: Uuid, handle: &mut Writer) {
    handle.structure(1, |identifier| {
        identifier.string(1, id);
        identifier.string(2, session);
    });
}

/// Each request about a session or an operation has that handle as its first field.
fn identifier_part(request: &Struct<'_>, id: i16) -> Option<Uuid> {
    Uuid::from_slice(request.structure(1)?.structure(1)?.bytes(id)?).ok()
}

fn operation_handle(session: &Session, operation: &Operation, operation_type: i32) -> Writer {
    let mut handle = Writer::default();
    write_identifier(operation.id, session.id, &mut handle);
    handle.i32(2, operation_type);
    handle.bool(3, true);
    with_struct(2, &handle)
}

/// A statement's log is on its application's page. Beeline asks for it all the same.
fn empty_log() -> Writer {
    let mut lines = Writer::default();
    lines.list(1, kind::STRING, 0);
    lines.string(2, []);

    let mut page = Writer::default();
    page.i64(1, 0);
    page.list(2, kind::STRUCT, 0);
    page.list(3, kind::STRUCT, 1);
    page.struct_item(|column| column.append(&with_struct(7, &lines)));
    page
}

/// `TStatus` and `TGetOperationStatusResp` have the same numbers for these.
fn write_error(error: &RemoteError, fields: &mut Writer) {
    fields.string(3, &error.sql_state);
    fields.i32(4, 0);
    fields.string(5, &error.message);
}

fn write_failure(method: &str, error: &RemoteError, response: &mut Writer) {
    response.structure(1, |status| {
        status.i32(1, STATUS_ERROR);
        write_error(error, status);
    });
    // Java refuses a response without its required fields, and would hide the error.
    match method {
        "OpenSession" => response.i32(2, PROTOCOL_V10),
        "GetInfo" => response.structure(2, |value| value.string(1, "")),
        _ => {}
    }
}
