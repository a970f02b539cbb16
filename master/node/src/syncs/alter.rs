//! `ALTER SYNC`.

use super::{Conf, database_of, invalid, refused, spec};
use crate::audit::By;
use crate::cluster::{Cluster, status};
use crate::owners::Owned;
use crate::{actions, always, level};
use firesteel_common::sync::{DriverTask, SyncChange};
use firesteel_master_core::{ALTER_SYNC_LEVEL, AlwaysChange, ManagedSync};
use tonic::{Code, Status};

pub async fn alter_sync(
    cluster: &Cluster,
    by: &By,
    name: &str,
    change: SyncChange,
    conf: &Conf,
) -> Result<(), Status> {
    let altering = async {
        always::require_level(cluster).await?;
        level::require(cluster, ALTER_SYNC_LEVEL, "changes of syncs").await?;

        let state = cluster.state();
        let (one, old) = state.find_sync(name).map_err(refused)?;
        Owned::spec(&one.spec).check(cluster, &by.principal, "change it")?;
        if change.copies_again && database_of(&state, old).is_none() {
            let hint = "to read a topic again, stop the sync, drop its table, and start it";
            return Err(status(Code::InvalidArgument, "only a sync from PostgreSQL copies", hint));
        }

        let sync = ManagedSync {
            copies: old.copies.wrapping_add(change.copies_again.into()),
            definition: change.applied_to(old.definition.clone()),
            ..old.clone()
        };
        sync.definition.validate().map_err(invalid)?;

        let mut spec = spec::altered(&one.spec, &sync.definition, conf)?;
        spec.artifact = actions::store(cluster, DriverTask::Sync(sync.task()).script().as_bytes()).await?;
        actions::check_launchable(cluster, &spec).await?;

        let change =
            AlwaysChange::Alter { spec: spec.into(), sync: sync.into(), replaces: old.clone().into() };
        always::change(cluster, by, name, change).await
    };
    by.does(cluster.audit(), "alter sync", name, altering).await
}
