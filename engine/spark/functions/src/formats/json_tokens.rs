//! The tokens of broken JSON, one at a time.
//!
//! Spark reads on behind an error in a field, so its rows depend on where the error leaves its parser. This one is
//! left in the same place: behind the character that it did not expect, and inside the same brackets.

use super::tape::{Grammar, is_bare_name, is_name};
use std::ops::Range;

const DEPTH_MAX: usize = 1000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Token {
    StartObject,
    EndObject,
    StartArray,
    EndArray,
    Name,
    Text,
    Null,
    /// A number or a boolean.
    Plain,
}

/// An object or an array that has begun.
struct Scope {
    is_object: bool,
    has_items: bool,
    name: Option<Range<usize>>,
}

/// Each method gives `None` for an error.
pub struct Tokens<'a> {
    text: &'a [u8],
    grammar: Grammar,
    /// The parser of bytes also takes the character behind a word that it does not know.
    is_of_bytes: bool,
    position: usize,
    scopes: Vec<Scope>,
    pub current: Option<Token>,
    /// A member's value is read with its name, up to the first quote of a string.
    value_of_name: Option<Token>,
    value_start: usize,
    is_inside_text: bool,
}

impl<'a> Tokens<'a> {
    pub fn new(text: &'a [u8], grammar: Grammar, is_of_bytes: bool) -> Self {
        Self {
            text,
            grammar,
            is_of_bytes,
            position: 0,
            scopes: Vec::new(),
            current: None,
            value_of_name: None,
            value_start: 0,
            is_inside_text: false,
        }
    }

