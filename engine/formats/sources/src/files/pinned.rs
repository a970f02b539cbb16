//! A view of a store in which files have the version that was listed, or fail.
//!
//! A file is read with many requests, by several tasks, and by the size that the listing gave. If it were replaced meanwhile, a result
//! would mix the rows of two versions.

use super::chunks::{self, CHUNK_BYTES, disk_error, read_at};
use super::error::{FileError, address};
use super::ranges::{self, FilePart};
use super::read_ahead::Prefetch;
use super::{disk, version};
use async_trait::async_trait;
use bytes::Bytes;
use datafusion::execution::object_store::ObjectStoreUrl;
use futures::stream::BoxStream;
use futures::{StreamExt, TryStreamExt};
use object_store::path::Path;
use object_store::{
    CopyOptions, Error, GetOptions, GetResult, GetResultPayload, ListResult, MultipartUpload,
    OBJECT_STORE_COALESCE_DEFAULT, ObjectMeta, ObjectStore, ObjectStoreExt, PutMultipartOptions, PutOptions,
    PutPayload, PutResult, Result, coalesce_ranges,
};
use std::collections::HashMap;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

/// A range up to this length is read from a disk in one chunk, which nobody has to copy.
const ONE_CHUNK_BYTES: u64 = 4 << 20;
/// Of one read that was not foreseen.
const REQUESTS_AT_ONCE: usize = 16;
pub const CHANGED: &str = "the file has changed since it was listed";

#[derive(Debug)]
pub struct PinnedStore {
    inner: Arc<dyn ObjectStore>,
    url: ObjectStoreUrl,
    files: HashMap<Path, ObjectMeta>,
    /// Of the only file.
    prefetch: Option<Arc<Prefetch>>,
}

impl PinnedStore {
    /// Other paths than those of `files` are read as they are.
    pub fn new<'a>(
        inner: Arc<dyn ObjectStore>,
        url: &ObjectStoreUrl,
        files: impl IntoIterator<Item = &'a ObjectMeta>,
    ) -> Arc<Self> {
        let files = files.into_iter().map(|file| (file.location.clone(), file.clone())).collect();
        Arc::new(Self { inner, url: url.clone(), files, prefetch: None })
    }

    pub(super) fn prefetched(
        inner: Arc<dyn ObjectStore>,
        url: &ObjectStoreUrl,
        file: &ObjectMeta,
        prefetch: Arc<Prefetch>,
    ) -> Arc<Self> {
        let files = [(file.location.clone(), file.clone())].into();
        Arc::new(Self { inner, url: url.clone(), files, prefetch: Some(prefetch) })
    }

    /// `None` without a prefetch, and for ranges that the file lacks: the store has the error for those.
    async fn read_prefetched(
        &self,
        listed: &ObjectMeta,
        wanted: &[Range<u64>],
    ) -> Result<Option<Vec<Bytes>>> {
        let is_within = wanted.iter().all(|range| range.start < range.end && range.end <= listed.size);
        let Some(prefetch) = self.prefetch.as_ref().filter(|_| is_within) else { return Ok(None) };
        let mut parts = prefetch.take(wanted).await;

        let fetch = |range: Range<u64>| async move {
            let start = range.start;
            let answer = self.checked(listed, GetOptions::new().with_range(Some(range))).await?;
            Result::<_>::Ok(FilePart { start, bytes: answer.bytes().await? })
        };
        let missing = futures::stream::iter(ranges::requests(wanted, &parts)).map(fetch);
        parts.extend(missing.buffer_unordered(REQUESTS_AT_ONCE).try_collect::<Vec<_>>().await?);

        Ok(wanted.iter().map(|range| ranges::assemble(range, &parts)).collect())
    }

    fn is_local(&self) -> bool {
        self.url.as_str().starts_with("file:")
    }

    /// The store's answer, if it is about the listed version.
    async fn checked(&self, listed: &ObjectMeta, options: GetOptions) -> Result<GetResult> {
        let has_range = options.range.is_some();
        let answer = match self.inner.get_opts(&listed.location, options).await {
            Ok(answer) => answer,
            // The range may lie beyond the end of a shorter version.
            Err(error) if has_range && is_about_range(&error) => {
                let is_other =
                    self.inner.head(&listed.location).await.is_ok_and(|now| now.size != listed.size);
                return Err(if is_other { changed(&address(&self.url, &listed.location)) } else { error });
            }
            Err(error) => return Err(error),
        };
        let is_same = match &answer.payload {
            _ if version::is_immutable(listed) => answer.meta.size == listed.size,
            GetResultPayload::File(_, path) if self.is_local() => {
                // Each machine may have its own copy, with another time.
                answer.meta.size == listed.size
                    && (answer.meta.last_modified == listed.last_modified
                        || disk::is_older_than_process(path))
            }
            _ => version::is_same(listed, &answer.meta),
        };
        if is_same { Ok(answer) } else { Err(changed(&address(&self.url, &listed.location))) }
    }

    fn open(&self, file: std::fs::File, opened: &ObjectMeta) -> OpenFile {
        OpenFile { file, opened: opened.clone(), address: address(&self.url, &opened.location) }
    }
}

