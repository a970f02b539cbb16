//! An executor's Python processes: forked when none is idle, used again, ended when they have grown or have had no work for a while.

use crate::channel::{self, Incoming};
use crate::fork_server::{ForkServer, Process, lock};
use crate::interpreter::Host;
use crate::memory::{self, Usage};
use crate::work::Work;
use datafusion::common::exec_datafusion_err;
use datafusion::error::Result;
use datafusion::execution::memory_pool::{MemoryConsumer, MemoryLimit, MemoryPool};
use std::collections::VecDeque;
use std::sync::{Arc, Condvar, Mutex, Once, PoisonError, Weak};
use std::time::{Duration, Instant};
use tokio::net::unix::OwnedWriteHalf;

const IDLE_MAX: Duration = Duration::from_secs(60);
/// Memory is filled at some GB a second.
const LOOK_BUSY: Duration = Duration::from_millis(20);
const LOOK_IDLE: Duration = Duration::from_secs(5);
/// A worker with more than this part of the executor's memory does not outlive its task.
const GROWN_DIVISOR: u64 = 4;
/// So many functions a worker keeps unpickled, unless it is reserved.
const FUNCTIONS_KEPT: usize = 32;

pub(crate) struct Worker {
    server: Arc<ForkServer>,
    pub process: Arc<Process>,
    pub from: Incoming,
    pub to: OwnedWriteHalf,
    functions: VecDeque<u64>,
    reserved: Vec<Weak<RowStream>>,
}

/// The rows that pass through a chain of functions, one round after the other.
#[derive(PartialEq, Eq)]
pub(crate) struct RowStream {
    /// The stage and the attempt, where the query runs in stages.
    pub task: Option<String>,
    pub partition: usize,
}

impl Worker {
    /// In another process, a function's counter or seeded generator would start again.
    pub(crate) fn reserve_for(&mut self, stream: &Arc<RowStream>) {
        self.reserved.retain(|other| other.strong_count() > 0);
        self.reserved.push(Arc::downgrade(stream));
    }

    /// `None`: for anybody.
    fn is_free_for(&self, stream: Option<&RowStream>) -> bool {
        self.reserved.iter().filter_map(Weak::upgrade).all(|other| Some(&*other) == stream)
    }

    /// Whether the function has to be sent. From now on the worker counts as having it.
    pub fn learns(&mut self, function: u64) -> bool {
        if self.functions.contains(&function) {
            return false;
        }
        self.functions.push_back(function);
        true
    }

    /// The oldest functions, which it has to drop now. None goes while a task depends on a function's state.
    pub fn evict(&mut self) -> Vec<u64> {
        if !self.is_free_for(None) {
            return Vec::new();
        }

        let excess = self.functions.len().saturating_sub(FUNCTIONS_KEPT);
        self.functions.drain(..excess).collect()
    }

    fn has_grown(&self, host: &Host) -> bool {
        memory::own_bytes(&self.server, &self.process) > host.memory_bytes / GROWN_DIVISOR
    }
}

#[derive(Default)]
struct State {
    servers: Vec<(String, Arc<ForkServer>)>,
    idle: Vec<(Instant, Worker)>,
    /// Partitions that are under way.
    users: usize,
}

pub struct Pool {
    pub(crate) host: Host,
    state: Mutex<State>,
    is_used: Condvar,
    starting: tokio::sync::Mutex<()>,
    watching: Once,
}

/// A partition's claim on the pool.
pub(crate) struct Lease(pub Arc<Pool>);

impl Drop for Lease {
    fn drop(&mut self) {
        let mut state = lock(&self.0.state);
        state.users -= 1;
        state.idle.retain(|(_, worker)| !worker.has_grown(&self.0.host) || !worker.is_free_for(None));
    }
}

impl Pool {
    /// Starts nothing.
    pub fn new(host: Host) -> Arc<Self> {
        let (state, is_used, starting) = Default::default();
        Arc::new(Self { host, state, is_used, starting, watching: Once::new() })
    }

