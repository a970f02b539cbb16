//! Processes: grants, starts, ends, and what is remembered of them.

use super::applications::{APPLICATION_ENDED, begin_running, driver_ended, end_application, program_ended};
use super::workers::note_launch_failure;
use super::{active, shorten};
use crate::command::Rejection;
use crate::process::Process;
use crate::state::{Application, BASE_LEVEL, ClusterState, QUEUES_LEVEL, Worker};
use crate::usage;
use firesteel_common::placement::Addresses;
use firesteel_common::settings::{DRIVER_RESOURCE, EXECUTOR_RESOURCE};
use firesteel_common::{
    ApplicationId, ApplicationState, ExecutorId, ExecutorState, ProcessEnd, ProcessId, Resources, WorkerId,
};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Ended executors that an application remembers.
pub const MAX_ENDED_EXECUTORS: usize = 1000;
/// Ended drivers that an application remembers.
pub const MAX_ENDED_DRIVERS: usize = 100;
/// So many executors in a row may end before any has come up; then the application fails.
pub const MAX_EXECUTOR_FAILURES: u32 = 10;
/// An executor that lived so long ended for a reason of its own, not because it cannot work here.
const SETTLED_MS: u64 = 10_000;
const RETRY_FIRST_MS: u64 = 100;
pub(crate) const RETRY_MAX_MS: u64 = 2_000;
/// A supervised driver that ran so long did its work: the next one is not slowed down by the failures before it.
pub(super) const DRIVER_SETTLED_MS: u64 = 10 * 60_000;
pub(crate) const DRIVER_RETRY_FIRST_MS: u64 = 1_000;
pub(crate) const DRIVER_RETRY_MAX_MS: u64 = 60_000;
/// A driver that is not supervised and could not be started is tried again so often.
const MAX_DRIVER_RELAUNCHES: usize = 3;

/// Where something is placed: the worker and its incarnation.
type Place = (WorkerId, u64);

pub(super) fn grant_driver(
    state: &mut ClusterState,
    index: u64,
    application: ApplicationId,
    attempt: u32,
    place: Place,
    at_ms: u64,
) -> Result<(), Rejection> {
    let app = active(state, &application)?;
    if !app.is_cluster_mode() {
        return Err(Rejection::ClientMode(application));
    }
    if app.live_driver().is_some() {
        return Err(Rejection::NothingMissing(application));
    }
    if app.is_held() {
        return Err(Rejection::Held(application));
    }
    let need = app.spec.driver;
    check_number(app.driver_starts(), attempt)?;
    grant(state, ProcessId::Driver { application, attempt }, place, need, index, at_ms)
}

pub(super) fn grant_executor(
    state: &mut ClusterState,
    index: u64,
    application: ApplicationId,
    number: u32,
    place: Place,
    at_ms: u64,
) -> Result<(), Rejection> {
    let app = active(state, &application)?;
    if app.needs_driver() {
        return Err(Rejection::NoDriver(application));
    }
    if app.missing_executors() == 0 {
        return Err(Rejection::NothingMissing(application));
    }
    if app.is_held() {
        return Err(Rejection::Held(application));
    }
    let need = app.spec.executor;
    check_number(app.next_executor, number)?;
    let process = ProcessId::Executor(ExecutorId { application, number });
    grant(state, process, place, need, index, at_ms)
}

/// A driver gives an executor back: it ends in good order, and none comes in its place until the driver asks again, unless it had
/// notice.
pub(super) fn release_executor(
    state: &mut ClusterState,
    application: ApplicationId,
    number: u32,
    at_ms: u64,
) -> Result<(), Rejection> {
    let app = active(state, &application)?;
    let target = app.executor_target().saturating_sub(1);
    let id = ProcessId::Executor(ExecutorId { application: application.clone(), number });
    if let Some(why) = check_live(state, &id)?.notice.as_ref().map(|notice| notice.in_words()) {
        end_processes(state, [&id], ExecutorState::Exited, &why, at_ms);
        return Ok(());
    }
    if let Some(app) = state.applications.get_mut(&application) {
        Arc::make_mut(app).executors_asked = Some(target);
    }
    end_processes(state, [&id], ExecutorState::Exited, "its driver gave it back", at_ms);
    Ok(())
}

