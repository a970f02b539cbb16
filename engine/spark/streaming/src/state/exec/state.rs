//! Above the exchange: works on each range whose rows come to this partition, and reports its new files.

use crate::batch::with_schema;
use crate::state::files::{FilesAddress, OperatorFiles};
use arrow::array::{ArrayRef, BinaryArray, RecordBatch, new_null_array};
use arrow::datatypes::{DataType, Field, FieldRef, Schema, SchemaRef};
use datafusion::common::{exec_datafusion_err, internal_datafusion_err};
use datafusion::error::Result;
use datafusion::execution::memory_pool::{MemoryConsumer, MemoryLimit};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::expressions::col;
use datafusion::physical_expr::{LexOrdering, OrderingRequirements, PhysicalSortExpr};
use datafusion::physical_plan::metrics::{BaselineMetrics, ExecutionPlanMetricsSet, MetricsSet};
use datafusion::physical_plan::stream::RecordBatchReceiverStream;
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, Distribution, ExecutionPlan, InputDistributionRequirements, PlanProperties,
};
use datafusion_distributed::{DesiredTaskCountEvent, DesiredTaskCountEventResponse};
use firesteel_operators::batches::{BATCH_BYTES, split};
use firesteel_operators::{PlansItself, one_input};
use firesteel_state::{
    EncodedOperator, Epoch, HashRanges, InputLayout, RangeTask, Sizes, SortedInput, StoreManifest, batch_of,
    compact, stored_types,
};
use futures::StreamExt;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::ops::Range;
use std::sync::Arc;
use tokio::runtime::Handle;
use tokio::sync::mpsc::Sender;

/// The column by which ranges are exchanged, if there are several.
pub const TICKET: &str = "ticket";

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct StateStep {
    pub work: Work,
    pub layout: InputLayout,
    pub stores: Vec<StoreManifest>,
    pub files: FilesAddress,
    #[serde(with = "stored_types")]
    pub output: Vec<DataType>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Work {
    Batch(Box<EncodedOperator>, Epoch),
    /// Of these runs of the only store.
    Compaction(Range<usize>),
}

#[derive(Serialize, Deserialize)]
pub struct RangeReport<T> {
    pub range: u16,
    pub result: T,
}

impl StateStep {
    fn is_exchanged(&self) -> bool {
        self.layout.ranges != HashRanges(1)
    }

    fn input_columns(&self) -> Vec<String> {
        self.layout.schema().fields().iter().map(|field| field.name().clone()).collect()
    }

    /// It blocks, as the store's reads do.
    fn run(&self, mut rows: SendableRecordBatchStream, context: &TaskContext, output: &Output) -> Result<()> {
        let files = OperatorFiles::in_task(&self.files, &context.runtime_env())?;
        let below = rows.schema();
        let columns =
            self.input_columns().iter().map(|name| below.index_of(name)).collect::<Result<Vec<_>, _>>()?;
        let schema = Arc::new(self.layout.schema());
        let batches =
            std::iter::from_fn(|| output.while_read(rows.next()).unwrap_or_else(|error| Some(Err(error))));
        let mut input = SortedInput::new(
            &self.layout,
            batches.map(|rows| with_schema(&rows?.project(&columns)?, &schema)),
        );

        let mut sizes = Sizes::default();
        if let MemoryLimit::Finite(bytes) = context.memory_pool().memory_limit() {
            sizes.key_max = bytes / 2;
        }
        // A slice cannot spill, so the sort below has to leave room.
        let memory = MemoryConsumer::new("a slice of a stream's state").register(context.memory_pool());
        memory.resize((4 * sizes.slice + sizes.file).min(sizes.key_max / 4));

        while let Some(range) = input.next_range()? {
            let hashes = self.layout.ranges.range(range);
            match &self.work {
                Work::Batch(operator, epoch) => {
                    files.drop_unused_copies(&self.stores);
                    let operator = operator.decode(context)?;
                    let task = RangeTask::new(operator.as_ref(), &self.stores, &files, *epoch, sizes)?;
                    output
                        .report(range, task.run_sorted(hashes, &mut input, &mut |rows| output.rows(rows))?)?;
                }
                Work::Compaction(runs) => {
                    input.take_through(*hashes.end(), |_, _| Ok(()))?;
                    output.report(range, compact(&self.stores[0], runs.clone(), hashes, &files, sizes)?)?;
                }
            }
        }
        Ok(())
    }
}

struct Output {
    schema: SchemaRef,
    sender: Sender<Result<RecordBatch>>,
    metrics: BaselineMetrics,
}

impl Output {
    /// A blocking task cannot be aborted, so it has to notice that nobody waits for it.
    fn while_read<T>(&self, future: impl Future<Output = T>) -> Result<T> {
        Handle::current().block_on(async {
            tokio::select! {
                biased;
                () = self.sender.closed() => Err(exec_datafusion_err!("the task was cancelled")),
                value = future => Ok(value),
            }
        })
    }

    fn rows(&self, rows: RecordBatch) -> Result<()> {
        self.metrics.record_output(rows.num_rows());
        let mut parts = split(rows, BATCH_BYTES).into_iter().filter(|rows| rows.num_rows() > 0);
        parts.try_for_each(|rows| self.send(rows.columns().to_vec(), BinaryArray::new_null(rows.num_rows())))
    }

    fn report(&self, range: u16, result: impl Serialize) -> Result<()> {
        let report = serde_json::to_vec(&RangeReport { range, result })
            .map_err(|error| internal_datafusion_err!("{error}"))?;
        let mut nulls =
            Vec::from_iter(self.schema.fields().iter().map(|field| new_null_array(field.data_type(), 1)));
        nulls.pop();
        self.send(nulls, BinaryArray::from_iter_values([report]))
    }

    fn send(&self, mut columns: Vec<ArrayRef>, reports: BinaryArray) -> Result<()> {
        let rows = reports.iter().len();
        columns.push(Arc::new(reports));
        let batch = with_schema(&batch_of(columns, rows)?, &self.schema)?;
        self.while_read(self.sender.send(Ok(batch))).map(drop)
    }
}

impl PlansItself for StateStep {
    fn name(&self) -> &str {
        "State"
    }

    fn reads(&self) -> Vec<String> {
        self.input_columns().into_iter().chain(self.is_exchanged().then(|| TICKET.to_owned())).collect()
    }

    fn makes(&self) -> Vec<FieldRef> {
        let output = self
            .output
            .iter()
            .enumerate()
            .map(|(index, data_type)| Field::new(format!("output{index}"), data_type.clone(), true));
        output.chain([Field::new("report", DataType::Binary, true)]).map(Arc::new).collect()
    }

    fn keeps_rows(&self) -> bool {
        false
    }

    fn operator(&self, input: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(StateExec::new(input, Arc::new(self.clone()))?))
    }
}

