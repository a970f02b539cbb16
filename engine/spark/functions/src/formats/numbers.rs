//! Numbers in text, as Java's parsers take them.

use crate::cast::{fits, pow10};
use firesteel_spark_tree::DataType;
use std::borrow::Cow;
use std::str::FromStr;

/// The zero of each script whose digits Java reads in whole numbers and decimals. It takes none beyond U+FFFF.
const ZEROS: [u32; 36] = [
    0x660, 0x6f0, 0x7c0, 0x966, 0x9e6, 0xa66, 0xae6, 0xb66, 0xbe6, 0xc66, 0xce6, 0xd66, 0xde6, 0xe50, 0xed0,
    0xf20, 0x1040, 0x1090, 0x17e0, 0x1810, 0x1946, 0x19d0, 0x1a80, 0x1a90, 0x1b50, 0x1bb0, 0x1c40, 0x1c50,
    0xa620, 0xa8d0, 0xa900, 0xa9d0, 0xa9f0, 0xaa50, 0xabf0, 0xff10,
];

/// The text with `12` for `１２`.
pub fn ascii_digits(text: &str) -> Cow<'_, str> {
    let ascii = |letter: char| {
        let below = ZEROS.iter().rfind(|zero| **zero <= letter.into());
        below.and_then(|zero| char::from_digit(u32::from(letter) - zero, 10)).unwrap_or(letter)
    };
    if text.is_ascii() { text.into() } else { text.chars().map(ascii).collect() }
}

/// A sign and digits, without spaces.
#[inline]
pub fn whole<T: FromStr>(text: &str) -> Option<T> {
    text.parse().ok().or_else(|| (!text.is_ascii()).then(|| ascii_digits(text).parse().ok())?)
}

/// Spaces around it and a letter for the type behind it are no harm: ` 1.5d`.
pub fn double(text: &str) -> Option<f64> {
    plain(text).and_then(|text| text.parse().ok()).or_else(|| unordinary(text))
}

pub fn float(text: &str) -> Option<f32> {
    plain(text).and_then(|text| text.parse().ok()).or_else(|| unordinary(text).map(|value| value as f32))
}

/// Digits, a point, an exponent; nothing that Rust would read otherwise than Java.
fn plain(text: &str) -> Option<&str> {
    if matches!(text.as_bytes(), [b'-' | b'0'..=b'9', .., b'0'..=b'9']) {
        return Some(text);
    }
    let text = text.trim_matches(|c: char| c <= ' ');
    let text = match text.as_bytes() {
        [.., b'0'..=b'9' | b'.', b'd' | b'D' | b'f' | b'F'] => &text[..text.len() - 1],
        _ => text,
    };
    let has_digits = text.bytes().any(|b| b.is_ascii_digit());
    let is_plain = text.bytes().all(|b| b.is_ascii_digit() || matches!(b, b'.' | b'+' | b'-' | b'e' | b'E'));
    (has_digits && is_plain).then_some(text)
}

fn unordinary(text: &str) -> Option<f64> {
    match text.trim_matches(|c: char| c <= ' ') {
        "NaN" | "+NaN" | "-NaN" => Some(f64::NAN),
        "Infinity" | "+Infinity" => Some(f64::INFINITY),
        "-Infinity" => Some(f64::NEG_INFINITY),
        other => match other.strip_prefix('-') {
            Some(rest) => hexadecimal(rest).map(|value| -value),
            None => hexadecimal(other.strip_prefix('+').unwrap_or(other)),
        },
    }
}

/// `0x1.8p1` is 3.
fn hexadecimal(text: &str) -> Option<f64> {
    let text = text.strip_prefix("0x").or_else(|| text.strip_prefix("0X"))?;
    let (digits, exponent) = text.split_once(['p', 'P'])?;
    let exponent: i32 = exponent.strip_suffix(['d', 'D', 'f', 'F']).unwrap_or(exponent).parse().ok()?;
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));

    let all = format!("{whole}{fraction}");
    let mantissa = u128::from_str_radix(&all, 16).ok().filter(|_| !all.starts_with('+'))?;
    // In two steps, because the power alone may be beyond the range of a double.
    let power = exponent.clamp(-2000, 2000) - 4 * fraction.len().min(1000) as i32;
    Some(mantissa as f64 * 2f64.powi(power / 2) * 2f64.powi(power - power / 2))
}

/// Why a text is no decimal of a type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NoDecimal {
    Invalid,
    TooLarge,
}

