//! XML: XPath, and documents as structs. These go by way of JSON, whose rules for types they share.

use super::json_types;
use crate::call::{Call, rows};
use crate::error::{Result, runtime};
use crate::json::Json;
use arrow::array::{ArrayRef, AsArray};
use arrow::datatypes::DataType;
use sxd_document::dom::Element;
use sxd_xpath::Value;
use sxd_xpath::nodeset::Node;

/// Deeper elements are read as text: each level takes stack.
const DEPTH_MAX: usize = 200;

fn evaluate<T>(xml: &str, path: &str, read: impl FnOnce(Value<'_>) -> T) -> Result<Option<T>> {
    if xml.is_empty() || path.is_empty() {
        return Ok(None);
    }
    let package = sxd_document::parser::parse(xml)
        .map_err(|error| runtime("INVALID_XML", "22023", format!("{xml} is no XML: {error}")))?;
    let document = package.as_document();
    let value = sxd_xpath::evaluate_xpath(&document, path);
    Ok(Some(read(
        value.map_err(|error| runtime("INVALID_XPATH", "22023", format!("{path} is no XPath: {error}")))?,
    )))
}

/// The texts and attributes that a path finds; an element has no value.
pub(crate) fn xpath(call: &Call<'_>) -> Result<ArrayRef> {
    let text = |node: Node<'_>| node.element().is_none().then(|| node.string_value());
    rows!(call.text_lists, |xml: text, path: text| evaluate(xml, path, |found| match found {
        Value::Nodeset(nodes) => nodes.document_order().into_iter().map(text).collect(),
        other => vec![Some(other.string())],
    }))
}

pub(crate) fn xpath_string(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.texts, |xml: text, path: text| evaluate(xml, path, |found| found.string()))
}

pub(crate) fn xpath_boolean(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.booleans, |xml: text, path: text| evaluate(xml, path, |found| found.boolean()))
}

/// In the type of the result. No number is 0 among whole ones.
pub(crate) fn xpath_number(call: &Call<'_>) -> Result<ArrayRef> {
    let fitted = |number: f64| if number.is_nan() && call.result.is_integer() { 0.0 } else { number };
    rows!(call.doubles, |xml: text, path: text| evaluate(xml, path, |found| fitted(found.number())))
}

struct Spelling<'a> {
    row_tag: &'a str,
    value_tag: &'a str,
    /// Before the names of attributes; `None` leaves them out.
    prefix: Option<&'a str>,
}

impl<'a> Spelling<'a> {
    fn of(options: &'a str) -> Self {
        let option = |name: &str| json_types::option(options, name);
        let has_attributes =
            !option("excludeattribute").is_some_and(|value| value.eq_ignore_ascii_case("true"));
        Self {
            row_tag: option("rowtag").unwrap_or("ROW"),
            value_tag: option("valuetag").unwrap_or("_VALUE"),
            prefix: has_attributes.then(|| option("attributeprefix").unwrap_or("_")),
        }
    }

    fn parse(&self, xml: &str) -> Option<Json> {
        let package = sxd_document::parser::parse(xml.trim()).ok()?;
        let root = package.as_document().root().children().into_iter().find_map(|child| child.element())?;
        Some(self.read(root, 0))
    }

    /// Texts, objects, and lists where a name repeats.
    fn read(&self, element: Element<'_>, depth: usize) -> Json {
        let attributes = element.attributes().into_iter();
        let attributes = attributes.filter_map(|found| {
            Some((
                format!("{}{}", self.prefix?, found.name().local_part()),
                Json::Text(found.value().to_owned()),
            ))
        });
        let (mut fields, mut text) = (attributes.collect::<Vec<_>>(), String::new());
        for child in element.children() {
            text.extend(child.text().map(|text| text.text()));
            let Some(child) = child.element().filter(|_| depth < DEPTH_MAX) else { continue };
            let (name, value) = (child.name().local_part(), self.read(child, depth + 1));
            match fields.iter_mut().find(|(known, _)| known == name) {
                Some((_, Json::List(values))) => values.push(value),
                Some((_, first)) => *first = Json::List(vec![first.clone(), value]),
                None => fields.push((name.to_owned(), value)),
            }
        }
        match text.trim() {
            text if fields.is_empty() && depth > 0 => return Json::Text(text.to_owned()),
            "" => {}
            text => fields.push((self.value_tag.to_owned(), Json::Text(text.to_owned()))),
        }
        Json::Object(fields)
    }

