//! A new snapshot: its manifests, its manifest list and its summary.

use crate::manifest::{DELETED, EXISTING, ManifestCodec, ManifestFile, assign_row_ids, encode_list};
use crate::metadata::EPOCH_ID;
use crate::metadata::QUERY_ID;
use crate::metadata::{Snapshot, TableMetadata};
use crate::schema::primitive_types;
use crate::table::IcebergTable;
use firesteel_lake::avro::Value;
use firesteel_lake::error::damaged;
use firesteel_lake::row_deletes::RowDeletes;
use firesteel_lake::{
    DataFile, Definition, DeleteFile, DeleteKind, LakeTable, PreparedCommit, Properties, Result, now_ms,
};
use firesteel_types::DataType;
use futures::FutureExt;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

pub fn snapshot_id(commit_id: uuid::Uuid) -> i64 {
    let (high, low) = commit_id.as_u64_pair();
    (high ^ low).cast_signed() & i64::MAX
}

/// A file's path, and the offset of a deletion vector: one Puffin file may have those of several data files.
type EntryKey<'a> = (&'a str, Option<u64>);

fn entry_key<'a>(file: &'a DataFile, kind: Option<&DeleteKind>) -> EntryKey<'a> {
    (&file.path, if let Some(DeleteKind::Vector { offset, .. }) = kind { Some(*offset) } else { None })
}

fn delete_key(delete: &DeleteFile) -> EntryKey<'_> {
    entry_key(&delete.file, Some(&delete.kind))
}

struct SnapshotProducer<'a> {
    table: &'a IcebergTable,
    /// With the schema and spec that the commit brings.
    metadata: &'a TableMetadata,
    types: HashMap<i32, DataType>,
    snapshot: Snapshot,
    removed: HashSet<EntryKey<'a>>,
    /// To be written, by their addresses.
    files: Vec<(String, Vec<u8>)>,
}

/// Writes all of the snapshot that is not in the metadata file.
pub async fn produce(
    table: &IcebergTable,
    metadata: &TableMetadata,
    commit: &PreparedCommit<'_>,
    written: &mut Vec<String>,
) -> Result<Snapshot> {
    let (transaction, parent) = (commit.transaction, table.current());
    if IcebergTable::of(transaction.base().as_ref())
        .is_some_and(|base| base.metadata.has_row_lineage() != table.metadata.has_row_lineage())
        && !transaction.is_blind_append()
    {
        let message =
            format!("{} has got the format version 3 meanwhile; run the statement again", table.name);
        return Err(table.format().condition(firesteel_lake::LakeError::MetadataChanged, message));
    }

    let (id, dangling) = (snapshot_id(transaction.id), dangling_deletes(table, commit).await?);
    let snapshot = Snapshot {
        sequence_number: metadata.last_sequence_number.saturating_add(1),
        snapshot_id: id,
        parent_snapshot_id: parent.map(|parent| parent.snapshot_id),
        // Two snapshots of one millisecond could not be told apart by time travel.
        timestamp_ms: now_ms()
            .max(metadata.snapshot_log.last().map_or(0, |last| last.timestamp_ms.saturating_add(1))),
        summary: summary(commit, &dangling, parent),
        manifest_list: metadata.metadata_file(&format!("snap-{id}-1-{}.avro", uuid::Uuid::new_v4())),
        schema_id: Some(metadata.current_schema_id),
        first_row_id: metadata.has_row_lineage().then(|| metadata.next_row_id.unwrap_or(0)),
        added_rows: None,
        other: Default::default(),
    };
    let removed = commit
        .removed
        .iter()
        .map(|task| entry_key(&task.file, None))
        .chain(dangling.iter().map(|delete| delete_key(delete)))
        .collect();
    let mut producer = SnapshotProducer {
        table,
        metadata,
        types: primitive_types(&metadata.schemas),
        snapshot,
        removed,
        files: Vec::new(),
    };
    let mut manifests = Vec::from_iter(producer.of_added(&transaction.added, transaction.definition())?);
    manifests.extend(producer.of_row_deletes(&transaction.row_deletes).await?);
    manifests.extend(producer.of_parent().await?);
    let SnapshotProducer { mut snapshot, mut files, .. } = producer;
    snapshot.added_rows = snapshot.first_row_id.map(|first| assign_row_ids(&mut manifests, first));
    let list = encode_list(&snapshot, manifests).map_err(|why| damaged(&snapshot.manifest_list, why))?;
    files.push((snapshot.manifest_list.clone(), list));
    written.extend(files.iter().map(|(path, _)| path.clone()));
    let create = async |(path, content): (String, Vec<u8>)| table.io.create(&path, content).await;
    firesteel_lake::all(files.into_iter().map(|file| create(file).boxed()).collect()).await?;
    Ok(snapshot)
}

