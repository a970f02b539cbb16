//! The values of one record, by the rules that Spark's parser has for quotes: a quoted value ends with a quote before a separator. A quote
//! elsewhere means that it was no quoted value after all, and all up to the next separator is taken as it stands.

use super::bytes::{Block, find};
use super::options::Dialect;
use std::ops::Range;

/// What follows a record may decide where it ends, up to so many bytes behind a `\n`.
pub const SIGHT_BYTES: usize = 4096;

/// What ends a record. A file's first line break says it for all of the file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Breaks {
    /// The text is one record.
    None,
    Newline,
    CarriageReturn,
    Both,
    /// The bytes of the option `lineSep`, and how many they are. Beside one of two characters, `\n` ends a record, too.
    Given {
        bytes: [u8; 8],
        length: u8,
        has_newline: bool,
    },
}

impl Breaks {
    pub fn of(text: &[u8]) -> Self {
        match memchr::memchr2(b'\n', b'\r', text).map(|at| &text[at..]) {
            Some([b'\r', b'\n', ..]) => Self::Both,
            Some([b'\r', ..]) => Self::CarriageReturn,
            _ => Self::Newline,
        }
    }

    pub fn given(separator: &str) -> Option<Self> {
        let mut bytes = [0; 8];
        bytes.get_mut(..separator.len())?.copy_from_slice(separator.as_bytes());
        Some(Self::Given { bytes, length: separator.len() as u8, has_newline: separator.chars().count() > 1 })
    }

    /// How long the line break is that begins here; 0 if there is none.
    pub fn at(self, text: &[u8], at: usize) -> usize {
        match (self, &text[at.min(text.len())..]) {
            (Self::None, _) => 0,
            (Self::Given { bytes, length, .. }, rest) if rest.starts_with(&bytes[..length.into()]) => {
                length.into()
            }
            (Self::Given { has_newline: false, .. }, _) => 0,
            (_, [b'\n', ..]) | (Self::CarriageReturn, [b'\r', ..]) => 1,
            (Self::Both, [b'\r', b'\n', ..]) => 2,
            _ => 0,
        }
    }

    /// The next one, or the end.
    pub fn next(self, text: &[u8], start: usize) -> usize {
        (start..text.len()).find(|at| self.at(text, *at) > 0).unwrap_or(text.len())
    }
}

/// The text of a record lacks one line break, whichever that is, and even one within quotes.
pub fn without_break(record: &[u8]) -> &[u8] {
    let record = record.strip_suffix(b"\n").unwrap_or(record);
    record.strip_suffix(b"\r").unwrap_or(record)
}

/// A record's values, one after another.
#[derive(Debug, Default)]
pub struct Tokens {
    spans: Vec<Span>,
    /// Values that are not in the text as they are.
    rewritten: Vec<u8>,
}

#[derive(Debug, Clone)]
struct Span {
    range: Range<usize>,
    is_rewritten: bool,
}

/// One value. Quotes matter where there is nothing between them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Token<'a> {
    pub text: &'a [u8],
    pub is_quoted: bool,
}

impl Tokens {
    pub fn len(&self) -> usize {
        self.spans.len()
    }

    pub fn is_empty(&self) -> bool {
        self.spans.is_empty()
    }

    /// `text` is what the record was read from.
    pub fn get<'a>(&'a self, text: &'a [u8], at: usize) -> Option<Token<'a>> {
        let span = self.spans.get(at)?;
        let source = if span.is_rewritten { &self.rewritten } else { text };
        Some(Token { text: source.get(span.range.clone())?, is_quoted: span.is_rewritten })
    }

