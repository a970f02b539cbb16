//! JSON, and what else depends on constant options.

use super::{Built, known_text, own, to, wrong};
use crate::signature::unexpected;
use crate::{Session, Typed, table};
use arrow::array::AsArray;
use datafusion::common::ScalarValue;
use firesteel_spark_tree::{Condition, DataType, Options};

/// Options of Spark's that we do not follow, by the functions that have them. Spark ignores those that it does not know.
const UNSUPPORTED: [(&str, &str); 3] = [
    ("from_csv", "singlevariantcolumn"),
    ("from_xml", "singlevariantcolumn rowvalidationxsdpath"),
    ("from_json to_json from_csv to_csv from_xml to_xml", "timeformat"),
];

fn invalid_options(kind: &str, message: &str) -> Condition {
    Condition::new(format!("INVALID_OPTIONS.{kind}"), "42K06", message)
}

/// The entries of a constant map, by names in lower case.
pub(crate) fn given_options(value: &Typed) -> Result<Options, Condition> {
    let Some(ScalarValue::Map(map)) = super::known_value(value).filter(|map| !map.is_null()) else {
        return Err(invalid_options("NON_MAP_FUNCTION", "options have to be a constant map"));
    };
    let entries = map.value(0);
    let texts = |at: usize| arrow::compute::cast(entries.column(at), &arrow::datatypes::DataType::Utf8);
    let (Ok(names), Ok(values)) = (texts(0), texts(1)) else {
        return Err(invalid_options("NON_STRING_TYPE", "options have to be texts"));
    };
    let entries = names.as_string::<i32>().iter().zip(values.as_string::<i32>());
    Ok(entries.filter_map(|(name, value)| Some((name?.to_lowercase(), value?.to_owned()))).collect())
}

/// The options, with the defaults that the session's settings give them.
fn options(function: &str, value: Option<&Typed>, session: &Session) -> Result<Options, Condition> {
    let mut options = value.map(given_options).transpose()?.unwrap_or_default();
    let own = UNSUPPORTED.iter().filter(|(functions, _)| functions.split(' ').any(|known| known == function));
    let unsupported = own.flat_map(|(_, names)| names.split(' ')).find(|name| options.contains_key(*name));
    if let Some(name) = unsupported {
        return Err(Condition::unsupported(format!("the option `{name}` of `{function}`")));
    }
    if (function.starts_with("from") || function == "schema_of_xml")
        && options.get("mode").is_some_and(|mode| mode.eq_ignore_ascii_case("dropmalformed"))
    {
        let message = format!("`{function}` has the modes PERMISSIVE and FAILFAST");
        return Err(Condition::new("PARSE_MODE_UNSUPPORTED", "42601", message));
    }
    let fallback = match function.ends_with("json") {
        true => "spark.sql.legacy.json.enableDateTimeParsingFallback",
        false => "spark.sql.legacy.csv.enableDateTimeParsingFallback",
    };
    let is_ntz = (super::default_timestamp(session) == DataType::TimestampNtz).then_some("true");
    for (name, setting) in [
        ("ignorenullfields", session.conf.get("spark.sql.jsonGenerator.ignoreNullFields")),
        ("columnnameofcorruptrecord", session.conf.get("spark.sql.columnNameOfCorruptRecord")),
        ("enabledatetimeparsingfallback", session.conf.get(fallback)),
        ("allowsemptytext", session.conf.get("spark.sql.legacy.json.allowEmptyString.enabled")),
        ("quotesnull", session.conf.get("spark.sql.legacy.nullValueWrittenAsQuotedEmptyStringCsv")),
        ("preferstimestampntz", is_ntz),
        ("casesensitive", session.case_sensitive.then_some("true")),
    ] {
        if let Some(setting) = setting {
            options.entry(name.to_owned()).or_insert_with(|| setting.to_owned());
        }
    }
    Ok(options)
}

/// A call of a kernel of [`crate::documents`]. `document` is the type that it reads or writes.
fn call(
    name: &str,
    value: Typed,
    options: &Options,
    document: &DataType,
    result: (DataType, bool),
    session: &Session,
) -> Built {
    let options = serde_json::to_string(options).unwrap_or_default();
    let units = crate::text::interval_units(document);
    table::call(name, vec![value, super::option(&options), super::option(&units)], result, session)
}

