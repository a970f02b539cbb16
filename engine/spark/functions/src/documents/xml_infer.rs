//! Schema inference for XML, where one element looks like an array of one, and a text like a struct of one.

use super::infer::{self, array};
use super::options::DocumentOptions;
use super::xml_read::{Read, XmlReader, is_blank, next};
use crate::error::Result;
use crate::formats::numbers::{self, ascii_digits, whole};
use crate::formats::xml_events::{Attributes, Event, Events};
use crate::time::pattern::ParserPolicy;
use firesteel_spark_tree::{DataType, Field, Options};

pub(super) fn value_tag(options: &Options) -> &str {
    options.get("valuetag").map_or("_VALUE", String::as_str)
}

pub(super) struct XmlTypes<'a> {
    pub reader: XmlReader<'a>,
    infers: bool,
    prefers_decimal: bool,
}

impl<'a> XmlTypes<'a> {
    pub fn new(options: &'a DocumentOptions) -> Result<Self> {
        let reader = XmlReader::new(options)?;
        reader.clock.check_timestamp_pattern()?;
        Ok(Self {
            reader,
            infers: options.flag("inferschema", true)?,
            prefers_decimal: options.flag("prefersdecimal", false)?,
        })
    }

    /// The type of the element that has begun, in which what has only been empty is `Null`.
    pub fn record(&self, events: &mut Events<'_>, attributes: &Attributes<'_>) -> Read<DataType> {
        self.fields(events, attributes).map(sorted)
    }

    fn fields(&self, events: &mut Events<'_>, attributes: &Attributes<'_>) -> Read<Vec<Field>> {
        let mut fields = self.attributes(attributes);
        loop {
            let (name, found) = match next(events)? {
                Event::Start(name, own) => (self.reader.name(name), self.element(events, &own)?),
                Event::Text(text) if is_blank(&text) => continue,
                Event::Text(text) => (self.reader.value_tag, self.scalar(&text)),
                Event::End(_) => return Ok(fields),
            };
            match fields.iter_mut().find(|known| self.is_same(&known.name, name)) {
                Some(known) => {
                    let earlier = std::mem::replace(&mut known.data_type, DataType::Null);
                    known.data_type = self.merged(array(DataType::Null), self.merged(earlier, found));
                }
                None => fields.push(Field::new(name, found, true)),
            }
        }
    }

    fn attributes(&self, all: &Attributes<'_>) -> Vec<Field> {
        self.reader.attributes(all).map(|(name, value)| Field::new(name, self.scalar(value), true)).collect()
    }

    fn element(&self, events: &mut Events<'_>, own: &Attributes<'_>) -> Read<DataType> {
        let mut fields = self.fields(events, &Attributes::new())?;
        let is_text = |field: &Field| {
            field.name == self.reader.value_tag && !matches!(field.data_type, DataType::Array { .. })
        };
        let attributes = self.attributes(own);
        match &fields[..] {
            [] if attributes.is_empty() => return Ok(DataType::Null),
            [only] if is_text(only) && attributes.is_empty() => return Ok(only.data_type.clone()),
            [only] if is_text(only) && only.data_type == DataType::Null => fields.clear(),
            _ => {}
        }

        fields.extend(attributes);
        Ok(sorted(fields))
    }

    /// An empty attribute is a string. An empty element has no text, and does not come here.
    fn scalar(&self, text: &str) -> DataType {
        let XmlReader { patterns, clock, .. } = &self.reader;
        let text = match self.reader.present(text) {
            _ if !self.infers => return DataType::String,
            Some(text) => text,
            None => return DataType::Null,
        };

        let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
        // Java would read `1D` as a double.
        let may_be_number = ascii_digits(unsigned)
            .starts_with(|first: char| first.is_ascii_digit() || first == '.')
            && !text.ends_with(['d', 'D', 'f', 'F']);
        let decimal = || self.prefers_decimal.then(|| patterns.locale.decimal(text)?.data_type())?;
        let tries_ntz = patterns.infers_ntz || patterns.policy == ParserPolicy::Legacy;
        match may_be_number {
            true if whole::<i64>(unsigned).is_some() => DataType::Long,
            true if let Some(decimal) = decimal() => decimal,
            true if numbers::double(unsigned).is_some() => DataType::Double,
            _ if patterns.prefers_date && clock.is_date(text) => DataType::Date,
            _ if tries_ntz && clock.is_timestamp(text) && patterns.infers_ntz => DataType::TimestampNtz,
            _ if tries_ntz && clock.is_timestamp(text) || clock.is_instant(text) => DataType::Timestamp,
            _ if ["true", "false"].iter().any(|word| text.eq_ignore_ascii_case(word)) => DataType::Boolean,
            _ => DataType::String,
        }
    }

    fn is_same(&self, one: &str, other: &str) -> bool {
        one == other || !self.reader.is_case_sensitive && one.eq_ignore_ascii_case(other)
    }

    pub fn merged(&self, one: DataType, other: DataType) -> DataType {
        use DataType as T;
        let value_tag = self.reader.value_tag;
        match (one, other) {
            (T::Null, found) | (found, T::Null) => found,
            (T::Array { element: one, .. }, T::Array { element: other, .. }) => {
                array(self.merged(*one, *other))
            }
            (T::Array { element, .. }, single) => array(self.merged(*element, single)),
            (single, T::Array { element, .. }) => array(self.merged(single, *element)),
            (T::Struct(mut fields), T::Struct(others)) => {
                for other in others {
                    match fields.iter_mut().find(|known| self.is_same(&known.name, &other.name)) {
                        Some(known) => {
                            let old = std::mem::replace(&mut known.data_type, T::Null);
                            known.data_type = self.merged(old, other.data_type);
                        }
                        None => fields.push(other),
                    }
                }
                sorted(fields)
            }
            (T::Struct(fields), text) | (text, T::Struct(fields))
                if fields.iter().any(|field| field.name == value_tag) =>
            {
                self.merged(T::Struct(fields), T::Struct(vec![Field::new(value_tag, text, true)]))
            }
            (one, other) => infer::merged(one, other),
        }
    }
}

fn sorted(mut fields: Vec<Field>) -> DataType {
    fields.sort_by(|one, other| one.name.cmp(&other.name));
    DataType::Struct(fields)
}
