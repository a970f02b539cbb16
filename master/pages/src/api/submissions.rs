//! `/v1/submissions`, in the shape of Spark's submission REST API. A submission is a cluster-mode application.
//!
//! Spark's `appResource` is a path or URL that the cluster fetches. Here whoever asks need not be one who may read the master's
//! files, so what runs comes with the request (`firesteel.script` in `sparkProperties`: the text of an SQL script, with
//! `appResource` as its name), or has been uploaded before (`appResource` is `sha256:` and its hash; see `/api/firesteel/v1/artifacts`).

mod plan;

use self::plan::{Create, Plan, Source, plan};
use super::{ApiError, cluster, may};
use crate::{Published, View, WebContext};
use axum::extract::rejection::BytesRejection;
use axum::extract::{DefaultBodyLimit, Path, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Extension, Json, Router, body::Bytes};
use firesteel_common::{ApplicationId, ApplicationState};
use firesteel_master_core::{Application, ClusterState, Command};
use firesteel_master_node::access::Access;
use firesteel_master_node::actions;
use firesteel_master_node::audit::By;
use firesteel_master_node::cluster::{Cluster, now_ms};
use firesteel_master_node::owners::Owned;
use firesteel_proto::channel::{authority, bearer};
use firesteel_proto::json::submission_text;
use serde_json::{Value, json};
use std::time::Duration;
use tonic::Status;

const VERSION: &str = env!("CARGO_PKG_VERSION");
/// A script comes within the request.
const MAX_BODY_BYTES: usize = 4 << 20;
const COMMANDS_AT_ONCE: usize = 200;
const CATCH_UP: Duration = Duration::from_secs(3);

pub fn routes() -> Router<WebContext> {
    Router::new()
        .route("/create", post(create))
        .route("/status/{id}", get(status))
        .route("/kill/{id}", post(kill))
        .route("/killall", post(kill_all))
        .route("/clear", post(clear))
        .route("/readyz", get(ready))
        .fallback(unknown_path)
        .layer(DefaultBodyLimit::max(MAX_BODY_BYTES))
}

/// A request that cannot be understood.
fn malformed(status: StatusCode, message: impl ToString) -> Response {
    let body =
        json!({"action": "ErrorResponse", "message": message.to_string(), "serverSparkVersion": VERSION});
    (status, Json(body)).into_response()
}

async fn unknown_path() -> Response {
    malformed(
        StatusCode::NOT_FOUND,
        "There is nothing at this address: create, status/ID, kill/ID, killall, clear, readyz.",
    )
}

/// Of one that can: also a refusal is an answer.
fn answer(action: &str, success: bool, message: impl ToString, more: Value) -> Response {
    let mut body = json!({
        "action": action,
        "serverSparkVersion": VERSION,
        "message": message.to_string(),
        "success": success,
    });
    if let (Value::Object(body), Value::Object(more)) = (&mut body, more) {
        body.extend(more.into_iter().filter(|(_, value)| !value.is_null()));
    }
    ([(header::CONTENT_TYPE, "application/json")], submission_text(&body)).into_response()
}

fn refused(error: ApiError) -> Response {
    malformed(error.status, error.message)
}

async fn create(
    State(context): State<WebContext>,
    Extension(by): Extension<By>,
    body: Result<Bytes, BytesRejection>,
) -> Response {
    if let Err(error) = may(&by, Access::Operate) {
        return refused(error);
    }
    let body = match body {
        Ok(body) => body,
        Err(error) => return malformed(error.status(), error.body_text()),
    };
    let text = firesteel_common::text::decode(body.into()).map_err(|error| error.to_string());
    let request: Create =
        match text.and_then(|text| serde_json::from_str(&text).map_err(|error| error.to_string())) {
            Ok(request) => request,
            Err(error) => return malformed(StatusCode::BAD_REQUEST, format!("Malformed request: {error}")),
        };
    let plan = match plan(request, by.name()) {
        Ok(plan) => plan,
        Err(why) => return malformed(StatusCode::BAD_REQUEST, why),
    };
    let cluster = match cluster(&context) {
        Ok(cluster) => cluster,
        Err(error) => return refused(error),
    };
    const ACTION: &str = "CreateSubmissionResponse";
    match submit(cluster, &by, plan).await {
        Ok(id) => {
            let message = format!("Driver successfully submitted as {id}");
            answer(ACTION, true, message, json!({"submissionId": id}))
        }
        Err(status) => answer(ACTION, false, status.message(), Value::Null),
    }
}

async fn submit(cluster: &Cluster, by: &By, plan: Plan) -> Result<String, Status> {
    let mut spec = plan.spec;
    spec.artifact = match plan.source {
        Source::Script(text) => actions::store(cluster, text.as_bytes()).await?,
        Source::Artifact(sha256) => sha256,
    };
    Ok(actions::submit(cluster, by, spec, String::new(), 0).await?.application_id)
}

/// Spark's words for the state of a driver.
fn driver_state(app: &Application) -> &'static str {
    match app.state {
        ApplicationState::Waiting if app.awaits_next_driver() => "RELAUNCHING",
        ApplicationState::Waiting => "SUBMITTED",
        ApplicationState::Running => "RUNNING",
        ApplicationState::Finished => "FINISHED",
        ApplicationState::Failed => "FAILED",
        ApplicationState::Killed => "KILLED",
    }
}

/// Clients take an unknown driver for a failed one, and a master that does not lead hears of a submission a moment later.
async fn catch_up(context: &WebContext, id: &str) -> Published {
    let mut published = context.published.clone();
    if let Ok(id) = ApplicationId::of_submission(id) {
        let is_known = published.wait_for(|now| now.leader || now.state.application(&id).is_some());
        drop(tokio::time::timeout(CATCH_UP, is_known).await);
    }
    published.borrow().clone()
}

