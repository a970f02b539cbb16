//! Drops the rows of a scan that no join will want.

use crate::filters::collect::key_hashes;
use crate::filters::{FilterHub, Keys};
use arrow::array::{BooleanArray, RecordBatch};
use arrow::buffer::{BooleanBuffer, NullBuffer};
use arrow::compute::BatchCoalescer;
use arrow::datatypes::Schema;
use datafusion::common::internal_err;
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::execution_plan::CardinalityEffect;
use datafusion::physical_plan::metrics::{
    BaselineMetrics, Count, ExecutionPlanMetricsSet, MetricBuilder, MetricsSet, Time,
};
use datafusion::physical_plan::stream::{EmptyRecordBatchStream, RecordBatchStreamAdapter};
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use firesteel_operators::one_input;
use futures::future::join_all;
use futures::{StreamExt, stream};
use std::fmt;
use std::sync::Arc;

/// So many rows tell whether a filter is worth its work.
const TRIAL_ROWS: usize = 64 << 10;
/// A filter that lets a larger part of the rows pass is left out from then on.
const PASSING_MAX: f64 = 0.8;

/// A filter and the columns that it looks at.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RowFilter {
    pub filter: u64,
    pub columns: Vec<usize>,
}

impl RowFilter {
    pub(super) fn list(filters: &[Self], schema: &Schema, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, Self { filter, columns }) in filters.iter().enumerate() {
            let keys: Vec<&str> = columns.iter().map(|c| schema.field(*c).name().as_str()).collect();
            write!(f, "{} filter={filter} on [{}]", if at > 0 { "," } else { ":" }, keys.join(", "))?;
        }
        Ok(())
    }
}

/// Waits for the filters; each comes with its columns.
pub(super) async fn arrived(
    hub: Option<Arc<FilterHub>>,
    scope: &str,
    filters: Vec<RowFilter>,
) -> Vec<(Vec<usize>, Arc<Keys>)> {
    let Some(hub) = &hub else { return Vec::new() };
    join_all(
        filters
            .into_iter()
            .map(|RowFilter { filter, columns }| async move { (columns, hub.wait(scope, filter).await) }),
    )
    .await
}

/// Which rows pass; nulls are left to the join.
pub(super) fn passing(keys: &Keys, batch: &RecordBatch, columns: &[usize]) -> Result<BooleanBuffer> {
    let Keys::Only(bloom) = keys else { return Ok(BooleanBuffer::new_set(batch.num_rows())) };
    let mut hashes = Vec::new();
    key_hashes(batch, columns, &mut hashes)?;
    let mut passing = BooleanBuffer::collect_bool(hashes.len(), |row| bloom.contains(hashes[row]));
    for column in columns {
        if let Some(nulls) = batch.column(*column).logical_nulls().filter(|n| n.null_count() > 0) {
            passing = &passing | &!nulls.inner();
        }
    }
    Ok(passing)
}

/// Rows whose keys are in all filters, or are null.
#[derive(Debug)]
pub struct FilterRowsExec {
    input: Arc<dyn ExecutionPlan>,
    scope: String,
    filters: Vec<RowFilter>,
    metrics: ExecutionPlanMetricsSet,
}

impl FilterRowsExec {
    pub fn try_new(input: Arc<dyn ExecutionPlan>, scope: String, filters: Vec<RowFilter>) -> Result<Self> {
        let columns = input.schema().fields().len();
        if filters.iter().flat_map(|filter| &filter.columns).any(|column| *column >= columns) {
            return internal_err!("{filters:?} of {columns} columns");
        }
        Ok(Self { input, scope, filters, metrics: ExecutionPlanMetricsSet::new() })
    }

    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Self::try_new(input, self.scope.clone(), self.filters.clone())
    }

    pub fn scope(&self) -> &str {
        &self.scope
    }

    pub fn filters(&self) -> &[RowFilter] {
        &self.filters
    }
}

/// A filter that has come, and how it does.
struct Active {
    columns: Vec<usize>,
    keys: Arc<Keys>,
    seen: usize,
    passed: usize,
}

