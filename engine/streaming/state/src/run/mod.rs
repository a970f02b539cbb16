//! The files of runs, format 2. A file is a sequence of sections, each with its CRC-32 behind it. Numbers are
//! little-endian.
//!
//! | sections | each holds |
//! |---|---|
//! | blocks | entries as an Arrow IPC stream: its length, and an LZ4 block |
//! | fingerprints | the low 16 bits of each hash of one block |
//! | expiries | pairs of expiry and hash, ordered by expiry through all these sections |
//! | the footer | the number of blocks, and a [`Section`] for each section above |
//!
//! Fingerprints stand in for a Bloom filter. A look-up reads only those of one block, so a process keeps
//! nothing in memory between batches.

mod cache;
mod cursor;
mod file;
mod reader;
mod writer;

pub use cache::BlockCache;
pub(crate) use reader::StoreReader;
pub(crate) use writer::RunWriter;

#[derive(Clone, Copy)]
struct Section {
    /// Its first and last hash, or expiry.
    first: u64,
    last: u64,
    /// Its place in the file.
    start: u64,
    end: u64,
}

fn fingerprint(hash: u64) -> u16 {
    hash as u16
}
