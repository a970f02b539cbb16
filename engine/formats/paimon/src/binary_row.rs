//! Paimon's `BinaryRow`, in which manifests have partitions and bounds. Pure.
//!
//! After the number of fields come a header byte and a null bit for each field, eight bytes for each field, and the longer values.

use firesteel_lake::Datum;
use firesteel_types::DataType;

const HEADER_BITS: usize = 8;
/// In the last byte of a field: the value is in the field itself, and the other bits are its length.
const IS_INLINE: u8 = 0x80;
/// A decimal with more digits is stored as bytes.
const LONG_DIGITS: u8 = 18;
/// The largest precision of a timestamp that is stored as milliseconds alone.
pub const MILLIS_PRECISION: u32 = 3;

/// A column's type, as far as its bytes depend on it.
#[derive(Debug, Clone)]
pub struct FieldType {
    pub data_type: DataType,
    pub has_only_millis: bool,
}

fn bitmap_bytes(fields: usize) -> usize {
    (fields + HEADER_BITS).div_ceil(64) * 8
}

/// `None` for a field that is damaged, or whose type has no [`Datum`] here.
pub fn decode(bytes: &[u8], types: &[&FieldType]) -> Vec<Option<Datum>> {
    let row =
        bytes.split_first_chunk().filter(|(count, _)| u32::from_be_bytes(**count) as usize == types.len());
    let field = |(at, own): (usize, &&FieldType)| {
        let (row, bit) = (row?.1, at + HEADER_BITS);
        if row.get(bit / 8)? >> (bit % 8) & 1 == 1 {
            return Some(Datum::Null);
        }
        let slot: [u8; 8] = *row.get(bitmap_bytes(types.len()) + at * 8..)?.first_chunk()?;
        let (number, offset) = (i64::from_le_bytes(slot), (u64::from_le_bytes(slot) >> 32) as usize);
        let variable = || match slot[7] {
            last @ IS_INLINE.. => slot.get(..usize::from(last - IS_INLINE)),
            _ => row.get(offset..)?.get(..number as u32 as usize),
        };
        Some(match &own.data_type {
            DataType::Boolean => Datum::Boolean(slot[0] != 0),
            DataType::Byte => Datum::Long((number as i8).into()),
            DataType::Short => Datum::Long((number as i16).into()),
            DataType::Integer | DataType::Date => Datum::Long((number as i32).into()),
            DataType::Long => Datum::Long(number),
            DataType::Float => Datum::double(f32::from_bits(number as u32).into()),
            DataType::Double => Datum::double(f64::from_le_bytes(slot)),
            DataType::Decimal { precision: ..=LONG_DIGITS, .. } => Datum::Decimal(number.into()),
            DataType::Decimal { .. } => Datum::decimal(variable()?)?,
            DataType::String | DataType::Char(_) | DataType::VarChar(_) => {
                Datum::Text(std::str::from_utf8(variable()?).ok()?.to_owned())
            }
            DataType::Timestamp | DataType::TimestampNtz if own.has_only_millis => {
                Datum::Long(number.checked_mul(1000)?)
            }
            DataType::Timestamp | DataType::TimestampNtz => {
                let millis = i64::from_le_bytes(*row.get(offset..)?.first_chunk()?);
                let micros = i128::from(millis) * 1000 + i128::from(number as i32) / 1000;
                Datum::Long(micros.try_into().ok()?)
            }
            _ => return None,
        })
    };
    types.iter().enumerate().map(field).collect()
}

/// Paimon compares partitions by these bytes, so each is as its own writer has it.
pub fn encode(fields: &[(&Datum, &FieldType)]) -> Vec<u8> {
    let mut row = vec![0; bitmap_bytes(fields.len()) + fields.len() * 8];
    for (at, (value, own)) in fields.iter().enumerate() {
        let mut append = |bytes: &[u8], room: usize, low: u32| {
            let offset = row.len();
            row.extend(bytes);
            row.resize(offset + room, 0);
            (offset as u64) << 32 | u64::from(low)
        };
        let is_long_decimal =
            matches!(own.data_type, DataType::Decimal { precision, .. } if precision > LONG_DIGITS);
        let has_nanos =
            matches!(own.data_type, DataType::Timestamp | DataType::TimestampNtz) && !own.has_only_millis;
        let slot = match (value, &own.data_type) {
            (Datum::Null, _) if is_long_decimal => append(&[], 16, 0),
            (Datum::Null, _) if has_nanos => append(&[], 8, 0),
            (Datum::Null, _) => 0,
            (Datum::Boolean(on), _) => u64::from(*on),
            (Datum::Long(micros), _) if has_nanos => {
                append(&micros.div_euclid(1000).to_le_bytes(), 8, micros.rem_euclid(1000) as u32 * 1000)
            }
            (Datum::Long(micros), DataType::Timestamp | DataType::TimestampNtz) => {
                micros.div_euclid(1000).cast_unsigned()
            }
            (Datum::Long(number), DataType::Byte) => u64::from(*number as u8),
            (Datum::Long(number), DataType::Short) => u64::from(*number as u16),
            (Datum::Long(number), DataType::Integer | DataType::Date) => u64::from(*number as u32),
            (Datum::Long(number), _) => number.cast_unsigned(),
            (Datum::Double(bits), DataType::Float) => (f64::from_bits(*bits) as f32).to_bits().into(),
            (Datum::Double(bits), _) => *bits,
            (Datum::Decimal(unscaled), _) if is_long_decimal => {
                let bytes = Datum::decimal_bytes(*unscaled);
                append(&bytes, 16, bytes.len() as u32)
            }
            (Datum::Decimal(unscaled), _) => *unscaled as u64,
            (Datum::Text(text), _) if text.len() < 8 => inline(text.as_bytes()),
            (Datum::Text(text), _) => {
                append(text.as_bytes(), text.len().next_multiple_of(8), text.len() as u32)
            }
            (Datum::Bytes(bytes), _) if bytes.len() < 8 => inline(bytes),
            (Datum::Bytes(bytes), _) => append(bytes, bytes.len().next_multiple_of(8), bytes.len() as u32),
        };
        row[bitmap_bytes(fields.len()) + at * 8..][..8].copy_from_slice(&slot.to_le_bytes());
        row[(at + HEADER_BITS) / 8] |= u8::from(**value == Datum::Null) << ((at + HEADER_BITS) % 8);
    }
    [&(fields.len() as u32).to_be_bytes(), &row[..]].concat()
}

fn inline(bytes: &[u8]) -> u64 {
    bytes.iter().rev().fold(0, |slot, byte| slot << 8 | u64::from(*byte))
        | u64::from(IS_INLINE | bytes.len() as u8) << 56
}
