//! A session's streaming queries, and the client that listens to their events.

use super::query::StreamingQuery;
use firesteel_spark_session::Session;
use firesteel_spark_session::errors::invalid_handle;
use firesteel_spark_session::extensions::lock;
use firesteel_spark_tree::Condition;
use serde_json::{Value, json};
use std::sync::{Arc, Mutex};
use tokio::sync::{mpsc, watch};

/// So many queries that have ended can still be asked for their progress.
const ENDED_MAX: usize = 200;

/// For a `StreamingQueryListener`, as JSON.
pub enum ListenerEvent {
    Progress(Value),
    Idle(Value),
    Terminated(Value),
}

#[derive(Default)]
pub struct Streams {
    queries: Mutex<Vec<Arc<StreamingQuery>>>,
    /// How a query has ended since `resetTerminated`. A failure is not replaced by a stop.
    pub terminated: watch::Sender<Option<Result<(), Condition>>>,
    listener: Mutex<Option<mpsc::UnboundedSender<ListenerEvent>>>,
}

impl Streams {
    pub fn of(session: &Session) -> Arc<Self> {
        session.extensions.get()
    }

    pub fn active(&self) -> Vec<Arc<StreamingQuery>> {
        lock(&self.queries).iter().filter(|query| query.is_active()).cloned().collect()
    }

    pub fn are_active(&self) -> bool {
        !self.active().is_empty()
    }

    pub fn run(&self, run_id: &str) -> Result<Arc<StreamingQuery>, Condition> {
        let found = lock(&self.queries).iter().find(|query| query.run_id == run_id).cloned();
        found.ok_or_else(|| {
            invalid_handle("OPERATION_NOT_FOUND", run_id, "this session has no such streaming query")
        })
    }

    pub fn add(&self, query: Arc<StreamingQuery>) {
        let mut queries = lock(&self.queries);
        let mut excess = queries.iter().filter(|query| !query.is_active()).count().saturating_sub(ENDED_MAX);
        queries.retain(|query| {
            let goes = excess > 0 && !query.is_active();
            excess -= usize::from(goes);
            !goes
        });
        queries.push(query);
    }

    pub fn end(&self, query: &StreamingQuery, outcome: Result<(), Condition>) {
        let failure = outcome.as_ref().err();
        let event = json!({
            "id": query.id,
            "runId": query.run_id,
            "exception": failure.map(Condition::to_string),
            "errorClassOnException": failure.map(|cause| &cause.name),
        });
        self.post(ListenerEvent::Terminated(event));
        let cause = failure.cloned();
        let outcome = outcome.map_err(|cause| query.failed(&cause));
        // Together, for a script that asks for one after it has waited for the other.
        self.terminated.send_modify(|last| {
            if last.is_none() || outcome.is_err() {
                *last = Some(outcome.clone());
            }
            query.status.send_modify(|status| {
                status.message = if outcome.is_ok() { "Stopped" } else { "Terminated with exception" };
                (status.is_data_available, status.is_trigger_active) = (false, false);
                (status.end, status.cause, status.plan) = (Some(outcome), cause, None);
            });
        });
    }

    /// Queries end with their session.
    pub fn cancel_all(&self) {
        for query in self.active() {
            query.cancelled.send_replace(true);
        }
    }

    pub fn listen(&self) -> mpsc::UnboundedReceiver<ListenerEvent> {
        let (sender, receiver) = mpsc::unbounded_channel();
        *lock(&self.listener) = Some(sender);
        receiver
    }

    pub fn stop_listening(&self) {
        *lock(&self.listener) = None;
    }

    pub fn post(&self, event: ListenerEvent) {
        if let Some(listener) = &*lock(&self.listener) {
            // A listener that has gone misses nothing.
            let _ = listener.send(event);
        }
    }
}