/// `from_json`, `from_xml`, `from_csv`
pub(crate) fn parse(name: &str, arguments: Vec<Typed>, session: &Session) -> Built {
    let (text, schema, given) = match arguments.as_slice() {
        [text, schema] => (text, schema, None),
        [text, schema, options] => (text, schema, Some(options)),
        _ => return Err(wrong(name, "[2, 3]", &arguments)),
    };
    let schema = known_text(name, "schema", schema).map_err(|_| {
        Condition::new(
            "INVALID_SCHEMA.NON_STRING_LITERAL",
            "42K07",
            format!("the schema of `{name}` has to be a constant text"),
        )
    })?;
    let data_type = nullable_inside(match schema.trim_start().starts_with(['{', '"']) {
        true => DataType::from_json(&schema)?,
        false => DataType::from_ddl_with(&schema, &session.conf)?,
    });
    let data_type = data_type.check_nestable()?;
    let options = options(name, given, session)?;
    check_schema(name, &data_type, &options)?;
    call(
        name,
        to(text.clone(), &DataType::String, session)?,
        &options,
        &data_type,
        (data_type.clone(), true),
        session,
    )
}

fn check_schema(name: &str, data_type: &DataType, options: &Options) -> Result<(), Condition> {
    fn has_text_keys(data_type: &DataType) -> bool {
        match data_type {
            DataType::Array { element, .. } => has_text_keys(element),
            DataType::Map { key, value, .. } => crate::coerce::is_text(key) && has_text_keys(value),
            DataType::Struct(fields) => fields.iter().all(|field| has_text_keys(&field.data_type)),
            _ => true,
        }
    }
    let corrupt = options.get("columnnameofcorruptrecord").map_or("_corrupt_record", String::as_str);
    let refused = |condition, state, why: &str| {
        Err(Condition::new(condition, state, format!("`{name}` cannot give {}: {why}", data_type.sql())))
    };
    match (data_type, name) {
        _ if !has_text_keys(data_type) => refused(
            "DATATYPE_MISMATCH.INVALID_JSON_MAP_KEY_TYPE",
            "42K09",
            "the keys of maps have to be texts",
        ),
        (DataType::Struct(fields), _)
            if fields.iter().any(|f| f.name == corrupt && f.data_type != DataType::String) =>
        {
            refused(
                "INVALID_CORRUPT_RECORD_TYPE",
                "42804",
                "the field for malformed records has to be a text",
            )
        }
        (DataType::Struct(_), _)
        | (DataType::Variant, "from_json" | "from_xml")
        | (DataType::Array { .. } | DataType::Map { .. }, "from_json") => Ok(()),
        (_, "from_json") => {
            refused("DATATYPE_MISMATCH.INVALID_JSON_SCHEMA", "42K09", "it gives a struct, an array or a map")
        }
        _ => refused("INVALID_SCHEMA.NON_STRUCT_TYPE", "42K07", "it gives a struct"),
    }
}

/// Whatever a text says may be missing.
pub(crate) fn nullable_inside(data_type: DataType) -> DataType {
    match data_type {
        DataType::Char(_) | DataType::VarChar(_) => DataType::String,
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
    match (&value.data_type, name) {
        (DataType::Struct(_), _)
        | (DataType::Array { .. } | DataType::Map { .. } | DataType::Variant, "to_json") => {}
        (DataType::Variant | DataType::Map { .. }, "to_xml") => {}
        (other, "to_json") => return Err(unexpected(name, 0, "(\"STRUCT\" or \"ARRAY\" or \"MAP\")", other)),
        (other, _) => return Err(unexpected(name, 0, "\"STRUCT\"", other)),
    }
    call(
        name,
        value.clone(),
        &options(name, given, session)?,
        &value.data_type,
        (DataType::String, true),
        session,
    )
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
pub(crate) fn parse_url(arguments: Vec<Typed>, try_: bool, session: &Session) -> Built {
    if !(2..=3).contains(&arguments.len()) {
        return Err(wrong("parse_url", "[2, 3]", &arguments));
    }
    let mut arguments = super::all_to(arguments, &DataType::String, session)?;
    arguments.insert(2, super::mode(try_));
    table::call("parse_url", arguments, (DataType::String, true), session)
}

pub(crate) fn url_decode(arguments: Vec<Typed>, try_: bool, session: &Session) -> Built {
    let text = to(crate::operators::one("url_decode", arguments)?, &DataType::String, session)?;
    let found = own("url_decode", vec![text, super::mode(try_)], DataType::String, session)?;
    Ok(Typed { nullable: found.nullable || try_, ..found })
}

/// `schema_of_json`, `schema_of_xml`, `schema_of_csv`
pub(crate) fn schema_of(name: &str, bound: crate::signature::Bound, session: &Session) -> Built {
    let options = options(name, bound.arguments.get(1), session)?;
    let text = super::first(bound)?;
    let result = (DataType::String, text.nullable);
    call(name, text, &options, &DataType::Null, result, session)
}

/// `variant_get(variant, path, type)`
pub(crate) fn variant_get(name: &str, mut bound: crate::signature::Bound, session: &Session) -> Built {
    let data_type =
        DataType::from_ddl_with(&known_text(name, "type", &bound.arguments.remove(2))?, &session.conf)?;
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
