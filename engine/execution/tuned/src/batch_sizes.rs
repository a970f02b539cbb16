//! DataFusion's operators fill a batch with `batch_size` rows, however large these are. Here they go by bytes, too.

use crate::bounded::{Execution, Plan, Runner};
use crate::fallback::{self, Batches, StartedExec};
use arrow::array::RecordBatch;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::execution::memory_pool::MemoryConsumer;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_expr::projection::Projector;
use datafusion::physical_plan::common::spawn_buffered;
use datafusion::physical_plan::execution_plan::replace_children_if_necessary;
use datafusion::physical_plan::filter::FilterExec;
use datafusion::physical_plan::metrics::RecordOutput;
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::sorts::sort_preserving_merge::SortPreservingMergeExec;
use datafusion::physical_plan::unnest::UnnestExec;
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, ExecutionPlan, ExecutionPlanProperties, PlanProperties,
};
use firesteel_operators::batches::{
    BATCH_BYTES, Coalescer, SlicedProjection, has_variable_width, may_have_large_rows, rows_per_batch,
    used_bytes,
};
use firesteel_operators::one_input;
use futures::future::try_join_all;
use futures::{StreamExt, stream};
use std::fmt;
use std::sync::Arc;
use std::task::{Poll, ready};

/// Smaller batches in flight are what the memory outside of the pool is for.
const UNCOUNTED_BATCH_BYTES: usize = 4 * BATCH_BYTES;

pub fn runner(planned: &Plan) -> Result<Option<Box<dyn Runner>>> {
    let schema = planned.schema();
    if !may_have_large_rows(&schema) {
        return Ok(None);
    }

    if let Some(filter) = planned.downcast_ref::<FilterExec>() {
        return Ok(Some(Box::new(Filter {
            uncoalesced: filter.with_batch_size(1)?,
            batch_size: filter.batch_size(),
        })));
    }
    if let Some(projection) = planned.downcast_ref::<ProjectionExec>() {
        let mut columns = projection.expr().iter().zip(schema.fields());
        if columns.any(|(column, field)| !column.expr.is::<Column>() && has_variable_width(field.data_type()))
        {
            let projector = projection.projection_expr().make_projector(&projection.input().schema())?;
            return Ok((*projector.output_schema() == schema).then(|| Box::new(Projection(projector)) as _));
        }
    }
    if let Some(merge) = planned.downcast_ref::<SortPreservingMergeExec>()
        && merge.input().output_partitioning().partition_count() > 1
    {
        return Ok(Some(Box::new(Merge)));
    }
    Ok(planned.is::<UnnestExec>().then(|| Box::new(Unnest) as _))
}

struct Filter {
    uncoalesced: FilterExec,
    batch_size: usize,
}

impl Runner for Filter {
    fn execute(&self, run: Execution) -> Result<Batches> {
        let batch_size = self.batch_size.min(run.context.session_config().batch_size());
        let mut waiting = Coalescer::new(run.planned.schema(), batch_size, BATCH_BYTES);
        let mut input =
            fallback::execute(&self.uncoalesced, run.partition, run.context, &run.metrics)?.fuse();

        Ok(stream::poll_fn(move |context| {
            loop {
                let completed = waiting.next_completed();
                if completed.is_some() || input.is_done() {
                    return Poll::Ready(completed.map(Ok));
                }
                match ready!(input.poll_next_unpin(context)) {
                    Some(batch) => waiting.push(batch?)?,
                    None => waiting.finish()?,
                }
            }
        })
        .boxed())
    }
}

struct Projection(Projector);

impl Runner for Projection {
    fn execute(&self, run: Execution) -> Result<Batches> {
        let projector = self.0.clone();
        let metrics = run.baseline();
        let project = move |batch: &RecordBatch| {
            let _timer = metrics.elapsed_compute().timer();
            projector.project_batch(batch).record_output(&metrics)
        };

        let mut input = run.input()?;
        let mut slices = SlicedProjection::default();
        Ok(stream::poll_fn(move |context| {
            loop {
                if let Some(projected) = slices.next(&project)? {
                    return Poll::Ready(Some(Ok(projected)));
                }
                let Some(batch) = ready!(input.poll_next_unpin(context)) else { return Poll::Ready(None) };
                slices.push(batch?);
            }
        })
        .boxed())
    }
}

