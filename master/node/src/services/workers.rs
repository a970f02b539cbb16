//! Workers: what they run goes up, what they shall run goes down, each in full.

use super::client::{artifact_status, stopping};
use super::{Answers, first_message, gone, send_file, stream};
use crate::cluster::{Cluster, now_ms, rejected, status};
use crate::peers::artifacts::obtain;
use crate::reports::reconcile;
use crate::soft::{Usage, WorkerSession};
use firesteel_common::placement::Equipment;
use firesteel_common::{
    AXES, ApplicationId, ApplicationSpec, ProcessId, Resources, Secret, WorkerId, WorkerStatus, is_host,
};
use firesteel_master_core::{Command, Launch, desired, is_drained};
use firesteel_proto::{convert, v1};
use std::collections::{BTreeSet, HashMap};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::sync::{mpsc, watch};
use tokio::time::{MissedTickBehavior, interval, timeout};
use tonic::{Code, Request, Response, Status, Streaming};
use v1::worker_message::Kind;

const MAX_TEXT_BYTES: usize = 512;
/// Of one line of a sandbox table, and how many of them.
const MAX_REASON_BYTES: usize = 1024;
const MAX_AXES: usize = 32;

pub struct WorkersService {
    cluster: Cluster,
    /// The highest epoch for which a worker was refused: workers come back every second, and it is logged once.
    refused_epoch: AtomicU64,
}

impl WorkersService {
    pub fn new(cluster: Cluster) -> Self {
        Self { cluster, refused_epoch: AtomicU64::new(0) }
    }

    /// A worker rejects orders of a lower epoch than it has `seen`: registered, it would be given work that it never starts. This
    /// master does not raise its term by itself, because with old data it cannot know whether the cluster goes on without it.
    fn check_epoch(&self, worker: &WorkerId, seen: u64) -> Result<(), Status> {
        let term = self.cluster.published().borrow().epoch.0;
        if seen <= term {
            return Ok(());
        }
        let refusal = status(
            Code::FailedPrecondition,
            format!(
                "this master leads in term {term}, and {worker} has followed a leader of term {seen}: either \
                 another master leads now, or this one's data is older than that"
            ),
            "if the data was restored from a backup or made anew, start this master once with \
             --force-new-cluster, which raises its term",
        );
        if self.refused_epoch.fetch_max(seen, Ordering::Relaxed) < seen {
            tracing::warn!(%worker, reason = refusal.message(), "refused");
        }
        Err(refusal)
    }
}

#[tonic::async_trait]
impl v1::workers_server::Workers for WorkersService {
    type AttachStream = Answers<v1::Assignment>;

    async fn attach(
        &self,
        request: Request<Streaming<v1::WorkerMessage>>,
    ) -> Result<Response<Self::AttachStream>, Status> {
        let mut inbound = request.into_inner();
        let Some(Kind::Register(register)) = first_message(&mut inbound).await?.kind else {
            return Err(Status::invalid_argument("the first message of a worker must be register"));
        };
        let epoch = register.epoch;
        let mut worker = Registration::check(register)?;
        self.cluster.must_lead()?;
        self.check_epoch(&worker.id, epoch)?;
        no_rival(&self.cluster, &worker).await?;
        let (id, incarnation) = (worker.id.clone(), worker.incarnation);
        // Before the registration is committed: the leader must not call it dead in between.
        let sandbox = worker.sandbox.take();
        let session = Attached::new(&self.cluster, worker);
        if let Some(sandbox) = sandbox {
            self.cluster.soft().set_sandbox(&session.session, sandbox);
        }
        self.cluster.change(session.registration.command()).await?.map_err(|why| rejected(&why))?;
        tracing::info!(worker = %id, incarnation, "registered");
        let cluster = self.cluster.clone();
        Ok(Response::new(stream(&self.cluster, |sender| serve(cluster, session, inbound, sender))))
    }

    type GetArtifactStream = Answers<v1::ArtifactChunk>;

