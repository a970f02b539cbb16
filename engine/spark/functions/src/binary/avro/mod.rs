//! `from_avro`, `to_avro` and `schema_of_avro`.
//!
//! `arrow-avro` decodes whole batches, and cannot go on behind one bad record. `apache-avro` turns on features of
//! crates below DataFusion, and would still leave all of the mapping to Spark's types to be written.

mod decode;
mod encode;
mod json;
mod schema;
mod types;

pub use decode::unscaled;
pub use json::{decimal_text, json_of, sync_columns};
pub use schema::{AvroType, Dialect, parse};
pub use types::avro_type;

use super::datum::{Datum, from_array, to_array};
use super::{as_argument, bytes, flag, is_permissive, malformed, options_in, options_of};
use crate::build::{self, known_text, wrong};
use crate::call::Call;
use crate::{Session, Typed, error, table};
use arrow::array::ArrayRef;
use firesteel_sources::avro_encoding::Input;
use firesteel_spark_tree::{Condition, DataType, Options};

fn parsed(text: &str) -> Result<AvroType, Condition> {
    parse(&[text], Dialect::Spark).map_err(|why| {
        Condition::new(
            "INVALID_SCHEMA.PARSE_ERROR",
            "42K07",
            format!("the Avro schema cannot be used: {why}"),
        )
    })
}

fn reader_schema(writer: &str, options: &Options) -> Result<AvroType, Condition> {
    parsed(options.get("avroschema").map_or(writer, String::as_str))
}

fn result_type(writer: &str, options: &Options) -> Result<DataType, Condition> {
    if options.contains_key("avroschemaurl") {
        return Err(Condition::unsupported("the option avroSchemaUrl").instead("avroSchema"));
    }
    parsed(writer)?;

    let prefix = options.get("stableidentifierprefixforuniontype").map_or("member_", String::as_str);
    let stable_prefix = flag(options, "enablestableidentifiersforuniontype")?.then_some(prefix);
    let data_type = types::spark_type(&reader_schema(writer, options)?, stable_prefix);
    Ok(if is_permissive(options)? { build::nullable_inside(data_type) } else { data_type })
}

fn check_calendar(mode: Option<&str>) -> Result<(), Condition> {
    if mode.is_some_and(|mode| mode.eq_ignore_ascii_case("legacy")) {
        return Err(
            Condition::unsupported("the rebase mode LEGACY in from_avro and to_avro").instead("CORRECTED")
        );
    }
    Ok(())
}

pub(crate) fn from_avro(arguments: Vec<Typed>, session: &Session) -> Result<Typed, Condition> {
    let ([value, schema] | [value, schema, _]) = arguments.as_slice() else {
        return Err(wrong("from_avro", "[2, 3]", &arguments));
    };
    let schema = known_text("from_avro", "jsonFormatSchema", schema)?;
    let options = options_of(arguments.get(2))?;
    check_calendar(
        options
            .get("datetimerebasemode")
            .map(String::as_str)
            .or(session.conf.get("spark.sql.avro.datetimeRebaseModeInRead")),
    )?;

    let arguments = vec![bytes("from_avro", value, session)?, build::option(&schema), as_argument(&options)];
    table::call("from_avro", arguments, (result_type(&schema, &options)?, true), session)
}

pub(crate) fn schema_of_avro(arguments: Vec<Typed>, _: &Session) -> Result<Typed, Condition> {
    let ([schema] | [schema, _]) = arguments.as_slice() else {
        return Err(wrong("schema_of_avro", "[1, 2]", &arguments));
    };
    let schema = known_text("schema_of_avro", "jsonFormatSchema", schema)?;
    Ok(build::option(&result_type(&schema, &options_of(arguments.get(1))?)?.sql()))
}

pub(crate) fn to_avro(arguments: Vec<Typed>, session: &Session) -> Result<Typed, Condition> {
    let ([value] | [value, _]) = arguments.as_slice() else {
        return Err(wrong("to_avro", "[1, 2]", &arguments));
    };
    check_calendar(session.conf.get("spark.sql.avro.datetimeRebaseModeInWrite"))?;
    let schema = match arguments.get(1).filter(|schema| schema.data_type != DataType::Null) {
        Some(schema) => known_text("to_avro", "jsonFormatSchema", schema)?,
        None => types::avro_type(&value.data_type, value.nullable)?.to_string(),
    };
    parsed(&schema)?;

    // Arrow's names of fields need not be Spark's.
    let arguments = vec![value.clone(), build::option(&schema), build::option(&value.data_type.json())];
    table::call("to_avro", arguments, (DataType::Binary, value.nullable), session)
}

pub(crate) fn run_from(call: &Call<'_>) -> error::Result<ArrayRef> {
    let messages = call.bytes(0)?;
    let text = call.option(1)?.unwrap_or_default();
    let options = options_in(call, 2)?;
    let writer = parsed(text)?;
    let reader = reader_schema(text, &options)?;
    let is_permissive = is_permissive(&options)?;

    let read = |message| match decode::decode(&mut Input(message), &writer, &reader) {
        Ok(datum) => Ok(datum),
        Err(why) if !is_permissive => Err(malformed("MALFORMED_AVRO_MESSAGE", "KD000", &why)),
        Err(_) if matches!(call.result, arrow::datatypes::DataType::Struct(_)) => {
            Ok(Datum::Parts(Vec::new()))
        }
        Err(_) => Ok(Datum::Null),
    };
    let values = (0..call.rows)
        .map(|row| messages.get(row).map_or(Ok(Datum::Null), read))
        .collect::<Result<Vec<_>, _>>()?;
    to_array(&Vec::from_iter(&values), call.result)
}

pub(crate) fn run_to(call: &Call<'_>) -> error::Result<ArrayRef> {
    let column = call.column(0)?;
    let values = from_array(&column.array)?;
    let schema = parsed(call.option(1)?.unwrap_or_default())?;
    let data_type = DataType::from_json(call.option(2)?.unwrap_or_default())?;

    call.octets(|row| {
        let value = &values[column.row(row)];
        if *value == Datum::Null {
            return Ok(None);
        }

        let mut out = Vec::new();
        encode::encode(value, &data_type, &schema, &mut out).map_err(|why| {
            error::runtime(
                "AVRO_INCOMPATIBLE_WRITE_TYPE",
                "22KD3",
                format!("a value does not fit the Avro schema: {why}"),
            )
        })?;
        Ok(Some(out))
    })
}
