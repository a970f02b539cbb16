//! Records of a CSV text that comes piece by piece, each with the line that it begins in.

use super::Options;
use csv_core::{ReadRecordResult, Reader, ReaderBuilder, Terminator};
use std::cell::RefCell;

#[derive(Debug)]
pub struct Records {
    reader: Reader,
    signs: Signs,
    /// The values of the record, without their quotes, and where each ends.
    data: Vec<u8>,
    written: usize,
    ends: Vec<usize>,
    fields: usize,
    has_lines: bool,
    inside: bool,
    /// Of the record and of the next byte, counted from 1.
    line: u64,
    next_line: u64,
    at: usize,
}

impl Records {
    pub fn new(options: &Options, delimiter: u8, line: u64) -> Self {
        let Options { quote, double_quote, escape, comment, terminator, .. } = *options;
        let signs = (delimiter, quote, double_quote, escape, comment, terminator);
        Self {
            reader: reader(signs),
            signs,
            data: vec![0; 1024],
            written: 0,
            ends: vec![0; 64],
            fields: 0,
            has_lines: options.terminator.is_none(),
            inside: false,
            line,
            at: 0,
            next_line: line,
        }
    }

    /// Reads on and takes what it has read from `input`; whether a record is complete. Nothing at all says that the text has ended.
    pub fn read(&mut self, input: &mut &[u8]) -> bool {
        let ended = input.is_empty();
        if !self.inside {
            let blank = match self.has_lines {
                true => input.iter().take_while(|b| matches!(b, b'\n' | b'\r')).count(),
                false => 0,
            };
            self.pass(input, blank);
            if input.is_empty() && !ended {
                return false;
            }
            (self.written, self.fields) = (0, 0);
            self.line = self.next_line;
            self.inside = !ended;
        }
        loop {
            let (result, read, wrote, ends) =
                self.reader.read_record(input, &mut self.data[self.written..], &mut self.ends[self.fields..]);
            self.written += wrote;
            self.fields += ends;
            self.pass(input, read);
            match result {
                ReadRecordResult::OutputFull => self.data.resize(self.data.len() * 2, 0),
                ReadRecordResult::OutputEndsFull => self.ends.resize(self.ends.len() * 2, 0),
                ReadRecordResult::InputEmpty | ReadRecordResult::End => return false,
                ReadRecordResult::Record => {
                    self.inside = false;
                    return true;
                }
            }
        }
    }

    fn pass(&mut self, input: &mut &[u8], bytes: usize) {
        let (passed, rest) = input.split_at(bytes);
        self.next_line += crate::lines(passed);
        self.at += bytes;
        *input = rest;
    }

    pub fn len(&self) -> usize {
        self.fields
    }

    pub fn get(&self, field: usize) -> &[u8] {
        let start = field.checked_sub(1).map_or(0, |before| self.ends[before]);
        &self.data[start..self.ends[field]]
    }

    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &[u8]> {
        (0..self.fields).map(|field| self.get(field))
    }

    pub fn line(&self) -> u64 {
        self.line
    }

    /// Where the next one may begin.
    pub fn end(&self) -> usize {
        self.at
    }

    /// Whether it goes over several lines.
    pub fn has_line_break(&self) -> bool {
        memchr::memchr2(b'\n', b'\r', &self.data[..self.written]).is_some()
    }
}

/// Others may go on with its reader.
impl Drop for Records {
    fn drop(&mut self) {
        let mut reader = std::mem::take(&mut self.reader);
        reader.reset();
        UNUSED.with_borrow_mut(|unused| {
            if unused.len() < UNUSED_MAX {
                unused.push((self.signs, reader));
            }
        });
    }
}

/// What a reader is built for.
type Signs = (u8, u8, bool, Option<u8>, Option<u8>, Option<u8>);

/// Each file of a table is looked at with every separator that there may be.
const UNUSED_MAX: usize = 16;

thread_local! {
    static UNUSED: RefCell<Vec<(Signs, Reader)>> = const { RefCell::new(Vec::new()) };
}

/// To build a reader takes longer than to read a small file, and a table may have many of those.
fn reader(signs: Signs) -> Reader {
    let known = UNUSED.with_borrow_mut(|unused| {
        let at = unused.iter().position(|(known, _)| *known == signs)?;
        Some(unused.swap_remove(at).1)
    });
    known.unwrap_or_else(|| {
        let (delimiter, quote, double_quote, escape, comment, terminator) = signs;
        let mut builder = ReaderBuilder::new();
        builder.delimiter(delimiter).quote(quote).double_quote(double_quote).escape(escape).comment(comment);
        if let Some(terminator) = terminator {
            builder.terminator(Terminator::Any(terminator));
        }
        builder.build()
    })
}
