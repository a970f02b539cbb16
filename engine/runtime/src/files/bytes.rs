//! The bytes of a file, decompressed, piece by piece.

use ::bytes::Bytes;
use datafusion::common::parsers::CompressionTypeVariant;
use datafusion::datasource::file_format::file_compression_type::FileCompressionType;
use datafusion::error::{DataFusionError, Result};
use datafusion::physical_plan::metrics::Count;
use futures::stream::BoxStream;
use futures::{StreamExt, TryStreamExt, stream};
use object_store::path::Path;
use object_store::{GetOptions, GetResultPayload, ObjectMeta, ObjectStore, ObjectStoreExt};
use std::io::{Cursor, Read};
use std::sync::Arc;

pub type Pieces = BoxStream<'static, Result<Bytes>>;

const PIECE_BYTES: usize = 256 << 10;
/// What a file is like is found in so many bytes,
const HEAD_BYTES: usize = 256 << 10;
/// or in more, if its rows are that long.
const HEAD_BYTES_MAX: usize = 64 << 20;
/// How compressed files begin.
const MAGIC: [(&[u8], CompressionTypeVariant); 4] = [
    (&[0x1f, 0x8b, 0x08], CompressionTypeVariant::GZIP),
    (&[0x28, 0xb5, 0x2f, 0xfd], CompressionTypeVariant::ZSTD),
    (&[0xfd, b'7', b'z', b'X', b'Z', 0], CompressionTypeVariant::XZ),
    (b"BZh", CompressionTypeVariant::BZIP2),
];
/// Of bzip2, whose first letters might begin a text.
const BZIP2_BLOCK: &[u8] = &[0x31, 0x41, 0x59, 0x26, 0x53, 0x59];
const MAGIC_BYTES: usize = 10;

/// What the file says, before what is said of it.
fn compression(first: &[u8], said: CompressionTypeVariant) -> FileCompressionType {
    let found = MAGIC.iter().find(|(magic, kind)| {
        first.starts_with(magic)
            && (*kind != CompressionTypeVariant::BZIP2
                || first.get(4..).is_some_and(|rest| rest.starts_with(BZIP2_BLOCK)))
    });
    found.map_or(said, |(_, kind)| *kind).into()
}

/// All of a file.
pub async fn read(store: &Arc<dyn ObjectStore>, file: &Path, said: CompressionTypeVariant) -> Result<Pieces> {
    read_counted(store, file, said, Count::new()).await
}

/// Counts the bytes of pieces as they are taken.
pub fn counted(
    pieces: impl futures::Stream<Item = object_store::Result<Bytes>> + Send + 'static,
    count: Count,
) -> Pieces {
    pieces.inspect_ok(move |piece| count.add(piece.len())).map_err(DataFusionError::from).boxed()
}

struct CountedFile(std::fs::File, Count);

impl Read for CountedFile {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        self.0.read(buffer).inspect(|bytes| self.1.add(*bytes))
    }
}

/// As [`read`]; `count` gets the bytes as they are stored.
pub async fn read_counted(
    store: &Arc<dyn ObjectStore>,
    file: &Path,
    said: CompressionTypeVariant,
    count: Count,
) -> Result<Pieces> {
    match store.get_opts(file, GetOptions::default()).await?.payload {
        GetResultPayload::File(mut file, _) => {
            let mut first = Vec::with_capacity(MAGIC_BYTES);
            (&mut file).take(MAGIC_BYTES as u64).read_to_end(&mut first)?;
            let compression = compression(&first, said);
            let mut reader = compression.convert_read(Cursor::new(first).chain(CountedFile(file, count)))?;
            let pieces = std::iter::from_fn(move || {
                let mut piece = Vec::with_capacity(PIECE_BYTES);
                match (&mut reader).take(PIECE_BYTES as u64).read_to_end(&mut piece) {
                    Ok(0) => None,
                    Ok(_) => Some(Ok(Bytes::from(piece))),
                    Err(error) => Some(Err(DataFusionError::from(error))),
                }
            });
            Ok(stream::iter(pieces).boxed())
        }
        GetResultPayload::Stream(mut pieces) => {
            let mut first = Vec::new();
            while first.len() < MAGIC_BYTES
                && let Some(piece) = pieces.try_next().await?
            {
                first.extend_from_slice(&piece);
            }
            let compression = compression(&first, said);
            let pieces = stream::iter([Ok(Bytes::from(first))]).chain(pieces);
            compression.convert_stream(counted(pieces, count))
        }
    }
}

/// The same bytes of a file that may be cut, part by part as they are asked for.
pub fn read_parts(store: &Arc<dyn ObjectStore>, file: &ObjectMeta) -> Pieces {
    let (store, file) = (Arc::clone(store), file.clone());
    let parts = stream::try_unfold(0, move |at| {
        let (store, file) = (Arc::clone(&store), file.clone());
        async move {
            let end = file.size.min(at + PIECE_BYTES as u64);
            match at < end {
                true => Ok(Some((store.get_range(&file.location, at..end).await?, end))),
                false => Ok(None),
            }
        }
    });
    parts.boxed()
}

/// Whether one can read a part of the file and make sense of it: also not every server gives parts.
pub async fn has_parts(store: &Arc<dyn ObjectStore>, file: &Path) -> bool {
    let first = store.get_range(file, 0..MAGIC_BYTES as u64).await;
    first.is_ok_and(|first| !compression(&first, CompressionTypeVariant::UNCOMPRESSED).is_compressed())
}

/// The beginning of a file, and what comes after it.
pub struct Head {
    bytes: Vec<u8>,
    length: usize,
    rest: Pieces,
}

impl Head {
    /// Always as long for the same file: whoever reads a piece of it decides by the same bytes. `is_enough` asks for more.
    pub async fn of(mut pieces: Pieces, is_enough: impl Fn(&[u8]) -> bool) -> Result<Self> {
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

    pub fn bytes(&self) -> &[u8] {
        &self.bytes[..self.length]
    }

    /// Whether nothing comes after it.
    pub fn is_whole(&self) -> bool {
        self.length == self.bytes.len()
    }

    /// All of the file from its first byte on.
    pub fn into_pieces(self) -> Pieces {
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

pub fn rewritten(pieces: Pieces, rewrite: impl Rewrite) -> Pieces {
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
