//! Puts the parts together: state, ports, services, and an orderly end.

use crate::config::{Config, ConfigError, check_reach};
use crate::listen::{bind, bind_first, bind_rest, local_port, raft_ports};
use firesteel_common::MasterUrl;
use firesteel_master_core::ClusterState;
use firesteel_master_node::artifacts::{ArtifactError, Artifacts};
use firesteel_master_node::audit::Audit;
use firesteel_master_node::cluster::{Cluster, Parts, now_ms};
use firesteel_master_node::consensus::{self, Bootstrap, Consensus, FatalError, OpenError, Storage};
use firesteel_master_node::formation::{self, Beginning, FormationError};
use firesteel_master_node::history::export;
use firesteel_master_node::peers::addresses::{AddressBook, AddressFile, Addresses};
use firesteel_master_node::peers::service::{Presence, Running};
use firesteel_master_node::{backup, duties, services, sessions};
use firesteel_master_pages as web;
use firesteel_master_pages::{AllowedHosts, Door, Environment, WebContext};
use firesteel_security::{Accounts, Caller, MasterSecurity, SecurityError};
use firesteel_telemetry::traces::{Service, Traces};
use futures::future::BoxFuture;
use std::io::{self, Write};
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;

/// What is still open after this is cut off.
const STOP_LIMIT: Duration = Duration::from_secs(5);
/// A leader that is told to stop hands over first; without a taker for so long, it stops anyway.
const HAND_OVER_LIMIT: Duration = Duration::from_secs(2);

