//! Scans of files whose splits are a function of the files alone. Each row says which partition it is in, and a partition is read by one
//! stream from its start to its end, however many tasks there are. So rows can be [numbered](crate::Numbering) without an exchange.

use datafusion::datasource::listing::PartitionedFile;
use datafusion::datasource::physical_plan::{FileGroup, FileScanConfig};
use datafusion::logical_expr::TableScan;
use datafusion::physical_plan::Partitioning;

/// A hidden BIGINT column of a table, with the row's partition above [`ROW_BITS`](crate::ROW_BITS). The table's statistics have its
/// largest value. A scan that reads it has fixed splits.
pub const PARTITION_COLUMN: &str = "partition of the row";
/// The same for plans that need only the order of rows: the partitions are made of the files that partition pruning leaves.
pub const SPLIT_COLUMN: &str = "split of the row";

/// Then the rows have to reach the step that numbers them without an exchange.
pub fn reads_fixed_splits(scan: &TableScan) -> bool {
    let last = scan.projected_schema.fields().last();
    last.is_some_and(|column| [PARTITION_COLUMN, SPLIT_COLUMN].contains(&column.name().as_str()))
}

pub fn has_fixed_splits(scan: &FileScanConfig) -> bool {
    let last = scan.table_partition_cols().last();
    scan.output_partitioning.is_some() && last.is_some_and(|column| column.name() == SPLIT_COLUMN)
}

pub fn is_same_partition(split: &PartitionedFile, other: &PartitionedFile) -> bool {
    split.partition_values.last() == other.partition_values.last()
}

/// Shares of `tasks` tasks with `streams` file groups each. Read one after another, they have the splits in their order.
/// The splits of a partition stay together.
pub fn assign_splits(
    scan: &FileScanConfig,
    splits: &[PartitionedFile],
    tasks: usize,
    streams: usize,
) -> Vec<FileScanConfig> {
    let bytes = |splits: &[PartitionedFile]| -> u128 {
        splits.iter().map(|split| u128::from(split.effective_size().max(1))).sum()
    };
    let (total, mut before) = (bytes(splits), 0);
    let mut groups = vec![FileGroup::default(); tasks * streams];
    for partition in splits.chunk_by(is_same_partition) {
        let middle = (2 * before + bytes(partition)) * groups.len() as u128 / (2 * total);
        before += bytes(partition);
        partition.iter().for_each(|split| groups[middle as usize].push(split.clone()));
    }
    let mut template = scan.clone();
    template.file_groups.clear();
    // With this DataFusion neither cuts the groups again nor lets one stream take the files of another.
    template.output_partitioning = Some(Partitioning::UnknownPartitioning(streams));
    template.preserve_order = true;
    let share = |groups: &[FileGroup]| {
        let mut share = template.clone();
        share.file_groups = groups.to_vec();
        share
    };
    groups.chunks(streams).map(share).collect()
}
