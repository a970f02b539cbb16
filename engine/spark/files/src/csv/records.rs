//! The records of a text, one after another.

use super::CsvReadOptions;
use crate::rows;
use firesteel_spark_functions::formats::csv::{Breaks, SIGHT_BYTES, Tokens, without_break};
use std::sync::Arc;

pub struct Records {
    reading: Arc<CsvReadOptions>,
    breaks: Option<Breaks>,
    /// The values of the last record.
    pub tokens: Tokens,
}

/// Where a record is in its text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Record {
    pub start: usize,
    pub end: usize,
    pub next: usize,
}

impl Records {
    pub fn new(reading: Arc<CsvReadOptions>) -> Self {
        let breaks = match reading.multi_line {
            true => reading.line_separator.as_deref().and_then(Breaks::given),
            false => Some(Breaks::None),
        };
        Self { reading, breaks, tokens: Tokens::default() }
    }

    /// The first one from `start` on; `None` if not all of it is there. Empty lines and comments are none.
    pub fn next(&mut self, text: &[u8], start: usize, last: bool) -> Option<Record> {
        match self.breaks {
            Some(Breaks::None) => self.in_line(text, start, last),
            Some(breaks) => self.anywhere(text, start, last, breaks),
            None => {
                let breaks = Breaks::of(text);
                // Without a line break nobody knows what one will be.
                self.breaks = memchr::memchr2(b'\n', b'\r', text).map(|_| breaks);
                self.anywhere(text, start, last, breaks)
            }
        }
    }

    fn is_comment(&self, text: &[u8], at: usize) -> bool {
        let comment = self.reading.dialect.comment;
        comment.is_some() && text.get(at).copied() == comment
    }

    fn in_line(&mut self, text: &[u8], start: usize, last: bool) -> Option<Record> {
        let mut at = start;
        loop {
            let line = rows::line(text, at, last, self.reading.line_separator.as_deref())?;
            let is_empty = text[line.start..line.end].iter().all(|byte| *byte <= b' ');
            if !is_empty && !self.is_comment(text, line.start) {
                self.reading.dialect.record(&text[..line.end], line.start, Breaks::None, &mut self.tokens);
                return Some(Record { start: line.start, end: line.end, next: line.next });
            }
            at = line.next;
        }
    }

    fn anywhere(&mut self, text: &[u8], start: usize, last: bool, breaks: Breaks) -> Option<Record> {
        // Half of a line break is none.
        let text = if last { text } else { text.strip_suffix(b"\r").unwrap_or(text) };
        let mut at = start;
        while at < text.len() {
            let length = breaks.at(text, at);
            if length > 0 {
                at += length;
                continue;
            }
            if self.is_comment(text, at) {
                at = breaks.next(text, at);
                continue;
            }
            let end = self.reading.dialect.record(text, at, breaks, &mut self.tokens);
            let is_in_doubt = breaks != Breaks::Newline && text.get(end) == Some(&b'\n');
            let is_whole = last || end + if is_in_doubt { SIGHT_BYTES } else { 0 } < text.len();
            let next = end + breaks.at(text, end);

            let own = &text[at..if matches!(breaks, Breaks::Given { .. }) { end } else { next }];
            let end = at + without_break(own).len();
            return is_whole.then_some(Record { start: at, end, next });
        }
        None
    }
}
