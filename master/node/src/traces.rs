//! What becomes of applications, as traces: each from its submission through its places to its end, told by the leader.

use crate::cluster::Cluster;
use firesteel_common::{ApplicationState, ExecutorId, ExecutorState, ProcessId};
use firesteel_master_core::{Application, ClusterState, Process};
use firesteel_telemetry::traces::{Sending, Span, Subject, Traces};
use std::sync::Arc;

/// Runs until the master stops; tells of changes while it leads.
pub async fn tell(cluster: Cluster, traces: Traces, sending: Sending) {
    let mut published = cluster.published();
    // What changed before this leader began was the one before it to tell.
    let mut seen: Option<Arc<ClusterState>> = None;
    loop {
        let now = published.borrow_and_update().clone();
        if let Some(old) = seen.filter(|_| now.leader) {
            spans(&old, &now.state).into_iter().for_each(|span| traces.tell(span));
        }
        seen = now.leader.then_some(now.state);
        tokio::select! {
            () = cluster.stopping().cancelled() => break,
            changed = published.changed() => if changed.is_err() { break },
        }
    }
    sending.finish().await;
}

/// All that has come to its end between the two.
pub fn spans(old: &ClusterState, new: &ClusterState) -> Vec<Span> {
    let mut spans = Vec::new();
    for app in new.applications() {
        let before = old.application(&app.id);
        if before.is_some_and(|before| Arc::ptr_eq(before, app)) {
            continue;
        }
        let before = before.map(Arc::as_ref);
        spans.extend(waiting(before, app));
        for (id, process) in processes(app) {
            let before = before.and_then(|before| find(before, &id));
            spans.extend(of_process(app, &id, before, process));
        }
        spans.extend(whole(before, app));
    }
    spans
}

fn processes(app: &Application) -> impl Iterator<Item = (ProcessId, &Process)> {
    let driver = |attempt| ProcessId::Driver { application: app.id.clone(), attempt };
    let executor = |number| ProcessId::Executor(ExecutorId { application: app.id.clone(), number });
    let drivers = app.drivers.iter().map(move |(attempt, process)| (driver(*attempt), &**process));
    drivers.chain(app.executors.iter().map(move |(number, process)| (executor(*number), &**process)))
}

fn find<'a>(app: &'a Application, id: &ProcessId) -> Option<&'a Process> {
    match id {
        ProcessId::Driver { attempt, .. } => app.drivers.get(attempt),
        ProcessId::Executor(executor) => app.executors.get(&executor.number),
    }
    .map(Arc::as_ref)
}

fn first_grant_ms(app: &Application) -> Option<u64> {
    processes(app).map(|(_, process)| process.granted_ms).min()
}

/// Until it got its first place, or ended without one.
fn waiting(before: Option<&Application>, app: &Application) -> Option<Span> {
    let over = |app: &Application| first_grant_ms(app).or(app.ended_ms);
    let end_ms = over(app).filter(|_| before.and_then(over).is_none())?;
    Some(span(app, Subject::Waiting, app.submitted_ms, end_ms))
}

fn of_process(app: &Application, id: &ProcessId, before: Option<&Process>, process: &Process) -> Vec<Span> {
    let mut spans = Vec::new();
    let place = || vec![("firesteel.worker", process.worker.to_string())];
    let failed = || is_failure(process.state).then_some(process.message.clone());
    let launched_ms = |process: &Process| process.started_ms.or(process.ended_ms);
    if let Some(end_ms) = launched_ms(process).filter(|_| before.and_then(launched_ms).is_none()) {
        let span = span(app, Subject::Launching(id.clone()), process.granted_ms, end_ms);
        let error = failed().filter(|_| process.started_ms.is_none());
        spans.push(Span { attributes: place(), error, ..span });
    }
    if let Some(end_ms) = process.ended_ms.filter(|_| before.is_none_or(|before| before.ended_ms.is_none())) {
        let span = span(app, Subject::Process(id.clone()), process.granted_ms, end_ms);
        spans.push(Span { attributes: place(), error: failed(), ..span });
    }
    spans
}

fn is_failure(state: ExecutorState) -> bool {
    matches!(state, ExecutorState::Failed | ExecutorState::Lost)
}

fn whole(before: Option<&Application>, app: &Application) -> Option<Span> {
    let end_ms = app.ended_ms.filter(|_| before.is_none_or(|before| before.ended_ms.is_none()))?;
    let attributes = vec![
        ("firesteel.application.name", app.spec.name.clone()),
        ("firesteel.application.state", app.state.as_str().to_owned()),
        ("enduser.id", app.spec.user.clone()),
    ];
    let error = (app.state == ApplicationState::Failed).then_some(app.message.clone());
    Some(Span { attributes, error, ..span(app, Subject::Application, app.submitted_ms, end_ms) })
}

pub fn span(app: &Application, subject: Subject, start_ms: u64, end_ms: u64) -> Span {
    Span { application: app.id.clone(), subject, start_ms, end_ms, attributes: Vec::new(), error: None }
}
