//! What the tests and the benchmark share: a fresh cluster of the real binaries, SQL scripts, results to compare.

pub mod axe;
pub mod azure;
pub mod chaos;
pub mod chromium;
pub mod cluster;
pub mod csv;
pub mod databases;
pub mod duckdb;
pub mod flow;
pub mod history;
pub mod hold;
pub mod judge;
pub mod kafka;
pub mod kernel;
pub mod lake;
mod long;
pub mod matrix;
pub mod minio;
pub mod netns;
mod parquet;
pub mod port;
pub mod procs;
pub mod programs;
pub mod pyspark;
pub mod pytest;
pub mod s3;
pub mod stand_in;
pub mod statements;
pub mod status;
pub mod suite;
pub mod terminal;
mod untested;
pub mod web;
mod wide;

pub use long::{Share, chosen_case, is_long, rounds};
pub use untested::{missing_tool, not_tested};
