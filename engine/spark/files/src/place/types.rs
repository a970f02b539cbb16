//! Which type a partition column has: the narrowest that all its directories fit.

use crate::instants;
use datafusion::scalar::ScalarValue;
use firesteel_spark_functions::formats::numbers;
use firesteel_spark_functions::time::parse;
use firesteel_spark_functions::time::zone::Zone;
use firesteel_spark_tree::DataType;

/// Of all values of a column that are not NULL.
pub fn common<'a>(values: impl Iterator<Item = &'a str>, infers_ntz: bool) -> DataType {
    match values.map(of).fold(DataType::Null, wider) {
        DataType::Timestamp if infers_ntz => DataType::TimestampNtz,
        other => other,
    }
}

fn of(text: &str) -> DataType {
    if text.parse::<i32>().is_ok() {
        return DataType::Integer;
    }
    if text.parse::<i64>().is_ok() {
        return DataType::Long;
    }
    if let Some((_, precision)) = without_fraction(text) {
        return DataType::Decimal { precision, scale: 0 };
    }
    if numbers::double(text).is_some() {
        return DataType::Double;
    }
    match text.len() {
        10 if instants::plain_date(text).is_some() => DataType::Date,
        19.. if text.as_bytes()[10] == b' ' && is_plain_timestamp(text) => DataType::Timestamp,
        _ => DataType::String,
    }
}

/// The value and precision of a number whose scale is not positive, such as `5.` or `1.5E3`. Spark infers decimals for these only.
fn without_fraction(text: &str) -> Option<(i128, u8)> {
    let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    if !fraction.bytes().all(|b| b.is_ascii_digit()) {
        return None;
    }
    let zeros = exponent.parse::<u32>().ok()?.checked_sub(u32::try_from(fraction.len()).ok()?)?;
    let unscaled = format!("{whole}{fraction}").parse::<i128>().ok()?;
    let precision = (unscaled.unsigned_abs().checked_ilog10().unwrap_or(0) + 1).checked_add(zeros)?;
    (precision <= 38).then(|| (unscaled * 10_i128.pow(zeros), precision as u8))
}

/// `2024-01-05 10:11:12` and perhaps a fraction.
fn is_plain_timestamp(text: &str) -> bool {
    let shape = text.bytes().take(19).map(|b| if b.is_ascii_digit() { b'0' } else { b });
    shape.eq(*b"0000-00-00 00:00:00")
        && text[19..].strip_prefix('.').map_or(text.len() == 19, |f| f.bytes().all(|b| b.is_ascii_digit()))
        && parse::timestamp(text).is_some()
}

fn wider(one: DataType, other: DataType) -> DataType {
    use DataType::{Date, Decimal, Double, Integer, Long, Null, Timestamp};
    match (one, other) {
        (one, other) if one == other => one,
        (Null, other) | (other, Null) => other,
        (Integer, Long) | (Long, Integer) => Long,
        (Integer, Double) | (Double, Integer) => Double,
        (Integer, Decimal { precision, .. }) | (Decimal { precision, .. }, Integer) => {
            Decimal { precision: precision.max(10), scale: 0 }
        }
        (Long, Decimal { precision, .. }) | (Decimal { precision, .. }, Long) => {
            Decimal { precision: precision.max(20), scale: 0 }
        }
        (Decimal { precision: one, .. }, Decimal { precision: other, .. }) => {
            Decimal { precision: one.max(other), scale: 0 }
        }
        (Date, Timestamp) | (Timestamp, Date) => Timestamp,
        // Nothing else has a type that keeps every value.
        _ => DataType::String,
    }
}

/// What a directory's text is as a value of this type; `None` if it is none.
pub fn value(text: Option<&str>, data_type: &DataType, zone: &Zone) -> Option<ScalarValue> {
    let arrow = firesteel_spark_functions::arrow_type(data_type);
    let Some(text) = text else { return ScalarValue::try_new_null(&arrow).ok() };
    let value = match data_type {
        DataType::String | DataType::Char(_) | DataType::VarChar(_) => ScalarValue::from(text),
        // No other type has a value without characters.
        _ if text.is_empty() => return ScalarValue::try_new_null(&arrow).ok(),
        DataType::Date => ScalarValue::Date32(Some(parse::date(text)?)),
        DataType::Timestamp => {
            let micros = parse::timestamp(text)?.instant(zone);
            ScalarValue::TimestampMicrosecond(Some(micros), Some("UTC".into()))
        }
        DataType::TimestampNtz => {
            ScalarValue::TimestampMicrosecond(Some(parse::timestamp(text)?.local), None)
        }
        DataType::Decimal { .. } => {
            let plain =
                without_fraction(text).map_or_else(|| text.to_owned(), |(value, _)| value.to_string());
            ScalarValue::try_from_string(plain, &arrow).ok()?
        }
        _ => ScalarValue::try_from_string(text.to_owned(), &arrow).ok()?,
    };
    (!value.is_null()).then_some(value)
}
