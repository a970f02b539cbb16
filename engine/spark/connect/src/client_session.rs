//! A session, with what only its client's calls need: operations, and the details of errors.

use crate::faults;
use crate::operation::{Identity, Operation};
use firesteel_spark_session::Session;
use firesteel_spark_session::catalog::CachedRelation;
use firesteel_spark_session::errors::invalid_handle;
use firesteel_spark_session::extensions::lock;
use firesteel_spark_session::ml::MlObjects;
use firesteel_spark_session::settings::WORKING_DIRECTORY;
use firesteel_spark_streaming::Streams;
use firesteel_spark_tree::Condition;
use std::collections::{BTreeMap, VecDeque};
use std::ops::Deref;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use tokio::time::Instant;
use tonic::metadata::MetadataMap;

/// An operation that nobody reads is dropped after this.
const ABANDONED: Duration = Duration::from_secs(300);

/// Of so many faults clients can still fetch the details.
const FAULTS_MAX: usize = 64;

/// On calls from `foreachBatch`: `RUN_ID/batch` through `batch.sparkSession`, `RUN_ID/script` through `spark`.
const QUERY_HEADER: &str = "firesteel-query";

pub struct ClientSession {
    pub id: String,
    /// Changes when a session of the same name begins anew, and tells the client so.
    pub server_id: String,
    pub session: Arc<Session>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    operations: BTreeMap<String, Arc<Operation>>,
    faults: VecDeque<(String, Condition)>,
    used: Option<Instant>,
    /// The sessions of `foreachBatch`, by the values of [`QUERY_HEADER`].
    of_queries: BTreeMap<String, Arc<Session>>,
}

impl Deref for ClientSession {
    type Target = Arc<Session>;

    fn deref(&self) -> &Arc<Session> {
        &self.session
    }
}

impl ClientSession {
    pub fn new(id: &str, session: Session) -> Self {
        Self {
            id: id.to_owned(),
            server_id: uuid::Uuid::new_v4().to_string(),
            session: Arc::new(session),
            state: Mutex::default(),
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }

    /// The session that a call is for. A DataFrame that outlives its query is the script's.
    pub fn addressed(&self, headers: &MetadataMap) -> Arc<Session> {
        let name = headers.get(QUERY_HEADER).and_then(|value| value.to_str().ok());
        let of_query = name.and_then(|name| self.state().of_queries.get(name).cloned());
        of_query.unwrap_or_else(|| Arc::clone(&self.session))
    }

    pub fn begin_callbacks(&self, run_id: &str, starter: &Session) {
        let batch = starter.for_query();
        let script = starter.inside(&batch);

        let mut state = self.state();
        state.of_queries.insert(format!("{run_id}/batch"), Arc::new(batch));
        state.of_queries.insert(format!("{run_id}/script"), Arc::new(script));
    }

    pub fn end_callbacks(&self, run_id: &str) {
        for name in ["batch", "script"] {
            // An open transaction is rolled back outside the lock.
            let ended = self.state().of_queries.remove(&format!("{run_id}/{name}"));
            drop(ended);
        }
    }

    /// An operation never runs twice: its id is taken as long as it is known.
    pub fn begin(
        &self,
        id: &str,
        tags: Vec<String>,
        reattachable: bool,
    ) -> Result<Arc<Operation>, Condition> {
        let mut state = self.state();
        if state.operations.contains_key(id) {
            return Err(invalid_handle(
                "OPERATION_ALREADY_EXISTS",
                id,
                "there is an operation of this id already",
            ));
        }
        let identity = Identity {
            session: self.id.clone(),
            server_session: self.server_id.clone(),
            operation: id.to_owned(),
        };
        let operation = Arc::new(Operation::new(identity, tags, reattachable));
        state.operations.insert(id.to_owned(), Arc::clone(&operation));
        Ok(operation)
    }

    pub fn operation(&self, id: &str) -> Result<Arc<Operation>, Condition> {
        let found = self.state().operations.get(id).cloned();
        found.ok_or_else(|| invalid_handle("OPERATION_NOT_FOUND", id, "there is no such operation"))
    }

    pub fn operations(&self) -> Vec<Arc<Operation>> {
        self.state().operations.values().cloned().collect()
    }

    pub fn end_operation(&self, id: &str) {
        let ended = self.state().operations.remove(id);
        if let Some(operation) = ended {
            operation.cancel();
        }
    }

    /// Drops operations whose clients have not come back.
    pub fn drop_abandoned(&self, now: Instant) {
        for operation in self.operations() {
            if operation.left().is_some_and(|left| now.duration_since(left) > ABANDONED) {
                self.end_operation(&operation.identity.operation);
            }
        }
    }

    /// The session has been asked for something.
    pub fn touch(&self) {
        self.state().used = Some(Instant::now());
    }

    /// How long nobody has asked for anything, or read an answer. A streaming query keeps it busy.
    pub fn idle(&self, now: Instant) -> Duration {
        let state = self.state();
        let is_read = state.operations.values().any(|operation| operation.left().is_none());
        match (is_read || Streams::of(self).are_active(), state.used) {
            (false, Some(used)) => now.duration_since(used),
            _ => Duration::ZERO,
        }
    }

    /// A failed call's status. The whole fault is kept until the client fetches it.
    pub fn fault(&self, mut condition: Condition) -> tonic::Status {
        if !self.settings(|settings| settings.all().contains_key(WORKING_DIRECTORY)) {
            faults::hint_at_working_directory(&mut condition);
        }
        let id = uuid::Uuid::new_v4().to_string();
        let status = faults::status(&condition, &id);
        let mut state = self.state();
        if state.faults.len() == FAULTS_MAX {
            state.faults.pop_front();
        }
        state.faults.push_back((id, condition));
        status
    }

    pub fn take_fault(&self, id: &str) -> Option<Condition> {
        let mut state = self.state();
        let at = state.faults.iter().position(|(known, _)| known == id)?;
        state.faults.remove(at).map(|(_, condition)| condition)
    }
}

impl crate::convert::SessionInputs for Session {
    fn conf(&self) -> firesteel_spark_tree::SqlConf {
        self.settings(|settings| firesteel_spark_tree::SqlConf::new(settings.all().clone()))
    }

    fn ml_objects(&self) -> &MlObjects {
        &self.ml_objects
    }

    fn tree_of(&self, id: &str) -> Option<Arc<firesteel_spark_tree::Relation>> {
        match self.kept(id)? {
            CachedRelation::DataFrame(query) => Some(query.relation),
            CachedRelation::Checkpoint(_) | CachedRelation::Memory(_) => None,
        }
    }

    fn artifact(&self, hash: &str) -> Option<Vec<u8>> {
        self.artifacts.local_rows(hash)
    }
}
