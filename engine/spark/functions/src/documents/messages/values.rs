//! A field's value, and whether it fits a column.

use super::debezium;
use super::hints::{Encoding, MICROS, unit_of_sentinel};
use crate::error::Result;
use crate::formats::numbers::{self, Decimal};
use crate::formats::tape::{Kind, Tape};
use crate::time::parse;
use crate::time::zone::Zone;
use arrow::array::{
    Array, ArrayRef, BooleanArray, Decimal128Array, Float64Builder, Int32Array, Int64Array, StringBuilder,
    make_array,
};
use arrow::datatypes::{DataType as Arrow, Decimal128Type, DecimalType};
use chrono::DateTime;
use firesteel_common::sync::{ColumnType, MessageFormat};
use firesteel_spark_tree::DataType;
use std::borrow::Cow;
use std::sync::Arc;

const DAY_MICROS: i64 = 86_400_000_000;

pub enum Value<'a> {
    Text(Cow<'a, str>),
    Number(&'a str),
    Boolean(bool),
    /// An object or an array.
    Json(&'a str),
    /// These are what a schema of change data makes of the others.
    Days(i64),
    LocalMicros(i64),
    Instant(Cow<'a, str>),
    /// With the precision that its column has, if all of its values have one scale.
    Decimal(Decimal, Option<u8>),
    /// The digits of one that has more than 38.
    BigDecimal(String),
}

/// How values are read for one column.
#[derive(Clone, Copy)]
pub struct ColumnRules<'a> {
    pub data_type: ColumnType,
    pub format: MessageFormat,
    pub encoding: Option<Encoding>,
    pub zone: &'a Zone,
}

pub fn without_trailing_zeros(mut number: Decimal) -> Decimal {
    if number.unscaled == 0 {
        number.scale = 0;
    }
    while number.scale > 0 && number.unscaled % 10 == 0 {
        number = Decimal { unscaled: number.unscaled / 10, scale: number.scale - 1 };
    }
    number
}

/// Unscaled, unless that would round it.
fn exactly(number: Decimal, precision: u8, scale: u8) -> Option<i128> {
    let is_exact = number.scale <= scale.into() || without_trailing_zeros(number).scale <= scale.into();
    number.fit(precision, scale.cast_signed()).filter(|_| is_exact)
}

/// Without the zeros at both ends.
fn significant_digits(number: &str) -> String {
    let digits: String =
        number.chars().take_while(|c| !matches!(c, 'e' | 'E')).filter(char::is_ascii_digit).collect();
    digits.trim_matches('0').to_owned()
}

/// `None` if digits would be dropped.
fn exact_decimal(text: &str) -> Option<Decimal> {
    const DIGITS_MAX: usize = 38;
    if text.len() <= DIGITS_MAX {
        return Decimal::read(text);
    }

    let has_fraction = text.contains('.') && !text.contains(['e', 'E']);
    let short = if has_fraction { text.trim_end_matches('0').trim_end_matches('.') } else { text };
    Decimal::read(short).filter(|_| significant_digits(text).len() <= DIGITS_MAX)
}

pub fn data_type(column_type: ColumnType) -> DataType {
    match column_type {
        ColumnType::String => DataType::String,
        ColumnType::Boolean => DataType::Boolean,
        ColumnType::Int => DataType::Integer,
        ColumnType::BigInt => DataType::Long,
        ColumnType::Double => DataType::Double,
        ColumnType::Decimal(precision, scale) => DataType::Decimal { precision, scale: scale.cast_signed() },
        ColumnType::Date => DataType::Date,
        ColumnType::Timestamp => DataType::Timestamp,
        ColumnType::TimestampNtz => DataType::TimestampNtz,
    }
}

/// As it is written.
pub fn json<'a>(tape: &Tape, text: &'a str, at: usize) -> &'a str {
    let node = tape.nodes[at];
    let quotes = usize::from(matches!(node.kind, Kind::Text { .. }));
    &text[node.start - quotes..node.end + quotes]
}

impl<'a> Value<'a> {
    pub fn of(tape: &Tape, text: &'a str, at: usize) -> Self {
        let node = tape.nodes[at];
        let written = &text[node.start..node.end];
        match node.kind {
            Kind::Text { has_escapes: false } => Self::Text(written.into()),
            Kind::Text { has_escapes: true } => Self::Text(tape.text(text.as_bytes(), at)),
            Kind::Number | Kind::NotNumber => Self::Number(written),
            Kind::True | Kind::False => Self::Boolean(node.kind == Kind::True),
            Kind::Null | Kind::Array | Kind::Object => Self::Json(written),
        }
    }

