//! The JSON SerDes of Hive and of OpenX, which Glue's crawlers and Athena name. A line is a row. Unlike Spark's reader, they find keys in
//! any letter case, and take a number that is written as a string.

use super::columns::{records, scalar};
use super::open_csv::instant;
use super::options::DocumentOptions;
use crate::call::Call;
use crate::error::Result;
use crate::formats::tape::Grammar;
use crate::json::Json;
use arrow::array::ArrayRef;
use arrow::datatypes::DataType;
use firesteel_spark_tree::hive_text::TextSerDe;

/// A timestamp with so many digits is in milliseconds.
const MILLIS_DIGITS: usize = 13;

struct SerDe<'a> {
    options: &'a DocumentOptions,
    ignores_case: bool,
    /// Those of maps, and of objects that become strings.
    lowers_keys: bool,
    has_dots_in_keys: bool,
}

impl SerDe<'_> {
    /// In the shape that the type asks for. What cannot be brought into it stays, and does not fit.
    fn conformed<'j>(&self, json: Json<'j>, to: &DataType) -> Json<'j> {
        match (json, to) {
            (Json::Null, _) => Json::Null,
            (Json::Text(text), DataType::Utf8) => Json::Text(text),
            (json, DataType::Utf8) => Json::Text(self.with_lower_keys(json).exact_text().into()),
            (Json::Text(text), _) if text.trim().is_empty() => Json::Null,
            (Json::Object(members), DataType::Struct(fields)) => {
                let member = |name: &String| {
                    let key = self.options.text(&format!("mapping.{}", name.to_lowercase())).unwrap_or(name);
                    let is_it = |own: &str| {
                        let own = if self.has_dots_in_keys && !key.contains('.') {
                            own.replace('.', "_").into()
                        } else {
                            std::borrow::Cow::from(own)
                        };
                        own == key || self.ignores_case && own.to_lowercase() == key.to_lowercase()
                    };
                    // Two columns may be mapped to one key.
                    members.iter().rfind(|(own, _)| is_it(own)).map(|(_, value)| value.clone())
                };
                let found = fields.iter().filter_map(|field| {
                    Some((
                        field.name().clone().into(),
                        self.conformed(member(field.name())?, field.data_type()),
                    ))
                });
                Json::Object(found.collect())
            }
            (Json::Object(members), DataType::Map(entries, _))
                if let DataType::Struct(pair) = entries.data_type() =>
            {
                let key = |key: std::borrow::Cow<'j, str>| {
                    if self.lowers_keys { key.to_lowercase().into() } else { key }
                };
                Json::Object(
                    members
                        .into_iter()
                        .map(|(name, value)| (key(name), self.conformed(value, pair[1].data_type())))
                        .collect(),
                )
            }
            (Json::List(items), DataType::List(item)) => {
                Json::List(items.into_iter().map(|one| self.conformed(one, item.data_type())).collect())
            }
            (one, DataType::List(item)) => Json::List(vec![self.conformed(one, item.data_type())]),
            (Json::Text(text) | Json::Number(text), DataType::Timestamp(..)) => match text.parse::<f64>() {
                Ok(millis) if text.len() >= MILLIS_DIGITS && !text.contains('.') => instant(millis as i64),
                Ok(seconds) if seconds.is_finite() => instant((seconds * 1000.0).round() as i64),
                _ => Json::Text(text),
            },
            (Json::Text(text) | Json::Number(text), _) if to.is_integer() => {
                let whole = text
                    .trim()
                    .split_once('.')
                    .filter(|(_, fraction)| fraction.bytes().all(|digit| digit.is_ascii_digit()));
                scalar(whole.map_or(text.trim(), |(whole, _)| whole).to_owned(), to)
            }
            (Json::Text(text), DataType::Boolean | DataType::Float32 | DataType::Float64) => {
                scalar(text.trim().to_owned(), to)
            }
            (json, _) => json,
        }
    }

    fn with_lower_keys<'j>(&self, json: Json<'j>) -> Json<'j> {
        match json {
            Json::Object(members) if self.lowers_keys => Json::Object(
                members
                    .into_iter()
                    .map(|(key, value)| (key.to_lowercase().into(), self.with_lower_keys(value)))
                    .collect(),
            ),
            Json::List(items) if self.lowers_keys => {
                Json::List(items.into_iter().map(|item| self.with_lower_keys(item)).collect())
            }
            json => json,
        }
    }
}

pub(super) fn parse(call: &Call<'_>, serde: TextSerDe) -> Result<ArrayRef> {
    let options = DocumentOptions::of(call)?;
    let ignores_case = options.flag("case.insensitive", true)?;
    let serde = SerDe {
        options: &options,
        ignores_case,
        lowers_keys: ignores_case && serde == TextSerDe::OpenXJson,
        has_dots_in_keys: options.flag("dots.in.keys", false)?,
    };

    let grammar =
        Grammar { unquoted_names: true, any_escape: true, control_characters: true, ..Grammar::DEFAULT };
    records(call, &options, |line| match Json::parse_first(line, grammar) {
        // The SerDes would read the first of several objects in a line, and lose the others without a word.
        Some((object @ Json::Object(_), rest)) => {
            (Some(serde.conformed(object, call.result)), rest.trim_matches([' ', '\t', ',']).is_empty())
        }
        _ => (Some(Json::Object(Vec::new())), line.trim().is_empty()),
    })
}
