//! What this process has decoded of files that never change, so that a query reads only the manifests that are new.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// Without this limit, a sync would fill its driver with the manifests of snapshots that have long expired.
const GENERATION_AGE_MAX: Duration = Duration::from_secs(120);

pub struct FileCache<T> {
    generations: Mutex<Generations<T>>,
    /// Of all files together, in each of the two generations.
    entries_max: usize,
}

struct Generations<T> {
    young: BTreeMap<String, Arc<[T]>>,
    entries: usize,
    young_since: Option<Instant>,
    /// Goes when `young` is full again or too old, except for what was used meanwhile.
    old: BTreeMap<String, Arc<[T]>>,
}

impl<T> Generations<T> {
    const EMPTY: Self = Self { young: BTreeMap::new(), entries: 0, young_since: None, old: BTreeMap::new() };

    fn insert(&mut self, path: &str, entries: Arc<[T]>, entries_max: usize, now: Instant) {
        let age = now.duration_since(*self.young_since.get_or_insert(now));
        if self.entries > entries_max || age >= GENERATION_AGE_MAX {
            self.old = std::mem::take(&mut self.young);
            self.entries = 0;
            self.young_since = Some(now);
        }

        self.entries += entries.len() + 1;
        self.young.insert(path.to_owned(), entries);
    }
}

impl<T> FileCache<T> {
    pub const fn new(entries_max: usize) -> Self {
        Self { generations: Mutex::new(Generations::EMPTY), entries_max }
    }

    pub async fn get(
        &self,
        path: &str,
        load: impl Future<Output = crate::Result<Vec<T>>>,
    ) -> crate::Result<Arc<[T]>> {
        self.get_at(Instant::now(), path, load).await
    }

    pub async fn get_at(
        &self,
        now: Instant,
        path: &str,
        load: impl Future<Output = crate::Result<Vec<T>>>,
    ) -> crate::Result<Arc<[T]>> {
        let lock = || self.generations.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = lock().young.get(path) {
            return Ok(Arc::clone(known));
        }
        let old = lock().old.remove(path);
        let entries = match old {
            Some(entries) => entries,
            None => load.await?.into(),
        };
        lock().insert(path, Arc::clone(&entries), self.entries_max, now);
        Ok(entries)
    }
}
