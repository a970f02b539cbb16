//! How what a scan reads is spread over the tasks of its stage.
//!
//! The planner's library cuts files itself, also those that cannot be cut (compressed ones), and fails when the pieces do not
//! come out even. Here the file format says how it may be cut, and what is missing is made up with empty groups.

use crate::cached::CachedScanExec;
use datafusion::datasource::listing::PartitionedFile;
use datafusion::datasource::physical_plan::{FileGroup, FileScanConfig};
use datafusion::datasource::source::{DataSource, DataSourceExec};
use datafusion::error::Result;
use datafusion::physical_plan::{ExecutionPlan, ExecutionPlanProperties};
use datafusion_distributed::{
    DesiredTaskCountEvent, DesiredTaskCountEventResponse, DistributedConfig, DistributedLeafExec,
    ScaleUpLeafNodeEvent, ScaleUpLeafNodeEventResponse,
};
use firesteel_common::redacted;
use firesteel_operators::{assign_splits, file_lists, has_fixed_splits};
use firesteel_sources::scan::{SplitScan, SplitScanExec};
use std::sync::Arc;

/// The scan that a leaf is, as a whole, whatever the number of its tasks. `None` for one that reads no table, such as `VALUES`.
pub fn split_scan(node: &Arc<dyn ExecutionPlan>) -> Option<Box<dyn SplitScan + '_>> {
    let node = node.downcast_ref::<DistributedLeafExec>().map_or(node, DistributedLeafExec::original);
    if let Some(scan) = node.downcast_ref::<SplitScanExec>() {
        return Some(Box::new(scan));
    }
    if let Some(cached) = node.downcast_ref::<CachedScanExec>() {
        return Some(Box::new(cached));
    }
    Some(Box::new(FileScan { plan: node, files: files(node)? }))
}

pub fn files(node: &Arc<dyn ExecutionPlan>) -> Option<&FileScanConfig> {
    node.downcast_ref::<DataSourceExec>()?.data_source().downcast_ref()
}

/// Opening so many takes a task a second or more, and its fragment names each of them.
pub const FILES_PER_TASK: usize = 1000;

/// Rows that executors keep are mostly there to be joined, sorted or read many times, and so many are worth a task whatever their bytes.
const CACHED_ROWS_PER_TASK: usize = 32 << 10;

/// 0 for anything but DataFusion's own scan of files.
pub fn file_count(node: &Arc<dyn ExecutionPlan>) -> usize {
    files(node).map_or(0, file_lists::file_count)
}

/// How many tasks a scan is worth: as many as one of files of its size, but none without a split. The library counts for files, unless
/// they are many.
pub fn tasks(event: DesiredTaskCountEvent<'_>) -> Option<Result<DesiredTaskCountEventResponse>> {
    let for_files = file_count(event.plan).div_ceil(FILES_PER_TASK);
    let scan = split_scan(event.plan).filter(|_| files(event.plan).is_none() || for_files > 1)?;
    let config = match DistributedConfig::from_session_config(event.session_config) {
        Ok(config) => config,
        Err(error) => return Some(Err(error)),
    };
    let partition_bytes = config.file_scan_config_bytes_per_partition.max(1) as u64;
    let partitions = usize::try_from(scan.bytes().div_ceil(partition_bytes)).unwrap_or(usize::MAX);
    let tasks = partitions.div_ceil(event.session_config.target_partitions().max(1));
    let cached_rows = event.plan.downcast_ref().and_then(CachedScanExec::rows).unwrap_or(0);
    let tasks = tasks.max(for_files).max(cached_rows.div_ceil(CACHED_ROWS_PER_TASK));
    Some(Ok(DesiredTaskCountEventResponse::desired(tasks.min(scan.tasks_max()).max(1))))
}

/// The planner's question; `None` leaves it to the library.
pub fn spread(event: ScaleUpLeafNodeEvent) -> Option<Result<ScaleUpLeafNodeEventResponse>> {
    if files(event.plan).is_some_and(|files| files.output_partitioning.is_some() && !has_fixed_splits(files))
    {
        // The groups mean something: they are moved, not cut.
        return None;
    }
    let shares = split_scan(event.plan)?.split(event.task_count);
    let leaf = shares.and_then(|shares| DistributedLeafExec::try_new(Arc::clone(event.plan), shares));
    Some(leaf.map(|leaf| ScaleUpLeafNodeEventResponse::new(Arc::new(leaf))))
}

