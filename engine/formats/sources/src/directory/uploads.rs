//! Multipart uploads that are aborted unless they complete. A store keeps the parts of any other, unlisted, and charges for them.
//!
//! Writers drop an upload when they fail or are cancelled, and that starts its abort. A process may end right afterwards, so the open
//! uploads are registered, and whoever ends a write waits for them.

use async_trait::async_trait;
use futures::FutureExt;
use futures::future::{BoxFuture, join_all, ready};
use object_store::path::Path;
use object_store::{Error, MultipartUpload, PutPayload, PutResult, Result, UploadPart};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// A store that does not answer must not hold up the error that says so.
const ABORT_TIMEOUT: Duration = Duration::from_secs(5);

static OPEN: Mutex<Vec<Arc<OpenUpload>>> = Mutex::new(Vec::new());

fn open() -> MutexGuard<'static, Vec<Arc<OpenUpload>>> {
    OPEN.lock().unwrap_or_else(PoisonError::into_inner)
}

#[derive(Debug)]
struct OpenUpload {
    path: Path,
    /// Locked during each request that begins or ends it. `None` once it has ended.
    upload: Arc<tokio::sync::Mutex<Option<Box<dyn MultipartUpload>>>>,
    is_dropped: AtomicBool,
}

impl OpenUpload {
    async fn abort(self: Arc<Self>) {
        let mut upload = self.upload.lock().await;
        if let Some(unfinished) = upload.as_mut()
            && let Err(error) = unfinished.abort().await
        {
            tracing::warn!("the upload of {} could not be aborted: {error}", self.path);
        }
        *upload = None;
        open().retain(|other| !Arc::ptr_eq(other, &self));
    }

    fn ended(&self) -> Error {
        Error::Generic { store: "upload", source: format!("the upload of {} was aborted", self.path).into() }
    }
}

/// An upload that is aborted when it is dropped before it has completed.
#[derive(Debug)]
pub struct GuardedUpload {
    shared: Arc<OpenUpload>,
    runtime: tokio::runtime::Handle,
}

impl GuardedUpload {
    /// `request` begins the upload in the store.
    pub async fn begin(
        path: Path,
        request: BoxFuture<'static, Result<Box<dyn MultipartUpload>>>,
    ) -> Result<Self> {
        let shared =
            Arc::new(OpenUpload { path, upload: Arc::default(), is_dropped: AtomicBool::new(false) });
        let mut upload = Arc::clone(&shared.upload).lock_owned().await;
        open().push(Arc::clone(&shared));
        let guarded = Self { shared, runtime: tokio::runtime::Handle::current() };
        // In a task of its own: if the caller is cancelled, the answer still has to be read, because it names the upload.
        let begun = tokio::spawn(async move {
            *upload = Some(request.await?);
            Ok(())
        });
        begun.await?.map(|()| guarded)
    }
}

impl Drop for GuardedUpload {
    fn drop(&mut self) {
        self.shared.is_dropped.store(true, Ordering::Relaxed);
        self.runtime.spawn(Arc::clone(&self.shared).abort());
    }
}

#[async_trait]
impl MultipartUpload for GuardedUpload {
    fn put_part(&mut self, data: PutPayload) -> UploadPart {
        let part =
            self.shared.upload.try_lock().ok().and_then(|mut upload| Some(upload.as_mut()?.put_part(data)));
        part.unwrap_or_else(|| ready(Err(self.shared.ended())).boxed())
    }

    async fn complete(&mut self) -> Result<PutResult> {
        let mut upload = self.shared.upload.lock().await;
        let completed = upload.as_mut().ok_or_else(|| self.shared.ended())?.complete().await?;
        *upload = None;
        Ok(completed)
    }

    async fn abort(&mut self) -> Result<()> {
        Arc::clone(&self.shared).abort().await;
        Ok(())
    }
}

/// Aborts this process's uploads below a directory, also those that are still being written.
pub async fn abort_uploads_below(directory: &Path) {
    abort_all(|upload| upload.path.prefix_matches(directory)).await;
}

/// Returns when the uploads that writers have dropped are aborted.
pub async fn abort_dropped_uploads() {
    abort_all(|upload| upload.is_dropped.load(Ordering::Relaxed)).await;
}

async fn abort_all(is_meant: impl Fn(&OpenUpload) -> bool) {
    let uploads: Vec<_> = open().iter().filter(|upload| is_meant(upload)).cloned().collect();
    let aborts = uploads.into_iter().map(|upload| tokio::spawn(upload.abort()));
    let _ = tokio::time::timeout(ABORT_TIMEOUT, join_all(aborts)).await;
}
