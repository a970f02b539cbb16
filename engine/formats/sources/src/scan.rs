//! Scans that say what they read, and the scan for formats that bring their own reader.

use arrow::array::{Int64Array, RecordBatch};
use arrow::datatypes::{DataType, Field, Schema, SchemaRef};
use async_trait::async_trait;
use datafusion::common::internal_err;
use datafusion::common::stats::Precision;
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::EquivalenceProperties;
use datafusion::physical_plan::coop::cooperative;
use datafusion::physical_plan::execution_plan::{Boundedness, EmissionType};
use datafusion::physical_plan::metrics::{BaselineMetrics, ExecutionPlanMetricsSet, MetricsSet};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, ExecutionPlan, Partitioning, PlanProperties, Statistics, StatisticsArgs,
};
use firesteel_operators::{ROW_BITS, SPLIT_COLUMN, no_input};
use futures::{StreamExt, TryStreamExt, stream};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

/// What the driver asks a scan, to choose a mode, count tasks, spread the scan over them and show it.
pub trait SplitScan {
    /// For people.
    fn table_name(&self) -> String;

    /// Of all columns, as they are stored.
    fn bytes(&self) -> u64;

    /// How many columns the table has, where the scan reads only some and knows it.
    fn stored_columns(&self) -> Option<usize> {
        None
    }

    /// The most tasks that would have something to read.
    fn tasks_max(&self) -> usize;

    /// One scan for each task, with as many partitions as this one. Together they give its rows.
    fn split(&self, tasks: usize) -> Result<Vec<Arc<dyn ExecutionPlan>>>;

    /// Whether a task that runs again reads the same rows.
    fn is_repeatable(&self) -> bool;
}

impl<T: SplitScan> SplitScan for &T {
    fn table_name(&self) -> String {
        T::table_name(self)
    }

    fn bytes(&self) -> u64 {
        T::bytes(self)
    }

    fn stored_columns(&self) -> Option<usize> {
        T::stored_columns(self)
    }

    fn tasks_max(&self) -> usize {
        T::tasks_max(self)
    }

    fn split(&self, tasks: usize) -> Result<Vec<Arc<dyn ExecutionPlan>>> {
        T::split(self, tasks)
    }

    fn is_repeatable(&self) -> bool {
        T::is_repeatable(self)
    }
}

/// Reads splits of one table, in a task.
#[async_trait]
pub trait SplitReader: fmt::Debug + Send + Sync {
    /// The name of the [format](crate::TableFormat) that decodes it.
    fn format(&self) -> &str;

    fn encode(&self) -> Result<Vec<u8>>;

    /// For people: no secret.
    fn table_name(&self) -> String;

    /// What `EXPLAIN` shows beside the table's name: no secret.
    fn details(&self) -> Option<String> {
        None
    }

    /// False for a database without a snapshot: then no result mixes the rows of two attempts.
    fn is_repeatable(&self) -> bool;

    /// The rows of a split, with the columns of `schema`.
    async fn read(
        &self,
        split: &Split,
        schema: &SchemaRef,
        context: &Arc<TaskContext>,
    ) -> Result<SendableRecordBatchStream>;
}

/// A part of a table that one task reads: a file, a range of keys.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Split {
    /// An estimate will do.
    pub bytes: u64,
    /// Whatever the reader needs to find it.
    pub address: String,
}

/// A split with its index among those of the whole scan.
pub(crate) type NumberedSplit = (u32, Split);

/// Scans splits with a format's reader.
#[derive(Debug)]
pub struct SplitScanExec {
    pub(crate) reader: Arc<dyn SplitReader>,
    pub(crate) partitions: Vec<Vec<NumberedSplit>>,
    properties: Arc<PlanProperties>,
    metrics: ExecutionPlanMetricsSet,
}

impl SplitScanExec {
    /// `schema` has the columns that are read, `partitions` is the session's `target_partitions`.
    pub fn new(
        reader: Arc<dyn SplitReader>,
        schema: SchemaRef,
        splits: Vec<Split>,
        partitions: usize,
    ) -> Self {
        let partitions = partitions.min(splits.len());
        Self::with_partitions(reader, schema, balanced((0..).zip(splits).collect(), partitions))
    }

    /// The same scan with [`SPLIT_COLUMN`] behind its columns. It has all `partitions`, also empty ones:
    /// with fewer, the planner would deal its batches round-robin.
    pub(crate) fn with_split_column(&self, partitions: usize) -> Self {
        let partitions = balanced(self.splits().cloned().collect(), partitions);
        Self::with_partitions(Arc::clone(&self.reader), with_split_column(&self.schema()), partitions)
    }

    pub(crate) fn with_partitions(
        reader: Arc<dyn SplitReader>,
        schema: SchemaRef,
        partitions: Vec<Vec<NumberedSplit>>,
    ) -> Self {
        let properties = PlanProperties::new(
            EquivalenceProperties::new(schema),
            Partitioning::UnknownPartitioning(partitions.len()),
            EmissionType::Incremental,
            Boundedness::Bounded,
        );
        Self { reader, partitions, properties: Arc::new(properties), metrics: ExecutionPlanMetricsSet::new() }
    }

