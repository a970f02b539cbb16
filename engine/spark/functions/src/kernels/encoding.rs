//! Bytes and numbers written with other letters: hexadecimal, Base64, other bases, character sets.

use crate::call::{Call, rows};
use crate::error::{Fault, Result, invalid_parameter, runtime};
use arrow::array::*;
use arrow::datatypes::DataType;

pub(crate) fn hex_of(bytes: &[u8]) -> String {
    data_encoding::HEXUPPER.encode(bytes)
}

/// Bytes of hexadecimal digits, of which the first may stand alone.
pub(crate) fn from_hex(text: &str) -> Option<Vec<u8>> {
    let padded = if text.len() % 2 == 1 { format!("0{text}") } else { text.to_owned() };
    let digits = padded.bytes().map(|digit| char::from(digit).to_digit(16)).collect::<Option<Vec<_>>>()?;
    Some(digits.as_chunks::<2>().0.iter().map(|pair| (pair[0] * 16 + pair[1]) as u8).collect())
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
    data_encoding::BASE64.encode(bytes)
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

/// In lines of 76 letters, as in mail.
pub(crate) fn base64(call: &Call<'_>) -> Result<ArrayRef> {
    let line =
        if call.setting("spark.sql.chunkBase64String.enabled") == Some("false") { usize::MAX } else { 57 };
    rows!(call.written(out), |bytes: bytes| {
        for line in bytes.chunks(line) {
            out.push_str(if out.is_empty() { "" } else { "\r\n" });
            data_encoding::BASE64.encode_append(line, out);
        }
        Ok(Some(()))
    })
}

/// Letters of the alphabet and spaces, then all of the padding or none.
fn is_base64(text: &str) -> bool {
    let body = text.trim_end_matches('=');
    let (letters, padding) =
        (body.bytes().filter(|byte| ALPHABET.contains(byte)).count(), text.len() - body.len());
    body.bytes().all(|byte| ALPHABET.contains(&byte) || byte.is_ascii_whitespace())
        && (padding == 0 || padding <= 2 && (letters + padding).is_multiple_of(4))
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
            "base64" => from_base64(text).filter(|_| is_base64(text)),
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
        let is_high = value.cast_signed() < 0;
        let signed = to < 0 && (negative || is_high);
        let mut rest = match (negative, to > 0) {
            (true, true) if is_high => u64::MAX,
            (true, true) => value.wrapping_neg(),
            (_, false) => value.cast_signed().unsigned_abs(),
            _ => value,
        };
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

/// A character or bytes that a character set lacks are an error, unless the legacy setting replaces them.
fn check_coding(call: &Call<'_>, is_valid: bool, function: &str, charset: &str) -> Result<()> {
    if is_valid || call.is_on("spark.sql.legacy.codingErrorAction") {
        return Ok(());
    }
    let message = format!(
        "`{function}` met something that is not in {charset}; spark.sql.legacy.codingErrorAction=true replaces it"
    );
    Err(runtime("MALFORMED_CHARACTER_CODING", "22000", message)
        .with("function", format!("`{function}`"))
        .with("charset", charset)
        .into())
}

/// `encode(text, charset)`
pub(crate) fn encode(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.octets, |text: text, charset: text| {
        let wide = |big: bool| {
            text.encode_utf16()
                .flat_map(move |unit| if big { unit.to_be_bytes() } else { unit.to_le_bytes() })
        };
        let narrow = |most: u32| {
            let bytes = text.chars().map(|c| if (c as u32) < most { c as u8 } else { b'?' });
            check_coding(call, text.chars().all(|c| (c as u32) < most), "encode", charset)
                .map(|()| bytes.collect())
        };
        Ok(Some(match charset.to_lowercase().as_str() {
            "utf-8" | "utf8" => text.as_bytes().to_vec(),
            "us-ascii" => narrow(128)?,
            "iso-8859-1" => narrow(256)?,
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
    fn wide(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Vec<Option<char>> {
        let (pairs, rest) = bytes.as_chunks();
        let letters = char::decode_utf16(pairs.iter().map(|pair| unit(*pair))).map(|letter| letter.ok());
        letters.chain(rest.first().map(|_| None)).collect()
    }
    rows!(call.texts, |bytes: bytes, charset: text| {
        let letters = match (charset.to_lowercase().as_str(), bytes) {
            ("utf-8" | "utf8", _) => {
                check_coding(call, std::str::from_utf8(bytes).is_ok(), "decode", charset)?;
                return Ok(Some(String::from_utf8_lossy(bytes).into_owned()));
            }
            ("us-ascii", _) => {
                bytes.iter().map(|byte| byte.is_ascii().then_some(char::from(*byte))).collect()
            }
            ("iso-8859-1", _) => bytes.iter().map(|byte| Some(char::from(*byte))).collect(),
            ("utf-16", [0xff, 0xfe, bytes @ ..]) | ("utf-16le", bytes) => wide(bytes, u16::from_le_bytes),
            ("utf-16", [0xfe, 0xff, bytes @ ..]) | ("utf-16" | "utf-16be", bytes) => {
                wide(bytes, u16::from_be_bytes)
            }
            ("utf-32", _) => bytes
                .chunks(4)
                .map(|code| char::from_u32(u32::from_be_bytes(code.try_into().ok()?)))
                .collect(),
            _ => return Err(bad_charset("decode", charset)),
        };
        check_coding(call, !letters.contains(&None), "decode", charset)?;
        Ok(Some(letters.into_iter().map(|letter| letter.unwrap_or(char::REPLACEMENT_CHARACTER)).collect()))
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
