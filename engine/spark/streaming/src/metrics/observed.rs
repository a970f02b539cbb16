//! Hands rows on, and reports the states of an `observe`'s aggregates with the task's result.

use arrow::array::RecordBatch;
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use firesteel_operators::{AccumulatorUpdates, PlansItself, one_input};
use firesteel_spark_plans::{ObservedCall, PartialMetrics};
use firesteel_spark_session::client::StatesUpdate;
use futures::{TryStreamExt, stream};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

/// A partition with larger states, as of `collect_list`, reports none. Then a query finds the metrics, which can spill.
const STATE_BYTES_MAX: usize = 256 << 10;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CollectObserved {
    pub id: Arc<String>,
    pub calls: Vec<ObservedCall>,
}

impl PlansItself for CollectObserved {
    fn name(&self) -> &str {
        "CollectObserved"
    }

    fn reads(&self) -> Vec<String> {
        self.calls.iter().flat_map(ObservedCall::columns).collect()
    }

    fn has_accumulators(&self) -> bool {
        true
    }

    fn operator(&self, input: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
        let pass = uuid::Uuid::new_v4().as_u64_pair().1;
        Ok(Arc::new(CollectObservedExec { input, step: self.clone(), pass }))
    }
}

#[derive(Debug)]
pub struct CollectObservedExec {
    pub input: Arc<dyn ExecutionPlan>,
    pub step: CollectObserved,
    pub pass: u64,
}

impl CollectObservedExec {
    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Ok(Self { input, step: self.step.clone(), pass: self.pass })
    }
}

impl DisplayAs for CollectObservedExec {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("CollectObservedExec")
    }
}

impl ExecutionPlan for CollectObservedExec {
    one_input!("CollectObservedExec", false);

    fn properties(&self) -> &Arc<PlanProperties> {
        self.input.properties()
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let updates = context.session_config().get_extension::<AccumulatorUpdates>();
        let input = self.input.execute(partition, Arc::clone(&context))?;
        let Some(updates) = updates else { return Ok(input) };

        let metrics = PartialMetrics::new(&self.step.calls, &self.schema(), context.as_ref())?;
        let id = Arc::clone(&self.step.id);
        let collector = Collector { updates, id, pass: self.pass, rows: 0, metrics: Some(metrics) };
        collector.send(&[])?;

        let output = stream::try_unfold((input, collector), |(mut input, mut collector)| async move {
            let Some(rows) = input.try_next().await? else { return collector.end().map(|()| None) };
            collector.add(&rows)?;
            Ok(Some((rows, (input, collector))))
        });
        Ok(Box::pin(RecordBatchStreamAdapter::new(self.schema(), output)))
    }
}

struct Collector {
    updates: Arc<AccumulatorUpdates>,
    id: Arc<String>,
    pass: u64,
    rows: u64,
    /// `None` once they are sent, or too large.
    metrics: Option<PartialMetrics>,
}

impl Collector {
    fn send(&self, states: &[u8]) -> Result<()> {
        self.updates
            .add_metrics(&self.id, &StatesUpdate { pass: self.pass, rows: self.rows, states }.encode())
    }

    fn add(&mut self, rows: &RecordBatch) -> Result<()> {
        self.rows += rows.num_rows() as u64;
        if let Some(metrics) = &mut self.metrics {
            metrics.add(rows)?;
        }
        self.metrics.take_if(|metrics| metrics.bytes() > STATE_BYTES_MAX);
        Ok(())
    }

    fn end(&mut self) -> Result<()> {
        self.metrics.take().map_or(Ok(()), |metrics| self.send(&metrics.states()?))
    }
}

/// A limit above has all its rows.
impl Drop for Collector {
    fn drop(&mut self) {
        // Without this end the pass is incomplete, and a query finds the metrics.
        let _ = self.end();
    }
}
