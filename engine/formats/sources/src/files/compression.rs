//! Decompression of text files. A file may hold several streams, as `pbzip2`, `pzstd` and `cat` write them; one that ends early is an error.

use super::chunks::{CHUNK_BYTES, Chunks};
use super::error::FileError;
use async_compression::tokio::bufread::{BzDecoder, GzipDecoder, XzDecoder, ZstdDecoder};
use bytes::Bytes;
use datafusion::error::{DataFusionError, Result};
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use std::io;
use tokio::io::{AsyncBufReadExt, AsyncReadExt};
use tokio_util::io::{ReaderStream, StreamReader};

/// So many bytes at its start tell a file's codec.
pub const MAGIC_BYTES: usize = 16;
/// Hadoop's blocks have 256 KiB unless it is told otherwise. A larger length than this is damage.
const BLOCK_BYTES_MAX: u32 = 256 << 20;

const GZIP: &[u8] = b"\x1f\x8b\x08";
const XZ: &[u8] = b"\xfd7zXZ\0";
const ZSTD: &[u8] = b"\x28\xb5\x2f\xfd";
/// Archives and codecs that would otherwise be read as rows of garbage.
const UNSUPPORTED: [(&[u8], &str); 6] = [
    (b"PK\x03\x04", "a ZIP archive, as spreadsheets are"),
    (b"7z\xbc\xaf\x27\x1c", "a 7-Zip archive"),
    (b"\x04\x22\x4d\x18", "compressed as LZ4 frames"),
    (b"\xff\x06\0\0sNaPpY", "compressed as Snappy frames"),
    (b"\x89LZO\0", "compressed with LZO"),
    (b"\x1f\x9d", "compressed with compress (.Z)"),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Codec {
    Gzip,
    Bzip2,
    Xz,
    Zstd,
    /// A zlib stream, as Hadoop writes `.deflate`.
    Deflate,
    /// In Hadoop's blocks, as is the next.
    Snappy,
    Lz4,
}

impl Codec {
    /// By the ending of a file's name.
    pub fn of_name(name: &str) -> Option<Self> {
        Some(match name.rsplit_once('.')?.1.to_ascii_lowercase().as_str() {
            "gz" | "gzip" => Self::Gzip,
            "bz2" | "bzip2" => Self::Bzip2,
            "xz" => Self::Xz,
            "zst" | "zstd" => Self::Zstd,
            "deflate" => Self::Deflate,
            "snappy" => Self::Snappy,
            "lz4" => Self::Lz4,
            _ => return None,
        })
    }

    fn of_content(first: &[u8]) -> Option<Self> {
        match first {
            _ if first.starts_with(GZIP) => Some(Self::Gzip),
            _ if first.starts_with(XZ) => Some(Self::Xz),
            // pzstd begins with a skippable frame.
            [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..] => Some(Self::Zstd),
            _ if first.starts_with(ZSTD) => Some(Self::Zstd),
            // These letters might begin a text, so a block or the end of the stream has to follow.
            [b'B', b'Z', b'h', b'1'..=b'9', rest @ ..]
                if rest.starts_with(b"1AY&SY") || rest.starts_with(b"\x17\x72\x45\x38\x50\x90") =>
            {
                Some(Self::Bzip2)
            }
            _ => None,
        }
    }

    /// The codec of a file that begins with `first`: by its content, else as the user has declared it, else by its name.
    ///
    /// # Errors
    /// The file is packed in a way that cannot be read.
    pub fn detect(file: &str, first: &[u8], declared: Option<Self>) -> Result<Option<Self>, FileError> {
        if let Some((_, what)) = UNSUPPORTED.iter().find(|(magic, _)| first.starts_with(magic)) {
            let what = format!(
                "it is {what}, which cannot be read as text\nhint: unpack it, or use gzip, bzip2, xz or zstd"
            );
            return Err(FileError::new(file, None, what));
        }
        // Browsers unpack what they download and keep its name.
        let by_name = Self::of_name(file).filter(|codec| match codec {
            Self::Deflate | Self::Snappy | Self::Lz4 => true,
            Self::Bzip2 if first.starts_with(b"BZh") || b"BZh".starts_with(first) => true,
            _ => [XZ, ZSTD].iter().any(|magic| magic.starts_with(first)) || !is_text(first),
        });
        Ok(Self::of_content(first).or(declared).or(by_name).filter(|_| !first.is_empty()))
    }

    fn name(self) -> &'static str {
        match self {
            Self::Gzip => "gzip",
            Self::Bzip2 => "bzip2",
            Self::Xz => "xz",
            Self::Zstd => "zstd",
            Self::Deflate => "deflate",
            Self::Snappy => "Snappy",
            Self::Lz4 => "LZ4",
        }
    }

    fn decoder(self, input: Input) -> BoxStream<'static, io::Result<Bytes>> {
        macro_rules! all_streams {
            ($decoder:ident) => {{
                let mut decoder = $decoder::new(input);
                decoder.multiple_members(true);
                ReaderStream::with_capacity(decoder, CHUNK_BYTES).boxed()
            }};
        }
        match self {
            Self::Gzip => all_streams!(GzipDecoder),
            Self::Bzip2 => all_streams!(BzDecoder),
            Self::Xz => all_streams!(XzDecoder),
            Self::Zstd => all_streams!(ZstdDecoder),
            Self::Deflate => stream::try_unfold((input, None), inflate).boxed(),
            Self::Snappy | Self::Lz4 => {
                stream::try_unfold(input, move |input| hadoop_block(self, input)).boxed()
            }
        }
    }
}

