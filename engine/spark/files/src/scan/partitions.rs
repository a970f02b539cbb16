//! Packs files into partitions by Spark's rule, but for a fixed parallelism: a row's partition does not depend on the executors.

use super::table::Content;
use crate::place::Found;
use datafusion::common::{ColumnStatistics, internal_err};
use datafusion::datasource::physical_plan::{FileScanConfig, FileScanConfigBuilder};
use datafusion::datasource::source::DataSourceExec;
use datafusion::error::Result;
use datafusion::object_store::ObjectMeta;
use datafusion::physical_plan::{ExecutionPlan, Statistics};
use firesteel_operators::file_lists::FileList;
use firesteel_operators::{ROW_BITS, assign_splits, is_same_partition};
use firesteel_sources::files::source::FileReader;
use firesteel_spark_tree::SqlConf;
use std::collections::HashMap;
use std::ops::Range;
use std::sync::{Arc, OnceLock};

/// Stands for Spark's number of cores.
const PARALLELISM: u64 = 16;

#[derive(Debug, Clone, Copy)]
struct Packing {
    open_cost: u64,
    bytes_max: u64,
    /// Only if the user has set one.
    parallelism: Option<u64>,
}

/// A part of the file with this index.
#[derive(Debug, Clone, PartialEq)]
struct Split {
    file: usize,
    range: Range<u64>,
    partition: u64,
}

impl Packing {
    fn of(conf: &SqlConf) -> Self {
        let keys = [
            "spark.sql.files.minPartitionNum",
            "spark.sql.leafNodeDefaultParallelism",
            "spark.default.parallelism",
        ];
        Self {
            open_cost: conf.bytes("spark.sql.files.openCostInBytes", 4 << 20),
            bytes_max: conf.bytes("spark.sql.files.maxPartitionBytes", 128 << 20).max(1),
            parallelism: keys.iter().find_map(|key| conf.get(key)?.parse().ok().filter(|count| *count > 0)),
        }
    }

    /// The same with more partitions, for plans that cannot see them.
    fn finer(self) -> Self {
        let parallelism = self.parallelism.unwrap_or(0).max(16 * PARALLELISM);
        Self { parallelism: Some(parallelism), ..self }
    }

    /// `files` are sizes, and whether the file can be read in parts. The splits keep their order.
    fn splits(&self, files: &[(u64, bool)]) -> Vec<Split> {
        let bytes: u64 = files.iter().map(|(size, _)| size).sum();
        let is_one = self.parallelism.is_none() && bytes <= self.open_cost.min(self.bytes_max);
        let total = bytes.saturating_add(self.open_cost.saturating_mul(files.len() as u64));
        let share = total / self.parallelism.unwrap_or(PARALLELISM);
        let limit = if is_one { u64::MAX } else { share.max(self.open_cost).clamp(1, self.bytes_max) };
        let (mut splits, mut partition, mut filled) = (Vec::new(), 0, 0u64);
        for (file, &(size, is_splittable)) in files.iter().enumerate() {
            let step = if is_splittable { limit.min(size) } else { size };
            for start in (0..size).step_by(step.max(1) as usize) {
                let end = size.min(start + step);
                if filled > 0 && filled.saturating_add(end - start) > limit {
                    (partition, filled) = (partition + 1, 0);
                }
                filled = filled.saturating_add(end - start).saturating_add(self.open_cost);
                splits.push(Split { file, range: start..end, partition });
            }
        }
        splits
    }
}

/// The fixed splits of a table's files.
#[derive(Debug)]
pub struct FixedSplits {
    found: Arc<Found>,
    content: Content,
    packing: Packing,
    /// The number of the first partition. Those before it are of other scans of the table.
    first: u64,
    /// Of all files, in the order of their paths, as one task reads them.
    all: OnceLock<Vec<Split>>,
}

impl FixedSplits {
    pub fn new(found: Arc<Found>, content: Content, conf: &SqlConf) -> Self {
        Self { found, content, packing: Packing::of(conf), first: 0, all: OnceLock::new() }
    }

    /// Numbers its partitions behind those of `other`.
    pub fn behind(self, other: Option<&Self>) -> Self {
        Self {
            first: other.map_or(0, |other| other.first + (other.largest()[1] >> ROW_BITS) as u64 + 1),
            ..self
        }
    }

