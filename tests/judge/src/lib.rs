//! Random tables and SQL statements whose rows have one right answer, in Spark's SQL and in DuckDB's.
//!
//! Everything follows from a list of choices (`choices.rs`): a seed makes one, and a shorter list makes a smaller statement that is
//! as valid. So what differs between two engines is shrunk (`shrink.rs`) without knowing anything about SQL.

mod aggregates;
pub mod choices;
mod expressions;
mod joins;
pub mod keyed;
pub mod nested;
mod parquet;
mod predicates;
mod queries;
mod relation;
pub mod repeated;
pub mod rewritten;
pub mod shrink;
pub mod sql;
mod subqueries;
pub mod tables;
pub mod types;
mod windows;
mod writes;

pub use queries::{Statement, statement};
