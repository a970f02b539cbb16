//! Spark's format `jdbc`. The crate speaks the protocols of PostgreSQL, MySQL and SQLite itself; others need their [`driver`].

pub mod catalog;
mod client;
mod column;
mod dialect;
pub mod driver;
mod endpoint;
pub mod error;
mod format;
mod names;
mod options;
mod pgpass;
pub mod read;
pub mod replication;
mod session;
mod shadow;
pub mod statements;
mod table_info;
mod time;
mod values;
pub mod write;

pub use dialect::Dialect;
pub use endpoint::Endpoint;
pub use format::JdbcFormat;
pub use names::TableName;
pub use options::{JdbcOptions, KEYS, Relation, without_password};
pub use pgpass::find_password;
pub use table_info::is_partitioned_by;

pub const FORMAT: &str = "jdbc";
/// How [`JdbcOptions::address`] begins, which no JDBC URL does.
pub const ADDRESS: &str = "jdbc://";

/// Also by the name of Spark's package.
pub fn is_jdbc(format: &str) -> bool {
    format.eq_ignore_ascii_case(FORMAT) || format == "org.apache.spark.sql.jdbc"
}
