//! Texts as others may read them: what gives access in an address, a connection string or an assignment is stars.

use crate::names_a_secret;
use regex::Regex;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Range;

pub(crate) const REDACTION_REGEX: &str = "spark.redaction.regex";
const STARS: &str = "***";
const QUOTES: [char; 2] = ['\'', '"'];
/// Names are looked at from their end, no further than this: a text without blanks may be long.
const NAME_BYTES_MAX: usize = 100;

/// Whether `text` holds a password or a key, such as `https://user:password@host/…`, a signed address, or `jdbc:…;password=…`.
pub fn gives_access(text: &str) -> bool {
    !secrets(text).is_empty()
}

/// `text` with stars for each password and key in it.
pub fn redacted(text: &str) -> Cow<'_, str> {
    let secrets = secrets(text);
    if secrets.is_empty() {
        return Cow::Borrowed(text);
    }
    let mut shown = String::with_capacity(text.len());
    let mut end = 0;
    for secret in secrets {
        shown.push_str(&text[end..secret.start]);
        shown.push_str(STARS);
        end = secret.end;
    }
    shown.push_str(&text[end..]);
    Cow::Owned(shown)
}

/// As [`redacted`], for a text that quotes SQL or Python: also `password 'p'`, `password="p"` and `("password", "p")`.
pub fn redacted_code(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    let mut end = 0;
    for (at, quote) in text.match_indices(QUOTES) {
        // It may close a secret, or a string such as "bad password: ".
        let is_closing = at <= end || text[at + 1..].starts_with([' ', ')', ',']);
        if !is_closing && ends_with_secrets_name(&text[end..at]) {
            shown.push_str(&text[end..=at]);
            shown.push_str(STARS);
            end = at + 1 + literal_length(&text[at + 1..], quote);
        }
    }
    shown.push_str(&text[end..]);
    redacted(&shown).into_owned()
}

fn ends_with_secrets_name(before: &str) -> bool {
    let named = before.trim_end_matches([' ', '=', ':', ',']);
    let separator = &before[named.len()..];
    let bare = named.strip_suffix(QUOTES).unwrap_or(named);
    let name = last_name(bare);

    let call = bare[..bare.len() - name.len()].trim_end_matches(QUOTES);
    let is_list = separator.contains(',')
        && !["option(", "set(", "config("].iter().any(|setter| call.ends_with(setter));
    // As in "unexpected token 'x'".
    let is_sentence = bare == named && name == "token" && !separator.contains('=');
    // Not `secretary` or `token_type`.
    let is_last_word = || {
        name.contains('.')
            || name.to_ascii_lowercase().ends_with("key")
            || !is_secret(&name[..name.len() - 1])
    };

    !separator.is_empty() && !is_list && !is_sentence && is_secret(name) && is_last_word()
}

/// Up to its closing quote. A message may have cut that off.
fn literal_length(rest: &str, quote: &str) -> usize {
    let mut chars = rest.char_indices().peekable();
    while let Some((at, c)) = chars.next() {
        if c == '\\' {
            chars.next();
        } else if c == '\n' || (quote.starts_with(c) && chars.next_if(|(_, next)| *next == c).is_none()) {
            return at;
        }
    }
    rest.len()
}

fn last_name(text: &str) -> &str {
    let is_part = |b: &u8| b.is_ascii_alphanumeric() || matches!(b, b'_' | b'-' | b'.');
    &text[text.len() - text.bytes().rev().take(NAME_BYTES_MAX).take_while(is_part).count()..]
}

fn is_secret(name: &str) -> bool {
    ["pwd", "pass", "passphrase", "sig"].iter().any(|short| name.eq_ignore_ascii_case(short))
        || names_a_secret(name)
}

/// The value of a setting: nothing of it if its name is that of a secret.
pub fn redacted_value<'a>(name: &str, value: &'a str) -> Cow<'a, str> {
    if names_a_secret(name) { Cow::Borrowed(STARS) } else { redacted(value) }
}

/// How one application's settings are shown: as by [`redacted_value`], and without those that its own
/// `spark.redaction.regex` finds by their name or their value.
#[derive(Debug)]
pub struct Redaction(Result<Option<Regex>, regex::Error>);

