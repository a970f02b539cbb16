//! Keys of any number and length, as one string of bytes for each row: UUIDs, digests, names, and many of them.

use super::layout::is_text;
use arrow::array::{Array, ArrayData, ArrayRef, AsArray, StringArray, StringViewArray, make_array};
use arrow::buffer::{BooleanBuffer, MutableBuffer, NullBuffer, OffsetBuffer};
use arrow::datatypes::DataType;
use datafusion::common::{exec_datafusion_err, internal_err};
use datafusion::error::Result;
use std::sync::Arc;

/// What stands for a text in the fixed part of a row.
const LENGTH_BYTES: usize = size_of::<u32>();

#[derive(Clone, PartialEq)]
struct RowKey {
    data_type: DataType,
    /// In the fixed part of a row.
    offset: usize,
    bytes: usize,
}

/// A row has a bit for each key that is NULL, then the numbers and the lengths of texts, then the texts.
#[derive(Clone, PartialEq)]
pub struct RowLayout {
    keys: Vec<RowKey>,
    fixed_bytes: usize,
    /// Whether a row is nothing but its one text, which is not NULL. Then nothing has to be packed.
    is_bare: bool,
}

/// The keys of a batch.
pub enum KeyRows<'a> {
    Texts(&'a StringArray),
    Views(&'a StringViewArray),
    Packed { bytes: Vec<u8>, starts: Vec<usize> },
}

impl KeyRows<'_> {
    pub fn len(&self) -> usize {
        match self {
            Self::Texts(texts) => texts.len(),
            Self::Views(texts) => texts.len(),
            Self::Packed { starts, .. } => starts.len() - 1,
        }
    }

    #[inline(always)]
    pub fn row(&self, row: usize) -> &[u8] {
        match self {
            Self::Texts(texts) => texts.value(row).as_bytes(),
            Self::Views(texts) => texts.value(row).as_bytes(),
            Self::Packed { bytes, starts } => &bytes[starts[row]..starts[row + 1]],
        }
    }
}

/// The values of a column of texts, with no bytes for NULL.
fn each_text(column: &ArrayRef, mut visit: impl FnMut(usize, &[u8])) {
    let visit = |(row, text): (usize, Option<&str>)| visit(row, text.unwrap_or_default().as_bytes());
    match column.as_string_view_opt() {
        Some(texts) => texts.iter().enumerate().for_each(visit),
        None => column.as_string::<i32>().iter().enumerate().for_each(visit),
    }
}

/// A copy of a constant size is one instruction.
fn scatter<const BYTES: usize>(values: &[u8], rows: &mut [u8], places: impl Iterator<Item = usize>) {
    for (value, at) in values.as_chunks::<BYTES>().0.iter().zip(places) {
        rows[at..at + BYTES].copy_from_slice(value);
    }
}

impl RowLayout {
    /// The narrowest for these types, if they have one. Equal floats may have different bits.
    pub fn new(types: impl IntoIterator<Item = DataType>) -> Option<Self> {
        let types = Vec::from_iter(types);
        let mut fixed_bytes = types.len().div_ceil(8);
        let mut keys = Vec::new();
        for data_type in types {
            let bytes = match &data_type {
                text if is_text(text) => LENGTH_BYTES,
                DataType::Boolean => 1,
                other => other.primitive_width().filter(|bytes| *bytes <= 16 && !other.is_floating())?,
            };
            keys.push(RowKey { data_type, offset: fixed_bytes, bytes });
            fixed_bytes += bytes;
        }
        let is_bare = matches!(&keys[..], [only] if is_text(&only.data_type));
        (!keys.is_empty()).then_some(Self { keys, fixed_bytes, is_bare })
    }

    /// One that has room for these keys, too.
    pub fn widened(&self, columns: &[ArrayRef]) -> Self {
        Self {
            is_bare: self.is_bare && columns.iter().all(|column| column.null_count() == 0),
            ..self.clone()
        }
    }

    /// Of all these rows together.
    pub fn packed_bytes(&self, columns: &[ArrayRef]) -> usize {
        let mut bytes = if self.is_bare { 0 } else { columns[0].len() * self.fixed_bytes };
        for column in columns.iter().filter(|column| is_text(column.data_type())) {
            each_text(column, |_, text| bytes += text.len());
        }
        bytes
    }

