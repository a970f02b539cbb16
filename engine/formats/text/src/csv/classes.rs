//! What the text of a value can be.

use super::{Decimal, Kind, Options, dates, numbers};

/// What a value can be. `Number` says whether it has decimals, by what stands before them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Class {
    Boolean,
    Number { point: Option<bool>, comma: Option<bool>, is_plain: bool },
    Date,
    Timestamp(u8),
    Text,
}

pub fn classify(text: &str, options: &Options) -> Class {
    if text.eq_ignore_ascii_case("true") || text.eq_ignore_ascii_case("false") {
        return Class::Boolean;
    }
    if matches!(text, "NaN" | "nan" | "inf" | "-inf") {
        return Class::Number { point: Some(true), comma: Some(true), is_plain: true };
    }
    if dates::read(text, Kind::Date, options).is_some() || is_date(text.as_bytes()) {
        return Class::Date;
    }
    if dates::read(text, Kind::Timestamp, options).is_some() {
        return Class::Timestamp(0);
    }
    if let Some(decimals) = timestamp(text.as_bytes()) {
        return Class::Timestamp(decimals);
    }
    let is_plain = numbers::is_plain(text.as_bytes());
    let has_decimals = |decimal| {
        let number = numbers::read(text, decimal)?;
        // More digits than a whole number has are an identifier, and stay what they are.
        let is_whole = number.bytes().all(|b| b.is_ascii_digit() || b == b'-');
        (!is_whole || number.parse::<i64>().is_ok()).then_some(!is_whole)
    };
    match (has_decimals(Decimal::Point), has_decimals(Decimal::Comma)) {
        (None, None) => Class::Text,
        (point, comma) => Class::Number { point, comma, is_plain },
    }
}

/// The currency before a number, or what it counts behind it: `$12`, `12.5 kg`, `7 %`.
pub fn unit(text: &str) -> Option<&str> {
    let is_digit = |c: char| c.is_ascii_digit();
    let (first, last) = (text.find(is_digit)?, text.rfind(is_digit)? + 1);
    let (before, number, after) = (&text[..first], &text[first..last], &text[last..]);
    let is_currency =
        |unit: &str| unit.chars().count() <= 4 && unit.chars().any(|c| !c.is_alphanumeric() && c != '-');
    let is_unit = match (before, after) {
        ("", "") => false,
        (unit, "") => is_currency(unit),
        ("" | "-", unit) => unit.chars().count() <= 6,
        _ => false,
    };
    let is_number =
        [Decimal::Point, Decimal::Comma].iter().any(|decimal| numbers::read(number, *decimal).is_some());
    (is_unit && is_number).then_some(if after.is_empty() { before } else { after })
}

fn matches_form(text: &[u8], form: &[u8]) -> bool {
    text.len() >= form.len()
        && text.iter().zip(form).all(|(byte, form)| match form {
            b'0' => byte.is_ascii_digit(),
            b'T' => matches!(byte, b'T' | b' '),
            _ => byte == form,
        })
}

fn is_date(text: &[u8]) -> bool {
    text.len() == 10 && matches_form(text, b"0000-00-00")
}

/// How many decimals of a second `2024-12-31 23:59:59.123`, with a time zone or without, has: 0, 3, 6 or 9.
fn timestamp(text: &[u8]) -> Option<u8> {
    const FORM: &[u8] = b"0000-00-00T00:00:00";
    let rest = matches_form(text, FORM).then(|| &text[FORM.len()..])?;
    let Some(rest) = rest.strip_prefix(b".") else {
        return (!rest.first().is_some_and(u8::is_ascii_digit)).then_some(0);
    };
    match rest.iter().take_while(|b| b.is_ascii_digit()).count() {
        0 => None,
        1..=3 => Some(3),
        4..=6 => Some(6),
        7..=9 => Some(9),
        _ => None,
    }
}
