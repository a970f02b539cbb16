//! Bytes and numbers written with other letters: hexadecimal, Base64, other bases, character sets.

use crate::call::{Call, rows};
use crate::error::{Fault, Result, invalid_parameter, runtime};
use arrow::array::*;
use arrow::datatypes::DataType;

pub(crate) fn hex_of(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02X}")).collect()
}

/// Bytes of hexadecimal digits, of which the first may stand alone.
pub(crate) fn from_hex(text: &str) -> Option<Vec<u8>> {
    let padded = if text.len() % 2 == 1 { format!("0{text}") } else { text.to_owned() };
    let digits = padded.bytes().map(|digit| char::from(digit).to_digit(16)).collect::<Option<Vec<_>>>()?;
    Some(digits.chunks_exact(2).map(|pair| (pair[0] * 16 + pair[1]) as u8).collect())
}

pub(crate) fn hex(call: &Call<'_>) -> Result<ArrayRef> {
    if *call.column(0)?.array.data_type() == DataType::Int64 {
        return rows!(call.texts, |number: long| Ok(Some(format!("{number:X}"))));
    }
    rows!(call.texts, |bytes: bytes| Ok(Some(hex_of(bytes))))
}

pub(crate) fn unhex(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.octets, |text: text| Ok(from_hex(text)))
}

pub(crate) fn bin(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.texts, |number: long| Ok(Some(format!("{number:b}"))))
}

const ALPHABET: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

pub(crate) fn to_base64(bytes: &[u8]) -> String {
    let mut out = String::with_capacity(bytes.len().div_ceil(3) * 4);
    for group in bytes.chunks(3) {
        let bits =
            (0..3).fold(0usize, |bits, at| bits << 8 | usize::from(group.get(at).copied().unwrap_or(0)));
        for at in 0..4 {
            let letter = char::from(ALPHABET[bits >> (18 - 6 * at) & 63]);
            out.push(if at <= group.len() { letter } else { '=' });
        }
    }
    out
}

/// Anything that is no letter of the alphabet is passed over, as Java's reader of mail does.
pub(crate) fn from_base64(text: &str) -> Option<Vec<u8>> {
    let letters: Vec<usize> =
        text.bytes().filter_map(|byte| ALPHABET.iter().position(|letter| *letter == byte)).collect();
    if letters.len() % 4 == 1 {
        return None;
    }
    let mut out = Vec::with_capacity(letters.len() * 3 / 4);
    for group in letters.chunks(4) {
        let bits = (0..4).fold(0usize, |bits, at| bits << 6 | group.get(at).copied().unwrap_or(0));
        out.extend((0..group.len() - 1).map(|at| (bits >> (16 - 8 * at)) as u8));
    }
    Some(out)
}

pub(crate) fn base64(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.texts, |bytes: bytes| Ok(Some(to_base64(bytes))))
}

fn conversion(text: &str, format: &str) -> Fault {
    let message = format!("'{text}' cannot be read as {format}; `try_to_binary` gives NULL instead");
    runtime("CONVERSION_INVALID_INPUT", "22018", message)
        .with("str", format!("'{text}'"))
        .with("fmt", format!("'{format}'"))
        .with("targetType", "\"BINARY\"")
        .with("suggestion", "`try_to_binary`")
        .into()
}

pub(crate) fn unbase64(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.octets, |text: text| Ok(Some(from_base64(text).ok_or_else(|| conversion(text, "BASE64"))?)))
}

/// `to_binary(text, format, mode)`
pub(crate) fn to_binary(call: &Call<'_>) -> Result<ArrayRef> {
    let (texts, formats, try_) = (call.text(0)?, call.text(1)?, call.option(2)? == Some("try"));
    call.octets(|row| {
        let (Some(text), Some(format)) = (texts.get(row), formats.get(row)) else { return Ok(None) };
        let found = match format.to_lowercase().as_str() {
            "hex" => from_hex(text),
            "base64" => from_base64(text).filter(|_| text.len() % 4 == 0),
            "utf-8" | "utf8" => Some(text.as_bytes().to_vec()),
            _ if try_ => None,
            other => return Err(invalid_parameter("BINARY_FORMAT", "to_binary", "fmt", other).into()),
        };
        match found {
            None if !try_ => Err(conversion(text, &format.to_uppercase())),
            found => Ok(found),
        }
    })
}

