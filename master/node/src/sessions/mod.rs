//! The port of Spark Connect: each session is an application, and its calls go to its driver as they came.
//!
//! Any master serves a session that it knows from its own state. Only one that it does not know takes the leader.

mod call;
mod fault;
mod head;
pub mod leader;
pub mod remote_client;
mod tunnels;

use crate::access::Principal;
use crate::audit::By;
use crate::cluster::{Cluster, status};
use crate::lapse::until;
use crate::services::admission::{self, Gate};
use crate::services::{STREAMS_PER_CONNECTION_MAX, relay};
use axum::body::Body;
use axum::extract::{Request, State};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use call::Call;
use firesteel_common::settings::SESSION_PROXY;
use firesteel_common::{ExecutorState, ProcessId, sessions};
use firesteel_master_core::{Application, ClusterState};
use firesteel_proto::channel;
use firesteel_security::Caller;
use std::sync::Arc;
use std::time::Duration;
use tonic::service::Routes;
use tonic::transport::server::Router;
use tonic::{Code, Status};
use tunnels::Tunnels;
use uuid::Uuid;

pub const DEFAULT_PORT: u16 = 15_002;
/// The paths of its calls begin so.
pub const SERVICE: &str = "/spark.connect.SparkConnectService/";
/// Python's gRPC takes seconds to answer a ping while it waits for nothing.
const KEEP_ALIVE: Duration = Duration::from_secs(60);

#[derive(Clone)]
struct Relay {
    cluster: Cluster,
    tunnels: Tunnels,
}

/// The service, ready to be served on a listener that lets plain callers in: see [`guard`].
pub fn router(cluster: Cluster) -> Router {
    let routes = axum::Router::new()
        .route(&format!("{SERVICE}{{method}}"), axum::routing::post(answer))
        .route_layer(from_fn_with_state(Gate::new(&cluster), admission::admit))
        .route_layer(from_fn_with_state(cluster.clone(), guard))
        .with_state(Relay { cluster, tunnels: Tunnels::default() });
    channel::server()
        .http2_keepalive_interval(Some(KEEP_ALIVE))
        .http2_keepalive_timeout(Some(KEEP_ALIVE))
        .max_concurrent_streams(STREAMS_PER_CONNECTION_MAX)
        .add_routes(Routes::from(routes))
}

/// Refuses in the client's terms. A client without a token speaks no TLS, and would take a failed handshake for a master that restarts:
/// it would try again for ten minutes, without a word.
async fn guard(State(cluster): State<Cluster>, request: Request, next: Next) -> Response {
    let caller = request.extensions().get::<Caller>().copied();
    let lacking = match (channel::bearer(request.headers()), caller.is_some_and(|caller| caller.is_encrypted))
    {
        (Some(_), true) => None,
        (Some(_), false) => Some(("the token came without TLS", "add ;use_ssl=true to the address")),
        (None, _) => Some((
            "a token is needed, and none came",
            "set SPARK_CONNECT_AUTHENTICATE_TOKEN to your token, and GRPC_DEFAULT_SSL_ROOTS_FILE_PATH to the masters.pem beside it",
        )),
    };
    if let Some((reason, hint)) = lacking.filter(|_| cluster.security().is_some()) {
        let by = By { principal: Principal::nobody(), peer: caller.map(|caller| caller.address) };
        cluster.audit().refused(&by, admission::method(&request), "", reason);
        return fault::no_session(&status(Code::Unauthenticated, reason, hint)).into_http();
    }
    let response = next.run(request).await;
    match Status::from_header_map(response.headers()) {
        Some(refusal) if matches!(refusal.code(), Code::Unauthenticated | Code::PermissionDenied) => {
            fault::no_session(&refusal).into_http()
        }
        _ => response,
    }
}

