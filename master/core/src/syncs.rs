//! Sources, and what has to hold among the syncs that read them. Of [`crate::SYNCS_LEVEL`].

use crate::always::AlwaysOn;
use crate::command::Rejection;
use crate::queues::admit;
use crate::state::ClusterState;
use firesteel_common::nearest;
use firesteel_common::queues::lineage;
use firesteel_common::sync::{
    EVERYBODY, SourceChange, SourceDefinition, SyncDefinition, SyncTask, locations_overlap,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

const SOURCES_MAX: usize = 1000;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Source {
    pub definition: SourceDefinition,
    pub user: String,
    pub created_ms: u64,
    /// Who else may sample it and sync from it.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub grantees: BTreeSet<String>,
}

impl Source {
    pub fn is_usable_by(&self, user: &str) -> bool {
        self.user == user || self.grantees.contains(user) || self.grantees.contains(EVERYBODY)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ManagedSync {
    /// That of its `DriverTask`.
    #[serde(default)]
    pub id: String,
    pub definition: SyncDefinition,
    /// Of its table; empty where only a catalog knows it.
    pub location: String,
    /// Grows with each `COPY AGAIN`.
    #[serde(default, skip_serializing_if = "crate::always::is_default")]
    pub copies: u32,
}

impl ManagedSync {
    pub fn task(&self) -> SyncTask {
        SyncTask { id: self.id.clone(), definition: Box::new(self.definition.clone()), copies: self.copies }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SourceCommand {
    Create(Box<Source>),
    Alter {
        name: String,
        change: SourceChange,
    },
    Drop {
        name: String,
    },
    /// Of [`crate::GRANTS_LEVEL`]. Stops the syncs of those who may no longer use it.
    Share {
        name: String,
        user: String,
        is_granted: bool,
        at_ms: u64,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum SyncRefusal {
    #[error("there is no {what} {name:?}\nhint: {hint}")]
    Unknown { what: String, name: String, hint: String },
    #[error("there is a source {0} already\nhint: choose another name, or change that one")]
    SourceExists(String),
    #[error("a cluster has at most {SOURCES_MAX} sources\nhint: drop one that no sync reads")]
    TooManySources,
    #[error("the source {name} is read by {}\nhint: drop these syncs first; their tables stay", syncs.join(", "))]
    SourceInUse { name: String, syncs: Vec<String> },
    #[error(
        "the sync {other} writes {place}\nhint: no sync's table may be another's, lie in it or contain it"
    )]
    Overlap { other: String, place: String },
    #[error(
        "the queue {queue} has at most {max} cores: its started syncs have {used}, and this one needs {need}\nhint: stop one, or take another queue"
    )]
    NoRoom { queue: String, max: u32, used: u32, need: u32 },
}

fn unknown<'a>(what: &str, name: &str, names: impl Iterator<Item = &'a str>) -> SyncRefusal {
    let name: String = name.chars().take(128).collect();
    let hint = nearest(&name, names)
        .map_or_else(|| format!("submit {what} lists them"), |near| format!("did you mean {near}?"));
    SyncRefusal::Unknown { what: what.to_owned(), name, hint }
}

impl ClusterState {
    pub fn sources(&self) -> impl Iterator<Item = &Arc<Source>> {
        self.sources.values()
    }

    pub fn find_source(&self, name: &str) -> Result<&Arc<Source>, SyncRefusal> {
        self.sources.get(name).ok_or_else(|| unknown("source", name, self.sources.keys().map(String::as_str)))
    }

    pub fn syncs(&self) -> impl Iterator<Item = (&Arc<AlwaysOn>, &ManagedSync)> {
        self.always_on().filter_map(|one| Some((one, one.sync.as_ref()?)))
    }

    pub fn find_sync(&self, name: &str) -> Result<(&Arc<AlwaysOn>, &ManagedSync), SyncRefusal> {
        let found = self.always.get(name).and_then(|one| Some((one, one.sync.as_ref()?)));
        found.ok_or_else(|| unknown("sync", name, self.syncs().map(|(one, _)| one.spec.name.as_str())))
    }

    /// The names of those that read a source.
    pub fn syncs_of(&self, source: &str) -> Vec<String> {
        let reading = self.syncs().filter(|(_, sync)| sync.definition.source == source);
        reading.map(|(one, _)| one.spec.name.clone()).collect()
    }
}

pub(crate) fn change_source(state: &mut ClusterState, command: SourceCommand) -> Result<(), Rejection> {
    let (old_name, source) = match command {
        SourceCommand::Create(_) if state.sources.len() >= SOURCES_MAX => {
            return Err(SyncRefusal::TooManySources.into());
        }
        SourceCommand::Create(source) => (None, *source),
        SourceCommand::Alter { name, change } => {
            let old = Source::clone(state.find_source(&name)?);
            (Some(name), Source { definition: change.applied_to(old.definition), ..old })
        }
        SourceCommand::Share { name, user, is_granted, at_ms } => {
            return share(state, name, user, is_granted, at_ms);
        }
        SourceCommand::Drop { name } => {
            state.find_source(&name)?;
            let syncs = state.syncs_of(&name);
            if !syncs.is_empty() {
                return Err(SyncRefusal::SourceInUse { name, syncs }.into());
            }
            state.sources.remove(&name);
            return Ok(());
        }
    };
    source.definition.validate().map_err(|error| Rejection::InvalidSpec(error.0))?;
    let name = source.definition.name.clone();
    if old_name.as_ref() != Some(&name) && state.sources.contains_key(&name) {
        return Err(SyncRefusal::SourceExists(name).into());
    }
    if let Some(old_name) = old_name {
        state.sources.remove(&old_name);
        for reader in state.syncs_of(&old_name) {
            if let Some(sync) = state.always.get_mut(&reader).and_then(|one| Arc::make_mut(one).sync.as_mut())
            {
                sync.definition.source.clone_from(&name);
            }
        }
    }
    state.sources.insert(name, Arc::new(source));
    Ok(())
}

fn share(
    state: &mut ClusterState,
    name: String,
    user: String,
    is_granted: bool,
    at_ms: u64,
) -> Result<(), Rejection> {
    let mut source = Source::clone(state.find_source(&name)?);
    if is_granted {
        source.grantees.insert(user.clone());
    } else {
        source.grantees.remove(&user);
    }

    // Also a sync from before sources had to be shared.
    let is_revoked = |one: &&mut Arc<AlwaysOn>| {
        [EVERYBODY, &one.spec.user].contains(&user.as_str()) && !source.is_usable_by(&one.spec.user)
    };
    for sync in state.syncs_of(&name) {
        let Some(one) = state.always.get_mut(&sync).filter(is_revoked).map(Arc::make_mut) else { continue };
        one.is_started = false;
        one.failure = format!("[INSUFFICIENT_PERMISSIONS] the usage of the source {name} was revoked");
        if let Some(run) = one.run.clone() {
            // It may have ended.
            let _ = crate::apply::kill(state, &run, "REVOKE", at_ms);
        }
    }
    state.sources.insert(name, Arc::new(source));
    Ok(())
}

pub(crate) fn check_new(state: &ClusterState, one: &AlwaysOn) -> Result<(), Rejection> {
    let Some(new) = &one.sync else { return Ok(()) };
    new.definition.validate().map_err(|error| Rejection::InvalidSpec(error.0))?;
    state.find_source(&new.definition.source)?;
    for (other, sync) in state.syncs() {
        let are_known = !sync.location.is_empty() && !new.location.is_empty();
        let place = match () {
            () if sync.definition.table.eq_ignore_ascii_case(&new.definition.table) => &sync.definition.table,
            () if are_known && locations_overlap(&sync.location, &new.location) => &sync.location,
            () => continue,
        };
        return Err(SyncRefusal::Overlap { other: other.spec.name.clone(), place: place.clone() }.into());
    }
    check_room(state, one)
}

/// Syncs never end, so one that does not fit beside the others would wait for ever.
pub(crate) fn check_room(state: &ClusterState, one: &AlwaysOn) -> Result<(), Rejection> {
    let Some(new) = &one.sync else { return Ok(()) };
    let leaf = admit(state, &one.spec)?;
    for (queue, max) in lineage(&leaf).filter_map(|queue| Some((queue, state.queue(queue).max.cores?))) {
        let is_within = |other: &AlwaysOn| {
            admit(state, &other.spec).is_ok_and(|own| lineage(&own).any(|own| own == queue))
        };
        let started = state
            .syncs()
            .filter(|(other, _)| other.spec.name != one.spec.name && other.is_started && is_within(other));
        let (used, need) =
            (started.map(|(_, sync)| sync.definition.cores).sum::<u32>(), new.definition.cores);
        if used + need > max {
            return Err(SyncRefusal::NoRoom { queue: queue.to_owned(), max, used, need }.into());
        }
    }
    Ok(())
}