impl Redaction {
    pub fn of(conf: &BTreeMap<String, String>) -> Self {
        Self(conf.get(REDACTION_REGEX).map(|pattern| Regex::new(pattern.trim())).transpose())
    }

    pub(crate) fn checked(conf: &BTreeMap<String, String>) -> Result<(), regex::Error> {
        Self::of(conf).0.map(drop)
    }

    /// A pattern that cannot be read hides every value.
    pub fn value<'a>(&self, name: &str, value: &'a str) -> Cow<'a, str> {
        match &self.0 {
            Ok(Some(own)) if own.is_match(name) || own.is_match(value) => Cow::Borrowed(STARS),
            Ok(_) => redacted_value(name, value),
            Err(_) => Cow::Borrowed(STARS),
        }
    }
}

/// `--password=x` and `--password x`, by the same names.
pub fn redact_arguments(arguments: &mut [String]) {
    let mut is_value = false;
    for argument in arguments {
        if std::mem::take(&mut is_value) && !argument.starts_with('-') {
            "***".clone_into(argument);
            continue;
        }
        match argument.split_once('=') {
            Some((name, _)) if names_a_secret(name) => *argument = format!("{name}=***"),
            Some(_) => *argument = redacted(argument).into_owned(),
            None => {
                is_value = argument.starts_with('-') && names_a_secret(argument);
                *argument = redacted(argument).into_owned();
            }
        }
    }
}

/// Where they are, in order and apart.
fn secrets(text: &str) -> Vec<Range<usize>> {
    let mut found: Vec<Range<usize>> = Vec::new();
    for (at, sign) in text.match_indices(['=', ':']) {
        if found.last().is_some_and(|last| at < last.end) {
            continue;
        }
        let secret = if sign == "=" { assigned(text, at) } else { login(text, at) };
        found.extend(secret.filter(|secret| !secret.is_empty()));
    }
    found
}

/// The value behind the `=` at `equals`, if the name before it says that it is one: a parameter of an address, of a connection string,
/// an assignment.
fn assigned(text: &str, equals: usize) -> Option<Range<usize>> {
    let name = last_name(&text[..equals]);
    if !is_secret(name) && !name.to_ascii_lowercase().contains("signature") {
        return None;
    }
    let value = &text[equals + 1..];
    // Of SQL Server: what holds a semicolon stands in braces.
    let end = match value.starts_with('{') {
        true => value.find('}').map(|end| end + 1),
        false => value.find(|c: char| ends_value(c)),
    };
    Some(equals + 1..equals + 1 + end.unwrap_or(value.len()))
}

fn ends_value(c: char) -> bool {
    c.is_whitespace() || matches!(c, '&' | ';' | '"' | '\'' | '`')
}

/// The password of `scheme://user:password@host`, or of Oracle's `jdbc:oracle:thin:user/password@host`; `colon` is the one before it
/// or before the user.
fn login(text: &str, colon: usize) -> Option<Range<usize>> {
    let rest = &text[colon + 1..];
    let (begin, ends, divider): (_, fn(char) -> bool, _) = match rest.strip_prefix("//") {
        Some(_) => (colon + 3, |c| matches!(c, '/' | '?' | '#') || ends_value(c), ':'),
        None if is_oracle(&text[..colon]) => (colon + 1, |c| matches!(c, '?' | '(') || ends_value(c), '/'),
        None => return None,
    };
    let authority = &text[begin..];
    let authority = &authority[..authority.find(ends).unwrap_or(authority.len())];
    let login = match divider {
        ':' => authority.rsplit_once('@')?.0,
        _ => authority.split_once('@')?.0,
    };
    let password = login.find(divider)? + 1;
    Some(begin + password..begin + login.len())
}

