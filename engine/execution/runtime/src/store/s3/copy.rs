//! Copies within S3 of what is too large for one request: the store copies part by part, and nothing passes through here.
//! <https://docs.aws.amazon.com/AmazonS3/latest/API/API_UploadPartCopy.html>

use crate::store::keys::PATH;
use futures::{StreamExt, TryStreamExt, stream};
use http::{Method, Request, StatusCode};
use object_store::aws::AmazonS3;
use object_store::client::{HttpClient, HttpError, HttpRequestBody};
use object_store::multipart::{MultipartStore, PartId};
use object_store::path::Path;
use object_store::signer::Signer;
use object_store::{Error, Result};
use percent_encoding::utf8_percent_encode;
use std::ops::Range;
use std::time::Duration;

const AT_ONCE: usize = 8;
/// After so many tries of one part, with a second more between each, the copy has failed.
const TRIES: u32 = 8;

/// Copies by parts within one bucket. Its client signs the requests.
#[derive(Debug)]
pub struct PartCopier {
    pub store: AmazonS3,
    pub client: HttpClient,
    pub bucket: String,
    pub part_bytes: u64,
}

/// Why a part was not copied.
#[derive(Debug, thiserror::Error)]
enum PartError {
    #[error(transparent)]
    Store(#[from] Error),
    #[error(transparent)]
    Http(#[from] HttpError),
    #[error("the request cannot be made: {0}")]
    Request(#[from] http::Error),
    #[error("{0}: {1}")]
    Refused(StatusCode, String),
}

/// Aborts the upload of a copy that is cancelled. Its parts would cost for as long as the bucket exists.
struct Unfinished {
    store: AmazonS3,
    to: Path,
    id: Option<String>,
}

impl Drop for Unfinished {
    fn drop(&mut self) {
        if let (Some(id), Ok(runtime)) = (self.id.take(), tokio::runtime::Handle::try_current()) {
            let (store, to) = (self.store.clone(), self.to.clone());
            runtime.spawn(async move { store.abort_multipart(&to, &id).await });
        }
    }
}

impl PartCopier {
    /// Whether one request would be too much.
    pub fn is_for(&self, size: u64) -> bool {
        size > self.part_bytes
    }

    pub async fn copy(&self, from: &Path, to: &Path, size: u64) -> Result<()> {
        let id = self.store.create_multipart(to).await?;
        let mut unfinished = Unfinished { store: self.store.clone(), to: to.clone(), id: Some(id.clone()) };
        let copies = parts(size, self.part_bytes).enumerate();
        let copies = copies.map(|(index, range)| self.copy_part(from, to, &id, index, range));
        let copied = async {
            let parts = stream::iter(copies).buffered(AT_ONCE).try_collect().await?;
            self.store.complete_multipart(to, &id, parts).await
        };
        let copied = copied.await;
        if copied.is_err() {
            let _ = self.store.abort_multipart(to, &id).await;
        }
        unfinished.id = None;
        copied.map(drop)
    }

    async fn copy_part(
        &self,
        from: &Path,
        to: &Path,
        upload: &str,
        index: usize,
        range: Range<u64>,
    ) -> Result<PartId> {
        let mut tries = 0;
        loop {
            let error = match self.try_part(from, to, upload, index, &range).await {
                Ok(content_id) => return Ok(PartId { content_id }),
                Err(PartError::Store(error)) => return Err(error),
                Err(error) => error,
            };
            tries += 1;
            match error {
                PartError::Refused(StatusCode::NOT_FOUND, _) => {
                    return Err(Error::NotFound { path: from.to_string(), source: Box::new(error) });
                }
                PartError::Refused(status, _) if status.is_client_error() => tries = TRIES,
                _ => {}
            }
            if tries == TRIES {
                return Err(Error::Generic { store: "S3", source: Box::new(error) });
            }
            tokio::time::sleep(Duration::from_secs(tries.into())).await;
        }
    }

    /// The part's tag.
    async fn try_part(
        &self,
        from: &Path,
        to: &Path,
        upload: &str,
        index: usize,
        range: &Range<u64>,
    ) -> Result<String, PartError> {
        // It signs a header with the request, not the address: that is only where the object is.
        let mut url = self.store.signed_url(Method::PUT, to, Duration::from_secs(1)).await?;
        let number = (index + 1).to_string();
        url.query_pairs_mut().clear().append_pair("partNumber", &number).append_pair("uploadId", upload);
        let source = utf8_percent_encode(from.as_ref(), &PATH);
        let request = Request::put(url.as_str())
            .header("x-amz-copy-source", format!("{}/{source}", self.bucket))
            .header("x-amz-copy-source-range", format!("bytes={}-{}", range.start, range.end - 1))
            .body(HttpRequestBody::empty())?;
        let (head, body) = self.client.execute(request).await?.into_parts();
        let body = String::from_utf8_lossy(&body.bytes().await?).into_owned();
        // An error may come late, when 200 has been said.
        let tag = body.split_once("<ETag>").and_then(|(_, rest)| rest.split_once("</ETag>"));
        match tag.filter(|_| head.status.is_success()) {
            Some((tag, _)) => Ok(tag.replace("&quot;", "\"").replace("&#34;", "\"")),
            None => Err(PartError::Refused(head.status, body)),
        }
    }
}

/// `0..size` in pieces of `part` bytes.
fn parts(size: u64, part: u64) -> impl Iterator<Item = Range<u64>> {
    (0..size.div_ceil(part)).map(move |index| index * part..size.min((index + 1) * part))
}
