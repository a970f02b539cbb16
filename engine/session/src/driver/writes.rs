//! Local directories that executors write for a statement. They also begin and end them: what they write belongs to their user, and
//! lies where they see it. What goes to an object store the driver moves by itself.

use crate::driver::fleet::{Executor, LOOK_AGAIN};
use crate::driver::reach::Reach;
use crate::error::RunError;
use datafusion::common::runtime::SpawnedTask;
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion_distributed::grpc::BoxCloneSyncChannel;
use firesteel_proto::v1;
use firesteel_proto::v1::tasks_client::TasksClient;
use firesteel_runtime::plans::write::{self, RENEWAL, WRITABLE};
use firesteel_runtime::transport::ApplicationChannels;
use firesteel_sources::codec::to_json;
use firesteel_sources::directory::Directory;
use futures::future::join_all;
use std::error::Error;
use std::slice::from_ref;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tonic::{Code, Response, Status};

/// Why a directory could not be written.
#[derive(Debug, thiserror::Error)]
pub enum WriteError {
    #[error(
        "{target} is not the same directory for all executors: what {writer} writes there, {reader} does not see\nhint: write to a \
         shared mount or an object store, or with --num-executors 1 to the disk of one worker"
    )]
    NotShared { target: String, writer: String, reader: String },
    #[error("nothing can be written to {target}: {reason}\nhint: {}", WRITABLE)]
    NotWritable { target: String, reason: String },
    /// In the executor's words.
    #[error("{0}")]
    Commit(String),
    #[error(
        "no executor that is left sees what was written for {0}: its worker is gone\nhint: run the statement again; a shared mount or \
         an object store outlives workers"
    )]
    Unseen(String),
    #[error(
        "connections to executors broke while they moved what was written to {0}\nhint: look whether it is there before you run the \
         statement again"
    )]
    Unreached(String),
}

/// How often executors are asked to move what was written into place: connections may break.
const MOVE_TRIES: u32 = 10;

/// Staging directories that have not been removed, and whether the statement that writes there is still under way.
#[derive(Clone, Default)]
struct Unremoved(Arc<Mutex<Vec<(Directory, bool)>>>);

impl Unremoved {
    fn lock(&self) -> MutexGuard<'_, Vec<(Directory, bool)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A write that has begun. Dropped before its end, as with its statement, it is [cleared up](Writes::clear_up) later.
pub struct OpenWrite<'a> {
    writes: &'a Writes,
    runtime: Arc<RuntimeEnv>,
    local: Vec<Directory>,
    in_stores: Vec<Directory>,
    _renewing: Option<SpawnedTask<()>>,
}

impl Drop for OpenWrite<'_> {
    fn drop(&mut self) {
        for (directory, is_open) in self.writes.unremoved.lock().iter_mut() {
            *is_open &= !self.local.contains(directory) && !self.in_stores.contains(directory);
        }
    }
}

impl OpenWrite<'_> {
    /// `false`: an executor does not answer.
    pub async fn prepare(&self, executors: &[Executor]) -> Result<bool, RunError> {
        self.writes.clear_up(&self.runtime).await;
        let prepared = match write::prepare(&self.runtime, &self.in_stores, true).await {
            Ok(_) => {
                self.writes.writers(executors).prepare(&self.local).await.transpose().map_err(RunError::from)
            }
            Err(error) => Err(error.into()),
        };
        if matches!(prepared, Ok(None)) {
            self.writes.reach.bury_the_dead(executors).await;
        }
        if !matches!(prepared, Ok(Some(()))) {
            self.remove_unmoved().await;
        }
        Ok(prepared?.is_some())
    }

    /// With `attempts`, only their files count.
    pub async fn commit(self, attempts: Option<&[String]>) -> Result<(), RunError> {
        let moved = match write::commit(&self.runtime, &self.in_stores, attempts).await {
            Ok(()) => self.writes.move_local(&self.local, attempts).await,
            Err(error) => Err(error.into()),
        };
        self.remove_unmoved().await;
        moved
    }

    pub async fn abort(self) {
        self.remove_unmoved().await;
    }

    async fn remove_unmoved(&self) {
        for directory in self.in_stores.iter().chain(&self.local) {
            if self.writes.remove(&self.runtime, directory).await {
                self.writes.unremoved.lock().retain(|(other, _)| other != directory);
            }
        }
    }
}

