//! Sketches of Apache DataSketches, and bitmaps. Their bytes are those of Spark's, so tables of them can be shared.

use crate::call::{Call, rows};
use crate::error::{Fault, Result, runtime};
use arrow::array::{ArrayRef, AsArray, ListArray};
use arrow::datatypes::{ArrowPrimitiveType, Float32Type, Float64Type, Int64Type};
use datasketches::codec::Value;
use datasketches::common::NonNanFloat;
use datasketches::common::SearchCriteria::Inclusive;
use datasketches::hash::value::raw_bytes;
use datasketches::hll::{HllSketch, HllType, HllUnion};
use datasketches::kll::KllSketch;
use datasketches::theta::{
    CompactThetaSketch, ThetaANotB, ThetaIntersection, ThetaSketchBuilder, ThetaUnionBuilder,
};
use std::sync::Arc;

/// Makes one sketch of values or of sketches, each as bytes. The number is the function's option: mostly the sketch's size.
pub(crate) type Fold = fn(&[&[u8]], i32) -> Result<Vec<u8>>;

const BITMAP_BYTES: usize = 4096;

impl From<datasketches::error::Error> for Fault {
    fn from(error: datasketches::error::Error) -> Self {
        runtime("INVALID_SKETCH", "22546", error.to_string()).into()
    }
}

fn read_hll(bytes: &[u8]) -> Result<HllSketch> {
    HllSketch::deserialize(bytes)
        .map_err(|cause| no_sketch("HLL_INVALID_INPUT_SKETCH_BUFFER", "22546", &cause))
}

fn read_theta(bytes: &[u8]) -> Result<CompactThetaSketch> {
    CompactThetaSketch::deserialize(bytes)
        .map_err(|cause| no_sketch("THETA_INVALID_INPUT_SKETCH_BUFFER", "22000", &cause))
}

fn read_kll<T: Ranked>(bytes: &[u8]) -> Result<KllSketch<T::Item>> {
    KllSketch::deserialize(bytes)
        .map_err(|cause| no_sketch("KLL_INVALID_INPUT_SKETCH_BUFFER", "22000", &cause))
}

fn no_sketch(condition: &'static str, state: &'static str, cause: &datasketches::error::Error) -> Fault {
    runtime(condition, state, format!("the bytes are no sketch of the kind that the function reads: {cause}"))
        .into()
}

/// An array of ints or bigints as a sketch hashes it: its elements in little-endian order, with 0 for NULL.
pub(crate) fn array_bytes(call: &Call<'_>) -> Result<ArrayRef> {
    let lists = call.list(0)?;
    let width = lists.values().data_type().primitive_width().unwrap_or(4).min(8);
    let longs = arrow::compute::cast(lists.values(), &Int64Type::DATA_TYPE)?;
    let longs: Vec<i64> = longs.as_primitive::<Int64Type>().iter().map(Option::unwrap_or_default).collect();
    let bytes = |long: &i64| long.to_le_bytes().into_iter().take(width);
    call.octets(|row| {
        Ok(lists.get(row).map(|range| longs[range].iter().flat_map(bytes).collect::<Vec<u8>>()))
    })
}

/// Too large a size becomes one that the library refuses.
fn size<T: TryFrom<i32> + Default>(option: i32) -> T {
    option.try_into().unwrap_or_default()
}

/// Spark takes 4; the library's smallest is 5.
fn theta_size(lg_k: i32) -> u8 {
    if lg_k == 4 { 5 } else { size(lg_k) }
}

/// Java's sketches pass over empty texts.
fn items<'a>(values: &[&'a [u8]]) -> impl Iterator<Item = raw_bytes::RawBytes<&'a [u8]>> {
    values.iter().filter(|value| !value.is_empty()).map(|value| raw_bytes::from_slice(value))
}

pub(crate) fn hll_of(values: &[&[u8]], lg_k: i32) -> Result<Vec<u8>> {
    let mut sketch = HllSketch::new(size(lg_k), HllType::Hll8)?;
    items(values).for_each(|item| sketch.update(item));
    Ok(sketch.serialize())
}

