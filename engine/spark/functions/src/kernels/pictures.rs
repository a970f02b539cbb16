//! Numbers by a picture of them, as in `to_char(12454.8, '99G999D9S')`, both ways.

use crate::call::Call;
use crate::error::{Result, runtime};
use crate::text::number;
use arrow::array::*;
use arrow::datatypes::{DataType, Decimal128Type};
use firesteel_spark_tree::Condition;

/// A picture, read once.
#[derive(Debug, Clone)]
pub(crate) struct Picture {
    text: String,
    /// `S`, `M` for `MI`, or `P` for `PR`, which has its bracket on both sides.
    sign_before: Option<char>,
    sign_after: Option<char>,
    has_dollar: bool,
    /// The groups of digits before the point: their lengths, and whether they begin with `0` and so are filled with zeros.
    groups: Vec<(usize, bool)>,
    has_point: bool,
    fraction: usize,
}

impl Picture {
    pub fn parse(text: &str) -> std::result::Result<Self, Condition> {
        let invalid = |kind: &str, why: &str| {
            let message = format!("'{text}' is no format of a number: {why}");
            Condition::new(format!("INVALID_FORMAT.{kind}"), "42601", message)
                .with("format", format!("'{text}'"))
        };
        let upper = text.to_uppercase().replace('G', ",").replace('D', ".");
        let is_digit = |c: char| c == '0' || c == '9';
        let signs = [("S", 'S'), ("MI", 'M'), ("PR", 'P')];
        let before =
            signs[..2].iter().find_map(|(word, sign)| Some((Some(*sign), upper.strip_prefix(word)?)));
        let (sign_before, rest) = before.unwrap_or((None, &upper));
        let after = signs.iter().find_map(|(word, sign)| Some((Some(*sign), rest.strip_suffix(word)?)));
        let (sign_after, rest) = after.unwrap_or((None, rest));
        let digits = rest.strip_prefix('$').unwrap_or(rest);
        let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
        let checks = [
            (text.is_empty(), "EMPTY", "it is empty"),
            (!upper.contains(is_digit), "WRONG_NUM_DIGIT", "it has no digit"),
            (
                [".", "$", "S", "MI", "PR"].iter().any(|word| upper.matches(word).count() > 1),
                "WRONG_NUM_TOKEN",
                "a point, a sign or $ stands twice",
            ),
            (
                digits.contains('$') && !digits.starts_with(['S', 'M']),
                "CUR_MUST_BEFORE_DIGIT",
                "$ follows a digit",
            ),
            (fraction.contains(','), "THOUSANDS_SEPS_MUST_BEFORE_DEC", "a separator follows the point"),
            (
                !whole.is_empty() && whole.split(',').any(str::is_empty),
                "CONT_THOUSANDS_SEPS",
                "a separator lacks a digit beside it",
            ),
            (
                !whole.chars().chain(fraction.chars()).all(|c| is_digit(c) || c == ',')
                    || sign_before.is_some() && sign_after == Some('P'),
                "UNEXPECTED_TOKEN",
                "the order is [S|MI] [$] digits [.digits] [S|MI|PR]",
            ),
        ];
        if let Some((_, kind, why)) = checks.iter().find(|(is_wrong, ..)| *is_wrong) {
            return Err(invalid(kind, why));
        }
        Ok(Self {
            text: text.to_owned(),
            sign_before: sign_before.or(sign_after.filter(|sign| *sign == 'P')),
            sign_after,
            has_dollar: rest.starts_with('$'),
            groups: whole.split_terminator(',').map(|group| (group.len(), group.starts_with('0'))).collect(),
            has_point: digits.contains('.'),
            fraction: fraction.len(),
        })
    }

    fn whole_digits(&self) -> usize {
        self.groups.iter().map(|(length, _)| length).sum()
    }

    /// Precision and scale of the numbers that fit.
    pub fn size(&self) -> (u8, i8) {
        ((self.whole_digits() + self.fraction).min(38) as u8, self.fraction.min(38) as i8)
    }

