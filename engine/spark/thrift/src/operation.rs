//! A statement or a question about metadata, from its start until its client closes it.

use crate::cursor::Cursor;
use crate::wire::Writer;
use firesteel_spark_connect::client::RemoteError;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{MappedMutexGuard, Mutex, MutexGuard, watch};
use uuid::Uuid;

#[derive(Debug, Clone, PartialEq)]
pub enum State {
    Running,
    /// Its first rows are there. It may still fail or be cancelled while the others are fetched.
    Finished,
    Cancelled,
    TimedOut,
    Failed(RemoteError),
}

impl State {
    /// Why it has no rows to give.
    pub fn error(&self) -> Option<RemoteError> {
        match self {
            Self::Running | Self::Finished => None,
            Self::Cancelled => Some(RemoteError::new("01000", "the statement was cancelled")),
            Self::TimedOut => Some(RemoteError::new("HYT00", "the statement has reached its query timeout")),
            Self::Failed(error) => Some(error.clone()),
        }
    }
}

pub struct Operation {
    pub id: Uuid,
    state: watch::Sender<State>,
    cursor: Mutex<Option<Cursor>>,
}

impl Operation {
    pub fn start(
        work: impl Future<Output = Result<Cursor, RemoteError>> + Send + 'static,
        time_limit: Option<Duration>,
    ) -> Arc<Self> {
        let state = watch::Sender::new(State::Running);
        let operation = Arc::new(Self { id: Uuid::new_v4(), state, cursor: Mutex::default() });
        let own = Arc::clone(&operation);
        tokio::spawn(async move {
            tokio::select! {
                outcome = work => match outcome {
                    Ok(cursor) => {
                        *own.cursor.lock().await = Some(cursor);
                        own.move_to(State::Finished);
                    }
                    Err(error) => own.move_to(State::Failed(error)),
                },
                () = tokio::time::sleep(time_limit.unwrap_or_default()), if time_limit.is_some() => {
                    own.move_to(State::TimedOut);
                }
                _ = own.failure() => {}
            }
            // Dropping the cursor stops the query.
            own.failure().await;
            own.cursor.lock().await.take();
        });
        operation
    }

    /// The first failure stays.
    fn move_to(&self, next: State) {
        self.state.send_if_modified(|state| {
            let may_change = state.error().is_none();
            if may_change {
                *state = next;
            }
            may_change
        });
    }

    pub fn cancel(&self) {
        self.move_to(State::Cancelled);
    }

    fn fail(&self, error: RemoteError) {
        self.move_to(State::Failed(error));
    }

    pub fn state(&self) -> State {
        self.state.borrow().clone()
    }

    pub fn is_running(&self) -> bool {
        self.state() == State::Running
    }

    /// Whether its client has nothing more to fetch.
    pub fn is_spent(&self) -> bool {
        let is_drained =
            self.cursor.try_lock().is_ok_and(|cursor| cursor.as_ref().is_some_and(Cursor::is_drained));
        is_drained || self.state().error().is_some()
    }

    /// Waits until it has finished or failed.
    pub async fn outcome(&self) -> Result<(), RemoteError> {
        let _ = self.state.subscribe().wait_for(|state| *state != State::Running).await;
        self.state().error().map_or(Ok(()), Err)
    }

    async fn failure(&self) -> RemoteError {
        let mut changes = self.state.subscribe();
        loop {
            if let Some(error) = self.state().error() {
                return error;
            }
            let _ = changes.changed().await;
        }
    }

    pub async fn cursor(&self) -> Result<MappedMutexGuard<'_, Cursor>, RemoteError> {
        self.outcome().await?;
        let cursor = MutexGuard::try_map(self.cursor.lock().await, Option::as_mut).ok();
        match cursor {
            Some(cursor) => Ok(cursor),
            None => Err(self.failure().await),
        }
    }

    /// After a failure all later calls fail, too: an empty page would look like the end of the rows.
    pub async fn next_page(&self, rows_max: usize) -> Result<Writer, RemoteError> {
        let mut cursor = self.cursor().await?;
        // A client that goes away meanwhile has lost those rows.
        let unfinished = CancelOnDrop(self);
        let page = tokio::select! {
            biased;
            error = self.failure() => Err(error),
            page = cursor.page(rows_max) => page,
        };
        std::mem::forget(unfinished);
        page.inspect_err(|error| self.fail(error.clone()))
    }
}

struct CancelOnDrop<'a>(&'a Operation);

impl Drop for CancelOnDrop<'_> {
    fn drop(&mut self) {
        self.0.cancel();
    }
}
