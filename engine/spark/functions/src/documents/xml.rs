//! `from_xml`, `to_xml`, `schema_of_xml`

use super::columns::{MISFIT, records, scalar};
use super::infer::canonical;
use super::options::DocumentOptions;
use super::values::{Shape, Values, Writer};
use super::xml_infer::type_of;
use crate::call::{Call, rows};
use crate::error::{Result, runtime};
use crate::formats::tape::Grammar;
use crate::formats::xml::{Element, Node, local_name};
use crate::json::Json;
use crate::variant::is_variant;
use arrow::array::ArrayRef;
use arrow::datatypes::DataType;
use firesteel_spark_tree::DataType as Spark;
use std::borrow::Cow;
use std::cell::Cell;

struct XmlOptions<'a> {
    all: &'a DocumentOptions,
    value_tag: &'a str,
    attribute_prefix: &'a str,
    null: Option<&'a str>,
    has_attributes: bool,
    has_prefixes: bool,
    trims: bool,
    is_case_sensitive: bool,
    /// Whether something in the document at hand did not fit.
    is_malformed: Cell<bool>,
}

/// An attribute, a text or an element.
enum Child<'d> {
    Text(&'d str),
    Element(&'d Element),
}

/// All that is between an element's tags.
fn content(element: &Element) -> String {
    let text = |node: &Node| match node {
        Node::Text(text) => text.clone(),
        Node::Element(inner) => {
            let attributes: String =
                inner.attributes.iter().map(|(name, value)| format!(" {name}=\"{value}\"")).collect();
            format!("<{0}{attributes}>{1}</{0}>", inner.name, content(inner))
        }
    };
    element.children.iter().map(text).collect()
}

fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace("]]>", "]]&gt;").replace('\r', "&#xd;")
}

