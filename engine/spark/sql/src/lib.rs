//! Text in Spark's SQL becomes the tree of the crate `tree`.

mod alter;
mod brackets;
mod call;
mod compound;
mod create;
mod datetime;
mod expression;
mod from;
mod function;
mod grant;
mod group;
mod hint;
mod hive;
mod identifier;
mod insert;
mod interval;
mod lake;
mod literal;
mod parser;
mod partition;
mod pipe;
mod pivot;
mod primary;
mod query;
mod script;
mod select;
mod set;
mod show;
mod statement;
mod unnest;
mod variable;
mod window;

pub use hive::set_hive_format;

use std::collections::BTreeMap;

use firesteel_spark_tree::syntax::Reader;
use firesteel_spark_tree::tokens::{Token, tokens};
use firesteel_spark_tree::{Condition, DeferredStatement, Expression, Literal, SqlConf, Statement};

use parser::Parser;
pub use script::{ScriptEnd, ScriptStatement, parse_script, parse_script_with, script_end, substituted};

/// The option that marks the read of `FROM 'sales.csv'`. No user's option has a blank.
pub const FILE_LITERAL: &str = "file literal";

/// Values for `:name` and `?`. They go into the tree, so that no text of theirs is ever read as SQL.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Arguments {
    pub named: BTreeMap<String, Expression>,
    pub positional: Vec<Expression>,
    /// What the session has made of `IDENTIFIER(…)` clauses, by their offsets in the text.
    pub identifiers: BTreeMap<usize, String>,
    /// Some settings change the grammar.
    pub conf: SqlConf,
}

impl From<SqlConf> for Arguments {
    fn from(conf: SqlConf) -> Self {
        Self { conf, ..Self::default() }
    }
}

/// One statement, perhaps with a semicolon behind it.
pub fn parse_statement(text: &str) -> Result<Statement, Condition> {
    parse_statement_with(text, &Arguments::default())
}

pub fn parse_statement_with(text: &str, arguments: &Arguments) -> Result<Statement, Condition> {
    if let Some(setting) = set::setting(text)? {
        return Ok(setting);
    }
    read(text, arguments, |parser| {
        let statement = parser.statement();
        if let Some(identifier) = parser.deferred.take() {
            parser.back_to(usize::MAX);
            let (named, positional) = (arguments.named.clone(), arguments.positional.clone());
            return Ok(Statement::Deferred(DeferredStatement {
                text: text.to_owned(),
                named,
                positional,
                identifier,
            }));
        }
        let statement = statement?;
        while parser.take(";") {}
        Ok(statement)
    })
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FunctionCall {
    pub name: String,
    /// From 1.
    pub line: usize,
}

/// The calls in a statement, as far as it can be parsed. Operators and table functions are not among them.
pub fn called_functions(text: &str) -> Vec<FunctionCall> {
    let calls = with_stack(text, |text| {
        let arguments = Arguments::default();
        let mut parser = Parser::new(text, &arguments)?;
        drop(parser.statement());
        Ok(parser.calls)
    });

    let line_ends = Vec::from_iter(text.match_indices('\n').map(|(at, _)| at));
    let line = |offset| line_ends.partition_point(|end| *end < offset) + 1;
    calls
        .unwrap_or_default()
        .into_iter()
        .map(|(offset, name)| FunctionCall { name, line: line(offset) })
        .collect()
}

/// What `filter("i = 1")`, `selectExpr` and `expr` take; perhaps with `AS name`.
pub fn parse_expression(text: &str) -> Result<Expression, Condition> {
    parse_expression_with(text, &Arguments::default())
}

pub fn parse_expression_with(text: &str, arguments: &Arguments) -> Result<Expression, Condition> {
    read(text, arguments, |parser| parser.named_expression())
}

/// What stands behind a function's `RETURN`. A query is a scalar subquery.
pub fn parse_function_body(text: &str, arguments: &Arguments) -> Result<Expression, Condition> {
    read(text, arguments, |parser| parser.function_body())
}

/// Whether a text has parameters by name (`:name`), and by position (`?`).
pub fn parameter_kinds(text: &str) -> (bool, bool) {
    let unbound = |arguments| {
        parse_statement_with(text, &arguments).is_err_and(|error| error.name == "UNBOUND_SQL_PARAMETER")
    };
    let is_mark = |token: &&Token| &text[token.start..token.end] == "?";
    let marks = tokens(text).unwrap_or_default().iter().filter(is_mark).count();
    // Only the parser tells `:name` from the colon in `v:field`.
    let positional = vec![Expression::Literal(Literal::String("x".to_owned())); marks];
    (unbound(Arguments { positional, ..Arguments::default() }), marks > 0)
}

/// The words of Spark's grammar, each with whether `spark.sql.ansi.enforceReservedKeywords` reserves it.
pub fn keywords() -> impl Iterator<Item = (&'static str, bool)> {
    include_str!("keywords.txt")
        .split_whitespace()
        .map(|word| (word.trim_end_matches('!'), word.ends_with('!')))
}

/// All of a text; a fault comes with what was probably meant.
fn read<T: Send>(
    text: &str,
    arguments: &Arguments,
    part: impl FnOnce(&mut Parser) -> Result<T, Condition> + Send,
) -> Result<T, Condition> {
    with_stack(text, |text| {
        let mut parser = Parser::new(text, arguments)?;
        let read = part(&mut parser).and_then(|read| parser.expect_end().map(|()| read));
        read.map_err(|fault| match fault.parameters.get("hint") {
            Some(hint) if hint.is_empty() => {
                let hint = hint::hint(&mut parser);
                parser.unexpected_with(&hint)
            }
            _ => fault,
        })
    })
}

/// `` catalog.`my db`.table ``
pub fn parse_name(text: &str) -> Result<Vec<String>, Condition> {
    let mut reader = Reader::new(text)?;
    let mut parts = vec![reader.name()?];
    while reader.take(".") {
        parts.push(reader.name()?);
    }
    reader.expect_end()?;
    Ok(parts)
}

/// The name of the Delta table in a directory: `` delta.`/data/t` ``. A slash tells it from a table in a database `delta`.
pub fn delta_path_name(path: &str) -> Vec<String> {
    vec!["delta".to_owned(), if path.contains('/') { path.to_owned() } else { format!("{path}/") }]
}

/// Texts shorter than this cannot nest deeply enough for a thread's usual stack of 2 MiB.
const SHORT_BYTES: usize = 256;
const STACK_BYTES: usize = 512 << 20;

/// Reads on a stack of its own where the text may be nested deeply. Only what is used of it becomes memory.
fn with_stack<T: Send>(
    text: &str,
    read: impl FnOnce(&str) -> Result<T, Condition> + Send,
) -> Result<T, Condition> {
    if text.len() < SHORT_BYTES {
        return read(text);
    }
    let failed = |what: String| {
        Condition::new("FAILED_TO_PARSE_TOO_COMPLEX", "54001", format!("The text cannot be read: {what}."))
    };
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().name("spark-sql".into()).stack_size(STACK_BYTES);
        let reading = thread.spawn_scoped(scope, || read(text)).map_err(|error| failed(error.to_string()))?;
        reading.join().unwrap_or_else(|_| Err(failed("the parser stopped".into())))
    })
}
