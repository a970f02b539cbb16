//! Makes ordinary CSV of what people have: the table's columns in their order, values as programs write them.

use super::records::Records;
use super::spaces::Unspaced;
use super::values::{clean, is_mark};
use super::{Column, Kind, Layout, Options};
use crate::Problem;
use regex::Regex;

/// Takes text in UTF-8, from the first row of data on, and gives rows with commas between values, quotes where they are needed and
/// nothing for NULL.
#[derive(Debug)]
pub struct Rewriter {
    options: Options,
    nulls: Option<Regex>,
    records: Records,
    unspaced: Option<Unspaced>,
    scratch: Vec<u8>,
    columns: Vec<Source>,
    width: usize,
    has_changed: bool,
    marks: Vec<Remark>,
    empty: Option<u64>,
}

#[derive(Debug)]
struct Source {
    column: Column,
    /// Which value of a row it is, if the file has it and the query wants it.
    field: Option<usize>,
}

/// Something about a value that its owner should know.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Remark {
    pub column: String,
    pub value: String,
    pub line: u64,
}

impl Rewriter {
    /// `wanted` says which columns are read; of the others nothing is looked at.
    pub fn new(
        layout: &Layout,
        columns: &[Column],
        wanted: impl Fn(usize) -> bool,
        options: &Options,
    ) -> Result<Self, regex::Error> {
        let column = |(at, column): (usize, &Column)| Source {
            column: column.clone(),
            field: layout.fields.get(at).copied().flatten().filter(|_| wanted(at)),
        };
        Ok(Self {
            options: options.clone(),
            nulls: options.nulls()?,
            records: Records::new(options, layout.delimiter, layout.line),
            unspaced: layout.has_spaces.then(|| Unspaced::new(options, layout.delimiter)),
            scratch: Vec::new(),
            columns: columns.iter().enumerate().map(column).collect(),
            width: layout.width,
            has_changed: layout.has_spaces || !layout.is_in_order(columns.len()),
            marks: Vec::new(),
            empty: None,
        })
    }

    pub fn push(&mut self, text: &[u8], out: &mut Vec<u8>) -> Result<(), Problem> {
        let Some(unspaced) = &mut self.unspaced else { return self.read(text, out) };
        let mut scratch = std::mem::take(&mut self.scratch);
        scratch.clear();
        unspaced.push(text, &mut scratch);
        let outcome = self.read(&scratch, out);
        self.scratch = scratch;
        outcome
    }

    fn read(&mut self, mut text: &[u8], out: &mut Vec<u8>) -> Result<(), Problem> {
        while !text.is_empty() {
            if self.records.read(&mut text) {
                self.write(out)?;
            }
        }
        Ok(())
    }

    /// When the text has ended.
    pub fn finish(&mut self, out: &mut Vec<u8>) -> Result<(), Problem> {
        match self.records.read(&mut &[][..]) {
            true => self.write(out),
            false => Ok(()),
        }
    }

    /// Whether what came out are other rows than those that went in.
    pub fn has_changed(&self) -> bool {
        self.has_changed
    }

    /// The first text of each typed column that was taken for NULL.
    pub fn marks(&self) -> &[Remark] {
        &self.marks
    }

    /// The line of the first row without any value.
    pub fn empty_row(&self) -> Option<u64> {
        self.empty
    }

    fn write(&mut self, out: &mut Vec<u8>) -> Result<(), Problem> {
        let (records, line) = (&self.records, self.records.line());
        let mut found = records.len();
        // What a separator at the end of a row adds, or a line of spaces.
        while found > self.width && records.get(found - 1).trim_ascii().is_empty() {
            found -= 1;
            self.has_changed = true;
        }
        if found != self.width {
            if found == 1 && records.get(0).trim_ascii().is_empty() {
                self.has_changed = true;
                return Ok(());
            }
            if found > self.width || !self.options.truncated_rows {
                return Err(Problem::Width { line, found, expected: self.width });
            }
        }
        if records.iter().take(found).all(|value| value.trim_ascii().is_empty()) && self.width > 1 {
            self.empty.get_or_insert(line);
            if self.options.skip_empty_rows {
                self.has_changed = true;
                return Ok(());
            }
        }
        for (at, source) in self.columns.iter().enumerate() {
            if at > 0 {
                out.push(b',');
            }
            let Some(value) = source.field.filter(|field| *field < found).map(|field| records.get(field))
            else {
                continue;
            };
            let not_utf8 = |_| Problem::NotOfEncoding { encoding: crate::Encoding::UTF_8, line };
            let value = std::str::from_utf8(value).map_err(not_utf8)?;
            let trimmed = self.options.trim(value);
            if self.nulls.as_ref().is_some_and(|nulls| nulls.is_match(trimmed)) {
                continue;
            }
            let cleaned = clean(trimmed, &source.column, &self.options, line)?;
            if *cleaned != *value {
                self.has_changed = true;
                if cleaned.is_empty()
                    && source.column.kind != Kind::Text
                    && is_mark(trimmed.trim())
                    && self.marks.iter().all(|mark| mark.column != source.column.name)
                {
                    let (column, value) = (source.column.name.clone(), trimmed.trim().to_owned());
                    self.marks.push(Remark { column, value, line });
                }
            }
            write_value(&cleaned, self.columns.len() == 1, out);
        }
        if self.columns.len() == 1 && out.last().is_none_or(|last| *last == b'\n') {
            // An empty line would be no row.
            out.extend_from_slice(b"\"\"");
        }
        out.push(b'\n');
        Ok(())
    }
}

fn write_value(value: &str, is_alone: bool, out: &mut Vec<u8>) {
    let needs_quotes =
        value.bytes().any(|b| matches!(b, b',' | b'"' | b'\n' | b'\r')) || (is_alone && value.is_empty());
    if !needs_quotes {
        return out.extend_from_slice(value.as_bytes());
    }
    out.push(b'"');
    for part in value.split_inclusive('"') {
        out.extend_from_slice(part.as_bytes());
        if part.ends_with('"') {
            out.push(b'"');
        }
    }
    out.push(b'"');
}