/// The delete files that apply only to data files which go, or whose positions are in new ones.
async fn dangling_deletes(table: &IcebergTable, commit: &PreparedCommit<'_>) -> Result<Vec<Arc<DeleteFile>>> {
    let rewritten = || commit.transaction.row_deletes.iter().map(|deletes| &deletes.of);
    let live;
    let mut deletes: HashMap<EntryKey<'_>, &Arc<DeleteFile>> = commit
        .removed
        .iter()
        .chain(rewritten())
        .flat_map(|task| &task.deletes)
        .map(|delete| (delete_key(delete), delete))
        .collect();
    if !deletes.is_empty() {
        let removed: HashSet<&str> = commit.removed.iter().map(|task| task.file.path.as_str()).collect();
        let rewritten: HashSet<&str> = rewritten().map(|task| task.file.path.as_str()).collect();
        live = table.files().await?;
        for task in live.iter().filter(|task| !removed.contains(task.file.path.as_str())) {
            let is_rewritten = rewritten.contains(task.file.path.as_str());
            for delete in task
                .deletes
                .iter()
                .filter(|delete| !is_rewritten || matches!(delete.kind, DeleteKind::Equality(_)))
            {
                deletes.remove(&delete_key(delete));
            }
        }
    }
    Ok(deletes.into_values().cloned().collect())
}

