//! The open sessions, whose they are, and each user's application behind them.

use crate::metadata::quoted;
use crate::operation::Operation;
use firesteel_common::Secret;
use firesteel_common::pyspark::{HIVE_VARIABLES, hive_setting};
use firesteel_spark_connect::client::{Connections, RemoteError, RemoteSession};
use futures::future::join_all;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use uuid::Uuid;

/// How often applications with open sessions hear that they are still needed.
const KEEP_ALIVE: Duration = Duration::from_secs(30);
/// Of a session over HTTP, whose client may have gone without a word.
const IDLE_MAX: Duration = Duration::from_secs(4 * 3600);
const SESSIONS_PER_LOGIN_MAX: usize = 1_000;
/// PyHive leaves operations open, so beyond this the oldest that has ended is closed.
const OPERATIONS_PER_SESSION_MAX: usize = 256;
const QUERY_TIMEOUT: &str = "spark.sql.thriftServer.queryTimeout";
/// By these settings clients name the user for whom they connect.
const PROXY_USER_KEYS: [&str; 3] =
    ["hive.server2.proxy.user", "kyuubi.session.proxy.user", "impala.doas.user"];

#[derive(Clone)]
pub struct Login {
    user: String,
    /// `None` without security, where clients send anything as the password.
    token: Option<Secret>,
    /// Whom the transport names as the proxy user. A session belongs to its login whatever these are.
    proxy_users: Vec<String>,
}

impl Login {
    pub fn acting_as(mut self, users: impl IntoIterator<Item = String>) -> Self {
        self.proxy_users.extend(users);
        self
    }

    /// `configuration` is what `OpenSession` carries.
    fn proxy_user(&self, configuration: &[[&str; 2]]) -> Result<Option<String>, RemoteError> {
        let is_proxy_key = |key: &str| {
            let name = key.rsplit(':').next().unwrap_or(key);
            PROXY_USER_KEYS.iter().any(|known| known.eq_ignore_ascii_case(name))
        };
        let set = configuration.iter().filter(|[key, _]| is_proxy_key(key)).map(|[_, name]| *name);
        let named = set.chain(self.proxy_users.iter().map(String::as_str)).filter(|name| !name.is_empty());

        match Vec::from_iter(BTreeSet::from_iter(named))[..] {
            [] => Ok(None),
            [name] => Ok(Some(name.to_owned())),
            ref several => {
                let message =
                    format!("the connection names several proxy users: {}; name one", several.join(", "));
                Err(RemoteError::new("28000", message))
            }
        }
    }
}

impl PartialEq for Login {
    fn eq(&self, other: &Self) -> bool {
        match self.token.as_ref().zip(other.token.as_ref()) {
            Some((own, other)) => own.matches(other.expose()),
            None => self.user == other.user,
        }
    }
}

pub struct Session {
    pub id: Uuid,
    pub remote: RemoteSession,
    login: Login,
    ends_when_idle: bool,
    last_call: Mutex<Instant>,
    /// The value of [`QUERY_TIMEOUT`], unless a statement may have changed it.
    query_timeout: Mutex<Option<String>>,
    /// The oldest first.
    operations: Mutex<Vec<Arc<Operation>>>,
}

impl Session {
    pub fn add(&self, start: impl FnOnce() -> Arc<Operation>) -> Result<Arc<Operation>, RemoteError> {
        let mut operations = locked(&self.operations);
        if operations.len() >= OPERATIONS_PER_SESSION_MAX {
            let spent = operations.iter().position(|operation| operation.is_spent());
            let oldest = spent.or_else(|| operations.iter().position(|operation| !operation.is_running()));
            let message =
                format!("the session runs {OPERATIONS_PER_SESSION_MAX} statements; wait for one of them");
            operations.remove(oldest.ok_or_else(|| RemoteError::new("54000", message))?).cancel();
        }
        let operation = start();
        operations.push(Arc::clone(&operation));
        Ok(operation)
    }

