//! The files `snapshot/snapshot-N`. Whoever creates the next one has committed.

use firesteel_lake::error::damaged;
use firesteel_lake::{FileIO, Result, SnapshotInfo, USER_PROPERTY};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Snapshot {
    #[serde(default)]
    pub version: Option<u32>,
    #[serde(default)]
    pub uuid: Option<String>,
    pub id: i64,
    pub schema_id: i64,
    /// The manifests of the snapshot before.
    pub base_manifest_list: String,
    /// Those of this commit.
    pub delta_manifest_list: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub index_manifest: Option<String>,
    pub commit_user: String,
    #[serde(default)]
    pub writer_version: Option<String>,
    pub commit_identifier: i64,
    pub commit_kind: String,
    pub time_millis: i64,
    #[serde(default)]
    pub total_record_count: Option<i64>,
    #[serde(default)]
    pub delta_record_count: Option<i64>,
    #[serde(default, skip_serializing_if = "Value::is_null")]
    pub watermark: Value,
    #[serde(default, skip_serializing_if = "Value::is_null")]
    pub properties: Value,
}

impl Snapshot {
    pub fn info(&self) -> SnapshotInfo {
        let counts = [("total-records", self.total_record_count), ("delta-records", self.delta_record_count)];
        SnapshotInfo {
            id: self.id,
            parent_id: Some(self.id.saturating_sub(1)).filter(|id| *id > 0),
            timestamp_ms: self.time_millis,
            operation: self.commit_kind.clone(),
            summary: counts
                .into_iter()
                .filter_map(|(key, count)| Some((key.to_owned(), count?.to_string())))
                .chain(
                    self.properties[USER_PROPERTY]
                        .as_str()
                        .map(|user| (USER_PROPERTY.to_owned(), user.to_owned())),
                )
                .collect(),
            writer: self.writer_version.clone().or(Some(self.commit_user.clone())),
        }
    }
}

/// A table's directory.
#[derive(Debug, Clone)]
pub struct Directory {
    pub io: FileIO,
    pub location: String,
}

impl Directory {
    /// Of `snapshot` or `schema`.
    pub fn numbered(&self, kind: &str, id: i64) -> String {
        format!("{}/{kind}/{kind}-{id}", self.location)
    }

    pub fn manifest(&self, name: &str) -> String {
        format!("{}/manifest/{name}", self.location)
    }

    pub fn hint(&self, name: &str) -> String {
        format!("{}/snapshot/{name}", self.location)
    }

    /// Those of all snapshots or schemas, sorted.
    pub async fn ids(&self, kind: &str) -> Result<Vec<i64>> {
        let names = self.io.children(&format!("{}/{kind}", self.location)).await?;
        let mut ids: Vec<i64> = names
            .iter()
            .filter_map(|name| name.strip_prefix(kind)?.strip_prefix('-')?.parse().ok())
            .collect();
        ids.sort_unstable();
        Ok(ids)
    }

    pub async fn find<T: DeserializeOwned>(&self, file: &str) -> Result<Option<T>> {
        self.io
            .find(file)
            .await?
            .map(|json| serde_json::from_slice(&json).map_err(|error| damaged(file, error)))
            .transpose()
    }

    pub async fn snapshot(&self, id: i64) -> Result<Option<Snapshot>> {
        self.find(&self.numbered("snapshot", id)).await
    }

    pub async fn latest_snapshot(&self) -> Result<Option<Snapshot>> {
        let hint = self.io.find(&self.hint("LATEST")).await?;
        // The hint is written after the commit, so it may lag, also behind snapshots that have expired.
        if let Some(id) = hint.and_then(|hint| std::str::from_utf8(&hint).ok()?.trim().parse::<i64>().ok())
            && !self.io.exists(&self.numbered("snapshot", id.saturating_add(1))).await?
            && let Some(snapshot) = self.snapshot(id).await?
        {
            return Ok(Some(snapshot));
        }

        // The last of a listing may expire before it is read.
        let mut missing = None;
        while let Some(last) = self.ids("snapshot").await?.pop() {
            if let Some(snapshot) = self.snapshot(last).await? {
                return Ok(Some(snapshot));
            }
            if missing.replace(last) == Some(last) {
                return Err(damaged(self.numbered("snapshot", last), "it is listed, but cannot be opened"));
            }
        }
        Ok(None)
    }
}
