//! The master: puts what it does (`node`) and what it shows (`pages`) together, by the flags that it was started with.

pub mod cli;
pub mod config;
pub mod daemon;
pub mod listen;
pub mod security_files;
mod tools;

pub use firesteel_master_node::*;
pub use firesteel_master_pages as web;
