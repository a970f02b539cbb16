//! Positions in one run. They only move on to larger hashes, so each section is read at most once.

use super::file::{Block, OpenFile};
use super::{Section, fingerprint};
use crate::files::StateFiles;
use crate::manifest::{Run, RunFile};
use datafusion::error::Result;
use std::cmp::Reverse;
use std::ops::{Range, RangeInclusive};
use std::sync::Arc;

pub(super) struct EntryCursor<'a> {
    files: &'a dyn StateFiles,
    unopened: std::slice::Iter<'a, RunFile>,
    current: Option<FileCursor<'a>>,
    /// A cached block is searched sooner than its fingerprints are read.
    pub is_cached: bool,
}

struct FileCursor<'a> {
    file: OpenFile<'a>,
    index: usize,
    fingerprints: Vec<u16>,
    block: Option<Arc<Block>>,
    /// The rows of `block` before this one have been passed.
    row: usize,
}

impl FileCursor<'_> {
    fn section(&self) -> Section {
        self.file.blocks()[self.index]
    }

    fn skip(&mut self, blocks: usize) {
        self.index += blocks;
        self.fingerprints.clear();
        self.block = None;
        self.row = 0;
    }

    /// False at the end of the file.
    fn seek(&mut self, hash: u64) -> bool {
        let rest = &self.file.blocks()[self.index..];
        if rest.first().is_some_and(|block| block.last < hash) {
            self.skip(rest.partition_point(|block| block.last < hash));
        }
        self.index < self.file.blocks().len()
    }

    fn may_have(&mut self, hash: u64) -> Result<bool> {
        if self.block.is_none() && self.fingerprints.is_empty() {
            self.fingerprints = self.file.fingerprints(self.index)?;
        }
        Ok(self.block.is_some() || self.fingerprints.contains(&fingerprint(hash)))
    }

    /// The block, and its first row whose hash is not less.
    fn advance(&mut self, hash: u64) -> Result<(&Arc<Block>, usize)> {
        let block = self.block.take().map_or_else(|| self.file.block(self.index), Ok)?;
        self.row += block.hashes[self.row..].iter().take_while(|own| **own < hash).count();
        Ok((self.block.insert(block), self.row))
    }
}

impl<'a> EntryCursor<'a> {
    pub fn new(files: &'a dyn StateFiles, run: &'a Run) -> Self {
        Self { files, unopened: run.files.iter(), current: None, is_cached: false }
    }

    /// Goes to the first block that may have one of these hashes.
    fn seek(&mut self, first: u64, last: u64) -> Result<Option<&mut FileCursor<'a>>> {
        while !self.current.as_mut().is_some_and(|current| current.seek(first)) {
            let Some(file) = next_file(&mut self.unopened, first, last) else { return Ok(None) };
            let file = OpenFile::open(self.files, file)?;
            self.current = Some(FileCursor { file, index: 0, fingerprints: Vec::new(), block: None, row: 0 });
        }
        Ok(self.current.as_mut().filter(|current| current.section().first <= last))
    }

    /// The least of these hashes that the run has.
    pub fn next_hash(&mut self, first: u64, last: u64) -> Result<Option<u64>> {
        let Some(current) = self.seek(first, last)? else { return Ok(None) };
        let (block, row) = current.advance(first)?;
        Ok(block.hashes.get(row).copied().filter(|hash| *hash <= last))
    }

    /// The last hash of the first block that may have one of these.
    pub fn block_end(&mut self, first: u64, last: u64) -> Result<Option<u64>> {
        Ok(self.seek(first, last)?.map(|current| current.section().last))
    }

    /// The entries of one hash may span blocks and files.
    pub fn read(
        &mut self,
        hashes: RangeInclusive<u64>,
        mut found: impl FnMut(&Arc<Block>, Range<usize>) -> Result<()>,
    ) -> Result<()> {
        let (first, last) = hashes.into_inner();
        let skips_fingerprints = self.is_cached || first < last;

        while let Some(current) = self.seek(first, last)? {
            if skips_fingerprints || current.may_have(first)? {
                let (block, start) = current.advance(first)?;
                let count = block.hashes[start..].iter().take_while(|own| **own <= last).count();
                if count > 0 {
                    found(block, start..start + count)?;
                }
            }

            if current.section().last > last {
                break;
            }
            current.skip(1);
        }
        Ok(())
    }
}

/// Takes the next file that may have one of these hashes, and leaves those behind them.
fn next_file<'a>(files: &mut std::slice::Iter<'a, RunFile>, first: u64, last: u64) -> Option<&'a RunFile> {
    while *files.as_slice().first()?.hashes.start() <= last {
        if let Some(file) = files.next().filter(|file| *file.hashes.end() >= first) {
            return Some(file);
        }
    }
    None
}

/// Goes through the hashes that have expired in a run. A later run may have renewed or removed their entries.
pub(super) struct ExpiryCursor<'a> {
    files: &'a dyn StateFiles,
    unopened: std::slice::Iter<'a, RunFile>,
    times: RangeInclusive<i64>,
    /// Of one file, the least last.
    hashes: Vec<u64>,
}

impl<'a> ExpiryCursor<'a> {
    /// `None` if the manifest shows that nothing has expired.
    pub fn new(files: &'a dyn StateFiles, run: &'a Run, now: i64) -> Option<Self> {
        let times = run.open_expiries(now);
        let has_any = run.files.iter().any(|file| file.share_expiring(&times) > 0.0);
        has_any.then(|| Self { files, unopened: run.files.iter(), times, hashes: Vec::new() })
    }

    pub fn next_hash(&mut self, first: u64, last: u64) -> Result<Option<u64>> {
        loop {
            while self.hashes.pop_if(|hash| *hash < first).is_some() {}
            if let Some(&hash) = self.hashes.last() {
                return Ok((hash <= last).then_some(hash));
            }

            let Some(file) = next_file(&mut self.unopened, first, last) else { return Ok(None) };
            if file.share_expiring(&self.times) > 0.0 {
                self.hashes = OpenFile::open(self.files, file)?.expiring(&self.times)?;
                self.hashes.sort_unstable_by_key(|hash| Reverse(*hash));
            }
        }
    }
}
