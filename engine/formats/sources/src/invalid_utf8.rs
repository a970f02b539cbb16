//! Bytes in a string that are not UTF-8.
//!
//! Spark's `CAST(key AS STRING)` keeps them, and Arrow's strings cannot. So each such byte is escaped as a
//! private-use character, U+10FE80 to U+10FEFF. Such strings compare, group and cast back as their bytes do.
//! Where Spark would decode them, [`replaced`] gives its U+FFFD. Files get the bytes.

use arrow::array::{
    Array, ArrayRef, AsArray, BinaryArray, RecordBatch, RecordBatchOptions, StringArray, make_array,
};
use arrow::compute::cast;
use arrow::datatypes::DataType;
use arrow::error::ArrowError;
use std::borrow::Cow;
use std::sync::Arc;

const ESCAPE_BASE: u32 = 0x10_FE00;

/// Every escape begins with this byte, and hardly any other character does.
const LEAD_BYTE: u8 = 0xF4;

fn escaped_byte(character: char) -> Option<u8> {
    u8::try_from(u32::from(character).checked_sub(ESCAPE_BASE)?).ok().filter(|byte| !byte.is_ascii())
}

/// The string that stands for these bytes, whichever they are.
pub fn escape(bytes: &[u8]) -> Cow<'_, str> {
    if let Ok(text) = str::from_utf8(bytes)
        && !bytes.contains(&LEAD_BYTE)
    {
        return text.into();
    }

    let escape_of = |byte: u8| char::from_u32(ESCAPE_BASE + u32::from(byte));
    let mut text = String::new();
    for chunk in bytes.utf8_chunks() {
        for character in chunk.valid().chars() {
            match escaped_byte(character) {
                Some(_) => text.extend(character.to_string().bytes().filter_map(escape_of)),
                None => text.push(character),
            }
        }
        text.extend(chunk.invalid().iter().copied().filter_map(escape_of));
    }
    text.into()
}

/// A string of a file. Earlier releases wrote the escapes themselves, so those are left as they are.
#[inline]
pub fn kept(bytes: &[u8]) -> Cow<'_, str> {
    let escaped = |_| {
        let escape_of = |byte: &u8| char::from_u32(ESCAPE_BASE + u32::from(*byte));
        let chunks = bytes.utf8_chunks();
        chunks
            .flat_map(|chunk| chunk.valid().chars().chain(chunk.invalid().iter().filter_map(escape_of)))
            .collect()
    };
    str::from_utf8(bytes).map_or_else(escaped, Cow::Borrowed)
}

/// The strings of a file, as [`kept`] makes them.
pub fn kept_strings(bytes: &BinaryArray) -> ArrayRef {
    let checked = StringArray::try_from_binary(bytes.clone());
    Arc::new(checked.unwrap_or_else(|_| bytes.iter().map(|value| value.map(kept)).collect()))
}

pub fn is_escaped(text: &str) -> bool {
    holds_escape(text.as_bytes())
}

fn holds_escape(utf8: &[u8]) -> bool {
    memchr::memchr_iter(LEAD_BYTE, utf8).any(|at| matches!(utf8[at..], [_, 0x8F, 0xBA | 0xBB, ..]))
}

/// The bytes that a string stands for.
pub fn unescape(text: &str) -> Cow<'_, [u8]> {
    if !text.as_bytes().contains(&LEAD_BYTE) {
        return text.as_bytes().into();
    }

    let mut bytes = Vec::new();
    for character in text.chars() {
        match escaped_byte(character) {
            Some(byte) => bytes.push(byte),
            None => bytes.extend(character.encode_utf8(&mut [0; 4]).bytes()),
        }
    }
    bytes.into()
}

pub fn to_strings(bytes: &BinaryArray) -> ArrayRef {
    Arc::new(bytes.iter().map(|value| value.map(escape)).collect::<StringArray>())
}

/// Of strings, or of bytes.
pub fn to_bytes(array: &ArrayRef) -> Result<ArrayRef, ArrowError> {
    match array.as_string_opt::<i32>().filter(|_| has_escapes(array)) {
        Some(strings) => Ok(Arc::new(strings.iter().map(|text| text.map(unescape)).collect::<BinaryArray>())),
        None => cast(array, &DataType::Binary),
    }
}

/// Whether a string in the array, also a nested one, stands for invalid bytes.
pub fn has_escapes(array: &ArrayRef) -> bool {
    match array.as_string_opt::<i32>() {
        Some(strings) => {
            let offsets = strings.value_offsets();
            let used = offsets[0] as usize..offsets[strings.len()] as usize;
            holds_escape(&strings.value_data()[used])
        }
        None => array.data_type().is_nested() && children(array).iter().any(has_escapes),
    }
}

fn children(array: &ArrayRef) -> Vec<ArrayRef> {
    array.to_data().child_data().iter().cloned().map(make_array).collect()
}

/// With U+FFFD for invalid bytes, also in nested strings.
pub fn replaced(array: ArrayRef) -> Result<ArrayRef, ArrowError> {
    if !has_escapes(&array) {
        return Ok(array);
    }
    if let Some(strings) = array.as_string_opt::<i32>() {
        let decode = |text| String::from_utf8_lossy(&unescape(text)).into_owned();
        return Ok(Arc::new(strings.iter().map(|text| text.map(decode)).collect::<StringArray>()));
    }

    let children = children(&array).into_iter().map(|child| replaced(child).map(|child| child.to_data()));
    array.to_data().into_builder().child_data(children.collect::<Result<_, _>>()?).build().map(make_array)
}

pub fn replaced_in_batch(batch: RecordBatch) -> Result<RecordBatch, ArrowError> {
    let (schema, columns, rows) = batch.into_parts();
    let columns = columns.into_iter().map(replaced).collect::<Result<_, _>>()?;
    RecordBatch::try_new_with_options(schema, columns, &RecordBatchOptions::new().with_row_count(Some(rows)))
}
