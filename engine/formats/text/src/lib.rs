//! Text files as people have them, and what it takes to read the rows that they mean.
//!
//! What a file is like follows from its beginning alone ([`csv::Layout`], [`json::Layout`]), so that everybody who reads a part of it
//! comes to the same answer. Bytes in, bytes and decisions out: no files, no async, no DataFusion. Loops over rows belong here,
//! because this crate is optimised and the engine is not.

pub mod csv;
pub mod encoding;
pub mod json;
mod labels;
mod problem;

pub use encoding::Encoding;
pub use problem::Problem;

/// How many lines end in the text.
pub fn lines(text: &[u8]) -> u64 {
    memchr::memchr_iter(b'\n', text).count() as u64
}
