//! `hash` and `xxhash64`: Murmur3 and xxHash with seed 42, as stored data and bucket numbers expect them.

use crate::call::Call;
use crate::error::{Result, engine};
use arrow::array::*;
use arrow::datatypes::*;
use firesteel_sources::invalid_utf8;

const SEED: i64 = 42;

/// How each kind of value is hashed, on from what was hashed before.
trait Hasher {
    fn int(value: i32, seed: i64) -> i64;
    fn long(value: i64, seed: i64) -> i64;
    fn bytes(value: &[u8], seed: i64) -> i64;
}

struct Murmur;

impl Murmur {
    fn mixed(value: u32) -> u32 {
        value.wrapping_mul(0xcc9e_2d51).rotate_left(15).wrapping_mul(0x1b87_3593)
    }

    fn next(hash: u32, value: u32) -> u32 {
        (hash ^ Self::mixed(value)).rotate_left(13).wrapping_mul(5).wrapping_add(0xe654_6b64)
    }

    fn end(hash: u32, length: u32) -> i64 {
        let mut hash = hash ^ length;
        hash = (hash ^ hash >> 16).wrapping_mul(0x85eb_ca6b);
        hash = (hash ^ hash >> 13).wrapping_mul(0xc2b2_ae35);
        i64::from((hash ^ hash >> 16) as i32)
    }
}

impl Hasher for Murmur {
    fn int(value: i32, seed: i64) -> i64 {
        Self::end(Self::next(seed as u32, value as u32), 4)
    }

    fn long(value: i64, seed: i64) -> i64 {
        Self::end(Self::next(Self::next(seed as u32, value as u32), (value >> 32) as u32), 8)
    }

    fn bytes(value: &[u8], seed: i64) -> i64 {
        let (words, rest) = value.as_chunks();
        let hash = words.iter().fold(seed as u32, |hash, word| Self::next(hash, u32::from_le_bytes(*word)));
        // What is left over goes byte by byte here, each with its sign.
        let hash = rest.iter().fold(hash, |hash, byte| Self::next(hash, i32::from(*byte as i8) as u32));
        Self::end(hash, value.len() as u32)
    }
}

struct Xx;

const P1: u64 = 0x9e37_79b1_85eb_ca87;
const P2: u64 = 0xc2b2_ae3d_27d4_eb4f;
const P3: u64 = 0x1656_67b1_9e37_79f9;
const P4: u64 = 0x85eb_ca77_c2b2_ae63;
const P5: u64 = 0x27d4_eb2f_1656_67c5;

impl Xx {
    fn end(hash: u64) -> i64 {
        let hash = (hash ^ hash >> 33).wrapping_mul(P2);
        let hash = (hash ^ hash >> 29).wrapping_mul(P3);
        (hash ^ hash >> 32) as i64
    }

    fn round(state: u64, value: u64) -> u64 {
        state.wrapping_add(value.wrapping_mul(P2)).rotate_left(31).wrapping_mul(P1)
    }

    fn with_long(hash: u64, value: u64) -> u64 {
        (hash ^ Self::round(0, value)).rotate_left(27).wrapping_mul(P1).wrapping_add(P4)
    }

    fn with_int(hash: u64, value: u32) -> u64 {
        (hash ^ u64::from(value).wrapping_mul(P1)).rotate_left(23).wrapping_mul(P2).wrapping_add(P3)
    }
}

impl Hasher for Xx {
    fn int(value: i32, seed: i64) -> i64 {
        Self::end(Self::with_int((seed as u64).wrapping_add(P5).wrapping_add(4), value as u32))
    }

    fn long(value: i64, seed: i64) -> i64 {
        Self::end(Self::with_long((seed as u64).wrapping_add(P5).wrapping_add(8), value as u64))
    }

    fn bytes(value: &[u8], seed: i64) -> i64 {
        let seed = seed as u64;
        let long = |bytes: &[u8]| bytes.iter().rev().fold(0u64, |all, byte| all << 8 | u64::from(*byte));
        let (blocks, mut rest) = value.as_chunks::<32>();
        let mut hash = seed.wrapping_add(P5);
        if value.len() >= 32 {
            let mut state =
                [seed.wrapping_add(P1).wrapping_add(P2), seed.wrapping_add(P2), seed, seed.wrapping_sub(P1)];
            for block in blocks {
                for (state, part) in state.iter_mut().zip(block.as_chunks::<8>().0) {
                    *state = Self::round(*state, long(part));
                }
            }
            let turns = [1, 7, 12, 18];
            hash = state
                .iter()
                .zip(turns)
                .fold(0u64, |all, (state, turn)| all.wrapping_add(state.rotate_left(turn)));
            for state in state {
                hash = (hash ^ Self::round(0, state)).wrapping_mul(P1).wrapping_add(P4);
            }
        }
        hash = hash.wrapping_add(value.len() as u64);
        while let Some((part, after)) = rest.split_at_checked(8) {
            hash = Self::with_long(hash, long(part));
            rest = after;
        }
        if let Some((part, after)) = rest.split_at_checked(4) {
            hash = Self::with_int(hash, long(part) as u32);
            rest = after;
        }
        for byte in rest {
            hash = (hash ^ u64::from(*byte).wrapping_mul(P5)).rotate_left(11).wrapping_mul(P1);
        }
        Self::end(hash)
    }
}

