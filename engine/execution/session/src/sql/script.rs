//! Cuts a script into statements and parses them all before the first one runs.

use super::dialect::ScriptDialect;
use super::secrets::without_secrets;
use datafusion::error::DataFusionError;
use datafusion::sql::parser::{DFParserBuilder, Statement as ParsedStatement};
use datafusion::sql::sqlparser::ast::{ObjectName, Query, Statement as Sql};
use datafusion::sql::sqlparser::keywords::Keyword;
use datafusion::sql::sqlparser::parser::{Parser, ParserError};
use datafusion::sql::sqlparser::tokenizer::{Location, Token, TokenWithSpan, Tokenizer, Word};
use std::collections::BTreeSet;
use std::str::Chars;

/// Brackets, subqueries and functions in each other. Programs that write SQL put each of a thousand conditions into a bracket more; what
/// is deeper is refused before it takes all of a thread's stack.
const NESTED_MAX: usize = 3000;
/// Functions in functions, whose planning takes the cube of their number.
const CALLS_NESTED_MAX: usize = 200;
/// A line may be a script.
const EXCERPT_CHARS: usize = 160;

/// One statement of a script.
#[derive(Debug, Clone)]
pub struct ScriptStatement {
    /// Its text as it may be shown, without the semicolon: keys and passwords are stars.
    pub text: String,
    /// Line of its first token, counted from 1.
    pub line: u64,
    pub parsed: Parsed,
    /// A `DROP` that leaves the warehouse alone: see [`spare_the_warehouse`].
    pub is_session_only: bool,
}

/// A statement as it was understood.
#[derive(Debug, Clone)]
pub enum Parsed {
    Sql(ParsedStatement),
    Cache(CacheStatement),
}

/// Spark's statements about cached tables.
#[derive(Debug, Clone)]
pub enum CacheStatement {
    /// `CACHE [LAZY] TABLE table [[AS] query]`
    Cache { table: ObjectName, lazy: bool, query: Option<Box<Query>> },
    /// `UNCACHE TABLE [IF EXISTS] table`
    Uncache { table: ObjectName, if_exists: bool },
    /// `CLEAR CACHE`
    Clear,
}

/// A script that is not SQL, with the place.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{file}:{line}:{column}: {message}\n{excerpt}{}", .hint.as_ref().map(|hint| format!("\nhint: {hint}")).unwrap_or_default())]
pub struct SyntaxError {
    pub file: String,
    /// Counted from 1.
    pub line: u64,
    /// Counted from 1, in characters.
    pub column: u64,
    pub message: String,
    /// The line of the script with a caret under the place.
    pub excerpt: String,
    pub hint: Option<String>,
}

/// Parses a script; `file` is only used in errors.
pub fn parse(file: &str, sql: &str) -> Result<Vec<ScriptStatement>, SyntaxError> {
    let dialect = ScriptDialect;
    let fail = |text: &str, line: u64, column: u64, message: String| SyntaxError {
        file: file.to_owned(),
        line,
        column,
        message,
        excerpt: excerpt(text, line, column),
        hint: None,
    };
    let tokens = Tokenizer::new(&dialect, sql)
        .tokenize_with_location()
        .map_err(|e| fail(sql, e.location.line, e.location.column, e.message))?;

    // The text goes to pages, to the history and into messages, which more people read than may use the storage.
    let shown = without_secrets(sql, &tokens);
    let mut places = Places::of(&shown);
    let mut statements = Vec::new();
    let mut tokens = tokens.into_iter().peekable();
    while tokens.peek().is_some() {
        let group: Vec<_> = tokens.by_ref().take_while(|t| t.token != Token::SemiColon).collect();
        let meaningful = |t: &&TokenWithSpan| !matches!(t.token, Token::Whitespace(_) | Token::EOF);
        let (Some(first), Some(last)) = (group.iter().find(meaningful), group.iter().rev().find(meaningful))
        else {
            continue;
        };
        let (first, last) = (first.span, last.span);
        let at_end = (last.end.line, last.end.column);
        if let Some(place) = too_deep(&group) {
            let message = format!(
                "more than {CALLS_NESTED_MAX} functions or CASE expressions stand in each other (CASE takes many WHEN)"
            );
            return Err(fail(&shown, place.line, place.column, message));
        }
        let text = shown.get(places.offset(first.start)..places.offset(last.end)).unwrap_or_default();
        let parsed = DFParserBuilder::new(group)
            .with_dialect(&dialect)
            .with_recursion_limit(NESTED_MAX)
            .build()
            .and_then(|mut parser| match parse_cache(&mut parser.parser)? {
                Some(statement) => Ok(vec![Parsed::Cache(statement)]),
                None => Ok(parser.parse_statements()?.into_iter().map(Parsed::Sql).collect()),
            })
            .map_err(|error| {
                let (message, place) = split_location(&error_text(&error));
                let (line, column) = place.unwrap_or(at_end);
                SyntaxError { hint: super::advice::for_spelling(text), ..fail(&shown, line, column, message) }
            })?;

        for parsed in parsed {
            statements.push(ScriptStatement {
                text: text.to_owned(),
                line: first.start.line,
                parsed,
                is_session_only: false,
            });
        }
    }
    spare_the_warehouse(&mut statements);
    Ok(statements)
}