/// As in Java, a no-break space stays.
fn trimmed(text: &str) -> &str {
    text.trim_matches(|character| character <= ' ')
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

impl<'a> XmlOptions<'a> {
    fn of(all: &'a DocumentOptions) -> Result<Self> {
        Ok(Self {
            all,
            value_tag: super::xml_infer::value_tag(&all.all),
            attribute_prefix: all.text("attributeprefix").unwrap_or("_"),
            null: all.text("nullvalue"),
            has_attributes: !all.flag("excludeattribute", false)?,
            has_prefixes: !all.flag("ignorenamespace", false)?,
            trims: all.flag("ignoresurroundingspaces", true)?,
            is_case_sensitive: all.flag("casesensitive", false)?,
            is_malformed: Cell::new(false),
        })
    }

    /// The document as JSON has a value of this type; without a type, all scalars are texts.
    fn parse(&self, xml: &str, to: Option<&DataType>) -> Option<Json<'static>> {
        self.is_malformed.set(false);
        Some(self.object(self.children(&Element::parse(xml)?), to.filter(|to| !is_variant(to))))
    }

    fn name<'n>(&self, name: &'n str) -> &'n str {
        if self.has_prefixes { name } else { local_name(name) }
    }

    /// By the names of their fields.
    fn children<'d>(&self, element: &'d Element) -> Vec<(String, Child<'d>)> {
        let attributes = element.attributes.iter().filter(|_| self.has_attributes);
        let attributes = attributes.map(|(name, value)| {
            (format!("{}{}", self.attribute_prefix, self.name(name)), Child::Text(value))
        });
        let nodes = element.children.iter().filter_map(|node| match node {
            Node::Text(text) if trimmed(text).is_empty() => None,
            Node::Text(text) => Some((self.value_tag.to_owned(), Child::Text(text))),
            Node::Element(inner) => Some((self.name(&inner.name).to_owned(), Child::Element(inner))),
        });
        attributes.chain(nodes).collect()
    }

    fn object(&self, children: Vec<(String, Child<'_>)>, to: Option<&DataType>) -> Json<'static> {
        let wildcard = self.all.text("wildcardcolname").unwrap_or("xs_any");
        let mut members: Vec<(Cow<'_, str>, Json)> = Vec::new();
        for (mut name, child) in children {
            let to = match to {
                Some(DataType::Struct(fields)) => {
                    let others = || fields.find(wildcard).filter(|_| matches!(child, Child::Element(_)));
                    let in_other_case = || {
                        fields.iter().enumerate().find(|(_, field)| {
                            !self.is_case_sensitive && field.name().eq_ignore_ascii_case(&name)
                        })
                    };
                    let Some((_, field)) = fields.find(&name).or_else(in_other_case).or_else(others) else {
                        continue;
                    };
                    name.clone_from(field.name());
                    Some(field.data_type())
                }
                Some(DataType::Map(entries, _)) => match entries.data_type() {
                    DataType::Struct(fields) => fields.last().map(|value| value.data_type()),
                    _ => None,
                },
                _ => None,
            };
            let item = if let Some(DataType::List(item)) = to { Some(item.data_type()) } else { None };
            let value = self.value(child, item.or(to));
            // Spark reads no further than the first value that does not fit.
            if self.is_malformed.get() || item.or(to).is_some_and(|to| !to.is_nested()) && value == MISFIT {
                self.is_malformed.set(true);
                break;
            }
            match members.iter_mut().find(|(known, _)| *known == name) {
                Some((_, Json::List(values))) => values.push(value),
                Some((_, first)) if to.is_none() => *first = Json::List(vec![first.clone(), value]),
                Some((_, first)) => *first = value,
                None => {
                    members.push((name.into(), if item.is_some() { Json::List(vec![value]) } else { value }))
                }
            }
        }
        Json::Object(members)
    }

    fn value(&self, child: Child<'_>, to: Option<&DataType>) -> Json<'static> {
        if to.is_some_and(is_variant) {
            return guessed(self.value(child, None));
        }
        let text = match child {
            Child::Text(text) => text.to_owned(),
            Child::Element(element) => {
                let children = self.children(element);
                if children.is_empty() && matches!(to, Some(DataType::Map(..))) {
                    return Json::Null;
                }

                let is_scalar = children.iter().all(|(name, _)| name == self.value_tag);
                if to.map_or(!is_scalar, DataType::is_nested) {
                    return self.object(children, to);
                }
                content(element)
            }
        };
        let text = if self.trims { trimmed(&text) } else { &text };
        match to {
            _ if Some(text) == self.null || text.is_empty() && to != Some(&DataType::Utf8) => Json::Null,
            Some(DataType::Boolean) if matches!(text, "0" | "1") => Json::Boolean(text == "1"),
            Some(to) if to.is_floating() && self.all.text("locale").is_none() => {
                match scalar(text.replace(',', ""), to) {
                    number @ Json::Number(_) => number,
                    _ => scalar(leading_number(text), to),
                }
            }
            Some(to) => scalar(text.to_owned(), to),
            None => Json::Text(text.to_owned().into()),
        }
    }
}

/// What Java's `NumberFormat` reads of a text such as `1,200.5 kg`.
fn leading_number(text: &str) -> String {
    let is_digit = |letter: char| letter.is_ascii_digit();
    let mut rest = text.strip_prefix(['+', '-']).map_or(text, |rest| rest.trim_start_matches(' '));
    rest = rest.trim_start_matches(|letter| is_digit(letter) || letter == ',');
    if let Some(fraction) = rest.strip_prefix('.') {
        rest = fraction.trim_start_matches(is_digit);
    }

    let exponent = rest.strip_prefix("E-").or(rest.strip_prefix('E'));
    if let Some(exponent) = exponent.filter(|exponent| exponent.starts_with(is_digit)) {
        rest = exponent.trim_start_matches(is_digit);
    }
    text[..text.len() - rest.len()].replace([',', ' '], "")
}

/// Texts as the numbers and booleans that they look like.
fn guessed(json: Json) -> Json {
    match json {
        Json::List(values) => Json::List(values.into_iter().map(guessed).collect()),
        Json::Object(members) => {
            Json::Object(members.into_iter().map(|(name, value)| (name, guessed(value))).collect())
        }
        Json::Text(text) if text.parse::<f64>().is_ok_and(f64::is_finite) => Json::Number(text),
        Json::Text(text) => text.to_lowercase().parse().map_or(Json::Text(text), Json::Boolean),
        other => other,
    }
}

pub(crate) fn from_xml(call: &Call<'_>) -> Result<ArrayRef> {
    let all = DocumentOptions::of(call)?;
    let (options, gives_variant) = (XmlOptions::of(&all)?, is_variant(call.result));
    records(call, &all, |text| match options.parse(text, Some(call.result)) {
        Some(json) => (Some(if gives_variant { guessed(json) } else { json }), !options.is_malformed.get()),
        None => ((!gives_variant).then(|| Json::Object(Vec::new())), false),
    })
}

/// The type of a document, in which what has only been empty is `Null`. `None` if it is malformed.
pub(super) fn document_type(xml: &str, options: &DocumentOptions) -> Result<Option<Spark>> {
    XmlOptions::of(options)?.parse(xml, None).map(|json| type_of(&json, options)).transpose()
}

pub(crate) fn schema_of_xml(call: &Call<'_>) -> Result<ArrayRef> {
    let options = DocumentOptions::of(call)?;
    let sql = |found| canonical(found, false).unwrap_or(Spark::Struct(Vec::new())).sql();
    rows!(call.texts, |xml: text| Ok(document_type(xml, &options)?.map(sql)))
}

pub(crate) fn to_xml(call: &Call<'_>) -> Result<ArrayRef> {
    print(call, 0)
}

/// `depth` is 1 for the rows of a file, which are indented below its root.
pub(super) fn print(call: &Call<'_>, depth: usize) -> Result<ArrayRef> {
    let (column, writer) = (call.column(0)?, Writer::of(call)?);
    let (options, values) = (XmlOptions::of(&writer.options)?, writer.values(column.array.as_ref())?);
    let printer = Printer {
        indent: writer.options.text("indent").unwrap_or("    "),
        item_tag: writer.options.text("arrayelementname").unwrap_or("item"),
        checks_names: writer.options.flag("validatename", true)?,
        options,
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
    options: XmlOptions<'a>,
    indent: &'a str,
    item_tag: &'a str,
    checks_names: bool,
}

impl Printer<'_> {
    fn text(&self, value: &Json) -> Option<String> {
        match value {
            Json::Null => self.options.null.map(escaped),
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
            match (field.strip_prefix(self.options.attribute_prefix), value) {
                _ if field == self.options.value_tag => {
                    inner.extend(self.text(value));
                    continue;
                }
                (Some(attribute), _) if !self.options.attribute_prefix.is_empty() => {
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