fn is_about_range(error: &Error) -> bool {
    matches!(error, Error::Generic { source, .. } if source.to_string().to_lowercase().contains("range"))
}

fn changed(address: &str) -> Error {
    let what = format!(
        "{CHANGED}\nhint: run the statement again, or make the DataFrame again; read a copy of a file that is still being written; \
         copies on several machines need the same time (cp -p, rsync -t)"
    );
    let error = FileError::new(address, None, what);
    // The mount of this host may be the only one that is stale.
    let is_on_disk = address.starts_with('/');
    Error::Generic { store: "file", source: Box::new(if is_on_disk { error.retryable() } else { error }) }
}

/// A local file, which may be written in place while it is open.
struct OpenFile {
    file: std::fs::File,
    opened: ObjectMeta,
    address: String,
}

impl OpenFile {
    /// Looks at the file after the read: a writer changes its time before its bytes.
    fn read(&self, range: Range<u64>) -> Result<Bytes> {
        let failed = |error| disk_error(self.address.as_ref(), error);
        let is_within = range.end <= self.opened.size;
        let chunk = is_within.then(|| read_at(&self.file, range));
        let now = self.file.metadata().map_err(failed)?;
        if now.len() != self.opened.size || disk::modified(&now) != self.opened.last_modified {
            return Err(changed(&self.address));
        }
        let beyond = || {
            let error =
                FileError::new(&self.address, None, "the file is damaged: it refers to bytes beyond its end");
            Error::Generic { store: "file", source: Box::new(error) }
        };
        chunk.ok_or_else(beyond)?.map_err(failed)
    }
}

impl fmt::Display for PinnedStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner.fmt(f)
    }
}

#[async_trait]
impl ObjectStore for PinnedStore {
    async fn get_opts(&self, location: &Path, options: GetOptions) -> Result<GetResult> {
        let Some(listed) = self.files.get(location) else {
            return self.inner.get_opts(location, options).await;
        };

        // A longer range stays a stream.
        if let Ok(range) =
            options.range.as_ref().map_or(Ok(0..listed.size), |range| range.as_range(listed.size))
            && !options.head
            && range.end - range.start <= ONE_CHUNK_BYTES
            && let Some(chunks) = self.read_prefetched(listed, std::slice::from_ref(&range)).await?
        {
            let payload = GetResultPayload::Stream(futures::stream::iter(chunks).map(Ok).boxed());
            return Ok(GetResult { payload, meta: listed.clone(), range, attributes: Default::default() });
        }

        let has_range = options.range.is_some();
        let mut answer = self.checked(listed, options).await?;
        answer.payload = match answer.payload {
            GetResultPayload::File(file, _) if self.is_local() => {
                let (file, length) = (self.open(file, &answer.meta), answer.range.end - answer.range.start);
                let bytes = if has_range && length <= ONE_CHUNK_BYTES { length } else { CHUNK_BYTES as u64 };
                GetResultPayload::Stream(
                    chunks::split(answer.range.clone(), bytes).map(move |range| file.read(range)).boxed(),
                )
            }
            payload => payload,
        };
        Ok(answer)
    }

    async fn get_ranges(&self, location: &Path, ranges: &[Range<u64>]) -> Result<Vec<Bytes>> {
        if let Some(listed) = self.files.get(location).filter(|_| self.is_local()) {
            let answer = self.checked(listed, GetOptions::default()).await?;
            if let GetResultPayload::File(file, _) = answer.payload {
                let (file, ranges) = (self.open(file, &answer.meta), ranges.to_vec());
                return tokio::task::spawn_blocking(move || {
                    ranges.into_iter().map(|range| file.read(range)).collect()
                })
                .await?;
            }
        }
        if let Some(listed) = self.files.get(location)
            && let Some(chunks) = self.read_prefetched(listed, ranges).await?
        {
            return Ok(chunks);
        }
        coalesce_ranges(ranges, |range| self.get_range(location, range), OBJECT_STORE_COALESCE_DEFAULT).await
    }

    async fn put_opts(&self, location: &Path, payload: PutPayload, options: PutOptions) -> Result<PutResult> {
        self.inner.put_opts(location, payload, options).await
    }

    async fn put_multipart_opts(
        &self,
        location: &Path,
        options: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        self.inner.put_multipart_opts(location, options).await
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
