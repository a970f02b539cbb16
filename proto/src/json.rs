//! Statuses as JSON, the same from `submit` and from a master: names in lower case with underscores, times in milliseconds since
//! 1970, absent when unknown. The schemas describe it for those who read it, and tests check both against them.

use crate::v1::{
    ApplicationSpec, ApplicationState, ApplicationStatus, AttemptProgress, DeployMode, ExecutorInfo,
    JobProgress, ListMembersResponse, Member, MemberRole, ProcessUsage, QueueInfo, Resources, StageProgress,
    StandingInfo, TaskProgress, TaskState, UsageRow, WorkerInfo, WorkerStatus,
};
use serde_json::{Map, Value, json};

/// JSON Schema of [`application`], [`worker`], [`members`] and [`usage_row`].
pub const APPLICATION_SCHEMA: &str = include_str!("../schema/application.json");
pub const WORKER_SCHEMA: &str = include_str!("../schema/worker.json");
pub const MASTERS_SCHEMA: &str = include_str!("../schema/masters.json");
pub const USAGE_SCHEMA: &str = include_str!("../schema/usage.json");

pub fn state_name(state: ApplicationState) -> &'static str {
    firesteel_common::ApplicationState::try_from(state).map_or("UNKNOWN", |state| state.as_str())
}

pub fn time(ms: u64) -> Value {
    if ms == 0 { Value::Null } else { ms.into() }
}

pub fn text(text: &str) -> Value {
    if text.is_empty() { Value::Null } else { text.into() }
}

/// Drops what is unknown.
pub fn object(value: Value) -> Value {
    match value {
        Value::Object(fields) => {
            Value::Object(fields.into_iter().filter(|(_, v)| !v.is_null()).collect::<Map<_, _>>())
        }
        other => other,
    }
}

/// A value in a table for people.
pub fn cell_text(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        Value::Array(values) => values.iter().map(cell_text).collect::<Vec<_>>().join(", "),
        other => other.to_string(),
    }
}

pub fn resources(resources: Option<&Resources>) -> Value {
    resources.map_or(Value::Null, |r| json!({"cores": r.cores, "memory_mib": r.memory_mib}))
}

pub fn deploy_mode(spec: &ApplicationSpec) -> Option<&'static str> {
    match spec.deploy_mode() {
        DeployMode::Client => Some("client"),
        DeployMode::Cluster => Some("cluster"),
        DeployMode::Unspecified => None,
    }
}

pub fn kind(spec: &ApplicationSpec) -> &'static str {
    if spec.program.is_some() { "program" } else { "sql" }
}

/// Finer than [`kind`], whose two values are released: `sql`, `pyspark`, `notebook`, `shell` or `program`.
pub fn application_type(spec: &ApplicationSpec) -> &'static str {
    let is_in_cluster = spec.deploy_mode() == DeployMode::Cluster;
    crate::convert::application_kind(spec.program.clone()).type_name(is_in_cluster)
}

/// `firesteel`, or `spark` for the user's own Spark.
pub fn engine(spec: &ApplicationSpec) -> &'static str {
    let said = spec.conf.get(firesteel_common::settings::ENGINE.about.name);
    if said.is_some_and(|engine| engine.eq_ignore_ascii_case("spark")) { "spark" } else { "firesteel" }
}

/// An answer of Spark's submission API, laid out as Spark does: Airflow splits its lines at ` : `.
pub fn submission_text(answer: &Value) -> String {
    let fields = answer.as_object().into_iter().flatten().filter(|(_, value)| !value.is_null());
    let lines: Vec<String> = fields.map(|(name, value)| format!("  {} : {value}", json!(name))).collect();
    format!("{{\n{}\n}}\n", lines.join(",\n"))
}

pub fn application(status: &ApplicationStatus) -> Value {
    let spec = status.spec.clone().unwrap_or_default();
    object(json!({
        "id": status.application_id,
        "name": text(&spec.name),
        "user": text(&spec.user),
        "state": state_name(status.state()),
        "message": text(&status.message),
        "deploy_mode": deploy_mode(&spec),
        "supervise": if spec.supervise { json!(true) } else { Value::Null },
        "kind": kind(&spec),
        "type": application_type(&spec),
        "engine": engine(&spec),
        "resource": text(&spec.resource),
        "program": spec.program.as_ref().map_or(Value::Null, |program| json!({
            "name": program.name,
            "arguments": program.arguments,
            "files": program.files.iter().map(|file| file.name.as_str()).collect::<Vec<_>>(),
        })),
        "exit_code": status.exit_code,
        "submitted_ms": time(status.submitted_ms),
        "started_ms": time(status.started_ms),
        "ended_ms": time(status.ended_ms),
        "held_by": status.held_by,
        "queue": if status.queue.is_empty() { Value::Null } else { json!(status.queue) },
        "queue_position": if status.queue_position == 0 { Value::Null } else { status.queue_position.into() },
        "executor_target": status.executor_target,
        "executor_resources": resources(spec.executor.as_ref()),
        "driver": text(&status.driver),
        "driver_worker": text(&status.driver_worker_id),
        "driver_usage": usage(status.driver_usage.as_ref()),
        "executors": status.executors.iter().map(executor).collect::<Vec<_>>(),
        "jobs": status.progress.as_ref().map_or(Value::Null, |p| p.jobs.iter().map(job).collect()),
        "cached_tables": status.progress.as_ref().map(|p| &p.cached).filter(|cached| !cached.is_empty()),
        "streams": status.progress.as_ref().map(|p| &p.streams).filter(|streams| !streams.is_empty()),
        "jobs_error": text(&status.progress_error),
        "ui_url": text(&status.ui_url),
    }))
}

