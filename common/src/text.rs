//! Decodes the texts that users hand in: scripts, properties files and queue files.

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

/// UTF-8, or what a byte-order mark says.
pub fn decode(bytes: Vec<u8>) -> Result<String, NotText> {
    let (text, encoding, is_damaged) = encoding_rs::UTF_8.decode(&bytes);

    // UTF-16 without a mark is valid UTF-8, with a NUL beside each letter.
    match text.find(|c| c == '\0' || is_damaged && c == char::REPLACEMENT_CHARACTER) {
        Some(at) => Err(NotText { line: text[..at].split('\n').count(), encoding: encoding.name() }),
        None => Ok(text.into_owned()),
    }
}

/// [`decode`] for what `std::fs::read` has returned.
pub fn decode_read(read: std::io::Result<Vec<u8>>) -> std::io::Result<String> {
    Ok(decode(read?)?)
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
        let marked = format!("{BYTE_ORDER_MARK}{TEXT}");
        let [little, big] = [u16::to_le_bytes, u16::to_be_bytes].map(|bytes| encoded(&marked, bytes));
        for bytes in [little, big, marked.into(), TEXT.into()] {
            assert_eq!(decode(bytes).unwrap(), TEXT);
        }
    }

    #[test]
    fn what_is_no_text_is_refused_with_its_line() {
        let whole = encoded(&format!("{BYTE_ORDER_MARK}{TEXT}"), u16::to_le_bytes);
        for (bytes, line, encoding) in [
            (b"a\nGr\xf6\xdfe".to_vec(), 2, "UTF-8"),
            (encoded(TEXT, u16::to_le_bytes), 1, "UTF-8"),
            ([&whole[..], &[0x00, 0xd8, b'a', 0]].concat(), 3, "UTF-16LE"),
            ([&whole[..], b"a"].concat(), 3, "UTF-16LE"),
            (vec![0xff, 0xfe, 0, 0, b'a', 0, 0, 0], 1, "UTF-16LE"),
        ] {
            assert_eq!(decode(bytes), Err(NotText { line, encoding }));
        }
    }
}
