//! Hive-style partition directories: `day=2024-01-05`. Pure.
//!
//! Names are written as Hive and Spark write them. Readers also take what other writers escape beyond that, so one value may have several
//! names: compare [`Partition`]s, never names.

use std::fmt::Write;

/// Stands for NULL.
pub const NULL_NAME: &str = "__HIVE_DEFAULT_PARTITION__";
/// The longest name that most file systems take.
pub const NAME_BYTES_MAX: usize = 255;

/// What the name of a directory says.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Partition {
    pub column: String,
    /// `None` is NULL. `k=` is the empty text.
    pub value: Option<String>,
}

impl Partition {
    /// `None` for a directory that is no partition.
    pub fn parse(directory: &str) -> Option<Self> {
        let (column, value) = directory.split_once('=').filter(|(column, _)| !column.is_empty())?;
        let value = Some(unescape(value)).filter(|value| value != NULL_NAME);
        Some(Self { column: unescape(column), value })
    }
}

/// The name of the directory for rows with this value; `None` is NULL.
pub fn directory(column: &str, value: Option<&str>) -> String {
    format!("{}={}", escape(column), escape(value.unwrap_or(NULL_NAME)))
}

/// One spelling for all names with the same meaning, as a key for sets and maps. The case of a column's name does not count; that of a
/// value does. Other directories keep their names.
pub fn canonical(name: &str) -> String {
    match Partition::parse(name) {
        Some(Partition { column, value }) => directory(&column.to_lowercase(), value.as_deref()),
        None => name.to_owned(),
    }
}

/// Whether two names of directories mean the same column and value: `k=a%7Db` and `k=a}b` do.
pub fn is_same(one: &str, other: &str) -> bool {
    one == other || canonical(one) == canonical(other)
}

fn escape(text: &str) -> String {
    let mut name = String::with_capacity(text.len());
    for c in text.chars() {
        if c.is_ascii_control() || "\"#%'*/:=?\\{[]^".contains(c) {
            let _ = write!(name, "%{:02X}", u32::from(c));
        } else {
            name.push(c);
        }
    }
    name
}

/// What is no escape stays as it is. Several escaped bytes are one character where they are one in UTF-8, as pyarrow and DataFusion write
/// them. Otherwise each is the character of that number, as in Hive.
pub fn unescape(name: &str) -> String {
    let mut text = String::with_capacity(name.len());
    let mut rest = name;
    while let Some(at) = rest.find('%') {
        text.push_str(&rest[..at]);
        rest = &rest[at..];
        let mut bytes = Vec::new();
        while let Some(byte) = escaped_byte(rest) {
            bytes.push(byte);
            rest = &rest[3..];
        }
        if bytes.is_empty() {
            text.push('%');
            rest = &rest[1..];
        }
        match String::from_utf8(bytes) {
            Ok(characters) => text.push_str(&characters),
            Err(error) => text.extend(error.as_bytes().iter().map(|byte| char::from(*byte))),
        }
    }
    text.push_str(rest);
    text
}

/// The byte that an escape at the start of the text stands for.
fn escaped_byte(text: &str) -> Option<u8> {
    let digits = text.strip_prefix('%')?.get(..2)?;
    digits.bytes().all(|b| b.is_ascii_hexdigit()).then(|| u8::from_str_radix(digits, 16).ok())?
}
