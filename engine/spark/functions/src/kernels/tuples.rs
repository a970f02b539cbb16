//! Tuple sketches: theta sketches with a number for each key. `WHOLE` tells those of ints from those of doubles.

use super::sketches::Fold;
use crate::call::{Call, rows};
use crate::error::{Result, invalid_parameter};
use arrow::array::ArrayRef;
use datasketches::codec::{BytesReader, BytesWriter, Value};
use datasketches::error::Error;
use datasketches::hash::value::raw_bytes;
use datasketches::theta::CompactThetaSketch;
use datasketches::tuple::{
    CompactTupleSketch, TupleANotB, TupleIntersection, TupleSketchBuilder, TupleUnionBuilder,
};
use firesteel_spark_tree::Condition;

/// How the numbers of one key become one, in the order of their codes.
const MODES: [&str; 4] = ["sum", "min", "max", "alwaysone"];
const THETA_FAMILY: u8 = 3;
const TUPLE_FAMILY: u8 = 9;

/// The option of a [`Fold`]: a size and a mode.
pub(crate) fn option(lg_k: i32, mode: &str) -> std::result::Result<i32, Condition> {
    let code = MODES.iter().position(|known| known.eq_ignore_ascii_case(mode));
    Ok((code.ok_or_else(|| invalid_parameter("STRING", "a tuple sketch", "mode", mode))? as i32) << 8
        | lg_k.clamp(0, 0xff))
}

/// A key's number. The one that changes no other is also the policy of its mode.
#[derive(Debug, Clone, Copy)]
struct Summary<const WHOLE: bool> {
    value: f64,
    mode: u8,
}

impl<const WHOLE: bool> Summary<WHOLE> {
    fn neutral(option: i32) -> Self {
        let mode = (option >> 8 & 3) as u8;
        Self { value: [0.0, f64::INFINITY, f64::NEG_INFINITY, 1.0][usize::from(mode)], mode }
    }

    fn update(&self, Self { value, .. }: &mut Self, other: f64) {
        *value = [*value + other, value.min(other), value.max(other), 1.0][usize::from(self.mode)];
    }

    fn combiner(self) -> impl Fn(&mut Self, &Self) {
        move |summary, other| self.update(summary, other.value)
    }
}

impl<const WHOLE: bool> Value for Summary<WHOLE> {
    fn encode(&self, bytes: &mut BytesWriter) {
        if WHOLE {
            (self.value as i32).encode(bytes)
        } else {
            self.value.encode(bytes)
        }
        bytes.write_u8(self.mode);
    }

    fn decode(bytes: &mut BytesReader<'_>) -> std::result::Result<Self, Error> {
        let value = if WHOLE { i32::decode(bytes)?.into() } else { f64::decode(bytes)? };
        Ok(Self { value, mode: bytes.read_u8().unwrap_or(0) })
    }
}

/// The keys of a theta sketch get neutral numbers. The library makes a sketch of hashes only from its bytes.
fn read<const WHOLE: bool>(bytes: &[u8], option: i32) -> Result<CompactTupleSketch<Summary<WHOLE>>> {
    if bytes.get(2) != Some(&THETA_FAMILY) {
        return Ok(CompactTupleSketch::deserialize(bytes)?);
    }
    let keys = CompactThetaSketch::deserialize(bytes)?;
    if keys.is_empty() {
        return read(&of::<WHOLE>(&[], 12)?, option);
    }
    let mut tuples = BytesWriter::with_capacity(bytes.len());
    // Three words of preamble, version 3, compact and read-only.
    tuples.write_slice(&[3, 3, TUPLE_FAMILY, 1, 0, 0b1010]);
    tuples.write_u16_le(keys.seed_hash());
    tuples.write_u64_le(keys.num_retained() as u64);
    tuples.write_u64_le(keys.theta64());
    for key in keys.iter() {
        tuples.write_u64_le(key.hash());
        Summary::<WHOLE>::neutral(option).encode(&mut tuples);
    }
    read(&tuples.into_bytes(), option)
}

