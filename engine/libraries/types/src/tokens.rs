//! Tokens of Spark's SQL, which its schemas are written in, too.

use crate::Condition;
use crate::syntax::fault;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A name without quotes, or a keyword: Spark reserves next to none. It may begin with a digit.
    Word,
    /// `` `a b` ``
    Quoted,
    /// `'text'`, `r'text'`
    Text,
    /// `"text"`
    DoubleText,
    /// Digits alone.
    Integer,
    /// `1.5`, `1e3`, `3L`, `1.5BD`
    Number,
    Symbol,
    /// `SELECT /*+ BROADCAST(t) */`
    HintStart,
    HintEnd,
    End,
}

/// A piece of the text, by its bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Token {
    pub kind: Kind,
    pub start: usize,
    pub end: usize,
}

/// The longest first. Brackets of types close one by one, so `>>` is two tokens here.
const SYMBOLS: [&str; 39] = [
    "<=>", "==", "<>", "!=", "<=", ">=", "!<", "!>", "||", "->", "=>", "::", "|>", "<<", ":=", "(", ")", ",",
    ".", "[", "]", "{", "}", ":", ";", "=", "<", ">", "+", "-", "*", "/", "%", "~", "&", "|", "^", "?", "!",
];

/// The end of the comment, quotation or word that begins at `at`, else of one character.
pub fn skip(text: &str, at: usize) -> Result<usize, Condition> {
    let rest = text.get(at..).unwrap_or_default();
    match rest.chars().next() {
        _ if rest.starts_with("--") => Ok(line_comment(text, at)),
        _ if rest.starts_with("/*") => block_comment(text, at),
        Some(quote @ ('\'' | '"' | '`')) => quoted(text, at, quote, quote != '`'),
        Some('r' | 'R') if let Some(quote @ ('\'' | '"')) = rest[1..].chars().next() => raw(text, at, quote),
        Some(letter) if is_word(letter) => Ok(text.len() - rest.trim_start_matches(is_word).len()),
        Some(other) => Ok(at + other.len_utf8()),
        None => Ok(at + 1),
    }
}

/// All tokens of `text`, and one of kind `End`.
pub fn tokens(text: &str) -> Result<Vec<Token>, Condition> {
    let mut found = Vec::with_capacity(text.len() / 4 + 1);
    let mut at = 0;
    while let Some(next) = text.get(at..).and_then(|rest| rest.chars().next()) {
        if next.is_whitespace() || next == '\u{feff}' {
            at += next.len_utf8();
            continue;
        }
        if text[at..].starts_with("--") {
            at = line_comment(text, at);
            continue;
        }
        if text[at..].starts_with("/*") && !text[at..].starts_with("/*+") {
            at = block_comment(text, at)?;
            continue;
        }
        let (kind, end) = token(text, at, next)?;
        found.push(Token { kind, start: at, end });
        at = end;
    }
    found.push(Token { kind: Kind::End, start: text.len(), end: text.len() });
    Ok(found)
}

fn token(text: &str, at: usize, next: char) -> Result<(Kind, usize), Condition> {
    let rest = &text[at..];
    match next {
        '\'' => return Ok((Kind::Text, quoted(text, at, '\'', true)?)),
        '"' => return Ok((Kind::DoubleText, quoted(text, at, '"', true)?)),
        '`' => return Ok((Kind::Quoted, quoted(text, at, '`', false)?)),
        'r' | 'R' if rest[1..].starts_with('\'') => return Ok((Kind::Text, raw(text, at, '\'')?)),
        'r' | 'R' if rest[1..].starts_with('"') => return Ok((Kind::DoubleText, raw(text, at, '"')?)),
        _ => {}
    }
    if let Some((kind, length)) = number(rest) {
        return Ok((kind, at + length));
    }
    let word = rest.len() - rest.trim_start_matches(is_word).len();
    if word > 0 {
        // `s3://bucket/key` after IMPORT or as a name of a file is one word, too.
        let all_letters = rest[..word].chars().all(char::is_alphabetic);
        if all_letters && rest[word..].starts_with("://") {
            let path = &rest[word + 3..];
            let length = path.len() - path.trim_start_matches(|c| is_word(c) || "/-.?=&#%".contains(c)).len();
            if length > 0 {
                return Ok((Kind::Word, at + word + 3 + length));
            }
        }
        return Ok((Kind::Word, at + word));
    }
    if rest.starts_with("/*+") {
        return Ok((Kind::HintStart, at + 3));
    }
    if rest.starts_with("*/") {
        return Ok((Kind::HintEnd, at + 2));
    }
    match SYMBOLS.iter().find(|symbol| rest.starts_with(**symbol)) {
        Some(symbol) => Ok((Kind::Symbol, at + symbol.len())),
        None => Err(fault(text, at, at + next.len_utf8(), "")),
    }
}

