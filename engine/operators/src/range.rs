//! A table of whole numbers, of which each task makes its part.

use crate::{among_tasks, no_input};
use async_trait::async_trait;
use datafusion::arrow::array::{ArrayRef, Int64Array, RecordBatch, RecordBatchOptions};
use datafusion::arrow::datatypes::{DataType, Field, Schema, SchemaRef};
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::stats::Precision;
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::logical_expr::{Expr, TableType};
use datafusion::physical_expr::EquivalenceProperties;
use datafusion::physical_plan::coop::cooperative;
use datafusion::physical_plan::execution_plan::{Boundedness, EmissionType};
use datafusion::physical_plan::metrics::{BaselineMetrics, ExecutionPlanMetricsSet, MetricsSet};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, ExecutionPlan, Partitioning, PlanProperties, Statistics, StatisticsArgs,
};
use datafusion_distributed::{DesiredTaskCountEvent, DesiredTaskCountEventResponse};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

/// Fewer rows are not worth a task.
const TASK_ROWS: u64 = 1 << 19;

/// One column, `id`.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct Range {
    start: i64,
    step: i64,
    rows: u64,
}

impl Range {
    /// From `start` to before `end`; `None` without a step.
    pub fn new(start: i64, end: i64, step: i64) -> Option<Self> {
        let distance = (i128::from(end) - i128::from(start)) * i128::from(step.signum());
        let distance = u64::try_from(distance).unwrap_or(0);
        (step != 0).then(|| Self { start, step, rows: distance.div_ceil(step.unsigned_abs()) })
    }

    pub fn rows(&self) -> u64 {
        self.rows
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
impl TableProvider for Range {
    fn schema(&self) -> SchemaRef {
        Arc::new(Schema::new(vec![Field::new("id", DataType::Int64, false)]))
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
            has_column: projection.is_none_or(|columns| !columns.is_empty()),
        })))
    }
}

/// How many tasks a range is worth.
pub fn range_tasks(event: DesiredTaskCountEvent<'_>) -> Option<Result<DesiredTaskCountEventResponse>> {
    let tasks = event.plan.downcast_ref::<RangeExec>()?.scan.range.rows.div_ceil(TASK_ROWS);
    Some(Ok(DesiredTaskCountEventResponse::desired(tasks.clamp(1, u32::MAX.into()) as usize)))
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct RangeScan {
    range: Range,
    partitions: usize,
    /// False where rows are only counted.
    has_column: bool,
}

#[derive(Debug)]
pub(crate) struct RangeExec {
    pub scan: RangeScan,
    properties: Arc<PlanProperties>,
    metrics: ExecutionPlanMetricsSet,
}

impl RangeExec {
    pub fn new(scan: RangeScan) -> Self {
        let schema = if scan.has_column { scan.range.schema() } else { Arc::new(Schema::empty()) };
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
        let Range { start, step, rows } = self.scan.range;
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
        let RangeScan { range: Range { start, step, rows }, partitions, has_column } = self.scan;
        let (part, parts) = among_tasks(partition, partitions, &context);
        let border = |part: usize| (u128::from(rows) * part as u128 / parts.max(1) as u128) as u64;
        let (end, batch_rows, schema) =
            (border(part + 1), context.session_config().batch_size(), self.schema());
        let metrics = BaselineMetrics::new(&self.metrics, partition);
        let batches = (border(part)..end).step_by(batch_rows).map(move |first| {
            let count = (end - first).min(batch_rows as u64);
            let _timer = metrics.elapsed_compute().timer();
            metrics.record_output(count as usize);
            // The product may wrap; the sum lies between start and end again.
            let values = (first..first + count).map(|at| start.wrapping_add(step.wrapping_mul(at as i64)));
            let column =
                has_column.then(|| Arc::new(Int64Array::from(values.collect::<Vec<_>>())) as ArrayRef);
            let options = RecordBatchOptions::new().with_row_count(Some(count as usize));
            Ok(RecordBatch::try_new_with_options(Arc::clone(&schema), Vec::from_iter(column), &options)?)
        });
        // Its batches are always ready: a task that never yields cannot be cancelled.
        Ok(Box::pin(cooperative(RecordBatchStreamAdapter::new(
            self.schema(),
            futures::stream::iter(batches),
        ))))
    }
}
