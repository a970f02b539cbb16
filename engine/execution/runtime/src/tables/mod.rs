//! Tables over files: which files are a table's data, and which values their directories stand for.
//!
//! DataFusion's `ListingTable` compares texts where values are meant, and passes by what is not named as it expects. Reading and
//! writing the files themselves is the formats' part, as there.

mod columns;
pub mod copy;
mod demux;
pub mod error;
pub mod factory;
mod format;
pub mod listing;
pub mod members;
pub mod names;
pub mod partitions;
mod registered;
mod scan;
pub mod schema;
mod spread;
pub mod table;
pub mod undeclared;
pub mod write;
