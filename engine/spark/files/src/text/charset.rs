//! The option `encoding`: other character sets to UTF-8 and back.

use crate::options::invalid;
use encoding_rs::{EncoderResult, Encoding};
use firesteel_spark_tree::Condition;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Charset {
    Utf8,
    Ascii,
    /// Each byte is the character of that number.
    Latin1,
    /// Without an order in its name, a mark at the start tells it.
    Utf16 {
        is_big_endian: bool,
        has_mark: bool,
    },
    Utf32 {
        is_big_endian: bool,
    },
    /// UTF-8, unless a mark says UTF-16.
    Detected,
    Other(&'static Encoding),
}

impl Charset {
    pub fn named(name: &str) -> Result<Self, Condition> {
        Ok(match name.to_lowercase().as_str() {
            "utf-8" | "utf8" => Self::Utf8,
            "us-ascii" | "ascii" => Self::Ascii,
            "iso-8859-1" | "iso8859_1" | "latin1" => Self::Latin1,
            "utf-16" => Self::Utf16 { is_big_endian: true, has_mark: true },
            "utf-16be" => Self::Utf16 { is_big_endian: true, has_mark: false },
            "utf-16le" => Self::Utf16 { is_big_endian: false, has_mark: false },
            "utf-32" | "utf-32be" => Self::Utf32 { is_big_endian: true },
            "utf-32le" => Self::Utf32 { is_big_endian: false },
            "auto" => Self::Detected,
            other => {
                let known =
                    Encoding::for_label_no_replacement(other.replace("cp125", "windows-125").as_bytes());
                // The library writes UTF-8 for further names of UTF-16.
                Self::Other(known.filter(|known| known.output_encoding() == *known).ok_or_else(|| {
                    Condition {
                        name: "INVALID_PARAMETER_VALUE.CHARSET".to_owned(),
                        ..invalid(format!(
                            "there is no encoding {name}; use UTF-8, UTF-16, ISO-8859-1 or the like"
                        ))
                    }
                })?)
            }
        })
    }

    /// Whether a byte that looks like a line break is one.
    pub fn has_plain_breaks(self) -> bool {
        !matches!(self, Self::Utf16 { .. } | Self::Utf32 { .. })
    }

    /// What a written file begins with.
    pub fn mark(self) -> &'static str {
        if matches!(self, Self::Utf16 { has_mark: true, .. }) { "\u{feff}" } else { "" }
    }

    /// A character that the set lacks becomes `?`, as in Java.
    pub fn encode(self, text: String) -> Vec<u8> {
        let up_to = |most: u8| {
            text.chars().map(|c| u8::try_from(c).ok().filter(|c| *c <= most).unwrap_or(b'?')).collect()
        };
        match self {
            Self::Utf8 | Self::Detected => text.into_bytes(),
            Self::Ascii => up_to(0x7f),
            Self::Latin1 => up_to(0xff),
            Self::Utf16 { is_big_endian: true, .. } => {
                text.encode_utf16().flat_map(u16::to_be_bytes).collect()
            }
            Self::Utf16 { .. } => text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            Self::Utf32 { is_big_endian: true } => {
                text.chars().flat_map(|c| u32::from(c).to_be_bytes()).collect()
            }
            Self::Utf32 { .. } => text.chars().flat_map(|c| u32::from(c).to_le_bytes()).collect(),
            Self::Other(encoding) => {
                let (mut encoder, mut rest, mut bytes) = (encoding.new_encoder(), text.as_str(), Vec::new());
                loop {
                    bytes.reserve(rest.len() + 16);
                    let (result, read) =
                        encoder.encode_from_utf8_to_vec_without_replacement(rest, &mut bytes, true);
                    rest = &rest[read..];
                    match result {
                        EncoderResult::InputEmpty => return bytes,
                        EncoderResult::Unmappable(_) => bytes.push(b'?'),
                        EncoderResult::OutputFull => {}
                    }
                }
            }
        }
    }

    pub fn decoder(self) -> Decoder {
        let library = |decoder| Decoder::Library(Box::new(decoder));
        match self {
            Self::Utf8 | Self::Ascii => Decoder::None,
            Self::Latin1 => Decoder::Latin1,
            Self::Detected => Decoder::Undecided(Vec::new()),
            Self::Utf16 { has_mark: true, .. } => library(encoding_rs::UTF_16BE.new_decoder()),
            Self::Utf16 { is_big_endian: true, .. } => {
                library(encoding_rs::UTF_16BE.new_decoder_with_bom_removal())
            }
            Self::Utf16 { .. } => library(encoding_rs::UTF_16LE.new_decoder_with_bom_removal()),
            Self::Utf32 { is_big_endian } => Decoder::Utf32 { is_big_endian, pending: Vec::new() },
            Self::Other(encoding) => library(encoding.new_decoder_with_bom_removal()),
        }
    }
}

/// Makes UTF-8. What is no character becomes a replacement, as in Spark.
pub enum Decoder {
    None,
    /// The first bytes, which may be a mark of UTF-16. Without one, the parser has to see the bytes as they are.
    Undecided(Vec<u8>),
    Latin1,
    Utf32 {
        is_big_endian: bool,
        pending: Vec<u8>,
    },
    Library(Box<encoding_rs::Decoder>),
}

impl Decoder {
    pub fn push(&mut self, bytes: &[u8], last: bool, text: &mut Vec<u8>) {
        let mut add = |c: char| text.extend_from_slice(c.encode_utf8(&mut [0; 4]).as_bytes());
        match self {
            Self::None => text.extend_from_slice(bytes),
            Self::Undecided(pending) => {
                pending.extend_from_slice(bytes);
                if pending.len() >= 2 || last {
                    let first = std::mem::take(pending);
                    let marked = Encoding::for_bom(&first).filter(|(named, _)| *named != encoding_rs::UTF_8);
                    *self = marked.map_or(Charset::Utf8, |(named, _)| Charset::Other(named)).decoder();
                    self.push(&first, last, text);
                }
            }
            Self::Latin1 => bytes.iter().for_each(|byte| add(char::from(*byte))),
            Self::Utf32 { is_big_endian, pending } => {
                pending.extend_from_slice(bytes);
                let (units, rest) = pending.as_chunks::<4>();
                for unit in units {
                    match if *is_big_endian { u32::from_be_bytes(*unit) } else { u32::from_le_bytes(*unit) } {
                        // The mark of the other order.
                        0xfffe_0000 => *is_big_endian = !*is_big_endian,
                        number => add(char::from_u32(number).unwrap_or(char::REPLACEMENT_CHARACTER)),
                    }
                }
                *pending = rest.to_vec();
            }
            Self::Library(decoder) => {
                let room = decoder.max_utf8_buffer_length(bytes.len()).unwrap_or(bytes.len() * 3 + 16);
                let mut piece = vec![0; room];
                let (_, _, written, _) = decoder.decode_to_utf8(bytes, &mut piece, last);
                text.extend_from_slice(&piece[..written]);
            }
        }
    }
}
