//! From a driver's types to Spark's and back, as Spark's dialects have it. Pure.

use super::rows::Accessor;
use crate::column::{TypeOptions, decimal};
use firesteel_types::DataType;

/// The numbers of `java.sql.Types`, and some of vendors' own.
pub mod jdbc_type {
    pub const BIT: i32 = -7;
    pub const TINYINT: i32 = -6;
    pub const SMALLINT: i32 = 5;
    pub const INTEGER: i32 = 4;
    pub const BIGINT: i32 = -5;
    pub const FLOAT: i32 = 6;
    pub const REAL: i32 = 7;
    pub const DOUBLE: i32 = 8;
    pub const NUMERIC: i32 = 2;
    pub const DECIMAL: i32 = 3;
    pub const CHAR: i32 = 1;
    pub const VARCHAR: i32 = 12;
    pub const LONGVARCHAR: i32 = -1;
    pub const DATE: i32 = 91;
    pub const TIME: i32 = 92;
    pub const TIMESTAMP: i32 = 93;
    pub const BINARY: i32 = -2;
    pub const VARBINARY: i32 = -3;
    pub const LONGVARBINARY: i32 = -4;
    pub const OTHER: i32 = 1111;
    pub const STRUCT: i32 = 2002;
    pub const BLOB: i32 = 2004;
    pub const CLOB: i32 = 2005;
    pub const REF: i32 = 2006;
    pub const BOOLEAN: i32 = 16;
    pub const ROWID: i32 = -8;
    pub const NCHAR: i32 = -15;
    pub const NVARCHAR: i32 = -9;
    pub const LONGNVARCHAR: i32 = -16;
    pub const NCLOB: i32 = 2011;
    pub const SQLXML: i32 = 2009;
    pub const TIME_WITH_TIMEZONE: i32 = 2013;
    pub const TIMESTAMP_WITH_TIMEZONE: i32 = 2014;

    pub const ORACLE_BINARY_FLOAT: i32 = 100;
    pub const ORACLE_BINARY_DOUBLE: i32 = 101;
    pub const ORACLE_TIMESTAMP_TZ: i32 = -101;
    pub const ORACLE_TIMESTAMP_LTZ: i32 = -102;
    pub const SQL_SERVER_DATETIMEOFFSET: i32 = -155;
    pub const SQL_SERVER_GEOMETRY: i32 = -157;
    pub const SQL_SERVER_GEOGRAPHY: i32 = -158;
}
use jdbc_type::*;

/// The scale of Oracle's `NUMBER` without one, and of its `FLOAT`.
const ORACLE_NO_SCALE: i32 = -127;
const DERBY_DIGITS_MAX: u8 = 31;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Vendor {
    Db2,
    Derby,
    H2,
    Oracle,
    Postgres,
    SqlServer,
    Other,
}

/// A column as its driver describes it.
#[derive(Debug, Clone)]
pub struct Described {
    pub name: String,
    pub jdbc_type: i32,
    /// The database's own name of the type.
    pub type_name: String,
    pub precision: i32,
    pub scale: i32,
    pub is_signed: bool,
}

impl Described {
    /// How its values are fetched if they are read as this type.
    pub fn accessor(&self, vendor: Vendor, data_type: &DataType) -> Option<Accessor> {
        let is_time_of_day =
            self.jdbc_type == TIME && matches!(data_type, DataType::Timestamp | DataType::TimestampNtz);
        if is_time_of_day { Some(Accessor::Time) } else { vendor.accessor(data_type) }
    }

    /// Whether the database compares it with a parameter of its Spark type.
    pub fn is_comparable(&self, vendor: Vendor) -> bool {
        match self.jdbc_type {
            // Its driver calls enums so, too.
            VARCHAR if vendor == Vendor::Postgres => ["varchar", "text"].contains(&self.type_name.as_str()),
            TINYINT | SMALLINT | INTEGER | BIGINT | NUMERIC | DECIMAL => true,
            DATE | TIMESTAMP | VARCHAR | NVARCHAR => true,
            _ => false,
        }
    }
}

impl Vendor {
    pub fn of(scheme: &str) -> Self {
        match scheme.trim_start_matches("jdbc:") {
            "db2" => Self::Db2,
            "derby" => Self::Derby,
            "h2" => Self::H2,
            "oracle" => Self::Oracle,
            "postgresql" => Self::Postgres,
            "sqlserver" => Self::SqlServer,
            _ => Self::Other,
        }
    }

