//! The loop around the allocator: asks the master what the application wants and the manager what it has, and carries out the difference.

use crate::exit::{note, warn};
use crate::master::{Cluster, client};
use firesteel_common::{Resources, split_hint};
use firesteel_managers::allocator::{Action, Allocator, Demand, Worker, WorkerStatus};
use firesteel_managers::{Container, ContainerManager, ManagerError};
use firesteel_proto::v1::fleet_client::FleetClient;
use firesteel_proto::v1::{self, ApplicationState, ApplicationStatus};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// The label of a worker that has the number of its container.
pub const CONTAINER_LABEL: &str = "container";

const LOOK_INTERVAL: Duration = Duration::from_millis(100);
/// The manager is asked less often the longer nothing has changed, and at least as often as Spark sends YARN a heartbeat.
const MANAGER_INTERVAL_MAX: Duration = Duration::from_secs(3);
/// YARN gives a silent application master up after as long.
const MANAGER_PATIENCE: Duration = Duration::from_secs(600);

pub struct Allocation<'a> {
    cluster: &'a Cluster,
    manager: &'a mut dyn ContainerManager,
    allocator: Allocator,
    began: Instant,
    /// As last seen.
    pub application: Option<ApplicationStatus>,
    demand: Demand,
    worker_ids: BTreeMap<u32, String>,
    containers: Vec<Container>,
    last_change: Instant,
    next_listing: Instant,
    unreachable_since: Option<Instant>,
}

impl<'a> Allocation<'a> {
    pub fn new(cluster: &'a Cluster, manager: &'a mut dyn ContainerManager, allocator: Allocator) -> Self {
        let now = Instant::now();
        Self {
            cluster,
            manager,
            allocator,
            began: now,
            application: None,
            demand: Demand::default(),
            worker_ids: BTreeMap::new(),
            containers: Vec::new(),
            last_change: now,
            next_listing: now,
            unreachable_since: None,
        }
    }

    pub fn last_failure(&self) -> Option<String> {
        self.allocator.last_failure().map(str::to_owned)
    }

    /// Runs until the application has ended. The error says why it cannot go on. `patience` is for its submission.
    pub async fn run(&mut self, patience: Duration) -> Result<(), String> {
        loop {
            let is_first_sight = self.application.is_none();
            self.see_application().await?;
            match &self.application {
                None if self.began.elapsed() > patience => {
                    return Err(format!("no driver has come within {} s", patience.as_secs()));
                }
                None => {}
                Some(application) if crate::progress::is_final(application) => return Ok(()),
                Some(application) => {
                    if is_first_sight && application.state() == ApplicationState::Waiting {
                        self.hold(true).await;
                    }
                    self.look().await?;
                }
            }
            tokio::time::sleep(LOOK_INTERVAL).await;
        }
    }

    pub async fn see_application(&mut self) -> Result<(), String> {
        let listed = self
            .cluster
            .request(async |leader| client(&leader).list_applications(v1::ListApplicationsRequest {}).await);
        self.application = listed.await.map_err(master_is_lost)?.into_inner().applications.pop();
        Ok(())
    }

    async fn see_demand(&mut self) -> Result<Demand, String> {
        let listed = self
            .cluster
            .request(async |leader| client(&leader).list_workers(v1::ListWorkersRequest {}).await);
        let mut workers = BTreeMap::new();
        for info in listed.await.map_err(master_is_lost)?.into_inner().workers {
            let label = info.equipment.as_ref().and_then(|equipment| equipment.labels.get(CONTAINER_LABEL));
            if let Some(number) = label.and_then(|number| number.parse().ok()) {
                workers.insert(number, worker(&info));
                self.worker_ids.insert(number, info.id);
            }
        }

        let application = self.application.as_ref();
        let size =
            application.and_then(|application| application.spec.as_ref()?.executor).unwrap_or_default();
        Ok(Demand {
            executors: application.map_or(0, |application| application.executor_target),
            size: Resources::new(size.cores, size.memory_mib),
            workers,
        })
    }

