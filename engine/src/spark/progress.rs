//! How far a client's action is, for its progress bar.

use crate::driver::Attached;
use firesteel_proto::progress::{scanned, statement_number};
use firesteel_spark_session::client::{JobProgress, StageProgress};

/// Of the running jobs with this label.
pub fn of(attached: &Attached, label: &str) -> JobProgress {
    let mut jobs = attached.board.picture().jobs;
    jobs.retain(|job| job.ended_ms == 0 && job.statement == label);
    let application = attached.view.borrow().ui_url.clone();
    let mut progress = JobProgress {
        page: match jobs.last() {
            Some(job) if !application.is_empty() => {
                format!("{application}/statement/{}", statement_number(job.id))
            }
            _ => application,
        },
        permille: jobs.last().and_then(|job| job.forecast).map_or(0, |forecast| forecast.permille),
        waiting_reason: super::session::starvation(attached).unwrap_or_default(),
        ..JobProgress::default()
    };
    for stage in jobs.into_iter().flat_map(|job| job.stages) {
        progress.running_tasks += i64::from(stage.running);
        progress.stages.push(StageProgress {
            id: stage.id.into(),
            tasks: stage.task_count.into(),
            completed_tasks: stage.succeeded.into(),
            input_bytes: scanned(&stage.work).bytes as i64,
        });
    }
    progress
}
