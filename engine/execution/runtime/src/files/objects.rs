//! The objects of a JSON file, one after another, with the lines that they begin in: to find out what they are like, and which of them is
//! wrong.

use super::bytes::{Head, Rewrite};
use super::error::problem_in;
use super::json::Text;
use datafusion::error::Result;
use firesteel_sources::files::chunks::Chunks;
use firesteel_sources::files::error::FileError;
use firesteel_text_formats::json::{Layout, Options, why_not_json};
use firesteel_text_formats::{Encoding, Problem, lines};
use futures::TryStreamExt;
use object_store::path::Path;
use serde::de::DeserializeOwned;

pub struct Objects {
    file: Path,
    pieces: Chunks,
    text: Text,
    /// What was read and not taken yet begins at `at`, in this line.
    read: Vec<u8>,
    at: usize,
    line: u64,
    is_whole: bool,
}

/// As its text, and as what was asked for.
pub struct Object<'a, T> {
    pub line: u64,
    pub text: &'a [u8],
    pub value: T,
}

impl Objects {
    pub fn new(file: &Path, head: Head, options: &Options) -> Self {
        let text = Text::new(&Layout::of(head.bytes(), options), file);
        let (file, pieces) = (file.clone(), head.into_pieces());
        Self { file, pieces, text, read: Vec::new(), at: 0, line: 1, is_whole: false }
    }

    pub async fn next<T: DeserializeOwned>(&mut self) -> Result<Option<Object<'_, T>>> {
        // Twice as much each time, so that no long object is parsed again and again.
        let mut wanted = 1;
        let (value, end) = loop {
            self.read_on(wanted).await?;
            let rest = &self.read[self.at..];
            let blank = rest.iter().take_while(|b| b.is_ascii_whitespace()).count();
            self.line += lines(&rest[..blank]);
            self.at += blank;
            let rest = &self.read[self.at..];
            let mut values = serde_json::Deserializer::from_slice(rest).into_iter::<T>();
            match values.next() {
                None if self.is_whole => return Ok(None),
                Some(Err(error)) if !error.is_eof() || self.is_whole => {
                    return Err(self.wrong(&error).into());
                }
                None | Some(Err(_)) => wanted = rest.len() * 2 + 1,
                Some(Ok(value)) => break (value, self.at + values.byte_offset()),
            }
        };
        let (text, line) = (&self.read[self.at..end], self.line);
        if let Err(error) = std::str::from_utf8(text) {
            return Err(self.not_utf8(line + lines(&text[..error.valid_up_to()])).into());
        }
        (self.at, self.line) = (end, line + lines(text));
        Ok(Some(Object { line, text, value }))
    }

    /// Has so many bytes there that were not taken, unless the file ends before.
    async fn read_on(&mut self, wanted: usize) -> Result<()> {
        if self.is_whole || self.read.len() - self.at >= wanted {
            return Ok(());
        }
        self.read.drain(..self.at);
        self.at = 0;
        while !self.is_whole && self.read.len() < wanted {
            match self.pieces.try_next().await? {
                Some(piece) => self.read.extend_from_slice(&self.text.push(piece)?),
                None => {
                    self.read.extend_from_slice(&self.text.finish()?);
                    self.is_whole = true;
                }
            }
        }
        Ok(())
    }

    fn wrong(&self, error: &serde_json::Error) -> FileError {
        let rest = &self.read[self.at..];
        let line = self.line + (error.line() as u64).saturating_sub(1);
        let above = rest.split_inclusive(|b| *b == b'\n').take(error.line().saturating_sub(1));
        let at = (above.map(<[u8]>::len).sum::<usize>() + error.column()).min(rest.len());
        // A text with other bytes is wrong as a whole: they may come after the place that is told.
        let end = rest[at..].iter().position(|b| *b == b'\n').map_or(rest.len(), |end| at + end);
        match std::str::from_utf8(&rest[..end]) {
            Err(wrong) if wrong.error_len().is_some() => {
                self.not_utf8(self.line + lines(&rest[..wrong.valid_up_to()]))
            }
            _ => {
                let (text, place) =
                    (error.to_string(), format!(" at line {} column {}", error.line(), error.column()));
                let told = || format!("this is no JSON: {}", text.strip_suffix(&place).unwrap_or(&text));
                let what = why_not_json(rest, at).unwrap_or_else(told);
                problem_in(&self.file, &Problem::Json { line, what })
            }
        }
    }

    fn not_utf8(&self, line: u64) -> FileError {
        problem_in(&self.file, &Problem::NotOfEncoding { encoding: Encoding::UTF_8, line })
    }
}