/// It repeats a row's other columns for each element.
struct Unnest;

impl Runner for Unnest {
    fn execute(&self, run: Execution) -> Result<Batches> {
        let input = run.input()?;
        Ok(fallback::deferred(async move {
            let (row_bytes, input) = fallback::peek_row_bytes(input).await?;
            execute_sized(&fallback::over(&run.planned, run.partition, input)?, row_bytes, &run)
        }))
    }
}

struct Merge;

impl Runner for Merge {
    fn execute(&self, run: Execution) -> Result<Batches> {
        let input = Arc::clone(run.planned.children()[0]);
        let start =
            |partition| Ok(spawn_buffered(input.execute(partition, Arc::clone(&run.context))?, 1).boxed());
        let streams: Vec<Batches> =
            (0..input.output_partitioning().partition_count()).map(start).collect::<Result<_>>()?;

        Ok(fallback::deferred(async move {
            let started = StartedExec::new(input);
            let peeked =
                try_join_all(streams.into_iter().map(fallback::peek_row_bytes).collect::<Vec<_>>()).await?;
            let mut row_bytes_max = 0;
            for (partition, (row_bytes, batches)) in peeked.into_iter().enumerate() {
                row_bytes_max = row_bytes_max.max(row_bytes);
                started.hand_over(partition, batches);
            }

            let merge = replace_children_if_necessary(Arc::clone(&run.planned), vec![Arc::new(started)])?;
            execute_sized(&merge, row_bytes_max, &run)
        }))
    }
}

pub fn execute_sized(operator: &Plan, row_bytes: usize, run: &Execution) -> Result<Batches> {
    let batch_size = rows_per_batch(row_bytes, run.context.session_config().batch_size());
    let context = fallback::with_batch_size(&run.context, batch_size, run.context.runtime_env());
    fallback::execute(operator.as_ref(), run.partition, context, &run.metrics)
}

/// A `RepartitionExec` fills a batch for each output, and counts only full ones. With large rows its task shall run out of memory
/// in the pool, and be tried in another way, before the kernel kills the executor. This adds operators to the plan.
pub fn with_counted_repartitioning(plan: Plan) -> Result<Plan> {
    plan.transform_up(|node| {
        if !node.is::<RepartitionExec>() || !may_have_large_rows(&node.schema()) {
            return Ok(Transformed::no(node));
        }
        let outputs = node.output_partitioning().partition_count();
        node.map_children(|input| Ok(Transformed::yes(Arc::new(CountBatchesExec { input, outputs }) as _)))
    })
    .data()
}

#[derive(Debug)]
struct CountBatchesExec {
    input: Plan,
    outputs: usize,
}

impl CountBatchesExec {
    fn above(&self, input: Plan) -> Result<Self> {
        Ok(Self { input, outputs: self.outputs })
    }
}

impl DisplayAs for CountBatchesExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl ExecutionPlan for CountBatchesExec {
    one_input!("CountBatchesExec");

    fn properties(&self) -> &Arc<PlanProperties> {
        self.input.properties()
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let memory = MemoryConsumer::new("a shuffle of large rows").register(context.memory_pool());
        let batch_size = context.session_config().batch_size();
        let batches = self.outputs.div_ceil(self.input.output_partitioning().partition_count().max(1));
        let mut rows = 0;
        let mut bytes = 0;

        let counted = self.input.execute(partition, context)?.map(move |batch| {
            let batch = batch?;
            rows += batch.num_rows();
            bytes += used_bytes(&batch);

            let batch_bytes = bytes / rows.max(1) * batch_size;
            // They are copied when they are full.
            memory.try_resize(if batch_bytes > UNCOUNTED_BATCH_BYTES {
                2 * bytes.min(batch_bytes * batches)
            } else {
                0
            })?;
            Ok(batch)
        });
        Ok(fallback::with_schema(self.schema(), counted.boxed()))
    }
}