/// Why a master could not start, or could not go on.
#[derive(Debug, thiserror::Error)]
pub enum DaemonError {
    #[error("cannot listen on {address} ({what}): {reason}\nhint: {hint}")]
    Bind { what: &'static str, address: String, reason: String, hint: &'static str },
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error(transparent)]
    Open(#[from] OpenError),
    #[error(transparent)]
    Formation(#[from] FormationError),
    #[error(transparent)]
    Artifacts(#[from] ArtifactError),
    #[error(transparent)]
    Security(#[from] SecurityError),
    #[error(
        "cannot open the audit trail: {0}\nhint: look at the free space and the permissions of the master's data directory"
    )]
    Audit(io::Error),
    #[error("{0}")]
    Traces(String),
    #[error("cannot write the ready file {}: {source}", path.display())]
    ReadyFile { path: PathBuf, source: io::Error },
    #[error("cannot catch signals: {0}")]
    Signals(io::Error),
    #[error("the state can no longer be kept: {0}")]
    Consensus(#[from] FatalError),
    #[error("a server stopped: {0}")]
    Server(String),
}

impl DaemonError {
    /// Whether this master is no member any more: another start would end in the same way.
    pub fn is_removal(&self) -> bool {
        matches!(
            self,
            Self::Consensus(FatalError::Removed) | Self::Open(OpenError::State(FatalError::Removed))
        )
    }
}

/// A master whose ports answer.
pub struct Daemon {
    cluster: Cluster,
    own: Addresses,
    /// `sc://HOST:PORT`, if it serves notebooks.
    connect_url: Option<String>,
    rest_url: Option<String>,
    consensus: Consensus,
    thread: tokio::task::JoinHandle<Result<(), FatalError>>,
    servers: tokio::task::JoinSet<Result<(), DaemonError>>,
    /// Everything that this master does by itself. None ends before it is told to.
    tasks: tokio::task::JoinSet<()>,
    stopping: CancellationToken,
}

impl Daemon {
    /// Binds the ports, opens the data directory, serves. With a new directory and others to found a cluster with, returns
    /// only when they are all there. Boxed, as [`Self::run`] is: who polls them, such as a test, need not compile them again.
    pub fn start(config: &Config) -> BoxFuture<'_, Result<Self, DaemonError>> {
        Box::pin(Self::start_unboxed(config))
    }

    async fn start_unboxed(config: &Config) -> Result<Self, DaemonError> {
        let started_ms = now_ms();
        let security = config.security_dir.as_deref().map(MasterSecurity::load).transpose()?;
        let to_masters = security.as_ref().map(|security| security.to_masters.clone());
        let names = security.as_ref().map(|security| security.names.clone()).unwrap_or_default();
        let (scheme, [client_tls, peer_tls, web_tls]) = match &security {
            None => ("http", [None; 3]),
            Some(own) => ("https", [Some(&own.client_port), Some(&own.peer_port), Some(&own.web_port)]),
        };
        let accounts = config.trusted_accounts.as_deref().map_or(Accounts::All, Accounts::trusting);
        let incoming = |tcp, tls| firesteel_proto::channel::incoming(tcp, tls, accounts.clone());
        let grpc = bind(&config.host, config.port, "--port").await?;
        let web_listener = bind(&config.host, config.webui_port, "--webui-port").await?;
        let (grpc_port, web_port) = (local_port(&grpc)?, local_port(&web_listener)?);
        let open = || {
            Ok::<_, OpenError>(
                Storage::open(&config.data_dir)?.encrypted(backup::encryption(security.as_ref())),
            )
        };
        let mut storage = open()?;
        if let Some(number) = config.first_application_number
            && storage.identity().map_err(OpenError::from)?.is_none()
        {
            export::begin_with(storage, &ClusterState::for_one_application(number))?;
            storage = open()?;
        }
        // Before anything is written to the log: what broken uploads have left may have filled the disk.
        let artifacts =
            Artifacts::open(&config.data_dir).await?.encrypted(backup::encryption(security.as_ref()));
        let earlier = artifacts.clone();
        tokio::spawn(async move {
            if let Err(error) = earlier.encrypt_earlier().await {
                tracing::warn!(%error, "scripts and history records from before the storage key stay unencrypted");
            }
        });
        let member = storage.identity().map_err(OpenError::from)?;
        let address_file = AddressFile::of(&config.data_dir);
        let known = address_file.read();
        if let Some(member) = member.as_ref().filter(|_| !config.force_new_cluster) {
            // It may be one of several also without --join.
            let others = known.iter().filter(|(id, _)| **id != member.raft_id);
            check_reach(&config.host, others.map(|(_, addresses)| addresses.raft.as_str()))?;
        }
        let raft =
            bind_first(&config.host, &raft_ports(config, member.map(|m| m.raft_id), &known), "--raft-port")
                .await?;
        let connect = match config.connect_ports.as_slice() {
            [] => None,
            ports => Some(bind_first(&config.host, ports, "--connect-port").await?),
        };
        let rest = bind_rest(config).await?;
        let host = config.advertise_host.clone().unwrap_or_else(|| advertised_host(&config.host));
        let authority = |port| firesteel_proto::channel::authority(&host, port);
        let own = Addresses {
            raft: authority(local_port(&raft)?),
            client: authority(grpc_port),
            ui_url: format!("{scheme}://{}", authority(web_port)),
        };
        let ui_url = own.ui_url.clone();
        let connect_url =
            connect.as_ref().map(local_port).transpose()?.map(|port| format!("sc://{}", authority(port)));
        let rest_url =
            rest.as_ref().map(local_port).transpose()?.map(|port| format!("{scheme}://{}", authority(port)));
        if config.force_new_cluster {
            let identity = storage.force_new_cluster()?;
            formation::write_founders(&config.data_dir, &[])?;
            tracing::warn!(cluster = identity.cluster_id, "this master is now the only one of a new cluster");
        }
        let stopping = CancellationToken::new();
        let mut servers = tokio::task::JoinSet::new();
        let identity = storage.identity().map_err(OpenError::from)?;
        let raft_id = match &identity {
            Some(identity) => identity.raft_id,
            None => formation::pending_id(&config.data_dir)?,
        };
        let presence = Presence::new(raft_id, own.clone(), config.plan.expect);
        let peers_router = presence.router();
        let (stop, raft) = (stopping.clone(), incoming(raft, peer_tls));
        servers.spawn(async move {
            peers_router
                .serve_with_incoming_shutdown(raft, stop.cancelled_owned())
                .await
                .map_err(|e| DaemonError::Server(e.to_string()))
        });
        let beginning = match identity {
            Some(identity) => Beginning {
                // A directory that has begun does not look at it.
                bootstrap: Bootstrap::joining(identity.cluster_id.clone(), raft_id),
                cluster_id: identity.cluster_id,
                addresses: if config.force_new_cluster { Default::default() } else { address_file.read() },
                founders: formation::read_founders(&config.data_dir),
            },
            None => {
                if let Some(path) = config.ready_file.as_deref().filter(|_| !config.plan.join.is_empty()) {
                    // Whoever has started this one may go on to start the others.
                    write_ready_file(path, &ready_document(&own, [&connect_url, &rest_url], raft_id, true))?;
                }
                let begun = formation::begin(&config.plan, &presence, to_masters.as_ref(), |what| {
                    tracing::info!("{what}")
                })
                .await?;
                formation::write_founders(&config.data_dir, &begun.founders)?;
                begun
            }
        };
        let addresses = AddressBook::default();
        addresses.learn(beginning.addresses);
        addresses.learn([(raft_id, own.clone())]);
        address_file.write(&addresses);
        let (cluster_id, book) = (beginning.cluster_id, addresses.clone());
        let (consensus, thread) =
            consensus::start(storage, beginning.bootstrap, (cluster_id, raft_id), book, to_masters)?;
        formation::forget_pending(&config.data_dir)?;
        let thread = tokio::spawn(thread.ended());
        let audit = Audit::open(&config.data_dir).map_err(DaemonError::Audit)?;
        let master_url = MasterUrl::new(host.clone(), grpc_port);
        let cluster = Cluster::new(Parts {
            consensus: consensus.clone(),
            addresses,
            artifacts,
            timing: config.timing,
            warehouse_flags: config.warehouse_flags.clone(),
            master_url: master_url.clone(),
            ui_url: ui_url.clone(),
            security: security.clone(),
            audit: audit.clone(),
            stopping: stopping.clone(),
        });
        cluster.set_recovering(config.force_new_cluster);
        presence.begin(Running {
            cluster: cluster.clone(),
            inbox: consensus.peer_inbox(),
            founders: beginning.founders,
        });
        let mut tasks = tokio::task::JoinSet::new();
        tasks.spawn(follow_addresses(cluster.clone(), address_file));
        let to_collector = |endpoint| {
            let service = Service {
                name: "firesteel-master",
                version: env!("CARGO_PKG_VERSION"),
                instance: master_url.to_string(),
            };
            Traces::to(endpoint, service).map_err(DaemonError::Traces)
        };
        let traces = config.otlp_endpoint.as_ref().map(to_collector).transpose()?;
        let known = (own.clone(), config.plan.clone());
        duties::start(
            &mut tasks,
            &cluster,
            known,
            config.history,
            config.event_log_dir.clone(),
            config.queues.clone(),
            traces,
        );
        let own_name = rustix::system::uname().nodename().to_string_lossy().into_owned();
        let own_name = firesteel_proto::channel::leads_to_loopback(&own_name).then_some(own_name);
        let context = WebContext {
            published: cluster.published(),
            members: cluster.members(),
            soft: cluster.soft().clone(),
            history: Some(cluster.history().clone()),
            cluster: Some(cluster.clone()),
            master_url,
            ui_url,
            hosts: AllowedHosts::new(&config.host, names.into_iter().chain([host]).chain(own_name)),
            door: Door::new(security.as_ref().map(|security| security.tokens.clone())),
            audit,
            certificate: security.as_ref().map(|security| security.certificate.clone()),
            started_ms,
            environment: Arc::new(Environment {
                settings: config
                    .shown()
                    .into_iter()
                    .chain(connect_url.clone().map(|url| ("connect-port", url)))
                    .chain(rest_url.clone().map(|url| ("rest-port", url)))
                    .collect(),
            }),
            stopping: stopping.clone(),
        };
        let router = services::router(cluster.clone());
        let (stop, grpc) = (stopping.clone(), incoming(grpc, client_tls));
        servers.spawn(async move {
            router
                .serve_with_incoming_shutdown(grpc, stop.cancelled_owned())
                .await
                .map_err(|e| DaemonError::Server(e.to_string()))
        });
        if let Some(connect) = connect {
            let (router, stop) = (sessions::router(cluster.clone()), stopping.clone());
            let connect = incoming(connect, client_tls).letting_plain_in();
            servers.spawn(async move {
                let served = router.serve_with_incoming_shutdown(connect, stop.cancelled_owned());
                served.await.map_err(|e| DaemonError::Server(e.to_string()))
            });
        }
        let rest = rest.map(|listener| (listener, web::submissions_router(context.clone())));
        for (listener, routes) in [(web_listener, web::router(context))].into_iter().chain(rest) {
            let (stop, web) = (stopping.clone(), incoming(listener, web_tls).without_idle());
            servers.spawn(async move {
                axum::serve(web, routes.into_make_service_with_connect_info::<Caller>())
                    .with_graceful_shutdown(stop.cancelled_owned())
                    .await
                    .map_err(|e| DaemonError::Server(e.to_string()))
            });
        }
        Ok(Self { cluster, own, connect_url, rest_url, consensus, thread, servers, tasks, stopping })
    }

    /// What the services work on.
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// Serves until `stop` resolves or something fails, then ends in order: streams, servers, state.
    pub fn run(self, stop: BoxFuture<'_, ()>) -> BoxFuture<'_, Result<(), DaemonError>> {
        Box::pin(self.run_unboxed(stop))
    }

    async fn run_unboxed(mut self, stop: BoxFuture<'_, ()>) -> Result<(), DaemonError> {
        let failure = tokio::select! {
            () = stop => Ok(()),
            ended = &mut self.thread => end_of_thread(ended),
            // A master that leads and does not act must make room for one that does.
            Some(ended) = self.tasks.join_next() => match (ended, tokio::time::timeout(STOP_LIMIT, &mut self.thread).await) {
                (Err(error), _) => Err(DaemonError::Server(error.to_string())),
                // They end with the state that they follow: its end has the reason.
                (Ok(()), Ok(ended)) => end_of_thread(ended),
                (Ok(()), Err(_)) => Err(DaemonError::Server("a task of this master ended by itself".to_owned())),
            },
            Some(ended) = self.servers.join_next() => match ended {
                Ok(end) => end,
                Err(error) => Err(DaemonError::Server(error.to_string())),
            },
        };
        if failure.is_ok() {
            self.hand_over().await;
        }
        self.stopping.cancel();
        let orderly = async {
            while self.tasks.join_next().await.is_some() {}
            while self.servers.join_next().await.is_some() {}
        };
        if tokio::time::timeout(STOP_LIMIT, orderly).await.is_err() {
            tracing::warn!("connections are still open after {} s: cut off", STOP_LIMIT.as_secs());
        }
        self.consensus.stop().await;
        failure
    }
}

impl Daemon {
    /// So that the others need not first notice that the leader is gone.
    async fn hand_over(&self) {
        let alone = self.cluster.members().borrow().voters.len() < 2;
        if alone || self.cluster.must_lead().is_err() {
            return;
        }
        match tokio::time::timeout(HAND_OVER_LIMIT, self.cluster.transfer_leadership(None)).await {
            Ok(Ok(())) => tracing::info!("another master leads now"),
            Ok(Err(status)) => tracing::warn!(reason = status.message(), "no other master could take over"),
            Err(_) => tracing::warn!("no other master has taken over in time"),
        }
    }
}

fn end_of_thread(ended: Result<Result<(), FatalError>, tokio::task::JoinError>) -> Result<(), DaemonError> {
    match ended {
        Ok(Ok(())) => Ok(()),
        Ok(Err(error)) => Err(error.into()),
        Err(error) => Err(DaemonError::Server(error.to_string())),
    }
}

/// Keeps the address book, in memory and on disk, as the replicated state says.
async fn follow_addresses(cluster: Cluster, file: AddressFile) {
    let mut published = cluster.published();
    loop {
        let now = published.borrow_and_update().clone();
        if cluster.addresses().follow(cluster.member_id(), &now) {
            file.write(cluster.addresses());
        }
        tokio::select! {
            () = cluster.stopping().cancelled() => return,
            changed = published.changed() => if changed.is_err() { return },
        }
    }
}

/// The whole life of the process, until SIGTERM or SIGINT.
pub async fn run(config: Config) -> Result<(), DaemonError> {
    let mut terminate = signal(SignalKind::terminate()).map_err(DaemonError::Signals)?;
    let mut interrupt = signal(SignalKind::interrupt()).map_err(DaemonError::Signals)?;
    // A master that waits for others to found a cluster with can be told to stop, too.
    let daemon = tokio::select! {
        daemon = Daemon::start(&config) => daemon?,
        _ = terminate.recv() => return Ok(()),
        _ = interrupt.recv() => return Ok(()),
    };
    let (master, ui) = (daemon.cluster.master_url().to_string(), daemon.cluster.ui_url().to_owned());
    if let Some(path) = &config.ready_file {
        write_ready_file(
            path,
            &ready_document(
                &daemon.own,
                [&daemon.connect_url, &daemon.rest_url],
                daemon.cluster.member_id(),
                false,
            ),
        )?;
    }
    // Whoever started us may have closed standard output: that is no reason to stop.
    let _ = writeln!(io::stdout(), "master {master} ready, web UI {ui}");
    tracing::info!(master, ui, connect = daemon.connect_url, data_dir = %config.data_dir.display(), "ready");
    daemon
        .run(Box::pin(async {
            tokio::select! {
                _ = terminate.recv() => tracing::info!("SIGTERM: stopping"),
                _ = interrupt.recv() => tracing::info!("SIGINT: stopping"),
            }
        }))
        .await
}

/// What others dial: this machine's name when the master listens on all addresses.
fn advertised_host(host: &str) -> String {
    match host.parse::<IpAddr>() {
        Ok(ip) if ip.is_unspecified() => rustix::system::uname().nodename().to_string_lossy().into_owned(),
        _ => host.to_owned(),
    }
}

/// `forming`: its ports are taken, but it still waits for other masters.
fn ready_document(
    own: &Addresses,
    [connect_url, rest_url]: [&Option<String>; 2],
    raft_id: u64,
    forming: bool,
) -> String {
    serde_json::json!({
        "master": format!("firesteel://{}", own.client),
        "ui": own.ui_url,
        "connect": connect_url.as_deref().unwrap_or_default(),
        "rest": rest_url.as_deref().unwrap_or_default(),
        "raft": own.raft,
        "member": format!("{raft_id:x}"),
        "forming": forming,
        "pid": std::process::id(),
    })
    .to_string()
}

/// Written whole or not at all: a script may be reading it.
fn write_ready_file(path: &Path, text: &str) -> Result<(), DaemonError> {
    let failed = |source| DaemonError::ReadyFile { path: path.to_owned(), source };
    let mut temporary = path.as_os_str().to_owned();
    temporary.push(format!(".{}", std::process::id()));
    let temporary = PathBuf::from(temporary);
    std::fs::write(&temporary, format!("{text}\n")).map_err(failed)?;
    std::fs::rename(&temporary, path).map_err(failed)
}