    async fn get_artifact(
        &self,
        request: Request<v1::GetArtifactRequest>,
    ) -> Result<Response<Self::GetArtifactStream>, Status> {
        let request = request.into_inner();
        let sha256 = convert::sha256(&request.sha256)?;
        // This master may have become the leader without ever having seen the upload.
        obtain(&self.cluster, sha256).await?;
        let file = self.cluster.artifacts().read(sha256).await.map_err(artifact_status)?;
        let file =
            file.ok_or_else(|| Status::not_found(format!("there is no artifact {sha256} on the masters")))?;
        Ok(Response::new(send_file(&self.cluster, file)))
    }
}

/// A registration that is fit to enter the log.
pub struct Registration {
    id: WorkerId,
    incarnation: u64,
    host: String,
    port: u16,
    capacity: Resources,
    version: String,
    ui_url: String,
    /// Not for the log: the next leader is told again.
    sandbox: Option<v1::Sandbox>,
    /// The axes that are at their best.
    axes: BTreeSet<String>,
    equipment: Equipment,
}

impl Registration {
    pub fn check(wire: v1::RegisterWorker) -> Result<Self, Status> {
        let id = convert::worker_id(&wire.worker_id)?;
        let port = u16::try_from(wire.port).ok().filter(|&p| p != 0);
        let port = port.ok_or(convert::InvalidMessage::Port(wire.port))?;
        let capacity = convert::resources(wire.capacity, "capacity")?;
        if capacity.cores == 0 || capacity.memory_mib < ApplicationSpec::MIN_EXECUTOR_MEMORY_MIB {
            return Err(status(
                Code::InvalidArgument,
                format!("a worker with {capacity} can run no executor"),
                "give it at least 1 core (--cores) and 256 MiB (--memory)",
            ));
        }
        for (what, text) in [("host", &wire.host), ("version", &wire.version), ("UI address", &wire.ui_url)] {
            if text.len() > MAX_TEXT_BYTES || text.chars().any(|c| c.is_control() || c.is_whitespace()) {
                return Err(Status::invalid_argument(format!("the worker's {what} is not acceptable")));
            }
        }
        if !is_host(&wire.host) {
            return Err(convert::InvalidMessage::Address(wire.host).into());
        }
        // It becomes a link on the master's page.
        if !(wire.ui_url.is_empty()
            || wire.ui_url.starts_with("http://")
            || wire.ui_url.starts_with("https://"))
        {
            return Err(Status::invalid_argument("the worker's UI address is not an http URL"));
        }
        if let Some(sandbox) = &wire.sandbox {
            check_sandbox(sandbox)?;
        }
        let axes = wire.sandbox.iter().flat_map(|sandbox| &sandbox.axes).filter(|axis| axis.best);
        let axes = axes.map(|axis| axis.axis.clone()).filter(|axis| AXES.contains(&axis.as_str())).collect();
        Ok(Self {
            axes,
            equipment: convert::equipment(wire.equipment.unwrap_or_default())?,
            id,
            incarnation: wire.incarnation,
            host: wire.host,
            port,
            capacity,
            version: wire.version,
            ui_url: wire.ui_url,
            sandbox: wire.sandbox,
        })
    }

    fn command(&self) -> Command {
        Command::RegisterWorker {
            axes: self.axes.clone(),
            equipment: self.equipment.clone(),
            id: self.id.clone(),
            incarnation: self.incarnation,
            host: self.host.clone(),
            port: self.port,
            capacity: self.capacity,
            version: self.version.clone(),
            ui_url: self.ui_url.clone(),
            at_ms: now_ms(),
        }
    }
}

/// It is kept in memory and shown.
pub fn check_sandbox(sandbox: &v1::Sandbox) -> Result<(), Status> {
    let texts = sandbox.axes.iter().flat_map(|axis| [&axis.axis, &axis.state, &axis.reason]);
    let fits = |text: &String| text.len() <= MAX_REASON_BYTES && !text.chars().any(char::is_control);
    if sandbox.axes.len() <= MAX_AXES
        && texts.chain([&sandbox.label, &sandbox.key_file, &sandbox.warehouse_keys_file]).all(fits)
    {
        Ok(())
    } else {
        Err(Status::invalid_argument("the worker's sandbox table is not acceptable"))
    }
}

