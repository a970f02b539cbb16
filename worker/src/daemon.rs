//! Wiring: from a configuration to a running worker, and in order down again.

use crate::adoption::{self, Fate, Found};
use crate::agent::{Agent, AgentError, Link};
use crate::boottime::{self, Alarm};
use crate::config::{Config, DEFAULT_WEBUI_PORT, WebuiPort};
use crate::dedicated::{self, LogCopies};
use crate::equipment::Inventory;
use crate::launcher::{Context, Launcher};
use crate::logs::LogService;
use crate::meter::Meter;
use crate::node::{Handle, Node, now_ms};
use crate::orphans;
use crate::probe::{Isolation, Places, ProbeError, probe};
use crate::processes::Processes;
use crate::programs::Programs;
use crate::records;
use crate::restart::{self, HangUps};
use crate::retention;
use crate::sandbox::axis::{Axis, Mode, State};
use crate::sessions::SessionService;
use crate::shuffle::Limits;
use crate::shuffle::service::{Bounds, REQUEST_BYTES_MAX, STREAMS_PER_CONNECTION_MAX, ShuffleService};
use crate::shuffle::store::Store;
use crate::shuffle::usage::{disk, watch as watch_usage};
use crate::supervisor::in_words;
use crate::usage::Usage;
use crate::web::{self, Page};
use crate::wire;
use crate::workdir::{Life, WorkDir, WorkDirError, write_atomically};
use firesteel_common::placement::Equipment;
use firesteel_common::{ProcessId, WorkerId};
use firesteel_proto::channel::{self, Credentials, authority};
use firesteel_proto::masters::Masters;
use firesteel_proto::v1;
use firesteel_proto::v1::worker_logs_server::WorkerLogsServer;
use firesteel_proto::v1::worker_sessions_server::WorkerSessionsServer;
use firesteel_security::{Accounts, Caller, SecurityError, WorkerSecurity};
use firesteel_telemetry::traces::{Service, Traces};
use std::collections::BTreeSet;
use std::io::{self, Write};
use std::net::IpAddr;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tonic::service::interceptor::InterceptedService;
use tonic::{Request, Status};

const START_TIMEOUT: Duration = Duration::from_secs(60);
const READY_TIMEOUT: Duration = Duration::from_secs(60);
/// For what has to be on the disk before a restart.
const STORE_TIMEOUT: Duration = Duration::from_secs(10);
/// Supervisors of a worker that was killed end within milliseconds, unless the kernel cannot end their payload.
const OLD_SUPERVISORS_TIMEOUT: Duration = Duration::from_secs(30);

/// Drained, a worker stays so long: whoever waits for the end of an application reads the last of its result from here.
const LINGER: Duration = Duration::from_secs(5);

