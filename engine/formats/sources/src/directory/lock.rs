//! Mutual exclusion between commits: a write announces itself with a file, then lists, and goes on if it is alone. Otherwise it withdraws,
//! waits and tries again. Of two writes at least one sees the other, so this needs no conditional put and no clock.
//!
//! A holder that is silent for too long is aborted. That is safe if it is only slow, because its decision is created once.

use super::error::StorageError;
use super::journal::Decision;
use super::layout::{
    ABORTED, DECISION, JOURNAL, LOCK, MARKER, WriteName, WriteState, enclosing_tables, is_control,
};
use super::protocol::Timing;
use super::record::{WriteRecord, list_writes};
use super::storage::{AT_ONCE, Created, Entry, Result};
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt};
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// Object stores tell whole seconds.
const CLOCK_STEP: Duration = Duration::from_secs(1);

pub enum Acquired {
    /// With the files in the listed directories.
    Locked(Vec<Entry>),
    /// Another process has written this write's journal or decision.
    Superseded,
}

pub struct CommitLock<'a> {
    own: WriteRecord<'a>,
    /// What the writes that this one aborts are told.
    id: &'a str,
    timing: Timing,
    is_waiting: AtomicBool,
}

/// A write that holds the lock, as last seen.
struct Holder {
    state: WriteState,
    seen: Instant,
    /// How long it had been silent by then.
    silence: Duration,
}

impl<'a> CommitLock<'a> {
    pub fn new(own: WriteRecord<'a>, id: &'a str, timing: Timing) -> Self {
        Self { own, id, timing, is_waiting: AtomicBool::new(false) }
    }

    /// Has to run beside the whole commit.
    pub async fn heartbeat(&self) -> Infallible {
        loop {
            tokio::time::sleep(self.timing.heartbeat).await;
            // A waiting write is silent: an executor that died may have left a lock file in its name.
            if !self.is_waiting.load(Ordering::Relaxed)
                && let Err(error) = renew(self.own).await
            {
                tracing::warn!("the heartbeat of a commit failed: {error}");
            }
        }
    }

    /// Returns the path of a new lock file.
    pub async fn announce(&self) -> Result<String> {
        let announcement = self.own.file(&format!("{LOCK}{}", WriteName::random().as_str()));
        self.own.storage.write(&announcement, Bytes::new()).await?;
        Ok(announcement)
    }

    /// Writes to `partitions` of the target, and to tables that it is a partition of, exclude this one too. So do all writes below the
    /// `listed` directories.
    pub async fn acquire(
        &self,
        mut announced: Option<String>,
        partitions: Vec<String>,
        listed: &[String],
    ) -> Result<Acquired> {
        let WriteRecord { storage, target, .. } = self.own;
        let mut related: BTreeSet<String> =
            enclosing_tables(target).map(str::to_owned).chain(partitions).collect();
        for round in 1.. {
            let announcement = match announced.take() {
                Some(announcement) => announcement,
                None => self.announce().await?,
            };

            // A request of its own: within one listing of the target, MinIO may read the files before the control directory.
            let mut writes = list_writes(storage, target, &related).await?;
            if self.is_superseded(&writes)? {
                break;
            }
            if self.holders(&writes).next().is_none() {
                self.delete_late_files(&writes).await?;
                let mut files = self.list(listed).await?;
                // Writes to the target itself that have announced themselves since will withdraw.
                writes.extend(WriteState::all_in(&files).into_iter().filter(|write| write.target != target));
                if self.holders(&writes).next().is_none() {
                    // A write to a partition's own path may have ended during the listing. None can have begun since.
                    let has_partitions = files.iter().any(|file| {
                        !is_control(&file.path)
                            && file.path.strip_prefix(target).is_some_and(|below| below.contains('='))
                    });
                    if has_partitions && storage.is_object_store() {
                        files = self.list(listed).await?;
                    }
                    files.retain(|file| !is_control(&file.path));
                    return Ok(Acquired::Locked(files));
                }
            }
            storage.delete(vec![announcement]).await?;
            related.extend(self.holders(&writes).map(|write| write.target.clone()));
            self.is_waiting.store(true, Ordering::Relaxed);
            let waited = self.wait(&writes, round).await;
            self.is_waiting.store(false, Ordering::Relaxed);
            waited?;
        }
        Ok(Acquired::Superseded)
    }

