//! Whether a transaction can still commit after others have.

use crate::{ChangeKind, FileScanTask, LakeError, LakeTable, Result, SnapshotInfo, Transaction};
use firesteel_types::Condition;
use futures::FutureExt;
use std::collections::{HashMap, HashSet};

/// What one commit, or a run of commits, has done since a transaction's base.
#[derive(Default)]
pub struct WinningCommit {
    /// Its version, operation and writer, for the error.
    pub description: String,
    /// What it has done that conflicts whatever the files are.
    pub conflict: Option<(LakeError, &'static str)>,
    /// The files with new rows. Those of a compaction are not among them.
    pub added: Vec<FileScanTask>,
    /// The files of the base that are gone, or have lost rows.
    pub removed: Vec<FileScanTask>,
}

impl WinningCommit {
    /// All commits between two versions as one. The snapshots between them may have expired.
    pub async fn between(base: &dyn LakeTable, now: &dyn LakeTable) -> Result<Self> {
        let before = base.files().await?;
        let after = now.files().await?;

        let live: HashMap<&str, _> = after.iter().map(|task| (path(task), task)).collect();
        let has_changed =
            |task: &&FileScanTask| live.get(path(task)).is_none_or(|now| deletes(now) != deletes(task));
        let removed = Vec::from_iter(before.iter().filter(has_changed).cloned());

        let known: HashSet<&str> = before.iter().map(path).collect();
        let mut added = Vec::from_iter(after.iter().filter(|task| !known.contains(path(task))).cloned());

        // Only the commits tell a compaction of the base's files from new rows.
        if !removed.is_empty()
            && let Some(since) = base.snapshot_id()
            && let Some(snapshots) = snapshots_after(now, since).await?
        {
            let changes =
                crate::all(snapshots.iter().map(|snapshot| now.change_of(snapshot.id).boxed()).collect());
            let (compactions, others): (Vec<_>, Vec<_>) =
                changes.await?.into_iter().partition(|(kind, _)| *kind == ChangeKind::Compaction);
            let compacted: HashSet<&str> =
                compactions.iter().flat_map(|(_, files)| files.iter()).map(path).collect();

            // New rows that were compacted since count with the files in which they came.
            if !compacted.is_empty() {
                added.retain(|task| !compacted.contains(path(task)));
                let arrived = others.iter().flat_map(|(_, files)| files.iter());
                added.extend(arrived.filter(|task| !live.contains_key(path(task))).cloned());
            }
        }

        Ok(Self { description: describe(now, base.snapshot_id()).await, conflict: None, added, removed })
    }

    fn conflict_with(&self, own: &Transaction) -> Option<(LakeError, &'static str)> {
        let is_serializable = own.base().format().rules().is_serializable;
        let is_overwritten = |files| !own.overwritten(files).is_ok_and(|files| files.is_empty());
        let [reads_added, reads_removed] = [&self.added, &self.removed].map(|files| {
            !files.is_empty()
                && (own.reads.iter().any(|reads| reads(files)) || is_serializable && is_overwritten(files))
        });
        let removed: HashSet<&str> = self.removed.iter().map(path).collect();

        if self.conflict.is_some() {
            self.conflict
        } else if reads_added {
            Some((LakeError::ConcurrentAppend, "has added files that this statement would have read"))
        } else if reads_removed && (is_serializable || own.overwrite.is_some()) {
            // An overwrite would bring their rows back.
            Some((LakeError::ConcurrentDeleteRead, "has removed files that this statement has read"))
        } else if own.changed_files().any(|task| removed.contains(path(task))) {
            Some((LakeError::ConcurrentDeleteDelete, "has removed files that this statement removes, too"))
        } else {
            None
        }
    }
}

fn path(task: &FileScanTask) -> &str {
    &task.file.path
}

fn deletes(task: &FileScanTask) -> HashSet<&str> {
    task.deletes.iter().map(|delete| delete.file.path.as_str()).collect()
}

/// The newest few snapshots after `since`.
async fn describe(table: &dyn LakeTable, since: Option<i64>) -> String {
    let history = table.history(4).await.unwrap_or_default();
    let described = history.iter().take_while(|snapshot| Some(snapshot.id) != since).map(|snapshot| {
        let time = chrono::DateTime::from_timestamp_millis(snapshot.timestamp_ms).unwrap_or_default();
        let writer = snapshot.writer.iter().map(|writer| format!(" by {writer}")).collect::<String>();
        format!("snapshot {} ({}{writer} at {time})", snapshot.id, snapshot.operation)
    });
    described.reduce(|later, earlier| format!("{later} or {earlier}")).unwrap_or("a rollback".to_owned())
}

pub(crate) async fn check_conflicts(
    own: &Transaction,
    now: &dyn LakeTable,
    checked: Option<i64>,
) -> Result<()> {
    let can_conflict =
        now.format().rules().is_serializable || !own.reads.is_empty() || own.changed_files().next().is_some();
    if !can_conflict || now.snapshot_id() == checked {
        return Ok(());
    }

    for winner in now.winning_commits(own, checked).await? {
        if let Some((error, what)) = winner.conflict_with(own) {
            return Err(lost_race(now, error, &format!("{} {what}", winner.description)));
        }
    }
    Ok(())
}

pub fn lost_race(table: &dyn LakeTable, error: LakeError, why: &str) -> Condition {
    let name = table.name();
    let message =
        format!("another writer of {name} was faster: {why}. Nothing was changed; run the statement again");
    table.format().condition(error, message)
}

/// The newest first. `None` unless they all follow on that snapshot, which itself may have expired.
pub async fn snapshots_after(table: &dyn LakeTable, id: i64) -> Result<Option<Vec<SnapshotInfo>>> {
    if table.snapshot_id() == Some(id) {
        return Ok(Some(Vec::new()));
    }
    let mut limit = 2usize;
    loop {
        let mut history = table.history(limit).await?;
        match history.iter().position(|snapshot| snapshot.parent_id == Some(id)) {
            Some(at) => {
                history.truncate(at + 1);
                return Ok(Some(history));
            }
            None if history.len() < limit => return Ok(None),
            None => limit = limit.saturating_mul(8),
        }
    }
}