impl SnapshotProducer<'_> {
    fn codec(&self, spec_id: i32) -> Result<ManifestCodec<'_>> {
        ManifestCodec::new(self.metadata, &self.types, spec_id).map_err(|why| damaged(&self.table.name, why))
    }

    fn manifest(&mut self, spec_id: i32, has_deletes: bool, entries: Vec<Value>) -> Result<ManifestFile> {
        let path = self.metadata.metadata_file(&format!("{}-m0.avro", uuid::Uuid::new_v4()));
        let (content, listed) = self
            .codec(spec_id)?
            .encode(&path, &self.snapshot, has_deletes, entries)
            .map_err(|why| damaged(&path, why))?;
        self.files.push((path, content));
        Ok(listed)
    }

    fn of_added(&mut self, files: &[DataFile], definition: &Definition) -> Result<Option<ManifestFile>> {
        if files.is_empty() {
            return Ok(None);
        }
        let specs = self
            .metadata
            .spec(self.metadata.default_spec_id)
            .into_iter()
            .chain(&self.metadata.partition_specs);
        let spec = specs.into_iter().find(|spec| spec.partitioning() == definition.partitioning);
        let spec_id = spec
            .ok_or_else(|| damaged(&self.table.name, "the partition spec of the new files is gone"))?
            .spec_id;
        let mode = |id: &i32| {
            let own = definition.find(*id).and_then(|(path, _)| {
                definition.property(&format!("write.metadata.metrics.column.{}", path.join(".")))
            });
            Some((*id, own.or(definition.property("write.metadata.metrics.default"))?.to_lowercase()))
        };
        let (codec, modes) = (self.codec(spec_id)?, self.types.keys().filter_map(mode).collect());
        let entries = files.iter().map(|file| codec.added(file, self.snapshot.snapshot_id, &modes)).collect();
        self.manifest(spec_id, false, entries).map(Some)
    }

    /// A delete file has the spec of its data file, which only that one's manifest names.
    async fn of_row_deletes(&mut self, all: &[RowDeletes]) -> Result<Vec<ManifestFile>> {
        if all.is_empty() {
            return Ok(Vec::new());
        }
        let mut by_path: HashMap<&str, _> =
            all.iter().map(|deletes| (deletes.of.file.path.as_str(), deletes)).collect();
        let manifests = self.table.manifests(self.table.current()).await?;

        let mut by_spec = BTreeMap::<i32, Vec<Value>>::new();
        for (manifest, entries) in manifests.iter().zip(self.table.entries(&manifests).await?) {
            for deletes in entries.iter().filter_map(|entry| by_path.remove(entry.file.path.as_str())) {
                let entry = self.codec(manifest.spec_id)?.added_deletes(deletes, self.snapshot.snapshot_id);
                by_spec.entry(manifest.spec_id).or_default().push(entry);
            }
        }
        if let Some(path) = by_path.keys().next() {
            return Err(damaged(&self.table.name, format!("no manifest has {path}")));
        }

        by_spec.into_iter().map(|(spec_id, entries)| self.manifest(spec_id, true, entries)).collect()
    }

    /// The parent's manifests without the removed files. Many small ones are merged, so that planning stays fast.
    async fn of_parent(&mut self) -> Result<Vec<ManifestFile>> {
        let all = self.table.manifests(self.table.current()).await?;
        let all: Vec<ManifestFile> =
            all.iter().filter(|manifest| manifest.may_have_live_files()).cloned().collect();
        let mut is_touched = vec![false; all.len()];
        if !self.removed.is_empty() {
            let entries = self.table.entries(&all).await?;
            is_touched = entries
                .iter()
                .map(|entries| {
                    entries
                        .iter()
                        .any(|entry| self.removed.contains(&entry_key(&entry.file, entry.deletes.as_ref())))
                })
                .collect();
        }
        let merges = self.metadata.flag("commit.manifest-merge.enabled", true)
            && all.len() >= self.metadata.number("commit.manifest.min-count-to-merge", 100);
        let target_bytes = self.metadata.number("commit.manifest.target-size-bytes", 8u64 << 20);
        let (mut bins, mut open) = (Vec::<(Vec<ManifestFile>, bool)>::new(), BTreeMap::new());
        for (manifest, is_touched) in all.into_iter().zip(is_touched) {
            let key = (manifest.spec_id, manifest.has_deletes);
            let has_room = |at: &usize| {
                bins[*at].0.iter().chain([&manifest]).map(|one| one.length).fold(0, u64::saturating_add)
                    <= target_bytes
            };
            match open.get(&key).copied().filter(|at| merges && has_room(at)) {
                Some(at) => {
                    bins[at].0.push(manifest);
                    bins[at].1 = true;
                }
                None => {
                    open.insert(key, bins.len());
                    bins.push((vec![manifest], is_touched));
                }
            }
        }
        let mut manifests = Vec::new();
        for (bin, is_rewritten) in bins {
            match is_rewritten {
                true => manifests.push(self.rewritten(&bin).await?),
                false => manifests.extend(bin),
            }
        }
        Ok(manifests)
    }

    async fn rewritten(&mut self, manifests: &[ManifestFile]) -> Result<ManifestFile> {
        let records = firesteel_lake::all(
            manifests.iter().map(|manifest| self.table.read_manifest(manifest).boxed()).collect(),
        )
        .await?;
        let mut entries: Vec<Value> =
            manifests.iter().zip(records).flat_map(|(manifest, records)| manifest.live(records)).collect();
        for entry in &mut entries {
            let is_removed = entry.get("data_file").get("file_path").text().is_some_and(|path| {
                self.removed.contains(&(path, entry.get("data_file").get("content_offset").count()))
            });
            entry.set("status", if is_removed { DELETED } else { EXISTING }.into());
            if is_removed {
                entry.set("snapshot_id", self.snapshot.snapshot_id.into());
            }
        }
        self.manifest(manifests[0].spec_id, manifests[0].has_deletes, entries)
    }
}

