//! A column of a database, as Spark's type.

use arrow::datatypes::{DataType as Arrow, Field as ArrowField, Schema, SchemaRef, TimeUnit};
use firesteel_types::DataType;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::sync::Arc;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Column {
    pub name: String,
    #[serde(serialize_with = "as_json", deserialize_with = "from_json")]
    pub data_type: DataType,
    /// What a `SELECT` lists to get it.
    pub select: String,
    /// PostgreSQL's OID of what `select` gives, or of its elements.
    pub wire_type: u32,
    pub comparison: Comparison,
}

/// Whether the database compares a column's values as the engine compares what is read from it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Comparison {
    Same,
    /// Stored as wall clock times, read as instants.
    LocalTime,
    /// Text with an equality of its own, such as `citext`.
    Collated,
    /// Read as text, and compared with a text that the server parses: `uuid`, an enum.
    Parsed,
    /// Only `IS NULL` means the same.
    NullsOnly,
    Different,
}

fn as_json<S: Serializer>(data_type: &DataType, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&data_type.json())
}

fn from_json<'d, D: Deserializer<'d>>(deserializer: D) -> Result<DataType, D::Error> {
    DataType::from_json(&String::deserialize(deserializer)?).map_err(serde::de::Error::custom)
}

/// The engine's type, for those that databases have.
pub fn arrow_type(data_type: &DataType) -> Arrow {
    match data_type {
        DataType::Boolean => Arrow::Boolean,
        DataType::Byte => Arrow::Int8,
        DataType::Short => Arrow::Int16,
        DataType::Integer => Arrow::Int32,
        DataType::Long => Arrow::Int64,
        DataType::Float => Arrow::Float32,
        DataType::Double => Arrow::Float64,
        DataType::Decimal { precision, scale } => Arrow::Decimal128(*precision, *scale),
        DataType::String | DataType::Char(_) | DataType::VarChar(_) => Arrow::Utf8,
        DataType::Binary => Arrow::Binary,
        DataType::Date => Arrow::Date32,
        DataType::Time { .. } => Arrow::Time64(TimeUnit::Nanosecond),
        DataType::Timestamp => Arrow::Timestamp(TimeUnit::Microsecond, Some("UTC".into())),
        DataType::TimestampNtz => Arrow::Timestamp(TimeUnit::Microsecond, None),
        DataType::Array { element, .. } => {
            Arrow::List(Arc::new(ArrowField::new("item", arrow_type(element), true)))
        }
        _ => Arrow::Null,
    }
}

pub fn schema<'c>(columns: impl IntoIterator<Item = (&'c str, &'c DataType)>) -> SchemaRef {
    let field = |(name, data_type)| ArrowField::new(name, arrow_type(data_type), true);
    Arc::new(Schema::new(columns.into_iter().map(field).collect::<Vec<_>>()))
}

pub fn is_text(data_type: &DataType) -> bool {
    matches!(data_type, DataType::String | DataType::Char(_) | DataType::VarChar(_))
}

/// As Spark bounds a decimal of more than 38 digits: it keeps those before the point.
pub fn decimal(precision: i32, scale: i32) -> DataType {
    let (precision, scale) = if scale < 0 { (precision - scale, 0) } else { (precision.max(scale), scale) };
    let scale = if precision > 38 { (scale - (precision - 38)).max(0) } else { scale };
    DataType::Decimal { precision: precision.clamp(1, 38) as u8, scale: scale as i8 }
}

/// What the settings and options say of types.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct TypeOptions {
    pub prefers_ntz: bool,
    pub has_time_type: bool,
    /// MySQL's `tinyInt1isBit=false`.
    pub tinyint_is_number: bool,
    /// MySQL's `zeroDateTimeBehavior=CONVERT_TO_NULL`.
    pub zero_date_is_null: bool,
}

impl TypeOptions {
    /// Of a column that has no time zone.
    pub fn timestamp(self) -> (DataType, Comparison) {
        match self.prefers_ntz {
            true => (DataType::TimestampNtz, Comparison::Same),
            false => (DataType::Timestamp, Comparison::LocalTime),
        }
    }

    /// Of a time of day.
    pub fn time(self, precision: u8) -> DataType {
        if self.has_time_type { DataType::Time { precision } } else { self.timestamp().0 }
    }
}
