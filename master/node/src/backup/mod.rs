//! Backups of running masters.
//!
//! A file is [`MAGIC`] and then entries: the [`Contents`] as JSON, their SHA-256, and each artifact that they list.
//! An entry is a series of frames that ends with an empty one. A frame is its length as four bytes, little-endian, and
//! then a zero byte and its data, encrypted under its number if the masters have a key.

mod restore;

pub use restore::{RestoreError, Restored, Scheduled, restore};

use crate::artifacts::is_damage;
use crate::cluster::{Cluster, now_ms};
use crate::consensus::{Encryption, Position};
use crate::peers::artifacts::obtain;
use crate::services::artifact_status;
use firesteel_proto::channel::CHUNK_BYTES;
use firesteel_proto::v1::ArtifactChunk;
use firesteel_security::MasterSecurity;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use tokio::sync::mpsc;
use tonic::Status;

const MAGIC: &[u8] = b"firesteel backup 1\n";

#[derive(Serialize, Deserialize)]
struct Contents<S> {
    created_ms: u64,
    position: Position,
    feature_level: u32,
    artifacts: Vec<String>,
    state: S,
}

pub fn encryption(security: Option<&MasterSecurity>) -> Encryption {
    Encryption::new(security.and_then(|security| security.storage_key.as_ref()))
}

type Sender = mpsc::Sender<Result<ArtifactChunk, Status>>;

struct FrameWriter {
    sender: Sender,
    encryption: Encryption,
    frames: u64,
}

impl FrameWriter {
    async fn send(&self, data: Vec<u8>) -> Result<(), Status> {
        self.sender
            .send(Ok(ArtifactChunk { data }))
            .await
            .map_err(|_| Status::cancelled("the caller has gone away"))
    }

    async fn frame(&mut self, data: &[u8]) -> Result<(), Status> {
        // The zero keeps a plain frame from looking like an encrypted one.
        let sealed = self.encryption.seal(&self.frames.to_le_bytes(), [&[0], data].concat());
        self.frames += 1;
        self.send([&(sealed.len() as u32).to_le_bytes(), sealed.as_slice()].concat()).await
    }

    async fn entry(&mut self, data: &[u8]) -> Result<(), Status> {
        for chunk in data.chunks(CHUNK_BYTES) {
            self.frame(chunk).await?;
        }
        self.frame(&[]).await
    }
}

/// Sends the state as of one moment, and the files that it names.
pub async fn send(cluster: Cluster, sender: Sender) -> Result<(), Status> {
    let published = cluster.published().borrow().clone();
    let state = &*published.state;

    // An open file can be read although its application is forgotten meanwhile.
    let mut artifacts = Vec::new();
    let mut files = Vec::new();
    for sha256 in crate::tidying::needed(state) {
        let obtained = obtain(&cluster, &sha256).await;
        if let Some(file) = cluster.artifacts().read(&sha256).await.map_err(artifact_status)? {
            artifacts.push(sha256);
            files.push(file);
        } else if state.launchable_artifacts().any(|needed| needed == sha256) {
            obtained?;
            return Err(Status::data_loss(format!(
                "no master has the script or file {sha256}; submit its application again"
            )));
        }
    }

    let position = Position { index: published.applied, term: published.epoch.0 };
    let contents =
        Contents { created_ms: now_ms(), position, feature_level: state.feature_level(), artifacts, state };
    let contents = serde_json::to_vec(&contents).map_err(|error| Status::internal(error.to_string()))?;

    let mut writer = FrameWriter { sender, encryption: encryption(cluster.security()), frames: 0 };
    writer.send(MAGIC.to_vec()).await?;
    writer.entry(&contents).await?;
    writer.entry(&Sha256::digest(&contents)).await?;
    for mut file in files {
        loop {
            let chunk = match file.next_chunk().await {
                // A restore finds the damage by the hash, and leaves out a history record that has it.
                Err(error) if is_damage(&error) => Vec::new(),
                chunk => chunk?,
            };
            writer.frame(&chunk).await?;
            if chunk.is_empty() {
                break;
            }
        }
    }
    Ok(())
}
