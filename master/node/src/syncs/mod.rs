//! What people do to sources and syncs, by whichever way they ask. Masters never talk to a source: drivers do.

mod alter;
mod grants;
pub mod json;
mod sample;
mod spec;
mod statements;
mod task;
mod verify;

pub use alter::{alter_sync, next_copy};
pub(crate) use grants::check_usage;
pub use sample::{columns, earlier_sample, sample};
pub use spec::is_sample;
pub use statements::run_statements;
pub use verify::start_verification;

use crate::audit::By;
use crate::cluster::{Cluster, now_ms, rejected, status};
use crate::owners::Owned;
use crate::{actions, always};
use firesteel_common::sync::{
    DriverTask, InvalidSync, SourceChange, SourceDefinition, SourceType, SyncDefinition, slot_name,
};
use firesteel_master_core::{
    AlwaysChange, ClusterState, Command, ManagedSync, Source, SourceCommand, SyncRefusal,
};
use std::collections::BTreeMap;
use tonic::{Code, Status};

/// Settings of the applications that are made, as `--conf` gives them.
pub type Conf = BTreeMap<String, String>;

pub const SLOT_WARNING: &str = "PostgreSQL keeps its log for a sync that does not run, which fills the server's disk: start the sync again, or drop it.";

/// The source of a sync that has a replication slot.
pub fn database_of<'a>(state: &'a ClusterState, sync: &ManagedSync) -> Option<&'a SourceDefinition> {
    let source = &state.find_source(&sync.definition.source).ok()?.definition;
    (source.source_type == SourceType::Postgres).then_some(source)
}

pub fn refused(why: SyncRefusal) -> Status {
    rejected(&why.into())
}

pub fn invalid(error: InvalidSync) -> Status {
    Status::invalid_argument(error.0)
}

async fn propose(cluster: &Cluster, command: SourceCommand) -> Result<(), Status> {
    cluster.change(Command::ChangeSource(command)).await?.map(drop).map_err(|why| rejected(&why))
}

/// Twice is harmless.
pub async fn create_source(cluster: &Cluster, by: &By, definition: SourceDefinition) -> Result<(), Status> {
    let name = definition.name.clone();
    let creating = async {
        definition.validate().map_err(invalid)?;
        always::require_current_leader(cluster).await?;
        if cluster
            .state()
            .find_source(&name)
            .is_ok_and(|old| old.user == by.name() && old.definition == definition)
        {
            return Ok(());
        }
        let source = Source {
            definition,
            user: by.name().to_owned(),
            created_ms: now_ms(),
            grantees: Default::default(),
        };
        propose(cluster, SourceCommand::Create(Box::new(source))).await
    };
    by.does(cluster.audit(), "create source", &name, creating).await
}

/// Without a change it is dropped.
pub async fn change_source(
    cluster: &Cluster,
    by: &By,
    name: &str,
    change: Option<SourceChange>,
) -> Result<(), Status> {
    let action = if change.is_some() { "alter source" } else { "drop source" };
    let changing = async {
        always::require_current_leader(cluster).await?;
        let source = cluster.state().find_source(name).cloned().map_err(refused)?;
        Owned::source(&source).check(cluster, &by.principal, "change it")?;
        let name = name.to_owned();
        match change {
            Some(change) => {
                change.check_secrets(&source.definition).map_err(invalid)?;
                change.clone().applied_to(source.definition.clone()).validate().map_err(invalid)?;
                propose(cluster, SourceCommand::Alter { name, change }).await
            }
            None => propose(cluster, SourceCommand::Drop { name }).await,
        }
    };
    by.does(cluster.audit(), action, name, changing).await
}

/// It is made stopped. Twice is harmless.
pub async fn create_sync(
    cluster: &Cluster,
    by: &By,
    definition: SyncDefinition,
    conf: &Conf,
) -> Result<(), Status> {
    let name = definition.name.clone();
    let creating = async {
        definition.validate().map_err(invalid)?;
        always::require_current_leader(cluster).await?;

        let state = cluster.state();
        state
            .find_source(&definition.source)
            .map_err(refused)?
            .definition
            .check_sync(&definition)
            .map_err(invalid)?;
        grants::check_usage(cluster, by, &definition.source, by.name())?;
        let mut spec = spec::of_sync(&definition, by.name(), conf)?;
        let is_same = state.find_sync(&name).is_ok_and(|(one, old)| {
            old.definition == definition
                && one.spec.user == spec.user
                && spec::have_same_settings(&one.spec, &spec)
        });
        if is_same {
            return Ok(());
        }
        let location = spec::location(&definition, &spec.conf, state.warehouse().location())?;
        let id = uuid::Uuid::new_v4().to_string();
        let sync = ManagedSync { id, definition, location, copies: 0 };
        spec.artifact = actions::store(cluster, DriverTask::Sync(sync.task()).script().as_bytes()).await?;
        always::put(cluster, by, spec, Some(sync)).await
    };
    by.does(cluster.audit(), "create sync", &name, creating).await
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SyncAction {
    Start,
    Stop,
    /// Its table stays.
    Drop,
}

pub async fn change_sync(cluster: &Cluster, by: &By, name: &str, action: SyncAction) -> Result<(), Status> {
    let drops = action == SyncAction::Drop;
    let (action, change) = match action {
        SyncAction::Start => ("start sync", AlwaysChange::Start),
        SyncAction::Stop => ("stop sync", AlwaysChange::Stop),
        SyncAction::Drop => ("drop sync", AlwaysChange::Remove),
    };
    let changing = async {
        always::require_current_leader(cluster).await?;
        let state = cluster.state();
        let (one, sync) = state.find_sync(name).map_err(refused)?;

        always::change(cluster, by, name, change).await?;
        match database_of(&state, sync).filter(|_| drops && one.run.is_some()) {
            Some(source) => release_slot(cluster, by, source, sync).await,
            None => Ok(()),
        }
    };
    by.does(cluster.audit(), action, name, changing).await
}

/// The sync is dropped first: one whose database is gone for good can be dropped, too.
async fn release_slot(
    cluster: &Cluster,
    by: &By,
    source: &SourceDefinition,
    sync: &ManagedSync,
) -> Result<(), Status> {
    let (name, slot) = (&sync.definition.name, slot_name(&sync.id));
    let spec = spec::of_task(&format!("drop of {name}"), source, by.name(), &Conf::new())?;
    task::run(cluster, by, spec, &DriverTask::Release { id: sync.id.clone() }).await.map(drop).map_err(|error| {
        let why = error.message().lines().next().unwrap_or_default();
        status(
            Code::FailedPrecondition,
            format!("the sync {name} is dropped, but its replication slot may remain: {why}"),
            &format!("in the database, run SELECT pg_drop_replication_slot('{slot}'); DROP PUBLICATION IF EXISTS {slot}"),
        )
    })
}