/// Sizes may differ unless the option is 0.
pub(crate) fn hll_union(sketches: &[&[u8]], may_differ: i32) -> Result<Vec<u8>> {
    let sketches = sketches.iter().map(|bytes| read_hll(bytes)).collect::<Result<Vec<_>>>()?;
    let lg_k = sketches.iter().map(HllSketch::lg_config_k).min().unwrap_or(12);
    if may_differ == 0 && sketches.iter().any(|sketch| sketch.lg_config_k() != lg_k) {
        return Err(runtime(
            "HLL_UNION_DIFFERENT_LG_K",
            "22000",
            "the sketches have different sizes; allowDifferentLgConfigK=true merges them",
        )
        .into());
    }
    let mut union = HllUnion::new(lg_k)?;
    sketches.iter().for_each(|sketch| union.update(sketch));
    Ok(union.serialize(HllType::Hll8))
}

pub(crate) fn hll_estimate(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.longs, |sketch: bytes| Ok(Some(read_hll(sketch)?.estimate().round() as i64)))
}

pub(crate) fn theta_of(values: &[&[u8]], lg_k: i32) -> Result<Vec<u8>> {
    let mut sketch = ThetaSketchBuilder::default().lg_k(theta_size(lg_k)).build()?;
    items(values).for_each(|item| sketch.update(item));
    Ok(sketch.compact(true).serialize())
}

pub(crate) fn theta_union(sketches: &[&[u8]], lg_k: i32) -> Result<Vec<u8>> {
    let mut union = ThetaUnionBuilder::default().lg_k(theta_size(lg_k)).build()?;
    for bytes in sketches {
        union.update(&read_theta(bytes)?)?;
    }
    Ok(union.serialize_compressed())
}

pub(crate) fn theta_intersection(sketches: &[&[u8]], _: i32) -> Result<Vec<u8>> {
    let mut common = ThetaIntersection::default();
    for bytes in sketches {
        common.update(&read_theta(bytes)?)?;
    }
    common.to_sketch(true).map_or_else(|| theta_of(&[], 12), |sketch| Ok(sketch.serialize()))
}

pub(crate) fn theta_difference(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.octets, |all: bytes, but: bytes| Ok(Some(
        ThetaANotB::default().compute(&read_theta(all)?, &read_theta(but)?, true)?.serialize()
    )))
}

pub(crate) fn theta_estimate(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.longs, |sketch: bytes| Ok(Some(read_theta(sketch)?.estimate().round() as i64)))
}

/// Merges two sketches of each row; a third argument is the option.
pub(crate) fn of_two(call: &Call<'_>, merge: Fold) -> Result<ArrayRef> {
    let (left, right, options, flags) =
        (call.bytes(0)?, call.bytes(1)?, call.int(2).ok(), call.boolean(2).ok());
    call.octets(|row| {
        let option = options
            .as_ref()
            .and_then(|options| options.get(row))
            .or_else(|| flags.as_ref()?.get(row).map(i32::from));
        left.get(row)
            .zip(right.get(row))
            .map(|(left, right)| merge(&[left, right], option.unwrap_or(0)))
            .transpose()
    })
}

/// Numbers that a KLL sketch ranks.
pub(crate) trait Ranked: ArrowPrimitiveType {
    type Item: Value + Clone + Ord + std::fmt::Display;
    fn read(bytes: &[u8]) -> Option<Self::Native>;
    /// `None` for NaN.
    fn item(number: Self::Native) -> Option<Self::Item>;
    fn number(item: Self::Item) -> Self::Native;
}

macro_rules! ranked {
    ($($arrow:ty: $native:ty, $item:ty, $wrap:expr, $unwrap:expr;)*) => {$(
        impl Ranked for $arrow {
            type Item = $item;
            fn read(bytes: &[u8]) -> Option<$native> {
                bytes.try_into().ok().map(<$native>::from_le_bytes)
            }
            fn item(number: $native) -> Option<$item> {
                $wrap(number).ok()
            }
            fn number(item: $item) -> $native {
                $unwrap(item)
            }
        }
    )*};
}

ranked! {
    Int64Type: i64, i64, Result::Ok, std::convert::identity;
    Float32Type: f32, NonNanFloat<f32>, NonNanFloat::<f32>::new, NonNanFloat::into_inner;
    Float64Type: f64, NonNanFloat<f64>, NonNanFloat::<f64>::new, NonNanFloat::into_inner;
}

pub(crate) fn kll_of<T: Ranked>(values: &[&[u8]], k: i32) -> Result<Vec<u8>> {
    let mut sketch = KllSketch::new(size(k))?;
    values.iter().filter_map(|bytes| T::item(T::read(bytes)?)).for_each(|item| sketch.update(item));
    Ok(sketch.serialize())
}

