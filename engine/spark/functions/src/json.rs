//! JSON as Spark reads it: fields in their order, numbers with the digits that they had, single quotes allowed.

use crate::formats::bytes::find;
use crate::formats::tape::{Grammar, Kind, Tape};
use std::borrow::Cow;
use std::fmt::Write;

/// A value. It borrows what has no escapes from its text.
#[derive(Debug, Clone, PartialEq)]
pub enum Json<'a> {
    Null,
    Boolean(bool),
    /// As it was written.
    Number(Cow<'a, str>),
    Text(Cow<'a, str>),
    List(Vec<Self>),
    Object(Vec<(Cow<'a, str>, Self)>),
}

/// Deeper values are refused, as they would need stack in proportion.
const DEPTH_MAX: usize = 500;

/// Java's spelling of a bare `NaN` or infinity.
fn non_finite(digits: &str) -> Option<&'static str> {
    match digits {
        "NaN" => Some("NaN"),
        "Infinity" | "+Infinity" | "+INF" => Some("Infinity"),
        "-Infinity" | "-INF" => Some("-Infinity"),
        _ => None,
    }
}

impl<'a> Json<'a> {
    /// The first value in a text, and what follows.
    pub fn parse_first(text: &'a str, grammar: Grammar) -> Option<(Self, &'a str)> {
        let mut tape = Tape::default();
        let end = tape.read(text.as_bytes(), 0, grammar)?;
        Some((Self::of_tape(&tape, text, 0)?, text.get(end..)?))
    }

    pub(crate) fn of_tape(tape: &Tape, text: &'a str, at: usize) -> Option<Self> {
        let mut json = Self::Null;
        json.fill(tape, text, at, 0).map(|()| json)
    }

    /// Makes a `Null` the value, in place. Moving values that were just written stalls the CPU for most of the time.
    #[inline(always)]
    fn fill(&mut self, tape: &Tape, text: &'a str, at: usize, depth: usize) -> Option<()> {
        match (tape.nodes.get(at).filter(|_| depth <= DEPTH_MAX)?.kind, tape.plain(text, at)) {
            (Kind::Null, _) => {}
            (Kind::True, _) => *self = Self::Boolean(true),
            (Kind::False, _) => *self = Self::Boolean(false),
            (Kind::Array | Kind::Object, _) => self.fill_container(tape, text, at, depth + 1)?,
            (Kind::Number | Kind::NotNumber, digits) => *self = Self::Number(digits?.into()),
            (_, Some(plain)) => *self = Self::Text(plain.into()),
            (_, None) => *self = Self::Text(tape.str(text, at)),
        }
        Some(())
    }

    fn fill_container(&mut self, tape: &Tape, text: &'a str, at: usize, depth: usize) -> Option<()> {
        if tape.nodes[at].kind == Kind::Array {
            let mut values: Vec<_> = (0..tape.inside(at).count()).map(|_| Self::Null).collect();
            for (value, at) in values.iter_mut().zip(tape.inside(at)) {
                value.fill(tape, text, at, depth)?;
            }
            *self = Self::List(values);
            return Some(());
        }
        let mut fields: Vec<_> =
            (0..tape.members(at).count()).map(|_| (Cow::Borrowed(""), Self::Null)).collect();
        for ((name, value), at) in fields.iter_mut().zip(tape.members(at)) {
            match tape.plain(text, at - 1) {
                Some(plain) => *name = plain.into(),
                None => *name = tape.str(text, at - 1),
            }
            value.fill(tape, text, at, depth)?;
        }
        *self = Self::Object(fields);
        Some(())
    }

    pub(crate) fn into_owned(self) -> Json<'static> {
        let owned = |text: Cow<'_, str>| Cow::Owned(text.into_owned());
        match self {
            Self::Null => Json::Null,
            Self::Boolean(value) => Json::Boolean(value),
            Self::Number(digits) => Json::Number(owned(digits)),
            Self::Text(text) => Json::Text(owned(text)),
            Self::List(values) => Json::List(values.into_iter().map(Self::into_owned).collect()),
            Self::Object(fields) => Json::Object(
                fields.into_iter().map(|(name, value)| (owned(name), value.into_owned())).collect(),
            ),
        }
    }

    /// As Spark's functions copy JSON: `1.50` becomes `1.5`.
    pub fn write(&self, out: &mut String) {
        self.write_with(out, false);
    }

    /// Unlike [`Self::write`], it rounds no number to a double.
    pub fn exact_text(&self) -> String {
        let mut text = String::new();
        self.write_with(&mut text, true);
        text
    }

    fn write_with(&self, out: &mut String, keeps_digits: bool) {
        match self {
            Self::Number(digits) if keeps_digits => out.push_str(digits),
            Self::Null => out.push_str("null"),
            Self::Boolean(value) => out.push_str(if *value { "true" } else { "false" }),
            Self::Number(digits) => {
                match (non_finite(digits), digits.parse::<i64>(), digits.parse::<f64>()) {
                    (Some(word), ..) => quote(word, out),
                    (_, Ok(whole), _) => write!(out, "{whole}").unwrap_or_default(),
                    (.., Ok(value)) if digits.contains(['.', 'e', 'E']) => {
                        let quote = if value.is_finite() { "" } else { "\"" };
                        out.push_str(quote);
                        crate::text::number::double(value, out);
                        out.push_str(quote);
                    }
                    _ => out.push_str(digits),
                }
            }
            Self::Text(text) => quote(text, out),
            Self::List(values) => {
                out.push('[');
                for (at, value) in values.iter().enumerate() {
                    out.push_str(if at == 0 { "" } else { "," });
                    value.write_with(out, keeps_digits);
                }
                out.push(']');
            }
            Self::Object(fields) => {
                out.push('{');
                for (at, (name, value)) in fields.iter().enumerate() {
                    out.push_str(if at == 0 { "" } else { "," });
                    quote(name, out);
                    out.push(':');
                    value.write_with(out, keeps_digits);
                }
                out.push('}');
            }
        }
    }

    /// A text as it is, anything else as JSON.
    pub fn copied_text(&self) -> Cow<'a, str> {
        if let Self::Text(text) = self {
            return text.clone();
        }
        if let Self::Number(digits) = self
            && !digits.starts_with('0')
            && digits.bytes().all(|byte| byte.is_ascii_digit())
        {
            return digits.clone();
        }
        self.copied().into()
    }

    /// Spark's generator escapes what takes two units of UTF-16.
    fn copied(&self) -> String {
        let mut written = String::new();
        self.write(&mut written);
        if written.is_ascii() {
            return written;
        }
        let mut out = String::with_capacity(written.len());
        for character in written.chars() {
            match character.encode_utf16(&mut [0; 2]) {
                [high, low] => _ = write!(out, "\\u{high:04X}\\u{low:04X}"),
                _ => out.push(character),
            }
        }
        out
    }

    pub fn field(&self, name: &str) -> Option<&Self> {
        match self {
            // Of two fields with one name the last counts.
            Self::Object(fields) => {
                fields.iter().rev().find(|(known, _)| known == name).map(|(_, value)| value)
            }
            _ => None,
        }
    }
}