    /// XML has no types and no lists of one. Without a type that says so, texts are what they look like.
    fn typed(&self, value: Json, to: Option<&DataType>) -> Json {
        match (value, to) {
            (Json::List(values), Some(DataType::List(item))) => Json::List(
                values.into_iter().map(|value| self.typed(value, Some(item.data_type()))).collect(),
            ),
            (value, Some(DataType::List(_))) => self.typed(Json::List(vec![value]), to),
            (Json::List(values), None) => {
                Json::List(values.into_iter().map(|value| self.typed(value, None)).collect())
            }
            (Json::List(mut values), _) => self.typed(values.pop().unwrap_or(Json::Null), to),
            (text @ Json::Text(_), Some(DataType::Struct(_))) => {
                self.typed(Json::Object(vec![(self.value_tag.to_owned(), text)]), to)
            }
            (Json::Object(fields), None | Some(DataType::Struct(_) | DataType::Map(..))) => {
                let type_of = |name: &str| {
                    if let DataType::Struct(fields) = to? {
                        Some(fields.find(name)?.1.data_type())
                    } else {
                        None
                    }
                };
                Json::Object(
                    fields
                        .into_iter()
                        .map(|(name, value)| (name.clone(), self.typed(value, type_of(&name))))
                        .collect(),
                )
            }
            (object @ Json::Object(_), _) => {
                self.typed(object.field(self.value_tag).cloned().unwrap_or(Json::Null), to)
            }
            (Json::Text(text), to) if to.is_none_or(|to| to.is_numeric() || *to == DataType::Boolean) => {
                match text.to_lowercase().parse() {
                    Ok(truth) => Json::Boolean(truth),
                    Err(_) if text.parse::<f64>().is_ok_and(f64::is_finite) => Json::Number(text),
                    Err(_) => Json::Text(text),
                }
            }
            (value, _) => value,
        }
    }

    fn write(&self, name: &str, value: &Json, indent: &str, lines: &mut Vec<String>) {
        let escaped =
            |value: &Json| value.plain().replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
        match value {
            Json::Null => {}
            Json::List(values) => values.iter().for_each(|value| self.write(name, value, indent, lines)),
            Json::Object(fields) => {
                let (mut tag, mut text, mut inner) = (name.to_owned(), String::new(), Vec::new());
                for (field, value) in fields {
                    match self.prefix.and_then(|prefix| field.strip_prefix(prefix)) {
                        _ if field == self.value_tag => text = escaped(value),
                        Some(attribute) => {
                            tag += &format!(" {attribute}=\"{}\"", escaped(value).replace('"', "&quot;"))
                        }
                        None => self.write(field, value, &format!("{indent}    "), &mut inner),
                    }
                }
                lines.push(match inner.join("\n") {
                    none if none.is_empty() && text.is_empty() => format!("{indent}<{tag}/>"),
                    none if none.is_empty() => format!("{indent}<{tag}>{text}</{name}>"),
                    inner => format!("{indent}<{tag}>{text}\n{inner}\n{indent}</{name}>"),
                });
            }
            value => lines.push(format!("{indent}<{name}>{}</{name}>", escaped(value))),
        }
    }
}

pub(crate) fn from_xml(call: &Call<'_>) -> Result<ArrayRef> {
    let spelling = Spelling::of(call.option(1)?.unwrap_or_default());
    json_types::parsed(call, |text| Some(spelling.typed(spelling.parse(text)?, Some(call.result))))
}

pub(crate) fn schema_of_xml(call: &Call<'_>) -> Result<ArrayRef> {
    let spelling = Spelling::of(call.option(1)?.unwrap_or_default());
    rows!(call.texts, |xml: text| Ok(spelling
        .parse(xml)
        .map(|value| json_types::type_of(&spelling.typed(value, None)).sql())))
}

pub(crate) fn to_xml(call: &Call<'_>) -> Result<ArrayRef> {
    let (spelling, texts) = (Spelling::of(call.option(1)?.unwrap_or_default()), json_types::to_json(call)?);
    call.texts(|row| {
        Ok(Json::parse(texts.as_string::<i32>().value(row)).map(|value| {
            let mut lines = Vec::new();
            spelling.write(spelling.row_tag, &value, "", &mut lines);
            lines.join("\n")
        }))
    })
}
