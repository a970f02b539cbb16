//! The steps of one write: prepare, commit, abandon.

use super::error::{CommitError, StorageError};
use super::journal::{Decision, Journal, Overwritten, additions, directories_of, relocate};
use super::layout::{
    ABORTED, COMMITTED, CONTROL_DIRECTORY, DECISION, JOURNAL, MARKER, STAGING, SUCCESS, WRITES, WriteName,
    WriteState, ancestors, control_path, file_name, is_control, join, parent, relative, split_record_path,
};
use super::lock::{self, Acquired, CommitLock};
use super::record::WriteRecord;
use super::scope::listed_directories;
use super::storage::{AT_ONCE, Entry, Result, Storage, is_file};
use super::{Directory, DirectoryWrite, IfExists, OverwriteScope};
use bytes::Bytes;
use futures::StreamExt;
use futures::future::{BoxFuture, OptionFuture};
use futures::stream::FuturesUnordered;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

const PREPARE_TRIES: u32 = 20;

/// How long writes wait for each other. No value can make the protocol unsafe: a short lease only aborts more slow commits.
#[derive(Debug, Clone, Copy)]
pub struct Timing {
    /// How often a commit shows that it is alive.
    pub heartbeat: Duration,
    /// A commit that is silent for so long is finished or undone by the next one.
    pub lease: Duration,
    /// The first pause of a write that waits.
    pub poll: Duration,
    /// The files of a write that is silent for so long are deleted.
    pub retention: Duration,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            heartbeat: Duration::from_secs(2),
            lease: Duration::from_secs(10),
            poll: Duration::from_millis(20),
            retention: Duration::from_secs(24 * 3600),
        }
    }
}

/// What has to succeed together with a commit, such as a change in a catalog. It runs under the lock, when the new files are in their
/// places and the old ones are still there.
pub type LastStep<'a> = BoxFuture<'a, Vote>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Vote {
    Abort,
    /// The step can be undone, should the commit fail all the same.
    Commit,
    /// It cannot.
    Insist,
}

/// One write to a directory.
pub struct DirectoryCommitter {
    storage: Arc<dyn Storage>,
    directory: Directory,
    timing: Timing,
}

/// How far a commit came before its decision.
struct Progress {
    wanted: Decision,
    insists: bool,
    error: Option<StorageError>,
    deleted_success_marker: bool,
    /// Whether a file may still arrive in the target.
    has_unanswered_copy: bool,
}

impl DirectoryCommitter {
    pub fn new(storage: Arc<dyn Storage>, directory: Directory, timing: Timing) -> Self {
        Self { storage, directory, timing }
    }

