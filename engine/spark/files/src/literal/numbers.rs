//! Numbers as people write them, and whether a column's texts come back from them. Pure.

use firesteel_spark_tree::DataType;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;

/// A double holds any number with so many digits.
const DOUBLE_DIGITS: usize = 15;
const DECIMAL_DIGITS: usize = 38;

/// The character before the decimals. The other one may separate thousands.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum DecimalMark {
    Point,
    Comma,
}

/// A number as programs write it: `-1250.5`, `1.5e3` or `NaN`.
pub struct PlainNumber<'a> {
    pub text: Cow<'a, str>,
    is_grouped: bool,
}

impl<'a> PlainNumber<'a> {
    /// `None` for what is likelier a code: `007`, `+4930123`, `12E3`.
    pub fn read(text: &'a str, mark: DecimalMark) -> Option<Self> {
        let ungrouped = |text| Some(Self { text: Cow::Borrowed(text), is_grouped: false });
        match text {
            "NaN" | "nan" => return ungrouped("NaN"),
            "inf" | "Inf" | "Infinity" => return ungrouped("Infinity"),
            "-inf" | "-Inf" | "-Infinity" => return ungrouped("-Infinity"),
            _ if is_plain(text) && (mark == DecimalMark::Point || !text.contains('.')) => {
                return ungrouped(text);
            }
            _ => {}
        }

        let (point, thousands) = if mark == DecimalMark::Point { ('.', ',') } else { (',', '.') };
        let unsigned = text.strip_prefix(['-', '\u{2212}']);
        let (sign, unsigned) = unsigned.map_or(("", text), |unsigned| ("-", unsigned));
        let (whole, fraction) = unsigned.split_at(unsigned.find(point).unwrap_or(unsigned.len()));
        // An ordinary space is no separator: `555 123` may be a telephone number.
        let separators = [thousands, '\u{a0}', '\u{202f}', '\u{2009}', '\'', '\u{2019}'];
        let is_grouped = whole.contains(separators);
        let has_size = |(at, group): (usize, &str)| match at {
            0 => (1..=3).contains(&group.len()),
            _ => group.len() == 3,
        };
        if is_grouped && !whole.split(separators).enumerate().all(has_size) {
            return None;
        }

        let plain = [sign, &whole.replace(separators, ""), &fraction.replacen(point, ".", 1)].concat();
        is_plain(&plain).then_some(Self { text: Cow::Owned(plain), is_grouped })
    }
}

fn is_plain(text: &str) -> bool {
    fn digits(text: &[u8]) -> (&[u8], &[u8]) {
        text.split_at(text.iter().take_while(|byte| byte.is_ascii_digit()).count())
    }

    let (whole, rest) = digits(text.strip_prefix('-').unwrap_or(text).as_bytes());
    let (fraction, rest) = match rest {
        [b'.', rest @ ..] if rest.first().is_some_and(u8::is_ascii_digit) => digits(rest),
        _ => (&[][..], rest),
    };
    let is_exponent = |text: &[u8]| (1..=3).contains(&text.len()) && digits(text).1.is_empty();
    let is_finite = || text.parse().is_ok_and(f64::is_finite);
    match (whole, rest) {
        ([b'0', _, ..], _) => false,
        (_, []) => !whole.is_empty() || !fraction.is_empty(),
        // Programs write one digit before the point, and either decimals or a sign.
        ([_], [b'e' | b'E', b'+' | b'-', exponent @ ..]) => is_exponent(exponent) && is_finite(),
        ([_], [b'e' | b'E', exponent @ ..]) => !fraction.is_empty() && is_exponent(exponent) && is_finite(),
        _ => false,
    }
}

