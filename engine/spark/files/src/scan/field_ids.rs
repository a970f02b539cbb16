//! The ids that a schema gives its fields in their metadata.

use crate::Files;
use firesteel_parquet::{FieldIds, TableField};
use firesteel_spark_tree::{DataType, Field};

pub fn field_id(field: &Field) -> Option<i32> {
    let metadata: serde_json::Value = serde_json::from_str(field.metadata.as_deref()?).ok()?;
    metadata.get("parquet.field.id")?.as_i64()?.try_into().ok()
}

/// `None` if columns are matched by their names alone.
pub fn for_reading(files: &Files<'_>, columns: &[Field]) -> Option<FieldIds> {
    if !files.flag("spark.sql.parquet.fieldId.read.enabled", false) {
        return None;
    }
    let ids = by_ids(columns, files.flag("spark.sql.parquet.fieldId.read.ignoreMissing", false));
    ids.columns.iter().any(has_ids).then_some(ids)
}

pub fn by_ids(columns: &[Field], allows_missing: bool) -> FieldIds {
    FieldIds { columns: columns.iter().map(table_field).collect(), allows_missing, name_mapping: None }
}

fn has_ids(field: &TableField) -> bool {
    field.id.is_some() || field.children.iter().any(has_ids)
}

fn table_field(field: &Field) -> TableField {
    TableField { name: field.name.clone(), id: field_id(field), children: children(&field.data_type) }
}

fn children(data_type: &DataType) -> Vec<TableField> {
    let part = |data_type| TableField { name: String::new(), id: None, children: children(data_type) };
    match data_type {
        DataType::Struct(fields) => fields.iter().map(table_field).collect(),
        DataType::Array { element, .. } => vec![part(element)],
        DataType::Map { key, value, .. } => vec![part(key), part(value)],
        _ => Vec::new(),
    }
}
