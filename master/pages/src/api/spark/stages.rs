//! Jobs, stages and tasks.

use super::{ApiError, Work, known, time};
use firesteel_proto::v1::{JobProgress, StageProgress, TaskProgress, TaskState};
use serde_json::{Map, Value, json};

/// Stages of a job beyond it would take the next job's ids.
const STAGES_OF_JOB: u64 = 10_000;
const TASKS_OF_STAGE: u64 = 1_000_000;

fn stage_id(job: &JobProgress, stage: u32) -> u64 {
    u64::from(job.id) * STAGES_OF_JOB + u64::from(stage)
}

pub fn find(work: &Work, id: u64, attempt: u64) -> Result<(&JobProgress, &StageProgress), ApiError> {
    let all = work.progress.jobs.iter().flat_map(|job| job.stages.iter().map(move |stage| (job, stage)));
    let found = all.filter(|_| attempt == 0).find(|(job, stage)| stage_id(job, stage.id) == id);
    found.ok_or_else(|| ApiError::not_found(format!("unknown stage: {id}, attempt {attempt}"), ""))
}

/// Tasks by what has become of them.
#[derive(Debug, Clone, Copy, Default)]
struct Counts {
    active: u64,
    complete: u64,
    failed: u64,
    /// Interrupted by the end of their application or job.
    killed: u64,
}

fn counts(stage: &StageProgress, over: bool) -> Counts {
    let mut counts = Counts::default();
    for task in &stage.tasks {
        match task.state() {
            TaskState::Running if over => counts.killed += 1,
            TaskState::Running => counts.active += 1,
            TaskState::Succeeded => counts.complete += 1,
            TaskState::Failed => counts.failed += 1,
            TaskState::Pending | TaskState::Unspecified => {}
        }
    }
    // Not every task is told one by one.
    counts.complete = counts.complete.max(stage.succeeded.into());
    let running = if over { &mut counts.killed } else { &mut counts.active };
    *running = (*running).max(stage.running.into());
    counts
}

/// Whether nothing of the job goes on any more: what a driver that is gone last said still runs does not.
fn is_over(work: &Work, job: &JobProgress) -> bool {
    work.app.state.is_final() || matches!(job.state(), TaskState::Succeeded | TaskState::Failed)
}

fn job_status(work: &Work, job: &JobProgress) -> &'static str {
    match job.state() {
        TaskState::Succeeded => "SUCCEEDED",
        TaskState::Failed => "FAILED",
        _ if work.app.state.is_final() => "UNKNOWN",
        _ => "RUNNING",
    }
}

fn stage_status(work: &Work, job: &JobProgress, stage: &StageProgress) -> &'static str {
    let counts = counts(stage, is_over(work, job));
    let tasks = u64::from(stage.task_count);
    let begun = counts.active + counts.complete + counts.failed + counts.killed > 0;
    match job.state() {
        _ if tasks > 0 && counts.complete == tasks => "COMPLETE",
        TaskState::Succeeded if begun => "COMPLETE",
        _ if is_over(work, job) => {
            if begun {
                "FAILED"
            } else {
                "SKIPPED"
            }
        }
        _ if begun => "ACTIVE",
        _ => "PENDING",
    }
}

/// `JobData`
pub fn job(work: &Work, job: &JobProgress) -> Value {
    let over = is_over(work, job);
    let mut sum = Counts::default();
    for stage in &job.stages {
        let one = counts(stage, over);
        sum.active += one.active;
        sum.complete += one.complete;
        sum.failed += one.failed;
        sum.killed += one.killed;
    }
    let stages = |status: &str| job.stages.iter().filter(|s| stage_status(work, job, s) == status).count();
    known(json!({
        "jobId": job.id,
        "name": job.description,
        "description": if job.statement.is_empty() { Value::Null } else { json!(job.statement) },
        "submissionTime": time(job.started_ms),
        "completionTime": time(job.ended_ms),
        "stageIds": job.stages.iter().map(|stage| stage_id(job, stage.id)).collect::<Vec<_>>(),
        "jobTags": [],
        "status": job_status(work, job),
        "numTasks": job.stages.iter().map(|stage| u64::from(stage.task_count)).sum::<u64>(),
        "numActiveTasks": sum.active,
        "numCompletedTasks": sum.complete,
        "numSkippedTasks": 0,
        "numFailedTasks": sum.failed,
        "numKilledTasks": sum.killed,
        "numCompletedIndices": sum.complete,
        "numActiveStages": stages("ACTIVE"),
        "numCompletedStages": stages("COMPLETE"),
        "numSkippedStages": stages("SKIPPED"),
        "numFailedStages": stages("FAILED"),
        "killedTasksSummary": {},
    }))
}