fn is_text(first: &[u8]) -> bool {
    let is_utf16 = first.starts_with(b"\xff\xfe") || first.starts_with(b"\xfe\xff");
    is_utf16 || first.iter().all(|byte| !byte.is_ascii_control() || byte.is_ascii_whitespace())
}

/// The content of a file whose stored bytes are `chunks`. `file` is its name or path.
pub async fn decompress(file: &str, mut chunks: Chunks, declared: Option<Codec>) -> Result<Chunks> {
    let mut first = chunks.try_next().await?.unwrap_or_default();
    let mut chunks = chunks.fuse();
    while !first.is_empty()
        && first.len() < MAGIC_BYTES
        && let Some(chunk) = chunks.try_next().await?
    {
        first = [first, chunk].concat().into();
    }
    let codec = Codec::detect(file, &first[..first.len().min(MAGIC_BYTES)], declared)?;
    let chunks = stream::iter([Ok(first)]).chain(chunks);
    let Some(codec) = codec else { return Ok(chunks.boxed()) };
    let file = file.to_owned();
    // Errors of the store pass through the decoder and stay what they are.
    let failed = move |error: io::Error| {
        error.downcast::<DataFusionError>().unwrap_or_else(|error| {
            let what = match error.kind() {
                io::ErrorKind::UnexpectedEof => {
                    format!("its {} data ends early: the file is incomplete", codec.name())
                }
                _ => format!("its {} data is damaged: {error}", codec.name()),
            };
            FileError::new(&file, None, what).into()
        })
    };
    Ok(codec.decoder(StreamReader::new(chunks.map_err(io::Error::other).boxed())).map_err(failed).boxed())
}

type Input = StreamReader<BoxStream<'static, io::Result<Bytes>>, Bytes>;
/// With the decoder of a stream that has begun.
type Inflating = (Input, Option<flate2::Decompress>);

async fn inflate((mut input, begun): Inflating) -> io::Result<Option<(Bytes, Inflating)>> {
    let stored = input.fill_buf().await?;
    if stored.is_empty() && begun.is_none() {
        return Ok(None);
    }
    let mut decoder = begun.unwrap_or_else(|| flate2::Decompress::new(true));
    let (before, mut text) = (decoder.total_in(), Vec::with_capacity(CHUNK_BYTES));
    let status = decoder.decompress_vec(stored, &mut text, flate2::FlushDecompress::None)?;
    let (taken, has_ended) = ((decoder.total_in() - before) as usize, status == flate2::Status::StreamEnd);
    if !has_ended && taken == 0 && text.is_empty() {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    input.consume(taken);
    Ok(Some((text.into(), (input, (!has_ended).then_some(decoder)))))
}

/// A block is its uncompressed length, then compressed chunks, each after its own length.
async fn hadoop_block(codec: Codec, mut input: Input) -> io::Result<Option<(Bytes, Input)>> {
    if input.fill_buf().await?.is_empty() {
        return Ok(None);
    }
    let checked = |length: u32| match length <= BLOCK_BYTES_MAX {
        true => Ok(length as usize),
        false => Err(io::Error::other("a block is too long")),
    };
    let (mut text, mut filled) = (vec![0; checked(input.read_u32().await?)?], 0);
    while filled < text.len() {
        let mut stored = vec![0; checked(input.read_u32().await?)?];
        input.read_exact(&mut stored).await?;
        let rest = &mut text[filled..];
        filled += match codec {
            Codec::Snappy => snap::raw::Decoder::new().decompress(&stored, rest).map_err(io::Error::other)?,
            _ => lz4_flex::block::decompress_into(&stored, rest)
                .map_err(|error| io::Error::other(error.to_string()))?,
        };
    }
    Ok(Some((text.into(), input)))
}
