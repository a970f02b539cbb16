//! JSON as Spark reads it: fields in their order, numbers with the digits that they had, single quotes allowed.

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

struct Reader<'a> {
    text: &'a str,
    depth: usize,
    bare_names: bool,
}

impl Json {
    /// The one value that a text holds.
    pub fn parse(text: &str) -> Option<Self> {
        let (value, rest) = Self::parse_first(text)?;
        rest.trim_start().is_empty().then_some(value)
    }

    /// The first value in a text, and what follows.
    pub fn parse_first(text: &str) -> Option<(Self, &str)> {
        Self::parse_with(text, false)
    }

    /// With `bare_names`, those of fields need no quotes.
    pub fn parse_with(text: &str, bare_names: bool) -> Option<(Self, &str)> {
        let mut reader = Reader { text, depth: 0, bare_names };
        let value = reader.value()?;
        Some((value, reader.text))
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

impl Reader<'_> {
    fn take(&mut self, token: char) -> bool {
        let rest = self.text.trim_start();
        let found = rest.strip_prefix(token);
        self.text = found.unwrap_or(rest);
        found.is_some()
    }

    fn value(&mut self) -> Option<Json> {
        if self.depth > DEPTH_MAX {
            return None;
        }
        self.depth += 1;
        let value = match () {
            () if self.take('{') => self.object(),
            () if self.take('[') => self.list(),
            () if self.take('"') => self.text('"').map(Json::Text),
            () if self.take('\'') => self.text('\'').map(Json::Text),
            () => self.word(),
        };
        self.depth -= 1;
        value
    }

    fn object(&mut self) -> Option<Json> {
        let mut fields = Vec::new();
        if self.take('}') {
            return Some(Json::Object(fields));
        }
        loop {
            let name = match () {
                () if self.take('"') => self.text('"')?,
                () if self.take('\'') => self.text('\'')?,
                () if self.bare_names => {
                    let end = self
                        .text
                        .find(|c: char| !c.is_alphanumeric() && !"_$@#*+-".contains(c))
                        .filter(|end| *end > 0)?;
                    let (name, rest) = self.text.split_at(end);
                    self.text = rest;
                    name.to_owned()
                }
                () => return None,
            };
            if !self.take(':') {
                return None;
            }
            fields.push((name, self.value()?));
            if self.take('}') {
                return Some(Json::Object(fields));
            }
            if !self.take(',') {
                return None;
            }
        }
    }

    fn list(&mut self) -> Option<Json> {
        let mut values = Vec::new();
        if self.take(']') {
            return Some(Json::List(values));
        }
        loop {
            values.push(self.value()?);
            if self.take(']') {
                return Some(Json::List(values));
            }
            if !self.take(',') {
                return None;
            }
        }
    }

    fn text(&mut self, quote: char) -> Option<String> {
        let mut out = String::new();
        loop {
            let end = self.text.find([quote, '\\'])?;
            let (part, rest) = self.text.split_at(end);
            if part.contains(|c: char| c < ' ') {
                return None;
            }
            out.push_str(part);
            let mut letters = rest.chars();
            if letters.next()? == quote {
                self.text = letters.as_str();
                return Some(out);
            }
            let escaped = letters.next()?;
            self.text = letters.as_str();
            out.push(match escaped {
                'n' => '\n',
                'r' => '\r',
                't' => '\t',
                'b' => '\u{8}',
                'f' => '\u{c}',
                '"' | '\\' | '/' | '\'' => escaped,
                'u' => self.code()?,
                _ => return None,
            });
        }
    }

    /// `0041`, or a pair of surrogates.
    fn code(&mut self) -> Option<char> {
        let mut unit = || {
            let digits = self.text.get(..4)?;
            self.text = &self.text[4..];
            u16::from_str_radix(digits, 16).ok()
        };
        let first = unit()?;
        if !(0xd800..0xdc00).contains(&first) {
            return char::from_u32(first.into());
        }
        self.text = self.text.strip_prefix("\\u")?;
        let mut unit = || {
            let digits = self.text.get(..4)?;
            self.text = &self.text[4..];
            u16::from_str_radix(digits, 16).ok()
        };
        let second = unit()?;
        char::decode_utf16([first, second]).next()?.ok()
    }

    fn word(&mut self) -> Option<Json> {
        let end = self
            .text
            .find(|c: char| !(c.is_ascii_alphanumeric() || "+-.".contains(c)))
            .unwrap_or(self.text.len());
        let (word, rest) = self.text.split_at(end);
        self.text = rest;
        match word {
            "null" => Some(Json::Null),
            "true" => Some(Json::Boolean(true)),
            "false" => Some(Json::Boolean(false)),
            "NaN" | "Infinity" | "-Infinity" | "+Infinity" | "INF" | "-INF" | "+INF" => {
                Some(Json::Text(word.to_owned()))
            }
            _ => is_number(word).then(|| Json::Number(word.to_owned())),
        }
    }
}

/// Digits as JSON has them: no zeros in front, digits on both sides of the point.
fn is_number(word: &str) -> bool {
    let unsigned = word.strip_prefix('-').unwrap_or(word);
    let (mantissa, exponent) = match unsigned.split_once(['e', 'E']) {
        Some((mantissa, exponent)) => (mantissa, exponent.strip_prefix(['+', '-']).unwrap_or(exponent)),
        None => (unsigned, "0"),
    };
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, "0"));
    let digits = |text: &str| !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
    digits(whole) && digits(fraction) && digits(exponent) && (whole.len() == 1 || !whole.starts_with('0'))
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
        let mut out = String::new();
        match found.as_slice() {
            [] | [Json::Null] => return None,
            [one] if many => one.write(&mut out),
            [one] => out = one.plain(),
            several => Json::List(several.iter().map(|json| (*json).clone()).collect()).write(&mut out),
        }
        Some(out)
    }
}