fn check_number(expected: u32, given: u32) -> Result<(), Rejection> {
    if expected == given { Ok(()) } else { Err(Rejection::WrongNumber { expected, given }) }
}

pub(super) fn check_live<'a>(state: &'a ClusterState, id: &ProcessId) -> Result<&'a Process, Rejection> {
    let process = state.process(id).ok_or_else(|| Rejection::NoSuchProcess(id.clone()))?;
    if process.is_live() {
        Ok(process)
    } else {
        Err(Rejection::ProcessState { id: id.clone(), state: process.state })
    }
}

/// Books `need` on the worker and adds the process; everything about the application has been checked.
fn grant(
    state: &mut ClusterState,
    process: ProcessId,
    (worker, incarnation): Place,
    need: Resources,
    index: u64,
    at_ms: u64,
) -> Result<(), Rejection> {
    let app_id = process.application();
    let (Some(host), Some(app)) = (state.workers.get_mut(&worker), state.applications.get_mut(app_id)) else {
        return Err(Rejection::NoSuchWorker(worker));
    };
    if !host.is_alive() {
        return Err(Rejection::WorkerNotAlive(worker));
    }
    if host.incarnation != incarnation {
        return Err(Rejection::OtherIncarnation(worker));
    }
    if host.draining {
        return Err(Rejection::WorkerDraining(worker));
    }
    let used = match host.used.checked_add(need) {
        Some(used) if host.capacity.fits(used) => used,
        _ => return Err(Rejection::DoesNotFit { worker, free: host.free(), need }),
    };
    let setting =
        if matches!(process, ProcessId::Driver { .. }) { &DRIVER_RESOURCE } else { &EXECUTOR_RESOURCE };
    let mut addresses = Addresses::new();
    for (name, amount) in app.spec.amounts(setting).filter(|_| state.feature_level >= QUEUES_LEVEL) {
        let free: BTreeSet<String> = host.free_addresses(name).take(amount).cloned().collect();
        if free.len() < amount {
            return Err(Rejection::LacksResource { worker, resource: name.to_owned() });
        }
        addresses.insert(name.to_owned(), free);
    }
    let host = Arc::make_mut(host);
    for (name, taken) in &addresses {
        host.lent.entry(name.clone()).or_default().extend(taken.iter().cloned());
    }
    host.used = used;
    host.live.insert(process.clone());
    let app = Arc::make_mut(app);
    let granted = Arc::new(Process {
        worker,
        incarnation,
        resources: need,
        state: ExecutorState::Launching,
        grant_index: index,
        granted_ms: at_ms,
        started_ms: None,
        ended_ms: None,
        address: String::new(),
        message: String::new(),
        addresses,
        notice: None,
        is_vacated: false,
    });
    match process {
        ProcessId::Driver { attempt, .. } => {
            app.drivers.insert(attempt, granted);
            if app.executor_range().min == 0 {
                begin_running(app, at_ms);
            }
        }
        ProcessId::Executor(id) => {
            app.executors.insert(id.number, granted);
            app.next_executor = id.number.saturating_add(1);
            begin_running(app, at_ms);
        }
    }
    Ok(())
}

/// Returns the process as it is then.
fn change_process<'a>(
    app: &'a mut Application,
    id: &ProcessId,
    change: impl FnOnce(&mut Process),
) -> Option<&'a Arc<Process>> {
    match id {
        ProcessId::Driver { attempt, .. } => app.drivers.get_mut(attempt).map(Arc::make_mut).map(change),
        ProcessId::Executor(executor) => app.executors.change(executor.number, change),
    }?;
    app.process(id)
}

