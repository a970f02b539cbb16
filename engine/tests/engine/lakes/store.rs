//! The fault injection of the directory commit's tests, as an object store. Each request is a step.

use crate::commit::faults::{Fault, Faulty};
use async_trait::async_trait;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryFutureExt, TryStreamExt};
use object_store::path::Path;
use object_store::{
    CopyOptions, Error, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta, ObjectStore,
    ObjectStoreExt, PutMode, PutMultipartOptions, PutOptions, PutPayload, PutResult, Result,
};
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Which requests are steps, and what the one with the fault answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Steps {
    AllRequests,
    ConditionalPuts(Answer),
    AfterConditionalPut,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Answer {
    ServerError,
    /// S3 says so when puts overlap, and when a client repeats a put that has succeeded.
    AlreadyExists,
    NotSupported,
}

#[derive(Clone)]
pub struct FaultyStore {
    pub faulty: Arc<Faulty<dyn ObjectStore>>,
    steps: Steps,
    has_put: Arc<AtomicBool>,
}

impl FaultyStore {
    pub fn new(inner: Arc<dyn ObjectStore>, fault: Fault, steps: Steps, at: usize) -> Self {
        Self { faulty: Faulty::new(inner, fault, at), steps, has_put: Arc::default() }
    }

    async fn request<T>(&self, work: impl Future<Output = Result<T>>) -> Result<T> {
        match self.steps {
            Steps::AllRequests => self.faulty.step(work).await,
            Steps::AfterConditionalPut if self.has_put.load(Ordering::SeqCst) => self.faulty.step(work).await,
            _ => work.await,
        }
    }
}

impl fmt::Debug for FaultyStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("FaultyStore")
    }
}

impl fmt::Display for FaultyStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

#[async_trait]
impl ObjectStore for FaultyStore {
    async fn put_opts(&self, path: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        let is_conditional = options.mode == PutMode::Create;
        let put = self.faulty.inner.put_opts(path, payload, options);

        match self.steps {
            Steps::ConditionalPuts(answer) if is_conditional => {
                self.faulty.step(put).await.map_err(|error| match answer {
                    Answer::ServerError => error,
                    Answer::AlreadyExists => {
                        Error::AlreadyExists { path: path.to_string(), source: error.into() }
                    }
                    Answer::NotSupported => Error::NotSupported { source: error.into() },
                })
            }
            Steps::AfterConditionalPut if is_conditional && !self.has_put.swap(true, Ordering::SeqCst) => {
                put.await
            }
            _ => self.request(put).await,
        }
    }

    async fn put_multipart_opts(
        &self,
        path: &Path,
        options: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        self.request(self.faulty.inner.put_multipart_opts(path, options)).await
    }

    async fn get_opts(&self, path: &Path, options: GetOptions) -> Result<GetResult> {
        self.request(self.faulty.inner.get_opts(path, options)).await
    }

    fn delete_stream(&self, paths: BoxStream<'static, Result<Path>>) -> BoxStream<'static, Result<Path>> {
        let store = self.clone();
        let delete = move |path: Path| {
            let store = store.clone();
            async move {
                store.request(store.faulty.inner.delete(&path)).await?;
                Ok(path)
            }
        };
        paths.and_then(delete).boxed()
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        let store = self.clone();
        let prefix = prefix.cloned();
        let listing = async move {
            // Lazy, so that a stalled request lists what is there when it resumes.
            let list = async { store.faulty.inner.list(prefix.as_ref()).try_collect::<Vec<_>>().await };
            store.request(list).await
        };
        listing.map_ok(|objects| stream::iter(objects).map(Ok)).try_flatten_stream().boxed()
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        self.request(self.faulty.inner.list_with_delimiter(prefix)).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        self.request(self.faulty.inner.copy_opts(from, to, options)).await
    }
}
