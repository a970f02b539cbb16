//! What keeps a file from being read, in words for the person who has it. Where that is possible, each names the option that helps.

use crate::Encoding;
use crate::csv::Kind;

/// Values are shown up to here.
const SHOWN_CHARS_MAX: usize = 60;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Problem {
    #[error("{0:?} is no encoding\nhint: utf-8, utf-16le, windows-1252, iso-8859-2, shift_jis and the like")]
    UnknownEncoding(String),
    #[error(
        "there are bytes that are not {encoding}\nhint: name what the file was saved as: OPTIONS ('format.encoding' 'windows-1252')"
    )]
    NotOfEncoding { encoding: Encoding, line: u64 },
    #[error("{found} values in a row, but {expected} columns{}", way_out_of_width(*found, *expected))]
    Width { line: u64, found: usize, expected: usize },
    #[error("{column} is '{}', which is not {}{}", shown(value), kind.in_words(), way_out_of_value(*kind, value))]
    Value { line: u64, column: String, kind: Kind, value: String },
    #[error(
        "{column} is '{}': the comma may stand before decimals or between thousands\nhint: OPTIONS ('format.decimal' ',') or ('format.decimal' '.')",
        shown(value)
    )]
    Ambiguous { line: u64, column: String, value: String },
    #[error(
        "a quote that opens {} is never closed, so that the rest of the file would be one value\nhint: close or double it, or name \
         another quote: OPTIONS ('format.quote' '~')",
        if line.is_some() { "here" } else { "somewhere" }
    )]
    OpenQuote { line: Option<u64> },
    #[error(
        "the file was cut inside of a value with line breaks\nhint: OPTIONS ('format.newlines_in_values' 'true') reads it in one piece"
    )]
    CutInQuotes,
    #[error("{what}")]
    Json { line: u64, what: String },
}

impl Problem {
    /// Where in the file, if that is known: lines count from 1.
    pub fn line(&self) -> Option<u64> {
        match self {
            Self::UnknownEncoding(_) | Self::CutInQuotes => None,
            Self::OpenQuote { line } => *line,
            Self::NotOfEncoding { line, .. }
            | Self::Width { line, .. }
            | Self::Value { line, .. }
            | Self::Ambiguous { line, .. }
            | Self::Json { line, .. } => Some(*line),
        }
    }
}

fn way_out_of_width(found: usize, expected: usize) -> String {
    let hint = match found {
        1 => {
            "if this is no row of the table, remove it; if values are separated otherwise: OPTIONS ('format.delimiter' ';')"
        }
        _ if found < expected => {
            "OPTIONS ('format.truncated_rows' 'true') takes what is missing at a row's end for NULL"
        }
        _ => {
            "a value with a separator in it has to stand in quotes; lines above the header: OPTIONS ('format.skip_rows' '2')"
        }
    };
    format!("\nhint: {hint}")
}

fn way_out_of_value(kind: Kind, value: &str) -> String {
    let hint = match kind {
        Kind::Date if value.bytes().any(|b| b.is_ascii_digit()) => {
            "OPTIONS ('format.date_format' '%d/%m/%Y'), or as it is written".to_owned()
        }
        Kind::Timestamp if value.bytes().any(|b| b.is_ascii_digit()) => {
            "OPTIONS ('format.timestamp_format' '%d/%m/%Y %H:%M'), or as it is written".to_owned()
        }
        Kind::Integer if value.trim().parse::<f64>().is_ok() => {
            "declare the column as DOUBLE or DECIMAL".to_owned()
        }
        _ if value.chars().count() <= 12 && !value.contains(char::is_control) => {
            format!(
                "if it stands for nothing: OPTIONS ('format.null_value' '{}'); else declare the column as VARCHAR",
                value.replace('\'', "''")
            )
        }
        _ => "declare the column as VARCHAR".to_owned(),
    };
    format!("\nhint: {hint}")
}

/// The beginning of a value, on one line.
pub(crate) fn shown(value: &str) -> String {
    let mut text: String =
        value.chars().take(SHOWN_CHARS_MAX).map(|c| if c.is_control() { ' ' } else { c }).collect();
    if value.chars().nth(SHOWN_CHARS_MAX).is_some() {
        text.push('…');
    }
    text
}
