//! A client of Spark Connect, for gateways. It runs SQL and lists the catalog, and goes on with another master when one is lost.

use crate::convert::tree_type;
use crate::faults;
use crate::protocol::catalog::CatType;
use crate::protocol::command::CommandType;
use crate::protocol::config_request::operation::OpType as ConfigOperation;
use crate::protocol::execute_plan_request::{RequestOption, request_option};
use crate::protocol::execute_plan_response::ResponseType;
use crate::protocol::plan::OpType;
use crate::protocol::relation::RelType;
use crate::protocol::spark_connect_service_client::SparkConnectServiceClient;
use crate::protocol::{self as wire, ExecutePlanResponse};
use crate::service::CALLER;
use arrow::array::RecordBatch;
use firesteel_spark_session::batches;
use firesteel_spark_tree::{Condition, DataType, Field};
use futures::future::BoxFuture;
use prost::Message;
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::time::Instant;
use tonic::metadata::{Ascii, MetadataValue};
use tonic::transport::Channel;
use tonic::{Code, Request, Response, Status, Streaming};

/// What pages call this client's queries. For these, a driver answers a query's text with its rows.
pub(crate) const LABEL: &str = "SQL client";
/// For how long no master may answer.
const PATIENCE: Duration = Duration::from_secs(30);
const PAUSE: Duration = Duration::from_millis(100);
const IDLE_CONNECTIONS_MAX: usize = 16;

type Stub = SparkConnectServiceClient<Channel>;
type Dial = dyn Fn() -> BoxFuture<'static, Result<Channel, String>> + Send + Sync;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RemoteError {
    pub message: String,
    /// Spark's name of the condition; empty for a master's refusal.
    pub condition: String,
    pub sql_state: String,
}

impl RemoteError {
    pub fn new(sql_state: &str, message: impl Into<String>) -> Self {
        Self { message: message.into(), condition: String::new(), sql_state: sql_state.to_owned() }
    }

    /// Whether the session's application has ended.
    pub fn is_session_lost(&self) -> bool {
        self.condition.starts_with("INVALID_HANDLE.SESSION")
    }
}

impl From<Condition> for RemoteError {
    fn from(condition: Condition) -> Self {
        Self {
            message: condition.to_string(),
            sql_state: condition.state.to_owned(),
            condition: condition.name,
        }
    }
}

impl From<Status> for RemoteError {
    fn from(status: Status) -> Self {
        let mut metadata = faults::metadata(&status);
        // Masters end their refusals with advice for PySpark.
        let message =
            status.message().split("after SparkSession.getActiveSession()").next().unwrap_or_default();
        let message = message.trim_end().trim_end_matches("hint:").trim_end();
        let sql_state = match status.code() {
            Code::Unauthenticated | Code::PermissionDenied => "28000",
            // Pools of connections drop one that fails so.
            _ => "08S01",
        };
        Self {
            message: message.to_owned(),
            condition: metadata.remove("errorClass").unwrap_or_default(),
            sql_state: metadata.remove("sqlState").unwrap_or_else(|| sql_state.to_owned()),
        }
    }
}

/// Connections to masters. Each call has one to itself, because a result that nobody reads would block all others on it.
pub struct Connections {
    dial: Box<Dial>,
    idle: Mutex<Vec<Stub>>,
}

impl Connections {
    /// `dial` connects to any master that answers.
    pub fn new(
        dial: impl Fn() -> BoxFuture<'static, Result<Channel, String>> + Send + Sync + 'static,
    ) -> Self {
        Self { dial: Box::new(dial), idle: Mutex::default() }
    }

    async fn take(&self) -> Result<Stub, Status> {
        if let Some(stub) = self.idle.lock().unwrap_or_else(PoisonError::into_inner).pop() {
            return Ok(stub);
        }
        let channel = (self.dial)().await.map_err(Status::unavailable)?;
        Ok(Stub::new(channel).max_decoding_message_size(usize::MAX))
    }

    fn give_back(&self, stub: Stub) {
        let mut idle = self.idle.lock().unwrap_or_else(PoisonError::into_inner);
        if idle.len() < IDLE_CONNECTIONS_MAX {
            idle.push(stub);
        }
    }
}

/// Decides whether a failed call is made again.
#[derive(Default)]
struct Retry {
    failing_since: Option<Instant>,
}

