//! Spark's types to and from Arrow's.

use arrow::datatypes::{
    DataType as Arrow, Field as ArrowField, Fields, IntervalUnit as ArrowInterval, TimeUnit,
};
use firesteel_spark_tree::{Condition, DataType, Field, IntervalUnit};
use std::sync::Arc;

pub const YEAR_MONTH: DataType =
    DataType::YearMonthInterval { from: IntervalUnit::Year, to: IntervalUnit::Month };
pub const DAY_TIME: DataType =
    DataType::DayTimeInterval { from: IntervalUnit::Day, to: IntervalUnit::Second };

/// How values of this type stand in plans. Whatever is inside lists, maps and structs may be NULL there, so that equal types of Spark's are
/// equal here; whether it can be NULL is known by the scope.
pub fn arrow_type(data_type: &DataType) -> Arrow {
    match data_type {
        DataType::Null => Arrow::Null,
        DataType::Boolean => Arrow::Boolean,
        DataType::Byte => Arrow::Int8,
        DataType::Short => Arrow::Int16,
        DataType::Integer => Arrow::Int32,
        DataType::Long => Arrow::Int64,
        DataType::Float => Arrow::Float32,
        DataType::Double => Arrow::Float64,
        DataType::Decimal { precision, scale } => Arrow::Decimal128(*precision, *scale),
        DataType::String | DataType::Collated(_) | DataType::Char(_) | DataType::VarChar(_) => Arrow::Utf8,
        DataType::Binary => Arrow::Binary,
        DataType::Date => Arrow::Date32,
        DataType::Time { .. } => Arrow::Time64(TimeUnit::Nanosecond),
        DataType::Timestamp => Arrow::Timestamp(TimeUnit::Microsecond, Some("UTC".into())),
        DataType::TimestampNtz => Arrow::Timestamp(TimeUnit::Microsecond, None),
        DataType::YearMonthInterval { .. } => Arrow::Interval(ArrowInterval::YearMonth),
        DataType::DayTimeInterval { .. } => Arrow::Duration(TimeUnit::Microsecond),
        DataType::CalendarInterval => Arrow::Interval(ArrowInterval::MonthDayNano),
        DataType::Array { element, .. } => list_of(arrow_type(element)),
        DataType::Map { key, value, .. } => {
            let key = ArrowField::new("key", arrow_type(key), false);
            let value = ArrowField::new("value", arrow_type(value), true);
            let entries = Arrow::Struct(Fields::from(vec![key, value]));
            Arrow::Map(Arc::new(ArrowField::new("entries", entries, false)), false)
        }
        DataType::Struct(fields) => {
            let field = |f: &Field| ArrowField::new(&f.name, arrow_type(&f.data_type), true);
            Arrow::Struct(fields.iter().map(field).collect())
        }
        DataType::UserDefined(own) => arrow_type(&own.stored),
        DataType::Variant => {
            let part = |name| ArrowField::new(name, Arrow::Binary, true);
            Arrow::Struct(Fields::from(vec![part("value"), part("metadata")]))
        }
    }
}

pub(crate) fn list_of(element: Arrow) -> Arrow {
    Arrow::List(Arc::new(ArrowField::new("item", element, true)))
}

/// What Spark calls values of this type, as it does when it reads files.
pub fn spark_type(data_type: &Arrow) -> Result<DataType, Condition> {
    let array = |element: &ArrowField| {
        let contains_null = element.is_nullable();
        Ok(DataType::Array { element: Box::new(spark_type(element.data_type())?), contains_null })
    };
    Ok(match data_type {
        Arrow::Null => DataType::Null,
        Arrow::Boolean => DataType::Boolean,
        Arrow::Int8 => DataType::Byte,
        Arrow::Int16 | Arrow::UInt8 => DataType::Short,
        Arrow::Int32 | Arrow::UInt16 => DataType::Integer,
        Arrow::Int64 | Arrow::UInt32 => DataType::Long,
        Arrow::UInt64 => DataType::Decimal { precision: 20, scale: 0 },
        Arrow::Float16 | Arrow::Float32 => DataType::Float,
        Arrow::Float64 => DataType::Double,
        Arrow::Decimal32(precision, scale)
        | Arrow::Decimal64(precision, scale)
        | Arrow::Decimal128(precision, scale) => DataType::Decimal { precision: *precision, scale: *scale },
        Arrow::Utf8 | Arrow::LargeUtf8 | Arrow::Utf8View => DataType::String,
        Arrow::Binary | Arrow::LargeBinary | Arrow::BinaryView | Arrow::FixedSizeBinary(_) => {
            DataType::Binary
        }
        Arrow::Date32 | Arrow::Date64 => DataType::Date,
        Arrow::Time32(_) | Arrow::Time64(_) => DataType::Time { precision: 6 },
        Arrow::Timestamp(_, Some(_)) => DataType::Timestamp,
        Arrow::Timestamp(_, None) => DataType::TimestampNtz,
        Arrow::Duration(_) => DAY_TIME,
        Arrow::Interval(ArrowInterval::YearMonth) => YEAR_MONTH,
        Arrow::Interval(_) => DataType::CalendarInterval,
        Arrow::List(element)
        | Arrow::LargeList(element)
        | Arrow::ListView(element)
        | Arrow::LargeListView(element)
        | Arrow::FixedSizeList(element, _) => array(element)?,
        Arrow::Map(entries, _) => match entries.data_type() {
            Arrow::Struct(fields) if fields.len() == 2 => DataType::Map {
                key: Box::new(spark_type(fields[0].data_type())?),
                value: Box::new(spark_type(fields[1].data_type())?),
                value_contains_null: fields[1].is_nullable(),
            },
            other => return Err(Condition::unsupported(format!("a map of {other}"))),
        },
        variant if crate::variant::is_variant(variant) => DataType::Variant,
        Arrow::Struct(fields) => {
            let field = |f: &Arc<ArrowField>| {
                Ok(Field {
                    name: f.name().clone(),
                    data_type: spark_type(f.data_type())?,
                    nullable: f.is_nullable(),
                    metadata: None,
                })
            };
            DataType::Struct(fields.iter().map(field).collect::<Result<_, Condition>>()?)
        }
        Arrow::Dictionary(_, values) => spark_type(values)?,
        Arrow::RunEndEncoded(_, values) => spark_type(values.data_type())?,
        other => return Err(Condition::unsupported(format!("the Arrow type {other}"))),
    })
}
