//! The files `tag/tag-NAME`: copies of snapshots, whose files no expiry deletes.

use crate::snapshot::Snapshot;
use crate::table::PaimonTable;
use chrono::{DateTime, Datelike, NaiveDate, Timelike};
use firesteel_lake::error::{damaged, invalid};
use firesteel_lake::{LakeTable, Result, now_ms};
use serde::Deserialize;
use serde_json::{Value, json};

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Tag {
    #[serde(flatten)]
    pub snapshot: Snapshot,
    /// Year, month, day, hour, minute and perhaps more, in the zone of its writer.
    #[serde(default)]
    tag_create_time: Value,
    /// In seconds.
    #[serde(default)]
    tag_time_retained: Value,
}

/// A tag's time has no zone, so it may be off by so much.
const ZONE_MS_MAX: i64 = 14 * 3_600_000;

impl Tag {
    pub fn is_expired(&self, now_ms: i64) -> bool {
        self.end_ms().is_some_and(|end| end.saturating_add(ZONE_MS_MAX) < now_ms)
    }

    fn end_ms(&self) -> Option<i64> {
        let part = |index: usize| u32::try_from(self.tag_create_time[index].as_u64()?).ok();
        let day = NaiveDate::from_ymd_opt(part(0)?.try_into().ok()?, part(1)?, part(2)?)?;
        let created = day.and_hms_opt(part(3)?, part(4)?, 59)?.and_utc().timestamp_millis();
        created.checked_add((self.tag_time_retained.as_f64()? * 1000.0) as i64)
    }
}

pub async fn create(table: &PaimonTable, name: &str, retention_ms: i64) -> Result<()> {
    let id = table.snapshot_id().ok_or_else(|| invalid(format!("{} has no snapshot", table.name())))?;
    let file = table.directory.numbered("snapshot", id);
    // As an object, so that it keeps the fields that this program does not know.
    let snapshot: Option<serde_json::Map<_, _>> = table.directory.find(&file).await?;
    let mut tag = snapshot.ok_or_else(|| damaged(&file, "it was deleted while it was read"))?;

    let now = DateTime::from_timestamp_millis(now_ms()).unwrap_or_default();
    let created = json!([now.year(), now.month(), now.day(), now.hour(), now.minute(), now.second()]);
    tag.insert("tagCreateTime".to_owned(), created);
    tag.insert("tagTimeRetained".to_owned(), json!(retention_ms as f64 / 1000.0));

    let folder = format!("{}/tag", table.location());
    table.io().make_directory(&folder).await?;
    table.io().replace(&format!("{folder}/tag-{name}"), Value::Object(tag).to_string().into_bytes()).await
}
