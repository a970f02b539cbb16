//! A record of XML as a row of given columns.
//!
//! As in Spark, a value that does not fit is left unread. So its end tag ends the element around it, whose further
//! children then count for the next one outside.

use super::options::DocumentOptions;
use crate::binary::datum::Datum;
use crate::error::{Fault, Result};
use crate::formats::clock::{Clock, Patterns};
use crate::formats::numbers::{self, ascii_digits, whole};
use crate::formats::xml::local_name;
use crate::formats::xml_events::{Attributes, Event, Events};
use crate::json::Json;
use crate::variant::is_variant;
use arrow::datatypes::{DataType, Fields};
use firesteel_spark_tree::Condition;
use std::borrow::Cow;
use std::cell::Cell;

/// Why something has no value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Miss {
    /// The text is no XML.
    Syntax,
    Misfit,
    /// A misfit that Spark forgives only inside a child of the record.
    Unparsable,
}

pub(super) type Read<T> = std::result::Result<T, Miss>;

pub(super) struct XmlReader<'a> {
    pub value_tag: &'a str,
    pub patterns: Patterns,
    pub clock: Clock,
    pub is_case_sensitive: bool,
    attribute_prefix: &'a str,
    wildcard: &'a str,
    null: Option<&'a str>,
    has_attributes: bool,
    has_prefixes: bool,
    trims: bool,
    /// An error that is about a pattern or a setting, and not about a record.
    error: Cell<Option<Box<Condition>>>,
}

pub(super) fn next<'t>(events: &mut Events<'t>) -> Read<Event<'t>> {
    events.advance().ok_or(Miss::Syntax)
}

pub(super) fn is_blank(text: &str) -> bool {
    text.bytes().all(|byte| byte <= b' ')
}

/// Reads up to the first start tag.
pub(super) fn root<'t>(events: &mut Events<'t>) -> Read<Attributes<'t>> {
    match next(events)? {
        Event::Start(_, attributes) => Ok(attributes),
        _ => Err(Miss::Syntax),
    }
}

impl<'a> XmlReader<'a> {
    pub fn new(options: &'a DocumentOptions) -> Result<Self> {
        let patterns = options.patterns()?.for_xml(&options.all)?;
        Ok(Self {
            value_tag: super::xml_infer::value_tag(&options.all),
            clock: patterns.clock(),
            patterns,
            is_case_sensitive: options.flag("casesensitive", false)?,
            attribute_prefix: options.text("attributeprefix").unwrap_or("_"),
            wildcard: options.text("wildcardcolname").unwrap_or("xs_any"),
            null: options.text("nullvalue"),
            has_attributes: !options.flag("excludeattribute", false)?,
            has_prefixes: !options.flag("ignorenamespace", false)?,
            trims: options.flag("ignoresurroundingspaces", true)?,
            error: Cell::new(None),
        })
    }

    /// Fails if a value has met an error that no mode forgives.
    pub fn check(&self) -> Result<()> {
        self.error.take().map_or(Ok(()), |error| Err(Fault::Condition(error)))
    }

