//! A store in which an object appears only when its writer says so. DataFusion's sinks complete a file also after an error, which would
//! replace a good object by a part of the new one.

use crate::panics::lock;
use async_trait::async_trait;
use futures::stream::BoxStream;
use object_store::path::Path;
use object_store::{
    CopyOptions, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta, ObjectStore,
    PutMultipartOptions, PutOptions, PutPayload, PutResult, Result, UploadPart,
};
use std::fmt;
use std::sync::{Arc, Mutex};

const NO_VERSION: PutResult = PutResult { e_tag: None, version: None };

#[derive(Debug)]
enum Pending {
    Put(Path, PutPayload, PutOptions),
    Upload(Box<dyn MultipartUpload>),
}

/// Holds back the last step of each put and upload. Dropped, it takes none of them.
#[derive(Debug)]
pub struct DeferredStore {
    inner: Arc<dyn ObjectStore>,
    pending: Arc<Mutex<Vec<Pending>>>,
}

impl DeferredStore {
    pub fn new(inner: Arc<dyn ObjectStore>) -> Self {
        Self { inner, pending: Arc::default() }
    }

    pub async fn commit(&self) -> Result<()> {
        let pending = std::mem::take(&mut *lock(&self.pending));
        for step in pending {
            match step {
                Pending::Put(path, payload, options) => self.inner.put_opts(&path, payload, options).await?,
                Pending::Upload(mut upload) => upload.complete().await?,
            };
        }
        Ok(())
    }
}

#[derive(Debug)]
struct DeferredUpload {
    /// `None` once it is pending.
    upload: Option<Box<dyn MultipartUpload>>,
    pending: Arc<Mutex<Vec<Pending>>>,
}

#[async_trait]
impl MultipartUpload for DeferredUpload {
    fn put_part(&mut self, data: PutPayload) -> UploadPart {
        match &mut self.upload {
            Some(upload) => upload.put_part(data),
            None => Box::pin(async {
                Err(object_store::Error::Generic {
                    store: "deferred",
                    source: "a part after the last one".into(),
                })
            }),
        }
    }

    async fn complete(&mut self) -> Result<PutResult> {
        lock(&self.pending).extend(self.upload.take().map(Pending::Upload));
        Ok(NO_VERSION)
    }

    async fn abort(&mut self) -> Result<()> {
        match &mut self.upload {
            Some(upload) => upload.abort().await,
            None => Ok(()),
        }
    }
}

impl fmt::Display for DeferredStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner.fmt(f)
    }
}

#[async_trait]
impl ObjectStore for DeferredStore {
    async fn put_opts(&self, location: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        lock(&self.pending).push(Pending::Put(location.clone(), payload, options));
        Ok(NO_VERSION)
    }

    async fn put_multipart_opts(
        &self,
        location: &Path,
        options: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        let upload = Some(self.inner.put_multipart_opts(location, options).await?);
        Ok(Box::new(DeferredUpload { upload, pending: Arc::clone(&self.pending) }))
    }

    async fn get_opts(&self, location: &Path, options: GetOptions) -> Result<GetResult> {
        self.inner.get_opts(location, options).await
    }

    fn delete_stream(&self, locations: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        self.inner.delete_stream(locations)
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        self.inner.list(prefix)
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        self.inner.list_with_delimiter(prefix).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        self.inner.copy_opts(from, to, options).await
    }
}