    async fn look(&mut self) -> Result<(), String> {
        let demand = self.see_demand().await?;
        let has_demand_changed = demand != self.demand;
        self.demand = demand;
        if !has_demand_changed && Instant::now() < self.next_listing {
            return Ok(());
        }

        if let Some(containers) = self.list().await? {
            let actions = self.allocator.look(&self.demand, &containers, self.began.elapsed());
            if has_demand_changed || containers != self.containers || !actions.is_empty() {
                self.last_change = Instant::now();
            }
            self.containers = containers;
            self.carry_out(actions).await?;
        }
        self.next_listing = Instant::now() + (self.last_change.elapsed() / 4).min(MANAGER_INTERVAL_MAX);
        Ok(())
    }

    /// `None` while the manager is away. The executors that there are go on meanwhile.
    async fn list(&mut self) -> Result<Option<Vec<Container>>, String> {
        match self.manager.list().await {
            Ok(containers) => {
                self.unreachable_since = None;
                Ok(Some(containers))
            }
            Err(ManagerError::Unreachable(cause)) => {
                let since = *self.unreachable_since.get_or_insert_with(|| {
                    note(&format!("{cause}; trying again …"));
                    Instant::now()
                });
                if since.elapsed() > MANAGER_PATIENCE { Err(cause) } else { Ok(None) }
            }
            Err(error) => Err(error.to_string()),
        }
    }

    async fn carry_out(&mut self, actions: Vec<Action>) -> Result<(), String> {
        let mut refused = Vec::new();
        let mut refusal = None;
        for action in actions {
            match action {
                Action::Request(number, size) => {
                    if refusal.is_none() {
                        refusal = self.manager.request(number, size).await.err();
                    }
                    refused.extend(refusal.is_some().then_some(number));
                }
                other => self.carry_out_one(other).await?,
            }
        }

        let now = self.began.elapsed();
        for action in refusal
            .into_iter()
            .flat_map(|error| self.allocator.refused(&refused, &error, now))
            .collect::<Vec<_>>()
        {
            self.carry_out_one(action).await?;
        }
        Ok(())
    }

    /// What fails here is still so at the next look, which then tries again.
    async fn carry_out_one(&mut self, action: Action) -> Result<(), String> {
        match action {
            Action::Request(..) => {}
            Action::Release(number) => drop(self.manager.release(number).await),
            Action::Drain(number) => self.drain(number, true).await,
            Action::Undrain(number) => self.drain(number, false).await,
            Action::Start => self.hold(false).await,
            Action::Notice(text) => {
                let (cause, hint) = split_hint(&text);
                warn(cause, hint);
            }
            Action::Fail(cause) => return Err(cause),
        }
        Ok(())
    }

    async fn drain(&self, number: u32, is_on: bool) {
        let Some(worker) = self.worker_ids.get(&number) else { return };
        let change = async |leader: firesteel_proto::masters::Leader| {
            let mut fleet = FleetClient::new(leader.channel);
            let (worker, user) = (worker.clone(), String::new());
            match is_on {
                true => fleet.drain_worker(v1::DrainWorkerRequest { worker, user }).await.map(drop),
                false => fleet.undrain_worker(v1::UndrainWorkerRequest { worker, user }).await.map(drop),
            }
        };
        // It may have left just now.
        let _ = self.cluster.request(change).await;
    }

    /// A held application gets no executor, so its first query does not begin on the first that comes.
    async fn hold(&self, is_on: bool) {
        let Some(application) = &self.application else { return };
        let change = async |leader| {
            let (application_id, user) = (application.application_id.clone(), String::new());
            match is_on {
                true => client(&leader)
                    .hold_application(v1::HoldApplicationRequest { application_id, user })
                    .await
                    .map(drop),
                false => client(&leader)
                    .resume_application(v1::ResumeApplicationRequest { application_id, user })
                    .await
                    .map(drop),
            }
        };
        // It may have ended, or never have been held.
        let _ = self.cluster.request(change).await;
    }
}

fn master_is_lost(error: crate::master::RequestError) -> String {
    format!("the application's master does not answer: {}", error.reason())
}

fn worker(info: &v1::WorkerInfo) -> Worker {
    let status = match info.status() {
        v1::WorkerStatus::Alive if info.draining => WorkerStatus::Draining,
        v1::WorkerStatus::Alive => WorkerStatus::Alive,
        v1::WorkerStatus::Left => WorkerStatus::Left,
        v1::WorkerStatus::Dead | v1::WorkerStatus::Unspecified => WorkerStatus::Dead,
    };
    Worker { status, has_executor: !info.processes.is_empty(), is_excluded: !info.exclusions.is_empty() }
}