    fn record(&self) -> WriteRecord<'_> {
        WriteRecord { storage: self.storage.as_ref(), target: self.target(), name: &self.directory.name }
    }

    fn target(&self) -> &str {
        self.directory.target.path.as_ref()
    }

    fn write(&self) -> &DirectoryWrite {
        &self.directory.target.write
    }

    fn overwrites_all(&self) -> bool {
        matches!(&self.write().overwrite, OverwriteScope::Within(names) if names.is_empty())
    }

    /// Creates the record of the write, and deletes what writes have left that were killed long ago.
    pub async fn prepare(&self) -> Result<(), CommitError> {
        let (created, has_company) = futures::join!(self.create_record(), self.may_have_company());
        created.map_err(|source| CommitError::NotWritable { target: self.directory.shown(), source })?;

        if has_company && let Err(error) = self.sweep().await {
            tracing::warn!("what earlier writes have left in {} stays: {error}", self.directory.shown());
        }
        Ok(())
    }

    async fn create_record(&self) -> Result<()> {
        let record = self.record();
        let success_marker = record.file(SUCCESS);
        // A write for a new table has just found nothing at its path, which a store is not asked again.
        let is_checked = self.storage.is_object_store() && self.write().if_exists != IfExists::Write;
        for tries in 1.. {
            self.storage
                .open_target(self.target(), vec![record.directory()], self.overwrites_all() || is_checked)
                .await?;
            let (marked, staged) =
                futures::join!(lock::renew(record), self.storage.write(&success_marker, Bytes::new()));
            match marked.and(staged) {
                // A write that has just ended has deleted the directory, because it was empty.
                Err(error)
                    if error.is_not_found() && !self.storage.is_object_store() && tries < PREPARE_TRIES => {}
                Err(error) => return Err(error),
                Ok(()) => break,
            }
        }
        Ok(())
    }

    /// Whether other writes may have files in the control directory. A disk is swept without asking.
    async fn may_have_company(&self) -> bool {
        let has_others = async |area: &str| {
            let names = self.storage.children(&control_path(self.target(), area)).await;
            !names.is_ok_and(|names| names.iter().all(|name| name == self.directory.name.as_str()))
        };
        !self.storage.is_object_store()
            || futures::join!(has_others(STAGING), has_others(WRITES)) != (false, false)
    }

    pub async fn is_prepared(&self) -> Result<bool> {
        Ok(self.storage.size(&self.record().file(MARKER)).await?.is_some())
    }

    pub async fn renew(&self) -> Result<bool, CommitError> {
        let renewed = async {
            let is_prepared = self.is_prepared().await?;
            if is_prepared {
                lock::renew(self.record()).await?;
            }
            Ok(is_prepared)
        };
        renewed.await.map_err(|source| CommitError::NotWritable { target: self.directory.shown(), source })
    }

    async fn sweep(&self) -> Result<()> {
        let (storage, staging) = (self.storage.as_ref(), control_path(self.target(), STAGING));
        // Listed first: a record is older than its staging directory.
        let mut orphans = storage.children(&staging).await?;
        let entries = storage.list(&control_path(self.target(), WRITES)).await?;
        let writes = WriteState::all_in(&entries);
        // Clocks of machines differ, so the age is measured against this write's own files.
        let Some(own) = writes.iter().find(|write| self.record().is(write)) else { return Ok(()) };
        for write in &writes {
            orphans.remove(write.name.as_str());
            let age = own.last_change().duration_since(write.last_change()).unwrap_or_default();
            if write != own && age >= self.timing.retention {
                let record = WriteRecord::of(storage, write);
                tracing::info!("deleting what a killed write has left at {}", record.directory());
                if !write.is_finished() || write.has(ABORTED) {
                    record.recover(Decision::Overtaken { by: self.write().id.clone() }).await?;
                }
                record.remove().await?;
            }
        }
        // What tasks wrote after their write had ended, and directories whose deletion was interrupted.
        let mut doomed: BTreeSet<String> = orphans.iter().map(|name| join(&staging, name)).collect();
        let strays = entries.iter().filter(|entry| split_record_path(&entry.path).is_none());
        let strays = strays.map(|entry| parent(&entry.path)).filter(|path| file_name(parent(path)) == WRITES);
        doomed.extend(strays.map(str::to_owned));
        for directory in doomed {
            storage.delete_tree(&directory).await?;
        }
        Ok(())
    }

    /// Makes the staged files part of the table, and deletes those that they replace. With `attempts`, tasks wrote into directories named
    /// by their attempts, and only these count.
    ///
    /// On a disk it may be repeated, also while another process is still at it; all get the same outcome.
    pub async fn commit(&self, attempts: Option<&[String]>) -> Result<(), CommitError> {
        self.commit_with(attempts, Box::pin(async { Vote::Commit })).await
    }

    /// As [`Self::commit`], but only once, and only if the step agrees.
    pub async fn commit_with(
        &self,
        attempts: Option<&[String]>,
        step: LastStep<'_>,
    ) -> Result<(), CommitError> {
        let (outcome, lost_success_marker) = self.commit_once(attempts, Some(step)).await;
        if lost_success_marker && let Err(error) = self.restore_success_marker().await {
            tracing::warn!("{}/{SUCCESS} could not be restored: {error}", self.directory.shown());
        }
        outcome
    }

    /// Also returns whether it may have deleted the `_SUCCESS` of a later commit.
    async fn commit_once(
        &self,
        attempts: Option<&[String]>,
        step: Option<LastStep<'_>>,
    ) -> (Result<(), CommitError>, bool) {
        let lock = CommitLock::new(self.record(), &self.write().id, self.timing);
        let steps = async {
            let mut progress = Progress {
                wanted: Decision::Abort,
                insists: false,
                error: None,
                deleted_success_marker: false,
                has_unanswered_copy: false,
            };
            match self.apply(&lock, attempts, &mut progress).await {
                Ok(wanted) => progress.wanted = wanted,
                Err(error) => progress.error = Some(error),
            }
            if let Some(step) = step.filter(|_| progress.wanted == Decision::Commit) {
                match step.await {
                    Vote::Abort => progress.wanted = Decision::Abort,
                    vote => progress.insists = vote == Vote::Insist,
                }
            }
            self.conclude(progress).await
        };
        tokio::select! {
            outcome = steps => outcome,
            never = lock.heartbeat() => match never {},
        }
    }

    /// All that can be undone. Returns the decision that this process proposes.
    async fn apply(
        &self,
        lock: &CommitLock<'_>,
        attempts: Option<&[String]>,
        progress: &mut Progress,
    ) -> Result<Decision> {
        let record = self.record();
        let planned = self.plan(lock, attempts).await;
        let mut sizes = FileSizes::new();
        let mut is_undecided = false;
        let journal = match planned {
            // Only the driver commits there. If it is overtaken after this look, it finds its staged files gone.
            Ok(Planned::Journal(journal, staged)) if self.storage.is_object_store() => {
                let (earlier, decision) = futures::join!(record.create(JOURNAL, &journal), record.decision());
                sizes = staged;
                is_undecided = matches!(decision, Ok(None));
                earlier?.unwrap_or(journal)
            }
            Ok(Planned::Journal(journal, _)) => record.create(JOURNAL, &journal).await?.unwrap_or(journal),
            // Another executor may be ahead with this write, and what this one found was its work.
            other => match (record.journal().await, other) {
                (Ok(Some(journal)), _) => journal,
                (_, Err(error)) | (Err(error), _) => return Err(error),
                (Ok(None), Ok(Planned::Exists(file))) => return Ok(Decision::Exists { file }),
                (Ok(None), Ok(_)) => return Ok(Decision::Abort),
            },
        };
        let control = [control_path(self.target(), WRITES), join(self.target(), CONTROL_DIRECTORY)];
        self.storage.sync(control.to_vec()).await?;
        if !is_undecided && let Some(decision) = record.decision().await? {
            return Ok(decision);
        }
        if journal.had_success_marker {
            progress.deleted_success_marker = true;
            self.storage.delete(record.in_target([SUCCESS])).await?;
        }
        self.storage.sync(vec![self.target().to_owned()]).await?;
        self.place(&journal, &sizes, progress).await?;
        let directories = directories_of(journal.adds.keys().map(String::as_str));
        self.storage.sync(record.in_target(directories)).await?;
        Ok(Decision::Commit)
    }

    /// Takes the lock, and finds out what the commit changes.
    async fn plan(&self, lock: &CommitLock<'_>, attempts: Option<&[String]>) -> Result<Planned> {
        let (record, write) = (self.record(), self.write());
        let staging = record.staging();
        // On a disk the files are synced first, which must not keep others waiting.
        let announce = OptionFuture::from(self.storage.is_object_store().then(|| lock.announce()));
        let replaces_file = async {
            Result::<_>::Ok(self.overwrites_all() && is_file(self.storage.as_ref(), self.target()).await?)
        };
        let (staged, announced, replaces_file) =
            futures::join!(self.storage.list(&staging), announce, replaces_file);
        let staged = staged?;
        let announced = announced.transpose()?;

        // After the listing, because whoever deletes a write deletes its record first. Taking the lock checks the same.
        if announced.is_none() {
            match record.state().await? {
                Some(own) if own.has(JOURNAL) || own.has(DECISION) => return Ok(Planned::Superseded),
                Some(own) if own.has(MARKER) => {}
                _ => return Err(StorageError::StagingGone),
            }
        }

        let adds = additions(staged.iter().map(|file| relative(&staging, &file.path)), attempts)?;
        let adds = relocate(adds, write)?;
        self.storage.sync(adds.values().map(|from| join(&staging, from)).collect()).await?;

        let listed = listed_directories(self.storage.as_ref(), self.target(), write, &adds).await?;
        let lists_target = listed.contains("");
        let mut partitions = directories_of(adds.keys().map(String::as_str));
        partitions.extend(listed.iter().flat_map(|directory| ancestors(directory)));
        // A listing shows the writes to all that it lists.
        partitions.retain(|directory| !ancestors(directory).any(|above| listed.contains(above)));

        let listed = record.in_target(listed.iter().map(String::as_str));
        let Acquired::Locked(existing) =
            lock.acquire(announced, record.in_target(partitions), &listed).await?
        else {
            return Ok(Planned::Superseded);
        };
        if let Some(file) = existing.last().filter(|_| write.if_exists != IfExists::Write) {
            return Ok(Planned::Exists(relative(self.target(), &file.path).to_owned()));
        }

        let success_marker = join(self.target(), SUCCESS);
        let had_success_marker = match lists_target {
            true => existing.iter().any(|file| file.path == success_marker),
            false => self.storage.size(&success_marker).await?.is_some(),
        };
        let mut removes = self.removals(existing, &adds).await?;
        removes.extend(replaces_file?.then(String::new));

        let journal =
            Journal { adds, removes, had_success_marker, writes_success_marker: write.success_marker };
        Ok(Planned::Journal(journal, staged.into_iter().map(|file| (file.path, file.size)).collect()))
    }

    async fn removals(
        &self,
        mut existing: Vec<Entry>,
        adds: &BTreeMap<String, String>,
    ) -> Result<Vec<String>> {
        let overwritten = Overwritten::new(self.write(), adds);
        let new_directories = directories_of(adds.keys().map(String::as_str));
        let mut removes = Vec::new();
        while let Some(entry) = existing.pop() {
            let path = relative(self.target(), &entry.path);
            if adds.contains_key(path) {
                return Err(StorageError::NameTaken { path: path.to_owned() });
            }
            if overwritten.removes(path, entry.is_link) {
                if entry.is_link && new_directories.contains(path) {
                    return Err(StorageError::Link { path: format!("/{}", entry.path) });
                }
                removes.push(path.to_owned());
            } else if entry.is_link && file_name(path).contains('=') {
                // A partition on another disk, of which a part may be replaced.
                let behind = self.storage.list(&entry.path).await?;
                existing.extend(behind.into_iter().filter(|entry| !is_control(&entry.path)));
            }
        }
        let parents: BTreeSet<&str> = removes.iter().map(|path| parent(path)).collect();
        self.storage.check_writable(self.record().in_target(parents)).await?;

        Ok(removes)
    }

    /// After an error it starts no more copies, but waits for those under way: they must not arrive after the undo.
    ///
    /// Completing multipart uploads would spare the copies. But a write that recovers this one, also of an older release, fences it by
    /// deleting the staged files, and that stops no upload.
    async fn place(&self, journal: &Journal, sizes: &FileSizes, progress: &mut Progress) -> Result<()> {
        let staging = self.record().staging();
        let (mut waiting, mut running, mut outcome) = (journal.adds.iter(), FuturesUnordered::new(), Ok(()));
        loop {
            while outcome.is_ok()
                && running.len() < AT_ONCE
                && let Some((to, from)) = waiting.next()
            {
                let (from, to) = (join(&staging, from), join(self.target(), to));
                running.push(async move { self.storage.place(&from, &to, sizes.get(&from).copied()).await });
            }
            let Some(placed) = running.next().await else { return outcome };
            progress.has_unanswered_copy |= placed.as_ref().is_err_and(StorageError::is_unanswered);
            outcome = outcome.and(placed);
        }
    }

    /// Decides, and carries out the decision that counts.
    async fn conclude(&self, progress: Progress) -> (Result<(), CommitError>, bool) {
        let Progress { wanted, insists, mut error, deleted_success_marker, has_unanswered_copy } = progress;
        let (record, target) = (self.record(), self.directory.shown());
        let mut earlier = record.create(DECISION, &wanted).await;
        if wanted == Decision::Commit
            && let Err(unclear) = earlier
        {
            // The store may have taken it. Proposing the opposite settles the question either way.
            error = Some(unclear);
            earlier = record.decide(if insists { Decision::Commit } else { Decision::Abort }).await.map(Some);
        }
        let earlier = match earlier {
            Ok(earlier) => earlier,
            Err(source) => {
                // Another executor has ended the write, and its record is gone.
                let lost_success_marker = deleted_success_marker && source.is_not_found();
                let source = error.unwrap_or(source);
                let error = match wanted {
                    Decision::Commit => CommitError::Unknown { target, source },
                    _ => CommitError::Failed { target, source },
                };
                return (Err(error), lost_success_marker);
            }
        };
        let lost_success_marker = deleted_success_marker && earlier.is_some();
        let decision = earlier.unwrap_or(wanted);
        let mut settled = record.settle(&decision).await;
        if settled.is_err() && decision == Decision::Commit && self.storage.is_object_store() {
            // Somebody who is told of an error may write the rows again.
            settled = record.settle(&decision).await;
        }
        let released = async {
            if decision != Decision::Commit && !has_unanswered_copy && self.storage.is_object_store() {
                // No file can arrive any more, so readers need not be told to ignore them.
                self.storage.delete(vec![record.file(JOURNAL)]).await?;
            }
            record.release(&decision).await
        };
        // The table is right in any case, and `abandon` or the next write tries again.
        if settled.is_ok()
            && let Err(error) = released.await
        {
            tracing::warn!("the lock of {target} could not be released: {error}");
        }
        let outcome = match (decision.clone(), settled) {
            (Decision::Commit, Ok(Some(_))) => Ok(()),
            (Decision::Commit, Ok(None)) => {
                Err(CommitError::Unknown { target, source: StorageError::StagingGone })
            }
            (Decision::Commit, Err(source)) => Err(CommitError::Unfinished { target, source }),
            (Decision::Exists { .. }, _) if self.write().if_exists == IfExists::Skip => Ok(()),
            (Decision::Exists { file }, _) => Err(CommitError::Exists { target, file }),
            (Decision::Overtaken { by }, _) => Err(CommitError::Overtaken { target, by }),
            (Decision::Abort, _) => match error {
                Some(source) => Err(CommitError::Failed { target, source }),
                None => Err(CommitError::Cancelled { target }),
            },
        };
        (outcome, lost_success_marker)
    }

    /// Deleting `_SUCCESS` is the one step that cannot be fenced: a writer that stood still before it deletes the marker of the write that
    /// overtook it. An empty commit puts it back under the lock.
    async fn restore_success_marker(&self) -> Result<(), CommitError> {
        let names = self.storage.children(self.target()).await.unwrap_or_default();
        if names.contains(SUCCESS) || names.iter().all(|name| name == CONTROL_DIRECTORY) {
            return Ok(());
        }
        let mut directory = Directory { name: WriteName::random(), ..self.directory.clone() };
        let write = &mut directory.target.write;
        (write.overwrite, write.if_exists, write.success_marker) =
            (OverwriteScope::Nothing, IfExists::Write, true);
        let empty = Self::new(Arc::clone(&self.storage), directory, self.timing);
        let restored = async {
            empty.prepare().await?;
            empty.commit_once(None, None).await.0
        };
        let restored = restored.await;
        let ended = empty.abandon().await;
        restored.and(ended.map_err(|source| CommitError::Failed { target: self.directory.shown(), source }))
    }

    /// Ends the write in whatever state it is. One that is not committed by now never will be.
    pub async fn abandon(&self) -> Result<()> {
        let record = self.record();
        let staging = record.staging();
        let staged = OptionFuture::from(self.storage.is_object_store().then(|| self.storage.list(&staging)));
        let (state, staged) = futures::join!(record.state(), staged);
        let state = state?;
        if let Some(Ok(staged)) = staged
            && state.as_ref().is_some_and(|state| state.has(COMMITTED))
        {
            record.remove_listed(state.as_ref(), staged.into_iter().map(|file| file.path).collect()).await?;
            self.storage.delete_empty(vec![staging]).await?;
            return self.storage.close_target(self.target()).await;
        }

        let mut keeps_record = false;
        if let Some(state) = state {
            // On a disk, a commit may be running in another process, and about to take the lock.
            let is_settled = state.is_finished() || (!state.holds_lock() && self.storage.is_object_store());
            let is_aborted = match is_settled {
                true => state.has(ABORTED),
                false => self.abort_unless_committed().await? != Decision::Commit,
            };
            // Its journal hides the files of copies that were under way, should they still arrive.
            keeps_record = is_aborted && state.has(JOURNAL) && self.storage.is_object_store();
        }
        if !keeps_record {
            record.remove().await?;
        }
        self.storage.close_target(self.target()).await
    }

    async fn abort_unless_committed(&self) -> Result<Decision> {
        let record = self.record();
        if let Ok(decision) = record.recover(Decision::Abort).await {
            return Ok(decision);
        }
        // The staged files may have filled the disk, which then has no room for the decision.
        self.storage.delete(vec![record.file(MARKER)]).await?;
        self.storage.delete_tree(&record.staging()).await?;
        record.recover(Decision::Abort).await
    }
}

/// By the paths of the staged files.
type FileSizes = BTreeMap<String, u64>;

enum Planned {
    Journal(Journal, FileSizes),
    /// The write is for a new table only, and the target has this file.
    Exists(String),
    /// Another process has written this write's journal or decision.
    Superseded,
}
