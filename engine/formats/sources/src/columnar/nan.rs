//! One NaN for all that files hold.

use super::map_leaves;
use arrow::array::{Array, ArrayRef, AsArray};
use arrow::datatypes::{ArrowPrimitiveType, DataType, Float16Type, Float32Type, Float64Type};
use datafusion::error::Result;
use std::sync::Arc;

/// Whether values of this type can hold a NaN.
pub fn has_floats(data_type: &DataType) -> bool {
    match data_type {
        DataType::Struct(fields) => fields.iter().any(|field| has_floats(field.data_type())),
        DataType::List(part)
        | DataType::LargeList(part)
        | DataType::FixedSizeList(part, _)
        | DataType::Map(part, _) => has_floats(part.data_type()),
        DataType::Dictionary(_, values) => has_floats(values),
        other => other.is_floating(),
    }
}

/// Replaces every NaN by the usual one. Arrow compares their bits, so a NaN with a sign, which `0.0 / 0.0` gives on x86, would be less
/// than all numbers and equal to no other NaN.
pub fn canonical_nans(array: &ArrayRef) -> Result<ArrayRef> {
    match array.data_type() {
        DataType::Float16 => {
            Ok(canonical::<Float16Type>(array, <Float16Type as ArrowPrimitiveType>::Native::NAN, |v| {
                v.is_nan()
            }))
        }
        DataType::Float32 => Ok(canonical::<Float32Type>(array, f32::NAN, f32::is_nan)),
        DataType::Float64 => Ok(canonical::<Float64Type>(array, f64::NAN, f64::is_nan)),
        nested if has_floats(nested) => map_leaves(array, &mut canonical_nans),
        _ => Ok(Arc::clone(array)),
    }
}

fn canonical<T: ArrowPrimitiveType>(
    array: &ArrayRef,
    nan: T::Native,
    is_nan: impl Fn(T::Native) -> bool,
) -> ArrayRef {
    let floats = array.as_primitive::<T>();
    // Without an early exit, the loop is vectorized.
    match floats.values().iter().fold(false, |found, value| found | is_nan(*value)) {
        true => Arc::new(floats.unary::<_, T>(|value| if is_nan(value) { nan } else { value })),
        false => Arc::clone(array),
    }
}
