//! Widens the types that a file's first rows gave, by its later rows: whole numbers that get decimals, dates that get times.
//!
//! It is cheap enough for megabytes, as it classifies only values that do not look like the ones before.

use super::classes::{Class, classify};
use super::columns::{Findings, Type, body};
use super::records::Records;
use super::{Decimal, Layout, Options, numbers};

/// `2024-12-31`, and `2024-12-31 23:59:59`.
const DATE_BYTES: usize = 10;
const SECONDS_BYTES: usize = 19;

impl Findings {
    /// Whether any column has a wider type.
    pub fn may_widen(&self) -> bool {
        self.columns
            .iter()
            .any(|(_, kind)| matches!(kind, Type::Integer | Type::Date | Type::Timestamp(0..9)))
    }

    /// Looks at all rows in `bytes`, the beginning of a file. What fits no wider type is left for the reader to report.
    pub fn widen(&mut self, bytes: &[u8], is_whole: bool, layout: &Layout, options: &Options) {
        let Ok(text) = body(bytes, is_whole, layout, options) else { return };
        let names: Vec<&str> = self.columns.iter().map(|(name, _)| name.as_str()).collect();
        let indexes = layout.indexes_in(&names);
        let (mut records, mut rest) = (Records::new(options, layout.delimiter, layout.line), &text[..]);
        // An empty input would tell the parser that the file ends, also where only its beginning does.
        while (!rest.is_empty() && records.read(&mut rest)) || (is_whole && records.read(&mut &[][..])) {
            for (value, index) in records.iter().zip(&indexes) {
                let Some(index) = *index else { continue };
                if !fits(value, self.columns[index].1)
                    && let Ok(value) = std::str::from_utf8(value)
                {
                    self.widen_column(index, value.trim(), options);
                }
            }
        }
    }

    fn widen_column(&mut self, index: usize, value: &str, options: &Options) {
        let kind = &mut self.columns[index].1;
        match (*kind, classify(value, options)) {
            (Type::Integer, Class::Number { point, comma, is_plain }) => {
                let has_decimals = match self.decimal {
                    Some(Decimal::Comma) => comma,
                    _ => point.filter(|_| is_plain || self.clean),
                };
                if has_decimals == Some(true) {
                    *kind = Type::Float;
                }
            }
            (Type::Date, Class::Timestamp(decimals)) => *kind = Type::Timestamp(decimals),
            (Type::Timestamp(known), Class::Timestamp(decimals)) => {
                *kind = Type::Timestamp(known.max(decimals))
            }
            _ => {}
        }
    }
}

fn fits(value: &[u8], kind: Type) -> bool {
    match kind {
        Type::Integer => numbers::is_whole(value),
        Type::Date => value.len() <= DATE_BYTES,
        Type::Timestamp(decimals) => match value.get(SECONDS_BYTES..) {
            Some([b'.', fraction @ ..]) => {
                fraction.iter().take_while(|b| b.is_ascii_digit()).count() <= usize::from(decimals)
            }
            _ => true,
        },
        Type::Null | Type::Boolean | Type::Float | Type::Text => true,
    }
}
