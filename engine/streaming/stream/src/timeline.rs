//! Which batch comes next, over which offsets and with which watermarks.

use crate::logs::{CommitEntry, OffsetEntry};
use crate::{CheckpointError, Offset};

/// The newest batch that a checkpoint has offsets of.
#[derive(Debug, Clone)]
pub struct LastBatch {
    pub id: u64,
    pub entry: OffsetEntry,
    /// Of the batch before it.
    pub previous: Option<OffsetEntry>,
    pub commit: Option<CommitEntry>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Batch {
    pub id: u64,
    pub starts: Vec<Offset>,
    /// Its watermark evicts state.
    pub entry: OffsetEntry,
    /// The watermark of the batch before. Only rows behind this one are late, so that an operator takes what the one below it evicts.
    pub late_watermark_ms: i64,
}

/// Which of several watermarks is the query's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WatermarkPolicy {
    Min,
    Max,
}

#[derive(Debug, Clone)]
pub struct Timeline {
    next_id: u64,
    committed: Vec<Offset>,
    watermark_ms: i64,
    /// What the last committed batch ran with.
    last_watermark_ms: i64,
    /// Logged and not committed: it runs again as it was logged.
    unfinished: Option<OffsetEntry>,
    /// Of each `withWatermark`, in this run.
    watermarks_ms: Vec<i64>,
    has_run: bool,
}

impl Timeline {
    pub fn recover(sources: usize, last: Option<LastBatch>) -> Result<Self, CheckpointError> {
        let new = Self {
            next_id: 0,
            committed: vec![None; sources],
            watermark_ms: 0,
            last_watermark_ms: 0,
            unfinished: None,
            watermarks_ms: Vec::new(),
            has_run: false,
        };
        let Some(LastBatch { id, entry, previous, commit }) = last else { return Ok(new) };
        if let Some(other) = previous.iter().chain([&entry]).find(|entry| entry.ends.len() != sources) {
            return Err(CheckpointError::OtherSources { logged: other.ends.len(), now: sources });
        }
        let watermark_ms = entry.watermark_ms;
        match (commit, previous) {
            (Some(commit), _) => Ok(Self {
                next_id: id.saturating_add(1),
                committed: entry.ends,
                watermark_ms: watermark_ms.max(commit.next_watermark_ms),
                last_watermark_ms: watermark_ms,
                ..new
            }),
            (None, Some(previous)) => Ok(Self {
                next_id: id,
                committed: previous.ends,
                watermark_ms,
                last_watermark_ms: previous.watermark_ms,
                unfinished: Some(entry),
                ..new
            }),
            (None, None) if id == 0 => Ok(Self { watermark_ms, unfinished: Some(entry), ..new }),
            (None, None) => Err(CheckpointError::MissingBatch(id - 1)),
        }
    }

    pub fn next_id(&self) -> u64 {
        self.next_id
    }

    pub fn committed(&self) -> &[Offset] {
        &self.committed
    }

    pub fn watermark_ms(&self) -> i64 {
        self.watermark_ms
    }

    /// A batch that has to run before the sources are asked for more.
    pub fn unfinished(&self) -> Option<Batch> {
        self.unfinished.clone().map(|entry| self.batch(entry))
    }

    /// The batch up to `ends`, whose entry is to be logged. Without new data there is one only if the query `evicts` state and the
    /// watermark has moved.
    pub fn plan(&self, ends: Vec<Offset>, now_ms: i64, evicts: bool) -> Option<Batch> {
        let ends: Vec<Offset> =
            ends.into_iter().zip(&self.committed).map(|(end, start)| end.or_else(|| start.clone())).collect();
        let has_moved = self.has_run && self.watermark_ms > self.last_watermark_ms;
        (ends != self.committed || (evicts && has_moved))
            .then(|| self.batch(OffsetEntry { watermark_ms: self.watermark_ms, timestamp_ms: now_ms, ends }))
    }

    /// A batch for state that is due by the clock.
    pub fn plan_without_data(&self, now_ms: i64) -> Batch {
        self.batch(OffsetEntry {
            watermark_ms: self.watermark_ms,
            timestamp_ms: now_ms,
            ends: self.committed.clone(),
        })
    }

    /// The sink has the batch. `seen_ms` has, for each `withWatermark` that got rows, the newest event time less the delay.
    pub fn finish(&mut self, batch: &Batch, seen_ms: &[Option<i64>], policy: WatermarkPolicy) -> CommitEntry {
        self.watermarks_ms.resize(seen_ms.len(), 0);
        for (watermark, seen) in self.watermarks_ms.iter_mut().zip(seen_ms) {
            *watermark = seen.unwrap_or(0).max(*watermark);
        }
        let chosen = match policy {
            WatermarkPolicy::Min => self.watermarks_ms.iter().min(),
            WatermarkPolicy::Max => self.watermarks_ms.iter().max(),
        };
        self.watermark_ms = self.watermark_ms.max(chosen.copied().unwrap_or(0));
        (self.next_id, self.last_watermark_ms) = (batch.id.saturating_add(1), batch.entry.watermark_ms);
        (self.committed, self.unfinished, self.has_run) = (batch.entry.ends.clone(), None, true);
        CommitEntry { next_watermark_ms: self.watermark_ms, manifest: None }
    }

    fn batch(&self, entry: OffsetEntry) -> Batch {
        let starts = self.committed.clone();
        Batch { id: self.next_id, starts, entry, late_watermark_ms: self.last_watermark_ms }
    }
}