fn content_bytes(file: &DataFile, kind: &DeleteKind) -> u64 {
    if let DeleteKind::Vector { size, .. } = kind { *size } else { file.size }
}

fn summary(
    commit: &PreparedCommit<'_>,
    dangling: &[Arc<DeleteFile>],
    parent: Option<&Snapshot>,
) -> Properties {
    let transaction = commit.transaction;
    let positions = Vec::from_iter(transaction.row_deletes.iter().map(|deletes| &deletes.file));
    let operation = match (transaction.added.is_empty(), commit.removed.is_empty() && positions.is_empty()) {
        _ if transaction.is_compaction() => "replace",
        (false, true) if transaction.overwrite.is_none() => "append",
        (true, true) => "append",
        (true, false) => "delete",
        (false, _) => "overwrite",
    };
    let sum = |files: &[&DataFile], of: fn(&DataFile) -> u64| {
        files.iter().map(|file| of(file)).fold(0, u64::saturating_add)
    };
    let added: Vec<&DataFile> = transaction.added.iter().collect();
    let removed: Vec<&DataFile> = commit.removed.iter().map(|task| task.file.as_ref()).collect();
    let deletes = |by_value: bool| -> Vec<&DataFile> {
        dangling
            .iter()
            .filter(|delete| matches!(delete.kind, DeleteKind::Equality(_)) == by_value)
            .map(|delete| delete.file.as_ref())
            .collect()
    };
    let (rows, size) = (|file: &DataFile| file.rows, |file: &DataFile| file.size);
    let counts = [
        ("data-files", "deleted", added.len() as u64, removed.len() as u64),
        ("records", "deleted", sum(&added, rows), sum(&removed, rows)),
        (
            "files-size",
            "removed",
            sum(&added, size)
                + transaction.row_deletes.iter().map(|own| content_bytes(&own.file, &own.kind)).sum::<u64>(),
            dangling
                .iter()
                .map(|own| content_bytes(&own.file, &own.kind))
                .fold(sum(&removed, size), u64::saturating_add),
        ),
        ("delete-files", "removed", positions.len() as u64, dangling.len() as u64),
        ("position-deletes", "removed", sum(&positions, rows), sum(&deletes(false), rows)),
        ("equality-deletes", "removed", 0, sum(&deletes(true), rows)),
    ];
    let mut summary = transaction.info.summary.clone();
    summary
        .extend(transaction.info.user.clone().map(|user| (firesteel_lake::USER_PROPERTY.to_owned(), user)));
    summary.extend(
        transaction.replacement_mark().map(|mark| (firesteel_lake::REPLACED_PROPERTY.to_owned(), mark)),
    );
    for (name, verb, added, removed) in counts {
        let (total, before) = (format!("total-{name}"), |total: &str| {
            parent.map_or(Some(0u64), |parent| parent.summary.get(total)?.parse().ok())
        });
        let now = before(&total).and_then(|before| before.checked_add(added)?.checked_sub(removed));
        let own = [
            (format!("added-{name}"), Some(added).filter(|n| *n > 0)),
            (format!("{verb}-{name}"), Some(removed).filter(|n| *n > 0)),
            (total, now),
        ];
        summary.extend(own.into_iter().filter_map(|(key, count)| Some((key, count?.to_string()))));
    }
    let with_deletes = transaction.row_deletes.iter().map(|deletes| deletes.of.file.as_ref());
    let partitions: HashSet<_> =
        added.into_iter().chain(removed).chain(with_deletes).map(|file| file.partition_key()).collect();
    let own = [
        ("operation", operation.to_owned()),
        ("changed-partition-count", partitions.len().to_string()),
        ("engine-name", "firesteel".to_owned()),
        ("engine-version", env!("CARGO_PKG_VERSION").to_owned()),
    ];
    summary.extend(own.map(|(key, value)| (key.to_owned(), value)));

    // So Spark can go on from our checkpoint without repeating a batch.
    if let Some((app_id, version)) = &transaction.write_id {
        summary.insert(QUERY_ID.to_owned(), app_id.clone());
        summary.insert(EPOCH_ID.to_owned(), version.to_string());
    }
    summary
}
