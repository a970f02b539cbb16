//! The rows of lake tables: scans and writes of their Parquet files, and their formats in the registry.

pub mod delta;
pub mod lake;
