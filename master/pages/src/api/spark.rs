//! `/api/v1`: applications that run and that have ended, in the shape of Spark's monitoring API, for tools that read that. What
//! Spark counts and we do not is 0. A stage's id is its job's id times 10,000 plus its own, for ours count anew in each job.

mod application;
mod executors;
mod stages;

use super::super::format::gmt_time;
use super::{ApiError, unknown_method, unknown_path};
use crate::{View, WebContext};
use axum::extract::{Path, Query, RawQuery};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Json, Router};
use firesteel_master_core::Application;
use firesteel_proto::v1::Progress;
use serde::Deserialize;
use serde_json::{Value, json};
use std::sync::Arc;
use url::form_urlencoded;

const VERSION: &str = env!("CARGO_PKG_VERSION");

pub fn routes() -> Router<WebContext> {
    Router::new()
        .route("/version", get(|| async { Json(json!({"spark": VERSION})) }))
        .route("/applications", get(list))
        .route("/applications/{id}", get(one))
        .route("/applications/{id}/jobs", get(jobs))
        .route("/applications/{id}/jobs/{job}", get(job))
        .route("/applications/{id}/stages", get(stage_list))
        .route("/applications/{id}/stages/{stage}", get(stage_attempts))
        .route("/applications/{id}/stages/{stage}/{attempt}", get(stage))
        .route("/applications/{id}/stages/{stage}/{attempt}/taskSummary", get(task_summary))
        .route("/applications/{id}/stages/{stage}/{attempt}/taskList", get(task_list))
        .route("/applications/{id}/executors", get(active_executors))
        .route("/applications/{id}/allexecutors", get(all_executors))
        .route("/applications/{id}/environment", get(environment))
        .route("/applications/{id}/storage/rdd", get(storage))
        .route("/applications/{id}/storage/rdd/{rdd}", get(one_stored))
        .route("/applications/{id}/logs", get(logs))
        .fallback(unknown_path)
        .method_not_allowed_fallback(unknown_method)
}

type Answer = Result<Json<Value>, ApiError>;

/// One application, as of one moment.
struct Work {
    view: View,
    app: Arc<Application>,
    progress: Arc<Progress>,
}

impl Work {
    /// For what its driver has told of.
    pub fn of(view: View, id: &str) -> Result<Self, ApiError> {
        let work = Self::known(view, id)?;
        match work.view.progress_error(&work.app.id) {
            Some(error) => Err(error.into()),
            None => Ok(work),
        }
    }

    /// For what the replicated state knows: nothing of its driver's where the record does not answer.
    fn known(view: View, id: &str) -> Result<Self, ApiError> {
        let app = view.published.state.find_application(id);
        let app = app.map_err(|error| ApiError::not_found(error, "/api/v1/applications lists them"))?.clone();
        let progress = view.progress(&app.id).unwrap_or_default();
        Ok(Self { view, app, progress })
    }

    /// Until when what has begun and not ended has lasted.
    fn now_ms(&self) -> u64 {
        self.app.ended_ms.unwrap_or(self.view.now_ms)
    }
}

/// Absent when 0.
fn time(ms: u64) -> Value {
    if ms == 0 { Value::Null } else { gmt_time(ms).into() }
}

