//! Settings that are not ours: those of DataFusion and of `object_store`. Only the engine links them; a test there
//! (`engine/tests/engine/settings.rs`) compares these lists with them and writes the first one.

use super::values::within;
use std::fmt;

pub const DATAFUSION: &str = "datafusion.";
pub const STORE: &str = "firesteel.store.";
/// Before the name of a connection to a database, and one of its options: `firesteel.connection.bank.url`.
pub const CONNECTION: &str = "firesteel.connection.";

const DATAFUSION_OPTIONS: &str = include_str!("datafusion.txt");
const STORE_OPTIONS: &str = include_str!("store.txt");

/// What an option of DataFusion may be, as far as that is known without it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Values {
    Flag,
    /// A number from this one on.
    Number(u32),
    /// A whole one.
    Whole(u32),
    /// DataFusion itself will say.
    Any,
}

impl Values {
    fn read(text: &str) -> Self {
        match text.split_once(' ') {
            _ if text == "flag" => Self::Flag,
            Some(("number", least)) => least.parse().map_or(Self::Any, Self::Number),
            Some(("whole", least)) => least.parse().map_or(Self::Any, Self::Whole),
            _ => Self::Any,
        }
    }

    pub fn accepts(self, value: &str) -> bool {
        match self {
            Self::Flag => ["true", "false"].iter().any(|word| value.eq_ignore_ascii_case(word)),
            Self::Number(least) => within(value, f64::from(least)..=f64::MAX).is_some(),
            Self::Whole(least) => within(value, u64::from(least)..=u64::MAX).is_some(),
            Self::Any => true,
        }
    }

    pub fn example(self) -> &'static str {
        match self {
            Self::Flag => "true",
            _ => "8",
        }
    }
}

impl fmt::Display for Values {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Flag => f.write_str("true or false"),
            Self::Number(least) => write!(f, "a number from {least}"),
            Self::Whole(least) => write!(f, "a whole number from {least}"),
            Self::Any => f.write_str("a text"),
        }
    }
}

/// Names, and what each may be.
pub fn datafusion_options() -> impl Iterator<Item = (&'static str, Values)> {
    DATAFUSION_OPTIONS.lines().filter_map(|line| {
        let (name, values) = line.split_once(' ')?;
        Some((name, Values::read(values)))
    })
}

/// In lower case, without [`STORE`].
pub fn store_options() -> impl Iterator<Item = &'static str> {
    STORE_OPTIONS.split_whitespace()
}

pub fn is_store_option(name: &str) -> bool {
    name.starts_with(crate::hadoop::STORE_OPTION)
        || store_options().any(|option| option.eq_ignore_ascii_case(name))
}
