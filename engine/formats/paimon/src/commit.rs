//! A commit: the next schema file if the definition changes, and then the next snapshot.

use crate::expiry::{is_configured, is_continued};
use crate::manifest::{self, DELETE};
use crate::schema::{self, Schema};
use crate::snapshot::Snapshot;
use crate::table::PaimonTable;
use crate::write_ids::PendingWrite;
use firesteel_lake::avro::Value;
use firesteel_lake::error::{damaged, invalid, storage};
use firesteel_lake::{Attempt, LakeTable, PreparedCommit, Result, now_ms};
use futures::FutureExt;
use std::collections::HashSet;
use std::sync::Arc;

/// From so many small manifests at the end of the list on they are merged, as Paimon does by default.
const MERGE_FROM: usize = 30;
const MERGED_BYTES_MAX: u64 = 8 << 20;
/// The `commitIdentifier` of a batch job.
pub(crate) const BATCH: i64 = i64::MAX;

pub async fn commit(
    table: &PaimonTable,
    commit: &PreparedCommit<'_>,
    written: &mut Vec<String>,
) -> Result<Attempt> {
    if commit.transaction.write_id.as_ref().is_some_and(|(_, version)| *version == BATCH) {
        return Err(invalid(format!("txnVersion has to be less than {BATCH}, which Paimon reserves")));
    }

    let (directory, mut schema) = (&table.directory, Arc::clone(&table.schema));
    if !table.exists() || commit.definition != **table.definition() {
        let file = if table.exists() {
            schema::next(Some(&schema), &commit.definition, now_ms())?
        } else {
            schema.file.clone()
        };
        let (path, json) =
            (directory.numbered("schema", file.id), serde_json::to_vec_pretty(&file).map_err(storage)?);
        schema = Arc::new(Schema::of(file).ok_or_else(|| damaged(&path, "a partition key is no column"))?);
        match directory.io.try_create(&path, json).await? {
            Attempt::Committed if commit.has_snapshot() => {}
            attempt => return Ok(attempt),
        }
    }
    let (snapshot, files) = match next_snapshot(table, commit, &schema).await {
        Err(_) if has_expired(table).await? => return Ok(Attempt::Lost),
        next => next?,
    };
    written.extend(files.iter().map(|(path, _)| path.clone()));
    let create = async |(path, content): (String, Vec<u8>)| directory.io.create(&path, content).await;
    firesteel_lake::all(files.into_iter().map(|file| create(file).boxed()).collect()).await?;
    let json = serde_json::to_vec_pretty(&snapshot).map_err(storage)?;
    let pending = match &commit.transaction.write_id {
        Some(write_id) => Some(PendingWrite::begin(table, write_id, snapshot.id).await?),
        None => None,
    };

    // An expiry that has passed this id before the attempt was recorded would leave it in doubt.
    let is_late = pending.is_some() && is_configured(table.definition()) && is_overtaken(table).await?;
    let attempt = if is_late { Attempt::Lost } else { publish(table, &snapshot, json).await? };
    match (pending, &attempt) {
        (Some(pending), Attempt::Committed) => {
            // The snapshot says the same for as long as it stays.
            let _ = pending.confirm(table).await;
        }
        (Some(pending), Attempt::Lost) => pending.cancel(table).await,
        _ => {}
    }
    Ok(attempt)
}

async fn is_overtaken(table: &PaimonTable) -> Result<bool> {
    match table.snapshot {
        Some(_) => has_expired(table).await,
        None => Ok(!table.directory.ids("snapshot").await?.is_empty()),
    }
}

async fn publish(table: &PaimonTable, snapshot: &Snapshot, json: Vec<u8>) -> Result<Attempt> {
    let attempt = table.io().try_create(&table.directory.numbered("snapshot", snapshot.id), json).await?;
    if attempt != Attempt::Committed {
        return Ok(attempt);
    }

    match has_expired(table).await {
        Ok(false) if table.snapshot.is_some() => write_hints(table, snapshot.id).await,
        // By Paimon's defaults a snapshot stays for an hour.
        Err(_) if !is_configured(table.definition()) => {}
        _ => {
            return Ok(confirm(table, snapshot)
                .await
                .unwrap_or_else(|error| Attempt::Unknown(error.message)));
        }
    }
    Ok(Attempt::Committed)
}

/// Readers list the directory if a hint is missing or lags.
async fn write_hints(table: &PaimonTable, id: i64) {
    for hint in ["LATEST", "EARLIEST"].into_iter().take(1 + usize::from(id == 1)) {
        let _ = table.io().replace(&table.directory.hint(hint), id.to_string().into_bytes()).await;
    }
}

/// Snapshots expire the oldest first, and their ids are free then. No reader would see one that takes such an id.
async fn confirm(table: &PaimonTable, snapshot: &Snapshot) -> Result<Attempt> {
    let directory = &table.directory;
    let ids = match directory.ids("snapshot").await {
        Err(_) if table.snapshot.is_none() && !is_configured(table.definition()) => {
            return Ok(Attempt::Committed);
        }
        ids => ids?,
    };

    if ids.last() <= Some(&snapshot.id) {
        write_hints(table, snapshot.id).await;
    } else if !is_continued(table, snapshot).await? {
        directory.io.discard(vec![directory.numbered("snapshot", snapshot.id)]).await;
        return Ok(Attempt::Unknown("other writers have expired snapshots during the commit".to_owned()));
    }
    Ok(Attempt::Committed)
}

