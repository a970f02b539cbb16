//! A table of whole numbers, of which each task makes its part.

use crate::{PARTITION_COLUMN, ROW_BITS, among_tasks, no_input};
use async_trait::async_trait;
use datafusion::arrow::array::{ArrayRef, Int64Array, RecordBatch, RecordBatchOptions};
use datafusion::arrow::datatypes::{DataType, Field, Schema, SchemaRef};
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::stats::Precision;
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::logical_expr::{Expr, TableType};
use datafusion::physical_expr::EquivalenceProperties;
use datafusion::physical_plan::execution_plan::{Boundedness, EmissionType};
use datafusion::physical_plan::metrics::{BaselineMetrics, ExecutionPlanMetricsSet, MetricsSet};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, ExecutionPlan, Partitioning, PlanProperties, Statistics, StatisticsArgs,
};
use datafusion_distributed::{DesiredTaskCountEvent, DesiredTaskCountEventResponse};
use firesteel_macros::outline_futures;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

/// Fewer rows are not worth a task.
const TASK_ROWS: u64 = 1 << 19;

/// One column, `id`; with fixed partitions also [`PARTITION_COLUMN`].
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct Range {
    start: i64,
    step: i64,
    rows: u64,
    /// The size of fixed partitions.
    partition_rows: Option<u64>,
}

impl Range {
    /// From `start` to before `end`; `None` without a step.
    pub fn new(start: i64, end: i64, step: i64) -> Option<Self> {
        let distance = (i128::from(end) - i128::from(start)) * i128::from(step.signum());
        let distance = u64::try_from(distance).unwrap_or(0);
        (step != 0).then(|| Self {
            start,
            step,
            rows: distance.div_ceil(step.unsigned_abs()),
            partition_rows: None,
        })
    }

    pub fn rows(&self) -> u64 {
        self.rows
    }

    /// The same numbers in partitions that do not depend on the tasks, and how many these are.
    pub fn with_partitions(self) -> (Self, u64) {
        let rows = (self.rows / 64).clamp(TASK_ROWS, 1 << 24).max(self.rows >> 20);
        (Self { partition_rows: Some(rows), ..self }, self.rows.div_ceil(rows).max(1))
    }

    fn sizes(&self, schema: &Schema) -> Statistics {
        // Inexact, because each task has only a part.
        let rows = usize::try_from(self.rows).unwrap_or(usize::MAX);
        Statistics::new_unknown(schema)
            .with_num_rows(Precision::Inexact(rows))
            .with_total_byte_size(Precision::Inexact(rows.saturating_mul(size_of::<i64>())))
    }
}

#[async_trait]
#[outline_futures]
impl TableProvider for Range {
    fn schema(&self) -> SchemaRef {
        let names = std::iter::once("id").chain(self.partition_rows.map(|_| PARTITION_COLUMN));
        Arc::new(Schema::new(names.map(|name| Field::new(name, DataType::Int64, false)).collect::<Vec<_>>()))
    }

    fn table_type(&self) -> TableType {
        TableType::Temporary
    }

    fn statistics(&self) -> Option<Statistics> {
        Some(self.sizes(&self.schema()))
    }

    async fn scan(
        &self,
        session: &dyn Session,
        projection: Option<&Vec<usize>>,
        _filters: &[Expr],
        limit: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(RangeExec::new(RangeScan {
            range: Self { rows: limit.map_or(self.rows, |limit| self.rows.min(limit as u64)), ..*self },
            partitions: session.config().target_partitions(),
            columns: projection.cloned().unwrap_or_else(|| (0..self.schema().fields().len()).collect()),
        })))
    }
}

/// How many tasks a range is worth.
pub fn range_tasks(event: DesiredTaskCountEvent<'_>) -> Option<Result<DesiredTaskCountEventResponse>> {
    let tasks = event.plan.downcast_ref::<RangeExec>()?.scan.range.rows.div_ceil(TASK_ROWS);
    Some(Ok(DesiredTaskCountEventResponse::desired(tasks.clamp(1, u32::MAX.into()) as usize)))
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct RangeScan {
    range: Range,
    partitions: usize,
    columns: Vec<usize>,
}

#[derive(Debug)]
pub(crate) struct RangeExec {
    pub scan: RangeScan,
    properties: Arc<PlanProperties>,
    metrics: ExecutionPlanMetricsSet,
}

impl RangeExec {
    pub fn new(scan: RangeScan) -> Self {
        let all = scan.range.schema();
        let fields = scan.columns.iter().filter_map(|at| all.fields().get(*at).cloned());
        let schema = Arc::new(Schema::new(fields.collect::<Vec<_>>()));
        let properties = PlanProperties::new(
            EquivalenceProperties::new(schema),
            Partitioning::UnknownPartitioning(scan.partitions),
            EmissionType::Incremental,
            Boundedness::Bounded,
        );
        Self { scan, properties: Arc::new(properties), metrics: ExecutionPlanMetricsSet::new() }
    }
}

impl DisplayAs for RangeExec {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Range { start, step, rows, .. } = self.scan.range;
        write!(f, "RangeExec: start={start}, step={step}, rows={rows}")
    }
}

impl ExecutionPlan for RangeExec {
    no_input!("RangeExec");

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn statistics_from_inputs(
        &self,
        _inputs: &[Arc<Statistics>],
        _args: &StatisticsArgs,
    ) -> Result<Arc<Statistics>> {
        Ok(Arc::new(self.scan.range.sizes(&self.schema())))
    }

    fn metrics(&self) -> Option<MetricsSet> {
        Some(self.metrics.clone_inner())
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let RangeScan { range: Range { start, step, rows, partition_rows }, partitions, columns } =
            self.scan.clone();
        let (part, parts) = among_tasks(partition, partitions, &context);
        let unit = partition_rows.unwrap_or(1);
        let border = |part: usize| {
            let units = (u128::from(rows.div_ceil(unit)) * part as u128).div_ceil(parts.max(1) as u128);
            (units as u64).saturating_mul(unit).min(rows)
        };
        let (end, batch_rows, schema) =
            (border(part + 1), context.session_config().batch_size(), self.schema());
        let metrics = BaselineMetrics::new(&self.metrics, partition);
        let batches = (border(part)..end).step_by(batch_rows).map(move |first| {
            let count = (end - first).min(batch_rows as u64);
            let _timer = metrics.elapsed_compute().timer();
            metrics.record_output(count as usize);
            let column = |column: &usize| -> ArrayRef {
                let indexes = first..first + count;
                Arc::new(match column {
                    // The product may wrap; the sum lies between start and end again.
                    0 => Int64Array::from_iter_values(
                        indexes.map(|at| start.wrapping_add(step.wrapping_mul(at as i64))),
                    ),
                    _ => Int64Array::from_iter_values(indexes.map(|at| ((at / unit) << ROW_BITS) as i64)),
                })
            };
            let options = RecordBatchOptions::new().with_row_count(Some(count as usize));
            Ok(RecordBatch::try_new_with_options(
                Arc::clone(&schema),
                columns.iter().map(column).collect(),
                &options,
            )?)
        });
        // Its batches are always ready: a task that never yields cannot be cancelled.
        Ok(crate::in_time_slices(Box::pin(RecordBatchStreamAdapter::new(
            self.schema(),
            futures::stream::iter(batches),
        ))))
    }
}