/// Whether the nearest double gives the digits of a plain number back. One with an exponent means a double.
pub fn fits_double(plain: &str) -> bool {
    if plain.len() <= DOUBLE_DIGITS || plain.contains(['e', 'E']) {
        return true;
    }
    let decimals = plain.split_once('.').map_or(0, |(_, fraction)| fraction.len());
    let is_printed = |printed: String| printed == plain;
    plain.parse().is_ok_and(|number: f64| {
        is_printed(format!("{number:.decimals$}")) || decimals > 0 && is_printed(number.to_string())
    })
}

/// Whether these texts, which Spark takes for numbers, come back from them.
pub fn all_come_back<'a>(texts: impl Iterator<Item = &'a str>) -> bool {
    let surveys = texts.map(|text| PlainNumber::read(text, DecimalMark::Point).map(|n| NumberSurvey::of(&n)));
    let all = surveys.reduce(|one, other| Some(one?.merged(other?))).flatten();
    all.is_some_and(|all| !all.may_be_versions() && !(all.exceeds_double && all.has_decimals()))
}

/// What the numbers of a column need.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NumberSurvey {
    whole_digits: usize,
    decimals: usize,
    /// The fewest decimals of a number that is not whole.
    fewest_decimals: Option<usize>,
    /// The most decimals of such a number that ends with a zero.
    padded_decimals: usize,
    pub is_grouped: bool,
    /// Whether a value has an exponent, or is no finite number.
    has_floats: bool,
    exceeds_int: bool,
    exceeds_long: bool,
    exceeds_double: bool,
}

impl NumberSurvey {
    pub fn of(number: &PlainNumber<'_>) -> Self {
        let text = number.text.as_ref();
        if text.bytes().any(|byte| byte.is_ascii_alphabetic()) {
            return Self { has_floats: true, ..Self::default() };
        }

        let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
        let has_fraction = fraction.bytes().any(|digit| digit != b'0');
        let whole_digits = whole.trim_start_matches('-').len();
        Self {
            whole_digits,
            decimals: fraction.len(),
            fewest_decimals: has_fraction.then_some(fraction.len()),
            padded_decimals: if has_fraction && fraction.ends_with('0') { fraction.len() } else { 0 },
            is_grouped: number.is_grouped,
            has_floats: false,
            exceeds_int: whole_digits > 9 && whole.parse::<i32>().is_err(),
            exceeds_long: whole_digits > 18 && whole.parse::<i64>().is_err(),
            exceeds_double: !fits_double(text),
        }
    }

    pub fn merged(self, other: Self) -> Self {
        Self {
            whole_digits: self.whole_digits.max(other.whole_digits),
            decimals: self.decimals.max(other.decimals),
            fewest_decimals: self.fewest_decimals.into_iter().chain(other.fewest_decimals).min(),
            padded_decimals: self.padded_decimals.max(other.padded_decimals),
            is_grouped: self.is_grouped || other.is_grouped,
            has_floats: self.has_floats || other.has_floats,
            exceeds_int: self.exceeds_int || other.exceeds_int,
            exceeds_long: self.exceeds_long || other.exceeds_long,
            exceeds_double: self.exceeds_double || other.exceeds_double,
        }
    }

    pub fn has_decimals(self) -> bool {
        self.decimals > 0
    }

    /// Whether a last zero may count, as in `1.10` beside `1.1`.
    pub fn may_be_versions(self) -> bool {
        self.fewest_decimals.is_some_and(|fewest| fewest < self.padded_decimals)
    }

    /// The narrowest type that holds all digits, or why there is none.
    pub fn data_type(self) -> Result<DataType, &'static str> {
        let is_whole = self.decimals == 0 && !self.has_floats;
        let precision = self.whole_digits + self.decimals;
        match is_whole {
            true if !self.exceeds_int => Ok(DataType::Integer),
            true if !self.exceeds_long => Ok(DataType::Long),
            false if !self.exceeds_double => Ok(DataType::Double),
            _ if precision <= DECIMAL_DIGITS && !self.has_floats => {
                Ok(DataType::Decimal { precision: precision as u8, scale: self.decimals as i8 })
            }
            _ => Err("no type holds all digits of its numbers"),
        }
    }
}
