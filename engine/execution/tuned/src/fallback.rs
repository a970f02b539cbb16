//! How a stand-in leaves rows to the operator that was planned.

use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::metrics::ExecutionPlanMetricsSet;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::streaming::{PartitionStream, StreamingTableExec};
use futures::StreamExt;
use futures::stream::{self, BoxStream};
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

pub type Batches = BoxStream<'static, Result<RecordBatch>>;

/// A stream that is running already, as the input of a plan that runs once.
pub fn as_input(schema: SchemaRef, batches: Batches) -> Result<Arc<dyn ExecutionPlan>> {
    let begun = Arc::new(BegunInput(Arc::clone(&schema), Mutex::new(Some(batches))));
    Ok(Arc::new(StreamingTableExec::try_new(schema, vec![begun], None, [], false, None)?))
}

/// What the operator measures counts as the stand-in's.
pub fn execute(
    operator: &dyn ExecutionPlan,
    partition: usize,
    context: Arc<TaskContext>,
    metrics: &ExecutionPlanMetricsSet,
) -> Result<Batches> {
    let rows = operator.execute(partition, context)?;
    for metric in
        operator.metrics().unwrap_or_default().iter().filter(|metric| metric.partition() == Some(partition))
    {
        metrics.register(Arc::clone(metric));
    }
    Ok(rows.boxed())
}

struct BegunInput(SchemaRef, Mutex<Option<Batches>>);

impl fmt::Debug for BegunInput {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("BegunInput")
    }
}

impl PartitionStream for BegunInput {
    fn schema(&self) -> &SchemaRef {
        &self.0
    }

    fn execute(&self, _: Arc<TaskContext>) -> SendableRecordBatchStream {
        let batches = self.1.lock().unwrap_or_else(PoisonError::into_inner).take();
        Box::pin(RecordBatchStreamAdapter::new(Arc::clone(&self.0), stream::iter(batches).flatten()))
    }
}
