//! The last `txnVersion` of a `txnAppId`, which has to outlast its snapshot whoever expires that.
//!
//! A folder has an empty file for each version, so that a slow writer cannot put an older one in a newer
//! one's place. `VERSION` is of a snapshot that we have expired, `VERSION@SNAPSHOT` is of a commit, and
//! `VERSION@SNAPSHOT.pending` is of an attempt.

use crate::table::PaimonTable;
use firesteel_lake::{LakeTable, Result};
use firesteel_types::Condition;

const ROOT: &str = "_firesteel/writes";
const PENDING: &str = ".pending";

fn folder(table: &PaimonTable, app_id: &str) -> String {
    // A file's name has at most 255 bytes.
    let names = Vec::from_iter(app_id.as_bytes().chunks(100).map(firesteel_common::hex));
    format!("{}/{ROOT}/{}.versions", table.location(), names.join("/"))
}

/// The version of a file, and the snapshot if it has one.
fn parse(name: &str) -> Option<(i64, Option<i64>)> {
    match name.trim_end_matches(PENDING).split_once('@') {
        Some((version, snapshot)) => Some((version.parse().ok()?, Some(snapshot.parse().ok()?))),
        None => Some((name.parse().ok()?, None)),
    }
}

/// The last version of a write id among the snapshots that have expired.
pub async fn expired_write_version(table: &PaimonTable, app_id: &str) -> Result<Option<i64>> {
    let folder = folder(table, app_id);
    let names = table.io().children(&folder).await?;
    if names.is_empty() {
        return Ok(None);
    }

    // A later snapshot that is gone was rolled back.
    let earliest = table.directory.ids("snapshot").await?.into_iter().next().unwrap_or(0);
    let expired = names.iter().filter_map(|name| {
        let (version, snapshot) = parse(name)?;
        snapshot.is_none_or(|id| id < earliest).then_some((version, !name.ends_with(PENDING), name))
    });
    match expired.max() {
        Some((version, false, name)) => {
            let message = format!(
                "a write of {} with this txnAppId and the txnVersion {version} was interrupted, and the \
                 snapshot that would say whether it was committed has expired. If its rows are there, take \
                 {PENDING} off the name of {folder}/{name}, and otherwise delete that file",
                table.name()
            );
            Err(Condition::new("LAKE_WRITE_IN_DOUBT", "55000", message))
        }
        last => Ok(last.map(|(version, ..)| version)),
    }
}

/// Before we expire its snapshot.
pub async fn keep_write_version(table: &PaimonTable, app_id: &str, version: i64) -> Result<()> {
    let folder = folder(table, app_id);
    table.io().create(&format!("{folder}/{version}"), Vec::new()).await?;
    delete_older(table, &folder, |older, _| older < version).await
}

/// Before we expire these snapshots, whose versions are kept: no attempt at one of them is in doubt any more.
pub async fn forget_attempts(table: &PaimonTable, snapshots: &[i64]) -> Result<()> {
    let root = format!("{}/{ROOT}", table.location());
    let is_decided = |file: &&str| {
        let attempt = file.rsplit_once('/').and_then(|(_, name)| parse(name.strip_suffix(PENDING)?)?.1);
        attempt.is_some_and(|snapshot| snapshots.contains(&snapshot))
    };

    let files = table.io().list(&root).await?;
    let below = files.iter().filter_map(|file| Some(file.location.as_ref().rsplit_once(ROOT)?.1));
    table.io().delete(below.filter(is_decided).map(|file| format!("{root}{file}")).collect()).await
}

async fn delete_older(table: &PaimonTable, folder: &str, is_older: impl Fn(i64, &str) -> bool) -> Result<()> {
    let names = table.io().children(folder).await?;
    let older = names.iter().filter(|name| parse(name).is_some_and(|(version, _)| is_older(version, name)));
    table.io().delete(older.map(|name| format!("{folder}/{name}")).collect()).await
}

/// A commit with a write id that is about to be tried.
pub struct PendingWrite {
    folder: String,
    version: i64,
    name: String,
}

impl PendingWrite {
    pub async fn begin(
        table: &PaimonTable,
        (app_id, version): &(String, i64),
        snapshot: i64,
    ) -> Result<Self> {
        let (folder, name) = (folder(table, app_id), format!("{version}@{snapshot}"));
        table.io().create(&format!("{folder}/{name}{PENDING}"), Vec::new()).await?;
        Ok(Self { folder, version: *version, name })
    }

    pub async fn cancel(&self, table: &PaimonTable) {
        table.io().discard(vec![format!("{}/{}{PENDING}", self.folder, self.name)]).await;
    }

    pub async fn confirm(&self, table: &PaimonTable) -> Result<()> {
        table.io().create(&format!("{}/{}", self.folder, self.name), Vec::new()).await?;
        let is_older =
            |version, name: &str| version <= self.version && name != self.name && name.contains('@');
        delete_older(table, &self.folder, is_older).await
    }
}
