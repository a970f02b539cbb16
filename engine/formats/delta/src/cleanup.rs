//! Log cleanup: after a checkpoint, the commits and checkpoints go that no version within the retention needs.

use crate::log::LogSegment;
use crate::properties::{self, DAY_MS, LOG_RETENTION};
use crate::{DeltaLog, Metadata, Result, now_ms};
use futures::TryStreamExt;
use object_store::ObjectMeta;
use std::future::ready;

/// A cleanup lists the whole log, so it waits until this part of the retention is overdue.
const OVERDUE_DIVISOR: i64 = 30;

/// Also of a checksum, and of Hadoop's checksum of any of them.
fn version_of(file: &ObjectMeta) -> Option<u64> {
    let digits = file.location.filename()?.trim_start_matches('.').split('.').next()?;
    digits.parse().ok().filter(|_| digits.len() == 20)
}

/// The checkpoint from which the version is read that was the newest at the cutoff.
fn first_needed(segment: &LogSegment, cutoff_ms: i64) -> Option<u64> {
    let expired =
        segment.commits.iter().take_while(|(_, file)| file.last_modified.timestamp_millis() <= cutoff_ms);
    let (newest, _) = expired.last()?;
    segment.checkpoints.range(..=newest).next_back().map(|(version, _)| *version)
}

impl DeltaLog {
    pub(crate) async fn clean_up(&self, metadata: &Metadata) -> Result<()> {
        let Some(retention_ms) = properties::log_retention_ms(metadata) else { return Ok(()) };
        let cutoff_ms = now_ms().saturating_sub(retention_ms);
        let directory = self.directory();
        let is_own = |file: &ObjectMeta| {
            file.location.parts_count() == directory.parts_count() + 1 && version_of(file).is_some()
        };
        let mut listing = self.store.list(Some(&directory)).try_filter(|file| ready(is_own(file)));

        // An object store lists the oldest version first.
        let Some(first) = listing.try_next().await? else { return Ok(()) };
        let is_overdue = first.last_modified.timestamp_millis()
            <= cutoff_ms.saturating_sub(retention_ms / OVERDUE_DIVISOR);
        if !(is_overdue || self.is_local()) || self.is_kept_for_sync(metadata).await? {
            return Ok(());
        }

        let mut files: Vec<ObjectMeta> = listing.try_collect().await?;
        files.push(first);
        let Some(needed) = first_needed(&LogSegment::of(files.clone()), cutoff_ms) else { return Ok(()) };
        // The versions before this one may need features that were dropped. They go all at once, or not at all.
        let protected = properties::get(metadata, "delta.requireCheckpointProtectionBeforeVersion");
        if protected.is_some_and(|version| version.parse().map_or(true, |version: u64| needed < version)) {
            return Ok(());
        }
        files.retain(|file| version_of(file) < Some(needed));

        // Replays begin at these. Once they are gone, nobody meets a gap among the others.
        let is_start = |file: &ObjectMeta| {
            version_of(file) == Some(0)
                || file.location.filename().is_some_and(|name| name.contains(".checkpoint."))
        };
        let (starts, others): (Vec<_>, Vec<_>) = files.into_iter().partition(is_start);
        // With protected checkpoints the protocol asks for the commits to go first.
        let order = if protected.is_some() { [others, starts] } else { [starts, others] };
        for files in order {
            self.delete(files.into_iter().map(|file| file.location).collect()).await?;
        }
        Ok(())
    }

    /// Release 0.3 has promised that a sync's versions stay until its owner says otherwise.
    async fn is_kept_for_sync(&self, metadata: &Metadata) -> Result<bool> {
        let checkpoints = self.root.clone().join(firesteel_lake::SYNC_DIRECTORY);
        let has_bad_messages = self.root.as_ref().ends_with(firesteel_lake::SYNC_ERRORS_SUFFIX);
        Ok(properties::get(metadata, LOG_RETENTION).is_none()
            && (has_bad_messages || !self.storage().children(checkpoints.as_ref()).await?.is_empty()))
    }

    /// A writer that has stalled for longer than the retention may take a number that a cleanup has freed. No
    /// reader would see its commit. Only with a short retention is that worth a request.
    pub(crate) async fn is_cleaned_past(&self, metadata: &Metadata, version: u64) -> Result<bool> {
        let is_short = properties::log_retention_ms(metadata).is_some_and(|retention| retention < DAY_MS);
        Ok(is_short && self.list(0).await?.earliest() > Some(version))
    }
}
