//! Chooses the process that runs the commit protocol of a directory. On a disk that is an executor: the files belong to its user, and the
//! driver may not see them. In an object store it is the driver.

use crate::error::RunError;
use crate::fleet::{Executor, LOOK_AGAIN};
use crate::jobs::are_exceptions;
use crate::metering::lag::FILE_WAIT_MAX;
use crate::reach::Reach;
use datafusion::common::runtime::SpawnedTask;
use datafusion::error::DataFusionError;
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion_distributed::grpc::BoxCloneSyncChannel;
use firesteel_common::exclusion::ExclusionReason;
use firesteel_proto::v1;
use firesteel_proto::v1::tasks_client::TasksClient;
use firesteel_runtime::transport::ApplicationChannels;
use firesteel_sources::codec::to_json;
use firesteel_sources::directory::{self, Directory};
use firesteel_sources::warehouse::file_access;
use firesteel_sources::write::{CatalogChange, CommitMessage, DiskCommit, commit_with_catalog};
use futures::future::join_all;
use std::collections::BTreeMap;
use std::error::Error;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tonic::{Code, Status};

/// Why a directory could not be written.
#[derive(Debug, Clone, thiserror::Error)]
pub enum WriteError {
    #[error(
        "{target} is not the same directory for all executors: what {writer} writes there, {reader} does not see\nhint: write to a \
         shared mount or an object store, or with --num-executors 1 to the disk of one worker"
    )]
    NotShared { target: String, writer: String, reader: String },
    #[error(
        "{target} has files for the driver, but is another directory for {writer}: nobody would find the new rows\nhint: mount it on \
         the workers, or write to an object store"
    )]
    NotDrivers { target: String, writer: String },
    #[error(
        "{0} is on the disk of an executor's container, which the driver does not see, and which is deleted with the container\nhint: \
         write to an object store, to HDFS, or to a volume that the driver and all executors have; spark.sql.warehouse.dir says \
         where tables go"
    )]
    InContainer(String),
    /// In the executor's words.
    #[error("{0}")]
    Refused(String),
    #[error(
        "no executor that is left sees what was written for {0}: its worker is gone, or another program has deleted it\nhint: run the \
         statement again; a shared mount or an object store outlives workers"
    )]
    Unseen(String),
    #[error(
        "connections to executors broke while they committed the write to {0}\nhint: the table has all of its rows or none; look before \
         you run the statement again"
    )]
    Unreached(String),
}

/// `submit` sets it on Kubernetes and YARN, where an executor's own disk ends with the application.
const IN_CONTAINERS: &str = "spark.firesteel.executorsInContainers";
/// How often executors are asked to commit: connections may break.
const COMMIT_TRIES: u32 = 10;
/// How often the marker file of a running write is renewed. Other writes delete one that is a day old.
const RENEWAL: Duration = Duration::from_secs(3600);
/// An executor that does not answer must not delay the error that says so.
const ABORT_UPLOADS_TIMEOUT: Duration = Duration::from_secs(2);
/// How often an executor that is taking a step is asked whether it waits for a file system.
const STUCK_POLL: Duration = Duration::from_secs(1);
const DROP_POLL: Duration = Duration::from_millis(10);

/// A write whose own files have not been deleted yet.
struct Unfinished {
    directory: Directory,
    /// Whether its statement is still under way.
    is_open: bool,
}

/// A write that has begun; its steps do nothing for a query without a directory. Dropped before its end, as with its statement, it is
/// [cleared up](Writes::clear_up) later.
pub struct OpenWrite<'a> {
    writes: &'a Writes,
    runtime: Arc<RuntimeEnv>,
    directory: Option<Directory>,
    _renewing: Option<SpawnedTask<()>>,
}

impl Drop for OpenWrite<'_> {
    fn drop(&mut self) {
        for write in self.writes.unfinished().iter_mut() {
            write.is_open &= Some(&write.directory) != self.directory.as_ref();
        }
    }
}

