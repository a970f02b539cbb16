//! Size-tiered compaction: neighbouring runs of like size become one.

use crate::files::{Sizes, StateFiles};
use crate::manifest::{Run, RunFile, StoreManifest};
use crate::operators::Scan;
use crate::run::{RunWriter, StoreReader};
use datafusion::error::Result;
use std::ops::{Range, RangeInclusive};

const RUNS_MIN: usize = 4;
/// All runs are merged when they have so many times the rows that count.
const SPACE_AMPLIFICATION_MAX: u64 = 4;

/// The runs that are worth a merge. Those before `first_free` are left alone.
pub fn runs_to_compact(store: &StoreManifest, first_free: usize) -> Option<Range<usize>> {
    let rows = Vec::from_iter(store.runs.iter().map(Run::rows));
    let is_mostly_garbage = rows.iter().sum::<u64>() > SPACE_AMPLIFICATION_MAX * store.rows;
    if first_free == 0 && is_mostly_garbage {
        return Some(0..rows.len());
    }

    // Three later runs of about its size.
    let is_outweighed = |run: &usize| 5 * rows[*run] <= 2 * rows[run + 1..].iter().sum::<u64>();
    let first = (first_free..=rows.len().checked_sub(RUNS_MIN)?).find(is_outweighed)?;
    Some(first..rows.len())
}

/// One range of the run that replaces `runs`.
pub fn compact(
    store: &StoreManifest,
    runs: Range<usize>,
    hashes: RangeInclusive<u64>,
    files: &dyn StateFiles,
    sizes: Sizes,
) -> Result<Vec<RunFile>> {
    let keeps_tombstones = runs.start > 0;
    let reader = StoreReader::new(&store.schema, &store.runs[runs], files, Scan::All, sizes)?;

    let mut writer = RunWriter::new(&store.schema, files, sizes)?;
    for records in reader.slices(hashes) {
        writer.write(records?.into_iter().filter(|record| keeps_tombstones || record.entry.is_some()))?;
    }
    writer.finish()
}