    fn splits(&self) -> impl Iterator<Item = &NumberedSplit> {
        self.partitions.iter().flatten()
    }
}

/// Puts each split, the largest first, into the group that has the fewest bytes so far. There is at least one group.
/// Each has its splits in their order.
fn balanced(mut splits: Vec<NumberedSplit>, groups: usize) -> Vec<Vec<NumberedSplit>> {
    let mut groups = vec![(0u64, Vec::new()); groups.max(1)];
    splits.sort_by_key(|(_, split)| std::cmp::Reverse(split.bytes));
    for split in splits {
        if let Some((bytes, group)) = groups.iter_mut().min_by_key(|(bytes, _)| *bytes) {
            *bytes = bytes.saturating_add(split.1.bytes.max(1));
            group.push(split);
        }
    }
    groups.iter_mut().for_each(|(_, group)| group.sort_by_key(|(number, _)| *number));
    groups.into_iter().map(|(_, group)| group).collect()
}

impl SplitScan for SplitScanExec {
    fn table_name(&self) -> String {
        self.reader.table_name()
    }

    fn bytes(&self) -> u64 {
        self.splits().fold(0, |sum, (_, split)| sum.saturating_add(split.bytes))
    }

    fn tasks_max(&self) -> usize {
        self.splits().count()
    }

    fn split(&self, tasks: usize) -> Result<Vec<Arc<dyn ExecutionPlan>>> {
        let of_task = |splits| {
            let partitions = balanced(splits, self.partitions.len());
            Arc::new(Self::with_partitions(Arc::clone(&self.reader), self.schema(), partitions)) as _
        };
        Ok(balanced(self.splits().cloned().collect(), tasks).into_iter().map(of_task).collect())
    }

    fn is_repeatable(&self) -> bool {
        self.reader.is_repeatable()
    }
}

impl DisplayAs for SplitScanExec {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (format, table) = (self.reader.format(), self.table_name());
        write!(f, "SplitScanExec: format={format}, table={table}, splits={}", self.tasks_max())?;
        self.reader.details().map_or(Ok(()), |details| write!(f, ", {details}"))
    }
}

impl ExecutionPlan for SplitScanExec {
    no_input!("SplitScanExec");

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let Some(splits) = self.partitions.get(partition).cloned() else {
            return internal_err!("SplitScanExec has no partition {partition}");
        };
        let (reader, schema) = (Arc::clone(&self.reader), self.schema());
        let metrics = BaselineMetrics::new(&self.metrics, partition);
        let open = move |split: NumberedSplit| {
            let (reader, schema, context) = (Arc::clone(&reader), Arc::clone(&schema), Arc::clone(&context));
            async move { read_split(reader.as_ref(), split, schema, &context).await }
        };
        let batches = stream::iter(splits).then(open).try_flatten();
        let batches = batches.inspect_ok(move |batch| metrics.record_output(batch.num_rows())).boxed();
        Ok(Box::pin(cooperative(RecordBatchStreamAdapter::new(self.schema(), batches))))
    }

    fn metrics(&self) -> Option<MetricsSet> {
        Some(self.metrics.clone_inner())
    }

    fn statistics_from_inputs(&self, _: &[Arc<Statistics>], _: &StatisticsArgs) -> Result<Arc<Statistics>> {
        let bytes = Precision::Inexact(usize::try_from(self.bytes()).unwrap_or(usize::MAX));
        Ok(Arc::new(Statistics::new_unknown(&self.schema()).with_total_byte_size(bytes)))
    }
}

pub(crate) fn with_split_column(schema: &Schema) -> SchemaRef {
    let mut fields = schema.fields().to_vec();
    fields.push(Arc::new(Field::new(SPLIT_COLUMN, DataType::Int64, false)));
    Arc::new(Schema::new(fields))
}

async fn read_split(
    reader: &dyn SplitReader,
    (number, split): NumberedSplit,
    schema: SchemaRef,
    context: &Arc<TaskContext>,
) -> Result<SendableRecordBatchStream> {
    let stored = match schema.fields().split_last() {
        Some((last, stored)) if last.name() == SPLIT_COLUMN => Arc::new(Schema::new(stored.to_vec())),
        _ => return reader.read(&split, &schema, context).await,
    };

    let output = Arc::clone(&schema);
    let batches = reader.read(&split, &stored, context).await?.map(move |batch| {
        let (_, mut columns, rows) = batch?.into_parts();
        columns.push(Arc::new(Int64Array::from_value(i64::from(number) << ROW_BITS, rows)));
        Ok(RecordBatch::try_new(Arc::clone(&output), columns)?)
    });
    Ok(Box::pin(RecordBatchStreamAdapter::new(schema, batches)))
}
