//! A JSON text as a list of its values, each before those that are in it. Whoever reads it does not look at the text's structure again.

use super::bytes::{find, lossy};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;

/// Deeper ones are refused, as by Spark's parser.
const DEPTH_MAX: usize = 1000;

/// What is taken beyond JSON itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grammar {
    pub comments: bool,
    pub unquoted_names: bool,
    pub single_quotes: bool,
    pub leading_zeros: bool,
    pub not_numbers: bool,
    pub any_escape: bool,
    pub control_characters: bool,
}

impl Grammar {
    /// Spark's, without options.
    pub const DEFAULT: Self = Self {
        comments: false,
        unquoted_names: false,
        single_quotes: true,
        leading_zeros: false,
        not_numbers: true,
        any_escape: false,
        control_characters: false,
    };

    /// Whether a text has no value, but at most white space and comments.
    #[inline]
    pub fn is_blank(self, mut text: &[u8]) -> bool {
        loop {
            text = match text {
                [] => return true,
                [b' ' | b'\t' | b'\n' | b'\r', rest @ ..] => rest,
                [b'/', b'/', rest @ ..] if self.comments => {
                    &rest[memchr::memchr2(b'\n', b'\r', rest).unwrap_or(rest.len())..]
                }
                [b'/', b'*', rest @ ..]
                    if self.comments
                        && let Some(end) = memchr::memmem::find(rest, b"*/") =>
                {
                    &rest[end + 2..]
                }
                _ => return false,
            };
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Null,
    True,
    False,
    Number,
    /// `NaN`, `-Infinity`.
    NotNumber,
    /// Its place is that of the text between quotes.
    Text {
        has_escapes: bool,
    },
    Array,
    /// Names and values in turns.
    Object,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Node {
    pub kind: Kind,
    pub start: usize,
    pub end: usize,
    /// Where the list goes on behind this value and all that is in it.
    pub next: usize,
}

#[derive(Debug, Default)]
pub struct Tape {
    pub nodes: Vec<Node>,
}

impl Tape {
    /// Reads the value that begins at `start` or behind spaces there. Returns where it ends; `None` if it is no JSON.
    pub fn read(&mut self, text: &[u8], start: usize, grammar: Grammar) -> Option<usize> {
        self.nodes.clear();
        let end = Scan { grammar, nodes: &mut self.nodes }.value(text, start, 0)?;
        // Anything may follow other values, but only white space ends a number: `15%` is none.
        let is_ended = self.nodes[0].kind != Kind::Number
            || matches!(text.get(end), None | Some(b' ' | b'\t' | b'\r' | b'\n'));
        is_ended.then_some(end)
    }

    /// The values directly in an array, or names and values of an object, by their places in the list.
    #[inline]
    pub fn inside(&self, at: usize) -> impl Iterator<Item = usize> {
        let (nodes, mut at) = (&self.nodes[..self.nodes[at].next], at + 1);
        std::iter::from_fn(move || nodes.get(at).map(|node| std::mem::replace(&mut at, node.next)))
    }

    /// The places of an object's values. The name of each is right before it.
    #[inline]
    pub fn members(&self, object: usize) -> impl Iterator<Item = usize> {
        let Node { kind, next, .. } = self.nodes[object];
        let (nodes, mut at) = (&self.nodes[..if kind == Kind::Object { next } else { 0 }], object + 2);
        std::iter::from_fn(move || nodes.get(at).map(|node| std::mem::replace(&mut at, node.next + 1)))
    }

    /// The values of an object's members of this name.
    #[inline]
    pub fn named(&self, text: &str, object: usize, name: &str) -> impl Iterator<Item = usize> {
        self.members(object).filter(move |value| self.is_text(text, value - 1, name))
    }

    #[inline(always)]
    pub fn is_text(&self, text: &str, at: usize, wanted: &str) -> bool {
        match self.nodes[at] {
            Node { kind: Kind::Text { has_escapes: false }, start, end, .. } => {
                text.as_bytes()[start..end] == *wanted.as_bytes()
            }
            _ => self.text(text.as_bytes(), at) == wanted,
        }
    }

    /// [`Self::text`] without a second check that it is UTF-8.
    #[inline(always)]
    pub fn str<'a>(&self, text: &'a str, at: usize) -> Cow<'a, str> {
        self.plain(text, at).map_or_else(|| self.text(text.as_bytes(), at), Cow::Borrowed)
    }

    /// The same, unless it has escapes.
    #[inline(always)]
    pub fn plain<'a>(&self, text: &'a str, at: usize) -> Option<&'a str> {
        let node = &self.nodes[at];
        text.get(node.start..node.end).filter(|_| !matches!(node.kind, Kind::Text { has_escapes: true }))
    }

    /// The text of a name, or of a value that is one. Others are as they are written.
    pub fn text<'a>(&self, text: &'a [u8], at: usize) -> Cow<'a, str> {
        let node = self.nodes[at];
        let content = &text[node.start..node.end];
        match node.kind {
            Kind::Text { has_escapes: true } => Cow::Owned(unescaped(content)),
            _ => lossy(content),
        }
    }
}

