//! `SET` and `RESET`: what follows a key is text, not SQL.

use firesteel_spark_tree::tokens::{skip, unescape};
use firesteel_spark_tree::{CatalogCommand, Condition, Expression, Literal, Statement};

use crate::statement::question;

type Result<T> = std::result::Result<T, Condition>;

const TIME_ZONE: &str = "spark.sql.session.timeZone";

/// The statement, if `text` is one of these.
pub(crate) fn setting(text: &str) -> Result<Option<Statement>> {
    let text = without_comments(text)?.trim().trim_end_matches(';').trim_end();
    if let Some(rest) = after_word(text, "RESET") {
        let key = (!rest.is_empty()).then(|| rest.trim_matches('`').to_owned());
        return Ok(Some(Statement::Reset { key }));
    }
    let Some(rest) = after_word(text, "SET") else { return Ok(None) };
    if let Some(zone) = after_word(rest, "TIME").and_then(|rest| after_word(rest, "ZONE")) {
        return time_zone(zone).map(Some);
    }
    if let Some(catalog) = after_word(rest, "CATALOG").filter(|rest| !rest.starts_with('=')) {
        let catalog = catalog.trim_matches(['`', '\'', '"']).to_owned();
        return Ok(Some(question(CatalogCommand::SetCurrentCatalog, [("catalog", Some(catalog))])));
    }
    let variable = after_word(rest, "VAR").or_else(|| after_word(rest, "VARIABLE"));
    if variable.is_some_and(|rest| !rest.is_empty() && !rest.starts_with('=')) {
        return Ok(None);
    }
    if rest == "-v" {
        return Err(Condition::unsupported("SET -v").instead("SET, which lists what is set"));
    }
    let (key, value) = match rest.strip_prefix('`').and_then(|rest| rest.split_once('`')) {
        Some((key, rest)) => (key, rest.trim_start().strip_prefix('=')),
        None => match rest.split_once('=') {
            Some((key, value)) => (plain_key(key)?, Some(value)),
            None if rest.is_empty() => ("", None),
            None => (plain_key(rest)?, None),
        },
    };
    Ok(Some(Statement::Set {
        key: (!rest.is_empty()).then(|| key.to_owned()),
        value: value.map(|value| setting_value(key, value.trim())),
    }))
}

/// Spark keeps the quotes around a value. Settings that Spark does not have can do without them.
fn setting_value(key: &str, written: &str) -> String {
    let is_ours = key.starts_with("firesteel.") || key.starts_with("datafusion.");
    match written.strip_prefix('\'').and_then(|rest| rest.strip_suffix('\'')) {
        Some(inside) if is_ours => inside.to_owned(),
        _ => written.trim_matches('`').to_owned(),
    }
}

/// What is behind a word at the beginning; none if another is there.
pub(crate) fn after_word<'a>(text: &'a str, word: &str) -> Option<&'a str> {
    let (first, rest) = text.split_at_checked(word.len())?;
    let whole = !rest.starts_with(|c: char| c.is_alphanumeric() || c == '_' || c == '.');
    (first.eq_ignore_ascii_case(word) && whole).then(|| rest.trim_start())
}

/// From the first that is no comment on.
pub(crate) fn without_comments(text: &str) -> Result<&str> {
    let mut rest = text.trim_start();
    while rest.starts_with("--") || rest.starts_with("/*") {
        rest = rest.get(skip(rest, 0)?..).unwrap_or_default().trim_start();
    }
    Ok(rest)
}

fn plain_key(key: &str) -> Result<&str> {
    let key = key.trim();
    if !key.is_empty() && key.chars().all(|c| c.is_ascii_alphanumeric() || "_.:\\".contains(c)) {
        return Ok(key);
    }
    let message =
        "SET takes nothing, a key, or key=value. Other characters in a key need backticks: SET `key`=value.";
    Err(Condition::new("INVALID_SET_SYNTAX", "42000", message))
}

/// `'Europe/Berlin'`, `LOCAL`, `INTERVAL 2 HOURS`
fn time_zone(zone: &str) -> Result<Statement> {
    let key = Some(TIME_ZONE.to_owned());
    if zone.eq_ignore_ascii_case("LOCAL") {
        return Ok(Statement::Reset { key });
    }
    if after_word(zone, "INTERVAL").is_some() {
        return match crate::parse_expression(zone)? {
            Expression::Literal(Literal::DayTimeInterval { micros, .. })
                if micros % 1_000_000 == 0 && micros.abs() <= 18 * 3_600_000_000 =>
            {
                let (sign, seconds) = (if micros < 0 { '-' } else { '+' }, micros.abs() / 1_000_000);
                let value =
                    format!("{sign}{:02}:{:02}:{:02}", seconds / 3_600, seconds / 60 % 60, seconds % 60);
                let value = value.strip_suffix(":00").unwrap_or(&value).to_owned();
                Ok(Statement::Set { key, value: Some(value) })
            }
            _ => Err(Condition::new(
                "INVALID_INTERVAL_FORMAT",
                "22006",
                "A time zone is at most 18 hours away, in whole seconds.",
            )),
        };
    }
    let quoted = zone.len() > 1
        && [('\'', '\''), ('"', '"')].iter().any(|(a, b)| zone.starts_with(*a) && zone.ends_with(*b));
    if !quoted {
        let message = "SET TIME ZONE takes 'a zone', LOCAL or INTERVAL 2 HOURS.";
        return Err(Condition::new("PARSE_SYNTAX_ERROR", "42601", message)
            .with("error", format!("'{zone}'"))
            .with("hint", ""));
    }
    Ok(Statement::Set { key, value: Some(unescape(zone)) })
}
