//! Livy's REST API for batches. The gateway keeps no state: a batch is an application in cluster mode.

use super::batch::{self, BatchRequest};
use super::{Backend, GatewayFlags};
use crate::cli::{Common, Submission};
use crate::exit::{Exit, Failure, is_worth_repeating};
use crate::master::{client, master_backoff};
use crate::run::check_understood;
use crate::settings::parse_conf;
use axum::body::Bytes;
use axum::extract::{FromRequestParts, Path, Query, State};
use axum::http::request::Parts;
use axum::http::{Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{any, get};
use axum::{Json, Router};
use firesteel_common::sessions::PROXY_USER;
use firesteel_common::settings::{Property, TIME_ZONE};
use firesteel_proto::channel::bearer;
use firesteel_proto::masters::{Leader, Masters};
use firesteel_proto::v1::{self, ApplicationStatus, DeployMode, LogStream};
use firesteel_security::{BasicLogin, GatewayListener, do_as, is_from_a_browser};
use serde::Deserialize;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tonic::metadata::{Ascii, MetadataValue};
use tonic::{Code, Status};

const DEFAULT_PORT: u16 = 8998;
/// Airflow fails its task at the first error, so a request waits out an election.
const PATIENCE: Duration = Duration::from_secs(30);
/// Of the end of each of a driver's two logs.
const LOG_BYTES: u64 = 256 << 10;
const PAGE_SIZE: usize = 100;

struct Gateway {
    masters: Masters,
    has_security: bool,
    /// The strongest layer first.
    defaults: Vec<Vec<Property>>,
}

pub async fn serve(
    common: &Common,
    mut submission: Submission,
    flags: &GatewayFlags,
) -> Result<Exit, Failure> {
    let backend = Backend::find(common, &mut submission)?;
    let port = flags.port(None, DEFAULT_PORT, backend.has_security())?;
    let conf = flags.conf.iter().map(|pair| parse_conf(pair)).collect::<Result<_, _>>()?;
    let zone = crate::pyspark::time_zone().map(|zone| Property::of(TIME_ZONE.about.name, &zone));
    let gateway = Gateway {
        has_security: backend.has_security(),
        masters: Masters::with(&backend.master, backend.security.credentials).with_relay(),
        defaults: vec![conf, backend.sources.file, backend.sources.defaults, Vec::from_iter(zone)],
    };

    let no_sessions = async || {
        let message = "Livy's sessions are not served; notebooks connect to a master, at sc://HOST:15002";
        Refusal(StatusCode::NOT_IMPLEMENTED, message.to_owned())
    };
    let routes = Router::new()
        .route("/batches", get(list).post(create))
        .route("/batches/", get(list).post(create))
        .route("/batches/{id}", get(describe).delete(kill))
        .route("/batches/{id}/state", get(state))
        .route("/batches/{id}/log", get(log))
        .route("/sessions", any(no_sessions))
        .fallback(async || Refusal(StatusCode::NOT_FOUND, "only /batches is served".to_owned()))
        .with_state(Arc::new(gateway));

    let GatewayListener { listener, address } = GatewayListener::open(&port).await.map_err(Failure::usage)?;
    crate::exit::note(&format!("Livy's batches are served at {address}, for {}", backend.master));
    axum::serve(listener.without_idle(), routes).await?;
    Ok(Exit::Success)
}

struct Refusal(StatusCode, String);

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        (self.0, Json(json!({"msg": self.1}))).into_response()
    }
}

impl From<Status> for Refusal {
    fn from(status: Status) -> Self {
        let code = match status.code() {
            Code::InvalidArgument | Code::FailedPrecondition => StatusCode::BAD_REQUEST,
            Code::NotFound => StatusCode::NOT_FOUND,
            Code::Unauthenticated => StatusCode::UNAUTHORIZED,
            Code::PermissionDenied => StatusCode::FORBIDDEN,
            Code::ResourceExhausted => StatusCode::TOO_MANY_REQUESTS,
            _ => StatusCode::SERVICE_UNAVAILABLE,
        };
        Self(code, status.message().to_owned())
    }
}

struct Caller {
    gateway: Arc<Gateway>,
    /// Whom the caller claims to be. With security the masters go by the token.
    user: String,
    /// Those of `?doAs=`.
    proxy_users: Vec<String>,
    proxy_header: Option<MetadataValue<Ascii>>,
    authorization: Option<MetadataValue<Ascii>>,
}

impl FromRequestParts<Arc<Gateway>> for Caller {
    type Rejection = Refusal;

