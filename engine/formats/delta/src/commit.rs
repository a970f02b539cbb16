//! A transaction as the actions of one commit, and the actions of others as what it may conflict with.

use crate::actions::{Action, AddFile, ChangeFile, SetTransaction};
use crate::deletion_vector::with_deletes;
use crate::history::{in_commit_timestamp, info_text};
use crate::schema::DeltaSchema;
use crate::table::version_after;
use crate::{DeltaError, DeltaTable, clustering, encode_path, now_ms, properties, row_tracking, statistics};
use firesteel_lake::error::invalid;
use firesteel_lake::{
    Attempt, DataFile, Datum, LakeError, LakeTable, PreparedCommit, Result, Transaction, WinningCommit,
};
use firesteel_sources::directory::Created;
use futures::FutureExt;
use serde_json::{Map, Value, json};
use std::any::Any;
use std::sync::Arc;

/// The conditional put of the version after `table`.
pub async fn try_commit(table: &DeltaTable, commit: &PreparedCommit<'_>) -> Result<Attempt> {
    let log = &table.log;
    let storage = log.storage();
    let restored = commit.transaction.restored.iter();
    firesteel_lake::all(restored.map(|task| check_restorable(table, &task.file).boxed()).collect()).await?;

    // The directory of a table that was dropped meanwhile is not made again.
    if !table.exists() {
        let made = table.io().make_directory(&log.address(&log.directory())).await;
        made.map_err(|error| DeltaError::storage(error.message))?;
    }

    let mut own_timestamp = commit.definition.is_on(properties::IN_COMMIT_TIMESTAMPS).then(now_ms);
    let had_own_times = properties::is_on(&table.snapshot.metadata, properties::IN_COMMIT_TIMESTAMPS);
    if let Some(now) = own_timestamp.filter(|_| table.exists()) {
        let before = match had_own_times {
            true => in_commit_timestamp(&log.commit(table.snapshot.version).await?).unwrap_or(0),
            false => log.written_ms(table.snapshot.version).await?,
        };
        own_timestamp = Some(now.max(before.saturating_add(1)));
    }

    let mut lines = Vec::new();
    for mut action in actions(table, commit, own_timestamp)? {
        // Readers take the times of earlier versions from their files.
        if let Some((metadata, since)) = action
            .meta_data
            .as_mut()
            .map(std::sync::Arc::make_mut)
            .zip(own_timestamp)
            .filter(|_| table.exists() && !had_own_times)
        {
            let version = version_after(table.snapshot_id());
            metadata
                .configuration
                .insert("delta.inCommitTimestampEnablementVersion".to_owned(), version.to_string());
            metadata
                .configuration
                .insert("delta.inCommitTimestampEnablementTimestamp".to_owned(), since.to_string());
        }
        serde_json::to_writer(&mut lines, &action).map_err(DeltaError::storage)?;
        lines.push(b'\n');
    }

    let mut version = version_after(table.snapshot_id());
    let size = async |version| storage.size(log.commit_path(version).as_ref()).await;
    let created = loop {
        match storage.create(log.commit_path(version).as_ref(), lines.clone().into()).await {
            // Another writer's crash may have left an empty commit, which no snapshot counts.
            Ok(Created::Exists) if matches!(size(version).await, Ok(Some(0))) => version += 1,
            created => break created,
        }
    };

    match created {
        Ok(Created::Yes)
            if matches!(log.is_cleaned_past(&table.snapshot.metadata, version).await, Ok(true)) =>
        {
            table.io().discard(vec![log.address(&log.commit_path(version))]).await;
            Ok(Attempt::Unclear("the log was cleaned up during the commit".to_owned()))
        }
        Ok(Created::Yes) => Ok(Attempt::Committed),
        Ok(Created::Exists) => Ok(Attempt::Lost),
        Ok(Created::Unsupported) => {
            let message =
                format!("the store of {} has no conditional put, which a commit needs", table.name());
            Err(DeltaError::new("DELTA_STORAGE_ERROR", "0A000", message).into())
        }
        // An object store may deny the retry of a put that it has taken, or take one late.
        Err(error) if log.is_local() && (error.is_denied() || matches!(size(version).await, Ok(None))) => {
            Err(DeltaError::from(error).into())
        }
        Err(error) => Ok(Attempt::Unclear(DeltaError::from(error).message)),
    }
}