    /// The session's limit for `statement`. It is cached, because asking for it would slow each short query.
    pub async fn time_limit(&self, statement: &str) -> Result<Option<Duration>, RemoteError> {
        let cached = locked(&self.query_timeout).take();
        let value = match cached {
            Some(value) => value,
            None => self.remote.get(QUERY_TIMEOUT).await?,
        };
        // Zero and less are no limit.
        let limit = firesteel_common::parse_duration(&value.to_lowercase()).ok();

        let statement = statement.to_lowercase();
        let may_change_it = statement.contains("querytimeout") || statement.contains("reset");
        *locked(&self.query_timeout) = (!may_change_it).then_some(value);
        Ok(limit)
    }

    pub fn operation(&self, id: Uuid) -> Option<Arc<Operation>> {
        locked(&self.operations).iter().find(|operation| operation.id == id).cloned()
    }

    pub fn close_operation(&self, id: Uuid) {
        let mut operations = locked(&self.operations);
        operations.extract_if(.., |operation| operation.id == id).for_each(|operation| operation.cancel());
    }

    /// `configuration` is what `OpenSession` carries.
    async fn configure(&self, configuration: &[[&str; 2]]) -> Result<(), RemoteError> {
        for [key, value] in configuration.iter().filter(|[key, _]| !key.starts_with("use:")) {
            match self.remote.set(vec![(setting_of(key), (*value).to_owned())], false).await {
                // Spark's server takes such settings without a word, and they change no row.
                Err(error) if error.condition.starts_with("CANNOT_MODIFY") => {}
                outcome => outcome?,
            }
        }
        let chosen = |key: &str| configuration.iter().find(|[known, _]| *known == key).map(|[_, name]| *name);
        if let Some(catalog) = chosen("use:catalog") {
            self.remote.sql(&format!("SET CATALOG {}", quoted(catalog))).await?;
        }
        // JDBC names `default` unless it is told otherwise, and it is there or not worth a refusal.
        if let Some(database) = chosen("use:database").filter(|name| *name != "default") {
            let parts: Vec<String> = database.split('.').map(quoted).collect();
            self.remote.sql(&format!("USE {}", parts.join("."))).await?;
        }
        Ok(())
    }

    fn is_abandoned(&self) -> bool {
        self.ends_when_idle
            && locked(&self.last_call).elapsed() > IDLE_MAX
            && !locked(&self.operations).iter().any(|operation| operation.is_running())
    }
}

fn setting_of(key: &str) -> String {
    match key.strip_prefix("set:").map(|key| key.split_once(':').unwrap_or(("hivevar", key))) {
        Some(("hivevar", name)) => format!("{HIVE_VARIABLES}{name}"),
        Some((_, name)) => hive_setting(name),
        None => hive_setting(key),
    }
}

/// The session that has begun a user's application. It runs nothing: connections get clones of it.
type Parent = Arc<tokio::sync::Mutex<RemoteSession>>;
/// A login, and its proxy user.
type Owner = (Login, Option<String>);

pub struct Sessions {
    pub has_security: bool,
    connections: Arc<Connections>,
    conf: Vec<(String, String)>,
    parents: Mutex<Vec<(Owner, Parent)>>,
    open: Mutex<HashMap<Uuid, Arc<Session>>>,
}

impl Sessions {
    pub fn new(connections: Connections, conf: BTreeMap<String, String>, has_security: bool) -> Self {
        let connections = Arc::new(connections);
        let conf = conf.into_iter().collect();
        Self { has_security, connections, conf, parents: Mutex::default(), open: Mutex::default() }
    }

    pub fn login(&self, user: &str, password: &str) -> Login {
        let user = if user.is_empty() { "anonymous" } else { user };
        let token = self.has_security.then(|| Secret::new(password.trim()));
        Login { user: user.to_owned(), token, proxy_users: Vec::new() }
    }

