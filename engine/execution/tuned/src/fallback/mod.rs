//! How a stand-in leaves rows to the operator that was planned.

mod started;

pub use started::StartedExec;

use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use datafusion::error::Result;
use datafusion::execution::memory_pool::UnboundedMemoryPool;
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::execution_plan::replace_children_if_necessary;
use datafusion::physical_plan::metrics::{BaselineMetrics, ExecutionPlanMetricsSet};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::streaming::{PartitionStream, StreamingTableExec};
use firesteel_operators::batches::row_bytes;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use std::collections::HashMap;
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

/// The operator over these rows as one partition of its only input.
pub fn over(
    operator: &Arc<dyn ExecutionPlan>,
    partition: usize,
    batches: Batches,
) -> Result<Arc<dyn ExecutionPlan>> {
    let input = StartedExec::new(Arc::clone(operator.children()[0]));
    input.hand_over(partition, batches);
    replace_children_if_necessary(Arc::clone(operator), vec![Arc::new(input)])
}

/// For an operator whose inputs have been started, and whose memory the stand-in has reserved.
pub fn prepaid(context: &TaskContext, batch_size: usize) -> Arc<TaskContext> {
    let runtime = RuntimeEnv {
        memory_pool: Arc::new(UnboundedMemoryPool::default()),
        ..RuntimeEnv::clone(&context.runtime_env())
    };
    with_batch_size(context, batch_size, Arc::new(runtime))
}

/// For an operator whose inputs have been started.
pub fn with_batch_size(
    context: &TaskContext,
    batch_size: usize,
    runtime: Arc<RuntimeEnv>,
) -> Arc<TaskContext> {
    let mut config = context.session_config().clone();
    if config.batch_size() != batch_size {
        config = config.with_batch_size(batch_size);
    }
    Arc::new(TaskContext::new(
        context.task_id(),
        context.session_id(),
        config,
        HashMap::new(),
        HashMap::new(),
        HashMap::new(),
        HashMap::new(),
        runtime,
    ))
}

pub fn with_schema(schema: SchemaRef, batches: Batches) -> SendableRecordBatchStream {
    Box::pin(RecordBatchStreamAdapter::new(schema, batches))
}

/// The stream that a future gives, once it is polled.
pub fn deferred<T: 'static>(
    start: impl Future<Output = Result<BoxStream<'static, Result<T>>>> + Send + 'static,
) -> BoxStream<'static, Result<T>> {
    stream::once(start).try_flatten().boxed()
}

/// Drops `held` when the batches end.
pub fn holding(batches: Batches, held: impl Send + 'static) -> Batches {
    let next =
        |(mut batches, held): (Batches, _)| async move { Some((batches.next().await?, (batches, held))) };
    stream::unfold((batches, held), next).fuse().boxed()
}

/// Counts the rows and all of the time of a stream that reads no other operator.
pub fn measured(mut batches: Batches, metrics: BaselineMetrics) -> Batches {
    stream::poll_fn(move |context| {
        let _timer = metrics.elapsed_compute().timer();
        metrics.record_poll(batches.poll_next_unpin(context))
    })
    .boxed()
}

/// The size of the first rows, and all batches.
pub async fn peek_row_bytes(mut batches: Batches) -> Result<(usize, Batches)> {
    while let Some(first) = batches.try_next().await? {
        if first.num_rows() > 0 {
            return Ok((row_bytes(&first), stream::iter([Ok(first)]).chain(batches).boxed()));
        }
    }
    Ok((0, stream::empty().boxed()))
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
