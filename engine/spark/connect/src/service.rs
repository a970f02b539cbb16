//! The gRPC service: Spark's twelve calls, and three for our Python package.

use crate::analyze::{analyze, bind};
use crate::artifacts::Receiver;
use crate::client_session::ClientSession;
use crate::execute::execute;
use crate::faults;
use crate::operation::{Operation, State};
use crate::protocol::analyze_plan_request::Analyze;
use crate::protocol::execute_plan_request::request_option::RequestOption;
use crate::protocol::get_status_response::OperationStatus;
use crate::protocol::get_status_response::operation_status::OperationState;
use crate::protocol::interrupt_request::{Interrupt, InterruptType};
use crate::protocol::release_execute_request::Release;
use crate::protocol::spark_connect_service_server::SparkConnectService;
use crate::protocol::{self as wire, ExecutePlanResponse};
use crate::sessions::Sessions;
use firesteel_macros::outline_futures;
use firesteel_spark_session::errors::invalid_handle;
use firesteel_spark_session::errors::of_engine;
use firesteel_spark_session::work::{Work, ask};
use firesteel_spark_session::{Engine, EngineSession, Session, StatementContext};
use firesteel_spark_tree::Condition;
use futures::{Stream, StreamExt};
use std::pin::Pin;
use std::sync::Arc;
use tonic::{Request, Response, Status, Streaming};

pub struct Service {
    pub engine: Arc<dyn Engine>,
    pub sessions: Arc<Sessions>,
}

/// Begins the tag by which our Python package names an action and its line: `show at job.py:12`.
pub(crate) const CALLER: &str = "firesteel.caller:";
/// Begins the tag with that line's text, in which `%` and `,` are percent-encoded.
const SOURCE_LINE: &str = "firesteel.source:";
/// Before what `sc.setLocalProperty` has set.
const PROPERTIES: &str = "firesteel.properties:";

/// Begins the tag of a client that binds its DataFrames. It lists those that were dropped.
const RELEASED: &str = "firesteel.released:";

/// The tag of a plan with `col(…).outer()`.
const OUTER: &str = "firesteel.outer";

/// What a request says beside its plan.
struct Caller {
    label: String,
    source_line: String,
    properties: String,
    released: Option<String>,
}

impl Caller {
    fn of(tags: &[String]) -> Self {
        let tag = |name: &str| tags.iter().find_map(|tag| tag.strip_prefix(name)).map(str::to_owned);
        let [label, properties] = [CALLER, PROPERTIES].map(|name| tag(name).unwrap_or_default());
        let source_line = tag(SOURCE_LINE).unwrap_or_default().replace("%2C", ",").replace("%25", "%");
        Self { label, source_line, properties, released: tag(RELEASED) }
    }

    /// A context on the engine, whose session begins now if it has not.
    fn context<'a>(
        &self,
        session: &'a Session,
        engine: &dyn Engine,
        work: &'a Work,
    ) -> Result<StatementContext<'a>, Condition> {
        let engine = work.wait(session.engine(engine))?.map_err(|error| of_engine(&error))?;
        Ok(self.context_on(session, Arc::clone(engine), work))
    }

    fn context_on<'a>(
        &self,
        session: &'a Session,
        engine: Arc<dyn EngineSession>,
        work: &'a Work,
    ) -> StatementContext<'a> {
        if let Some(released) = self.released.as_deref().filter(|ids| !ids.is_empty()) {
            session.forget(released.split(' '));
        }
        let mut cx =
            StatementContext::new(session, engine.for_operation(&self.properties), work, self.label.clone());
        (cx.properties, cx.client_binds) = (self.properties.clone(), self.released.is_some());
        cx.source_line.clone_from(&self.source_line);
        cx
    }
}

/// Binds a DataFrame, without executors if they have not started and it needs none.
fn bind_request(
    request: &wire::ExecutePlanRequest,
    session: &Session,
    engine: &dyn Engine,
    work: &Work,
) -> Result<Vec<String>, Condition> {
    let caller = Caller::of(&request.tags);
    let bind_with = |mut cx: StatementContext<'_>| {
        cx.finds_relatives = !request.tags.iter().any(|tag| tag == OUTER);
        bind(&cx, request.operation_id(), request.plan.clone())
    };
    if let Some(in_driver) = session.in_driver(engine) {
        let mut cx = caller.context_on(session, in_driver, work);
        cx.not_begun = Some(engine);
        match bind_with(cx) {
            // The class 42 is for what is wrong with the query itself.
            Err(error) if !error.state.starts_with("42") => {}
            outcome => return outcome,
        }
    }
    bind_with(caller.context(session, engine, work)?)
}

type Answers = Pin<Box<dyn Stream<Item = Result<ExecutePlanResponse, Status>> + Send>>;