/// The unscaled value of `-12.345e6`, rounded to the scale.
pub fn fitted(text: &str, precision: u8, scale: i8) -> Result<i128, NoDecimal> {
    if let Some(value) = Decimal::read_short(text).and_then(|short| short.fit(precision, scale)) {
        return Ok(value);
    }
    let text = ascii_digits(text);
    let text = text.as_ref();
    let (mantissa, exponent) = match text.split_once(['e', 'E']) {
        Some((mantissa, exponent)) => (mantissa, exponent.parse::<i32>().map_err(|_| NoDecimal::Invalid)?),
        None => (text, 0),
    };
    let (negative, mantissa) = match mantissa.as_bytes().first() {
        Some(b'-') => (true, &mantissa[1..]),
        Some(b'+') => (false, &mantissa[1..]),
        _ => (false, mantissa),
    };
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let all = format!("{whole}{fraction}");
    if all.is_empty() || !all.bytes().all(|b| b.is_ascii_digit()) {
        return Err(NoDecimal::Invalid);
    }
    let digits = all.trim_start_matches('0');
    let shift = i64::from(scale) - fraction.len() as i64 + i64::from(exponent);
    let kept = digits.len() as i64 + shift;
    if digits.is_empty() || kept < 0 {
        return Ok(0);
    }
    if kept > 38 {
        return Err(NoDecimal::TooLarge);
    }
    let kept = kept as usize;
    let shown = if kept <= digits.len() { digits[..kept].to_owned() } else { format!("{digits:0<kept$}") };
    let value: i128 = if shown.is_empty() { 0 } else { shown.parse().map_err(|_| NoDecimal::TooLarge)? };
    let up = digits.as_bytes().get(kept).is_some_and(|digit| *digit >= b'5');
    let value = value + i128::from(up);
    if !fits(value, precision) {
        return Err(NoDecimal::TooLarge);
    }
    Ok(if negative { -value } else { value })
}

/// A decimal as it is written: digits without their point, and how many stand behind it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Decimal {
    pub unscaled: i128,
    /// Below zero for `1e3`.
    pub scale: i32,
}

impl Decimal {
    /// Up to 18 digits with a point or without, in one pass.
    #[inline]
    pub fn read_short(text: &str) -> Option<Self> {
        let digits = text.strip_prefix('-').unwrap_or(text).as_bytes();
        if digits.len() > 18 || !digits.first()?.is_ascii_digit() {
            return None;
        }
        let (mut value, mut scale) = (0i64, None);
        for (at, byte) in digits.iter().enumerate() {
            match byte {
                b'0'..=b'9' => value = value.wrapping_mul(10).wrapping_add(i64::from(byte & 15)),
                b'.' if scale.is_none() => scale = Some(digits.len() - at - 1),
                _ => return None,
            }
        }
        Some(Self {
            unscaled: if digits.len() < text.len() { -value } else { value }.into(),
            scale: scale.unwrap_or(0) as i32,
        })
    }

    pub fn read(text: &str) -> Option<Self> {
        if let Some(short) = Self::read_short(text) {
            return Some(short);
        }
        let text = ascii_digits(text);
        let text = text.as_ref();
        let (number, exponent) = match text.find(['e', 'E']) {
            Some(at) => (&text[..at], text[at + 1..].parse::<i32>().ok()?),
            None => (text, 0),
        };
        let (is_negative, digits) = match number.as_bytes().first()? {
            b'-' => (true, &number[1..]),
            b'+' => (false, &number[1..]),
            _ => (false, number),
        };
        let (mut unscaled, mut scale, mut has_point, mut has_digits) = (0i128, 0i32, false, false);
        for byte in digits.bytes() {
            match byte {
                b'0'..=b'9' => {
                    unscaled = unscaled.checked_mul(10)?.checked_add(i128::from(byte - b'0'))?;
                    scale += i32::from(has_point);
                    has_digits = true;
                }
                b'.' if !has_point => has_point = true,
                _ => return None,
            }
        }
        let unscaled = if is_negative { -unscaled } else { unscaled };
        has_digits.then_some(Self { unscaled, scale: scale.checked_sub(exponent)? })
    }

    pub fn precision(&self) -> u32 {
        self.unscaled.unsigned_abs().checked_ilog10().map_or(1, |digits| digits + 1)
    }

    /// The narrowest type that has it with all its places. There is none with a scale below zero.
    pub fn data_type(&self) -> Option<DataType> {
        let scale = u8::try_from(self.scale).ok()?;
        let precision = u8::try_from(self.precision()).ok()?.max(scale);
        (precision <= 38).then_some(DataType::Decimal { precision, scale: scale.cast_signed() })
    }

    /// With so many digits behind the point, the last one rounded half up; `None` if it has too many before it.
    pub fn fit(&self, precision: u8, scale: i8) -> Option<i128> {
        let shift = i32::from(scale).checked_sub(self.scale)?;
        let value = match u32::try_from(shift) {
            Ok(_) if self.unscaled == 0 => 0,
            Ok(0) => self.unscaled,
            Ok(more @ ..=38) => self.unscaled.checked_mul(pow10(more))?,
            Ok(_) => return None,
            Err(_) => match 10i128.checked_pow(shift.unsigned_abs()) {
                Some(divisor) => {
                    let (whole, rest) = (self.unscaled / divisor, self.unscaled % divisor);
                    let rounds = rest.unsigned_abs() >= (divisor / 2).unsigned_abs();
                    whole + if rounds { self.unscaled.signum() } else { 0 }
                }
                None => 0,
            },
        };
        fits(value, precision).then_some(value)
    }
}