impl OpenWrite<'_> {
    /// `false`: an executor does not answer. Nothing is left behind unless it returns `true`.
    pub async fn prepare(&self, executors: &[Executor]) -> Result<bool, RunError> {
        self.writes.clear_up(&self.runtime).await;
        let Some(directory) = &self.directory else { return Ok(true) };
        let prepared = match directory.is_local() {
            true => self
                .writes
                .executors
                .prepare(&self.runtime, executors, directory)
                .await
                .map_err(RunError::from),
            false => {
                directory::prepare(&self.runtime, directory).await.map(|()| true).map_err(RunError::from)
            }
        };
        if matches!(prepared, Ok(false)) {
            self.writes.executors.reach.bury_the_dead(executors).await;
        }
        if !matches!(prepared, Ok(true)) {
            self.writes.finish(&self.runtime, directory).await;
        }
        prepared
    }

    /// Only the files of the attempts behind these messages count.
    pub async fn commit(
        self,
        messages: &[CommitMessage],
        change: Option<&Arc<dyn CatalogChange>>,
    ) -> Result<(), RunError> {
        let Some(directory) = &self.directory else { return Ok(()) };
        let attempts = CommitMessage::attempts(messages);
        let attempts = attempts.as_deref();
        let executors = &self.writes.executors;

        let committed = match change {
            Some(change) => {
                let on_disk: &DiskCommit<'_> = &move |directory| {
                    Box::pin(async move {
                        let committed = executors.commit(&directory, attempts).await;
                        committed.map_err(|error| DataFusionError::Execution(error.to_string()))
                    })
                };
                commit_with_catalog(&self.runtime, directory, messages, change, Some(on_disk))
                    .await
                    .map_err(RunError::from)
            }
            None if directory.is_local() => executors.commit(directory, attempts).await,
            None => directory::commit(&self.runtime, directory, attempts).await.map_err(RunError::from),
        };
        self.writes.finish(&self.runtime, directory).await;
        committed
    }

    pub async fn abort(self) {
        if let Some(directory) = &self.directory {
            self.writes.finish(&self.runtime, directory).await;
        }
    }
}

/// Begins and ends the directory writes of an application's statements.
pub struct Writes {
    executors: ExecutorSteps,
    unfinished: Mutex<Vec<Unfinished>>,
}

impl Writes {
    pub fn new(channels: ApplicationChannels, reach: Reach, conf: &BTreeMap<String, String>) -> Self {
        let are_in_containers = conf.contains_key(IN_CONTAINERS);
        Self {
            executors: ExecutorSteps { channels, reach, are_in_containers, has_moved: Arc::default() },
            unfinished: Mutex::default(),
        }
    }

