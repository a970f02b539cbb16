//! One line of CSV as a struct, and back.

use super::json_types;
use crate::call::Call;
use crate::error::{Result, engine};
use crate::json::Json;
use crate::text::{Cells, Style};
use arrow::array::*;
use arrow::datatypes::DataType;

struct Dialect<'a> {
    separator: &'a str,
    quote: char,
    escape: char,
    null: &'a str,
    /// At the start of a value, and at its end.
    trims: [bool; 2],
}

impl<'a> Dialect<'a> {
    fn of(call: &'a Call<'_>) -> Result<Self> {
        let options = call.option(1)?.unwrap_or_default();
        let option = |name| json_types::option(options, name);
        let letter = |name, default| option(name).map_or(default, |text| text.chars().next().unwrap_or('\0'));
        let separator = option("sep").or(option("delimiter")).filter(|text| !text.is_empty()).unwrap_or(",");
        Ok(Self {
            separator: if separator == "\\t" { "\t" } else { separator },
            quote: letter("quote", '"'),
            escape: letter("escape", '\\'),
            null: option("nullvalue").unwrap_or_default(),
            trims: ["ignoreleadingwhitespace", "ignoretrailingwhitespace"]
                .map(|name| option(name).is_some_and(|value| value.eq_ignore_ascii_case("true"))),
        })
    }

    /// Parts between separators; quoted ones may hold them.
    fn split(&self, line: &str) -> Vec<Option<String>> {
        let (mut parts, mut next) = (Vec::new(), Some(line));
        while let Some(rest) = next {
            let (mut rest, mut part) =
                (if self.trims[0] { rest.trim_start_matches(' ') } else { rest }, String::new());
            if let Some(quoted) = rest.strip_prefix(self.quote) {
                let mut letters = quoted.chars();
                while let Some(letter) = letters.next() {
                    match letter {
                        _ if letter == self.escape
                            && letters.as_str().starts_with([self.quote, self.escape]) =>
                        {
                            part.extend(letters.next())
                        }
                        _ if letter == self.quote => break,
                        _ => part.push(letter),
                    }
                }
                rest = letters.as_str();
            }
            (rest, next) =
                rest.split_once(self.separator).map_or((rest, None), |(own, others)| (own, Some(others)));
            part += if self.trims[1] { rest.trim_end() } else { rest };
            parts.push(Some(part).filter(|part| !part.is_empty() && part != self.null));
        }
        parts
    }

    fn quoted(&self, text: String) -> String {
        let Self { quote, escape, .. } = self;
        match text.is_empty() || text.contains(self.separator) || text.contains([*quote, '\n']) {
            true => format!("{quote}{}{quote}", text.replace(*quote, &format!("{escape}{quote}"))),
            false => text,
        }
    }
}

/// `from_csv(text, options)`: the type is that of the result; what does not fit is NULL.
pub(crate) fn from_csv(call: &Call<'_>) -> Result<ArrayRef> {
    let DataType::Struct(fields) = call.result else { return Err(engine("from_csv gives a struct")) };
    let dialect = Dialect::of(call)?;
    let value = |(field, part): (&arrow::datatypes::FieldRef, Option<String>)| {
        let value = match field.data_type() {
            DataType::Boolean => Json::Boolean(part?.to_lowercase().parse().ok()?),
            floating if floating.is_floating() => Json::Number(part?.trim().to_owned()),
            number if number.is_numeric() => Json::Number(part?),
            _ => Json::Text(part?),
        };
        Some((field.name().clone(), value))
    };
    json_types::parsed(call, |line| {
        Some(Json::Object(fields.iter().zip(dialect.split(line)).filter_map(value).collect()))
    })
}

/// `to_csv(struct, options)`
pub(crate) fn to_csv(call: &Call<'_>) -> Result<ArrayRef> {
    let (column, zone) = (call.column(0)?, call.zone()?);
    let (dialect, moments) = (Dialect::of(call)?, json_types::Writer::of(call)?);
    let Some(structs) = column.array.as_struct_opt() else { return Err(engine("to_csv takes a struct")) };
    let cells = structs.columns().iter();
    let cells = cells.map(|part| Cells::new(part.as_ref(), Style::Cast, &zone, &mut std::iter::empty()));
    let cells = cells.collect::<Result<Vec<_>>>()?;
    call.texts(|row| {
        if column.is_null(row) {
            return Ok(None);
        }
        let part = |(cells, array): (&Cells<'_>, &ArrayRef)| {
            let (mut text, row) = (String::new(), column.row(row));
            match array.data_type() {
                _ if cells.is_null(row) => return Ok(dialect.null.to_owned()),
                DataType::Date32 | DataType::Timestamp(..) => {
                    moments.write(array, row, &mut text).map(|()| text.retain(|letter| letter != '"'))?
                }
                _ => cells.write(row, &mut text),
            }
            Ok(dialect.quoted(text.trim().to_owned()))
        };
        Ok(Some(
            cells
                .iter()
                .zip(structs.columns())
                .map(part)
                .collect::<Result<Vec<_>>>()?
                .join(dialect.separator),
        ))
    })
}

/// The types of a line's parts, in DDL.
pub(crate) fn schema_of_csv(call: &Call<'_>) -> Result<ArrayRef> {
    let texts = call.text(0)?;
    call.texts(|row| {
        let Some(line) = texts.get(row) else { return Ok(None) };
        let type_of = |part: Option<String>| match part {
            Some(text) if text.parse::<i32>().is_ok() => "INT",
            Some(text) if text.parse::<i64>().is_ok() => "BIGINT",
            Some(text) if text.parse::<f64>().is_ok() => "DOUBLE",
            Some(text) if text.len() == 10 && crate::time::parse::date(&text).is_some() => "DATE",
            Some(text) if text.len() > 10 && crate::time::parse::timestamp(&text).is_some() => "TIMESTAMP",
            Some(text) if ["true", "false"].contains(&text.to_lowercase().as_str()) => "BOOLEAN",
            _ => "STRING",
        };
        let fields = Dialect::of(call)?
            .split(line)
            .into_iter()
            .enumerate()
            .map(|(at, part)| format!("_c{at}: {}", type_of(part)));
        Ok(Some(format!("STRUCT<{}>", fields.collect::<Vec<_>>().join(", "))))
    })
}