/// Each step takes a position and gives the one behind what it has read. So both text and position stay in registers.
struct Scan<'a> {
    grammar: Grammar,
    nodes: &'a mut Vec<Node>,
}

impl Scan<'_> {
    /// The next byte behind spaces and comments, and its position.
    #[inline(always)]
    fn token(&self, text: &[u8], mut at: usize) -> Option<(u8, usize)> {
        loop {
            let byte = *text.get(at)?;
            if byte > b' ' && byte != b'/' {
                return Some((byte, at));
            }
            at = if byte == b' ' { at + 1 } else { self.gap(text, at)? };
        }
    }

    #[cold]
    fn gap(&self, text: &[u8], at: usize) -> Option<usize> {
        let length = match &text[at..] {
            [b'\t' | b'\n' | b'\r', ..] => 1,
            [b'/', b'*', rest @ ..] if self.grammar.comments => memchr::memmem::find(rest, b"*/")? + 4,
            rest @ [b'/', b'/', ..] if self.grammar.comments => memchr::memchr2(b'\n', b'\r', rest)?,
            _ => return None,
        };
        Some(at + length)
    }

    #[inline(always)]
    fn push(&mut self, kind: Kind, start: usize, end: usize) -> usize {
        self.nodes.push(Node { kind, start, end, next: self.nodes.len() + 1 });
        end
    }

    #[inline(always)]
    fn value(&mut self, text: &[u8], at: usize, depth: usize) -> Option<usize> {
        let (byte, at) = self.token(text, at)?;
        if byte == b'"' {
            return self.quoted(text, at, b'"');
        }
        match byte {
            b'0'..=b'9' => self.number(text, at, at),
            b'{' => self.elements::<b'}'>(text, at, depth),
            b'[' => self.elements::<b']'>(text, at, depth),
            _ => self.other_value(text, at),
        }
    }

    #[inline(never)]
    fn other_value(&mut self, text: &[u8], at: usize) -> Option<usize> {
        const NOT_NUMBERS: [&str; 6] = ["NaN", "Infinity", "+Infinity", "-Infinity", "+INF", "-INF"];
        let (kind, length) = match &text[at..] {
            [b'-', b'0'..=b'9', ..] => return self.number(text, at, at + 1),
            [b'\'', ..] if self.grammar.single_quotes => return self.quoted(text, at, b'\''),
            rest if rest.starts_with(b"null") => (Kind::Null, 4),
            rest if rest.starts_with(b"true") => (Kind::True, 4),
            rest if rest.starts_with(b"false") => (Kind::False, 5),
            rest if self.grammar.not_numbers => {
                (Kind::NotNumber, NOT_NUMBERS.iter().find(|word| rest.starts_with(word.as_bytes()))?.len())
            }
            _ => return None,
        };
        (!text.get(at + length).copied().is_some_and(is_name)).then(|| self.push(kind, at, at + length))
    }

    /// An object or an array, from its bracket on.
    fn elements<const CLOSE: u8>(&mut self, text: &[u8], start: usize, depth: usize) -> Option<usize> {
        if depth >= DEPTH_MAX {
            return None;
        }
        let place = self.nodes.len();
        self.push(if CLOSE == b'}' { Kind::Object } else { Kind::Array }, start, start);
        let (mut byte, mut at) = self.token(text, start + 1)?;
        while byte != CLOSE {
            if CLOSE == b'}' {
                at = match self.token(text, at)? {
                    (b'"', at) => self.quoted(text, at, b'"')?,
                    (_, at) => self.other_name(text, at)?,
                };
                let (b':', colon) = self.token(text, at)? else { return None };
                at = colon + 1;
            }
            at = self.value(text, at, depth + 1)?;
            (byte, at) = self.token(text, at)?;
            if byte == b',' {
                at += 1;
            } else if byte != CLOSE {
                return None;
            }
        }
        (self.nodes[place].end, self.nodes[place].next) = (at + 1, self.nodes.len());
        Some(at + 1)
    }

    #[cold]
    fn other_name(&mut self, text: &[u8], at: usize) -> Option<usize> {
        if text[at] == b'\'' {
            return self.other_value(text, at);
        }
        let length = text[at..].iter().take_while(|byte| is_bare_name(**byte)).count();
        (self.grammar.unquoted_names && length > 0)
            .then(|| self.push(Kind::Text { has_escapes: false }, at, at + length))
    }

    #[inline(always)]
    fn quoted(&mut self, text: &[u8], opening: usize, quote: u8) -> Option<usize> {
        let (mut at, mut has_escapes) = (opening + 1, false);
        loop {
            at = find(text, at, [quote, b'\\'], b' ');
            if *text.get(at)? == quote {
                return Some(self.push(Kind::Text { has_escapes }, opening + 1, at) + 1);
            }
            has_escapes |= text[at] == b'\\';
            at += self.escape_length(&text[at..])?;
        }
    }

    /// Of an escape or a control character, if it is allowed.
    #[cold]
    fn escape_length(&self, rest: &[u8]) -> Option<usize> {
        match rest {
            [b'\\', b'u', digits @ ..] => digits.get(..4)?.iter().all(u8::is_ascii_hexdigit).then_some(6),
            [b'\\', b'"' | b'\\' | b'/' | b'b' | b'f' | b'n' | b'r' | b't', ..] => Some(2),
            [b'\\', b'\'', ..] if self.grammar.single_quotes => Some(2),
            [b'\\', ..] => self.grammar.any_escape.then_some(2),
            _ => self.grammar.control_characters.then_some(1),
        }
    }

    /// `first` is behind its sign.
    #[inline(always)]
    fn number(&mut self, text: &[u8], start: usize, first: usize) -> Option<usize> {
        let mut at = digits(text, first)?;
        if text[first] == b'0' && at > first + 1 && !self.grammar.leading_zeros {
            return None;
        }
        if text.get(at) == Some(&b'.') {
            at = digits(text, at + 1)?;
        }
        if matches!(text.get(at), Some(b'e' | b'E')) {
            at = digits(text, at + 1 + usize::from(matches!(text.get(at + 1), Some(b'+' | b'-'))))?;
        }
        (!text.get(at).copied().is_some_and(is_name)).then(|| self.push(Kind::Number, start, at))
    }
}