    /// Of the files with these indexes.
    fn of(&self, mut files: Vec<usize>, packing: Packing) -> Vec<Split> {
        let file = |at: &usize| &self.found.files[*at].0;
        files.sort_by_key(|at| &file(at).location);
        let is_splittable = |file: &ObjectMeta| match &self.content {
            Content::Parquet(_) => true,
            Content::Connector(_) => false,
            Content::Text(format) => format.has_splits() && format.is_splittable(file),
        };
        let sizes = Vec::from_iter(files.iter().map(file).map(|file| (file.size, is_splittable(file))));
        let mut splits = packing.splits(&sizes);
        splits.iter_mut().for_each(|split| split.file = files[split.file]);
        splits
    }

    fn all(&self) -> &[Split] {
        self.all.get_or_init(|| self.of(Vec::from_iter(0..self.found.files.len()), self.packing))
    }

    /// For each of the table's files, its index among those that a scan reads.
    fn indexes_in(&self, read: &FileList) -> Result<Vec<Option<usize>>> {
        let paths = || self.found.files.iter().map(|(file, _)| &file.location);
        let mut indexes: HashMap<&str, Option<usize>> = paths().map(|path| (path.as_ref(), None)).collect();
        for (index, file) in read.iter().enumerate() {
            if let Some(known) = indexes.get_mut(file?.path().as_ref()) {
                *known = Some(index);
            }
        }
        Ok(paths().map(|path| indexes[path.as_ref()]).collect())
    }

    /// The largest values of the two columns. The second is a bound for any part of the files: two neighbours do not fit into one.
    pub fn largest(&self) -> [i64; 2] {
        let splits = self.all();
        let last = splits.last().map_or(0, |split| split.partition);
        let finer = self.packing.finer().parallelism.unwrap_or(0);
        [last, (splits.len() + self.found.files.len()) as u64 + 2 * finer]
            .map(|last| (last << ROW_BITS) as i64)
    }

    /// The scan, cut into splits that name their partition. `is_exact`: the partitions of all files, whichever of them it reads.
    pub fn apply(
        &self,
        scan: &Arc<dyn ExecutionPlan>,
        is_exact: bool,
        streams: usize,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let source = scan.downcast_ref::<DataSourceExec>().map(DataSourceExec::data_source);
        let Some(config) = source.and_then(|source| source.downcast_ref::<FileScanConfig>()) else {
            return internal_err!("{} scans no files", scan.name());
        };
        let read = FileList::of_scan(config);
        let indexes = self.indexes_in(&read)?;
        let pruned = (!is_exact).then(|| {
            let files = (0..indexes.len()).filter(|at| indexes[*at].is_some());
            self.of(files.collect(), self.packing.finer())
        });
        let of_read_file = |split: &Split| Some(Split { file: indexes[split.file]?, ..split.clone() });
        let splits = pruned.as_deref().unwrap_or_else(|| self.all());
        let splits = Vec::from_iter(splits.iter().filter_map(of_read_file));

        let width = config.file_source().table_schema().table_schema().fields().len();
        let first = self.first;
        let splits = FileList::new(splits.len(), move |at| {
            let split = &splits[at];
            let mut file = read.get(split.file)?;
            let partition = ((first + split.partition) << ROW_BITS) as i64;
            file.partition_values.iter_mut().rev().take(2).for_each(|value| *value = partition.into());
            file.statistics =
                file.statistics.map(|known| Arc::new(without_partitions(known.as_ref().clone(), width)));
            let is_whole = split.range == (0..file.object_meta.size);
            Ok(if is_whole {
                file
            } else {
                file.with_range(split.range.start as i64, split.range.end as i64)
            })
        });
        let splits = splits.entries_keeping_together(is_same_partition)?;
        let statistics = without_partitions(config.statistics(), width);
        let config = FileScanConfigBuilder::from(config.clone()).with_statistics(statistics).build();
        match assign_splits(&config, &splits, 1, streams.max(1)).pop() {
            Some(config) => Ok(DataSourceExec::from_data_source(config)),
            None => internal_err!("a task without a scan"),
        }
    }
}

/// The files were measured with 0 in the last two of the table's `width` columns.
fn without_partitions(mut statistics: Statistics, width: usize) -> Statistics {
    let columns = statistics.column_statistics.iter_mut().skip(width - 2);
    columns.for_each(|column| *column = ColumnStatistics::new_unknown());
    statistics
}
