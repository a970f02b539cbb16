//! `DESCRIBE EXTENDED … AS JSON`

use super::Table;
use super::describe::{CREATED_BY, kind, shown};
use super::rows::Answer;
use firesteel_common::redacted;
use firesteel_sources::catalog::Properties;
use firesteel_spark_tree::{DataType, Field};
use serde_json::{Value, json};

pub fn table(table: &Table) -> Answer {
    let (metadata, files, buckets) = (table.metadata(), table.files(), table.buckets());
    let view = metadata.and_then(|metadata| metadata.view());
    let (catalog, database) =
        (table.catalog_name().unwrap_or("system"), table.database.as_deref().unwrap_or("session"));
    let created = metadata.and_then(|metadata| chrono::DateTime::from_timestamp_micros(metadata.created?));
    let object = |pairs: &Properties| {
        let pairs: Properties = shown(pairs).map(|(key, value)| (key.clone(), value)).collect();
        (!pairs.is_empty()).then_some(pairs)
    };
    let partitions = Some(table.partition_by()).filter(|columns| !columns.is_empty());
    let all = json!({
        "table_name": table.name,
        "catalog_name": catalog,
        "namespace": [database],
        "schema_name": database,
        "columns": table.schema.iter().map(field).collect::<Vec<_>>(),
        "num_buckets": buckets.as_ref().map(|buckets| buckets.count),
        "bucket_columns": buckets.as_ref().map(|buckets| &buckets.columns),
        "sort_columns": buckets.as_ref().map(|buckets| &buckets.sorted_by),
        "location": files.map(|files| redacted(&files.location)),
        "storage_properties": files.and_then(|files| object(&files.options)),
        "owner": metadata.and_then(|metadata| metadata.owner.as_ref()),
        "created_time": created.map(|time| time.format("%Y-%m-%dT%H:%M:%SZ").to_string()),
        "last_access": "UNKNOWN",
        "created_by": CREATED_BY,
        "type": kind(table),
        "provider": files.map(|files| &files.format),
        "comment": table.comment,
        "view_text": view.map(|view| &view.text),
        "view_original_text": view.map(|view| &view.text),
        "view_schema_mode": view.map(|view| &view.schema_mode),
        "view_catalog_and_namespace": view.map(|view| format!("{catalog}.{}", view.database)),
        "view_query_output_columns": view.map(|view| &view.query_columns),
        "table_properties": metadata.and_then(|metadata| object(&metadata.properties)),
        "partition_provider": partitions.map(|_| "Catalog"),
        "partition_columns": partitions,
        "collation": "UTF8_BINARY",
    });
    Answer::default().text("json_metadata", [without_nulls(all).to_string()])
}

fn without_nulls(mut value: Value) -> Value {
    if let Some(entries) = value.as_object_mut() {
        entries.retain(|_, value| !value.is_null());
    }
    value
}

fn field(field: &Field) -> Value {
    without_nulls(json!({
        "name": field.name,
        "type": data_type(&field.clone().with_collation_in_type().data_type),
        "nullable": field.nullable,
        "comment": field.comment(),
        "default": field.default_sql(),
    }))
}

fn data_type(of: &DataType) -> Value {
    match of {
        DataType::String | DataType::Collated(_) | DataType::Char(_) | DataType::VarChar(_) => {
            json!({"name": "string", "collation": of.collation_name()})
        }
        DataType::Decimal { precision, scale } => {
            json!({"name": "decimal", "precision": precision, "scale": scale})
        }
        DataType::Timestamp => json!({"name": "timestamp_ltz"}),
        DataType::YearMonthInterval { from, to } | DataType::DayTimeInterval { from, to } => {
            json!({"name": "interval", "start_unit": from.name(), "end_unit": to.name()})
        }
        DataType::Array { element, contains_null } => {
            json!({"name": "array", "element_type": data_type(element), "element_nullable": contains_null})
        }
        DataType::Map { key, value, value_contains_null } => {
            json!({"name": "map", "key_type": data_type(key), "value_type": data_type(value), "value_nullable": value_contains_null})
        }
        DataType::Struct(fields) => {
            json!({"name": "struct", "fields": fields.iter().map(field).collect::<Vec<_>>()})
        }
        other => json!({"name": other.simple_string()}),
    }
}
