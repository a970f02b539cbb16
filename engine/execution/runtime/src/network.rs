//! Connections have a thread of their own.
//!
//! An operator may hold its thread for many seconds: a hash join builds the table of all its rows at once. A peer whose pings
//! stay unanswered that long counts as dead. So the connections of a process live on a runtime that does nothing else, while
//! calls are answered, and streams polled, where the operators run.

use crate::panics::Since;
use crate::trailers;
use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use http::{HeaderMap, HeaderValue, Request, Response};
use http_body::{Body as _, Frame};
use std::pin::Pin;
use std::sync::{Arc, LazyLock};
use std::task::{Context, Poll};
use tokio::runtime::{Handle, Runtime};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::task::AbortHandle;
use tonic::body::Body;
use tonic::{Code, Status};
use tower::{Layer, Service};

/// Frames of an answer that may always wait for the connection.
const FRAMES_WAITING: usize = 2;
/// Bytes of further frames, for all answers together. They go out while an operator holds the thread that has made them.
static SPARE_BYTES: LazyLock<Arc<Semaphore>> = LazyLock::new(|| Arc::new(Semaphore::new(16 << 20)));
/// Calls that ask whether the process is there, and how far it is: answered at once, however busy it is.
const SIGNS_OF_LIFE: [&str; 2] = ["/GetWorkerInfo", "/Measure"];
/// Calls whose answers are rows.
const ROWS: &str = "/ExecuteTask";

/// The runtime of a process's connections. Dropped, it closes them.
pub struct Network {
    // `None` only while it is dropped.
    runtime: Option<Runtime>,
}

impl Network {
    /// Starts the thread.
    pub fn start() -> std::io::Result<Self> {
        let mut builder = tokio::runtime::Builder::new_multi_thread();
        let runtime = builder.worker_threads(1).thread_name("network").enable_all().build()?;
        Ok(Self { runtime: Some(runtime) })
    }

    pub fn handle(&self) -> Handle {
        match &self.runtime {
            Some(runtime) => runtime.handle().clone(),
            None => Handle::current(),
        }
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        // To wait is not possible within a runtime, where a process ends.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

/// Answers the calls of a server that runs on the network's thread on another runtime.
#[derive(Clone)]
pub struct AnswerHere {
    here: Handle,
}

impl AnswerHere {
    pub fn on(here: Handle) -> Self {
        Self { here }
    }
}

impl<S> Layer<S> for AnswerHere {
    type Service = Answering<S>;

    fn layer(&self, inner: S) -> Answering<S> {
        Answering { inner, here: self.here.clone() }
    }
}

/// See [`AnswerHere`].
#[derive(Clone)]
pub struct Answering<S> {
    inner: S,
    here: Handle,
}

impl<S> Service<Request<Body>> for Answering<S>
where
    S: Service<Request<Body>, Response = Response<Body>> + Clone + Send + 'static,
    S::Future: Send,
    S::Error: Send,
{
    type Response = Response<Body>;
    type Error = S::Error;
    type Future = BoxFuture<'static, Result<Response<Body>, S::Error>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.inner.poll_ready(cx)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        // The clone has not been asked whether it is ready; what was asked takes the call.
        let clone = self.inner.clone();
        let mut inner = std::mem::replace(&mut self.inner, clone);
        if SIGNS_OF_LIFE.iter().any(|call| request.uri().path().ends_with(call)) {
            return inner.call(request).boxed();
        }
        let panics = request.uri().path().ends_with(ROWS).then(Since::now);
        let (to, head) = oneshot::channel();
        let task = self.here.spawn(async move {
            let answer = match inner.call(request).await {
                Ok(answer) => answer,
                Err(error) => {
                    let _ = to.send(Err(error));
                    return;
                }
            };
            let (mut parts, mut body) = answer.into_parts();
            // An answer that is an error alone.
            trailers::shorten(&mut parts.headers);
            let ((frames, waiting), own_room) =
                (mpsc::unbounded_channel(), Arc::new(Semaphore::new(FRAMES_WAITING)));
            if to.send(Ok((parts, waiting))).is_err() {
                return;
            }
            while let Some(frame) = std::future::poll_fn(|cx| Pin::new(&mut body).poll_frame(cx)).await {
                let is_last = frame.as_ref().is_ok_and(Frame::is_trailers);
                let panic = panics.filter(|_| is_last).and_then(Since::panic);
                let mut frame = panic.map_or(frame, |panic| Ok(Frame::trailers(ended_by(&panic))));
                if let Some(trailers) = frame.as_mut().ok().and_then(Frame::trailers_mut) {
                    trailers::shorten(trailers);
                }
                let bytes = frame.as_ref().ok().and_then(Frame::data_ref).map_or(0, Bytes::len);
                let room = match Arc::clone(&SPARE_BYTES)
                    .try_acquire_many_owned(bytes.try_into().unwrap_or(u32::MAX))
                {
                    Ok(spare) => Some(spare),
                    Err(_) => Arc::clone(&own_room).acquire_owned().await.ok(),
                };
                if frames.send((frame, room)).is_err() {
                    return;
                }
            }
        });
        let task = Task(task.abort_handle());
        async move {
            match head.await {
                Ok(Ok((parts, frames))) => {
                    Ok(Response::from_parts(parts, Body::new(Frames { frames, _task: task })))
                }
                Ok(Err(error)) => Err(error),
                // It panicked, or the process is about to end.
                Err(_) => Ok(Status::internal("the call ended without an answer").into_http()),
            }
        }
        .boxed()
    }
}

/// How a call ends while something has panicked: that rows came to an end says nothing then.
fn ended_by(panic: &str) -> HeaderMap {
    let mut trailers = HeaderMap::new();
    let status = Status::internal(format!("a task panicked: {panic}"));
    if status.add_header(&mut trailers).is_err() {
        // A message that no header can carry.
        trailers.insert(Status::GRPC_STATUS, HeaderValue::from(Code::Internal as i32));
    }
    trailers
}

/// Ends with the call.
struct Task(AbortHandle);

impl Drop for Task {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// With the room that it takes.
type WaitingFrame = (Result<Frame<Bytes>, Status>, Option<OwnedSemaphorePermit>);

/// What comes of an answer.
struct Frames {
    frames: mpsc::UnboundedReceiver<WaitingFrame>,
    _task: Task,
}

impl http_body::Body for Frames {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        self.frames.poll_recv(cx).map(|waiting| waiting.map(|(frame, _)| frame))
    }
}
