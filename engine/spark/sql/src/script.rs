//! Scripts: statements with semicolons between them.

use firesteel_spark_tree::syntax::moved;
use firesteel_spark_tree::tokens::{Token, skip, tokens};
use firesteel_spark_tree::{Condition, Statement};

use std::collections::BTreeMap;

use crate::set::{after_word, without_comments};

/// A statement of a script, and where it stands.
#[derive(Debug, Clone, PartialEq)]
pub struct ScriptStatement {
    pub statement: Statement,
    pub text: String,
    /// From 1.
    pub line: usize,
}

/// All statements, or the first fault with its line in the script.
pub fn parse_script(text: &str) -> Result<Vec<ScriptStatement>, Condition> {
    parse_script_with(text, BTreeMap::new())
}

/// The same, with `${name}` standing for one of these settings or of the script's own.
pub fn parse_script_with(
    text: &str,
    mut settings: BTreeMap<String, String>,
) -> Result<Vec<ScriptStatement>, Condition> {
    let (mut statements, mut line, mut counted) = (Vec::new(), 0, 0);
    let offset = |part: &str| part.as_ptr() as usize - text.as_ptr() as usize;
    let mut parts = split(text)?.into_iter();
    while let Some(part) = parts.next() {
        let mut written = without_comments(part)?.trim_end();
        let start = offset(written);
        let before = text.get(..start).unwrap_or_default();
        line += before[std::mem::replace(&mut counted, start)..].matches('\n').count();
        let column = || before.rsplit('\n').next().unwrap_or_default().chars().count();
        let arguments = firesteel_spark_tree::SqlConf::new(settings.clone()).into();
        let parse = |written| crate::parse_statement_with(&substituted(written, &settings)?, &arguments);
        let mut statement = parse(written);
        // A compound statement has semicolons inside, and goes on to the `END` that completes it.
        while after_word(written, "BEGIN").is_some() && statement.as_ref().is_err_and(is_incomplete) {
            let Some(last) = parts.find(|part| ends_block(part)) else {
                statement = parse(&text[start..]);
                break;
            };
            written = text[start..offset(last) + last.len()].trim_end();
            statement = parse(written);
        }
        let statement = statement.map_err(|fault| moved(fault, line, column()))?;
        if let Statement::Set { key: Some(key), value: Some(value) } = &statement {
            settings.insert(key.clone(), value.clone());
        }
        statements.push(ScriptStatement { statement, text: written.to_owned(), line: line + 1 });
    }
    Ok(statements)
}

/// How the text that somebody has typed so far ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ScriptEnd {
    /// It has nothing but comments.
    Empty,
    /// Inside a statement, a quotation, a comment or a block.
    Open,
    Closed,
}

pub fn script_end(text: &str) -> ScriptEnd {
    let Ok(parts) = split(text) else { return ScriptEnd::Open };
    let Some(last) = parts.last() else { return ScriptEnd::Empty };

    let lacks_semicolon = last.as_bytes().as_ptr_range().end == text.as_bytes().as_ptr_range().end;
    let begins_block =
        |part: &&str| without_comments(part).is_ok_and(|own| after_word(own, "BEGIN").is_some());
    let is_in_block =
        || parts.iter().any(begins_block) && parse_script(text).is_err_and(|e| is_incomplete(&e));
    if lacks_semicolon || is_in_block() { ScriptEnd::Open } else { ScriptEnd::Closed }
}

fn is_incomplete(error: &Condition) -> bool {
    error.parameters.get("error").is_some_and(|near| near == "end of input")
}

fn ends_block(part: &str) -> bool {
    let is_end = |tokens: Vec<Token>| matches!(tokens[..], [end, _] if part[end.start..end.end].eq_ignore_ascii_case("END"));
    tokens(part).is_ok_and(is_end)
}

/// The texts between semicolons that are more than comments.
fn split(text: &str) -> Result<Vec<&str>, Condition> {
    let mut parts = Vec::new();
    let (mut start, mut at) = (0, 0);
    while at <= text.len() {
        if at == text.len() || text[at..].starts_with(';') {
            let part = &text[start..at];
            // What cannot be told apart into tokens may still be a SET.
            if tokens(part).map_or(true, |tokens| tokens.len() > 1) {
                parts.push(part);
            }
            start = at + 1;
            at = start;
        } else {
            at = skip(text, at)?;
        }
    }
    Ok(parts)
}

/// Puts the values of settings where `${name}` or `${hivevar:name}` stands. The names of secrets stay.
///
/// # Errors
/// For `${env:name}` and `${system:name}` without such a setting: the driver's environment is not the user's.
pub fn substituted(text: &str, settings: &BTreeMap<String, String>) -> Result<String, Condition> {
    if settings.get("spark.sql.variable.substitute").is_some_and(|value| value.eq_ignore_ascii_case("false"))
    {
        return Ok(text.to_owned());
    }
    let value = |name: &str| {
        let bare = ["hivevar:", "hiveconf:", "sparkconf:", "spark:"]
            .iter()
            .find_map(|space| name.strip_prefix(space))
            .unwrap_or(name);
        let is_secret = bare.starts_with("firesteel.store.") || bare.starts_with("spark.hadoop.");
        let is_variable =
            !bare.is_empty() && !bare.contains(|letter: char| letter == ':' || letter.is_whitespace());
        let found = [name, bare, &format!("hivevar:{bare}"), &format!("spark.hivevar.{bare}")]
            .into_iter()
            .find_map(|name| settings.get(name));
        // As in Spark, a variable that is not set is empty.
        found.map(String::as_str).or(is_variable.then_some("")).filter(|_| !is_secret)
    };
    let mut parts = text.split("${");
    let mut whole = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.split_once('}') {
            Some((name, rest)) if let Some(value) = value(name) => whole.extend([value, rest]),
            Some((name, _)) if name.starts_with("env:") || name.starts_with("system:") => {
                return Err(Condition::unsupported(format!(
                    "reading ${{{name}}} from the driver's environment"
                ))
                .instead(&format!("--conf spark.hivevar.{name}=VALUE")));
            }
            _ => whole.extend(["${", part]),
        }
    }
    Ok(whole)
}
