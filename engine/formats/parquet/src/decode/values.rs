//! Values as a page or a dictionary has them, and how those that are wanted become an array.

use super::corrupt;
use arrow::array::builder::make_view;
use arrow::array::{
    Array, ArrayData, ArrayRef, AsArray, BinaryViewArray, BooleanArray, StringArray, StringViewArray,
    make_array,
};
use arrow::buffer::{Buffer, NullBuffer, OffsetBuffer};
use arrow::compute::cast;
use arrow::datatypes::{ArrowNativeType, DataType};
use bytes::Bytes;
use parquet::basic::Type;
use parquet::errors::Result;
use parquet::schema::types::ColumnDescriptor;
use std::sync::Arc;

/// The slot of a row without a value.
pub const NULL: u32 = u32::MAX;
/// Longer texts are not in their views.
const INLINE_MAX: usize = 12;

/// How a column's values are stored, and what becomes of them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Boolean,
    /// Four bytes, of which an array takes the lowest one, two or all.
    Four(u8),
    Eight,
    DecimalOfFour,
    DecimalOfEight,
    /// So many bytes, the highest first.
    DecimalOfBytes(u8),
    Bytes {
        is_text: bool,
    },
}

impl Kind {
    /// `None` for what is left to the library.
    pub fn of(column: &ColumnDescriptor, data_type: &DataType) -> Option<Self> {
        use DataType::*;
        if column.max_rep_level() > 0 || column.max_def_level() > 1 {
            return None;
        }
        Some(match (column.physical_type(), data_type) {
            (Type::BOOLEAN, Boolean) => Self::Boolean,
            (Type::INT32, Int8 | UInt8) => Self::Four(1),
            (Type::INT32, Int16 | UInt16) => Self::Four(2),
            (Type::INT32, Int32 | UInt32 | Date32 | Time32(_)) | (Type::FLOAT, Float32) => Self::Four(4),
            (Type::INT64, Int64 | UInt64 | Timestamp(..) | Time64(_) | Duration(_)) => Self::Eight,
            (Type::DOUBLE, Float64) => Self::Eight,
            (Type::INT32, Decimal128(..)) => Self::DecimalOfFour,
            (Type::INT64, Decimal128(..)) => Self::DecimalOfEight,
            (Type::FIXED_LEN_BYTE_ARRAY, Decimal128(..)) if (1..=16).contains(&column.type_length()) => {
                Self::DecimalOfBytes(column.type_length() as u8)
            }
            (Type::BYTE_ARRAY, Utf8View | Utf8 | LargeUtf8) => Self::Bytes { is_text: true },
            (Type::BYTE_ARRAY, BinaryView | Binary | LargeBinary) => Self::Bytes { is_text: false },
            _ => return None,
        })
    }

    /// Of a value; 1 where that varies.
    pub fn stored_bytes(self) -> usize {
        match self {
            Self::Boolean | Self::Bytes { .. } => 1,
            Self::Four(_) | Self::DecimalOfFour => 4,
            Self::Eight | Self::DecimalOfEight => 8,
            Self::DecimalOfBytes(bytes) => bytes.into(),
        }
    }
}

/// Values that slots point to: by their numbers, or, for texts of a plain page, by their first bytes.
#[derive(Clone)]
pub struct Values {
    bytes: Bytes,
    len: usize,
    /// Of a dictionary of texts, into the array's first buffer.
    views: Option<Arc<[u128]>>,
    /// Whether a view may point into the bytes.
    has_long: bool,
    /// Whether values may be taken without a look at their characters.
    is_valid: bool,
}

/// Of the value behind this length, if all of it is there.
#[inline]
pub fn length_at(bytes: &[u8], at: usize) -> Option<usize> {
    let (length, rest) = bytes.get(at..)?.split_first_chunk()?;
    Some(u32::from_le_bytes(*length) as usize).filter(|length| *length <= rest.len())
}

impl Values {
    pub fn booleans() -> Self {
        Self::plain(Bytes::from_static(&[0, 1]), Kind::Boolean)
    }

    pub fn plain(bytes: Bytes, kind: Kind) -> Self {
        let is_valid = kind != Kind::Bytes { is_text: true } || bytes.is_ascii();
        Self { len: bytes.len() / kind.stored_bytes(), bytes, views: None, has_long: true, is_valid }
    }

