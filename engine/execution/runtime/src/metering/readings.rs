//! Reads DataFusion's metrics of a running plan.

use super::operators::{Operator, operators};
use datafusion::datasource::physical_plan::FileScanConfig;
use datafusion::datasource::source::DataSourceExec;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::metrics::{MetricValue, MetricsSet};
use firesteel_operators::BYTES_READ;
use firesteel_proto::v1::OperatorMeasurement;
use firesteel_tuned::PEAK_MEMORY;
use std::sync::Arc;

pub fn readings(plan: &Arc<dyn ExecutionPlan>) -> Vec<OperatorMeasurement> {
    let read = |Operator { key, node, .. }: Operator<'_>| {
        let metrics = node.metrics()?;
        // A join adds these to its time only when it ends.
        let joining = metrics
            .iter()
            .map(|metric| metric.value())
            .filter(|value| matches!(value.name(), "build_time" | "join_time"));
        let numbers = OperatorMeasurement {
            key,
            rows: metrics.output_rows().unwrap_or(0) as u64,
            compute_us: metrics.elapsed_compute().unwrap_or(0).max(joining.map(MetricValue::as_usize).sum())
                as u64
                / 1000,
            spilled_bytes: metrics.spilled_bytes().unwrap_or(0) as u64,
            peak_memory_bytes: metrics
                .iter()
                .map(|metric| metric.value())
                .filter(|value| value.name() == PEAK_MEMORY)
                .map(|peak| peak.as_usize() as u64)
                .sum(),
            ..Default::default()
        };
        let files = node.downcast_ref::<DataSourceExec>().and_then(|scan| scan.data_source().downcast_ref());
        Some(files.map_or(numbers, |files| of_files(files, &metrics, numbers)))
    };
    operators(plan).into_iter().filter_map(read).collect()
}

/// The size of each file, or piece of one, that a scan reads.
fn file_bytes(files: &FileScanConfig) -> impl Iterator<Item = u64> {
    files.file_groups.iter().flat_map(|group| group.iter()).map(|file| file.effective_size())
}

fn of_files(
    files: &FileScanConfig,
    metrics: &MetricsSet,
    numbers: OperatorMeasurement,
) -> OperatorMeasurement {
    let (mut counted, mut closed, mut opened, mut nanos, mut dropped) = (0, 0, 0, 0, 0);
    let (mut skipped_files, mut skipped_groups, mut groups) = (0, 0, 0);
    for value in metrics.iter().map(|metric| metric.value()) {
        match (value.name(), value) {
            (BYTES_READ, _) => counted += value.as_usize(),
            ("files_processed", _) => closed += value.as_usize(),
            ("files_opened", _) => opened += value.as_usize(),
            ("time_elapsed_processing", _) => nanos += value.as_usize(),
            ("pushdown_rows_pruned", _) => dropped += value.as_usize(),
            (name, MetricValue::PruningMetrics { pruning_metrics: parts, .. }) => match name {
                "page_index_rows_pruned" => dropped += parts.pruned(),
                "files_ranges_pruned_statistics" => skipped_files += parts.pruned(),
                "row_groups_pruned_bloom_filter" => skipped_groups += parts.pruned(),
                "row_groups_pruned_statistics" => {
                    skipped_groups += parts.pruned();
                    groups += parts.pruned() + parts.matched();
                }
                _ => {}
            },
            _ => {}
        }
    }
    // The metrics count files without naming them: the smallest stand for them.
    let mut sizes: Vec<u64> = file_bytes(files).collect();
    sizes.sort_unstable();
    let smallest = |count: usize| sizes.iter().take(count).sum::<u64>();
    let (all, unopened) = (smallest(sizes.len()), smallest(skipped_files));
    let within =
        smallest(opened).saturating_sub(unopened) as f64 * skipped_groups as f64 / groups.max(1) as f64;
    let skipped_bytes = all.min(unopened + within as u64);
    // A limit counts the files that it spares as processed.
    let closed = if files.limit.is_some() { 0 } else { smallest(closed) };
    OperatorMeasurement {
        compute_us: numbers.compute_us.max(nanos as u64 / 1000),
        dropped_rows: dropped as u64,
        read_bytes: (counted as u64).max(closed.saturating_sub(skipped_bytes)).min(all - skipped_bytes),
        skipped_bytes,
        ..numbers
    }
}
