//! Running functions whose value is that of one row so far: the first, the last, the least or the greatest.

use super::functions::Chunk;
use arrow::array::{ArrayRef, UInt32Array, make_comparator, new_null_array};
use arrow::compute::{SortOptions, concat, take};
use datafusion::common::ScalarValue;
use datafusion::error::Result;

#[derive(Clone, Copy)]
enum Which {
    First,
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
}

impl Pick {
    pub fn of(function: &str, ignores_nulls: bool) -> Option<Self> {
        let which = match function {
            "first_value" => Which::First,
            "last_value" => Which::Last,
            "min" => Which::Least,
            "max" => Which::Greatest,
            _ => return None,
        };
        Some(Self { which, ignores_nulls, earlier: None })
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
        let mut picked = self.earlier.as_ref().map(|_| values.len() as u32);
        let values = concat(&[values, &earlier])?;
        let compare = make_comparator(&values, &values, SortOptions::default())?;

        let rows = chunk.running(&mut picked, includes_peers, |picked, row| {
            let is_better = |than: u32| match self.which {
                Which::First => false,
                Which::Last => true,
                Which::Least => compare(row, than as usize).is_lt(),
                Which::Greatest => compare(row, than as usize).is_gt(),
            };
            let counts = !self.ignores_nulls || values.is_valid(row);
            if counts && picked.is_none_or(is_better) { Some(row as u32) } else { picked }
        });

        self.earlier = picked.map(|row| ScalarValue::try_from_array(&values, row as usize)).transpose()?;
        Ok(take(&values, &UInt32Array::from(rows), None)?)
    }
}
