//! A sliding frame as a queue of two stacks of states, at a constant cost for each row.
//!
//! Nothing is subtracted, so a NaN, an infinity or a huge value leaves no trace once it has left the frame.

use super::{Call, rows_of};
use datafusion::arrow::array::{Array, ArrayRef};
use datafusion::common::{ScalarValue, not_impl_err};
use datafusion::error::Result;
use datafusion::logical_expr::function::AccumulatorArgs;
use datafusion::logical_expr::{Accumulator, AggregateUDF};
use std::sync::Arc;

/// For a function whose state has a fixed size, and stays when it is read.
#[derive(Debug)]
pub struct TwoStacks {
    function: Arc<AggregateUDF>,
    call: Call,
    /// For each of the oldest rows, its state with the later ones among them. The oldest is on top.
    older: Vec<Vec<ScalarValue>>,
    /// All other rows, and their accumulator.
    rows: Vec<Vec<ArrayRef>>,
    newer: Box<dyn Accumulator>,
}

impl TwoStacks {
    pub fn new(function: Arc<AggregateUDF>, call: &AccumulatorArgs) -> Result<Self> {
        let call = Call::of(call);
        let newer = function.accumulator(call.args())?;
        Ok(Self { function, call, older: Vec::new(), rows: Vec::new(), newer })
    }

    /// An accumulator of the older rows.
    fn of_older(&self) -> Result<Box<dyn Accumulator>> {
        let mut accumulator = self.function.accumulator(self.call.args())?;
        if let Some(state) = self.older.last() {
            merge(accumulator.as_mut(), state)?;
        }
        Ok(accumulator)
    }

    /// Makes all rows older ones.
    fn turn_over(&mut self) -> Result<()> {
        let mut later = self.function.accumulator(self.call.args())?;
        for values in self.rows.drain(..).rev() {
            for row in (0..rows_of(&values)).rev() {
                later.update_batch(&values.iter().map(|column| column.slice(row, 1)).collect::<Vec<_>>())?;
                self.older.push(later.state()?);
            }
        }
        self.newer = self.function.accumulator(self.call.args())?;
        Ok(())
    }
}

fn merge(into: &mut dyn Accumulator, state: &[ScalarValue]) -> Result<()> {
    into.merge_batch(&state.iter().map(ScalarValue::to_array).collect::<Result<Vec<_>>>()?)
}

impl Accumulator for TwoStacks {
    fn update_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        self.rows.push(values.to_vec());
        self.newer.update_batch(values)
    }

    fn retract_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        for _ in 0..rows_of(values) {
            if self.older.is_empty() {
                self.turn_over()?;
            }
            self.older.pop();
        }
        Ok(())
    }

    fn supports_retract_batch(&self) -> bool {
        true
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        let mut all = self.of_older()?;
        merge(all.as_mut(), &self.newer.state()?)?;
        all.evaluate()
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        not_impl_err!("a state of {} over a frame", self.function.name())
    }

    fn merge_batch(&mut self, _states: &[ArrayRef]) -> Result<()> {
        not_impl_err!("states of {} over a frame", self.function.name())
    }

    fn size(&self) -> usize {
        let state = self.older.first().map_or(0, ScalarValue::size_of_vec);
        size_of_val(self) + self.older.len() * state + self.rows.capacity() * size_of::<Vec<ArrayRef>>()
    }
}
