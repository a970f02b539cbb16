//! What columns may be called, and which types files can have.

use super::Kind;
use crate::typed::Typed;
use arrow::datatypes::{Field as ArrowField, Schema, SchemaRef};
use firesteel_spark_functions::{arrow_type, is_number};
use firesteel_spark_tree::{Condition, DataType, Field};
use std::collections::HashSet;
use std::sync::Arc;

pub fn arrow(columns: &[Field]) -> SchemaRef {
    let field = |column: &Field| ArrowField::new(&column.name, arrow_type(&column.data_type), true);
    Arc::new(Schema::new(columns.iter().map(field).collect::<Vec<_>>()))
}

pub fn check_names(columns: &[Field], case_sensitive: bool) -> Result<(), Condition> {
    let mut seen = HashSet::new();
    for column in columns {
        let name = if case_sensitive { column.name.clone() } else { column.name.to_lowercase() };
        if !seen.insert(name) {
            return Err(repeated(&column.name));
        }
    }
    Ok(())
}

pub fn repeated(name: &str) -> Condition {
    let shown = format!("`{}`", name.to_lowercase());
    let message = format!("there are two columns {shown}; spark.sql.caseSensitive=true tells a from A");
    Condition::new("COLUMN_ALREADY_EXISTS", "42711", message).with("columnName", shown)
}

/// Whether files of this kind can have such columns.
pub fn check_types(columns: &[Field], kind: Kind, is_write: bool) -> Result<(), Condition> {
    let refused = columns.iter().find(|column| !is_possible(&column.data_type, kind, is_write));
    let Some(column) = refused else { return Ok(()) };
    let (name, data_type) = (format!("`{}`", column.name), format!("\"{}\"", column.data_type.sql()));
    let message = format!("{} files have no columns of the type {data_type}, as {name}", kind.name());
    Err(Condition::new("UNSUPPORTED_DATA_TYPE_FOR_DATASOURCE", "0A000", message)
        .with("format", kind.name())
        .with("columnName", name)
        .with("columnType", data_type))
}

fn is_possible(data_type: &DataType, kind: Kind, is_write: bool) -> bool {
    let is_nested = |data_type: &DataType| is_possible(data_type, kind, is_write);
    match data_type {
        _ if kind == Kind::Typed(Typed::Arrow) => true,
        DataType::Null => matches!(kind, Kind::Json | Kind::Parquet),
        DataType::Variant => matches!(kind, Kind::Parquet | Kind::Json),
        DataType::CalendarInterval | DataType::Time { .. } => false,
        DataType::YearMonthInterval { .. } | DataType::DayTimeInterval { .. } => {
            matches!(kind, Kind::Parquet | Kind::Typed(Typed::Orc) | Kind::Csv | Kind::Json)
        }
        DataType::String | DataType::Char(_) | DataType::VarChar(_) => true,
        _ if kind == Kind::Text => false,
        DataType::Boolean | DataType::Date | DataType::Timestamp | DataType::TimestampNtz => true,
        _ if kind == Kind::Excel => is_number(data_type),
        DataType::UserDefined(own) => is_nested(&own.stored),
        DataType::Array { element, .. } => kind != Kind::Csv && is_nested(element),
        DataType::Map { key, value, .. } => {
            let has_text_keys = matches!(kind, Kind::Typed(Typed::Avro) | Kind::Records(_))
                || kind == Kind::Json && !is_write;
            kind != Kind::Csv && is_nested(value) && if has_text_keys { is_text(key) } else { is_nested(key) }
        }
        DataType::Struct(fields) => {
            kind != Kind::Csv && fields.iter().all(|field| is_nested(&field.data_type))
        }
        _ => true,
    }
}

fn is_text(data_type: &DataType) -> bool {
    matches!(data_type, DataType::String | DataType::Char(_) | DataType::VarChar(_))
}
