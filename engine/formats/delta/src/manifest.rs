//! Symlink manifests, through which Hive, Presto and Athena read a version: a list of files for each partition.

use crate::{DeltaError, DeltaLog, Result, Snapshot, properties};
use futures::TryStreamExt;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStoreExt};
use std::collections::BTreeMap;

const DIRECTORY: &str = "_symlink_format_manifest";

impl DeltaLog {
    /// `directory` names the directory of a partition column's value.
    pub async fn write_manifests(
        &self,
        snapshot: &Snapshot,
        directory: fn(&str, Option<&str>) -> String,
    ) -> Result<()> {
        let metadata = &snapshot.metadata;
        if properties::column_mapping(metadata).is_some()
            || snapshot.files().any(|file| file.deletion_vector.is_some())
        {
            let message = "readers of manifests know neither column mapping nor deletion vectors";
            return Err(DeltaError::new("DELTA_UNSUPPORTED_MANIFEST_GENERATION", "0AKDC", message));
        }

        let root = self.root.clone().join(DIRECTORY);
        let mut manifests: BTreeMap<String, String> = BTreeMap::new();
        if metadata.partition_columns.is_empty() {
            manifests.insert(format!("{root}/manifest"), String::new());
        }
        for file in snapshot.files() {
            let names =
                metadata.partition_columns.iter().map(|key| directory(key, file.partition_value(key)) + "/");
            let lines = manifests.entry(format!("{root}/{}manifest", String::from_iter(names))).or_default();
            lines.push_str(&Self { root: self.resolve(&file.path)?, ..self.clone() }.shown());
            lines.push('\n');
        }

        let old: Vec<ObjectMeta> = self.store.list(Some(&root)).try_collect().await?;
        let stale =
            old.into_iter().map(|file| file.location).filter(|path| !manifests.contains_key(path.as_ref()));
        let stale = stale.collect();
        for (path, lines) in manifests {
            self.store.put(&Path::parse(path).map_err(DeltaError::storage)?, lines.into()).await?;
        }
        self.delete(stale).await
    }
}