/// One at least.
#[inline(always)]
fn digits(text: &[u8], start: usize) -> Option<usize> {
    let mut at = start;
    while let Some(b'0'..=b'9') = text.get(at) {
        at += 1;
    }
    (at > start).then_some(at)
}

pub(super) fn is_name(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'$') || byte >= 0x80
}

pub(super) fn is_bare_name(byte: u8) -> bool {
    is_name(byte) || b"@#*+-".contains(&byte)
}

/// Escapes are known to be whole. Half of a pair of surrogates becomes a question mark, as Java writes it.
fn unescaped(content: &[u8]) -> String {
    let content = lossy(content);
    let mut text = String::with_capacity(content.len());
    let mut rest = content.as_ref();
    while let Some(at) = rest.find('\\') {
        text.push_str(&rest[..at]);
        rest = &rest[at + 1..];
        let Some(escaped) = rest.chars().next() else { break };
        rest = &rest[escaped.len_utf8()..];
        text.push(match escaped {
            'b' => '\u{8}',
            'f' => '\u{c}',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'u' => {
                let Some(first) = unit(rest) else { break };
                rest = &rest[4..];
                let second = rest.strip_prefix("\\u").and_then(unit);
                match second.and_then(|second| char::decode_utf16([first, second]).next()) {
                    Some(Ok(pair)) if u32::from(pair) > 0xffff => {
                        rest = &rest[6..];
                        pair
                    }
                    _ => char::from_u32(u32::from(first)).unwrap_or('?'),
                }
            }
            other => other,
        });
    }
    text.push_str(rest);
    text
}

fn unit(text: &str) -> Option<u16> {
    u16::from_str_radix(text.get(..4)?, 16).ok()
}