async fn status(State(context): State<WebContext>, mut view: View, Path(id): Path<String>) -> Response {
    const ACTION: &str = "SubmissionStatusResponse";
    view.move_to(catch_up(&context, &id).await);
    let state = &view.published.state;
    let known = ApplicationId::of_submission(&id).ok().and_then(|id| state.application(&id));
    let Some(app) = known.filter(|app| app.is_cluster_mode()) else {
        return answer(ACTION, false, format!("Could not find driver {id}"), json!({"submissionId": id}));
    };
    let worker = app.driver().and_then(|(_, driver)| state.worker(&driver.worker));
    let more = json!({
        "submissionId": id,
        "driverState": driver_state(app),
        "workerId": worker.map(|worker| worker.id.as_str()),
        "workerHostPort": worker.map(|worker| authority(&worker.host, worker.port)),
    });
    answer(ACTION, true, &app.message, more)
}

async fn kill(
    State(context): State<WebContext>,
    Extension(by): Extension<By>,
    Path(id): Path<String>,
    headers: HeaderMap,
) -> Response {
    const ACTION: &str = "KillSubmissionResponse";
    if let Err(error) = may(&by, Access::Operate) {
        return refused(error);
    }
    let cluster = match cluster(&context) {
        Ok(cluster) => cluster,
        Err(error) => return refused(error),
    };
    let submission = json!({"submissionId": id});
    // A piece of an id could be another's tomorrow: Spark's clients send whole ones.
    let state = catch_up(&context, &id).await.state;
    let known = ApplicationId::of_submission(&id).ok().filter(|id| state.application(id).is_some());
    let Some(application) = known else {
        return answer(ACTION, false, format!("Could not find driver {id}"), submission);
    };
    match actions::kill_through_leader(cluster, &by, bearer(&headers), application.as_str()).await {
        Ok(()) => answer(ACTION, true, format!("Kill request for {id} submitted"), submission),
        Err(status) => answer(ACTION, false, status.message(), submission),
    }
}

/// All that a worker runs the driver of, or shall run it, and that the caller may kill.
async fn kill_all(State(context): State<WebContext>, Extension(by): Extension<By>) -> Response {
    if let Err(error) = may(&by, Access::Operate) {
        return refused(error);
    }
    let name = by.name().to_owned();
    let commands = |state: &ClusterState| {
        let kill = |app: &std::sync::Arc<Application>| Command::KillApplication {
            application: app.id.clone(),
            by: name.clone(),
            at_ms: now_ms(),
        };
        let may_kill = |app: &Application| {
            context
                .cluster
                .iter()
                .all(|cluster| Owned::application(app).check(cluster, &by.principal, "").is_ok())
        };
        Ok(state.active().filter(|app| app.is_cluster_mode() && may_kill(app)).map(kill).collect())
    };
    all_at_once(&context, &by, "KillAllSubmissionResponse", "killed", commands).await
}

/// Forgets what has ended, details and all: there is no way back.
async fn clear(State(context): State<WebContext>, Extension(by): Extension<By>) -> Response {
    if let Err(error) = may(&by, Access::Admin) {
        return refused(error);
    }
    all_at_once(&context, &by, "ClearResponse", "forgotten", |state| Ok(forget_ended(state, now_ms()))).await
}

fn forget_ended(state: &ClusterState, at_ms: u64) -> Vec<Command> {
    let ended: Vec<ApplicationId> = state.finished().map(|app| app.id.clone()).collect();
    let forget = |ids: &[ApplicationId]| Command::ForgetApplications { applications: ids.to_vec(), at_ms };
    ended.chunks(COMMANDS_AT_ONCE).map(forget).collect()
}

async fn all_at_once(
    context: &WebContext,
    by: &By,
    action: &str,
    done: &str,
    commands: impl Fn(&ClusterState) -> Result<Vec<Command>, Status>,
) -> Response {
    let cluster = match cluster(context) {
        Ok(cluster) => cluster,
        Err(error) => return refused(error),
    };
    if let Err(status) = cluster.read_barrier().await {
        return answer(action, false, status.message(), Value::Null);
    }
    let commands = match commands(&cluster.state()) {
        Ok(commands) => commands,
        Err(status) => {
            cluster.audit().record(by, done, "everything", status.message());
            return answer(action, false, status.message(), Value::Null);
        }
    };
    let count: usize = commands
        .iter()
        .map(|command| {
            if let Command::ForgetApplications { applications, .. } = command {
                applications.len()
            } else {
                1
            }
        })
        .sum();
    for some in commands.chunks(COMMANDS_AT_ONCE) {
        // What has ended or is forgotten by now needs nothing more.
        if let Err(error) = cluster.propose(some.to_vec()).await {
            let status = cluster.propose_status(error);
            cluster.audit().record(by, done, "everything", status.message());
            return answer(action, false, status.message(), Value::Null);
        }
    }
    cluster.audit().record(by, done, &count.to_string(), "ok");
    tracing::info!(count, "{done} by one request");
    answer(action, true, format!("{count} {done}"), Value::Null)
}

/// Whether submissions would be taken.
async fn ready(State(context): State<WebContext>) -> Response {
    const ACTION: &str = "ReadyzResponse";
    let leads = context.published.borrow().leader;
    if leads {
        return answer(ACTION, true, "", Value::Null);
    }
    let mut response = answer(ACTION, false, "this master does not lead", Value::Null);
    *response.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
    response
}
