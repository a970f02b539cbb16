//! Plans that rest on having all rows in one partition.
//!
//! DataFusion leaves a small number of rows in one partition: then a sort, a window or a join needs no exchange. The distributed planner
//! counts tasks by bytes, and each of several tasks would sort, number or join its own part of a few rows that are large.

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::datasource::physical_plan::FileScanConfig;
use datafusion::datasource::source::{DataSource, DataSourceExec};
use datafusion::error::Result;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_plan::coalesce_partitions::CoalescePartitionsExec;
use datafusion::physical_plan::{Distribution, ExecutionPlan, ExecutionPlanProperties};
use datafusion_distributed::{
    BroadcastExec, DesiredTaskCountEvent, DesiredTaskCountEventResponse, DistributedConfig,
    DistributedLeafExec, NetworkBoundaryExt,
};
use std::sync::Arc;

/// Keeps the stage of an operator that rests on one partition to one task.
pub fn one_task(event: DesiredTaskCountEvent<'_>) -> Option<Result<DesiredTaskCountEventResponse>> {
    rests_on_one_partition(event.plan).then(|| Ok(DesiredTaskCountEventResponse::maximum(1)))
}

fn rests_on_one_partition(node: &Arc<dyn ExecutionPlan>) -> bool {
    // Nothing above repeats the limit of a single partition.
    if node.fetch().is_some() && node.output_partitioning().partition_count() == 1 {
        return true;
    }
    let wanted = node.input_distribution_requirements().into_per_child();
    node.children().into_iter().zip(wanted).any(|(input, wanted)| {
        !matches!(wanted, Distribution::UnspecifiedDistribution)
            && input.output_partitioning().partition_count() == 1
            && !is_the_same_in_all_tasks(input)
    })
}

/// What is broadcast is whole wherever it arrives.
fn is_the_same_in_all_tasks(input: &Arc<dyn ExecutionPlan>) -> bool {
    input.downcast_ref::<CoalescePartitionsExec>().is_some_and(|merge| merge.input().is::<BroadcastExec>())
}

/// Whether the last part of a plan, which runs once, would read only some of its files: the planner spreads scans over tasks also where
/// nothing gathers their rows, because there is one partition.
pub fn loses_rows_at_the_end(plan: &Arc<dyn ExecutionPlan>) -> bool {
    if plan.is_network_boundary() {
        return false;
    }
    let is_spread = plan.downcast_ref::<DistributedLeafExec>().is_some_and(|leaf| leaf.variants().len() > 1);
    is_spread || plan.children().into_iter().any(loses_rows_at_the_end)
}

/// Cuts files that several tasks are worth into several partitions, however few rows they have, so that the plan has exchanges.
#[derive(Debug)]
pub struct CutLargeFiles;

impl PhysicalOptimizerRule for CutLargeFiles {
    fn optimize(
        &self,
        plan: Arc<dyn ExecutionPlan>,
        config: &ConfigOptions,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let bytes = DistributedConfig::from_config_options(config)?.file_scan_config_bytes_per_partition;
        let partitions = config.execution.target_partitions;
        if !config.optimizer.repartition_file_scans {
            return Ok(plan);
        }
        let plan = plan.transform_up(|node| {
            let source = node.downcast_ref::<DataSourceExec>().map(DataSourceExec::data_source);
            let files = source.and_then(|source| source.downcast_ref::<FileScanConfig>());
            let Some(files) = files.filter(|files| is_worth_cutting(files, bytes)) else {
                return Ok(Transformed::no(node));
            };
            let ordering = node.output_ordering().cloned();
            Ok(match files.repartitioned(partitions, 0, ordering)? {
                Some(cut) => Transformed::yes(Arc::new(DataSourceExec::new(cut))),
                None => Transformed::no(node),
            })
        })?;
        Ok(plan.data)
    }

    fn name(&self) -> &str {
        "cut_large_files"
    }

    fn schema_check(&self) -> bool {
        true
    }
}

/// Whether one partition has more bytes than it should.
fn is_worth_cutting(files: &FileScanConfig, bytes: usize) -> bool {
    let [group] = files.file_groups.as_slice() else { return false };
    let size: u64 = group.iter().map(|file| file.effective_size()).sum();
    files.output_partitioning.is_none() && files.limit.is_none() && size > bytes as u64
}
