//! The stored record of one write, and how its decision is made and carried out. The write itself and those that find it interrupted take
//! the same steps, and any number of them may do so at once.

use super::error::StorageError;
use super::journal::{Decision, FORMAT, Journal, directories_of};
use super::layout::{
    ABORTED, COMMITTED, DECISION, JOURNAL, LOCK, STAGING, SUCCESS, WRITES, WriteName, WriteState,
    control_path, file_name, join,
};
use super::storage::{AT_ONCE, Created, Result, Storage};
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::time::Duration;

/// S3 refuses a conditional put while another one for the key is in flight, even if that one then fails.
const CREATE_TRIES: u32 = 20;
const CREATE_PAUSE: Duration = Duration::from_millis(50);

#[derive(Serialize, Deserialize)]
struct Stored<T> {
    format: u32,
    content: T,
}

/// The files in `_writes/NAME` and `_staging/NAME`.
#[derive(Clone, Copy)]
pub struct WriteRecord<'a> {
    pub storage: &'a dyn Storage,
    pub target: &'a str,
    pub name: &'a WriteName,
}

impl<'a> WriteRecord<'a> {
    pub fn of(storage: &'a dyn Storage, state: &'a WriteState) -> Self {
        Self { storage, target: &state.target, name: &state.name }
    }

    pub fn directory(self) -> String {
        join(&control_path(self.target, WRITES), self.name.as_str())
    }

    pub fn staging(self) -> String {
        join(&control_path(self.target, STAGING), self.name.as_str())
    }

    pub fn file(self, name: &str) -> String {
        join(&self.directory(), name)
    }

