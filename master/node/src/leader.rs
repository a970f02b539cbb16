//! What the leader does by itself: place what waits, and notice who has gone silent.

use crate::cluster::{Cluster, Timing, now_ms};
use crate::consensus::{ProposeError, Published};
use crate::soft::{DriverSigns, Soft, WorkerSigns};
use firesteel_common::queues::lineage;
use firesteel_common::{DeployMode, WorkerStatus};
use firesteel_master_core::{ClusterState, Command, Outcome, Round, TimeLimit, schedule};
use std::time::{Duration, Instant};
use tokio::time::sleep_until;

/// After a plan of which nothing was accepted (a fault of ours), so that it does not spin.
const PAUSE: Duration = Duration::from_secs(1);
/// While it leads, a leader looks at least so often; one that is late by more has been stopped or starved, and silence that it
/// could not have heard proves nothing.
const LOOK: Duration = Duration::from_secs(1);
const STALL: Duration = Duration::from_secs(2);
/// For so long at most a leader that has been replaced may go on lending leases.
const OVERLAP: Duration = Duration::from_secs(3);

/// Runs until the master stops. Acts only while this master leads.
pub async fn run(cluster: Cluster) {
    let mut published = cluster.published();
    let mut leading_since: Option<Instant> = None;
    let mut last_look = Instant::now();
    loop {
        let now: Published = published.borrow_and_update().clone();
        firesteel_telemetry::log::set_term(now.epoch.0);
        let stalled = last_look.elapsed() > LOOK + STALL;
        last_look = Instant::now();
        let mut wake = None;
        if now.leader {
            if stalled && leading_since.take().is_some() {
                tracing::warn!("this master was held up: the workers' silence meanwhile does not count");
            }
            let since = *leading_since.get_or_insert_with(|| {
                tracing::info!(term = now.epoch.0, "this master leads");
                Instant::now()
            });
            let clock = Clock { now: Instant::now(), leading_since: since, now_ms: now_ms() };
            let (mut plan, next) = overdue(&now.state, cluster.soft(), cluster.timing(), clock);
            for command in &plan {
                log_overdue(command);
            }
            let Round { grants, look_again_ms, .. } = schedule(&now.state, clock.now_ms);
            let is_revoked =
                |user: &str| cluster.security().is_some_and(|security| security.tokens.is_revoked(user));
            plan.extend(grants.into_iter().map(|grant| unless_revoked(grant, &now.state, is_revoked)));
            if !plan.is_empty() {
                if propose(&cluster, plan).await {
                    continue;
                }
                wake = Some(Instant::now() + PAUSE);
            } else {
                let delay = |at_ms: u64| Duration::from_millis(at_ms.saturating_sub(clock.now_ms));
                let retry = look_again_ms.map(|at_ms| clock.now + delay(at_ms));
                wake = [next, retry].into_iter().flatten().min();
            }
        } else if leading_since.take().is_some() {
            tracing::info!("this master leads no more");
            let state = &now.state;
            cluster.soft().step_down(|id| state.application(id).is_none_or(|app| app.state.is_final()));
        }
        tokio::select! {
            () = cluster.stopping().cancelled() => return,
            changed = published.changed() => if changed.is_err() { return },
            () = cluster.soft().deadline_changed() => {}
            () = async {
                match wake {
                    Some(at) => sleep_until(at.min(last_look + LOOK).into()).await,
                    None if now.leader => sleep_until((last_look + LOOK).into()).await,
                    None => std::future::pending().await,
                }
            } => {}
        }
    }
}

/// Nothing starts under a revoked token. Its application ends only now, so that a token can be replaced while that waits.
fn unless_revoked(grant: Command, state: &ClusterState, is_revoked: impl Fn(&str) -> bool) -> Command {
    if let Command::GrantDriver { application, at_ms, .. } = &grant
        && let Some(app) = state.application(application).filter(|app| is_revoked(&app.spec.user))
    {
        let by = format!("the masters, because the token of {} is revoked", app.spec.user);
        return Command::KillApplication { application: app.id.clone(), by, at_ms: *at_ms };
    }
    grant
}

