//! `VACUUM`: which files no version within the retention period needs.

use crate::actions::DeletionVectorDescriptor;
use crate::{CHANGE_DIRECTORY, DeltaError, DeltaLog, Result, now_ms, protocol};
use firesteel_sources::files::deletion_vector::DeletionVector;
use firesteel_sources::files::lake::LakeTable;
use futures::TryStreamExt;
use object_store::ObjectMeta;
use object_store::path::Path;
use std::collections::HashSet;

/// A file that the log has never named may belong to a write that still runs. It stays so long, whatever the retention.
const UNCOMMITTED_MS: i64 = 86_400_000;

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

    /// The files below the table that can go, if removed ones are kept so long.
    pub async fn unreferenced(&self, retention_ms: i64) -> Result<Vec<Path>> {
        // The files are listed first, so the snapshot knows each one that was committed by then.
        let objects: Vec<ObjectMeta> = self.store.list(Some(&self.root)).try_collect().await?;
        let snapshot = self.latest().await?.ok_or_else(|| self.no_table())?;
        protocol::check_writable(&snapshot.protocol, &crate::Metadata::default(), &self.shown())?;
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
        let mut inner_tables = LakeTable::find(&self.root, &objects);
        inner_tables.retain(|table| table.directory != self.root);
        let is_old =
            |file: &ObjectMeta| file.last_modified.timestamp_millis() < cutoff.min(now_ms() - UNCOMMITTED_MS);
        let can_go = |file: &ObjectMeta| {
            let path = &file.location;
            !needed.contains(path)
                && (expired.contains(path) || is_old(file))
                && !self.is_hidden(path)
                && !inner_tables.iter().any(|table| table.contains(path))
        };
        let mut paths: Vec<Path> = objects.into_iter().filter(can_go).map(|file| file.location).collect();
        paths.sort_unstable();
        Ok(paths)
    }

    /// The log, and what else users keep there, such as the checkpoints of streams.
    fn is_hidden(&self, path: &Path) -> bool {
        let is_hidden =
            |name: &str| name.starts_with(['_', '.']) && name != CHANGE_DIRECTORY && !name.contains('=');
        path == &self.root
            || path
                .prefix_match(&self.root)
                .is_none_or(|mut names| names.any(|name| is_hidden(name.as_ref())))
    }

    /// Whether the directory has files beside hidden ones.
    pub async fn has_data_files(&self) -> Result<bool> {
        let files = self.store.list(Some(&self.root));
        Ok(files.try_any(|file| std::future::ready(!self.is_hidden(&file.location))).await?)
    }

    pub async fn delete(&self, paths: Vec<Path>) -> Result<()> {
        Ok(self.storage().delete(paths.into_iter().map(String::from).collect()).await?)
    }

    /// Deletes the files whose names have the id of a write that has failed.
    pub async fn delete_files_of(&self, write_id: &str) -> Result<()> {
        let paths: Vec<Path> =
            self.store.list(Some(&self.root)).map_ok(|file| file.location).try_collect().await?;
        let is_own = |path: &Path| path.filename().is_some_and(|name| name.contains(write_id));
        self.delete(paths.into_iter().filter(is_own).collect()).await
    }
}
