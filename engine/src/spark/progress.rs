//! How far a client's action is, for its progress bar.

use crate::driver::Attached;
use firesteel_proto::progress::{scanned, statement_number};
use firesteel_spark_connect::protocol::execute_plan_response::ExecutionProgress;
use firesteel_spark_connect::protocol::execute_plan_response::execution_progress::StageInfo;

/// Of the running jobs with this label.
pub fn of(attached: &Attached, label: &str) -> ExecutionProgress {
    let mut jobs = attached.board.picture().jobs;
    jobs.retain(|job| job.ended_ms == 0 && job.statement == label);
    let application = attached.view.borrow().ui_url.clone();
    let mut progress = ExecutionProgress {
        page: match jobs.last() {
            Some(job) if !application.is_empty() => {
                format!("{application}/statement/{}", statement_number(job.id))
            }
            _ => application,
        },
        permille: jobs.last().and_then(|job| job.forecast).map_or(0, |forecast| forecast.permille),
        waiting_reason: super::session::starvation(attached).unwrap_or_default(),
        ..ExecutionProgress::default()
    };
    for stage in jobs.into_iter().flat_map(|job| job.stages) {
        progress.num_inflight_tasks += i64::from(stage.running);
        progress.stages.push(StageInfo {
            stage_id: stage.id.into(),
            num_tasks: stage.task_count.into(),
            num_completed_tasks: stage.succeeded.into(),
            input_bytes_read: scanned(&stage.work).bytes as i64,
            done: stage.succeeded == stage.task_count,
        });
    }
    progress
}