/// JSON with escapes for all other characters.
pub fn as_ascii(json: &str) -> String {
    let mut out = String::with_capacity(json.len());
    for unit in json.encode_utf16() {
        let _ =
            if unit < 0x80 { out.write_char(char::from(unit as u8)) } else { write!(out, "\\u{unit:04X}") };
    }
    out
}

/// Puts the number at the end of `out` in quotes if it is `NaN` or an `Infinity`.
#[inline]
pub fn quote_unless_finite(start: usize, out: &mut String) {
    if matches!(out.as_bytes(), [.., b'N' | b'y']) {
        out.insert(start, '"');
        out.push('"');
    }
}

/// What `write` appends, as a JSON string.
#[inline]
pub fn quoted<T>(out: &mut String, write: impl FnOnce(&mut String) -> T) -> T {
    out.push('"');
    let start = out.len();
    let result = write(out);
    if find(out.as_bytes(), start, *b"\"\\", b' ') == out.len() {
        out.push('"');
    } else {
        let text = out.split_off(start - 1);
        quote(&text[1..], out);
    }
    result
}

pub fn quote(text: &str, out: &mut String) {
    out.push('"');
    let plain = find(text.as_bytes(), 0, *b"\"\\", b' ');
    out.push_str(&text[..plain]);
    for c in text[plain..].chars() {
        match c {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            '\u{8}' => out.push_str("\\b"),
            '\u{c}' => out.push_str("\\f"),
            c if c < ' ' => out.push_str(&format!("\\u{:04X}", c as u32)),
            c => out.push(c),
        }
    }
    out.push('"');
}

