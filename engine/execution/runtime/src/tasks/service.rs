//! The gRPC face of the task runner.

use crate::cached::CachedReader;
use crate::error_text::friendly;
use crate::panics::{Since, lock};
use crate::tasks::cpu_probe::CpuProbe;
use crate::tasks::file_waits::FileWaits;
use crate::tasks::runner::TaskRunner;
use crate::transport::ANSWER_TIMEOUT;
use datafusion::error::DataFusionError;
use datafusion::execution::runtime_env::RuntimeEnv;
use firesteel_proto::v1;
use firesteel_proto::v1::tasks_server::Tasks;
use firesteel_sources::codec::from_json;
use firesteel_sources::directory::{self, Directory};
use futures::StreamExt;
use futures::stream::BoxStream;
use std::sync::{Arc, Mutex};
use tokio::net::TcpStream;
use tokio::task::JoinHandle;
use tonic::{Request, Response, Status};

pub struct TaskService {
    runner: Arc<TaskRunner>,
    cached: Arc<CachedReader>,
    file_waits: Mutex<FileWaits>,
    cpu_probe: Mutex<CpuProbe>,
}

impl TaskService {
    pub fn new(runner: TaskRunner, cached: Arc<CachedReader>) -> Self {
        Self { runner: Arc::new(runner), cached, file_waits: Mutex::default(), cpu_probe: Mutex::default() }
    }
}

/// Ends the attempt when the driver drops the call or dies.
struct Attempt(JoinHandle<v1::TaskEnd>);

impl Drop for Attempt {
    fn drop(&mut self) {
        self.0.abort();
    }
}

#[tonic::async_trait]
impl Tasks for TaskService {
    type RunStream = BoxStream<'static, Result<v1::TaskEnd, Status>>;

    async fn run(&self, request: Request<v1::RunTask>) -> Result<Response<Self::RunStream>, Status> {
        let runner = Arc::clone(&self.runner);
        let panics = Since::now();
        let mut attempt = Attempt(tokio::spawn(runner.run(request.into_inner())));
        let end = async move {
            let ended = (&mut attempt.0).await;
            // The process goes on, this attempt has failed. Perhaps another one has panicked: to do this one again costs little.
            let why = match (&ended, panics.panic()) {
                (_, Some(panic)) => format!("a task panicked: {panic}"),
                (Err(stopped), None) => format!("the task ended without a result: {stopped}"),
                (Ok(end), None) => return Ok(end.clone()),
            };
            Ok(v1::TaskEnd {
                kind: Some(v1::task_end::Kind::Failure(v1::TaskFailure {
                    kind: v1::task_failure::Kind::Retryable.into(),
                    message: why,
                    ..Default::default()
                })),
            })
        };
        Ok(Response::new(futures::stream::once(end).boxed()))
    }

    async fn measure(
        &self,
        request: Request<v1::MeasureRequest>,
    ) -> Result<Response<v1::MeasureResponse>, Status> {
        let v1::MeasureRequest { query, known, is_last, padding, given_up_workers, probes_cpu } =
            request.into_inner();
        self.runner.reader.give_up(run_id(&query)?, given_up_workers.into_iter().collect());
        let tasks = self.runner.meters.measure(run_id(&query)?, &known.into_iter().collect(), is_last);
        let file_wait_ms = lock(&self.file_waits).longest().as_millis() as u64;
        let cpu_probe_us = if probes_cpu { lock(&self.cpu_probe).last().as_micros() as u64 } else { 0 };
        Ok(Response::new(v1::MeasureResponse { tasks, file_wait_ms, padding, cpu_probe_us }))
    }

    async fn probe(&self, request: Request<v1::ProbeRequest>) -> Result<Response<v1::ProbeResponse>, Status> {
        let connecting = TcpStream::connect(request.into_inner().address);
        let answers = matches!(tokio::time::timeout(ANSWER_TIMEOUT, connecting).await, Ok(Ok(_)));
        Ok(Response::new(v1::ProbeResponse { answers }))
    }

    async fn forget(
        &self,
        request: Request<v1::ForgetRequest>,
    ) -> Result<Response<v1::ForgetResponse>, Status> {
        for query in request.into_inner().queries {
            self.cached.memory().forget(run_id(&query)?);
        }
        Ok(Response::new(v1::ForgetResponse {}))
    }

    async fn prepare_write(
        &self,
        request: Request<v1::PrepareWriteRequest>,
    ) -> Result<Response<v1::PrepareWriteResponse>, Status> {
        let v1::PrepareWriteRequest { directories, is_first } = request.into_inner();
        let (runtime, mut unseen) = (self.runner.runtime(), Vec::new());
        for target in decoded(&directories).map_err(refused)? {
            if is_first {
                directory::prepare(runtime, &target).await.map_err(refused)?;
            } else if !directory::renew(runtime, &target).await.map_err(refused)? {
                unseen.push(target.shown());
            }
        }
        Ok(Response::new(v1::PrepareWriteResponse { unseen }))
    }

    async fn finish_write(
        &self,
        request: Request<v1::FinishWriteRequest>,
    ) -> Result<Response<v1::FinishWriteResponse>, Status> {
        let runner = Arc::clone(&self.runner);
        // It goes on when the driver dies: other programs would see a commit that stops half way.
        let finished = tokio::spawn(async move { finish(runner.runtime(), request.into_inner()).await });
        // After a panic the outcome is unknown, as after a broken connection.
        let unseen = finished.await.map_err(|stopped| Status::unavailable(stopped.to_string()))?;
        Ok(Response::new(v1::FinishWriteResponse { unseen: unseen.map_err(refused)? }))
    }
}

/// Returns the targets that this executor does not see.
async fn finish(
    runtime: &RuntimeEnv,
    request: v1::FinishWriteRequest,
) -> Result<Vec<String>, DataFusionError> {
    let mut unseen = Vec::new();
    for target in decoded(&request.directories)? {
        if !target.is_local() {
            // The driver does the rest.
            directory::abort_uploads_below(&target.staging()).await;
        } else if !directory::is_prepared(runtime, &target).await.unwrap_or(false) {
            // An executor that may not even look is not the one to do it.
            unseen.push(target.shown());
        } else if request.moves {
            directory::commit(runtime, &target, request.by_attempt.then_some(&request.attempts)).await?;
        } else {
            directory::abandon(runtime, &target).await;
        }
    }
    Ok(unseen)
}

fn decoded(directories: &[v1::WriteDirectory]) -> Result<Vec<Directory>, DataFusionError> {
    directories.iter().map(|directory| from_json(&directory.json)).collect()
}

fn refused(error: DataFusionError) -> Status {
    Status::failed_precondition(friendly(&error))
}

fn run_id(query: &str) -> Result<u128, Status> {
    u128::from_str_radix(query, 16)
        .map_err(|_| Status::invalid_argument(format!("{query:?} does not name the run of a query")))
}
