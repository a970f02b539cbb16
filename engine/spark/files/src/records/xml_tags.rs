//! Finds the rows in a part of an XML file. It needs no well-formed document, so one bad row spoils no other. Pure.

use memchr::{memchr, memmem};
use std::ops::Range;

/// Tags mean nothing between these.
const OPAQUE: [(&[u8], &[u8]); 3] = [(b"<!--", b"-->"), (b"<![CDATA[", b"]]>"), (b"<?", b"?>")];

pub enum Found {
    Row(Range<usize>),
    /// A row begins here, and does not end in the text.
    OpenRow(usize),
    /// There is no row before this place.
    Nothing(usize),
}

/// Elements of the same name inside a row belong to it.
pub fn next_row(text: &[u8], from: usize, name: &[u8]) -> Found {
    let mut position = from;
    let mut row_start = None;
    let mut depth = 0usize;
    loop {
        let start = memchr(b'<', &text[position..]).map_or(text.len(), |offset| position + offset);
        let Some(length) = markup_length(&text[start..]) else {
            return row_start.map_or(Found::Nothing(start), Found::OpenRow);
        };
        position = start + length;

        let markup = &text[start..position];
        if is_tag(markup, b"<", name) {
            row_start.get_or_insert(start);
            depth += usize::from(!markup.ends_with(b"/>"));
        } else if is_tag(markup, b"</", name) {
            depth = depth.saturating_sub(1);
        }
        if let (Some(start), 0) = (row_start, depth) {
            return Found::Row(start..position);
        }
    }
}

fn is_tag(markup: &[u8], opening: &[u8], name: &[u8]) -> bool {
    let after_name = markup.strip_prefix(opening).and_then(|rest| rest.strip_prefix(name)?.first());
    after_name.is_some_and(|byte| byte.is_ascii_whitespace() || b"/>".contains(byte))
}

/// Of the tag or comment that the text begins with. `None` if its end has not been read yet.
fn markup_length(text: &[u8]) -> Option<usize> {
    if let Some((_, end)) = OPAQUE.iter().find(|(begin, _)| text.starts_with(begin)) {
        return Some(memmem::find(text, end)? + end.len());
    }

    let mut quote = None;
    for (index, byte) in text.iter().enumerate().skip(1) {
        match (byte, quote) {
            // No tag has one, so this was none.
            (b'<', _) => return Some(index),
            (b'>', None) => return Some(index + 1),
            (b'"' | b'\'', None) => quote = Some(byte),
            (_, Some(open)) if open == byte => quote = None,
            _ => {}
        }
    }
    None
}