async fn answer(State(relay): State<Relay>, request: Request) -> Response {
    let stopping = relay.cluster.stopping().clone();
    let stopped = || Status::unavailable("this master is stopping");
    match stopping.run_until_cancelled(relay.pass_on(request)).await.unwrap_or_else(|| Err(stopped())) {
        Ok(response) => response.map(|body| {
            until(body, async move {
                stopping.cancelled().await;
                admission::trailers(&stopped())
            })
        }),
        Err(status) => status.into_http(),
    }
}

impl Relay {
    async fn pass_on(&self, request: Request) -> Result<Response, Status> {
        let (call, body) = Call::read(request).await?;
        let mut published = self.cluster.published();
        if application(&self.cluster.state(), call.session, call.by.name()).is_none() {
            let start = call.specification().map_err(|why| fault::no_session(&why))?;
            leader::ask(&self.cluster, &call, start.as_ref()).await?;
            if let Some(proxy) = call.proxy.as_ref().filter(|_| start.is_some()) {
                self.cluster.audit().record(proxy, "proxy", call.by.name(), "ok");
            }
        }
        loop {
            let state = published.borrow_and_update().state.clone();
            let Some(app) = application(&state, call.session, call.by.name()) else {
                return call.without_session(fault::unknown(call.session));
            };
            // In a user's name, an admin reaches only the sessions that were begun so.
            let is_its_proxy = |proxy: &By| {
                app.spec.conf.get(SESSION_PROXY.about.name).is_some_and(|name| name == proxy.name())
            };
            let caller = call.proxy.as_ref().filter(|proxy| !is_its_proxy(proxy)).unwrap_or(&call.by);
            check_owner(&self.cluster, caller, app)?;
            if app.state.is_final() {
                return call.without_session(fault::over(app));
            }
            let driver = app.live_driver().filter(|(_, driver)| driver.state == ExecutorState::Running);
            match driver.and_then(|(attempt, driver)| Some((attempt, state.worker(&driver.worker)?))) {
                Some((attempt, worker)) => {
                    let driver = ProcessId::Driver { application: app.id.clone(), attempt };
                    if let Some(tunnel) = self.tunnels.to(&self.cluster, driver, worker).await? {
                        return relay::send(tunnel, call.into_request(body), "the session's driver").await;
                    }
                }
                None if call.is_release() => leader::ask(&self.cluster, &call, None).await?,
                None => {}
            }
            // The driver is about to start, or the masters are about to hear of its end.
            published.changed().await.map_err(|_| Status::unavailable("this master is stopping"))?;
        }
    }
}

fn application<'a>(state: &'a ClusterState, session: Uuid, user: &str) -> Option<&'a Arc<Application>> {
    match sessions::clone_key_end(session.as_u128()) {
        None => state.application_of_key(&sessions::key(session.as_u128())),
        Some(end) => state
            .active()
            .chain(state.finished())
            .find(|app| app.spec.is_session() && app.spec.user == user && app.key.ends_with(&end)),
    }
}

/// Not even an admin: a session has its owner's keys to stores.
fn check_owner(cluster: &Cluster, by: &By, app: &Application) -> Result<(), Status> {
    if app.spec.is_session() && app.spec.user == by.name() {
        return Ok(());
    }
    let reason = format!("this session is not one of {}", by.name());
    cluster.audit().refused(by, "join session", app.id.as_str(), &reason);
    Err(status(Code::PermissionDenied, reason, "without ;session_id= in the address you get one of your own"))
}

/// An answer that is one message.
fn unary(message: &impl prost::Message) -> Response {
    let mut framed = vec![0];
    framed.extend((message.encoded_len() as u32).to_be_bytes());
    framed.extend(message.encode_to_vec());
    let frames = [Ok(http_body::Frame::data(framed.into())), admission::trailers(&Status::ok(""))];
    let body = Body::new(http_body_util::StreamBody::new(futures::stream::iter(frames)));
    let mut response = Response::new(body);
    response.headers_mut().insert(http::header::CONTENT_TYPE, tonic::metadata::GRPC_CONTENT_TYPE);
    response
}