    pub fn dictionary(bytes: Bytes, len: usize, kind: Kind) -> Result<Self> {
        let plain = Self::plain(bytes, kind);
        let short = || corrupt("a dictionary has fewer values than it says");
        if plain.len < len {
            return Err(short());
        }
        if !matches!(kind, Kind::Bytes { .. }) {
            return Ok(Self { len, ..plain });
        }
        let (mut views, mut at, mut has_long) = (Vec::with_capacity(len.min(plain.len / 4)), 0, false);
        for _ in 0..len {
            let length = length_at(&plain.bytes, at).ok_or_else(short)?;
            views.push(plain.view(at, 0).ok_or_else(not_text)?);
            (at, has_long) = (at + 4 + length, has_long || length > INLINE_MAX);
        }
        Ok(Self { len, views: Some(views.into()), has_long, ..plain })
    }

    pub fn len(&self) -> usize {
        self.len
    }

    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    #[inline]
    fn view(&self, at: usize, buffer: u32) -> Option<u128> {
        let value = self.bytes.get(at + 4..)?.get(..length_at(&self.bytes, at)?)?;
        (self.is_valid || is_utf8(value)).then(|| match self.bytes[at..].first_chunk() {
            // A page has the length before the value, as a view has. `make_view` would branch on each length.
            Some(stored) if value.len() <= INLINE_MAX => {
                u128::from_le_bytes(*stored) & u128::MAX >> (8 * (INLINE_MAX - value.len()))
            }
            _ => make_view(value, buffer, at as u32 + 4),
        })
    }
}

/// Characters of one and two bytes are checked a word at a time, without a branch. All else is left to the standard library.
#[inline]
fn is_utf8(text: &[u8]) -> bool {
    const ONES: u64 = u64::MAX / 0xff;
    let Some(last) = text.last_chunk() else { return str::from_utf8(text).is_ok() };
    let (words, rest) = text.as_chunks::<8>();
    // It ends in a zero, which no character may reach.
    let rest = u64::from_le_bytes(*last) >> 8 >> (56 - 8 * rest.len());
    let (mut doubts, mut carried) = (0, 0);
    let mut check = |word: u64| {
        let leading = word & word << 1 & ONES << 7;
        let following = word & ONES << 7 ^ leading;
        let is_overlong = !(word & (ONES * 0x1e)).wrapping_add(ONES * 0x7f);
        doubts |= following ^ (leading << 8 | carried) | leading & (word << 2 | is_overlong);
        carried = leading >> 56;
    };
    words.iter().for_each(|word| check(u64::from_le_bytes(*word)));
    check(rest);
    doubts == 0 || str::from_utf8(text).is_ok()
}

fn not_text() -> parquet::errors::ParquetError {
    parquet::errors::ParquetError::General("a column of text has bytes that are not UTF-8".to_owned())
}

/// Rows whose values are in one place.
pub struct Part<'a> {
    pub values: &'a Values,
    pub slots: &'a [u32],
    /// Which of the slots; `None` for all.
    pub rows: Option<&'a [u32]>,
}

impl Part<'_> {
    #[inline]
    pub fn append<T>(&self, out: &mut Vec<T>, mut value: impl FnMut(usize) -> T) {
        let slots = self.slots;
        match self.rows {
            None => out.extend(slots.iter().map(|slot| value(*slot as usize))),
            Some(rows) => out.extend(rows.iter().map(|row| value(slots[*row as usize] as usize))),
        }
    }
}

/// The `len` rows of all parts.
pub fn array(
    parts: &[Part],
    len: usize,
    nulls: Option<NullBuffer>,
    kind: Kind,
    data_type: &DataType,
) -> Result<ArrayRef> {
    let values = match kind {
        Kind::Boolean => {
            let mut values = Vec::with_capacity(len);
            parts.iter().for_each(|part| part.append(&mut values, |slot| slot == 1));
            return Ok(Arc::new(BooleanArray::new(values.into(), nulls)));
        }
        Kind::Bytes { is_text: true } if *data_type == DataType::Utf8 => {
            return in_one_piece(views(parts, len, nulls, true)?.as_string_view());
        }
        Kind::Bytes { is_text } => return Ok(cast(&views(parts, len, nulls, is_text)?, data_type)?),
        Kind::Four(1) => fixed(parts, len, |bytes| u32::from_le_bytes(bytes) as u8),
        Kind::Four(2) => fixed(parts, len, |bytes| u32::from_le_bytes(bytes) as u16),
        Kind::Four(_) => fixed(parts, len, u32::from_le_bytes),
        Kind::Eight => fixed(parts, len, u64::from_le_bytes),
        Kind::DecimalOfFour => fixed(parts, len, |bytes| i128::from(i32::from_le_bytes(bytes))),
        Kind::DecimalOfEight => fixed(parts, len, |bytes| i128::from(i64::from_le_bytes(bytes))),
        Kind::DecimalOfBytes(width) => big_endian(parts, len, width.into()),
    };
    Ok(make_array(ArrayData::builder(data_type.clone()).len(len).add_buffer(values).nulls(nulls).build()?))
}

