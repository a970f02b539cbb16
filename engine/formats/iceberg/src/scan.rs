//! The live files of a snapshot, each with the delete files that apply to it.

use crate::manifest::{ManifestCodec, ManifestEntry, ManifestFile};
use crate::metadata::Snapshot;
use crate::name_mapping::NAME_MAPPING;
use crate::table::IcebergTable;
use firesteel_lake::error::damaged;
use firesteel_lake::{DeleteFile, DeleteKind, FileCache, FileScanTask, MappedField, Result, avro};
use firesteel_types::Condition;
use futures::FutureExt;
use std::collections::HashMap;
use std::sync::Arc;

static LISTS: FileCache<ManifestFile> = FileCache::new(10_000);
static MANIFESTS: FileCache<ManifestEntry> = FileCache::new(200_000);

impl IcebergTable {
    pub async fn manifests(&self, snapshot: Option<&Snapshot>) -> Result<Arc<[ManifestFile]>> {
        let Some(Snapshot { manifest_list: path, summary, .. }) = snapshot else { return Ok(Arc::default()) };
        let load = async {
            let records = self.io.read_avro(path).await?.into_iter();
            if records.len() == 0 && summary.get("added-data-files").is_some_and(|count| count != "0") {
                return Err(damaged(path, "it is empty, and its snapshot has files"));
            }
            records.map(|record| ManifestFile::of(record).map_err(|why| damaged(path, why))).collect()
        };
        LISTS.get(path, load).await
    }

    pub async fn read_manifest(&self, manifest: &ManifestFile) -> Result<Vec<avro::Value>> {
        self.io
            .read_manifest(&manifest.path, &manifest.record, &["added_files_count", "existing_files_count"])
            .await
    }

    /// For each manifest its live files.
    pub async fn entries(&self, manifests: &[ManifestFile]) -> Result<Vec<Arc<[ManifestEntry]>>> {
        let load = async |manifest: &ManifestFile| {
            let damaged = |why| damaged(&manifest.path, why);
            let codec = ManifestCodec::new(&self.metadata, &self.types, manifest.spec_id).map_err(damaged)?;
            let records =
                if manifest.may_have_live_files() { self.read_manifest(manifest).await? } else { Vec::new() };
            manifest.live(records).iter().map(|entry| codec.decode(entry).map_err(damaged)).collect()
        };
        // A manifest from before version 3 gets its row ids from a later list.
        let keys = Vec::from_iter(
            manifests.iter().map(|manifest| format!("{} {:?}", manifest.path, manifest.first_row_id())),
        );
        firesteel_lake::all(
            manifests
                .iter()
                .zip(&keys)
                .map(|(manifest, key)| MANIFESTS.get(key, load(manifest)).boxed())
                .collect(),
        )
        .await
    }

    /// With `added_by`, only those that this snapshot has added.
    pub async fn plan_files(
        &self,
        snapshot: Option<&Snapshot>,
        added_by: Option<i64>,
    ) -> Result<Arc<[FileScanTask]>> {
        let refused =
            |what: &str| Condition::unsupported(format!("reading {}, which has {what},", self.name));
        match (&self.limits.unreadable, self.metadata.format_version) {
            (Some(what), _) => return Err(refused(what)),
            (None, version @ 4..) => return Err(refused(&format!("the format version {version}"))),
            _ => {}
        }
        let is_wanted = |id: Option<i64>| added_by.is_none() || id.is_none() || id == added_by;
        let mut manifests = self.manifests(snapshot).await?.to_vec();
        manifests.retain(|manifest| is_wanted(manifest.record.get("added_snapshot_id").long()));
        let entries = self.entries(&manifests).await?;
        let entries = entries.iter().flat_map(|entries| entries.iter());
        let entries: Vec<&ManifestEntry> = entries.filter(|entry| is_wanted(entry.snapshot_id)).collect();
        if let Some(what) = entries.iter().find_map(|entry| entry.unsupported.as_ref()) {
            return Err(refused(what));
        }
        let mapping = self
            .metadata
            .properties
            .get(NAME_MAPPING)
            .map(|json| serde_json::from_str::<Vec<MappedField>>(json));
        Ok(with_deletes(
            &entries,
            mapping.transpose().map_err(|error| damaged(NAME_MAPPING, error))?.map(Into::into),
        ))
    }
}

fn with_deletes(entries: &[&ManifestEntry], name_mapping: Option<Arc<[MappedField]>>) -> Arc<[FileScanTask]> {
    let (mut of_path, mut of_partition, mut global) =
        (HashMap::<_, Vec<_>>::new(), HashMap::<_, Vec<_>>::new(), Vec::new());
    for entry in entries {
        let Some(kind) = entry.deletes.clone() else { continue };
        let all = match (&kind, &entry.referenced) {
            (DeleteKind::Equality(_), _) if !entry.file.is_partitioned() => &mut global,
            (DeleteKind::Equality(_), _) | (_, None) => {
                of_partition.entry(entry.file.partition_key()).or_default()
            }
            (_, Some(path)) => of_path.entry(path).or_default(),
        };
        all.push(Arc::new(DeleteFile { file: Arc::clone(&entry.file), kind }));
    }
    let task = |entry: &&ManifestEntry| {
        let file = &entry.file;
        // A commit may delete rows of its own files by position, but not by value.
        let applies = |delete: &&Arc<DeleteFile>| match delete.kind {
            DeleteKind::Equality(_) => file.sequence_number < delete.file.sequence_number,
            _ => file.sequence_number <= delete.file.sequence_number,
        };
        let own =
            of_path.get(&file.path).into_iter().chain(of_partition.get(&file.partition_key())).flatten();
        let mut deletes: Vec<_> = own.chain(&global).filter(applies).cloned().collect();
        // A deletion vector has all earlier position deletes.
        if deletes.iter().any(|delete| matches!(delete.kind, DeleteKind::Vector { .. })) {
            deletes.retain(|delete| delete.kind != DeleteKind::Positions);
        }
        FileScanTask { file: Arc::clone(file), deletes, mask: None, name_mapping: name_mapping.clone() }
    };
    let mut tasks: Vec<_> = entries.iter().filter(|entry| entry.deletes.is_none()).map(task).collect();
    // Rows come in the order in which they were written.
    tasks.sort_by_key(|task| task.file.sequence_number);
    tasks.into()
}