/// Launching → running.
pub(super) fn started(
    state: &mut ClusterState,
    id: &ProcessId,
    address: String,
    at_ms: u64,
) -> Result<(), Rejection> {
    match state.process(id).map(|p| p.state) {
        None => return Err(Rejection::NoSuchProcess(id.clone())),
        Some(ExecutorState::Launching) => {}
        Some(state) => return Err(Rejection::ProcessState { id: id.clone(), state }),
    }
    if let Some(app) = state.applications.get_mut(id.application()) {
        let app = Arc::make_mut(app);
        if matches!(id, ProcessId::Executor(_)) {
            app.failed_starts = 0;
        }
        let start = |process: &mut Process| {
            process.state = ExecutorState::Running;
            process.started_ms = Some(at_ms);
            process.address = shorten(address);
        };
        if let Some(process) = change_process(app, id, start)
            && let Some(worker) =
                state.workers.get_mut(&process.worker).filter(|w| w.launch_failure.is_some())
        {
            Arc::make_mut(worker).launch_failure = None;
        }
    }
    Ok(())
}

/// A worker says how a process ended.
pub(super) fn ended(
    state: &mut ClusterState,
    index: u64,
    id: &ProcessId,
    ended: ExecutorState,
    end: &ProcessEnd,
    at_ms: u64,
) -> Result<(), Rejection> {
    if !matches!(ended, ExecutorState::Exited | ExecutorState::Failed | ExecutorState::Killed) {
        return Err(Rejection::NotAnEnd(ended));
    }
    let never_ran = check_live(state, id)?.started_ms.is_none()
        && ended == ExecutorState::Failed
        && matches!(end, ProcessEnd::LaunchFailed { .. })
        && state.feature_level >= BASE_LEVEL;
    let words = shorten(end.to_string());
    let is_news = !never_ran || note_launch_failure(state, index, id, &words, at_ms);
    end_processes(state, [id], ended, &words, at_ms);
    match id {
        ProcessId::Driver { application, .. } => {
            let Some(app) = state.applications.get(application) else { return Ok(()) };
            let again =
                app.spec.supervise || (never_ran && launch_tries(state, app) <= MAX_DRIVER_RELAUNCHES);
            let is_result = matches!(end, ProcessEnd::Exited { .. }) || !again;
            if !app.spec.kind.reports_result() && is_result {
                program_ended(state, application, end.clone(), at_ms);
                return Ok(());
            }
            // A driver reports its result before it ends; one that ends while the application is active never will.
            let subject = app.spec.kind.subject();
            let before = if end.is_success() { " before it reported a result" } else { "" };
            driver_ended(state, application, format!("the {subject} {words}{before}"), again, at_ms);
        }
        ProcessId::Executor(executor) => {
            count_executor_end(state, executor, &words, is_news, at_ms);
        }
    }
    Ok(())
}

/// How often it was tried to start the application's driver, which has never run. While there are workers that have not been tried,
/// each other counts once: it is tried again only because those are busy, and that is not the application's fault.
fn launch_tries(state: &ClusterState, app: &Application) -> usize {
    let tried: BTreeSet<&WorkerId> = app.drivers.values().map(|driver| &driver.worker).collect();
    let axes: Vec<&str> = app.spec.required_axes().collect();
    let could_run = |w: &Worker| w.takes_work() && w.isolates(&axes) && w.capacity.fits(app.spec.driver);
    let all_tried = state.workers.values().all(|w| tried.contains(&w.id) || !could_run(w));
    if all_tried { app.drivers.len() } else { tried.len() }
}

