//! JSON: objects one after another, or in one array.

mod texts;

pub use texts::Texts;

use crate::encoding::{Encoding, Found};
use crate::{Problem, lines};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Options {
    pub encoding: Option<Encoding>,
    /// Whether each line is an object; found out where it is not said.
    pub newline_delimited: Option<bool>,
}

/// What the beginning of a file says.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Layout {
    pub encoding: Encoding,
    /// Bytes of the byte-order mark.
    pub mark: usize,
    /// Whether the objects are in an array.
    pub is_array: bool,
    /// Whether each line is an object, as far as one sees.
    pub has_object_lines: bool,
}

impl Layout {
    pub fn of(head: &[u8], options: &Options) -> Self {
        let Found { encoding, mark, .. } = Encoding::of(head, options.encoding);
        // Whatever the encoding, the first letters of JSON are ASCII.
        let mut start = head[mark..].iter().copied().filter(|b| *b != 0 && !b.is_ascii_whitespace());
        let is_array = start.next() == Some(b'[');
        let has_object_lines =
            encoding == Encoding::UTF_8 && !is_array && options.newline_delimited != Some(false) && {
                let mut lines = head[mark..]
                    .split(|b| *b == b'\n')
                    .map(<[u8]>::trim_ascii)
                    .filter(|line| !line.is_empty())
                    .peekable();
                // The last line may go on after the beginning.
                std::iter::from_fn(|| lines.next().filter(|_| lines.peek().is_some())).all(is_object)
            };
        Self { encoding, mark, is_array, has_object_lines }
    }
}

fn is_object(line: &[u8]) -> bool {
    let mut values = Values::default();
    let mut line = line.to_vec();
    values.push(&mut line).is_ok() && values.depth == 0 && !values.in_text && line.starts_with(b"{")
}

/// Takes the array away from around objects, in place: a parser of objects one after another then reads them, and every other byte
/// stays in its line and column. What is no object between objects is an error.
#[derive(Debug, Clone, Default)]
pub struct Values {
    place: State,
    depth: usize,
    in_text: bool,
    is_escaped: bool,
    lines: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum State {
    /// Nothing but spaces so far.
    #[default]
    Start,
    /// Among objects one after another.
    Sequence,
    /// In the array, where an object may come, or has to after a comma,
    ArrayStart,
    AfterComma,
    /// or where one has ended.
    AfterObject,
    /// Behind the array.
    End,
}

impl Values {
    pub fn push(&mut self, text: &mut [u8]) -> Result<(), Problem> {
        let mut at = 0;
        while at < text.len() {
            let byte = text[at];
            self.lines += u64::from(byte == b'\n');
            if self.in_text {
                match byte {
                    _ if self.is_escaped => self.is_escaped = false,
                    b'\\' => self.is_escaped = true,
                    b'"' => self.in_text = false,
                    _ => {
                        let rest = &text[at + 1..];
                        let skip = memchr::memchr2(b'\\', b'"', rest).unwrap_or(rest.len());
                        self.lines += lines(&rest[..skip]);
                        at += skip;
                    }
                }
            } else if self.depth > 0 {
                match byte {
                    b'"' => self.in_text = true,
                    b'{' | b'[' => self.depth += 1,
                    b'}' | b']' => self.depth -= 1,
                    _ => {}
                }
            } else if !byte.is_ascii_whitespace() {
                self.between(&mut text[at])?;
            }
            at += 1;
        }
        Ok(())
    }

    /// What stands between the objects.
    fn between(&mut self, byte: &mut u8) -> Result<(), Problem> {
        self.place = match (self.place, *byte) {
            (State::Start | State::Sequence, b'{') => State::Sequence,
            (State::ArrayStart | State::AfterComma, b'{') => State::AfterObject,
            (State::Start, b'[') => State::ArrayStart,
            (State::AfterObject, b',') => State::AfterComma,
            (State::ArrayStart | State::AfterObject, b']') => State::End,
            (place, byte) => return Err(self.unexpected(place, byte)),
        };
        match *byte {
            b'{' => self.depth = 1,
            _ => *byte = b' ',
        }
        Ok(())
    }

    fn unexpected(&self, place: State, byte: u8) -> Problem {
        let what = match (place, byte) {
            (State::Start | State::Sequence, b'/' | b'#') => "there is a comment, which JSON does not have".to_owned(),
            (_, b'`') => "there is a line of Markdown around the JSON\nhint: remove the lines with ```".to_owned(),
            (State::AfterComma, b']') => "there is a comma behind the last object\nhint: remove it".to_owned(),
            (State::AfterObject, b'{') => "a comma is missing between two objects of the array".to_owned(),
            (State::Sequence, b',') => {
                "there is a comma between objects that are in no array\nhint: put [ and ] around all, or remove the commas".to_owned()
            }
            (State::End, _) => "something follows after the array".to_owned(),
            (_, byte) => format!(
                "a table's rows are JSON objects: '{{' is expected, not '{}'",
                char::from(byte).escape_default()
            ),
        };
        Problem::Json { line: self.lines + 1, what }
    }

    /// When the text has ended.
    pub fn finish(&self) -> Result<(), Problem> {
        let is_cut = self.depth > 0
            || self.in_text
            || matches!(self.place, State::ArrayStart | State::AfterComma | State::AfterObject);
        match is_cut {
            true => Err(Problem::Json {
                line: self.lines + 1,
                what: "the file ends in the middle of its JSON".to_owned(),
            }),
            false => Ok(()),
        }
    }
}

/// What stands before `at` in the text, if it is something that other languages have and JSON has not.
pub fn why_not_json(text: &[u8], at: usize) -> Option<String> {
    let is_of_word = |b: &&u8| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'+');
    let (before, after) = text.split_at(at.min(text.len()));
    let start = before.len() - before.iter().rev().take_while(is_of_word).count();
    let end = before.len() + after.iter().take_while(is_of_word).count();
    let word = std::str::from_utf8(&text[start..end]).ok()?;
    match word {
        _ if text[..start].ends_with(b"'") => {
            Some("texts stand in double quotes in JSON, not in single ones".to_owned())
        }
        "NaN" | "Infinity" | "-Infinity" | "inf" | "-inf" | "nan" | "None" | "undefined" | "NA" => {
            Some(format!("{word} is nothing that JSON has\nhint: write null for it"))
        }
        "True" | "False" => {
            Some(format!("{word} is nothing that JSON has\nhint: write {}", word.to_lowercase()))
        }
        _ => None,
    }
}
