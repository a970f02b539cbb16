//! Which field of a message becomes which column.

use super::{COLUMNS_MAX, InvalidSync, NAME_BYTES_MAX, TEXT_BYTES_MAX};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ColumnMapping {
    pub name: String,
    #[serde(rename = "type")]
    pub data_type: ColumnType,
    pub path: JsonPath,
    /// Other spellings of the field.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_paths: Vec<JsonPath>,
}

impl ColumnMapping {
    pub fn new(name: String, data_type: ColumnType, path: JsonPath) -> Self {
        Self { name, data_type, path, other_paths: Vec::new() }
    }

    pub fn paths(&self) -> impl Iterator<Item = &JsonPath> {
        [&self.path].into_iter().chain(&self.other_paths)
    }

    pub fn is_named(&self, name: &str) -> bool {
        self.name.to_lowercase() == name.to_lowercase()
    }

    /// Takes the place of the column of its name, and of those that have its paths. Without a `PATH` it keeps the old one.
    pub fn put_into(mut self, columns: &mut Vec<Self>) {
        if let Some(old) = columns.iter().find(|old| old.is_named(&self.name)) {
            if self.other_paths.is_empty() && self.path.0.iter().eq([&self.name]) {
                self = Self { data_type: self.data_type, ..old.clone() };
            }
            self.name.clone_from(&old.name);
        }

        columns.retain(|old| {
            old.name == self.name || !old.paths().any(|path| self.paths().any(|own| own == path))
        });
        match columns.iter_mut().find(|old| old.name == self.name) {
            Some(old) => *old = self,
            None => columns.push(self),
        }
    }
}

/// The keys that lead to a field: `$.device.os`, `$['a key']`. It has one at least.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct JsonPath(pub Vec<String>);

impl fmt::Display for JsonPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("$")?;
        self.0.iter().try_for_each(|key| match !key.is_empty() && key.chars().all(is_word) {
            true => write!(f, ".{key}"),
            false => write!(f, "['{}']", key.replace('\\', "\\\\").replace('\'', "\\'")),
        })
    }
}

impl FromStr for JsonPath {
    type Err = InvalidSync;

    fn from_str(text: &str) -> Result<Self, InvalidSync> {
        let invalid = || {
            let text: String = text.chars().take(NAME_BYTES_MAX).collect();
            InvalidSync(format!("{text:?} is no path; write it like $.device.os or $['a key']"))
        };
        let whole = text.strip_prefix('$').map_or_else(|| format!(".{text}"), str::to_owned);
        let (mut chars, mut keys) = (whole.chars().peekable(), Vec::new());
        while let Some(sign) = chars.next() {
            let mut key = String::new();
            if sign == '.' {
                key.extend(std::iter::from_fn(|| chars.next_if(|c| !".[".contains(*c))));
            } else if sign == '[' && chars.next() == Some('\'') {
                while let Some(c) = chars.next().filter(|c| *c != '\'') {
                    key.push(if c == '\\' { chars.next().ok_or_else(invalid)? } else { c });
                }
                chars.next_if_eq(&']').ok_or_else(invalid)?;
            } else {
                return Err(invalid());
            }
            if sign == '.' && key.is_empty() {
                return Err(invalid());
            }
            keys.push(key);
        }
        if keys.is_empty() || text.len() > TEXT_BYTES_MAX { Err(invalid()) } else { Ok(Self(keys)) }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum ColumnType {
    /// Takes any value: objects and arrays as JSON text.
    String,
    Boolean,
    Int,
    BigInt,
    Double,
    Decimal(u8, u8),
    Date,
    Timestamp,
    TimestampNtz,
}

impl ColumnType {
    pub const NAMED: [(&str, Self); 8] = [
        ("STRING", Self::String),
        ("BOOLEAN", Self::Boolean),
        ("INT", Self::Int),
        ("BIGINT", Self::BigInt),
        ("DOUBLE", Self::Double),
        ("DATE", Self::Date),
        ("TIMESTAMP", Self::Timestamp),
        ("TIMESTAMP_NTZ", Self::TimestampNtz),
    ];

    pub const fn is_time(self) -> bool {
        matches!(self, Self::Date | Self::Timestamp | Self::TimestampNtz)
    }

    pub const fn is_number(self) -> bool {
        matches!(self, Self::Int | Self::BigInt | Self::Double | Self::Decimal(..))
    }

    /// Before and behind the point, of an exact number.
    fn digits(self) -> Option<(u8, u8)> {
        match self {
            Self::Int => Some((10, 0)),
            Self::BigInt => Some((19, 0)),
            Self::Decimal(precision, scale) => Some((precision - scale, scale)),
            _ => None,
        }
    }

    /// The type that takes the values of both. Only a `BIGINT` beyond 2^53 may not fit it.
    pub fn merged(self, other: Self) -> Self {
        let is_in_double = |own| matches!(own, Self::Int | Self::BigInt | Self::Decimal(..=15, _));
        match (self, other) {
            _ if self == other => self,
            (Self::Int | Self::BigInt, Self::Int | Self::BigInt) => Self::BigInt,
            (Self::Double, own) | (own, Self::Double) if is_in_double(own) => Self::Double,
            (Self::Timestamp, own) | (own, Self::Timestamp) if own.is_time() => Self::Timestamp,
            _ if self.is_time() && other.is_time() => Self::TimestampNtz,
            _ if let Some((one, other)) = self.digits().zip(other.digits()) => {
                let scale = one.1.max(other.1);
                let precision = one.0.max(other.0) + scale;
                if precision <= 38 { Self::Decimal(precision, scale) } else { Self::String }
            }
            _ => Self::String,
        }
    }
}

impl fmt::Display for ColumnType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Decimal(precision, scale) => write!(f, "DECIMAL({precision},{scale})"),
            _ => f.write_str(Self::NAMED.iter().find(|(_, own)| own == self).map_or("", |(name, _)| name)),
        }
    }
}

