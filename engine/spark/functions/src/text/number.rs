//! The text of numbers, as Java writes them.

use std::fmt::Write;

#[inline]
pub fn whole(value: impl itoa::Integer, out: &mut String) {
    out.push_str(itoa::Buffer::new().format(value));
}

/// With zeros before it, up to `width` digits.
#[inline]
pub(crate) fn padded(value: u64, width: usize, out: &mut String) {
    if width == 2 && value < 100 {
        return [value / 10, value % 10]
            .iter()
            .for_each(|digit| out.push(char::from(b'0' | (*digit as u8 & 15))));
    }
    let mut buffer = itoa::Buffer::new();
    let digits = buffer.format(value);
    (digits.len()..width).for_each(|_| out.push('0'));
    out.push_str(digits);
}

/// `100.0`, `1.0E10`, `1.0E-5`, `NaN`, `-Infinity`
pub fn double(value: f64, out: &mut String) {
    floating(value, value, out);
}

pub fn float(value: f32, out: &mut String) {
    floating(value, f64::from(value), out);
}

fn floating(value: impl zmij::Float, wide: f64, out: &mut String) {
    let size = wide.abs();
    if wide.is_nan() {
        out.push_str("NaN");
    } else if wide.is_infinite() {
        out.push_str(if wide > 0.0 { "Infinity" } else { "-Infinity" });
    } else if size == 0.0 || (1e-3..1e7).contains(&size) {
        out.push_str(zmij::Buffer::new().format_finite(value));
    } else {
        // Rust's own formatting rounds a tie between two shortest spellings up, and Java to the even one.
        scientific(zmij::Buffer::new().format_finite(value), out);
    }
}

/// Respells a number other than zero with one digit before the point.
fn scientific(text: &str, out: &mut String) {
    let (mantissa, exponent) = text.split_once('e').unwrap_or((text, "0"));
    let unsigned = mantissa.trim_start_matches('-');
    let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));
    let digits = [whole, fraction].concat();
    let significant = digits.trim_start_matches('0');
    let zeros = digits.len() - significant.len();
    let exponent = exponent.parse::<isize>().unwrap_or(0) + whole.len() as isize - 1 - zeros as isize;

    let (first, rest) = significant.trim_end_matches('0').split_at_checked(1).unwrap_or(("0", ""));
    let sign = &mantissa[..mantissa.len() - unsigned.len()];
    let _ = write!(out, "{sign}{first}.{rest:0<1}E{exponent}");
}

/// `unscaled` × 10^-`scale`, with every digit of the scale.
pub(crate) fn decimal(unscaled: i128, scale: i8, out: &mut String) {
    let (mut buffer, size) = (itoa::Buffer::new(), unscaled.unsigned_abs());
    let digits = match u64::try_from(size) {
        Ok(small) => buffer.format(small),
        Err(_) => buffer.format(size),
    };
    if unscaled < 0 {
        out.push('-');
    }
    match usize::try_from(scale) {
        Ok(0) => out.push_str(digits),
        Ok(scale) if digits.len() > scale => {
            let (whole, fraction) = digits.split_at(digits.len() - scale);
            out.push_str(whole);
            out.push('.');
            out.push_str(fraction);
        }
        Ok(scale) => {
            out.push_str("0.");
            (digits.len()..scale).for_each(|_| out.push('0'));
            out.push_str(digits);
        }
        Err(_) => {
            out.push_str(digits);
            if unscaled != 0 {
                out.extend(std::iter::repeat_n('0', usize::from(scale.unsigned_abs())));
            }
        }
    }
}

/// The same, but small numbers with an exponent: what a cast wrote before ANSI mode.
pub fn decimal_with_exponent(unscaled: i128, scale: i8, out: &mut String) {
    if (0..=6).contains(&scale) || scale > 6 && !crate::cast::fits(unscaled, scale.unsigned_abs() - 6) {
        return decimal(unscaled, scale, out);
    }
    let digits = unscaled.unsigned_abs().to_string();
    let exponent = digits.len() as i32 - 1 - i32::from(scale);
    let (first, rest) = digits.split_at(1);
    let sign = if unscaled < 0 { "-" } else { "" };
    let point = if rest.is_empty() { "" } else { "." };
    let _ = write!(out, "{sign}{first}{point}{rest}E{exponent:+}");
}
