//! Schema inference for documents.

use super::options::DocumentOptions;
use crate::coerce::{as_decimal, is_integral, is_number};
use crate::error::Result;
use crate::formats::numbers::Decimal;
use crate::formats::tape::Grammar;
use crate::json::Json;
use firesteel_spark_tree::{DataType, Field};

/// The type of a document; `scalar` gives those of its numbers, texts and booleans. Where there is only NULL, it is `Null`.
pub(super) fn type_of(json: &Json, scalar: &dyn Fn(&Json) -> Result<DataType>) -> Result<DataType> {
    Ok(match json {
        Json::Null => DataType::Null,
        Json::List(values) => {
            let element = values.iter().try_fold(DataType::Null, |found, value| {
                type_of(value, scalar).map(|next| merged(found, next))
            });
            array(element?)
        }
        Json::Object(fields) => {
            let field = |(name, value): &(std::borrow::Cow<'_, str>, Json)| {
                Ok(Field::new(name.as_ref(), type_of(value, scalar)?, true))
            };
            let mut fields = fields.iter().map(field).collect::<Result<Vec<_>>>()?;
            fields.sort_by(|a, b| a.name.cmp(&b.name));
            DataType::Struct(fields)
        }
        _ => scalar(json)?,
    })
}

/// The fields of all the texts that are JSON objects, as `spark.read.json` infers them.
pub fn json_fields<'a>(texts: impl Iterator<Item = &'a str>) -> Vec<Field> {
    let scalar = |json: &Json| {
        Ok(match json {
            Json::Number(digits) if digits.parse::<i64>().is_ok() => DataType::Long,
            Json::Number(digits) if digits.contains(['.', 'e', 'E']) => DataType::Double,
            Json::Number(digits) => decimal_type(digits).unwrap_or(DataType::Double),
            Json::Boolean(_) => DataType::Boolean,
            _ => DataType::String,
        })
    };
    let types = texts.filter_map(|text| type_of(&Json::parse_first(text, Grammar::DEFAULT)?.0, &scalar).ok());
    match canonical(
        types.filter(|one| matches!(one, DataType::Struct(_))).fold(DataType::Null, merged),
        false,
    ) {
        Some(DataType::Struct(fields)) => fields,
        _ => Vec::new(),
    }
}

/// With this option `schema_of_json` gives a line for each field of a record, which [`merge_raw_fields`] reads.
/// What is only NULL there has no type yet.
pub const RAW_FIELDS: &str = "firesteel raw fields";

/// `found` is `None` for a text that is no JSON. The result is `None` where that has to fail.
pub(super) fn raw_fields(found: Option<DataType>, options: &DocumentOptions) -> Option<String> {
    let record = found.map(|found| match found {
        DataType::Array { element, .. } => *element,
        other => other,
    });
    let fields = match (record, options.text("mode").unwrap_or_default().to_lowercase().as_str()) {
        (Some(DataType::Struct(fields)), _) => fields,
        (Some(DataType::Null), _) | (_, "dropmalformed") => Vec::new(),
        (_, "failfast") => return None,
        _ => vec![Field::new(options.corrupt_column(), DataType::String, true)],
    };

    Some(Vec::from_iter(fields.into_iter().map(|field| DataType::Struct(vec![field]).json())).join("\n"))
}

pub fn merge_raw_fields(lines: &str, drops_nulls: bool) -> DataType {
    let each = lines.lines().filter_map(|line| DataType::from_json(line).ok());
    let empty = || DataType::Struct(Vec::new());
    canonical(each.fold(empty(), merged), drops_nulls).unwrap_or_else(empty)
}

pub(super) fn array(element: DataType) -> DataType {
    DataType::Array { element: Box::new(element), contains_null: true }
}

/// The type of values of two types in one place: text, if nothing else holds both.
pub(super) fn merged(a: DataType, b: DataType) -> DataType {
    use DataType as T;
    match (a, b) {
        (a, b) if a == b => a,
        (T::Null, other) | (other, T::Null) => other,
        (a, b) if is_integral(&a) && is_integral(&b) => T::Long,
        (a, b) if is_number(&a) && is_number(&b) => {
            let decimal = as_decimal(&a).zip(as_decimal(&b)).and_then(|((p1, s1), (p2, s2))| {
                let scale = s1.max(s2);
                let precision = (p1 - s1 as u8).max(p2 - s2 as u8) + scale as u8;
                (precision <= 38).then_some(T::Decimal { precision, scale })
            });
            decimal.unwrap_or(T::Double)
        }
        (T::Date | T::TimestampNtz, T::Date | T::TimestampNtz) => T::TimestampNtz,
        (T::Date | T::TimestampNtz | T::Timestamp, T::Date | T::TimestampNtz | T::Timestamp) => T::Timestamp,
        (T::Array { element: a, .. }, T::Array { element: b, .. }) => array(merged(*a, *b)),
        (T::Struct(mut fields), T::Struct(others)) => {
            for other in others {
                match fields.iter_mut().find(|known| known.name == other.name) {
                    Some(known) => known.data_type = merged(known.data_type.clone(), other.data_type),
                    None => fields.push(other),
                }
            }
            fields.sort_by(|a, b| a.name.cmp(&b.name));
            T::Struct(fields)
        }
        _ => T::String,
    }
}

/// Without empty structs; what has only been NULL is text, or is dropped.
pub(super) fn canonical(data_type: DataType, drops_nulls: bool) -> Option<DataType> {
    match data_type {
        DataType::Null => (!drops_nulls).then_some(DataType::String),
        DataType::Array { element, .. } => canonical(*element, drops_nulls).map(array),
        DataType::Struct(fields) => {
            let kept =
                |field: Field| Some(Field::new(field.name, canonical(field.data_type, drops_nulls)?, true));
            let fields: Vec<_> =
                fields.into_iter().filter(|field| !field.name.is_empty()).filter_map(kept).collect();
            (!fields.is_empty()).then_some(DataType::Struct(fields))
        }
        other => Some(other),
    }
}

/// The decimal type of exactly this number.
pub(super) fn decimal_type(text: &str) -> Option<DataType> {
    let decimal = Decimal::read(text)?;
    let scale = decimal.scale.max(0).unsigned_abs();
    let precision = decimal.precision().saturating_add(decimal.scale.min(0).unsigned_abs()).max(scale);
    (precision <= 38).then_some(DataType::Decimal { precision: precision as u8, scale: scale as i8 })
}
