//! How far a job is, and how long it may still take: what its pages and the command line say of it. Pure.

use crate::v1::{JobProgress, Scanned, StageProgress, StageWork, StreamProgress, TaskProgress, TaskState};
use firesteel_common::words::{bytes, rounded};

/// A stream's pace is that of its last so many batches.
const PACE_BATCHES: usize = 3;

/// Milliseconds from now, from the likely least to the likely most.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Eta {
    pub least_ms: u64,
    pub most_ms: u64,
}

impl Eta {
    /// `12 s to 40 s left`, with `duration` to write milliseconds.
    pub fn text(self, duration: impl Fn(u64) -> String) -> String {
        let most = duration(self.most_ms.div_ceil(1000).saturating_mul(1000));
        let least = duration(self.least_ms / 1000 * 1000);
        if self.most_ms < 1000 {
            "nearly done".to_owned()
        } else if self.most_ms <= self.least_ms.saturating_add(self.least_ms / 5) || self.least_ms < 1000 {
            format!("up to {most} left")
        } else {
            format!("{least} to {most} left")
        }
    }
}

/// How many of a job's tasks have succeeded, and of how many.
pub fn done(job: &JobProgress) -> (u64, u64) {
    job.stages.iter().map(stage_done).fold((0, 0), |(a, b), (c, d)| (a + c, b + d))
}

pub fn stage_done(stage: &StageProgress) -> (u64, u64) {
    let told = stage.tasks.iter().filter(|task| task.state() == TaskState::Succeeded).count() as u64;
    // Of a very large stage only the first tasks are told one by one.
    (told.max(stage.succeeded.into()), u64::from(stage.task_count).max(stage.tasks.len() as u64))
}

/// People count the statements of an application from 1; ids count from 0.
pub fn statement_number(job: u32) -> u64 {
    u64::from(job) + 1
}

/// What the scans of these stages have read. The total of rows is known only if that of each scan is.
pub fn scanned<'a>(stages: impl IntoIterator<Item = &'a StageWork>) -> Scanned {
    let (mut sum, mut is_known) = (Scanned::default(), true);
    for one in stages.into_iter().filter_map(|stage| stage.scanned) {
        sum.rows = sum.rows.saturating_add(one.rows);
        sum.total_rows = sum.total_rows.saturating_add(one.total_rows);
        sum.bytes = sum.bytes.saturating_add(one.bytes);
        sum.total_bytes = sum.total_bytes.saturating_add(one.total_bytes);
        is_known &= one.total_rows > 0 || (one.rows == 0 && one.bytes == one.total_bytes);
    }
    Scanned { total_rows: if is_known { sum.total_rows } else { 0 }, ..sum }
}

impl JobProgress {
    pub fn scanned(&self) -> Scanned {
        scanned(self.stages.iter().filter_map(|stage| stage.work.as_ref()))
    }

    /// `48.2 MiB/s`, or rows where no files are read; `None` while no table is being read.
    pub fn rate(&self) -> Option<String> {
        match self.forecast.map(|forecast| (forecast.bytes_per_second, forecast.rows_per_second))? {
            (0, 0) => None,
            (0, rows) => Some(format!("{} rows/s", rounded(rows))),
            (rate, _) => Some(format!("{}/s", bytes(rate))),
        }
    }
}

impl StreamProgress {
    pub fn last_commit_ms(&self) -> Option<u64> {
        self.recent.last().map(|batch| batch.started_ms.saturating_add(batch.duration_ms))
    }

    /// The age of the oldest message that waits.
    pub fn lag_ms(&self) -> u64 {
        self.lag.iter().map(|partition| partition.ms).max().unwrap_or(0)
    }

    pub fn lag_messages(&self) -> u64 {
        self.lag.iter().map(|partition| partition.messages).fold(0, u64::saturating_add)
    }

