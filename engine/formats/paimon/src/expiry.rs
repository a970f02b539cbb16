//! Snapshot expiry after a commit. Only a table that sets a retention itself loses old versions.

use crate::commit::BATCH;
use crate::manifest;
use crate::snapshot::Snapshot;
use crate::table::PaimonTable;
use crate::tags::Tag;
use crate::write_ids::{forget_attempts, keep_write_version};
use firesteel_lake::avro::Value;
use firesteel_lake::error::{DAMAGED, damaged, invalid};
use firesteel_lake::{Definition, LakeTable, Result, now_ms};
use std::collections::{BTreeMap, BTreeSet};

const MIN: &str = "snapshot.num-retained.min";
const MAX: &str = "snapshot.num-retained.max";
pub const TIME: &str = "snapshot.time-retained";

pub fn is_configured(definition: &Definition) -> bool {
    [MIN, MAX, TIME].iter().any(|key| definition.property(key).is_some())
}

pub struct Retention {
    min: i64,
    max: i64,
    time_ms: i64,
    /// The most snapshots that one commit expires.
    limit: i64,
}

impl Retention {
    pub fn of(definition: &Definition) -> Result<Option<Self>> {
        // A changelog with a retention of its own still needs the files.
        let keeps_changelog =
            definition.properties.keys().any(|key| key.starts_with("changelog.") && key.contains("retained"));
        if keeps_changelog || definition.is_on("write-only") || !is_configured(definition) {
            return Ok(None);
        }

        let option = |key: &str, default: &str, parse: fn(&str) -> Option<i64>| {
            let text = definition.property(key).unwrap_or(default);
            parse(text)
                .ok_or_else(|| invalid(format!("{key} cannot be '{text}'; its default is '{default}'")))
        };
        let count = |text: &str| text.parse().ok().filter(|count| *count > 0);
        Ok(Some(Self {
            min: option(MIN, "10", count)?,
            max: option(MAX, "2147483647", count)?,
            time_ms: option(TIME, "1 h", duration_ms)?,
            limit: option("snapshot.expire.limit", "50", count)?,
        }))
    }

    /// Paimon cannot open a table whose minimum is above its maximum. One that has that already can still be written here.
    pub fn check_change(old: Option<&Definition>, new: &Definition) -> Result<()> {
        let is_kept =
            old.is_some_and(|old| [MIN, MAX].iter().all(|key| old.property(key) == new.property(key)));
        match Self::of(new)? {
            Some(Self { min, max, .. }) if min > max && !is_kept => {
                Err(invalid(format!("{MAX} cannot be less than {MIN}, which is {min}; set that, too")))
            }
            _ => Ok(()),
        }
    }

    /// A snapshot was the current one until `successor` came, and its time counts from then.
    fn keeps_predecessor(&self, successor: &Snapshot, latest: i64, now_ms: i64) -> bool {
        let newer = latest.saturating_sub(successor.id).saturating_add(1);
        newer < self.min || newer < self.max && successor.time_millis >= now_ms.saturating_sub(self.time_ms)
    }
}

fn duration_ms(text: &str) -> Option<i64> {
    let digits = text.trim_end_matches(char::is_alphabetic);
    let unit = match text[digits.len()..].to_lowercase().as_str() {
        "" | "ms" | "milli" | "millis" | "millisecond" | "milliseconds" => 1,
        "s" | "sec" | "secs" | "second" | "seconds" => 1000,
        "m" | "min" | "minute" | "minutes" => 60_000,
        "h" | "hour" | "hours" => 3_600_000,
        "d" | "day" | "days" => 86_400_000,
        _ => return None,
    };
    digits.trim().parse::<i64>().ok().filter(|count| *count >= 0)?.checked_mul(unit)
}

pub async fn expire(table: &PaimonTable, definition: &Definition) -> Result<()> {
    let Some(retention) = Retention::of(definition)? else { return Ok(()) };
    let directory = &table.directory;
    let ids = directory.ids("snapshot").await?;
    let Some((&first, &latest)) = ids.first().zip(ids.last()) else { return Ok(()) };
    // Branches share the table's files.
    if !table.io().children(&format!("{}/branch", table.location())).await?.is_empty() {
        return Ok(());
    }

    let mut end = latest;
    for (_, consumer) in read_all::<serde_json::Value>(table, "consumer").await? {
        end = end.min(consumer["nextSnapshot"].as_i64().unwrap_or(first));
    }

    // A snapshot that is gone since the listing means that another writer is at this work.
    let Some(mut earliest) = directory.snapshot(first).await? else { return Ok(()) };
    let mut expired = Vec::new();
    for (&id, _) in ids.iter().skip(1).take_while(|id| **id <= end).zip(0..retention.limit) {
        let Some(next) = directory.snapshot(id).await? else { return Ok(()) };
        if next.id != id || earliest.id >= id || retention.keeps_predecessor(&next, latest, now_ms()) {
            break;
        }
        expired.push(std::mem::replace(&mut earliest, next));
    }
    if expired.is_empty() {
        return Ok(());
    }

    let mut files = BTreeSet::new();
    let mut write_versions = BTreeMap::new();
    for snapshot in &expired {
        if !was_committed(table, snapshot).await? {
            continue;
        }
        files.extend(unless_damaged(files_of(table, snapshot).await)?.unwrap_or_default());
        if snapshot.commit_identifier != BATCH {
            write_versions.insert(&snapshot.commit_user, snapshot.commit_identifier);
        }
    }

    let mut kept = vec![earliest.clone(), table.stored_snapshot(latest).await?];
    let mut expired_tags = Vec::new();
    for (file, tag) in read_all::<Tag>(table, "tag").await? {
        if tag.is_expired(now_ms()) && tag.snapshot.id < earliest.id {
            files.extend(unless_damaged(files_of(table, &tag.snapshot).await)?.unwrap_or_default());
            expired_tags.push(file);
        } else {
            kept.push(tag.snapshot);
        }
    }
    for snapshot in &kept {
        files = &files - &files_of(table, snapshot).await?;
    }

    // In this order, a kill leaves no gap in the ids, no snapshot without its files, and every write id.
    for (app_id, version) in write_versions {
        keep_write_version(table, app_id, version).await?;
    }
    forget_attempts(table, &ids[..expired.len()]).await?;
    for id in &ids[..expired.len()] {
        table.io().delete(vec![directory.numbered("snapshot", *id)]).await?;
    }
    table.io().replace(&directory.hint("EARLIEST"), earliest.id.to_string().into_bytes()).await?;
    table.io().delete(expired_tags).await?;
    table.io().delete(files.into_iter().collect()).await
}

