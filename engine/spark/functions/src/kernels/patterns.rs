//! Regular expressions, in Java's language.

use crate::call::{Call, rows};
use crate::error::{Result, invalid_parameter, runtime};
use arrow::array::ArrayRef;
use fancy_regex::Regex;

/// The last expression that was compiled: mostly it is the same for all rows.
#[derive(Default)]
struct Compiled(Option<(String, Regex)>);

impl Compiled {
    fn get(&mut self, function: &str, pattern: &str) -> Result<&Regex> {
        if self.0.as_ref().is_none_or(|(known, _)| known != pattern) {
            self.0 = Some((pattern.to_owned(), compile(function, pattern)?));
        }
        match &self.0 {
            Some((_, regex)) => Ok(regex),
            None => Err(crate::error::engine("no expression was compiled")),
        }
    }
}

impl From<fancy_regex::Error> for crate::error::Fault {
    fn from(error: fancy_regex::Error) -> Self {
        runtime(
            "INVALID_PARAMETER_VALUE.PATTERN",
            "22023",
            format!("a regular expression cannot be matched: {error}"),
        )
        .into()
    }
}

pub(crate) fn compile(function: &str, pattern: &str) -> Result<Regex> {
    Regex::new(&translated(pattern)).map_err(|_| {
        invalid_parameter("PATTERN", function, "regexp", pattern).with("value", format!("'{pattern}'")).into()
    })
}

/// Java's classes are of ASCII, and its dot stops at every end of a line.
fn translated(pattern: &str) -> String {
    let mut out = String::with_capacity(pattern.len() + 16);
    let mut letters = pattern.chars().peekable();
    let mut in_class = 0;
    let dot_all = pattern.starts_with("(?s") || pattern.starts_with("(?is");
    while let Some(c) = letters.next() {
        match c {
            '\\' => match letters.next() {
                Some('d') => out.push_str(if in_class > 0 { "0-9" } else { "[0-9]" }),
                Some('w') => out.push_str(if in_class > 0 { "a-zA-Z0-9_" } else { "[a-zA-Z0-9_]" }),
                Some('s') => out.push_str(if in_class > 0 { " \\t-\\r" } else { "[ \\t-\\r]" }),
                Some('D') => out.push_str("[^0-9]"),
                Some('W') => out.push_str("[^a-zA-Z0-9_]"),
                Some('S') => out.push_str("[^ \\t-\\r]"),
                Some('h') => out.push_str("[ \\t\\x{A0}]"),
                Some('R') => out.push_str("(?:\\r\\n|[\\n-\\r])"),
                Some('Z') => out.push_str("\\z"),
                Some('e') => out.push_str("\\x1B"),
                Some('Q') => {
                    let mut quoted = String::new();
                    while let Some(c) = letters.next() {
                        if c == '\\' && letters.peek() == Some(&'E') {
                            letters.next();
                            break;
                        }
                        quoted.push(c);
                    }
                    out.push_str(&regex::escape(&quoted));
                }
                // These would be the ends of a word.
                Some(c @ ('<' | '>')) => out.push(c),
                Some(c) if c.is_ascii_alphanumeric() || c.is_ascii_punctuation() => {
                    out.push('\\');
                    out.push(c);
                }
                Some(c) => out.push(c),
                None => out.push('\\'),
            },
            '[' => {
                in_class += 1;
                out.push(c);
                // `[]a]` is a bracket and an a, also here.
                if letters.peek() == Some(&'^') {
                    out.extend(letters.next());
                }
            }
            ']' if in_class > 0 => {
                in_class -= 1;
                out.push(c);
            }
            '.' if in_class == 0 && !dot_all => out.push_str("[^\\n\\r\\x{85}\\x{2028}\\x{2029}]"),
            c => out.push(c),
        }
    }
    out
}

pub(crate) fn rlike(call: &Call<'_>) -> Result<ArrayRef> {
    let mut compiled = Compiled::default();
    rows!(call.booleans, |s: text, pattern: text| Ok(Some(compiled.get("rlike", pattern)?.is_match(s)?)))
}

/// Java's `$1` and `\$` as the engine writes them.
fn replacement(text: &str) -> String {
    let mut out = String::with_capacity(text.len() + 4);
    let mut letters = text.chars().peekable();
    while let Some(c) = letters.next() {
        match c {
            '\\' => match letters.next() {
                Some('$') => out.push_str("$$"),
                Some(c) => out.push(c),
                None => {}
            },
            '$' if letters.peek() == Some(&'{') => out.push('$'),
            '$' => {
                out.push_str("${");
                while let Some(digit) = letters.next_if(char::is_ascii_digit) {
                    out.push(digit);
                }
                out.push('}');
            }
            c => out.push(c),
        }
    }
    out
}