    /// Of a new column for it.
    pub fn column_type(&self) -> ColumnType {
        match self {
            Self::Number(digits) if digits.parse::<i64>().is_ok() => ColumnType::BigInt,
            Self::Number(digits) if !is_whole(digits) => ColumnType::Double,
            Self::Boolean(_) => ColumnType::Boolean,
            Self::Days(_) => ColumnType::Date,
            Self::LocalMicros(_) => ColumnType::TimestampNtz,
            Self::Instant(_) => ColumnType::Timestamp,
            Self::Decimal(Decimal { scale, .. }, Some(precision)) => {
                format!("DECIMAL({precision},{scale})").parse().unwrap_or(ColumnType::String)
            }
            Self::Number(_)
            | Self::Text(_)
            | Self::Json(_)
            | Self::Decimal(_, None)
            | Self::BigDecimal(_) => ColumnType::String,
        }
    }

    pub fn text(&self) -> Cow<'_, str> {
        let time = |number: i64, micros: i64, pattern: &str| {
            let time = number.checked_mul(micros).and_then(DateTime::from_timestamp_micros);
            time.map_or_else(|| number.to_string(), |time| time.format(pattern).to_string()).into()
        };
        match self {
            Self::Text(text) | Self::Instant(text) => Cow::Borrowed(text),
            Self::Number(text) | Self::Json(text) => Cow::Borrowed(text),
            Self::BigDecimal(digits) => Cow::Borrowed(digits),
            Self::Boolean(truth) => Cow::Borrowed(if *truth { "true" } else { "false" }),
            Self::Days(days) => time(*days, DAY_MICROS, "%Y-%m-%d"),
            Self::LocalMicros(micros) => time(*micros, 1, "%Y-%m-%d %H:%M:%S%.f"),
            Self::Decimal(Decimal { unscaled, scale }, _) => match i8::try_from(*scale) {
                Ok(scale) => Decimal128Type::format_decimal(*unscaled, u8::MAX, scale).into(),
                Err(_) => format!("{unscaled}E{}", -i64::from(*scale)).into(),
            },
        }
    }

    /// Nothing is cut off: `1.0` is whole, and `1.5` is not.
    pub(super) fn whole(&self) -> Option<i64> {
        let text = self.text();
        text.parse().ok().or_else(|| exactly(Decimal::read(&text)?, 19, 0)?.try_into().ok())
    }

    /// If a double has all of its digits.
    pub(super) fn double(&self) -> Option<f64> {
        let text = self.text();
        let number: f64 = text.parse().ok().or_else(|| numbers::double(&text))?;
        if text.len() < 16 && number.is_normal() {
            return Some(number);
        }
        if is_whole(&text) {
            return (text.len() < 16 || format!("{number:.0}") == text).then_some(number);
        }

        let digits = significant_digits(&text);
        let is_same = |printed: String| significant_digits(&printed) == digits;
        // C prints 17 digits, where others print the fewest that tell the double.
        let places = digits.len().saturating_sub(1).min(800);
        (is_same(format!("{number:e}")) || is_same(format!("{number:.places$e}"))).then_some(number)
    }

    pub(super) fn decimal(&self, column: &ColumnRules<'_>) -> Option<Decimal> {
        match (self, column.data_type, column.format) {
            (Self::Text(text), ColumnType::Decimal(_, scale), MessageFormat::Debezium)
                if column.encoding != Some(Encoding::Digits) =>
            {
                match self.encoding(column.data_type).or(column.encoding)? {
                    Encoding::Base64 => debezium::from_base64(text, scale.into()),
                    _ => exact_decimal(text),
                }
            }
            _ => exact_decimal(&self.text()),
        }
    }

    fn micros(&self, column: &ColumnRules<'_>) -> Option<i64> {
        match self {
            Self::Days(days) => days.checked_mul(DAY_MICROS),
            Self::LocalMicros(micros) => Some(*micros),
            _ if is_whole(&self.text()) => match (self.whole()?, column.format) {
                (0, _) => Some(0),
                (number, MessageFormat::Json) => since_epoch(number),
                (number, MessageFormat::Debezium) => {
                    in_unit(number, column.encoding.or_else(|| self.encoding(column.data_type))?)
                }
            },
            Self::Number(seconds) => {
                Decimal::read(seconds)?.fit(16, 6).filter(|micros| *micros >= 10i128.pow(14))?.try_into().ok()
            }
            _ => {
                let moment = parse::timestamp(&self.text()).filter(|moment| !moment.only_time)?;
                Some(if column.data_type == ColumnType::TimestampNtz {
                    moment.local
                } else {
                    moment.instant(column.zone)
                })
            }
        }
    }

    /// Of all types but text and doubles.
    fn number(&self, column: &ColumnRules<'_>) -> Option<i128> {
        Some(match (column.data_type, self) {
            (ColumnType::Boolean, _) => self.text().to_ascii_lowercase().parse::<bool>().ok()?.into(),
            (ColumnType::Int, _) => i32::try_from(self.whole()?).ok()?.into(),
            (ColumnType::Decimal(precision, scale), _) => exactly(self.decimal(column)?, precision, scale)?,
            (ColumnType::Date, Self::Number(_)) if column.format == MessageFormat::Debezium => {
                i32::try_from(self.whole()?).ok()?.into()
            }
            (ColumnType::Date, _) => parse::date(&self.text()).filter(|_| !is_whole(&self.text()))?.into(),
            (ColumnType::Timestamp | ColumnType::TimestampNtz, _) => self.micros(column)?.into(),
            _ => self.whole()?.into(),
        })
    }
}

