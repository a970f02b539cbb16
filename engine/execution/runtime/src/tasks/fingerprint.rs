//! A number that tells whether two runs of a query have given the same rows, in whatever order and partitions.
//!
//! Sums of floating-point numbers differ in their last digits with the order of their terms. So those numbers are not hashed, but added
//! to the hashes, and fingerprints are compared by their distance.

use arrow::array::{Array, ArrayRef, AsArray, OffsetSizeTrait, RecordBatch};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Float64Type};
use datafusion::common::hash_utils::{QualityRandomState, create_hashes};
use datafusion::error::Result;
use std::sync::Arc;

/// A difference of one, or for large numbers by a factor of e, counts for so much.
const UNITS: f64 = (1u64 << 36) as f64;
/// Of one row. Those of many have random signs, and grow with the root of their number.
const ROUNDING_MAX: f64 = 5e-8 * UNITS;

/// Those of a query's parts add up.
#[derive(Debug, Clone, Copy, Default)]
pub struct Fingerprint(pub u64);

impl Fingerprint {
    /// Of the first `columns` of these rows.
    pub fn of(batch: &RecordBatch, columns: usize) -> Result<Self> {
        let rows = of_columns(batch.columns().iter().take(columns), batch.num_rows())?;
        let number = |row: Digest| row.hash.wrapping_add_signed(row.floats.wrapping_mul(weight(row.hash)));
        Ok(Self(rows.into_iter().map(number).fold(0, u64::wrapping_add)))
    }

    pub fn and(self, other: Self) -> Self {
        Self(self.0.wrapping_add(other.0))
    }

    /// Whether so many rows are the same, but for rounding.
    pub fn matches(self, other: Self, rows: u64) -> bool {
        let distance = (self.0.wrapping_sub(other.0) as i64).unsigned_abs();
        distance as f64 <= ROUNDING_MAX * (rows as f64).sqrt()
    }
}

/// Of one value. That of NULL is the default.
#[derive(Debug, Clone, Copy, Default)]
struct Digest {
    /// Of all but its finite floating-point numbers.
    hash: u64,
    floats: i64,
}

impl Digest {
    fn of_float(value: f64) -> Self {
        match value {
            // An error so counts as absolute near zero, where terms cancel, and as relative beyond.
            _ if value.is_finite() => Self { hash: 1, floats: (value.asinh() * UNITS) as i64 },
            _ if value.is_nan() => Self { hash: 2, floats: 0 },
            _ => Self { hash: value.to_bits(), floats: 0 },
        }
    }

    /// With the next field or element. No value can change its place unnoticed.
    fn then(self, next: &Self) -> Self {
        let product = u128::from(self.hash ^ next.hash ^ 0x9e37_79b9_7f4a_7c15) * 0xbf58_476d_1ce4_e5b9;
        let hash = (product >> 64) as u64 ^ product as u64;
        Self { hash, floats: self.floats.wrapping_add(next.floats.wrapping_mul(weight(hash))) }
    }
}

/// Small, and of either sign.
fn weight(hash: u64) -> i64 {
    [-4, -3, -2, -1, 1, 2, 3, 4][hash as usize % 8]
}

fn digests(array: &ArrayRef) -> Result<Vec<Digest>> {
    let mut digests = match array.data_type() {
        DataType::Float32 | DataType::Float64 => {
            let doubles = cast(array, &DataType::Float64)?;
            Vec::from_iter(
                doubles.as_primitive::<Float64Type>().values().iter().copied().map(Digest::of_float),
            )
        }
        DataType::Struct(_) => of_columns(array.as_struct().columns().iter(), array.len())?,
        DataType::List(_) => of_lists(array.as_list::<i32>().values(), array.as_list::<i32>().offsets())?,
        DataType::LargeList(_) => {
            of_lists(array.as_list::<i64>().values(), array.as_list::<i64>().offsets())?
        }
        DataType::Map(..) => {
            let entries: ArrayRef = Arc::new(array.as_map().entries().clone());
            of_lists(&entries, array.as_map().offsets())?
        }
        _ => {
            let mut hashes = vec![0; array.len()];
            create_hashes(&[Arc::clone(array)], &QualityRandomState::with_seed(0), &mut hashes)?;
            Vec::from_iter(hashes.into_iter().map(|hash| Digest { hash, floats: 0 }))
        }
    };
    if let Some(nulls) = array.nulls() {
        let of_nulls = digests.iter_mut().zip(nulls).filter(|(_, is_valid)| !is_valid);
        of_nulls.for_each(|(digest, _)| *digest = Digest::default());
    }
    Ok(digests)
}

fn of_columns<'a>(columns: impl Iterator<Item = &'a ArrayRef>, rows: usize) -> Result<Vec<Digest>> {
    let mut all = vec![Digest::default(); rows];
    for column in columns {
        all.iter_mut().zip(digests(column)?).for_each(|(row, value)| *row = row.then(&value));
    }
    Ok(all)
}

fn of_lists<O: OffsetSizeTrait>(values: &ArrayRef, offsets: &[O]) -> Result<Vec<Digest>> {
    let [first, last] =
        [offsets.first(), offsets.last()].map(|offset| offset.map_or(0, |offset| offset.as_usize()));
    let elements = digests(&values.slice(first, last - first))?;
    let list = |ends: &[O]| {
        let own = &elements[ends[0].as_usize() - first..ends[1].as_usize() - first];
        own.iter().fold(Digest { hash: 1, floats: 0 }, Digest::then)
    };
    Ok(offsets.windows(2).map(list).collect())
}
