//! Spark's type for an Avro schema, and the other way round.

use super::schema::{AvroKind, AvroType};
use firesteel_spark_tree::{Condition, DataType, Field};
use serde_json::{Value, json};

/// With `stable_prefix`, the members of a union are named after their types.
pub fn spark_type(schema: &AvroType, stable_prefix: Option<&str>) -> DataType {
    let inner = |schema| spark_type(schema, stable_prefix);
    match &schema.kind {
        _ if let Some(logical) = &schema.logical => logical.clone(),
        AvroKind::Null => DataType::Null,
        AvroKind::Boolean => DataType::Boolean,
        AvroKind::Int => DataType::Integer,
        AvroKind::Long => DataType::Long,
        AvroKind::Float => DataType::Float,
        AvroKind::Double => DataType::Double,
        AvroKind::Bytes | AvroKind::Fixed(_) => DataType::Binary,
        AvroKind::String | AvroKind::Enum { .. } => DataType::String,
        AvroKind::Array(item) => {
            DataType::Array { element: inner(item).into(), contains_null: item.is_nullable() }
        }
        AvroKind::Map(value) => DataType::Map {
            key: DataType::String.into(),
            value: inner(value).into(),
            value_contains_null: value.is_nullable(),
        },
        AvroKind::Record(fields) => DataType::Struct(
            fields
                .iter()
                .map(|field| Field::new(&field.name, inner(&field.schema), field.schema.is_nullable()))
                .collect(),
        ),
        AvroKind::Union(_) if let Some(widest) = schema.widest() => inner(widest),
        AvroKind::Union(_) => {
            let members = schema.members().enumerate().map(|(at, member)| {
                let name = stable_prefix
                    .map_or_else(|| format!("member{at}"), |prefix| format!("{prefix}{}", member.name));
                Field::new(&name, inner(member), true)
            });
            DataType::Struct(members.collect())
        }
    }
}

/// It has no names of records, since a single value is written without its schema.
pub fn avro_type(data_type: &DataType, is_nullable: bool) -> Result<Value, Condition> {
    let own = match data_type {
        DataType::Null => return Ok(json!("null")),
        DataType::UserDefined(own) => return avro_type(&own.stored, is_nullable),
        DataType::Boolean | DataType::Float | DataType::Double => json!(data_type.simple_string()),
        DataType::Byte
        | DataType::Short
        | DataType::Integer
        | DataType::Date
        | DataType::YearMonthInterval { .. } => json!("int"),
        DataType::Long | DataType::DayTimeInterval { .. } => json!("long"),
        DataType::Timestamp => json!({"type": "long", "logicalType": "timestamp-micros"}),
        DataType::TimestampNtz => json!({"type": "long", "logicalType": "local-timestamp-micros"}),
        DataType::String | DataType::Char(_) | DataType::VarChar(_) => json!("string"),
        DataType::Binary => json!("bytes"),
        DataType::Decimal { precision, scale } => {
            let size = (crate::cast::pow10((*precision).into()).ilog2() + 2).div_ceil(8);
            json!({"type": "fixed", "size": size, "logicalType": "decimal", "precision": precision, "scale": scale})
        }
        DataType::Array { element, contains_null } => {
            json!({"type": "array", "items": avro_type(element, *contains_null)?})
        }
        DataType::Map { key, value, value_contains_null } if crate::coerce::is_text(key) => {
            json!({"type": "map", "values": avro_type(value, *value_contains_null)?})
        }
        DataType::Struct(fields) => {
            let field = |field: &Field| {
                Ok(json!({"name": field.name, "type": avro_type(&field.data_type, field.nullable)?}))
            };
            json!({"type": "record", "fields": fields.iter().map(field).collect::<Result<Vec<_>, Condition>>()?})
        }
        other => return Err(Condition::unsupported(format!("{} in Avro", other.sql()))),
    };
    Ok(if is_nullable { json!([own, "null"]) } else { own })
}