impl Service {
    fn session(
        &self,
        id: &str,
        user: Option<&wire::UserContext>,
        seen: Option<&str>,
    ) -> Result<Arc<ClientSession>, Status> {
        self.sessions
            .get(id, user.map_or("", |user| &user.user_id), seen)
            .map_err(|condition| plain(&condition))
    }

    fn answers(
        session: Arc<ClientSession>,
        operation: &Arc<Operation>,
        seen: Option<&str>,
    ) -> Result<Response<Answers>, Status> {
        let answers = operation.answers(seen).map_err(|condition| session.fault(condition))?;
        Ok(Response::new(Box::pin(
            answers.map(move |answer| answer.map_err(|condition| session.fault(condition))),
        )))
    }
}

/// A fault outside any session: all of it has to be in the status.
fn plain(condition: &Condition) -> Status {
    faults::status(condition, "")
}

#[tonic::async_trait]
#[outline_futures]
impl SparkConnectService for Service {
    type ExecutePlanStream = Answers;
    type ReattachExecuteStream = Answers;

    async fn execute_plan(
        &self,
        request: Request<wire::ExecutePlanRequest>,
    ) -> Result<Response<Answers>, Status> {
        let (headers, _, request) = request.into_parts();
        let seen = request.client_observed_server_side_session_id.as_deref();
        let session = self.session(&request.session_id, request.user_context.as_ref(), seen)?;
        let options = request.request_options.iter().filter_map(|option| option.request_option.as_ref());
        let (mut reattachable, mut takes_chunks) = (false, false);
        for option in options {
            match option {
                RequestOption::ReattachOptions(options) => reattachable = options.reattachable,
                RequestOption::ResultChunkingOptions(options) => {
                    takes_chunks = options.allow_arrow_batch_chunking
                }
            }
        }
        let id = match request.operation_id.filter(|id| !id.is_empty()) {
            Some(id) if uuid::Uuid::try_parse(&id).is_err() => {
                return Err(session.fault(invalid_handle("FORMAT", &id, "it has to be a UUID")));
            }
            Some(id) => id,
            None => uuid::Uuid::new_v4().to_string(),
        };
        let caller = Caller::of(&request.tags);
        let operation =
            session.begin(&id, request.tags, reattachable).map_err(|condition| session.fault(condition))?;
        let (engine, own, plan) = (Arc::clone(&self.engine), Arc::clone(&session), request.plan);
        let addressed = session.addressed(&headers);
        let started = operation.start(move |work, answers| {
            let mut cx = caller.context(&addressed, engine.as_ref(), work)?;
            cx.client = Some(answers);
            execute(&mut cx, &own, plan, answers, takes_chunks)
        });
        started.map_err(|condition| session.fault(condition))?;
        Self::answers(session, &operation, None)
    }

    async fn bind_plan(
        &self,
        request: Request<wire::ExecutePlanRequest>,
    ) -> Result<Response<wire::BindPlanResponse>, Status> {
        let (headers, _, request) = request.into_parts();
        let seen = request.client_observed_server_side_session_id.as_deref();
        let session = self.session(&request.session_id, request.user_context.as_ref(), seen)?;
        let (engine, own) = (Arc::clone(&self.engine), session.addressed(&headers));
        let columns = ask(move |work| bind_request(&request, &own, engine.as_ref(), work));
        let columns = columns.await.map_err(|condition| session.fault(condition))?;
        Ok(Response::new(wire::BindPlanResponse { columns: serde_json::json!(columns).to_string() }))
    }

    async fn stream_callback(
        &self,
        request: Request<wire::StreamCallbackMessage>,
    ) -> Result<Response<wire::StreamCallbackMessage>, Status> {
        let json = crate::stream_commands::next_callback(&self.sessions, &request.into_inner().json).await;
        Ok(Response::new(wire::StreamCallbackMessage { json: json.map_err(|condition| plain(&condition))? }))
    }

    async fn describe_protocol(
        &self,
        _request: Request<wire::DescribeProtocolRequest>,
    ) -> Result<Response<wire::DescribeProtocolResponse>, Status> {
        Ok(Response::new(wire::DescribeProtocolResponse { file_descriptor_set: wire::DESCRIPTORS.into() }))
    }

    async fn reattach_execute(
        &self,
        request: Request<wire::ReattachExecuteRequest>,
    ) -> Result<Response<Answers>, Status> {
        let request = request.into_inner();
        let session = self.sessions.find(&request.session_id).map_err(|condition| plain(&condition))?;
        let operation =
            session.operation(&request.operation_id).map_err(|condition| session.fault(condition))?;
        if !operation.reattachable {
            let condition = Condition::new(
                "INVALID_CURSOR.NOT_REATTACHABLE",
                "HY109",
                "the operation was not begun as one that its client comes back to",
            );
            return Err(session.fault(condition));
        }
        Self::answers(session, &operation, request.last_response_id.as_deref())
    }

