//! ORC files, by the format's specification. The one library in Rust brings a second prost.

mod columns;
mod compression;
mod messages;
mod read;
mod runs;
mod time;
mod write;

pub use compression::Compression;
pub use messages::SPARK_TYPE;
pub use read::File;
pub use write::Writer;

use datafusion::error::DataFusionError;

fn broken(what: impl std::fmt::Display) -> DataFusionError {
    DataFusionError::Execution(what.to_string())
}
