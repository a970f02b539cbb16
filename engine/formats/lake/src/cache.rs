//! What this process has decoded of files that never change, so that a query reads only the manifests that are new.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

pub struct FileCache<T> {
    generations: Mutex<Generations<T>>,
    /// Of all files together, in each of the two generations.
    entries_max: usize,
}

struct Generations<T> {
    young: BTreeMap<String, Arc<[T]>>,
    entries: usize,
    /// Goes when `young` is full again, except for what was used meanwhile.
    old: BTreeMap<String, Arc<[T]>>,
}

impl<T> FileCache<T> {
    pub const fn new(entries_max: usize) -> Self {
        Self {
            generations: Mutex::new(Generations { young: BTreeMap::new(), entries: 0, old: BTreeMap::new() }),
            entries_max,
        }
    }

    pub async fn get(
        &self,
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
        let mut all = lock();
        if all.entries > self.entries_max {
            (all.old, all.entries) = (std::mem::take(&mut all.young), 0);
        }
        all.entries += entries.len() + 1;
        all.young.insert(path.to_owned(), Arc::clone(&entries));
        Ok(entries)
    }
}
