//! Spark's `Expand`, for aggregates with `DISTINCT`: each row comes once for each set, with that set's value in a slot.

use crate::planner::properties_with;
use crate::{PlansItself, one_input};
use datafusion::arrow::array::{Int32Array, RecordBatch, new_null_array};
use datafusion::arrow::datatypes::{DataType, Field, FieldRef, Schema, SchemaRef};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::logical_expr::LogicalPlan;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use futures::{TryStreamExt, stream};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Expand {
    pub sets: i32,
    /// The name of the INT that numbers them.
    pub set_column: String,
    pub slots: Vec<Slot>,
}

/// A column that values of one type share, so that many sets need few grouping keys.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Slot {
    pub name: String,
    /// The input's column for each set. In other sets the slot is NULL.
    pub sources: BTreeMap<i32, String>,
}

impl Expand {
    /// Only for the input of an aggregate: other steps would take the copies for the rows themselves.
    pub fn above(self, input: LogicalPlan) -> Result<LogicalPlan> {
        ExpandStep { fields: self.fields(input.schema().as_arrow())?, how: self }.above(input)
    }

    fn fields(&self, input: &Schema) -> Result<Vec<FieldRef>> {
        let mut fields = vec![Arc::new(Field::new(&self.set_column, DataType::Int32, false))];
        for slot in &self.slots {
            let source = slot.sources.values().next().map(|name| input.field_with_name(name)).transpose()?;
            let data_type = source.map_or(DataType::Null, |source| source.data_type().clone());
            fields.push(Arc::new(Field::new(&slot.name, data_type, true)));
        }
        Ok(fields)
    }

    fn of_set(&self, set: i32, batch: &RecordBatch, schema: &SchemaRef) -> Result<RecordBatch> {
        let mut columns = batch.columns().to_vec();
        columns.push(Arc::new(Int32Array::from_value(set, batch.num_rows())));
        for slot in &self.slots {
            let data_type = schema.field(columns.len()).data_type();
            columns.push(match slot.sources.get(&set) {
                Some(source) => {
                    datafusion::arrow::compute::cast(batch.column(schema.index_of(source)?), data_type)?
                }
                None => new_null_array(data_type, batch.num_rows()),
            });
        }
        Ok(RecordBatch::try_new(Arc::clone(schema), columns)?)
    }
}

#[derive(Debug)]
struct ExpandStep {
    how: Expand,
    fields: Vec<FieldRef>,
}

impl PlansItself for ExpandStep {
    fn name(&self) -> &str {
        "Expand"
    }

    fn reads(&self) -> Vec<String> {
        self.how.slots.iter().flat_map(|slot| slot.sources.values().cloned()).collect()
    }

    fn makes(&self) -> Vec<FieldRef> {
        self.fields.clone()
    }

    fn lets_filter_pass(&self, _column: &str) -> bool {
        true
    }

    fn lets_limit_pass(&self) -> bool {
        false
    }

    fn operator(&self, input: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(ExpandExec::new(input, self.how.clone())?))
    }
}

#[derive(Debug)]
pub(crate) struct ExpandExec {
    input: Arc<dyn ExecutionPlan>,
    pub how: Expand,
    properties: Arc<PlanProperties>,
}

impl ExpandExec {
    pub fn new(input: Arc<dyn ExecutionPlan>, how: Expand) -> Result<Self> {
        Ok(Self { properties: properties_with(&input, how.fields(&input.schema())?), input, how })
    }

    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Self::new(input, self.how.clone())
    }
}

impl DisplayAs for ExpandExec {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ExpandExec: sets={}", self.how.sets)
    }
}

impl ExecutionPlan for ExpandExec {
    one_input!("ExpandExec", false);

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let shared = Arc::new((self.how.clone(), self.schema()));
        let sets = self.how.sets;
        let copies = self.input.execute(partition, context)?.map_ok(move |batch| {
            let shared = Arc::clone(&shared);
            stream::iter((0..sets).map(move |set| {
                let (how, schema) = shared.as_ref();
                how.of_set(set, &batch, schema)
            }))
        });
        Ok(Box::pin(RecordBatchStreamAdapter::new(self.schema(), copies.try_flatten())))
    }
}
