//! All sessions of a server: who is known, who is gone.

use crate::client_session::ClientSession;
use crate::operation::{Operation, State};
use firesteel_spark_session::Session;
use firesteel_spark_session::catalog::ApplicationCatalog;
use firesteel_spark_session::connector::Connectors;
use firesteel_spark_session::errors::invalid_handle;
use firesteel_spark_streaming::Streams;
use firesteel_spark_tree::Condition;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// How often operations are looked over.
const ROUND: Duration = Duration::from_secs(30);

pub struct Sessions {
    known: Mutex<Known>,
    shared: Arc<ApplicationCatalog>,
    /// What each session begins with: the settings that the application was submitted with.
    initial: BTreeMap<String, String>,
    clone_id: Option<fn(u128, u128) -> u128>,
}

#[derive(Default)]
struct Known {
    open: BTreeMap<String, Arc<ClientSession>>,
    closed: BTreeSet<String>,
    have_begun: bool,
}

impl Sessions {
    /// `initial`: the settings that each session begins with, as `spark.sql.session.timeZone`.
    pub fn new(initial: BTreeMap<String, String>, connectors: Connectors) -> Self {
        Self { known: Mutex::default(), shared: ApplicationCatalog::new(connectors), initial, clone_id: None }
    }

    /// For a server that is found by its sessions' ids: `clone_id` makes a clone's of its parent's and a random one, and clients name none.
    #[must_use]
    pub fn naming_clones(self, clone_id: fn(u128, u128) -> u128) -> Self {
        Self { clone_id: Some(clone_id), ..self }
    }

    /// How long none of them has been asked for anything; `None` while none is open.
    pub fn idle(&self) -> Option<Duration> {
        self.open().iter().map(|session| session.idle(Instant::now())).min()
    }

    /// Fails if a session, open or closed, has left a transaction with writes open.
    pub fn check_committed(&self) -> Result<(), Condition> {
        self.shared.uncommitted.check_none()
    }

    pub fn have_begun(&self) -> bool {
        self.known().have_begun
    }

    pub fn are_running(&self) -> bool {
        self.running().next().is_some()
    }

    pub fn fail_running(&self, condition: &Condition) {
        self.running().for_each(|operation| operation.fail(condition.clone()));
    }

    fn running(&self) -> impl Iterator<Item = Arc<Operation>> {
        let operations = self.open().into_iter().flat_map(|session| session.operations());
        operations.filter(|operation| operation.state() == State::Running)
    }

    fn open(&self) -> Vec<Arc<ClientSession>> {
        self.known().open.values().cloned().collect()
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The client's session, which begins with its first call. `seen` is the server's side of it that the client knows.
    pub(crate) fn get(
        &self,
        id: &str,
        user: &str,
        seen: Option<&str>,
    ) -> Result<Arc<ClientSession>, Condition> {
        if uuid::Uuid::try_parse(id).is_err() {
            return Err(invalid_handle("FORMAT", id, "a session's id has to be a UUID"));
        }
        let mut known = self.known();
        if known.closed.contains(id) {
            return Err(invalid_handle(
                "SESSION_CLOSED",
                id,
                "the session has ended: SparkSession.builder.getOrCreate() begins another",
            ));
        }
        let own = known.open.get(id).map(|session| session.server_id.as_str());
        if seen.is_some_and(|seen| !seen.is_empty() && Some(seen) != own) {
            return Err(invalid_handle(
                "SESSION_CHANGED",
                id,
                "the server has begun anew: views and settings are gone",
            ));
        }
        known.have_begun = true;
        let session = known.open.entry(id.to_owned()).or_insert_with(|| {
            Arc::new(ClientSession::new(id, Session::new(user, Arc::clone(&self.shared), &self.initial)))
        });
        session.touch();
        Ok(Arc::clone(session))
    }

    /// A session that has to be there.
    pub(crate) fn find(&self, id: &str) -> Result<Arc<ClientSession>, Condition> {
        let known = self.known();
        match known.open.get(id) {
            Some(session) => {
                session.touch();
                Ok(Arc::clone(session))
            }
            None if known.closed.contains(id) => {
                Err(invalid_handle("SESSION_CLOSED", id, "the session has ended"))
            }
            None => Err(invalid_handle("SESSION_NOT_FOUND", id, "there is no such session")),
        }
    }

    pub(crate) fn copy(
        &self,
        session: &ClientSession,
        id: Option<String>,
    ) -> Result<Arc<ClientSession>, Condition> {
        let (parent, random) = (uuid::Uuid::try_parse(&session.id).unwrap_or_default(), uuid::Uuid::new_v4());
        let id = match (id, self.clone_id) {
            (Some(id), Some(_)) => {
                return Err(invalid_handle(
                    "FORMAT",
                    &id,
                    "the server names clones here: call cloneSession() without an id",
                ));
            }
            (None, Some(name)) => uuid::Uuid::from_u128(name(parent.as_u128(), random.as_u128())).to_string(),
            (id, None) => id.unwrap_or_else(|| random.to_string()),
        };
        if uuid::Uuid::try_parse(&id).is_err() {
            return Err(invalid_handle("FORMAT", &id, "a session's id has to be a UUID"));
        }
        let mut known = self.known();
        if known.open.contains_key(&id) || known.closed.contains(&id) {
            return Err(invalid_handle(
                "SESSION_ALREADY_EXISTS",
                &id,
                "there is a session of this id already",
            ));
        }
        let copy = Arc::new(ClientSession::new(&id, session.fork()));
        copy.touch();
        known.open.insert(id, Arc::clone(&copy));
        Ok(copy)
    }

    pub(crate) fn release(&self, id: &str, may_come_back: bool) -> Option<Arc<ClientSession>> {
        let mut known = self.known();
        let session = known.open.remove(id);
        if !may_come_back {
            known.closed.insert(id.to_owned());
        }
        drop(known);
        if let Some(session) = &session {
            Streams::of(session).cancel_all();
            for operation in session.operations() {
                session.end_operation(&operation.identity.operation);
            }
        }
        session
    }

    /// Drops what its clients have left.
    pub(crate) async fn look_after(&self) {
        loop {
            tokio::time::sleep(ROUND).await;
            self.open().iter().for_each(|session| session.drop_abandoned(Instant::now()));
        }
    }

    pub(crate) fn end_all(&self) {
        let open: Vec<_> = self.known().open.keys().cloned().collect();
        for id in open {
            self.release(&id, false);
        }
    }
}