impl SplitScan for CachedScanExec {
    fn table_name(&self) -> String {
        self.table().to_owned()
    }

    fn bytes(&self) -> u64 {
        Self::bytes(self)
    }

    fn tasks_max(&self) -> usize {
        self.pieces()
    }

    fn split(&self, tasks: usize) -> Result<Vec<Arc<dyn ExecutionPlan>>> {
        Ok(self.over_tasks(tasks)?.into_iter().map(|share| Arc::new(share) as _).collect())
    }

    fn is_repeatable(&self) -> bool {
        true
    }
}

/// DataFusion's own scan of files.
struct FileScan<'a> {
    plan: &'a Arc<dyn ExecutionPlan>,
    files: &'a FileScanConfig,
}

impl FileScan<'_> {
    fn splits(&self) -> impl Iterator<Item = &PartitionedFile> {
        self.files.file_groups.iter().flat_map(FileGroup::iter)
    }
}

impl SplitScan for FileScan<'_> {
    fn table_name(&self) -> String {
        let mut all = self.splits();
        let Some(first) = all.next() else { return "files".to_owned() };
        if let Some(table) = &first.table_reference {
            return redacted(table.table()).into_owned();
        }
        // A DataFrame has no name: its file or directory stands for one.
        let is_one_file = all.all(|other| other.path() == first.path());
        let mut parts = first.path().as_ref().rsplit('/').skip(usize::from(!is_one_file));
        parts.find(|part| !part.contains('=') && !part.starts_with("part-")).unwrap_or("files").to_owned()
    }

    fn bytes(&self) -> u64 {
        self.splits().map(PartitionedFile::effective_size).sum()
    }

    fn stored_columns(&self) -> Option<usize> {
        Some(self.files.file_schema().fields().len())
    }

    /// Most files can be cut anywhere.
    fn tasks_max(&self) -> usize {
        usize::MAX
    }

    fn split(&self, tasks: usize) -> Result<Vec<Arc<dyn ExecutionPlan>>> {
        let partitions = self.plan.output_partitioning().partition_count();
        if has_fixed_splits(self.files) {
            let splits: Vec<PartitionedFile> = self.splits().cloned().collect();
            let shares = assign_splits(self.files, &splits, tasks, partitions).into_iter();
            return Ok(shares.map(|files| DataSourceExec::from_data_source(files) as _).collect());
        }

        // A row group is read with the range of its first byte, so the later ranges of a file may have no rows.
        // Dealt in their order, the groups that have rows could all go to one task.
        let mut groups = cut(self.plan, self.files, partitions * tasks)?;
        groups.sort_by_cached_key(|group| !group.iter().any(begins_its_file));

        let mut template = self.files.clone();
        template.file_groups.clear();
        let mut variants = vec![template; tasks];
        for (at, group) in groups.into_iter().enumerate() {
            variants[at % tasks].file_groups.push(group);
        }
        Ok(variants.into_iter().map(|files| DataSourceExec::from_data_source(files) as _).collect())
    }

    /// A file that is no longer the listed one fails its task.
    fn is_repeatable(&self) -> bool {
        true
    }
}

fn begins_its_file(split: &PartitionedFile) -> bool {
    split.range.as_ref().is_none_or(|range| range.start == 0)
}

/// Exactly `wanted` groups, which together are the files of the scan.
fn cut(plan: &Arc<dyn ExecutionPlan>, files: &FileScanConfig, wanted: usize) -> Result<Vec<FileGroup>> {
    let ordering = plan.output_ordering().cloned();
    let ordered = ordering.is_some() || !files.output_ordering.is_empty();
    let cut = files.repartitioned(wanted, 0, ordering)?;
    let mut groups = match cut.as_ref().and_then(|source| source.downcast_ref::<FileScanConfig>()) {
        Some(cut) => cut.file_groups.clone(),
        // Files that cannot be cut stay in their order, or go alone.
        None if ordered => files.file_groups.clone(),
        None => files
            .file_groups
            .iter()
            .flat_map(|group| group.iter().cloned())
            .map(|file| FileGroup::new(vec![file]))
            .collect(),
    };
    // More than wanted become longer groups; ordered ones are never more, because the planner asked for fewer to begin with.
    while groups.len() > wanted {
        let Some(last) = groups.pop() else { break };
        let at = groups.len() % wanted;
        for file in last.iter().cloned() {
            groups[at].push(file);
        }
    }
    groups.resize_with(wanted, || FileGroup::new(Vec::new()));
    Ok(groups)
}
