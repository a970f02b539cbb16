//! Commits and their times: for `DESCRIBE HISTORY`, time travel and the change data feed.

use crate::{Action, DeltaError, DeltaLog, Result, Snapshot, properties};
use firesteel_lake::REQUESTS_AT_ONCE;
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

/// Each costs a request, and a stream waits for them.
const SEARCHED_COMMITS_MAX: usize = 200;

#[derive(Debug, Clone)]
pub struct Commit {
    pub version: u64,
    pub timestamp_ms: i64,
    pub actions: Vec<Action>,
}

impl Commit {
    pub fn info(&self) -> Option<&Map<String, Value>> {
        commit_info(&self.actions)
    }
}

fn commit_info(actions: &[Action]) -> Option<&Map<String, Value>> {
    actions.iter().find_map(|action| action.commit_info.as_ref())
}

pub(crate) fn info_text<'a>(actions: &'a [Action], key: &str) -> Option<&'a str> {
    commit_info(actions)?.get(key)?.as_str()
}

pub(crate) fn in_commit_timestamp(actions: &[Action]) -> Option<i64> {
    commit_info(actions)?.get("inCommitTimestamp")?.as_i64()
}

/// Whether a commit is a `REPLACE TABLE`.
pub fn replaces_table(actions: &[Action]) -> bool {
    info_text(actions, "operation").is_some_and(|operation| operation.contains("REPLACE TABLE"))
}

impl DeltaLog {
    /// See [`firesteel_lake::LakeTable::was_reset`].
    pub(crate) async fn was_reset(&self, latest: u64, app_id: &str, checked: Option<u64>) -> Result<bool> {
        let first = checked.map_or(0, |checked| checked.saturating_add(1));
        for version in (first..=latest).rev().take(SEARCHED_COMMITS_MAX) {
            let Some(actions) = self.find_commit(version).await? else { break };
            if replaces_table(&actions) || info_text(&actions, "operation") == Some("RESTORE") {
                return Ok(true);
            }

            let mut writes = actions.iter().flat_map(|action| &action.txn);
            if checked.is_none() && writes.any(|write| write.app_id == app_id) {
                break;
            }
        }
        Ok(false)
    }

    /// The time of each commit that the log still has. As in Spark it is that of the file, unless the table has in-commit timestamps,
    /// and each is later than the one before.
    pub async fn timestamps(&self, latest: &Snapshot) -> Result<BTreeMap<u64, i64>> {
        self.timestamps_of(latest, 0..=latest.version).await
    }

    pub async fn timestamps_of(
        &self,
        latest: &Snapshot,
        versions: RangeInclusive<u64>,
    ) -> Result<BTreeMap<u64, i64>> {
        let mut times = BTreeMap::new();
        let has_own_times = properties::is_on(&latest.metadata, properties::IN_COMMIT_TIMESTAMPS);
        let mut last = i64::MIN;
        for (version, file) in self.list(*versions.start()).await?.commits.range(versions) {
            let own = if has_own_times { in_commit_timestamp(&self.commit(*version).await?) } else { None };
            // In an object store the fraction of the second stands for the ETag.
            let modified = match self.is_local() {
                true => file.last_modified.timestamp_millis(),
                false => file.last_modified.timestamp() * 1000,
            };
            last = own.unwrap_or(modified.max(last.saturating_add(1)));
            times.insert(*version, last);
        }
        Ok(times)
    }

    /// The version that was the newest at this time. A time after the last commit is refused: it would mean another version tomorrow.
    pub async fn version_at(&self, latest: &Snapshot, at_ms: i64) -> Result<u64> {
        let times = self.timestamps(latest).await?;
        let shown = |ms: Option<&i64>| {
            ms.and_then(|ms| chrono::DateTime::from_timestamp_millis(*ms)).unwrap_or_default().to_string()
        };
        let (first, last) = (times.values().next(), times.values().last());
        let outside = |condition| {
            let (table, first, last, asked) = (self.shown(), shown(first), shown(last), shown(Some(&at_ms)));
            let message = format!("{table} has commits from {first} to {last}; {asked} is outside of that");
            DeltaError::new(condition, "42816", message)
        };
        match times.iter().rfind(|(_, committed)| **committed <= at_ms) {
            None => Err(outside("DELTA_TIMESTAMP_EARLIER_THAN_COMMIT_RETENTION")),
            Some(_) if last < Some(&at_ms) => Err(outside("DELTA_TIMESTAMP_GREATER_THAN_COMMIT")),
            Some((version, _)) => Ok(*version),
        }
    }

    /// These commits, in order. `keep` picks the actions that are wanted of each.
    pub async fn commits(
        &self,
        times: &BTreeMap<u64, i64>,
        versions: RangeInclusive<u64>,
        keep: fn(&Action) -> bool,
    ) -> Result<Vec<Commit>> {
        let read = |version| async move {
            let actions = self.commit(version).await?.into_iter().filter(keep).collect();
            Ok(Commit { version, timestamp_ms: times.get(&version).copied().unwrap_or_default(), actions })
        };
        stream::iter(versions)
            .map(|version| read(version).boxed())
            .buffered(REQUESTS_AT_ONCE)
            .boxed()
            .try_collect()
            .await
    }
}