/// `DROP TABLE IF EXISTS t` in a script that declares a view or an external table `t` is about that one. It must not delete somebody's
/// stored table of the same name.
fn spare_the_warehouse(statements: &mut [ScriptStatement]) {
    let key = |name: &ObjectName| {
        name.0.last().and_then(|part| part.as_ident()).map(|name| name.value.to_lowercase())
    };
    let declared = statements.iter().filter_map(|statement| match &statement.parsed {
        Parsed::Sql(ParsedStatement::CreateExternalTable(table)) => key(&table.name),
        Parsed::Sql(ParsedStatement::Statement(sql)) if let Sql::CreateView(view) = &**sql => key(&view.name),
        Parsed::Cache(CacheStatement::Cache { table, query: Some(_), .. }) => key(table),
        _ => None,
    });
    let declared: BTreeSet<String> = declared.collect();
    for statement in statements {
        if let Parsed::Sql(ParsedStatement::Statement(sql)) = &statement.parsed
            && let Sql::Drop { names, if_exists: true, .. } = &**sql
        {
            let is_declared = |name: &ObjectName| {
                name.0.len() == 1 && key(name).is_some_and(|name| declared.contains(&name))
            };
            statement.is_session_only = names.iter().any(is_declared);
        }
    }
}

/// The script as others may read it; nothing of one in which secrets cannot be told from the rest.
pub fn shown(sql: &str) -> String {
    Tokenizer::new(&ScriptDialect, sql)
        .tokenize_with_location()
        .map(|tokens| without_secrets(sql, &tokens))
        .unwrap_or_default()
}

/// Where functions and `CASE` stand in each other too deeply.
fn too_deep(tokens: &[TokenWithSpan]) -> Option<Location> {
    let mut open = Vec::new();
    let mut deep = 0;
    let mut before: Option<&Token> = None;
    for token in tokens.iter().filter(|t| !matches!(t.token, Token::Whitespace(_))) {
        let opens = match &token.token {
            Token::LParen => Some(matches!(before, Some(Token::Word(word)) if !stands_before_brackets(word))),
            Token::Word(word) if word.keyword == Keyword::CASE => Some(true),
            Token::Word(word) if word.keyword != Keyword::END => None,
            Token::RParen | Token::Word(_) => {
                deep -= usize::from(open.pop().unwrap_or(false));
                None
            }
            _ => None,
        };
        if let Some(is_call) = opens {
            open.push(is_call);
            deep += usize::from(is_call);
            if deep > CALLS_NESTED_MAX {
                return Some(token.span.start);
            }
        }
        before = Some(&token.token);
    }
    None
}

/// Whether brackets after the word hold conditions, rows or a query, not arguments.
fn stands_before_brackets(word: &Word) -> bool {
    use Keyword::*;
    let words = [
        AND, OR, NOT, IN, WHERE, ON, HAVING, SELECT, WHEN, THEN, ELSE, EXISTS, FROM, JOIN, BY, VALUES, AS,
        UNION, EXCEPT, INTERSECT, ALL, ANY, DISTINCT, LATERAL, BETWEEN,
    ];
    words.contains(&word.keyword)
}

/// A statement about cached tables; `None` if it is another one, of which nothing was taken then.
fn parse_cache(parser: &mut Parser<'_>) -> Result<Option<CacheStatement>, ParserError> {
    let statement = if take_word(parser, "CACHE") {
        let lazy = take_word(parser, "LAZY");
        expect_word(parser, "TABLE", if lazy { "TABLE" } else { "TABLE or LAZY TABLE" })?;
        let table = parser.parse_object_name(false)?;
        let query = match take_word(parser, "AS") || parser.peek_token().token != Token::EOF {
            true => Some(parser.parse_query()?),
            false => None,
        };
        CacheStatement::Cache { table, lazy, query }
    } else if take_word(parser, "UNCACHE") {
        expect_word(parser, "TABLE", "TABLE")?;
        let if_exists = take_word(parser, "IF");
        if if_exists {
            expect_word(parser, "EXISTS", "EXISTS")?;
        }
        CacheStatement::Uncache { table: parser.parse_object_name(false)?, if_exists }
    } else if take_word(parser, "CLEAR") {
        expect_word(parser, "CACHE", "CACHE")?;
        CacheStatement::Clear
    } else {
        return Ok(None);
    };
    match parser.peek_token() {
        end if end.token == Token::EOF => Ok(Some(statement)),
        more => parser.expected("end of statement", more),
    }
}

