//! Checksums for a temporary file that its own process reads back, so that a failing disk gives an error and never other rows.
//!
//! They stay in memory, 8 bytes for 64 KiB. Unlike checksums inside the file, they also show a file that was cut short, and a block
//! that is whole but in the wrong place.

use std::io::{self, Cursor, Read, Write};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

const BLOCK_BYTES: u32 = 64 << 10;

/// Of all that has been written to one file. Cloning shares them.
#[derive(Debug, Clone, Default)]
pub struct Checksums(Arc<Mutex<Written>>);

#[derive(Debug, Default)]
struct Written {
    closed: Vec<Block>,
    open: Block,
}

#[derive(Debug, Clone, Copy, Default)]
struct Block {
    bytes: u32,
    crc: u32,
}

impl Written {
    fn close_block(&mut self) {
        if self.open.bytes > 0 {
            self.closed.push(std::mem::take(&mut self.open));
        }
    }
}

impl Checksums {
    /// `file` must not buffer: a reader may ask at once for what has been written.
    pub fn writer<W: Write>(&self, file: W) -> ChecksumWriter<W> {
        ChecksumWriter { file, checksums: self.clone() }
    }

    /// `file` stands at its beginning.
    pub fn reader<R: Read>(&self, file: R) -> ChecksumReader<R> {
        ChecksumReader { file, checksums: self.clone(), blocks_read: 0, unread: Cursor::default() }
    }

    fn written(&self) -> MutexGuard<'_, Written> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn block(&self, number: usize) -> Option<Block> {
        let mut written = self.written();
        if number == written.closed.len() {
            written.close_block();
        }
        written.closed.get(number).copied()
    }
}

pub struct ChecksumWriter<W> {
    pub file: W,
    checksums: Checksums,
}

impl<W: Write> Write for ChecksumWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut written = self.checksums.written();
        let room = (BLOCK_BYTES - written.open.bytes) as usize;
        let count = self.file.write(&bytes[..bytes.len().min(room)])?;

        let mut hasher = crc32fast::Hasher::new_with_initial(written.open.crc);
        hasher.update(&bytes[..count]);
        written.open = Block { bytes: written.open.bytes + count as u32, crc: hasher.finalize() };
        if count == room {
            written.close_block();
        }
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

/// Hands on no byte that it has not checked.
pub struct ChecksumReader<R> {
    file: R,
    checksums: Checksums,
    blocks_read: usize,
    unread: Cursor<Vec<u8>>,
}

impl<R: Read> ChecksumReader<R> {
    /// Instead of [`Read::read`], for a caller that keeps the bytes. `None` when all is read that has been written so far.
    pub fn next_block(&mut self) -> io::Result<Option<Vec<u8>>> {
        let Some(block) = self.checksums.block(self.blocks_read) else { return Ok(None) };
        let mut bytes = Vec::with_capacity(block.bytes as usize);
        self.file.by_ref().take(block.bytes.into()).read_to_end(&mut bytes)?;
        if bytes.len() != block.bytes as usize || crc32fast::hash(&bytes) != block.crc {
            return Err(damaged());
        }
        self.blocks_read += 1;
        Ok(Some(bytes))
    }
}

impl<R: Read> Read for ChecksumReader<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        if self.unread.position() == self.unread.get_ref().len() as u64 {
            self.unread = Cursor::new(self.next_block()?.unwrap_or_default());
        }
        self.unread.read(into)
    }
}

/// Not `UnexpectedEof`, which Arrow's readers take for the end of a stream.
fn damaged() -> io::Error {
    let message =
        "a temporary file has come back from the disk damaged\nhint: check this machine's disk and memory";
    io::Error::new(io::ErrorKind::InvalidData, message)
}
