//! `Client.ReachDriver`: leads the connections of a [remote client](firesteel_common::remote_client) to its driver's worker.

use crate::audit::By;
use crate::cluster::{Cluster, find, status};
use crate::services::{Answers, gone, stream};
use firesteel_common::settings::SESSION_PROXY;
use firesteel_common::{ApplicationSpec, ExecutorState, ProcessId};
use firesteel_proto::v1::worker_sessions_client::WorkerSessionsClient;
use firesteel_proto::{channel, v1};
use futures::StreamExt;
use tonic::{Code, Status, Streaming};

pub async fn reach(
    cluster: &Cluster,
    by: &By,
    mut inbound: Streaming<v1::TunnelChunk>,
) -> Result<Answers<v1::TunnelChunk>, Status> {
    cluster.read_barrier().await?;
    let first = inbound.message().await?.unwrap_or_default();
    let (driver, address) =
        running_driver(cluster, by, &first.driver.unwrap_or_default().application_id).await?;

    let tls = cluster.security().map(|security| &security.to_workers);
    let connected = channel::connect_transport(&address, tls).await;
    let mut worker =
        WorkerSessionsClient::new(connected.map_err(|error| Status::unavailable(error.to_string()))?);
    let first =
        v1::TunnelChunk { driver: Some((&driver).into()), is_control: first.is_control, data: Vec::new() };
    let chunks = tokio_stream::StreamExt::map_while(inbound, Result::ok);
    let mut answers = worker.tunnel(futures::stream::iter([first]).chain(chunks)).await?.into_inner();
    Ok(stream(cluster, |sender| async move {
        while let Some(chunk) = answers.message().await? {
            sender.send(Ok(chunk)).await.map_err(gone)?;
        }
        drop(worker);
        Ok(())
    }))
}

/// Not even an admin: the driver has its owner's keys to stores.
fn is_client_of(name: &str, spec: &ApplicationSpec) -> bool {
    spec.has_remote_client()
        && (spec.user == name || spec.conf.get(SESSION_PROXY.about.name).is_some_and(|proxy| proxy == name))
}

/// Waits for it. With the address of its worker.
async fn running_driver(cluster: &Cluster, by: &By, id: &str) -> Result<(ProcessId, String), Status> {
    let mut published = cluster.published();
    loop {
        let state = published.borrow_and_update().state.clone();
        let app = find(&state, id)?;
        if !is_client_of(by.name(), &app.spec) {
            let reason = format!("{} is not the client of {}", by.name(), app.id);
            cluster.audit().refused(by, "reach driver", app.id.as_str(), &reason);
            return Err(status(
                Code::PermissionDenied,
                reason,
                "only the submit that has started it reaches its driver",
            ));
        }
        if app.state.is_final() {
            return Err(Status::failed_precondition(format!("{} has ended", app.id)));
        }

        if let Some((attempt, driver)) = app.live_driver()
            && driver.state == ExecutorState::Running
            && let Some(worker) = state.worker(&driver.worker)
        {
            let driver = ProcessId::Driver { application: app.id.clone(), attempt };
            return Ok((driver, channel::authority(&worker.host, worker.port)));
        }
        published.changed().await.map_err(|_| Status::unavailable("this master is stopping"))?;
    }
}