fn unless_damaged<T>(result: Result<T>) -> Result<Option<T>> {
    match result {
        Err(error) if error.name == DAMAGED => Ok(None),
        other => other.map(Some),
    }
}

/// Whether the next snapshot builds on this one. It does not if a stalled writer has taken an expired id.
pub async fn is_continued(table: &PaimonTable, snapshot: &Snapshot) -> Result<bool> {
    let directory = &table.directory;
    let mut next = directory.snapshot(snapshot.id.saturating_add(1)).await?;
    let is_before_gap = next.is_none();
    if is_before_gap
        && let Some(id) = directory.ids("snapshot").await?.into_iter().find(|id| *id > snapshot.id)
    {
        next = directory.snapshot(id).await?;
    }
    let Some(next) = next else { return Ok(false) };

    // Such a writer's base manifests may be gone, so only its own change is looked for.
    let lists =
        [&snapshot.delta_manifest_list, &next.base_manifest_list].map(|name| directory.manifest(name));
    let (delta, base) = futures::try_join!(table.io().read_avro(&lists[0]), table.io().read_avro(&lists[1]))?;
    if delta.iter().all(|manifest| base.contains(manifest)) {
        return Ok(true);
    }

    // The next commit may have merged manifests.
    let live = data_paths(table, &base).await?;
    let added = data_paths(table, &delta).await?;
    for entry in table.entries(&delta).await?.iter().flat_map(|entries| entries.iter()) {
        let path = table.data_path(entry)?;
        if live.contains(&path) != added.contains(&path) {
            return Ok(false);
        }
    }
    // A commit in the gap may have deleted the same files.
    Ok(!(is_before_gap && added.is_empty()))
}

/// Of the live files, also of those that no query of ours could read.
async fn data_paths(table: &PaimonTable, manifests: &[Value]) -> Result<BTreeSet<String>> {
    let entries = table.entries(manifests).await?;
    let live = manifest::merged(entries.iter().flat_map(|entries| entries.iter()));
    live.into_iter().filter(|entry| !manifest::is_delete(entry)).map(|entry| table.data_path(entry)).collect()
}

/// As [`is_continued`]. Paimon's own expiry deletes manifests first, so a snapshot without them was committed.
pub async fn was_committed(table: &PaimonTable, snapshot: &Snapshot) -> Result<bool> {
    match unless_damaged(is_continued(table, snapshot).await)? {
        Some(is_continued) => Ok(is_continued),
        None => Ok(!table.io().exists(&table.directory.manifest(&snapshot.delta_manifest_list)).await?),
    }
}

/// The files `tag/tag-NAME` or `consumer/consumer-NAME`, with their addresses.
async fn read_all<T: serde::de::DeserializeOwned>(
    table: &PaimonTable,
    kind: &str,
) -> Result<Vec<(String, T)>> {
    let folder = format!("{}/{kind}", table.location());
    let mut all = Vec::new();
    for name in table.io().children(&folder).await? {
        if name.starts_with(&format!("{kind}-")) && name != "tag-success-file" {
            let file = format!("{folder}/{name}");
            let found = table.directory.find(&file).await?;
            all.push((file, found.ok_or_else(|| damaged(name, "it was deleted while it was read"))?));
        }
    }
    Ok(all)
}

async fn files_of(table: &PaimonTable, snapshot: &Snapshot) -> Result<BTreeSet<String>> {
    let manifests = table.manifests_of(snapshot).await?;
    let data = data_paths(table, &manifests).await?;

    let lists = [snapshot.base_manifest_list.as_str(), &snapshot.delta_manifest_list];
    let names = manifests.iter().filter_map(|manifest| manifest.get("_FILE_NAME").text()).chain(lists);
    Ok(names.map(|name| table.directory.manifest(name)).chain(data).collect())
}