    fn unfinished(&self) -> MutexGuard<'_, Vec<Unfinished>> {
        self.unfinished.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// For a plan that is about to run.
    pub fn open(&self, runtime: &Arc<RuntimeEnv>, directory: Option<&Directory>) -> OpenWrite<'_> {
        let directory = directory.cloned();
        self.unfinished().extend(directory.clone().map(|directory| Unfinished { directory, is_open: true }));
        let _renewing = directory.clone().map(|directory| self.renew(Arc::clone(runtime), directory));
        OpenWrite { writes: self, runtime: Arc::clone(runtime), directory, _renewing }
    }

    fn renew(&self, runtime: Arc<RuntimeEnv>, directory: Directory) -> SpawnedTask<()> {
        let executors = self.executors.clone();
        SpawnedTask::spawn(async move {
            loop {
                tokio::time::sleep(RENEWAL).await;
                let is_renewed = match directory.is_local() {
                    true => executors.by_any(&directory, Step::Renew).await,
                    false => directory::renew(&runtime, &directory).await.unwrap_or(false),
                };
                if !is_renewed {
                    tracing::warn!(
                        "the marker file of the write to {} could not be renewed",
                        directory.shown()
                    );
                }
            }
        })
    }

    /// Ends writes that were dropped, or whose executors died before they could do it.
    pub async fn clear_up(&self, runtime: &RuntimeEnv) {
        for directory in &self.dropped() {
            self.finish(runtime, directory).await;
            // Not before: whoever ends the process waits for it.
            self.forget(directory);
        }
    }

    /// As [`Self::clear_up`], until no write is under way either: another thread may be about to drop its statement.
    pub async fn clear_up_all(&self, runtime: &RuntimeEnv) {
        loop {
            self.abandon_here(runtime).await;
            self.clear_up(runtime).await;
            if self.are_clear() {
                return;
            }
            tokio::time::sleep(DROP_POLL).await;
        }
    }

    /// Ends the dropped writes on disks that the driver may write to. Executors may be ending too, and one that is killed in
    /// its last steps would leave an empty target.
    async fn abandon_here(&self, runtime: &RuntimeEnv) {
        for directory in self.dropped().iter().filter(|directory| directory.is_local()) {
            if directory::renew(runtime, directory).await.unwrap_or(false) {
                directory::abandon(runtime, directory).await;
                if !directory::is_prepared(runtime, directory).await.unwrap_or(true) {
                    self.forget(directory);
                }
            }
        }
    }

    fn dropped(&self) -> Vec<Directory> {
        let unfinished = self.unfinished();
        unfinished.iter().filter(|write| !write.is_open).map(|write| write.directory.clone()).collect()
    }

    /// Whether nothing is left to [clear up](Self::clear_up), nor will be when the statements under way are dropped.
    pub fn are_clear(&self) -> bool {
        self.unfinished().is_empty()
    }

    fn forget(&self, directory: &Directory) {
        self.unfinished().retain(|write| write.directory != *directory);
    }

    /// Ends a write, committed or not. One that no executor has seen stays unfinished: the next executor may see it.
    async fn finish(&self, runtime: &RuntimeEnv, directory: &Directory) {
        if !directory.is_local() {
            // First, so that no upload completes after the staged files are deleted.
            self.executors.abort_uploads(directory).await;
            directory::abandon(runtime, directory).await;
        } else if !self.executors.by_any(directory, Step::Abandon).await {
            // The driver may see the same disk.
            return directory::abandon(runtime, directory).await;
        }
        self.forget(directory);
    }
}

#[derive(Clone, Copy)]
enum Step<'a> {
    Prepare,
    Renew,
    /// With the attempts that count.
    Commit(Option<&'a [String]>),
    /// In an object store, an executor only aborts its uploads.
    Abandon,
}

/// Has executors take steps of the protocol.
#[derive(Clone)]
struct ExecutorSteps {
    channels: ApplicationChannels,
    reach: Reach,
    are_in_containers: bool,
    /// A write has left the application's only host, and starts again.
    has_moved: Arc<AtomicBool>,
}

impl ExecutorSteps {
    /// Fails at once where a statement would fail after all its work, or leave a part of its rows on each machine. `false` when an
    /// executor does not answer, or a host has been excluded.
    async fn prepare(
        &self,
        runtime: &RuntimeEnv,
        executors: &[Executor],
        directory: &Directory,
    ) -> Result<bool, WriteError> {
        let Some(first) = executors.first() else { return Ok(false) };
        let Some(failures) = self.prepare_by(first, executors, directory).await else { return Ok(false) };
        let is_drivers = async || directory::is_prepared(runtime, directory).await.unwrap_or(false);
        let is_prepared = failures.iter().all(|(executor, _)| executor.number != first.number);
        if self.are_in_containers && is_prepared && !is_drivers().await {
            return Err(WriteError::InContainer(directory.shown()));
        }
        if failures.is_empty() {
            return self.check_only_host(runtime, executors, directory).await;
        }

        let mut has_excluded = self.exclude_few(&failures, executors, is_drivers().await);
        // The first may be the one that is at fault.
        if !has_excluded && let Some(second) = executors.iter().find(|other| other.host != first.host) {
            let _ = self.ask(first, directory, Step::Abandon).await;
            let others = self.prepare_by(second, executors, directory).await;
            let is_drivers = is_drivers().await;
            has_excluded = others.is_some_and(|failures| self.exclude_few(&failures, executors, is_drivers));
        }
        match failures.into_iter().next() {
            Some((_, error)) if !has_excluded => Err(error),
            _ => Ok(false),
        }
    }