    fn write(&self, value: i128, scale: i8) -> String {
        let mut plain = String::new();
        number::decimal(value.abs(), scale, &mut plain);
        let (whole, fraction) = plain.split_once('.').unwrap_or((&plain, ""));
        let (whole, fraction) = (whole.trim_start_matches('0'), fraction.trim_end_matches('0'));
        let (places, width) = (self.whole_digits(), self.fraction);
        let (whole, fraction) = match whole.len() <= places && fraction.len() <= width {
            true => (format!("{whole:>places$}"), format!("{fraction:0<width$}")),
            false => ("#".repeat(places), "#".repeat(width)),
        };
        let mut out = String::from(match (self.sign_before, value < 0) {
            (Some('P'), true) => "<",
            (Some('S' | 'M'), true) => "-",
            (Some('S'), false) => "+",
            (Some('M'), false) => " ",
            _ => "",
        });
        out.extend(self.has_dollar.then_some('$'));
        // A sign moves along with the blanks that stand for leading zeros.
        let blank = |out: &mut String| out.insert(out.trim_end_matches(['+', '-', '<']).len(), ' ');
        let mut digits = whole.chars();
        for (at, (length, has_zeros)) in self.groups.iter().enumerate() {
            match at {
                0 => {}
                _ if out.ends_with(|c: char| c.is_ascii_digit()) => out.push(','),
                _ => blank(&mut out),
            }
            for digit in digits.by_ref().take(*length) {
                match digit {
                    ' ' if *has_zeros => out.push('0'),
                    ' ' => blank(&mut out),
                    digit => out.push(digit),
                }
            }
        }
        if self.has_point {
            if out.ends_with(' ') {
                out.replace_range(out.len() - 1.., "0");
            }
            out.extend([if width == 0 { " " } else { "." }, &fraction]);
        }
        let end = out.trim_end().len();
        match (self.sign_after, value < 0) {
            (Some('P'), true) => out.insert(end, '>'),
            (Some('P'), false) => out.push_str("  "),
            (Some(_), true) => out.insert(end, '-'),
            (Some('S'), false) => out.insert(end, '+'),
            (Some(_), false) => out.push(' '),
            (None, _) => {}
        }
        out
    }

    fn read(&self, text: &str) -> Option<i128> {
        let (mut rest, mut negative) = (text, false);
        let sign = |sign: Option<char>, found: Option<char>| match (sign, found) {
            (Some('S' | 'M'), Some('-')) => Some(true),
            (Some('S'), Some('+')) => Some(false),
            _ => None,
        };
        if self.sign_before == Some('P') && rest.starts_with('<') {
            (rest, negative) = (rest[1..].strip_suffix('>')?, true);
        }
        if let Some(is_minus) = sign(self.sign_before, rest.chars().next()) {
            (rest, negative) = (&rest[1..], is_minus);
        }
        if let Some(is_minus) = sign(self.sign_after, rest.chars().next_back()) {
            (rest, negative) = (&rest[..rest.len() - 1], negative != is_minus);
        }
        let digits: String =
            if self.has_dollar { rest.strip_prefix('$')? } else { rest }.split_whitespace().collect();
        let (whole, fraction) = digits.split_once('.').filter(|_| self.has_point).unwrap_or((&digits, ""));
        // Groups are counted from the point.
        let mut found = whole.rsplit(',').map(str::len);
        let fits = self.groups.iter().rev().all(|(length, has_zeros)| {
            let count = found.next().unwrap_or(0);
            count == *length || count < *length && !has_zeros
        });
        let (whole, width) = (whole.replace(',', ""), self.fraction);
        let all = format!("{whole}{fraction}");
        let is_number = !all.is_empty() && all.bytes().all(|b| b.is_ascii_digit());
        if !fits || !is_number || found.next().is_some() && !whole.is_empty() || fraction.len() > width {
            return None;
        }
        let value: i128 = format!("{whole}{fraction:0<width$}").parse().ok()?;
        Some(if negative { -value } else { value })
    }
}

/// `to_char(decimal, picture)`
pub(crate) fn to_char(call: &Call<'_>) -> Result<ArrayRef> {
    let scale =
        if let DataType::Decimal128(_, scale) = call.column(0)?.array.data_type() { *scale } else { 0 };
    let (values, picture) = (call.decimal(0)?, Picture::parse(call.option(1)?.unwrap_or_default())?);
    call.texts(|row| Ok(values.get(row).map(|value| picture.write(value, scale))))
}

/// `to_number(text, picture, mode)`
pub(crate) fn to_number(call: &Call<'_>) -> Result<ArrayRef> {
    let (texts, picture) = (call.text(0)?, Picture::parse(call.option(1)?.unwrap_or_default())?);
    let try_ = call.option(2)? == Some("try");
    call.make::<Decimal128Type>(|row| {
        let Some(text) = texts.get(row) else { return Ok(None) };
        match picture.read(&crate::formats::numbers::ascii_digits(text)) {
            None if !try_ => {
                let message = format!(
                    "'{text}' does not look like {}; `try_to_number` gives NULL instead",
                    picture.text
                );
                Err(runtime("INVALID_FORMAT.MISMATCH_INPUT", "42601", message)
                    .with("format", picture.text.clone())
                    .with("input", text)
                    .with("inputType", "\"STRING\"")
                    .into())
            }
            found => Ok(found),
        }
    })
}
