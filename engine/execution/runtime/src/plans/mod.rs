//! What plans do beyond DataFusion's own: rules, limits, partitions and scans.

mod codec;
pub mod group_limits;
pub mod last_rows;
pub mod limits;
pub mod nested_keys;
pub mod optimized;
pub mod partitions;
pub mod physical;
pub mod rules;
pub mod scan;
pub mod tuned;
