//! What the lines typed so far amount to. Pure.

use firesteel_common::{gives_access, names_a_secret};

#[derive(Debug, PartialEq, Eq)]
pub enum Typed {
    Nothing,
    Unfinished,
    /// The last of them has its semicolon.
    Statements,
    Help,
    Quit,
}

pub fn classify(text: &str) -> Typed {
    match text.trim().trim_end_matches(';').to_lowercase().as_str() {
        "help" | "\\?" | ".help" => return Typed::Help,
        "quit" | "exit" | "\\q" | ".quit" | ".exit" => return Typed::Quit,
        _ => {}
    }
    let (mut rest, mut last) = (text.trim_start(), None);
    while let Some(first) = rest.chars().next() {
        let after = &rest[first.len_utf8()..];
        let behind = match first {
            '-' if after.starts_with('-') => Some(after.split_once('\n').map_or("", |(_, behind)| behind)),
            '/' if after.starts_with('*') => after[1..].split_once("*/").map(|(_, behind)| behind),
            _ => {
                last = Some(first);
                if matches!(first, '\'' | '"' | '`') {
                    after.split_once(first).map(|(_, behind)| behind)
                } else {
                    Some(after)
                }
            }
        };
        let Some(behind) = behind else { return Typed::Unfinished };
        rest = behind.trim_start();
    }
    match last {
        None => Typed::Nothing,
        Some(';') => Typed::Statements,
        Some(_) => Typed::Unfinished,
    }
}

/// Such a statement stays out of the history's file.
pub fn holds_a_secret(text: &str) -> bool {
    let words = || text.split(|c: char| c.is_whitespace() || "'\"=(),;".contains(c));
    let sets = words().any(|word| word.eq_ignore_ascii_case("set") || word.eq_ignore_ascii_case("options"));
    text.split(['\'', '"', '`']).any(gives_access) || (sets && words().any(names_a_secret))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_semicolon_outside_of_text_and_comments_ends_a_statement() {
        for text in ["SELECT 1;", "SELECT 'it''s'; -- why", "SELECT 1 -- '\n;", "SELECT 'ä' /* ' */;"] {
            assert_eq!(classify(text), Typed::Statements, "{text}");
        }
        for text in ["SELECT 1", "SELECT ';", "SELECT 1 -- ;", "SELECT 1; /* ;", "SELECT 1; SELECT \"a;\""] {
            assert_eq!(classify(text), Typed::Unfinished, "{text}");
        }
        assert_eq!([classify(" -- a"), classify("QUIT;")], [Typed::Nothing, Typed::Quit]);
    }

    #[test]
    fn passwords_stay_out_of_the_history() {
        assert!(
            holds_a_secret("FROM 'https://ana:pw@host.example/a.csv';")
                && holds_a_secret("SET a.secret_key = 'x';")
        );
        assert!(!holds_a_secret("SELECT o_orderkey, token FROM 'orders/';"));
    }
}