    /// A value as text: `empty` for nothing between quotes, `None` for nothing at all. One that is not UTF-8 is mended in `spare`.
    #[inline(always)]
    pub fn text<'a>(
        &'a self,
        block: Block<'a>,
        at: usize,
        empty: &'a str,
        spare: &'a mut String,
    ) -> Option<&'a str> {
        let span = self.spans.get(at)?;
        let bytes = match (span.is_rewritten, span.range.clone()) {
            (_, range) if range.is_empty() => return span.is_rewritten.then_some(empty),
            (false, range) if let Some(text) = block.valid.get(range.clone()) => return Some(text),
            _ => self.get(block.bytes, at)?.text,
        };
        Some(str::from_utf8(bytes).unwrap_or_else(|_| {
            *spare = String::from_utf8_lossy(bytes).into_owned();
            spare
        }))
    }

    pub fn iter<'a>(&'a self, text: &'a [u8]) -> impl Iterator<Item = Token<'a>> {
        (0..self.len()).filter_map(move |at| self.get(text, at))
    }
}

impl Dialect {
    /// Reads the record that begins at `start`. Returns where its line break is, or the end.
    pub fn record(&self, text: &[u8], start: usize, breaks: Breaks, tokens: &mut Tokens) -> usize {
        tokens.spans.clear();
        tokens.rewritten.clear();
        let mut at = start;
        loop {
            while self.trims_start
                && text.get(at).is_some_and(|b| is_space(*b))
                && !self.ends_value(text, at, breaks)
            {
                at += 1;
            }
            let end = match text.get(at) {
                Some(quote) if Some(*quote) == self.quote => {
                    let before = tokens.rewritten.len();
                    let end =
                        Quoted { dialect: self, text, breaks, value: &mut tokens.rewritten }.read(at + 1);
                    with_newlines(&mut tokens.rewritten, before, breaks);
                    tokens.spans.push(Span { range: before..tokens.rewritten.len(), is_rewritten: true });
                    end
                }
                _ => {
                    let mut end = self.end_of_value(text, at, breaks);
                    if matches!(breaks, Breaks::Both | Breaks::CarriageReturn)
                        && end > at
                        && text.get(end) == Some(&b'\n')
                    {
                        end = self.end_behind_newline(text, end, breaks);
                    }
                    if self.trims_end || self.separator.len() > 1 {
                        self.add_unquoted(text, at..end, tokens);
                    } else {
                        tokens.spans.push(Span { range: at..end, is_rewritten: false });
                    }
                    end
                }
            };
            if end >= text.len() || !self.is_separator(text, end) {
                return end;
            }
            at = end + self.separator.len();
        }
    }

    /// Spark's parser has other rules for a separator of several characters.
    fn has_long_separator(&self) -> bool {
        self.separator.iter().skip(1).any(|byte| byte & 0xC0 != 0x80)
    }

    /// Spark's parser finishes the last value of a text in another way than the others. These are the results.
    fn add_unquoted(&self, text: &[u8], mut range: Range<usize>, tokens: &mut Tokens) {
        let (is_last, is_long, before) =
            (range.end == text.len(), self.has_long_separator(), tokens.rewritten.len());
        let was_empty = range.is_empty();
        while self.trims_end && !(is_last && is_long) && !range.is_empty() && is_space(text[range.end - 1]) {
            range.end -= 1;
        }

        let value = &text[range.clone()];
        let doubles_quote = is_last && is_long && value.last().copied() == self.quote;
        if doubles_quote {
            tokens.rewritten.extend(value.iter().copied().chain(self.quote));
        }
        let follows_quotes = || {
            tokens
                .spans
                .iter()
                .rfind(|span| span.is_rewritten || !span.range.is_empty())
                .is_some_and(|span| span.is_rewritten)
        };
        // Such a value is the empty text, and not NULL.
        let is_empty_text = match was_empty {
            true => is_last && is_long && follows_quotes(),
            false => value.is_empty() && (is_last || is_long),
        };
        tokens.spans.push(match doubles_quote || is_empty_text {
            true => Span { range: before..tokens.rewritten.len(), is_rewritten: true },
            false => Span { range, is_rewritten: false },
        });
    }

    /// Where records end with `\r`, a `\n` alone belongs to its value if a separator or such an end is in sight.
    #[cold]
    fn end_behind_newline(&self, text: &[u8], newline: usize, breaks: Breaks) -> usize {
        let is_end = |at: &usize| {
            self.is_separator(text, *at)
                || text[*at] == b'\r' && breaks.at(text, *at) > 0 && at + 1 < text.len()
        };
        let mut in_sight = newline..text.len().min(newline + SIGHT_BYTES);
        in_sight.find(is_end).filter(|_| !self.has_long_separator()).unwrap_or(newline)
    }

