//! `from_xml`, `to_xml`, `schema_of_xml`

use super::infer::canonical;
use super::options::DocumentOptions;
use super::results::{corrupt_field, malformed};
use super::values::{Shape, Values, Writer};
use super::xml_infer::{XmlTypes, value_tag};
use super::xml_read::{Miss, XmlReader, root, variant};
use crate::binary::datum::{Datum, to_array};
use crate::call::{Call, rows};
use crate::error::{Result, engine, runtime};
use crate::formats::tape::Grammar;
use crate::formats::xml_events::{Events, Nesting};
use crate::json::Json;
use crate::variant::is_variant;
use arrow::array::ArrayRef;
use arrow::datatypes::DataType;
use firesteel_spark_tree::{DataType as Spark, Field};

fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace("]]>", "]]&gt;").replace('\r', "&#xd;")
}

fn check_characters(document: &str) -> Result<()> {
    let Some(code) = document.bytes().find(|byte| *byte < b' ' && !b"\t\n\r".contains(byte)) else {
        return Ok(());
    };
    let message = format!("XML cannot hold the control character {code:#04x}; regexp_replace can remove it");
    Err(runtime("INVALID_XML", "22023", message).into())
}

/// A parser would read plain line breaks and tabs as spaces.
fn attribute_value(escaped: &str) -> String {
    escaped.replace('"', "&quot;").replace('\n', "&#xa;").replace('\t', "&#x9;")
}

/// A row of these fields. If they do not all fit, the field for malformed records gets the text.
pub(super) fn row(mut fields: Vec<Datum>, malformed: Option<&str>, corrupt: Option<usize>) -> Datum {
    if let Some(at) = corrupt {
        fields.resize(fields.len().max(at + 1), Datum::Null);
        fields[at] = malformed.map_or(Datum::Null, |text| Datum::Text(text.to_owned()));
    }
    Datum::Parts(fields)
}

pub(crate) fn from_xml(call: &Call<'_>) -> Result<ArrayRef> {
    let DataType::Struct(fields) = call.result else { return Err(engine("from_xml gives a struct")) };
    let (options, texts) = (DocumentOptions::of(call)?, call.text(0)?);
    let (reader, corrupt) = (XmlReader::new(&options)?, corrupt_field(call.result, &options));

    let parse = |text: &str| {
        let events = &mut Events::new(text, Nesting::default());
        let (value, fits) = if is_variant(call.result) {
            let tree = root(events).and_then(|own| variant(&reader.tree(events, &own)?));
            tree.map_or((Datum::Null, false), |tree| (tree, true))
        } else {
            let (found, fits) = match root(events).and_then(|own| reader.record(events, fields, &own)) {
                Err(Miss::Unparsable) => return Err(super::xml_file::unfitting_row().into()),
                read => read.unwrap_or_default(),
            };
            (row(found, (!fits).then_some(text), corrupt), fits)
        };
        reader.check()?;
        if fits || !options.fails_fast() { Ok(value) } else { Err(malformed(text)) }
    };
    let values = (0..call.rows).map(|at| texts.get(at).map_or(Ok(Datum::Null), parse));
    let values = values.collect::<Result<Vec<_>>>()?;
    to_array(&Vec::from_iter(&values), call.result)
}

/// What a record that is no XML adds to a schema.
pub(super) fn malformed_type(record: &str, options: &DocumentOptions) -> Result<Spark> {
    if options.fails_fast() {
        return Err(malformed(record));
    }
    let is_kept = options.text("mode").is_none_or(|mode| !mode.eq_ignore_ascii_case("dropmalformed"));
    Ok(Spark::Struct(Vec::from_iter(
        is_kept.then(|| Field::new(options.corrupt_column(), Spark::String, true)),
    )))
}

/// The type of a document, in which what has only been empty is `Null`.
pub(super) fn document_type(xml: &str, types: &XmlTypes<'_>, options: &DocumentOptions) -> Result<Spark> {
    let events = &mut Events::new(xml, Nesting::default());
    root(events).and_then(|own| types.record(events, &own)).or_else(|_| malformed_type(xml, options))
}

pub(crate) fn schema_of_xml(call: &Call<'_>) -> Result<ArrayRef> {
    let options = DocumentOptions::of(call)?;
    let types = XmlTypes::new(&options)?;
    let sql = |found| canonical(found, false).unwrap_or(Spark::Struct(Vec::new())).sql();
    rows!(call.texts, |xml: text| Ok(Some(sql(document_type(xml, &types, &options)?))))
}

pub(crate) fn to_xml(call: &Call<'_>) -> Result<ArrayRef> {
    print(call, 0)
}