    async fn release_execute(
        &self,
        request: Request<wire::ReleaseExecuteRequest>,
    ) -> Result<Response<wire::ReleaseExecuteResponse>, Status> {
        let request = request.into_inner();
        let session = self.sessions.find(&request.session_id).map_err(|condition| plain(&condition))?;
        // Clients release beside the stream, and may be late.
        let known = session.operation(&request.operation_id).ok();
        if let Some(operation) = &known {
            match request.release {
                Some(Release::ReleaseUntil(until)) => operation.release(&until.response_id),
                Some(Release::ReleaseAll(_)) | None => session.end_operation(&request.operation_id),
            }
        }
        Ok(Response::new(wire::ReleaseExecuteResponse {
            session_id: session.id.clone(),
            server_side_session_id: session.server_id.clone(),
            operation_id: known.map(|operation| operation.identity.operation.clone()),
        }))
    }

    async fn analyze_plan(
        &self,
        request: Request<wire::AnalyzePlanRequest>,
    ) -> Result<Response<wire::AnalyzePlanResponse>, Status> {
        let (headers, _, request) = request.into_parts();
        let seen = request.client_observed_server_side_session_id.as_deref();
        let session = self.session(&request.session_id, request.user_context.as_ref(), seen)?;
        let (engine, own) = (Arc::clone(&self.engine), session.addressed(&headers));
        let answer = ask(move |work| {
            let question =
                request.analyze.ok_or_else(|| crate::convert::invalid("the question is missing"))?;
            let caller = Caller { label: "PySpark: a schema".to_owned(), ..Caller::of(&[]) };
            // Making a UDF or a DataFrame asks these, which must not start executors.
            let is_about_text =
                matches!(question, Analyze::DdlParse(_) | Analyze::JsonToDdl(_) | Analyze::SparkVersion(_));
            let cx = match is_about_text.then(|| own.in_driver(engine.as_ref())).flatten() {
                Some(in_driver) => caller.context_on(&own, in_driver, work),
                None => caller.context(&own, engine.as_ref(), work)?,
            };
            analyze(&cx, question)
        });
        let result = answer.await.map_err(|condition| session.fault(condition))?;
        Ok(Response::new(wire::AnalyzePlanResponse {
            session_id: session.id.clone(),
            server_side_session_id: session.server_id.clone(),
            result: Some(result),
        }))
    }

    async fn config(
        &self,
        request: Request<wire::ConfigRequest>,
    ) -> Result<Response<wire::ConfigResponse>, Status> {
        let (headers, _, request) = request.into_parts();
        let seen = request.client_observed_server_side_session_id.as_deref();
        let session = self.session(&request.session_id, request.user_context.as_ref(), seen)?;
        let operation = request.operation.and_then(|operation| operation.op_type);
        let answer = match operation {
            Some(operation) => {
                session.addressed(&headers).settings(|settings| crate::config::answer(settings, operation))
            }
            None => Err(crate::convert::invalid("the operation on settings is missing")),
        };
        let (pairs, warnings) = answer.map_err(|condition| session.fault(condition))?;
        Ok(Response::new(wire::ConfigResponse {
            session_id: session.id.clone(),
            server_side_session_id: session.server_id.clone(),
            pairs,
            warnings,
        }))
    }

    async fn add_artifacts(
        &self,
        request: Request<Streaming<wire::AddArtifactsRequest>>,
    ) -> Result<Response<wire::AddArtifactsResponse>, Status> {
        let mut pieces = request.into_inner();
        let mut receiver = Receiver::default();
        let mut session = None;
        while let Some(piece) = pieces.message().await? {
            let session = match &session {
                Some(session) => session,
                None => {
                    let seen = piece.client_observed_server_side_session_id.as_deref();
                    session.insert(self.session(&piece.session_id, piece.user_context.as_ref(), seen)?)
                }
            };
            if let Some(payload) = piece.payload {
                receiver.take(payload, &session.artifacts).map_err(|condition| session.fault(condition))?;
            }
        }
        let session = session.ok_or_else(|| plain(&crate::convert::invalid("no file was sent")))?;
        Ok(Response::new(wire::AddArtifactsResponse {
            session_id: session.id.clone(),
            server_side_session_id: session.server_id.clone(),
            artifacts: receiver.finish(),
        }))
    }

    async fn artifact_status(
        &self,
        request: Request<wire::ArtifactStatusesRequest>,
    ) -> Result<Response<wire::ArtifactStatusesResponse>, Status> {
        use wire::artifact_statuses_response::ArtifactStatus;
        let request = request.into_inner();
        let seen = request.client_observed_server_side_session_id.as_deref();
        let session = self.session(&request.session_id, request.user_context.as_ref(), seen)?;
        let status = |name: String| {
            let exists = session.artifacts.has(&name);
            (name, ArtifactStatus { exists })
        };
        Ok(Response::new(wire::ArtifactStatusesResponse {
            session_id: session.id.clone(),
            server_side_session_id: session.server_id.clone(),
            statuses: request.names.into_iter().map(status).collect(),
        }))
    }

