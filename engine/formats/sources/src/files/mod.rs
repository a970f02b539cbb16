//! What all readers of files share.

pub mod checksums;
pub mod chunks;
pub mod compression;
pub mod deletion_vector;
pub mod directories;
pub mod disk;
pub mod error;
pub mod hive;
pub mod ignored;
pub mod lake;
pub mod listing;
pub mod pinned;
pub mod ranges;
pub mod read_ahead;
pub mod scheme;
pub mod source;
mod stream_log;
pub mod version;

pub mod write_behind;
