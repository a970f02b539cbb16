//! Snapshot expiry after a commit. Only a table that sets a retention itself loses old versions.

use crate::commit::BATCH;
use crate::snapshot::Snapshot;
use crate::table::PaimonTable;
use firesteel_lake::error::{damaged, invalid};
use firesteel_lake::{Definition, LakeTable, Result, now_ms};
use std::collections::BTreeSet;

const MIN: &str = "snapshot.num-retained.min";
const MAX: &str = "snapshot.num-retained.max";
pub const TIME: &str = "snapshot.time-retained";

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
        if keeps_changelog
            || definition.is_on("write-only")
            || [MIN, MAX, TIME].iter().all(|key| definition.property(key).is_none())
        {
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

pub async fn expire(table: &PaimonTable, retention: &Retention) -> Result<()> {
    let directory = &table.directory;
    let ids = directory.ids("snapshot").await?;
    let Some((&first, &latest)) = ids.first().zip(ids.last()) else { return Ok(()) };
    // Branches share the table's files.
    if !table.io().children(&format!("{}/branch", table.location())).await?.is_empty() {
        return Ok(());
    }

    let mut end = latest.min(first.saturating_add(retention.limit));
    for consumer in read_all::<serde_json::Value>(table, "consumer").await? {
        end = end.min(consumer["nextSnapshot"].as_i64().unwrap_or(first));
    }

    let mut earliest = table.stored_snapshot(first).await?;
    let mut files = BTreeSet::new();
    while earliest.id < end {
        let next = table.stored_snapshot(earliest.id + 1).await?;
        if next.id <= earliest.id || retention.keeps_predecessor(&next, latest, now_ms()) {
            break;
        }
        files.extend(files_of(table, &earliest).await?);
        keep_write_id(table, &earliest).await?;
        earliest = next;
    }
    if files.is_empty() {
        return Ok(());
    }

    let mut kept: Vec<Snapshot> = read_all(table, "tag").await?;
    kept.extend([earliest.clone(), table.stored_snapshot(latest).await?]);
    for snapshot in &kept {
        files = &files - &files_of(table, snapshot).await?;
    }

    // In this order, a kill leaves no gap in the ids, and no snapshot without its files.
    for id in first..earliest.id {
        table.io().delete(vec![directory.numbered("snapshot", id)]).await?;
    }
    table.io().replace(&directory.hint("EARLIEST"), earliest.id.to_string().into_bytes()).await?;
    table.io().delete(files.into_iter().collect()).await
}

fn write_id_file(table: &PaimonTable, app_id: &str) -> String {
    // A file's name has at most 255 bytes.
    let names = Vec::from_iter(app_id.as_bytes().chunks(100).map(firesteel_common::hex));
    format!("{}/_firesteel/writes/{}.json", table.location(), names.join("/"))
}

/// The last version of a write id among the snapshots that have expired.
pub async fn expired_write_version(table: &PaimonTable, app_id: &str) -> Result<Option<i64>> {
    table.directory.find(&write_id_file(table, app_id)).await
}

async fn keep_write_id(table: &PaimonTable, snapshot: &Snapshot) -> Result<()> {
    let version = snapshot.commit_identifier;
    if version == BATCH || expired_write_version(table, &snapshot.commit_user).await? >= Some(version) {
        return Ok(());
    }
    table.io().replace(&write_id_file(table, &snapshot.commit_user), version.to_string().into_bytes()).await
}

/// The files `tag/tag-NAME` or `consumer/consumer-NAME`.
async fn read_all<T: serde::de::DeserializeOwned>(table: &PaimonTable, kind: &str) -> Result<Vec<T>> {
    let folder = format!("{}/{kind}", table.location());
    let mut all = Vec::new();
    for name in table.io().children(&folder).await? {
        if name.starts_with(&format!("{kind}-")) {
            let found = table.directory.find(&format!("{folder}/{name}")).await?;
            all.push(found.ok_or_else(|| damaged(name, "it was deleted while it was read"))?);
        }
    }
    Ok(all)
}

async fn files_of(table: &PaimonTable, snapshot: &Snapshot) -> Result<BTreeSet<String>> {
    let manifests = table.manifests_of(snapshot).await?;
    let data = table.plan_files(&manifests).await?;

    let lists = [snapshot.base_manifest_list.as_str(), &snapshot.delta_manifest_list];
    let names = manifests.iter().filter_map(|manifest| manifest.get("_FILE_NAME").text()).chain(lists);
    Ok(names
        .map(|name| table.directory.manifest(name))
        .chain(data.iter().map(|task| task.file.path.clone()))
        .collect())
}
