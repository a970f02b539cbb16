//! The master's gRPC services: thin ways from the wire to commands and from the state to the wire.

pub mod admission;
mod client;
mod drivers;
mod fleet;
pub mod logs;
mod masters;
mod progress;
pub(crate) mod relay;
pub mod unproven;
pub mod workers;

pub use client::{UPLOAD_IDLE, artifact_status};
pub use fleet::info as worker_info;

use crate::artifacts::Content;
use crate::cluster::Cluster;
use firesteel_proto::{channel, v1};
use std::future::Future;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::service::Routes;
use tonic::transport::server::Router;
use tonic::{Status, Streaming};

/// A client that has opened a stream and says nothing holds resources for nothing.
const FIRST_MESSAGE_TIMEOUT: Duration = Duration::from_secs(10);
/// What is buffered per stream: a slow reader gets the newest state when it reads, not all that were in between.
const STREAM_BUFFER: usize = 2;
/// A large job's progress, all that a worker runs.
const MAX_REQUEST_BYTES: usize = 16 << 20;
/// Specifications: arguments, environment, settings. Files come in pieces.
const MAX_SPEC_BYTES: usize = 4 << 20;
/// Requests that are some words.
const MAX_WORDS_BYTES: usize = 64 << 10;
/// On one connection. Who wants more at a time opens another, or waits.
pub(crate) const STREAMS_PER_CONNECTION_MAX: u32 = 256;

/// A server stream fed by a task.
pub type Answers<T> = ReceiverStream<Result<T, Status>>;

/// All services of this master, ready to be served on a listener.
pub fn router(cluster: Cluster) -> Router {
    let gate = admission::Gate::new(&cluster);
    let relay = axum::middleware::from_fn_with_state(cluster.clone(), relay::to_leader);
    let routes = Routes::default()
        .add_service(
            v1::backups_server::BackupsServer::new(masters::MastersService::new(cluster.clone()))
                .max_decoding_message_size(MAX_WORDS_BYTES),
        )
        .add_service(
            v1::client_server::ClientServer::new(client::ClientService::new(cluster.clone()))
                .max_decoding_message_size(MAX_SPEC_BYTES),
        )
        .add_service(
            v1::masters_server::MastersServer::new(masters::MastersService::new(cluster.clone()))
                .max_decoding_message_size(MAX_WORDS_BYTES),
        )
        .add_service(
            v1::workers_server::WorkersServer::new(workers::WorkersService::new(cluster.clone()))
                .max_decoding_message_size(MAX_REQUEST_BYTES),
        )
        .add_service(
            v1::fleet_server::FleetServer::new(fleet::FleetService::new(cluster.clone()))
                .max_decoding_message_size(MAX_WORDS_BYTES),
        )
        .add_service(
            v1::drivers_server::DriversServer::new(drivers::DriversService::new(cluster))
                .max_decoding_message_size(MAX_REQUEST_BYTES),
        );
    let admit = axum::middleware::from_fn_with_state(gate, admission::admit);
    channel::server()
        .max_concurrent_streams(STREAMS_PER_CONNECTION_MAX)
        .add_routes(Routes::from(routes.into_axum_router().layer(relay).layer(admit)))
}

/// Runs `task` until it ends, the caller goes away, or this master stops.
pub fn stream<T, F>(cluster: &Cluster, task: impl FnOnce(mpsc::Sender<Result<T, Status>>) -> F) -> Answers<T>
where
    T: Send + 'static,
    F: Future<Output = Result<(), Status>> + Send + 'static,
{
    let (sender, receiver) = mpsc::channel(STREAM_BUFFER);
    let stopping = cluster.stopping().clone();
    let work = task(sender.clone());
    tokio::spawn(async move {
        let end = tokio::select! {
            () = stopping.cancelled() => Err(Status::unavailable("this master is stopping")),
            () = sender.closed() => return,
            end = work => end,
        };
        if let Err(status) = end {
            // The caller may be gone; then nobody needs to know.
            let _ = sender.send(Err(status)).await;
        }
    });
    ReceiverStream::new(receiver)
}

/// A file in pieces.
pub fn send_file(cluster: &Cluster, mut file: Content) -> Answers<v1::ArtifactChunk> {
    stream(cluster, |sender| async move {
        loop {
            let data = file
                .next_chunk()
                .await
                .map_err(|e| Status::internal(format!("cannot read the artifact: {e}")))?;
            if data.is_empty() {
                return Ok(());
            }
            sender.send(Ok(v1::ArtifactChunk { data })).await.map_err(gone)?;
        }
    })
}

async fn first_message<T>(inbound: &mut Streaming<T>) -> Result<T, Status> {
    match tokio::time::timeout(FIRST_MESSAGE_TIMEOUT, inbound.message()).await {
        Ok(message) => {
            message?.ok_or_else(|| Status::invalid_argument("the stream ended before its first message"))
        }
        Err(_) => Err(Status::deadline_exceeded("no first message within 10 s")),
    }
}

/// The caller has gone away.
pub(crate) fn gone<E>(_: E) -> Status {
    Status::cancelled("the caller has gone away")
}
