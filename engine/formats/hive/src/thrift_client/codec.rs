//! Between Thrift's values and JSON. An unknown field is kept as its bytes, under the name `#ID`.

use serde::Deserialize;
use serde_json::{Map, Value};
use thrift::protocol::{
    TBinaryInputProtocol, TBinaryOutputProtocol, TFieldIdentifier, TInputProtocol, TListIdentifier,
    TMapIdentifier, TOutputProtocol, TType, field_id,
};
use thrift::{ProtocolErrorKind, Result, new_protocol_error};

const DEPTH_MAX: usize = 32;

/// The id, the name and the type.
type Field = (i16, &'static str, Type);

#[derive(Clone, Copy)]
pub enum Type {
    Bool,
    I16,
    I32,
    I64,
    Text,
    TextMap,
    List(&'static Type),
    Struct(&'static [Field]),
}

fn invalid(why: impl ToString) -> thrift::Error {
    new_protocol_error(ProtocolErrorKind::InvalidData, why.to_string())
}

impl Type {
    fn on_wire(self) -> TType {
        match self {
            Self::Bool => TType::Bool,
            Self::I16 => TType::I16,
            Self::I32 => TType::I32,
            Self::I64 => TType::I64,
            Self::Text => TType::String,
            Self::TextMap => TType::Map,
            Self::List(_) => TType::List,
            Self::Struct(_) => TType::Struct,
        }
    }

    /// In the binary protocol, only a struct has a mark at its end.
    pub fn read(self, found: TType, input: &mut dyn TInputProtocol) -> Result<Value> {
        if found != self.on_wire() {
            return Err(invalid(format!("{found} in the place of {}", self.on_wire())));
        }

        Ok(match self {
            Self::Bool => input.read_bool()?.into(),
            Self::I16 => input.read_i16()?.into(),
            Self::I32 => input.read_i32()?.into(),
            Self::I64 => input.read_i64()?.into(),
            Self::Text => input.read_string()?.into(),
            Self::TextMap => (0..input.read_map_begin()?.size)
                .map(|_| Ok((input.read_string()?, input.read_string()?)))
                .collect::<Result<_>>()?,
            Self::List(element) => {
                let list = input.read_list_begin()?;
                (0..list.size).map(|_| element.read(list.element_type, input)).collect::<Result<_>>()?
            }
            Self::Struct(fields) => read_struct(fields, input)?.into(),
        })
    }

    pub fn write_field(self, id: i16, value: &Value, output: &mut dyn TOutputProtocol) -> Result<()> {
        output.write_field_begin(&TFieldIdentifier::new("", self.on_wire(), id))?;
        self.write(value, output)
    }

    fn write(self, value: &Value, output: &mut dyn TOutputProtocol) -> Result<()> {
        match (self, value) {
            (Self::Bool, Value::Bool(value)) => output.write_bool(*value),
            (Self::I16, _) if let Some(number) = value.as_i64() => output.write_i16(number as i16),
            // The model has times as Glue does, with a fraction.
            (Self::I32, _) if let Some(number) = value.as_f64() => output.write_i32(number as i32),
            (Self::I64, _) if let Some(number) = value.as_i64() => output.write_i64(number),
            (Self::Text, Value::String(text)) => output.write_string(text),
            (Self::TextMap, Value::Object(entries)) => {
                output.write_map_begin(&TMapIdentifier::new(
                    TType::String,
                    TType::String,
                    entries.len() as i32,
                ))?;
                entries.iter().try_for_each(|(key, value)| {
                    output.write_string(key).and_then(|()| Self::Text.write(value, output))
                })
            }
            (Self::List(element), Value::Array(items)) => {
                output.write_list_begin(&TListIdentifier::new(element.on_wire(), items.len() as i32))?;
                items.iter().try_for_each(|item| element.write(item, output))
            }
            (Self::Struct(fields), Value::Object(values)) => write_struct(fields, values, output),
            _ => Err(invalid(format!("an argument is no {}", self.on_wire()))),
        }
    }
}

pub fn next_field(input: &mut dyn TInputProtocol) -> Result<Option<TFieldIdentifier>> {
    Ok(Some(input.read_field_begin()?).filter(|field| field.field_type != TType::Stop))
}

fn read_struct(fields: &[Field], input: &mut dyn TInputProtocol) -> Result<Map<String, Value>> {
    let mut values = Map::new();
    while let Some(field) = next_field(input)? {
        let id = field_id(&field)?;
        if let Some((_, name, own)) = fields.iter().find(|(known, ..)| *known == id) {
            values.insert((*name).to_owned(), own.read(field.field_type, input)?);
        } else {
            let mut bytes = Vec::new();
            copy_field(&field, input, &mut TBinaryOutputProtocol::new(&mut bytes, true), 0)?;
            values.insert(format!("#{id}"), bytes.into());
        }
    }
    Ok(values)
}

fn write_struct(
    fields: &[Field],
    values: &Map<String, Value>,
    output: &mut dyn TOutputProtocol,
) -> Result<()> {
    for (name, value) in values {
        if let Some((id, _, own)) = fields.iter().find(|(_, known, _)| known == name) {
            own.write_field(*id, value, output)?;
        } else {
            let bytes = Vec::<u8>::deserialize(value).map_err(invalid)?;
            let mut kept = TBinaryInputProtocol::new(&bytes[..], true);
            copy_field(&kept.read_field_begin()?, &mut kept, output, 0)?;
        }
    }
    output.write_field_stop()
}

fn copy_field(
    field: &TFieldIdentifier,
    input: &mut dyn TInputProtocol,
    output: &mut dyn TOutputProtocol,
    depth: usize,
) -> Result<()> {
    output.write_field_begin(field)?;
    copy(field.field_type, input, output, depth)
}

fn copy(
    found: TType,
    input: &mut dyn TInputProtocol,
    output: &mut dyn TOutputProtocol,
    depth: usize,
) -> Result<()> {
    match found {
        _ if depth > DEPTH_MAX => Err(invalid("a value is nested too deeply")),
        TType::Bool | TType::I08 => output.write_i8(input.read_i8()?),
        TType::I16 => output.write_i16(input.read_i16()?),
        TType::I32 => output.write_i32(input.read_i32()?),
        TType::I64 | TType::Double => output.write_i64(input.read_i64()?),
        TType::String => output.write_bytes(&input.read_bytes()?),
        TType::List | TType::Set => {
            let list = input.read_list_begin()?;
            output.write_list_begin(&list)?;
            (0..list.size).try_for_each(|_| copy(list.element_type, input, output, depth + 1))
        }
        TType::Map => {
            let map = input.read_map_begin()?;
            output.write_map_begin(&map)?;
            let mut parts = (0..map.size).flat_map(|_| [map.key_type, map.value_type]).flatten();
            parts.try_for_each(|part| copy(part, input, output, depth + 1))
        }
        TType::Struct => {
            while let Some(field) = next_field(input)? {
                copy_field(&field, input, output, depth + 1)?;
            }
            output.write_field_stop()
        }
        other => Err(invalid(format!("a value of the type {other}"))),
    }
}
