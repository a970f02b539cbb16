//! Spark's type for a Protobuf message.

use super::{DURATION, TIMESTAMP, is_wrapper};
use crate::binary::{DEPTH_MAX, TYPES_MAX, flag};
use firesteel_spark_tree::{Condition, DataType, Field, Options};
use prost_reflect::{Cardinality, FieldDescriptor, Kind, MessageDescriptor};

const RECURSION_MAX: usize = 10;

pub fn spark_type(message: &MessageDescriptor, options: &Options) -> Result<DataType, Condition> {
    let mut converter = TypeConverter { options, enclosing: Vec::new(), types: 0 };
    Ok(converter.message(message)?.unwrap_or(DataType::Struct(Vec::new())))
}

/// `None` stands for what is left out: empty messages, and recursion beyond its limit.
struct TypeConverter<'a> {
    options: &'a Options,
    enclosing: Vec<MessageDescriptor>,
    types: usize,
}

impl TypeConverter<'_> {
    fn message(&mut self, message: &MessageDescriptor) -> Result<Option<DataType>, Condition> {
        let depth = self.enclosing.iter().filter(|own| *own == message).count();
        match self.options.get("recursive.fields.max.depth").and_then(|limit| limit.parse().ok()) {
            _ if depth == 0 => {}
            Some(limit @ 1..=RECURSION_MAX) if depth >= limit => return Ok(None),
            Some(1..=RECURSION_MAX) => {}
            _ => {
                let message = format!(
                    "{} is recursive; set recursive.fields.max.depth to 1 to {RECURSION_MAX}",
                    message.name()
                );
                return Err(Condition::new("RECURSIVE_PROTOBUF_SCHEMA", "42K0G", message));
            }
        }

        self.enclosing.push(message.clone());
        let mut fields = Vec::new();
        // In the order of their declaration, not of their numbers.
        for field in message
            .descriptor_proto()
            .field
            .iter()
            .filter_map(|field| message.get_field_by_name(field.name()))
        {
            fields.extend(
                self.field(&field)?
                    .map(|own| Field::new(field.name(), own, field.cardinality() != Cardinality::Required)),
            );
        }
        self.enclosing.pop();

        if fields.is_empty() && flag(self.options, "retain.empty.message.types")? {
            fields.push(Field::new("__dummy_field_in_empty_struct", DataType::String, true));
        }
        Ok((!fields.is_empty()).then_some(DataType::Struct(fields)))
    }

    fn field(&mut self, field: &FieldDescriptor) -> Result<Option<DataType>, Condition> {
        self.types += 1;
        if self.types > TYPES_MAX || self.enclosing.len() > DEPTH_MAX {
            return Err(Condition::unsupported("a message of so many types")
                .instead("a lower recursive.fields.max.depth"));
        }

        Ok(match field.kind() {
            Kind::Message(entry) if field.is_map() => {
                let parts = self
                    .field(&entry.map_entry_key_field())?
                    .zip(self.field(&entry.map_entry_value_field())?);
                parts.map(|(key, value)| DataType::Map {
                    key: key.into(),
                    value: value.into(),
                    value_contains_null: false,
                })
            }
            kind if field.is_list() => {
                self.kind(kind)?.map(|item| DataType::Array { element: item.into(), contains_null: false })
            }
            kind => self.kind(kind)?,
        })
    }

    fn kind(&mut self, kind: Kind) -> Result<Option<DataType>, Condition> {
        let is_on = |name| flag(self.options, name);
        Ok(Some(match kind {
            Kind::Uint32 if is_on("upcast.unsigned.ints")? => DataType::Long,
            Kind::Uint64 if is_on("upcast.unsigned.ints")? => DataType::Decimal { precision: 20, scale: 0 },
            Kind::Int32 | Kind::Uint32 | Kind::Sint32 | Kind::Fixed32 | Kind::Sfixed32 => DataType::Integer,
            Kind::Int64 | Kind::Uint64 | Kind::Sint64 | Kind::Fixed64 | Kind::Sfixed64 => DataType::Long,
            Kind::Float => DataType::Float,
            Kind::Double => DataType::Double,
            Kind::Bool => DataType::Boolean,
            Kind::Bytes => DataType::Binary,
            Kind::Enum(_) if is_on("enums.as.ints")? => DataType::Integer,
            Kind::String | Kind::Enum(_) => DataType::String,
            Kind::Message(message) => {
                match (message.full_name(), message.get_field(1).map(|value| value.kind())) {
                    (TIMESTAMP, _) => DataType::Timestamp,
                    (DURATION, _) => DataType::from_ddl("INTERVAL DAY TO SECOND")?,
                    ("google.protobuf.Any", _) if is_on("convert.any.fields.to.json")? => {
                        return Err(Condition::unsupported("convert.any.fields.to.json")
                            .instead("from_protobuf of the field value"));
                    }
                    (_, Some(value))
                        if is_wrapper(&message)
                            && value.as_message().is_none()
                            && is_on("unwrap.primitive.wrapper.types")? =>
                    {
                        return self.kind(value);
                    }
                    _ => return self.message(&message),
                }
            }
        }))
    }
}