    /// A single host may write to a disk of its own, but not if the driver has other files at that path, which readers will find.
    async fn check_only_host(
        &self,
        runtime: &RuntimeEnv,
        executors: &[Executor],
        directory: &Directory,
    ) -> Result<bool, WriteError> {
        let Some(only) =
            executors.first().filter(|first| executors.iter().all(|other| other.host == first.host))
        else {
            return Ok(true);
        };
        let is_apart = has_entries(directory).await
            && matches!(directory::is_prepared(runtime, directory).await, Ok(false));
        if is_apart && self.reach.suspect(&only.worker, ExclusionReason::FailsTasks) {
            let _ = self.ask(only, directory, Step::Abandon).await;
            self.has_moved.store(true, Ordering::Relaxed);
            return Ok(false);
        }
        if self.has_moved.swap(false, Ordering::Relaxed) {
            self.reach.end_trial(ExclusionReason::FailsTasks, !is_apart);
        }
        match is_apart {
            true => Err(WriteError::NotDrivers { target: directory.shown(), writer: described(only) }),
            false => Ok(true),
        }
    }

    /// Returns the executors that cannot write into what `first` has prepared: all, if that one cannot. `None` when one does not answer.
    async fn prepare_by<'a>(
        &self,
        first: &Executor,
        executors: &'a [Executor],
        directory: &Directory,
    ) -> Option<Vec<(&'a Executor, WriteError)>> {
        if let Err(error) = self.ask(first, directory, Step::Prepare).await.transpose()? {
            return Some(executors.iter().map(|executor| (executor, error.clone())).collect());
        }

        // Renewing shows that an executor sees the directory, and may write there.
        let others = Vec::from_iter(executors.iter().filter(|other| other.number != first.number));
        let answers = join_all(others.iter().map(|other| self.ask(other, directory, Step::Renew))).await;
        let mut failures = Vec::new();
        for (other, answer) in others.into_iter().zip(answers) {
            let target = directory.shown();
            match answer.transpose()? {
                Ok(true) => {}
                Ok(false) => {
                    let error =
                        WriteError::NotShared { target, writer: described(first), reader: described(other) };
                    failures.push((other, error));
                }
                Err(error) => failures.push((other, error)),
            }
        }
        Some(failures)
    }

    /// If most hosts share the directory, the others lack a mount. Otherwise the statement is at fault.
    /// The driver counts as a host if it sees the directory.
    fn exclude_few(
        &self,
        failures: &[(&Executor, WriteError)],
        executors: &[Executor],
        is_drivers: bool,
    ) -> bool {
        let failing = failures.iter().map(|(executor, _)| executor.host.as_str());
        if !are_exceptions(
            failing,
            executors.iter().map(|executor| executor.host.as_str()).chain(is_drivers.then_some("the driver")),
        ) {
            return false;
        }
        let mut has_excluded = false;
        for (executor, error) in failures {
            tracing::warn!("{} cannot take part in a write: {error}", described(executor));
            has_excluded |= self.reach.exclude(&executor.worker, ExclusionReason::FailsTasks);
        }
        has_excluded
    }

    async fn commit(&self, directory: &Directory, attempts: Option<&[String]>) -> Result<(), RunError> {
        let mut may_have_committed = false;
        for _ in 0..COMMIT_TRIES {
            let mut executors = self.reach.running();
            if executors.is_empty() {
                executors = self.reach.ready().await?;
            }
            let mut all_answer = true;
            for executor in &executors {
                match self.ask(executor, directory, Step::Commit(attempts)).await? {
                    Some(true) => return Ok(()),
                    Some(false) => {}
                    None => all_answer = false,
                }
            }
            if !all_answer {
                self.reach.bury_the_dead(&executors).await;
            } else if may_have_committed || self.reach.fleet().misses_any() {
                // An executor that sees the directory may still come.
                tokio::time::sleep(LOOK_AGAIN).await;
            } else {
                return Err(WriteError::Unseen(directory.shown()).into());
            }
            may_have_committed = true;
        }
        Err(WriteError::Unreached(directory.shown()).into())
    }

    /// Whether an executor that sees the directory has taken the step.
    async fn by_any(&self, directory: &Directory, step: Step<'_>) -> bool {
        for executor in &self.reach.running() {
            if matches!(self.ask(executor, directory, step).await, Ok(Some(true))) {
                return true;
            }
        }
        false
    }

    /// Cancelled tasks abort their own uploads, but the application may end before they have.
    async fn abort_uploads(&self, directory: &Directory) {
        let executors = self.reach.running();
        let aborts = executors.iter().map(|executor| self.ask(executor, directory, Step::Abandon));
        let _ = tokio::time::timeout(ABORT_UPLOADS_TIMEOUT, join_all(aborts)).await;
    }

    /// Ends when the executor's host is excluded for a hung mount; never, where the application cannot do without that host. A commit
    /// of many files may take long, so only the time of a single call counts.
    async fn exclude_when_stuck(&self, executor: &Executor, mut tasks: TasksClient<BoxCloneSyncChannel>) {
        loop {
            tokio::time::sleep(STUCK_POLL).await;
            let request = v1::MeasureRequest { query: format!("{:032x}", 0), ..Default::default() };
            let waited = tasks.measure(request).await.map_or(0, |answer| answer.into_inner().file_wait_ms);
            let is_stuck = Duration::from_millis(waited) >= FILE_WAIT_MAX;
            let is_excluded = || self.reach.fleet().excludes(&executor.worker);
            if is_stuck && (is_excluded() || self.reach.exclude(&executor.worker, ExclusionReason::Stuck)) {
                return;
            }
        }
    }

    /// Whether the executor sees the directory, and so has taken the step. `None` if it does not answer.
    async fn ask(
        &self,
        executor: &Executor,
        directory: &Directory,
        step: Step<'_>,
    ) -> Result<Option<bool>, WriteError> {
        let json = to_json(directory).map_err(|error| WriteError::Refused(error.to_string()))?;
        let directories = vec![v1::WriteDirectory { json }];
        let Ok(channel) = self.channels.channel(&executor.address).await else { return Ok(None) };
        let mut tasks = TasksClient::<BoxCloneSyncChannel>::new(channel);
        let stuck = self.exclude_when_stuck(executor, tasks.clone());
        let call = async {
            match step {
                Step::Prepare | Step::Renew => {
                    let request =
                        v1::PrepareWriteRequest { directories, is_first: matches!(step, Step::Prepare) };
                    tasks.prepare_write(request).await.map(|answer| answer.into_inner().unseen)
                }
                Step::Commit(_) | Step::Abandon => {
                    let mut request = v1::FinishWriteRequest { directories, ..Default::default() };
                    if let Step::Commit(attempts) = step {
                        (request.moves, request.by_attempt) = (true, attempts.is_some());
                        request.attempts = attempts.unwrap_or_default().to_vec();
                    }
                    tasks.finish_write(request).await.map(|answer| answer.into_inner().unseen)
                }
            }
        };
        let unseen = tokio::select! {
            unseen = call => unseen,
            () = stuck => return Ok(None),
        };
        match unseen {
            Ok(unseen) => Ok(Some(unseen.is_empty())),
            Err(status) if is_broken(&status) => Ok(None),
            Err(status) => Err(WriteError::Refused(status.message().to_owned())),
        }
    }
}

/// The connection broke, or there was none, or another application's executor has got the port. What an executor says itself has no
/// source here.
fn is_broken(status: &Status) -> bool {
    status.source().is_some() || matches!(status.code(), Code::Unavailable | Code::Unauthenticated)
}

/// In the driver. Opening a directory also has NFS forget what it has cached of it.
async fn has_entries(directory: &Directory) -> bool {
    let path = format!("/{}", directory.target().path);
    let looked = tokio::task::spawn_blocking(move || file_access::has_entries(path.as_ref()));
    matches!(looked.await, Ok(Some(true)))
}

fn described(executor: &Executor) -> String {
    format!("executor {} ({} on {})", executor.number, executor.worker, executor.host)
}
