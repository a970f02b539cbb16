//! Constants: numbers with their suffixes, and texts with a type before them.

use firesteel_spark_tree::tokens::unescape;
use firesteel_spark_tree::{CastMode, Condition, DataType, Expression, Literal};

use crate::datetime;
use crate::parser::Parser;

type Result<T> = std::result::Result<T, Condition>;

const DECIMAL_PRECISION_MAX: usize = 38;

impl Parser<'_> {
    pub fn number(&mut self, negative: bool) -> Result<Expression> {
        let written = self.text_of(self.token());
        let sign = if negative { "-" } else { "" };
        let literal = self.read_number(&format!("{sign}{written}"))?;
        self.advance();
        Ok(Expression::Literal(literal))
    }

    fn read_number(&self, written: &str) -> Result<Literal> {
        let upper = written.to_ascii_uppercase();
        let outside = |kind: &str, least: &str, most: &str| {
            let message =
                format!("The number {written} does not fit: a {kind} is between {least} and {most}.");
            self.fault("INVALID_NUMERIC_LITERAL_RANGE", "22003", message)
                .with("rawStrippedQualifier", written)
                .with("typeName", kind)
                .with("minValue", least)
                .with("maxValue", most)
        };
        if let Some(digits) = upper.strip_suffix("BD") {
            return self.decimal(digits);
        }
        let float = |digits: &str| digits.parse().ok().filter(|value: &f64| value.is_finite());
        if let Some(digits) = upper.strip_suffix('D') {
            return float(digits)
                .map(Literal::Double)
                .ok_or_else(|| outside("double", "-1.7976931348623157E308", "1.7976931348623157E308"));
        }
        if let Some(digits) = upper.strip_suffix('F') {
            let value = digits.parse().ok().filter(|value: &f32| value.is_finite());
            return value
                .map(Literal::Float)
                .ok_or_else(|| outside("float", "-3.4028235E38", "3.4028235E38"));
        }
        if let Some(digits) = upper.strip_suffix('L') {
            return digits
                .parse()
                .map(Literal::Long)
                .map_err(|_| outside("bigint", "-9223372036854775808", "9223372036854775807"));
        }
        if let Some(digits) = upper.strip_suffix('S') {
            return digits.parse().map(Literal::Short).map_err(|_| outside("smallint", "-32768", "32767"));
        }
        if let Some(digits) = upper.strip_suffix('Y') {
            return digits.parse().map(Literal::Byte).map_err(|_| outside("tinyint", "-128", "127"));
        }
        if upper.contains('E')
            && !self.conf().flag("spark.sql.legacy.exponentLiteralAsDecimal.enabled", false)
        {
            return float(&upper)
                .map(Literal::Double)
                .ok_or_else(|| outside("double", "-1.7976931348623157E308", "1.7976931348623157E308"));
        }
        if let Ok(value) = upper.parse() {
            return Ok(Literal::Integer(value));
        }
        if let Ok(value) = upper.parse() {
            return Ok(Literal::Long(value));
        }
        self.decimal(&upper)
    }

    /// `1.50` has three digits, two of them behind the point; `1E3` has four.
    fn decimal(&self, written: &str) -> Result<Literal> {
        let (digits, exponent) = written.split_once('E').unwrap_or((written, "0"));
        let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
        let too_many = |precision: usize| {
            let message = format!("A decimal has at most {DECIMAL_PRECISION_MAX} digits, not {precision}.");
            self.fault("DECIMAL_PRECISION_EXCEEDS_MAX_PRECISION", "22003", message)
                .with("precision", precision.to_string())
                .with("maxPrecision", DECIMAL_PRECISION_MAX.to_string())
        };
        let negative = whole.starts_with('-');
        let digits = format!("{}{fraction}", whole.trim_start_matches('-'));
        let mut digits = digits.trim_start_matches('0').to_owned();
        let exponent: i64 = exponent.parse().map_err(|_| too_many(usize::MAX))?;
        let mut scale = i64::try_from(fraction.len()).unwrap_or(i64::MAX).saturating_sub(exponent);
        if scale < 0 && !digits.is_empty() && scale >= -(DECIMAL_PRECISION_MAX as i64) {
            digits.push_str(&"0".repeat(scale.unsigned_abs() as usize));
            scale = 0;
        }
        let scale = usize::try_from(scale.max(0)).unwrap_or(usize::MAX);
        let precision = digits.len().max(scale).max(1);
        let unscaled = if digits.is_empty() { Ok(0) } else { digits.parse::<i128>() };
        match (unscaled, u8::try_from(precision), i8::try_from(scale)) {
            (Ok(unscaled), Ok(fits), Ok(scale)) if precision <= DECIMAL_PRECISION_MAX => {
                Ok(Literal::Decimal {
                    unscaled: if negative { -unscaled } else { unscaled },
                    precision: fits,
                    scale,
                })
            }
            _ => Err(too_many(precision)),
        }
    }

    /// `DATE '2020-01-01'`, `X'1AFF'`: `word` comes next, and a text behind it.
    pub fn typed_literal(&mut self, word: &str) -> Result<Expression> {
        if word == "INTERVAL" {
            return self.interval();
        }
        let text = unescape(self.text_of(self.ahead(1)));
        let trimmed = text.trim();
        let constant = |literal| Some(Expression::Literal(literal));
        let read = match word {
            "DATE" | "TIMESTAMP" | "TIMESTAMP_LTZ" | "TIMESTAMP_NTZ" => {
                let to = match word {
                    "DATE" => DataType::Date,
                    "TIMESTAMP" => DataType::default_timestamp(self.conf()),
                    "TIMESTAMP_LTZ" => DataType::Timestamp,
                    _ => DataType::TimestampNtz,
                };
                moment(trimmed, to, word == "TIMESTAMP_NTZ")
            }
            "TIME" => datetime::time_literal(trimmed)
                .and_then(|micros| constant(Literal::Time { nanos: micros * 1000, precision: 6 })),
            "X" => bytes(trimmed).and_then(|bytes| constant(Literal::Binary(bytes))),
            _ => {
                let message = format!(
                    "There is no literal of the type \"{word}\": DATE, TIMESTAMP, TIMESTAMP_NTZ, TIME, INTERVAL and X are."
                );
                return Err(self
                    .fault("UNSUPPORTED_TYPED_LITERAL", "0A000", message)
                    .with("unsupportedType", format!("\"{word}\""))
                    .with("supportedTypes", "\"DATE\", \"TIMESTAMP_NTZ\", \"TIMESTAMP_LTZ\", \"TIMESTAMP\", \"INTERVAL\", \"X\", \"TIME\""));
            }
        };
        let read = read.ok_or_else(|| self.invalid_literal(word, &text))?;
        self.advance();
        self.advance();
        Ok(read)
    }

    pub fn invalid_literal(&self, word: &str, text: &str) -> Condition {
        let message = format!("'{text}' is no value of the type \"{word}\".");
        self.fault("INVALID_TYPED_LITERAL", "42604", message)
            .with("valueType", format!("\"{word}\""))
            .with("value", format!("'{text}'"))
    }
}

