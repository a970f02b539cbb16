//! `/api/firesteel/v1`: our own API. `openapi.json` describes it, and a test checks every answer against that.

use super::{ApiError, cluster, may, spark, unknown_method, unknown_path};
use crate::layout::Role;
use crate::{View, WebContext};
use axum::body::{Body, BodyDataStream, Bytes};
use axum::extract::{DefaultBodyLimit, Path, Query, State};
use axum::http::StatusCode;
use axum::response::Response;
use axum::routing::{get, post};
use axum::{Extension, Json, Router};
use firesteel_common::{ApplicationState, Resources};
use firesteel_master_core::UsageBy;
use firesteel_master_node::access::Access;
use firesteel_master_node::actions;
use firesteel_master_node::audit::By;
use firesteel_master_node::cluster::{Cluster, find, now_ms};
use firesteel_master_node::services::{UPLOAD_IDLE, worker_info};
use firesteel_master_node::status::{application_status, detailed_status};
use firesteel_master_node::{billing, membership, peers, queues, standing};
use firesteel_proto::json as shape;
use futures::StreamExt;
use serde::Deserialize;
use serde_json::{Value, json};
use std::sync::LazyLock;
use std::time::Duration;

/// So many applications are listed unless more are asked for.
const LISTED: usize = 100;

pub fn routes() -> Router<WebContext> {
    Router::new()
        .route("/openapi.json", get(|| async { Json(&*OPENAPI) }))
        .route("/cluster", get(overview))
        .route("/masters", get(masters))
        .route("/workers", get(workers))
        .route("/workers/{id}", get(worker))
        .route("/workers/{id}/drain", post(drain))
        .route("/workers/{id}/undrain", post(undrain))
        .route("/applications", get(applications))
        .route("/applications/{id}", get(application))
        .route("/applications/{id}/events", get(events))
        .route("/applications/{id}/kill", post(kill))
        .route("/applications/{id}/hold", post(hold))
        .route("/applications/{id}/resume", post(resume))
        .route("/usage", get(account))
        .route("/queues", get(list_queues))
        .route("/standing", get(list_standing))
        .route("/demand", get(demand))
        // The store has its own limit.
        .route("/artifacts", post(upload).layer(DefaultBodyLimit::disable()))
        .merge(super::syncs::routes())
        .fallback(unknown_path)
        .method_not_allowed_fallback(unknown_method)
}

/// The document, with the schemas of what `submit` prints, too.
static OPENAPI: LazyLock<Value> = LazyLock::new(|| {
    let mut document: Value = serde_json::from_str(include_str!("openapi.json")).unwrap_or_default();
    let schemas = [
        ("application", shape::APPLICATION_SCHEMA),
        ("worker", shape::WORKER_SCHEMA),
        ("masters", shape::MASTERS_SCHEMA),
        ("usage_row", shape::USAGE_SCHEMA),
    ];
    for (name, text) in schemas {
        // Within the document their parts are its components.
        let text = text.replace("#/$defs/", "#/components/schemas/");
        let Ok(Value::Object(mut schema)) = serde_json::from_str(&text) else { continue };
        schema.remove("$schema");
        if let Some(Value::Object(parts)) = schema.remove("$defs") {
            for (name, part) in parts {
                document["components"]["schemas"][name] = part;
            }
        }
        document["components"]["schemas"][name] = Value::Object(schema);
    }
    document["info"]["version"] = env!("CARGO_PKG_VERSION").into();
    document
});

type Answer = Result<Json<Value>, ApiError>;

async fn overview(State(context): State<WebContext>, view: View) -> Answer {
    let cluster = cluster(&context)?;
    let state = &view.published.state;
    let capacity = Resources::total(state.alive_workers().map(|worker| worker.capacity));
    let used = Resources::total(state.alive_workers().map(|worker| worker.used));
    let applications = |wanted| state.applications().filter(|app| app.state == wanted).count();
    let leader = view.published.leader_id.and_then(|id| state.member(id));
    Ok(Json(shape::object(json!({
        "cluster_id": cluster.cluster_id(),
        "version": env!("CARGO_PKG_VERSION"),
        "feature_level": state.feature_level(),
        "role": match view.role() {
            Role::Leader => "leader",
            Role::Follower => "follower",
            Role::NoLeader => "no leader",
        },
        "leader_ui_url": leader.map(|leader| leader.ui_url.as_str()),
        "term": view.published.epoch.0,
        "now_ms": view.now_ms,
        "workers": {
            "alive": state.alive_workers().count(),
            "draining": state.alive_workers().filter(|worker| worker.draining).count(),
            "gone": state.workers().filter(|worker| !worker.is_alive()).count(),
        },
        "capacity": {"cores": capacity.cores, "memory_mib": capacity.memory_mib},
        "used": {"cores": used.cores, "memory_mib": used.memory_mib},
        "applications": {
            "waiting": applications(ApplicationState::Waiting),
            "held": state.active().filter(|app| app.is_held()).count(),
            "running": applications(ApplicationState::Running),
            "finished": applications(ApplicationState::Finished),
            "failed": applications(ApplicationState::Failed),
            "killed": applications(ApplicationState::Killed),
        },
    }))))
}

