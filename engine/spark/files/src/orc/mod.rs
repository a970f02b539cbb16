//! ORC files, by the format's specification. The one library in Rust brings a second prost.

mod columns;
mod compression;
mod messages;
mod read;
mod runs;
mod write;

pub use compression::Compression;
pub use read::File;
pub use write::Writer;

use arrow::array::timezone::Tz;
use chrono::TimeZone;
use datafusion::error::{DataFusionError, Result};

fn broken(what: impl std::fmt::Display) -> DataFusionError {
    DataFusionError::Execution(what.to_string())
}

/// Instants count from the beginning of 2015 in the writer's zone.
fn epoch(zone: &str) -> Result<i64> {
    let name = zone.strip_prefix("GMT").unwrap_or(zone);
    let zone: Tz = if name.is_empty() { "UTC" } else { name }.parse()?;
    Ok(zone
        .with_ymd_and_hms(2015, 1, 1, 0, 0, 0)
        .earliest()
        .ok_or_else(|| broken("its zone has no 2015"))?
        .timestamp())
}
