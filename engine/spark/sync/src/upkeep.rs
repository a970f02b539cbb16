//! A sync compacts its tables, and expires their old versions if they have a retention.

use super::fresh;
use super::table::SyncedTable;
use firesteel_spark_connectors::Upkeep;
use firesteel_spark_functions::time::interval;
use firesteel_spark_session::directory::Directory;
use firesteel_spark_session::errors::invalid_stream;
use firesteel_spark_session::{StatementContext, now_ms};
use firesteel_spark_tree::Condition;

/// The table property that says how long old versions stay. Without it they stay for good.
pub const RETENTION: &str = "firesteel.sync.retention";
pub const DEFAULT_RETENTION: &str = "7 days";
pub const DEFAULT_RETENTION_MS: i64 = 7 * 24 * HOUR_MS;

const HOUR_MS: i64 = 3_600_000;
/// Between two rounds, unless an hour passes sooner.
const BATCHES_MAX: u64 = 20;
/// An expiry reads the metadata of all versions, so it runs only so often within one retention.
const EXPIRIES_PER_RETENTION: i64 = 8;

/// When a step has last begun. It is a file of the checkpoint, so that a sync which restarts often gets there, too.
struct LastTime {
    file: &'static str,
    ms: i64,
}

impl LastTime {
    fn load(checkpoint: &Directory, file: &'static str) -> Result<Self, Condition> {
        Ok(Self {
            file,
            ms: checkpoint.pinned(file, || Ok(now_ms().to_string()))?.trim().parse().unwrap_or(0),
        })
    }

    fn age_ms(&self) -> i64 {
        now_ms().saturating_sub(self.ms)
    }

    /// Before the step: one that kills the driver is not tried again at once.
    fn renew(&mut self, checkpoint: &Directory) -> Result<(), Condition> {
        self.ms = now_ms();
        checkpoint.overwrite(self.file, self.ms.to_string().into_bytes())
    }
}

pub struct Schedule {
    checkpoint: Directory,
    batches: u64,
    compacted: LastTime,
    expired: LastTime,
}

impl Schedule {
    pub fn load(
        cx: &StatementContext<'_>,
        table: &SyncedTable,
        checkpoint: Directory,
    ) -> Result<Self, Condition> {
        // Commits expire versions, too, and the retention may have been raised while the sync was stopped.
        copy_retention(cx, table)?;

        let compacted = LastTime::load(&checkpoint, "compacted")?;
        let expired = LastTime::load(&checkpoint, "expired")?;
        Ok(Self { checkpoint, batches: 0, compacted, expired })
    }

    /// A failure costs only speed and room.
    pub fn after_batch(&mut self, cx: &StatementContext<'_>, table: &SyncedTable) {
        self.batches += 1;
        if self.batches < BATCHES_MAX && self.compacted.age_ms() < HOUR_MS {
            return;
        }
        self.batches = 0;

        let name = table.name.join(".");
        let compacted =
            self.compacted.renew(&self.checkpoint).and_then(|()| for_both(cx, table, Upkeep::compact));
        if let Err(error) = compacted.and_then(|()| super::deletes::compact(cx, &self.checkpoint)) {
            cx.record_event(format!("the small files of {name} were not compacted: {}", error.message));
        }
        if let Err(error) = self.expire(cx, table) {
            cx.record_event(format!("the old versions of {name} were not expired: {}", error.message));
        }
    }

    fn expire(&mut self, cx: &StatementContext<'_>, table: &SyncedTable) -> Result<(), Condition> {
        let Some(retention_ms) = copy_retention(cx, table)? else { return Ok(()) };
        if self.expired.age_ms() < retention_ms / EXPIRIES_PER_RETENTION {
            return Ok(());
        }
        self.expired.renew(&self.checkpoint)?;
        for_both(cx, table, Upkeep::expire)
    }
}

/// Into the format's own properties.
fn copy_retention(cx: &StatementContext<'_>, table: &SyncedTable) -> Result<Option<i64>, Condition> {
    let upkeep = Upkeep::of(fresh(cx), &table.name)?;
    let Some(text) = upkeep.as_ref().and_then(|upkeep| upkeep.property(RETENTION)) else { return Ok(None) };
    let retention_ms = interval::milliseconds(text).filter(|ms| *ms > 0).ok_or_else(|| {
        invalid_stream(
            "INVALID_SYNC_TABLE",
            format!("{RETENTION} is '{text}', and has to be a time such as '{DEFAULT_RETENTION}'"),
        )
    })?;

    for_both(cx, table, |upkeep| upkeep.set_retention(retention_ms))?;
    Ok(Some(retention_ms))
}

/// The table, and that of its bad messages.
fn for_both<'a>(
    cx: &StatementContext<'a>,
    table: &SyncedTable,
    step: impl Fn(Upkeep<'a>) -> Result<(), Condition>,
) -> Result<(), Condition> {
    let [rows, errors] = [table.name.clone(), table.errors_name()]
        .map(|name| Upkeep::of(fresh(cx), &name)?.map_or(Ok(()), &step));
    rows.and(errors)
}