/// Tasks that have begun: Spark knows no others.
pub fn tasks(stage: &StageProgress) -> Vec<&TaskProgress> {
    stage.tasks.iter().filter(|task| task.started_ms > 0).collect()
}

/// In milliseconds.
pub fn duration(task: &TaskProgress, now_ms: u64) -> u64 {
    let end = if task.ended_ms == 0 { now_ms } else { task.ended_ms };
    if task.started_ms == 0 { 0 } else { end.saturating_sub(task.started_ms) }
}

/// Numbers that drivers tell may be anything.
fn total(numbers: impl Iterator<Item = u64>) -> u64 {
    numbers.fold(0, u64::saturating_add)
}

/// `StageData`; with all its tasks, if they are asked for.
pub fn stage(work: &Work, job: &JobProgress, stage: &StageProgress, details: bool) -> Value {
    let id = stage_id(job, stage.id);
    let status = stage_status(work, job, stage);
    let begun = tasks(stage);
    let first = match stage.started_ms {
        0 => begun.iter().map(|task| task.started_ms).min().unwrap_or(0),
        ms => ms,
    };
    let last = match status {
        "COMPLETE" | "FAILED" if stage.ended_ms > 0 => stage.ended_ms,
        "COMPLETE" | "FAILED" => begun.iter().map(|task| task.ended_ms).max().unwrap_or(0),
        _ => 0,
    };
    let counts = counts(stage, is_over(work, job));
    let scanned = firesteel_proto::progress::scanned(&stage.work);
    let run_time = total(begun.iter().map(|task| duration(task, work.now_ms())));
    let inputs = || job.stages.iter().filter(|other| stage.inputs.contains(&other.id));
    let (read_bytes, read_rows) =
        (total(inputs().map(|s| s.output_bytes)), total(inputs().map(|s| s.output_rows)));
    // What no later stage reads is a result.
    let is_read = job.stages.iter().any(|other| other.inputs.contains(&stage.id));
    let (out, shuffled) = match is_read {
        true => ((0, 0), (stage.output_bytes, stage.output_rows)),
        false => ((stage.output_bytes, stage.output_rows), (0, 0)),
    };
    let mut value = known(json!({
        "status": status,
        "stageId": id,
        "attemptId": 0,
        "numTasks": stage.task_count,
        "numActiveTasks": counts.active,
        "numCompleteTasks": counts.complete,
        "numFailedTasks": counts.failed,
        "numKilledTasks": counts.killed,
        "numCompletedIndices": counts.complete,
        "submissionTime": time(first),
        "firstTaskLaunchedTime": time(first),
        "completionTime": time(last),
        "failureReason": if status == "FAILED" && !job.error.is_empty() { json!(job.error) } else { Value::Null },
        "executorRunTime": run_time,
        "diskBytesSpilled": stage.spilled_bytes,
        "executorCpuTime": stage.work.as_ref().map_or(0, |work| work.compute_ms.saturating_mul(1_000_000)),
        "inputBytes": scanned.bytes,
        "inputRecords": scanned.rows,
        "outputBytes": out.0,
        "outputRecords": out.1,
        "shuffleReadBytes": read_bytes,
        "shuffleReadRecords": read_rows,
        "shuffleWriteBytes": shuffled.0,
        "shuffleWriteRecords": shuffled.1,
        "name": stage.description,
        "description": job.description,
        "details": "",
        "schedulingPool": "default",
        "rddIds": [],
        "accumulatorUpdates": [],
        "killedTasksSummary": {},
        "resourceProfileId": 0,
        "isShufflePushEnabled": false,
        "shuffleMergersCount": 0,
    }));
    for uncounted in [
        "executorDeserializeTime",
        "executorDeserializeCpuTime",
        "resultSize",
        "jvmGcTime",
        "resultSerializationTime",
        "memoryBytesSpilled",
        "peakExecutionMemory",
        "shuffleRemoteBlocksFetched",
        "shuffleLocalBlocksFetched",
        "shuffleFetchWaitTime",
        "shuffleRemoteBytesRead",
        "shuffleRemoteBytesReadToDisk",
        "shuffleLocalBytesRead",
        "shuffleWriteTime",
    ] {
        value[uncounted] = 0.into();
    }
    if details {
        let all = begun.iter().map(|one| (task_id(id, one).to_string(), task(work, id, one)));
        value["tasks"] = Value::Object(all.collect::<Map<_, _>>());
    }
    value
}

fn task_id(stage: u64, task: &TaskProgress) -> u64 {
    stage.saturating_mul(TASKS_OF_STAGE).saturating_add(task.index.into())
}