    async fn list(&self, directories: &[String]) -> Result<Vec<Entry>> {
        let listings = Vec::from_iter(directories.iter().map(|directory| self.own.storage.list(directory)));
        futures::stream::iter(listings).buffered(AT_ONCE).try_concat().await
    }

    fn holders<'w>(&self, writes: &'w [WriteState]) -> impl Iterator<Item = &'w WriteState> {
        writes.iter().filter(|write| write.holds_lock() && !self.own.is(write))
    }

    fn is_superseded(&self, writes: &[WriteState]) -> Result<bool> {
        match writes.iter().find(|write| self.own.is(write)) {
            Some(own) if own.has(JOURNAL) || own.has(DECISION) => Ok(true),
            Some(own) if own.has(MARKER) => Ok(false),
            _ => Err(StorageError::StagingGone),
        }
    }

    /// A copy that a killed writer had asked for may have arrived after its commit was undone.
    async fn delete_late_files(&self, writes: &[WriteState]) -> Result<()> {
        let WriteRecord { storage, target, .. } = self.own;
        let is_undone =
            |write: &&WriteState| write.target == target && write.has(ABORTED) && write.has(JOURNAL);
        let undone: Vec<_> = writes.iter().filter(is_undone).filter(|_| storage.is_object_store()).collect();
        for write in undone {
            let record = WriteRecord::of(storage, write);
            if let Some(journal) = record.journal().await? {
                record.delete_obsolete(&journal, &Decision::Abort).await?;
            }
        }
        Ok(())
    }

    /// Until the holders among `writes` have released the lock, or were recovered.
    async fn wait(&self, writes: &[WriteState], round: u32) -> Result<()> {
        // The announcement has just been written, so its time is the store's present.
        let now = writes.iter().find(|write| self.own.is(write)).map(WriteState::last_change);
        let holder = |state: &WriteState| {
            let age = now.and_then(|now| now.duration_since(state.last_change()).ok()).unwrap_or_default();
            Holder { state: state.clone(), seen: Instant::now(), silence: age.saturating_sub(CLOCK_STEP) }
        };
        let holders: Vec<Holder> = self.holders(writes).map(holder).collect();
        for holder in holders {
            self.wait_for(holder).await?;
        }
        // Writes that met shall not meet again.
        let share = f64::from(uuid::Uuid::new_v4().as_bytes()[0]) / 256.0;
        tokio::time::sleep(self.timing.poll.mul_f64(share * f64::from(1_u32 << round.min(6)))).await;
        Ok(())
    }

    async fn wait_for(&self, mut holder: Holder) -> Result<()> {
        let mut pause = self.timing.poll;
        loop {
            let silence = holder.silence + holder.seen.elapsed();
            match WriteRecord::of(self.own.storage, &holder.state).state().await? {
                Some(state) if !state.holds_lock() => return Ok(()),
                None => return Ok(()),
                Some(state) if state != holder.state => {
                    holder = Holder { state, seen: Instant::now(), silence: Duration::ZERO };
                }
                Some(state) if silence >= self.timing.lease => return self.recover(&state).await,
                Some(_) => {}
            }
            tokio::time::sleep(pause).await;
            pause = (pause * 2).min(self.timing.poll * 25);
        }
    }

    async fn recover(&self, silent: &WriteState) -> Result<()> {
        let storage = self.own.storage;
        let record = WriteRecord::of(storage, silent);
        // Without conditional puts both could decide. Some stores ignore the condition, so it is tried on a file that exists. A user who
        // deletes the marker file says that the writer is dead.
        if !silent.has(DECISION)
            && silent.has(MARKER)
            && storage.create(&self.own.file(MARKER), Bytes::new()).await? != Created::Exists
        {
            return Err(StorageError::Blocked { marker: record.file(MARKER), silence: self.timing.lease });
        }
        tracing::info!("recovering the interrupted write {}", record.directory());
        match record.recover(Decision::Overtaken { by: self.id.to_owned() }).await {
            Err(error) if !error.is_not_found() => {
                Err(StorageError::Recovery { target: silent.target.clone(), source: Box::new(error) })
            }
            _ => Ok(()),
        }
    }
}

/// Changes the marker file, and with it the version that listings show.
pub async fn renew(record: WriteRecord<'_>) -> Result<()> {
    record.storage.write(&record.file(MARKER), Bytes::from(WriteName::random().as_str().to_owned())).await
}
