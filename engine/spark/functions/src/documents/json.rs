//! `from_json`, `to_json`, `schema_of_json`

use super::columns::records;
use super::infer::{RAW_FIELDS, canonical, decimal_type, raw_fields, timestamp_type, type_of};
use super::options::DocumentOptions;
use super::values::{Shape, Values, Writer};
use crate::call::{Call, rows};
use crate::error::{Result, runtime};
use crate::formats::tape::{Grammar, Tape};
use crate::json::{Json, as_ascii, quote, quote_unless_finite, quoted};
use crate::kernels::encoding::to_base64;
use arrow::array::{ArrayRef, AsArray};
use arrow::datatypes::{DataType, Date32Type, TimestampMicrosecondType};
use firesteel_spark_tree::DataType as Spark;

/// With this option `from_json` gives the elements of an array as JSON texts, with all their digits.
pub const RAW_ELEMENTS: &str = "firesteel raw elements";

/// A text that is no JSON gives a struct of NULLs, and one of spaces alone gives NULL.
pub(crate) fn from_json(call: &Call<'_>) -> Result<ArrayRef> {
    let options = DocumentOptions::of(call)?;
    let grammar = Grammar::of(&options.all)?;
    let (mut tape, variant_column) = (Tape::default(), options.text("singlevariantcolumn"));
    let gives_variant = crate::variant::is_variant(call.result);
    let gives_raw_elements = options.flag(RAW_ELEMENTS, false)?;
    records(call, &options, |text| {
        if text.trim().is_empty() {
            return (None, true);
        }
        let json = tape.read(text.as_bytes(), 0, grammar).and_then(|_| Json::of_tape(&tape, text, 0));
        let is_whole = json.is_some();
        match (json, variant_column, call.result) {
            (json, ..) if gives_variant => (json, is_whole),
            (Some(Json::List(elements)), ..) if gives_raw_elements => {
                let texts = elements.iter().map(|element| Json::Text(element.exact_text().into()));
                (Some(Json::List(texts.collect())), true)
            }
            (Some(json), Some(column), _) => (Some(Json::Object(vec![(column.into(), json)])), true),
            // One object may stand for an array of one.
            (Some(object @ Json::Object(_)), _, DataType::List(item))
                if matches!(item.data_type(), DataType::Struct(_)) =>
            {
                (Some(Json::List(vec![object])), true)
            }
            (Some(object @ Json::Object(_)), ..) => (Some(object), true),
            (_, _, DataType::Struct(_)) => (Some(Json::Object(Vec::new())), false),
            (json, ..) => (json, is_whole),
        }
    })
}

pub(crate) fn schema_of_json(call: &Call<'_>) -> Result<ArrayRef> {
    let options = DocumentOptions::of(call)?;
    let (grammar, drops_nulls) = (Grammar::of(&options.all)?, options.flag("dropfieldifallnull", false)?);
    let (prefers_decimal, infers_timestamp) =
        (options.flag("prefersdecimal", false)?, options.flag("infertimestamp", false)?);
    let is_all_text = options.flag("primitivesasstring", false)?;
    let gives_raw_fields = options.flag(RAW_FIELDS, false)?;
    let scalar = |json: &Json| -> Result<Spark> {
        Ok(match json {
            Json::Text(text) if text.is_empty() => Spark::Null,
            Json::Text(text) => match decimal_type(&text.replace(',', "")).filter(|_| prefers_decimal) {
                Some(decimal) => decimal,
                None if infers_timestamp => timestamp_type(text, &options)?.unwrap_or(Spark::String),
                None => Spark::String,
            },
            _ if is_all_text => Spark::String,
            Json::Number(digits) if digits.parse::<i64>().is_ok() => Spark::Long,
            Json::Number(digits) if digits.contains(['.', 'e', 'E']) && !prefers_decimal => Spark::Double,
            Json::Number(digits) => decimal_type(digits).unwrap_or(Spark::Double),
            _ => Spark::Boolean,
        })
    };
    rows!(call.texts, |text: text| {
        let json = Json::parse_first(text, grammar)
            .map(|(json, _)| json)
            .or(text.trim().is_empty().then_some(Json::Null));
        if gives_raw_fields
            && let Some(fields) =
                raw_fields(json.as_ref().map(|json| type_of(json, &scalar)).transpose()?, &options)
        {
            return Ok(Some(fields));
        }

        let json = json.filter(|_| !gives_raw_fields).ok_or_else(|| {
            runtime("MALFORMED_RECORD_IN_PARSING.WITHOUT_SUGGESTION", "22023", format!("{text} is no JSON"))
        })?;
        let (found, empty) = (type_of(&json, &scalar)?, Spark::Struct(Vec::new()));
        let found = match found {
            Spark::Struct(_) => canonical(found, drops_nulls).unwrap_or(empty),
            Spark::Array { element, .. } if matches!(*element, Spark::Struct(_)) => Spark::Array {
                element: Box::new(canonical(*element, drops_nulls).unwrap_or(empty)),
                contains_null: true,
            },
            other => canonical(other, drops_nulls).unwrap_or(Spark::String),
        };
        Ok(Some(found.sql()))
    })
}

