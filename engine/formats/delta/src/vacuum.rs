//! `VACUUM`: which files no version within the retention period needs.

use crate::actions::DeletionVectorDescriptor;
use crate::schema::DeltaSchema;
use crate::{Action, CHANGE_DIRECTORY, DeltaError, DeltaLog, Result, Snapshot, now_ms, protocol};
use firesteel_lake::orphans::{TableDirectory, is_hidden};
use firesteel_sources::files::deletion_vector::DeletionVector;
use futures::TryStreamExt;
use object_store::ObjectMeta;
use object_store::path::Path;
use std::collections::HashSet;

/// A data file that the log has never named may belong to a write that still runs. It stays so long, whatever the retention.
pub(crate) const UNCOMMITTED_MS: i64 = 86_400_000;

impl DeltaLog {
    pub(crate) fn deletion_vector_path(
        &self,
        descriptor: Option<&DeletionVectorDescriptor>,
    ) -> Result<Option<Path>> {
        match descriptor.map(|descriptor| self.deletion_vector(descriptor)).transpose()? {
            Some(DeletionVector::Stored { path, .. }) => {
                Path::parse(path).map(Some).map_err(DeltaError::storage)
            }
            _ => Ok(None),
        }
    }

    /// The change files and removed files of the commits between these times.
    async fn released_between(&self, latest: &Snapshot, from_ms: i64, to_ms: i64) -> Result<Vec<Path>> {
        let mut times = self.timestamps(latest).await?;
        times.retain(|_, time| (from_ms..=to_ms).contains(time));
        let Some((first, last)) = times.keys().next().zip(times.keys().last()) else { return Ok(Vec::new()) };

        let releases = |action: &Action| action.cdc.is_some() || action.remove.is_some();
        let mut paths = Vec::new();
        for commit in self.commits(&times, *first..=*last, releases).await? {
            for file in commit.actions.iter().flat_map(|action| &action.cdc) {
                paths.push(self.resolve(&file.path)?);
            }
            for file in commit.actions.iter().flat_map(|action| &action.remove) {
                paths.push(self.resolve(&file.path)?);
                paths.extend(self.deletion_vector_path(file.deletion_vector.as_ref())?);
            }
        }
        Ok(paths)
    }

    /// The files below the table that can go, if removed ones are kept so long.
    pub async fn unreferenced(&self, retention_ms: i64) -> Result<Vec<Path>> {
        // The files are listed first, so the snapshot knows each one that was committed by then.
        let objects: Vec<ObjectMeta> = self.store.list(Some(&self.root)).try_collect().await?;
        let snapshot = self.latest().await?.ok_or_else(|| self.no_table())?;
        protocol::check_writable(&snapshot.protocol, &self.shown())?;
        let cutoff = now_ms().saturating_sub(retention_ms);
        let (mut needed, mut expired) = (HashSet::new(), HashSet::new());
        for file in snapshot.files() {
            needed.insert(self.resolve(&file.path)?);
            needed.extend(self.deletion_vector_path(file.deletion_vector.as_ref())?);
        }
        for file in snapshot.tombstones.values() {
            let paths = if file.deletion_timestamp > Some(cutoff) { &mut needed } else { &mut expired };
            paths.insert(self.resolve(&file.path)?);
            paths.extend(self.deletion_vector_path(file.deletion_vector.as_ref())?);
        }
        // A snapshot knows no change files, and a checkpoint forgets old tombstones. Only their commits
        // tell such files from those of a running write.
        if retention_ms < UNCOMMITTED_MS {
            expired.extend(self.released_between(&snapshot, now_ms() - 2 * UNCOMMITTED_MS, cutoff).await?);
        }

        let is_old = |file: &ObjectMeta| {
            let is_data = matches!(file.location.extension(), Some("parquet" | "bin"));
            let limit = if is_data { cutoff.min(now_ms() - UNCOMMITTED_MS) } else { cutoff };
            file.last_modified.timestamp_millis() < limit
        };

        let partitions =
            DeltaSchema::of(&snapshot.metadata).map(|schema| schema.partition_keys()).unwrap_or_default();
        let directory = TableDirectory {
            root: &self.root,
            is_local: self.is_local(),
            partition_names: partitions.iter().map(String::as_str).collect(),
            change_directory: Some(CHANGE_DIRECTORY),
        };
        Ok(directory.orphans(objects, &needed, |file| expired.contains(&file.location) || is_old(file)))
    }

    /// Whether the directory has files beside hidden ones.
    pub async fn has_data_files(&self) -> Result<bool> {
        let files = self.store.list(Some(&self.root));
        let may_be_own = |name: &str| name == CHANGE_DIRECTORY || name.contains('=');
        Ok(files
            .try_any(|file| std::future::ready(!is_hidden(&self.root, &file.location, may_be_own)))
            .await?)
    }

    pub async fn delete(&self, paths: Vec<Path>) -> Result<()> {
        Ok(self.storage().delete(paths.into_iter().map(String::from).collect()).await?)
    }
}
