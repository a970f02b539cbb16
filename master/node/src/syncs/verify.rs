//! `VERIFY SYNC`: an application beside the sync, which fails if the table differs from its source.

use super::{refused, task};
use crate::always;
use crate::audit::By;
use crate::cluster::{Cluster, status};
use crate::owners::Owned;
use firesteel_common::sync::DriverTask;
use firesteel_common::{ApplicationId, ApplicationSpec};
use tonic::{Code, Status};

pub async fn start_verification(cluster: &Cluster, by: &By, name: &str) -> Result<ApplicationId, Status> {
    always::require_current_leader(cluster).await?;

    let state = cluster.state();
    let (one, sync) = state.find_sync(name).map_err(refused)?;
    // It runs with the sync's settings, which may be keys.
    Owned::spec(&one.spec).check(cluster, &by.principal, "verify it")?;
    super::check_usage(cluster, by, &sync.definition.source, &one.spec.user)?;

    let mut spec =
        ApplicationSpec { name: format!("verification of {name}"), ..ApplicationSpec::clone(&one.spec) };
    // Two would delete each other's files.
    if let Some(running) = state.active().find(|app| app.spec.name == spec.name) {
        let message = format!("{} is verifying {name} already", running.id);
        return Err(status(Code::FailedPrecondition, message, "wait for it, or kill it"));
    }

    state.find_source(&sync.definition.source).map_err(refused)?.definition.add_to_conf(&mut spec.conf);
    task::start(cluster, by, spec, &DriverTask::Verify(sync.task())).await
}

/// Waits for it, and returns what it has compared.
pub async fn verify_sync(cluster: &Cluster, by: &By, name: &str) -> Result<String, Status> {
    let id = start_verification(cluster, by, name).await?;
    let app = task::wait(cluster, &id).await?;

    let progress = always::progress(cluster, &app).await.unwrap_or_default();
    Ok(format!("The sync {name} equals its source.\n{}", progress.notices.join("\n")))
}