    /// Only Spark's dialect for PostgreSQL takes a `TIMESTAMP_NTZ` for the database's wall clock. Tables that Spark has written
    /// elsewhere have it shifted from UTC to the JVM's zone.
    pub fn accessor(self, data_type: &DataType) -> Option<Accessor> {
        match Accessor::of(data_type)? {
            Accessor::LocalTimestamp if self != Self::Postgres => Some(Accessor::UtcTimestamp),
            accessor => Some(accessor),
        }
    }

    /// `None` for a type that is not read.
    pub fn spark_type(self, column: &Described, options: TypeOptions) -> Option<DataType> {
        let Described { jdbc_type, precision, scale, is_signed, .. } = *column;
        let length =
            u32::try_from(precision).ok().filter(|length| (1..i32::MAX.unsigned_abs()).contains(length));
        Some(match (self, jdbc_type, column.type_name.to_lowercase().as_str()) {
            (Self::Db2 | Self::Derby | Self::Postgres | Self::SqlServer, REAL, _) => DataType::Float,
            (Self::Db2 | Self::Postgres | Self::SqlServer, SMALLINT, _) | (Self::SqlServer, TINYINT, _) => {
                DataType::Short
            }
            (Self::Db2, OTHER, "decfloat") => decimal(38, 18),
            (Self::Db2, OTHER, "xml") | (Self::Postgres, OTHER, _) | (Self::Postgres, DOUBLE, "money") => {
                DataType::String
            }
            (Self::H2, NUMERIC, _) if precision > 38 => {
                decimal(38, (38.0 * f64::from(scale) / f64::from(precision)) as i32)
            }
            (Self::H2, TIMESTAMP_WITH_TIMEZONE | TIME_WITH_TIMEZONE, _)
            | (Self::Oracle, ORACLE_TIMESTAMP_TZ | ORACLE_TIMESTAMP_LTZ, _)
            | (Self::Postgres, TIMESTAMP, "timestamptz")
            | (Self::SqlServer, SQL_SERVER_DATETIMEOFFSET, _) => DataType::Timestamp,
            (Self::Oracle, NUMERIC, _) if precision == 0 || scale == ORACLE_NO_SCALE => decimal(38, 10),
            (Self::Oracle, ORACLE_BINARY_FLOAT, _) => DataType::Float,
            (Self::Oracle, ORACLE_BINARY_DOUBLE, _) => DataType::Double,
            (Self::Postgres, BIT, "bit") if precision != 1 => DataType::Binary,
            (Self::SqlServer, SQL_SERVER_GEOMETRY | SQL_SERVER_GEOGRAPHY, _) => DataType::Binary,

            (_, BIT | BOOLEAN, _) => DataType::Boolean,
            (_, TINYINT | SMALLINT, _) => DataType::Integer,
            (_, INTEGER, _) if is_signed => DataType::Integer,
            (_, BIGINT, _) if !is_signed => decimal(20, 0),
            (_, INTEGER | BIGINT, _) => DataType::Long,
            (_, FLOAT, _) => DataType::Float,
            (_, REAL | DOUBLE, _) => DataType::Double,
            (_, NUMERIC | DECIMAL, _) if precision == 0 && scale == 0 => decimal(38, 18),
            (_, NUMERIC | DECIMAL, _) => decimal(precision, scale),
            (_, CHAR, _) => length.map_or(DataType::String, DataType::Char),
            (_, VARCHAR, _) => length.map_or(DataType::String, DataType::VarChar),
            (
                _,
                LONGVARCHAR | CLOB | NCHAR | NVARCHAR | LONGNVARCHAR | NCLOB | REF | ROWID | SQLXML | STRUCT,
                _,
            ) => DataType::String,
            (_, BINARY | VARBINARY | LONGVARBINARY | BLOB, _) => DataType::Binary,
            (_, DATE, _) => DataType::Date,
            (_, TIME, _) => options.time(6),
            (_, TIMESTAMP, _) => options.timestamp().0,
            _ => return None,
        })
    }