impl Active {
    fn check(&mut self, batch: &RecordBatch) -> Result<Option<BooleanBuffer>> {
        let is_useless = self.seen >= TRIAL_ROWS && self.passed as f64 > PASSING_MAX * self.seen as f64;
        if is_useless || *self.keys == Keys::Everything {
            return Ok(None);
        }
        let passing = passing(&self.keys, batch, &self.columns)?;
        self.seen += passing.len();
        self.passed += passing.count_set_bits();
        Ok(Some(passing))
    }
}

/// One partition's rows on their way.
struct Filtering {
    input: SendableRecordBatchStream,
    waiting: Option<(Arc<FilterHub>, String, Vec<RowFilter>)>,
    active: Vec<Active>,
    coalescer: BatchCoalescer,
    ended: bool,
    baseline: BaselineMetrics,
    dropped: Count,
    waited: Time,
}

impl Filtering {
    async fn next(&mut self) -> Result<Option<RecordBatch>> {
        if let Some((hub, scope, filters)) = self.waiting.take() {
            let waited = self.waited.clone();
            let _timer = waited.timer();
            let come = arrived(Some(hub), &scope, filters).await.into_iter();
            self.active = come.map(|(columns, keys)| Active { columns, keys, seen: 0, passed: 0 }).collect();
            if self.active.iter().any(|active| active.keys.has_none()) {
                // No row of the join's other side: what is below need not even be read.
                self.input = Box::pin(EmptyRecordBatchStream::new(self.input.schema()));
            }
        }
        loop {
            if let Some(batch) = self.coalescer.next_completed_batch() {
                self.baseline.record_output(batch.num_rows());
                return Ok(Some(batch));
            }
            if self.ended {
                return Ok(None);
            }
            match self.input.next().await.transpose()? {
                Some(batch) => self.push(batch)?,
                None => {
                    self.ended = true;
                    self.coalescer.finish_buffered_batch()?;
                }
            }
        }
    }

    fn push(&mut self, batch: RecordBatch) -> Result<()> {
        let compute = self.baseline.elapsed_compute().clone();
        let _timer = compute.timer();
        let mut passing: Option<BooleanBuffer> = None;
        for active in &mut self.active {
            if let Some(more) = active.check(&batch)? {
                passing = Some(match passing {
                    Some(passing) => &passing & &more,
                    None => more,
                });
            }
        }
        match passing {
            None => self.coalescer.push_batch(batch)?,
            Some(passing) => {
                let kept = passing.count_set_bits();
                self.dropped.add(batch.num_rows() - kept);
                if kept > 0 {
                    let passing = BooleanArray::new(passing, None::<NullBuffer>);
                    self.coalescer.push_batch_with_filter(batch, &passing)?;
                }
            }
        }
        Ok(())
    }
}

impl DisplayAs for FilterRowsExec {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("FilterRowsExec")?;
        RowFilter::list(&self.filters, &self.input.schema(), f)
    }
}

impl ExecutionPlan for FilterRowsExec {
    one_input!("FilterRowsExec");

    fn properties(&self) -> &Arc<PlanProperties> {
        self.input.properties()
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let hub = context.session_config().get_extension::<FilterHub>();
        let batch_rows = context.session_config().batch_size();
        let filtering = Filtering {
            waiting: hub.map(|hub| (hub, self.scope.clone(), self.filters.clone())),
            input: self.input.execute(partition, context)?,
            active: Vec::new(),
            coalescer: BatchCoalescer::new(self.schema(), batch_rows)
                .with_biggest_coalesce_batch_size(Some(batch_rows / 2)),
            ended: false,
            baseline: BaselineMetrics::new(&self.metrics, partition),
            dropped: MetricBuilder::new(&self.metrics).counter("rows_dropped", partition),
            waited: MetricBuilder::new(&self.metrics).subset_time("filter_wait", partition),
        };
        let rows = stream::unfold(Some(filtering), |filtering| async move {
            let mut filtering = filtering?;
            match filtering.next().await {
                Ok(Some(batch)) => Some((Ok(batch), Some(filtering))),
                Ok(None) => None,
                Err(error) => Some((Err(error), None)),
            }
        });
        Ok(Box::pin(RecordBatchStreamAdapter::new(self.schema(), rows)))
    }

    fn metrics(&self) -> Option<MetricsSet> {
        Some(self.metrics.clone_inner())
    }

    fn cardinality_effect(&self) -> CardinalityEffect {
        CardinalityEffect::LowerEqual
    }
}
