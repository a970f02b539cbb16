//! Schema inference for XML, where one element looks like an array of one, and a text like a struct of one.

use super::infer::{self, array, decimal_type, text_type};
use super::options::DocumentOptions;
use crate::error::Result;
use crate::json::Json;
use firesteel_spark_tree::{DataType, Field, Options};

pub(super) fn value_tag(options: &Options) -> &str {
    options.get("valuetag").map_or("_VALUE", String::as_str)
}

pub(super) fn type_of(json: &Json, options: &DocumentOptions) -> Result<DataType> {
    Ok(match json {
        Json::Null => DataType::Null,
        Json::List(values) => {
            let mut element = DataType::Null;
            for value in values {
                element = merged(element, type_of(value, options)?, value_tag(&options.all));
            }
            array(element)
        }
        Json::Object(members) => {
            let mut fields = Vec::new();
            for (name, value) in members {
                fields.push(Field::new(name.as_ref(), type_of(value, options)?, true));
            }
            sorted(fields)
        }
        Json::Text(text) if options.flag("inferschema", true)? => match decimal_type(text) {
            _ if text.parse::<i64>().is_ok() => DataType::Long,
            Some(decimal) if options.flag("prefersdecimal", false)? => decimal,
            // Java reads `1D` as a double.
            _ if text.ends_with(['d', 'D', 'f', 'F']) => DataType::String,
            _ => text_type(text, options)?,
        },
        _ => DataType::String,
    })
}

pub(super) fn merged(one: DataType, other: DataType, value_tag: &str) -> DataType {
    use DataType as T;
    match (one, other) {
        (T::Null, found) | (found, T::Null) => found,
        (T::Array { element: one, .. }, T::Array { element: other, .. }) => {
            array(merged(*one, *other, value_tag))
        }
        (T::Array { element, .. }, single) | (single, T::Array { element, .. }) => {
            array(merged(*element, single, value_tag))
        }
        (T::Struct(mut fields), T::Struct(others)) => {
            for other in others {
                match fields.iter_mut().find(|known| known.name == other.name) {
                    Some(known) => {
                        let old = std::mem::replace(&mut known.data_type, T::Null);
                        known.data_type = merged(old, other.data_type, value_tag);
                    }
                    None => fields.push(other),
                }
            }
            sorted(fields)
        }
        (T::Struct(fields), text) | (text, T::Struct(fields))
            if fields.iter().any(|field| field.name == value_tag) =>
        {
            merged(T::Struct(fields), T::Struct(vec![Field::new(value_tag, text, true)]), value_tag)
        }
        (one, other) => infer::merged(one, other),
    }
}

fn sorted(mut fields: Vec<Field>) -> DataType {
    fields.sort_by(|one, other| one.name.cmp(&other.name));
    DataType::Struct(fields)
}
