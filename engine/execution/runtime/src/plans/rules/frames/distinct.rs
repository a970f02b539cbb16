//! `DISTINCT` for the aggregates of which DataFusion's ignore or refuse it, such as `regr_count` and `corr`.

use super::{Call, rows_of};
use datafusion::arrow::array::{ArrayRef, AsArray};
use datafusion::arrow::datatypes::{Field, FieldRef};
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::logical_expr::function::{AccumulatorArgs, StateFieldsArgs};
use datafusion::logical_expr::{Accumulator, AggregateUDF};
use std::collections::HashSet;
use std::sync::Arc;

/// Keeps each row of arguments once, and gives them to the plain function in the end.
#[derive(Debug)]
pub struct DistinctRows {
    function: Arc<AggregateUDF>,
    call: Call,
    seen: HashSet<Vec<ScalarValue>>,
    /// The same rows in the order in which they came, so that sums of floats do not depend on hashes.
    columns: Vec<Vec<ScalarValue>>,
    bytes: usize,
}

impl DistinctRows {
    pub fn new(function: Arc<AggregateUDF>, call: &AccumulatorArgs) -> Self {
        Self {
            function,
            call: Call { is_distinct: false, ..Call::of(call) },
            seen: HashSet::new(),
            columns: vec![Vec::new(); call.exprs.len()],
            bytes: 0,
        }
    }

    /// A list for each argument.
    pub fn state_fields(call: &StateFieldsArgs) -> Vec<FieldRef> {
        let list = |(at, field): (usize, &FieldRef)| {
            let item = Field::new_list_field(field.data_type().clone(), true);
            Arc::new(Field::new_list(format!("{}[distinct {at}]", call.name), item, true))
        };
        call.input_fields.iter().enumerate().map(list).collect()
    }
}

impl Accumulator for DistinctRows {
    fn update_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        for index in 0..rows_of(values) {
            let row = values.iter().map(|column| ScalarValue::try_from_array(column, index));
            let row = row.collect::<Result<Vec<_>>>()?;
            if !self.seen.contains(&row) {
                self.bytes += 2 * ScalarValue::size_of_vec(&row);
                self.columns.iter_mut().zip(&row).for_each(|(column, value)| column.push(value.clone()));
                self.seen.insert(row);
            }
        }
        Ok(())
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        let list = |(column, field): (&Vec<ScalarValue>, &FieldRef)| {
            ScalarValue::List(ScalarValue::new_list_nullable(column, field.data_type()))
        };
        Ok(self.columns.iter().zip(&self.call.expr_fields).map(list).collect())
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        for index in 0..rows_of(states) {
            self.update_batch(&Vec::from_iter(
                states.iter().map(|lists| lists.as_list::<i32>().value(index)),
            ))?;
        }
        Ok(())
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        let mut plain = self.function.accumulator(self.call.args())?;
        if !self.seen.is_empty() {
            let arrays = self.columns.iter().map(|column| ScalarValue::iter_to_array(column.iter().cloned()));
            plain.update_batch(&arrays.collect::<Result<Vec<_>>>()?)?;
        }
        plain.evaluate()
    }

    fn size(&self) -> usize {
        size_of_val(self) + self.bytes
    }
}
