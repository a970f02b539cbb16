//! An aggregate's state over the rows that are in a frame.

use super::Block;
use crate::window::Overflow;
use arrow::array::{ArrayRef, Decimal128Array, Int64Array};
use arrow::datatypes::DataType;
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::logical_expr::Accumulator;
use datafusion::physical_expr::aggregate::AggregateFunctionExpr;
use std::ops::Range;
use std::sync::Arc;

pub(super) trait FrameState: Send {
    /// For the next partition.
    fn reset(&mut self) -> Result<()>;

    fn update(&mut self, block: &Block, rows: Range<usize>) -> Result<()>;

    /// Takes the oldest rows out.
    fn retract(&mut self, block: &Block, rows: Range<usize>) -> Result<()>;

    /// Adds the frame's value to the results.
    fn emit(&mut self) -> Result<()>;

    /// There is one at least.
    fn take_results(&mut self) -> Result<ArrayRef>;

    /// The bytes that grow with the frame.
    fn size(&self) -> usize;
}

/// Aggregates that can subtract a row without a rounding error.
#[derive(Clone)]
pub enum Exact {
    Count,
    IntegerSum(Overflow),
    DecimalSum(DataType),
}

pub struct ExactState {
    kind: Exact,
    count: i128,
    sum: i128,
    results: Vec<Option<i128>>,
}

impl ExactState {
    pub fn new(kind: Exact) -> Self {
        Self { kind, count: 0, sum: 0, results: Vec::new() }
    }
}

impl FrameState for ExactState {
    fn reset(&mut self) -> Result<()> {
        self.count = 0;
        self.sum = 0;
        Ok(())
    }

    fn update(&mut self, block: &Block, rows: Range<usize>) -> Result<()> {
        for value in block.numbers[rows].iter().flatten() {
            self.count += 1;
            self.sum = self.sum.wrapping_add(*value);
        }
        Ok(())
    }

    fn retract(&mut self, block: &Block, rows: Range<usize>) -> Result<()> {
        for value in block.numbers[rows].iter().flatten() {
            self.count -= 1;
            self.sum = self.sum.wrapping_sub(*value);
        }
        Ok(())
    }

    fn emit(&mut self) -> Result<()> {
        self.results.push(match self.kind {
            Exact::Count => Some(self.count),
            _ => (self.count > 0).then_some(self.sum),
        });
        Ok(())
    }

    fn take_results(&mut self) -> Result<ArrayRef> {
        let results = self.results.drain(..);
        Ok(match &self.kind {
            Exact::Count => {
                Arc::new(Int64Array::from_iter_values(results.map(|count| count.unwrap_or(0) as i64)))
            }
            Exact::IntegerSum(overflow) => {
                let narrowed = |sum: i128| i64::try_from(sum).map_err(|_| overflow(sum));
                Arc::new(results.map(|sum| sum.map(narrowed).transpose()).collect::<Result<Int64Array, _>>()?)
            }
            Exact::DecimalSum(data_type) => {
                Arc::new(results.collect::<Decimal128Array>().with_data_type(data_type.clone()))
            }
        })
    }

    fn size(&self) -> usize {
        0
    }
}

pub type NewAccumulator = fn(&AggregateFunctionExpr) -> Result<Box<dyn Accumulator>>;

/// Any other aggregate, by its own accumulator.
pub struct AccumulatorState {
    aggregate: Arc<AggregateFunctionExpr>,
    create: NewAccumulator,
    accumulator: Box<dyn Accumulator>,
    rows: usize,
    /// Until the frame changes: peers share theirs.
    value: Option<ScalarValue>,
    results: Vec<ScalarValue>,
}

impl AccumulatorState {
    pub fn new(aggregate: Arc<AggregateFunctionExpr>, create: NewAccumulator) -> Result<Self> {
        Ok(Self {
            accumulator: create(&aggregate)?,
            aggregate,
            create,
            rows: 0,
            value: None,
            results: Vec::new(),
        })
    }
}

fn arguments(block: &Block, rows: Range<usize>) -> Vec<ArrayRef> {
    block.arguments.iter().map(|values| values.slice(rows.start, rows.len())).collect()
}

impl FrameState for AccumulatorState {
    fn reset(&mut self) -> Result<()> {
        self.accumulator = (self.create)(&self.aggregate)?;
        self.rows = 0;
        self.value = None;
        Ok(())
    }

    fn update(&mut self, block: &Block, rows: Range<usize>) -> Result<()> {
        self.rows += rows.len();
        self.value = None;
        self.accumulator.update_batch(&arguments(block, rows))
    }

    fn retract(&mut self, block: &Block, rows: Range<usize>) -> Result<()> {
        self.rows -= rows.len();
        self.value = None;
        self.accumulator.retract_batch(&arguments(block, rows))
    }

    fn emit(&mut self) -> Result<()> {
        let value = match self.value.take() {
            Some(value) => value,
            None if self.rows == 0 => self.aggregate.default_value(self.aggregate.field().data_type())?,
            None => self.accumulator.evaluate()?,
        };
        self.results.push(self.value.insert(value).clone());
        Ok(())
    }

    fn take_results(&mut self) -> Result<ArrayRef> {
        ScalarValue::iter_to_array(self.results.drain(..))
    }

    fn size(&self) -> usize {
        self.accumulator.size()
    }
}
