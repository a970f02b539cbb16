//! Applications: from the submission to the end.

use super::processes::{
    DRIVER_RETRY_FIRST_MS, DRIVER_RETRY_MAX_MS, DRIVER_SETTLED_MS, end_processes, live_processes,
};
use super::{active, deferred, shorten};
use crate::command::{Outcome, Rejection};
use crate::history;
use crate::state::{Application, BASE_LEVEL, ClusterState, ELASTIC_LEVEL, Hold};
use firesteel_common::{
    ApplicationId, ApplicationSpec, ApplicationState, DeployMode, ExecutorState, ProcessEnd, Secret,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Ended applications that are remembered.
pub const MAX_FINISHED_APPLICATIONS: usize = 1000;
/// Applications that may wait and run at a time.
pub const MAX_ACTIVE_APPLICATIONS: usize = 10_000;
/// Keys are random or a user's own words, not documents.
pub const MAX_KEY_BYTES: usize = 256;

/// What is written down about processes that end because their application has.
pub(super) const APPLICATION_ENDED: &str = "the application has ended";

/// Exactly once: a submission with a key gives one application, however often it is repeated.
///
/// The key is known for as long as the application is remembered. After that a repetition looks like a new submission;
/// what gives it away is its ticket, a committed log index from before its first attempt. The first attempt, if it was
/// committed, has a higher index than that. So with a ticket above every forgotten index it was not forgotten, and being
/// unknown it was never committed; with a lower one nobody can tell, and the submission is refused.
pub(crate) fn submit(
    state: &mut ClusterState,
    index: u64,
    spec: ApplicationSpec,
    token: Secret,
    key: String,
    ticket: u64,
    at_ms: u64,
) -> Result<Outcome, Rejection> {
    if key.len() > MAX_KEY_BYTES {
        return Err(Rejection::InvalidSpec(format!(
            "the submission's key is longer than {MAX_KEY_BYTES} bytes"
        )));
    }
    if let Some(known) = state.application_of_key(&key) {
        let id = known.id.clone();
        return match **known.submitted_spec.as_ref().unwrap_or(&known.spec) == spec {
            true => Ok(Outcome::Submitted { id }),
            false => Err(Rejection::KeyReused { key, application: id }),
        };
    }
    if !key.is_empty() && state.forgotten_index > 0 && ticket <= state.forgotten_index {
        return Err(Rejection::SubmissionTooOld);
    }
    spec.validate().map_err(|e| Rejection::InvalidSpec(e.to_string()))?;
    if spec.program().is_some() && state.feature_level < BASE_LEVEL {
        return Err(Rejection::LevelTooLow {
            what: "programs".to_owned(),
            needed: BASE_LEVEL,
            current: state.feature_level,
        });
    }
    if state.active.len() >= MAX_ACTIVE_APPLICATIONS {
        return Err(Rejection::QueueFull(state.active.len()));
    }
    let queue = crate::queues::admit(state, &spec)?;
    let (not_before_ms, after) = deferred::awaited(state, &spec)?;
    state.submitted_total += 1;
    let id =
        ApplicationId::new(at_ms, state.submitted_total.saturating_add(state.number_offset.unwrap_or(0)));
    for before in &after {
        if let Some(before) = state.applications.get_mut(before) {
            Arc::make_mut(before).followers.insert(id.clone());
        }
    }
    // Whoever types asks for executors with the first query.
    let executors_asked = (spec.kind.is_interactive() && spec.is_elastic()).then_some(0);
    // A client-mode program that asks for nothing runs already.
    let waits =
        spec.deploy_mode == DeployMode::Cluster || executors_asked.unwrap_or(spec.executor_target()) > 0;
    let app = Application {
        id: id.clone(),
        sequence: state.submitted_total,
        key: key.clone(),
        submitted_index: index,
        spec: Arc::new(spec),
        token,
        state: if waits { ApplicationState::Waiting } else { ApplicationState::Running },
        submitted_ms: at_ms,
        started_ms: (!waits).then_some(at_ms),
        ended_ms: None,
        message: String::new(),
        drivers: BTreeMap::new(),
        executors: Default::default(),
        next_executor: 0,
        failed_starts: 0,
        quick_ends: 0,
        retry_at_ms: 0,
        driver_failures: 0,
        driver_retry_at_ms: 0,
        executors_asked,
        executors_min: None,
        submitted_spec: None,
        time_limit: None,
        queue,
        program_end: None,
        failure: String::new(),
        hold: None,
        record: None,
        is_private: false,
        not_before_ms,
        after,
        followers: BTreeSet::new(),
        metered: None,
        preempts_until_ms: None,
        spent_before: BTreeMap::new(),
    };
    if !key.is_empty() {
        state.keys.insert(key, id.clone());
    }
    state.active.insert(app.sequence, id.clone());
    state.applications.insert(id.clone(), Arc::new(app));
    Ok(Outcome::Submitted { id })
}

/// Holds an application that waits, or takes that back. Its place in the queue is its submission's and stays what it is.
pub(super) fn set_held(
    state: &mut ClusterState,
    id: ApplicationId,
    held: bool,
    by: String,
    at_ms: u64,
) -> Result<(), Rejection> {
    let app = active(state, &id)?;
    match (held, app.is_held()) {
        (true, _) if app.state != ApplicationState::Waiting => return Err(Rejection::NotWaiting(id)),
        (true, true) => return Err(Rejection::Held(id)),
        (false, false) => return Err(Rejection::NotHeld(id)),
        _ => {}
    }
    if let Some(app) = state.applications.get_mut(&id) {
        Arc::make_mut(app).hold = held.then(|| Hold { by: shorten(by), at_ms });
    }
    Ok(())
}

/// Sets how many executors an active application can use, and with how few it goes on. Fewer than it has take none away.
pub(super) fn ask_for_executors(
    state: &mut ClusterState,
    id: ApplicationId,
    executors: u32,
    minimum: Option<u32>,
    at_ms: u64,
) -> Result<(), Rejection> {
    let app = active(state, &id)?;
    if state.feature_level < ELASTIC_LEVEL {
        check_program(app)?;
    }
    let maximum = ApplicationSpec::MAX_EXECUTORS;
    if executors > maximum {
        return Err(Rejection::TooManyExecutors { asked: executors, maximum });
    }
    let target = executors.max(app.executors.staying());
    if let Some(app) = state.applications.get_mut(&id).map(Arc::make_mut) {
        app.executors_asked = Some(target);
        app.executors_min = minimum;
        if app.executor_range().min == 0 && !app.needs_driver() {
            begin_running(app, at_ms);
        }
    }
    Ok(())
}

fn check_program(app: &Application) -> Result<(), Rejection> {
    if app.spec.kind.reports_result() { Err(Rejection::NoProgram(app.id.clone())) } else { Ok(()) }
}

/// It has the first of what it has waited for.
pub(super) fn begin_running(app: &mut Application, at_ms: u64) {
    if app.state == ApplicationState::Waiting {
        app.state = ApplicationState::Running;
        app.hold = None;
        // Where a driver was started again it has run before.
        app.started_ms = app.started_ms.or(Some(at_ms));
    }
}

/// The driver's own word about its result.
pub(super) fn finish(
    state: &mut ClusterState,
    id: &ApplicationId,
    success: bool,
    message: String,
    at_ms: u64,
) -> Result<(), Rejection> {
    active(state, id)?;
    let outcome = if success { ApplicationState::Finished } else { ApplicationState::Failed };
    // It was done with its processes: they ended in good order, whatever the result.
    end_application(state, id, outcome, shorten(message), (ExecutorState::Exited, APPLICATION_ENDED), at_ms);
    Ok(())
}

pub(crate) fn kill(
    state: &mut ClusterState,
    id: &ApplicationId,
    by: &str,
    at_ms: u64,
) -> Result<(), Rejection> {
    active(state, id)?;
    let message = shorten(if by.is_empty() { "killed".to_owned() } else { format!("killed by {by}") });
    let processes = (ExecutorState::Killed, message.as_str());
    end_application(state, id, ApplicationState::Killed, message.clone(), processes, at_ms);
    Ok(())
}

/// The end of a program that its submitter runs.
pub(super) fn client_program_ended(
    state: &mut ClusterState,
    id: ApplicationId,
    end: ProcessEnd,
    at_ms: u64,
) -> Result<(), Rejection> {
    let app = active(state, &id)?;
    check_program(app)?;
    if app.is_cluster_mode() {
        return Err(Rejection::ClusterMode(id));
    }
    program_ended(state, &id, end, at_ms);
    Ok(())
}

/// The result of an active application that is a program.
pub(super) fn program_ended(state: &mut ClusterState, id: &ApplicationId, end: ProcessEnd, at_ms: u64) {
    let Some(app) = state.applications.get_mut(id) else { return };
    let app = Arc::make_mut(app);
    let failure = std::mem::take(&mut app.failure);
    let cause = if failure.is_empty() { failure } else { format!(": {failure}") };
    let (outcome, message, executors) = match end.is_success() {
        true => (ApplicationState::Finished, String::new(), ExecutorState::Exited),
        false => {
            (ApplicationState::Failed, shorten(format!("the program {end}{cause}")), ExecutorState::Killed)
        }
    };
    app.program_end = Some(end);
    end_application(state, id, outcome, message, (executors, APPLICATION_ENDED), at_ms);
}

pub(super) fn note_failure(
    state: &mut ClusterState,
    id: &ApplicationId,
    failure: String,
) -> Result<(), Rejection> {
    active(state, id)?;
    if let Some(app) = state.applications.get_mut(id) {
        Arc::make_mut(app).failure = shorten(failure);
    }
    Ok(())
}

/// The driver of an active application is gone without having reported a result. Unless it is started `again`, that is the end.
pub(super) fn driver_ended(
    state: &mut ClusterState,
    id: &ApplicationId,
    message: String,
    again: bool,
    at_ms: u64,
) {
    let Some(app) = state.applications.get_mut(id) else { return };
    if !again {
        let processes = (ExecutorState::Killed, APPLICATION_ENDED);
        return end_application(state, id, ApplicationState::Failed, message, processes, at_ms);
    }
    let app = Arc::make_mut(app);
    let lived_ms = app.driver().and_then(|(_, last)| Some(last.ended_ms?.saturating_sub(last.started_ms?)));
    if lived_ms.is_some_and(|lived| lived >= DRIVER_SETTLED_MS) {
        app.driver_failures = 0;
    }
    let delay =
        DRIVER_RETRY_FIRST_MS.saturating_mul(1 << app.driver_failures.min(16)).min(DRIVER_RETRY_MAX_MS);
    app.driver_failures = app.driver_failures.saturating_add(1);
    app.driver_retry_at_ms = at_ms.saturating_add(delay);
    // The next one asks for itself.
    (app.executors_asked, app.executors_min) = (None, None);
    // Back in its place in the queue: to the next driver the work of the one before is lost, and so are the executors,
    // which hold its tasks and its shuffles.
    app.state = ApplicationState::Waiting;
    let live = live_processes(app);
    end_processes(state, &live, ExecutorState::Killed, "the driver is started again", at_ms);
}

/// Puts an active application into a final state and stops its processes: they leave their workers' desired sets.
/// `processes` is what becomes of those, and why.
pub(super) fn end_application(
    state: &mut ClusterState,
    id: &ApplicationId,
    outcome: ApplicationState,
    message: String,
    processes: (ExecutorState, &str),
    at_ms: u64,
) {
    // A list, not recursion: thousands may wait for each other in a row.
    let mut doomed = end_one(state, id, outcome, message, processes, at_ms);
    while let Some((follower, before)) = doomed.pop() {
        let message = format!("it was to start after {before}, which has not finished well");
        doomed.extend(end_one(state, &follower, ApplicationState::Killed, message, processes, at_ms));
    }
}

/// Returns those that have waited for it in vain, each with its id.
fn end_one(
    state: &mut ClusterState,
    id: &ApplicationId,
    outcome: ApplicationState,
    message: String,
    processes: (ExecutorState, &str),
    at_ms: u64,
) -> Vec<(ApplicationId, ApplicationId)> {
    let Some(app) = state.applications.get_mut(id).filter(|app| !app.state.is_final()) else {
        return Vec::new();
    };
    let app = Arc::make_mut(app);
    app.state = outcome;
    app.ended_ms = Some(at_ms);
    app.hold = None;
    app.message = message;
    let sequence = app.sequence;
    let (ended, why) = processes;
    let live = live_processes(app);
    end_processes(state, &live, ended, why, at_ms);
    state.active.remove(&sequence);
    let doomed = deferred::release_followers(state, id, at_ms);
    state.finished_total += 1;
    state.finished.insert(state.finished_total, id.clone());
    while state.finished.len() > MAX_FINISHED_APPLICATIONS {
        let Some(oldest) = state.finished.keys().next().copied() else { break };
        history::forget_end(state, oldest);
    }
    doomed.into_iter().map(|follower| (follower, id.clone())).collect()
}

pub(super) fn configure(
    state: &mut ClusterState,
    id: &ApplicationId,
    change: impl FnOnce(ApplicationSpec) -> ApplicationSpec,
    at_ms: u64,
) -> Result<(), Rejection> {
    let app = active(state, id)?;
    let spec = change(ApplicationSpec::clone(&app.spec));
    spec.validate().map_err(|e| Rejection::InvalidSpec(e.to_string()))?;
    let fits = spec.executor == app.spec.executor && spec.conf == app.spec.conf;
    let replaced = app.live_executors().skip(if fits { spec.executor_target() as usize } else { 0 });
    let process = |(number, _)| {
        firesteel_common::ProcessId::Executor(firesteel_common::ExecutorId {
            application: id.clone(),
            number,
        })
    };
    let replaced: Vec<_> = replaced.map(process).collect();
    end_processes(state, &replaced, ExecutorState::Exited, "its script has asked for other executors", at_ms);
    if let Some(app) = state.applications.get_mut(id).map(Arc::make_mut) {
        let before = std::mem::replace(&mut app.spec, Arc::new(spec));
        app.submitted_spec.get_or_insert(before);
        (app.executors_asked, app.executors_min) = (None, None);
    }
    Ok(())
}
