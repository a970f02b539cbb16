//! Multipart uploads end in one of two ways: completed or aborted.

use async_trait::async_trait;
use firesteel_sources::directory::{GuardedUpload, abort_dropped_uploads, abort_uploads_below};
use futures::FutureExt;
use object_store::path::Path;
use object_store::{Error, MultipartUpload, PutPayload, PutResult, Result, UploadPart};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

#[derive(Debug, Clone, Default)]
struct Upload {
    aborts: Arc<AtomicUsize>,
    fails: bool,
}

#[async_trait]
impl MultipartUpload for Upload {
    fn put_part(&mut self, _data: PutPayload) -> UploadPart {
        async { Ok(()) }.boxed()
    }

    async fn complete(&mut self) -> Result<PutResult> {
        match self.fails {
            true => Err(Error::Generic { store: "test", source: "a fault".into() }),
            false => Ok(PutResult { e_tag: None, version: None }),
        }
    }

    async fn abort(&mut self) -> Result<()> {
        self.aborts.fetch_add(1, Ordering::SeqCst);
        Ok(())
    }
}

impl Upload {
    async fn begin(&self, path: &str) -> GuardedUpload {
        let upload = Box::new(self.clone());
        GuardedUpload::begin(Path::from(path), async { Ok(upload as _) }.boxed()).await.unwrap()
    }

    async fn aborts(&self) -> usize {
        abort_dropped_uploads().await;
        self.aborts.load(Ordering::SeqCst)
    }
}

#[tokio::test]
async fn an_upload_is_aborted_once_unless_it_completes() {
    let upload = Upload::default();
    upload.begin("completed").await.complete().await.unwrap();
    assert_eq!(upload.aborts().await, 0);
    drop(upload.begin("dropped").await);
    assert_eq!(upload.aborts().await, 1);
    Upload { fails: true, ..upload.clone() }.begin("failed").await.complete().await.unwrap_err();
    assert_eq!(upload.aborts().await, 2);
    assert!(upload.begin("cancelled while it begins").now_or_never().is_none());
    assert_eq!(upload.aborts().await, 3);

    let (mut inside, mut beside) = (upload.begin("staging/a").await, upload.begin("staging2/a").await);
    abort_uploads_below(&Path::from("staging")).await;
    assert!(inside.put_part(PutPayload::new()).await.is_err() && inside.complete().await.is_err());
    beside.complete().await.unwrap();
    drop((inside, beside));
    assert_eq!(upload.aborts().await, 4);
}
