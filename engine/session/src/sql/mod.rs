//! SQL scripts: parse, plan, run statement by statement.

pub mod advice;
pub mod cache;
mod dialect;
pub mod paths;
pub mod plan;
pub mod run;
pub mod script;
mod secrets;
pub(crate) mod set;
pub mod statement;

pub use firesteel_runtime::plans::{limits, optimized, partitions, rules, scan, write};
