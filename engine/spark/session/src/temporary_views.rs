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
    /// The query's copies of the script's views, which the script must not find again once it has dropped them.
    inherited: Views,
    /// What the script's queries have added, also those that have ended. All these sessions share it.
    of_batches: Arc<Mutex<Views>>,
    is_of_a_query: bool,
}

impl TemporaryViews {
    pub fn fork(&self) -> Self {
        Self { own: Arc::new(Mutex::new(self.own().clone())), ..Self::default() }
    }

    pub fn for_query(&self) -> Self {
        let (fallback, of_batches) = (Arc::clone(&self.own), Arc::clone(&self.of_batches));
        Self { fallback, of_batches, is_of_a_query: true, ..self.fork() }
    }

    pub fn inside(&self, query: &Self) -> Self {
        Self {
            own: Arc::clone(&self.own),
            fallback: Arc::clone(&query.own),
            changes_fallback: true,
            inherited: query.own().clone(),
            of_batches: Arc::clone(&self.of_batches),
            is_of_a_query: false,
        }
    }

    fn own(&self) -> MutexGuard<'_, Views> {
        lock(&self.own)
    }

    pub fn get(&self, name: &str) -> Option<Arc<Table>> {
        let key = name.to_lowercase();
        let own = self.own().get(&key).cloned();
        own.or_else(|| self.in_fallback(&key))
    }

    fn in_fallback(&self, key: &str) -> Option<Arc<Table>> {
        let view = lock(&self.fallback).get(key).cloned();
        view.filter(|view| self.inherited.get(key).is_none_or(|copy| !Arc::ptr_eq(copy, view)))
    }

    pub fn note_added(&self, view: &Arc<Table>) {
        if self.is_of_a_query {
            lock(&self.of_batches).insert(view.name.to_lowercase(), Arc::clone(view));
        }
    }

    /// Only for the script outside its queries: one query never reads the view of another.
    pub fn of_a_batch(&self, name: &str) -> Option<Arc<Table>> {
        let is_outside = !self.is_of_a_query && !self.changes_fallback;
        lock(&self.of_batches).get(&name.to_lowercase()).filter(|_| is_outside).cloned()
    }

    pub fn all(&self) -> Vec<Arc<Table>> {
        self.own().values().cloned().collect()
    }

    /// Where the view of this name, in lower case, is replaced or dropped.
    pub fn holder(&self, key: &str) -> MutexGuard<'_, Views> {
        let is_own = self.own().contains_key(key);
        let is_the_querys = self.changes_fallback && !is_own && self.in_fallback(key).is_some();
        lock(if is_the_querys { &self.fallback } else { &self.own })
    }

    pub fn remove(&self, name: &str) -> Option<Arc<Table>> {
        let key = name.to_lowercase();
        let of_a_batch = lock(&self.of_batches).remove(&key);
        let removed = self.holder(&key).remove(&key);
        removed.or(of_a_batch.filter(|_| !self.is_of_a_query && !self.changes_fallback))
    }
}