/// Refuses a second worker with the id of one that lives. One that was killed a moment ago may still look connected:
/// its next sign of life, or its silence, decides.
async fn no_rival(cluster: &Cluster, worker: &Registration) -> Result<(), Status> {
    while let Some(mut signs) = cluster.soft().rival(&worker.id, worker.incarnation) {
        match timeout(cluster.timing().worker_timeout, signs.changed()).await {
            Err(_) => return Ok(()),
            // Its place has been taken by a third: look again.
            Ok(Err(_)) => {}
            Ok(Ok(())) if cluster.soft().rival(&worker.id, worker.incarnation).is_some() => {
                return Err(status(
                    Code::AlreadyExists,
                    format!("duplicate worker: another process is connected as {}", worker.id),
                    "each worker needs a work directory of its own (--work-dir)",
                ));
            }
            Ok(Ok(())) => {}
        }
    }
    Ok(())
}

/// While it lives, the worker counts as attached.
struct Attached {
    cluster: Cluster,
    registration: Registration,
    session: WorkerSession,
    /// The number of the newest report taken.
    heard: watch::Sender<u64>,
}

impl Attached {
    fn new(cluster: &Cluster, registration: Registration) -> Self {
        let session =
            cluster.soft().attach_worker(&registration.id, registration.incarnation, Instant::now());
        Self { cluster: cluster.clone(), registration, session, heard: watch::Sender::new(0) }
    }
}

impl Drop for Attached {
    fn drop(&mut self) {
        self.cluster.soft().detach_worker(&self.session);
    }
}

async fn serve(
    cluster: Cluster,
    worker: Attached,
    inbound: Streaming<v1::WorkerMessage>,
    sender: mpsc::Sender<Result<v1::Assignment, Status>>,
) -> Result<(), Status> {
    let id = &worker.registration.id;
    let end = tokio::select! {
        () = worker.session.replaced.cancelled() => Err(Status::aborted("the worker has attached anew")),
        end = hear(&cluster, &worker, inbound) => end,
        end = tell(&cluster, id, worker.heard.subscribe(), sender) => end,
    };
    match &end {
        Ok(()) => tracing::info!(worker = %id, "left"),
        Err(error) => tracing::info!(worker = %id, reason = error.message(), "detached"),
    }
    end
}

/// Ends with `Ok` after a goodbye.
async fn hear(
    cluster: &Cluster,
    worker: &Attached,
    mut inbound: Streaming<v1::WorkerMessage>,
) -> Result<(), Status> {
    let (id, incarnation) = (&worker.registration.id, worker.registration.incarnation);
    while let Some(message) = inbound.message().await? {
        match message.kind {
            Some(Kind::Report(report)) => {
                let usage = Usage {
                    cpu_percent: if report.cpu_percent.is_finite() {
                        report.cpu_percent.clamp(0.0, 100.0)
                    } else {
                        0.0
                    },
                    memory_used_mib: report.memory_used_mib,
                };
                cluster.soft().heartbeat(&worker.session, usage, Instant::now());
                cluster.soft().set_process_usage(&worker.session, process_usage(&report.processes));
                if cluster.surely_leads() {
                    worker.heard.send_replace(report.sequence);
                }
                let state = cluster.state();
                let mut commands = reconcile(&state, id, incarnation, report.processes, now_ms())?;
                commands.extend(
                    report.python.and_then(|told| crate::reports::python(&state, id, incarnation, &told)),
                );
                commands.extend(report.disk.as_ref().and_then(|disk| crate::reports::disk(&state, id, disk)));
                cluster.soft().set_worker_disk(&worker.session, report.disk);
                if report.wants_drain && state.worker(id).is_some_and(|known| !known.draining) {
                    commands.push(Command::SetWorkerDraining {
                        id: id.clone(),
                        incarnation,
                        draining: true,
                        at_ms: now_ms(),
                    });
                }

                let outcomes = cluster.propose(commands).await.map_err(|e| cluster.propose_status(e))?;
                for (index, outcome) in outcomes {
                    tracing::debug!(worker = %id, index, ?outcome, "a report");
                }
            }
            Some(Kind::Leave(_)) => {
                let command = Command::SetWorkerStatus {
                    id: id.clone(),
                    incarnation,
                    status: WorkerStatus::Left,
                    at_ms: now_ms(),
                };
                if let Err(why) = cluster.change(command).await? {
                    tracing::debug!(worker = %id, %why, "a goodbye");
                }
                return Ok(());
            }
            Some(Kind::Register(_)) => return Err(Status::invalid_argument("register is said once")),
            None => return Err(Status::invalid_argument("an empty message")),
        }
    }
    Err(Status::cancelled("the worker closed the stream"))
}