    /// The time until it has caught up, if its last batches have come closer.
    pub fn catch_up_ms(&self) -> Option<u64> {
        let [first, .., last] = &self.recent[self.recent.len().saturating_sub(PACE_BATCHES)..] else {
            return None;
        };
        let gained = first.lag.checked_sub(last.lag).filter(|gained| *gained > 0 && last.lag > 0)?;
        Some(
            (last.started_ms.saturating_sub(first.started_ms) as f64 * last.lag as f64 / gained as f64)
                as u64,
        )
    }
}

impl Scanned {
    /// `1.2 GiB of 3.1 GiB` and `24.0 M of 60.0 M rows`, as far as they are known.
    pub fn texts(self) -> Vec<String> {
        let of = |done: u64, total: u64, text: fn(u64) -> String| match done < total {
            true => format!("{} of {}", text(done), text(total)),
            false => text(done),
        };
        let noun = if self.rows.max(self.total_rows) == 1 { "row" } else { "rows" };
        let size = (self.total_bytes > 0).then(|| of(self.bytes, self.total_bytes, bytes));
        let rows = (self.rows > 0 || self.total_rows > 0)
            .then(|| format!("{} {noun}", of(self.rows, self.total_rows, rounded)));
        size.into_iter().chain(rows).collect()
    }
}

impl crate::v1::Iterations {
    /// Such as `iteration 3 of at most 10` and `loss 0.4312`.
    pub fn texts(&self) -> Vec<String> {
        let total = if self.total > 0 { format!(" of at most {}", self.total) } else { String::new() };
        let loss = self.losses.last().map(|loss| format!("loss {}", loss_text(*loss)));
        [format!("iteration {}{total}", self.done)].into_iter().chain(loss).collect()
    }
}

pub fn loss_text(loss: f64) -> String {
    if loss == 0.0 || (1e-2..1e5).contains(&loss.abs()) {
        format!("{loss:.4}")
    } else {
        format!("{loss:.3e}")
    }
}

/// The time that a running job has left, or the phase of its commit; `None` while too little has been done to tell.
pub fn eta(job: &JobProgress) -> Option<Eta> {
    if let Some(commit) = &job.commit {
        return (commit.left_ms > 0).then_some(Eta { least_ms: commit.left_ms, most_ms: commit.left_ms });
    }
    let told = job.forecast.filter(|told| told.most_ms > 0)?;
    Some(Eta { least_ms: told.least_ms, most_ms: told.most_ms })
}

/// The value below which a share of the values lies, by nearest rank. `sorted` is in ascending order.
pub fn quantile(sorted: &[u64], share: f64) -> Option<u64> {
    let rank = (share.clamp(0.0, 1.0) * sorted.len() as f64).ceil() as usize;
    sorted.get(rank.saturating_sub(1)).copied()
}

/// Milliseconds that a task has run; `None` before it starts. What still runs counts up to now.
pub fn task_ms(task: &TaskProgress, now_ms: u64) -> Option<u64> {
    let end = if task.ended_ms == 0 { now_ms } else { task.ended_ms };
    (task.started_ms > 0).then(|| end.saturating_sub(task.started_ms))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_are_by_nearest_rank() {
        let values: Vec<u64> = (1..=100).collect();
        assert_eq!(quantile(&values, 0.5), Some(50));
        assert_eq!(quantile(&values, 0.95), Some(95));
        assert_eq!(quantile(&values, 1.0), Some(100));
        assert_eq!(quantile(&values, 0.0), Some(1));
        assert_eq!(quantile(&[7], 0.5), Some(7));
        assert_eq!(quantile(&[], 0.5), None);
    }

    #[test]
    fn it_is_told_as_a_range_of_whole_seconds() {
        let text = |least_ms, most_ms| Eta { least_ms, most_ms }.text(|ms| format!("{} s", ms / 1000));
        assert_eq!(text(100, 900), "nearly done");
        assert_eq!(text(500, 2100), "up to 3 s left");
        assert_eq!(text(60_000, 61_000), "up to 61 s left");
        assert_eq!(text(12_400, 39_100), "12 s to 40 s left");
    }
}