/// `depth` is 1 for the rows of a file, which are indented below its root.
pub(super) fn print(call: &Call<'_>, depth: usize) -> Result<ArrayRef> {
    let (column, writer) = (call.column(0)?, Writer::of(call)?);
    let values = writer.values(column.array.as_ref())?;
    let printer = Printer {
        indent: writer.options.text("indent").unwrap_or("    "),
        item_tag: writer.options.text("arrayelementname").unwrap_or("item"),
        checks_names: writer.options.flag("validatename", true)?,
        value_tag: value_tag(&writer.options.all),
        attribute_prefix: writer.options.text("attributeprefix").unwrap_or("_"),
        null: writer.options.text("nullvalue"),
    };
    call.texts(|row| {
        if column.is_null(row) {
            return Ok(None);
        }
        let mut out = String::new();
        let document = tree(&values, column.row(row));
        printer.element(writer.options.text("rowtag").unwrap_or("ROW"), &document, depth, &mut out)?;
        check_characters(&out)?;
        out.extend(printer.indent.is_empty().then_some('\n'));
        Ok(Some(out))
    })
}

/// A value as lists, objects and texts.
fn tree<'a>(values: &Values<'a>, row: usize) -> Json<'a> {
    match &values.shape {
        _ if values.is_null(row) => Json::Null,
        Shape::Struct(fields) => {
            Json::Object(fields.iter().map(|(name, field)| ((*name).into(), tree(field, row))).collect())
        }
        Shape::Map(parts) => Json::Object(
            values
                .range(row)
                .map(|at| (super::json::key(&parts[0], at).into(), tree(&parts[1], at)))
                .collect(),
        ),
        Shape::List(elements) => Json::List(values.range(row).map(|at| tree(elements, at)).collect()),
        Shape::Scalar(_) if is_variant(values.array.data_type()) => {
            Json::parse_first(&values.text(row), Grammar::DEFAULT)
                .map_or(Json::Null, |(json, _)| json.into_owned())
        }
        Shape::Scalar(_) => Json::Text(values.text(row).into()),
    }
}

struct Printer<'a> {
    value_tag: &'a str,
    attribute_prefix: &'a str,
    null: Option<&'a str>,
    indent: &'a str,
    item_tag: &'a str,
    checks_names: bool,
}

impl Printer<'_> {
    fn text(&self, value: &Json) -> Option<String> {
        match value {
            Json::Null => self.null.map(escaped),
            Json::Number(digits) => Some(digits.to_string()),
            other => Some(escaped(&other.copied_text())),
        }
    }

    fn line(&self, depth: usize) -> String {
        if self.indent.is_empty() { String::new() } else { format!("\n{}", self.indent.repeat(depth)) }
    }

    fn element(&self, name: &str, value: &Json, depth: usize, out: &mut String) -> Result<()> {
        let is_name = name.starts_with(|c: char| c.is_alphabetic() || c == '_')
            && name.chars().all(|c| c.is_alphanumeric() || "_-.:".contains(c));
        if self.checks_names && !is_name {
            let message =
                format!("'{name}' is no name of an XML element; the option validateName=false allows it");
            return Err(runtime("INVALID_XML", "22023", message).into());
        }
        let start = if depth == 0 { String::new() } else { self.line(depth) };
        let members: Vec<(&str, &Json)> = match value {
            Json::Object(members) => members.iter().map(|(name, value)| (name.as_ref(), value)).collect(),
            Json::List(_) => vec![(self.item_tag, value)],
            _ => {
                out.extend(self.text(value).map(|text| format!("{start}<{name}>{text}</{name}>")));
                return Ok(());
            }
        };
        let (mut tag, mut inner, mut end) = (name.to_owned(), String::new(), String::new());
        for (field, value) in members {
            let before = inner.len();
            match (field.strip_prefix(self.attribute_prefix), value) {
                _ if field == self.value_tag => {
                    inner.extend(self.text(value));
                    continue;
                }
                (Some(attribute), _) if !self.attribute_prefix.is_empty() => {
                    tag.extend(
                        self.text(value).map(|text| format!(" {attribute}=\"{}\"", attribute_value(&text))),
                    );
                }
                (_, Json::List(values)) => {
                    values.iter().try_for_each(|value| self.element(field, value, depth + 1, &mut inner))?;
                }
                _ => self.element(field, value, depth + 1, &mut inner)?,
            }
            if inner.len() > before {
                end = self.line(depth);
            }
        }
        out.push_str(&if inner.is_empty() {
            format!("{start}<{tag}/>")
        } else {
            format!("{start}<{tag}>{inner}{end}</{name}>")
        });
        Ok(())
    }
}
