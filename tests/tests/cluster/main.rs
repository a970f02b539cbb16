//! Whole clusters of the real programs, and what holds for the tree as a whole. One binary: each would link the same crates again.

mod architecture;
mod cached;
mod elastic;
mod failures;
mod files;
mod filters;
mod judge;
mod masters;
mod operate;
mod programs;
mod pyspark;
mod pyspark_life;
mod reference;
mod rows;
mod said;
mod security;
mod sql;
mod staged;
mod stores;
mod tables;
mod tpcds;
mod tpch;
mod travel;
