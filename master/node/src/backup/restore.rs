//! From a backup to the data directory of a new cluster's first master.

use super::{Contents, MAGIC};
use crate::artifacts::{ArtifactError, Artifacts};
use crate::cluster::now_ms;
use crate::consensus::{DecryptError, Encryption, OpenError, Position, Storage};
use crate::standing::Calendar;
use firesteel_common::ApplicationSpec;
use firesteel_master_core::{ClusterState, FEATURE_LEVEL};
use firesteel_proto::channel::CHUNK_BYTES;
use serde::de::IgnoredAny;
use sha2::{Digest, Sha256};
use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

/// More than the old cluster can have gone through since the backup.
const SKIPPED_TERMS: u64 = 1 << 20;

#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    #[error("cannot read the backup: {0}")]
    Read(io::Error),
    #[error("the file is no backup that this version reads\nhint: submit masters backup FILE makes one")]
    NoBackup,
    #[error("the backup is of a newer version, with feature level {0}\nhint: restore it with that version")]
    TooNew(u32),
    #[error("the backup is damaged or cut short\nhint: take another copy of it")]
    Damaged,
    #[error("cannot read the backup: {0}")]
    Decrypt(#[from] DecryptError),
    #[error("{} holds a master's state\nhint: give --data-dir a new directory", .0.display())]
    NotEmpty(PathBuf),
    #[error(transparent)]
    Open(#[from] OpenError),
    #[error(transparent)]
    Artifacts(#[from] ArtifactError),
}

struct FrameReader {
    file: File,
    encryption: Encryption,
    frames: u64,
}

impl FrameReader {
    fn open(path: &Path, encryption: Encryption) -> Result<Self, RestoreError> {
        let file = File::open(path).map_err(RestoreError::Read)?;
        let mut magic = Vec::new();
        (&file).take(MAGIC.len() as u64).read_to_end(&mut magic).map_err(RestoreError::Read)?;
        if magic == MAGIC { Ok(Self { file, encryption, frames: 0 }) } else { Err(RestoreError::NoBackup) }
    }

    fn fill(&mut self, bytes: &mut [u8]) -> Result<(), RestoreError> {
        self.file.read_exact(bytes).map_err(|error| match error.kind() {
            io::ErrorKind::UnexpectedEof => RestoreError::Damaged,
            _ => RestoreError::Read(error),
        })
    }

    /// `None` at the end of an entry.
    fn frame(&mut self) -> Result<Option<Vec<u8>>, RestoreError> {
        let mut length = [0; 4];
        self.fill(&mut length)?;
        let length = u32::from_le_bytes(length) as usize;
        if length > 2 * CHUNK_BYTES {
            return Err(RestoreError::Damaged);
        }

        let mut sealed = vec![0; length];
        self.fill(&mut sealed)?;
        let opened = self.encryption.open(&self.frames.to_le_bytes(), &sealed)?;
        self.frames += 1;

        let data = opened.strip_prefix(&[0]).ok_or(RestoreError::Damaged)?;
        Ok((!data.is_empty()).then(|| data.to_vec()))
    }

    fn entry(&mut self) -> Result<Vec<u8>, RestoreError> {
        let mut entry = Vec::new();
        while let Some(data) = self.frame()? {
            entry.extend(data);
        }
        Ok(entry)
    }

    fn contents(&mut self) -> Result<Contents<ClusterState>, RestoreError> {
        let json = self.entry()?;
        if self.entry()? != Sha256::digest(&json)[..] {
            return Err(RestoreError::Damaged);
        }

        let head: Contents<IgnoredAny> = serde_json::from_slice(&json).map_err(|_| RestoreError::NoBackup)?;
        if head.feature_level > FEATURE_LEVEL {
            return Err(RestoreError::TooNew(head.feature_level));
        }
        serde_json::from_slice(&json).map_err(|_| RestoreError::NoBackup)
    }
}

pub struct Restored {
    /// When the backup was made.
    pub created_ms: u64,
    /// What starts by itself, unless the restore has paused it.
    pub scheduled: Vec<Scheduled>,
}

pub struct Scheduled {
    pub name: String,
    pub user: String,
    /// `None` for a standing application.
    pub application_id: Option<String>,
}

impl Scheduled {
    fn of(spec: &ApplicationSpec, application_id: Option<String>) -> Self {
        Self { name: spec.name.clone(), user: spec.user.clone(), application_id }
    }
}

/// The log is written last, so a restore that has failed can be repeated.
pub async fn restore(
    backup: &Path,
    data_dir: &Path,
    encryption: Encryption,
    is_paused: bool,
) -> Result<Restored, RestoreError> {
    let mut reader = FrameReader::open(backup, encryption.clone())?;
    let Contents { created_ms, position, artifacts, state, .. } = reader.contents()?;

    let storage = Storage::open(data_dir)?.encrypted(encryption.clone());
    if !matches!(storage.identity(), Ok(None)) {
        return Err(RestoreError::NotEmpty(data_dir.to_owned()));
    }

    let store = Artifacts::open(data_dir).await?.encrypted(encryption);
    for sha256 in artifacts {
        let mut upload = store.upload().await?;
        while let Some(data) = reader.frame()? {
            upload.write(&data).await?;
        }
        match upload.finish_as(&sha256).await {
            // A damaged history record costs only its own page, as on a running master.
            Err(ArtifactError::Hash { .. })
                if state.launchable_artifacts().all(|needed| needed != sha256) => {}
            stored => stored?,
        }
    }

    let now_ms = now_ms();
    let state = state.restored(now_ms, |standing| {
        Calendar::new(&standing.cron, &standing.time_zone).ok()?.next_ms(now_ms)
    });
    let schedules = state.standing().filter(|standing| standing.due_ms.is_some());
    let schedules = schedules.map(|standing| Scheduled::of(&standing.spec, None));
    let waiting = state.active().map(|app| Scheduled::of(&app.spec, Some(app.id.to_string())));
    let scheduled = schedules.chain(waiting).collect();
    let state = if is_paused { state.paused(now_ms) } else { state };

    // Workers refuse a lower term than they have seen, which may be that of an earlier restore of this backup.
    let term =
        position.term.saturating_add(SKIPPED_TERMS).saturating_add(now_ms.saturating_sub(created_ms) / 100);
    storage.restore(Position { term, ..position }, &state)?;

    Ok(Restored { created_ms, scheduled })
}
