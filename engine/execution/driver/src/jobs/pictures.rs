//! What the pages are told of a job: its stages, their tasks and the attempts at them.

use super::runner::Job;
use crate::progress::{TASKS_TOLD_MAX, now_ms};
use firesteel_engine_core::{AttemptState, Cause, JobId, Scheduler, StageId, TaskId, TaskProgress};
use firesteel_proto::v1;
use std::time::{Duration, Instant};

/// `epoch` is the scheduler's zero.
pub fn picture(id: JobId, job: &Job, scheduler: &Scheduler, epoch: Instant) -> Vec<v1::StageProgress> {
    let Some(progress) = scheduler.progress(id) else { return Vec::new() };
    let (now_ms, elapsed) = (now_ms(), epoch.elapsed());
    let wall = |at: Duration| now_ms.saturating_sub(elapsed.saturating_sub(at).as_millis() as u64);
    let stages = progress.stages.iter().map(|stage| {
        let tasks = scheduler.tasks(id, stage.stage, 0, TASKS_TOLD_MAX);
        let again = stage.counters.launched - stage.counters.first - stage.counters.speculative;
        v1::StageProgress {
            id: stage.stage.0,
            tasks: tasks.iter().map(|task| told(job, stage.stage, id, task, &wall)).collect(),
            task_count: stage.tasks,
            attempts: stage.counters.launched as u32,
            again: again as u32,
            output_rows: stage.output_rows,
            output_bytes: stage.output_bytes,
            spilled_bytes: job.spilled.get(&stage.stage.0).copied().unwrap_or(0),
            succeeded: stage.done,
            running: stage.running,
            started_ms: stage.started.map_or(0, wall),
            ended_ms: stage.ended.map_or(0, wall),
            ..Default::default()
        }
    });
    stages.collect()
}

/// One task, for the page; `wall` turns the scheduler's time into milliseconds since 1970.
fn told(
    job: &Job,
    stage: StageId,
    id: JobId,
    task: &TaskProgress,
    wall: &impl Fn(Duration) -> u64,
) -> v1::TaskProgress {
    let last = task.attempts.last();
    let state = match (&task.output, last.map(|a| a.state)) {
        (Some(_), _) | (None, Some(AttemptState::Succeeded)) => v1::TaskState::Succeeded,
        (None, Some(AttemptState::Running)) => v1::TaskState::Running,
        (None, Some(AttemptState::Failed)) => v1::TaskState::Failed,
        (None, _) => v1::TaskState::Pending,
    };
    let attempt = |n: usize| TaskId { job: id, stage, task: task.task }.attempt(n as u32);
    let chain = match task.attempts.len() {
        0 | 1 => Vec::new(),
        _ => (task.attempts.iter().enumerate())
            .map(|(n, a)| v1::AttemptProgress {
                state: task_state(a.state).into(),
                executor: a.executor.0,
                started_ms: wall(a.started),
                ended_ms: a.ended.map_or(0, wall),
                error: job
                    .errors
                    .get(&attempt(n))
                    .map(|error| firesteel_runtime::error_text::with_plain_condition(error))
                    .unwrap_or_default(),
                is_speculative: a.cause == Cause::Speculation,
            })
            .collect(),
    };
    let output = task.output.as_ref();
    v1::TaskProgress {
        index: task.task,
        state: state.into(),
        executor: last.map_or(0, |a| a.executor.0),
        started_ms: last.map_or(0, |a| wall(a.started)),
        ended_ms: last.and_then(|a| a.ended).map_or(0, wall),
        attempts: task.attempts.len() as u32,
        rows: output.map_or(0, |(_, output)| output.rows),
        bytes: output.map_or(0, |(_, output)| output.bytes),
        spilled_bytes: output.and_then(|(made, _)| job.attempt_spilled.get(made)).copied().unwrap_or(0),
        chain,
    }
}

fn task_state(state: AttemptState) -> v1::TaskState {
    match state {
        AttemptState::Running => v1::TaskState::Running,
        AttemptState::Succeeded => v1::TaskState::Succeeded,
        AttemptState::Failed
        | AttemptState::InputLost
        | AttemptState::Cancelled
        | AttemptState::Interrupted => v1::TaskState::Failed,
    }
}
