//! Arrays of floats as vectors, and bitmaps.

use crate::call::{Call, rows};
use crate::error::{Result, runtime};
use arrow::array::*;
use arrow::datatypes::Float32Type;

fn vector(call: &Call<'_>, at: usize, row: usize) -> Result<Option<Vec<f32>>> {
    let list = call.list(at)?;
    let values = list.values().as_primitive::<Float32Type>();
    Ok(list
        .get(row)
        .and_then(|range| range.map(|at| values.is_valid(at).then(|| values.value(at))).collect()))
}

/// A number of two vectors of one length.
fn of_two(call: &Call<'_>, value: impl Fn(&[f32], &[f32]) -> Option<f32>) -> Result<ArrayRef> {
    call.make::<Float32Type>(|row| {
        let (Some(a), Some(b)) = (vector(call, 0, row)?, vector(call, 1, row)?) else { return Ok(None) };
        if a.len() != b.len() {
            let message = format!("vectors of {} and {} numbers do not go together", a.len(), b.len());
            return Err(runtime("VECTOR_DIMENSION_MISMATCH", "22000", message).into());
        }
        Ok(value(&a, &b))
    })
}

fn product(a: &[f32], b: &[f32]) -> f32 {
    a.iter().zip(b).map(|(a, b)| a * b).sum()
}

pub(crate) fn inner_product(call: &Call<'_>) -> Result<ArrayRef> {
    of_two(call, |a, b| Some(product(a, b)))
}

pub(crate) fn cosine_similarity(call: &Call<'_>) -> Result<ArrayRef> {
    of_two(call, |a, b| {
        let size = product(a, a).sqrt() * product(b, b).sqrt();
        (size != 0.0).then(|| product(a, b) / size)
    })
}

pub(crate) fn distance(call: &Call<'_>) -> Result<ArrayRef> {
    of_two(call, |a, b| Some(a.iter().zip(b).map(|(a, b)| (a - b) * (a - b)).sum::<f32>().sqrt()))
}

/// The length of a vector, by the norm of a degree.
fn size(vector: &[f32], degree: f32) -> f32 {
    match degree {
        1.0 => vector.iter().map(|value| value.abs()).sum(),
        2.0 => product(vector, vector).sqrt(),
        _ => vector.iter().fold(0.0, |most, value| value.abs().max(most)),
    }
}

pub(crate) fn norm(call: &Call<'_>) -> Result<ArrayRef> {
    let degrees = call.values::<Float32Type>(1)?;
    call.make::<Float32Type>(|row| {
        Ok(vector(call, 0, row)?.zip(degrees.get(row)).map(|(v, degree)| size(&v, degree)))
    })
}

pub(crate) fn normalize(call: &Call<'_>) -> Result<ArrayRef> {
    let degrees = call.values::<Float32Type>(1)?;
    let mut builder = ListBuilder::new(Float32Builder::new());
    for row in 0..call.rows {
        let found = vector(call, 0, row)?.zip(degrees.get(row));
        let found = found.map(|(v, degree)| (size(&v, degree), v)).filter(|(size, _)| *size != 0.0);
        builder.append_option(found.map(|(size, v)| v.into_iter().map(move |value| Some(value / size))));
    }
    Ok(std::sync::Arc::new(builder.finish()))
}

/// Bits of a bitmap's bucket.
const BUCKET: i64 = 32_768;

pub(crate) fn bitmap_bit_position(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.longs, |value: long| Ok(Some(if value > 0 {
        (value - 1) % BUCKET
    } else {
        value.wrapping_neg() % BUCKET
    })))
}

pub(crate) fn bitmap_bucket_number(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.longs, |value: long| Ok(Some(if value > 0 {
        1 + (value - 1) / BUCKET
    } else {
        value / BUCKET
    })))
}

pub(crate) fn bitmap_count(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.longs, |bits: bytes| Ok(Some(bits.iter().map(|byte| i64::from(byte.count_ones())).sum())))
}

/// The sum or the mean of an array of vectors. Those with a NULL in them do not count.
pub(crate) fn total<const MEAN: bool>(call: &Call<'_>) -> Result<ArrayRef> {
    let groups = call.list(0)?;
    let vectors = groups.values().as_list::<i32>();
    let total = |row| {
        let whole = groups
            .get(row)
            .into_iter()
            .flatten()
            .map(|at| vectors.value(at))
            .filter(|vector| vector.null_count() == 0);
        let (mut sums, mut count) = (None::<Vec<f64>>, 0.0);
        for vector in whole {
            let sums = sums.get_or_insert_with(|| vec![0.0; vector.len()]);
            if sums.len() != vector.len() {
                let message = format!("one vector has {} elements, and another {}", sums.len(), vector.len());
                return Err(crate::error::runtime("VECTOR_DIMENSION_MISMATCH", "22000", message).into());
            }
            sums.iter_mut()
                .zip(vector.as_primitive::<Float32Type>().values())
                .for_each(|(sum, part)| *sum += f64::from(*part));
            count += 1.0;
        }
        Ok(sums
            .map(|sums| sums.into_iter().map(move |sum| Some(if MEAN { sum / count } else { sum } as f32))))
    };
    let totals = (0..call.rows).map(total).collect::<Result<Vec<_>>>()?;
    Ok(std::sync::Arc::new(arrow::array::ListArray::from_iter_primitive::<Float32Type, _, _>(totals)))
}
