//! `ALTER SYNC`.

use super::{Conf, database_of, invalid, refused, spec};
use crate::audit::By;
use crate::cluster::{Cluster, now_ms, status};
use crate::owners::Owned;
use crate::{actions, always};
use firesteel_common::sync::{ColumnMapping, DriverTask, SyncChange};
use firesteel_master_core::{AlwaysChange, ManagedSync};
use tonic::{Code, Status};

pub async fn alter_sync(
    cluster: &Cluster,
    by: &By,
    name: &str,
    change: SyncChange,
    conf: &Conf,
) -> Result<(), Status> {
    let altering = async {
        always::require_current_leader(cluster).await?;

        let state = cluster.state();
        let (one, old) = state.find_sync(name).map_err(refused)?;
        Owned::spec(&one.spec).check(cluster, &by.principal, "change it")?;
        if change.copies_again && database_of(&state, old).is_none() {
            let hint = "to read a topic again, stop the sync, drop its table, and start it";
            return Err(status(Code::InvalidArgument, "only a sync from PostgreSQL copies", hint));
        }

        // A column without a `PATH` has that of its name, too, so it cannot be told which is meant.
        let has_plain_path =
            |column: &&ColumnMapping| column.paths().flat_map(|path| &path.0).eq([&column.name]);
        let mut with_paths = old.definition.columns.iter().filter(|own| !has_plain_path(own));
        if let Some(own) = with_paths
            .find(|own| change.columns.iter().filter(has_plain_path).any(|new| new.is_named(&own.name)))
        {
            let message = format!("the column {} has a PATH, which cannot become only its name", own.name);
            return Err(status(
                Code::InvalidArgument,
                message,
                "give its PATH again, or add another with OR",
            ));
        }

        let sync = ManagedSync {
            copies: if change.copies_again { next_copy(old.copies, now_ms()) } else { old.copies },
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

/// The time in seconds. Masters that were restored from a backup would repeat a count that the checkpoint has seen.
pub fn next_copy(last: u32, now_ms: u64) -> u32 {
    u32::try_from(now_ms / 1000).unwrap_or(0).max(last.saturating_add(1))
}
