//! Applications that always run: each is submitted again when its run has ended. A sync is one. Of [`crate::SYNCS_LEVEL`].

use crate::apply::{kill, submit};
use crate::command::{Outcome, Rejection};
use crate::standing::{MAX_STANDING, StandingRefusal};
use crate::state::{ALTER_SYNC_LEVEL, Application, ClusterState};
use crate::syncs::{self, ManagedSync};
use firesteel_common::sync::NOT_RETRYABLE;
use firesteel_common::{ApplicationId, ApplicationSpec, ApplicationState, Secret, split_hint};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A run that lasts so long has worked.
const STEADY_MS: u64 = 60_000;
const PAUSE_MAX_MS: u64 = 60_000;
/// A script that has never worked is given up after so many quick failures. That takes about four minutes.
const QUICK_FAILURES_MAX: u32 = 10;
const PAST_FAILURES_MAX: usize = 10;

/// Fields of a later feature level are left out of the state until they are used.
pub(crate) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// It is known by the name in its specification.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlwaysOn {
    pub spec: Arc<ApplicationSpec>,
    pub sync: Option<ManagedSync>,
    pub is_started: bool,
    /// The newest run.
    pub run: Option<ApplicationId>,
    /// Runs in a row that have ended soon and without a batch.
    pub quick_ends: u32,
    /// When it was last started, or a run was last submitted or refused.
    pub changed_ms: u64,
    /// Why the run before the newest has ended, or was refused. Of one that is not started: why it has failed.
    pub failure: String,
    /// A run has lasted or committed a batch, so later failures are taken for an outage.
    #[serde(default, skip_serializing_if = "is_default")]
    pub has_worked: bool,
    /// The oldest first. One that repeats stands once, with its last time.
    #[serde(default, skip_serializing_if = "is_default")]
    pub past_failures: Vec<PastFailure>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PastFailure {
    pub at_ms: u64,
    pub message: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AlwaysState {
    Stopped,
    Starting,
    Running,
    Failed,
}

impl AlwaysState {
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Stopped => "stopped",
            Self::Starting => "starting",
            Self::Running => "running",
            Self::Failed => "failed",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AlwaysChange {
    /// Starts a script, in the place of the user's own of this name. A sync is made stopped, and replaces nothing.
    Put {
        spec: Arc<ApplicationSpec>,
        sync: Option<Box<ManagedSync>>,
    },
    /// Of [`ALTER_SYNC_LEVEL`]. Unless the sync is no longer as `replaces`. One that is started gets a new run.
    Alter {
        spec: Arc<ApplicationSpec>,
        sync: Box<ManagedSync>,
        replaces: Box<ManagedSync>,
    },
    Start,
    /// Kills its run, as `Put` and `Remove` do.
    Stop,
    Remove,
    /// Submits the next run, or gives up; unless it has changed since `changed_ms`.
    Restart {
        changed_ms: u64,
        has_progressed: bool,
        token: Secret,
    },
}

impl AlwaysOn {
    pub fn last_run<'a>(&self, state: &'a ClusterState) -> Option<&'a Arc<Application>> {
        state.application(self.run.as_ref()?)
    }

    pub fn state(&self, state: &ClusterState) -> AlwaysState {
        match self.last_run(state).map(|run| run.state) {
            _ if !self.is_started && self.failure.is_empty() => AlwaysState::Stopped,
            _ if !self.is_started => AlwaysState::Failed,
            Some(ApplicationState::Running) => AlwaysState::Running,
            _ => AlwaysState::Starting,
        }
    }

    /// What it has failed with last, if that was not followed by a run that goes on.
    pub fn problem<'a>(&'a self, state: &'a ClusterState) -> &'a str {
        match self.own_run(state) {
            Some(run) if run.state.is_final() && self.is_started => &run.message,
            Some(run) if run.state == ApplicationState::Running => "",
            _ => &self.failure,
        }
    }

    /// The newest run, unless it is from before the last start.
    fn own_run<'a>(&self, state: &'a ClusterState) -> Option<&'a Arc<Application>> {
        self.last_run(state).filter(|run| run.submitted_ms == self.changed_ms)
    }

    fn remember(&mut self, run: &Application) {
        self.has_worked |= self.quick_ends == 0;
        if run.state != ApplicationState::Failed {
            return;
        }

        let message = split_hint(&run.message).0.to_owned();
        self.past_failures.retain(|failure| failure.message != message);
        self.past_failures.push(PastFailure { at_ms: run.ended_ms.unwrap_or(0), message });
        self.past_failures.drain(..self.past_failures.len().saturating_sub(PAST_FAILURES_MAX));
    }

    fn quick_ends_with(&self, run: &Application, has_progressed: bool) -> u32 {
        let lasted_ms = run.ended_ms.unwrap_or(0).saturating_sub(run.started_ms.unwrap_or(u64::MAX));
        if has_progressed || lasted_ms >= STEADY_MS { 0 } else { self.quick_ends.saturating_add(1) }
    }

    /// Whether [`AlwaysChange::Restart`] is due. `has_progressed`: its last run has committed a batch.
    pub fn is_due(&self, state: &ClusterState, has_progressed: bool, now_ms: u64) -> bool {
        let (since_ms, quick_ends) = match self.own_run(state) {
            Some(run) if !run.state.is_final() => return false,
            Some(run) if is_hopeless(run) => (0, 0),
            Some(run) => (run.ended_ms.unwrap_or(0), self.quick_ends_with(run, has_progressed)),
            None => (self.changed_ms, self.quick_ends),
        };
        let pause_ms = if quick_ends == 0 { 0 } else { (250 << quick_ends.min(16)).min(PAUSE_MAX_MS) };
        // Another leader's clock may have been far ahead.
        self.is_started && now_ms.abs_diff(since_ms) >= pause_ms
    }
}