impl Retry {
    /// What a driver or a master has said has details. The loss of a connection has none.
    async fn pause_after(&mut self, status: Status, connections: &Connections) -> Result<(), Status> {
        let is_lost = status.details().is_empty()
            && matches!(status.code(), Code::Unavailable | Code::Unknown | Code::Internal | Code::Cancelled);
        if !is_lost || self.failing_since.get_or_insert_with(Instant::now).elapsed() > PATIENCE {
            return Err(status);
        }
        connections.idle.lock().unwrap_or_else(PoisonError::into_inner).clear();
        tokio::time::sleep(PAUSE).await;
        Ok(())
    }
}

#[derive(Clone)]
pub struct RemoteSession {
    connections: Arc<Connections>,
    id: String,
    user: String,
    authorization: Option<MetadataValue<Ascii>>,
    proxy_user: Option<MetadataValue<Ascii>>,
}

impl RemoteSession {
    /// The session, and its application, begin with the first call.
    pub fn new(connections: Arc<Connections>, user: &str, token: Option<&str>) -> Result<Self, RemoteError> {
        let authorization = token.map(|token| MetadataValue::try_from(format!("Bearer {token}"))).transpose();
        let mut authorization =
            authorization.map_err(|_| RemoteError::new("28000", "the password is no token"))?;
        authorization.iter_mut().for_each(|value| value.set_sensitive(true));
        Ok(Self {
            connections,
            id: uuid::Uuid::new_v4().to_string(),
            user: user.to_owned(),
            authorization,
            proxy_user: None,
        })
    }

    /// The session is that user's, if the masters let the token's owner act for others.
    pub fn for_proxy_user(self, user: Option<&str>) -> Result<Self, RemoteError> {
        let proxy_user = user.map(MetadataValue::try_from).transpose();
        let proxy_user = proxy_user
            .map_err(|_| RemoteError::new("28000", "the proxy user's name has a control character"))?;
        Ok(Self { proxy_user, ..self })
    }

