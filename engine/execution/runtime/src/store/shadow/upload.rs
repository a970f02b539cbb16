//! An object on its way into the shadow.

use super::ShadowStore;
use super::area::new_file_name;
use async_trait::async_trait;
use object_store::path::Path;
use object_store::{MultipartUpload, ObjectStoreExt, PutMode, PutPayload, PutResult, Result, UploadPart};

#[derive(Debug)]
pub struct Upload {
    store: ShadowStore,
    key: Path,
    file: String,
    content: Box<dyn MultipartUpload>,
    size: u64,
}

impl Upload {
    pub async fn begin(store: &ShadowStore, key: &Path) -> Result<Self> {
        let file = new_file_name();
        let content = store.area.store.put_multipart(&store.area.content(&file)).await?;
        Ok(Self { store: store.clone(), key: key.clone(), file, content, size: 0 })
    }
}

#[async_trait]
impl MultipartUpload for Upload {
    fn put_part(&mut self, part: PutPayload) -> UploadPart {
        self.size += part.content_length() as u64;
        self.content.put_part(part)
    }

    async fn complete(&mut self) -> Result<PutResult> {
        self.content.complete().await?;
        self.store.publish_new(&self.key, self.file.clone(), self.size, PutMode::Overwrite).await
    }

    async fn abort(&mut self) -> Result<()> {
        self.content.abort().await
    }
}
