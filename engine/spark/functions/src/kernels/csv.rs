//! One line of CSV as a struct, and back.

use super::encoding::to_base64;
use super::json_types;
use crate::call::Call;
use crate::error::{Result, engine};
use crate::formats::csv::{Breaks, Tokens};
use crate::formats::numbers;
use crate::formats::options::Dialect;
use crate::json::Json;
use crate::text::{Cells, Style};
use arrow::array::*;
use arrow::datatypes::{DataType, FieldRef};

struct Line {
    dialect: Dialect,
    null: String,
    tokens: Tokens,
}

impl Line {
    fn of(call: &Call<'_>) -> Result<Self> {
        let mut options = json_types::options(call)?;
        let dialect = Dialect::of(&options, false)?;
        Ok(Self { dialect, null: options.remove("nullvalue").unwrap_or_default(), tokens: Tokens::default() })
    }

    /// The values of a line; `None` is NULL.
    fn values(&mut self, line: &str) -> Vec<Option<String>> {
        self.dialect.record(line.as_bytes(), 0, Breaks::None, &mut self.tokens);
        let values = self.tokens.iter(line.as_bytes()).map(|token| {
            let is_null = token.text == self.null.as_bytes() || (token.text.is_empty() && !token.is_quoted);
            (!is_null).then(|| String::from_utf8_lossy(token.text).into_owned())
        });
        values.collect()
    }

    fn quoted(&self, text: String, separator: &str) -> String {
        let Some(quote) = self.dialect.quote.map(char::from) else { return text };
        let escaped = String::from_iter(self.dialect.escape.map(char::from).into_iter().chain([quote]));
        match text.is_empty() || text.contains(separator) || text.contains([quote, '\n']) {
            true => format!("{quote}{}{quote}", text.replace(quote, &escaped)),
            false => text,
        }
    }
}

/// A floating-point number as JSON has it.
fn floating(text: &str) -> Option<Json> {
    let value = match text {
        "Inf" => f64::INFINITY,
        "-Inf" => f64::NEG_INFINITY,
        _ => numbers::double(text)?,
    };
    Some(Json::Number(format!("{value:e}")))
}

/// `from_csv(text, options)`: the type is that of the result; what does not fit is NULL.
pub(crate) fn from_csv(call: &Call<'_>) -> Result<ArrayRef> {
    let DataType::Struct(fields) = call.result else { return Err(engine("from_csv gives a struct")) };
    let (mut line, corrupt) = (Line::of(call)?, json_types::corrupt_column(call)?);
    let fields: Vec<&FieldRef> = fields.iter().filter(|field| field.name() != corrupt).collect();
    // What is no value of its type becomes one that fits none.
    let misfit = || Json::List(Vec::new());
    let value = |(field, text): (&&FieldRef, Option<String>)| {
        let text = text?;
        let value = match field.data_type() {
            DataType::Boolean => text.to_lowercase().parse().map_or_else(|_| misfit(), Json::Boolean),
            DataType::Binary => Json::Text(to_base64(text.as_bytes())),
            number if number.is_floating() => floating(&text).unwrap_or_else(misfit),
            number if number.is_integer() => Json::Number(text),
            _ => Json::Text(text),
        };
        Some((field.name().clone(), value))
    };
    json_types::records(call, |text| {
        let values = line.values(text);
        let has_all = values.len() == fields.len();
        (Some(Json::Object(fields.iter().zip(values).filter_map(value).collect())), has_all)
    })
}

/// `to_csv(struct, options)`
pub(crate) fn to_csv(call: &Call<'_>) -> Result<ArrayRef> {
    let (column, zone) = (call.column(0)?, call.zone()?);
    let (line, moments) = (Line::of(call)?, json_types::Writer::of(call)?);
    let separator = String::from_utf8_lossy(&line.dialect.separator);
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
                _ if cells.is_null(row) => return Ok(line.null.clone()),
                DataType::Date32 | DataType::Timestamp(..) => {
                    moments.write(array, row, &mut text).map(|()| text.retain(|letter| letter != '"'))?
                }
                _ => cells.write(row, &mut text),
            }
            Ok(line.quoted(text.trim().to_owned(), &separator))
        };
        Ok(Some(
            cells
                .iter()
                .zip(structs.columns())
                .map(part)
                .collect::<Result<Vec<_>>>()?
                .join(separator.as_ref()),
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
            Some(text) if floating(&text).is_some() => "DOUBLE",
            Some(text) if text.len() == 10 && crate::time::parse::date(&text).is_some() => "DATE",
            Some(text) if text.len() > 10 && crate::time::parse::timestamp(&text).is_some() => "TIMESTAMP",
            Some(text) if ["true", "false"].contains(&text.to_lowercase().as_str()) => "BOOLEAN",
            _ => "STRING",
        };
        let fields = Line::of(call)?
            .values(line)
            .into_iter()
            .enumerate()
            .map(|(at, part)| format!("_c{at}: {}", type_of(part)));
        Ok(Some(format!("STRUCT<{}>", fields.collect::<Vec<_>>().join(", "))))
    })
}
