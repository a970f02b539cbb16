//! A number that tells whether two runs of a query have given the same rows, in whatever order and partitions.

use arrow::array::{ArrayRef, AsArray, RecordBatch};
use arrow::datatypes::{DataType, Float64Type, UInt64Type};
use datafusion::common::hash_utils::{QualityRandomState, create_hashes};
use datafusion::error::Result;
use std::sync::Arc;

/// Sums of doubles differ in their last bits with the order of their terms. So these bits do not count.
const UNSTABLE_BITS: u32 = 24;
/// Round numbers are common, and would lie just where the bits that count change.
const IRRATIONAL: f64 = std::f64::consts::FRAC_PI_4;

/// Those of a query's parts add up.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Fingerprint(pub u64);

impl Fingerprint {
    /// Of the first `columns` of these rows.
    pub fn of(batch: &RecordBatch, columns: usize) -> Result<Self> {
        let mut rows = vec![0; batch.num_rows()];
        let mut values = vec![0; batch.num_rows()];
        for column in batch.columns().iter().take(columns) {
            // A null leaves its hash as it is.
            values.fill(0);
            create_hashes(&[stable(column)], &QualityRandomState::with_seed(0), &mut values)?;
            rows.iter_mut().zip(&values).for_each(|(row, value)| *row = mixed(*row ^ value));
        }
        Ok(Self(rows.into_iter().fold(0, u64::wrapping_add)))
    }

    pub fn and(self, other: Self) -> Self {
        Self(self.0.wrapping_add(other.0))
    }
}

fn stable(column: &ArrayRef) -> ArrayRef {
    if *column.data_type() != DataType::Float64 {
        return Arc::clone(column);
    }
    let leading_bits = |value: f64| (value * IRRATIONAL).to_bits() >> UNSTABLE_BITS;
    Arc::new(column.as_primitive::<Float64Type>().unary::<_, UInt64Type>(leading_bits))
}

/// So that values cannot change their rows or columns unnoticed.
fn mixed(hash: u64) -> u64 {
    let product = u128::from(hash ^ 0x9e37_79b9_7f4a_7c15) * 0xbf58_476d_1ce4_e5b9;
    (product >> 64) as u64 ^ product as u64
}
