//! Columns matched by field id: a file's fields take the names that the table has for their ids. Pure.

use crate::footer::{rebuilt, with_schema};
use datafusion::common::exec_err;
use datafusion::error::Result;
use parquet::basic::ConvertedType;
use parquet::file::metadata::ParquetMetaData;
use parquet::schema::types::{Type, TypePtr};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FieldIds {
    pub columns: Vec<TableField>,
    /// Whether a file without any id gives NULLs instead of an error.
    pub allows_missing: bool,
    /// The ids of the fields in a file without any, by their names. One id may have several names.
    #[serde(default)]
    pub name_mapping: Option<Vec<TableField>>,
}

/// A column, a field of a struct, the element of a list, or the key or value of a map.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableField {
    pub name: String,
    /// Without one, the field is matched by its name.
    pub id: Option<i32>,
    pub children: Vec<TableField>,
}

impl FieldIds {
    pub(crate) fn apply(&self, footer: &ParquetMetaData, case_sensitive: bool) -> Result<ParquetMetaData> {
        let root = footer.file_metadata().schema();
        let lacks_ids = !root.get_fields().iter().any(has_ids);
        let mapping = self.name_mapping.as_deref().filter(|_| lacks_ids);
        if !self.allows_missing && lacks_ids && mapping.is_none() {
            return exec_err!(
                "the schema has field ids, and the file has none\nhint: spark.sql.parquet.fieldId.read.ignoreMissing=true reads NULLs"
            );
        }
        Ok(with_schema(footer, renamed(root, root.name(), &self.columns, mapping, case_sensitive)?))
    }
}

fn has_ids(node: &TypePtr) -> bool {
    node.get_basic_info().has_id() || node.is_group() && node.get_fields().iter().any(has_ids)
}

/// `table` are the children of the table's field that the node holds, and `mapping` those of its entry in the name mapping.
fn renamed(
    node: &Type,
    name: &str,
    table: &[TableField],
    mapping: Option<&[TableField]>,
    case_sensitive: bool,
) -> Result<TypePtr> {
    if node.is_primitive() {
        return Ok(rebuilt(node, name, Vec::new())?);
    }
    let part = |node: &Type, at: usize| {
        let mapping = mapping.map(|fields| children(fields.get(at)));
        renamed(node, node.name(), children(table.get(at)), mapping, case_sensitive)
    };
    let is_collection = matches!(
        node.get_basic_info().converted_type(),
        ConvertedType::LIST | ConvertedType::MAP | ConvertedType::MAP_KEY_VALUE
    );
    let child = |child: &TypePtr| {
        if is_collection && is_element(node, child) {
            return part(child, 0);
        }
        if is_collection {
            let parts = child.get_fields().iter().enumerate().map(|(at, node)| part(node, at));
            return Ok(rebuilt(child, child.name(), parts.collect::<Result<_>>()?)?);
        }
        let id = Some(child.get_basic_info()).filter(|info| info.has_id()).map(|info| info.id());
        let mapped = mapping.map(|fields| fields.iter().find(|field| field.name == child.name()));
        let id = mapped.map_or(id, |field| field?.id);
        let has_name = |field: &&TableField| match case_sensitive {
            true => field.name == child.name(),
            false => field.name.to_lowercase() == child.name().to_lowercase(),
        };
        match (table.iter().find(|field| id.is_some() && field.id == id), table.iter().find(has_name)) {
            (Some(field), _) | (None, Some(field @ TableField { id: None, .. })) => {
                renamed(child, &field.name, &field.children, mapped.map(children), case_sensitive)
            }
            // The table means another field by this name.
            (None, Some(_)) => renamed(child, &format!("{}\0", child.name()), &[], None, case_sensitive),
            (None, None) => Ok(Arc::clone(child)),
        }
    };
    Ok(rebuilt(node, name, node.get_fields().iter().map(child).collect::<Result<_>>()?)?)
}

fn children(field: Option<&TableField>) -> &[TableField] {
    field.map_or(&[], |field| &field.children)
}

/// In old lists, the repeated field is the element itself.
fn is_element(collection: &Type, repeated: &Type) -> bool {
    repeated.is_primitive()
        || collection.get_basic_info().converted_type() == ConvertedType::LIST
            && (repeated.get_fields().len() != 1
                || repeated.name() == "array"
                || repeated.name().ends_with("_tuple"))
}