/// Takes a row and a seed.
type RowHasher<'a> = Box<dyn Fn(usize, i64) -> i64 + 'a>;

/// NULL changes nothing.
fn unless_null<'a>(array: &'a dyn Array, hash: impl Fn(usize, i64) -> i64 + 'a) -> RowHasher<'a> {
    let nulls = array.nulls();
    Box::new(
        move |row, seed| if nulls.is_some_and(|nulls| nulls.is_null(row)) { seed } else { hash(row, seed) },
    )
}

fn of_values<'a, T: ArrowPrimitiveType>(
    array: &'a dyn Array,
    hash: impl Fn(T::Native, i64) -> i64 + 'a,
) -> RowHasher<'a> {
    let values = array.as_primitive::<T>().values();
    unless_null(array, move |row, seed| hash(values[row], seed))
}

fn hasher<'a, H: Hasher + 'static>(array: &'a dyn Array) -> Result<RowHasher<'a>> {
    use DataType::*;
    let of_elements = |offsets: &'a [i32], elements: RowHasher<'a>| {
        unless_null(array, move |row, seed| {
            (offsets[row]..offsets[row + 1]).fold(seed, |seed, at| elements(at as usize, seed))
        })
    };
    Ok(match array.data_type() {
        Null => Box::new(|_, seed| seed),
        Boolean => unless_null(array, move |row, seed| H::int(array.as_boolean().value(row).into(), seed)),
        Int8 => of_values::<Int8Type>(array, |value, seed| H::int(value.into(), seed)),
        Int16 => of_values::<Int16Type>(array, |value, seed| H::int(value.into(), seed)),
        Int32 => of_values::<Int32Type>(array, H::int),
        Date32 => of_values::<Date32Type>(array, H::int),
        Int64 => of_values::<Int64Type>(array, H::long),
        Timestamp(..) => of_values::<TimestampMicrosecondType>(array, H::long),
        Duration(_) => of_values::<DurationMicrosecondType>(array, H::long),
        Time64(_) => of_values::<Time64NanosecondType>(array, H::long),
        Interval(IntervalUnit::YearMonth) => of_values::<IntervalYearMonthType>(array, H::int),
        Interval(_) => of_values::<IntervalMonthDayNanoType>(array, |value, seed| {
            H::int(value.months, H::int(value.days, H::long(value.nanoseconds / 1_000, seed)))
        }),
        // Both zeros are one, and so is every NaN.
        Float32 => of_values::<Float32Type>(array, |value, seed| {
            H::int(if value.is_nan() { 0x7fc0_0000 } else { (value + 0.0).to_bits() as i32 }, seed)
        }),
        Float64 => of_values::<Float64Type>(array, |value, seed| {
            H::long(if value.is_nan() { 0x7ff8 << 48 } else { (value + 0.0).to_bits() as i64 }, seed)
        }),
        Decimal128(..=18, _) => of_values::<Decimal128Type>(array, |value, seed| H::long(value as i64, seed)),
        Decimal128(..) => of_values::<Decimal128Type>(array, |value, seed| H::bytes(&shortest(value), seed)),
        Utf8 => {
            let texts = array.as_string::<i32>();
            unless_null(array, |row, seed| H::bytes(&invalid_utf8::unescape(texts.value(row)), seed))
        }
        Binary => unless_null(array, move |row, seed| H::bytes(array.as_binary::<i32>().value(row), seed)),
        List(_) => {
            of_elements(array.as_list::<i32>().offsets(), hasher::<H>(array.as_list::<i32>().values())?)
        }
        Map(..) => of_elements(array.as_map().offsets(), hasher::<H>(array.as_map().entries())?),
        Struct(_) => {
            let fields = array
                .as_struct()
                .columns()
                .iter()
                .map(|column| hasher::<H>(column))
                .collect::<Result<Vec<_>>>()?;
            unless_null(array, move |row, seed| fields.iter().fold(seed, |seed, field| field(row, seed)))
        }
        other => return Err(engine(format!("a hash of {other}"))),
    })
}

/// A number in the fewest bytes that keep its sign, the largest first.
fn shortest(value: i128) -> Vec<u8> {
    let bytes = value.to_be_bytes();
    let filler = if value < 0 { 0xff } else { 0 };
    let mut start = 0;
    while start < 15 && bytes[start] == filler && (bytes[start + 1] >> 7 == 1) == (value < 0) {
        start += 1;
    }
    bytes[start..].to_vec()
}

fn all<H: Hasher + 'static>(call: &Call<'_>) -> Result<Vec<i64>> {
    let mut hashes = vec![SEED; call.rows];
    for column in &call.columns {
        let next = hasher::<H>(&column.array)?;
        hashes.iter_mut().enumerate().for_each(|(row, hash)| *hash = next(column.row(row), *hash));
    }
    Ok(hashes)
}

pub(crate) fn hash(call: &Call<'_>) -> Result<ArrayRef> {
    let hashes = all::<Murmur>(call)?;
    call.ints(|row| Ok(Some(hashes[row] as i32)))
}

pub(crate) fn xxhash64(call: &Call<'_>) -> Result<ArrayRef> {
    Ok(std::sync::Arc::new(Int64Array::from(all::<Xx>(call)?)))
}

pub(super) fn murmur3(bytes: &[u8], seed: u32) -> u32 {
    Murmur::bytes(bytes, seed.into()) as u32
}