fn in_unit(number: i64, unit: Encoding) -> Option<i64> {
    let micros = match unit {
        Encoding::Millis => number.checked_mul(1000)?,
        Encoding::Micros => number,
        Encoding::Nanos => number.div_euclid(1000),
        Encoding::Days | Encoding::Digits | Encoding::Base64 => return None,
    };
    MICROS.contains(&micros).then_some(micros)
}

fn is_whole(text: &str) -> bool {
    text.strip_prefix('-').unwrap_or(text).bytes().all(|byte| byte.is_ascii_digit())
}

/// A number's unit is told by its size, for the years 1973 to 2261. Any other could mean several times.
fn since_epoch(number: i64) -> Option<i64> {
    match number.checked_ilog10() {
        _ if let Some(unit) = unit_of_sentinel(number) => in_unit(number, unit),
        Some(8 | 9) => Some(number * 1_000_000),
        Some(11 | 12) => Some(number * 1000),
        Some(14 | 15) => Some(number),
        Some(17 | 18) => Some(number / 1000),
        _ => None,
    }
}

pub enum ColumnBuilder {
    Texts(StringBuilder),
    Doubles(Float64Builder),
    Numbers(Vec<Option<i128>>),
}

impl ColumnBuilder {
    pub fn new(column_type: ColumnType) -> Self {
        match column_type {
            ColumnType::String => Self::Texts(StringBuilder::new()),
            ColumnType::Double => Self::Doubles(Float64Builder::new()),
            _ => Self::Numbers(Vec::new()),
        }
    }

    /// False if that is a NULL.
    pub fn push(&mut self, value: Option<&Value<'_>>, column: &ColumnRules<'_>) -> bool {
        match self {
            Self::Texts(texts) => {
                texts.append_option(value.map(Value::text));
                value.is_some()
            }
            Self::Doubles(doubles) => {
                let double = value.and_then(|value| value.double());
                doubles.append_option(double);
                double.is_some()
            }
            Self::Numbers(numbers) => {
                let number = value.and_then(|value| value.number(column));
                numbers.push(number);
                number.is_some()
            }
        }
    }

    pub fn finish(self, data_type: &Arrow) -> Result<ArrayRef> {
        let numbers = match self {
            Self::Texts(mut texts) => return Ok(Arc::new(texts.finish())),
            Self::Doubles(mut doubles) => return Ok(Arc::new(doubles.finish())),
            Self::Numbers(numbers) => numbers.into_iter(),
        };
        // Each has been found to fit.
        let data = match data_type {
            Arrow::Boolean => numbers.map(|number| Some(number? != 0)).collect::<BooleanArray>().into_data(),
            Arrow::Int32 | Arrow::Date32 => {
                numbers.map(|number| Some(number? as i32)).collect::<Int32Array>().into_data()
            }
            Arrow::Decimal128(..) => numbers.collect::<Decimal128Array>().into_data(),
            _ => numbers.map(|number| Some(number? as i64)).collect::<Int64Array>().into_data(),
        };
        Ok(make_array(data.into_builder().data_type(data_type.clone()).build()?))
    }
}
