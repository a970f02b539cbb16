//! Options of CSV and JSON, which come as text by names in lower case.

use super::tape::Grammar;
use datafusion::error::DataFusionError;
use firesteel_spark_tree::{Condition, Options};
use serde::{Deserialize, Serialize};

/// What stands between values and around them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dialect {
    /// At least one byte.
    pub separator: Vec<u8>,
    pub quote: Option<u8>,
    pub escape: Option<u8>,
    /// What stands before an escape that is none.
    pub escape_of_escape: Option<u8>,
    pub comment: Option<u8>,
    pub trims_start: bool,
    pub trims_end: bool,
    /// Whether a quoted value goes on behind a quote that is not escaped. Otherwise it ends at the next separator.
    #[serde(default)]
    pub stops_at_closing_quote: bool,
}

impl Dialect {
    /// `trims`: whether spaces around values go unless the options say something.
    pub fn of(options: &Options, trims: bool) -> Result<Self, Condition> {
        // Spark has no way to turn quotes off. It takes NUL for the quote instead.
        let quote = sign(options, "quote", Some(b'"'))?.or(Some(0));
        let escape = sign(options, "escape", Some(b'\\'))?;
        let own = escape.filter(|_| escape != quote);
        let handling = options.get("unescapedquotehandling").map(|handling| handling.to_uppercase());
        let stops_at_closing_quote = match handling.as_deref() {
            None | Some("STOP_AT_DELIMITER") => false,
            Some("STOP_AT_CLOSING_QUOTE") => true,
            Some(other) => {
                return Err(Condition::unsupported(format!("unescapedQuoteHandling={other}"))
                    .instead("STOP_AT_DELIMITER or STOP_AT_CLOSING_QUOTE"));
            }
        };
        Ok(Self {
            stops_at_closing_quote,
            separator: separator(either(options, &["sep", "delimiter"]).unwrap_or(","))?,
            quote,
            escape,
            escape_of_escape: sign(options, "chartoescapequoteescaping", own)?,
            comment: sign(options, "comment", None)?,
            trims_start: flag(options, "ignoreleadingwhitespace", trims)?,
            trims_end: flag(options, "ignoretrailingwhitespace", trims)?,
        })
    }
}

impl Grammar {
    pub fn of(options: &Options) -> Result<Self, Condition> {
        Ok(Self {
            comments: flag(options, "allowcomments", false)?,
            unquoted_names: flag(options, "allowunquotedfieldnames", false)?,
            single_quotes: flag(options, "allowsinglequotes", true)?,
            leading_zeros: flag(options, "allownumericleadingzeros", false)?,
            not_numbers: flag(options, "allownonnumericnumbers", true)?,
            any_escape: flag(options, "allowbackslashescapinganycharacter", false)?,
            control_characters: flag(options, "allowunquotedcontrolchars", false)?,
        })
    }
}

pub fn flag(options: &Options, name: &str, default: bool) -> Result<bool, Condition> {
    match options.get(name).map(|value| value.to_lowercase()).as_deref() {
        None => Ok(default),
        Some("true") => Ok(true),
        Some("false") => Ok(false),
        Some(other) => Err(invalid(format!("{name} is {other}, and can be true or false"))),
    }
}

/// The first of these options that is there.
pub fn either<'a>(options: &'a Options, names: &[&str]) -> Option<&'a str> {
    names.iter().find_map(|name| options.get(*name)).map(String::as_str)
}

/// One character of ASCII; an empty text turns it off.
pub fn sign(options: &Options, name: &str, default: Option<u8>) -> Result<Option<u8>, Condition> {
    let Some(value) = options.get(name) else { return Ok(default) };
    match value.as_bytes() {
        [] | [0] => Ok(None),
        [sign] if sign.is_ascii() => Ok(Some(*sign)),
        _ if value.chars().count() > 1 => Err(Condition::new(
            "OPTION_VALUE_EXCEEDS_ONE_CHARACTER",
            "22023",
            format!("{name} is {value}, and can be one character"),
        )
        .with("option", name)
        .with("value", value.as_str())),
        _ => Err(Condition::unsupported(format!("{value} as {name} (characters of ASCII are)"))),
    }
}

pub fn invalid(message: impl Into<String>) -> Condition {
    Condition::new("INVALID_PARAMETER_VALUE", "22023", message)
        .raised_as("java.lang.IllegalArgumentException")
}

/// For the errors of tasks.
pub fn raised(condition: Condition) -> DataFusionError {
    DataFusionError::Execution(condition.carried())
}

/// `\t` may be written as two characters.
fn separator(text: &str) -> Result<Vec<u8>, Condition> {
    if text == "\\u0000" {
        return Ok(vec![0]);
    }
    let mut separator = String::new();
    let mut letters = text.chars();
    while let Some(letter) = letters.next() {
        separator.push(match letter {
            '\\' => match letters.next() {
                Some('t') => '\t',
                Some('r') => '\r',
                Some('b') => '\u{8}',
                Some('f') => '\u{c}',
                Some('"') => '"',
                Some('\'') => '\'',
                Some('\\') => '\\',
                Some('0') => '\0',
                None => return Err(invalid("sep cannot be a single backslash")),
                Some(other) => return Err(invalid(format!("sep has \\{other}, which stands for nothing"))),
            },
            letter => letter,
        });
    }
    match separator.is_empty() {
        true => Err(invalid("sep cannot be empty")),
        false => Ok(separator.into_bytes()),
    }
}
