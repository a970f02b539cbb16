//! The table layer: formats, catalogs, scans, writes and their commit protocol. It knows no SQL.

pub mod address;
pub mod authorization;
pub mod avro_encoding;
pub mod aws;
pub mod catalog;
pub mod codec;
pub mod columnar;
pub mod directory;
pub mod error;
pub mod file_counts;
pub mod files;
pub mod format;
pub mod invalid_utf8;
pub mod partitions;
pub mod registry;
pub mod replacement;
pub mod scan;
pub mod shadow;
pub mod split_table;
pub mod vended;
pub mod warehouse;
pub mod write;

pub use error::SourceError;
pub use format::{LoadedTable, SaveMode, TableFormat, TableSpec};
pub use registry::{PlanTarget, Registry};
