//! How the values of a CSV record are quoted and separated.

use super::bytes::{find, lossy};
use super::options::{Dialect, flag};
use firesteel_spark_tree::{Condition, Options};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CsvQuoting {
    dialect: Dialect,
    null: String,
    /// What stands for an empty text.
    empty: String,
    quotes_all: bool,
    /// Whether a quote inside puts quotes around a value.
    escapes_quotes: bool,
    /// The option `lineSep`.
    #[serde(default)]
    line_separator: String,
}

impl CsvQuoting {
    pub fn of(options: &Options) -> Result<Self, Condition> {
        let text = |name: &str, default: &str| options.get(name).map_or(default, String::as_str).to_owned();
        Ok(Self {
            dialect: Dialect::of(options, true)?,
            null: text("nullvalue", ""),
            empty: text("emptyvalue", "\"\""),
            quotes_all: flag(options, "quoteall", false)?,
            escapes_quotes: flag(options, "escapequotes", true)?,
            line_separator: text("linesep", "\n"),
        })
    }

    /// Writes the value with this index in its record, behind a separator if it is not the first. `None` is NULL.
    pub fn write(&self, value: Option<&str>, index: usize, out: &mut String) {
        if let Some(value) = value {
            return self.write_with(index, out, |out| out.push_str(value));
        }
        self.separate(index, out);
        if self.quotes_all { self.quoted(&self.null, out) } else { out.push_str(&self.null) }
    }

    /// The same for a value that `write` appends. Most need no quotes, and stay where they are.
    #[inline]
    pub fn write_with<T>(&self, index: usize, out: &mut String, write: impl FnOnce(&mut String) -> T) -> T {
        self.separate(index, out);
        let start = out.len();
        let result = write(out);
        let Dialect { quote, comment, ref separator, .. } = self.dialect;
        let value = &out.as_bytes()[start..];
        let is_plain = !self.quotes_all
            && !matches!(value, [] | [b' ', ..] | [.., b' '])
            && value[0] != comment.unwrap_or(b'#')
            && find(out.as_bytes(), start, [separator[0], quote.unwrap_or(0)], b' ') == out.len()
            && self.line_separator.bytes().all(|byte| byte < b' ' || !value.contains(&byte));
        if !is_plain {
            self.write_special(&out.split_off(start), index, out);
        }
        result
    }

    #[inline]
    fn separate(&self, index: usize, out: &mut String) {
        match self.dialect.separator[..] {
            _ if index == 0 => {}
            [only @ ..0x80] => out.push(only.into()),
            _ => out.push_str(&lossy(&self.dialect.separator)),
        }
    }

    fn write_special(&self, value: &str, index: usize, out: &mut String) {
        let separator = lossy(&self.dialect.separator);
        let Dialect { quote, comment, trims_start, trims_end, .. } = self.dialect;
        let is_space = |c: char| c <= ' ';
        let value = if trims_start { value.trim_start_matches(is_space) } else { value };
        // As in Spark, a line break or a separator that is trimmed still brings quotes.
        let has_break = value.contains(separator.as_ref())
            || value.contains(['\n', '\r'])
            || value.contains(|c| self.line_separator.contains(c));
        let value = if trims_end { value.trim_end_matches(is_space) } else { value };
        if value.is_empty() {
            return out.push_str(&self.empty);
        }
        let Some(quote) = quote.map(char::from) else { return out.push_str(value) };
        let is_comment = index == 0 && value.as_bytes().first() == Some(&comment.unwrap_or(b'#'));
        let needs_quotes = self.quotes_all
            || is_comment
            || has_break
            || value.starts_with(quote)
            || (self.escapes_quotes && value.contains(quote));
        if needs_quotes { self.quoted(value, out) } else { out.push_str(value) }
    }

    fn quoted(&self, value: &str, out: &mut String) {
        let Dialect { quote, escape, escape_of_escape, .. } = self.dialect;
        let [quote, escape, escape_of_escape] =
            [quote, escape, escape_of_escape].map(|sign| sign.map(char::from));
        out.extend(quote);
        for c in value.chars() {
            if Some(c) == quote {
                out.push(escape.unwrap_or('\0'));
            } else if c == '\n' && self.line_separator.chars().count() == 2 {
                out.push_str(&self.line_separator);
                continue;
            } else if Some(c) == escape {
                out.extend(escape_of_escape);
            }
            out.push(c);
        }
        out.extend(quote);
    }
}
