//! The schema that Hive's `AvroSerDe` gives a table. It misreads files with Spark's own.

use firesteel_types::{DataType, Field};
use serde_json::{Value, json};

/// Of the columns that are in files.
pub fn avro_schema(columns: &[Field]) -> String {
    // The SerDe widens these. Spark then finds its stored schema out of date, and takes Hive's names.
    let is_widened =
        |column: &Field| column.data_type.contains(&|part| matches!(part, DataType::Byte | DataType::Short));
    if columns.iter().any(is_widened)
        && let Ok(DataType::Struct(lower)) =
            DataType::from_ddl(&DataType::Struct(columns.to_vec()).simple_string().to_lowercase())
    {
        return record(&lower, &mut 0).to_string();
    }

    record(columns, &mut 0).to_string()
}

/// Hive numbers the records, the innermost first.
fn record(fields: &[Field], records: &mut usize) -> Value {
    let field = |field: &Field| json!({ "name": field.name, "type": nullable(&field.data_type, records), "default": null });
    let fields: Vec<Value> = fields.iter().map(field).collect();

    let name = format!("record_{records}");
    *records += 1;
    json!({ "type": "record", "name": name, "fields": fields })
}

fn nullable(data_type: &DataType, records: &mut usize) -> Value {
    let own = match data_type {
        DataType::Byte | DataType::Short => json!("int"),
        DataType::Long => json!("long"),
        DataType::Binary => json!("bytes"),
        DataType::Char(length) => json!({ "type": "string", "logicalType": "char", "maxLength": length }),
        DataType::VarChar(length) => {
            json!({ "type": "string", "logicalType": "varchar", "maxLength": length })
        }
        DataType::Date => json!({ "type": "int", "logicalType": "date" }),
        DataType::Timestamp => json!({ "type": "long", "logicalType": "timestamp-millis" }),
        DataType::Decimal { precision, scale } => {
            json!({ "type": "bytes", "logicalType": "decimal", "precision": precision, "scale": scale })
        }
        DataType::Array { element, .. } => json!({ "type": "array", "items": nullable(element, records) }),
        DataType::Map { value, .. } => json!({ "type": "map", "values": nullable(value, records) }),
        DataType::Struct(fields) => record(fields, records),
        other => json!(other.simple_string()),
    };
    json!(["null", own])
}
