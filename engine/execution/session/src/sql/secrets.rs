//! Scripts as others may read them: every character of a key or a password is a star, so that lines and columns stay where they are.

use datafusion::sql::sqlparser::tokenizer::{Location, Token, TokenWithSpan};
use firesteel_common::{gives_access, names_a_secret};

/// The script without the values of options and settings that look like keys, and without what gives access in a URL.
pub fn without_secrets(sql: &str, tokens: &[TokenWithSpan]) -> String {
    let code: Vec<_> = tokens.iter().filter(|t| !matches!(t.token, Token::Whitespace(_))).collect();
    let mut secrets: Vec<(Location, Location)> = Vec::new();
    for statement in code.split(|t| t.token == Token::SemiColon) {
        if let Some((first, setting)) = statement.split_first()
            && is_word(first, "SET")
        {
            secrets.extend(secret_value(setting));
        }
        for (at, token) in statement.iter().enumerate() {
            if is_word(token, "OPTIONS") || is_word(token, "WITH") {
                secrets.extend(options(&statement[at + 1..]).filter_map(secret_value));
            }
        }
        let urls =
            statement.iter().filter(|t| matches!(&t.token, Token::SingleQuotedString(s) if gives_access(s)));
        secrets.extend(urls.map(|t| (t.span.start, t.span.end)));
    }
    if secrets.is_empty() {
        return sql.to_owned();
    }
    secrets.sort_by_key(|(start, _)| (start.line, start.column));
    starred(sql, &secrets)
}

fn is_word(token: &TokenWithSpan, word: &str) -> bool {
    matches!(&token.token, Token::Word(w) if w.value.eq_ignore_ascii_case(word))
}

/// `(name value, name = value, …)`, option by option; nothing if no bracket opens.
fn options<'a>(rest: &'a [&'a TokenWithSpan]) -> impl Iterator<Item = &'a [&'a TokenWithSpan]> {
    let inside = match rest.split_first() {
        Some((open, inside)) if open.token == Token::LParen => inside,
        _ => &[],
    };
    let end = inside.iter().position(|t| t.token == Token::RParen).unwrap_or(inside.len());
    inside[..end].split(|t| t.token == Token::Comma)
}

/// Where the value of `name value`, `name = value` or `name TO value` stands, if the name is that of a secret.
fn secret_value(option: &[&TokenWithSpan]) -> Option<(Location, Location)> {
    let mut name = String::new();
    let mut rest = option.iter().peekable();
    // A name is one text, or words with dots between them.
    while let Some(token) = rest.next() {
        match &token.token {
            Token::SingleQuotedString(text) | Token::DoubleQuotedString(text) => name.push_str(text),
            Token::Word(word) => name.push_str(&word.value),
            other => name.push_str(&other.to_string()),
        }
        if !name.ends_with('.') && rest.peek().is_none_or(|next| next.token != Token::Period) {
            break;
        }
    }
    let mut value =
        rest.skip_while(|t| t.token == Token::Eq || is_word(t, "TO")).filter(|t| t.token != Token::EOF);
    let first = value.next().filter(|_| names_a_secret(&name))?;
    Some((first.span.start, value.last().unwrap_or(first).span.end))
}

/// Each character between two places a star; the places come in order.
fn starred(sql: &str, secrets: &[(Location, Location)]) -> String {
    let mut shown = String::with_capacity(sql.len());
    let mut secrets = secrets.iter().peekable();
    // As the tokenizer counts: both from 1, columns in characters.
    let (mut line, mut column) = (1, 1);
    for c in sql.chars() {
        let here = (line, column);
        while secrets.next_if(|(_, end)| (end.line, end.column) <= here).is_some() {}
        let hidden = secrets.peek().is_some_and(|(start, _)| (start.line, start.column) <= here);
        if c == '\n' {
            (line, column) = (line + 1, 1);
        } else {
            column += 1;
        }
        shown.push(if hidden && c != '\n' { '*' } else { c });
    }
    shown
}