pub(crate) fn is_word(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

/// A number and its length; none when it goes on as a name (`1a`, `2024_sales`).
fn number(rest: &str) -> Option<(Kind, usize)> {
    let digits = |from: usize| rest[from..].bytes().take_while(u8::is_ascii_digit).count();
    let whole = digits(0);
    let mut end = whole;
    let mut integer = true;
    if rest[end..].starts_with('.') {
        let fraction = digits(end + 1);
        if whole + fraction == 0 {
            return None;
        }
        end += 1 + fraction;
        integer = false;
    } else if whole == 0 {
        return None;
    }
    let mut plain = integer;
    if rest[end..].starts_with(['e', 'E']) {
        let sign = usize::from(rest[end + 1..].starts_with(['+', '-']));
        let exponent = digits(end + 1 + sign);
        if exponent > 0 {
            end += 1 + sign + exponent;
            plain = false;
        }
    }
    let suffix = &rest[end..];
    let letters = suffix.len() - suffix.trim_start_matches(is_word).len();
    let known = match suffix[..letters].to_ascii_uppercase().as_str() {
        "" => true,
        "L" | "S" | "Y" => plain,
        "F" | "D" | "BD" => true,
        _ => false,
    };
    match (known, integer) {
        (true, _) if letters == 0 && plain => Some((Kind::Integer, end)),
        (true, _) => Some((Kind::Number, end + letters)),
        // `t.1a` and `1.a`: digits, a dot and a name.
        (false, false) if whole > 0 => Some((Kind::Integer, whole)),
        (false, _) => None,
    }
}

fn line_comment(text: &str, at: usize) -> usize {
    let mut from = at;
    loop {
        match text[from..].find('\n') {
            None => return text.len(),
            // A backslash takes the next line into the comment.
            Some(length) if text[..from + length].ends_with('\\') => from += length + 1,
            Some(length) => return from + length + 1,
        }
    }
}

fn block_comment(text: &str, at: usize) -> Result<usize, Condition> {
    let bytes = text.as_bytes();
    let (mut depth, mut i) = (0usize, at);
    while i + 1 < bytes.len() {
        match (bytes[i], bytes[i + 1]) {
            (b'/', b'*') => (depth, i) = (depth + 1, i + 2),
            (b'*', b'/') => {
                (depth, i) = (depth - 1, i + 2);
                if depth == 0 {
                    return Ok(i);
                }
            }
            _ => i += 1,
        }
    }
    Err(Condition::new(
        "UNCLOSED_BRACKETED_COMMENT",
        "42601",
        "A comment that begins with /* is not closed. Add */ at its end.",
    ))
}

/// The end of a text in quotes, which stands for itself when doubled.
fn quoted(text: &str, at: usize, quote: char, escapes: bool) -> Result<usize, Condition> {
    let mut letters = text[at + 1..].char_indices().peekable();
    while let Some((i, c)) = letters.next() {
        if c == '\\' && escapes {
            letters.next();
        } else if c == quote {
            if letters.peek().is_some_and(|(_, next)| *next == quote) {
                letters.next();
            } else {
                return Ok(at + 1 + i + 1);
            }
        }
    }
    Err(fault(text, at, at + 1, "the quotation is not closed"))
}

fn raw(text: &str, at: usize, quote: char) -> Result<usize, Condition> {
    match text[at + 2..].find(quote) {
        Some(length) => Ok(at + 2 + length + 1),
        None => Err(fault(text, at, at + 2, "the quotation is not closed")),
    }
}

/// What a text in quotes says: `'it''s'`, `'it\'s'`, `r'\d'`.
pub fn unescape(quoted: &str) -> String {
    unescape_with(quoted, DoubledQuote::IsOne)
}

/// What `''` means inside a string.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum DoubledQuote {
    IsOne,
    /// Before Spark 4.1 it ends one string and begins the next.
    JoinsStrings,
}

pub(crate) fn unescape_with(quoted: &str, doubled: DoubledQuote) -> String {
    if quoted.starts_with(['r', 'R']) {
        return quoted.get(2..quoted.len() - 1).unwrap_or_default().to_owned();
    }
    let Some(quote) = quoted.chars().next() else { return String::new() };
    let inner = quoted.get(1..quoted.len() - 1).unwrap_or_default();
    if !inner.contains(['\\', quote]) {
        return inner.to_owned();
    }
    let mut said = String::with_capacity(inner.len());
    let mut rest = inner;
    while let Some(c) = rest.chars().next() {
        rest = &rest[c.len_utf8()..];
        if c == quote {
            rest = &rest[quote.len_utf8()..];
            if doubled == DoubledQuote::JoinsStrings {
                continue;
            }
        } else if c == '\\' && quote != '`' {
            let (meant, length) = escape(rest);
            said.push_str(&meant);
            rest = &rest[length..];
            continue;
        }
        said.push(c);
    }
    said
}

/// What stands for the text behind a backslash, and how long that is.
fn escape(rest: &str) -> (String, usize) {
    let code = |digits: usize, radix: u32, from: usize| {
        let text = rest.get(from..from + digits)?;
        text.bytes().all(|b| b.is_ascii_alphanumeric()).then(|| u32::from_str_radix(text, radix).ok())?
    };
    let Some(c) = rest.chars().next() else { return (String::new(), 0) };
    if ('0'..='3').contains(&c)
        && let Some(meant) = code(3, 8, 0).and_then(char::from_u32)
    {
        return (meant.into(), 3);
    }
    for (letter, digits) in [('u', 4), ('U', 8)] {
        if c == letter
            && let Some(unit) = code(digits, 16, 1)
        {
            return unicode(rest, unit, digits + 1);
        }
    }
    let meant = match c {
        '0' => '\0',
        'b' => '\u{8}',
        'n' => '\n',
        'r' => '\r',
        't' => '\t',
        'Z' => '\u{1a}',
        // Patterns of LIKE keep these two.
        '%' | '_' => return (format!("\\{c}"), 1),
        other => other,
    };
    (meant.into(), c.len_utf8())
}

/// A character by its number; above U+FFFF it may come as two halves, `\uD83D\uDE00`.
fn unicode(rest: &str, unit: u32, length: usize) -> (String, usize) {
    if let Some(c) = char::from_u32(unit) {
        return (c.into(), length);
    }
    let second = rest[length..].strip_prefix("\\u").and_then(|next| next.get(..4));
    if let (Ok(high), Some(Ok(low))) =
        (u16::try_from(unit), second.map(|digits| u16::from_str_radix(digits, 16)))
        && let Ok(pair) = String::from_utf16(&[high, low])
    {
        return (pair, length + 6);
    }
    (char::REPLACEMENT_CHARACTER.into(), length)
}
