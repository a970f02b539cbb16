//! Sums without groups: of all rows, or of those in a window's frame.

use super::{between_tasks, each_value, too_large};
use datafusion::arrow::array::{Array, ArrayRef, AsArray};
use datafusion::arrow::datatypes::{DataType, Decimal128Type, DecimalType};
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::logical_expr::Accumulator;
use std::collections::HashMap;
use std::collections::hash_map::Entry;

/// A sum that has room for 2⁶³ values: their upper and lower halves by themselves.
#[derive(Debug, Default, Clone, Copy)]
struct Halves {
    upper: i128,
    lower: i128,
}

const HALF: u32 = u64::BITS;

impl Halves {
    fn add(&mut self, value: i128) {
        self.upper += value >> HALF;
        self.lower += i128::from(value as u64);
    }

    fn subtract(&mut self, value: i128) {
        self.upper -= value >> HALF;
        self.lower -= i128::from(value as u64);
    }

    /// `None` if it takes more than 128 bits.
    fn total(self) -> Option<i128> {
        let upper = i64::try_from(self.upper + (self.lower >> HALF)).ok()?;
        Some((i128::from(upper) << HALF) | i128::from(self.lower as u64))
    }

    /// The sum in its type, or in that between tasks.
    fn result(self, has_rows: bool, kind: &DataType) -> Result<ScalarValue> {
        if !has_rows {
            return ScalarValue::try_from(kind);
        }
        let sum = self.total();
        let fitting = sum.and_then(|sum| match kind {
            DataType::UInt64 => Some(u64::try_from(sum).ok()?.into()),
            DataType::Decimal128(precision, scale) => {
                Decimal128Type::is_valid_decimal_precision(sum, *precision)
                    .then_some(ScalarValue::Decimal128(Some(sum), *precision, *scale))
            }
            _ => Some(i64::try_from(sum).ok()?.into()),
        });
        Ok(fitting.ok_or_else(|| too_large(sum, kind))?)
    }
}

#[derive(Debug)]
pub struct TotalSum {
    kind: DataType,
    sum: Halves,
    rows: u64,
}

impl TotalSum {
    pub fn new(kind: DataType) -> Self {
        Self { kind, sum: Halves::default(), rows: 0 }
    }
}

impl Accumulator for TotalSum {
    fn update_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        for values in values {
            let mut sum = self.sum;
            each_value(values, |value| sum.add(value))?;
            self.sum = sum;
            self.rows += (values.len() - values.null_count()) as u64;
        }
        Ok(())
    }

    fn retract_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        for values in values {
            each_value(values, |value| self.sum.subtract(value))?;
            self.rows -= (values.len() - values.null_count()) as u64;
        }
        Ok(())
    }

    fn supports_retract_batch(&self) -> bool {
        true
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        self.update_batch(states)
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        Ok(vec![self.sum.result(self.rows > 0, &between_tasks(&self.kind))?])
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        self.sum.result(self.rows > 0, &self.kind)
    }

    fn size(&self) -> usize {
        size_of_val(self)
    }
}

/// The sum of the values that are there at least once.
#[derive(Debug)]
pub struct DistinctSum {
    kind: DataType,
    times: HashMap<i128, u64>,
    sum: Halves,
}

impl DistinctSum {
    pub fn new(kind: DataType) -> Self {
        Self { kind, times: HashMap::new(), sum: Halves::default() }
    }

    fn add(&mut self, value: i128) {
        let times = self.times.entry(value).or_default();
        if *times == 0 {
            self.sum.add(value);
        }
        *times += 1;
    }

    fn subtract(&mut self, value: i128) {
        if let Entry::Occupied(mut times) = self.times.entry(value) {
            *times.get_mut() -= 1;
            if *times.get() == 0 {
                times.remove();
                self.sum.subtract(value);
            }
        }
    }
}

impl Accumulator for DistinctSum {
    fn update_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        values.iter().try_for_each(|values| each_value(values, |value| self.add(value)))
    }

    fn retract_batch(&mut self, values: &[ArrayRef]) -> Result<()> {
        values.iter().try_for_each(|values| each_value(values, |value| self.subtract(value)))
    }

    fn supports_retract_batch(&self) -> bool {
        true
    }

    fn merge_batch(&mut self, states: &[ArrayRef]) -> Result<()> {
        let lists = states.iter().flat_map(|state| state.as_list::<i32>().iter().flatten());
        lists.into_iter().try_for_each(|values| each_value(&values, |value| self.add(value)))
    }

    fn state(&mut self) -> Result<Vec<ScalarValue>> {
        let kind = between_tasks(&self.kind);
        let scale = if let DataType::Decimal128(_, scale) = kind { scale } else { 0 };
        let values: Vec<ScalarValue> =
            self.times.keys().map(|value| ScalarValue::Decimal128(Some(*value), 38, scale)).collect();
        Ok(vec![ScalarValue::List(ScalarValue::new_list_nullable(&values, &kind))])
    }

    fn evaluate(&mut self) -> Result<ScalarValue> {
        self.sum.result(!self.times.is_empty(), &self.kind)
    }

    fn size(&self) -> usize {
        size_of_val(self) + self.times.capacity() * size_of::<(i128, u64)>()
    }
}
