//! Connections to sessions' drivers, each inside a connection of its own to the driver's worker: a client that does not read holds up no
//! other.

use crate::cluster::Cluster;
use firesteel_common::ProcessId;
use firesteel_master_core::Worker;
use firesteel_proto::v1::worker_sessions_client::WorkerSessionsClient;
use firesteel_proto::{channel, tunnel, v1};
use futures::StreamExt;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::{OnceCell, mpsc};
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::Channel;
use tonic::{Code, Status};

type Open = HashMap<ProcessId, Arc<OnceCell<Channel>>>;

/// Cloning shares them. Each is forgotten when it ends, as it does with its driver.
#[derive(Clone, Default)]
pub struct Tunnels(Arc<Mutex<Open>>);

impl Tunnels {
    fn open(&self) -> MutexGuard<'_, Open> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// `None`: the worker says that the driver has ended.
    pub async fn to(
        &self,
        cluster: &Cluster,
        driver: ProcessId,
        worker: &Worker,
    ) -> Result<Option<Channel>, Status> {
        let cell = self.open().entry(driver.clone()).or_default().clone();
        let address = channel::authority(&worker.host, worker.port);
        match cell.get_or_try_init(|| self.dig(cluster, &driver, &address)).await {
            Ok(channel) => Ok(Some(channel.clone())),
            Err(why) => {
                self.open().remove(&driver);
                let message =
                    format!("the session's driver is on worker {} ({address}): {}", worker.id, why.message());
                if why.code() == Code::NotFound { Ok(None) } else { Err(Status::unavailable(message)) }
            }
        }
    }

    async fn dig(&self, cluster: &Cluster, driver: &ProcessId, address: &str) -> Result<Channel, Status> {
        let unreachable = |error: channel::ConnectError| Status::unavailable(error.to_string());
        let tls = cluster.security().map(|security| &security.to_workers);
        let mut worker =
            WorkerSessionsClient::new(channel::connect_transport(address, tls).await.map_err(unreachable)?);
        let (outbound, chunks) = mpsc::channel(2);
        let first = v1::TunnelChunk { driver: Some(driver.into()), ..v1::TunnelChunk::default() };
        let inbound =
            worker.tunnel(futures::stream::iter([first]).chain(ReceiverStream::new(chunks))).await?;
        let (near, far) = tokio::io::duplex(channel::CHUNK_BYTES);
        let (tunnels, driver) = (self.clone(), driver.clone());
        tokio::spawn(async move {
            tunnel::splice(far, inbound.into_inner(), outbound).await;
            tunnels.open().remove(&driver);
            drop(worker);
        });
        channel::connect_over(near).await.map_err(unreachable)
    }
}