    /// The name of the member that the current token belongs to, as it is written.
    pub fn name(&self) -> Option<&'a [u8]> {
        let outward = usize::from(matches!(self.current, Some(Token::StartObject | Token::StartArray)));
        self.text.get(self.scopes.iter().nth_back(outward)?.name.clone()?)
    }

    /// Reads the current value to its end, and gives it as it is written.
    pub fn whole_value(&mut self) -> Option<&'a [u8]> {
        let start = self.value_start;
        self.skip_children()?;
        self.finish_text()?;
        self.text.get(start..self.position)
    }

    pub fn skip_children(&mut self) -> Option<()> {
        let mut depth = usize::from(matches!(self.current, Some(Token::StartObject | Token::StartArray)));
        while depth > 0 {
            match self.advance()?? {
                Token::StartObject | Token::StartArray => depth += 1,
                Token::EndObject | Token::EndArray => depth -= 1,
                _ => {}
            }
        }
        Some(())
    }

    /// There is no token at the end of the text, nor behind a name whose value was an error.
    pub fn advance(&mut self) -> Option<Option<Token>> {
        if self.current == Some(Token::Name) {
            let value = self.value_of_name.take();
            return self.enter(value);
        }
        self.finish_text()?;

        if self.scopes.is_empty() && self.text[self.position..].trim_ascii().is_empty() {
            return self.enter(None);
        }
        let mut byte = self.significant()?;
        if matches!(byte, b'}' | b']') {
            self.scopes.pop_if(|scope| scope.is_object == (byte == b'}'))?;
            return self.enter(Some(if byte == b'}' { Token::EndObject } else { Token::EndArray }));
        }
        if self.scopes.last_mut().is_some_and(|scope| std::mem::replace(&mut scope.has_items, true)) {
            (byte == b',').then_some(())?;
            byte = self.significant()?;
        }
        if !self.scopes.last().is_some_and(|scope| scope.is_object) {
            let value = self.value(byte)?;
            return self.enter(Some(value));
        }

        let name = self.member_name(byte)?;
        self.scopes.last_mut()?.name = Some(name);
        self.current = Some(Token::Name);
        (self.significant()? == b':').then_some(())?;
        let first = self.significant()?;
        self.value_of_name = Some(self.value(first)?);
        Some(self.current)
    }

    fn enter(&mut self, token: Option<Token>) -> Option<Option<Token>> {
        if let Some(start @ (Token::StartObject | Token::StartArray)) = token {
            (self.scopes.len() < DEPTH_MAX).then_some(())?;
            self.scopes.push(Scope { is_object: start == Token::StartObject, has_items: false, name: None });
        }
        self.current = token;
        Some(token)
    }

    fn peek(&self) -> Option<u8> {
        self.text.get(self.position).copied()
    }

    /// The first byte of the next character. The parser of characters takes all of it.
    fn take(&mut self) -> Option<u8> {
        let byte = self.peek()?;
        self.position += 1;
        if !self.is_of_bytes && byte >= 0xf0 {
            // In Java such a character is two.
            self.position = self.text.len().min(self.position + 1);
        } else if !self.is_of_bytes && byte >= 0x80 {
            self.skip_while(|byte| byte & 0xc0 == 0x80);
        }
        Some(byte)
    }

    fn skip_while(&mut self, holds: impl Fn(u8) -> bool) -> usize {
        let count = self.text[self.position..].iter().take_while(|byte| holds(**byte)).count();
        self.position += count;
        count
    }

    /// Takes the next character that is neither white space nor a comment.
    fn significant(&mut self) -> Option<u8> {
        loop {
            match self.take()? {
                b' ' | b'\t' | b'\n' | b'\r' => {}
                b'/' if self.grammar.comments => match self.take()? {
                    b'/' => _ = self.skip_while(|byte| !matches!(byte, b'\n' | b'\r')),
                    b'*' => {
                        let end = memchr::memmem::find(&self.text[self.position..], b"*/");
                        self.position = end.map_or(self.text.len(), |end| self.position + end + 2);
                    }
                    _ => return None,
                },
                b'/' | ..b' ' => return None,
                byte => return Some(byte),
            }
        }
    }

    fn member_name(&mut self, first: u8) -> Option<Range<usize>> {
        let start = self.position - 1;
        match first {
            b'"' => self.quoted(first)?,
            b'\'' if self.grammar.single_quotes => self.quoted(first)?,
            _ if self.grammar.unquoted_names && is_bare_name(first) => _ = self.skip_while(is_bare_name),
            _ => return None,
        }
        Some(start..self.position)
    }

    fn finish_text(&mut self) -> Option<()> {
        if std::mem::take(&mut self.is_inside_text) { self.quoted(b'"') } else { Some(()) }
    }

    fn quoted(&mut self, quote: u8) -> Option<()> {
        loop {
            match self.take()? {
                byte if byte == quote => return Some(()),
                b'\\' => match self.take()? {
                    b'u' => (0..4).try_for_each(|_| self.take().filter(u8::is_ascii_hexdigit).map(drop))?,
                    b'"' | b'\\' | b'/' | b'b' | b'f' | b'n' | b'r' | b't' => {}
                    b'\'' if self.grammar.single_quotes => {}
                    _ => {
                        if self.is_of_bytes {
                            self.skip_while(|byte| byte & 0xc0 == 0x80);
                        }
                        self.grammar.any_escape.then_some(())?
                    }
                },
                ..b' ' => self.grammar.control_characters.then_some(())?,
                lead @ 0x80.. if self.is_of_bytes => {
                    let length = Some(lead.leading_ones()).filter(|length| (2..=4).contains(length))?;
                    (1..length).try_for_each(|_| self.take().filter(|byte| byte & 0xc0 == 0x80).map(drop))?;
                }
                _ => {}
            }
        }
    }

    fn value(&mut self, first: u8) -> Option<Token> {
        self.value_start = self.position - 1;
        match first {
            b'"' => self.is_inside_text = true,
            b'\'' if self.grammar.single_quotes => self.quoted(first)?,
            b'{' => return Some(Token::StartObject),
            b'[' => return Some(Token::StartArray),
            b'n' => return self.word(b"ull").map(|()| Token::Null),
            _ => return self.plain(first).map(|()| Token::Plain),
        }
        Some(Token::Text)
    }

    fn plain(&mut self, first: u8) -> Option<()> {
        let rest_of_word: &[u8] = match first {
            b't' => return self.word(b"rue"),
            b'f' => return self.word(b"alse"),
            b'0'..=b'9' => return self.number(first),
            b'N' => b"aN",
            b'I' => b"nfinity",
            b'-' | b'+' => match self.take()? {
                digit @ b'0'..=b'9' if first == b'-' => return self.number(digit),
                b'I' => match self.take()? {
                    b'N' => b"F",
                    b'n' => b"finity",
                    _ => return None,
                },
                _ => return None,
            },
            _ if is_name(first) => return self.unknown_word(),
            _ => return None,
        };
        self.word(rest_of_word).filter(|()| self.grammar.not_numbers)
    }

    fn word(&mut self, rest: &[u8]) -> Option<()> {
        let is_whole = self.text[self.position..].strip_prefix(rest);
        if is_whole.is_none_or(|behind| behind.first().copied().is_some_and(is_name)) {
            return self.unknown_word();
        }
        self.position += rest.len();
        Some(())
    }

    fn unknown_word(&mut self) -> Option<()> {
        self.skip_while(is_name);
        if self.is_of_bytes {
            self.take();
        }
        None
    }

    fn number(&mut self, first: u8) -> Option<()> {
        if first == b'0'
            && !self.grammar.leading_zeros
            && self.peek().is_some_and(|next| next.is_ascii_digit())
        {
            return None;
        }
        self.skip_while(|byte| byte.is_ascii_digit());

        let mut restart = self.position + 1;
        if self.peek() == Some(b'.') {
            self.position += 1;
            self.digits(restart, first)?;
        }
        if matches!(self.peek(), Some(b'e' | b'E')) {
            restart = restart.min(self.position + 1);
            self.position += 1;
            self.position += usize::from(matches!(self.peek(), Some(b'+' | b'-')));
            self.digits(restart, first)?;
        }
        Some(())
    }

    /// One at least. If there is none, the parser of characters goes back to `restart`, unless the number began
    /// with a zero.
    fn digits(&mut self, restart: usize, first: u8) -> Option<()> {
        if self.skip_while(|byte| byte.is_ascii_digit()) > 0 {
            return Some(());
        }
        match self.is_of_bytes || first == b'0' {
            true => _ = self.take(),
            false => self.position = restart,
        }
        None
    }
}
