//! `from_json`, `to_json`, `schema_of_json`

use super::infer::{RAW_FIELDS, canonical, raw_fields, type_of};
use super::options::DocumentOptions;
use super::results::{Added, corrupt_field, each_record};
use super::values::{Shape, Values, Writer};
use crate::call::{Call, rows};
use crate::error::{Result, runtime};
use crate::formats::columns::Column;
use crate::formats::json_values::{JsonRules, JsonValues, Outcome, Parsed, negative_scale};
use crate::formats::tape::{Kind, Tape};
use crate::json::{Json, as_ascii, quote, quote_unless_finite, quoted};
use crate::kernels::encoding::to_base64;
use arrow::array::{ArrayRef, AsArray};
use arrow::datatypes::{DataType, Date32Type, TimestampMicrosecondType};
use firesteel_spark_tree::DataType as Spark;

/// With this option `from_json` gives the elements of an array as JSON texts, with all their digits.
pub const RAW_ELEMENTS: &str = "firesteel raw elements";

fn json_values(options: &DocumentOptions) -> Result<JsonValues> {
    let rules = JsonRules::of(&options.all, options.patterns()?.for_json(&options.all, None)?)?;
    Ok(JsonValues::new(JsonRules { allows_empty_text: options.flag("allowsemptytext", false)?, ..rules }))
}

/// A text that is no JSON gives a struct of NULLs, and one of spaces alone gives NULL.
pub(crate) fn from_json(call: &Call<'_>) -> Result<ArrayRef> {
    let options = DocumentOptions::of(call)?;
    let values = json_values(&options)?;
    let grammar = values.rules.grammar;
    let root = Root {
        corrupt: corrupt_field(call.result, &options),
        variant_column: options.text("singlevariantcolumn"),
        has_raw_elements: options.flag(RAW_ELEMENTS, false)?,
        values: &values,
    };

    let mut tape = Tape::default();
    each_record(call, &options, |text, column| {
        if grammar.is_blank(text.as_bytes()) {
            return Ok(Added::Null);
        }
        if tape.read(text.as_bytes(), 0, grammar).is_some() {
            return Ok(Added::Value { fits: root.add(Some(Parsed { text, tape: &tape }), column)? });
        }

        let sound =
            root.variant_column.is_none().then(|| values.recover(text.as_bytes(), call.result)).flatten();
        let sound = sound.filter(|sound| tape.read(sound.as_bytes(), 0, grammar).is_some());
        root.add(sound.as_deref().map(|text| Parsed { text, tape: &tape }), column)?;
        Ok(Added::Value { fits: false })
    })
}

/// Adds whole documents to the result of `from_json`.
struct Root<'a> {
    values: &'a JsonValues,
    corrupt: Option<usize>,
    variant_column: Option<&'a str>,
    has_raw_elements: bool,
}

impl Root<'_> {
    /// Returns whether the document fits.
    fn add(&self, json: Option<Parsed<'_>>, column: &mut Column) -> Result<bool> {
        let outcome = match (json.map(|json| (json, json.tape.nodes[0].kind)), column) {
            (root, Column::Struct(row)) if !row.is_variant => {
                let variant = self.variant_column.and_then(|name| row.fields.places.get(name)).copied();
                match (root, variant) {
                    (Some((json, _)), Some(at)) => {
                        self.values.add_or_null(json, &mut row.fields.columns[at], 0)?
                    }
                    (Some((json, Kind::Object)), None) => {
                        return Ok(self.values.fields(json, &mut row.fields, 0, self.corrupt)?);
                    }
                    _ => row.fields.nulls(self.corrupt).map(|()| Outcome::No)?,
                }
            }
            (Some((json, Kind::Array)), Column::List(list)) if self.has_raw_elements => {
                let Column::Text(texts) = list.elements.as_mut() else {
                    return Ok(list.close(false).map(|()| false)?);
                };
                let elements = json.tape.inside(0).map(|at| Json::of_tape(json.tape, json.text, at));
                texts.extend(elements.map(|element| element.map(|element| element.exact_text())));
                list.close(true).map(|()| Outcome::Fits)?
            }
            // One object may stand for an array of one.
            (Some((json, Kind::Object)), Column::List(list))
                if matches!(*list.elements, Column::Struct(_)) =>
            {
                self.values.elements(json, list, std::iter::once(0))?
            }
            (Some((_, Kind::Null)), column @ (Column::List(_) | Column::Map(_))) | (None, column) => {
                column.null().map(|()| Outcome::No)?
            }
            (Some((json, _)), column) => self.values.add_or_null(json, column, 0)?,
        };
        Ok(outcome == Outcome::Fits)
    }
}

pub(crate) fn schema_of_json(call: &Call<'_>) -> Result<ArrayRef> {
    let options = DocumentOptions::of(call)?;
    let values = json_values(&options)?;
    let (grammar, drops_nulls) = (values.rules.grammar, options.flag("dropfieldifallnull", false)?);
    values.rules.patterns.clock().check_timestamp_patterns()?;
    let gives_raw_fields = options.flag(RAW_FIELDS, false)?;
    let scalar = |json: &Json| -> Result<Spark> {
        Ok(match json {
            Json::Text(text) => values.text_type(text),
            _ if values.rules.primitives_as_text => Spark::String,
            Json::Number(word) if values.rules.prefers_decimal && word.contains(['N', 'I']) => {
                let message = format!("{word} is no decimal; leave out prefersDecimal");
                return Err(
                    runtime("MALFORMED_RECORD_IN_PARSING.WITHOUT_SUGGESTION", "22023", message).into()
                );
            }
            Json::Number(digits) => values.number_type(digits).ok_or_else(|| negative_scale(digits))?,
            _ => Spark::Boolean,
        })
    };
    rows!(call.texts, |text: text| {
        let json = Json::parse_first(text, grammar)
            .map(|(json, _)| json)
            .or(grammar.is_blank(text.as_bytes()).then_some(Json::Null));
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
