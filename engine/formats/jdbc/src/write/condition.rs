//! `updateWhere`: parsed, and printed anew with its names and strings quoted. Pure.
//!
//! The database evaluates it, so it has standard SQL's quotes: `"a"` is a name, and a backslash is a character.
//! Spark's parser would read both otherwise.

use crate::Dialect;
use crate::error::{Result, invalid};
use regex::Regex;
use std::sync::LazyLock;

/// Longer conditions would nest deeper than the stack allows.
const BYTES_MAX: usize = 2000;
const COMPARISONS: [&str; 8] = ["=", "==", "<>", "!=", "<", "<=", ">", ">="];

/// A comment, a quoted text or name, a number, a word, an operator, or any other character.
static TOKEN: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = r#"--.*|/\*(?s:.*?)\*/|'(?:[^']|'')*'|"(?:[^"]|"")+"|`(?:[^`]|``)+`|(?:[0-9]+\.?[0-9]*|\.[0-9]+)(?:[eE][-+]?[0-9]+)?|\w+|<=>|[<>=!]=|<>|\S"#;
    Regex::new(pattern).expect("the pattern is a constant")
});

/// The SQL of a column: of the new row if the flag is set, else of the stored one.
type Resolve<'a> = &'a dyn Fn(bool, &str) -> Result<String>;

/// `new.x` is a column of the new row; `x` and `old.x` are of the stored one.
pub fn translate_condition(text: &str, dialect: Dialect, column: Resolve<'_>) -> Result<String> {
    if text.len() > BYTES_MAX {
        return Err(invalid(format!("updateWhere has more than {BYTES_MAX} bytes")));
    }

    let tokens = TOKEN.find_iter(text).map(|token| token.as_str());
    let tokens = Vec::from_iter(tokens.filter(|token| !token.starts_with("--") && !token.starts_with("/*")));
    let mut translator = Translator { rest: &tokens, dialect, column };
    let sql = translator.condition()?;
    if translator.rest.is_empty() { Ok(sql) } else { translator.refuse() }
}

/// Recursive descent, from the weakest operator to the strongest.
struct Translator<'a> {
    rest: &'a [&'a str],
    dialect: Dialect,
    column: Resolve<'a>,
}

