//! What all parts of the parser share: the place in the text, and what names mean there.

use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut};

use firesteel_spark_tree::syntax::Reader;
use firesteel_spark_tree::tokens::Kind;
use firesteel_spark_tree::{Condition, Expression};

use crate::Arguments;
use crate::brackets::{Brackets, begins_query, ends};
use crate::window::WindowDefinition;

type Result<T> = std::result::Result<T, Condition>;

/// What later reads the tree goes down as many levels.
const LINKS_MAX: usize = 3_000;

pub(crate) struct Parser<'a> {
    reader: Reader<'a>,
    pub arguments: &'a Arguments,
    /// The first `IDENTIFIER(…)` that only the session can evaluate: its offset and its argument.
    pub deferred: Option<(usize, Expression)>,
    /// How many `?` were read.
    positional: usize,
    /// Parameters of the lambdas around.
    pub lambdas: Vec<String>,
    /// What `WINDOW` defines in the query around.
    pub windows: Vec<(String, WindowDefinition)>,
    /// How many `CASE` expressions around still lack their `END`.
    pub open_cases: usize,
    /// How many of them have this place between `CASE` and their first `WHEN`.
    pub open_subjects: usize,
    /// The functions that are called by name, by the offsets of their arguments.
    pub calls: BTreeMap<usize, String>,
    brackets: Brackets,
}

impl<'a> Deref for Parser<'a> {
    type Target = Reader<'a>;

    fn deref(&self) -> &Self::Target {
        &self.reader
    }
}

impl DerefMut for Parser<'_> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.reader
    }
}

impl<'a> Parser<'a> {
    pub fn new(text: &'a str, arguments: &'a Arguments) -> Result<Self> {
        let reader = Reader::new(text)?.with_conf(&arguments.conf);
        let brackets = Brackets::new(&reader);
        Ok(Self {
            reader,
            arguments,
            deferred: None,
            positional: 0,
            lambdas: Vec::new(),
            windows: Vec::new(),
            open_cases: 0,
            open_subjects: 0,
            calls: BTreeMap::new(),
            brackets,
        })
    }

    /// Reads something that may hold its like.
    pub fn nested<T>(&mut self, read: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        self.enter()?;
        let read = read(self);
        self.leave();
        read
    }

    /// Things in a row that stand in each other in the tree, as `a + b + c` does.
    pub fn linked(&self, links: usize) -> Result<()> {
        if links < LINKS_MAX { Ok(()) } else { Err(self.too_deep()) }
    }

    /// Items with commas between them.
    pub fn items<T>(&mut self, mut item: impl FnMut(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        let mut items = vec![item(self)?];
        while self.take(",") {
            items.push(item(self)?);
        }
        Ok(items)
    }

    /// `(a, b)`
    pub fn in_brackets<T>(&mut self, read: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        self.expect("(")?;
        let read = read(self)?;
        self.expect(")")?;
        Ok(read)
    }

    /// How far behind the next token, an opening bracket, the one is that closes it.
    pub fn closes_at(&self, n: usize) -> usize {
        self.brackets.closing(self.position() + n).saturating_sub(self.position())
    }

    /// Whether a query begins `n` tokens behind the next one.
    pub fn sees_query_at(&self, n: usize) -> bool {
        self.brackets.opens_query(self.position() + n) || begins_query(self, n)
    }

    /// Whether nothing that belongs to the token before comes next: such a keyword is a name.
    pub fn ends_at(&self, n: usize) -> bool {
        ends(self, n)
    }

    /// Reads something, and gives its text as it is written.
    pub fn with_text<T>(&mut self, read: impl FnOnce(&mut Self) -> Result<T>) -> Result<(T, String)> {
        let start = self.token().start;
        let read = read(self)?;
        let next = self.position();
        self.back_to(next.saturating_sub(1));
        let end = self.token().end;
        self.back_to(next);
        Ok((read, self.text().get(start..end).unwrap_or_default().to_owned()))
    }

    pub fn ends_statement_at(&self, n: usize) -> bool {
        self.ahead(n).kind == Kind::End || self.sees_at(n, ";")
    }

    /// `:name` or `?`: the value that came with the text.
    pub fn parameter(&mut self) -> Result<Expression> {
        let (name, value) = if self.take("?") {
            self.positional += 1;
            (format!("_{}", self.positional), self.arguments.positional.get(self.positional - 1))
        } else {
            self.expect(":")?;
            let name = self.name()?;
            let value = self.arguments.named.get(&name);
            (name, value)
        };
        value.cloned().ok_or_else(|| {
            let message = format!("The parameter {name} has no value. Give it with args=….");
            self.fault("UNBOUND_SQL_PARAMETER", "42P02", message).with("name", name)
        })
    }
}