async fn masters(State(context): State<WebContext>) -> Answer {
    let cluster = cluster(&context)?;
    cluster.must_lead()?;
    Ok(Json(shape::members(&membership::list(cluster))))
}

async fn workers(State(context): State<WebContext>) -> Answer {
    let cluster = cluster(&context)?;
    let state = cluster.state();
    Ok(Json(state.workers().map(|worker| shape::worker(&worker_info(cluster, worker))).collect()))
}

async fn worker(State(context): State<WebContext>, Path(id): Path<String>) -> Answer {
    let cluster = cluster(&context)?;
    let state = cluster.state();
    let worker = actions::find_worker(&state, &id)?;
    Ok(Json(shape::worker(&worker_info(cluster, worker))))
}

#[derive(Deserialize)]
struct Wanted {
    state: Option<String>,
    user: Option<String>,
    #[serde(default)]
    offset: usize,
    limit: Option<usize>,
}

async fn applications(State(context): State<WebContext>, view: View, Query(wanted): Query<Wanted>) -> Answer {
    let cluster = cluster(&context)?;
    let state = &view.published.state;
    let of_state = wanted.state.as_deref().map(|text| {
        let states = text.split(',').map(|word| word.trim().to_ascii_uppercase());
        states.collect::<Vec<_>>()
    });
    let mut all: Vec<_> = state
        .applications()
        .filter(|app| of_state.as_ref().is_none_or(|states| states.iter().any(|s| s == app.state.as_str())))
        .filter(|app| wanted.user.as_ref().is_none_or(|user| *user == app.spec.user))
        .collect();
    all.sort_by_key(|app| std::cmp::Reverse(app.sequence));
    let shown = all.iter().skip(wanted.offset).take(wanted.limit.unwrap_or(LISTED));
    let shown = shown.map(|app| shape::application(&application_status(cluster, &view.whole_state, app)));
    Ok(Json(json!({"total": all.len(), "applications": shown.collect::<Vec<_>>()})))
}

async fn application(State(context): State<WebContext>, view: View, Path(id): Path<String>) -> Answer {
    let cluster = cluster(&context)?;
    let app = find(&view.published.state, &id)?;
    let mut status = detailed_status(cluster, &view.whole_state, app);
    status.progress = view.progress(&app.id).as_deref().cloned();
    status.progress_error = view.progress_error(&app.id).map(|error| error.to_string()).unwrap_or_default();
    Ok(Json(shape::application(&status)))
}

/// JSON lines.
async fn events(view: View, Path(id): Path<String>) -> Result<Response, ApiError> {
    spark::event_log(view, &id).await
}

async fn drain(
    State(context): State<WebContext>,
    Extension(by): Extension<By>,
    Path(id): Path<String>,
) -> Answer {
    may(&by, Access::Admin)?;
    let id = actions::set_draining(cluster(&context)?, &by, &id, true).await?;
    Ok(Json(json!({"worker_id": id})))
}

async fn undrain(
    State(context): State<WebContext>,
    Extension(by): Extension<By>,
    Path(id): Path<String>,
) -> Answer {
    may(&by, Access::Admin)?;
    let id = actions::set_draining(cluster(&context)?, &by, &id, false).await?;
    Ok(Json(json!({"worker_id": id})))
}

async fn kill(
    State(context): State<WebContext>,
    Extension(by): Extension<By>,
    Path(id): Path<String>,
) -> Answer {
    may(&by, Access::Operate)?;
    let id = actions::kill(cluster(&context)?, &by, &id).await?;
    Ok(Json(json!({"application_id": id})))
}

