//! Sessions and what runs their queries: the driver on an application's executors, or one process.

pub mod client;
pub mod driver;
pub mod launch;
pub mod local;
pub mod output;
pub mod session;
pub mod sql;

use firesteel_runtime::{
    cached, carried, error_text, filters, find_error, network, notices, panics, repeatable, settings,
    shuffle, store, tables, tasks, transport, version,
};
