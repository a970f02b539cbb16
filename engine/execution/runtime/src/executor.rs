//! The executor: runs the task fragments of one application on its cores, inside its memory.

use crate::cached::{BatchMemory, CachedReader, YieldingPool};
use crate::filters::{FilterHub, FilterService};
use crate::memory::free_ended;
use crate::metering::{Meters, TASK_HEADER};
use crate::network::{AnswerHere, Network};
use crate::panics::lock;
use crate::parcels::Shelf;
use crate::plans::last_rows::with_yields_after_shuffles;
use crate::plans::tuned::with_bounded_memory;
use crate::session::{self, TaskSetup, option_header};
use crate::settings::{InvalidSetting, Settings};
use crate::shuffle::{LocalOutputs, OutputReader};
use crate::tasks::{TaskRunner, TaskService, machine};
use crate::transport::{ApplicationChannels, InProcess, InvalidToken, RequireToken};
use crate::version::BUILD;
use datafusion::error::DataFusionError;
use datafusion::execution::SessionState;
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion_distributed::grpc::BoxCloneSyncChannel;
use datafusion_distributed::{
    DistributedExt, Worker, WorkerPlanRewriteEvent, WorkerPlanRewriteEventResponse, WorkerQueryContext,
    WorkerSessionBuilder,
};
use firesteel_common::shuffle::OutputId;
use firesteel_common::{ExecutorLaunch, PortRange};
use firesteel_macros::outline_futures;
use firesteel_proto::channel::MAX_HEADER_BYTES;
use firesteel_proto::v1::filters_server::FiltersServer;
use firesteel_proto::v1::parcels_server::ParcelsServer;
use firesteel_proto::v1::shuffle_server::ShuffleServer;
use firesteel_proto::v1::tasks_server::TasksServer;
use firesteel_security::{Accounts, ApplicationSecurity, TlsError};
use firesteel_tuned::bounded::with_counted_repartitioning;
use std::convert::Infallible;
use std::fs::File;
use std::io::{self, Write};
use std::sync::{Arc, Mutex, OnceLock};
use tokio::net::TcpListener;
use tokio::runtime::Handle;
use tonic::service::Routes;
use tonic::service::interceptor::InterceptedService;
use tower::Layer;
use tower::util::MapErr;