    pub(crate) fn lease(self: &Arc<Self>, operators: &Arc<dyn MemoryPool>) -> Lease {
        self.watching.call_once(|| {
            let (pool, operators) = (Arc::clone(self), Arc::clone(operators));
            // A thread of its own: those of tasks may all be computing.
            let watch = std::thread::Builder::new().name("python-memory".to_owned());
            if let Err(error) = watch.spawn(move || pool.watch(&operators)) {
                tracing::warn!("nobody watches the memory of Python processes: {error}");
            }
        });
        lock(&self.state).users += 1;
        self.is_used.notify_one();
        Lease(Arc::clone(self))
    }

    fn watch(&self, operators: &Arc<dyn MemoryPool>) {
        // Sorts and joins spill earlier for it, but keep a half.
        let reserved = MemoryConsumer::new("Python").register(operators);
        let most = if let MemoryLimit::Finite(bytes) = operators.memory_limit() { bytes / 2 } else { 0 };
        let executor = firesteel_os::MemoryGauge::of_this_process();
        loop {
            let mut state = lock(&self.state);
            state.idle.retain(|(since, worker)| since.elapsed() < IDLE_MAX || !worker.is_free_for(None));
            if state.users == 0 {
                reserved.free();
                drop(self.is_used.wait_timeout(state, LOOK_IDLE).unwrap_or_else(PoisonError::into_inner));
                continue;
            }
            let servers: Vec<_> = state.servers.iter().map(|(_, server)| Arc::clone(server)).collect();
            drop(state);
            let usage = Usage::of(&executor, &servers);
            // What operators hold already stays theirs.
            let _ = reserved.try_resize((usage.of_functions() as usize).min(most));
            if usage.is_too_much(self.host.memory_bytes) {
                usage.end_largest();
            }
            std::thread::sleep(LOOK_BUSY);
        }
    }

    /// The fork server for this work's Python; the first call starts it.
    pub(crate) async fn server(self: &Arc<Self>, work: &Arc<Work>) -> Result<Arc<ForkServer>> {
        let (pool, work) = (Arc::clone(self), Arc::clone(work));
        // A task of its own: the next query finds it, although this one was cancelled.
        let start = tokio::spawn(async move {
            let environment = &work.environment;
            let key = (
                environment.language,
                &work.python_version,
                &environment.interpreters,
                &environment.pyspark,
                &environment.variables,
            );
            let (key, _alone) = (format!("{key:?}"), pool.starting.lock().await);
            {
                let mut state = lock(&pool.state);
                state.servers.retain(|(_, server)| !server.is_gone());
                if let Some((_, server)) = state.servers.iter().find(|(known, _)| *known == key) {
                    return Ok(Arc::clone(server));
                }
            }
            let server = ForkServer::start(&pool.host, environment, &work.python_version).await?;
            lock(&pool.state).servers.push((key, Arc::clone(&server)));
            Ok::<_, String>(server)
        });
        // Another executor may have what this one lacks.
        start.await.map_err(|error| error.to_string()).flatten().map_err(|why| exec_datafusion_err!("{why}"))
    }

    /// An idle worker, one that knows the function if there is one; else a new one.
    pub(crate) async fn take(
        &self,
        server: &Arc<ForkServer>,
        function: u64,
        stream: Option<&RowStream>,
    ) -> Result<Worker> {
        {
            let idle = &mut lock(&self.state).idle;
            idle.retain(|(_, Worker { process, .. })| process.end.borrow().is_none() && !process.is_killed());
            let suited = idle
                .iter()
                .enumerate()
                .filter(|(_, (_, worker))| Arc::ptr_eq(&worker.server, server) && worker.is_free_for(stream));
            if let Some((at, _)) = suited.max_by_key(|(_, (_, worker))| worker.functions.contains(&function))
            {
                return Ok(idle.remove(at).1);
            }
        }
        let forked = server
            .fork()
            .await
            .and_then(|(socket, process)| Ok((channel::open(socket, server.language)?, process)));
        let ((from, to), process) = forked
            .map_err(|error| exec_datafusion_err!("no worker for functions could be started: {error}"))?;
        Ok(Worker {
            server: Arc::clone(server),
            process,
            from,
            to,
            functions: VecDeque::new(),
            reserved: Vec::new(),
        })
    }

    /// For a worker that has said its last word about a run. Any other is dropped, and so killed.
    pub(crate) fn give_back(&self, worker: Worker) {
        lock(&self.state).idle.push((Instant::now(), worker));
    }
}