    pub fn in_target<'p>(self, paths: impl IntoIterator<Item = &'p str>) -> Vec<String> {
        paths.into_iter().map(|path| join(self.target, path)).collect()
    }

    pub fn is(self, state: &WriteState) -> bool {
        state.name == *self.name && state.target == self.target
    }

    pub async fn state(self) -> Result<Option<WriteState>> {
        Ok(WriteState::all_in(&self.storage.list(&self.directory()).await?).pop())
    }

    pub async fn journal(self) -> Result<Option<Journal>> {
        match self.read::<Journal>(JOURNAL).await? {
            Some(journal) if !journal.stays_inside() => {
                Err(self.unreadable(JOURNAL, "it names a file outside the table"))
            }
            journal => Ok(journal),
        }
    }

    pub async fn decision(self) -> Result<Option<Decision>> {
        self.read(DECISION).await
    }

    fn unreadable(self, file: &str, reason: impl ToString) -> StorageError {
        StorageError::Unreadable { path: self.file(file), reason: reason.to_string() }
    }

    async fn read<T: DeserializeOwned>(self, file: &str) -> Result<Option<T>> {
        let Some(bytes) = self.storage.read(&self.file(file)).await? else { return Ok(None) };
        match serde_json::from_slice::<Stored<T>>(&bytes).map_err(|error| self.unreadable(file, error))? {
            Stored { format: FORMAT, content } => Ok(Some(content)),
            Stored { format, .. } => Err(self.unreadable(file, format!("it has format {format}"))),
        }
    }

    /// Creates a file once. Returns what it holds if it was there already, perhaps from this very request, whose answer was lost.
    pub async fn create<T: Serialize + DeserializeOwned>(self, file: &str, content: &T) -> Result<Option<T>> {
        let bytes = serde_json::to_vec(&Stored { format: FORMAT, content });
        let bytes = Bytes::from(bytes.map_err(|error| self.unreadable(file, error))?);
        let path = self.file(file);
        for _ in 0..CREATE_TRIES {
            let created = self.storage.create(&path, bytes.clone()).await?;
            if created == Created::Yes {
                return Ok(None);
            }
            if let Some(found) = self.read(file).await? {
                return Ok(Some(found));
            }
            // Nobody competes on such a store: see `lock::recover`.
            if created == Created::Unsupported {
                self.storage.write(&path, bytes).await?;
                self.storage.sync(vec![path, self.directory()]).await?;
                return Ok(None);
            }
            tokio::time::sleep(CREATE_PAUSE).await;
        }
        Err(self.unreadable(file, "the store says that it exists, and does not return it"))
    }

    /// The decision that counts. It looks first, because some stores ignore the condition of a put.
    pub async fn decide(self, wanted: Decision) -> Result<Decision> {
        match self.decision().await? {
            Some(decision) => Ok(decision),
            None => Ok(self.create(DECISION, &wanted).await?.unwrap_or(wanted)),
        }
    }

    /// Carries out the decision. Returns the journal, if there is one. It is read anew, because a writer that stood still for a day
    /// finds it swept, and must then delete nothing.
    pub async fn settle(self, decision: &Decision) -> Result<Option<Journal>> {
        if *decision != Decision::Commit {
            // Fences the writer: if it still runs, it cannot place another file.
            self.storage.delete_tree(&self.staging()).await?;
        }
        let journal = self.journal().await?;
        if let Some(journal) = &journal {
            self.delete_obsolete(journal, decision).await?;
            if journal.ends_with_success_marker(decision) {
                let (from, to) = (self.file(SUCCESS), join(self.target, SUCCESS));
                match self.storage.place_success_marker(&from, &to).await {
                    // Somebody else has settled the write.
                    Err(error) if error.is_not_found() => {}
                    placed => placed?,
                }
                self.storage.sync(vec![self.target.to_owned()]).await?;
            }
        }
        Ok(journal)
    }

    /// Releases the lock of a write that is settled.
    pub async fn release(self, decision: &Decision) -> Result<()> {
        // Fences `_SUCCESS`: nobody who wakes up later can place it in the middle of another commit.
        self.storage.delete(vec![self.file(SUCCESS)]).await?;
        let outcome = if *decision == Decision::Commit { COMMITTED } else { ABORTED };
        self.storage.write(&self.file(outcome), Bytes::new()).await
    }

    pub async fn delete_obsolete(self, journal: &Journal, decision: &Decision) -> Result<()> {
        let files = journal.obsolete(Some(decision));
        if files.is_empty() {
            return Ok(());
        }
        self.storage.delete(self.in_target(files.iter().copied())).await?;
        let directories = directories_of(files);
        let filled =
            directories_of(journal.adds.keys().map(String::as_str).filter(|_| *decision == Decision::Commit));
        let below = directories
            .iter()
            .rev()
            .copied()
            .filter(|directory| !directory.is_empty() && !filled.contains(directory));
        self.storage.delete_empty(self.in_target(below)).await?;
        self.storage.sync(self.in_target(directories)).await
    }

    /// Finishes a write that is decided, and undoes one that is not.
    pub async fn recover(self, otherwise: Decision) -> Result<Decision> {
        let decision = self.decide(otherwise).await?;
        self.settle(&decision).await?;
        self.release(&decision).await?;
        if decision == Decision::Commit {
            self.storage.delete_tree(&self.staging()).await?;
        }
        Ok(decision)
    }

    /// As [`Self::remove`] in an object store, for files that have been listed.
    pub async fn remove_listed(self, state: Option<&WriteState>, staged: Vec<String>) -> Result<()> {
        // Without its decision a journal would undo a commit, and without the outcome a lock would count again.
        let files = state.into_iter().flat_map(WriteState::file_names).map(|name| self.file(name));
        let (mut first, rest): (Vec<_>, _) =
            files.partition(|path| file_name(path) == JOURNAL || file_name(path).starts_with(LOCK));
        first.extend(staged);

        self.storage.delete(first).await?;
        self.storage.delete(rest).await
    }

    /// Deletes the record of a write that is settled or never took the lock.
    pub async fn remove(self) -> Result<()> {
        if self.storage.is_object_store() {
            self.remove_listed(self.state().await?.as_ref(), Vec::new()).await?;
        } else {
            // On a disk the whole record vanishes at once.
            self.storage.delete_tree(&self.directory()).await?;
        }
        self.storage.delete_tree(&self.staging()).await
    }
}

/// The writes to `target` and to the `related` directories. Those that this process may not list are left out.
pub async fn list_writes(
    storage: &dyn Storage,
    target: &str,
    related: &BTreeSet<String>,
) -> Result<Vec<WriteState>> {
    let mut directories = related.clone();
    directories.insert(target.to_owned());
    let listed = futures::stream::iter(directories).map(|directory| async move {
        match storage.list(&control_path(&directory, WRITES)).await {
            Err(error) if error.is_denied() && directory != target => Ok(Vec::new()),
            entries => entries.map(|entries| WriteState::all_in(&entries)),
        }
    });
    listed.buffered(AT_ONCE).try_concat().await
}
