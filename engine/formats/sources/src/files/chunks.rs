//! The bytes of a file as a stream of chunks.

use bytes::Bytes;
use datafusion::error::Result;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use object_store::{GetResult, GetResultPayload, ObjectMeta, ObjectStore, ObjectStoreExt};
use rustix::buffer::spare_capacity;
use rustix::io::{pread, retry_on_intr};
use std::ops::Range;
use std::sync::Arc;

pub type Chunks = BoxStream<'static, Result<Bytes>>;

pub const CHUNK_BYTES: usize = 256 << 10;

/// The body of a store's answer. `object_store` would read a local file 8 KiB at a time, each on another thread.
pub fn of_answer(answer: GetResult) -> Chunks {
    let body = match answer.payload {
        GetResultPayload::Stream(body) => body,
        GetResultPayload::File(file, path) => split(answer.range, CHUNK_BYTES as u64)
            .map(move |range| read_at(&file, range).map_err(|error| disk_error(&path, error)))
            .boxed(),
    };
    body.err_into().boxed()
}

/// The bytes from `start` to the file's end, with one request for each chunk: for readers that stop early.
pub fn on_demand(store: Arc<dyn ObjectStore>, file: &ObjectMeta, start: u64, chunk_bytes: u64) -> Chunks {
    let path = file.location.clone();
    let chunks = split(start..file.size, chunk_bytes).then(move |range| {
        let (store, path) = (Arc::clone(&store), path.clone());
        async move { Ok(store.get_range(&path, range).await?) }
    });
    chunks.boxed()
}

pub(super) fn split(range: Range<u64>, bytes: u64) -> BoxStream<'static, Range<u64>> {
    let (end, step) = (range.end, usize::try_from(bytes.max(1)).unwrap_or(usize::MAX));
    stream::iter(range.step_by(step).map(move |start| start..end.min(start + bytes))).boxed()
}

/// Into memory that has not been cleared first.
pub(super) fn read_at(file: &std::fs::File, range: Range<u64>) -> std::io::Result<Bytes> {
    let length = range.end.saturating_sub(range.start) as usize;
    let mut chunk = Vec::with_capacity(length);
    while chunk.len() < length {
        let position = range.start + chunk.len() as u64;
        if retry_on_intr(|| pread(file, spare_capacity(&mut chunk), position))? == 0 {
            return Err(std::io::ErrorKind::UnexpectedEof.into());
        }
    }
    chunk.truncate(length);
    Ok(chunk.into())
}

/// Landlock refuses to open what the file's mode allows.
pub(super) fn sandbox_hint(path: &std::path::Path, error: &std::io::Error) -> &'static str {
    let is_refused = error.raw_os_error() == Some(rustix::io::Errno::ACCESS.raw_os_error());
    match is_refused && rustix::fs::access(path, rustix::fs::Access::READ_OK).is_ok() {
        true => {
            "\nhint: a worker's sandbox opens only the directories of its --data-dir, and no link into a warehouse that grants guard"
        }
        false => "",
    }
}

pub(super) fn disk_error(path: &std::path::Path, error: std::io::Error) -> object_store::Error {
    let (hint, path) = (sandbox_hint(path, &error), path.display().to_string());
    match error.kind() {
        std::io::ErrorKind::NotFound => object_store::Error::NotFound { path, source: error.into() },
        kind => object_store::Error::Generic {
            store: "LocalFileSystem",
            source: std::io::Error::new(kind, format!("{path}: {error}{hint}")).into(),
        },
    }
}
