//! An object on its way into the shadow's directory.

use super::ShadowStore;
use super::changes::failed;
use async_trait::async_trait;
use object_store::path::Path;
use object_store::{MultipartUpload, PutMode, PutPayload, PutResult, Result, UploadPart};
use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::sync::Arc;

#[derive(Debug)]
pub struct Upload {
    store: ShadowStore,
    key: Path,
    mode: PutMode,
    file: Arc<File>,
    /// `None` once it is published.
    file_name: Option<String>,
    size: u64,
}

pub fn new_file_name() -> String {
    uuid::Uuid::new_v4().simple().to_string()
}

impl Upload {
    pub fn begin(store: &ShadowStore, key: &Path, mode: PutMode) -> Result<Self> {
        let file_name = new_file_name();
        fs::create_dir_all(&store.shared.directory).map_err(failed)?;
        let file = File::create_new(store.shared.directory.join(&file_name)).map_err(failed)?;
        Ok(Self {
            store: store.clone(),
            key: key.clone(),
            mode,
            file: Arc::new(file),
            file_name: Some(file_name),
            size: 0,
        })
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        if let Some(name) = &self.file_name {
            let _ = fs::remove_file(self.store.shared.directory.join(name));
        }
    }
}

#[async_trait]
impl MultipartUpload for Upload {
    /// Parts may be written in any order.
    fn put_part(&mut self, part: PutPayload) -> UploadPart {
        let file = Arc::clone(&self.file);
        let mut offset = self.size;
        self.size += part.content_length() as u64;

        let write = move || {
            for bytes in part {
                file.write_all_at(&bytes, offset).map_err(failed)?;
                offset += bytes.len() as u64;
            }
            Ok(())
        };
        Box::pin(async move { tokio::task::spawn_blocking(write).await? })
    }

    async fn complete(&mut self) -> Result<PutResult> {
        let name =
            self.file_name.take().ok_or_else(|| failed(std::io::Error::other("the upload has ended")))?;
        self.store.publish(&self.key, name, self.size, self.mode.clone()).await
    }

    async fn abort(&mut self) -> Result<()> {
        Ok(())
    }
}