    fn request<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        if let Some(value) = &self.authorization {
            request.metadata_mut().insert("authorization", value.clone());
        }
        if let Some(value) = &self.proxy_user {
            request.metadata_mut().insert(firesteel_common::sessions::PROXY_USER, value.clone());
        }
        request
    }

    fn user_context(&self) -> Option<wire::UserContext> {
        Some(wire::UserContext { user_id: self.user.clone(), user_name: self.user.clone() })
    }

    /// For calls that may be repeated.
    async fn call<Q: Clone, A, F: Future<Output = Result<Response<A>, Status>>>(
        &self,
        message: Q,
        method: impl Fn(Stub, Request<Q>) -> F,
    ) -> Result<A, Status> {
        let mut retry = Retry::default();
        loop {
            let attempt = async {
                let stub = self.connections.take().await?;
                let answer = method(stub.clone(), self.request(message.clone())).await?;
                self.connections.give_back(stub);
                Ok(answer.into_inner())
            };
            match attempt.await {
                Ok(answer) => return Ok(answer),
                Err(status) => retry.pause_after(status, &self.connections).await?,
            }
        }
    }

    async fn config(&self, operation: ConfigOperation) -> Result<Vec<wire::KeyValue>, RemoteError> {
        let request = wire::ConfigRequest {
            session_id: self.id.clone(),
            user_context: self.user_context(),
            operation: Some(wire::config_request::Operation { op_type: Some(operation) }),
            ..Default::default()
        };
        Ok(self.call(request, |mut stub, request| async move { stub.config(request).await }).await?.pairs)
    }

    /// If it `is_silent`, what cannot be set is left as it is, as with a builder's options.
    pub async fn set(&self, pairs: Vec<(String, String)>, is_silent: bool) -> Result<(), RemoteError> {
        let pairs =
            pairs.into_iter().map(|(key, value)| wire::KeyValue { key, value: Some(value) }).collect();
        let set = wire::config_request::Set { pairs, silent: Some(is_silent) };
        self.config(ConfigOperation::Set(set)).await.map(drop)
    }

    pub async fn get(&self, key: &str) -> Result<String, RemoteError> {
        let get = wire::config_request::Get { keys: vec![key.to_owned()] };
        let mut pairs = self.config(ConfigOperation::Get(get)).await?;
        Ok(pairs.pop().and_then(|pair| pair.value).unwrap_or_default())
    }

    /// Another session of the same application, with a copy of this one's settings and views.
    pub async fn fork(&self) -> Result<Self, RemoteError> {
        let request = wire::CloneSessionRequest {
            session_id: self.id.clone(),
            user_context: self.user_context(),
            ..Default::default()
        };
        let answer = self.call(request, |mut stub, request| async move { stub.clone_session(request).await });
        Ok(Self { id: answer.await?.new_session_id, ..self.clone() })
    }

    /// A session that cannot be reached ends by its idle timeout.
    pub async fn release(&self) {
        let request = wire::ReleaseSessionRequest {
            session_id: self.id.clone(),
            user_context: self.user_context(),
            ..Default::default()
        };
        let _ =
            self.call(request, |mut stub, request| async move { stub.release_session(request).await }).await;
    }

    /// Returns when a command has ended, or a query has its schema. Dropping the future or the rows cancels the statement.
    pub async fn sql(&self, text: &str) -> Result<Rows, RemoteError> {
        let command = wire::SqlCommand { sql: text.to_owned(), ..Default::default() };
        let command = wire::Command { command_type: Some(CommandType::SqlCommand(command)) };
        let mut execution = Execution::new(self, OpType::Command(command));
        let mut encoded = prost::bytes::Bytes::new();
        while let Some(answer) = execution.next().await? {
            if let Some(schema) = &answer.schema {
                return Rows::of(schema, execution);
            }
            if let Some(ResponseType::SqlCommandResult(result)) = answer.response_type {
                encoded = result.relation;
            }
        }

        let relation = wire::Relation::decode(encoded.clone()).map_err(|_| unexpected("no relation"))?;
        let Some(RelType::LocalRelation(local)) = relation.rel_type else {
            // The driver is of an older release.
            return self.rows(encoded).await;
        };
        let ready = local.data.as_deref().map(batches::read).transpose()?.map(|(_, batches)| batches);
        let fields = fields(DataType::from_json(local.schema())?)?;
        Ok(Rows { fields, ready: ready.unwrap_or_default().into(), execution: None })
    }

    /// As `spark.catalog.listTables`.
    pub async fn list_tables(&self, database: String) -> Result<Rows, RemoteError> {
        self.catalog(CatType::ListTables(wire::ListTables { db_name: Some(database), pattern: None })).await
    }

    pub async fn list_columns(&self, table_name: String) -> Result<Rows, RemoteError> {
        self.catalog(CatType::ListColumns(wire::ListColumns { table_name, db_name: None })).await
    }

    pub async fn list_functions(&self, database: String) -> Result<Rows, RemoteError> {
        self.catalog(CatType::ListFunctions(wire::ListFunctions { db_name: Some(database), pattern: None }))
            .await
    }

    async fn catalog(&self, question: CatType) -> Result<Rows, RemoteError> {
        let rel_type = Some(RelType::Catalog(wire::Catalog { cat_type: Some(question) }));
        self.rows(wire::Relation { common: None, rel_type }.encode_to_vec().into()).await
    }

    async fn rows(&self, relation: prost::bytes::Bytes) -> Result<Rows, RemoteError> {
        let mut execution = Execution::new(self, OpType::Root(relation));
        while let Some(answer) = execution.next().await? {
            if let Some(schema) = &answer.schema {
                return Rows::of(schema, execution);
            }
        }
        Err(unexpected("no schema"))
    }

    /// A status has room for the beginning of a message only.
    async fn whole_error(&self, status: Status) -> RemoteError {
        let error_id =
            faults::metadata(&status).remove("errorId").filter(|_| status.message().ends_with('…'));
        let mut error = RemoteError::from(status);
        let Some(error_id) = error_id else { return error };

        let request = wire::FetchErrorDetailsRequest {
            session_id: self.id.clone(),
            user_context: self.user_context(),
            error_id,
            ..Default::default()
        };
        let details =
            self.call(request, |mut stub, request| async move { stub.fetch_error_details(request).await });
        if let Some(whole) = details.await.ok().and_then(|details| details.errors.into_iter().next()) {
            error.message = whole.message;
        }
        error
    }
}

fn fields(schema: DataType) -> Result<Vec<Field>, RemoteError> {
    match schema {
        DataType::Struct(fields) => Ok(fields),
        _ => Err(unexpected("a schema that is no struct")),
    }
}

fn unexpected(what: &str) -> RemoteError {
    RemoteError::new("XX000", format!("the session's driver has answered with {what}"))
}

/// A result, which comes from the driver as it is read.
pub struct Rows {
    pub fields: Vec<Field>,
    ready: VecDeque<RecordBatch>,
    execution: Option<Execution>,
}