fn logged(file: &DataFile) -> Result<&AddFile> {
    let entry = file.entry.as_deref().and_then(|entry| (entry as &dyn Any).downcast_ref());
    entry.ok_or_else(|| invalid(format!("{} is no file of a Delta log", file.path)))
}

async fn check_restorable(table: &DeltaTable, file: &DataFile) -> Result<()> {
    let add = logged(file)?;
    let mut paths = vec![table.log.resolve(&add.path)?];
    paths.extend(table.log.deletion_vector_path(add.deletion_vector.as_ref())?);

    for path in paths {
        if table.log.storage().size(path.as_ref()).await.map_err(DeltaError::from)?.is_none() {
            let message = format!("/{path} has been deleted, probably by VACUUM");
            return Err(DeltaError::of(LakeError::FileNotFound, message).into());
        }
    }
    Ok(())
}

fn actions(
    table: &DeltaTable,
    commit: &PreparedCommit<'_>,
    own_timestamp: Option<i64>,
) -> Result<Vec<Action>> {
    let own = commit.transaction;
    let now = own_timestamp.unwrap_or_else(now_ms);
    let data_change = !own.is_compaction();
    let none = Action::default;

    let (protocol, metadata) = table.upgraded(&commit.definition);
    let columns = DeltaSchema::of(&metadata).map(|schema| (schema.physical(), schema.partition_keys()));
    let add_file = |file: &DataFile| -> Result<AddFile> {
        if file.entry.is_some() {
            return Ok(AddFile { data_change, ..logged(file)?.clone() });
        }

        let (physical, keys) = columns.as_ref().map_err(Clone::clone)?;
        let relative = file.path.strip_prefix(table.location());
        let relative = relative.ok_or_else(|| invalid(format!("{} is outside of its table", file.path)))?;
        let texts = file.partition.iter().map(partition_text).collect::<Result<Vec<_>>>()?;
        Ok(AddFile {
            path: encode_path(relative.trim_start_matches('/')),
            partition_values: keys.iter().cloned().zip(texts).collect(),
            size: file.size,
            modification_time: now_ms(),
            data_change,
            stats: Some(statistics::encode(file, physical)),
            ..AddFile::default()
        })
    };

    let mut actions = vec![Action { commit_info: Some(commit_info(own, now, own_timestamp)), ..none() }];
    if let Some(domain) = clustering::domain(&table.snapshot, &metadata, own.cluster_by.as_deref())? {
        actions.push(Action { domain_metadata: Some(domain), ..none() });
    }
    if protocol != table.snapshot.protocol {
        actions.push(Action { protocol: Some(protocol), ..none() });
    }
    if !table.exists() || metadata != *table.snapshot.metadata {
        actions.push(Action { meta_data: Some(Arc::new(metadata)), ..none() });
    }
    if let Some((app_id, version)) = own.write_id.clone() {
        let txn = SetTransaction { app_id, version, last_updated: Some(now) };
        actions.push(Action { txn: Some(txn), ..none() });
    }

    for task in &commit.removed {
        let removal = logged(&task.file)?.removal(now, data_change);
        actions.push(Action { remove: Some(Arc::new(removal)), ..none() });
    }
    for file in own.added.iter().chain(own.restored.iter().map(|task| task.file.as_ref())) {
        actions.push(Action { add: Some(Arc::new(add_file(file)?)), ..none() });
    }
    for deletes in &own.row_deletes {
        let old = logged(&deletes.of.file)?;
        let new = with_deletes(old, deletes)
            .ok_or_else(|| invalid(format!("{} cannot get a deletion vector", old.path)))?;
        actions.push(Action { remove: Some(Arc::new(old.removal(now, true))), ..none() });
        actions.push(Action { add: Some(Arc::new(new)), ..none() });
    }
    for file in &own.change_files {
        let AddFile { path, partition_values, size, .. } = add_file(file)?;
        let file = ChangeFile { path, partition_values, size, data_change: false };
        actions.push(Action { cdc: Some(file), ..none() });
    }

    row_tracking::assign_ids(&table.snapshot, version_after(table.snapshot_id()), &mut actions)?;
    Ok(actions)
}

