//! XML as a sequence of tags and texts. As for Spark, a namespace's prefix is part of a name.
//!
//! Spark reads on behind an error in an element, so its rows depend on where the error leaves its parser. This one is
//! left in the same place: behind the character that it did not expect, and inside the same elements.

use std::borrow::Cow;

/// Deeper documents are refused: each level takes stack.
const DEPTH_MAX: usize = 500;

pub(crate) type Attributes<'a> = Vec<(&'a str, Cow<'a, str>)>;

#[derive(Debug, Clone)]
pub(crate) enum Event<'a> {
    Start(&'a str, Attributes<'a>),
    Text(Cow<'a, str>),
    End(&'a str),
}

/// The elements that are open. It outlasts a part of a file.
#[derive(Debug, Clone, Default)]
pub(crate) struct Nesting {
    /// Each with a blank before it.
    names: String,
    depth: usize,
    has_root: bool,
}

/// Each method gives `None` for an error, and at the end of the text.
pub(crate) struct Events<'a> {
    text: &'a str,
    pub position: usize,
    pub nesting: Nesting,
    /// Whether it has tried to read beyond the text.
    pub is_exhausted: bool,
    peeked: Option<Event<'a>>,
    /// The element whose start has ended with a slash.
    empty: Option<&'a str>,
    /// The last text has ended in an error, which comes next.
    has_failed: bool,
    /// Each error right behind an end tag closes a further element.
    is_behind_end: bool,
}

fn is_space(letter: char) -> bool {
    matches!(letter, ' ' | '\t' | '\n' | '\r')
}

fn starts_name(letter: char) -> bool {
    letter.is_ascii_alphabetic()
        || matches!(letter, '_' | ':')
        || letter >= 'À' && letter.is_alphabetic()
        || letter > '\u{ffff}'
}

fn is_in_name(letter: char) -> bool {
    starts_name(letter)
        || letter.is_ascii_digit()
        || matches!(letter, '-' | '.' | '·' | '\u{300}'..='\u{1fff}')
}

impl<'a> Events<'a> {
    pub fn new(text: &'a str, nesting: Nesting) -> Self {
        Self {
            text,
            position: 0,
            nesting,
            is_exhausted: false,
            peeked: None,
            empty: None,
            has_failed: false,
            is_behind_end: false,
        }
    }

    /// Whether no event has been read ahead, so that another parser can go on from here.
    pub fn is_settled(&self) -> bool {
        self.peeked.is_none() && self.empty.is_none() && !self.has_failed
    }