pub fn executor_state(executor: &ExecutorInfo) -> &'static str {
    firesteel_common::ExecutorState::try_from(executor.state()).map_or("UNKNOWN", |state| state.as_str())
}

fn executor(executor: &ExecutorInfo) -> Value {
    object(json!({
        "number": executor.number,
        "state": executor_state(executor),
        "worker": text(&executor.worker_id),
        "host": text(&executor.host),
        "address": text(&executor.address),
        "resources": resources(executor.resources.as_ref()),
        "granted_ms": time(executor.granted_ms),
        "ended_ms": time(executor.ended_ms),
        "message": text(&executor.message),
        "usage": usage(executor.usage.as_ref()),
    }))
}

fn usage(usage: Option<&ProcessUsage>) -> Value {
    usage.map_or(Value::Null, |u| {
        json!({"cpu_ms": u.cpu_ms, "memory_bytes": u.memory_bytes, "memory_peak_bytes": u.memory_peak_bytes})
    })
}

pub fn task_state(state: TaskState) -> &'static str {
    match state {
        TaskState::Pending => "PENDING",
        TaskState::Running => "RUNNING",
        TaskState::Succeeded => "SUCCEEDED",
        TaskState::Failed => "FAILED",
        TaskState::Unspecified => "UNKNOWN",
    }
}

fn job(job: &JobProgress) -> Value {
    object(json!({
        "id": job.id,
        "number": crate::progress::statement_number(job.id),
        "scanned": job.scanned(),
        "forecast": job.forecast,
        "commit": job.commit,
        "iterations": job.iterations,
        "description": text(&job.description),
        "state": task_state(job.state()),
        "started_ms": time(job.started_ms),
        "ended_ms": time(job.ended_ms),
        "rows": job.rows,
        "written_rows": job.written_rows,
        "files": Some(&job.files).filter(|files| !files.is_empty()),
        "restarts": job.restarts,
        "restart_cause": text(&job.restart_cause),
        "source_line": text(&job.source_line),
        "mode": text(&job.mode),
        "error": text(&job.error),
        "statement": text(&job.statement),
        "plan": text(&job.plan),
        "stages": job.stages.iter().map(stage).collect::<Vec<_>>(),
    }))
}

fn stage(stage: &StageProgress) -> Value {
    object(json!({
        "id": stage.id,
        "description": stage.description,
        "task_count": stage.task_count,
        "attempts": stage.attempts,
        "again": stage.again,
        "output_rows": stage.output_rows,
        "output_bytes": stage.output_bytes,
        "spilled_bytes": stage.spilled_bytes,
        "inputs": stage.inputs,
        "work": stage.work,
        "succeeded": stage.succeeded,
        "running": stage.running,
        "started_ms": time(stage.started_ms),
        "ended_ms": time(stage.ended_ms),
        "tasks": stage.tasks.iter().map(task).collect::<Vec<_>>(),
    }))
}

fn task(task: &TaskProgress) -> Value {
    object(json!({
        "index": task.index,
        "state": task_state(task.state()),
        "executor": task.executor,
        "attempts": task.attempts,
        "started_ms": time(task.started_ms),
        "ended_ms": time(task.ended_ms),
        "rows": task.rows,
        "bytes": task.bytes,
        "spilled_bytes": task.spilled_bytes,
        // Of several; one is what the task itself says.
        "chain": if task.chain.is_empty() { Value::Null } else { task.chain.iter().map(attempt).collect() },
    }))
}

fn attempt(attempt: &AttemptProgress) -> Value {
    object(json!({
        "state": task_state(attempt.state()),
        "executor": attempt.executor,
        "started_ms": time(attempt.started_ms),
        "ended_ms": time(attempt.ended_ms),
        "error": text(&attempt.error),
        "is_speculative": attempt.is_speculative,
    }))
}

pub fn worker_status(worker: &WorkerInfo) -> &'static str {
    match worker.status() {
        WorkerStatus::Alive if worker.draining => "DRAINING",
        WorkerStatus::Alive => "ALIVE",
        WorkerStatus::Dead => "DEAD",
        WorkerStatus::Left => "LEFT",
        WorkerStatus::Unspecified => "UNKNOWN",
    }
}

