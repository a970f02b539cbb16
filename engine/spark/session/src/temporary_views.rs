//! A session's temporary views.

use crate::catalog::Table;
use crate::extensions::lock;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

/// By their names in lower case.
type Views = BTreeMap<String, Arc<Table>>;

#[derive(Default)]
pub struct TemporaryViews {
    own: Arc<Mutex<Views>>,
    /// In `foreachBatch`, the script's session and the query's find each other's views where Spark would
    /// find none. Scripts for release 0.3, where the two were one session, rely on it.
    fallback: Arc<Mutex<Views>>,
    /// A query never drops or replaces a view of the script.
    changes_fallback: bool,
}

impl TemporaryViews {
    pub fn fork(&self) -> Self {
        Self { own: Arc::new(Mutex::new(self.own().clone())), ..Self::default() }
    }

    pub fn for_query(&self) -> Self {
        Self { fallback: Arc::clone(&self.own), ..self.fork() }
    }

    pub fn inside(&self, query: &Self) -> Self {
        Self { own: Arc::clone(&self.own), fallback: Arc::clone(&query.own), changes_fallback: true }
    }

    fn own(&self) -> MutexGuard<'_, Views> {
        lock(&self.own)
    }

    pub fn get(&self, name: &str) -> Option<Arc<Table>> {
        [&self.own, &self.fallback]
            .into_iter()
            .find_map(|views| lock(views).get(&name.to_lowercase()).cloned())
    }

    pub fn all(&self) -> Vec<Arc<Table>> {
        self.own().values().cloned().collect()
    }

    /// Where the view of this name, in lower case, is replaced or dropped.
    pub fn holder(&self, key: &str) -> MutexGuard<'_, Views> {
        let has = |views: &Mutex<Views>| lock(views).contains_key(key);
        let is_the_querys = self.changes_fallback && !has(&self.own) && has(&self.fallback);
        lock(if is_the_querys { &self.fallback } else { &self.own })
    }

    pub fn remove(&self, name: &str) -> Option<Arc<Table>> {
        let key = name.to_lowercase();
        self.holder(&key).remove(&key)
    }
}