/// Whether the state has moved on, so that a new look makes sense at once.
async fn propose(cluster: &Cluster, plan: Vec<Command>) -> bool {
    match cluster.propose(plan).await {
        Ok(outcomes) => {
            let refused = outcomes.iter().filter_map(|(_, outcome)| match outcome {
                Outcome::Rejected(why) => Some(why),
                _ => None,
            });
            let mut count = 0;
            for why in refused {
                // Normal when something else was committed in between.
                tracing::debug!(%why, "a decision came too late");
                count += 1;
            }
            count < outcomes.len()
        }
        Err(ProposeError::NotLeader { .. } | ProposeError::LeadershipLost) => false,
        Err(error) => {
            tracing::warn!(%error, "cannot propose");
            false
        }
    }
}

/// The moment at which things are judged.
#[derive(Debug, Clone, Copy)]
pub struct Clock {
    pub now: Instant,
    /// Nobody can have been heard of before this.
    pub leading_since: Instant,
    pub now_ms: u64,
}

/// Who has been silent too long, as commands; and when to look again if nothing else happens.
pub fn overdue(
    state: &ClusterState,
    soft: &Soft,
    timing: Timing,
    clock: Clock,
) -> (Vec<Command>, Option<Instant>) {
    let mut commands = Vec::new();
    let mut next: Option<Instant> = None;
    let mut due = |deadline: Instant| {
        let late = deadline <= clock.now;
        if !late {
            next = Some(next.map_or(deadline, |n| n.min(deadline)));
        }
        late
    };
    for worker in state.alive_workers() {
        let signs = soft.worker(&worker.id).filter(|s| s.incarnation == worker.incarnation);
        let heard = signs.map_or(clock.leading_since, |WorkerSigns { last_heartbeat, .. }| last_heartbeat);
        // What an earlier leader has lent must have run out, too.
        let patience = match heard <= clock.leading_since {
            true => timing.worker_timeout.max(timing.lease() + OVERLAP),
            false => timing.worker_timeout,
        };
        if due(heard.max(clock.leading_since) + patience) {
            commands.push(Command::SetWorkerStatus {
                id: worker.id.clone(),
                incarnation: worker.incarnation,
                status: WorkerStatus::Dead,
                at_ms: clock.now_ms,
            });
        }
    }
    for app in state.active().filter(|app| app.spec.deploy_mode == DeployMode::Client) {
        let (deadline, message) = match soft.driver(&app.id) {
            DriverSigns::Attached => continue,
            DriverSigns::GoneSince(since) => (
                since.max(clock.leading_since) + timing.driver_timeout,
                format!(
                    "the {} has not been heard of for {} s",
                    app.spec.kind.subject(),
                    timing.driver_timeout.as_secs()
                ),
            ),
            DriverSigns::NeverAttached => {
                let age = Duration::from_millis(clock.now_ms.saturating_sub(app.submitted_ms));
                let submitted = clock.now.checked_sub(age).unwrap_or(clock.leading_since);
                (
                    submitted.max(clock.leading_since) + timing.first_attach_timeout,
                    format!(
                        "the {} has not connected within {} s of the submission",
                        app.spec.kind.subject(),
                        timing.first_attach_timeout.as_secs()
                    ),
                )
            }
        };
        if due(deadline) {
            commands.push(Command::FinishApplication {
                application: app.id.clone(),
                success: false,
                message,
                at_ms: clock.now_ms,
            });
        }
    }
    for app in state.active() {
        let mut is_over = |deadline_ms: u64| {
            clock
                .now
                .checked_add(Duration::from_millis(deadline_ms.saturating_sub(clock.now_ms)))
                .is_some_and(&mut due)
        };
        let own = app
            .time_limit
            .filter(|limit| app.after.is_empty() && is_over(limit.deadline_ms))
            .map(TimeLimit::in_words);
        let of_queue = |queue| {
            let (started_ms, minutes) = (app.started_ms?, state.queue(queue).max_minutes?);
            is_over(started_ms.saturating_add(u64::from(minutes) * 60_000))
                .then(|| format!("the time limit of queue {queue}, {minutes} min"))
        };
        if let Some(by) = own.or_else(|| lineage(app.queue()).find_map(of_queue)) {
            commands.push(Command::KillApplication { application: app.id.clone(), by, at_ms: clock.now_ms });
        }
    }
    (commands, next)
}

fn log_overdue(command: &Command) {
    match command {
        Command::SetWorkerStatus { id, .. } => {
            tracing::warn!(worker = %id, "no heartbeat: the worker is dead")
        }
        Command::FinishApplication { application, message, .. } => {
            tracing::warn!(%application, "{message}");
        }
        _ => {}
    }
}
