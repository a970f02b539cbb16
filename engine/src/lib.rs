//! The engine's program, which puts its parts together; and [`client`], by which programs that are applications of their own run SQL on
//! executors.

pub mod cli;
pub mod client;
pub mod freed;
mod kerberos;
mod local_executor;
pub mod registry;
pub mod rules;
pub mod sample_data;
pub mod spark;
mod store_files;
mod test_format;

pub use firesteel_driver as driver;
pub use firesteel_runtime::{
    cached, codec, executor, filters, memory, network, notices, panics, repeatable, serde, session, settings,
    shuffle, store, tasks, test_functions, thread_cache, trailers, transport, version,
};
