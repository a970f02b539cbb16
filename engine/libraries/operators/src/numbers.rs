//! Numbers for rows, without an exchange: the partition in the upper bits, the index in it in the lower ones.

use crate::planner::step_as;
use crate::{PlansItself, among_tasks, one_input};
use datafusion::arrow::array::{AsArray, Int64Array, RecordBatch};
use datafusion::arrow::datatypes::{DataType, Field, FieldRef, Int64Type, Schema};
use datafusion::common::internal_err;
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::logical_expr::LogicalPlan;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_expr::{EquivalenceProperties, PhysicalSortExpr};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, ExecutionPlan, ExecutionPlanProperties, PlanProperties, Statistics,
};
use futures::StreamExt;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

/// The bits that count within a partition.
pub const ROW_BITS: u32 = 33;

/// A step that adds a BIGINT which no two rows share, and which grows within each partition.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Numbering {
    pub column: String,
    /// A column with the row's partition in its upper bits, and how many partitions there are. Each has to come in one piece, as
    /// [fixed splits](crate::PARTITION_COLUMN) do. Without it the partitions are those of the physical plan.
    pub partitions: Option<(String, u64)>,
    /// Whether the numbers themselves count. If only their order does, filters may move below.
    pub is_exact: bool,
    /// Whether the planner is told that the numbers ascend. Then it merges the streams in turn instead of sorting them side by side.
    pub is_sorted: bool,
}

impl Numbering {
    pub fn of(plan: &LogicalPlan) -> Option<&Self> {
        step_as(plan)
    }

    fn field(&self) -> FieldRef {
        Arc::new(Field::new(&self.column, DataType::Int64, false))
    }
}

impl PlansItself for Numbering {
    fn name(&self) -> &str {
        "NumberRows"
    }

    fn reads(&self) -> Vec<String> {
        self.partitions.iter().map(|(column, _)| column.clone()).collect()
    }

    fn makes(&self) -> Vec<FieldRef> {
        vec![self.field()]
    }

    fn lets_filter_pass(&self, _column: &str) -> bool {
        !self.is_exact
    }

    /// A limit merges streams, which would take partitions apart.
    fn lets_limit_pass(&self) -> bool {
        self.partitions.is_none()
    }

    fn is_needless_unread(&self) -> bool {
        true
    }

    fn is_narrow(&self) -> bool {
        true
    }

    fn operator(&self, input: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(NumberRowsExec::new(input, self.clone())))
    }
}

#[derive(Debug)]
pub struct NumberRowsExec {
    input: Arc<dyn ExecutionPlan>,
    pub(crate) numbering: Numbering,
    properties: Arc<PlanProperties>,
}

impl NumberRowsExec {
    pub(crate) fn new(input: Arc<dyn ExecutionPlan>, numbering: Numbering) -> Self {
        let below = input.schema();
        let fields: Vec<_> = below.fields().iter().cloned().chain([numbering.field()]).collect();
        let mut known =
            EquivalenceProperties::new(Arc::new(Schema::new_with_metadata(fields, below.metadata().clone())));
        if numbering.is_sorted {
            let column = Column::new(&numbering.column, below.fields().len());
            known.add_ordering([PhysicalSortExpr::new_default(Arc::new(column))]);
        }
        let properties = PlanProperties::new(
            known,
            input.output_partitioning().clone(),
            input.pipeline_behavior(),
            input.boundedness(),
        );
        Self { input, numbering, properties: Arc::new(properties) }
    }

    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Ok(Self::new(input, self.numbering.clone()))
    }

    /// See [`Numbering::is_exact`].
    pub fn is_exact(&self) -> bool {
        self.numbering.is_exact
    }

    /// Whether a row has the same number in each run.
    pub fn is_deterministic(&self) -> bool {
        self.numbering.partitions.is_some()
    }
}

impl DisplayAs for NumberRowsExec {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "NumberRowsExec: {}", self.numbering.column)
    }
}

impl ExecutionPlan for NumberRowsExec {
    // A sort that moved below would change the numbers.
    one_input!("NumberRowsExec", false);

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn child_stats_requests(&self, partition: Option<usize>) -> Vec<datafusion::physical_plan::ChildStats> {
        vec![datafusion::physical_plan::ChildStats::At(partition)]
    }

    /// Joins choose their build side by these.
    fn statistics_from_inputs(
        &self,
        inputs: &[Arc<Statistics>],
        _args: &datafusion::physical_plan::StatisticsArgs,
    ) -> Result<Arc<Statistics>> {
        let mut statistics = Statistics::new_unknown(&self.schema());
        if let [input] = inputs {
            statistics.num_rows = input.num_rows.to_inexact();
            statistics.total_byte_size = input.total_byte_size.to_inexact();
        }
        Ok(Arc::new(statistics))
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let (own, _) = among_tasks(partition, self.input.output_partitioning().partition_count(), &context);
        let (below, schema) = (self.input.schema(), self.schema());
        let column = self.numbering.partitions.as_ref().map(|(name, _)| below.index_of(name)).transpose()?;
        let mut next = if column.is_some() { 0 } else { (own as i64) << ROW_BITS };
        let rows = self.input.execute(partition, context)?.map(move |batch| {
            let (_, mut columns, rows) = batch?.into_parts();
            let numbers = match column {
                Some(at) => numbered(columns[at].as_primitive::<Int64Type>().values(), &mut next)?,
                None => {
                    next += rows as i64;
                    (next - rows as i64..next).collect()
                }
            };
            columns.push(Arc::new(Int64Array::from(numbers)));
            Ok(RecordBatch::try_new(Arc::clone(&schema), columns)?)
        });
        Ok(Box::pin(RecordBatchStreamAdapter::new(self.schema(), rows)))
    }
}

/// Counts on from `next`, and from 0 where a partition begins.
fn numbered(partitions: &[i64], next: &mut i64) -> Result<Vec<i64>> {
    let mut numbers = Vec::with_capacity(partitions.len());
    for value in partitions {
        let partition = value >> ROW_BITS;
        if partition < *next >> ROW_BITS {
            return internal_err!("the rows of partition {partition} are not in one piece");
        }
        *next = (partition << ROW_BITS).max(*next);
        numbers.push(*next);
        *next += 1;
    }
    Ok(numbers)
}
