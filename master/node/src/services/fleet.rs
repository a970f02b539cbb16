//! The workers and queues, for whoever operates them: how each stands, and draining.

use crate::audit::By;
use crate::cluster::Cluster;
use crate::{actions, billing, queues};
use firesteel_master_core::Worker;
use firesteel_proto::v1;
use std::time::Instant;
use tonic::{Request, Response, Status};

pub struct FleetService {
    cluster: Cluster,
}

impl FleetService {
    pub fn new(cluster: Cluster) -> Self {
        Self { cluster }
    }
}

#[tonic::async_trait]
impl v1::fleet_server::Fleet for FleetService {
    async fn drain_worker(
        &self,
        request: Request<v1::DrainWorkerRequest>,
    ) -> Result<Response<v1::DrainWorkerResponse>, Status> {
        let by = By::of(&request);
        let request = request.into_inner();
        let worker_id =
            actions::set_draining(&self.cluster, &by.called(&request.user), &request.worker, true).await?;
        Ok(Response::new(v1::DrainWorkerResponse { worker_id }))
    }

    async fn list_queues(
        &self,
        _: Request<v1::ListQueuesRequest>,
    ) -> Result<Response<v1::ListQueuesResponse>, Status> {
        self.cluster.read_barrier().await?;
        Ok(Response::new(queues::list(&self.cluster.state())))
    }

    async fn set_queue(
        &self,
        request: Request<v1::SetQueueRequest>,
    ) -> Result<Response<v1::SetQueueResponse>, Status> {
        let (by, request) = (By::of(&request), request.into_inner());
        queues::set(&self.cluster, &by.called(&request.user), &request.name, &request.settings).await?;
        Ok(Response::new(v1::SetQueueResponse {}))
    }

    async fn remove_queue(
        &self,
        request: Request<v1::RemoveQueueRequest>,
    ) -> Result<Response<v1::RemoveQueueResponse>, Status> {
        let (by, request) = (By::of(&request), request.into_inner());
        queues::remove(&self.cluster, &by.called(&request.user), &request.name).await?;
        Ok(Response::new(v1::RemoveQueueResponse {}))
    }

    async fn get_prices(&self, _: Request<v1::GetPricesRequest>) -> Result<Response<v1::PriceList>, Status> {
        self.cluster.read_barrier().await?;
        Ok(Response::new(billing::prices(&self.cluster.state())))
    }

    async fn set_prices(
        &self,
        request: Request<v1::SetPricesRequest>,
    ) -> Result<Response<v1::PriceList>, Status> {
        let (by, request) = (By::of(&request), request.into_inner());
        billing::set_prices(&self.cluster, &by.called(&request.user), &request.prices).await?;
        Ok(Response::new(billing::prices(&self.cluster.state())))
    }

    async fn get_handover(
        &self,
        request: Request<v1::GetHandoverRequest>,
    ) -> Result<Response<v1::GetHandoverResponse>, Status> {
        let worker = firesteel_proto::convert::worker_id(&request.into_inner().worker_id)?;
        self.cluster.read_barrier().await?;
        Ok(Response::new(crate::history::outputs::handover(&self.cluster, &worker).await))
    }

    async fn undrain_worker(
        &self,
        request: Request<v1::UndrainWorkerRequest>,
    ) -> Result<Response<v1::UndrainWorkerResponse>, Status> {
        let by = By::of(&request);
        let request = request.into_inner();
        let worker_id =
            actions::set_draining(&self.cluster, &by.called(&request.user), &request.worker, false).await?;
        Ok(Response::new(v1::UndrainWorkerResponse { worker_id }))
    }
}

/// How a worker stands.
pub fn info(cluster: &Cluster, worker: &Worker) -> v1::WorkerInfo {
    let signs = cluster.soft().worker(&worker.id).filter(|signs| signs.incarnation == worker.incarnation);
    let usage = signs.map(|signs| signs.usage).unwrap_or_default();
    v1::WorkerInfo {
        id: worker.id.to_string(),
        status: v1::WorkerStatus::from(worker.status).into(),
        draining: worker.draining,
        host: worker.host.clone(),
        port: worker.port.into(),
        ui_url: worker.ui_url.clone(),
        version: worker.version.clone(),
        capacity: Some(worker.capacity.into()),
        used: Some(worker.used.into()),
        processes: worker.live.iter().map(ToString::to_string).collect(),
        shuffle_applications: cluster
            .dispatch()
            .of_worker(&worker.id)
            .1
            .keys()
            .map(ToString::to_string)
            .collect(),
        equipment: (!worker.equipment.is_empty()).then(|| (&worker.equipment).into()),
        registered_ms: worker.registered_ms,
        status_changed_ms: worker.status_changed_ms,
        heartbeat_age_ms: signs
            .map(|signs| Instant::now().saturating_duration_since(signs.last_heartbeat).as_millis() as u64),
        cpu_percent: usage.cpu_percent,
        memory_used_mib: usage.memory_used_mib,
        disk: cluster.soft().worker_disk(&worker.id),
        exclusions: crate::exclusions::of_worker(worker, crate::cluster::now_ms()),
        sandbox: cluster.soft().sandbox(&worker.id).map(|sandbox| (*sandbox).clone()),
    }
}