/// Another stalled writer may have taken its id.
async fn has_expired(table: &PaimonTable) -> Result<bool> {
    let Some(own) = &table.snapshot else { return Ok(false) };
    let now = table.directory.snapshot(own.id).await?;
    Ok(now.is_none_or(|now| now.delta_manifest_list != own.delta_manifest_list))
}

/// With the manifests and lists to be written, by their addresses.
async fn next_snapshot(
    table: &PaimonTable,
    commit: &PreparedCommit<'_>,
    schema: &Arc<Schema>,
) -> Result<(Snapshot, Vec<(String, Vec<u8>)>)> {
    let (transaction, id, mut files) = (commit.transaction, uuid::Uuid::new_v4(), Vec::new());
    let failed = |why: String| damaged(table.name(), why);
    let mut new_manifest = |entries: Vec<Value>| {
        let name = format!("manifest-{id}-{}", files.len());
        let encoded = (!entries.is_empty())
            .then(|| manifest::encode(&name, entries, schema))
            .transpose()
            .map_err(failed)?;
        Ok::<_, firesteel_types::Condition>(encoded.map(|(content, listed)| {
            files.push((table.directory.manifest(&name), content));
            listed
        }))
    };
    let mut base = table.manifests().await?;
    let sizes = base.iter().rev().scan(0u64, |bytes, manifest| {
        *bytes = bytes.saturating_add(manifest.get("_FILE_SIZE").count()?);
        (*bytes <= MERGED_BYTES_MAX).then_some(())
    });
    let small = sizes.count();
    if small >= MERGE_FROM {
        let entries = table.entries(&base.split_off(base.len() - small)).await?;
        base.extend(new_manifest(
            manifest::merged(entries.iter().flat_map(|entries| entries.iter()))
                .into_iter()
                .cloned()
                .collect(),
        )?);
    }
    let mut entries = deletes(table, commit).await?;
    // Readers find the files' columns by their names in this schema.
    let own = if schema.definition.columns == transaction.definition().columns {
        Arc::clone(schema)
    } else {
        table.schema_with(transaction.definition()).await?
    };
    entries.extend(
        transaction
            .added
            .iter()
            .map(|file| manifest::added(file, &own, transaction.is_compaction(), now_ms())),
    );
    let delta = Vec::from_iter(new_manifest(entries)?);
    let [base_list, delta_list] = [0, 1].map(|number| format!("manifest-list-{id}-{number}"));
    for (name, manifests) in [(&base_list, base), (&delta_list, delta)] {
        files.push((table.directory.manifest(name), manifest::encode_list(manifests).map_err(failed)?));
    }
    let added: u64 = transaction.added.iter().map(|file| file.rows).sum();
    let removed = commit.removed.iter().map(|task| task.file.rows).fold(0, u64::saturating_add);
    let (parent, change) =
        (table.snapshot.clone().unwrap_or_default(), added.cast_signed().saturating_sub_unsigned(removed));
    let (commit_user, commit_identifier) =
        transaction.write_id.clone().unwrap_or((transaction.id.to_string(), BATCH));
    let kind = match commit.removed.is_empty() && transaction.overwrite.is_none() {
        true => "APPEND",
        false if transaction.is_compaction() => "COMPACT",
        false => "OVERWRITE",
    };
    let snapshot = Snapshot {
        version: Some(3),
        uuid: Some(transaction.id.to_string()),
        id: table.next_snapshot_id(transaction.id),
        schema_id: schema.file.id,
        base_manifest_list: base_list,
        delta_manifest_list: delta_list,
        commit_user,
        writer_version: Some(concat!("firesteel-", env!("CARGO_PKG_VERSION")).to_owned()),
        commit_identifier,
        commit_kind: kind.to_owned(),
        time_millis: now_ms().max(parent.time_millis.saturating_add(1)),
        total_record_count: Some(parent.total_record_count.unwrap_or(0).saturating_add(change)),
        delta_record_count: Some(change),
        properties: snapshot_properties(transaction),
        ..parent
    };
    Ok((snapshot, files))
}

fn snapshot_properties(transaction: &firesteel_lake::Transaction) -> serde_json::Value {
    let all = [
        (firesteel_lake::USER_PROPERTY, transaction.info.user.clone()),
        (firesteel_lake::REPLACED_PROPERTY, transaction.replacement_mark()),
    ];
    let given = Vec::from_iter(all.into_iter().filter_map(|(key, value)| Some((key, value?))));
    if given.is_empty() { serde_json::Value::Null } else { given.into_iter().collect() }
}

/// A delete repeats the entry that has added its file.
async fn deletes(table: &PaimonTable, commit: &PreparedCommit<'_>) -> Result<Vec<Value>> {
    if commit.removed.is_empty() {
        return Ok(Vec::new());
    }
    let paths: HashSet<&str> = commit.removed.iter().map(|task| task.file.path.as_str()).collect();
    let (entries, files) = (table.entries(&table.manifests().await?).await?, table.files().await?);
    let live = manifest::merged(entries.iter().flat_map(|entries| entries.iter()))
        .into_iter()
        .filter(|entry| !manifest::is_delete(entry));
    let delete = |(entry, _): (&Value, _)| {
        let mut entry = entry.clone();
        entry.set("_KIND", DELETE.into());
        entry
    };
    Ok(live
        .zip(files.iter())
        .filter(|(_, task)| paths.contains(task.file.path.as_str()))
        .map(delete)
        .collect())
}
