//! Hive's `OpenCSVSerde`, with which Athena reads quoted CSV. A line is a row. Hive has only strings there; Athena, and we, also have the
//! declared types.

use super::columns::{MISFIT, records, scalar};
use super::options::DocumentOptions;
use super::values::{Shape, Writer};
use crate::call::Call;
use crate::error::{Result, runtime};
use crate::json::Json;
use arrow::array::ArrayRef;
use arrow::datatypes::DataType;
use chrono::DateTime;

struct Characters {
    separator: char,
    quote: char,
    escape: char,
}

impl Characters {
    fn of(options: &DocumentOptions) -> Self {
        let character = |name: &str| options.text(name)?.chars().next();
        Self {
            separator: character("separatorchar").unwrap_or(','),
            quote: character("quotechar").unwrap_or('"'),
            // A quote as the escape is the SerDe's way to say "the library's default".
            escape: character("escapechar").filter(|escape| *escape != '"').unwrap_or('\\'),
        }
    }

    /// A field whose quotes are still open at the end of the line is lost, as in Hive.
    fn fields(&self, line: &str) -> Vec<String> {
        let characters: Vec<char> = line.chars().collect();
        let mut fields = Vec::new();
        let mut field = String::new();
        let mut is_quoted = false;
        let mut has_begun = false;

        let mut at = 0;
        while let Some(&character) = characters.get(at) {
            let next = characters.get(at + 1).copied();
            let escaped =
                |wanted: &[char]| next.filter(|next| (is_quoted || has_begun) && wanted.contains(next));
            if character == self.escape {
                if let Some(escaped) = escaped(&[self.quote, self.escape]) {
                    field.push(escaped);
                    at += 1;
                }
            } else if character == self.quote {
                if let Some(escaped) = escaped(&[self.quote]) {
                    field.push(escaped);
                    at += 1;
                } else {
                    let is_inside = at > 2
                        && characters[at - 1] != self.separator
                        && next.is_some_and(|next| next != self.separator);
                    match is_inside {
                        true if !field.is_empty() && field.trim().is_empty() => field.clear(),
                        true => field.push(character),
                        false => {}
                    }
                    is_quoted = !is_quoted;
                }
                has_begun = !has_begun;
            } else if character == self.separator && !is_quoted {
                fields.push(std::mem::take(&mut field));
                has_begun = false;
            } else {
                field.push(character);
                has_begun = true;
            }
            at += 1;
        }

        fields.extend((!is_quoted && !line.is_empty()).then_some(field));
        fields
    }
}

/// What does not fit is NULL. Athena has dates and timestamps as days and milliseconds since 1970.
fn value(text: String, data_type: &DataType) -> Json<'static> {
    let number = text.trim().parse::<i64>().ok();
    let value = match (data_type, number) {
        (DataType::Utf8, _) => return Json::Text(text.into()),
        (DataType::Date32, Some(days)) => days
            .checked_mul(86_400)
            .and_then(|seconds| DateTime::from_timestamp(seconds, 0))
            .map_or(Json::Null, |day| Json::Text(day.date_naive().to_string().into())),
        (DataType::Timestamp(..), Some(millis)) => instant(millis),
        _ => scalar(text.trim().to_owned(), data_type),
    };
    if value == MISFIT { Json::Null } else { value }
}

pub(super) fn instant(millis: i64) -> Json<'static> {
    DateTime::from_timestamp_millis(millis)
        .map_or(Json::Null, |instant| Json::Text(format!("{}Z", instant.naive_utc()).into()))
}

pub(super) fn parse(call: &Call<'_>) -> Result<ArrayRef> {
    let options = DocumentOptions::of(call)?;
    let characters = Characters::of(&options);
    let columns = if let DataType::Struct(columns) = call.result { &columns[..] } else { &[] };
    records(call, &options, |line| {
        let members = columns.iter().zip(characters.fields(line));
        let members =
            members.map(|(column, text)| (column.name().clone().into(), value(text, column.data_type())));
        (Some(Json::Object(members.collect())), true)
    })
}

pub(super) fn print(call: &Call<'_>) -> Result<ArrayRef> {
    let writer = Writer::of(call)?;
    let Characters { separator, quote, escape } = Characters::of(&writer.options);
    let values = writer.values(call.column(0)?.array.as_ref())?;
    let refusal = |why: &str| {
        runtime(
            "INVALID_HIVE_TEXT",
            "22023",
            format!("OpenCSVSerde cannot hold a row: {why}. STORED AS PARQUET can"),
        )
    };
    let Shape::Struct(columns) = &values.shape else { return Err(refusal("it has no columns").into()) };

    call.texts(|row| {
        let mut line = String::new();
        for (at, (_, column)) in columns.iter().enumerate() {
            line.extend((at > 0).then_some(separator));
            let Shape::Scalar(cells) = &column.shape else {
                return Err(refusal("a column is nested").into());
            };
            if column.is_null(row) {
                continue;
            }
            if *column.data_type == DataType::Binary {
                return Err(refusal("a value is binary").into());
            }

            let mut text = String::new();
            cells.write(row, &mut text);
            if text.contains(['\n', '\r']) {
                return Err(refusal("a value has a line break").into());
            }
            line.push(quote);
            for character in text.chars() {
                line.extend([quote, escape].contains(&character).then_some(escape));
                line.push(character);
            }
            line.push(quote);
        }
        Ok(Some(line))
    })
}
