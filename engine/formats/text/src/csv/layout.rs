//! Where in a file the table is: found from its beginning, so that everybody who reads a piece of it finds the same.

use super::records::Records;
use super::{Column, Options, Rewriter, numbers};
use crate::encoding::{Encoding, Found, ToUtf8};
use crate::problem::shown;
use crate::{Problem, lines};
use std::borrow::Cow;
use std::collections::{HashMap, HashSet};

const DELIMITERS: [u8; 4] = *b",;\t|";
/// The header is looked for in so many rows,
const TITLE_ROWS_MAX: usize = 20;
/// and what separates values in so many.
const ROWS_LOOKED_AT: usize = 200;

#[derive(Debug, Clone, PartialEq)]
pub struct Layout {
    pub encoding: Encoding,
    /// Bytes of the byte-order mark.
    pub mark: usize,
    /// Bytes of text, after the mark and in UTF-8, above the first row of data, and the line in which that is.
    pub start: usize,
    pub line: u64,
    pub delimiter: u8,
    /// Values in each row.
    pub width: usize,
    /// What the header calls them; numbers where there is none.
    pub names: Vec<String>,
    /// Which value of a row each column of the table is.
    pub fields: Vec<Option<usize>>,
    /// Whether there is a space after each separator.
    pub has_spaces: bool,
    /// Whether a value in the beginning has line breaks: then nobody can say where a row begins without reading all that is before.
    pub has_line_breaks: bool,
    /// Whether the parser reads the same rows as people do.
    pub is_plain: bool,
    /// What the file's owner should know.
    pub notes: Vec<String>,
}

struct Row {
    line: u64,
    end: usize,
    next_line: u64,
    values: Vec<String>,
}

impl Row {
    fn filled(&self) -> usize {
        self.values.iter().filter(|value| !value.trim().is_empty()).count()
    }
}

impl Layout {
    /// `is_whole` says that nothing comes after `head`; `columns` are the table's, if they are known.
    pub fn of(
        head: &[u8],
        is_whole: bool,
        options: &Options,
        columns: Option<&[Column]>,
    ) -> Result<Self, Problem> {
        let found = Encoding::of(head, options.encoding);
        let text = text_of(head, is_whole, found)?;
        let mut notes: Vec<String> = found.note().into_iter().collect();
        let (above, named) = above_the_table(&text, options);
        let (line, text) = (1 + lines(&text[..above]), &text[above..]);
        let expected = columns.map(<[Column]>::len);
        let delimiter =
            options.delimiter.or(named).unwrap_or_else(|| delimiter(text, is_whole, options, expected));
        let rows = rows(text, is_whole, options, delimiter, line);
        let header = options.has_header.then(|| header(&rows, columns));
        if let Some(title) = header.filter(|header| *header > 0).and_then(|_| rows.first()) {
            notes.push(format!(
                "what is above the header in line {} is left out: '{}'",
                header.and_then(|header| rows.get(header)).map_or(0, |row| row.line),
                shown(title.values.join(" ").trim())
            ));
        }
        let mut layout = Self {
            encoding: found.encoding,
            mark: found.mark,
            start: above,
            line,
            delimiter,
            width: 0,
            names: Vec::new(),
            fields: Vec::new(),
            has_spaces: delimiter != b' '
                && rows.get(header.unwrap_or(0)).is_some_and(|row| has_spaces(&row.values)),
            has_line_breaks: has_line_breaks(text, options, delimiter),
            is_plain: true,
            notes,
        };
        match header.and_then(|header| rows.get(header..)).and_then(<[Row]>::split_first) {
            Some((row, data)) => {
                (layout.start, layout.line) = (above + row.end, row.next_line);
                layout.names = names(row, data);
                layout.notes.extend(number_repeated(&mut layout.names));
            }
            None => {
                let width = rows.first().map_or(0, |row| row.values.len());
                layout.names = (1..=width).map(|n| format!("column_{n}")).collect();
            }
        }
        layout.width = layout.names.len();
        layout.place(columns, options)?;
        if let Some(columns) = columns {
            layout.is_plain =
                layout.reads_the_same(&text[layout.start - above..], is_whole, options, columns);
        }
        Ok(layout)
    }

    /// Finds the table's columns in the file: by their names, wherever the header has them all, or by their places.
    fn place(&mut self, columns: Option<&[Column]>, options: &Options) -> Result<(), Problem> {
        let Some(columns) = columns else {
            self.fields = (0..self.width).map(Some).collect();
            return Ok(());
        };
        if self.width == 0 {
            self.fields = vec![None; columns.len()];
            return Ok(());
        }
        let wanted: Vec<&str> = columns.iter().map(|column| column.name.trim()).collect();
        let indexes = self.indexes_in(&wanted);
        let found = indexes.iter().flatten().count();
        if options.has_header && (found == wanted.len() || found == indexes.len()) {
            self.fields = vec![None; wanted.len()];
            for (field, index) in indexes.into_iter().enumerate() {
                if let Some(index) = index {
                    self.fields[index] = Some(field);
                }
            }
            return Ok(());
        }
        if self.width != columns.len() && !(options.truncated_rows && self.width < columns.len()) {
            let line = if options.has_header { self.line.saturating_sub(1).max(1) } else { self.line };
            return Err(Problem::Width { line, found: self.width, expected: columns.len() });
        }
        self.width = columns.len();
        self.fields = (0..columns.len()).map(Some).collect();
        Ok(())
    }

