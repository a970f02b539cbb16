//! Event logs: one file for each application, which another master can show after this one has ended.
//!
//! A file is a line of JSON, the [`Header`], and then the application's record as the masters store it.

use super::{MAX_RECORD_BYTES, compose, pack};
use crate::artifacts::{ArtifactError, Artifacts};
use crate::cluster::{Cluster, now_ms};
use crate::consensus::{OpenError, Position, Storage};
use firesteel_common::ApplicationId;
use firesteel_master_core::{Application, ClusterState, ExportedApplication, FEATURE_LEVEL, Record};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::error::Error;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

const FORMAT: u32 = 1;
const EXTENSION: &str = "firesteel";
/// How often the file of an application that runs is written anew. A master that is killed writes no last one.
const REFRESH: Duration = Duration::from_secs(10);

#[derive(Serialize, Deserialize)]
struct Header<A> {
    format: u32,
    feature_level: u32,
    exported: A,
}

/// Runs until the master stops. Writes `ID.firesteel`, and before the end `ID.firesteel.inprogress`.
pub async fn export_all(cluster: Cluster, directory: PathBuf) {
    let mut published = cluster.published();
    let mut refresh = tokio::time::interval_at(tokio::time::Instant::now() + REFRESH, REFRESH);
    let mut finished = BTreeSet::<ApplicationId>::new();
    loop {
        let is_refresh_due = tokio::select! {
            () = cluster.stopping().cancelled() => return,
            changed = published.changed() => if changed.is_err() { return } else { false },
            _ = refresh.tick() => true,
        };

        let state = published.borrow_and_update().state.clone();
        let recorded = state.finished().filter(|app| app.record.is_some() && finished.insert(app.id.clone()));
        let due = Vec::from_iter(recorded.chain(state.active().filter(|_| is_refresh_due)));
        for app in due {
            if let Err(error) = export(&cluster, &state, app, &directory).await {
                tracing::warn!(application = %app.id, "cannot write its event log: {error}");
            }
        }
    }
}

async fn export(
    cluster: &Cluster,
    state: &ClusterState,
    app: &Application,
    directory: &Path,
) -> Result<(), Box<dyn Error + Send + Sync>> {
    let Some(exported) = state.export(&app.id, now_ms()) else { return Ok(()) };
    let (record, suffix) = match &app.record {
        Some(record) => (cluster.history().read(record).await?, ""),
        None => {
            let progress = cluster.soft().latest_progress(&app.id);
            let consumption = cluster.soft().consumption(&app.id);
            let ended = &exported.application;
            let lines = compose(state, ended, progress.as_deref(), &consumption, now_ms(), MAX_RECORD_BYTES)?;
            (pack(&lines)?, ".inprogress")
        }
    };

    let mut content = serde_json::to_vec(&Header { format: FORMAT, feature_level: FEATURE_LEVEL, exported })?;
    content.push(b'\n');
    content.extend(record);

    let temporary = directory.join(".writing");
    tokio::fs::write(&temporary, content).await?;
    Ok(tokio::fs::rename(temporary, directory.join(format!("{}.{EXTENSION}{suffix}", app.id))).await?)
}

#[derive(Debug, thiserror::Error)]
pub enum ImportError {
    #[error("{} holds a master's state\nhint: give --data-dir a new directory", .0.display())]
    NotEmpty(PathBuf),
    #[error(transparent)]
    Open(#[from] OpenError),
    #[error(transparent)]
    Artifacts(#[from] ArtifactError),
}

/// Why one file is left out.
#[derive(Debug, thiserror::Error)]
pub enum UnreadableLog {
    #[error("it cannot be read: {0}")]
    Read(#[from] io::Error),
    #[error("it is damaged, or no event log of Firesteel")]
    Damaged,
    #[error("a newer version of Firesteel has written it")]
    TooNew,
}

/// Makes the data directory of a master that shows these event logs. Returns those that it cannot show.
pub async fn import(
    files: Vec<PathBuf>,
    data_dir: &Path,
) -> Result<Vec<(PathBuf, UnreadableLog)>, ImportError> {
    let storage = Storage::open(data_dir)?;
    if !matches!(storage.identity(), Ok(None)) {
        return Err(ImportError::NotEmpty(data_dir.to_owned()));
    }

    let artifacts = Artifacts::open(data_dir).await?;
    let mut applications = Vec::new();
    let mut unreadable = Vec::new();
    for file in files {
        match std::fs::read(&file).map_err(UnreadableLog::from).and_then(|content| parse(&content)) {
            Ok((mut exported, record)) => {
                let mut upload = artifacts.upload().await?;
                upload.write(&record).await?;
                let (sha256, bytes) = upload.finish().await?;
                exported.application.record = Some(Record { sha256, bytes });
                applications.push(exported);
            }
            Err(why) => unreadable.push((file, why)),
        }
    }

    begin_with(storage, &ClusterState::of_exported(applications))?;
    Ok(unreadable)
}

/// Makes a new data directory that of a cluster with this state.
pub fn begin_with(storage: Storage, state: &ClusterState) -> Result<(), OpenError> {
    // The first index of a new log is its membership.
    storage.restore(Position { index: 2, term: 1 }, state)
}

fn parse(content: &[u8]) -> Result<(ExportedApplication, Vec<u8>), UnreadableLog> {
    let end = content.iter().position(|byte| *byte == b'\n').ok_or(UnreadableLog::Damaged)?;
    let (line, record) = content.split_at(end + 1);

    let header: Header<IgnoredAny> = serde_json::from_slice(line).map_err(|_| UnreadableLog::Damaged)?;
    if header.format > FORMAT || header.feature_level > FEATURE_LEVEL {
        return Err(UnreadableLog::TooNew);
    }
    let header: Header<ExportedApplication> =
        serde_json::from_slice(line).map_err(|_| UnreadableLog::Damaged)?;
    Ok((header.exported, record.to_vec()))
}
