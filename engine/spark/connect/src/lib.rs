//! The server that PySpark talks to: Spark Connect's calls over any engine that runs plans.

mod analysis;
mod analyze;
mod answers;
mod artifacts;
mod batches;
mod catalog;
mod cli_output;
mod column_defaults;
mod commands;
mod config;
mod constants;
mod context;
mod convert;
mod delta;
mod dynamic;
mod embedded;
mod engine;
mod execute;
mod faults;
mod features;
mod graph;
mod in_driver;
mod inserts;
mod jdbc;
mod kafka;
mod lake;
mod ml;
mod observed;
mod operation;
mod output;
pub mod protocol;
mod python_sources;
mod row_level;
mod script;
mod scripting;
mod service;
mod session;
mod session_cache;
mod sessions;
mod settings;
mod statements;
mod streams;
mod tables;
mod write_options;
mod writes;

pub use artifacts::Artifact;
pub use catalog::columns as stored_columns;
pub use catalog::configured_catalogs;
pub use column_defaults::literal_default;
pub use embedded::plan_table;
pub use engine::{Cache, Engine, EngineSession, Explained, Query};
pub use in_driver::InDriver;
pub use script::{Batches, ScriptFault, ScriptSession};
pub use sessions::Sessions;
pub use streams::sync::{Sample, SampledField, is_retryable};
pub use streams::{BatchStatus, PartitionLag, StreamStatus};
pub use tables::stored as stored_schema;

use futures::future::BoxFuture;
use futures::stream::BoxStream;
use protocol::spark_connect_service_server::SparkConnectServiceServer;
use std::sync::Arc;
use tokio::net::UnixStream;

/// Local rows come inside a plan, in one message.
const MESSAGE_MAX: usize = 128 << 20;

/// Serves clients until told to stop; then what still runs is cancelled.
///
/// `listener` gives the connections. Who may connect is decided there.
///
/// # Errors
/// When the listener fails.
pub fn serve(
    listener: BoxStream<'static, std::io::Result<UnixStream>>,
    engine: Arc<dyn Engine>,
    sessions: Arc<Sessions>,
    stop: BoxFuture<'static, ()>,
) -> BoxFuture<'static, Result<(), tonic::transport::Error>> {
    let service = service::Service { engine, sessions: Arc::clone(&sessions) };
    let service = SparkConnectServiceServer::new(service)
        .max_decoding_message_size(MESSAGE_MAX)
        .max_encoding_message_size(usize::MAX);
    let ending = Arc::clone(&sessions);
    let stop = async move {
        stop.await;
        ending.end_all();
    };
    let server = tonic::transport::Server::builder()
        .http2_keepalive_interval(Some(std::time::Duration::from_secs(30)))
        .add_service(service)
        .serve_with_incoming_shutdown(listener, stop);
    Box::pin(async move {
        tokio::select! {
            served = server => served,
            () = sessions.look_after() => Ok(()),
        }
    })
}
