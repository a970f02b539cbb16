//! Whether a text ends inside of quotes: then what follows is no new row.
//!
//! A large file is read in pieces that begin after a line break. If every piece ends outside of quotes, every next one has begun with a
//! row; so a piece that ends inside is all it takes to know that the file may not be cut.

use super::Options;
use crate::lines;
use memchr::{memchr, memchr2};

#[derive(Debug, Clone)]
pub struct Quotes {
    quote: u8,
    escape: Option<u8>,
    delimiter: u8,
    terminator: Option<u8>,
    place: State,
    /// The byte before the next one.
    before: u8,
    /// Counted for who wants to know where a quote opens. That takes a hundredth of the time of reading a file.
    lines: Option<u64>,
    opened: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Outside,
    Inside,
    /// After a quote that closes the value, unless another one follows.
    Closing,
    /// After an escape inside of quotes.
    Escaped,
}

impl Quotes {
    /// For a text that begins with a row, in this line if it matters.
    pub fn new(options: &Options, delimiter: u8, line: Option<u64>) -> Self {
        Self {
            quote: options.quote,
            escape: options.escape,
            delimiter,
            terminator: options.terminator,
            place: State::Outside,
            before: b'\n',
            lines: line,
            opened: 0,
        }
    }

    pub fn push(&mut self, bytes: &[u8]) {
        let (mut at, mut opened) = (0, None);
        while let Some(rest) = bytes.get(at..).filter(|rest| !rest.is_empty()) {
            at += match self.place {
                State::Outside => match memchr(self.quote, rest) {
                    None => break,
                    Some(quote) => {
                        let before = quote.checked_sub(1).map_or(self.before, |before| rest[before]);
                        if self.begins_value(before) {
                            self.place = State::Inside;
                            opened = Some(at + quote);
                        }
                        self.before = self.quote;
                        quote + 1
                    }
                },
                State::Inside => {
                    let end = match self.escape {
                        Some(escape) => memchr2(self.quote, escape, rest),
                        None => memchr(self.quote, rest),
                    };
                    let Some(end) = end else { break };
                    self.place = if rest[end] == self.quote { State::Closing } else { State::Escaped };
                    end + 1
                }
                State::Closing if rest[0] == self.quote => {
                    self.place = State::Inside;
                    1
                }
                State::Closing => {
                    self.place = State::Outside;
                    self.before = self.quote;
                    0
                }
                State::Escaped => {
                    self.place = State::Inside;
                    1
                }
            };
        }
        if let Some(last) = bytes.last() {
            self.before = *last;
        }
        if let Some(line) = &mut self.lines {
            if let Some(opened) = opened {
                self.opened = *line + lines(&bytes[..opened]);
            }
            *line += lines(bytes);
        }
    }

    fn begins_value(&self, before: u8) -> bool {
        before == self.delimiter
            || match self.terminator {
                Some(terminator) => before == terminator,
                None => matches!(before, b'\n' | b'\r'),
            }
    }

    /// Whether a value in quotes has not ended so far.
    pub fn are_open(&self) -> bool {
        matches!(self.place, State::Inside | State::Escaped)
    }

    /// The line in which the last value in quotes begins, if lines are counted.
    pub fn opened(&self) -> Option<u64> {
        self.lines.map(|_| self.opened)
    }
}
