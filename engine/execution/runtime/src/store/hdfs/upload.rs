//! One file on its way into HDFS.

use super::namenode::NameNode;
use super::sibling;
use super::writer::RestartingWriter;
use async_trait::async_trait;
use firesteel_sources::files::directories::HDFS as NAME;
use futures::channel::oneshot;
use object_store::path::Path;
use object_store::{Error, MultipartUpload, PutPayload, PutResult, Result, UploadPart};
use std::sync::Arc;

type Turn = oneshot::Receiver<Result<RestartingWriter, String>>;

/// Dropped before it is complete, it deletes its temporary file.
pub struct Upload {
    node: Arc<NameNode>,
    path: Path,
    temporary: Path,
    overwrites: bool,
    /// Each part hands the writer to the next, which keeps their order. `None` once it is closed.
    writer: Option<Turn>,
    is_whole: bool,
    has_ended: bool,
}

impl std::fmt::Debug for Upload {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Upload({})", self.path)
    }
}

async fn writer_at(turn: Option<Turn>) -> Result<RestartingWriter> {
    let passed = match turn {
        Some(turn) => turn.await.ok(),
        None => None,
    };
    let passed = passed.unwrap_or_else(|| Err("the upload has ended early".to_owned()));
    passed.map_err(|why| Error::Generic { store: NAME, source: why.into() })
}

impl Upload {
    pub async fn begin(node: &Arc<NameNode>, path: &Path, overwrites: bool) -> Result<Self> {
        let temporary = sibling(path, &uuid::Uuid::new_v4().simple().to_string());
        let (first, turn) = oneshot::channel();
        let upload = Self {
            node: Arc::clone(node),
            path: path.clone(),
            temporary,
            overwrites,
            writer: Some(turn),
            is_whole: false,
            has_ended: false,
        };

        let _ = first.send(Ok(RestartingWriter::create(Arc::clone(node), upload.temporary.clone()).await?));
        Ok(upload)
    }

    pub async fn close(&mut self) -> Result<()> {
        if !self.is_whole {
            writer_at(self.writer.take()).await?.write(PutPayload::new(), true).await?;
            self.is_whole = true;
        }
        Ok(())
    }
}

#[async_trait]
impl MultipartUpload for Upload {
    fn put_part(&mut self, data: PutPayload) -> UploadPart {
        let (next, turn) = oneshot::channel();
        let own = self.writer.replace(turn);

        let write = async move {
            let mut writer = writer_at(own).await?;
            writer.write(data, false).await.map(|()| writer)
        };
        Box::pin(async move {
            let (passed, outcome) = match write.await {
                Ok(writer) => (Ok(writer), Ok(())),
                Err(error) => (Err(error.to_string()), Err(error)),
            };
            let _ = next.send(passed);
            outcome
        })
    }

    async fn complete(&mut self) -> Result<PutResult> {
        self.close().await?;
        if let Err(error) = self.node.rename(&self.temporary, &self.path, self.overwrites).await {
            let _ = self.abort().await;
            return Err(error);
        }

        self.has_ended = true;
        Ok(PutResult { e_tag: None, version: None })
    }

    async fn abort(&mut self) -> Result<()> {
        self.writer = None;
        self.has_ended = true;
        self.node.delete(&self.temporary).await
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        if !self.has_ended
            && let Ok(runtime) = tokio::runtime::Handle::try_current()
        {
            let node = Arc::clone(&self.node);
            let temporary = self.temporary.clone();
            runtime.spawn(async move { node.delete(&temporary).await });
        }
    }
}
