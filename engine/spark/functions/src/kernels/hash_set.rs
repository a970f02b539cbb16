//! The order of `collect_set` in Spark 3.5, which is that of a `HashSet` of Scala 2.12.

use super::arrays::rearranged;
use super::hash::murmur3;
use crate::call::Call;
use crate::error::Result;
use arrow::array::{Array, ArrayRef, AsArray};
use arrow::datatypes::{
    DataType, Date32Type, Float32Type, Float64Type, Int32Type, Int64Type, TimestampMicrosecondType,
};

/// The set has 32 slots up to so many values. In larger ones, collisions leave no order to rely on.
const VALUES_MAX: usize = 13;
const SLOT_BITS: u32 = 5;

/// Values of one slot stay in their order.
pub(crate) fn in_hash_order(call: &Call<'_>) -> Result<ArrayRef> {
    let list = call.list(0)?;
    rearranged(call, |_, mut places| {
        if places.len() <= VALUES_MAX {
            places.sort_by_cached_key(|at| hash_code(list.values(), *at).map(slot));
        }
        Ok(Some(places))
    })
}

/// Java's `hashCode`.
fn hash_code(values: &dyn Array, at: usize) -> Option<u32> {
    let folded = |bits: u64| (bits ^ bits >> 32) as u32;

    Some(match values.data_type() {
        _ if values.is_null(at) => return None,
        DataType::Boolean if values.as_boolean().value(at) => 1231,
        DataType::Boolean => 1237,
        DataType::Int32 => values.as_primitive::<Int32Type>().value(at) as u32,
        DataType::Date32 => values.as_primitive::<Date32Type>().value(at) as u32,
        DataType::Int64 => folded(values.as_primitive::<Int64Type>().value(at) as u64),
        DataType::Timestamp(..) => {
            folded(values.as_primitive_opt::<TimestampMicrosecondType>()?.value(at) as u64)
        }
        DataType::Float32 => values.as_primitive::<Float32Type>().value(at).to_bits(),
        DataType::Float64 => folded(values.as_primitive::<Float64Type>().value(at).to_bits()),
        DataType::Utf8 => murmur3(values.as_string::<i32>().value(at).as_bytes(), 42),
        _ => return None,
    })
}

fn slot(hash: u32) -> u32 {
    const MULTIPLIER: u32 = 0x9e37_75cd;

    hash.wrapping_mul(MULTIPLIER).swap_bytes().wrapping_mul(MULTIPLIER) % (1 << SLOT_BITS)
}
