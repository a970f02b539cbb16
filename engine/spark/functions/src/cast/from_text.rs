//! Numbers and truth values from text.

use crate::formats::numbers;
pub(super) use crate::formats::numbers::NoDecimal;
use crate::time::parse::trim;

/// A whole number of a type with these bounds. Before ANSI mode, digits behind a point were cut off.
pub(super) fn whole(text: &str, cut: bool) -> Option<i64> {
    if let Ok(number) = text.parse() {
        return Some(number);
    }
    let text = trim(text);
    let text = match text.split_once('.') {
        Some((whole, fraction)) if cut && fraction.bytes().all(|b| b.is_ascii_digit()) => match whole {
            "" | "+" | "-" if fraction.is_empty() => return None,
            "" | "+" | "-" => return Some(0),
            whole => whole,
        },
        Some(_) => return None,
        None => text,
    };
    text.parse().ok()
}

/// What Java reads, and Spark's words for what is not finite.
pub(super) fn double(text: &str) -> Option<f64> {
    numbers::double(text).or_else(|| non_finite(text))
}

pub(super) fn float(text: &str) -> Option<f32> {
    numbers::float(text).or_else(|| non_finite(text).map(|value| value as f32))
}

fn non_finite(text: &str) -> Option<f64> {
    match text.trim_matches(|c| c <= ' ').to_ascii_lowercase().as_str() {
        "inf" | "+inf" | "infinity" | "+infinity" => Some(f64::INFINITY),
        "-inf" | "-infinity" => Some(f64::NEG_INFINITY),
        "nan" => Some(f64::NAN),
        _ => None,
    }
}

pub(super) fn boolean(text: &str) -> Option<bool> {
    match trim(text).to_ascii_lowercase().as_str() {
        "t" | "true" | "y" | "yes" | "1" => Some(true),
        "f" | "false" | "n" | "no" | "0" => Some(false),
        _ => None,
    }
}

/// The unscaled value of ` -12.345e6 `, rounded to the scale.
pub(crate) fn decimal(text: &str, precision: u8, scale: i8) -> Result<i128, NoDecimal> {
    numbers::fitted(text.trim_matches(|c| c <= ' '), precision, scale)
}