/// An executor of an active application ended by itself: when to try the next, and when to stop trying. `is_news`: nothing that was
/// granted together with it has failed for the same reason.
fn count_executor_end(
    state: &mut ClusterState,
    ExecutorId { application: id, number }: &ExecutorId,
    words: &str,
    is_news: bool,
    at_ms: u64,
) {
    let Some(app) = state.applications.get_mut(id) else { return };
    let app = Arc::make_mut(app);
    let Some(process) = app.executors.get(number) else { return };
    if at_ms.saturating_sub(process.granted_ms) >= SETTLED_MS {
        app.quick_ends = 0;
    } else {
        app.quick_ends = app.quick_ends.saturating_add(1);
    }
    // The first replacement comes at once; only a row of short lives is slowed down.
    if app.quick_ends > 1 {
        let delay = RETRY_FIRST_MS.saturating_mul(1 << (app.quick_ends - 2).min(16)).min(RETRY_MAX_MS);
        app.retry_at_ms = at_ms.saturating_add(delay);
    }
    if process.started_ms.is_none() && is_news {
        app.failed_starts = app.failed_starts.saturating_add(1);
    }
    let none_runs = !app.executors.values().any(|e| e.state == ExecutorState::Running);
    if app.failed_starts >= MAX_EXECUTOR_FAILURES && none_runs {
        let message = format!("{} executors in a row failed; the last {words}", app.failed_starts);
        let processes = (ExecutorState::Killed, APPLICATION_ENDED);
        end_application(state, id, ApplicationState::Failed, message, processes, at_ms);
    }
}

/// Marks live processes as ended, gives back what they held, and bounds what their applications remember.
pub(super) fn end_processes<'a>(
    state: &mut ClusterState,
    ids: impl IntoIterator<Item = &'a ProcessId>,
    ended: ExecutorState,
    message: &str,
    at_ms: u64,
) {
    let mut applications = BTreeSet::new();
    for id in ids {
        end_process(state, id, ended, message, at_ms);
        applications.insert(id.application());
    }
    // Once for all: it goes through everything that an application remembers.
    for id in applications {
        forget_ended(state, id, at_ms);
    }
}

fn end_process(state: &mut ClusterState, id: &ProcessId, ended: ExecutorState, message: &str, at_ms: u64) {
    let Some(app) = state.applications.get_mut(id.application()) else { return };
    let end = |process: &mut Process| {
        process.state = ended;
        process.ended_ms = Some(at_ms);
        process.message = message.to_owned();
    };
    let Some(process) = change_process(Arc::make_mut(app), id, end) else { return };
    if let Some(worker) = state.workers.get_mut(&process.worker) {
        let worker = Arc::make_mut(worker);
        if worker.live.remove(id) {
            worker.used = worker.used.saturating_sub(process.resources);
            worker.lent.retain(|name, lent| {
                lent.retain(|address| process.addresses.get(name).is_none_or(|own| !own.contains(address)));
                !lent.is_empty()
            });
        }
    }
}

/// Forgets the first of an application's ended processes that are too many. Their grants stay in its account.
fn forget_ended(state: &mut ClusterState, id: &ApplicationId, at_ms: u64) {
    let keeps_account = state.feature_level >= BASE_LEVEL;
    let Some(app) = state.applications.get_mut(id).map(Arc::make_mut) else { return };
    let mut forgotten = Vec::new();
    let ended = app.drivers.values().filter(|d| !d.is_live()).count();
    // The newest stays in any case: it numbers the next.
    for _ in MAX_ENDED_DRIVERS..ended {
        forgotten.extend(app.drivers.pop_first().map(|(_, driver)| driver));
    }
    let excess = (app.executors.len() - app.executors.live() as usize).saturating_sub(MAX_ENDED_EXECUTORS);
    let ended = app.executors.iter().filter(|(_, e)| !e.is_live()).map(|(number, _)| *number);
    for number in ended.take(excess).collect::<Vec<_>>() {
        forgotten.extend(app.executors.remove(number));
    }
    if keeps_account {
        for process in forgotten {
            usage::add(&mut app.spent_before, &process, at_ms);
        }
    }
}

pub(super) fn live_processes(app: &Application) -> Vec<ProcessId> {
    let driver = app.live_driver().map(|(attempt, _)| attempt);
    let driver = driver.map(|attempt| ProcessId::Driver { application: app.id.clone(), attempt });
    let executors = app
        .live_executors()
        .map(|(number, _)| ProcessId::Executor(ExecutorId { application: app.id.clone(), number }));
    driver.into_iter().chain(executors).collect()
}
