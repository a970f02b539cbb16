//! Where an executor's tasks leave their contributions and wait for filters.

use crate::filters::{Keys, Part};
use crate::panics::lock;
use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::{mpsc, watch};

/// A filter that has not come by then may never come: a task from which no partition is read contributes nothing. The scan goes on
/// without it.
const PATIENCE: Duration = Duration::from_secs(10);

/// The queries whose driver listens.
#[derive(Debug, Clone, Default)]
pub struct FilterHub {
    scopes: Arc<Mutex<HashMap<String, Arc<Scope>>>>,
}

#[derive(Debug)]
struct Scope {
    parts: mpsc::UnboundedSender<Part>,
    /// Gone when the driver no longer listens.
    filters: Mutex<HashMap<u64, watch::Sender<Option<Arc<Keys>>>>>,
}

impl FilterHub {
    /// Listens to a query's tasks until the result is dropped.
    pub fn open(&self, scope: &str) -> Contributions {
        let (parts, receiver) = mpsc::unbounded_channel();
        let opened = Arc::new(Scope { parts, filters: Mutex::default() });
        lock(&self.scopes).insert(scope.to_owned(), Arc::clone(&opened));
        Contributions { parts: receiver, name: scope.to_owned(), opened, hub: self.clone() }
    }

    /// Takes a filter that is whole.
    pub fn deliver(&self, scope: &str, filter: u64, keys: Keys) {
        if let Some(scope) = self.scope(scope) {
            scope.filter(filter).send_replace(Some(Arc::new(keys)));
        }
    }

    /// A task's contribution; nobody may be listening.
    pub fn contribute(&self, scope: &str, part: Part) {
        if let Some(scope) = self.scope(scope) {
            let _ = scope.parts.send(part);
        }
    }

    /// Waits for a filter, not forever.
    pub async fn wait(&self, scope: &str, filter: u64) -> Arc<Keys> {
        let Some(mut filter) = self.scope(scope).map(|scope| scope.filter(filter).subscribe()) else {
            return Arc::new(Keys::Everything);
        };
        let come = filter.wait_for(Option::is_some);
        match tokio::time::timeout(PATIENCE, come).await {
            Ok(Ok(keys)) => keys.clone().unwrap_or_else(|| Arc::new(Keys::Everything)),
            _ => Arc::new(Keys::Everything),
        }
    }

    fn scope(&self, name: &str) -> Option<Arc<Scope>> {
        lock(&self.scopes).get(name).cloned()
    }
}

impl Scope {
    fn filter(&self, filter: u64) -> watch::Sender<Option<Arc<Keys>>> {
        lock(&self.filters).entry(filter).or_insert_with(|| watch::Sender::new(None)).clone()
    }
}

/// What tasks contribute to a query's filters.
#[derive(Debug)]
pub struct Contributions {
    parts: mpsc::UnboundedReceiver<Part>,
    name: String,
    opened: Arc<Scope>,
    hub: FilterHub,
}

impl Contributions {
    pub async fn next(&mut self) -> Option<Part> {
        self.parts.recv().await
    }
}

impl Drop for Contributions {
    fn drop(&mut self) {
        let mut scopes = lock(&self.hub.scopes);
        if scopes.get(&self.name).is_some_and(|scope| Arc::ptr_eq(scope, &self.opened)) {
            scopes.remove(&self.name);
        }
        // Whoever waits goes on.
        lock(&self.opened.filters).clear();
    }
}
