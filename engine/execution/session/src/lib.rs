//! Sessions and what runs their queries: the driver on an application's executors, or one process.

pub mod catalog;
pub mod client;
pub mod driver;
pub mod error;
pub mod launch;
pub mod local;
pub mod output;
pub mod session;
pub mod sql;
