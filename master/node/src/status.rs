//! Replicated and soft state → what clients and drivers are shown.

use crate::cluster::Cluster;
use firesteel_common::{
    ApplicationId, ApplicationSpec, ApplicationState, ExecutorId, ProcessId, Redaction, redact_arguments,
};
use firesteel_master_core::{Application, ClusterState, Explanation, Reasons, shuffle_workers};
use firesteel_proto::{channel, v1};
use std::sync::Arc;

/// One application as clients see it, without its progress: that may be large, and not everybody wants it.
pub fn application_status(
    cluster: &Cluster,
    state: &Arc<ClusterState>,
    app: &Application,
) -> v1::ApplicationStatus {
    status_with(cluster, state, app, |reasons| reasons.summary(&app.id))
}

fn status_with(
    cluster: &Cluster,
    state: &Arc<ClusterState>,
    app: &Application,
    explain: impl FnOnce(&Reasons<'_>) -> Option<Explanation>,
) -> v1::ApplicationStatus {
    let mut message = app.message.clone();
    let mut queue_position = 0;
    if !app.state.is_final()
        && let Some(explanation) = explain(cluster.explanations(state).reasons())
    {
        queue_position = explanation.queue_position.unwrap_or(0);
        // Of one that runs: why it has fewer executors than it wants.
        if app.state == ApplicationState::Waiting || message.is_empty() {
            message.clone_from(&explanation.text);
        }
    }
    // Who copies its output must not begin with one that cannot be started: another takes its place.
    let mut newest_first = app.drivers.iter().rev().map(|(attempt, process)| (*attempt, process));
    let driver = newest_first.find(|(_, process)| app.state.is_final() || process.started_ms.is_some());
    v1::ApplicationStatus {
        application_id: app.id.to_string(),
        spec: Some(shown_spec(&app.spec)),
        state: v1::ApplicationState::from(app.state).into(),
        submitted_ms: app.submitted_ms,
        started_ms: app.started_ms.unwrap_or(0),
        ended_ms: app.ended_ms.unwrap_or(0),
        message,
        executors: measured(cluster, app, executors(state, app)),
        driver: driver.map(|(attempt, _)| format!("driver-{attempt}")).unwrap_or_default(),
        driver_worker_id: driver.map(|(_, p)| p.worker.to_string()).unwrap_or_default(),
        progress: None,
        ui_url: cluster.application_url(&app.id),
        queue_position,
        queue: app.queue.clone(),
        executor_target: app.executor_target(),
        exit_code: app.exit_code(),
        progress_error: String::new(),
        held_by: app.hold.as_ref().map(|hold| hold.by.clone()),
        driver_usage: driver.and_then(|(attempt, process)| {
            let id = ProcessId::Driver { application: app.id.clone(), attempt };
            cluster.soft().process_usage(&process.worker, &id)
        }),
        driver_silent: driver_was_silent(app),
    }
}

/// For whoever asks about one: with the whole reason why it waits, and with what processes that have ended have taken (of an ended
/// application once its record is loaded).
pub fn detailed_status(
    cluster: &Cluster,
    state: &Arc<ClusterState>,
    app: &Application,
) -> v1::ApplicationStatus {
    let mut status = status_with(cluster, state, app, |reasons| reasons.explain(&app.id));
    let taken = cluster.history().consumption(app).unwrap_or_else(|| cluster.soft().consumption(&app.id));
    let of = |process: &str| taken.processes.get(process).copied();
    status.driver_usage = status.driver_usage.or(of(&status.driver));
    for executor in &mut status.executors {
        executor.usage = executor.usage.or_else(|| of(&format!("executor-{}", executor.number)));
    }
    status
}

/// Whether the application has failed because its driver's process ended: its message then repeats what is known of that. `None` in client
/// mode, where only the submitter has seen the process.
fn driver_was_silent(app: &Application) -> Option<bool> {
    let (_, driver) = app.driver().filter(|_| app.state == ApplicationState::Failed)?;
    let about_the_process = format!("the {} {}", app.spec.kind.subject(), driver.message);
    Some(!driver.message.is_empty() && app.message.starts_with(&about_the_process))
}

/// The specification without the values of settings that look like keys or passwords: whoever may look at an application
/// need not be the one who may use its storage.
pub fn shown_spec(spec: &ApplicationSpec) -> v1::ApplicationSpec {
    let mut shown = v1::ApplicationSpec::from(spec);
    let redaction = Redaction::of(&spec.conf);
    for (name, value) in &mut shown.conf {
        *value = redaction.value(name, value).into_owned();
    }
    if let Some(program) = &mut shown.program {
        redact_arguments(&mut program.arguments);
    }
    shown
}

/// With what they take.
fn measured(
    cluster: &Cluster,
    app: &Application,
    mut executors: Vec<v1::ExecutorInfo>,
) -> Vec<v1::ExecutorInfo> {
    for executor in &mut executors {
        let id = ExecutorId { application: app.id.clone(), number: executor.number };
        executor.usage = app
            .executors
            .get(&executor.number)
            .and_then(|process| cluster.soft().process_usage(&process.worker, &ProcessId::Executor(id)));
    }
    executors
}

/// Live executors, and those that have ended as long as they are remembered.
pub fn executors(state: &ClusterState, app: &Application) -> Vec<v1::ExecutorInfo> {
    app.executors
        .iter()
        .map(|(number, executor)| v1::ExecutorInfo {
            number: *number,
            state: v1::ExecutorState::from(executor.state).into(),
            worker_id: executor.worker.to_string(),
            host: state.worker(&executor.worker).map(|w| w.host.clone()).unwrap_or_default(),
            address: executor.address.clone(),
            resources: Some(executor.resources.into()),
            granted_ms: executor.granted_ms,
            ended_ms: executor.ended_ms.unwrap_or(0),
            message: executor.message.clone(),
            has_notice: executor.is_live() && executor.notice.is_some(),
            usage: None,
        })
        .collect()
}

/// What a driver is told; `stop` once the application has ended or is forgotten.
pub fn driver_update(cluster: &Cluster, state: &Arc<ClusterState>, id: &ApplicationId) -> v1::DriverUpdate {
    let Some(app) = state.application(id) else {
        return v1::DriverUpdate {
            stop: true,
            stop_reason: format!("application {id} is not known any more"),
            ..Default::default()
        };
    };
    let stop = app.state.is_final();
    let waiting_reason = match stop || app.missing_executors() == 0 {
        true => String::new(),
        false => cluster.explanations(state).reasons().summary(id).map(|e| e.text).unwrap_or_default(),
    };
    let stop_reason = match (stop, app.message.is_empty()) {
        (false, _) => String::new(),
        (true, false) => app.message.clone(),
        (true, true) => format!("the application is {}", app.state),
    };
    let contention = match !stop && app.spec.is_elastic() && app.executor_target() > 0 {
        true => cluster.explanations(state).reasons().contention(id),
        false => firesteel_master_core::Contention::default(),
    };
    let spare = firesteel_master_core::spare_worker(state, app, crate::cluster::now_ms());
    v1::DriverUpdate {
        is_idle_wanted: contention.is_idle_wanted,
        executor_share: contention.share,
        executors: executors(state, app),
        executor_target: app.executor_target(),
        waiting_reason,
        stop,
        stop_reason,
        shuffle_hosts: shuffle_hosts(state, app),
        has_whole_cluster: app.spec.is_elastic() && firesteel_master_core::has_whole_cluster(state, app),
        spare_worker: spare.map(shuffle_host),
        elastic: true,
        ui_url: cluster.application_url(id),
        is_preemptible: firesteel_master_core::is_preemptible(state, app),
    }
}

/// Where the application's map outputs are served. One that was declared dead is back in the list as soon as it is back: it
/// has kept its files.
fn shuffle_hosts(state: &ClusterState, app: &Application) -> Vec<v1::ShuffleHost> {
    let alive = |id| state.worker(id).filter(|worker| worker.is_alive());
    shuffle_workers(app).into_iter().filter_map(alive).map(shuffle_host).collect()
}

fn shuffle_host(worker: &Arc<firesteel_master_core::Worker>) -> v1::ShuffleHost {
    v1::ShuffleHost {
        worker_id: worker.id.to_string(),
        address: channel::authority(&worker.host, worker.port),
        is_draining: worker.draining,
    }
}
