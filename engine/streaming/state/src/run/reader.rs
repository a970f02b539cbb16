//! Reads all runs of a store as one, hash by hash in ascending order.

use super::cursor::{EntryCursor, ExpiryCursor};
use super::file::Block;
use crate::files::{Sizes, StateFiles};
use crate::manifest::Run;
use crate::operators::Scan;
use crate::schema::{Record, RecordCodec, StoreSchema};
use arrow::compute::interleave_record_batch;
use datafusion::common::{human_readable_size, resources_err};
use datafusion::error::Result;
use std::ops::{Range, RangeInclusive};
use std::sync::Arc;

/// Rows are converted together, and until then each keeps its block in memory.
const HELD_BLOCKS_MAX: usize = 32;

pub(crate) struct StoreReader<'a> {
    /// The oldest first.
    runs: Vec<EntryCursor<'a>>,
    expiries: Vec<ExpiryCursor<'a>>,
    scan: Scan,
    sizes: Sizes,
    found: Found,
}

struct Found {
    codec: RecordCodec,
    blocks: Vec<Arc<Block>>,
    /// The index of a block, and a row of it.
    rows: Vec<(usize, usize)>,
    records: Vec<Record>,
    bytes: usize,
}

impl Found {
    fn add(&mut self, block: &Arc<Block>, rows: Range<usize>) -> Result<()> {
        let index = self.blocks.iter().rposition(|held| Arc::ptr_eq(held, block)).unwrap_or_else(|| {
            self.blocks.push(Arc::clone(block));
            self.blocks.len() - 1
        });
        self.bytes += rows.len() * block.entry_bytes;
        self.rows.extend(rows.map(|row| (index, row)));

        if self.blocks.len() < HELD_BLOCKS_MAX { Ok(()) } else { self.convert() }
    }

    fn convert(&mut self) -> Result<()> {
        if self.rows.is_empty() {
            return Ok(());
        }

        let batches = Vec::from_iter(self.blocks.iter().map(|block| &block.rows));
        let batch = interleave_record_batch(&batches, &self.rows)?;
        let hashes = Vec::from_iter(self.rows.drain(..).map(|(block, row)| self.blocks[block].hashes[row]));
        self.records.extend(self.codec.to_records(&batch, &hashes)?);
        self.blocks.clear();
        Ok(())
    }
}

impl<'a> StoreReader<'a> {
    pub fn new(
        schema: &StoreSchema,
        runs: &'a [Run],
        files: &'a dyn StateFiles,
        scan: Scan,
        sizes: Sizes,
    ) -> Result<Self> {
        let expiries = match scan {
            Scan::ExpiredBy(now) => {
                runs.iter().filter_map(|run| ExpiryCursor::new(files, run, now)).collect()
            }
            Scan::Nothing | Scan::All => Vec::new(),
        };
        let codec = RecordCodec::new(schema)?;
        let found = Found { codec, blocks: Vec::new(), rows: Vec::new(), records: Vec::new(), bytes: 0 };

        Ok(Self {
            runs: runs.iter().map(|run| EntryCursor::new(files, run)).collect(),
            expiries,
            scan,
            sizes,
            found,
        })
    }

    /// Look-ups in a store whose blocks stay in the cache skip the fingerprints.
    pub fn with_cached_blocks(mut self, is_cached: bool) -> Self {
        self.runs.iter_mut().for_each(|run| run.is_cached = is_cached);
        self
    }

    /// The least of these hashes that the scan asks for.
    pub fn next_scanned(&mut self, first: u64, last: u64) -> Result<Option<u64>> {
        let mut least = None;
        if self.scan == Scan::All {
            for run in &mut self.runs {
                least = run.next_hash(first, least.unwrap_or(last))?.or(least);
            }
        }
        for run in &mut self.expiries {
            least = run.next_hash(first, least.unwrap_or(last))?.or(least);
        }
        Ok(least)
    }

    /// What the scan asks for next. A scan of everything goes on to the nearest end of a block.
    fn next_range(&mut self, first: u64, last: u64) -> Result<Option<RangeInclusive<u64>>> {
        let Some(start) = self.next_scanned(first, last)? else { return Ok(None) };
        if self.scan != Scan::All {
            return Ok(Some(start..=start));
        }

        let mut end = last;
        for run in &mut self.runs {
            end = run.block_end(start, end)?.map_or(end, |own| own.min(end));
        }
        Ok(Some(start..=end))
    }

    pub fn read(&mut self, hashes: RangeInclusive<u64>) -> Result<()> {
        let limit = self.found.bytes.saturating_add(self.sizes.key_max);
        for run in &mut self.runs {
            run.read(hashes.clone(), |block, rows| {
                if self.found.bytes > limit {
                    return resources_err!(
                        "the state of one key takes more than {}: raise --executor-memory (in local mode --driver-memory), or use more keys or a shorter watermark",
                        human_readable_size(self.sizes.key_max)
                    );
                }
                self.found.add(block, rows)
            })?;
        }
        Ok(())
    }

    /// Of what has been read and not taken.
    pub fn bytes(&self) -> usize {
        self.found.bytes
    }

    /// The newest version of each entry that has been read.
    pub fn take(&mut self) -> Result<Vec<Record>> {
        self.found.convert()?;
        self.found.bytes = 0;
        Ok(Record::newest(std::mem::take(&mut self.found.records)))
    }

    /// All that the scan asks for in a range, slice by slice.
    pub fn slices(mut self, hashes: RangeInclusive<u64>) -> impl Iterator<Item = Result<Vec<Record>>> {
        let mut next = Some(*hashes.start());
        let mut slice = move || {
            while self.bytes() < self.sizes.slice
                && let Some(first) = next
                && let Some(range) = self.next_range(first, *hashes.end())?
            {
                next = range.end().checked_add(1);
                self.read(range)?;
            }
            Ok(Some(self.take()?).filter(|records| !records.is_empty()))
        };
        std::iter::from_fn(move || slice().transpose())
    }
}
