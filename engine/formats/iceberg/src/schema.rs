//! Iceberg's schemas as Spark's columns, and back. Pure.

use firesteel_lake::Result;
use firesteel_lake::definition::{each_type, id_of, nested_ids, with_ids};
use firesteel_types::{Condition, DataType, Field};
use serde_json::{Value, json};
use std::collections::HashMap;

const PLAIN: [(&str, DataType); 10] = [
    ("boolean", DataType::Boolean),
    ("int", DataType::Integer),
    ("long", DataType::Long),
    ("float", DataType::Float),
    ("double", DataType::Double),
    ("date", DataType::Date),
    ("timestamptz", DataType::Timestamp),
    ("timestamp", DataType::TimestampNtz),
    ("string", DataType::String),
    ("binary", DataType::Binary),
];

pub fn int(json: &Value) -> i32 {
    json.as_i64().and_then(|number| number.try_into().ok()).unwrap_or_default()
}

fn fields(json: &Value) -> &[Value] {
    json["fields"].as_array().map_or(&[], Vec::as_slice)
}

/// What a schema has that is not supported, each with its column.
#[derive(Debug, Default)]
pub struct Limits {
    pub unreadable: Option<String>,
    pub unwritable: Option<String>,
}

/// A type that cannot be read is `VOID`, so that the table can still be listed and dropped.
pub fn columns(schema: &Value) -> (Vec<Field>, Limits) {
    let mut limits = Limits::default();
    (struct_fields(schema, true, &mut limits), limits)
}

fn struct_fields(json: &Value, is_top: bool, limits: &mut Limits) -> Vec<Field> {
    let field = |json: &Value| {
        let (name, mut nested) = (json["name"].as_str().unwrap_or_default(), Vec::new());
        if !json["write-default"].is_null() {
            limits.unwritable = Some(format!("the default value of `{name}`"));
        }
        if !json["initial-default"].is_null() {
            limits.unreadable = Some(format!("the default value of `{name}`"));
        }
        let data_type = match is_top && json["type"] == "uuid" {
            true => {
                limits.unwritable = Some(format!("the type uuid of `{name}`"));
                DataType::String
            }
            false => data_type(&json["type"], name, &mut nested, limits),
        };
        let field = with_ids(Field::new(name, data_type, json["required"] != true), int(&json["id"]), nested);
        json["doc"].as_str().into_iter().fold(field, Field::with_comment)
    };
    fields(json).iter().map(field).collect()
}

fn data_type(json: &Value, column: &str, nested: &mut Vec<i32>, limits: &mut Limits) -> DataType {
    let mut part = |name: &str| {
        nested.push(int(&json[format!("{name}-id")]));
        Box::new(data_type(&json[name], column, nested, limits))
    };
    let name = match (json.as_str(), json["type"].as_str()) {
        (_, Some("struct")) => return DataType::Struct(struct_fields(json, false, limits)),
        (_, Some("list")) => {
            return DataType::Array {
                element: part("element"),
                contains_null: json["element-required"] != true,
            };
        }
        (_, Some("map")) => {
            return DataType::Map {
                key: part("key"),
                value: part("value"),
                value_contains_null: json["value-required"] != true,
            };
        }
        (name, other) => name.or(other).unwrap_or_default(),
    };
    let (limit, data_type) = match primitive(name) {
        Some(data_type) => return data_type,
        None if name == "time" => (&mut limits.unwritable, DataType::Time { precision: 6 }),
        None if name.starts_with("fixed") => (&mut limits.unwritable, DataType::Binary),
        None => (&mut limits.unreadable, DataType::Null),
    };
    *limit = Some(format!("the type {name} of `{column}`"));
    data_type
}

fn primitive(name: &str) -> Option<DataType> {
    let decimal = || {
        let (precision, scale) = name.strip_prefix("decimal(")?.strip_suffix(')')?.split_once(',')?;
        let precision = precision.trim().parse().ok().filter(|precision| (1..=38).contains(precision))?;
        Some(DataType::Decimal { precision, scale: scale.trim().parse().ok()? })
    };
    PLAIN.into_iter().find(|(own, _)| *own == name).map(|(_, data_type)| data_type).or_else(decimal)
}

/// The types of plain columns and fields of structs, by id. Of schemas that disagree the last counts.
pub fn primitive_types(schemas: &[Value]) -> HashMap<i32, DataType> {
    fn add(json: &Value, types: &mut HashMap<i32, DataType>) {
        for field in fields(json) {
            types.extend(
                field["type"].as_str().and_then(primitive).map(|data_type| (int(&field["id"]), data_type)),
            );
            add(&field["type"], types);
        }
    }
    let mut types = HashMap::new();
    schemas.iter().for_each(|schema| add(schema, &mut types));
    types
}

pub fn column(schema: &Value, id: i32) -> Option<&Value> {
    fields(schema).iter().find(|field| int(&field["id"]) == id)
}

/// Iceberg has no small integers and no lengths.
pub fn stored_columns(mut columns: Vec<Field>) -> Vec<Field> {
    each_type(&mut columns, &mut |part| match part {
        DataType::Byte | DataType::Short => *part = DataType::Integer,
        DataType::Char(_) | DataType::VarChar(_) => *part = DataType::String,
        _ => {}
    });
    columns
}

/// A struct of these fields.
pub fn json(columns: &[Field]) -> Result<Value> {
    let field = |field: &Field| {
        let data_type = type_json(&field.data_type, &field.name, &mut nested_ids(field).into_iter())?;
        let mut json =
            json!({ "id": id_of(field), "name": field.name, "required": !field.nullable, "type": data_type });
        if let Some(comment) = field.comment() {
            json["doc"] = comment.into();
        }
        Ok(json)
    };
    Ok(json!({ "type": "struct", "fields": columns.iter().map(field).collect::<Result<Vec<_>>>()? }))
}

fn type_json(data_type: &DataType, column: &str, ids: &mut std::vec::IntoIter<i32>) -> Result<Value> {
    let mut part =
        |data_type: &DataType| Ok::<_, Condition>((ids.next(), type_json(data_type, column, ids)?));
    Ok(match data_type {
        DataType::Struct(fields) if !fields.is_empty() => json(fields)?,
        DataType::Array { element, contains_null } => {
            let (id, element) = part(element)?;
            json!({ "type": "list", "element-id": id, "element": element, "element-required": !contains_null })
        }
        DataType::Map { key, value, value_contains_null } => {
            let ((key_id, key), (value_id, value)) = (part(key)?, part(value)?);
            json!({ "type": "map", "key-id": key_id, "key": key, "value-id": value_id, "value": value, "value-required": !value_contains_null })
        }
        DataType::Decimal { precision, scale } => format!("decimal({precision}, {scale})").into(),
        other => match PLAIN.iter().find(|(_, own)| own == other) {
            Some((name, _)) => (*name).into(),
            None => {
                return Err(Condition::unsupported(format!(
                    "the type {} of `{column}` in an Iceberg table",
                    other.sql()
                ))
                .instead("a cast"));
            }
        },
    })
}