/// A date or a timestamp. A text with a zone is an instant, unless the literal `ignores_zone`.
fn moment(text: &str, to: DataType, ignores_zone: bool) -> Option<Expression> {
    // Only functions know the zones of the world, and what day it is.
    let cast = |value, to| Expression::cast(Expression::Literal(value), to, CastMode::Ansi);
    let first_word = text.split(' ').next().unwrap_or_default().to_ascii_lowercase();
    let is_relative = ["now", "today", "yesterday", "tomorrow"].contains(&first_word.as_str());
    if is_relative || to == DataType::Timestamp && datetime::time(text.trim_start_matches('T')).is_some() {
        return Some(cast(Literal::String(text.to_owned()), to));
    }
    if to == DataType::Date {
        return datetime::date(text).map(|days| Expression::Literal(Literal::Date(days)));
    }
    let (micros, zone) = datetime::timestamp(text)?;
    let is_local = ignores_zone || zone == datetime::Zone::Session || text.eq_ignore_ascii_case("epoch");
    Some(match zone {
        _ if is_local && to == DataType::TimestampNtz => Expression::Literal(Literal::TimestampNtz(micros)),
        datetime::Zone::Offset(seconds) => {
            Expression::Literal(Literal::Timestamp(micros.checked_sub(i64::from(seconds) * 1_000_000)?))
        }
        datetime::Zone::Session => cast(Literal::TimestampNtz(micros), DataType::Timestamp),
        datetime::Zone::Named => cast(Literal::String(text.to_owned()), DataType::Timestamp),
    })
}

/// An odd number of digits begins with half a byte.
fn bytes(digits: &str) -> Option<Vec<u8>> {
    let digits = if digits.len() % 2 == 1 { format!("0{digits}") } else { digits.to_owned() };
    (0..digits.len())
        .step_by(2)
        .map(|at| {
            digits
                .get(at..at + 2)
                .filter(|pair| !pair.starts_with('+'))
                .and_then(|pair| u8::from_str_radix(pair, 16).ok())
        })
        .collect()
}
