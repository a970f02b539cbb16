//! A Protobuf message as a value of the type that [`super::types`] has given it.

use crate::binary::datum::Datum;
use firesteel_spark_tree::DataType;
use prost_reflect::{Cardinality, DynamicMessage, Kind, ReflectMessage, Syntax, Value};

type Result<T> = std::result::Result<T, String>;

pub struct Decoder {
    /// Otherwise a zero that proto3 has not written is NULL.
    pub emits_defaults: bool,
}

impl Decoder {
    pub fn message(&self, message: &DynamicMessage, data_type: &DataType) -> Result<Datum> {
        match data_type {
            DataType::Struct(fields) => fields
                .iter()
                .map(|own| self.field(message, &own.name, &own.data_type))
                .collect::<Result<_>>()
                .map(Datum::Parts),
            DataType::Timestamp | DataType::DayTimeInterval { .. } => {
                let micros = || {
                    let seconds = message.get_field_by_number(1)?.as_i64()?;
                    seconds
                        .checked_mul(1_000_000)?
                        .checked_add((message.get_field_by_number(2)?.as_i32()? / 1000).into())
                };
                micros().map(Datum::Long).ok_or_else(|| "a time is too large".to_owned())
            }
            unwrapped => self.field(message, "value", unwrapped),
        }
    }

    fn field(&self, message: &DynamicMessage, name: &str, data_type: &DataType) -> Result<Datum> {
        let Some(field) = message.descriptor().get_field_by_name(name) else { return Ok(Datum::Null) };
        let has_value = match field.cardinality() {
            _ if message.has_field(&field) => true,
            Cardinality::Required => return Err(format!("the required field {name} is missing")),
            Cardinality::Repeated => true,
            Cardinality::Optional => {
                field.field_descriptor_proto().default_value.is_some()
                    || (self.emits_defaults && !field.supports_presence())
            }
        };
        if has_value {
            self.value(&message.get_field(&field), &field.kind(), data_type)
        } else {
            Ok(Datum::Null)
        }
    }

    fn value(&self, value: &Value, kind: &Kind, data_type: &DataType) -> Result<Datum> {
        Ok(match (value, kind, data_type) {
            (Value::Bool(truth), ..) => Datum::Boolean(*truth),
            (Value::EnumNumber(number), Kind::Enum(own), _) => match own.get_value(*number) {
                None if own.parent_file().syntax() == Syntax::Proto2 => {
                    return Err(format!("{} has no value {number}", own.name()));
                }
                _ if *data_type == DataType::Integer => Datum::Long((*number).into()),
                Some(known) => Datum::Text(known.name().to_owned()),
                None => Datum::Text(format!("UNKNOWN_ENUM_VALUE_{}_{number}", own.name())),
            },
            (Value::I32(number), ..) => Datum::Long((*number).into()),
            (Value::U32(number), ..) => Datum::Long((*number).into()),
            (Value::I64(number), ..) => Datum::Long(*number),
            (Value::U64(number), _, DataType::Long) => Datum::Long(number.cast_signed()),
            (Value::U64(number), ..) => Datum::Decimal((*number).into()),
            (Value::F32(number), ..) => Datum::Double((*number).into()),
            (Value::F64(number), ..) => Datum::Double(*number),
            (Value::String(text), ..) => Datum::Text(text.clone()),
            (Value::Bytes(bytes), ..) => Datum::Bytes(bytes.to_vec()),
            (Value::Message(message), ..) => self.message(message, data_type)?,
            (Value::List(items), _, DataType::Array { element, .. }) => {
                Datum::Parts(items.iter().map(|item| self.value(item, kind, element)).collect::<Result<_>>()?)
            }
            (
                Value::Map(entries),
                Kind::Message(entry),
                DataType::Map { key: key_type, value: value_type, .. },
            ) => {
                // The order in the message is lost, and that of a hash map differs between runs.
                let sorted = std::collections::BTreeMap::from_iter(entries);
                let value_kind = entry.map_entry_value_field().kind();
                let entries = sorted.into_iter().map(|(key, value)| {
                    Ok(Datum::Parts(vec![
                        self.value(&key.clone().into(), kind, key_type)?,
                        self.value(value, &value_kind, value_type)?,
                    ]))
                });
                Datum::Parts(entries.collect::<Result<_>>()?)
            }
            _ => return Err(format!("a value is no {}", data_type.sql())),
        })
    }
}
