//! What all readers of files share.

pub mod hive;