    pub fn name<'n>(&self, name: &'n str) -> &'n str {
        if self.has_prefixes { name } else { local_name(name) }
    }

    /// By the names of their fields.
    pub fn attributes<'t>(&self, all: &'t Attributes<'_>) -> impl Iterator<Item = (String, &'t str)> {
        let read = all.iter().filter(|_| self.has_attributes);
        read.map(|(name, value)| (format!("{}{}", self.attribute_prefix, self.name(name)), value.as_ref()))
    }

    /// `None` is NULL. As in Java, a no-break space is not trimmed.
    pub fn present<'t>(&self, text: &'t str) -> Option<&'t str> {
        let text = if self.trims { text.trim_matches(|letter| letter <= ' ') } else { text };
        Some(text).filter(|text| Some(*text) != self.null)
    }

    fn index(&self, fields: &Fields, name: &str) -> Option<usize> {
        let in_any_case = || fields.iter().position(|field| field.name().eq_ignore_ascii_case(name));
        fields.find(name).map(|(at, _)| at).or_else(|| (!self.is_case_sensitive).then(in_any_case)?)
    }

    fn fill_attributes(&self, fields: &Fields, attributes: &Attributes<'_>, row: &mut [Datum]) -> Read<()> {
        for (name, value) in self.attributes(attributes) {
            if let Some(at) = self.index(fields, &name) {
                row[at] = self.scalar(value, fields[at].data_type())?;
            }
        }
        Ok(())
    }

    /// The fields of the element that has begun, and whether all have fit.
    pub fn record(
        &self,
        events: &mut Events<'_>,
        fields: &Fields,
        attributes: &Attributes<'_>,
    ) -> Read<(Vec<Datum>, bool)> {
        let (mut row, mut fits) = (vec![Datum::Null; fields.len()], true);
        self.fill_attributes(fields, attributes, &mut row)?;
        loop {
            match next(events)? {
                Event::Start(name, own) => fits &= self.child(events, fields, name, &own, &mut row).is_ok(),
                Event::Text(text)
                    if !is_blank(&text)
                        && let Some((at, field)) = fields.find(self.value_tag) =>
                {
                    put(&mut row[at], field.data_type(), |data_type| self.scalar(&text, data_type))?
                }
                Event::Text(_) => {}
                Event::End(_) => return Ok((row, fits)),
            }
        }
    }

    fn child(
        &self,
        events: &mut Events<'_>,
        fields: &Fields,
        name: &str,
        own: &Attributes<'_>,
        row: &mut [Datum],
    ) -> Read<()> {
        let named = self.index(fields, self.name(name));
        let Some(at) = named.or_else(|| Some(fields.find(self.wildcard)?.0)) else {
            return self.markup(events, name).map(drop);
        };
        put(&mut row[at], fields[at].data_type(), |data_type| self.element(events, data_type, name, own))
    }

    /// The value of the element that has begun.
    fn element(
        &self,
        events: &mut Events<'_>,
        to: &DataType,
        name: &str,
        own: &Attributes<'_>,
    ) -> Read<Datum> {
        if is_variant(to) {
            return variant(&self.tree(events, own)?);
        }
        if let DataType::Struct(fields) = to {
            let mut of_attributes = vec![Datum::Null; fields.len()];
            self.fill_attributes(fields, own, &mut of_attributes)?;
            let (mut row, fits) = self.record(events, fields, &Attributes::new())?;
            let given = row.iter_mut().zip(of_attributes).filter(|(_, value)| *value != Datum::Null);
            given.for_each(|(field, value)| *field = value);
            return if fits { Ok(Datum::Parts(row)) } else { Err(Miss::Misfit) };
        }

        match (events.peek().ok_or(Miss::Syntax)?, to) {
            (Event::End(_), DataType::Utf8) if self.null != Some("") => {
                self.end(events, name).map(|()| Datum::Text(String::new()))
            }
            (Event::End(_), _) => self.end(events, name).map(|()| Datum::Null),
            (_, DataType::Utf8) => self.scalar(&self.markup(events, name)?, to),
            (Event::Start(..), DataType::Map(entry, _)) => self.map(events, entry.data_type(), own),
            (Event::Start(..), DataType::List(item)) => {
                Ok(Datum::Parts(vec![self.element(events, item.data_type(), name, own)?]))
            }
            (Event::Start(..), _) => Err(Miss::Misfit),
            (Event::Text(text), _) if is_blank(text) => {
                next(events).and_then(|_| self.element(events, to, name, own))
            }
            (Event::Text(text), _) => {
                let value = self.scalar(text, to)?;
                next(events)?;
                self.end(events, name).map(|()| value)
            }
        }
    }

    fn end(&self, events: &mut Events<'_>, name: &str) -> Read<()> {
        loop {
            match next(events)? {
                Event::Text(text) if is_blank(&text) => {}
                Event::End(ended) if ended == name => return Ok(()),
                _ => return Err(Miss::Misfit),
            }
        }
    }

    /// All that is between the tags of the element that has begun.
    fn markup<'t>(&self, events: &mut Events<'t>, name: &str) -> Read<Cow<'t, str>> {
        let (mut all, mut depth) = (Cow::Borrowed(""), 0usize);
        loop {
            match next(events)? {
                Event::Text(text) if all.is_empty() => all = text,
                Event::Text(text) => all.to_mut().push_str(&text),
                Event::Start(inner, own) => {
                    let own: String =
                        own.iter().map(|(name, value)| format!(" {name}=\"{value}\"")).collect();
                    all.to_mut().extend(["<", inner, &own, ">"]);
                    depth += 1;
                }
                Event::End(ended) if depth == 0 => {
                    return if ended == name { Ok(all) } else { Err(Miss::Misfit) };
                }
                Event::End(inner) => {
                    all.to_mut().extend(["</", inner, ">"]);
                    depth -= 1;
                }
            }
        }
    }

    fn map(&self, events: &mut Events<'_>, entry: &DataType, own: &Attributes<'_>) -> Read<Datum> {
        let DataType::Struct(parts) = entry else { return Err(Miss::Misfit) };
        let to = parts.last().ok_or(Miss::Misfit)?.data_type();
        let mut entries: Vec<(String, Datum)> = Vec::new();
        let mut add = |key: String, value| match entries.iter_mut().find(|(known, _)| *known == key) {
            Some((_, earlier)) => *earlier = value,
            None => entries.push((key, value)),
        };

        for (name, value) in self.attributes(own) {
            add(name, self.scalar(value, to)?);
        }
        loop {
            match next(events)? {
                Event::Start(name, _) => {
                    add(self.name(name).to_owned(), self.element(events, to, name, &Vec::new())?)
                }
                Event::Text(text) if is_blank(&text) => {}
                Event::Text(text) => add(self.value_tag.to_owned(), self.scalar(&text, to)?),
                Event::End(_) => break,
            }
        }
        Ok(Datum::Parts(
            entries.into_iter().map(|(key, value)| Datum::Parts(vec![Datum::Text(key), value])).collect(),
        ))
    }

    /// The element that has begun, for a variant. A name that repeats makes a list.
    pub fn tree(&self, events: &mut Events<'_>, own: &Attributes<'_>) -> Read<Json<'static>> {
        let leaf =
            |text: &str| self.present(text).filter(|text| !text.is_empty()).map_or(Json::Null, guessed);
        let mut members: Vec<(Cow<'static, str>, Json<'static>)> =
            self.attributes(own).map(|(name, value)| (name.into(), leaf(value))).collect();
        loop {
            let (name, value) = match next(events)? {
                Event::Start(name, own) => (self.name(name), self.tree(events, &own)?),
                Event::Text(text) if is_blank(&text) => continue,
                Event::Text(text) => (self.value_tag, leaf(&text)),
                Event::End(_) => break,
            };
            match members.iter_mut().find(|(known, _)| known == name) {
                Some((_, Json::List(values))) => values.push(value),
                Some((_, first)) => *first = Json::List(vec![first.clone(), value]),
                None => members.push((name.to_owned().into(), value)),
            }
        }

        Ok(match &members[..] {
            [] => Json::Null,
            [(name, value)] if name == self.value_tag => value.clone(),
            _ => Json::Object(members),
        })
    }

    fn scalar(&self, text: &str, to: &DataType) -> Read<Datum> {
        let Some(text) = self.present(text) else { return Ok(Datum::Null) };
        let of_clock = |read: std::result::Result<Option<i64>, Condition>| {
            read.unwrap_or_else(|error| {
                self.error.set(Some(Box::new(error)));
                None
            })
        };
        // Spark takes the sign off before it reads the number, which may have another.
        let (is_negative, unsigned) = (text.starts_with('-'), text.strip_prefix(['+', '-']).unwrap_or(text));
        let signed = |value: i64| if is_negative { value.wrapping_neg() } else { value };
        let signed_float = |value: f64| if is_negative { -value } else { value };
        let is_null = Some(unsigned) == self.null;

        let value = match to {
            DataType::Null => Some(Datum::Null),
            DataType::Utf8 => Some(Datum::Text(text.to_owned())),
            DataType::Binary => Some(Datum::Bytes(text.into())),
            DataType::Boolean => match text.to_lowercase().as_str() {
                "true" | "1" => Some(Datum::Boolean(true)),
                "false" | "0" => Some(Datum::Boolean(false)),
                _ => None,
            },
            DataType::Int8 => whole::<i8>(text).map(|value| Datum::Long(value.into())),
            DataType::Int16 => whole::<i16>(text).map(|value| Datum::Long(value.into())),
            DataType::Int32 | DataType::Int64 if is_null => Some(Datum::Long(0)),
            DataType::Int32 => whole::<i32>(unsigned).map(|value| Datum::Long(signed(value.into()))),
            DataType::Int64 => whole(unsigned).map(signed).map(Datum::Long),
            DataType::Float32 | DataType::Float64 if is_null => Some(Datum::Double(signed_float(0.0))),
            DataType::Float32 => {
                let value = numbers::float(unsigned).map(f64::from).or_else(|| leading_number(unsigned));
                value.map(signed_float).map(Datum::Double)
            }
            DataType::Float64 => numbers::double(unsigned)
                .or_else(|| leading_number(unsigned))
                .map(signed_float)
                .map(Datum::Double),
            DataType::Decimal128(precision, scale) => {
                self.patterns.locale.fitted(text, *precision, *scale).map(Datum::Decimal)
            }
            DataType::Date32 => {
                of_clock(self.clock.date(text).map(|days| days.map(i64::from))).map(Datum::Long)
            }
            DataType::Timestamp(_, Some(_)) => of_clock(self.clock.instant(text)).map(Datum::Long),
            DataType::Timestamp(_, None) => of_clock(self.clock.timestamp(text)).map(Datum::Long),
            DataType::Time64(_) => crate::kernels::times::parse_time(text).map(Datum::Long),
            _ if is_variant(to) => return variant(&guessed(text)),
            _ => None,
        };
        let is_unparsable = to.is_floating()
            || matches!(to, DataType::Timestamp(_, None)) && self.patterns.timestamp_ntz.is_none();
        value.ok_or(if is_unparsable { Miss::Unparsable } else { Miss::Misfit })
    }
}

