//! The only place where the state changes: what each command does to workers, applications, their processes and the members.

mod applications;
mod deferred;
mod exclusions;
mod members;
mod notices;
mod processes;
mod workers;

pub use applications::{MAX_ACTIVE_APPLICATIONS, MAX_FINISHED_APPLICATIONS, MAX_KEY_BYTES};
pub(crate) use applications::{kill, submit};
pub(crate) use deferred::limit;
pub use members::{MAX_REMOVED_MEMBERS, feature_level_to_set};
pub(crate) use processes::{DRIVER_RETRY_FIRST_MS, DRIVER_RETRY_MAX_MS, RETRY_MAX_MS};
pub use processes::{MAX_ENDED_DRIVERS, MAX_ENDED_EXECUTORS, MAX_EXECUTOR_FAILURES};
pub use workers::MAX_GONE_WORKERS;

use crate::command::{Command, Outcome, Rejection};
use crate::state::{Application, ClusterState, Member, Worker};
use crate::{always, history, queues, standing, syncs, usage};
use firesteel_common::{ApplicationId, Resources, WorkerStatus};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Reasons are for people; a megabyte of one in the log would help nobody.
const MAX_TEXT_BYTES: usize = 8 << 10;

/// Applies one committed command. Equal states and commands give equal states and outcomes, whatever the machine.
///
/// The commands' times come from the clocks of whoever led when they were proposed, so they may step back or leap from one
/// command to the next. They are recorded, and only the lengths of lives and delays are taken from them.
///
/// A command that no longer applies (the application has ended, the worker is gone or is another incarnation, the
/// resources are taken) changes nothing and is [`Outcome::Rejected`].
pub fn apply(state: &mut ClusterState, index: u64, command: Command) -> Outcome {
    match try_apply(state, index, command) {
        Ok(outcome) => outcome,
        Err(rejection) => Outcome::Rejected(rejection),
    }
}

