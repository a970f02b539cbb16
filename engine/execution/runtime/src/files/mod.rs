//! CSV and JSON files as people have them, read into the rows that they mean. One reader for SQL tables and whoever comes after them.
//!
//! Everything that is said of a table's files is one value ([`ReadOptions`]), and all else is found in the beginning of each file
//! (`firesteel-text-formats`). So whoever reads a piece of a file needs the table's options and the file, nothing that the driver has seen.

mod bytes;
mod codec;
mod csv;
mod cut;
mod error;
mod format;
mod infer;
mod integers;
mod json;
mod known;
pub mod limited;
mod objects;
mod options;
mod scan;
mod times;

pub use format::{SelectsAllColumns, TextFormatFactory};
pub use options::{Format, ReadOptions};
pub use scan::{PackedTextScan, TextSource};

use datafusion::common::GetExt;
use datafusion::datasource::file_format::FileFormatFactory;
use datafusion::execution::SessionStateBuilder;
use std::sync::Arc;

/// Has `STORED AS CSV` and `STORED AS JSON` read by these.
pub fn with_formats(mut builder: SessionStateBuilder) -> SessionStateBuilder {
    let ours = [TextFormatFactory::csv(), TextFormatFactory::json()];
    let formats = builder.file_formats().get_or_insert_default();
    formats.retain(|format| ours.iter().all(|our| our.get_ext() != format.get_ext()));
    formats.extend(ours.map(|our| Arc::new(our) as Arc<dyn FileFormatFactory>));
    builder
}