/// Begins and ends the writes of an application's statements.
pub struct Writes {
    channels: ApplicationChannels,
    reach: Reach,
    unremoved: Unremoved,
}

impl Writes {
    pub fn new(channels: ApplicationChannels, reach: Reach) -> Self {
        Self { channels, reach, unremoved: Unremoved::default() }
    }

    fn writers<'a>(&'a self, executors: &'a [Executor]) -> Writers<'a> {
        Writers { channels: &self.channels, executors }
    }

    /// For a plan that is about to run.
    pub fn open(&self, runtime: &Arc<RuntimeEnv>, directory: Option<&Directory>) -> OpenWrite<'_> {
        let directories = directory.map_or(&[][..], from_ref);
        self.unremoved.lock().extend(directories.iter().map(|directory| (directory.clone(), true)));
        let (local, in_stores): (Vec<_>, Vec<_>) = directories.iter().cloned().partition(Directory::is_local);
        let _renewing = (!directories.is_empty())
            .then(|| self.renew(Arc::clone(runtime), local.clone(), in_stores.clone()));
        OpenWrite { local, in_stores, writes: self, runtime: Arc::clone(runtime), _renewing }
    }

    /// Has the marks renewed, without which others would take the directories for left-overs in the end.
    fn renew(
        &self,
        runtime: Arc<RuntimeEnv>,
        local: Vec<Directory>,
        in_stores: Vec<Directory>,
    ) -> SpawnedTask<()> {
        let (channels, reach) = (self.channels.clone(), self.reach.clone());
        SpawnedTask::spawn(async move {
            loop {
                tokio::time::sleep(RENEWAL).await;
                if let Err(error) = write::prepare(&runtime, &in_stores, false).await {
                    tracing::warn!("the mark of a write could not be renewed: {error}");
                }
                let executors = reach.running();
                if !local.is_empty() {
                    Writers { channels: &channels, executors: &executors }.renew(&local).await;
                }
            }
        })
    }

    async fn move_local(
        &self,
        directories: &[Directory],
        attempts: Option<&[String]>,
    ) -> Result<(), RunError> {
        if directories.is_empty() {
            return Ok(());
        }
        let mut is_unsure = false;
        for _ in 0..MOVE_TRIES {
            let mut executors = self.reach.running();
            if executors.is_empty() {
                executors = self.reach.ready().await?;
            }
            match self.writers(&executors).commit(directories, attempts).await {
                // Who does not answer may have moved it, and others may come in its place.
                None => {
                    is_unsure = true;
                    self.reach.bury_the_dead(&executors).await;
                }
                Some(Err(WriteError::Unseen(_))) if is_unsure || self.reach.fleet().misses_any() => {
                    is_unsure = true;
                    tokio::time::sleep(LOOK_AGAIN).await;
                }
                Some(moved) => return Ok(moved?),
            }
        }
        Err(WriteError::Unreached(shown(directories)).into())
    }

    /// Removes what writes have left that were dropped, or whose executors died before they could do it.
    pub async fn clear_up(&self, runtime: &RuntimeEnv) {
        let left: Vec<_> = self.unremoved.lock().iter().filter(|(_, is_open)| !is_open).cloned().collect();
        for (directory, _) in &left {
            self.remove(runtime, directory).await;
            // Not before: who ends the process waits for it.
            self.unremoved.lock().retain(|(other, _)| other != directory);
        }
    }

    /// Whether nothing is left to [clear up](Self::clear_up), nor will be when the statements under way are dropped.
    pub fn are_clear(&self) -> bool {
        self.unremoved.lock().is_empty()
    }

    /// `false` when no executor has seen it: the next one may.
    async fn remove(&self, runtime: &RuntimeEnv, directory: &Directory) -> bool {
        let is_local = directory.is_local();
        if is_local && self.writers(&self.reach.running()).remove(directory).await {
            return true;
        }
        // Perhaps it is not too far away from here.
        write::abandon(runtime, from_ref(directory)).await;
        !is_local
    }
}

/// Executors that are asked to do something with directories.
struct Writers<'a> {
    channels: &'a ApplicationChannels,
    executors: &'a [Executor],
}

