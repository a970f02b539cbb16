//! Numbers for rows, without an exchange: the partition in the upper bits, the place in it in the lower ones.

use crate::{PlansItself, among_tasks, one_input};
use datafusion::arrow::array::{Int64Array, RecordBatch};
use datafusion::arrow::datatypes::{DataType, Field, FieldRef, Schema};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::logical_expr::LogicalPlan;
use datafusion::physical_expr::EquivalenceProperties;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, ExecutionPlan, ExecutionPlanProperties, PlanProperties,
};
use futures::StreamExt;
use std::fmt;
use std::sync::Arc;

/// The bits that count within a partition.
pub const ROW_BITS: u32 = 33;

/// Adds a BIGINT that no two rows share, and that grows within each partition.
pub fn number_rows(input: LogicalPlan, column: &str) -> Result<LogicalPlan> {
    NumberRows(column.to_owned()).above(input)
}

fn field(column: &str) -> FieldRef {
    Arc::new(Field::new(column, DataType::Int64, false))
}

#[derive(Debug)]
struct NumberRows(String);

impl PlansItself for NumberRows {
    fn name(&self) -> &str {
        "NumberRows"
    }

    fn makes(&self) -> Vec<FieldRef> {
        vec![field(&self.0)]
    }

    fn operator(&self, input: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(NumberRowsExec::new(input, self.0.clone())))
    }
}

#[derive(Debug)]
pub struct NumberRowsExec {
    input: Arc<dyn ExecutionPlan>,
    pub(crate) column: String,
    properties: Arc<PlanProperties>,
}

impl NumberRowsExec {
    pub(crate) fn new(input: Arc<dyn ExecutionPlan>, column: String) -> Self {
        let below = input.schema();
        let fields: Vec<_> = below.fields().iter().cloned().chain([field(&column)]).collect();
        let properties = PlanProperties::new(
            EquivalenceProperties::new(Arc::new(Schema::new_with_metadata(fields, below.metadata().clone()))),
            input.output_partitioning().clone(),
            input.pipeline_behavior(),
            input.boundedness(),
        );
        Self { input, column, properties: Arc::new(properties) }
    }

    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Ok(Self::new(input, self.column.clone()))
    }
}

impl DisplayAs for NumberRowsExec {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "NumberRowsExec: {}", self.column)
    }
}

impl ExecutionPlan for NumberRowsExec {
    // A sort that moved below would change the numbers.
    one_input!("NumberRowsExec", false);

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let (number, _) =
            among_tasks(partition, self.input.output_partitioning().partition_count(), &context);
        let (mut next, schema) = ((number as i64) << ROW_BITS, self.schema());
        let rows = self.input.execute(partition, context)?.map(move |batch| {
            let (_, mut columns, rows) = batch?.into_parts();
            columns.push(Arc::new(Int64Array::from_iter_values(next..next + rows as i64)));
            next += rows as i64;
            Ok(RecordBatch::try_new(Arc::clone(&schema), columns)?)
        });
        Ok(Box::pin(RecordBatchStreamAdapter::new(self.schema(), rows)))
    }
}