#[derive(Debug, thiserror::Error)]
pub enum ExecutorError {
    #[error(transparent)]
    Setting(#[from] InvalidSetting),
    #[error(transparent)]
    Token(#[from] InvalidToken),
    #[error("cannot be trusted by the application's other processes: {0}")]
    Security(#[from] TlsError),
    #[error(transparent)]
    Runtime(#[from] DataFusionError),
    #[error("cannot listen on {host}: {source}")]
    Listen { host: String, source: io::Error },
    #[error("none of the worker's --executor-ports {0} is free")]
    NoPort(PortRange),
    #[error("cannot tell the worker that the executor listens: {0}")]
    Ready(io::Error),
    #[error("cannot start the thread of the executor's connections: {0}")]
    Network(io::Error),
    #[error("cannot start the local executor: {0}")]
    Local(io::Error),
    #[error("the executor's server ended: {0}")]
    Serve(io::Error),
}

/// Builds the session of each task: the application's channels, and the options the driver planned with.
struct TaskSessions {
    channels: ApplicationChannels,
    cached: Arc<CachedReader>,
    filters: FilterHub,
    meters: Meters,
    memory_bytes: u64,
    slots: usize,
    extend: TaskSetup,
    /// Who runs the tasks, once there is one.
    worker: Arc<OnceLock<Worker>>,
    /// The run of a query that the last task was of.
    last_query: Mutex<Option<u128>>,
}

#[async_trait::async_trait]
#[outline_futures]
impl WorkerSessionBuilder for TaskSessions {
    async fn build_session_state(
        &self,
        context: WorkerQueryContext,
    ) -> Result<SessionState, DataFusionError> {
        let WorkerQueryContext { mut builder, headers } = context;
        let reserved = builder.runtime_env().as_ref().map_or(0, |runtime| runtime.memory_pool.reserved());
        let task: Option<OutputId> =
            headers.get(TASK_HEADER).and_then(|task| task.to_str().ok()?.parse().ok());
        let is_of_last_query =
            task.as_ref().is_some_and(|task| lock(&self.last_query).replace(task.query) == Some(task.query));
        if let Some(worker) = self.worker.get()
            && !is_of_last_query
            && reserved > self.cached.memory().bytes()
        {
            free_ended(worker, true);
        }
        if let Some(config) = builder.config() {
            option_header::apply(&headers, config.options_mut())?;
            session::fit_to_memory(config.options_mut(), self.memory_bytes, self.slots)?;
            config.set_extension(Arc::clone(&self.cached));
            config.set_extension(Arc::new(self.filters.clone()));
            if let Some(task) = task {
                let meters = self.meters.clone();
                config.set_distributed_worker_plan_rewrite_handler(move |event: WorkerPlanRewriteEvent| {
                    let plan = with_counted_repartitioning(with_bounded_memory(event.plan)?)?;
                    meters
                        .metered_below_head(&task, with_yields_after_shuffles(plan)?)
                        .map(WorkerPlanRewriteEventResponse::new)
                });
            }
        }
        let builder = (self.extend)(builder);
        Ok(builder.with_distributed_channel_resolver(self.channels.clone()).build())
    }
}

/// Serves tasks until the process is told to stop. `ready` gets `HOST:PORT\n` once the port answers.
pub fn run(
    launch: ExecutorLaunch,
    ready: Option<File>,
    extend: TaskSetup,
    shelf: Shelf,
) -> futures::future::LocalBoxFuture<'static, Result<(), ExecutorError>> {
    Box::pin(serve_tasks(launch, ready, extend, shelf))
}

/// Starts the executor of local mode, on the current runtime. It serves its map outputs itself, as there is no worker.
pub fn run_in_process(
    launch: &ExecutorLaunch,
    in_process: &InProcess,
    extend: TaskSetup,
    shelf: Shelf,
) -> Result<(), ExecutorError> {
    let channels = ApplicationChannels::new(&launch.token, None, Handle::current())?;
    let routes = services(launch, channels.in_process(Some(Arc::clone(in_process))), extend, shelf)?;
    let routes = routes.add_service(ShuffleServer::new(LocalOutputs::new(launch.shuffle.dir.clone())));
    let answering = AnswerHere::on(Handle::current()).layer(routes.prepare());
    in_process
        .get_or_init(|| BoxCloneSyncChannel::new(MapErr::new(answering, |never: Infallible| match never {})));
    Ok(())
}

fn services(
    launch: &ExecutorLaunch,
    channels: ApplicationChannels,
    extend: TaskSetup,
    shelf: Shelf,
) -> Result<Routes, ExecutorError> {
    launch.user.iter().try_for_each(crate::store::guard_files)?;
    let settings = Settings::parse(&launch.conf)?;
    let memory = session::operator_bytes(&settings, launch.memory_mib);
    let runtime = session::runtime(&settings, Some(memory), &launch.scratch_dir)?;
    let (cached, runtime) = with_cached_tables(launch, &settings, memory, &runtime, channels.clone());
    let (filters, meters) = (FilterHub::default(), Meters::default());
    let sessions = TaskSessions {
        channels: channels.clone(),
        cached: Arc::clone(&cached),
        filters: filters.clone(),
        meters: meters.clone(),
        memory_bytes: memory,
        slots: launch.cores.max(1) as usize,
        extend: Arc::clone(&extend),
        worker: Arc::default(),
        last_query: Mutex::default(),
    };
    let itself = Arc::clone(&sessions.worker);
    let worker =
        Worker::from_session_builder(sessions).with_runtime_env(runtime.clone()).with_version(BUILD.as_str());
    let worker = itself.get_or_init(|| worker).clone();
    let runner = TaskRunner::new(
        launch,
        (&settings, extend),
        runtime,
        channels,
        Arc::clone(&cached),
        (filters.clone(), meters),
        worker.clone(),
    )?;
    let tasks = TaskService::new(runner, Arc::clone(&cached));
    // Plans and inline outputs have no natural limit.
    let tasks =
        TasksServer::new(tasks).max_decoding_message_size(usize::MAX).max_encoding_message_size(usize::MAX);
    let tasks = InterceptedService::new(tasks, RequireToken::new(launch.token.clone()));
    let filters = FiltersServer::new(FilterService::new(filters))
        .max_decoding_message_size(usize::MAX)
        .max_encoding_message_size(usize::MAX);
    let filters = InterceptedService::new(filters, RequireToken::new(launch.token.clone()));
    let parcels = InterceptedService::new(ParcelsServer::new(shelf), RequireToken::new(launch.token.clone()));
    let service =
        InterceptedService::new(worker.into_worker_server(), RequireToken::new(launch.token.clone()));
    Ok(Routes::new(service).add_service(tasks).add_service(filters).add_service(parcels))
}

async fn serve_tasks(
    launch: ExecutorLaunch,
    ready: Option<File>,
    extend: TaskSetup,
    shelf: Shelf,
) -> Result<(), ExecutorError> {
    let network = Network::start().map_err(ExecutorError::Network)?;
    let security = ApplicationSecurity::of(&launch.token, launch.authorities.as_ref())?;
    let channels = ApplicationChannels::new(&launch.token, security.clone(), network.handle())?;
    let routes = services(&launch, channels, extend, shelf)?;
    let listen = |source| ExecutorError::Listen { host: launch.host.clone(), source };
    let listener = listen_at(&launch).await?;
    let port = listener.local_addr().map_err(listen)?.port();
    let address = firesteel_proto::channel::authority(&launch.host, port);
    tracing::info!("{} listens on {address}", launch.executor);
    if let Some(mut ready) = ready {
        ready.write_all(format!("{address}\n").as_bytes()).map_err(ExecutorError::Ready)?;
    }
    let listener = listener.into_std().map_err(listen)?;
    let here = AnswerHere::on(Handle::current());
    let tls = security.map(|security| security.own.server().clone());
    let serving = network.handle().spawn(async move {
        let listener = TcpListener::from_std(listener)?;
        firesteel_proto::channel::server()
            // Settings come in one.
            .http2_max_header_list_size(MAX_HEADER_BYTES)
            .layer(here)
            .add_routes(routes)
            // Each service asks for the application's token.
            .serve_with_incoming(firesteel_proto::channel::incoming(listener, tls.as_ref(), Accounts::All))
            .await
            .map_err(io::Error::other)
    });
    serving.await.map_err(io::Error::other).flatten().map_err(ExecutorError::Serve)
}

/// Another application's executor may be faster than this one: whoever gets a port has it.
pub async fn listen_at(launch: &ExecutorLaunch) -> Result<TcpListener, ExecutorError> {
    let cannot = |source| ExecutorError::Listen { host: launch.host.clone(), source };
    let any = TcpListener::bind((launch.host.as_str(), 0)).await.map_err(cannot)?;
    let Some(ports) = launch.ports else { return Ok(any) };
    // Of a name's addresses always the same: two executors that share a port would be mistaken for each other.
    let address = any.local_addr().map_err(cannot)?.ip();
    for port in ports.starting_at(launch.executor.number) {
        match TcpListener::bind((address, port)).await {
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => {}
            bound => return bound.map_err(cannot),
        }
    }
    Err(ExecutorError::NoPort(ports))
}

/// Cached tables take their share of the operators' memory, and give it back when these have no way out.
fn with_cached_tables(
    launch: &ExecutorLaunch,
    settings: &Settings,
    memory_bytes: u64,
    runtime: &RuntimeEnv,
    channels: ApplicationChannels,
) -> (Arc<CachedReader>, Arc<RuntimeEnv>) {
    let here = (launch.shuffle.worker.to_string(), launch.shuffle.dir.clone());
    let reader = OutputReader::new(launch.executor.application.clone(), channels, Some(here));
    let bytes_max = (memory_bytes as f64 * settings.cache_fraction) as usize;
    let memory = BatchMemory::new(&runtime.memory_pool, bytes_max);
    let pool = YieldingPool::new(Arc::clone(&runtime.memory_pool), Arc::clone(&memory));
    let runtime = RuntimeEnv { memory_pool: Arc::new(pool), ..runtime.clone() };
    (Arc::new(CachedReader::new(reader, memory, machine())), Arc::new(runtime))
}
