//! Which files a path means, and what the names of their directories say.

mod address;
mod glob;
mod listing;
mod types;

pub use address::{Address, held};
pub use listing::{Found, Listing, StrayDirectories, exists, find, no_path, store};
pub use types::value as partition_value;

/// The name of the directory for rows with this value. Spark writes the empty text as NULL.
pub fn directory(column: &str, value: Option<&str>) -> String {
    firesteel_sources::files::hive::directory(column, value.filter(|value| !value.is_empty()))
}
