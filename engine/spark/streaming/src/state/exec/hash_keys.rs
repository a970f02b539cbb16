//! Below the exchange: puts one input's rows, or their partial aggregates, into the [`InputLayout`].

use crate::batch::with_schema;
use arrow::array::RecordBatch;
use arrow::datatypes::{DataType, FieldRef};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::logical_expr::LogicalPlan;
use datafusion::physical_plan::stream::RecordBatchReceiverStream;
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, ExecutionPlan, ExecutionPlanProperties, PlanProperties,
};
use firesteel_operators::batches::{BATCH_BYTES, used_bytes};
use firesteel_operators::{PlansItself, one_input};
use firesteel_state::{EncodedOperator, InputLayout, PartialAggregate, schema_of, stored_types};
use futures::TryStreamExt;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

/// A partial aggregation hands its groups on when it has so many, or after a few MiB of rows.
const GROUPS_MAX: usize = 4096;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct HashKeys {
    columns: Vec<String>,
    /// As the logical plan promises them.
    #[serde(with = "stored_types")]
    types: Vec<DataType>,
    input: usize,
    layout: InputLayout,
    partial: Option<EncodedOperator>,
}

impl HashKeys {
    pub fn new(
        plan: &LogicalPlan,
        input: usize,
        layout: InputLayout,
        partial: Option<EncodedOperator>,
    ) -> Self {
        let fields = plan.schema().fields().iter();
        let (columns, types) = fields.map(|field| (field.name().clone(), field.data_type().clone())).unzip();
        Self { columns, types, input, layout, partial }
    }
}

impl PlansItself for HashKeys {
    fn name(&self) -> &str {
        "HashKeys"
    }

    fn reads(&self) -> Vec<String> {
        self.columns.clone()
    }

    fn makes(&self) -> Vec<FieldRef> {
        self.layout.schema().fields().to_vec()
    }

    fn keeps_rows(&self) -> bool {
        false
    }

    fn operator(&self, input: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(HashKeysExec {
            properties: super::properties(self, &input),
            step: Arc::new(self.clone()),
            input,
        }))
    }
}

#[derive(Debug)]
pub struct HashKeysExec {
    input: Arc<dyn ExecutionPlan>,
    pub step: Arc<HashKeys>,
    properties: Arc<PlanProperties>,
}

impl HashKeysExec {
    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Ok(Self {
            properties: super::properties(self.step.as_ref(), &input),
            step: Arc::clone(&self.step),
            input,
        })
    }
}

impl DisplayAs for HashKeysExec {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "HashKeysExec: input={}, partial_aggregate={}",
            self.step.input,
            self.step.partial.is_some()
        )
    }
}

impl ExecutionPlan for HashKeysExec {
    one_input!("HashKeysExec", false);

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let step = Arc::clone(&self.step);
        let below = self.input.schema();
        let columns = step.columns.iter().map(|name| below.index_of(name)).collect::<Result<Vec<_>, _>>()?;
        let schema = Arc::new(schema_of(&step.types));
        let aggregate = match &step.partial {
            Some(EncodedOperator::Aggregate(aggregate)) => Some(aggregate.decode(&context)?),
            _ => None,
        };
        let has_input = partition < self.input.output_partitioning().partition_count();
        let input = has_input.then(|| self.input.execute(partition, context)).transpose()?;

        let mut output = RecordBatchReceiverStream::builder(self.schema(), 1);
        let sender = output.tx();
        output.spawn(async move {
            // A send fails only when nobody reads any more, and then this task is aborted.
            let send =
                async |rows: RecordBatch| drop(sender.send(step.layout.hashed(step.input, &rows)).await);
            // From each partition, so that a range that reaches two tasks is found out.
            drop(sender.send(step.layout.markers()).await);
            let Some(mut input) = input else { return Ok(()) };

            let mut partial = aggregate.as_ref().map(PartialAggregate::new).transpose()?;
            let mut bytes = 0;
            while let Some(rows) = input.try_next().await? {
                let rows = with_schema(&rows.project(&columns)?, &schema)?;
                let Some(partial) = &mut partial else {
                    send(rows).await;
                    continue;
                };

                partial.update(&rows)?;
                bytes += used_bytes(&rows);
                if partial.groups() >= GROUPS_MAX || bytes >= BATCH_BYTES {
                    send(partial.take()?).await;
                    bytes = 0;
                }
            }
            if let Some(mut partial) = partial.filter(|partial| partial.groups() > 0) {
                send(partial.take()?).await;
            }
            Ok(())
        });
        Ok(output.build())
    }
}
