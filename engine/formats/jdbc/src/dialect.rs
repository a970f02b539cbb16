//! How each database spells names, values and types. Whatever comes from a user becomes SQL here or not at all.

use crate::error::{Result, unsupported};
use firesteel_common::hex;
use firesteel_types::DataType;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Dialect {
    Postgres,
    /// Also MariaDB and TiDB.
    MySql,
    Sqlite,
}

impl Dialect {
    pub fn name(self) -> &'static str {
        match self {
            Self::Postgres => "PostgreSQL",
            Self::MySql => "MySQL",
            Self::Sqlite => "SQLite",
        }
    }

    pub fn quote(self, name: &str) -> String {
        match self {
            Self::Postgres => format!("\"{}\"", name.replace('"', "\"\"")),
            // SQLite takes an unknown name in double quotes for a string.
            Self::MySql | Self::Sqlite => format!("`{}`", name.replace('`', "``")),
        }
    }

    pub fn quote_all(self, names: impl IntoIterator<Item = impl AsRef<str>>) -> String {
        names.into_iter().map(|name| self.quote(name.as_ref())).collect::<Vec<_>>().join(", ")
    }

    /// A string that means the same whatever the server's settings say of backslashes.
    pub fn text(self, text: &str) -> String {
        match (self, text.contains(['\\', '\0'])) {
            (_, false) => format!("'{}'", text.replace('\'', "''")),
            // The server refuses a NUL.
            (Self::Postgres, true) => {
                format!("E'{}'", text.replace('\\', "\\\\").replace('\'', "''").replace('\0', "\\000"))
            }
            (Self::MySql, true) => format!("_utf8mb4 X'{}'", hex(text.as_bytes())),
            (Self::Sqlite, true) => format!("CAST(X'{}' AS TEXT)", hex(text.as_bytes())),
        }
    }

    /// A text expression that compares by its UTF-8 bytes, as Spark's strings do.
    pub(crate) fn bytewise(self, text: &str) -> String {
        match self {
            Self::Postgres => format!("({text} COLLATE \"C\")"),
            Self::MySql => format!("CAST(CONVERT({text} USING utf8mb4) AS BINARY)"),
            Self::Sqlite => format!("({text} COLLATE BINARY)"),
        }
    }

    pub(crate) fn null_safe_equal(self, left: &str, right: &str) -> String {
        match self {
            Self::Postgres => format!("({left} IS NOT DISTINCT FROM {right})"),
            Self::MySql => format!("({left} <=> {right})"),
            Self::Sqlite => format!("({left} IS {right})"),
        }
    }

    /// The type of a new column, as Spark chooses it. MySQL's times get the microseconds that Spark would lose.
    pub(crate) fn column_type(self, column: &str, data_type: &DataType) -> Result<String> {
        use {DataType as T, Dialect::*};
        Ok(match (self, data_type) {
            (_, T::Decimal { precision, scale }) => return Ok(format!("DECIMAL({precision},{scale})")),
            (_, T::VarChar(length)) => return Ok(format!("VARCHAR({length})")),
            (_, T::Char(length)) => return Ok(format!("CHAR({length})")),
            (Postgres, T::Array { element, .. }) => {
                let element = self.column_type(column, element)?;
                return Ok(if element.ends_with("[]") { element } else { format!("{element}[]") });
            }
            (MySql, T::Boolean) => "BIT(1)",
            (_, T::Boolean) => "BOOLEAN",
            (MySql | Sqlite, T::Byte) => "TINYINT",
            (_, T::Byte | T::Short) => "SMALLINT",
            (_, T::Integer) => "INT",
            (_, T::Long) => "BIGINT",
            (Postgres | Sqlite, T::Float) => "FLOAT4",
            (_, T::Float) => "FLOAT",
            (_, T::Double) => "DOUBLE PRECISION",
            (MySql, T::String) => "LONGTEXT",
            (_, T::String) => "TEXT",
            (Postgres, T::Binary) => "BYTEA",
            (_, T::Binary) => "BLOB",
            (_, T::Date) => "DATE",
            (Postgres | MySql, T::Time { precision }) => return Ok(format!("TIME({})", precision.min(&6))),
            (Sqlite, T::Time { .. }) => "TIME",
            (Postgres, T::Timestamp) => "TIMESTAMPTZ",
            (Postgres, T::TimestampNtz) | (Sqlite, T::Timestamp) => "TIMESTAMP",
            (MySql, T::Timestamp) => "TIMESTAMP(6)",
            (MySql, T::TimestampNtz) => "DATETIME(6)",
            (Sqlite, T::TimestampNtz) => "DATETIME",
            _ => {
                let what = format!("the type {} of the column {column} in {}", data_type.sql(), self.name());
                return Err(unsupported(what, "cast the column to a string, or use to_json"));
            }
        }
        .to_owned())
    }
}
