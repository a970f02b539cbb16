//! The gRPC face of the task runner.

use crate::cached::CachedReader;
use crate::error_text::friendly;
use crate::panics::Since;
use crate::plans::write;
use crate::tasks::runner::TaskRunner;
use datafusion::error::DataFusionError;
use firesteel_proto::v1;
use firesteel_proto::v1::tasks_server::Tasks;
use firesteel_sources::codec::from_json;
use firesteel_sources::directory::Directory;
use futures::StreamExt;
use futures::stream::BoxStream;
use std::sync::Arc;
use tokio::task::JoinHandle;
use tonic::{Request, Response, Status};

pub struct TaskService {
    runner: Arc<TaskRunner>,
    cached: Arc<CachedReader>,
}

impl TaskService {
    pub fn new(runner: TaskRunner, cached: Arc<CachedReader>) -> Self {
        Self { runner: Arc::new(runner), cached }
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
                    lost_output: String::new(),
                })),
            })
        };
        Ok(Response::new(futures::stream::once(end).boxed()))
    }

    async fn measure(
        &self,
        request: Request<v1::MeasureRequest>,
    ) -> Result<Response<v1::MeasureResponse>, Status> {
        let v1::MeasureRequest { query, known, is_last } = request.into_inner();
        let tasks = self.runner.meters.measure(run_id(&query)?, &known.into_iter().collect(), is_last);
        Ok(Response::new(v1::MeasureResponse { tasks }))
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
        let unseen = write::prepare(self.runner.runtime(), &self::directories(directories)?, is_first).await;
        Ok(Response::new(v1::PrepareWriteResponse { unseen: unseen.map_err(refused)? }))
    }

    async fn finish_write(
        &self,
        request: Request<v1::FinishWriteRequest>,
    ) -> Result<Response<v1::FinishWriteResponse>, Status> {
        let v1::FinishWriteRequest { directories, moves, by_attempt, attempts } = request.into_inner();
        let (runtime, directories) = (self.runner.runtime(), self::directories(directories)?);
        // Whoever may not even look is not the one to do it.
        let unseen =
            write::unprepared(runtime, &directories).await.unwrap_or_else(|error| vec![friendly(&error)]);
        match (unseen.is_empty(), moves) {
            (false, _) => {}
            (true, true) => write::commit(runtime, &directories, by_attempt.then_some(attempts.as_slice()))
                .await
                .map_err(refused)?,
            (true, false) => write::abandon(runtime, &directories).await,
        }
        Ok(Response::new(v1::FinishWriteResponse { unseen }))
    }
}

fn directories(told: Vec<v1::WriteDirectory>) -> Result<Vec<Directory>, Status> {
    let directories = told.into_iter().map(|directory| from_json(&directory.json)).collect::<Result<_, _>>();
    directories.map_err(refused)
}

fn refused(error: DataFusionError) -> Status {
    Status::failed_precondition(friendly(&error))
}

fn run_id(query: &str) -> Result<u128, Status> {
    u128::from_str_radix(query, 16)
        .map_err(|_| Status::invalid_argument(format!("{query:?} does not name the run of a query")))
}