/// One step of `$.a['b'][0][*]`.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Step {
    Field(String),
    Index(usize),
    All,
}

/// A path, read once.
#[derive(Debug, Clone)]
pub(crate) struct Path(pub Vec<Step>);

impl Path {
    pub fn parse(text: &str) -> Option<Self> {
        let mut rest = text.strip_prefix('$')?;
        let mut steps = Vec::new();
        while !rest.is_empty() {
            if let Some(after) = rest.strip_prefix('.') {
                let end = after.find(['.', '[']).unwrap_or(after.len());
                let name = &after[..end];
                steps.push(match name {
                    "" | "*" => return None,
                    name => Step::Field(name.trim_start().to_owned()),
                });
                rest = &after[end..];
                continue;
            }
            let inside = rest.strip_prefix('[')?;
            let (step, after) = match inside.chars().next()? {
                quote @ ('\'' | '"') => {
                    let (name, after) = inside[1..].split_once(quote)?;
                    (Step::Field(name.to_owned()), after.strip_prefix(']')?)
                }
                _ => match inside.split_once(']')? {
                    ("*", after) => (Step::All, after),
                    (index, after) => (Step::Index(index.trim().parse().ok()?), after),
                },
            };
            steps.push(step);
            rest = after;
        }
        Some(Self(steps))
    }

    /// The text at the end of the path, as `get_json_object` gives it.
    pub fn find<'a>(&self, tape: &Tape, text: &'a str) -> Option<Cow<'a, str>> {
        if !self.0.contains(&Step::All) {
            return Some(Json::of_tape(tape, text, position(tape, text, 0, &self.0)?)?.copied_text());
        }
        let mut found = Vec::new();
        follow(&Json::of_tape(tape, text, 0)?, &self.0, Output::Raw, &mut found)
            .then(|| found.join(" ").into())
    }
}

/// Where steps without a wildcard lead on the tape.
fn position(tape: &Tape, text: &str, at: usize, steps: &[Step]) -> Option<usize> {
    match steps {
        [] => Some(at),
        [Step::Field(name), rest @ ..] => tape
            .named(text, at, name)
            .filter(|at| tape.nodes[*at].kind != Kind::Null)
            .find_map(|at| position(tape, text, at, rest)),
        [Step::Index(index), rest @ ..] if tape.nodes[at].kind == Kind::Array => {
            position(tape, text, tape.inside(at).nth(*index)?, rest)
        }
        _ => None,
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Output {
    /// A text has no quotes.
    Raw,
    Quoted,
    /// The elements of arrays stand for them.
    Flattened,
}

/// Appends the values that steps lead to, and says whether there were any.
fn follow(json: &Json, steps: &[Step], output: Output, found: &mut Vec<String>) -> bool {
    let each = |values: &[Json], steps: &[Step], output, found: &mut Vec<String>| {
        values.iter().filter(|value| follow(value, steps, output, found)).count()
    };
    match (json, steps) {
        (Json::Text(text), []) if output == Output::Raw => found.push(text.to_string()),
        (Json::List(values), []) if output == Output::Flattened => {
            return each(values, steps, output, found) > 0;
        }
        (_, []) => {
            let mut text = String::new();
            json.write(&mut text);
            found.push(text);
        }
        (Json::Object(fields), [Step::Field(name), rest @ ..]) => {
            let mut named = fields.iter().filter(|(known, value)| known == name && *value != Json::Null);
            return named.any(|(_, value)| follow(value, rest, output, found));
        }
        (Json::List(values), [Step::Index(at), rest @ ..]) => {
            let output = if rest.first() == Some(&Step::All) { Output::Quoted } else { output };
            return values.get(*at).is_some_and(|value| follow(value, rest, output, found));
        }
        (Json::List(values), [Step::All, rest @ ..]) => {
            let (rest, inner, is_array) = match (rest, output) {
                ([Step::All, rest @ ..], _) => (rest, Output::Flattened, true),
                (_, Output::Flattened) => (rest, Output::Flattened, false),
                _ => (rest, Output::Quoted, output == Output::Quoted),
            };
            let mut elements = Vec::new();
            let count = each(values, rest, inner, &mut elements);
            if is_array || count > 1 {
                found.push(format!("[{}]", elements.join(",")));
            } else if count == 1 {
                found.push(elements.join(","));
            }
            return count > 0;
        }
        _ => return false,
    }
    true
}