fn partition_text(value: &Datum) -> Result<Option<String>> {
    match value {
        Datum::Null => Ok(None),
        Datum::Text(text) => Ok(Some(text.clone())),
        other => Err(invalid(format!("the partition value {other:?} is no text"))),
    }
}

fn commit_info(own: &Transaction, now: i64, own_timestamp: Option<i64>) -> Map<String, Value> {
    let metrics = Value::from_iter(own.info.metrics.iter().map(|(name, value)| (*name, value.to_string())));
    let mut info = json!({
        "inCommitTimestamp": own_timestamp,
        "timestamp": now,
        "userName": own.info.user,
        "operation": own.operation,
        "operationParameters": own.info.parameters,
        "readVersion": own.base().snapshot_id(),
        "isolationLevel": if own.is_compaction() { "SnapshotIsolation" } else { "Serializable" },
        "isBlindAppend": own.is_blind_append() || !own.base().exists(),
        "operationMetrics": metrics,
        "userMetadata": own.info.user_metadata,
        "engineInfo": concat!("Firesteel/", env!("CARGO_PKG_VERSION")),
        "txnId": own.id.to_string(),
        "tags": own.base().lineage_columns().map(|_| json!({"delta.rowTracking.preserved": "true"})),
    });

    let mut info = info.as_object_mut().map(std::mem::take).unwrap_or_default();
    info.retain(|_, value| !value.is_null());
    info
}

/// Another writer's commit of this version.
pub async fn winner(own: &Transaction, version: u64) -> Result<WinningCommit> {
    let base = DeltaTable::of(own.base())?;
    let found = base.log.find_commit(version).await?;
    let actions = found.as_deref().unwrap_or_default();
    let app_id = own.write_id.as_ref().map(|(app_id, _)| app_id);

    let conflict = if found.is_none() {
        Some((LakeError::ConcurrentWrite, "has been cleaned from the log, and cannot be checked"))
    } else if actions.iter().any(|action| action.protocol.is_some()) {
        Some((LakeError::ProtocolChanged, "has changed its protocol"))
    } else if actions.iter().any(|action| action.meta_data.is_some()) {
        Some((LakeError::MetadataChanged, "has changed its columns or properties"))
    } else if actions.iter().flat_map(|action| &action.txn).any(|txn| Some(&txn.app_id) == app_id) {
        Some((LakeError::ConcurrentTransaction, "has the same txnAppId"))
    } else {
        None
    };

    let mut winner =
        WinningCommit { description: describe(version, actions), conflict, ..WinningCommit::default() };
    if conflict.is_none() && !own.is_blind_append() {
        let removed = actions.iter().flat_map(|action| &action.remove);
        winner.removed = base.tasks(removed.filter_map(|file| base.snapshot.files.get(&file.key())))?;
        winner.added = base.change_in(actions)?.1;
    }
    Ok(winner)
}

pub fn describe(version: u64, actions: &[Action]) -> String {
    let operation = info_text(actions, "operation").unwrap_or("an unnamed operation");
    let by = info_text(actions, "userName").map(|user| format!(" by {user}")).unwrap_or_default();
    let with = info_text(actions, "engineInfo").map(|engine| format!(" with {engine}")).unwrap_or_default();
    format!("version {version} ({operation}{by}{with})")
}