pub(crate) fn to_json(call: &Call<'_>) -> Result<ArrayRef> {
    let (column, writer) = (call.column(0)?, Writer::of(call)?);
    let printer = Printer {
        writes_nulls: !writer.options.flag("ignorenullfields", true)?,
        is_pretty: writer.options.flag("pretty", false)?,
        sorts_keys: writer.options.flag("sortkeys", false)?,
    };
    let is_ascii = writer.options.flag("writenonasciicharacterascodepoint", false)?;
    let values = writer.values(column.array.as_ref())?;
    call.written(|row, out| {
        Ok((!values.is_null(column.row(row))).then(|| {
            printer.write(&values, column.row(row), 0, out);
            if is_ascii {
                *out = as_ascii(out);
            }
        }))
    })
}

struct Printer {
    writes_nulls: bool,
    is_pretty: bool,
    sorts_keys: bool,
}

impl Printer {
    /// `depth` counts the objects around the value.
    fn write(&self, values: &Values<'_>, row: usize, depth: usize, out: &mut String) {
        let space = if self.is_pretty { " " } else { "" };
        match &values.shape {
            _ if values.is_null(row) => out.push_str("null"),
            Shape::Struct(fields) => {
                let fields = fields.iter().filter(|(_, field)| self.writes_nulls || !field.is_null(row));
                self.object(fields.map(|(name, field)| (*name, field, row)), depth, out);
            }
            Shape::Map(parts) => {
                let keys: Vec<_> = values.range(row).map(|at| key(&parts[0], at)).collect();
                self.object(
                    keys.iter().zip(values.range(row)).map(|(key, at)| (key.as_str(), &parts[1], at)),
                    depth,
                    out,
                );
            }
            Shape::List(elements) => {
                out.push('[');
                for (index, at) in values.range(row).enumerate() {
                    out.extend([if index == 0 { "" } else { "," }, space]);
                    self.write(elements, at, depth, out);
                }
                out.extend([space, "]"]);
            }
            Shape::Scalar(_) => match values.data_type {
                DataType::Binary => quote(&to_base64(values.array.as_binary::<i32>().value(row)), out),
                DataType::Boolean | DataType::Struct(_) => values.write(row, out),
                number if number.is_numeric() => {
                    let start = out.len();
                    values.write(row, out);
                    quote_unless_finite(start, out);
                }
                _ => quoted(out, |out| values.write(row, out)),
            },
        }
    }

    fn object<'a>(
        &self,
        mut members: impl Iterator<Item = (&'a str, &'a Values<'a>, usize)>,
        depth: usize,
        out: &mut String,
    ) {
        let mut sorted = Vec::new();
        if self.sorts_keys {
            sorted.extend(&mut members);
            sorted.sort_by_key(|(name, ..)| *name);
        }
        let mut before = '{';
        for (name, values, row) in members.chain(sorted) {
            out.push(std::mem::replace(&mut before, ','));
            self.new_line(depth + 1, out);
            quote(name, out);
            if self.is_pretty {
                out.push_str(" : ")
            } else {
                out.push(':')
            }
            self.write(values, row, depth + 1, out);
        }
        match before {
            '{' => out.push_str(if self.is_pretty { "{ " } else { "{" }),
            _ => self.new_line(depth, out),
        }
        out.push('}');
    }

    #[inline]
    fn new_line(&self, depth: usize, out: &mut String) {
        if self.is_pretty {
            out.push('\n');
            out.extend(std::iter::repeat_n("  ", depth));
        }
    }
}

/// A map's key, as Spark holds it: dates and timestamps are numbers.
pub(super) fn key(values: &Values<'_>, row: usize) -> String {
    let list = |parts: Vec<String>| format!("[{}]", parts.join(","));
    match (&values.shape, values.array.data_type()) {
        _ if values.is_null(row) => "null".to_owned(),
        (Shape::Struct(fields), _) => list(fields.iter().map(|(_, field)| key(field, row)).collect()),
        (Shape::List(elements), _) => list(values.range(row).map(|at| key(elements, at)).collect()),
        (_, DataType::Date32) => values.array.as_primitive::<Date32Type>().value(row).to_string(),
        (_, DataType::Timestamp(..)) => {
            values.array.as_primitive::<TimestampMicrosecondType>().value(row).to_string()
        }
        _ => values.text(row),
    }
}