/// What is not valid is left to [`reconcile`] to refuse.
fn process_usage(reports: &[v1::ProcessReport]) -> HashMap<ProcessId, v1::ProcessUsage> {
    let measured =
        |report: &v1::ProcessReport| Some((convert::process_id(report.process.clone()).ok()?, report.usage?));
    reports.iter().filter_map(measured).collect()
}

/// Sends the desired set at once, whenever it has changed, and with every beat.
async fn tell(
    cluster: &Cluster,
    id: &WorkerId,
    mut heard: watch::Receiver<u64>,
    sender: mpsc::Sender<Result<v1::Assignment, Status>>,
) -> Result<(), Status> {
    let mut bell = cluster.dispatch().worker_bell(id);
    let heartbeat = cluster.timing().heartbeat;
    let millis = |duration: Duration| u32::try_from(duration.as_millis()).unwrap_or(u32::MAX);
    let mut told_heard = 0;
    let mut beat = interval(heartbeat);
    beat.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut last = None;
    loop {
        bell.mark_unchanged();
        let (now, tenants) = cluster.dispatch().of_worker(id);
        cluster.leads(&now)?;
        if cluster.members().borrow().voters.len() > 1 && !cluster.surely_leads() {
            // Cut off or held up: the worker shall look for the leader elsewhere while its lease lasts.
            return Err(cluster.not_leader());
        }
        let draining = now.state.worker(id).is_some_and(|worker| worker.draining);
        let orders = (
            draining,
            is_drained(&now.state, id) && !crate::history::outputs::are_awaited(&now.state, id, now_ms()),
        );
        let wanted = (now.epoch, desired(&now.state, id), tenants, orders);
        let changed = last.as_ref() != Some(&wanted);
        if changed {
            told_heard = *heard.borrow_and_update();
            let assignment = v1::Assignment {
                epoch: now.epoch.0,
                processes: wanted.1.iter().map(|one| launch(cluster, &now.state, one)).collect(),
                heartbeat_ms: millis(heartbeat),
                heard: told_heard,
                lease_ms: millis(cluster.timing().lease()),
                shuffle_tenants: wanted.2.iter().map(tenant).collect(),
                draining: orders.0,
                leave: orders.1,
                ui_url: cluster.ui_url().to_owned(),
                warehouse: crate::warehouse::location(&now.state),
            };
            last = Some(wanted);
            sender.send(Ok(assignment)).await.map_err(gone)?;
            beat.reset();
        }
        // Ten thousand streams would keep as many old states alive.
        drop(now);
        tokio::select! {
            changed = bell.changed() => changed.map_err(|_| stopping())?,
            _ = beat.tick() => last = None,
            // The first report gives the lease without which some processes do not start; later ones can wait for the beat.
            changed = heard.changed(), if told_heard == 0 => {
                changed.map_err(|_| stopping())?;
                last = None;
            }
        }
    }
}

fn tenant((id, token): (&ApplicationId, &Secret)) -> v1::ShuffleTenant {
    v1::ShuffleTenant { application_id: id.to_string(), token: token.expose().to_owned() }
}

fn launch(cluster: &Cluster, state: &firesteel_master_core::ClusterState, launch: &Launch) -> v1::Launch {
    v1::Launch {
        process: Some(v1::ProcessId::from(&launch.process)),
        resources: Some(launch.resources.into()),
        token: launch.token.expose().to_owned(),
        spec: matches!(launch.process, ProcessId::Driver { .. })
            .then(|| v1::ApplicationSpec::from(&*launch.spec)),
        conf: launch.spec.conf.clone(),
        grant_index: launch.grant_index,
        incarnation: launch.incarnation,
        ends_with_lease: launch.ends_with_lease,
        units: convert::units(&launch.addresses),
        user: Some(crate::owners::application_user(cluster, state, &launch.spec)),
    }
}