/// A number in one base written in another. What is no digit ends it; below zero it is one of 64 bits without a sign, unless `to` is.
pub(crate) fn conv(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.texts, |text: text, from: int, to: int| {
        let bases = 2..=36;
        if !bases.contains(&from) || !bases.contains(&to.saturating_abs()) || text.trim().is_empty() {
            return Ok(None);
        }
        let text = text.trim();
        let (negative, digits) = text.strip_prefix('-').map_or((false, text), |rest| (true, rest));
        let mut value = 0u64;
        for digit in digits.chars().map_while(|c| c.to_digit(from as u32)) {
            match value.checked_mul(from as u64).and_then(|value| value.checked_add(digit.into())) {
                Some(next) => value = next,
                None if call.ansi => return Err(crate::error::overflow("overflow in function conv()", "")),
                None => {
                    value = u64::MAX;
                    break;
                }
            }
        }
        let value = if negative { value.wrapping_neg() } else { value };
        let signed = to < 0 && (value as i64) < 0;
        let mut rest = if signed { (value as i64).unsigned_abs() } else { value };
        let mut out = Vec::new();
        while rest > 0 || out.is_empty() {
            let digit = char::from_digit((rest % to.unsigned_abs() as u64) as u32, to.unsigned_abs());
            out.extend(digit.map(|digit| digit.to_ascii_uppercase()));
            rest /= to.unsigned_abs() as u64;
        }
        out.extend(signed.then_some('-'));
        Ok(Some(out.iter().rev().collect::<String>()))
    })
}

fn bad_charset(function: &str, charset: &str) -> Fault {
    invalid_parameter("CHARSET", function, "charset", charset)
        .with("charset", charset)
        .with("charsets", "iso-8859-1, us-ascii, utf-16, utf-16be, utf-16le, utf-32, utf-8")
        .into()
}

/// `encode(text, charset)`
pub(crate) fn encode(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.octets, |text: text, charset: text| {
        let wide = |big: bool| {
            text.encode_utf16()
                .flat_map(move |unit| if big { unit.to_be_bytes() } else { unit.to_le_bytes() })
        };
        let narrow =
            |most: u32| text.chars().map(|c| if (c as u32) < most { c as u8 } else { b'?' }).collect();
        Ok(Some(match charset.to_lowercase().as_str() {
            "utf-8" | "utf8" => text.as_bytes().to_vec(),
            "us-ascii" => narrow(128),
            "iso-8859-1" => narrow(256),
            "utf-16be" => wide(true).collect(),
            "utf-16le" => wide(false).collect(),
            "utf-16" if text.is_empty() => Vec::new(),
            "utf-16" => [0xfe, 0xff].into_iter().chain(wide(true)).collect(),
            "utf-32" => text.chars().flat_map(|c| (c as u32).to_be_bytes()).collect(),
            _ => return Err(bad_charset("encode", charset)),
        }))
    })
}

/// `decode(bytes, charset)`
pub(crate) fn decode(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.texts, |bytes: bytes, charset: text| {
        let wide = |bytes: &[u8], big: bool| {
            let unit = |pair: &[u8]| {
                if big {
                    u16::from_be_bytes([pair[0], pair[1]])
                } else {
                    u16::from_le_bytes([pair[0], pair[1]])
                }
            };
            String::from_utf16_lossy(&bytes.chunks_exact(2).map(unit).collect::<Vec<_>>())
        };
        Ok(Some(match charset.to_lowercase().as_str() {
            "utf-8" | "utf8" | "us-ascii" => String::from_utf8_lossy(bytes).into_owned(),
            "iso-8859-1" => bytes.iter().map(|byte| char::from(*byte)).collect(),
            "utf-16be" => wide(bytes, true),
            "utf-16le" => wide(bytes, false),
            "utf-16" => match bytes {
                [0xff, 0xfe, rest @ ..] => wide(rest, false),
                [0xfe, 0xff, rest @ ..] => wide(rest, true),
                bytes => wide(bytes, true),
            },
            "utf-32" => bytes
                .chunks_exact(4)
                .filter_map(|c| char::from_u32(u32::from_be_bytes([c[0], c[1], c[2], c[3]])))
                .collect(),
            _ => return Err(bad_charset("decode", charset)),
        }))
    })
}

pub(crate) fn to_base32(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.texts, |value: bytes| Ok(Some(data_encoding::BASE32.encode(value))))
}

pub(crate) fn from_base32(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.octets, |value: text| match data_encoding::BASE32_NOPAD_NOCASE
        .decode(value.trim_end_matches('=').as_bytes())
    {
        Ok(bytes) => Ok(Some(bytes)),
        Err(_) =>
            Err(crate::error::runtime("CONVERSION_INVALID_INPUT", "22018", format!("'{value}' is no Base32"))
                .into()),
    })
}
