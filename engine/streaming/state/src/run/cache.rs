//! Decoded blocks, from batch to batch. Each batch would otherwise decode most of a small state.

use super::file::Block;
use crate::manifest::{Run, StoreManifest};
use datafusion::error::Result;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

/// A full cache is emptied, which also drops the blocks of compacted files.
const BYTES_MAX: usize = 16 << 20;

/// Files never change, and no name is used twice.
#[derive(Default)]
pub struct BlockCache(Mutex<Cached>);

#[derive(Default)]
struct Cached {
    blocks: HashMap<(String, usize), Arc<Block>>,
    bytes: usize,
}

impl BlockCache {
    /// Whether all stores of an operator fit, with room for the blocks of runs that have been compacted.
    pub(crate) fn holds(stores: &[StoreManifest]) -> bool {
        let runs = stores.iter().flat_map(|store| &store.runs);
        runs.map(Run::bytes).sum::<u64>() <= BYTES_MAX as u64 / 2
    }

    pub(super) fn get_or_decode(
        &self,
        file: &str,
        index: usize,
        decode: impl FnOnce() -> Result<Block>,
    ) -> Result<Arc<Block>> {
        let mut cached = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let key = (file.to_owned(), index);
        if let Some(block) = cached.blocks.get(&key) {
            return Ok(Arc::clone(block));
        }

        let block = Arc::new(decode()?);
        cached.bytes += block.bytes;
        cached.blocks.insert(key, Arc::clone(&block));
        if cached.bytes > BYTES_MAX {
            *cached = Cached::default();
        }
        Ok(block)
    }
}
