//! Types, there and back.

use super::{invalid, missing};
use crate::protocol::data_type::{self as kinds, Kind};
use crate::protocol::{self as wire};
use firesteel_spark_tree::{Condition, DataType, Field, IntervalUnit, UserDefined};

pub fn tree_type(data_type: &wire::DataType) -> Result<DataType, Condition> {
    let kind = data_type.kind.as_ref().ok_or_else(|| missing("DataType.kind"))?;
    let inner = |data_type: &Option<Box<wire::DataType>>| match data_type {
        Some(data_type) => tree_type(data_type),
        None => Err(missing("DataType")),
    };
    Ok(match kind {
        Kind::Null(_) => DataType::Null,
        Kind::Binary(_) => DataType::Binary,
        Kind::Boolean(_) => DataType::Boolean,
        Kind::Byte(_) => DataType::Byte,
        Kind::Short(_) => DataType::Short,
        Kind::Integer(_) => DataType::Integer,
        Kind::Long(_) => DataType::Long,
        Kind::Float(_) => DataType::Float,
        Kind::Double(_) => DataType::Double,
        Kind::Decimal(decimal) => {
            let (precision, scale) = (decimal.precision.unwrap_or(10), decimal.scale.unwrap_or(0));
            match (u8::try_from(precision), i8::try_from(scale)) {
                (Ok(precision @ 1..=38), Ok(scale)) if i32::from(scale) <= i32::from(precision) => {
                    DataType::Decimal { precision, scale }
                }
                _ => return Err(invalid(format!("decimal({precision},{scale}) is no type"))),
            }
        }
        Kind::String(text) if !text.collation.is_empty() => DataType::string_with_collation(&text.collation)?,
        Kind::String(_) => DataType::String,
        Kind::Char(char) => DataType::Char(length(char.length)?),
        Kind::VarChar(char) => DataType::VarChar(length(char.length)?),
        Kind::Date(_) => DataType::Date,
        Kind::Timestamp(_) => DataType::Timestamp,
        Kind::TimestampNtz(_) => DataType::TimestampNtz,
        Kind::CalendarInterval(_) => DataType::CalendarInterval,
        Kind::YearMonthInterval(interval) => DataType::YearMonthInterval {
            from: months_unit(interval.start_field.unwrap_or(0))?,
            to: months_unit(interval.end_field.or(interval.start_field).unwrap_or(1))?,
        },
        Kind::DayTimeInterval(interval) => DataType::DayTimeInterval {
            from: time_unit(interval.start_field.unwrap_or(0))?,
            to: time_unit(interval.end_field.or(interval.start_field).unwrap_or(3))?,
        },
        Kind::Array(array) => DataType::Array {
            element: Box::new(inner(&array.element_type)?.check_nestable()?),
            contains_null: array.contains_null,
        },
        Kind::Map(map) => DataType::Map {
            key: Box::new(inner(&map.key_type)?.check_nestable()?),
            value: Box::new(inner(&map.value_type)?.check_nestable()?),
            value_contains_null: map.value_contains_null,
        },
        Kind::Struct(fields) => DataType::Struct(fields.fields.iter().map(field).collect::<Result<_, _>>()?),
        Kind::Variant(_) => DataType::Variant,
        Kind::Time(time) => DataType::Time {
            precision: u8::try_from(time.precision.unwrap_or(6))
                .map_err(|_| invalid("a time's precision is 0 to 6"))?,
        },
        Kind::Udt(udt) => match (inner(&udt.sql_type)?, udt.python_class.clone()) {
            (stored, None) => stored,
            (stored, Some(python_class)) => DataType::UserDefined(Box::new(UserDefined {
                stored,
                python_class,
                jvm_class: udt.jvm_class.clone(),
                pickled_class: udt.serialized_python_class.clone(),
            })),
        },
        Kind::Unparsed(text) if text.data_type_string.starts_with('{') => {
            DataType::from_json(&text.data_type_string)?
        }
        Kind::Unparsed(text) => DataType::from_ddl(&text.data_type_string)?,
        Kind::Geometry(_) | Kind::Geography(_) => return Err(Condition::unsupported("a geographic type")),
        Kind::TimestampNtzNanos(_) | Kind::TimestampLtzNanos(_) => {
            return Err(Condition::unsupported("a timestamp with nanoseconds"));
        }
    })
}

fn field(field: &kinds::StructField) -> Result<Field, Condition> {
    let data_type = field.data_type.as_ref().ok_or_else(|| missing("DataType.StructField.data_type"))?;
    let data_type = tree_type(data_type)?;
    let field = Field {
        name: field.name.clone(),
        data_type: if data_type.collation().is_some() { data_type } else { data_type.check_nestable()? },
        nullable: field.nullable,
        metadata: field.metadata.clone().filter(|metadata| !matches!(metadata.trim(), "" | "{}")),
    };
    Ok(field.with_collation_in_metadata())
}

