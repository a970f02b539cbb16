//! Decodes the texts that users hand in: scripts, properties files and queue files. Windows tools add a byte-order mark, or write UTF-16.

/// Bytes that are no text in the encoding that their beginning names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("line {line} is not {encoding} text; convert it: iconv -t UTF-8")]
pub struct NotText {
    /// From 1.
    pub line: usize,
    pub encoding: &'static str,
}

impl From<NotText> for std::io::Error {
    fn from(error: NotText) -> Self {
        Self::new(std::io::ErrorKind::InvalidData, error)
    }
}

pub const BYTE_ORDER_MARK: char = '\u{feff}';

/// UTF-8 or UTF-16, without the byte-order mark. UTF-16 needs none if it begins with ASCII.
pub fn decode(bytes: Vec<u8>) -> Result<String, NotText> {
    let mut text = match bytes[..] {
        // UTF-32, which must not be taken for UTF-16.
        [0xff, 0xfe, 0, 0, ..] => return Err(NotText { line: 1, encoding: "UTF-8 or UTF-16" }),
        [0xff, 0xfe, ..] | [1..0x80, 0, 1..0x80, 0, ..] => utf16(&bytes, u16::from_le_bytes)?,
        [0xfe, 0xff, ..] | [0, 1..0x80, 0, 1..0x80, ..] => utf16(&bytes, u16::from_be_bytes)?,
        _ => String::from_utf8(bytes).map_err(|error| NotText {
            line: line_after(&error.as_bytes()[..error.utf8_error().valid_up_to()]),
            encoding: "UTF-8",
        })?,
    };
    text.drain(..text.len() - text.trim_start_matches(BYTE_ORDER_MARK).len());
    Ok(text)
}

/// [`decode`] for what `std::fs::read` has returned.
pub fn decode_read(read: std::io::Result<Vec<u8>>) -> std::io::Result<String> {
    Ok(decode(read?)?)
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, NotText> {
    let (units, rest) = bytes.as_chunks();
    let invalid = |before: &str| NotText { line: line_after(before.as_bytes()), encoding: "UTF-16" };
    let mut text = String::with_capacity(units.len());
    for decoded in char::decode_utf16(units.iter().copied().map(unit)) {
        text.push(decoded.map_err(|_| invalid(&text))?);
    }
    if rest.is_empty() { Ok(text) } else { Err(invalid(&text)) }
}

fn line_after(before: &[u8]) -> usize {
    before.split(|byte| *byte == b'\n').count()
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "-- Größe 🔥\r\nSELECT '\u{feff}';\r\n";

    fn encoded(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn every_encoding_gives_the_same_text() {
        for mark in ["", "\u{feff}", "\u{feff}\u{feff}"] {
            let text = format!("{mark}{TEXT}");
            for bytes in [encoded(&text, u16::to_le_bytes), encoded(&text, u16::to_be_bytes), text.into()] {
                assert_eq!(decode(bytes).unwrap(), TEXT);
            }
        }
    }

    #[test]
    fn what_is_no_text_is_refused_with_its_line() {
        let whole = encoded(TEXT, u16::to_le_bytes);
        for (bytes, line, encoding) in [
            (b"a\nGr\xf6\xdfe".to_vec(), 2, "UTF-8"),
            ([&whole[..], &[0x00, 0xd8, b'a', 0]].concat(), 3, "UTF-16"),
            ([&whole[..], b"a"].concat(), 3, "UTF-16"),
            (vec![0xff, 0xfe, 0, 0, b'a', 0, 0, 0], 1, "UTF-8 or UTF-16"),
        ] {
            assert_eq!(decode(bytes), Err(NotText { line, encoding }));
        }
    }
}
