//! Sorts a partition that fits into memory all at once. DataFusion sorts each batch and merges them, which takes three times as long. A
//! partition that does not fit is left to it, since it can spill.

mod order;

pub(crate) use order::leading_words;

use crate::fallback::{self, Batches};
use crate::gather::gather;
use arrow::array::{RecordBatch, UInt32Array};
use arrow::compute::{concat, concat_batches};
use arrow::datatypes::DataType;
use datafusion::common::utils::memory::get_record_batch_memory_size;
use datafusion::error::Result;
use datafusion::execution::memory_pool::{MemoryConsumer, MemoryReservation};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::{LexOrdering, PhysicalSortExpr};
use datafusion::physical_plan::metrics::{
    BaselineMetrics, ExecutionPlanMetricsSet, MetricsSet, RecordOutput,
};
use datafusion::physical_plan::sorts::sort::SortExec;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, ExecutionPlan, ExecutionPlanProperties, PlanProperties,
};
use firesteel_operators::copies::compact;
use firesteel_operators::{TimeSlices, in_time_slices, one_input};
use futures::{StreamExt, TryStreamExt, stream};
use order::Sorter;
use std::fmt;
use std::sync::Arc;

/// Below this reservation, the offsets of a column's texts fit into 31 bits.
const RESERVED_MAX: usize = 1 << 31;

#[derive(Clone)]
pub struct WordSortExec {
    input: Arc<dyn ExecutionPlan>,
    keys: LexOrdering,
    properties: Arc<PlanProperties>,
    metrics: ExecutionPlanMetricsSet,
}

impl WordSortExec {
    /// `None` for a top-k, for rows that are sorted already, and for dictionaries, whose codes may overflow when they are joined.
    pub fn replacing(planned: &SortExec) -> Option<Self> {
        let (input, keys) = (planned.input(), planned.expr().clone());
        let fits = planned.fetch().is_none()
            && !input.equivalence_properties().ordering_satisfy(keys.clone()).ok()?
            && !input.schema().fields().is_empty()
            && !input
                .schema()
                .flattened_fields()
                .iter()
                .any(|field| matches!(field.data_type(), DataType::Dictionary(..)));
        fits.then(|| Self {
            input: Arc::clone(input),
            keys,
            properties: Arc::clone(planned.properties()),
            metrics: ExecutionPlanMetricsSet::new(),
        })
    }

    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Ok(Self { input, metrics: ExecutionPlanMetricsSet::new(), ..self.clone() })
    }

    async fn sorted(
        self,
        mut input: SendableRecordBatchStream,
        partition: usize,
        context: Arc<TaskContext>,
    ) -> Result<Batches> {
        let memory = MemoryConsumer::new(format!("Sort[{partition}]"))
            .with_can_spill(true)
            .register(context.memory_pool());
        let mut batches = Vec::new();
        while let Some(batch) = input.try_next().await? {
            let bytes = 2 * get_record_batch_memory_size(&batch) + Sorter::ROW_BYTES * batch.num_rows();
            batches.push(batch);
            if memory.try_grow(bytes).is_err() || memory.size() > RESERVED_MAX {
                return self.with_spills(stream::iter(batches).map(Ok).chain(input).boxed(), context);
            }
        }
        drop(input);
        self.in_memory(batches, memory, partition, context.session_config().batch_size()).await
    }

    async fn in_memory(
        &self,
        batches: Vec<RecordBatch>,
        memory: MemoryReservation,
        partition: usize,
        batch_rows: usize,
    ) -> Result<Batches> {
        let metrics = BaselineMetrics::new(&self.metrics, partition);
        let order = self.order_of(&batches, &metrics).await?;
        let sorted: Batches = if order.is_sorted() {
            memory.resize(batches.iter().map(get_record_batch_memory_size).sum());
            stream::iter(batches.into_iter().filter(|batch| batch.num_rows() > 0).map(Ok)).boxed()
        } else {
            let (all, order) = (concat_batches(&self.schema(), &batches)?, UInt32Array::from(order));
            memory.resize(get_record_batch_memory_size(&all) + size_of_val(&order.values()[..]));
            let (firsts, compute) = ((0..order.len()).step_by(batch_rows), metrics.elapsed_compute().clone());
            // Views would give each batch the text of all.
            let batch = move |first: usize| {
                let _timer = compute.timer();
                let rows = order.slice(first, batch_rows.min(order.len() - first));
                let columns =
                    all.columns().iter().map(|column| gather(column, &rows)).collect::<Result<_>>()?;
                compact(&RecordBatch::try_new(all.schema(), columns)?)
            };
            stream::iter(firsts.map(batch)).boxed()
        };
        Ok(sorted
            .map_ok(move |batch| {
                let _held_until_the_end = &memory;
                batch.record_output(&metrics)
            })
            .boxed())
    }

    async fn order_of(&self, batches: &[RecordBatch], metrics: &BaselineMetrics) -> Result<Vec<u32>> {
        if batches.is_empty() {
            return Ok(Vec::new());
        }
        let (mut slices, mut keys) = (TimeSlices::default(), Vec::new());
        for PhysicalSortExpr { expr, options } in &self.keys {
            let mut parts = Vec::new();
            for batch in batches {
                slices.yield_if_due().await;
                parts.push(expr.evaluate(batch)?.into_array(batch.num_rows())?);
            }
            keys.push((concat(&parts.iter().map(AsRef::as_ref).collect::<Vec<_>>())?, *options));
        }
        let mut sorter = Sorter::new(&keys, keys[0].0.len() as u32)?;
        loop {
            slices.yield_if_due().await;
            let _timer = metrics.elapsed_compute().timer();
            if let Some(order) = sorter.step() {
                return Ok(order);
            }
        }
    }

    fn with_spills(&self, batches: Batches, context: Arc<TaskContext>) -> Result<Batches> {
        let sort = SortExec::new(self.keys.clone(), fallback::as_input(self.schema(), batches)?);
        fallback::execute(&sort, 0, context, &self.metrics)
    }
}

impl fmt::Debug for WordSortExec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl DisplayAs for WordSortExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

impl ExecutionPlan for WordSortExec {
    // The driver knows it by the name of the operator that it has planned.
    one_input!("SortExec", false);

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let input = self.input.execute(partition, Arc::clone(&context))?;
        let sorted = stream::once(self.clone().sorted(input, partition, context)).try_flatten();
        Ok(in_time_slices(Box::pin(RecordBatchStreamAdapter::new(self.schema(), sorted))))
    }

    fn metrics(&self) -> Option<MetricsSet> {
        Some(self.metrics.clone_inner())
    }
}