impl Rows {
    fn of(schema: &wire::DataType, execution: Execution) -> Result<Self, RemoteError> {
        Ok(Self { fields: fields(tree_type(schema)?)?, ready: VecDeque::new(), execution: Some(execution) })
    }

    pub async fn next(&mut self) -> Result<Option<RecordBatch>, RemoteError> {
        while self.ready.is_empty()
            && let Some(execution) = &mut self.execution
        {
            match execution.next().await?.map(|answer| answer.response_type) {
                Some(Some(ResponseType::ArrowBatch(batch))) => {
                    self.ready.extend(batches::read(&batch.data)?.1)
                }
                Some(_) => {}
                None => self.execution = None,
            }
        }
        Ok(self.ready.pop_front())
    }
}

/// An operation of the driver's. Its id is ours, so a lost call neither runs it twice nor skips an answer.
struct Execution {
    session: RemoteSession,
    id: String,
    plan: wire::Plan,
    is_sent: bool,
    last_response_id: Option<String>,
    stream: Option<(Stub, Streaming<ExecutePlanResponse>)>,
}

impl Execution {
    fn new(session: &RemoteSession, plan: OpType) -> Self {
        Self {
            session: session.clone(),
            id: uuid::Uuid::new_v4().to_string(),
            plan: wire::Plan { op_type: Some(plan) },
            is_sent: false,
            last_response_id: None,
            stream: None,
        }
    }

    /// `None` is the end, after which it must not be called.
    async fn next(&mut self) -> Result<Option<ExecutePlanResponse>, RemoteError> {
        let mut retry = Retry::default();
        loop {
            match self.receive().await {
                Ok(Some(answer)) if matches!(answer.response_type, Some(ResponseType::ResultComplete(_))) => {
                    if let Some((stub, _)) = self.stream.take() {
                        self.session.connections.give_back(stub);
                    }
                    return Ok(None);
                }
                Ok(Some(answer)) => {
                    self.last_response_id = Some(answer.response_id.clone());
                    return Ok(Some(answer));
                }
                // The driver ends a stream every two minutes.
                Ok(None) => retry = Retry::default(),
                Err(status) => {
                    if let Err(status) = retry.pause_after(status, &self.session.connections).await {
                        return Err(self.session.whole_error(status).await);
                    }
                }
            }
            self.stream = None;
        }
    }

    async fn receive(&mut self) -> Result<Option<ExecutePlanResponse>, Status> {
        let (_, stream) = match &mut self.stream {
            Some(attached) => attached,
            None => {
                let mut stub = self.session.connections.take().await?;
                let stream = self.attach(&mut stub).await?;
                self.stream.insert((stub, stream.into_inner()))
            }
        };
        stream.message().await
    }

    async fn attach(&mut self, stub: &mut Stub) -> Result<Response<Streaming<ExecutePlanResponse>>, Status> {
        let session = &self.session;
        if std::mem::replace(&mut self.is_sent, true) {
            let request = wire::ReattachExecuteRequest {
                session_id: session.id.clone(),
                user_context: session.user_context(),
                operation_id: self.id.clone(),
                last_response_id: self.last_response_id.clone(),
                ..Default::default()
            };
            match stub.reattach_execute(session.request(request)).await {
                // The first call has not arrived.
                Err(status)
                    if self.last_response_id.is_none()
                        && status.message().contains("OPERATION_NOT_FOUND") => {}
                attached => return attached,
            }
        }
        let reattachable =
            request_option::RequestOption::ReattachOptions(wire::ReattachOptions { reattachable: true });
        let request = wire::ExecutePlanRequest {
            session_id: session.id.clone(),
            user_context: session.user_context(),
            operation_id: Some(self.id.clone()),
            plan: Some(self.plan.clone()),
            request_options: vec![RequestOption { request_option: Some(reattachable) }],
            tags: vec![format!("{CALLER}{LABEL}")],
            ..Default::default()
        };
        stub.execute_plan(session.request(request)).await
    }
}

/// Releasing an operation cancels it if it still runs.
impl Drop for Execution {
    fn drop(&mut self) {
        let session = self.session.clone();
        let request = wire::ReleaseExecuteRequest {
            session_id: session.id.clone(),
            user_context: session.user_context(),
            operation_id: self.id.clone(),
            ..Default::default()
        };
        if let Ok(runtime) = tokio::runtime::Handle::try_current() {
            runtime.spawn(async move {
                session
                    .call(request, |mut stub, request| async move { stub.release_execute(request).await })
                    .await
            });
        }
    }
}
