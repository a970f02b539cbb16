//! Numbers as people write them: `format_number`, `format_string`.

use super::rounding::half_even;
use crate::call::{Call, Column};
use crate::error::{Result, runtime};
use crate::text::{Cells, Style, number};
use crate::time::zone::Zone;
use arrow::array::*;
use arrow::datatypes::*;

/// Digits in groups of three.
fn grouped(whole: &str) -> String {
    let mut out = String::with_capacity(whole.len() * 4 / 3);
    for (at, digit) in whole.chars().enumerate() {
        if at > 0 && (whole.len() - at).is_multiple_of(3) {
            out.push(',');
        }
        out.push(digit);
    }
    out
}

/// `format_number(x, 2)`, or with a pattern of `#`, `0`, `,` and `.`.
pub(crate) fn format_number(call: &Call<'_>) -> Result<ArrayRef> {
    let column = call.column(0)?;
    let cells = Cells::new(column.array.as_ref(), Style::Cast, &Zone::UTC, &mut std::iter::empty())?;
    let patterns = if call.is_text(1) { Some(call.text(1)?) } else { None };
    let digits = if patterns.is_none() { Some(call.int(1)?) } else { None };
    call.texts(|row| {
        if column.is_null(row) {
            return Ok(None);
        }
        let mut plain = String::new();
        match column.array.data_type() {
            // Without an exponent.
            DataType::Float64 => {
                let value = column.array.as_primitive::<Float64Type>().value(column.row(row));
                if !value.is_finite() {
                    number::double(value, &mut plain);
                    return Ok(Some(plain.replace("Infinity", "∞")));
                }
                plain = format!("{value}");
            }
            _ => cells.write(column.row(row), &mut plain),
        }
        Ok(match (&digits, &patterns) {
            (Some(digits), _) => {
                let Some(digits) = digits.get(row).and_then(|digits| usize::try_from(digits).ok()) else {
                    return Ok(None);
                };
                // Java writes no more digits than a double can have.
                Some(shaped(&plain, 1, digits.min(340), digits.min(340), true))
            }
            (_, Some(patterns)) => patterns.get(row).map(|pattern| {
                let (whole, fraction) = pattern.split_once('.').unwrap_or((pattern, ""));
                let least = whole.matches('0').count();
                shaped(&plain, least, fraction.matches('0').count(), fraction.len(), whole.contains(','))
            }),
            _ => None,
        })
    })
}

/// A number with at least so many digits before the point, and between `least` and `most` behind it.
fn shaped(plain: &str, whole_least: usize, least: usize, most: usize, groups: bool) -> String {
    let rounded = half_even(plain, most);
    let (negative, rounded) =
        rounded.strip_prefix('-').map_or((false, rounded.as_str()), |rest| (true, rest));
    let (whole, fraction) = rounded.split_once('.').unwrap_or((rounded, ""));
    let mut fraction = format!("{fraction:0<least$}");
    while fraction.len() > least && fraction.ends_with('0') {
        fraction.pop();
    }
    let whole = whole.trim_start_matches('0');
    let whole = format!("{whole:0>whole_least$}");
    let whole = if groups { grouped(&whole) } else { whole };
    let is_zero = !whole.contains(|c: char| ('1'..='9').contains(&c)) && !fraction.contains(|c| c != '0');
    let sign = if negative && !is_zero { "-" } else { "" };
    let point = if fraction.is_empty() { "" } else { "." };
    format!("{sign}{whole}{point}{fraction}")
}