/// Why the daemon did not start or could not go on.
#[derive(Debug, thiserror::Error)]
pub enum DaemonError {
    #[error(transparent)]
    WorkDir(#[from] WorkDirError),
    #[error(transparent)]
    Discovery(#[from] crate::equipment::DiscoveryError),
    #[error("processes of an earlier run in {0} do not end")]
    OldSupervisors(String),
    #[error(transparent)]
    Stuck(#[from] adoption::Stuck),
    #[error("cannot listen on {address}: {source}")]
    Bind { address: String, source: io::Error },
    #[error("other machines cannot reach this worker: --host {host} is {address} here")]
    CutOff { host: String, address: IpAddr },
    #[error("cannot write {path}: {source}")]
    ReadyFile { path: String, source: io::Error },
    #[error("cannot {what}: {source}")]
    System { what: &'static str, source: io::Error },
    #[error("the worker's service has ended: {0}")]
    Service(String),
    #[error("{0}")]
    Traces(String),
    #[error(transparent)]
    Security(#[from] SecurityError),
    #[error(transparent)]
    Sandbox(#[from] ProbeError),
    #[error(transparent)]
    Agent(#[from] AgentError),
}

impl DaemonError {
    /// A way out; empty when there is none to name.
    pub fn hint(&self) -> String {
        match self {
            Self::WorkDir(error) => error.hint().to_owned(),
            Self::OldSupervisors(_) | Self::Stuck(_) => {
                "look for firesteel-supervisor processes with ps".to_owned()
            }
            Self::Discovery(_) => {
                r#"the script must print a line like {"name": "gpu", "addresses": ["0", "1"]}"#.to_owned()
            }
            Self::Bind { .. } => "choose another port; 0 takes any free one".to_owned(),
            Self::CutOff { .. } => channel::CUT_OFF_HINT.to_owned(),
            Self::Agent(error) => error.hint().to_owned(),
            Self::Sandbox(error) => error.hint(),
            // Its words have a hint.
            Self::Security(_)
            | Self::ReadyFile { .. }
            | Self::System { .. }
            | Self::Service(_)
            | Self::Traces(_) => String::new(),
        }
    }

    pub fn exit_code(&self) -> ExitCode {
        match self {
            Self::Agent(AgentError::Unreachable { .. }) => ExitCode::from(3),
            _ => ExitCode::FAILURE,
        }
    }
}

/// Runs the worker until a signal ends it.
pub async fn run(config: Config) -> Result<(), DaemonError> {
    let system = |what| move |source| DaemonError::System { what, source };
    let mut signals = Signals::new()?;
    let mut hang_ups = HangUps::listen().map_err(system("wait for signals"))?;
    let itself = restart::Program::own().map_err(system("find out what program this is"))?;
    let security = config.security_dir.as_deref().map(WorkerSecurity::load).transpose()?;
    let inventory = Inventory::discover(&config.discovery_scripts).await?;
    let equipment = Equipment { labels: config.labels.clone(), resources: inventory.addresses() };
    orphans::adopt().map_err(system("become a subreaper"))?;
    let boot_id = boottime::boot_id();
    let opened = open_workdir(&config, boot_id.as_deref()).await?;
    let Opened { workdir, life, found, store, shuffle_limits, log_limits } = opened;
    let programs = Arc::new(Programs::open(&config.supervisor, &config.engine));
    let places = Places { workdir: &workdir, programs: &programs };
    let isolation = probe(&config.sandbox, &places).await?;
    if !config.is_dedicated {
        tell(&config.sandbox.mode, &isolation);
    }
    end_groups(&isolation, &found);
    let table = (config.sandbox.mode != Mode::None).then(|| isolation.table().clone());
    let id = workdir.worker_id(|| new_worker_id(&config.host))?;
    firesteel_telemetry::log::set_worker(id.as_str());
    let epoch = workdir.epoch()?;
    if let Some(path) = &config.ready_file {
        // From an earlier run: whoever waits for it must wait for this one.
        let _ = std::fs::remove_file(path);
    }
    let service = bind_again(&config.host, config.port, life.as_ref().map(|life| life.port)).await?;
    let page = bind_webui(&config, life.as_ref().map(|life| life.ui_port)).await?;
    let bound = Bound {
        port: local_port(&service)?,
        ui: format!(
            "{}://{}",
            if security.is_some() { "https" } else { "http" },
            authority(&config.host, local_port(&page)?)
        ),
    };
    let incarnation = life.map_or_else(|| rand::random_range(1..=u64::MAX), |life| life.incarnation);
    if let Some(boot_id) = boot_id {
        let process = records::own_process();
        let life = Life { incarnation, boot_id, port: bound.port, ui_port: local_port(&page)?, process };
        if let Err(error) = workdir.store_life(&life) {
            tracing::warn!("cannot keep what a restart has to know, it would end what runs here: {error}");
        }
    }
    if !config.engine.is_file() {
        tracing::warn!("there is no engine at {}: nothing can be launched", config.engine.display());
    }

    let shuffle_root = workdir.shuffle_root();
    let shuffle = ShuffleService::new(shuffle_root.clone(), store.tenants(), Bounds::default());

    let credentials = security.as_ref().map(|own| Credentials::tls(own.to_masters.clone()));
    let masters = Masters::with(&config.masters, credentials.unwrap_or_default());
    let python = crate::python::watch(config.python.clone());
    // The variables that are handed on are UTF-8.
    let variables = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)));
    let context = Arc::new(Context {
        python: python.clone(),
        worker: id.clone(),
        inventory,
        workdir: workdir.clone(),
        programs,
        host: config.host.clone(),
        executor_ports: config.executor_ports,
        master_url: config.masters.clone(),
        masters: masters.clone(),
        authorities: security.as_ref().map(|own| own.authorities.clone()),
        environment: crate::environment::with_spark_homes(
            match config.is_dedicated {
                true => variables.collect(),
                false => crate::environment::inherited(variables, &config.pass_env),
            },
            &config.spark_homes,
        ),
        start_timeout: START_TIMEOUT,
        ready_timeout: READY_TIMEOUT,
        end_timeout: adoption::END_TIMEOUT,
        starting: Default::default(),
        logs: config.logs,
        adopt_within: config.adopt_within,
        shuffle: shuffle_limits,
        isolation,
    });
    let launching = context.clone();
    let logs_root = workdir.logs_root();
    let processes = Processes::new(epoch, incarnation, config.on_lease_end);
    let alarm = Alarm::new().map_err(|source| DaemonError::System { what: "make a timer", source })?;
    let (mut node, handle) = Node::new(workdir.clone(), processes, alarm, log_limits, store, |events| {
        Launcher::new(context, events)
    });
    let sending = match &config.otlp_endpoint {
        Some(endpoint) => {
            let service = Service {
                name: "firesteel-worker",
                version: env!("CARGO_PKG_VERSION"),
                instance: id.to_string(),
            };
            let (traces, sending) = Traces::to(endpoint, service).map_err(DaemonError::Traces)?;
            node.set_traces(traces);
            Some(sending)
        }
        None => None,
    };
    node.take_over(found);
    tokio::spawn(node.run());
    let usage = Arc::new(Usage::default());
    let (link_in, link) = watch::channel(Link::Down { reason: None });
    let logs = LogService { root: logs_root, snapshots: handle.snapshots() };
    let log_copies = config.is_dedicated.then(|| LogCopies::start(logs.clone()));
    let logs = WorkerLogsServer::new(logs).max_decoding_message_size(REQUEST_BYTES_MAX);
    let sessions =
        WorkerSessionsServer::new(SessionService { workdir: workdir.clone(), snapshots: handle.snapshots() });
    let mut accounts = config.trusted_accounts.as_deref().map_or(Accounts::All, Accounts::trusting);
    if let Some(applications) = config.sandbox.run_as {
        accounts = accounts.and(applications.ids());
    }
    let needs_certificate = security.is_some();
    let masters_only = move |request: Request<()>| logs_caller(needs_certificate, request);
    let mut service = tokio::spawn(
        channel::server()
            .max_concurrent_streams(STREAMS_PER_CONNECTION_MAX)
            .add_service(InterceptedService::new(logs, masters_only))
            .add_service(InterceptedService::new(sessions, masters_only))
            .add_service(shuffle.clone().server())
            .serve_with_incoming(channel::incoming(
                service,
                security.as_ref().map(|own| &own.port),
                accounts.clone(),
            )),
    );
    let (measured, shuffle_usage) = watch::channel(Arc::default());
    tokio::spawn(watch_usage(shuffle_root, measured));
    let router = web::router(Arc::new(Page {
        id: id.clone(),
        masters: config.masters.to_string(),
        host: config.host.clone(),
        port: bound.port,
        capacity: config.capacity,
        node: handle.clone(),
        link: link.clone(),
        usage: usage.clone(),
        isolation: table.clone(),
        shuffle,
        shuffle_limits,
        shuffle_usage,
        tokens: security.as_ref().map(|own| own.tokens.clone()),
        names: security.as_ref().map(|own| own.names.clone()).unwrap_or_default(),
        url: bound.ui.clone(),
    }));
    let page = channel::incoming(page, security.as_ref().map(|own| &own.web_port), accounts).without_idle();
    tokio::spawn(async move { axum::serve(page, router).await });

    let (leave, dismissed) = (CancellationToken::new(), CancellationToken::new());
    let wants_drain = CancellationToken::new();
    let agent = Agent {
        python,
        url: config.masters.clone(),
        masters,
        registration: v1::RegisterWorker {
            sandbox: Some(v1::Sandbox {
                is_closed: config.sandbox.is_closed,
                key_file: security.iter().map(|own| own.key_file.display().to_string()).collect(),
                warehouse_keys_file: config
                    .sandbox
                    .warehouse_keys
                    .iter()
                    .map(|file| file.display().to_string())
                    .collect(),
                ..wire::sandbox(table.as_ref())
            }),
            equipment: Some((&equipment).into()),
            ..registration(&config, &id, &bound, incarnation)
        },
        node: handle.clone(),
        usage,
        meter: Arc::new(Meter::new(Some(workdir.clone()))),
        link: link_in,
        leave: leave.clone(),
        dismissed: dismissed.clone(),
        wants_drain: wants_drain.clone(),
        disk: v1::DiskSpace {
            path: workdir.root().display().to_string(),
            reserved_bytes: shuffle_limits.free_floor_bytes.max(crate::launcher::FREE_BYTES_MIN),
            ..Default::default()
        },
    };
    let mut agent = tokio::spawn(agent.run());
    let master_is_gone = dedicated::master_is_gone(config.masters.clone(), link.clone());
    let mut announced = tokio::spawn(announce(config.clone(), id, bound, link));

    let dismissal = async {
        dismissed.cancelled().await;
        tokio::time::sleep(LINGER).await;
    };
    let drain_limit = async {
        wants_drain.cancelled().await;
        tokio::time::sleep(config.drain_within).await;
    };
    tokio::pin!(dismissal, drain_limit, master_is_gone);
    let mut waiting = true;
    let outcome = loop {
        tokio::select! {
            () = &mut drain_limit => {
                tracing::warn!("not drained within --drain-within: stopping what still runs");
                break Ok(());
            }
            name = signals.next() => {
                // One that has never registered has nobody to ask.
                if name == "SIGTERM" && !config.drain_within.is_zero() && !wants_drain.is_cancelled() && !waiting {
                    tracing::info!("{name}: draining");
                    // If it is killed meanwhile, the next start must not inherit the drain.
                    if let Err(error) = workdir.end_life() {
                        tracing::warn!("cannot remove what a restart would have needed: {error}");
                    }
                    wants_drain.cancel();
                    continue;
                }
                tracing::info!("{name}: stopping");
                break Ok(());
            }
            () = hang_ups.next() => tokio::select! {
                // A signal to end does not wait for the restart.
                name = signals.next() => {
                    tracing::info!("{name}: stopping");
                    break Ok(());
                }
                reason = restart(&itself, &launching, &handle) => {
                    tracing::error!("SIGHUP: this worker goes on as it is: {reason}");
                }
            },
            () = &mut dismissal => {
                tracing::info!("drained: nothing runs here and nobody needs what was kept; leaving");
                break Ok(());
            }
            error = &mut master_is_gone, if config.is_dedicated => break Err(error.into()),
            ended = &mut agent => break match ended {
                Ok(Ok(())) => Ok(()),
                Ok(Err(error)) => Err(error.into()),
                Err(error) => Err(DaemonError::Service(error.to_string())),
            },
            ended = &mut service => break Err(DaemonError::Service(match ended {
                Ok(Ok(())) => "no reason given".to_owned(),
                Ok(Err(error)) => error.to_string(),
                Err(error) => error.to_string(),
            })),
            result = &mut announced, if waiting => {
                waiting = false;
                if let Ok(Err(error)) = result {
                    break Err(error);
                }
            }
        }
    };
    drain(&handle, &mut signals).await;
    leave.cancel();
    if !agent.is_finished() {
        let _ = agent.await;
    }
    // Its processes have ended and the masters know: the next run is another life.
    if let Err(error) = workdir.end_life().and_then(|()| remove_records(&workdir)) {
        tracing::warn!("cannot remove what a restart would have needed: {error}");
    }
    if let Some(path) = &config.ready_file {
        let _ = std::fs::remove_file(path);
    }
    launching.isolation.leave();
    if let Some(log_copies) = log_copies {
        log_copies.finish().await;
    }
    if let Some(sending) = sending {
        sending.finish().await;
    }
    outcome
}

/// Leaves what runs here to its supervisors, and executes this program anew, which takes it over. Returns only when that is not possible:
/// why not.
async fn restart(itself: &restart::Program, context: &Context, node: &Handle) -> String {
    if context.adopt_within.is_zero() {
        return "what runs here would end (--adopt-within 0)".to_owned();
    }
    tracing::info!("SIGHUP: restarting, what runs here goes on");
    // Launches under way come to their end, and no other begins from here on.
    let _alone = context.starting.write().await;
    if tokio::time::timeout(STORE_TIMEOUT, node.settle()).await.is_err() {
        return "the disk is too busy to take what is needed for it".to_owned();
    }
    let cannot = |error| format!("cannot execute {}: {}", itself.path().display(), in_words(&error));
    if let Err(error) = context.programs.close_on_exec(true) {
        return cannot(error.into());
    }
    let error = itself.execute();
    match context.programs.close_on_exec(false) {
        Ok(()) => cannot(error),
        Err(error) => format!("nothing can be launched any more: {}", in_words(&error.into())),
    }
}

fn remove_records(workdir: &WorkDir) -> io::Result<()> {
    for entry in std::fs::read_dir(workdir.run_root())? {
        crate::scratch::try_remove_tree(&entry?.path());
    }
    Ok(())
}

/// Kills what is left in control groups of an earlier run, but for those of processes that have been taken over.
fn end_groups(isolation: &Isolation, found: &[Found]) {
    let kept: BTreeSet<&str> = found
        .iter()
        .filter_map(|found| match &found.fate {
            Fate::Runs(supervisor) => Some(supervisor.record.groups.as_ref()?.name.as_str()),
            Fate::Ended { .. } => None,
        })
        .collect();
    for groups in isolation.groups_left().iter().filter(|groups| !kept.contains(groups.name.as_str())) {
        tracing::warn!(group = groups.name, "killing what an earlier run has left in a control group");
        orphans::kill_group(groups);
    }
    isolation.sweep();
}

/// What isolates payloads here, into the log.
fn tell(mode: &Mode, isolation: &Isolation) {
    let table = isolation.table();
    if *mode == Mode::None {
        tracing::warn!(
            "--sandbox none: nothing isolates what runs here from this machine and from each other"
        );
        return;
    }
    tracing::info!(isolation = table.label(), "sandbox");
    for (axis, effect) in table.iter() {
        // The axis files stays partial until data directories are named: that is said where it can be acted on, not each time.
        if effect.state == State::Off || (effect.state < axis.best() && axis == Axis::Memory) {
            tracing::warn!(hint = axis.remedy(), "sandbox: {axis} is {}: {}", effect.state, effect.reason);
        } else {
            tracing::info!("sandbox: {axis} is {}: {}", effect.state, effect.reason);
        }
    }
}

/// Stops every process; a second signal ends their grace.
async fn drain(node: &Handle, signals: &mut Signals) {
    let drained = node.drain();
    tokio::pin!(drained);
    loop {
        tokio::select! {
            () = &mut drained => return,
            name = signals.next() => {
                tracing::info!("{name} again: killing what still runs");
                node.kill_all().await;
            }
        }
    }
}

struct Signals {
    terminate: Signal,
    interrupt: Signal,
}

impl Signals {
    fn new() -> Result<Self, DaemonError> {
        let listen =
            |kind| signal(kind).map_err(|source| DaemonError::System { what: "wait for signals", source });
        Ok(Self { terminate: listen(SignalKind::terminate())?, interrupt: listen(SignalKind::interrupt())? })
    }

    async fn next(&mut self) -> &'static str {
        tokio::select! {
            _ = self.terminate.recv() => "SIGTERM",
            _ = self.interrupt.recv() => "SIGINT",
        }
    }
}

/// Logs and sessions are for masters alone, where those can be told from others: they know who may reach them.
fn logs_caller(needs_certificate: bool, request: Request<()>) -> Result<Request<()>, Status> {
    let certified = request.extensions().get::<Caller>().is_some_and(|caller| caller.certified);
    if certified || !needs_certificate {
        return Ok(request);
    }
    Err(Status::unauthenticated(
        "only masters may read logs here, or reach sessions\nhint: ask a master for them: submit logs ID",
    ))
}

struct Bound {
    port: u16,
    ui: String,
}

struct Opened {
    workdir: Arc<WorkDir>,
    /// The life of the run before, if this one goes on with it.
    life: Option<Life>,
    /// Processes of that life.
    found: Vec<Found>,
    store: Store,
    shuffle_limits: Limits,
    log_limits: retention::Limits,
}

/// Locks the directory, finds out what an earlier run has left, and clears up what is of no use. That comes first: where the disk is
/// full, nothing else works before there is room again.
async fn open_workdir(config: &Config, boot_id: Option<&str>) -> Result<Opened, DaemonError> {
    let workdir = WorkDir::open(&config.work_dir)?;
    let deadline = tokio::time::Instant::now() + OLD_SUPERVISORS_TIMEOUT;
    while workdir.supervisors_live()? {
        if tokio::time::Instant::now() > deadline {
            return Err(DaemonError::OldSupervisors(workdir.root().display().to_string()));
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    let mut found = adoption::look_through(&workdir).await?;
    // Where nothing is left of it there is no reason to go on with it, and to answer for what was lost. One that has restarted itself has
    // lost nothing.
    let own = records::own_process();
    let life = workdir
        .life(boot_id)
        .filter(|life| (own.is_some() && life.process == own) || found.iter().any(Found::has_news));
    if life.is_none() {
        adoption::end_all(std::mem::take(&mut found)).await;
        let removed = workdir.end_life().and_then(|()| remove_records(&workdir));
        removed.map_err(|source| DaemonError::System { what: "clear up after an earlier run", source })?;
    }
    let running = found.iter().filter(|found| matches!(found.fate, Fate::Runs(_)));
    let running: BTreeSet<ProcessId> = running.map(|found| found.id.clone()).collect();
    match workdir.sweep(&running)? {
        0 => {}
        n => tracing::info!("removed {n} scratch directories of an earlier run"),
    }
    let shuffle_root = workdir.shuffle_root();
    let disk_bytes = disk(&shuffle_root).map_or(u64::MAX, |disk| disk.total_bytes);
    let shuffle_limits = Limits::new(config.shuffle_quota, config.shuffle_free_floor, disk_bytes);
    let writers = running.iter().map(|id| id.application().clone()).collect();
    let store = Store::open(shuffle_root, workdir.is_same_boot(boot_id), &writers)
        .map_err(|source| DaemonError::System { what: "look through the map outputs", source })?;
    // Only now that what is from before has gone.
    if let Some(Err(error)) = boot_id.map(|boot_id| workdir.store_boot_id(boot_id)) {
        tracing::warn!("cannot keep the boot id, the next run will remove all map outputs: {error}");
    }
    // Payloads are killed at half of what their tasks keep free, and old logs go at the same point.
    let log_limits =
        retention::Limits { free_floor_bytes: shuffle_limits.free_floor_bytes / 2, ..Default::default() };
    let known = found.iter().map(|found| found.id.clone()).collect();
    retention::clean(&workdir, &known, log_limits, &mut Default::default());
    Ok(Opened { workdir: Arc::new(workdir), life, found, store, shuffle_limits, log_limits })
}

/// Where any port will do, the one that others know from the run before.
async fn bind_again(host: &str, port: u16, before: Option<u16>) -> Result<TcpListener, DaemonError> {
    if let (0, Some(before)) = (port, before)
        && let Ok(listener) = bind(host, before).await
    {
        return Ok(listener);
    }
    bind(host, port).await
}

async fn bind(host: &str, port: u16) -> Result<TcpListener, DaemonError> {
    let failed = |source| DaemonError::Bind { address: authority(host, port), source };
    let listener = TcpListener::bind((host, port)).await.map_err(failed)?;
    let address = listener.local_addr().map_err(failed)?.ip();
    if channel::is_cut_off(host, address) {
        return Err(DaemonError::CutOff { host: host.to_owned(), address });
    }
    Ok(listener)
}

async fn bind_webui(config: &Config, before: Option<u16>) -> Result<TcpListener, DaemonError> {
    match config.webui_port {
        WebuiPort::Given(port) => bind_again(&config.host, port, before).await,
        WebuiPort::Default => match bind(&config.host, DEFAULT_WEBUI_PORT).await {
            Err(DaemonError::Bind { source, .. }) if source.kind() == io::ErrorKind::AddrInUse => {
                bind_again(&config.host, 0, before).await
            }
            result => result,
        },
    }
}

fn local_port(listener: &TcpListener) -> Result<u16, DaemonError> {
    let address = listener.local_addr();
    address.map(|a| a.port()).map_err(|source| DaemonError::System { what: "read the own port", source })
}

/// Random, not host and port: ports change with every start, and a machine may run several workers.
fn new_worker_id(host: &str) -> WorkerId {
    WorkerId::new(now_ms(), &format!("{host}-{:06x}", rand::random_range(0..0x100_0000)))
}

fn registration(config: &Config, id: &WorkerId, bound: &Bound, incarnation: u64) -> v1::RegisterWorker {
    v1::RegisterWorker {
        worker_id: id.to_string(),
        incarnation,
        host: config.host.clone(),
        port: bound.port.into(),
        capacity: Some(config.capacity.into()),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        ui_url: bound.ui.clone(),
        sandbox: None,
        equipment: None,
        // Said anew with each connection.
        epoch: 0,
    }
}

/// Says once, after the first registration, that the worker is there.
async fn announce(
    config: Config,
    id: WorkerId,
    bound: Bound,
    mut link: watch::Receiver<Link>,
) -> Result<(), DaemonError> {
    if link.wait_for(|link| matches!(link, Link::Registered { .. })).await.is_err() {
        return Ok(());
    }
    if let Some(path) = &config.ready_file {
        let content = serde_json::json!({
            "worker_id": id.as_str(),
            "host": config.host,
            "port": bound.port,
            "ui": bound.ui,
            "pid": std::process::id(),
        });
        write_atomically(path, content.to_string().as_bytes())
            .map_err(|source| DaemonError::ReadyFile { path: path.display().to_string(), source })?;
    }
    // A closed standard output is no reason to end.
    let _ = writeln!(
        io::stdout(),
        "worker {id} registered with {} ({}), web page {}",
        config.masters,
        config.capacity,
        bound.ui
    );
    Ok(())
}