    #[inline(always)]
    fn is_separator(&self, text: &[u8], at: usize) -> bool {
        match self.separator[..] {
            [only] => text.get(at) == Some(&only),
            _ => text[at..].starts_with(&self.separator),
        }
    }

    #[inline(always)]
    fn ends_value(&self, text: &[u8], at: usize, breaks: Breaks) -> bool {
        self.is_separator(text, at) || breaks.at(text, at) > 0
    }

    /// Where the next separator or line break is, or the end.
    #[inline(always)]
    fn end_of_value(&self, text: &[u8], mut at: usize, breaks: Breaks) -> usize {
        let other = if let Breaks::Given { bytes, .. } = breaks { bytes[0] } else { self.separator[0] };
        loop {
            at = find(text, at, [self.separator[0], other], b'\r' + 1);
            if at == text.len() || self.ends_value(text, at, breaks) {
                return at;
            }
            at += 1;
        }
    }
}

/// Reads a value from behind its first quote.
struct Quoted<'a> {
    dialect: &'a Dialect,
    text: &'a [u8],
    breaks: Breaks,
    value: &'a mut Vec<u8>,
}

impl Quoted<'_> {
    /// Returns where the value's separator is.
    fn read(&mut self, start: usize) -> usize {
        let (text, escape) = (self.text, self.dialect.escape);
        let quote = self.dialect.quote.unwrap_or_default();
        let begun = self.value.len();
        // A quote or an escape, as long as what follows decides what it is.
        let mut open: Option<u8> = None;
        let mut at = start;
        while let Some(&byte) = text.get(at) {
            let is_closed = open == Some(quote);
            if is_closed && self.dialect.ends_value(text, at, self.breaks) {
                return at;
            }
            if is_closed && byte == self.dialect.separator[0] && self.dialect.has_long_separator() {
                // The first part of a separator goes into the value before the quote does.
                let same =
                    text[at..].iter().zip(&self.dialect.separator).take_while(|(one, other)| one == other);
                let next = at + same.count();
                self.value.extend_from_slice(&text[at..next]);
                if text.get(next).is_some_and(|byte| *byte != quote) && !self.dialect.stops_at_closing_quote {
                    self.value.push(quote);
                    return self.unquoted(next, next + 1, begun);
                }
                at = next;
                continue;
            }
            if is_closed && self.dialect.stops_at_closing_quote && byte != quote && Some(byte) != escape {
                let is_blank =
                    |at: &usize| is_space(text[*at]) && !self.dialect.ends_value(text, *at, self.breaks);
                let next = at + (at..text.len()).take_while(is_blank).count();
                if next == text.len() || self.dialect.ends_value(text, next, self.breaks) {
                    return next;
                }
                self.value.push(quote);
                self.value.extend_from_slice(&text[at..next]);
                (at, open) = (next, None);
                continue;
            }
            if is_closed && is_space(byte) {
                return self.after_quote(at, begun);
            }
            if byte == quote || Some(byte) == escape {
                if self.mark(byte, &mut open) {
                    at = self.loose(at);
                    open = text.get(at).copied();
                }
                at += 1;
                continue;
            }
            if is_closed {
                self.value.push(quote);
                return self.unquoted(at, at, begun);
            }
            if open.is_some() && open == escape {
                self.value.extend(open);
            }
            let end = find(text, at, [quote, escape.unwrap_or(quote)], 0);
            self.value.extend_from_slice(&text[at..end]);
            at = end;
            open = text.get(at).copied();
            at += 1;
        }
        // A quote alone at the end opens nothing.
        if text.len() == start {
            self.value.push(quote);
        }
        text.len()
    }

    /// Takes a quote or an escape behind what may belong to it. Whether the value goes on [loosely](Self::loose): the escape stands behind
    /// a quote.
    fn mark(&mut self, byte: u8, open: &mut Option<u8>) -> bool {
        let (quote, escape) = (self.dialect.quote, self.dialect.escape);
        let before = open.replace(byte);
        if before.is_none() {
            return false;
        }
        if Some(byte) == escape && before == self.dialect.escape_of_escape {
            self.value.push(byte);
            *open = None;
        } else if before == escape {
            if Some(byte) == quote {
                self.value.push(byte);
                *open = None;
            } else {
                self.value.extend(before);
            }
        } else if before == quote {
            if Some(byte) != quote {
                *open = before;
                return true;
            }
            self.value.push(byte);
        }
        false
    }

    /// Goes on up to a separator, which is no end but swallowed. That is what Spark's parser does with an escape behind a quote.
    fn loose(&mut self, start: usize) -> usize {
        let (quote, escape) = (self.dialect.quote, self.dialect.escape);
        self.value.extend(quote);
        let mut open = self.text.get(start).copied();
        let (mut at, mut swallowed) = (start, 0);
        let end_of_line = self.dialect.has_long_separator().then(|| self.breaks.next(self.text, start));
        let ends = |this: &Self, at| {
            end_of_line.map_or_else(|| this.dialect.ends_value(this.text, at, this.breaks), |end| at >= end)
        };
        loop {
            while at < self.text.len() && !ends(self, at) {
                let byte = self.text[at];
                if Some(byte) == quote || Some(byte) == escape {
                    if self.mark(byte, &mut open) {
                        self.value.extend(quote);
                        open = Some(byte);
                        swallowed += 1;
                        continue;
                    }
                } else {
                    if open == quote {
                        self.value.extend(quote);
                    }
                    self.value.push(byte);
                    open = Some(byte);
                }
                at += 1;
            }
            if at >= self.text.len() || swallowed == 0 {
                return at;
            }
            swallowed -= 1;
            open = self.text.get(at).copied();
            at += 1;
        }
    }

    /// Spaces behind a closing quote belong to nothing, unless something else follows.
    fn after_quote(&mut self, start: usize, begun: usize) -> usize {
        let mut at = start;
        while at < self.text.len() && !self.dialect.ends_value(self.text, at, self.breaks) {
            if !is_space(self.text[at]) {
                let quote = self.dialect.quote;
                self.value.extend(quote);
                if self.dialect.has_long_separator() {
                    // From here on the parser looks for no such separator.
                    return self.unquoted(start, self.breaks.next(self.text, at), begun);
                }
                let end = self.unquoted(start, at, begun);
                // At the end of a text the parser takes this quote for one that was left open.
                let is_doubled = Some(self.text[at]) != quote && self.text.get(at + 1).copied() == quote;
                if end == self.text.len() && is_doubled {
                    self.value.extend(quote);
                }
                return end;
            }
            at += 1;
        }
        at
    }

    /// It was no quoted value: the rest is taken as it stands, from `from` on.
    fn unquoted(&mut self, from: usize, at: usize, begun: usize) -> usize {
        let end = self.dialect.end_of_value(self.text, at, self.breaks);
        self.value.extend_from_slice(&self.text[from..end]);
        while self.dialect.trims_end && self.value.last().is_some_and(|byte| is_space(*byte)) {
            self.value.pop();
        }
        if let Some(quote) = self.dialect.quote {
            self.value.insert(begun, quote);
        }
        end
    }
}

/// Inside quotes, the file's line break becomes `\n`.
fn with_newlines(value: &mut Vec<u8>, start: usize, breaks: Breaks) {
    if !matches!(breaks, Breaks::Both | Breaks::CarriageReturn) {
        return;
    }

    let mut at = start;
    while let Some(found) = value.get(at..).and_then(|rest| memchr::memchr(b'\r', rest)) {
        at += found;
        if breaks == Breaks::CarriageReturn {
            value[at] = b'\n';
        } else if value.get(at + 1) == Some(&b'\n') {
            value.remove(at);
        }
        at += 1;
    }
}

fn is_space(byte: u8) -> bool {
    (1..=b' ').contains(&byte)
}
