//! Hive's text format (`LazySimpleSerDe`): a line for each row, and a separator for each level of nesting.

use super::columns::{MISFIT, records, scalar};
use super::options::DocumentOptions;
use super::values::{Shape, Values, Writer};
use crate::call::Call;
use crate::error::{Result, runtime};
use crate::json::Json;
use arrow::array::{ArrayRef, AsArray};
use arrow::datatypes::DataType;
use base64::prelude::{BASE64_STANDARD, Engine};
use std::borrow::Cow;

const LEVELS: usize = 8;

struct SerDe<'a> {
    separators: [char; LEVELS],
    escape: Option<char>,
    null: &'a str,
}

impl<'a> SerDe<'a> {
    fn of(options: &'a DocumentOptions) -> Self {
        // A number is the code of a character.
        let character = |key: &str| {
            let text = options.text(key)?;
            text.parse::<u8>().ok().filter(u8::is_ascii).map(char::from).or(text.chars().next())
        };
        let given = [
            character("field.delim").or(character("serialization.format")),
            // Hive 2 spells it so.
            character("collection.delim").or(character("colelction.delim")),
            character("mapkey.delim"),
        ];
        Self {
            separators: std::array::from_fn(|level| {
                given.get(level).copied().flatten().unwrap_or(char::from(level as u8 + 1))
            }),
            escape: character("escape.delim"),
            null: options.text("serialization.null.format").unwrap_or("\\N"),
        }
    }

    /// A predicate for `split`, which has to see each character in turn.
    fn separator(&self, level: usize) -> impl FnMut(char) -> bool {
        let mut is_escaped = false;
        move |character| {
            let separates = !is_escaped && self.separators.get(level) == Some(&character);
            is_escaped = !is_escaped && Some(character) == self.escape;
            separates
        }
    }

    fn unescaped(&self, text: &str) -> String {
        let mut characters = text.chars();
        let mut plain = String::with_capacity(text.len());
        while let Some(character) = characters.next() {
            let escaped = if Some(character) == self.escape { characters.next() } else { None };
            plain.push(match escaped {
                Some('n') => '\n',
                Some('r') => '\r',
                other => other.unwrap_or(character),
            });
        }
        plain
    }

    /// What is missing or does not fit is NULL.
    fn read(&self, text: &str, to: &DataType, level: usize) -> Json<'static> {
        let parts = text.split(self.separator(level));
        match to {
            _ if level > 0 && text == self.null => Json::Null,
            DataType::Struct(fields) => {
                let members = fields.iter().zip(parts);
                Json::Object(
                    members
                        .map(|(field, part)| {
                            (field.name().clone().into(), self.read(part, field.data_type(), level + 1))
                        })
                        .collect(),
                )
            }
            DataType::List(item) => Json::List(
                parts
                    .filter(|_| !text.is_empty())
                    .map(|part| self.read(part, item.data_type(), level + 1))
                    .collect(),
            ),
            DataType::Map(entries, _) if let DataType::Struct(pair) = entries.data_type() => {
                let mut members: Vec<(Cow<'_, str>, Json)> = Vec::new();
                for part in parts.filter(|_| !text.is_empty()) {
                    let (key, value) =
                        part.split_once(self.separator(level + 1)).unwrap_or((part, self.null));
                    let key = self.unescaped(key);
                    if members.iter().all(|(known, _)| *known != key) {
                        members.push((key.into(), self.read(value, pair[1].data_type(), level + 2)));
                    }
                }
                Json::Object(members)
            }
            DataType::Decimal128(..) if text.contains(',') => Json::Null,
            DataType::Binary if BASE64_STANDARD.decode(text).is_ok() => Json::Text(text.to_owned().into()),
            _ => {
                let whole = text.split_once('.').filter(|(_, fraction)| {
                    to.is_integer() && fraction.bytes().all(|digit| digit.is_ascii_digit())
                });
                let value = scalar(self.unescaped(whole.map_or(text, |(whole, _)| whole)), to);
                if value == MISFIT { Json::Null } else { value }
            }
        }
    }

    fn write(&self, values: &Values<'_>, row: usize, level: usize, out: &mut String) -> Result<()> {
        let separate = |index: usize, level: usize, out: &mut String| -> Result<()> {
            let separator =
                self.separators.get(level).ok_or_else(|| refusal("values are nested too deeply"))?;
            out.extend((index > 0).then_some(separator));
            Ok(())
        };
        match &values.shape {
            _ if values.is_null(row) => out.push_str(self.null),
            Shape::Struct(fields) => {
                for (index, (_, field)) in fields.iter().enumerate() {
                    separate(index, level, out)?;
                    self.write(field, row, level + 1, out)?;
                }
            }
            Shape::List(elements) => {
                for (index, element) in values.range(row).enumerate() {
                    separate(index, level, out)?;
                    self.write(elements, element, level + 1, out)?;
                }
            }
            Shape::Map(parts) => {
                for (index, entry) in values.range(row).enumerate() {
                    separate(index, level, out)?;
                    self.write(&parts[0], entry, level + 2, out)?;
                    separate(1, level + 1, out)?;
                    // Only the first separator ends a key, so a value may have more.
                    let is_nested = parts[1].data_type.is_nested();
                    self.write(&parts[1], entry, level + 1 + usize::from(is_nested), out)?;
                }
            }
            Shape::Scalar(cells) => {
                let mut text = String::new();
                match values.array.as_binary_opt::<i32>() {
                    Some(bytes) => BASE64_STANDARD.encode_string(bytes.value(row), &mut text),
                    None => cells.write(row, &mut text),
                }
                self.write_escaped(&text, level, out)?;
            }
        }
        Ok(())
    }

    /// Hive would write a separator as it is, and read other rows back.
    fn write_escaped(&self, text: &str, level: usize, out: &mut String) -> Result<()> {
        for character in text.chars() {
            if matches!(character, '\n' | '\r') {
                return Err(refusal("a value has a line break").into());
            }
            if Some(character) == self.escape
                || self.separators.iter().take(level).any(|one| *one == character)
            {
                out.push(
                    self.escape
                        .ok_or_else(|| refusal("a value has a separator, and the table no ESCAPED BY"))?,
                );
            }
            out.push(character);
        }
        Ok(())
    }
}

fn refusal(why: &str) -> firesteel_spark_tree::Condition {
    runtime(
        "INVALID_HIVE_TEXT",
        "22023",
        format!("Hive's text format cannot hold a row: {why}. STORED AS PARQUET can"),
    )
}

pub(super) fn parse(call: &Call<'_>) -> Result<ArrayRef> {
    let options = DocumentOptions::of(call)?;
    let serde = SerDe::of(&options);
    records(call, &options, |line| (Some(serde.read(line, call.result, 0)), true))
}

pub(super) fn print(call: &Call<'_>) -> Result<ArrayRef> {
    let writer = Writer::of(call)?;
    let serde = SerDe::of(&writer.options);
    let values = writer.values(call.column(0)?.array.as_ref())?;
    call.texts(|row| {
        let mut line = String::new();
        serde.write(&values, row, 0, &mut line)?;
        Ok(Some(line))
    })
}
