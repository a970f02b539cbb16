//! Writes a file, and begins it anew if a DataNode is away.
//!
//! The NameNode offers a dead DataNode until that is stale, and the library cannot exclude one from a new block.

use super::namenode::NameNode;
use bytes::Bytes;
use hdfs_native::HdfsError;
use hdfs_native::file::FileWriter;
use object_store::path::Path;
use object_store::{PutPayload, Result};
use std::sync::Arc;
use std::time::Duration;

/// A pipeline that cannot be set up fails within so many bytes. A later failure is the task's.
const REPLAY_BYTES_MAX: usize = 16 << 20;
/// Each pause is so much longer than the last. Together they outlast the 30 s after which a DataNode is stale.
const PAUSE_STEP: Duration = Duration::from_millis(200);
const RESTARTS_MAX: u32 = 20;

pub struct RestartingWriter {
    node: Arc<NameNode>,
    path: Path,
    file: FileWriter,
    /// All that was written, while that is little.
    replay: Option<Vec<Bytes>>,
}

impl RestartingWriter {
    pub async fn create(node: Arc<NameNode>, path: Path) -> Result<Self> {
        Ok(Self { file: node.create(&path).await?, node, path, replay: Some(Vec::new()) })
    }

    pub async fn write(&mut self, data: PutPayload, closes: bool) -> Result<()> {
        self.replay.take_if(|kept| kept.iter().map(Bytes::len).sum::<usize>() > REPLAY_BYTES_MAX);
        if let Some(kept) = &mut self.replay {
            kept.extend(data.iter().cloned());
        }

        let mut outcome = send(&mut self.file, data.as_ref(), closes).await;
        for restart in 0..RESTARTS_MAX {
            let (Err(HdfsError::IOError(_) | HdfsError::DataTransferError(_)), Some(kept)) =
                (&outcome, &self.replay)
            else {
                break;
            };
            tokio::time::sleep(PAUSE_STEP * restart).await;

            self.node.delete(&self.path).await?;
            self.file = self.node.create(&self.path).await?;
            outcome = send(&mut self.file, kept, closes).await;
        }
        outcome.map_err(|error| self.node.failed(&self.path, error))
    }
}

async fn send(file: &mut FileWriter, parts: &[Bytes], closes: bool) -> hdfs_native::Result<()> {
    for bytes in parts {
        file.write_bytes(bytes.clone()).await?;
    }
    if closes { file.close().await } else { Ok(()) }
}
