//! Java's datetime patterns (`yyyy-MM-dd HH:mm:ss`): those of `DateTimeFormatter`, and those of `SimpleDateFormat` under the legacy policy.

use super::fixed_layout::FixedLayout;
use super::names::Names;
use crate::Session;
use crate::error::runtime;
use firesteel_spark_tree::Condition;
use serde::{Deserialize, Serialize};
use std::iter::Peekable;
use std::str::Chars;

pub(super) const UPGRADE: &str = "org.apache.spark.SparkUpgradeException";
const ILLEGAL_ARGUMENT: &str = "org.apache.spark.SparkIllegalArgumentException";
const LEGACY_LETTERS: &str = "GyMdkHmsSEDFwWahKzZYuXL";
/// Optional sections take stack.
const DEPTH_MAX: usize = 100;

/// `spark.sql.legacy.timeParserPolicy`
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ParserPolicy {
    #[default]
    Corrected,
    Legacy,
    /// As `Corrected`, but a text that only the legacy parser reads is an error.
    Exception,
}

impl ParserPolicy {
    pub fn of(session: &Session) -> Self {
        let is = |policy| session.conf.is("spark.sql.legacy.timeParserPolicy", policy);
        if is("LEGACY") {
            Self::Legacy
        } else if is("EXCEPTION") {
            Self::Exception
        } else {
            Self::Corrected
        }
    }
}

/// A compiled pattern.
#[derive(Debug, Clone)]
pub struct Pattern {
    pub(super) policy: ParserPolicy,
    /// Empty under the legacy policy.
    pub(super) items: Vec<Item>,
    pub(super) fixed: FixedLayout,
    /// As `SimpleDateFormat` reads the pattern, if it can.
    pub(super) legacy_items: Option<Vec<Item>>,
    /// The legacy parser of JSON and CSV carries excess fields over, and reads `S` as a fraction.
    pub(super) is_lenient: bool,
    /// Spark writes weekdays and quarters, but does not parse them.
    is_only_for_writing: bool,
    /// With an era, `y` counts within it.
    pub(super) has_era: bool,
    pub(super) names: &'static Names,
    text: String,
}

#[derive(Debug, Clone, PartialEq)]
pub(super) enum Item {
    Text(String),
    /// A letter, and how often it stands there.
    Field(char, usize),
    /// `[…]`: need not be there when a text is read.
    Optional(Vec<Item>),
}

impl Pattern {
    /// A pattern as the default policy has it.
    pub fn parse(text: &str) -> Result<Self, Condition> {
        Self::new(text, ParserPolicy::Corrected)
    }

    /// The pattern of a function such as `date_format`.
    pub fn new(text: &str, policy: ParserPolicy) -> Result<Self, Condition> {
        let legacy_items = items(&mut text.chars().peekable(), None).filter(|items| is_legacy(items));
        let items = match (policy, corrected_items(text)) {
            (ParserPolicy::Legacy, _) if legacy_items.is_some() => Vec::new(),
            (ParserPolicy::Legacy, _) => return Err(unrecognized(text)),
            (_, Ok(items)) => items,
            (_, Err(_)) if legacy_items.is_some() => return Err(only_legacy(text)),
            (_, Err(error)) => return Err(error),
        };
        let has_era = fields(&items).iter().any(|(letter, _)| *letter == 'G');
        let is_only_for_writing = fields(&items).iter().any(|(letter, _)| "EFQq".contains(*letter));
        let (names, text) = (Names::english(), text.to_owned());
        Ok(Self {
            policy,
            fixed: FixedLayout::of(&items),
            items,
            legacy_items,
            is_lenient: false,
            is_only_for_writing,
            has_era,
            names,
            text,
        })
    }

    /// The pattern of an option of JSON, CSV or XML, such as `dateFormat`. `locale` is a language tag.
    pub fn of_option(text: &str, policy: ParserPolicy, locale: &str) -> Result<Self, Condition> {
        let pattern = Self::new(text, policy)?;
        let used = fields(pattern.used_items());
        let has =
            |wanted: fn(char, usize) -> bool| used.iter().any(|(letter, count)| wanted(*letter, *count));
        let has_names = has(|letter, count| "Ea".contains(letter) || "ML".contains(letter) && count > 2);
        let only_english = has(|letter, count| "GwWY".contains(letter) || "Qq".contains(letter) && count > 2);
        let names = Names::of(locale);
        if has_names && names.is_none() || only_english && !locale.to_lowercase().starts_with("en") {
            return Err(Condition::unsupported(format!("the pattern {text} in the locale {locale}")));
        }
        Ok(Self { is_lenient: true, names: names.unwrap_or(pattern.names), ..pattern })
    }

    #[inline]
    pub(crate) fn check_readable(&self) -> Result<(), Condition> {
        match self.is_only_for_writing {
            false => Ok(()),
            true if self.legacy_items.is_some() => Err(only_legacy(&self.text)),
            true => Err(unrecognized(&self.text)),
        }
    }

    pub fn text(&self) -> &str {
        &self.text
    }

