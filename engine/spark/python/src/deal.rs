//! Makes an exchange happen, and an even one. DataFusion leaves few rows in one partition, though a function may work on each for an
//! hour; and by their hashes, four partitions of a script would rarely reach four cores.

use arrow::array::{AsArray, Int32Array, RecordBatch};
use arrow::datatypes::{DataType, Field, FieldRef, Int32Type, Schema};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::logical_expr::LogicalPlan;
use datafusion::physical_expr::EquivalenceProperties;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_plan::metrics::Time;
use datafusion::physical_plan::repartition::BatchPartitioner;
use datafusion::physical_plan::stream::{EmptyRecordBatchStream, RecordBatchStreamAdapter};
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, ExecutionPlan, ExecutionPlanProperties, Partitioning, PlanProperties,
};
use firesteel_operators::{PlansItself, one_input};
use futures::StreamExt;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::{Arc, LazyLock};

/// A multiple of the usual numbers of partitions.
const PLACES: usize = 1680;
/// Neighbouring places are in one task, so neighbouring numbers lie so far apart.
const STRIDE: usize = 11;

/// For each place, a number that an exchange sends there. They only balance: any numbers would give the right rows.
static TICKETS: LazyLock<Vec<i32>> = LazyLock::new(|| {
    let mut tickets: Vec<i32> = (0..PLACES as i32).collect();
    let _ = find_tickets(&mut tickets);
    tickets
});

fn find_tickets(tickets: &mut [i32]) -> Result<()> {
    let numbers = Int32Array::from_iter_values(0..12 * PLACES as i32);
    let batch = RecordBatch::try_from_iter([("n", Arc::new(numbers) as _)])?;
    let by_hash = Partitioning::Hash(vec![Arc::new(Column::new("n", 0))], PLACES);
    BatchPartitioner::try_new(by_hash, Time::new(), 0, 1)?.partition(batch, |place, part| {
        tickets[place] = part.column(0).as_primitive::<Int32Type>().value(0);
        Ok(())
    })
}

/// `tickets` names an INT column with the numbers of partitions, and the new column to exchange by.
pub fn deal(input: LogicalPlan, tickets: Option<(String, String)>) -> Result<LogicalPlan> {
    Deal(tickets).above(input)
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Deal(Option<(String, String)>);

impl PlansItself for Deal {
    fn name(&self) -> &str {
        "Deal"
    }

    fn reads(&self) -> Vec<String> {
        self.0.iter().map(|(number, _)| number.clone()).collect()
    }

    fn makes(&self) -> Vec<FieldRef> {
        self.0.iter().map(|(_, ticket)| Field::new(ticket, DataType::Int32, true).into()).collect()
    }

    fn lets_filter_pass(&self, _column: &str) -> bool {
        true
    }

    fn is_worth_tasks(&self) -> bool {
        true
    }

    fn operator(&self, input: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(DealExec::new(input, self.clone())))
    }
}

#[derive(Debug)]
pub(crate) struct DealExec {
    input: Arc<dyn ExecutionPlan>,
    pub deal: Deal,
    properties: Arc<PlanProperties>,
}

impl DealExec {
    pub fn new(input: Arc<dyn ExecutionPlan>, deal: Deal) -> Self {
        let fields: Vec<_> = input.schema().fields().iter().cloned().chain(deal.makes()).collect();
        let properties = PlanProperties::new(
            EquivalenceProperties::new(Arc::new(Schema::new(fields))),
            // An empty second partition makes the planner see the need for an exchange.
            Partitioning::UnknownPartitioning(input.output_partitioning().partition_count().max(2)),
            input.pipeline_behavior(),
            input.boundedness(),
        );
        Self { input, deal, properties: Arc::new(properties) }
    }

    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Ok(Self::new(input, self.deal.clone()))
    }
}

impl DisplayAs for DealExec {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("DealExec")
    }
}

impl ExecutionPlan for DealExec {
    one_input!("DealExec", false);

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let schema = self.schema();
        if partition >= self.input.output_partitioning().partition_count() {
            return Ok(Box::pin(EmptyRecordBatchStream::new(schema)));
        }
        let Some((number, _)) = &self.deal.0 else { return self.input.execute(partition, context) };
        let number = self.input.schema().index_of(number)?;
        let rows = self.input.execute(partition, context)?.map(move |batch| {
            let (_, mut columns, _) = batch?.into_parts();
            let ticket = |number: i32| TICKETS[number as usize % PLACES * STRIDE % PLACES];
            let tickets: Int32Array = columns[number].as_primitive::<Int32Type>().unary(ticket);
            columns.push(Arc::new(tickets));
            Ok(RecordBatch::try_new(Arc::clone(&schema), columns)?)
        });
        Ok(Box::pin(RecordBatchStreamAdapter::new(self.schema(), rows)))
    }
}
