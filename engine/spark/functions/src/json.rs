//! JSON as Spark reads it: fields in their order, numbers with the digits that they had, single quotes allowed.

use crate::formats::tape::{Grammar, Kind, Tape};

/// A value.
#[derive(Debug, Clone, PartialEq)]
pub enum Json {
    Null,
    Boolean(bool),
    /// As it was written.
    Number(String),
    Text(String),
    List(Vec<Json>),
    Object(Vec<(String, Json)>),
}

/// Deeper values are refused, as they would need stack in proportion.
const DEPTH_MAX: usize = 500;

impl Json {
    /// The one value that a text holds.
    pub fn parse(text: &str) -> Option<Self> {
        let (value, rest) = Self::parse_first(text, Grammar::DEFAULT)?;
        rest.trim_start().is_empty().then_some(value)
    }

    /// The first value in a text, and what follows.
    pub fn parse_first(text: &str, grammar: Grammar) -> Option<(Self, &str)> {
        let mut tape = Tape::default();
        let end = tape.read(text.as_bytes(), 0, grammar)?;
        Some((Self::of_tape(&tape, text.as_bytes(), 0, 0)?, text.get(end..)?))
    }

    fn of_tape(tape: &Tape, text: &[u8], at: usize, depth: usize) -> Option<Self> {
        if depth > DEPTH_MAX {
            return None;
        }
        let content = |at| tape.text(text, at).into_owned();
        let inner = |at| Self::of_tape(tape, text, at, depth + 1);
        Some(match tape.nodes.get(at)?.kind {
            Kind::Null => Self::Null,
            Kind::True => Self::Boolean(true),
            Kind::False => Self::Boolean(false),
            Kind::Number => Self::Number(content(at)),
            Kind::NotNumber | Kind::Text { .. } => Self::Text(content(at)),
            Kind::Array => {
                let mut values = Vec::new();
                for value in tape.inside(at) {
                    values.push(inner(value)?);
                }
                Self::List(values)
            }
            Kind::Object => {
                let (mut members, mut fields) = (tape.inside(at), Vec::new());
                while let (Some(name), Some(value)) = (members.next(), members.next()) {
                    fields.push((content(name), inner(value)?));
                }
                Self::Object(fields)
            }
        })
    }

    /// Writes numbers as Spark's functions do where they copy JSON: `1.50` becomes `1.5`. Its file reader keeps the digits.
    pub fn normalize_numbers(&mut self) {
        match self {
            Self::Number(digits) if digits.contains(['.', 'e', 'E']) => {
                if let Some(value) = digits.parse::<f64>().ok().filter(|value| value.is_finite()) {
                    digits.clear();
                    crate::text::number::double(value, digits);
                }
            }
            Self::Number(digits) => {
                if let Ok(value) = digits.parse::<i64>() {
                    *digits = value.to_string();
                }
            }
            Self::List(values) => values.iter_mut().for_each(Self::normalize_numbers),
            Self::Object(fields) => fields.iter_mut().for_each(|(_, value)| value.normalize_numbers()),
            Self::Null | Self::Boolean(_) | Self::Text(_) => {}
        }
    }

    pub fn write(&self, out: &mut String) {
        match self {
            Self::Null => out.push_str("null"),
            Self::Boolean(value) => out.push_str(if *value { "true" } else { "false" }),
            Self::Number(text) => out.push_str(text),
            Self::Text(text) => quote(text, out),
            Self::List(values) => {
                out.push('[');
                for (at, value) in values.iter().enumerate() {
                    out.push_str(if at == 0 { "" } else { "," });
                    value.write(out);
                }
                out.push(']');
            }
            Self::Object(fields) => {
                out.push('{');
                for (at, (name, value)) in fields.iter().enumerate() {
                    out.push_str(if at == 0 { "" } else { "," });
                    quote(name, out);
                    out.push(':');
                    value.write(out);
                }
                out.push('}');
            }
        }
    }

    /// A text as it is, anything else as JSON.
    pub fn plain(&self) -> String {
        if let Self::Text(text) = self {
            return text.clone();
        }
        let mut out = String::new();
        self.write(&mut out);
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

pub(crate) fn quote(text: &str, out: &mut String) {
    out.push('"');
    for c in text.chars() {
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
                    "" => return None,
                    "*" => Step::All,
                    name => Step::Field(name.to_owned()),
                });
                rest = &after[end..];
                continue;
            }
            let (inner, after) = rest.strip_prefix('[')?.split_once(']')?;
            steps.push(match inner {
                "*" => Step::All,
                inner if inner.starts_with(['\'', '"']) => {
                    Step::Field(inner.trim_matches(['\'', '"']).to_owned())
                }
                inner => Step::Index(inner.parse().ok()?),
            });
            rest = after;
        }
        Some(Self(steps))
    }

    /// The text at the end of the path; nothing where there is none, or a null.
    pub fn find(&self, json: &Json) -> Option<String> {
        let mut found = vec![json];
        for step in &self.0 {
            found = found
                .into_iter()
                .flat_map(|json| match (step, json) {
                    (Step::Field(name), Json::Object(_)) => Vec::from_iter(json.field(name)),
                    // A name behind an array asks each of its elements.
                    (Step::Field(name), Json::List(values)) if self.0.contains(&Step::All) => {
                        values.iter().filter_map(|value| value.field(name)).collect()
                    }
                    (Step::Index(at), Json::List(values)) => Vec::from_iter(values.get(*at)),
                    (Step::All, Json::List(values)) => values.iter().collect(),
                    (Step::All, Json::Object(fields)) => fields.iter().map(|(_, value)| value).collect(),
                    _ => Vec::new(),
                })
                .collect();
        }
        let many = self.0.contains(&Step::All);
        let mut json = match found.as_slice() {
            [] | [Json::Null] => return None,
            [one] => (*one).clone(),
            several => Json::List(several.iter().map(|json| (*json).clone()).collect()),
        };
        json.normalize_numbers();
        let mut out = String::new();
        match json {
            Json::Text(text) if !many => out = text,
            json => json.write(&mut out),
        }
        Some(out)
    }
}
