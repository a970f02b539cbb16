//! Text that is not UTF-8. Spark reads it, and here [its bytes are escaped](firesteel_sources::invalid_utf8).
//!
//! The library either fails for such text or, without an annotation, does not check it. So it is asked for dictionaries of bytes, the one
//! form that DataFusion does not turn back into strings.

use crate::file::ParquetFile;
use crate::footer::with_schema;
use crate::schema::map_fields;
use arrow::array::{ArrayRef, AsArray, RecordBatch};
use arrow::compute::cast;
use arrow::datatypes::{DataType, FieldRef, Fields, Schema};
use datafusion::error::{DataFusionError, Result};
use firesteel_sources::columnar::{find_field, map_leaves};
use firesteel_sources::invalid_utf8;
use parquet::basic::{Encoding, Type as Physical};
use parquet::errors::ParquetError;
use parquet::schema::types::{Type, TypePtr};
use std::sync::Arc;

/// A key in the footer of a file that was written with such text. It is read as bytes from its start.
pub const INVALID_UTF8_KEY: &str = "firesteel.invalidUtf8";

/// The type of the keys tells a marked file from others, in which earlier releases may have written escapes.
fn raw_text(is_marked: bool) -> DataType {
    let keys = if is_marked { DataType::UInt32 } else { DataType::Int32 };
    DataType::Dictionary(Box::new(keys), Box::new(DataType::Binary))
}

pub fn is_invalid_text(error: &DataFusionError) -> bool {
    let message = error.to_string();
    message.contains("non UTF-8 data") || message.contains("not UTF-8")
}

pub fn is_marked(file: &ParquetFile) -> bool {
    file.footer
        .file_metadata()
        .key_value_metadata()
        .into_iter()
        .flatten()
        .any(|pair| pair.key == INVALID_UTF8_KEY)
}

/// In this encoding the library checks all values together, so it lets a character pass that two of them share.
pub fn may_split_characters(file: &ParquetFile) -> bool {
    let mut chunks = file.footer.row_groups().iter().flat_map(|group| group.columns());
    chunks.any(|chunk| chunk.encodings().any(|encoding| encoding == Encoding::DELTA_LENGTH_BYTE_ARRAY))
}

pub fn with_whole_characters(batch: RecordBatch) -> Result<RecordBatch> {
    let mut check = |leaf: &ArrayRef| {
        let is_split = leaf.as_string_opt::<i32>().is_some_and(|strings| {
            let first_byte = |offset: &i32| strings.value_data().get(*offset as usize);
            strings.value_offsets().iter().filter_map(first_byte).any(|byte| byte & 0xc0 == 0x80)
        });
        let is_split_view = || {
            let starts_inside = |text: &[u8]| text.first().is_some_and(|byte| byte & 0xc0 == 0x80);
            leaf.as_string_view_opt().is_some_and(|views| views.bytes_iter().any(starts_inside))
        };
        match is_split || is_split_view() {
            true => {
                Err(ParquetError::General("a column of text has bytes that are not UTF-8".to_owned()).into())
            }
            false => Ok(Arc::clone(leaf)),
        }
    };
    batch.columns().iter().try_for_each(|column| map_leaves(column, &mut check).map(drop))?;
    Ok(batch)
}

/// The file with raw text for its bytes that the table reads as strings, and for its strings if `has_failed`. `None`: there are none.
pub fn with_raw_text(file: &ParquetFile, table: &Fields, has_failed: bool) -> Result<Option<ParquetFile>> {
    let own = file.schema.fields();
    let column = |field: &FieldRef| {
        let wanted = || find_field(table, own, field.name(), false).map(|at| table[at].data_type());
        let is_raw = |leaf: &DataType| match leaf {
            DataType::Utf8 => has_failed,
            DataType::Binary => !field.data_type().is_nested() && wanted().is_some_and(DataType::is_string),
            _ => false,
        };
        let changed = map_fields(&Fields::from([Arc::clone(field)]), &mut |leaf| match is_raw(leaf) {
            true => raw_text(is_marked(file)),
            false => leaf.clone(),
        });
        Arc::clone(&changed[0])
    };
    let fields: Fields = own.iter().map(column).collect();
    if fields == *own {
        return Ok(None);
    }
    let footer = match has_failed {
        true => Arc::new(with_schema(
            &file.footer,
            unannotated(&file.footer.file_metadata().schema_descr().root_schema_ptr())?,
        )),
        false => Arc::clone(&file.footer),
    };
    let schema = Arc::new(Schema::new(fields));
    Ok(Some(ParquetFile { footer, schema, has_own_schema: true, rebases: file.rebases.clone() }))
}

fn unannotated(node: &TypePtr) -> Result<TypePtr> {
    let info = node.get_basic_info();
    if node.is_group() {
        let children = node.get_fields().iter().map(unannotated).collect::<Result<_>>()?;
        return Ok(crate::footer::rebuilt(node, node.name(), children)?);
    }
    if node.get_physical_type() != Physical::BYTE_ARRAY || node.get_precision() > 0 {
        return Ok(Arc::clone(node));
    }
    let bytes = Type::primitive_type_builder(node.name(), Physical::BYTE_ARRAY);
    Ok(Arc::new(bytes.with_repetition(info.repetition()).build()?))
}

pub fn is_raw_text(data_type: &DataType) -> bool {
    matches!(data_type, DataType::Dictionary(..)) && [raw_text(false), raw_text(true)].contains(data_type)
}

pub fn strings(raw: &ArrayRef) -> Result<ArrayRef> {
    let strings = if *raw.data_type() == raw_text(true) {
        invalid_utf8::to_strings
    } else {
        invalid_utf8::kept_strings
    };
    Ok(strings(cast(raw, &DataType::Binary)?.as_binary()))
}