    async fn from_request_parts(parts: &mut Parts, gateway: &Arc<Gateway>) -> Result<Self, Refusal> {
        if is_from_a_browser(&parts.headers, gateway.has_security) {
            let message = "this port serves no web page, and without security only the name localhost";
            return Err(Refusal(StatusCode::FORBIDDEN, message.to_owned()));
        }

        let login = BasicLogin::of(&parts.headers);
        let token = bearer(&parts.headers).or(login.as_ref().map(|login| login.password.expose()));
        let authorization =
            token.filter(|_| gateway.has_security).and_then(|token| format!("Bearer {token}").parse().ok());
        if gateway.has_security && authorization.is_none() {
            let message = "the cluster has security: send your token as the password, or as a bearer token";
            return Err(Refusal(StatusCode::UNAUTHORIZED, message.to_owned()));
        }

        let proxy_users = do_as(&parts.uri);
        let proxy_header = match &proxy_users[..] {
            // A submission names its user itself.
            _ if !gateway.has_security || parts.method == Method::POST => None,
            [] => None,
            [name] if let Ok(name) = name.parse() => Some(name),
            _ => return Err(Refusal(StatusCode::BAD_REQUEST, "doAs takes the name of one user".to_owned())),
        };

        let user = login.map(|login| login.user).filter(|user| !user.is_empty());
        Ok(Self {
            gateway: Arc::clone(gateway),
            user: user.unwrap_or_else(|| "livy".to_owned()),
            proxy_users,
            proxy_header,
            authorization,
        })
    }
}

impl Caller {
    fn request<T>(&self, message: T) -> tonic::Request<T> {
        let mut request = tonic::Request::new(message);
        for (name, value) in [("authorization", &self.authorization), (PROXY_USER, &self.proxy_header)] {
            if let Some(value) = value {
                request.metadata_mut().insert(name, value.clone());
            }
        }
        request
    }

    /// `call` has to be safe to repeat.
    async fn ask<T, F: Future<Output = Result<T, Status>>>(
        &self,
        call: impl Fn(Leader) -> F,
    ) -> Result<T, Status> {
        let masters = &self.gateway.masters;
        let began = Instant::now();
        let mut backoff = master_backoff();
        loop {
            let failure = match masters.leader().await {
                Err(error) => Status::unavailable(error.to_string()),
                Ok(leader) => match call(leader.clone()).await {
                    Err(status) if is_worth_repeating(&status) => {
                        masters.failed(&leader, Some(&status));
                        status
                    }
                    answer => return answer,
                },
            };
            if began.elapsed() > PATIENCE {
                return Err(failure);
            }
            tokio::time::sleep(backoff.pause()).await;
        }
    }

    async fn application(&self, id: &str) -> Result<ApplicationStatus, Status> {
        self.ask(|leader| async move {
            let request = self.request(v1::WatchApplicationRequest { application_id: id.to_owned() });
            let first = client(&leader).watch_application(request).await?.into_inner().message().await?;
            first.ok_or_else(|| Status::unavailable("the master has closed the connection"))
        })
        .await
    }

    async fn batch(&self, id: &str) -> Result<ApplicationStatus, Refusal> {
        let unknown = || Refusal(StatusCode::NOT_FOUND, format!("Session '{id}' not found."));
        let number: u64 = id.parse().map_err(|_| unknown())?;
        match self.application(&format!("-{number:04}")).await {
            Ok(status) => Some(status).filter(is_batch).ok_or_else(unknown),
            Err(status) if status.code() == Code::NotFound => Err(unknown()),
            Err(status) => Err(status.into()),
        }
    }

    /// The lines at the end of one of the driver's logs.
    async fn log(&self, status: &ApplicationStatus, stream: LogStream) -> Result<Vec<String>, Status> {
        let process =
            v1::ProcessId { application_id: status.application_id.clone(), name: status.driver.clone() };
        let request = v1::ReadLogRequest {
            process: Some(process),
            stream: stream.into(),
            tail_bytes: LOG_BYTES,
            ..Default::default()
        };
        let leader = self.ask(async |leader| Ok(leader)).await?;
        let mut chunks = client(&leader).read_log(self.request(request)).await?.into_inner();

        let mut bytes = Vec::new();
        while let Some(chunk) = chunks.message().await? {
            bytes.extend(chunk.data);
        }
        Ok(String::from_utf8_lossy(&bytes).lines().map(str::to_owned).collect())
    }
}

fn is_batch(status: &ApplicationStatus) -> bool {
    let spec = status.spec.as_ref().filter(|spec| spec.deploy_mode() == DeployMode::Cluster);
    spec.and_then(|spec| spec.program.as_ref()?.pyspark.as_ref()).is_some_and(|script| !script.is_interactive)
}

#[derive(Deserialize)]
struct Page {
    from: Option<i64>,
    size: Option<i64>,
}

impl Page {
    /// As in Livy, a negative size means all.
    fn size(&self) -> usize {
        self.size.map_or(PAGE_SIZE, |size| usize::try_from(size).unwrap_or(usize::MAX))
    }

    fn from(&self) -> Option<usize> {
        usize::try_from(self.from?).ok()
    }
}

