//! What programs ask for over HTTP: Spark's monitoring and submission APIs by their shapes, and our own.

pub mod own;
pub mod spark;
pub(crate) mod submissions;
mod syncs;

use super::WebContext;
use axum::extract::{Request, State};
use axum::http::{Method, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use axum::{Json, Router};
use firesteel_common::split_hint;
use firesteel_master_node::access::Access;
use firesteel_master_node::audit::By;
use firesteel_master_node::cluster::Cluster;
use firesteel_master_node::history::HistoryError;
use serde_json::json;
use tonic::{Code, Status};

pub fn routes(context: &WebContext) -> Router<WebContext> {
    let leads = axum::middleware::from_fn_with_state(context.clone(), changes_are_the_leaders);
    Router::new()
        .nest("/api/firesteel/v1", own::routes())
        .layer(leads)
        .nest("/api/v1", spark::routes())
        .nest("/v1/submissions", submissions::routes())
}

/// An error with a way out, as JSON.
#[derive(Debug)]
pub struct ApiError {
    pub status: StatusCode,
    pub message: String,
    pub hint: String,
}

impl ApiError {
    pub fn new(status: StatusCode, message: impl ToString, hint: &str) -> Self {
        Self { status, message: message.to_string(), hint: hint.to_owned() }
    }

    pub fn not_found(message: impl ToString, hint: &str) -> Self {
        Self::new(StatusCode::NOT_FOUND, message, hint)
    }

    pub fn bad_request(message: impl ToString, hint: &str) -> Self {
        Self::new(StatusCode::BAD_REQUEST, message, hint)
    }
}

impl From<Status> for ApiError {
    fn from(status: Status) -> Self {
        let code = match status.code() {
            Code::InvalidArgument => StatusCode::BAD_REQUEST,
            Code::NotFound => StatusCode::NOT_FOUND,
            Code::PermissionDenied => StatusCode::FORBIDDEN,
            Code::Unauthenticated => StatusCode::UNAUTHORIZED,
            Code::FailedPrecondition | Code::AlreadyExists | Code::OutOfRange => StatusCode::CONFLICT,
            Code::ResourceExhausted => StatusCode::TOO_MANY_REQUESTS,
            Code::Unavailable | Code::DeadlineExceeded => StatusCode::SERVICE_UNAVAILABLE,
            _ => StatusCode::INTERNAL_SERVER_ERROR,
        };
        let (message, hint) = split_hint(status.message());
        Self::new(code, message, hint)
    }
}

impl From<HistoryError> for ApiError {
    fn from(error: HistoryError) -> Self {
        let code = match error {
            // It is on its way.
            HistoryError::Missing => StatusCode::SERVICE_UNAVAILABLE,
            HistoryError::Damaged(_) | HistoryError::Io(_) => StatusCode::INTERNAL_SERVER_ERROR,
        };
        let text = error.to_string();
        let (message, hint) = split_hint(&text);
        Self::new(code, message, hint)
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let body = match self.hint.as_str() {
            "" => json!({"error": self.message}),
            hint => json!({"error": self.message, "hint": hint}),
        };
        (self.status, Json(body)).into_response()
    }
}

async fn unknown_path() -> ApiError {
    ApiError::not_found(
        "there is nothing at this address",
        "/api/firesteel/v1/openapi.json lists what there is",
    )
}

async fn unknown_method() -> ApiError {
    let message = "this address does not take that method";
    ApiError::new(
        StatusCode::METHOD_NOT_ALLOWED,
        message,
        "/api/firesteel/v1/openapi.json lists what it takes",
    )
}

/// For changes, and for what only the cluster as a whole knows.
fn cluster(context: &WebContext) -> Result<&Cluster, ApiError> {
    let message = "this master serves pages only";
    context.cluster.as_ref().ok_or_else(|| ApiError::new(StatusCode::SERVICE_UNAVAILABLE, message, ""))
}

fn may(by: &By, access: Access) -> Result<(), ApiError> {
    let needed = match access {
        Access::View => "to look at the cluster",
        Access::Operate => "to submit, hold and end applications",
        Access::Admin => "to change the cluster",
    };
    match by.principal.may(access) {
        true => Ok(()),
        false => Err(ApiError::new(
            StatusCode::FORBIDDEN,
            format!("{} may not do that", by.name()),
            &format!("a token is needed that allows {needed}"),
        )),
    }
}

/// Whoever changes something is sent to the leader: it has to know who asks, and from here would see only this master.
async fn changes_are_the_leaders(
    State(context): State<WebContext>,
    request: Request,
    next: Next,
) -> Response {
    let published = context.published.borrow().clone();
    if matches!(*request.method(), Method::GET | Method::HEAD) || published.leader {
        return next.run(request).await;
    }
    let leader = published.leader_id.and_then(|id| published.state.member(id));
    match leader.filter(|leader| leader.id != published.member_id) {
        Some(leader) => {
            let message = "this master does not lead the cluster";
            let hint = format!("ask {}", leader.ui_url);
            let location = format!("{}{}", leader.ui_url, request.uri().path());
            let error = ApiError::new(StatusCode::TEMPORARY_REDIRECT, message, &hint);
            ([(header::LOCATION, location)], error).into_response()
        }
        None => {
            let message = "the cluster has no leader now";
            let hint = "try again: an election takes seconds, if more than half of the masters are up";
            ApiError::new(StatusCode::SERVICE_UNAVAILABLE, message, hint).into_response()
        }
    }
}