/// `(key, number)` as the bytes that [`of`] takes.
pub(crate) fn item(call: &Call<'_>) -> Result<ArrayRef> {
    let item = |key: &[u8], value: f64| Ok(Some([&value.to_le_bytes(), key].concat()));
    match (call.long(0), call.double(0)) {
        (Ok(_), _) => rows!(call.octets, |key: long, value: double| item(&key.to_le_bytes(), value)),
        (_, Ok(_)) => rows!(call.octets, |key: double, value: double| item(&key.to_le_bytes(), value)),
        _ => rows!(call.octets, |key: bytes, value: double| item(key, value)),
    }
}

pub(crate) fn of<const WHOLE: bool>(items: &[&[u8]], option: i32) -> Result<Vec<u8>> {
    let neutral = Summary::<WHOLE>::neutral(option);
    let builder = TupleSketchBuilder::default().lg_k(option as u8);
    let mut sketch = builder.build_with(|| neutral, |summary, value| neutral.update(summary, value))?;
    for (value, key) in
        items.iter().filter_map(|item| item.split_first_chunk()).filter(|(_, key)| !key.is_empty())
    {
        sketch.update(raw_bytes::from_slice(key), f64::from_le_bytes(*value));
    }
    Ok(sketch.compact(true).serialize())
}

pub(crate) fn union<const WHOLE: bool>(sketches: &[&[u8]], option: i32) -> Result<Vec<u8>> {
    let mut all = TupleUnionBuilder::default()
        .lg_k(option as u8)
        .build_with(Summary::<WHOLE>::neutral(option).combiner())?;
    for bytes in sketches {
        all.update(&read(bytes, option)?)?;
    }
    Ok(all.serialize(true))
}

pub(crate) fn intersection<const WHOLE: bool>(sketches: &[&[u8]], option: i32) -> Result<Vec<u8>> {
    let mut common = TupleIntersection::new(Summary::<WHOLE>::neutral(option).combiner());
    for bytes in sketches {
        common.update(&read(bytes, option)?)?;
    }
    common.to_sketch(true).map_or_else(|| of::<WHOLE>(&[], 12), |sketch| Ok(sketch.serialize()))
}

/// `(sketch, sketch, size, mode)`, or without a size.
pub(crate) fn of_two(call: &Call<'_>, merge: Fold) -> Result<ArrayRef> {
    match call.has(3) {
        true => rows!(call.octets, |a: bytes, b: bytes, lg_k: int, mode: text| merge(
            &[a, b],
            option(lg_k, mode)?
        )
        .map(Some)),
        false => {
            rows!(call.octets, |a: bytes, b: bytes, mode: text| merge(&[a, b], option(0, mode)?).map(Some))
        }
    }
}

pub(crate) fn difference<const WHOLE: bool>(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.octets, |all: bytes, but: bytes| {
        let (all, but) = (read::<WHOLE>(all, 0)?, read::<WHOLE>(but, 0)?);
        Ok(Some(TupleANotB::default().compute(&all, &but, true)?.serialize()))
    })
}

pub(crate) fn estimate<const WHOLE: bool>(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.doubles, |sketch: bytes| Ok(Some(read::<WHOLE>(sketch, 0)?.estimate())))
}

pub(crate) fn theta<const WHOLE: bool>(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.doubles, |sketch: bytes| Ok(Some(read::<WHOLE>(sketch, 0)?.theta())))
}

/// One number for all keys; `alwaysone` counts them.
pub(crate) fn summary<const WHOLE: bool>(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.doubles, |sketch: bytes, mode: text| {
        let (sketch, policy) = (read::<WHOLE>(sketch, 0)?, Summary::<WHOLE>::neutral(option(0, mode)?));
        let mut all = policy;
        sketch.iter().for_each(|entry| policy.update(&mut all, entry.summary().value));
        Ok(Some(if policy.mode == 3 { sketch.num_retained() as f64 } else { all.value }))
    })
}
