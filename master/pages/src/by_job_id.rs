//! Addresses of 0.1.0, which name a statement by its job's id. They answer with the page itself: a script may not follow a redirect.

use super::{Answer, View, job, stage, task};
use axum::extract::{Path, Query};
use firesteel_proto::progress::statement_number;

pub async fn statement(view: View, Path((id, job)): Path<(String, u32)>) -> Answer {
    job::page(view, Path((id, statement_number(job)))).await
}

pub async fn stage(
    view: View,
    Path((id, job, stage)): Path<(String, u32, u32)>,
    shown: Query<stage::Shown>,
) -> Answer {
    stage::page(view, Path((id, statement_number(job), stage)), shown).await
}

pub async fn task(view: View, Path((id, job, stage, task)): Path<(String, u32, u32, u32)>) -> Answer {
    task::page(view, Path((id, statement_number(job), stage, task))).await
}
