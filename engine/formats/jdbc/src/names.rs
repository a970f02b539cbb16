//! Names of tables, as `dbtable` spells them.

use crate::Dialect;
use crate::error::{Result, invalid};
use serde::{Deserialize, Serialize};
use std::fmt;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TableName {
    /// `None` leaves it to the connection.
    pub schema: Option<String>,
    pub name: String,
}

impl TableName {
    /// `table` or `schema.table`. Parts in quotes keep their case; PostgreSQL has others in lower case.
    pub fn parse(text: &str, dialect: Dialect) -> Result<Self> {
        let wrong = || {
            invalid(format!(
                "dbtable is {text:?}, which is no table's name; write schema.table, put a name with other characters than letters, \
                 digits and _ in double quotes, or read with the option query"
            ))
        };
        let mut parts = parts(text.trim(), dialect).ok_or_else(wrong)?;
        let (name, schema) = (parts.pop().ok_or_else(wrong)?, parts.pop());
        if !parts.is_empty() {
            return Err(invalid(format!(
                "dbtable is {text:?}; the database belongs in the URL, so write schema.table"
            )));
        }
        Ok(Self { schema, name })
    }

    /// Another table of the same schema.
    pub(crate) fn sibling(&self, name: impl Into<String>) -> Self {
        Self { schema: self.schema.clone(), name: name.into() }
    }

    pub fn sql(&self, dialect: Dialect) -> String {
        let parts = self.schema.iter().chain([&self.name]);
        parts.map(|part| dialect.quote(part)).collect::<Vec<_>>().join(".")
    }
}

impl fmt::Display for TableName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.schema.iter().try_for_each(|schema| write!(f, "{schema}."))?;
        f.write_str(&self.name)
    }
}

fn parts(text: &str, dialect: Dialect) -> Option<Vec<String>> {
    let (mut letters, mut parts) = (text.chars().peekable(), Vec::new());
    loop {
        let mut part = String::new();
        if let Some(quote) = letters.next_if(|c| matches!(c, '"' | '`')) {
            loop {
                let letter = letters.next().filter(|c| *c != '\0')?;
                if letter == quote && letters.next_if_eq(&quote).is_none() {
                    break;
                }
                part.push(letter);
            }
        } else {
            part.extend(std::iter::from_fn(|| {
                letters.next_if(|c| c.is_alphanumeric() || matches!(c, '_' | '$'))
            }));
            if dialect == Dialect::Postgres {
                part.make_ascii_lowercase();
            }
        }
        parts.push(Some(part).filter(|part| !part.is_empty())?);
        match letters.next() {
            None => return Some(parts),
            Some('.') => {}
            Some(_) => return None,
        }
    }
}

/// The index of the same name, or else of the only one that differs in case alone.
pub(crate) fn position<'n>(names: impl Iterator<Item = &'n str> + Clone, name: &str) -> Option<usize> {
    names.clone().position(|known| known == name).or_else(|| {
        let lower = name.to_lowercase();
        let mut alike = names.enumerate().filter(|(_, known)| known.to_lowercase() == lower);
        alike.next().filter(|_| alike.next().is_none()).map(|(at, _)| at)
    })
}