pub(crate) fn regexp_replace(call: &Call<'_>) -> Result<ArrayRef> {
    let mut compiled = Compiled::default();
    rows!(call.texts, |s: text, pattern: text, by: text, position: int| {
        let start =
            s.char_indices().nth(usize::try_from(position - 1).unwrap_or(0)).map_or(s.len(), |(at, _)| at);
        if position < 1 {
            let condition = runtime("DATATYPE_MISMATCH.VALUE_OUT_OF_RANGE", "42K09", "positions begin at 1");
            return Err(condition
                .with("exprName", "position")
                .with("currentValue", position.to_string())
                .into());
        }
        let by = replacement(by);
        let changed = compiled.get("regexp_replace", pattern)?.try_replacen(&s[start..], 0, by.as_str())?;
        Ok(Some(format!("{}{changed}", &s[..start])))
    })
}

fn group(function: &str, regex: &Regex, index: i32) -> Result<usize> {
    let most = regex.captures_len() - 1;
    usize::try_from(index).ok().filter(|index| *index <= most).ok_or_else(|| {
        invalid_parameter("REGEX_GROUP_INDEX", function, "idx", &index.to_string())
            .with("groupCount", most.to_string())
            .with("groupIndex", index.to_string())
            .into()
    })
}

pub(crate) fn regexp_extract(call: &Call<'_>) -> Result<ArrayRef> {
    let mut compiled = Compiled::default();
    rows!(call.texts, |s: text, pattern: text, index: int| {
        let regex = compiled.get("regexp_extract", pattern)?;
        let index = group("regexp_extract", regex, index)?;
        let found = regex.captures(s)?.and_then(|captures| captures.get(index));
        Ok(Some(found.map_or("", |found| found.as_str())))
    })
}

pub(crate) fn regexp_extract_all(call: &Call<'_>) -> Result<ArrayRef> {
    let mut compiled = Compiled::default();
    rows!(call.text_lists, |s: text, pattern: text, index: int| {
        let regex = compiled.get("regexp_extract_all", pattern)?;
        let index = group("regexp_extract_all", regex, index)?;
        let mut all = Vec::new();
        for captures in regex.captures_iter(s) {
            all.push(Some(captures?.get(index).map_or("", |found| found.as_str()).to_owned()));
        }
        Ok(Some(all))
    })
}

pub(crate) fn regexp_count(call: &Call<'_>) -> Result<ArrayRef> {
    let mut compiled = Compiled::default();
    rows!(call.ints, |s: text, pattern: text| {
        Ok(Some(
            compiled
                .get("regexp_count", pattern)?
                .find_iter(s)
                .try_fold(0, |count, found| found.map(|_| count + 1))?,
        ))
    })
}

pub(crate) fn regexp_instr(call: &Call<'_>) -> Result<ArrayRef> {
    let mut compiled = Compiled::default();
    rows!(call.ints, |s: text, pattern: text| {
        let found = compiled.get("regexp_instr", pattern)?.find(s)?;
        Ok(Some(found.map_or(0, |found| s[..found.start()].chars().count() as i32 + 1)))
    })
}

pub(crate) fn regexp_substr(call: &Call<'_>) -> Result<ArrayRef> {
    let mut compiled = Compiled::default();
    rows!(call.texts, |s: text, pattern: text| {
        Ok(compiled.get("regexp_substr", pattern)?.find(s)?.map(|found| found.as_str()))
    })
}

/// Parts between matches; without a limit (0 or below) empty ones at the end stay.
pub(crate) fn split(call: &Call<'_>) -> Result<ArrayRef> {
    let mut compiled = Compiled::default();
    rows!(call.text_lists, |s: text, pattern: text, limit: int| {
        let most = usize::try_from(limit).ok().filter(|limit| *limit > 0).unwrap_or(usize::MAX);
        if pattern.is_empty() {
            let mut parts: Vec<Option<String>> =
                s.chars().take(most - 1).map(|c| Some(c.to_string())).collect();
            let rest: String = s.chars().skip(most - 1).collect();
            if !rest.is_empty() || parts.is_empty() {
                parts.push(Some(rest));
            }
            return Ok(Some(parts));
        }
        let regex = compiled.get("split", pattern)?;
        let (mut parts, mut start) = (Vec::new(), 0);
        for found in regex.find_iter(s) {
            let found = found?;
            // An empty match at the beginning parts nothing.
            if found.end() == 0 {
                continue;
            }
            if parts.len() + 1 >= most {
                break;
            }
            parts.push(Some(s[start..found.start()].to_owned()));
            start = found.end();
        }
        parts.push(Some(s[start..].to_owned()));
        Ok(Some(parts))
    })
}

/// A pattern of LIKE with another escape, written with the backslash.
pub(crate) fn like_pattern(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.texts, |pattern: text, escape: text| Ok(escape
        .chars()
        .next()
        .map(|c| with_backslash(pattern, c))))
}

fn with_backslash(pattern: &str, escape: char) -> String {
    let mut out = String::new();
    let mut letters = pattern.chars();
    while let Some(c) = letters.next() {
        match c {
            c if c == escape => {
                out.push('\\');
                out.extend(letters.next());
            }
            '\\' => out.push_str("\\\\"),
            c => out.push(c),
        }
    }
    out
}