    async fn interrupt(
        &self,
        request: Request<wire::InterruptRequest>,
    ) -> Result<Response<wire::InterruptResponse>, Status> {
        let request = request.into_inner();
        let seen = request.client_observed_server_side_session_id.as_deref();
        let session = self.session(&request.session_id, request.user_context.as_ref(), seen)?;
        let is_meant = |operation: &Operation| match (request.interrupt_type(), &request.interrupt) {
            (InterruptType::All, _) => true,
            (_, Some(Interrupt::OperationTag(tag))) => operation.tags.contains(tag),
            (_, Some(Interrupt::OperationId(id))) => operation.identity.operation == *id,
            _ => false,
        };
        let mut interrupted_ids = Vec::new();
        for operation in session.operations() {
            if is_meant(&operation) && operation.state() == State::Running {
                operation.cancel();
                interrupted_ids.push(operation.identity.operation.clone());
            }
        }
        Ok(Response::new(wire::InterruptResponse {
            session_id: session.id.clone(),
            server_side_session_id: session.server_id.clone(),
            interrupted_ids,
        }))
    }

    async fn fetch_error_details(
        &self,
        request: Request<wire::FetchErrorDetailsRequest>,
    ) -> Result<Response<wire::FetchErrorDetailsResponse>, Status> {
        let request = request.into_inner();
        let session = self.sessions.find(&request.session_id).map_err(|condition| plain(&condition))?;
        let is_jvm = request.client_type().contains(" scala/");
        let details = if is_jvm { faults::details_for_jvm } else { faults::details };

        // Fetched twice, or too late: the status has told the essence.
        let errors: Vec<_> = session.take_fault(&request.error_id).iter().map(details).collect();
        Ok(Response::new(wire::FetchErrorDetailsResponse {
            server_side_session_id: session.server_id.clone(),
            session_id: session.id.clone(),
            root_error_idx: (!errors.is_empty()).then_some(0),
            errors,
        }))
    }

    async fn release_session(
        &self,
        request: Request<wire::ReleaseSessionRequest>,
    ) -> Result<Response<wire::ReleaseSessionResponse>, Status> {
        let request = request.into_inner();
        let ended = self.sessions.release(&request.session_id, request.allow_reconnect);
        Ok(Response::new(wire::ReleaseSessionResponse {
            session_id: request.session_id,
            server_side_session_id: ended.map(|session| session.server_id.clone()).unwrap_or_default(),
        }))
    }

    async fn clone_session(
        &self,
        request: Request<wire::CloneSessionRequest>,
    ) -> Result<Response<wire::CloneSessionResponse>, Status> {
        let request = request.into_inner();
        let seen = request.client_observed_server_side_session_id.as_deref();
        let session = self.session(&request.session_id, request.user_context.as_ref(), seen)?;
        let copy = self
            .sessions
            .copy(&session, request.new_session_id)
            .map_err(|condition| session.fault(condition))?;
        Ok(Response::new(wire::CloneSessionResponse {
            session_id: session.id.clone(),
            server_side_session_id: session.server_id.clone(),
            new_session_id: copy.id.clone(),
            new_server_side_session_id: copy.server_id.clone(),
        }))
    }

    async fn get_status(
        &self,
        request: Request<wire::GetStatusRequest>,
    ) -> Result<Response<wire::GetStatusResponse>, Status> {
        let request = request.into_inner();
        let seen = request.client_observed_server_side_session_id.as_deref();
        let session = self.session(&request.session_id, request.user_context.as_ref(), seen)?;
        let wanted = match request.operation_status.map(|status| status.operation_ids) {
            None => Vec::new(),
            Some(ids) if ids.is_empty() => {
                session.operations().iter().map(|operation| operation.identity.operation.clone()).collect()
            }
            Some(ids) => ids,
        };
        let status = |operation_id: String| {
            let state = match session.operation(&operation_id).map(|operation| operation.state()) {
                Err(_) => OperationState::Unknown,
                Ok(State::Running) => OperationState::Running,
                Ok(State::Succeeded) => OperationState::Succeeded,
                Ok(State::Failed(condition)) if condition.name == "OPERATION_CANCELED" => {
                    OperationState::Cancelled
                }
                Ok(State::Failed(_)) => OperationState::Failed,
            };
            OperationStatus { operation_id, state: state.into() }
        };
        Ok(Response::new(wire::GetStatusResponse {
            session_id: session.id.clone(),
            server_side_session_id: session.server_id.clone(),
            operation_statuses: wanted.into_iter().map(status).collect(),
        }))
    }
}
