//! Short applications that talk to a source for the masters.

use crate::actions;
use crate::audit::By;
use crate::cluster::{Cluster, status};
use firesteel_common::sync::DriverTask;
use firesteel_common::{ApplicationId, ApplicationSpec, ApplicationState};
use firesteel_master_core::Application;
use firesteel_proto::convert;
use std::sync::Arc;
use tonic::{Code, Status};

const TIME_LIMIT_MS: u64 = 60_000;

pub fn failed(id: &ApplicationId, why: &str) -> Status {
    status(Code::FailedPrecondition, why, &format!("submit status {id} shows the application that has tried"))
}

/// Returns when it has succeeded.
pub async fn run(
    cluster: &Cluster,
    by: &By,
    spec: ApplicationSpec,
    task: &DriverTask,
) -> Result<ApplicationId, Status> {
    let id = start(cluster, by, spec, task).await?;
    actions::limit(cluster, id.clone(), TIME_LIMIT_MS).await?;
    wait(cluster, &id).await?;
    Ok(id)
}

pub async fn start(
    cluster: &Cluster,
    by: &By,
    mut spec: ApplicationSpec,
    task: &DriverTask,
) -> Result<ApplicationId, Status> {
    spec.artifact = actions::store(cluster, task.script().as_bytes()).await?;
    let submitted = actions::submit(cluster, by, spec, String::new(), 0).await?;
    let id = convert::application_id(&submitted.application_id)?;
    Ok(id)
}

/// Fails unless it succeeds.
pub async fn wait(cluster: &Cluster, id: &ApplicationId) -> Result<Arc<Application>, Status> {
    let mut published = cluster.published();
    let _ = published
        .wait_for(|now| !now.leader || now.state.application(id).is_none_or(|app| app.state.is_final()))
        .await;
    cluster.must_lead()?;
    let app =
        cluster.state().application(id).cloned().ok_or_else(|| failed(id, "the application is forgotten"))?;
    if app.state == ApplicationState::Finished { Ok(app) } else { Err(failed(id, &app.message)) }
}
