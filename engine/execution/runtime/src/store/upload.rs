//! Uploads whose parts grow. Stores take 10,000 parts of an object at most: of the 10 MiB that DataFusion sends at once, that would be
//! 97 GiB.

use async_trait::async_trait;
use futures::FutureExt;
use object_store::{MultipartUpload, PutPayload, PutResult, Result, UploadPart};
use std::mem::take;

/// So many parts are sent as they come, and as many of each size after that.
const ALIKE: u32 = 5000;
const LARGER_AFTER: u32 = 500;

/// Joins parts, the more the further the upload is.
#[derive(Debug)]
pub struct GrowingUpload {
    upload: Box<dyn MultipartUpload>,
    sent: u32,
    waiting: Vec<PutPayload>,
}

impl GrowingUpload {
    pub fn new(upload: Box<dyn MultipartUpload>) -> Self {
        Self { upload, sent: 0, waiting: Vec::new() }
    }

    fn send(&mut self) -> UploadPart {
        self.sent += 1;
        self.upload.put_part(take(&mut self.waiting).iter().flatten().cloned().collect())
    }
}

/// How many of the parts that come become one, after so many were sent: at most 512, which are 5 GiB, for an object of 5 TiB. Both are
/// S3's limits.
fn joined(sent: u32) -> usize {
    match sent.checked_sub(ALIKE) {
        None => 1,
        Some(more) => 2 << (more / LARGER_AFTER).min(8),
    }
}

#[async_trait]
impl MultipartUpload for GrowingUpload {
    fn put_part(&mut self, data: PutPayload) -> UploadPart {
        self.waiting.push(data);
        match self.waiting.len() >= joined(self.sent) {
            true => self.send(),
            false => async { Ok(()) }.boxed(),
        }
    }

    async fn complete(&mut self) -> Result<PutResult> {
        if !self.waiting.is_empty() {
            self.send().await?;
        }
        self.upload.complete().await
    }

    async fn abort(&mut self) -> Result<()> {
        self.upload.abort().await
    }
}
