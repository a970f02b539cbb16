//! Streams and footers are chunks, each compressed by itself behind three bytes that give its length.

use super::broken;
use bytes::Bytes;
use datafusion::error::Result;
use std::io::Read;

pub const BLOCK_BYTES: usize = 256 << 10;
/// What the three bytes can say of a chunk that is stored as it is.
const BLOCK_BYTES_MAX: u64 = 1 << 23;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Compression {
    None = 0,
    Zlib = 1,
    Snappy = 2,
    Lz4 = 4,
    Zstd = 5,
}

impl Compression {
    pub fn of(code: u32) -> Result<Self> {
        let known = [Self::None, Self::Zlib, Self::Snappy, Self::Lz4, Self::Zstd]
            .into_iter()
            .find(|known| *known as u32 == code);
        known.ok_or_else(|| {
            broken("it is compressed with LZO or Brotli; zlib, Snappy, LZ4 and Zstandard are read")
        })
    }

    pub fn unpack(self, packed: Bytes, block_size: u64) -> Result<Bytes> {
        if self == Self::None {
            return Ok(packed);
        }
        let (mut rest, mut plain) = (&packed[..], Vec::new());
        let mut block = vec![0; block_size.clamp(BLOCK_BYTES as u64, BLOCK_BYTES_MAX) as usize];
        while let [a, b, c, behind @ ..] = rest {
            let header = u32::from_le_bytes([*a, *b, *c, 0]) as usize;
            let chunk;
            (chunk, rest) =
                behind.split_at_checked(header >> 1).ok_or_else(|| broken("a chunk is cut off"))?;
            let length = match if header & 1 == 1 { Self::None } else { self } {
                Self::None => std::io::copy(&mut &chunk[..], &mut &mut block[..])? as usize,
                Self::Zlib => {
                    std::io::copy(&mut flate2::bufread::DeflateDecoder::new(chunk), &mut &mut block[..])?
                        as usize
                }
                Self::Snappy => snap::raw::Decoder::new().decompress(chunk, &mut block).map_err(broken)?,
                Self::Lz4 => lz4_flex::block::decompress_into(chunk, &mut block).map_err(broken)?,
                Self::Zstd => zstd::bulk::decompress_to_buffer(chunk, &mut block)?,
            };
            plain.extend_from_slice(&block[..length]);
        }
        Ok(plain.into())
    }

    /// Returns how many bytes it has added to `out`.
    pub fn pack(self, plain: &[u8], out: &mut Vec<u8>) -> Result<u64> {
        let before = out.len();
        for block in plain.chunks(BLOCK_BYTES) {
            let mut packed = Vec::new();
            match self {
                Self::None => {
                    out.extend_from_slice(block);
                    continue;
                }
                Self::Zlib => {
                    _ = flate2::bufread::DeflateEncoder::new(block, flate2::Compression::default())
                        .read_to_end(&mut packed)?
                }
                Self::Snappy => packed = snap::raw::Encoder::new().compress_vec(block).map_err(broken)?,
                Self::Lz4 => packed = lz4_flex::block::compress(block),
                Self::Zstd => packed = zstd::bulk::compress(block, 3)?,
            }
            let (chunk, as_it_is) = if packed.len() < block.len() { (&packed[..], 0) } else { (block, 1) };
            out.extend_from_slice(&(chunk.len() << 1 | as_it_is).to_le_bytes()[..3]);
            out.extend_from_slice(chunk);
        }
        Ok((out.len() - before) as u64)
    }
}