    pub async fn open(
        &self,
        login: &Login,
        configuration: &[[&str; 2]],
        ends_when_idle: bool,
    ) -> Result<Arc<Session>, RemoteError> {
        if locked(&self.open).values().filter(|session| session.login == *login).count()
            >= SESSIONS_PER_LOGIN_MAX
        {
            let message = format!("you have {SESSIONS_PER_LOGIN_MAX} open sessions; close some");
            return Err(RemoteError::new("08004", message));
        }
        let session = Arc::new(Session {
            id: Uuid::new_v4(),
            remote: self.fork_parent(&(login.clone(), login.proxy_user(configuration)?)).await?,
            login: login.clone(),
            ends_when_idle,
            last_call: Mutex::new(Instant::now()),
            query_timeout: Mutex::default(),
            operations: Mutex::default(),
        });
        if let Err(error) = session.configure(configuration).await {
            session.remote.release().await;
            return Err(error);
        }
        locked(&self.open).insert(session.id, Arc::clone(&session));
        Ok(session)
    }

    async fn fork_parent(&self, owner: &Owner) -> Result<RemoteSession, RemoteError> {
        let (login, proxy_user) = owner;
        if login.token.as_ref().is_some_and(|token| token.expose().is_empty()) {
            return Err(RemoteError::new(
                "28000",
                "this cluster has security; give your token as the password",
            ));
        }
        let token = login.token.as_ref().map(Secret::expose);
        let new_parent = || {
            RemoteSession::new(Arc::clone(&self.connections), &login.user, token)?
                .for_proxy_user(proxy_user.as_deref())
        };
        let shared = {
            let mut parents = locked(&self.parents);
            match parents.iter().find(|(known, _)| known == owner) {
                Some((_, parent)) => Arc::clone(parent),
                None => {
                    let parent = Parent::new(new_parent()?.into());
                    parents.push((owner.clone(), Arc::clone(&parent)));
                    parent
                }
            }
        };

        // Masters that have forgotten an application start another one from the same call, so each one has the settings.
        let fork = async |parent: &RemoteSession| {
            parent.set(self.conf.clone(), true).await?;
            parent.fork().await
        };
        let mut parent = shared.lock().await;
        let mut forked = fork(&parent).await;
        if forked.as_ref().is_err_and(RemoteError::is_session_lost) {
            *parent = new_parent()?;
            forked = fork(&parent).await;
        }
        if forked.is_err() {
            locked(&self.parents).retain(|(known, _)| known != owner);
        }
        forked
    }

    /// Another user's session is as unknown as one that never was.
    pub fn find(&self, login: &Login, id: Uuid) -> Option<Arc<Session>> {
        let session = locked(&self.open).get(&id).filter(|session| session.login == *login).cloned()?;
        *locked(&session.last_call) = Instant::now();
        Some(session)
    }

    pub fn close(&self, id: Uuid) {
        let Some(session) = locked(&self.open).remove(&id) else { return };
        locked(&session.operations).drain(..).for_each(|operation| operation.cancel());
        tokio::spawn(async move { session.remote.release().await });
    }

    /// An application without open sessions ends by its own idle timeout.
    pub async fn look_after(&self) {
        loop {
            tokio::time::sleep(KEEP_ALIVE).await;
            let open = Vec::from_iter(locked(&self.open).values().cloned());
            open.iter().filter(|session| session.is_abandoned()).for_each(|session| self.close(session.id));
            join_all(open.iter().map(|session| session.remote.get("spark.app.name"))).await;
        }
    }

    pub async fn end_all(&self) {
        let open = std::mem::take(&mut *locked(&self.open));
        join_all(open.values().map(|session| session.remote.release())).await;
        let parents = std::mem::take(&mut *locked(&self.parents));
        join_all(parents.iter().map(async |(_, parent)| parent.lock().await.release().await)).await;
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
