//! The bytes of a file, decompressed, piece by piece.

use super::error::file_name;
use ::bytes::Bytes;
use datafusion::error::Result;
use datafusion::physical_plan::metrics::Count;
use firesteel_sources::files::chunks::{self, Chunks};
use firesteel_sources::files::compression::{Codec, MAGIC_BYTES, decompress};
use futures::{Stream, StreamExt, TryStreamExt, stream};
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt};
use std::sync::Arc;

/// What a file is like is found in so many bytes,
const HEAD_BYTES: usize = 256 << 10;
/// or in more, if its rows are that long.
const HEAD_BYTES_MAX: usize = 64 << 20;

/// All of a file.
pub async fn read(store: &Arc<dyn ObjectStore>, file: &Path, declared: Option<Codec>) -> Result<Chunks> {
    read_counted(store, file, declared, Count::new()).await
}

/// As [`read`]; `count` gets the bytes as they are stored.
pub async fn read_counted(
    store: &Arc<dyn ObjectStore>,
    file: &Path,
    declared: Option<Codec>,
    count: Count,
) -> Result<Chunks> {
    let stored = chunks::of_answer(store.get(file).await?);
    decompress(&file_name(file), counted(stored, count), declared).await
}

/// Counts the bytes of chunks as they are taken.
pub fn counted(chunks: impl Stream<Item = Result<Bytes>> + Send + 'static, count: Count) -> Chunks {
    chunks.inspect_ok(move |chunk| count.add(chunk.len())).boxed()
}

/// Whether one can read a part of the file and make sense of it: also not every server gives parts.
pub async fn has_parts(store: &Arc<dyn ObjectStore>, file: &Path) -> bool {
    let first = store.get_range(file, 0..MAGIC_BYTES as u64).await;
    first.is_ok_and(|first| matches!(Codec::detect(file.as_ref(), &first, None), Ok(None)))
}

/// The beginning of a file, and what comes after it.
pub struct Head {
    bytes: Vec<u8>,
    length: usize,
    rest: Chunks,
}

impl Head {
    /// Always as long for the same file: whoever reads a piece of it decides by the same bytes. `is_enough` asks for more.
    pub async fn of(mut pieces: Chunks, is_enough: impl Fn(&[u8]) -> bool) -> Result<Self> {
        let (mut bytes, mut length) = (Vec::new(), HEAD_BYTES);
        loop {
            while bytes.len() <= length {
                match pieces.try_next().await? {
                    Some(piece) => bytes.extend_from_slice(&piece),
                    None => return Ok(Self { length: bytes.len(), bytes, rest: pieces }),
                }
            }
            if length >= HEAD_BYTES_MAX || is_enough(&bytes[..length]) {
                return Ok(Self { bytes, length, rest: pieces });
            }
            length *= 4;
        }
    }

    /// The same beginning, made so many bytes long.
    pub async fn extended(mut self, length: usize) -> Result<Self> {
        while !self.is_whole() && self.length < length {
            match self.rest.try_next().await? {
                Some(chunk) => {
                    self.length = self.bytes.len() - usize::from(chunk.is_empty());
                    self.bytes.extend_from_slice(&chunk);
                }
                None => self.length = self.bytes.len(),
            }
        }
        Ok(self)
    }

    pub fn bytes(&self) -> &[u8] {
        &self.bytes[..self.length]
    }

    /// Whether nothing comes after it.
    pub fn is_whole(&self) -> bool {
        self.length == self.bytes.len()
    }

    /// All of the file from its first byte on.
    pub fn into_pieces(self) -> Chunks {
        stream::iter([Ok(Bytes::from(self.bytes))]).chain(self.rest).boxed()
    }
}

/// Whether there is a line after the first one.
pub fn has_lines(lines: usize) -> impl Fn(&[u8]) -> bool {
    move |head| head.iter().filter(|b| matches!(b, b'\n' | b'\r')).nth(lines).is_some()
}

/// Something that makes other bytes of a file's.
pub trait Rewrite: Send + 'static {
    fn push(&mut self, piece: Bytes) -> Result<Bytes>;
    /// When there are no more.
    fn finish(&mut self) -> Result<Bytes>;
}

pub fn rewritten(pieces: Chunks, rewrite: impl Rewrite) -> Chunks {
    let pieces = stream::try_unfold(Some((pieces, rewrite)), |state| async move {
        let Some((mut pieces, mut rewrite)) = state else { return Ok(None) };
        match pieces.try_next().await? {
            Some(piece) => {
                let piece = rewrite.push(piece)?;
                Ok(Some((piece, Some((pieces, rewrite)))))
            }
            None => Ok(Some((rewrite.finish()?, None))),
        }
    });
    pieces.boxed()
}
