//! Ranks, `lag`, `lead` and aggregates over sorted rows, a batch at a time. DataFusion keeps a state for each window partition and makes
//! a scalar for each row.

mod frames;
mod functions;
mod group_limit;
mod large_partition;
mod null_peers;
mod pick;
mod sliding;
mod spilling;

pub use functions::{Overflow, Reading, window_function};
pub use group_limit::WindowGroupLimitExec;
pub use null_peers::key_with_null_peers;
pub(crate) use spilling::SpillingWindow;

use arrow::array::RecordBatch;
use arrow::compute::concat_batches;
use arrow::datatypes::SchemaRef;
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr_common::physical_expr::is_volatile;
use datafusion::physical_plan::metrics::{
    BaselineMetrics, ExecutionPlanMetricsSet, MetricsSet, RecordOutput,
};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::windows::{BoundedWindowAggExec, WindowAggExec};
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, ExecutionPlan, InputOrderMode, PlanProperties, WindowExpr,
};
use firesteel_operators::copies::copy;
use firesteel_operators::one_input;
use functions::{Chunk, Function, is_flat, starts};
use futures::{StreamExt, TryStreamExt, future, stream};
use std::fmt;
use std::sync::Arc;

#[derive(Clone)]
struct Window {
    partition_keys: Vec<PhysicalExprRef>,
    /// Empty unless a function compares peers.
    order_keys: Vec<PhysicalExprRef>,
    functions: Vec<Function>,
    schema: SchemaRef,
    /// The rows that the last chunk has left, then those that have come since.
    held: Vec<RecordBatch>,
    /// How many of them have been handed on.
    done: usize,
}

impl Window {
    /// `None` ends the input.
    fn push(&mut self, batch: Option<RecordBatch>) -> Result<Option<RecordBatch>> {
        let is_last = batch.is_none();
        self.held.extend(batch.filter(|batch| batch.num_rows() > 0));
        let count: usize = self.held.iter().map(RecordBatch::num_rows).sum();
        // Waiting until they have doubled keeps the copies of a large group of peers linear.
        let Some(first) = self
            .held
            .first()
            .filter(|first| is_last || self.held.len() == 1 || count >= 2 * first.num_rows())
        else {
            return Ok(None);
        };
        let rows = concat_batches(first.schema_ref(), &self.held)?;
        let partition_starts = starts(&self.partition_keys, &rows)?;
        let peer_starts = &partition_starts | &starts(&self.order_keys, &rows)?;
        let offsets = || self.functions.iter().flat_map(Function::offsets);
        let (behind, ahead) =
            (offsets().fold(-1, isize::min).unsigned_abs(), offsets().fold(0, isize::max).unsigned_abs());
        let mut end = if is_last { count } else { count.saturating_sub(ahead).max(self.done) };
        let whole = match self.functions.iter().any(Function::includes_partition) {
            true => Some(&partition_starts),
            false => self.functions.iter().any(Function::includes_peers).then_some(&peer_starts),
        };
        if !is_last && let Some(starts) = whole {
            end = (self.done..count.min(end + 1)).rfind(|row| starts.value(*row)).unwrap_or(self.done);
        }
        let chunk = Chunk {
            rows: &rows,
            due: self.done..end,
            partition_starts: &partition_starts,
            peer_starts: &peer_starts,
        };
        self.done = behind.min(end);
        // Views would pass all their buffers on, from chunk to chunk.
        self.held = vec![copy(&rows.slice(end - self.done, count - end + self.done))?];
        if chunk.due.is_empty() {
            return Ok(None);
        }
        let mut columns = rows.slice(chunk.due.start, chunk.due.len()).columns().to_vec();
        for function in &mut self.functions {
            columns.push(function.evaluate(&chunk)?);
        }
        Ok(Some(RecordBatch::try_new(Arc::clone(&self.schema), columns)?))
    }
}

/// The functions of a window operator whose input is sorted by its partitions.
fn sorted_calls(planned: &Arc<dyn ExecutionPlan>) -> Option<&[Arc<dyn WindowExpr>]> {
    if let Some(bounded) = planned.downcast_ref::<BoundedWindowAggExec>() {
        return (bounded.input_order_mode == InputOrderMode::Sorted).then(|| bounded.window_expr());
    }
    match planned.downcast_ref::<SortedWindowExec>() {
        Some(own) => Some(&own.calls),
        None => planned.downcast_ref().map(WindowAggExec::window_expr),
    }
}

#[derive(Clone)]
pub struct SortedWindowExec {
    input: Arc<dyn ExecutionPlan>,
    window: Window,
    calls: Vec<Arc<dyn WindowExpr>>,
    properties: Arc<PlanProperties>,
    metrics: ExecutionPlanMetricsSet,
}

impl SortedWindowExec {
    /// `None` unless it has all of the functions. The caller knows that they have no `FILTER`.
    pub fn replacing(planned: &Arc<dyn ExecutionPlan>, overflow: Overflow) -> Option<Self> {
        let calls = sorted_calls(planned)?;
        let input = planned.children()[0].schema();
        let functions: Vec<_> =
            calls.iter().map(|call| Function::of(call.as_ref(), &input, overflow)).collect::<Option<_>>()?;
        let keys = |call: &Arc<dyn WindowExpr>| {
            let order = call.order_by().iter().filter(|_| functions.iter().any(Function::compares_peers));
            (call.partition_by().to_vec(), order.map(|key| Arc::clone(&key.expr)).collect::<Vec<_>>())
        };
        let (partition_keys, order_keys) = keys(calls.first()?);
        let is_comparable =
            |key: &PhysicalExprRef| !is_volatile(key) && key.data_type(&input).is_ok_and(|own| is_flat(&own));
        let fits = calls.iter().all(|call| keys(call) == keys(&calls[0]))
            && partition_keys.iter().chain(&order_keys).all(is_comparable);
        fits.then(|| Self {
            input: Arc::clone(planned.children()[0]),
            window: Window {
                partition_keys,
                order_keys,
                functions,
                schema: planned.schema(),
                held: Vec::new(),
                done: 0,
            },
            calls: calls.to_vec(),
            properties: Arc::clone(planned.properties()),
            metrics: ExecutionPlanMetricsSet::new(),
        })
    }

    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Ok(Self { input, metrics: ExecutionPlanMetricsSet::new(), ..self.clone() })
    }
}

impl fmt::Debug for SortedWindowExec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl DisplayAs for SortedWindowExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

impl ExecutionPlan for SortedWindowExec {
    // The driver knows it by the name of the operator that it has planned.
    one_input!("BoundedWindowAggExec");

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let (mut window, metrics) = (self.window.clone(), BaselineMetrics::new(&self.metrics, partition));
        let batches = self.input.execute(partition, context)?.map_ok(Some).chain(stream::iter([Ok(None)]));
        let output = batches.try_filter_map(move |batch| {
            let _timer = metrics.elapsed_compute().timer();
            future::ready(window.push(batch).map(|rows| rows.map(|rows| rows.record_output(&metrics))))
        });
        Ok(Box::pin(RecordBatchStreamAdapter::new(self.schema(), output)))
    }

    fn metrics(&self) -> Option<MetricsSet> {
        Some(self.metrics.clone_inner())
    }
}
