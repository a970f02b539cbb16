//! One of Spark's values as a Protobuf message.

use super::{DURATION, TIMESTAMP, is_wrapper};
use crate::binary::datum::Datum;
use firesteel_spark_tree::DataType;
use prost_reflect::{Cardinality, DynamicMessage, FieldDescriptor, Kind, MessageDescriptor, Value};

type Result<T> = std::result::Result<T, String>;

pub fn message(
    value: &Datum,
    data_type: &DataType,
    descriptor: &MessageDescriptor,
) -> Result<DynamicMessage> {
    let mut message = DynamicMessage::new(descriptor.clone());
    let mut set = |name: &str, value: &Datum, data_type: &DataType| {
        let field = descriptor
            .get_field_by_name(name)
            .or_else(|| descriptor.fields().find(|own| own.name().eq_ignore_ascii_case(name)));
        match (field, value) {
            (None, _) => Err(format!("it has no field {name}")),
            (_, Datum::Null) => Ok(()),
            (Some(field), _) => {
                let value = converted(value, data_type, &field).map_err(|why| format!("{name}: {why}"))?;
                message
                    .try_set_field(&field, value)
                    .map_err(|_| format!("{name} takes no {}", data_type.sql()))
            }
        }
    };

    match (value, data_type, descriptor.full_name()) {
        (Datum::Long(micros), DataType::Timestamp, TIMESTAMP)
        | (Datum::Long(micros), DataType::DayTimeInterval { .. }, DURATION) => {
            // Spark writes whole milliseconds. Only the nanoseconds of a duration have a sign.
            let ms = micros.div_euclid(1000);
            let seconds = if *data_type == DataType::Timestamp { ms.div_euclid(1000) } else { ms / 1000 };
            set("seconds", &Datum::Long(seconds), &DataType::Long)?;
            set("nanos", &Datum::Long((ms - seconds * 1000) * 1_000_000), &DataType::Integer)?;
        }
        (_, DataType::Struct(fields), _) => fields
            .iter()
            .zip(value.parts())
            .try_for_each(|(own, value)| set(&own.name, value, &own.data_type))?,
        _ if is_wrapper(descriptor) => set("value", value, data_type)?,
        _ => return Err(format!("{} is no {}", data_type.sql(), descriptor.name())),
    }

    let missing = descriptor
        .fields()
        .find(|field| field.cardinality() == Cardinality::Required && !message.has_field(field));
    missing.map_or(Ok(message), |field| Err(format!("the required field {} is missing", field.name())))
}

fn converted(value: &Datum, data_type: &DataType, field: &FieldDescriptor) -> Result<Value> {
    use DataType as T;
    Ok(match (value, data_type, field.kind()) {
        (Datum::Null, ..) => return Err("it takes no NULL".to_owned()),
        (_, T::Array { element, .. }, _) => Value::List(
            value.parts().iter().map(|item| converted(item, element, field)).collect::<Result<_>>()?,
        ),
        (_, T::Map { key, value: item, .. }, Kind::Message(entry)) if field.is_map() => {
            let entries = value.parts().iter().map(|own| {
                let key = converted(own.part(0), key, &entry.map_entry_key_field())?
                    .into_map_key()
                    .ok_or("its keys have another type")?;
                Ok((key, converted(own.part(1), item, &entry.map_entry_value_field())?))
            });
            Value::Map(entries.collect::<Result<_>>()?)
        }
        (_, _, Kind::Message(descriptor)) => Value::Message(message(value, data_type, &descriptor)?),
        (Datum::Text(name), _, Kind::Enum(own)) => Value::EnumNumber(
            own.get_value_by_name(name)
                .ok_or_else(|| format!("{} has no value {name}", own.name()))?
                .number(),
        ),
        (Datum::Long(number), T::Integer, Kind::Enum(own)) => Value::EnumNumber(
            own.get_value(*number as i32)
                .ok_or_else(|| format!("{} has no value {number}", own.name()))?
                .number(),
        ),
        (Datum::Long(number), T::Byte | T::Short | T::Integer, Kind::Uint32 | Kind::Fixed32) => {
            Value::U32(*number as u32)
        }
        (Datum::Long(number), T::Byte | T::Short | T::Integer, _) => Value::I32(*number as i32),
        (Datum::Long(number), T::Long, Kind::Uint32) if let Ok(number) = u32::try_from(*number) => {
            Value::U32(number)
        }
        (Datum::Long(number), T::Long, Kind::Uint64 | Kind::Fixed64) => Value::U64(number.cast_unsigned()),
        (Datum::Long(number), T::Long, _) => Value::I64(*number),
        (Datum::Decimal(number), T::Decimal { scale: 0, .. }, _)
            if let Ok(number) = u64::try_from(*number) =>
        {
            Value::U64(number)
        }
        (Datum::Double(number), T::Float, _) => Value::F32(*number as f32),
        (Datum::Double(number), ..) => Value::F64(*number),
        (Datum::Boolean(truth), ..) => Value::Bool(*truth),
        (Datum::Text(text), ..) => Value::String(text.clone()),
        (Datum::Bytes(bytes), ..) => Value::Bytes(bytes.clone().into()),
        _ => return Err(format!("it does not take this {}", data_type.sql())),
    })
}