    /// A NULL without room has any bytes.
    pub fn pack<'a>(&self, columns: &'a [ArrayRef]) -> Result<KeyRows<'a>> {
        let is_alike = |(column, key): (&ArrayRef, &RowKey)| {
            let own = column.data_type();
            *own == key.data_type
                || is_text(own) && is_text(&key.data_type)
                || own.primitive_width() == Some(key.bytes) && key.data_type.is_primitive()
        };
        if columns.len() != self.keys.len() || !columns.iter().zip(&self.keys).all(is_alike) {
            return internal_err!("keys of other types than were planned");
        }
        if self.is_bare {
            let views = columns[0].as_string_view_opt();
            return Ok(views.map_or_else(|| KeyRows::Texts(columns[0].as_string()), KeyRows::Views));
        }

        let count = columns[0].len();
        let texts = || columns.iter().zip(&self.keys).filter(|(_, key)| is_text(&key.data_type));
        let mut starts = vec![self.fixed_bytes; count + 1];
        for (column, _) in texts() {
            each_text(column, |row, text| starts[row + 1] += text.len());
        }
        starts[0] = 0;
        (0..count).for_each(|row| starts[row + 1] += starts[row]);

        let mut bytes = vec![0u8; starts[count]];
        let mut ends = Vec::from_iter(starts[..count].iter().map(|start| start + self.fixed_bytes));
        for (column, key) in texts() {
            each_text(column, |row, text| {
                bytes[starts[row] + key.offset..][..LENGTH_BYTES]
                    .copy_from_slice(&(text.len() as u32).to_ne_bytes());
                bytes[ends[row]..][..text.len()].copy_from_slice(text);
                ends[row] += text.len();
            });
        }
        for (number, (column, key)) in columns.iter().zip(&self.keys).enumerate() {
            if !is_text(&key.data_type) {
                key.pack_values(column, &mut bytes, &starts[..count]);
            }
            let Some(nulls) = column.nulls() else { continue };
            for row in (!nulls.inner()).set_indices() {
                bytes[starts[row] + key.offset..][..key.bytes].fill(0);
                bytes[starts[row] + number / 8] |= 1 << (number % 8);
            }
        }
        Ok(KeyRows::Packed { bytes, starts })
    }

    pub fn unpack(&self, rows: &[&[u8]]) -> Result<Vec<ArrayRef>> {
        if self.is_bare {
            return Ok(vec![self.keys[0].texts(rows, None)?]);
        }

        let mut rests = Vec::from_iter(rows.iter().map(|row| &row[self.fixed_bytes..]));
        let mut columns = Vec::new();
        for (number, key) in self.keys.iter().enumerate() {
            let is_valid = |row: usize| rows[row][number / 8] & (1 << (number % 8)) == 0;
            let nulls = NullBuffer::new(BooleanBuffer::collect_bool(rows.len(), is_valid));
            let nulls = Some(nulls).filter(|nulls| nulls.null_count() > 0);
            if !is_text(&key.data_type) {
                columns.push(key.values(rows, nulls)?);
                continue;
            }

            let texts = rows.iter().zip(&mut rests).map(|(row, rest)| {
                let length = row[key.offset..].first_chunk().map_or(0, |length| u32::from_ne_bytes(*length));
                rest.split_off(..length as usize).unwrap_or_default()
            });
            columns.push(key.texts(&Vec::from_iter(texts), nulls)?);
        }
        Ok(columns)
    }
}

impl RowKey {
    fn pack_values(&self, column: &ArrayRef, rows: &mut [u8], starts: &[usize]) {
        let places = starts.iter().map(|start| start + self.offset);
        if let Some(flags) = column.as_boolean_opt() {
            return flags.values().iter().zip(places).for_each(|(flag, at)| rows[at] = flag.into());
        }
        let data = column.to_data();
        let values = &data.buffers()[0][data.offset() * self.bytes..];
        match self.bytes {
            1 => scatter::<1>(values, rows, places),
            2 => scatter::<2>(values, rows, places),
            4 => scatter::<4>(values, rows, places),
            8 => scatter::<8>(values, rows, places),
            _ => scatter::<16>(values, rows, places),
        }
    }

    fn values(&self, rows: &[&[u8]], nulls: Option<NullBuffer>) -> Result<ArrayRef> {
        let values = match self.data_type {
            DataType::Boolean => {
                BooleanBuffer::collect_bool(rows.len(), |row| rows[row][self.offset] != 0).into_inner()
            }
            _ => {
                let mut values = MutableBuffer::with_capacity(rows.len() * self.bytes);
                rows.iter().for_each(|row| values.extend_from_slice(&row[self.offset..][..self.bytes]));
                values.into()
            }
        };
        let data = ArrayData::builder(self.data_type.clone()).len(rows.len()).add_buffer(values).nulls(nulls);
        Ok(make_array(data.build()?))
    }

    fn texts(&self, texts: &[&[u8]], nulls: Option<NullBuffer>) -> Result<ArrayRef> {
        let lengths = || texts.iter().map(|text| text.len());
        if i32::try_from(lengths().sum::<usize>()).is_err() {
            return Err(exec_datafusion_err!(
                "the keys of {} groups have over 2 GiB\nhint: group by a digest of the long text, such as sha2(text, 256)",
                texts.len()
            ));
        }
        let texts =
            StringArray::try_new(OffsetBuffer::from_lengths(lengths()), texts.concat().into(), nulls)?;
        Ok(match self.data_type {
            DataType::Utf8View => Arc::new(StringViewArray::from(&texts)),
            _ => Arc::new(texts),
        })
    }
}
