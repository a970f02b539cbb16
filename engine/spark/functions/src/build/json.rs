//! JSON, and what else depends on constant options.

use super::{Built, known_text, own, to, wrong};
use crate::signature::unexpected;
use crate::{Session, Typed, table};
use arrow::array::{Array, AsArray};
use datafusion::common::ScalarValue;
use datafusion::logical_expr::lit;
use firesteel_spark_tree::{Condition, DataType};

/// Options that change what comes out, by the functions that have them. Any other is refused, unless it only tunes Spark's reader.
const KNOWN: &[(&str, &str)] = &[
    ("json xml csv", "dateformat timestampformat timezone mode columnnameofcorruptrecord locale"),
    (
        "json",
        "ignorenullfields allowunquotedfieldnames allowcomments allowsinglequotes allownumericleadingzeros",
    ),
    ("json", "allowbackslashescapinganycharacter allowunquotedcontrolchars"),
    ("xml", "rowtag valuetag attributeprefix excludeattribute"),
    ("csv", "sep delimiter quote escape nullvalue ignoreleadingwhitespace ignoretrailingwhitespace"),
];
const HARMLESS: &[&str] = &["multiline"];

/// A constant map of texts as lines that travel with the call.
fn options(function: &str, value: Option<&Typed>) -> Result<Typed, Condition> {
    let mut lines = String::new();
    if let Some(value) = value {
        let found = super::known_value(value);
        let Some(ScalarValue::Map(map)) = found else {
            return Err(unexpected(function, 2, "\"MAP<STRING, STRING>\"", &value.data_type));
        };
        let entries = map.value(0);
        let texts = |at: usize| arrow::compute::cast(entries.column(at), &arrow::datatypes::DataType::Utf8);
        let (Ok(names), Ok(values)) = (texts(0), texts(1)) else {
            return Err(unexpected(function, 2, "\"MAP<STRING, STRING>\"", &value.data_type));
        };
        for row in 0..names.len() {
            let name = names.as_string::<i32>().value(row).to_lowercase();
            if HARMLESS.contains(&name.as_str()) {
                continue;
            }
            let mut own = KNOWN
                .iter()
                .filter(|(formats, _)| formats.split(' ').any(|format| function.ends_with(format)));
            if !own.any(|(_, options)| options.split(' ').any(|known| known == name)) {
                return Err(Condition::unsupported(format!("the option `{name}` of `{function}`")));
            }
            lines.push_str(&format!("{name} {}\n", values.as_string::<i32>().value(row)));
        }
    }
    Ok(Typed { expr: lit(lines), data_type: DataType::String, nullable: false })
}

/// `from_json`, `from_xml`, `from_csv`
pub(crate) fn parse(name: &str, arguments: Vec<Typed>, session: &Session) -> Built {
    let (json, schema, given) = match arguments.as_slice() {
        [json, schema] => (json, schema, None),
        [json, schema, options] => (json, schema, Some(options)),
        _ => return Err(wrong(name, "[2, 3]", &arguments)),
    };
    let schema = known_text(name, "schema", schema)?;
    let data_type = match schema.trim_start().starts_with(['{', '"']) {
        true => DataType::from_json(&schema)?,
        false => DataType::from_ddl(&schema)?,
    };
    let arguments = vec![to(json.clone(), &DataType::String, session)?, options(name, given)?];
    table::call(name, arguments, (nullable_inside(data_type), true), session)
}

/// Whatever a text says may be missing.
fn nullable_inside(data_type: DataType) -> DataType {
    match data_type {
        DataType::Array { element, .. } => {
            DataType::Array { element: Box::new(nullable_inside(*element)), contains_null: true }
        }
        DataType::Map { key, value, .. } => {
            DataType::Map { key, value: Box::new(nullable_inside(*value)), value_contains_null: true }
        }
        DataType::Struct(mut fields) => {
            for field in &mut fields {
                field.data_type = nullable_inside(field.data_type.clone());
                field.nullable = true;
            }
            DataType::Struct(fields)
        }
        other => other,
    }
}

/// `to_json`, `to_xml`, `to_csv`
pub(crate) fn print(name: &str, arguments: Vec<Typed>, session: &Session) -> Built {
    let (value, given) = match arguments.as_slice() {
        [value] => (value, None),
        [value, options] => (value, Some(options)),
        _ => return Err(wrong(name, "[1, 2]", &arguments)),
    };
    if !matches!(
        value.data_type,
        DataType::Struct(_) | DataType::Array { .. } | DataType::Map { .. } | DataType::Variant
    ) {
        return Err(unexpected(name, 0, "(\"STRUCT\" or \"ARRAY\" or \"MAP\")", &value.data_type));
    }
    table::call(name, vec![value.clone(), options(name, given)?], (DataType::String, true), session)
}

/// `format_number(x, 2)`, `format_number(x, '#,##0.00')`
pub(crate) fn format_number(arguments: Vec<Typed>, session: &Session) -> Built {
    let [value, format] = crate::operators::two("format_number", arguments)?;
    let value = if crate::coerce::is_number(&value.data_type) {
        value
    } else {
        to(value, &DataType::Double, session)?
    };
    let format = match format.data_type {
        DataType::String => format,
        _ => to(format, &DataType::Integer, session)?,
    };
    table::call("format_number", vec![value, format], (DataType::String, true), session)
}

/// `parse_url(url, part[, key])`
pub(crate) fn parse_url(mut arguments: Vec<Typed>, try_: bool, session: &Session) -> Built {
    if !(2..=3).contains(&arguments.len()) {
        return Err(wrong("parse_url", "[2, 3]", &arguments));
    }
    if arguments.len() == 2 {
        arguments.push(Typed { expr: lit(ScalarValue::Null), data_type: DataType::Null, nullable: true });
    }
    let mut arguments = super::all_to(arguments, &DataType::String, session)?;
    arguments.push(super::mode(try_));
    table::call("parse_url", arguments, (DataType::String, true), session)
}

pub(crate) fn url_decode(arguments: Vec<Typed>, try_: bool, session: &Session) -> Built {
    let text = to(crate::operators::one("url_decode", arguments)?, &DataType::String, session)?;
    let found = own("url_decode", vec![text, super::mode(try_)], DataType::String, session)?;
    Ok(Typed { nullable: found.nullable || try_, ..found })
}

/// `schema_of_json`, `schema_of_xml`, `schema_of_csv`
pub(crate) fn schema_of(name: &str, bound: crate::signature::Bound, session: &Session) -> Built {
    let options = options(name, bound.arguments.get(1))?;
    table::call(name, vec![super::first(bound)?, options], (DataType::String, false), session)
}

/// `variant_get(variant, path, type)`
pub(crate) fn variant_get(name: &str, mut bound: crate::signature::Bound, session: &Session) -> Built {
    let data_type = DataType::from_ddl(&known_text(name, "type", &bound.arguments.remove(2))?)?;
    table::call(name, bound.arguments, (nullable_inside(data_type), true), session)
}

/// A question to a sketch, or an array of them: the types of one question and of its answer.
pub(crate) fn ask_sketch(
    name: &str,
    arguments: Vec<Typed>,
    mut types: [DataType; 2],
    session: &Session,
) -> Built {
    let [sketch, question] = crate::operators::two(name, arguments)?;
    if matches!(question.data_type, DataType::Array { .. }) {
        types = types.map(|element| DataType::Array { element: Box::new(element), contains_null: false });
    }
    let [asked, answer] = types;
    table::call(
        name,
        vec![to(sketch, &DataType::Binary, session)?, to(question, &asked, session)?],
        (answer, true),
        session,
    )
}