pub fn worker(worker: &WorkerInfo) -> Value {
    object(json!({
        "id": worker.id,
        "status": worker_status(worker),
        "host": text(&worker.host),
        "port": worker.port,
        "ui_url": text(&worker.ui_url),
        "version": text(&worker.version),
        "capacity": resources(worker.capacity.as_ref()),
        "used": resources(worker.used.as_ref()),
        "processes": worker.processes,
        "shuffle_applications": worker.shuffle_applications,
        "registered_ms": time(worker.registered_ms),
        "status_changed_ms": time(worker.status_changed_ms),
        "heartbeat_age_ms": worker.heartbeat_age_ms,
        "cpu_percent": worker.heartbeat_age_ms.map(|_| worker.cpu_percent),
        "memory_used_mib": worker.heartbeat_age_ms.map(|_| worker.memory_used_mib),
        "disk_free_bytes": worker.disk.as_ref().map(|disk| disk.free_bytes),
        "exclusions": (!worker.exclusions.is_empty()).then(|| {
            Vec::from_iter(worker.exclusions.iter().map(|exclusion| json!({
                "application": exclusion.application_id, "reason": exclusion.reason, "until_ms": exclusion.until_ms,
            })))
        }),
        "labels": worker.equipment.as_ref().map(|equipment| &equipment.labels).filter(|labels| !labels.is_empty()),
        "resources": worker.equipment.as_ref().filter(|equipment| !equipment.resources.is_empty()).map(|equipment| {
            equipment.resources.iter().map(|(name, units)| (name.clone(), json!(units.addresses))).collect::<Map<_, _>>()
        }),
        "sandbox": worker.sandbox.as_ref().map(|sandbox| json!({
            "label": sandbox.label,
            "axes": sandbox.axes.iter().map(|axis| json!({
                "axis": axis.axis, "state": axis.state, "reason": axis.reason,
            })).collect::<Vec<_>>(),
        })),
    }))
}

pub fn members(answer: &ListMembersResponse) -> Value {
    let members: Vec<Value> = answer.members.iter().map(|one| member(one, answer.committed)).collect();
    json!({
        "cluster_id": answer.cluster_id,
        "term": answer.term,
        "committed": answer.committed,
        "members": members,
    })
}

pub fn member_role(member: &Member) -> &'static str {
    match member.role() {
        MemberRole::Leader => "leader",
        MemberRole::Follower => "follower",
        MemberRole::Learner if member.non_voter => "non-voter",
        MemberRole::Learner => "learner",
        MemberRole::Unspecified => "unknown",
    }
}

pub fn member_state(member: &Member) -> &'static str {
    if member.alive { "alive" } else { "silent" }
}

/// How many committed entries it has not got.
pub fn member_lag(member: &Member, committed: u64) -> u64 {
    committed.saturating_sub(member.matched)
}

pub fn member(member: &Member, committed: u64) -> Value {
    object(json!({
        "id": member.id,
        "role": member_role(member),
        "address": text(&member.client_address),
        "raft_address": text(&member.raft_address),
        "ui_url": text(&member.ui_url),
        "matched": member.matched,
        "lag": member_lag(member, committed),
        "last_contact_ms": member.last_contact_ms,
        "disk_free_bytes": member.disk.as_ref().map(|disk| disk.free_bytes),
        "state": member_state(member),
        "version": text(&member.version),
    }))
}

pub fn usage_row(row: &UsageRow) -> Value {
    object(json!({
        "key": row.key,
        "name": text(&row.name),
        "applications": row.applications,
        "core_seconds": row.core_seconds,
        "gib_seconds": row.gib_seconds,
        "shuffle_bytes": row.shuffle_bytes,
        "storage_bytes": row.storage_bytes,
        "cost": row.cost,
        "currency": text(&row.currency),
    }))
}

pub fn queue(queue: &QueueInfo) -> Value {
    let by_user: Map<_, _> =
        queue.used_by_user.iter().map(|(user, used)| (user.clone(), resources(Some(used)))).collect();
    json!({
        "name": queue.name,
        "settings": queue.settings,
        "share": queue.share,
        "used": resources(Some(&queue.used.unwrap_or_default())),
        "used_by_user": by_user,
        "running": queue.running,
        "waiting": queue.waiting,
    })
}

pub fn standing(standing: &StandingInfo) -> Value {
    object(json!({
        "name": standing.name,
        "user": text(&standing.user),
        "cron": standing.cron,
        "time_zone": standing.time_zone,
        "stopped": standing.due_ms == 0 && !["starting", "running"].contains(&standing.always_state.as_str()),
        "always_state": text(&standing.always_state),
        "failure": text(&standing.failure),
        "due_ms": time(standing.due_ms),
        "run": text(&standing.run),
        "run_state": (standing.run_state != 0).then(|| state_name(standing.run_state())),
        "missed": text(&standing.missed),
    }))
}
