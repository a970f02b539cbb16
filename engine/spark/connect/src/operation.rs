//! An operation: a plan that runs on a thread of its own, and the answers that its client reads, now or when it has come back.

use crate::protocol::ExecutePlanResponse;
use crate::protocol::execute_plan_response::{ResponseType, ResultComplete};
use crate::replay_buffer::{self, Answers};
use firesteel_spark_session::errors::internal;
use firesteel_spark_session::work::{Work, spawn};
use firesteel_spark_tree::Condition;
use futures::Stream;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

/// A stream ends after this, and its client goes on with another.
const STREAM_MAX: Duration = Duration::from_secs(120);

#[derive(Debug, Clone, PartialEq)]
pub enum State {
    Running,
    Succeeded,
    Failed(Condition),
}

/// Who asks, as every answer repeats it.
#[derive(Debug, Clone)]
pub struct Identity {
    pub session: String,
    pub server_session: String,
    pub operation: String,
}

#[derive(Debug)]
pub struct Operation {
    pub identity: Identity,
    pub tags: Vec<String>,
    /// Whether its client comes back when a stream is cut.
    pub reattachable: bool,
    log: Mutex<Log>,
    changed: Notify,
    cancelled: watch::Sender<bool>,
}

#[derive(Debug)]
struct Log {
    answers: Answers,
    state: State,
    /// The stream that reads: a new one ends the one before.
    reader: u64,
    left: Option<Instant>,
}

impl Operation {
    pub fn new(identity: Identity, tags: Vec<String>, reattachable: bool) -> Self {
        let log = Log { answers: Answers::default(), state: State::Running, reader: 0, left: None };
        let cancelled = watch::Sender::new(false);
        Self { identity, tags, reattachable, log: Mutex::new(log), changed: Notify::new(), cancelled }
    }

    /// Runs `work`, whose last answer this adds.
    pub fn start(
        self: &Arc<Self>,
        work: impl FnOnce(&Work, &Answering<'_>) -> Result<(), Condition> + Send + 'static,
    ) -> Result<(), Condition> {
        let operation = Arc::clone(self);
        spawn(self.cancelled.subscribe(), move |steps| {
            let unfinished = Unfinished(&operation);
            let answering = Answering { operation: &operation, steps };
            let state = match work(steps, &answering).and_then(|()| answering.send(complete())) {
                Ok(()) => State::Succeeded,
                Err(condition) => State::Failed(condition),
            };
            operation.end(state);
            drop(unfinished);
        })
    }

    pub fn cancel(&self) {
        self.cancelled.send_replace(true);
    }

    /// Cancels it, and its client hears this instead.
    pub fn fail(&self, condition: Condition) {
        self.end(State::Failed(condition));
        self.cancel();
    }

    pub fn state(&self) -> State {
        self.log().state.clone()
    }

    pub fn release(&self, until: &str) {
        self.log().answers.release(until);
        self.changed.notify_waiters();
    }

    /// Since when nobody reads it.
    pub fn left(&self) -> Option<Instant> {
        self.log().left
    }

    fn end(&self, state: State) {
        let mut log = self.log();
        if log.state == State::Running {
            log.state = state;
        }
        drop(log);
        self.changed.notify_waiters();
    }

    fn log(&self) -> MutexGuard<'_, Log> {
        // Nothing panics while it holds this.
        self.log.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The answers behind the one that the client has seen last.
    pub fn answers(
        self: &Arc<Self>,
        seen: Option<&str>,
    ) -> Result<impl Stream<Item = Result<ExecutePlanResponse, Condition>> + use<>, Condition> {
        let mut log = self.log();
        let position = log.answers.behind(seen)?;
        log.reader += 1;
        log.left = None;
        let reader = Reader {
            operation: Arc::clone(self),
            number: log.reader,
            position,
            until: Instant::now() + STREAM_MAX,
        };
        drop(log);
        self.changed.notify_waiters();
        Ok(futures::stream::unfold(Some(reader), |reader| async {
            let mut reader = reader?;
            match reader.next().await {
                Ok(Some(answer)) => Some((Ok(answer), Some(reader))),
                Ok(None) => None,
                Err(condition) => Some((Err(condition), None)),
            }
        }))
    }
}

fn complete() -> ExecutePlanResponse {
    ResponseType::ResultComplete(ResultComplete {}).into()
}

impl From<ResponseType> for ExecutePlanResponse {
    fn from(response_type: ResponseType) -> Self {
        Self { response_type: Some(response_type), ..Self::default() }
    }
}

/// Ends an operation whose thread has panicked.
struct Unfinished<'a>(&'a Operation);

impl Drop for Unfinished<'_> {
    fn drop(&mut self) {
        self.0.end(State::Failed(internal("the server has failed at this query: its log says more")));
    }
}

struct Reader {
    operation: Arc<Operation>,
    number: u64,
    position: usize,
    until: Instant,
}

impl Reader {
    async fn next(&mut self) -> Result<Option<ExecutePlanResponse>, Condition> {
        loop {
            let changed = self.operation.changed.notified();
            tokio::pin!(changed);
            changed.as_mut().enable();
            {
                let mut log = self.operation.log();
                if log.reader != self.number {
                    return Err(replay_buffer::disconnected());
                }
                if let Some(answer) = log.answers.read(self.position) {
                    drop(log);
                    self.position += 1;
                    // Whoever makes answers may have waited for room.
                    self.operation.changed.notify_waiters();
                    return Ok(Some(answer));
                }
                match &log.state {
                    State::Running => {}
                    State::Succeeded => return Ok(None),
                    State::Failed(condition) => return Err(condition.clone()),
                }
            }
            let is_over = tokio::select! {
                () = changed => false,
                () = tokio::time::sleep_until(self.until), if self.operation.reattachable => true,
            };
            if is_over {
                return Ok(None);
            }
        }
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        let mut log = self.operation.log();
        if log.reader == self.number {
            log.left = Some(Instant::now());
            drop(log);
            if !self.operation.reattachable {
                self.operation.cancel();
            }
        }
    }
}

/// Where an operation puts its answers. Waits while its client is far behind.
pub struct Answering<'a> {
    operation: &'a Operation,
    steps: &'a Work,
}

impl Answering<'_> {
    pub fn send(&self, answer: impl Into<ExecutePlanResponse>) -> Result<(), Condition> {
        let identity = &self.operation.identity;
        let answer = ExecutePlanResponse {
            session_id: identity.session.clone(),
            server_side_session_id: identity.server_session.clone(),
            operation_id: identity.operation.clone(),
            response_id: uuid::Uuid::new_v4().to_string(),
            ..answer.into()
        };
        self.steps.wait(self.room())?;
        self.operation.log().answers.push(answer);
        self.operation.changed.notify_waiters();
        Ok(())
    }

    async fn room(&self) {
        loop {
            let changed = self.operation.changed.notified();
            tokio::pin!(changed);
            changed.as_mut().enable();
            if self.operation.log().answers.has_room() {
                return;
            }
            changed.await;
        }
    }
}