/// The input's bytes do not tell how much state there is to work on.
pub fn state_tasks(event: DesiredTaskCountEvent<'_>) -> Option<Result<DesiredTaskCountEventResponse>> {
    let step = &event.plan.downcast_ref::<StateExec>()?.step;
    step.is_exchanged().then(|| Ok(DesiredTaskCountEventResponse::desired(step.layout.ranges.0.into())))
}

#[derive(Debug)]
pub struct StateExec {
    input: Arc<dyn ExecutionPlan>,
    pub step: Arc<StateStep>,
    distribution: Distribution,
    ordering: Option<LexOrdering>,
    properties: Arc<PlanProperties>,
    metrics: ExecutionPlanMetricsSet,
}

impl StateExec {
    fn new(input: Arc<dyn ExecutionPlan>, step: Arc<StateStep>) -> Result<Self> {
        let below: &Schema = &input.schema();
        let distribution = match step.is_exchanged() {
            true => Distribution::KeyPartitioned(vec![col(TICKET, below)?]),
            false => Distribution::SinglePartition,
        };

        let names = step.input_columns();
        let keys = step
            .layout
            .sort_keys()
            .into_iter()
            .map(|(index, options)| Ok(PhysicalSortExpr::new(col(&names[index], below)?, options)));
        let ordering = LexOrdering::new(keys.collect::<Result<Vec<_>>>()?);

        let properties = super::properties(step.as_ref(), &input);
        Ok(Self { input, step, distribution, ordering, properties, metrics: ExecutionPlanMetricsSet::new() })
    }

    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Self::new(input, Arc::clone(&self.step))
    }
}

impl DisplayAs for StateExec {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let work = if matches!(self.step.work, Work::Compaction(_)) { "compaction of " } else { "" };
        write!(
            f,
            "StateExec: {work}{}, ranges={}",
            self.step.stores[0].schema.signature, self.step.layout.ranges.0
        )
    }
}

impl ExecutionPlan for StateExec {
    one_input!("StateExec", false);

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn required_input_ordering(&self) -> Vec<Option<OrderingRequirements>> {
        vec![self.ordering.clone().map(OrderingRequirements::from)]
    }

    fn input_distribution_requirements(&self) -> InputDistributionRequirements {
        InputDistributionRequirements::new(vec![self.distribution.clone()])
    }

    fn metrics(&self) -> Option<MetricsSet> {
        Some(self.metrics.clone_inner())
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let step = Arc::clone(&self.step);
        let rows = self.input.execute(partition, Arc::clone(&context))?;

        let mut stream = RecordBatchReceiverStream::builder(self.schema(), 1);
        let output = Output {
            schema: self.schema(),
            sender: stream.tx(),
            metrics: BaselineMetrics::new(&self.metrics, partition),
        };
        stream.spawn_blocking(move || step.run(rows, &context, &output));
        Ok(stream.build())
    }
}
