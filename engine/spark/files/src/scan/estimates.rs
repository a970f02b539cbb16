//! Estimates for a scan of many files, from the footers of a few and the partition values of all. Pure.
//!
//! Nothing here is exact, so no rule takes it for a proof or an answer.

use datafusion::common::stats::Precision;
use datafusion::common::{ColumnStatistics, ScalarValue, Statistics};
use datafusion::error::Result;
use firesteel_operators::file_lists::FileList;
use std::collections::HashSet;

/// The indexes of `wanted` of `files` files, evenly apart. A column that the files are sorted by has its bounds in the first and the last.
pub fn sample(files: usize, wanted: usize) -> Vec<usize> {
    let steps = wanted.min(files).saturating_sub(1);
    (0..wanted.min(files)).map(|step| step * (files - 1) / steps.max(1)).collect()
}

/// `statistics` are those of `sample_bytes` of the files. The columns from `first_partition` on have the files' partition values.
pub fn extrapolated(
    statistics: Statistics,
    sample_bytes: u64,
    files: &FileList,
    first_partition: usize,
) -> Result<Statistics> {
    let mut statistics = statistics.to_inexact();
    let partition_columns = statistics.column_statistics.len().saturating_sub(first_partition);
    let mut partitions = vec![HashSet::<ScalarValue>::new(); partition_columns];
    let mut bytes = 0u64;
    for file in files.iter() {
        let file = file?;
        bytes = bytes.saturating_add(file.effective_size());
        for (known, value) in partitions.iter_mut().zip(file.partition_values) {
            if !value.is_null() && !value.data_type().is_nested() {
                known.insert(value);
            }
        }
    }

    let factor = bytes as f64 / sample_bytes.max(1) as f64;
    let scaled = |count: Precision<usize>| count.map(|count| (count as f64 * factor) as usize);
    statistics.num_rows = scaled(statistics.num_rows).map(|rows| rows.max(1));
    statistics.total_byte_size = scaled(statistics.total_byte_size).map(|bytes| bytes.max(1));
    for column in &mut statistics.column_statistics {
        *column = ColumnStatistics::new_unknown()
            .with_min_value(column.min_value.clone())
            .with_max_value(column.max_value.clone())
            .with_null_count(scaled(column.null_count))
            .with_byte_size(scaled(column.byte_size));
    }

    for (column, values) in statistics.column_statistics.iter_mut().skip(first_partition).zip(partitions) {
        let bound =
            |value: Option<&ScalarValue>| value.cloned().map_or(Precision::Absent, Precision::Inexact);
        column.min_value =
            bound(values.iter().reduce(|least, value| if value < least { value } else { least }));
        column.max_value = bound(values.iter().reduce(|most, value| if value > most { value } else { most }));
        column.distinct_count =
            if values.is_empty() { Precision::Absent } else { Precision::Inexact(values.len()) };
    }
    Ok(statistics)
}
