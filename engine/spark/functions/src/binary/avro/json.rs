//! Avro for a sync: a record as JSON, and the columns of its schema.

use super::decode::decode;
use super::schema::{AvroKind, AvroType};
use super::types::spark_type;
use crate::binary::datum::Datum;
use crate::json::quote;
use chrono::DateTime;
use firesteel_common::sync::{ColumnType, JsonPath};
use firesteel_sources::avro_encoding::Input;
use firesteel_spark_tree::DataType;
use num_bigint::{BigInt, Sign};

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

/// Of an unscaled value in two's complement, with any number of digits.
pub fn decimal_text(bytes: &[u8], scale: i32) -> Option<String> {
    /// Of PostgreSQL's largest `numeric`.
    const BYTES_MAX: usize = 64 << 10;
    let unscaled = (1..BYTES_MAX).contains(&bytes.len()).then(|| BigInt::from_signed_bytes_be(bytes))?;
    let scale = i16::try_from(scale).ok()?;
    let unscaled = unscaled * BigInt::from(10).pow(scale.min(0).unsigned_abs().into());
    let scale = usize::try_from(scale).unwrap_or(0);

    let mut digits = format!("{:01$}", unscaled.magnitude(), scale + 1);
    if scale > 0 {
        digits.insert(digits.len() - scale, '.');
    }
    if unscaled.sign() == Sign::Minus {
        digits.insert(0, '-');
    }
    Some(digits)
}

fn time_text(number: i64, logical: &DataType) -> Option<String> {
    let (micros, pattern) = match logical {
        DataType::Date => (number.saturating_mul(crate::time::DAY), "%Y-%m-%d"),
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
        (Datum::Bytes(bytes), ..)
            if let Some(digits) = schema.scale.and_then(|scale| decimal_text(bytes, scale)) =>
        {
            out.push_str(&digits)
        }
        (Datum::Bytes(bytes), ..) => quote(&data_encoding::BASE64.encode(bytes), out),
        (Datum::Text(text), ..) => quote(text, out),
        _ if schema.full_name == VARIABLE_DECIMAL
            && let [Datum::Long(scale), Datum::Bytes(bytes)] = value.parts()
            && let Some(digits) = decimal_text(bytes, (*scale).try_into().ok()?) =>
        {
            out.push_str(&digits)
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