impl FromStr for ColumnType {
    type Err = InvalidSync;

    fn from_str(text: &str) -> Result<Self, InvalidSync> {
        let word: String = text.chars().filter(|c| !c.is_whitespace()).take(NAME_BYTES_MAX).collect();
        let word = word.to_uppercase();
        let decimal = || {
            let digits = word.strip_prefix("DECIMAL(")?.strip_suffix(')')?;
            let (precision, scale) = digits.split_once(',').unwrap_or((digits, "0"));
            let (precision, scale) = (precision.parse().ok()?, scale.parse().ok()?);
            ((1..=38).contains(&precision) && scale <= precision).then_some(Self::Decimal(precision, scale))
        };
        let others = [("INTEGER", Self::Int), ("LONG", Self::BigInt)];
        let named = Self::NAMED.into_iter().chain(others).find(|(name, _)| *name == word);
        named.map(|(_, own)| own).or_else(decimal).ok_or_else(|| {
            let names = Self::NAMED.map(|(name, _)| name).join(", ");
            InvalidSync(format!("a sync has no type {word}; it has {names} and DECIMAL(p,s)"))
        })
    }
}

macro_rules! as_text {
    ($($name:ty),*) => {$(
        impl TryFrom<String> for $name {
            type Error = InvalidSync;

            fn try_from(text: String) -> Result<Self, InvalidSync> {
                text.parse()
            }
        }

        impl From<$name> for String {
            fn from(value: $name) -> Self {
                value.to_string()
            }
        }
    )*};
}

as_text!(JsonPath, ColumnType);

fn is_word(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

pub(super) fn is_reserved(name: &str) -> bool {
    name.len() > 4 && name.starts_with("__") && name.ends_with("__")
}

/// Gives each field that has no column one, as far as there is room: `device.os` is `device_os`. A name that is taken, also in another
/// case, gets a number. A field that comes several times gets the type that takes all of its values.
pub fn add_columns(
    columns: &mut Vec<ColumnMapping>,
    fields: impl IntoIterator<Item = (JsonPath, ColumnType)>,
) {
    let known = columns.len();
    let mut taken: BTreeSet<String> = columns.iter().map(|column| column.name.to_lowercase()).collect();
    for (path, data_type) in fields {
        match columns.iter().position(|column| column.paths().any(|own| *own == path)) {
            Some(at) if at >= known => columns[at].data_type = columns[at].data_type.merged(data_type),
            None if columns.len() < COLUMNS_MAX && path.to_string().len() <= TEXT_BYTES_MAX => {
                let plain = path.0.join("_").replace(|c| !is_word(c), "_");
                let plain = &plain[..plain.floor_char_boundary(NAME_BYTES_MAX - 5)];
                let plain = if plain.is_empty() { "_" } else { plain };
                let numbered = (2..).map(|number| format!("{plain}_{number}"));
                let mut names = [plain.to_owned()].into_iter().chain(numbered);
                let name = names.find(|name| !is_reserved(name) && taken.insert(name.to_lowercase()));
                columns.extend(name.map(|name| ColumnMapping::new(name, data_type, path)));
            }
            _ => {}
        }
    }
}
