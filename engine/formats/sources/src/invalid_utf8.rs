//! Bytes in a string that are not UTF-8.
//!
//! Spark's `CAST(key AS STRING)` keeps them, and Arrow's strings cannot. So each such byte is escaped as a
//! private-use character, U+10FE80 to U+10FEFF. Such strings compare, group and cast back as their bytes do.
//! Where Spark would decode them, [`replaced`] gives its U+FFFD.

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

fn escape(bytes: &[u8]) -> Cow<'_, str> {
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
    match array.as_string_opt::<i32>().filter(|_| may_have_escapes(array)) {
        Some(strings) => Ok(Arc::new(strings.iter().map(|text| text.map(unescape)).collect::<BinaryArray>())),
        None => cast(array, &DataType::Binary),
    }
}

fn may_have_escapes(array: &ArrayRef) -> bool {
    match array.as_string_opt::<i32>() {
        Some(strings) => {
            let offsets = strings.value_offsets();
            let used = offsets[0] as usize..offsets[strings.len()] as usize;
            memchr::memchr(LEAD_BYTE, &strings.value_data()[used]).is_some()
        }
        None => array.data_type().is_nested() && children(array).iter().any(may_have_escapes),
    }
}

fn children(array: &ArrayRef) -> Vec<ArrayRef> {
    array.to_data().child_data().iter().cloned().map(make_array).collect()
}

/// With U+FFFD for invalid bytes, also in nested strings.
pub fn replaced(array: ArrayRef) -> Result<ArrayRef, ArrowError> {
    if !may_have_escapes(&array) {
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
