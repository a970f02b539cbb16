//! Scans of Parquet's flat columns that decode only the rows which filters have left. See the README.

pub mod decode;
mod scan;

pub use scan::{RowTest, can_read, selective};