impl Translator<'_> {
    fn condition(&mut self) -> Result<String> {
        self.chain(&["OR"], |this| this.chain(&["AND"], Self::negation))
    }

    fn negation(&mut self) -> Result<String> {
        if self.take(&["NOT"]) {
            return Ok(format!("(NOT {})", self.negation()?));
        }

        let value = self.sum()?;
        if let Some(operator) = COMPARISONS.into_iter().find(|operator| self.take(&[operator])) {
            let operator = operator.replace("==", "=").replace("!=", "<>");
            return Ok(format!("({value} {operator} {})", self.sum()?));
        }
        if self.take(&["<=>"]) || self.take(&["IS", "NOT", "DISTINCT", "FROM"]) {
            return Ok(self.dialect.null_safe_equal(&value, &self.sum()?));
        }
        if self.take(&["IS", "DISTINCT", "FROM"]) {
            return Ok(format!("(NOT {})", self.dialect.null_safe_equal(&value, &self.sum()?)));
        }

        let tests: [&[&str]; 6] = [
            &["IS", "NULL"],
            &["IS", "NOT", "NULL"],
            &["IN"],
            &["NOT", "IN"],
            &["BETWEEN"],
            &["NOT", "BETWEEN"],
        ];
        let Some(test) = tests.into_iter().find(|test| self.take(test)) else { return Ok(value) };
        let operands = match test {
            [.., "IN"] => format!(" ({})", self.list()?),
            [.., "BETWEEN"] => {
                let low = self.sum()?;
                self.expect("AND")?;
                format!(" {low} AND {}", self.sum()?)
            }
            _ => String::new(),
        };
        Ok(format!("({value} {}{operands})", test.join(" ")))
    }

    fn sum(&mut self) -> Result<String> {
        self.chain(&["+", "-"], |this| this.chain(&["*"], Self::value))
    }

    fn value(&mut self) -> Result<String> {
        if self.take(&["-"]) {
            return Ok(format!("(- {})", self.value()?));
        }
        if self.take(&["("]) {
            let inner = self.condition()?;
            return self.expect(")").map(|()| inner);
        }
        if let Some(constant) = ["TRUE", "FALSE", "NULL"].into_iter().find(|constant| self.take(&[constant]))
        {
            return Ok(constant.to_owned());
        }

        let is = |token: &str, words: &[&str]| words.iter().any(|word| word.eq_ignore_ascii_case(token));
        let (length, sql) = match *self.rest {
            [name, "(", ..] if is(name, &["coalesce"]) => {
                self.rest = &self.rest[1..];
                return Ok(format!("coalesce({})", self.list()?));
            }
            [text, ..] if let Some(text) = unquoted(text, '\'') => (1, self.dialect.text(&text)),
            // All three databases convert a plain string by themselves.
            [kind, text, ..]
                if is(kind, &["date", "time", "timestamp"])
                    && let Some(text) = unquoted(text, '\'') =>
            {
                (2, self.dialect.text(&text))
            }
            [number, ..] if !number.starts_with(char::is_alphabetic) && number.parse::<f64>().is_ok() => {
                (1, number.to_owned())
            }
            [row, ".", name, ..]
                if is(row, &["new", "excluded", "old"])
                    && let Some(name) = identifier(name) =>
            {
                (3, (self.column)(!is(row, &["old"]), &name)?)
            }
            [_, "(" | ".", ..] => return self.refuse(),
            [name, ..] if let Some(name) = identifier(name) => (1, (self.column)(false, &name)?),
            _ => return self.refuse(),
        };
        self.rest = &self.rest[length..];
        Ok(sql)
    }

    fn list(&mut self) -> Result<String> {
        self.expect("(")?;
        let mut items = vec![self.condition()?];
        while self.take(&[","]) {
            items.push(self.condition()?);
        }
        self.expect(")").map(|()| items.join(", "))
    }

    fn chain(&mut self, operators: &[&str], operand: fn(&mut Self) -> Result<String>) -> Result<String> {
        let mut sql = operand(self)?;
        while let Some(operator) = operators.iter().find(|operator| self.take(&[operator])) {
            sql = format!("({sql} {operator} {})", operand(self)?);
        }
        Ok(sql)
    }

    /// Skips these tokens if they come next.
    fn take(&mut self, wanted: &[&str]) -> bool {
        let Some((next, rest)) = self.rest.split_at_checked(wanted.len()) else { return false };
        let are_next = next.iter().zip(wanted).all(|(next, wanted)| next.eq_ignore_ascii_case(wanted));
        if are_next {
            self.rest = rest;
        }
        are_next
    }

    fn expect(&mut self, token: &str) -> Result<()> {
        if self.take(&[token]) { Ok(()) } else { self.refuse() }
    }

    fn refuse<T>(&self) -> Result<T> {
        let cause =
            self.rest.first().map_or("ends too early".to_owned(), |token| format!("cannot have {token}"));
        Err(invalid(format!(
            "updateWhere {cause}; it takes columns, new.COLUMN, constants, comparisons, + - *, IN, BETWEEN, \
             IS NULL, coalesce, AND, OR and NOT. MERGE takes any expression"
        )))
    }
}

fn identifier(token: &str) -> Option<String> {
    let is_word = token.starts_with(|c: char| c.is_alphabetic() || c == '_');
    is_word.then(|| token.to_owned()).or_else(|| unquoted(token, '"')).or_else(|| unquoted(token, '`'))
}

fn unquoted(token: &str, quote: char) -> Option<String> {
    let inner = token.strip_prefix(quote)?.strip_suffix(quote)?;
    Some(inner.replace(&format!("{quote}{quote}"), &quote.to_string()))
}
