//! Errors of calls travel in HTTP/2 headers, of which a connection takes only so much before it ends: so long texts are cut on the side
//! that sends them.

use crate::error_text::{cut, shortened};
use bytes::{Buf, BufMut, Bytes};
use firesteel_proto::channel::MAX_HEADER_BYTES;
use http::{HeaderMap, HeaderName};
use prost::encoding::{
    DecodeContext, WireType, decode_key, decode_varint, encode_key, encode_varint, skip_field,
};
use tonic::Status;

/// Shorter ones are left alone: headers are percent-encoded or base64.
const VALUE_BYTES_MIN: usize = 4 << 10;
/// Of an error with so many parts that it is still longer,
const DETAILS_BYTES_MAX: usize = MAX_HEADER_BYTES as usize / 4;
/// each text is cut to so much.
const PART_BYTES: usize = 200;

/// Cuts the texts of the status in `headers`, if it has one.
pub fn shorten(headers: &mut HeaderMap) {
    let is_short = |name: HeaderName| headers.get(name).is_none_or(|value| value.len() <= VALUE_BYTES_MIN);
    if is_short(Status::GRPC_MESSAGE) && is_short(Status::GRPC_STATUS_DETAILS) {
        return;
    }
    let Some(status) = Status::from_header_map(headers) else { return };
    let mut details = shorter(status.details(), Kind::Error, &|text| shortened(text).into_owned());
    if details.as_ref().is_some_and(|details| details.len() > DETAILS_BYTES_MAX) {
        let part =
            |text: &str| if text.len() > 2 * PART_BYTES { cut(text, PART_BYTES) } else { text.to_owned() };
        details = shorter(status.details(), Kind::Error, &part).filter(|d| d.len() <= DETAILS_BYTES_MAX);
    }
    let (message, details) = match details {
        Some(details) => (shortened(status.message()).into_owned(), details),
        None => ("the error is too long to be told".to_owned(), Vec::new()),
    };
    let metadata = status.metadata().clone();
    let short = Status::with_details_and_metadata(status.code(), message, Bytes::from(details), metadata);
    let mut told = HeaderMap::new();
    if short.add_header(&mut told).is_ok() {
        headers.extend(told);
        if short.details().is_empty() {
            headers.remove(Status::GRPC_STATUS_DETAILS);
        }
    }
}

/// The messages of `datafusion-distributed` that an error is sent as. It keeps their types to itself.
#[derive(Clone, Copy)]
enum Kind {
    Error,
    Arrow,
    Parser,
    Schema,
    /// Several errors, or one with a text.
    Errors,
    /// All that it has are texts.
    Texts,
    /// Each of its fields is a message with a text.
    Wrapped,
    /// Names, many levels deep, which nobody makes long.
    Names,
}

impl Kind {
    /// What a field with a length is; `None`: a text.
    fn of(self, field: u32) -> Option<Kind> {
        match (self, field) {
            (Self::Error, 1) => Some(Self::Arrow),
            (Self::Error, 2 | 3) => Some(Self::Wrapped),
            (Self::Error, 4) => Some(Self::Texts),
            (Self::Error, 5) => Some(Self::Parser),
            (Self::Error, 10) => Some(Self::Schema),
            (Self::Error, 15 | 18) => Some(Self::Errors),
            (Self::Error, 17 | 19) | (Self::Errors, 1) => Some(Self::Error),
            (Self::Arrow, 13..=17) | (Self::Wrapped, _) => Some(Self::Texts),
            (Self::Parser, 1) => Some(Self::Texts),
            (Self::Schema, 2..=5) => Some(Self::Names),
            _ => None,
        }
    }
}

/// The same message with other texts; `None` if it is none.
fn shorter(mut message: &[u8], kind: Kind, change: &dyn Fn(&str) -> String) -> Option<Vec<u8>> {
    if matches!(kind, Kind::Names) {
        return Some(message.to_vec());
    }
    let mut out = Vec::with_capacity(message.len().min(DETAILS_BYTES_MAX));
    while message.has_remaining() {
        let before = message;
        let (field, wire_type) = decode_key(&mut message).ok()?;
        if wire_type != WireType::LengthDelimited {
            skip_field(wire_type, field, &mut message, DecodeContext::default()).ok()?;
            out.put_slice(&before[..before.len() - message.len()]);
            continue;
        }
        let length = usize::try_from(decode_varint(&mut message).ok()?).ok()?;
        let (value, rest) = message.split_at_checked(length)?;
        message = rest;
        let value = match kind.of(field) {
            Some(inner) => shorter(value, inner, change)?,
            None => change(std::str::from_utf8(value).ok()?).into_bytes(),
        };
        encode_key(field, wire_type, &mut out);
        encode_varint(value.len() as u64, &mut out);
        out.put_slice(&value);
    }
    Some(out)
}