/// `TaskData`
pub fn task(work: &Work, stage: u64, task: &TaskProgress) -> Value {
    let status = match task.state() {
        TaskState::Succeeded => "SUCCESS",
        TaskState::Failed => "FAILED",
        TaskState::Running if work.app.state.is_final() => "KILLED",
        TaskState::Running => "RUNNING",
        TaskState::Pending | TaskState::Unspecified => "PENDING",
    };
    let process = work.app.executors.get(&task.executor);
    let worker = process.and_then(|process| work.view.published.state.worker(&process.worker));
    let last = task.chain.last();
    let error = last.map(|attempt| attempt.error.as_str()).filter(|error| !error.is_empty());
    let duration = duration(task, work.now_ms());
    known(json!({
        "taskId": task_id(stage, task),
        "index": task.index,
        "attempt": task.attempts.saturating_sub(1),
        "partitionId": task.index,
        "launchTime": time(task.started_ms),
        "duration": duration,
        "executorId": task.executor.to_string(),
        "host": worker.map(|worker| worker.host.as_str()).unwrap_or_default(),
        "status": status,
        "taskLocality": "ANY",
        "speculative": last.is_some_and(|attempt| attempt.is_speculative),
        "accumulatorUpdates": [],
        "errorMessage": error,
        "taskMetrics": {
            "executorDeserializeTime": 0,
            "executorDeserializeCpuTime": 0,
            "executorRunTime": duration,
            "executorCpuTime": 0,
            "resultSize": 0,
            "jvmGcTime": 0,
            "resultSerializationTime": 0,
            "memoryBytesSpilled": 0,
            "diskBytesSpilled": task.spilled_bytes,
            "peakExecutionMemory": 0,
            "inputMetrics": {"bytesRead": 0, "recordsRead": 0},
            "outputMetrics": {"bytesWritten": 0, "recordsWritten": 0},
            "shuffleReadMetrics": {
                "remoteBlocksFetched": 0, "localBlocksFetched": 0, "fetchWaitTime": 0, "remoteBytesRead": 0,
                "remoteBytesReadToDisk": 0, "localBytesRead": 0, "recordsRead": 0,
            },
            "shuffleWriteMetrics": {"bytesWritten": task.bytes, "writeTime": 0, "recordsWritten": task.rows},
        },
        "executorLogs": {},
        "schedulerDelay": 0,
        "gettingResultTime": 0,
    }))
}

/// `TaskMetricDistributions` over the tasks that have succeeded; `None` while none has.
pub fn task_summary(stage: &StageProgress, quantiles: &[f64]) -> Option<Value> {
    let done: Vec<_> = stage.tasks.iter().filter(|task| task.state() == TaskState::Succeeded).collect();
    if done.is_empty() {
        return None;
    }
    let of = |value: fn(&TaskProgress) -> u64| -> Vec<f64> {
        let mut values: Vec<u64> = done.iter().map(|task| value(task)).collect();
        values.sort_unstable();
        // As Spark picks them: a value that there is, none between two.
        let at = |q: f64| ((q * values.len() as f64) as usize).min(values.len() - 1);
        quantiles.iter().map(|q| values[at(*q)] as f64).collect()
    };
    let none = || vec![0.0; quantiles.len()];
    let durations = of(|task| task.ended_ms.saturating_sub(task.started_ms));
    Some(json!({
        "quantiles": quantiles,
        "duration": durations,
        "executorDeserializeTime": none(),
        "executorDeserializeCpuTime": none(),
        "executorRunTime": durations,
        "executorCpuTime": none(),
        "resultSize": none(),
        "jvmGcTime": none(),
        "resultSerializationTime": none(),
        "gettingResultTime": none(),
        "schedulerDelay": none(),
        "peakExecutionMemory": none(),
        "memoryBytesSpilled": none(),
        "diskBytesSpilled": of(|task| task.spilled_bytes),
        "inputMetrics": {"bytesRead": none(), "recordsRead": none()},
        "outputMetrics": {"bytesWritten": none(), "recordsWritten": none()},
        "shuffleReadMetrics": {
            "readBytes": none(), "readRecords": none(), "remoteBlocksFetched": none(),
            "localBlocksFetched": none(), "fetchWaitTime": none(), "remoteBytesRead": none(),
            "remoteBytesReadToDisk": none(), "totalBlocksFetched": none(),
        },
        "shuffleWriteMetrics": {
            "writeBytes": of(|task| task.bytes), "writeRecords": of(|task| task.rows), "writeTime": none(),
        },
    }))
}
