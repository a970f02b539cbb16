//! Running functions whose value is that of one row so far: the nth, the last, the least or the greatest.

use super::functions::Chunk;
use arrow::array::{ArrayRef, UInt32Array, make_comparator, new_null_array};
use arrow::compute::{SortOptions, concat, take};
use datafusion::common::ScalarValue;
use datafusion::error::Result;

#[derive(Clone, Copy)]
enum Which {
    /// From 1.
    Nth(u64),
    Last,
    Least,
    Greatest,
}

#[derive(Clone)]
pub struct Pick {
    which: Which,
    ignores_nulls: bool,
    /// The value of the row that earlier chunks have picked.
    earlier: Option<ScalarValue>,
    /// How many values the partition has had.
    count: u64,
}

impl Pick {
    pub fn of(function: &str, ignores_nulls: bool) -> Option<Self> {
        let which = match function {
            "first_value" => Which::Nth(1),
            "last_value" => Which::Last,
            "min" => Which::Least,
            "max" => Which::Greatest,
            _ => return None,
        };
        Some(Self { which, ..Self::nth(1, ignores_nulls) })
    }

    pub fn nth(place: u64, ignores_nulls: bool) -> Self {
        Self { which: Which::Nth(place), ignores_nulls, earlier: None, count: 0 }
    }

    pub fn evaluate(
        &mut self,
        chunk: &Chunk<'_>,
        values: &ArrayRef,
        includes_peers: bool,
    ) -> Result<ArrayRef> {
        let earlier = self
            .earlier
            .as_ref()
            .map_or_else(|| Ok(new_null_array(values.data_type(), 1)), ScalarValue::to_array)?;
        let mut state = (self.earlier.as_ref().map(|_| values.len() as u32), self.count);
        let values = concat(&[values, &earlier])?;
        let compare = make_comparator(&values, &values, SortOptions::default())?;

        let states = chunk.running(&mut state, includes_peers, |(picked, count), row| {
            if self.ignores_nulls && values.is_null(row) {
                return (picked, count);
            }
            let is_better = match self.which {
                Which::Nth(place) => count + 1 == place,
                Which::Last => true,
                Which::Least => picked.is_none_or(|than| compare(row, than as usize).is_lt()),
                Which::Greatest => picked.is_none_or(|than| compare(row, than as usize).is_gt()),
            };
            (if is_better { Some(row as u32) } else { picked }, count + 1)
        });

        let (picked, count) = state;
        self.count = count;
        self.earlier = picked.map(|row| ScalarValue::try_from_array(&values, row as usize)).transpose()?;
        Ok(take(&values, &UInt32Array::from_iter(states.into_iter().map(|(row, _)| row)), None)?)
    }
}
