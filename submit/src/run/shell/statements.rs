//! What the lines typed so far amount to. Pure.

use firesteel_common::{gives_access, names_a_secret};
use firesteel_spark_sql::{ScriptEnd, script_end};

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
    match script_end(text) {
        ScriptEnd::Empty => Typed::Nothing,
        ScriptEnd::Open => Typed::Unfinished,
        ScriptEnd::Closed => Typed::Statements,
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
        for text in ["SELECT 'O\\'Brien';", "SELECT 1 +;", "BEGIN DECLARE x INT DEFAULT 1;\nSELECT x; END;"] {
            assert_eq!(classify(text), Typed::Statements, "{text}");
        }
        assert_eq!(classify("BEGIN DECLARE x INT DEFAULT 1;"), Typed::Unfinished);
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