    /// The type of a new table's column. `None` for one that is not written.
    pub fn column_type(self, data_type: &DataType) -> Option<String> {
        use DataType as T;
        let name = match (self, data_type) {
            (Self::Derby, T::Decimal { precision, scale }) if *precision > DERBY_DIGITS_MAX => {
                let scale = (i32::from(*scale) - i32::from(precision - DERBY_DIGITS_MAX)).max(0);
                return Some(format!("DECIMAL({DERBY_DIGITS_MAX},{scale})"));
            }
            (Self::H2 | Self::Postgres, T::Decimal { precision, scale }) => {
                return Some(format!("NUMERIC({precision},{scale})"));
            }
            (Self::Oracle, T::VarChar(length)) => return Some(format!("VARCHAR2({length})")),
            (_, T::Decimal { .. } | T::Char(_) | T::VarChar(_)) => return Some(data_type.sql()),

            (Self::Db2 | Self::Derby | Self::H2, T::String) => "CLOB",
            (Self::Db2 | Self::Derby | Self::H2 | Self::Postgres, T::Boolean) => "BOOLEAN",
            (Self::Db2 | Self::Derby | Self::H2 | Self::Postgres | Self::SqlServer, T::Byte | T::Short) => {
                "SMALLINT"
            }
            (Self::Oracle, T::Boolean) => "NUMBER(1)",
            (Self::Oracle, T::Byte) => "NUMBER(3)",
            (Self::Oracle, T::Short) => "NUMBER(5)",
            (Self::Oracle, T::Integer) => "NUMBER(10)",
            (Self::Oracle, T::Long) => "NUMBER(19)",
            (Self::Oracle, T::Float | T::Double) => "NUMBER(19, 4)",
            (Self::Oracle, T::String) => "VARCHAR2(255)",
            (Self::Oracle, T::Timestamp) => "TIMESTAMP WITH LOCAL TIME ZONE",
            (Self::Postgres, T::Binary) => "BYTEA",
            (Self::Postgres, T::Timestamp) => "TIMESTAMP WITH TIME ZONE",
            (Self::SqlServer, T::Boolean) => "BIT",
            (Self::SqlServer, T::String) => "NVARCHAR(MAX)",
            (Self::SqlServer, T::Binary) => "VARBINARY(MAX)",
            (Self::SqlServer, T::Timestamp | T::TimestampNtz) => "DATETIME",

            (_, T::Boolean) => "BIT(1)",
            (_, T::Byte) => "BYTE",
            (_, T::Short | T::Integer) => "INTEGER",
            (_, T::Long) => "BIGINT",
            (_, T::Float) => "REAL",
            (_, T::Double) => "DOUBLE PRECISION",
            (_, T::String) => "TEXT",
            (_, T::Binary) => "BLOB",
            (_, T::Date) => "DATE",
            (_, T::Time { .. }) => "TIME",
            (_, T::Timestamp | T::TimestampNtz) => "TIMESTAMP",
            _ => return None,
        };
        Some(name.to_owned())
    }

    /// What Spark's dialect sends for `truncate=true`.
    pub fn truncate_table(self, table: &str) -> String {
        match self {
            Self::Db2 => format!("TRUNCATE TABLE {table} IMMEDIATE"),
            Self::Postgres => format!("TRUNCATE TABLE ONLY {table}"),
            _ => format!("TRUNCATE TABLE {table}"),
        }
    }

    /// Whether a transaction can roll that back.
    pub fn has_transactional_truncate(self) -> bool {
        matches!(self, Self::Derby | Self::Postgres | Self::SqlServer)
    }

    /// A query for the triggers that a `DELETE` fires. Its parameter is a table's name in upper case.
    pub fn delete_triggers(self) -> &'static str {
        match self {
            Self::Db2 => "SELECT 1 FROM syscat.triggers WHERE upper(tabname) = ? AND trigevent IN ('D', 'M')",
            Self::Oracle => {
                "SELECT 1 FROM all_triggers WHERE upper(table_name) = ? AND triggering_event LIKE '%DELETE%'"
            }
            _ => {
                "SELECT 1 FROM information_schema.triggers \
                 WHERE upper(event_object_table) = ? AND event_manipulation LIKE '%DELETE%'"
            }
        }
    }

    /// `schema` is empty, or ends in a dot.
    pub fn rename_table(self, schema: &str, old: &str, new: &str) -> String {
        // Oracle refuses a schema before the new name. Snowflake would move the table without one.
        let new_schema = if self == Self::Other { schema } else { "" };
        format!("ALTER TABLE {schema}{old} RENAME TO {new_schema}{new}")
    }
}