fn try_apply(state: &mut ClusterState, index: u64, command: Command) -> Result<Outcome, Rejection> {
    match command {
        Command::RegisterWorker {
            id,
            incarnation,
            host,
            port,
            capacity,
            version,
            ui_url,
            axes,
            equipment,
            at_ms,
        } => {
            let worker = Worker {
                id,
                incarnation,
                host,
                port,
                capacity,
                version,
                ui_url,
                status: WorkerStatus::Alive,
                registered_ms: at_ms,
                status_changed_ms: at_ms,
                used: Resources::default(),
                live: BTreeSet::new(),
                draining: false,
                axes,
                launch_failure: None,
                is_disk_full: false,
                exclusions: Default::default(),
                python: None,
                equipment,
                lent: Default::default(),
            };
            workers::register(state, worker)?;
        }
        Command::SetWorkerStatus { id, incarnation, status, at_ms } => {
            workers::set_status(state, id, incarnation, status, at_ms)?;
        }
        // The time is for readers of the log.
        Command::SetWorkerDraining { id, incarnation, draining, at_ms: _ } => {
            workers::set_draining(state, id, incarnation, draining)?;
        }
        Command::SubmitApplication { spec, token, key, ticket, at_ms } => {
            return applications::submit(state, index, spec, token, key, ticket, at_ms);
        }
        Command::GrantDriver { application, attempt, worker, incarnation, at_ms } => {
            processes::grant_driver(state, index, application, attempt, (worker, incarnation), at_ms)?;
        }
        Command::GrantExecutor { application, number, worker, incarnation, at_ms } => {
            processes::grant_executor(state, index, application, number, (worker, incarnation), at_ms)?;
        }
        Command::ReleaseExecutor { application, number, at_ms } => {
            processes::release_executor(state, application, number, at_ms)?;
        }
        Command::ConfigureApplication { application, name, executor, executors, conf, at_ms } => {
            let change = |spec| firesteel_common::ApplicationSpec { name, executor, executors, conf, ..spec };
            applications::configure(state, &application, change, at_ms)?;
        }
        Command::LimitApplication { application, timeout_ms, at_ms } => {
            limit(state, application, timeout_ms, at_ms)?
        }
        Command::NoteFailure { application, failure } => {
            applications::note_failure(state, &application, failure)?
        }
        Command::PutQueue { name, spec, replaces } => queues::put(state, &name, *spec, &replaces)?,
        Command::RemoveQueue { name } => queues::remove(state, &name)?,
        Command::GiveNotice { application, number, notice } => {
            notices::give(state, application, number, notice)?
        }
        Command::EvictExecutor { application, number, at_ms } => {
            notices::evict(state, application, number, at_ms)?
        }
        Command::VacateWorker { application, worker } => notices::vacate(state, &application, &worker)?,
        Command::PutStanding { standing } => standing::put(state, *standing)?,
        Command::SetStandingDue { name, due_ms } => standing::set_due(state, &name, due_ms)?,
        Command::RemoveStanding { name } => standing::remove(state, &name)?,
        Command::AdvanceStanding { name, due_ms, next_ms, token, at_ms } => {
            standing::advance(state, index, &name, (due_ms, next_ms), token, at_ms)?;
        }
        Command::ChangeAlwaysOn { name, change, by, at_ms } => {
            always::change(state, index, name, change, (&by, at_ms))?
        }
        Command::ChangeSource(command) => syncs::change_source(state, command)?,
        Command::MeterApplication { application, driver_starts, traffic, at_ms } => {
            usage::meter(state, application, driver_starts, traffic, at_ms)?;
        }
        Command::SetPrices { prices } => {
            state.prices = Some(prices).filter(|prices| *prices != Default::default())
        }
        Command::SetWorkerDiskFull { id, is_full } => {
            let worker = state.workers.get_mut(&id).ok_or(Rejection::NoSuchWorker(id))?;
            std::sync::Arc::make_mut(worker).is_disk_full = is_full;
        }
        Command::SetExclusion { application, worker, exclusion, at_ms } => {
            exclusions::set(state, application, worker, exclusion, at_ms)?;
        }
        Command::SetWorkerPython { id, incarnation, python } => {
            if let Some(worker) =
                state.workers.get_mut(&id).filter(|worker| worker.incarnation == incarnation)
            {
                std::sync::Arc::make_mut(worker).python = Some(python);
            }
        }
        Command::ProcessStarted { process, address, at_ms } => {
            processes::started(state, &process, address, at_ms)?;
        }
        Command::ProcessEnded { process, state: ended, end, at_ms } => {
            processes::ended(state, index, &process, ended, &end, at_ms)?;
        }
        Command::FinishApplication { application, success, message, at_ms } => {
            applications::finish(state, &application, success, message, at_ms)?;
        }
        Command::KillApplication { application, by, at_ms } => {
            applications::kill(state, &application, &by, at_ms)?;
        }
        Command::ProgramEnded { application, end, at_ms } => {
            applications::client_program_ended(state, application, end, at_ms)?;
        }
        Command::AskForExecutors { application, executors, minimum, at_ms } => {
            applications::ask_for_executors(state, application, executors, minimum, at_ms)?;
        }
        Command::SetApplicationHeld { application, held, by, at_ms } => {
            applications::set_held(state, application, held, by, at_ms)?;
        }
        // The times are for readers of the log.
        Command::RecordApplication { application, sha256, bytes, at_ms: _ } => {
            history::record(state, application, sha256, bytes)?;
        }
        Command::ForgetApplications { applications, at_ms: _ } => history::forget(state, &applications)?,
        Command::PutMember {
            id,
            raft_address,
            client_address,
            ui_url,
            version,
            feature_level,
            non_voter,
            at_ms,
        } => {
            let member = Member {
                id,
                raft_address,
                client_address,
                ui_url,
                version,
                feature_level,
                non_voter,
                joined_ms: at_ms,
            };
            members::put(state, member)?;
        }
        Command::SetNonVoter { id, non_voter } => members::set_non_voter(state, id, non_voter)?,
        Command::NameWarehouse { member, location } => members::name_warehouse(state, member, location)?,
        // The time is for readers of the log.
        Command::RemoveMember { id, at_ms: _ } => members::remove(state, index, id)?,
        Command::SetFeatureLevel { level } => members::set_feature_level(state, level)?,
    }
    Ok(Outcome::Ok)
}

fn active<'a>(state: &'a ClusterState, id: &ApplicationId) -> Result<&'a Arc<Application>, Rejection> {
    let app = state.applications.get(id).ok_or_else(|| Rejection::NoSuchApplication(id.clone()))?;
    if app.state.is_final() {
        return Err(Rejection::ApplicationEnded { id: id.clone(), state: app.state });
    }
    Ok(app)
}

fn shorten(mut text: String) -> String {
    if text.len() > MAX_TEXT_BYTES {
        let mut end = MAX_TEXT_BYTES;
        while !text.is_char_boundary(end) {
            end -= 1;
        }
        text.truncate(end);
        text.push('…');
    }
    text
}
