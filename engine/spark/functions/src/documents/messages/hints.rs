//! What a value says about its column: that it needs a wider type, or how all of its values are encoded.

use super::debezium::from_base64;
use super::values::{ColumnRules, Value, without_trailing_zeros};
use crate::formats::numbers::Decimal;
use firesteel_common::sync::{ColumnType, MessageFormat};
use serde::{Deserialize, Serialize};
use std::ops::RangeInclusive;

/// The years 1 to 9999.
pub const MICROS: RangeInclusive<i64> = -62_135_769_600_000_000..=253_402_387_199_999_999;

/// Of a column of change data without a schema.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Encoding {
    Days,
    Millis,
    Micros,
    Nanos,
    Digits,
    Base64,
}

impl Encoding {
    /// Of a timestamp, in words.
    pub fn unit(self) -> Option<&'static str> {
        match self {
            Self::Millis => Some("milliseconds"),
            Self::Micros => Some("microseconds"),
            Self::Nanos => Some("nanoseconds"),
            Self::Days | Self::Digits | Self::Base64 => None,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Hint {
    /// The value does not fit its column, and would fit this.
    Needs(ColumnType),
    /// The source has this type, whether the value fits or not.
    Declares(ColumnType),
    Encoded(Encoding),
    /// The value is an empty text, which the table reads as NULL.
    EmptyPartition,
    /// A key is a text such as `007`, which becomes the same number as another text.
    AmbiguousKey,
}

/// Whether no other text of a column is likely to be this number.
pub fn is_plain_number(text: &str, may_have_fraction: bool) -> bool {
    let unsigned = text.strip_prefix('-').filter(|rest| *rest != "0").unwrap_or(text);
    let (whole, fraction) = unsigned.split_once('.').filter(|_| may_have_fraction).unwrap_or((unsigned, ""));
    whole.bytes().chain(fraction.bytes()).all(|byte| byte.is_ascii_digit())
        && (whole == "0" || !whole.starts_with('0'))
}

/// The unit in which a number is 0001-01-01 or 9999-12-31, which stand for "always" and "never".
pub fn unit_of_sentinel(number: i64) -> Option<Encoding> {
    const MARGIN: u64 = 3 * 86_400_000_000;
    let is_sentinel =
        |micros: i64| [MICROS.start(), MICROS.end()].iter().any(|end| end.abs_diff(micros) <= MARGIN);
    [(Encoding::Millis, 1000), (Encoding::Micros, 1)]
        .into_iter()
        .find(|(_, scale)| is_sentinel(number.saturating_mul(*scale)))
        .map(|(unit, _)| unit)
}

/// `None` for a number that is a likely time in two units, and for PostgreSQL's infinity.
fn unit_of(number: i64) -> Option<Encoding> {
    unit_of_sentinel(number).or(match number.unsigned_abs() / 10_000_000_000 {
        1..730 => Some(Encoding::Millis),
        10_000..25_340_000 => Some(Encoding::Micros),
        25_341_000..920_000_000 => Some(Encoding::Nanos),
        _ => None,
    })
}

/// The type with just its digits.
fn decimal_type(number: Decimal) -> ColumnType {
    let number = without_trailing_zeros(number);
    let scale = i64::from(number.scale).max(0);
    let whole = (i64::from(number.precision()) - i64::from(number.scale)).max(0);
    format!("DECIMAL({},{scale})", whole + scale).parse().unwrap_or(ColumnType::String)
}

impl Value<'_> {
    /// What this one value tells of it.
    pub(super) fn encoding(&self, to: ColumnType) -> Option<Encoding> {
        match (to, self) {
            (ColumnType::Timestamp | ColumnType::TimestampNtz, Self::Number(_) | Self::Text(_)) => {
                unit_of(self.text().parse().ok()?)
            }
            (ColumnType::Date, Self::Number(_)) => Some(Encoding::Days),
            (ColumnType::Decimal(..), Self::Text(text)) => from_base64(text, 0)
                .map(|_| Encoding::Base64)
                .xor(Decimal::read(text).map(|_| Encoding::Digits)),
            _ => None,
        }
    }

    pub(super) fn hint(&self, column: &ColumnRules<'_>, fits: bool) -> Option<Hint> {
        let to = column.data_type;
        if !fits && let Some(needed) = self.needed_type(column) {
            return Some(Hint::Needs(needed));
        }
        if column.format == MessageFormat::Json {
            return None;
        }

        match (self, to) {
            // `007` would fit, and is not `7`.
            (Self::Text(_), ColumnType::Int | ColumnType::BigInt) => Some(Hint::Declares(ColumnType::String)),
            (Self::LocalMicros(_) | Self::Instant(_), _) if to.merged(self.column_type()) != to => {
                Some(Hint::Declares(self.column_type()))
            }
            _ => {
                let is_news = |own: &Encoding| column.encoding.is_none_or(|fixed| fixed.unit() != own.unit());
                self.encoding(to).filter(is_news).map(Hint::Encoded)
            }
        }
    }

    fn needed_type(&self, column: &ColumnRules<'_>) -> Option<ColumnType> {
        use ColumnType as T;
        match (column.data_type, self) {
            (to, _) if to.is_time() => None,
            (_, Self::Decimal(_, Some(_))) => Some(self.column_type()),
            (_, Self::BigDecimal(_)) => Some(self.decimal(column).map_or(T::String, decimal_type)),
            (T::Decimal(..), Self::Number(digits))
                if digits.ends_with(|last: char| last.is_ascii_digit()) =>
            {
                Some(self.decimal(column).map_or(T::String, decimal_type))
            }
            (T::Decimal(..), _) => self.decimal(column).map(decimal_type),
            (T::Int, _) if self.whole().is_some() => Some(T::BigInt),
            (T::Int | T::BigInt, _) if self.double().is_some() => Some(T::Double),
            (T::Int | T::BigInt, Self::Number(_)) if column.format == MessageFormat::Debezium => {
                Some(self.decimal(column).map_or(T::String, decimal_type))
            }
            _ => Some(T::String),
        }
    }
}
