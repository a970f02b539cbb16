//! Random statements on the real programs, compared with one process and with DuckDB.

pub mod compare;
pub mod duckdb;
pub mod engine;
mod kills;
pub mod ledger;
pub mod reduce;
pub mod rules;
mod stored;
pub mod trial;
pub mod world;