/// With 0 for a size, it is that of the first.
pub(crate) fn kll_merge<T: Ranked>(sketches: &[&[u8]], k: i32) -> Result<Vec<u8>> {
    let mut all = (k != 0).then(|| KllSketch::<T::Item>::new(size(k))).transpose()?;
    for bytes in sketches {
        let sketch = read_kll::<T>(bytes)?;
        match &mut all {
            Some(all) => all.merge(&sketch),
            None => all = Some(sketch),
        }
    }
    Ok(all.unwrap_or_default().serialize())
}

pub(crate) fn kll_count<T: Ranked>(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.longs, |sketch: bytes| Ok(Some(read_kll::<T>(sketch)?.total_weight() as i64)))
}

pub(crate) fn kll_text<T: Ranked>(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.texts, |sketch: bytes| {
        let sketch = read_kll::<T>(sketch)?;
        let range =
            sketch.min_item().zip(sketch.max_item()).map(|(least, most)| format!(" from {least} to {most}"));
        Ok(Some(format!(
            "KLL sketch, k = {}: {} values{}, {} kept",
            sketch.k(),
            sketch.total_weight(),
            range.unwrap_or_default(),
            sketch.num_retained()
        )))
    })
}

/// Asks each row's sketch one question, or an array of them.
fn ask<T: Ranked, Q: ArrowPrimitiveType, A: ArrowPrimitiveType>(
    call: &Call<'_>,
    answer: impl Fn(&KllSketch<T::Item>, Q::Native) -> Result<Option<A::Native>>,
) -> Result<ArrayRef> {
    let sketches = call.bytes(0)?;
    let sketch = |row| sketches.get(row).map(read_kll::<T>).transpose();
    let Ok(lists) = call.list(1) else {
        let questions = call.values::<Q>(1)?;
        return call.make::<A>(|row| {
            sketch(row)?
                .zip(questions.get(row))
                .map_or(Ok(None), |(sketch, question)| answer(&sketch, question))
        });
    };
    let questions = lists.values().as_primitive::<Q>();
    let answers = |row| -> Result<Option<Vec<_>>> {
        sketch(row)?
            .zip(lists.get(row))
            .map(|(sketch, range)| range.map(|at| answer(&sketch, questions.value(at))).collect())
            .transpose()
    };
    Ok(Arc::new(ListArray::from_iter_primitive::<A, _, _>(
        (0..call.rows).map(answers).collect::<Result<Vec<_>>>()?,
    )))
}

pub(crate) fn kll_quantile<T: Ranked>(call: &Call<'_>) -> Result<ArrayRef> {
    ask::<T, Float64Type, T>(call, |sketch, rank| Ok(sketch.quantile(rank, Inclusive)?.map(T::number)))
}

pub(crate) fn kll_rank<T: Ranked>(call: &Call<'_>) -> Result<ArrayRef> {
    ask::<T, T, Float64Type>(call, |sketch, number| {
        Ok(T::item(number).and_then(|item| sketch.rank(&item, Inclusive)))
    })
}

pub(crate) fn bitmap_of(positions: &[&[u8]], _: i32) -> Result<Vec<u8>> {
    let mut bitmap = vec![0; BITMAP_BYTES];
    for position in positions.iter().filter_map(|bytes| Int64Type::read(bytes)) {
        let byte = usize::try_from(position).ok().and_then(|position| bitmap.get_mut(position / 8));
        *byte.ok_or_else(|| {
            runtime("INVALID_BITMAP_POSITION", "22003", format!("a bitmap has no bit {position}"))
        })? |= 1 << (position % 8);
    }
    Ok(bitmap)
}

pub(crate) fn bitmap_or(bitmaps: &[&[u8]], _: i32) -> Result<Vec<u8>> {
    Ok((0..BITMAP_BYTES)
        .map(|at| bitmaps.iter().fold(0, |all, bitmap| all | bitmap.get(at).unwrap_or(&0)))
        .collect())
}

pub(crate) fn bitmap_and(bitmaps: &[&[u8]], _: i32) -> Result<Vec<u8>> {
    Ok((0..BITMAP_BYTES)
        .map(|at| bitmaps.iter().fold(0xff, |all, bitmap| all & bitmap.get(at).unwrap_or(&0)))
        .collect())
}
