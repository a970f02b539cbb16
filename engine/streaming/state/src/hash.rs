//! The hash by which entries are ordered and tasks divide them. It is a stored format.
//!
//! Keys that are equal in Arrow's row format have equal hashes. Spark's `xxhash64` would gain nothing here,
//! and has no maps.

use arrow::array::{Array, ArrayRef, AsArray, OffsetSizeTrait};
use arrow::compute::cast;
use arrow::datatypes::DataType;
use datafusion::common::not_impl_err;
use datafusion::error::Result;
use serde::{Deserialize, Serialize};
use std::ops::RangeInclusive;
use twox_hash::XxHash64;

/// A cut of all hashes into so many ranges of one size. No file depends on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct HashRanges(pub u16);

impl HashRanges {
    pub const ALL: RangeInclusive<u64> = 0..=u64::MAX;

    pub fn number_of(self, hash: u64) -> u16 {
        ((u128::from(hash) * u128::from(self.0)) >> 64) as u16
    }

    pub fn range(self, number: u16) -> RangeInclusive<u64> {
        let start = |number: u128| (number << 64).div_ceil(self.0.into());
        start(number.into()) as u64..=(start(u128::from(number) + 1) - 1) as u64
    }
}

/// Without columns each hash is 0.
pub fn hash_keys(columns: &[ArrayRef], rows: usize) -> Result<Vec<u64>> {
    let mut hashes = vec![0; rows];
    for column in columns {
        for (hash, own) in hashes.iter_mut().zip(hash_column(column)?) {
            *hash = combine(*hash, own);
        }
    }
    Ok(hashes)
}

fn combine(seed: u64, hash: u64) -> u64 {
    XxHash64::oneshot(seed, &hash.to_le_bytes())
}

fn hash_bytes(bytes: &[u8]) -> u64 {
    XxHash64::oneshot(0, bytes)
}

fn hash_values<V: AsRef<[u8]>>(values: impl IntoIterator<Item = Option<V>>) -> Vec<u64> {
    values.into_iter().map(|value| value.map_or(0, |value| hash_bytes(value.as_ref()))).collect()
}

fn hash_column(column: &dyn Array) -> Result<Vec<u64>> {
    let mut hashes = match column.data_type() {
        DataType::Null => vec![0; column.len()],
        DataType::Boolean => hash_values(column.as_boolean().iter().map(|value| Some([u8::from(value?)]))),
        DataType::Utf8 => hash_values(column.as_string::<i32>()),
        DataType::LargeUtf8 => hash_values(column.as_string::<i64>()),
        DataType::Utf8View => hash_values(column.as_string_view()),
        DataType::Binary => hash_values(column.as_binary::<i32>()),
        DataType::LargeBinary => hash_values(column.as_binary::<i64>()),
        DataType::BinaryView => hash_values(column.as_binary_view()),
        DataType::FixedSizeBinary(_) => hash_values(column.as_fixed_size_binary()),
        DataType::Struct(_) => hash_keys(column.as_struct().columns(), column.len())?,
        DataType::List(_) => hash_lists(column.as_list::<i32>().offsets(), column.as_list::<i32>().values())?,
        DataType::LargeList(_) => {
            hash_lists(column.as_list::<i64>().offsets(), column.as_list::<i64>().values())?
        }
        DataType::Map(..) => hash_lists(column.as_map().offsets(), column.as_map().entries())?,
        DataType::FixedSizeList(element, _) => hash_column(&cast(column, &DataType::List(element.clone()))?)?,
        DataType::Dictionary(_, values) => hash_column(&cast(column, values)?)?,
        other => {
            let Some(width) = other.primitive_width() else {
                return not_impl_err!("{other} as a key of a stream's state");
            };
            let data = column.to_data();
            data.buffers()[0]
                .chunks_exact(width)
                .skip(data.offset())
                .take(data.len())
                .map(hash_bytes)
                .collect()
        }
    };

    // Anything may lie behind a NULL.
    for (hash, is_valid) in hashes.iter_mut().zip(column.nulls().into_iter().flatten()) {
        *hash *= u64::from(is_valid);
    }
    Ok(hashes)
}

fn hash_lists<O: OffsetSizeTrait>(offsets: &[O], elements: &dyn Array) -> Result<Vec<u64>> {
    let first = offsets[0].as_usize();
    let last = offsets[offsets.len() - 1].as_usize();
    let mut hashes = hash_column(&elements.slice(first, last - first))?.into_iter();

    let lengths = offsets.windows(2).map(|pair| (pair[1] - pair[0]).as_usize());
    Ok(lengths.map(|length| hashes.by_ref().take(length).fold(1, combine)).collect())
}