    pub(super) fn used_items(&self) -> &[Item] {
        match &self.legacy_items {
            Some(items) if self.policy == ParserPolicy::Legacy => items,
            _ => &self.items,
        }
    }

    /// Whether it has one of these letters.
    pub(crate) fn has_any(&self, letters: &str) -> bool {
        fields(self.used_items()).iter().any(|(letter, _)| letters.contains(*letter))
    }
}

fn fields(items: &[Item]) -> Vec<(char, usize)> {
    let of_item = |item: &Item| match item {
        Item::Text(_) => Vec::new(),
        Item::Field(letter, count) => vec![(*letter, *count)],
        Item::Optional(items) => fields(items),
    };
    items.iter().flat_map(of_item).collect()
}

fn is_legacy(items: &[Item]) -> bool {
    fields(items)
        .iter()
        .all(|(letter, count)| LEGACY_LETTERS.contains(*letter) && (*letter != 'X' || *count < 4))
}

fn corrected_items(pattern: &str) -> Result<Vec<Item>, Condition> {
    let items = items(&mut pattern.chars().peekable(), Some(0)).ok_or_else(|| unrecognized(pattern))?;
    let illegal = |name: &str, state, message: String| {
        Condition::new(name, state, message).with("pattern", pattern).raised_as(ILLEGAL_ARGUMENT)
    };
    for (letter, count) in fields(&items) {
        let most = match letter {
            'Y' | 'W' | 'w' | 'u' | 'e' | 'c' => {
                let name = "INCONSISTENT_BEHAVIOR_CROSS_VERSION.DATETIME_WEEK_BASED_PATTERN";
                let message = format!("`{letter}` in {pattern} is week-based; use `EXTRACT` instead");
                return Err(illegal(name, "42K0B", message).with("c", letter));
            }
            'A' | 'B' | 'n' | 'N' | 'p' => {
                let message = format!("`{letter}` is not allowed in the pattern {pattern}");
                return Err(
                    illegal("INVALID_DATETIME_PATTERN.ILLEGAL_CHARACTER", "22007", message).with("c", letter)
                );
            }
            'G' | 'M' | 'L' | 'E' | 'Q' | 'q' | 'y' if count > if letter == 'y' { 6 } else { 4 } => {
                let message = format!("`{letter}` is repeated too often in the pattern {pattern}");
                return Err(illegal("INVALID_DATETIME_PATTERN.LENGTH", "22007", message));
            }
            'a' | 'F' => 1,
            'd' | 'H' | 'h' | 'K' | 'k' | 'm' | 's' | 'V' => 2,
            'D' => 3,
            'G' | 'M' | 'L' | 'E' | 'Q' | 'q' | 'z' | 'O' => 4,
            'X' | 'x' | 'Z' => 5,
            'y' => 6,
            'S' => 9,
            _ => 0,
        };
        // `VV`, `O` and `OOOO` are all that there is of these.
        if count > most || letter == 'V' && count == 1 || letter == 'O' && (2..4).contains(&count) {
            return Err(unrecognized(pattern));
        }
    }
    Ok(items)
}

fn unrecognized(pattern: &str) -> Condition {
    runtime(
        "INVALID_DATETIME_PATTERN.WITH_SUGGESTION",
        "22007",
        format!("'{pattern}' is no datetime pattern"),
    )
    .with("pattern", format!("'{pattern}'"))
}

fn only_legacy(pattern: &str) -> Condition {
    let message = format!("'{pattern}' is a pattern only with spark.sql.legacy.timeParserPolicy=LEGACY");
    Condition::new("INCONSISTENT_BEHAVIOR_CROSS_VERSION.DATETIME_PATTERN_RECOGNITION", "42K0B", message)
        .with("pattern", format!("'{pattern}'"))
        .with("config", "\"spark.sql.legacy.timeParserPolicy\"")
        .raised_as(UPGRADE)
}

/// `depth` counts the open optional sections; legacy patterns have none, and no reserved signs.
fn items(letters: &mut Peekable<Chars<'_>>, depth: Option<usize>) -> Option<Vec<Item>> {
    let mut found = Vec::new();
    let text = |found: &mut Vec<Item>, c: char| match found.last_mut() {
        Some(Item::Text(text)) => text.push(c),
        _ => found.push(Item::Text(c.to_string())),
    };
    while let Some(c) = letters.next() {
        match (c, depth) {
            ('\'', _) if letters.next_if_eq(&'\'').is_some() => text(&mut found, '\''),
            ('\'', _) => loop {
                let c = letters.next()?;
                if c == '\'' && letters.next_if_eq(&'\'').is_none() {
                    break;
                }
                text(&mut found, c);
            },
            ('[', Some(depth @ ..DEPTH_MAX)) => found.push(Item::Optional(items(letters, Some(depth + 1))?)),
            (']', Some(1..)) => return Some(found),
            ('[' | ']' | '{' | '}' | '#', Some(_)) => return None,
            (c, _) if c.is_ascii_alphabetic() => {
                let mut count = 1;
                while letters.next_if_eq(&c).is_some() {
                    count += 1;
                }
                found.push(Item::Field(c, count));
            }
            (c, _) => text(&mut found, c),
        }
    }
    Some(found)
}
