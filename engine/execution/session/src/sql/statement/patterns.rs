//! Patterns of `LIKE … ESCAPE` and `SIMILAR TO`.
//!
//! DataFusion knows no other escape than a backslash, and takes what `SIMILAR TO` is followed by for a regular expression that may match a part.

use super::visit;
use datafusion::sql::parser::Statement;
use datafusion::sql::sqlparser::ast::{Expr, Value, ValueWithSpan, VisitorMut};
use std::ops::ControlFlow;

/// Only patterns that are written out can be changed.
pub fn as_known(statement: &mut Statement) {
    let _: ControlFlow<()> = visit(statement, &mut Patterns);
}

struct Patterns;

impl VisitorMut for Patterns {
    type Break = ();

    fn pre_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<()> {
        let (pattern, escape_char, change): (_, _, fn(&str, char) -> Option<String>) = match expr {
            Expr::Like { pattern, escape_char: escape_char @ Some(_), .. }
            | Expr::ILike { pattern, escape_char: escape_char @ Some(_), .. } => {
                (pattern, escape_char, with_backslashes)
            }
            Expr::SimilarTo { pattern, escape_char, .. } => (pattern, escape_char, as_regular_expression),
            _ => return ControlFlow::Continue(()),
        };
        if let (Expr::Value(text), Some(escape)) = (pattern.as_mut(), one_character(escape_char))
            && let Value::SingleQuotedString(text) = &mut text.value
            && let Some(changed) = change(text, escape)
        {
            *text = changed;
            *escape_char = None;
        }
        ControlFlow::Continue(())
    }
}

fn one_character(escape: &Option<ValueWithSpan>) -> Option<char> {
    let Some(escape) = escape else { return Some('\\') };
    let Value::SingleQuotedString(text) = &escape.value else { return None };
    let mut characters = text.chars();
    characters.next().filter(|_| characters.next().is_none())
}

/// `None` if nothing follows an escape.
fn with_backslashes(pattern: &str, escape: char) -> Option<String> {
    let mut text = String::new();
    let mut rest = pattern.chars();
    while let Some(character) = rest.next() {
        let (character, is_escaped) =
            if character == escape { (rest.next()?, true) } else { (character, false) };
        if character == '\\' || (is_escaped && matches!(character, '%' | '_')) {
            text.push('\\');
        }
        text.push(character);
    }
    Some(text)
}

/// The pattern's `|*+?{}()[]` mean the same there.
fn as_regular_expression(pattern: &str, escape: char) -> Option<String> {
    let mut text = "(?s)^(?:".to_owned();
    let mut rest = pattern.chars();
    let mut in_brackets = false;
    while let Some(character) = rest.next() {
        match character {
            character if character == escape => {
                let escaped = rest.next()?;
                text.extend(escaped.is_ascii_punctuation().then_some('\\'));
                text.push(escaped);
            }
            '%' if !in_brackets => text.push_str(".*"),
            '_' if !in_brackets => text.push('.'),
            '.' | '$' | '^' | '\\' if !in_brackets => text.extend(['\\', character]),
            character => {
                in_brackets = (in_brackets || character == '[') && character != ']';
                text.push(character);
            }
        }
    }
    Some(text + ")$")
}