    /// For each name of the header, which of `columns` it is: the one that is spelt alike, else one in another case that no other name means.
    pub(super) fn indexes_in(&self, columns: &[&str]) -> Vec<Option<usize>> {
        let exact: HashMap<&str, usize> = columns.iter().copied().zip(0..).collect();
        let mut indexes: Vec<Option<usize>> =
            self.names.iter().map(|name| exact.get(name.as_str()).copied()).collect();
        let taken: HashSet<usize> = indexes.iter().flatten().copied().collect();
        let mut free: HashMap<String, Vec<usize>> = HashMap::new();
        for (index, name) in columns.iter().enumerate().rev().filter(|(index, _)| !taken.contains(index)) {
            free.entry(name.to_lowercase()).or_default().push(index);
        }
        for (index, name) in indexes.iter_mut().zip(&self.names).filter(|(index, _)| index.is_none()) {
            *index = free.get_mut(&name.to_lowercase()).and_then(Vec::pop);
        }
        indexes
    }

    /// Whether the file's values are the table's columns, one by one.
    pub(super) fn is_in_order(&self, columns: usize) -> bool {
        self.width == columns && self.fields.iter().enumerate().all(|(at, field)| *field == Some(at))
    }

    /// What is wrong with a value is said when it is read.
    fn reads_the_same(&mut self, text: &[u8], is_whole: bool, options: &Options, columns: &[Column]) -> bool {
        let Ok(mut rewriter) = Rewriter::new(self, columns, |_| true, options) else { return true };
        let mut out = Vec::new();
        let outcome = rewriter.push(text, &mut out).and_then(|()| match is_whole {
            true => rewriter.finish(&mut out),
            false => Ok(()),
        });
        for mark in rewriter.marks() {
            self.notes.push(format!(
                "'{}' in {} is read as NULL, as in line {}",
                mark.value, mark.column, mark.line
            ));
        }
        if let Some(line) = rewriter.empty_row() {
            self.notes.push(format!(
                "line {line} has separators and no value; it is a row of NULLs unless OPTIONS ('format.skip_empty_rows' 'true')"
            ));
        }
        outcome.is_ok() && !rewriter.has_changed() && !options.ask_for_cleaning()
    }
}

/// The beginning in UTF-8.
fn text_of(head: &[u8], is_whole: bool, found: Found) -> Result<Cow<'_, [u8]>, Problem> {
    let head = &head[found.mark..];
    if found.encoding == Encoding::UTF_8 {
        return Ok(Cow::Borrowed(head));
    }
    let mut text = Vec::new();
    ToUtf8::new(found.encoding).push(head, is_whole, &mut text)?;
    Ok(Cow::Owned(text))
}

/// The bytes above the header that are no rows, and what a line for spreadsheets (`sep=;`) says of separators.
fn above_the_table(text: &[u8], options: &Options) -> (usize, Option<u8>) {
    if let Some(rows) = options.skip_rows {
        let ends = memchr::memchr_iter(b'\n', text).map(|at| at + 1);
        let above = usize::try_from(rows)
            .ok()
            .and_then(|rows| rows.checked_sub(1))
            .map(|last| ends.clone().nth(last));
        return (above.map_or(0, |end| end.unwrap_or(text.len())), None);
    }
    let end = memchr::memchr2(b'\n', b'\r', text).unwrap_or(text.len());
    let line = text[..end].trim_ascii();
    let line = line.strip_prefix(b"\"").unwrap_or(line);
    match line {
        [b's' | b'S', b'e' | b'E', b'p' | b'P', b'=', separator, rest @ ..]
            if rest.iter().all(|b| *b == b'"' || DELIMITERS.contains(b))
                && !separator.is_ascii_alphanumeric() =>
        {
            let end = end + text[end..].iter().take(2).take_while(|b| matches!(b, b'\n' | b'\r')).count();
            (end, Some(*separator))
        }
        // A tab at a line's end is taken away with the spaces.
        b"sep=" | b"SEP=" => {
            (end + text[end..].iter().take(2).take_while(|b| matches!(b, b'\n' | b'\r')).count(), Some(b'\t'))
        }
        _ => (0, None),
    }
}

fn has_line_breaks(text: &[u8], options: &Options, delimiter: u8) -> bool {
    let (mut records, mut rest) = (Records::new(options, delimiter, 1), text);
    memchr::memchr(options.quote, text).is_some()
        && std::iter::from_fn(|| records.read(&mut rest).then(|| records.has_line_break())).any(|has| has)
}

