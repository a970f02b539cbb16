//! Avro for a sync: a record as JSON, and the columns of its schema.

use super::decode::{decode, unscaled};
use super::schema::{AvroKind, AvroType};
use super::types::spark_type;
use crate::binary::datum::Datum;
use crate::json::quote;
use arrow::datatypes::{Decimal128Type, DecimalType};
use chrono::DateTime;
use firesteel_common::sync::{ColumnType, JsonPath};
use firesteel_sources::avro_encoding::Input;
use firesteel_spark_tree::DataType;

/// Debezium's record of a scale and a value.
const VARIABLE_DECIMAL: &str = "io.debezium.data.VariableScaleDecimal";

pub fn sync_columns(schema: &AvroType, levels: u8) -> Vec<(JsonPath, ColumnType)> {
    let record = schema.widest().filter(|own| levels > 0 && own.full_name != VARIABLE_DECIMAL);
    let Some(AvroType { kind: AvroKind::Record(fields), .. }) = record else {
        let own = match spark_type(schema, None) {
            DataType::Integer => ColumnType::BigInt,
            DataType::Float => ColumnType::Double,
            other => other.sql().parse().unwrap_or(ColumnType::String),
        };
        return vec![(JsonPath(Vec::new()), own)];
    };

    let mut columns = Vec::new();
    for field in fields {
        for (mut path, data_type) in sync_columns(&field.schema, levels - 1) {
            path.0.insert(0, field.name.clone());
            columns.push((path, data_type));
        }
    }
    columns
}

/// `None` unless the bytes are exactly one value.
pub fn json_of(schema: &AvroType, bytes: &[u8]) -> Option<String> {
    let mut input = Input(bytes);
    let value = decode(&mut input, schema, schema).ok().filter(|_| input.0.is_empty())?;

    let mut out = String::new();
    print(&value, schema, &mut out).map(|()| out)
}

fn time_text(number: i64, logical: &DataType) -> Option<String> {
    let (micros, pattern) = match logical {
        DataType::Date => (number.checked_mul(crate::time::DAY)?, "%Y-%m-%d"),
        DataType::Timestamp => (number, "%Y-%m-%dT%H:%M:%S%.fZ"),
        DataType::TimestampNtz => (number, "%Y-%m-%dT%H:%M:%S%.f"),
        _ => return None,
    };
    // As a number it would be read in another unit.
    Some(
        DateTime::from_timestamp_micros(micros)
            .map_or_else(|| format!("{micros} us"), |time| time.format(pattern).to_string()),
    )
}

fn print(value: &Datum, schema: &AvroType, out: &mut String) -> Option<()> {
    match (value, &schema.kind, &schema.logical) {
        (Datum::Null, ..) => out.push_str("null"),
        (_, AvroKind::Union(_), _) => {
            let member = || value.parts().iter().zip(schema.members()).last();
            let (value, branch) = schema.widest().map(|widest| (value, widest)).or_else(member)?;
            print(value, branch, out)?;
        }
        (Datum::Boolean(truth), ..) => out.push_str(&truth.to_string()),
        (Datum::Long(number), _, Some(logical)) if let Some(text) = time_text(*number, logical) => {
            quote(&text, out)
        }
        (Datum::Long(number), ..) => out.push_str(&number.to_string()),
        (Datum::Double(number), ..) if !number.is_finite() => {
            quote(&number.to_string().replace("inf", "Infinity"), out)
        }
        (Datum::Double(number), AvroKind::Float, _) => out.push_str(&format!("{:?}", *number as f32)),
        (Datum::Double(number), ..) => out.push_str(&format!("{number:?}")),
        (Datum::Decimal(number), _, Some(DataType::Decimal { scale, .. })) => {
            out.push_str(&Decimal128Type::format_decimal(*number, u8::MAX, *scale))
        }
        (Datum::Bytes(bytes), ..) => quote(&data_encoding::BASE64.encode(bytes), out),
        (Datum::Text(text), ..) => quote(text, out),
        _ if schema.full_name == VARIABLE_DECIMAL
            && let [Datum::Long(scale @ 0..=38), Datum::Bytes(bytes)] = value.parts()
            && let Some(number) = unscaled(bytes) =>
        {
            out.push_str(&Decimal128Type::format_decimal(number, u8::MAX, *scale as i8))
        }
        (_, kind, _) => print_parts(value.parts(), kind, out)?,
    }
    Some(())
}

fn print_parts(parts: &[Datum], kind: &AvroKind, out: &mut String) -> Option<()> {
    let [open, close] = if let AvroKind::Array(_) = kind { ['[', ']'] } else { ['{', '}'] };
    out.push(open);
    for (at, part) in parts.iter().enumerate() {
        let (key, value, schema) = match (kind, part.parts()) {
            (AvroKind::Array(item), _) => (None, part, &**item),
            (AvroKind::Map(item), [Datum::Text(key), value]) => (Some(key), value, &**item),
            (AvroKind::Record(fields), _) => (Some(&fields[at].name), part, &fields[at].schema),
            _ => return None,
        };

        out.extend((at > 0).then_some(','));
        if let Some(key) = key {
            quote(key, out);
            out.push(':');
        }
        print(value, schema, out)?;
    }
    out.push(close);
    Some(())
}