impl Writers<'_> {
    /// Fails at once where a statement would fail, or leave a part of its rows on each machine, after all its work. `None` when an
    /// executor does not answer: nothing is known then. The directories have to be [removed](Self::remove) in any case.
    async fn prepare(&self, directories: &[Directory]) -> Option<Result<(), WriteError>> {
        if directories.is_empty() {
            return Some(Ok(()));
        }
        let [first, others @ ..] = self.executors else { return None };
        let request = |is_first| v1::PrepareWriteRequest { directories: told(directories), is_first };
        let not_writable = |status: &Status| WriteError::NotWritable {
            target: shown(directories),
            reason: status.message().to_owned(),
        };
        match self.ask(first, request(true)).await {
            Ok(_) => {}
            Err(status) if is_broken(&status) => return None,
            Err(status) => return Some(Err(not_writable(&status))),
        }
        let looks = others.iter().map(|other| {
            let look = self.ask(other, request(false));
            async move { (other, look.await) }
        });
        for (other, look) in join_all(looks).await {
            match look {
                Ok(answer) => {
                    if let Some(target) = answer.unseen.into_iter().next() {
                        let (writer, reader) = (place(first), place(other));
                        return Some(Err(WriteError::NotShared { target, writer, reader }));
                    }
                }
                Err(status) if is_broken(&status) => return None,
                Err(status) => return Some(Err(not_writable(&status))),
            }
        }
        Some(Ok(()))
    }

    /// Moves what was written into place; see [`firesteel_runtime::plans::write::commit`] for `attempts`. `None` when an executor that might have
    /// done it does not answer.
    async fn commit(
        &self,
        directories: &[Directory],
        attempts: Option<&[String]>,
    ) -> Option<Result<(), WriteError>> {
        let request = v1::FinishWriteRequest {
            directories: told(directories),
            moves: true,
            by_attempt: attempts.is_some(),
            attempts: attempts.unwrap_or_default().to_vec(),
        };
        let mut all_answer = true;
        for executor in self.executors {
            match self.finish(executor, &request).await {
                Ok(true) => return Some(Ok(())),
                Ok(false) => {}
                Err(status) if is_broken(&status) => all_answer = false,
                Err(status) => return Some(Err(WriteError::Commit(status.message().to_owned()))),
            }
        }
        all_answer.then(|| Err(WriteError::Unseen(shown(directories))))
    }

    /// By the first that sees them.
    async fn renew(&self, directories: &[Directory]) {
        for executor in self.executors {
            let request = v1::PrepareWriteRequest { directories: told(directories), is_first: false };
            if self.ask(executor, request).await.is_ok_and(|answer| answer.unseen.is_empty()) {
                return;
            }
        }
    }

    /// Removes what was not moved. Whether any executor has seen it.
    async fn remove(&self, directory: &Directory) -> bool {
        let directories = told(from_ref(directory));
        let request = v1::FinishWriteRequest { directories, ..Default::default() };
        for executor in self.executors {
            if matches!(self.finish(executor, &request).await, Ok(true)) {
                return true;
            }
        }
        false
    }

    /// Whether the executor sees the directories.
    async fn finish(&self, executor: &Executor, request: &v1::FinishWriteRequest) -> Result<bool, Status> {
        let answer = self.tasks(executor).await?.finish_write(request.clone()).await?;
        Ok(answer.into_inner().unseen.is_empty())
    }

    async fn ask(
        &self,
        executor: &Executor,
        request: v1::PrepareWriteRequest,
    ) -> Result<v1::PrepareWriteResponse, Status> {
        self.tasks(executor).await?.prepare_write(request).await.map(Response::into_inner)
    }

    async fn tasks(&self, executor: &Executor) -> Result<TasksClient<BoxCloneSyncChannel>, Status> {
        let channel = self.channels.channel(&executor.address).await;
        channel.map(TasksClient::new).map_err(|error| Status::unavailable(error.to_string()))
    }
}

/// The connection broke, or there was none, or another application's executor has got the port. What an executor says itself has no
/// source here.
fn is_broken(status: &Status) -> bool {
    status.source().is_some() || matches!(status.code(), Code::Unavailable | Code::Unauthenticated)
}

fn told(directories: &[Directory]) -> Vec<v1::WriteDirectory> {
    // A directory has nothing that JSON lacks.
    directories
        .iter()
        .map(|directory| v1::WriteDirectory { json: to_json(directory).unwrap_or_default() })
        .collect()
}

fn place(executor: &Executor) -> String {
    format!("executor {} ({} on {})", executor.number, executor.worker, executor.host)
}

fn shown(directories: &[Directory]) -> String {
    directories.iter().map(Directory::shown).collect::<Vec<_>>().join(", ")
}