/// Not all of these are keywords to the parser.
fn take_word(parser: &mut Parser<'_>, word: &str) -> bool {
    let next = parser.peek_token();
    let found = matches!(&next.token, Token::Word(w) if w.quote_style.is_none() && w.value.eq_ignore_ascii_case(word));
    if found {
        parser.advance_token();
    }
    found
}

fn expect_word(parser: &mut Parser<'_>, word: &str, expected: &str) -> Result<(), ParserError> {
    match take_word(parser, word) {
        true => Ok(()),
        false => parser.expected(expected, parser.peek_token()),
    }
}

/// A short form of a statement for one line of a page or a terminal: white space folded, at most `max` characters.
pub fn summary(text: &str, max: usize) -> String {
    let code = text.lines().flat_map(|line| line.split("--").next().unwrap_or_default().split_whitespace());
    let mut line = String::new();
    let mut chars = 0;
    for word in code {
        if !line.is_empty() {
            line.push(' ');
            chars += 1;
        }
        for c in word.chars() {
            if chars == max {
                line.pop();
                line.push('…');
                return line;
            }
            line.push(c);
            chars += 1;
        }
    }
    line
}

fn error_text(error: &DataFusionError) -> String {
    match error.find_root() {
        DataFusionError::SQL(parser_error, _) => match parser_error.as_ref() {
            ParserError::TokenizerError(text) | ParserError::ParserError(text) => text.clone(),
            ParserError::RecursionLimitExceeded => {
                format!("the statement is nested too deeply: more than {NESTED_MAX} levels")
            }
        },
        DataFusionError::Diagnostic(_, inner) => error_text(inner),
        other => other.strip_backtrace(),
    }
}

/// sqlparser ends its messages with ` at Line: 3, Column: 7`.
fn split_location(message: &str) -> (String, Option<(u64, u64)>) {
    let parse = || {
        let (text, place) = message.rsplit_once(" at Line: ")?;
        let (line, column) = place.split_once(", Column: ")?;
        let digits = column.find(|c: char| !c.is_ascii_digit()).unwrap_or(column.len());
        Some((text.to_owned(), (line.trim().parse().ok()?, column[..digits].parse().ok()?)))
    };
    match parse() {
        Some((text, place)) => (text, Some(place)),
        None => (message.to_owned(), None),
    }
}

/// Byte offsets of places, which the tokenizer counts in characters from 1; they are asked for in their order.
struct Places<'a> {
    text: &'a str,
    rest: Chars<'a>,
    line: u64,
    column: u64,
}

impl<'a> Places<'a> {
    fn of(text: &'a str) -> Self {
        Self { text, rest: text.chars(), line: 1, column: 1 }
    }

    fn offset(&mut self, place: Location) -> usize {
        while (self.line, self.column) < (place.line, place.column) {
            match self.rest.next() {
                Some('\n') => (self.line, self.column) = (self.line + 1, 1),
                Some(_) => self.column += 1,
                None => break,
            }
        }
        self.text.len() - self.rest.as_str().len()
    }
}

/// The line with a caret under the place; of a long one, what is around it.
fn excerpt(sql: &str, line: u64, column: u64) -> String {
    let text = sql.lines().nth((line as usize).saturating_sub(1)).unwrap_or_default();
    let before = (column as usize).saturating_sub(1);
    let skipped = before.saturating_sub(EXCERPT_CHARS / 2);
    let shown: String = text.chars().skip(skipped).take(EXCERPT_CHARS).collect();
    let pad = shown.chars().take(before - skipped).map(|c| if c == '\t' { '\t' } else { ' ' });
    let (lead, pad) = (if skipped > 0 { "…" } else { "" }, pad.collect::<String>());
    let room = if skipped > 0 { " " } else { "" };
    let tail = if text.chars().nth(skipped + EXCERPT_CHARS).is_some() { "…" } else { "" };
    format!("  | {lead}{shown}{tail}\n  | {room}{pad}^")
}