    pub fn peek(&mut self) -> Option<&Event<'a>> {
        if self.peeked.is_none() {
            self.peeked = Some(self.read()?);
        }
        self.peeked.as_ref()
    }

    pub fn advance(&mut self) -> Option<Event<'a>> {
        self.peeked.take().or_else(|| self.read())
    }

    fn rest(&self) -> &'a str {
        &self.text[self.position..]
    }

    fn take(&mut self) -> Option<char> {
        let letter = self.rest().chars().next();
        self.is_exhausted |= letter.is_none();
        self.position += letter?.len_utf8();
        letter
    }

    fn take_while(&mut self, holds: impl Fn(char) -> bool) -> &'a str {
        let rest = self.rest();
        let end = rest.find(|letter| !holds(letter)).unwrap_or(rest.len());
        self.is_exhausted |= end == rest.len();
        self.position += end;
        &rest[..end]
    }

    fn take_until(&mut self, end: &str) -> Option<&'a str> {
        let found = self.rest().split_once(end).map(|(before, _)| before);
        self.is_exhausted |= found.is_none();
        self.position = found.map_or(self.text.len(), |before| self.position + before.len() + end.len());
        found
    }

    fn behind_spaces(&mut self) -> Option<char> {
        self.take_while(is_space);
        self.take()
    }

    /// `first` has been taken.
    fn name(&mut self, first: char) -> Option<&'a str> {
        let start = self.position - first.len_utf8();
        starts_name(first).then(|| self.take_while(is_in_name))?;
        Some(&self.text[start..self.position])
    }

    fn read(&mut self) -> Option<Event<'a>> {
        if std::mem::take(&mut self.has_failed) {
            return None;
        }

        let event = self.token();
        match &event {
            Some(event) => self.is_behind_end = matches!(event, Event::End(_)),
            None if self.is_behind_end
                && let Some(at) = self.nesting.names.rfind(' ') =>
            {
                self.nesting.names.truncate(at);
                self.nesting.depth -= 1;
            }
            None => {}
        }
        event
    }

    fn token(&mut self) -> Option<Event<'a>> {
        if let Some(name) = self.empty.take() {
            return self.close(name);
        }
        loop {
            if self.nesting.depth == 0 {
                self.take_while(is_space);
            } else if !self.rest().starts_with('<') || self.rest().starts_with("<![CDATA[") {
                return self.characters().map(Event::Text);
            }

            (self.take()? == '<').then_some(())?;
            match self.take()? {
                '?' => _ = self.take_until("?>")?,
                '!' => self.comment_or_doctype()?,
                '/' => return self.end_tag(),
                first => return self.start_tag(first),
            }
            self.is_behind_end = false;
        }
    }

    fn comment_or_doctype(&mut self) -> Option<()> {
        match self.take()? {
            '-' if self.take()? == '-' => {
                self.take_until("--").and_then(|_| self.take())?.eq(&'>').then_some(())
            }
            'D' if !self.nesting.has_root => {
                self.take_while(|letter| !matches!(letter, '[' | '>'));
                if self.take()? == '[' {
                    self.take_until("]")?;
                    self.take_until(">")?;
                }
                Some(())
            }
            _ => None,
        }
    }

    fn start_tag(&mut self, first: char) -> Option<Event<'a>> {
        let name = self.name(first)?;
        let Nesting { names, depth, has_root } = &mut self.nesting;
        (*depth < DEPTH_MAX && (*depth > 0 || !*has_root)).then_some(())?;
        names.extend([" ", name]);
        (*depth, *has_root) = (*depth + 1, true);

        let mut attributes = Attributes::new();
        loop {
            let is_apart = !self.take_while(is_space).is_empty();
            match self.take()? {
                '>' => break,
                '/' => {
                    (self.take()? == '>').then_some(())?;
                    self.empty = Some(name);
                    break;
                }
                first if is_apart => attributes.push((self.name(first)?, self.attribute_value()?)),
                _ => return None,
            }
        }
        let is_repeated = |at: usize| attributes[..at].iter().any(|(name, _)| *name == attributes[at].0);
        let is_sound = !(0..attributes.len()).any(is_repeated);
        is_sound.then_some(Event::Start(name, attributes))
    }

    fn attribute_value(&mut self) -> Option<Cow<'a, str>> {
        (self.behind_spaces()? == '=').then_some(())?;
        let quote = self.behind_spaces().filter(|quote| matches!(quote, '"' | '\''))?;
        let is_plain = |letter| letter >= ' ' && !matches!(letter, '<' | '&') && letter != quote;

        let mut value = Cow::Borrowed(self.take_while(is_plain));
        loop {
            let letter = match self.take()? {
                end if end == quote => return Some(value),
                '&' => self.reference()?,
                '\r' => self.line_break(' '),
                '\n' | '\t' => ' ',
                _ => return None,
            };
            value.to_mut().push(letter);
            value.to_mut().push_str(self.take_while(is_plain));
        }
    }

    /// A carriage return has been taken.
    fn line_break(&mut self, meaning: char) -> char {
        self.position += usize::from(self.rest().starts_with('\n'));
        meaning
    }

    fn end_tag(&mut self) -> Option<Event<'a>> {
        let first = self.take()?;
        let name = self.name(first)?;
        (self.nesting.names.rsplit_once(' ')?.1 == name && self.behind_spaces()? == '>').then_some(())?;
        self.close(name)
    }

    fn close(&mut self, name: &'a str) -> Option<Event<'a>> {
        self.nesting.names.truncate(self.nesting.names.len().checked_sub(name.len() + 1)?);
        self.nesting.depth -= 1;
        Some(Event::End(name))
    }

    /// Text and CDATA, up to the next tag or comment.
    fn characters(&mut self) -> Option<Cow<'a, str>> {
        let is_plain =
            |letter| (letter >= ' ' || matches!(letter, '\n' | '\t')) && !matches!(letter, '<' | '&' | ']');
        let mut text = Cow::Borrowed(self.take_while(is_plain));
        loop {
            self.is_behind_end &= text.is_empty();
            if self.rest().starts_with("<![CDATA[") {
                self.position += "<![CDATA[".len();
                let (start, data) = (self.position, self.take_until("]]>")?);
                if let Some(at) = data.find(|letter| letter < ' ' && !is_space(letter)) {
                    self.position = start + at + 1;
                    return None;
                }
                text.to_mut().push_str(&data.replace("\r\n", "\n").replace('\r', "\n"));
            } else if self.rest().starts_with('<') {
                // What is cut off may yet be CDATA.
                self.is_exhausted |= "<![CDATA[".starts_with(self.rest());
                return Some(text);
            } else {
                let letter = match self.take()? {
                    '&' => self.reference()?,
                    '\r' => self.line_break('\n'),
                    ']' if !self.rest().starts_with("]>") => ']',
                    ']' => return self.take_until(">").and_then(|_| self.before_error(text + "]]")),
                    _ => return self.before_error(text),
                };
                text.to_mut().push(letter);
            }
            let plain = self.take_while(is_plain);
            text.to_mut().push_str(plain);
        }
    }

    fn before_error(&mut self, text: Cow<'a, str>) -> Option<Cow<'a, str>> {
        self.has_failed = !text.is_empty();
        self.has_failed.then_some(text)
    }

    /// An ampersand has been taken. Only the predefined entities are known.
    fn reference(&mut self) -> Option<char> {
        let letter = match self.take()? {
            '#' => {
                let radix = if self.rest().starts_with('x') { self.take().map(|_| 16)? } else { 10 };
                let code = u32::from_str_radix(self.take_while(|digit| digit.is_digit(radix)), radix).ok();
                code.and_then(char::from_u32).filter(|letter| *letter >= ' ' || is_space(*letter))
            }
            first => {
                let name = self.name(first)?;
                let known = [("lt", '<'), ("gt", '>'), ("amp", '&'), ("quot", '"'), ("apos", '\'')];
                known.iter().find(|(own, _)| *own == name).map(|(_, letter)| *letter)
            }
        };
        (self.take()? == ';').then_some(letter)?
    }
}
