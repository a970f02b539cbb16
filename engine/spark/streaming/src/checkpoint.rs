//! A query's checkpoint, in Spark's layout: `metadata`, `offsets/N`, `commits/N`, `sources/I/`.

use firesteel_spark_session::directory::Directory;
use firesteel_spark_tree::Condition;
use firesteel_state::Manifest;
use firesteel_stream::logs::{CommitEntry, OffsetEntry};
use firesteel_stream::{Batch, CheckpointError, LastBatch, Offset, Timeline};
use serde_json::{Value, json};

pub struct Checkpoint {
    pub directory: Directory,
    offsets: Directory,
    commits: Directory,
    /// So many batches stay in the logs.
    pub retained: u64,
    /// As in Spark, the log has a line for each scan. These are the indexes of their sources.
    scans: Vec<usize>,
}

impl Checkpoint {
    pub fn new(directory: Directory, retained: u64, scans: Vec<usize>) -> Self {
        let (offsets, commits) = (directory.below("offsets"), directory.below("commits"));
        // Nobody can wind back a checkpoint in memory.
        let retained = if directory.is_in_memory() { 2 } else { retained.max(2) };
        Self { directory, offsets, commits, retained, scans }
    }

    /// The query's id, which is new if the checkpoint is.
    pub fn query_id(&self) -> Result<String, Condition> {
        let new = || match self.offsets.numbers()?.is_empty() {
            true => Ok(json!({"id": uuid::Uuid::new_v4().to_string()}).to_string()),
            // With another id, a lake table would take the last batch twice.
            false => Err(self.directory.unusable("it has offsets, and lacks the file `metadata`")),
        };
        let metadata =
            serde_json::from_str::<Value>(&self.directory.pinned("metadata", new)?).unwrap_or_default();
        let id = metadata["id"].as_str().filter(|id| uuid::Uuid::try_parse(id).is_ok());
        id.map(str::to_owned).ok_or_else(|| self.directory.unusable("the file `metadata` has no id"))
    }

    /// The logs know sources by their order. Whoever names them expects that the order may change, so it is checked.
    pub fn check_source_names(&self, names: &[Option<&str>]) -> Result<(), Condition> {
        if names.iter().all(Option::is_none) {
            return Ok(());
        }

        let listed = Vec::from_iter(names.iter().map(|name| name.unwrap_or("?"))).join(", ");
        let pinned = self.directory.pinned("source_names", || Ok(listed.clone()))?;
        if pinned == listed {
            return Ok(());
        }
        Err(self.directory.unusable(format!(
            "it has the sources ({pinned}), and the query ({listed}); sources cannot be added, removed or put in another order"
        )))
    }

    pub fn recover(&self, sources: usize) -> Result<Timeline, Condition> {
        let newest = self.offsets.numbers()?.last().copied();
        if let Some(committed) = self.commits.numbers()?.last().filter(|committed| Some(**committed) > newest)
        {
            return Err(self.directory.unusable(CheckpointError::MissingBatch(*committed)));
        }
        let offsets = |id| {
            entry(&self.offsets, id, OffsetEntry::parse).map(|entry| entry.map(|entry| self.by_source(entry)))
        };
        let last = |id: u64| {
            Ok(LastBatch {
                id,
                entry: offsets(id)?
                    .ok_or_else(|| self.directory.unusable(CheckpointError::MissingBatch(id)))?,
                previous: id.checked_sub(1).map(offsets).transpose()?.flatten(),
                commit: entry(&self.commits, id, CommitEntry::parse)?,
            })
        };
        let last: Result<_, Condition> = newest.map(last).transpose();
        Timeline::recover(sources, last?).map_err(|error| self.directory.unusable(error))
    }

    /// `None` if the commit is missing or names no state.
    pub fn manifest(&self, id: u64) -> Result<Option<Manifest>, Condition> {
        let line = entry(&self.commits, id, CommitEntry::parse)?.and_then(|commit| commit.manifest);
        line.as_deref()
            .map(Manifest::parse)
            .transpose()
            .map_err(|error| self.commits.below(id).unusable(error.message()))
    }

    pub fn log(&self, batch: &Batch) -> Result<(), Condition> {
        if let Some(previous) = batch.id.checked_sub(1) {
            self.check_still_there(&self.commits, previous)?;
        }

        self.offsets
            .create(batch.id, OffsetEntry { ends: self.by_scan(&batch.entry.ends), ..batch.entry }.text())
    }

    /// Later entries would hide the gap in a checkpoint that was restored under its query. A sync's is in its table.
    fn check_still_there(&self, log: &Directory, id: u64) -> Result<(), Condition> {
        if log.read(id)?.is_some() {
            return Ok(());
        }

        let message = format!(
            "{} has lost the batch {id} while the query ran, as after a restore; the next run goes on from what is there",
            self.directory.address()
        );
        Err(Condition::new("STREAMING_CHECKPOINT_BATCH_LOST", "40001", message)
            .raised_as("org.apache.spark.SparkException"))
    }

    fn by_scan(&self, of_sources: &[Offset]) -> Vec<Offset> {
        self.scans.iter().filter_map(|source| of_sources.get(*source).cloned()).collect()
    }

    /// An entry of release 0.3 has each source once, and stays as it is.
    fn by_source(&self, entry: OffsetEntry) -> OffsetEntry {
        let first_scans = (0..).map_while(|source| self.scans.iter().position(|own| *own == source));
        let ends = Vec::from_iter(first_scans.filter_map(|scan| entry.ends.get(scan).cloned()));
        if entry.ends.len() == self.scans.len() && self.by_scan(&ends) == entry.ends {
            OffsetEntry { ends, ..entry }
        } else {
            entry
        }
    }

    pub fn commit(&self, id: u64, entry: CommitEntry) -> Result<(), Condition> {
        self.check_still_there(&self.offsets, id)?;
        self.commits.create(id, entry.text())?;
        if let Some(old) = id.checked_sub(self.retained) {
            self.commits.delete(old);
            self.offsets.delete(old);
        }
        Ok(())
    }
}

/// Where the last committed batch has ended; empty without one. The query may be running.
pub fn committed_offsets(checkpoint: &Directory) -> Result<Vec<Offset>, Condition> {
    let Some(last) = last_committed_batch(checkpoint)? else { return Ok(Vec::new()) };
    Ok(entry(&checkpoint.below("offsets"), last, OffsetEntry::parse)?
        .map(|entry| entry.ends)
        .unwrap_or_default())
}

pub fn last_committed_batch(checkpoint: &Directory) -> Result<Option<u64>, Condition> {
    Ok(checkpoint.below("commits").numbers()?.pop())
}

fn entry<T>(
    log: &Directory,
    id: u64,
    parse: fn(&str) -> Result<T, CheckpointError>,
) -> Result<Option<T>, Condition> {
    log.text(id)?.map(|text| parse(&text).map_err(|error| log.below(id).unusable(error))).transpose()
}