/// `format_string('%05.2f %s', …)`, by the rules of Java's `Formatter`.
pub(crate) fn format_string(call: &Call<'_>) -> Result<ArrayRef> {
    let formats = call.text(0)?;
    let cells = call.columns.iter().skip(1);
    let cells = cells.map(|c| Cells::new(c.array.as_ref(), Style::Cast, &Zone::UTC, &mut std::iter::empty()));
    let cells = cells.collect::<Result<Vec<_>>>()?;
    call.texts(|row| {
        let Some(format) = formats.get(row) else { return Ok(None) };
        let mut out = String::new();
        let mut letters = format.chars().peekable();
        let mut next = 0;
        while let Some(c) = letters.next() {
            if c != '%' {
                out.push(c);
                continue;
            }
            let mut spec = String::new();
            while let Some(c) = letters.next_if(|c| c.is_ascii_digit() || "-#+ 0,(.$<".contains(*c)) {
                spec.push(c);
            }
            let conversion = letters.next().unwrap_or('%');
            match conversion {
                '%' => out.push('%'),
                'n' => out.push('\n'),
                _ => {
                    let (index, spec) = match spec.split_once('$') {
                        Some((index, rest)) => (index.parse::<usize>().unwrap_or(1) - 1, rest.to_owned()),
                        None => {
                            next += 1;
                            (next - 1, spec)
                        }
                    };
                    let (Some(column), Some(cells)) = (call.columns.get(index + 1), cells.get(index)) else {
                        let message = format!("%{conversion} in '{format}' has no argument");
                        return Err(runtime("INVALID_PARAMETER_VALUE.PATTERN", "22023", message).into());
                    };
                    out.push_str(&formatted(&spec, conversion, column, cells, row)?);
                }
            }
        }
        Ok(Some(out))
    })
}

fn formatted(spec: &str, conversion: char, column: &Column, cells: &Cells<'_>, row: usize) -> Result<String> {
    let digits_at = spec.find(|c: char| ('1'..='9').contains(&c) || c == '.').unwrap_or(spec.len());
    let (flags, rest) = spec.split_at(digits_at);
    let (width, precision) =
        rest.split_once('.').map_or((rest, None), |(width, precision)| (width, Some(precision)));
    let (width, precision) =
        (width.parse::<usize>().unwrap_or(0), precision.and_then(|p| p.parse::<usize>().ok()));
    let at = column.row(row);
    let mut text = String::new();
    cells.write(at, &mut text);
    let is_null = column.is_null(row);
    let whole = || -> Option<i64> { text.parse().ok() };
    let float = || -> f64 { text.parse().unwrap_or(f64::NAN) };
    let mut out = match conversion.to_ascii_lowercase() {
        _ if is_null => text.clone(),
        'd' if flags.contains(',') => {
            let digits = text.trim_start_matches('-');
            format!("{}{}", if text.starts_with('-') { "-" } else { "" }, grouped(digits))
        }
        'd' => text.clone(),
        'x' => whole().map_or_else(String::new, |value| format!("{value:x}")),
        'o' => whole().map_or_else(String::new, |value| format!("{value:o}")),
        'c' => whole().and_then(|value| char::from_u32(value as u32)).map_or(text.clone(), String::from),
        'f' => {
            let digits = precision.unwrap_or(6);
            let plain = if text.contains('E') { format!("{}", float()) } else { text.clone() };
            shaped(&super::rounding::half_up(&plain, digits), 1, digits, digits, flags.contains(','))
        }
        'e' => {
            let text = format!("{:.*e}", precision.unwrap_or(6), float());
            let (digits, exponent) = text.split_once('e').unwrap_or((&text, "0"));
            format!("{digits}e{:+03}", exponent.parse::<i32>().unwrap_or(0))
        }
        's' => precision.map_or(text.clone(), |most| text.chars().take(most).collect()),
        'b' => {
            if text == "false" {
                "false".to_owned()
            } else {
                "true".to_owned()
            }
        }
        _ => {
            let message = format!("there is no conversion %{conversion}");
            return Err(runtime("INVALID_PARAMETER_VALUE.PATTERN", "22023", message).into());
        }
    };
    if flags.contains('+') && !out.starts_with('-') && "dfe".contains(conversion) {
        out.insert(0, '+');
    }
    if conversion.is_ascii_uppercase() {
        out = out.to_uppercase();
    }
    let missing = width.saturating_sub(out.chars().count());
    Ok(match () {
        () if flags.contains('-') => out + &" ".repeat(missing),
        () if flags.contains('0') => {
            let sign = out.len() - out.trim_start_matches(['-', '+']).len();
            format!("{}{}{}", &out[..sign], "0".repeat(missing), &out[sign..])
        }
        () => " ".repeat(missing) + &out,
    })
}
