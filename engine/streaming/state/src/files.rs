//! What the store needs of a checkpoint's directory. Calls block.

use crate::run::BlockCache;
use datafusion::error::{DataFusionError, Result};
use std::ops::Range;

/// The immutable files of one operator.
pub trait StateFiles {
    fn open(&self, name: &str) -> Result<Box<dyn ReadAt>>;

    /// Returns the file's name, which no other file has ever had.
    fn create(&self, bytes: Vec<u8>) -> Result<String>;

    fn damaged(&self, name: &str, cause: &str) -> DataFusionError;

    fn cache(&self) -> Option<&BlockCache> {
        None
    }
}

pub trait ReadAt {
    /// Fewer bytes if the file ends before the range does.
    fn read_at(&self, range: Range<u64>) -> Result<Vec<u8>>;
}

impl<B: AsRef<[u8]>> ReadAt for B {
    fn read_at(&self, range: Range<u64>) -> Result<Vec<u8>> {
        let bytes = self.as_ref();
        let [start, end] = [range.start, range.end].map(|offset| bytes.len().min(offset as usize));
        Ok(bytes.get(start..end).unwrap_or_default().to_vec())
    }
}

/// Bytes of entries as they are in memory. Readers depend on none of these.
#[derive(Debug, Clone, Copy)]
pub struct Sizes {
    /// What a look-up decodes.
    pub block: usize,
    pub file: usize,
    /// Of input, and of state, that an operator works on at once.
    pub slice: usize,
    /// The entries of one key cannot be divided among slices.
    pub key_max: usize,
}

impl Default for Sizes {
    fn default() -> Self {
        Self { block: 16 << 10, file: 16 << 20, slice: 4 << 20, key_max: usize::MAX }
    }
}