/// Without what is not known: Spark leaves it out.
fn known(value: Value) -> Value {
    firesteel_proto::json::object(value)
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ListQuery {
    min_date: Option<String>,
    max_date: Option<String>,
    min_end_date: Option<String>,
    max_end_date: Option<String>,
    limit: Option<usize>,
}

async fn list(view: View, Query(query): Query<ListQuery>, RawQuery(raw): RawQuery) -> Answer {
    let statuses = Statuses::of(raw.as_deref(), &["running", "completed"])?;
    let date = |text: &Option<String>, end| match text {
        None => Ok(None),
        Some(text) => parse_date(text, end).map(Some).ok_or_else(|| {
            let message = format!("{text:?} is not a date");
            ApiError::bad_request(message, "2026-11-22, or 2026-11-22T01:07:21.717GMT")
        }),
    };
    let (min, max) = (date(&query.min_date, false)?, date(&query.max_date, true)?);
    let (min_end, max_end) = (date(&query.min_end_date, false)?, date(&query.max_end_date, true)?);
    let by_state =
        |app: &Application| statuses.take(if app.state.is_final() { "completed" } else { "running" });
    let within = |ms: u64, min: Option<u64>, max: Option<u64>| {
        min.is_none_or(|min| ms >= min) && max.is_none_or(|max| ms <= max)
    };
    let ended_within = |app: &Application| match app.ended_ms {
        Some(ms) => within(ms, min_end, max_end),
        // As Spark has it: what goes on may end at any time from now.
        None => max_end.is_none_or(|max| max > view.now_ms),
    };
    let mut all: Vec<_> = view.published.state.applications().collect();
    all.sort_by_key(|app| std::cmp::Reverse(app.sequence));
    let chosen = all
        .into_iter()
        .filter(|app| by_state(app) && within(app.submitted_ms, min, max) && ended_within(app))
        .take(query.limit.unwrap_or(usize::MAX));
    Ok(Json(chosen.map(|app| application::info(app, view.now_ms)).collect()))
}

/// `YYYY-MM-DD`, which as an end means the whole day, or `YYYY-MM-DDThh:mm:ss.SSSGMT`; in milliseconds since 1970.
pub fn parse_date(text: &str, end: bool) -> Option<u64> {
    let number = |from: usize, to: usize| text.get(from..to)?.parse::<u64>().ok();
    let (year, month, day) = (number(0, 4)?, number(5, 7)?, number(8, 10)?);
    if !(1970..=9999).contains(&year) || !(1..=12).contains(&month) || !(1..=31).contains(&day) {
        return None;
    }
    // Days from civil, after H. Hinnant.
    let y = year - u64::from(month <= 2);
    let (era, yoe) = (y / 400, y % 400);
    let doy = (153 * ((month + 9) % 12) + 2) / 5 + day - 1;
    let days = (era * 146_097 + yoe * 365 + yoe / 4 - yoe / 100 + doy).checked_sub(719_468)?;
    let midnight = days * 86_400_000;
    match text.len() {
        10 if end => Some(midnight + 86_399_999),
        10 => Some(midnight),
        26 if text.ends_with("GMT") && text.as_bytes().get(10) == Some(&b'T') => {
            let (hour, minute, second) = (number(11, 13)?, number(14, 16)?, number(17, 19)?);
            Some(midnight + ((hour * 60 + minute) * 60 + second) * 1000 + number(20, 23)?)
        }
        _ => None,
    }
}

async fn one(view: View, Path(id): Path<String>) -> Answer {
    let work = Work::known(view, &id)?;
    Ok(Json(application::info(&work.app, work.view.now_ms)))
}

const JOB_STATUSES: [&str; 4] = ["RUNNING", "SUCCEEDED", "FAILED", "UNKNOWN"];
pub const STAGE_STATUSES: [&str; 5] = ["ACTIVE", "COMPLETE", "PENDING", "FAILED", "SKIPPED"];
const TASK_STATUSES: [&str; 5] = ["RUNNING", "SUCCESS", "FAILED", "KILLED", "PENDING"];

/// The statuses that are asked for, in any case; none means all. Spark's clients give the parameter once for each.
#[derive(Debug, PartialEq)]
pub struct Statuses(Vec<String>);

impl Statuses {
    pub fn of(query: Option<&str>, known: &[&str]) -> Result<Self, ApiError> {
        let mut wanted = Vec::new();
        for (name, value) in form_urlencoded::parse(query.unwrap_or_default().as_bytes()) {
            if name == "status" {
                wanted.extend(value.split(',').filter(|word| !word.is_empty()).map(str::to_owned));
            }
        }
        match wanted.iter().find(|word| !known.iter().any(|status| status.eq_ignore_ascii_case(word))) {
            None => Ok(Self(wanted)),
            Some(other) => {
                let message = format!("{other:?} is not a status");
                Err(ApiError::bad_request(message, &known.join(", ")))
            }
        }
    }

    pub fn take(&self, status: &str) -> bool {
        self.0.is_empty() || self.0.iter().any(|wanted| wanted.eq_ignore_ascii_case(status))
    }

    fn take_value(&self, value: &Value) -> bool {
        self.take(value["status"].as_str().unwrap_or_default())
    }
}

async fn jobs(view: View, Path(id): Path<String>, RawQuery(raw): RawQuery) -> Answer {
    let statuses = Statuses::of(raw.as_deref(), &JOB_STATUSES)?;
    let work = Work::of(view, &id)?;
    let all = work.progress.jobs.iter().rev().map(|job| stages::job(&work, job));
    Ok(Json(all.filter(|job| statuses.take_value(job)).collect()))
}

async fn job(view: View, Path((id, job)): Path<(String, u32)>) -> Answer {
    let work = Work::of(view, &id)?;
    let found = work.progress.jobs.iter().find(|one| one.id == job);
    let found = found.ok_or_else(|| ApiError::not_found(format!("unknown job: {job}"), ""))?;
    Ok(Json(stages::job(&work, found)))
}

async fn stage_list(view: View, Path(id): Path<String>, RawQuery(raw): RawQuery) -> Answer {
    let statuses = Statuses::of(raw.as_deref(), &STAGE_STATUSES)?;
    let work = Work::of(view, &id)?;
    let all = work.progress.jobs.iter().rev().flat_map(|job| job.stages.iter().rev().map(move |s| (job, s)));
    let all = all.map(|(job, stage)| stages::stage(&work, job, stage, false));
    Ok(Json(all.filter(|stage| statuses.take_value(stage)).collect()))
}

#[derive(Deserialize)]
struct DetailsQuery {
    #[serde(default)]
    details: bool,
}

async fn stage_attempts(
    view: View,
    Path((id, stage)): Path<(String, u64)>,
    Query(query): Query<DetailsQuery>,
) -> Answer {
    let work = Work::of(view, &id)?;
    let (job, found) = stages::find(&work, stage, 0)?;
    Ok(Json(json!([stages::stage(&work, job, found, query.details)])))
}

async fn stage(
    view: View,
    Path((id, stage, attempt)): Path<(String, u64, u64)>,
    Query(query): Query<DetailsQuery>,
) -> Answer {
    let work = Work::of(view, &id)?;
    let (job, found) = stages::find(&work, stage, attempt)?;
    Ok(Json(stages::stage(&work, job, found, query.details)))
}

#[derive(Deserialize)]
struct QuantilesQuery {
    quantiles: Option<String>,
}

async fn task_summary(
    view: View,
    Path((id, stage, attempt)): Path<(String, u64, u64)>,
    Query(query): Query<QuantilesQuery>,
) -> Answer {
    let work = Work::of(view, &id)?;
    let (_, found) = stages::find(&work, stage, attempt)?;
    let text = query.quantiles.as_deref().unwrap_or("0.05,0.25,0.5,0.75,0.95");
    let quantiles: Option<Vec<f64>> =
        text.split(',').map(|q| q.trim().parse().ok().filter(|q: &f64| (0.0..=1.0).contains(q))).collect();
    let quantiles = quantiles.filter(|all| all.len() <= 100).ok_or_else(|| {
        ApiError::bad_request(format!("{text:?} is no list of quantiles"), "numbers from 0 to 1, with commas")
    })?;
    stages::task_summary(found, &quantiles)
        .map(Json)
        .ok_or_else(|| ApiError::not_found("no task of the stage has succeeded yet", ""))
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct TaskQuery {
    offset: Option<usize>,
    length: Option<usize>,
    sort_by: Option<String>,
}

async fn task_list(
    view: View,
    Path((id, stage, attempt)): Path<(String, u64, u64)>,
    Query(query): Query<TaskQuery>,
    RawQuery(raw): RawQuery,
) -> Answer {
    let statuses = Statuses::of(raw.as_deref(), &TASK_STATUSES)?;
    let work = Work::of(view, &id)?;
    let (_, found) = stages::find(&work, stage, attempt)?;
    let now_ms = work.now_ms();
    let mut tasks = stages::tasks(found);
    match query.sort_by.as_deref() {
        None | Some("ID") => {}
        Some("runtime" | "+runtime") => tasks.sort_by_key(|task| stages::duration(task, now_ms)),
        Some("-runtime") => tasks.sort_by_key(|task| std::cmp::Reverse(stages::duration(task, now_ms))),
        Some(other) => {
            let message = format!("tasks cannot be sorted by {other:?}");
            return Err(ApiError::bad_request(message, "ID, runtime or -runtime"));
        }
    }
    let all = tasks
        .into_iter()
        .map(|task| stages::task(&work, stage, task))
        .filter(|task| statuses.take_value(task));
    Ok(Json(all.skip(query.offset.unwrap_or(0)).take(query.length.unwrap_or(20)).collect()))
}

async fn active_executors(view: View, Path(id): Path<String>) -> Answer {
    let work = Work::of(view, &id)?;
    Ok(Json(executors::all(&work).into_iter().filter(|one| one["isActive"] == true).collect()))
}

async fn all_executors(view: View, Path(id): Path<String>) -> Answer {
    let work = Work::of(view, &id)?;
    Ok(Json(executors::all(&work).into()))
}

async fn environment(view: View, Path(id): Path<String>) -> Answer {
    let work = Work::known(view, &id)?;
    Ok(Json(application::environment(&work)))
}

/// Cached tables stand for Spark's stored datasets.
async fn storage(view: View, Path(id): Path<String>) -> Answer {
    Ok(Json(stored(&Work::known(view, &id)?).collect()))
}

async fn one_stored(view: View, Path((id, rdd)): Path<(String, u32)>) -> Answer {
    let found = stored(&Work::known(view, &id)?).find(|one| one["id"] == rdd);
    found.map(Json).ok_or_else(|| ApiError::not_found(format!("unknown cached table: {rdd}"), ""))
}

/// `RDDStorageInfo`. What executors hold in memory besides is not counted.
fn stored(work: &Work) -> impl Iterator<Item = Value> {
    work.progress.cached.iter().filter(|_| !work.app.state.is_final()).map(|table| {
        let place = |(worker, bytes)| json!({"address": worker, "memoryUsed": 0, "memoryRemaining": 0, "diskUsed": bytes});
        json!({
            "id": table.id,
            "name": table.name,
            "numPartitions": table.partitions,
            "numCachedPartitions": table.partitions,
            "storageLevel": "Disk Memory Deserialized 1x Replicated",
            "memoryUsed": 0,
            "diskUsed": table.bytes.values().copied().fold(0, u64::saturating_add),
            "dataDistribution": table.bytes.iter().map(place).collect::<Vec<_>>(),
        })
    })
}

/// The event log. Spark packs its files into an archive; this is one, as it is.
async fn logs(view: View, Path(id): Path<String>) -> Result<Response, ApiError> {
    event_log(view, &id).await
}

/// An application's event log: of one that has ended its record, of any other what is known by now.
pub(super) async fn event_log(view: View, id: &str) -> Result<Response, ApiError> {
    let work = Work::known(view, id)?;
    if firesteel_master_node::syncs::is_sample(&work.app.spec) {
        let hint = "POST /api/firesteel/v1/sources/NAME/sample reads one";
        return Err(ApiError::new(StatusCode::FORBIDDEN, "the events of a sample have a topic's data", hint));
    }
    let lines = match (&work.app.record, &work.view.history) {
        (Some(record), Some(history)) if !work.app.is_private => history.lines(record).await?,
        _ => {
            let Work { view, app, progress } = work;
            let composed = tokio::task::spawn_blocking(move || {
                let (state, now_ms) = (&view.published.state, view.now_ms);
                firesteel_master_node::history::compose(
                    state,
                    &app,
                    Some(&progress),
                    &view.consumption(&app),
                    now_ms,
                    firesteel_master_node::history::MAX_RECORD_BYTES,
                )
            });
            let internal = |e: String| ApiError::new(StatusCode::INTERNAL_SERVER_ERROR, e, "");
            composed.await.map_err(|e| internal(e.to_string()))?.map_err(|e| internal(e.to_string()))?
        }
    };
    Ok(([(header::CONTENT_TYPE, "application/x-ndjson")], lines).into_response())
}