/// `jdbc:oracle:thin`, `jdbc:oracle:oci`.
fn is_oracle(before: &str) -> bool {
    let Some((head, driver)) = before.rsplit_once(':') else { return false };
    driver.len() <= 4 && head.as_bytes().to_ascii_lowercase().ends_with(b"jdbc:oracle")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passwords_in_addresses_are_stars() {
        for (text, shown) in [
            (
                "jdbc:postgresql://h:5432/db?user=u&password=p%20w&ssl=true",
                "jdbc:postgresql://h:5432/db?user=u&password=***&ssl=true",
            ),
            ("jdbc:postgresql://h/db?password=a=b", "jdbc:postgresql://h/db?password=***"),
            (
                "jdbc:sqlserver://h:1433;databaseName=d;user=u;password={a;b};encrypt=true",
                "jdbc:sqlserver://h:1433;databaseName=d;user=u;password=***;encrypt=true",
            ),
            ("jdbc:mysql://u:p:w@h:3306/db", "jdbc:mysql://u:***@h:3306/db"),
            ("jdbc:hive2://h:10000/;PWD=x;a=b", "jdbc:hive2://h:10000/;PWD=***;a=b"),
            ("jdbc:oracle:thin:scott/tiger@//h:1521/s", "jdbc:oracle:thin:scott/***@//h:1521/s"),
            ("jdbc:db2://h:50000/d:user=u;password=p;", "jdbc:db2://h:50000/d:user=u;password=***;"),
            (
                "jdbc:snowflake://a/?privateKey=k&accessToken=t",
                "jdbc:snowflake://a/?privateKey=***&accessToken=***",
            ),
            ("host=h user=u password=p dbname=d", "host=h user=u password=*** dbname=d"),
            (
                "cannot read 'https://me:pé@h/x' (https://h/y?X-Amz-Signature=a&b=c): no",
                "cannot read 'https://me:***@h/x' (https://h/y?X-Amz-Signature=***&b=c): no",
            ),
            ("https://h/x?sv=1&sig=ab%3D", "https://h/x?sv=1&sig=***"),
        ] {
            assert_eq!(redacted(text), shown);
            assert!(gives_access(text));
            assert_eq!(redacted(shown), shown, "what is hidden stays as it is");
        }
    }

    #[test]
    fn an_applications_own_pattern_hides_more() {
        let redaction = Redaction::of(&[(REDACTION_REGEX.to_owned(), "(?i)pin|iban".to_owned())].into());

        assert_eq!(redaction.value("spark.bank.PIN", "1234"), "***");
        assert_eq!(redaction.value("spark.bank.account", "iban DE02"), "***");
        assert_eq!(redaction.value("spark.bank.password", "x"), "***");
        assert_eq!(redaction.value("spark.bank.name", "north"), "north");
    }

    #[test]
    fn passwords_in_code_are_stars() {
        for shown in [
            "OPTIONS (user 'u' password '***')",
            r#"connect(host="db", password="***")"#,
            r#".option("sasToken", "***").load("x")"#,
            "{'fs.s3a.encryption.key': '***', 'a': 'b'}",
            "password = '***\nnext",
        ] {
            for secret in ["hünter 2", "it''s", r#"a\"b"#] {
                assert_eq!(redacted_code(&shown.replace(STARS, secret)), shown);
            }
        }
        for text in [
            "unexpected token 'x'",
            "SELECT password, 'x'",
            "no column 'password'",
            "['password', 'email']",
            "secretary = 'Ann'",
            "fail('bad password: ' + name)",
            "'",
            "",
        ] {
            assert_eq!(redacted_code(text), text);
        }
    }

    #[test]
    fn what_gives_no_access_is_shown() {
        for text in [
            "",
            "=:=://@",
            "s3://bucket/a:b@c/x?design=1",
            "abfss://container@account.dfs.core.windows.net/t",
            "jdbc:postgresql://h:5432/db?user=u",
            "jdbc:oracle:thin:@//h:1521/s",
            "password=",
            "12:30 a/b@c",
            "a = b, é=ü",
        ] {
            assert_eq!(redacted(text), text);
            assert!(!gives_access(text), "{text}");
        }
        assert_eq!(redacted_value("db.password", "x"), "***");
        assert_eq!(redacted_value("db.url", "jdbc:x:;password=y"), "jdbc:x:;password=***");
    }
}
