//! The server that PySpark talks to: Spark Connect's calls over any engine that runs plans.

mod analyze;
mod artifacts;
pub mod client;
mod client_session;
mod commands;
mod config;
mod convert;
mod execute;
mod faults;
mod ml_commands;
mod observed;
mod operation;
mod protocol;
mod replay_buffer;
mod service;
mod sessions;
mod stream_commands;

pub use sessions::Sessions;

use firesteel_spark_session::Engine;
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