/// A value replaces the field's, or is added to it if the field is an array.
fn put(field: &mut Datum, data_type: &DataType, read: impl FnOnce(&DataType) -> Read<Datum>) -> Read<()> {
    let DataType::List(item) = data_type else { return read(data_type).map(|value| *field = value) };
    match (read(item.data_type())?, field) {
        (value, Datum::Parts(values)) => values.push(value),
        (value, field) => *field = Datum::Parts(vec![value]),
    }
    Ok(())
}

pub(super) fn variant(json: &Json) -> Read<Datum> {
    let parts = crate::formats::variant::encoded(json).map_err(|_| Miss::Misfit)?;
    Ok(Datum::Parts(parts.map(Datum::Bytes).into()))
}

/// A text as the number or boolean that it looks like.
fn guessed(text: &str) -> Json<'static> {
    match text.to_lowercase().parse() {
        Ok(truth) => Json::Boolean(truth),
        _ if text.parse::<f64>().is_ok_and(f64::is_finite) => Json::Number(text.to_owned().into()),
        _ => Json::Text(text.to_owned().into()),
    }
}

/// What Java's `NumberFormat` reads of a text such as `1,200.5 kg`.
fn leading_number(text: &str) -> Option<f64> {
    if text.starts_with("NaN") {
        return Some(f64::NAN);
    }

    let text = ascii_digits(text);
    let is_digit = |letter: char| letter.is_ascii_digit();
    let mut rest = text.strip_prefix('-').unwrap_or(&text);
    rest = rest.trim_start_matches(|letter| is_digit(letter) || letter == ',');
    if let Some(fraction) = rest.strip_prefix('.') {
        rest = fraction.trim_start_matches(is_digit);
    }

    let exponent = rest.strip_prefix("E-").or(rest.strip_prefix('E'));
    if let Some(exponent) = exponent.filter(|exponent| exponent.starts_with(is_digit)) {
        rest = exponent.trim_start_matches(is_digit);
    }
    text[..text.len() - rest.len()].replace(',', "").parse().ok()
}
