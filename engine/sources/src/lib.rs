//! The table layer under both SQL dialects: formats, catalogs, scans, writes and their commit protocol. It knows no dialect.

pub mod catalog;
pub mod columnar;
pub mod directory;
pub mod error;
pub mod files;
pub mod warehouse;

pub use error::SourceError;
