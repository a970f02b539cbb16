//! Which characters a file's bytes stand for.

use crate::Problem;
use encoding_rs::{Decoder, DecoderResult, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};
use serde::{Deserialize, Serialize};
use std::fmt;

/// Of the WHATWG's list, by any of its labels.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Encoding(&'static encoding_rs::Encoding);

/// What a file's first bytes say.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Found {
    pub encoding: Encoding,
    /// Bytes of the byte-order mark.
    pub mark: usize,
    /// Its bytes are not UTF-8, and which of the older code pages they are of no byte says.
    pub is_a_guess: bool,
}

impl Encoding {
    pub const UTF_8: Self = Self(UTF_8);
    pub const UTF_16LE: Self = Self(UTF_16LE);
    pub const UTF_16BE: Self = Self(UTF_16BE);
    pub const WINDOWS_1252: Self = Self(WINDOWS_1252);

    pub fn name(self) -> &'static str {
        self.0.name()
    }

    /// What is to be taken for the encoding when the beginning of a file is `head`; `named` is what its user says.
    pub fn of(head: &[u8], named: Option<Self>) -> Found {
        let marked = encoding_rs::Encoding::for_bom(head);
        match (named, marked) {
            // A mark that belongs to another encoding is text in this one.
            (Some(named), Some((encoding, mark))) if named.0 == encoding => Found::sure(encoding, mark),
            (Some(named), _) => Found::sure(named.0, 0),
            (None, Some((encoding, mark))) => Found::sure(encoding, mark),
            (None, None) => unmarked(head),
        }
    }
}

impl Found {
    /// What the file's owner should know.
    pub fn note(&self) -> Option<String> {
        self.is_a_guess.then(|| {
            format!(
                "it is not UTF-8 and read as {}; if letters are wrong: OPTIONS ('format.encoding' 'iso-8859-2') or another",
                self.encoding
            )
        })
    }

    fn sure(encoding: &'static encoding_rs::Encoding, mark: usize) -> Self {
        Self { encoding: Encoding(encoding), mark, is_a_guess: false }
    }
}

fn unmarked(head: &[u8]) -> Found {
    if let Some(utf16) = looks_like_utf16(head) {
        return Found::sure(utf16, 0);
    }
    let (mut valid, mut damaged) = (0, 0);
    for chunk in head.utf8_chunks() {
        valid += chunk.valid().chars().filter(|c| !c.is_ascii()).count();
        damaged += usize::from(!chunk.invalid().is_empty());
    }
    // The last character may be cut off. A file with letters of both kinds is damaged UTF-8, and reading it says where.
    let is_cut = head.utf8_chunks().last().is_some_and(|last| {
        let rest = last.invalid();
        !rest.is_empty()
            && head.ends_with(rest)
            && std::str::from_utf8(rest).is_err_and(|e| e.error_len().is_none())
    });
    if damaged == usize::from(is_cut) || (valid > 0 && damaged <= valid) {
        return Found::sure(UTF_8, 0);
    }
    Found { encoding: Encoding(WINDOWS_1252), mark: 0, is_a_guess: true }
}

/// Text is mostly of letters below U+0100 in its separators, digits and line ends: every second byte is zero.
fn looks_like_utf16(head: &[u8]) -> Option<&'static encoding_rs::Encoding> {
    let (mut first, mut second, mut pairs) = (0, 0, 0);
    for pair in head.as_chunks::<2>().0.iter().take(2048) {
        first += usize::from(pair[0] == 0);
        second += usize::from(pair[1] == 0);
        pairs += 1;
    }
    let most = |zeros: usize, others: usize| pairs >= 4 && zeros * 5 >= pairs && others * 20 <= zeros;
    match () {
        () if most(second, first) => Some(UTF_16LE),
        () if most(first, second) => Some(UTF_16BE),
        () => None,
    }
}

impl TryFrom<String> for Encoding {
    type Error = Problem;

    fn try_from(label: String) -> Result<Self, Problem> {
        let known = encoding_rs::Encoding::for_label_no_replacement(label.trim().as_bytes());
        known.map(Self).ok_or(Problem::UnknownEncoding(label))
    }
}

impl From<Encoding> for String {
    fn from(encoding: Encoding) -> Self {
        encoding.name().to_owned()
    }
}

impl fmt::Debug for Encoding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl fmt::Display for Encoding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// Makes UTF-8 of a file's bytes, piece by piece; what is no character of its encoding is an error, never a question mark.
pub struct ToUtf8 {
    decoder: Decoder,
    encoding: Encoding,
    lines: u64,
}

impl fmt::Debug for ToUtf8 {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ToUtf8").field("encoding", &self.encoding).finish_non_exhaustive()
    }
}

impl ToUtf8 {
    /// For bytes after the byte-order mark.
    pub fn new(encoding: Encoding) -> Self {
        Self { decoder: encoding.0.new_decoder_without_bom_handling(), encoding, lines: 0 }
    }

    /// Appends the text of `bytes` to `text`; `last` when nothing follows.
    pub fn push(&mut self, mut bytes: &[u8], last: bool, text: &mut Vec<u8>) -> Result<(), Problem> {
        loop {
            let written = text.len();
            let room =
                self.decoder.max_utf8_buffer_length_without_replacement(bytes.len()).unwrap_or(bytes.len());
            text.resize(written + room.max(16), 0);
            let (result, read, wrote) =
                self.decoder.decode_to_utf8_without_replacement(bytes, &mut text[written..], last);
            text.truncate(written + wrote);
            self.lines += crate::lines(&text[written..]);
            bytes = &bytes[read..];
            match result {
                DecoderResult::InputEmpty => return Ok(()),
                DecoderResult::OutputFull => {}
                DecoderResult::Malformed(..) => {
                    return Err(Problem::NotOfEncoding { encoding: self.encoding, line: self.lines + 1 });
                }
            }
        }
    }
}