async fn hold(
    State(context): State<WebContext>,
    Extension(by): Extension<By>,
    Path(id): Path<String>,
) -> Answer {
    may(&by, Access::Operate)?;
    let id = actions::set_held(cluster(&context)?, &by, &id, true).await?;
    Ok(Json(json!({"application_id": id})))
}

async fn resume(
    State(context): State<WebContext>,
    Extension(by): Extension<By>,
    Path(id): Path<String>,
) -> Answer {
    may(&by, Access::Operate)?;
    let id = actions::set_held(cluster(&context)?, &by, &id, false).await?;
    Ok(Json(json!({"application_id": id})))
}

#[derive(Deserialize)]
struct AccountBy {
    by: Option<String>,
    #[serde(default)]
    from: String,
    #[serde(default)]
    to: String,
}

async fn account(view: View, Query(query): Query<AccountBy>) -> Answer {
    let by = match query.by.as_deref() {
        None | Some("user") => UsageBy::User,
        Some("application") => UsageBy::Application,
        Some("day") => UsageBy::Day,
        Some("queue") => UsageBy::Queue,
        Some(other) => {
            let message = format!("there is no account by {other:?}");
            return Err(ApiError::bad_request(message, "by=user, by=application, by=queue or by=day"));
        }
    };
    let rows =
        billing::account(&view.published.state, by, &billing::period(&query.from, &query.to)?, now_ms());
    Ok(Json(rows.iter().map(shape::usage_row).collect()))
}

async fn list_queues(view: View) -> Json<Value> {
    Json(queues::list(&view.published.state).queues.iter().map(shape::queue).collect())
}

async fn list_standing(view: View) -> Json<Value> {
    Json(standing::list(&view.published.state).standing.iter().map(shape::standing).collect())
}

/// For an autoscaler: what more workers would be used for, and which ones nobody would miss.
async fn demand(State(context): State<WebContext>, view: View) -> Answer {
    let (demand, dispatch) = (view.why().round().demand(), cluster(&context)?.dispatch());
    let wanted = demand.iter().map(|(shape, count)| {
        json!({"count": count, "cores": shape.cores, "memory_mib": shape.memory_mib, "labels": shape.labels, "resources": shape.resources})
    });
    let idle = view.published.state.workers().filter(|worker| {
        worker.takes_work() && worker.live.is_empty() && dispatch.of_worker(&worker.id).1.is_empty()
    });
    Ok(Json(json!({
        "wanted": wanted.collect::<Value>(),
        "wanted_cores": demand.iter().map(|(shape, count)| u64::from(shape.cores) * count).sum::<u64>(),
        "wanted_memory_mib": demand.iter().map(|(shape, count)| shape.memory_mib.saturating_mul(*count)).fold(0, u64::saturating_add),
        "idle": idle.map(|worker| json!({"id": worker.id, "host": worker.host})).collect::<Value>(),
    })))
}

/// The body is the file, whatever it is.
async fn upload(
    State(context): State<WebContext>,
    Extension(by): Extension<By>,
    body: Body,
) -> Result<(StatusCode, Json<Value>), ApiError> {
    may(&by, Access::Operate)?;
    let (sha256, bytes) = store(cluster(&context)?, body).await?;
    Ok((StatusCode::CREATED, Json(json!({"sha256": sha256, "bytes": bytes}))))
}

/// Whoever sends nothing for so long holds a file and a connection for nothing.
pub async fn next_piece(pieces: &mut BodyDataStream, idle: Duration) -> Result<Option<Bytes>, ApiError> {
    match tokio::time::timeout(idle, pieces.next()).await {
        Ok(piece) => piece.transpose().map_err(|error| ApiError::bad_request(error, "the upload broke off")),
        Err(_) => {
            let message = format!("the upload made no progress for {} s", idle.as_secs());
            Err(ApiError::new(StatusCode::REQUEST_TIMEOUT, message, "send the file without a pause"))
        }
    }
}

async fn store(cluster: &Cluster, body: Body) -> Result<(String, u64), ApiError> {
    let failed = |error| ApiError::from(firesteel_master_node::services::artifact_status(error));
    let mut upload = cluster.artifacts().upload().await.map_err(failed)?;
    let mut pieces = body.into_data_stream();
    while let Some(piece) = next_piece(&mut pieces, UPLOAD_IDLE).await? {
        upload.write(&piece).await.map_err(failed)?;
    }
    let (sha256, bytes) = upload.finish().await.map_err(failed)?;
    peers::artifacts::replicate(cluster, &sha256, bytes).await?;
    Ok((sha256, bytes))
}
