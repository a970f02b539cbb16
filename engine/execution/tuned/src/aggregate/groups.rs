//! Groups with their accumulators.

use super::Work;
use crate::keys::GroupKeys;
use arrow::array::{ArrayRef, RecordBatch};
use arrow::datatypes::SchemaRef;
use datafusion::error::Result;
use datafusion::logical_expr::{EmitTo, GroupsAccumulator};
use datafusion::physical_expr::GroupsAccumulatorAdapter;
use firesteel_operators::batches::{BATCH_BYTES, split};
use std::sync::Arc;

pub struct Groups {
    work: Arc<Work>,
    batch_rows: usize,
    pub keys: GroupKeys,
    pub accumulators: Vec<Box<dyn GroupsAccumulator>>,
}

impl Groups {
    pub fn new(work: &Arc<Work>, key_schema: &SchemaRef, batch_rows: usize) -> Result<Self> {
        Ok(Self {
            work: Arc::clone(work),
            batch_rows,
            keys: GroupKeys::new(key_schema)?,
            accumulators: accumulators(work)?,
        })
    }

    pub fn size(&self) -> usize {
        self.keys.size() + self.accumulators.iter().map(|accumulator| accumulator.size()).sum::<usize>()
    }

    /// Keys are copied when they are taken, and so are lists, with an index for each element.
    pub fn size_when_taken(&self) -> usize {
        let has_lists = self.work.schema.fields().iter().any(|field| field.data_type().is_nested());
        self.size() / 2 * if has_lists { 5 } else { 3 }
    }

    /// Of all groups, which are then forgotten.
    pub fn take_states(&mut self, schema: &SchemaRef) -> Result<Vec<RecordBatch>> {
        self.take(schema, |accumulator| accumulator.state(EmitTo::All))
    }

    pub fn into_results(mut self, schema: &SchemaRef) -> Result<Vec<RecordBatch>> {
        self.take(schema, |accumulator| Ok(vec![accumulator.evaluate(EmitTo::All)?]))
    }

    fn take(
        &mut self,
        schema: &SchemaRef,
        emit: fn(&mut dyn GroupsAccumulator) -> Result<Vec<ArrayRef>>,
    ) -> Result<Vec<RecordBatch>> {
        if self.keys.len() == 0 {
            return Ok(Vec::new());
        }
        let (keys, mut values) = (self.keys.take(self.batch_rows)?, Vec::new());
        for mut accumulator in std::mem::replace(&mut self.accumulators, accumulators(&self.work)?) {
            values.extend(emit(accumulator.as_mut())?);
        }
        let batch = |(number, mut columns): (usize, Vec<ArrayRef>)| {
            let rows = columns[0].len();
            columns.extend(values.iter().map(|all| all.slice(number * self.batch_rows, rows)));
            Ok(RecordBatch::try_new(Arc::clone(schema), columns)?)
        };
        let batches: Vec<_> = keys.into_iter().enumerate().map(batch).collect::<Result<_>>()?;
        Ok(batches.into_iter().flat_map(|batch| split(batch, BATCH_BYTES)).collect())
    }
}

fn accumulators(work: &Work) -> Result<Vec<Box<dyn GroupsAccumulator>>> {
    let accumulator = |function: &super::Function| {
        let call = Arc::clone(&function.call);
        match call.groups_accumulator_supported() {
            true => call.create_groups_accumulator(),
            false => Ok(Box::new(GroupsAccumulatorAdapter::new(move || call.create_accumulator())) as _),
        }
    };
    work.functions.iter().map(accumulator).collect()
}
