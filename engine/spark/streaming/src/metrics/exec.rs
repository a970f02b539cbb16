//! Hands rows on, and reports their metrics with the task's result.

use arrow::array::{Array, AsArray, RecordBatch};
use arrow::compute::{cast, max, min};
use arrow::datatypes::{DataType, Int64Type};
use datafusion::common::internal_datafusion_err;
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use firesteel_operators::{AccumulatorUpdates, PlansItself, one_input};
use firesteel_stream::metrics::{Metrics, Update};
use futures::{TryStreamExt, stream};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CollectMetrics {
    pub id: Arc<String>,
    /// Without this column it counts rows.
    pub event_time: Option<String>,
}

impl PlansItself for CollectMetrics {
    fn name(&self) -> &str {
        "CollectMetrics"
    }

    fn reads(&self) -> Vec<String> {
        Vec::from_iter(self.event_time.clone())
    }

    fn has_accumulators(&self) -> bool {
        true
    }

    fn operator(&self, input: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(CollectMetricsExec {
            input,
            step: self.clone(),
            pass: uuid::Uuid::new_v4().as_u64_pair().1,
        }))
    }
}

#[derive(Debug)]
pub struct CollectMetricsExec {
    pub input: Arc<dyn ExecutionPlan>,
    pub step: CollectMetrics,
    pub pass: u64,
}

impl CollectMetricsExec {
    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Ok(Self { input, step: self.step.clone(), pass: self.pass })
    }
}

impl DisplayAs for CollectMetricsExec {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "CollectMetricsExec: {}", self.step.event_time.as_deref().unwrap_or("rows"))
    }
}

impl ExecutionPlan for CollectMetricsExec {
    one_input!("CollectMetricsExec");

    fn properties(&self) -> &Arc<PlanProperties> {
        self.input.properties()
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let updates = context.session_config().get_extension::<AccumulatorUpdates>();
        let input = self.input.execute(partition, context)?;
        let Some(updates) = updates else { return Ok(input) };

        let event_time =
            self.step.event_time.as_ref().map(|name| self.schema().index_of(name)).transpose()?;
        let id = Arc::clone(&self.step.id);
        let pass = self.pass;
        let report = move |metrics| {
            let update = serde_json::to_vec(&Update { pass, metrics });
            updates.add_metrics(&id, &update.map_err(|error| internal_datafusion_err!("{error}"))?)
        };
        report(None)?;

        let output = stream::try_unfold(
            (input, Metrics::default(), report),
            move |(mut input, mut total, report)| async move {
                let Some(rows) = input.try_next().await? else { return report(Some(total)).map(|()| None) };
                total.add(measure(&rows, event_time)?);
                Ok(Some((rows, (input, total, report))))
            },
        );
        Ok(Box::pin(RecordBatchStreamAdapter::new(self.schema(), output)))
    }
}

fn measure(rows: &RecordBatch, event_time: Option<usize>) -> Result<Metrics> {
    let Some(index) = event_time else {
        return Ok(Metrics { rows: rows.num_rows() as u64, ..Metrics::default() });
    };

    let times = cast(rows.column(index), &DataType::Int64)?;
    let times = times.as_primitive::<Int64Type>();
    Ok(Metrics {
        rows: (times.len() - times.null_count()) as u64,
        min_time: min(times),
        max_time: max(times),
        time_sum: times.iter().flatten().map(i128::from).sum(),
    })
}
