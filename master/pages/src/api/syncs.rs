//! `/api/firesteel/v1/sources` and `/syncs`.

use super::{ApiError, cluster, may};
use crate::WebContext;
use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::{get, post};
use axum::{Extension, Json, Router};
use firesteel_common::sync::{SourceChange, SourceDefinition, SyncDefinition};
use firesteel_master_core::ClusterState;
use firesteel_master_node::access::Access;
use firesteel_master_node::audit::By;
use firesteel_master_node::privacy::Reader;
use firesteel_master_node::syncs::{self, Conf, SyncAction, json as shape};
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};
use std::sync::Arc;

type Answer = Result<Json<Value>, ApiError>;
type Created = Result<(StatusCode, Json<Value>), ApiError>;

pub fn routes() -> Router<WebContext> {
    Router::new()
        .route("/sources", get(sources).post(create_source))
        .route("/sources/{name}", get(source).patch(alter_source).delete(drop_source))
        .route("/sources/{name}/sample", post(sample))
        .route("/syncs", get(list).post(create))
        .route(
            "/syncs/{name}",
            get(sync).patch(alter).delete(|context, by, name| change(context, by, name, SyncAction::Drop)),
        )
        .route("/syncs/{name}/verify", post(verify))
        .route("/syncs/{name}/start", post(|context, by, name| change(context, by, name, SyncAction::Start)))
        .route("/syncs/{name}/stop", post(|context, by, name| change(context, by, name, SyncAction::Stop)))
}

fn unreadable(error: serde_json::Error) -> ApiError {
    ApiError::bad_request(
        format!("the body cannot be read: {error}"),
        "/api/firesteel/v1/openapi.json describes it",
    )
}

fn read<T: DeserializeOwned>(body: &[u8]) -> Result<T, ApiError> {
    serde_json::from_slice(if body.is_empty() { b"{}" } else { body }).map_err(unreadable)
}

fn definition_and_conf<T: DeserializeOwned>(body: &[u8]) -> Result<(T, Conf), ApiError> {
    let mut fields: Map<String, Value> = read(body)?;
    let conf = fields.remove("conf").map(serde_json::from_value).transpose().map_err(unreadable)?;
    Ok((serde_json::from_value(fields.into()).map_err(unreadable)?, conf.unwrap_or_default()))
}

fn shown_state(context: &WebContext, by: &By) -> Result<Arc<ClusterState>, ApiError> {
    let cluster = cluster(context)?;
    Ok(Reader::new(cluster, &by.principal).state(cluster.state()))
}

async fn sources(State(context): State<WebContext>, Extension(by): Extension<By>) -> Answer {
    let state = shown_state(&context, &by)?;
    Ok(Json(state.sources().map(|source| shape::source(&state, source)).collect()))
}

async fn source(
    State(context): State<WebContext>,
    Extension(by): Extension<By>,
    Path(name): Path<String>,
) -> Answer {
    let state = shown_state(&context, &by)?;
    Ok(Json(shape::source(&state, state.find_source(&name).map_err(syncs::refused)?)))
}

async fn create_source(context: State<WebContext>, Extension(by): Extension<By>, body: Bytes) -> Created {
    may(&by, Access::Operate)?;
    let definition: SourceDefinition = read(&body)?;
    let name = definition.name.clone();
    syncs::create_source(cluster(&context)?, &by, definition).await?;
    Ok((StatusCode::CREATED, source(context, Extension(by), Path(name)).await?))
}

async fn alter_source(
    context: State<WebContext>,
    Extension(by): Extension<By>,
    Path(name): Path<String>,
    body: Bytes,
) -> Answer {
    may(&by, Access::Operate)?;
    let change: SourceChange = read(&body)?;
    let new_name = change.name.clone().unwrap_or_else(|| name.clone());
    syncs::change_source(cluster(&context)?, &by, &name, Some(change)).await?;
    source(context, Extension(by), Path(new_name)).await
}

async fn drop_source(
    context: State<WebContext>,
    Extension(by): Extension<By>,
    Path(name): Path<String>,
) -> Answer {
    may(&by, Access::Operate)?;
    syncs::change_source(cluster(&context)?, &by, &name, None).await?;
    Ok(Json(json!({"name": name})))
}

async fn sample(
    context: State<WebContext>,
    Extension(by): Extension<By>,
    Path(name): Path<String>,
    body: Bytes,
) -> Answer {
    may(&by, Access::Operate)?;
    let (definition, conf) = definition_and_conf(&body)?;
    let (_, sample) = syncs::sample(cluster(&context)?, &by, &name, &conf).await?;
    Ok(Json(
        json!({"count": sample.count, "messages": sample.messages, "fields": shape::fields(&sample, &definition)}),
    ))
}

async fn list(State(context): State<WebContext>, Extension(by): Extension<By>) -> Answer {
    let cluster = cluster(&context)?;
    let state = shown_state(&context, &by)?;
    Ok(Json(shape::syncs(cluster, &state).await.into()))
}

async fn sync(
    State(context): State<WebContext>,
    Extension(by): Extension<By>,
    Path(name): Path<String>,
) -> Answer {
    let cluster = cluster(&context)?;
    let state = shown_state(&context, &by)?;
    let (one, sync) = state.find_sync(&name).map_err(syncs::refused)?;
    Ok(Json(shape::sync(cluster, &state, (one, sync)).await))
}

async fn create(context: State<WebContext>, Extension(by): Extension<By>, body: Bytes) -> Created {
    may(&by, Access::Operate)?;
    let (definition, conf) = definition_and_conf::<SyncDefinition>(&body)?;
    let name = definition.name.clone();
    syncs::create_sync(cluster(&context)?, &by, definition, &conf).await?;
    Ok((StatusCode::CREATED, sync(context, Extension(by), Path(name)).await?))
}

async fn change(
    context: State<WebContext>,
    Extension(by): Extension<By>,
    Path(name): Path<String>,
    action: SyncAction,
) -> Answer {
    may(&by, Access::Operate)?;
    syncs::change_sync(cluster(&context)?, &by, &name, action).await?;
    Ok(Json(json!({"name": name})))
}

async fn alter(
    context: State<WebContext>,
    Extension(by): Extension<By>,
    Path(name): Path<String>,
    body: Bytes,
) -> Answer {
    may(&by, Access::Operate)?;
    let (change, conf) = definition_and_conf(&body)?;
    syncs::alter_sync(cluster(&context)?, &by, &name, change, &conf).await?;
    sync(context, Extension(by), Path(name)).await
}

async fn verify(
    context: State<WebContext>,
    Extension(by): Extension<By>,
    Path(name): Path<String>,
) -> Answer {
    may(&by, Access::Operate)?;
    let id = syncs::start_verification(cluster(&context)?, &by, &name).await?;
    Ok(Json(json!({"name": name, "application": id.as_str()})))
}