fn is_hopeless(run: &Application) -> bool {
    run.state == ApplicationState::Failed && run.message.ends_with(NOT_RETRYABLE)
}

impl ClusterState {
    /// With the syncs.
    pub fn always_on(&self) -> impl Iterator<Item = &Arc<AlwaysOn>> {
        self.always.values()
    }

    pub fn find_always_on(&self, name: &str) -> Option<&Arc<AlwaysOn>> {
        self.always.get(name)
    }
}

pub(crate) fn change(
    state: &mut ClusterState,
    index: u64,
    name: String,
    change: AlwaysChange,
    (by, at_ms): (&str, u64),
) -> Result<(), Rejection> {
    let old = state.always.get(&name).cloned();
    let found = || old.as_deref().cloned().ok_or_else(|| state.no_standing(&name));
    let new = match change {
        AlwaysChange::Put { spec, sync } => Some(put(state, spec, sync.map(|sync| *sync), at_ms)?),
        AlwaysChange::Alter { spec, sync, replaces } => {
            let one = found()?;
            if one.sync != Some(*replaces) {
                return Err(Rejection::Outdated);
            }
            spec.validate().map_err(|error| Rejection::InvalidSpec(error.to_string()))?;
            crate::queues::admit(state, &spec)?;

            let one = AlwaysOn { spec, sync: Some(*sync), quick_ends: 0, changed_ms: at_ms, ..one };
            if one.is_started {
                syncs::check_room(state, &one)?;
            }
            Some(one)
        }
        AlwaysChange::Start if found()?.is_started => return Ok(()),
        AlwaysChange::Start => {
            let one = found()?;
            syncs::check_room(state, &one)?;
            Some(AlwaysOn {
                is_started: true,
                quick_ends: 0,
                changed_ms: at_ms,
                failure: String::new(),
                ..one
            })
        }
        AlwaysChange::Stop => Some(AlwaysOn { is_started: false, failure: String::new(), ..found()? }),
        AlwaysChange::Remove => found().map(|_| None)?,
        AlwaysChange::Restart { changed_ms, has_progressed, token } => {
            let one = found()?;
            let is_running = one.last_run(state).is_some_and(|run| !run.state.is_final());
            if !one.is_started || one.changed_ms != changed_ms || is_running {
                return Err(Rejection::Outdated);
            }
            Some(restart(state, index, one, has_progressed, token, at_ms))
        }
    };
    if let Some(run) = old.and_then(|old| old.run.clone()) {
        // It may have ended.
        let _ = kill(state, &run, by, at_ms);
    }
    match new {
        Some(one) => state.always.insert(name, Arc::new(one)),
        None => state.always.remove(&name),
    };
    Ok(())
}

fn put(
    state: &ClusterState,
    spec: Arc<ApplicationSpec>,
    sync: Option<ManagedSync>,
    at_ms: u64,
) -> Result<AlwaysOn, Rejection> {
    spec.validate().map_err(|error| Rejection::InvalidSpec(error.to_string()))?;
    crate::queues::admit(state, &spec)?;
    let name = spec.name.clone();
    match (state.always.get(&name), state.standing.contains_key(&name)) {
        (Some(old), _) if old.sync.is_some() || sync.is_some() => {
            return Err(StandingRefusal::OtherKind { name }.into());
        }
        (Some(old), _) if old.spec.user != spec.user => {
            return Err(StandingRefusal::Taken { name, user: old.spec.user.clone() }.into());
        }
        (None, true) => return Err(StandingRefusal::OtherKind { name }.into()),
        (None, _) if state.always.len() >= MAX_STANDING => return Err(StandingRefusal::TooMany.into()),
        _ => {}
    }
    let is_started = sync.is_none();
    let one = AlwaysOn {
        spec,
        sync,
        is_started,
        run: None,
        quick_ends: 0,
        changed_ms: at_ms,
        has_worked: false,
        past_failures: Vec::new(),
        failure: String::new(),
    };
    syncs::check_new(state, &one)?;
    Ok(one)
}

fn restart(
    state: &mut ClusterState,
    index: u64,
    mut one: AlwaysOn,
    has_progressed: bool,
    token: Secret,
    at_ms: u64,
) -> AlwaysOn {
    if let Some(run) = one.own_run(state) {
        one.quick_ends = one.quick_ends_with(run, has_progressed);
        one.failure.clone_from(&run.message);
        if state.feature_level() >= ALTER_SYNC_LEVEL {
            one.remember(run);
        }

        // A sync says itself what will not pass.
        let fails_alone = one.sync.is_none()
            && !one.has_worked
            && run.state == ApplicationState::Failed
            && one.quick_ends >= QUICK_FAILURES_MAX;
        if is_hopeless(run) || fails_alone {
            let failure = if one.failure.is_empty() { "it fails at once".to_owned() } else { one.failure };
            return AlwaysOn { is_started: false, failure, ..one };
        }
    }
    // Each run has a time of its own, by which it is told from the one before.
    one.changed_ms = if at_ms == one.changed_ms { at_ms.saturating_add(1) } else { at_ms };
    let mut spec = ApplicationSpec::clone(&one.spec);
    if let Some(source) = one.sync.as_ref().and_then(|sync| state.sources.get(&sync.definition.source)) {
        source.definition.add_to_conf(&mut spec.conf);
    }
    match submit(state, index, spec, token, String::new(), 0, one.changed_ms) {
        Ok(Outcome::Submitted { id }) => one.run = Some(id),
        Ok(_) => {}
        Err(why) => {
            split_hint(&why.to_string()).0.clone_into(&mut one.failure);
            one.quick_ends = one.quick_ends.saturating_add(1);
        }
    }
    one
}