fn rows(text: &[u8], is_whole: bool, options: &Options, delimiter: u8, line: u64) -> Vec<Row> {
    let mut records = Records::new(options, delimiter, line);
    let (mut rest, mut rows) = (text, Vec::new());
    while rows.len() < ROWS_LOOKED_AT {
        let has_row = records.read(&mut rest) || (is_whole && rest.is_empty() && records.read(&mut &[][..]));
        if !has_row {
            break;
        }
        let values = records.iter().map(|value| String::from_utf8_lossy(value).into_owned()).collect();
        let end = records.end()
            + usize::from(text.get(records.end()) == Some(&b'\n') && text[..records.end()].ends_with(b"\r"));
        rows.push(Row { line: records.line(), end, next_line: line + lines(&text[..end]), values });
    }
    rows
}

/// The separator by which most rows have as many values as the others, and more than one.
fn delimiter(text: &[u8], is_whole: bool, options: &Options, expected: Option<usize>) -> u8 {
    let mut best = (b',', 0.0);
    for delimiter in DELIMITERS {
        let rows = rows(text, is_whole, options, delimiter, 1);
        let Some((width, share)) = usual_width(&rows) else { continue };
        let is_expected = expected.is_none_or(|expected| width == expected || width == expected + 1);
        let score = match width {
            0 | 1 => 0.0,
            _ => share + f64::from(u8::from(is_expected)),
        };
        if score > best.1 {
            best = (delimiter, score);
        }
    }
    best.0
}

/// How many values most rows have, and which part of all rows that is.
fn usual_width(rows: &[Row]) -> Option<(usize, f64)> {
    let widths: Vec<usize> = rows.iter().filter(|row| row.filled() > 0).map(|row| row.values.len()).collect();
    let often = |width: usize| widths.iter().filter(|other| **other == width).count();
    let usual = widths.iter().copied().max_by_key(|width| (often(*width), *width))?;
    Some((usual, often(usual) as f64 / widths.len() as f64))
}

/// Which row names the columns. Above it may be a title, or what the file was exported from: rows that are mostly empty.
fn header(rows: &[Row], columns: Option<&[Column]>) -> usize {
    let first = rows.iter().take(TITLE_ROWS_MAX);
    if let Some(columns) = columns {
        let has = |row: &Row, name: &str| {
            row.values.iter().any(|value| value.trim().eq_ignore_ascii_case(name.trim()))
        };
        let named = first
            .clone()
            .position(|row| columns.len() > 1 && columns.iter().all(|column| has(row, &column.name)));
        if let Some(named) = named {
            return named;
        }
    }
    let Some((width, _)) = usual_width(rows).filter(|(width, _)| *width > 1) else { return 0 };
    let is_title = |row: &Row| row.filled() * 2 <= width && (width > 2 || row.values.len() < width);
    let names_all = |row: &Row| {
        let names = || row.values.iter().map(|value| value.trim());
        row.values.len() == width
            && row.filled() + 1 >= width
            && names().all(|name| !numbers::is_plain(name.as_bytes()))
            && names().enumerate().all(|(at, name)| !names().take(at).any(|other| other == name))
    };
    let titles = first.clone().take_while(|row| is_title(row)).count();
    match rows.get(titles).is_some_and(names_all) {
        true => titles,
        false => 0,
    }
}

/// What the header calls the columns, without one that a separator at each row's end would add.
fn names(header: &Row, data: &[Row]) -> Vec<String> {
    let mut names: Vec<String> = header.values.iter().map(|name| name.trim().to_owned()).collect();
    while names.len() > 1
        && names.last().is_some_and(String::is_empty)
        && data.iter().all(|row| row.values.get(names.len() - 1).is_none_or(|value| value.trim().is_empty()))
    {
        names.pop();
    }
    if names.iter().filter(|name| name.is_empty()).count() > 1 {
        for (at, name) in names.iter_mut().enumerate().filter(|(_, name)| name.is_empty()) {
            *name = format!("column_{}", at + 1);
        }
    }
    names
}

/// A name that repeats gets the first number that makes it unique: `amount`, `amount_2`. Returns a note on the first.
fn number_repeated(names: &mut [String]) -> Option<String> {
    let mut taken: HashSet<String> = names.iter().map(|name| name.to_lowercase()).collect();
    let (mut seen, mut note) = (HashMap::new(), None);
    for name in names {
        let number = seen.entry(name.clone()).and_modify(|number| *number += 1).or_insert(1);
        if *number > 1 {
            while !taken.insert(format!("{name}_{number}").to_lowercase()) {
                *number += 1;
            }
            note.get_or_insert_with(|| {
                format!("the header has {name} more than once; the second is called {name}_{number}")
            });
            *name = format!("{name}_{number}");
        }
    }
    note
}

fn has_spaces(values: &[String]) -> bool {
    values.len() > 1 && values.iter().skip(1).all(|value| value.starts_with(' ') && value.len() > 1)
}
