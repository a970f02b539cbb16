//! Text that is not UTF-8. Spark reads it; here each invalid sequence becomes U+FFFD.
//!
//! The library either fails for such text or, without an annotation, does not check it. So it is asked for dictionaries of bytes, the one
//! form that DataFusion does not turn back into strings.

use crate::file::ParquetFile;
use crate::footer::with_schema;
use crate::schema::map_fields;
use arrow::array::{ArrayRef, AsArray, StringArray};
use arrow::compute::cast;
use arrow::datatypes::{DataType, FieldRef, Fields, Schema};
use datafusion::error::{DataFusionError, Result};
use firesteel_sources::columnar::find_field;
use parquet::basic::Type as Physical;
use parquet::schema::types::{Type, TypePtr};
use std::sync::Arc;

fn raw_text() -> DataType {
    DataType::Dictionary(Box::new(DataType::Int32), Box::new(DataType::Binary))
}

pub fn is_invalid_text(error: &DataFusionError) -> bool {
    let message = error.to_string();
    message.contains("non UTF-8 data") || message.contains("not UTF-8")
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
            true => raw_text(),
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
    *data_type == raw_text()
}

pub fn strings(raw: &ArrayRef) -> Result<ArrayRef> {
    let bytes = cast(raw, &DataType::Binary)?;
    let strings = bytes.as_binary::<i32>().iter().map(|value| value.map(String::from_utf8_lossy));
    Ok(Arc::new(strings.collect::<StringArray>()))
}
