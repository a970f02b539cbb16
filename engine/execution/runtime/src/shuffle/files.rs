//! Map outputs on this machine's disk: the answer to a fetch, without a worker.
//!
//! Files are read, not mapped: an error of the disk under a mapping kills the process, here it is an error of one task.

use crate::panics::lock;
use firesteel_common::shuffle::{OutputId, OutputIndex, TRAILER_BYTES};
use firesteel_proto::{convert, v1};
use std::collections::HashMap;
use std::error::Error;
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

/// Decoded indexes kept in a process.
const INDEX_BYTES_MAX: usize = 16 << 20;

/// Remembers the indexes of files: every block of a file needs the same one.
#[derive(Debug, Default)]
pub(super) struct OutputFiles {
    indexes: Mutex<Indexes>,
}

#[derive(Debug, Default)]
struct Indexes {
    by_path: HashMap<PathBuf, Arc<OutputIndex>>,
    bytes: usize,
}

impl OutputFiles {
    /// Blocks, and leaves no file open. `directory` is the application's.
    pub fn fetch(&self, directory: &Path, request: &v1::FetchRequest) -> Result<v1::FetchedBytes, String> {
        let output = request.output.parse::<OutputId>().map_err(|error| error.to_string())?;
        let path = directory.join(output.relative_path());
        let in_file = |error: &dyn Error| format!("{}: {error}", path.display());
        let block = self.open(&path, request.partition).map_err(|error| in_file(error.as_ref()))?;
        let bytes = block.read(request.offset, request.max_bytes).map_err(|error| in_file(&error))?;

        let mut room = request.max_bytes - bytes.len() as u64;
        let following = request.next.iter().map_while(|next| {
            let path = directory.join(convert::output_of_block(&output, next).relative_path());
            let block = self.open(&path, next.partition).ok()?;
            room = room.checked_sub(block.bytes())?;
            block.read(0, u64::MAX).ok()
        });
        Ok(v1::FetchedBytes { bytes, partition_bytes: block.bytes(), following: following.collect() })
    }

    fn open(&self, path: &Path, partition: u32) -> Result<OpenBlock, Box<dyn Error>> {
        let file = File::open(path)?;
        let index = self.index(path, &file)?;
        let partition = partition as usize;
        if partition >= index.partitions() {
            return Err(format!("it has no partition {partition}").into());
        }
        Ok(OpenBlock { file, index, partition })
    }

    fn index(&self, path: &Path, file: &File) -> Result<Arc<OutputIndex>, Box<dyn Error>> {
        if let Some(index) = lock(&self.indexes).by_path.get(path) {
            return Ok(Arc::clone(index));
        }
        let index = Arc::new(read_index(file)?);

        let mut known = lock(&self.indexes);
        if known.bytes > INDEX_BYTES_MAX {
            *known = Indexes::default();
        }
        known.bytes += index.memory_bytes();
        known.by_path.insert(path.to_owned(), Arc::clone(&index));
        Ok(index)
    }
}

struct OpenBlock {
    file: File,
    index: Arc<OutputIndex>,
    partition: usize,
}

impl OpenBlock {
    fn bytes(&self) -> u64 {
        self.index.bytes(self.partition)
    }

    fn read(&self, offset: u64, max_bytes: u64) -> io::Result<Vec<u8>> {
        let mut to_skip = offset;
        let mut missing = self.bytes().saturating_sub(offset).min(max_bytes);
        let mut bytes = Vec::with_capacity(missing as usize);
        for piece in self.index.pieces(self.partition) {
            let skipped = to_skip.min(piece.end - piece.start);
            let length = missing.min(piece.end - piece.start - skipped);
            if length > 0 {
                append_from(&self.file, piece.start + skipped, length, &mut bytes)?;
            }
            to_skip -= skipped;
            missing -= length;
        }
        Ok(bytes)
    }
}

/// Unlike `read_exact_at`, this needs no buffer that has been zeroed.
fn append_from(mut file: &File, start: u64, length: u64, bytes: &mut Vec<u8>) -> io::Result<()> {
    file.seek(SeekFrom::Start(start))?;
    let read = file.take(length).read_to_end(bytes)?;
    if read as u64 == length { Ok(()) } else { Err(io::ErrorKind::UnexpectedEof.into()) }
}

fn read_index(file: &File) -> Result<OutputIndex, Box<dyn Error>> {
    let length = file.metadata()?.len();
    let mut trailer = [0; TRAILER_BYTES as usize];
    file.read_exact_at(&mut trailer, length.saturating_sub(TRAILER_BYTES))?;
    let (range, crc) = OutputIndex::locate(&trailer, length)?;
    let mut index = vec![0; (range.end - range.start) as usize];
    file.read_exact_at(&mut index, range.start)?;
    Ok(OutputIndex::decode(&index, crc, range.start)?)
}