fn length(length: i32) -> Result<u32, Condition> {
    u32::try_from(length)
        .ok()
        .filter(|length| *length > 0)
        .ok_or_else(|| invalid("a text's length is 1 at least"))
}

const MONTHS: [IntervalUnit; 2] = [IntervalUnit::Year, IntervalUnit::Month];
const TIMES: [IntervalUnit; 4] =
    [IntervalUnit::Day, IntervalUnit::Hour, IntervalUnit::Minute, IntervalUnit::Second];

fn months_unit(number: i32) -> Result<IntervalUnit, Condition> {
    unit(&MONTHS, number)
}

fn time_unit(number: i32) -> Result<IntervalUnit, Condition> {
    unit(&TIMES, number)
}

fn unit(units: &[IntervalUnit], number: i32) -> Result<IntervalUnit, Condition> {
    let unit = usize::try_from(number).ok().and_then(|number| units.get(number));
    unit.copied().ok_or_else(|| invalid(format!("an interval has no unit {number}")))
}

/// A result's schema as clients are told it.
pub fn schema_to_wire(fields: &[Field]) -> wire::DataType {
    to_wire(&DataType::Struct(fields.to_vec()))
}

pub fn to_wire(data_type: &DataType) -> wire::DataType {
    let number = |units: &[IntervalUnit], unit: &IntervalUnit| {
        units.iter().position(|known| known == unit).and_then(|at| i32::try_from(at).ok())
    };
    let kind = match data_type {
        DataType::Null => Kind::Null(kinds::Null {}),
        DataType::Boolean => Kind::Boolean(kinds::Boolean {}),
        DataType::Byte => Kind::Byte(kinds::Byte {}),
        DataType::Short => Kind::Short(kinds::Short {}),
        DataType::Integer => Kind::Integer(kinds::Integer {}),
        DataType::Long => Kind::Long(kinds::Long {}),
        DataType::Float => Kind::Float(kinds::Float {}),
        DataType::Double => Kind::Double(kinds::Double {}),
        DataType::Decimal { precision, scale } => Kind::Decimal(kinds::Decimal {
            precision: Some(i32::from(*precision)),
            scale: Some(i32::from(*scale)),
        }),
        DataType::String => Kind::String(kinds::String { collation: String::new() }),
        DataType::Collated(collation) => {
            Kind::String(kinds::String { collation: collation.name().to_owned() })
        }
        DataType::Char(length) => Kind::Char(kinds::Char { length: signed(*length) }),
        DataType::VarChar(length) => Kind::VarChar(kinds::VarChar { length: signed(*length) }),
        DataType::Binary => Kind::Binary(kinds::Binary {}),
        DataType::Date => Kind::Date(kinds::Date {}),
        DataType::Time { precision } => Kind::Time(kinds::Time { precision: Some(i32::from(*precision)) }),
        DataType::Timestamp => Kind::Timestamp(kinds::Timestamp {}),
        DataType::TimestampNtz => Kind::TimestampNtz(kinds::TimestampNtz {}),
        DataType::YearMonthInterval { from, to } => Kind::YearMonthInterval(kinds::YearMonthInterval {
            start_field: number(&MONTHS, from),
            end_field: number(&MONTHS, to),
        }),
        DataType::DayTimeInterval { from, to } => Kind::DayTimeInterval(kinds::DayTimeInterval {
            start_field: number(&TIMES, from),
            end_field: number(&TIMES, to),
        }),
        DataType::CalendarInterval => Kind::CalendarInterval(kinds::CalendarInterval {}),
        DataType::Array { element, contains_null } => Kind::Array(Box::new(kinds::Array {
            element_type: Some(Box::new(to_wire(element))),
            contains_null: *contains_null,
        })),
        DataType::Map { key, value, value_contains_null } => Kind::Map(Box::new(kinds::Map {
            key_type: Some(Box::new(to_wire(key))),
            value_type: Some(Box::new(to_wire(value))),
            value_contains_null: *value_contains_null,
        })),
        DataType::Struct(fields) => Kind::Struct(kinds::Struct {
            fields: fields
                .iter()
                .map(|field| field.clone().with_collation_in_type())
                .map(|field| kinds::StructField {
                    name: field.name,
                    data_type: Some(to_wire(&field.data_type)),
                    nullable: field.nullable,
                    metadata: field.metadata,
                })
                .collect(),
        }),
        DataType::Variant => Kind::Variant(kinds::Variant {}),
        DataType::UserDefined(own) => Kind::Udt(Box::new(kinds::Udt {
            r#type: "udt".to_owned(),
            jvm_class: own.jvm_class.clone(),
            python_class: Some(own.python_class.clone()),
            serialized_python_class: own.pickled_class.clone(),
            sql_type: Some(Box::new(to_wire(&own.stored))),
        })),
    };
    wire::DataType { kind: Some(kind) }
}

fn signed(length: u32) -> i32 {
    i32::try_from(length).unwrap_or(i32::MAX)
}
