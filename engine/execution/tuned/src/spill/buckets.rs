//! Hash partitioning into spill files.

use super::SpillWriter;
use arrow::array::{ArrayRef, RecordBatch, RecordBatchOptions, UInt32Array};
use arrow::compute::take_arrays;
use datafusion::common::hash_utils::{QualityRandomState, create_hashes};
use datafusion::error::Result;

/// Each row's bucket. `level` is how often its keys have been divided before.
pub fn buckets_of(keys: &[ArrayRef], level: u64, count: usize) -> Result<Vec<usize>> {
    let mut hashes = vec![0; keys[0].len()];
    // The seed differs from that of the shuffle, too.
    create_hashes(keys, &QualityRandomState::with_seed(level + 1), &mut hashes)?;
    Ok(hashes.into_iter().map(|hash| (((hash >> 32) * count as u64) >> 32) as usize).collect())
}

pub fn into_buckets(batch: &RecordBatch, buckets: &[usize], writers: &mut [SpillWriter]) -> Result<()> {
    let mut rows = vec![Vec::new(); writers.len()];
    (0u32..).zip(buckets).for_each(|(row, bucket)| rows[*bucket].push(row));

    for (writer, rows) in writers.iter_mut().zip(rows).filter(|(_, rows)| !rows.is_empty()) {
        let options = RecordBatchOptions::new().with_row_count(Some(rows.len()));
        let columns = take_arrays(batch.columns(), &UInt32Array::from(rows), None)?;
        writer.push(RecordBatch::try_new_with_options(batch.schema(), columns, &options)?)?;
    }
    Ok(())
}
