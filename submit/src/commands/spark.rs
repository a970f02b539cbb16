//! `submit spark-commands`, and what `spark-submit --status` and `--kill` print.

use super::current;
use crate::exit::{Exit, Failure};
use crate::master::Cluster;
use crate::output::print;
use crate::spark_commands;
use firesteel_common::ApplicationId;
use firesteel_proto::json::submission_text;
use firesteel_proto::v1::ApplicationState;
use serde_json::json;
use std::path::{Path, PathBuf};

/// Links Spark's names to this program. pip would overwrite PySpark's own commands, so the wheel leaves that to this.
pub fn link(directory: Option<PathBuf>) -> Result<Exit, Failure> {
    let submit = std::env::current_exe()?;
    let directory = directory.unwrap_or_else(|| submit.parent().map(Path::to_owned).unwrap_or_default());
    let mut taken = Vec::new();
    for name in spark_commands::NAMES.into_iter().chain([spark_commands::SCALA_SHELL]) {
        let link = directory.join(name);
        let cannot =
            |error| Failure::new(Exit::ApplicationFailed, format!("cannot make {}: {error}", link.display()));
        if link.symlink_metadata().is_err() {
            std::fs::create_dir_all(&directory)
                .and_then(|()| std::os::unix::fs::symlink(&submit, &link))
                .map_err(cannot)?;
        }
        match link.canonicalize().is_ok_and(|target| target == submit) {
            true => print(&format!("{}\n", link.display()))?,
            false if name == spark_commands::SCALA_SHELL => {}
            false => taken.push(name),
        }
    }
    if taken.is_empty() {
        return Ok(Exit::Success);
    }
    let message = format!(
        "{} has other commands of these names, which stay: {}",
        directory.display(),
        taken.join(", ")
    );
    Err(Failure::new(Exit::ApplicationFailed, message)
        .hint("submit spark-commands DIR, and put DIR first on the PATH"))
}

/// Of a driver's id, or what `submit` takes.
pub fn application_id(id: &str) -> String {
    ApplicationId::of_submission(id).map_or_else(|_| id.to_owned(), String::from)
}

pub async fn status(cluster: &Cluster, id: &str) -> Result<Exit, Failure> {
    let status = current(cluster, &application_id(id)).await?;
    let state = match status.state() {
        ApplicationState::Waiting | ApplicationState::Unspecified if status.driver.is_empty() => "SUBMITTED",
        ApplicationState::Waiting | ApplicationState::Unspecified | ApplicationState::Running => "RUNNING",
        ApplicationState::Finished => "FINISHED",
        ApplicationState::Failed => "FAILED",
        ApplicationState::Killed => "KILLED",
    };
    print(&submission_text(&json!({
        "action": "SubmissionStatusResponse",
        "driverState": state,
        "message": Some(status.message).filter(|message| !message.is_empty()),
        "submissionId": id,
        "success": true,
        "workerId": Some(status.driver_worker_id).filter(|worker| !worker.is_empty()),
    })))?;
    Ok(Exit::Success)
}
