//! Any other database, through its JDBC driver in a JVM of the process that reads or writes. Types are those of Spark's dialects.

mod bridge;
mod filters;
mod options;
mod read;
mod rows;
mod vendors;
mod write;

pub use filters::{FilterColumn, pushed};
pub use options::{DriverOptions, Jar, JarDirectory};
pub(crate) use read::DriverReader;
pub use read::DriverTable;
pub use rows::Accessor;
pub use vendors::Vendor;
pub use write::DriverWrite;