async fn create(
    State(gateway): State<Arc<Gateway>>,
    caller: Caller,
    body: Bytes,
) -> Result<Response, Refusal> {
    let invalid = |why: String| Refusal(StatusCode::BAD_REQUEST, why);
    let batch: BatchRequest = serde_json::from_slice(&body).map_err(|error| invalid(error.to_string()))?;
    let mut named = batch.proxy_user.iter().chain(&caller.proxy_users).filter(|user| !user.is_empty());
    let proxy_user = named.next().cloned();
    if named.any(|other| Some(other) != proxy_user.as_ref()) {
        return Err(invalid("proxyUser and doAs name different users".to_owned()));
    }

    let spec = batch
        .specification(proxy_user.as_ref().unwrap_or(&caller.user), &gateway.defaults)
        .map_err(invalid)?;

    // With one key and one ticket, a repetition at the next leader is the same application.
    let request = v1::SubmitApplicationRequest {
        spec: Some((&spec).into()),
        key: format!("{:032x}", rand::random::<u128>()),
        ticket: caller.ask(async |leader| Ok(leader.ticket)).await?,
        timeout_ms: 0,
        proxy_user: proxy_user.clone().unwrap_or_default(),
    };
    let (caller, spec, request, has_proxy_user) = (&caller, &spec, &request, proxy_user.is_some());
    let submitted = caller.ask(|leader| async move {
        check_understood(spec, has_proxy_user, &leader)?;
        Ok(client(&leader).submit_application(caller.request(request.clone())).await?.into_inner())
    });

    let mut description = batch::description(&caller.application(&submitted.await?.application_id).await?);
    if let Some(warning) = super::unfetched_packages(spec) {
        description["log"] = json!([format!("warning: {warning}")]);
    }
    let location = format!("/batches/{}", description["id"]);
    Ok((StatusCode::CREATED, [(header::LOCATION, location)], Json(description)).into_response())
}

async fn list(caller: Caller, Query(page): Query<Page>) -> Result<Json<Value>, Refusal> {
    let caller = &caller;
    let listed = caller.ask(|leader| async move {
        Ok(client(&leader)
            .list_applications(caller.request(v1::ListApplicationsRequest {}))
            .await?
            .into_inner())
    });
    let batches = Vec::from_iter(listed.await?.applications.into_iter().rev().filter(is_batch));

    let from = page.from().unwrap_or(0);
    let shown = Vec::from_iter(batches.iter().skip(from).take(page.size()).map(batch::description));
    Ok(Json(json!({"from": from, "total": batches.len(), "sessions": shown})))
}

async fn describe(caller: Caller, Path(id): Path<String>) -> Result<Json<Value>, Refusal> {
    Ok(Json(batch::description(&caller.batch(&id).await?)))
}

async fn state(caller: Caller, Path(id): Path<String>) -> Result<Json<Value>, Refusal> {
    let status = caller.batch(&id).await?;
    Ok(Json(json!({"id": batch::batch_id(&status.application_id), "state": batch::state(&status)})))
}

async fn log(
    caller: Caller,
    Path(id): Path<String>,
    Query(page): Query<Page>,
) -> Result<Json<Value>, Refusal> {
    let status = caller.batch(&id).await?;
    let mut lines = Vec::new();
    for (title, stream) in [("stdout: ", LogStream::Stdout), ("\nstderr: ", LogStream::Stderr)] {
        lines.push(title.to_owned());
        if status.driver.is_empty() {
            continue;
        }
        match caller.log(&status, stream).await {
            Ok(read) => lines.extend(read),
            Err(refused) if refused.code() == Code::PermissionDenied => return Err(refused.into()),
            // Airflow reads the log of a batch that has succeeded, and would fail its task.
            Err(error) => lines.push(format!("the log cannot be read: {}", error.message())),
        }
    }
    lines.extend(status.message.lines().map(str::to_owned));

    let from = page.from().unwrap_or_else(|| lines.len().saturating_sub(page.size()));
    let shown = Vec::from_iter(lines.iter().skip(from).take(page.size()));
    let id = batch::batch_id(&status.application_id);
    Ok(Json(json!({"id": id, "from": from, "total": lines.len(), "log": shown})))
}

async fn kill(caller: Caller, Path(id): Path<String>) -> Result<Json<Value>, Refusal> {
    let application_id = caller.batch(&id).await?.application_id;
    let request = v1::KillApplicationRequest { application_id, user: caller.user.clone(), is_timeout: false };

    let (caller, request) = (&caller, &request);
    let killed = caller
        .ask(|leader| async move { client(&leader).kill_application(caller.request(request.clone())).await });
    match killed.await {
        // It has ended already.
        Err(status) if status.code() != Code::FailedPrecondition => Err(status.into()),
        _ => Ok(Json(json!({"msg": "deleted"}))),
    }
}