fn fixed<const N: usize, T: ArrowNativeType>(
    parts: &[Part],
    len: usize,
    convert: impl Fn([u8; N]) -> T,
) -> Buffer {
    let mut out = Vec::with_capacity(len);
    for part in parts {
        let values = part.values.bytes.as_chunks::<N>().0;
        part.append(&mut out, |slot| convert(*values.get(slot).unwrap_or(&[0; N])));
    }
    Buffer::from_vec(out)
}

fn big_endian(parts: &[Part], len: usize, width: usize) -> Buffer {
    let mut out: Vec<i128> = Vec::with_capacity(len);
    for part in parts {
        let values = part.values.bytes();
        part.append(&mut out, |slot| {
            let bytes = values.get(slot * width..).unwrap_or_default();
            // What follows the value is shifted out.
            let word = bytes.first_chunk().copied().unwrap_or_else(|| {
                let mut padded = [0; 16];
                padded[..bytes.len()].copy_from_slice(bytes);
                padded
            });
            i128::from_be_bytes(word) >> (8 * (16 - width))
        });
    }
    Buffer::from_vec(out)
}

/// As `cast` to `Utf8`, without a call to copy each short text.
fn in_one_piece(texts: &StringViewArray) -> Result<ArrayRef> {
    let total: usize = texts.lengths().map(|length| length as usize).sum();
    if i32::try_from(total).is_err() {
        return Err(arrow::error::ArrowError::OffsetOverflowError(total).into());
    }
    let (mut bytes, mut offsets) = (Vec::with_capacity(total + size_of::<u128>()), vec![0; texts.len() + 1]);
    for (view, end) in texts.views().iter().zip(&mut offsets[1..]) {
        let length = *view as u32 as usize;
        let filled = bytes.len() + length;
        match length <= INLINE_MAX {
            true => bytes.extend_from_slice(&(view >> 32).to_le_bytes()),
            false => bytes.extend_from_slice(
                &texts.data_buffers()[(view >> 64) as u32 as usize][(view >> 96) as usize..][..length],
            ),
        }
        bytes.truncate(filled);
        *end = filled as i32;
    }
    // SAFETY: the offsets rise from 0, and between two of them lies one whole text of `texts`, whose rows the NULLs are of.
    Ok(Arc::new(unsafe {
        StringArray::new_unchecked(
            OffsetBuffer::new_unchecked(offsets.into()),
            bytes.into(),
            texts.nulls().cloned(),
        )
    }))
}

fn views(parts: &[Part], len: usize, nulls: Option<NullBuffer>, is_text: bool) -> Result<ArrayRef> {
    let (mut views, mut buffers) = (Vec::with_capacity(len), Vec::new());
    let dictionary = parts.iter().map(|part| part.values).find(|values| values.views.is_some());
    buffers
        .extend(dictionary.filter(|values| values.has_long).map(|values| Buffer::from(values.bytes.clone())));
    for part in parts {
        if let Some(known) = &part.values.views {
            part.append(&mut views, |code| *known.get(code).unwrap_or(&0));
            continue;
        }
        let (buffer, mut is_valid, mut has_long) = (buffers.len() as u32, true, false);
        part.append(&mut views, |slot| {
            let view = if slot == NULL as usize { Some(0) } else { part.values.view(slot, buffer) };
            is_valid &= view.is_some();
            let view = view.unwrap_or(0);
            has_long |= view as u32 as usize > INLINE_MAX;
            view
        });
        if !is_valid {
            return Err(not_text());
        }
        buffers.extend(has_long.then(|| Buffer::from(part.values.bytes.clone())));
    }
    // SAFETY: each view is empty or comes from `Values::view`, which has found the value within its bytes, and, for a text, that it is
    // UTF-8. These bytes are the buffer that the view names, unless no view of them is long. `nulls` is of the same rows.
    Ok(unsafe {
        match is_text {
            true => Arc::new(StringViewArray::new_unchecked(views.into(), buffers, nulls)),
            false => Arc::new(BinaryViewArray::new_unchecked(views.into(), buffers, nulls)),
        }
    })
}
