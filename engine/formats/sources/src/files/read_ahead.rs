//! Fetches the next small files of a scan while it reads one, each with one request.
//!
//! A scan opens its files one after another, and in an object store each would cost it a round trip or more.

use super::pinned::PinnedStore;
use bytes::Bytes;
use datafusion::common::runtime::SpawnedTask;
use datafusion::datasource::physical_plan::FileScanConfig;
use datafusion::execution::object_store::ObjectStoreUrl;
use futures::FutureExt;
use futures::future::{BoxFuture, Shared};
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt};
use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use tokio::sync::{Semaphore, SemaphorePermit};

/// Such a file arrives in the time of a round trip.
const FILE_BYTES_MAX: u64 = 2 << 20;
/// A smaller file counts as so much, which bounds the requests, too.
const REQUEST_BYTES: u64 = 256 << 10;
const FILES_AHEAD_MAX: usize = 48;

/// The bytes that all scans of this process may have fetched and not yet opened.
static BUDGET: Semaphore = Semaphore::const_new(32 << 20);

/// `None` after an error, which the reader's own request then meets.
pub(super) type Content = Shared<BoxFuture<'static, Option<Bytes>>>;

struct Fetch {
    file: ObjectMeta,
    content: Content,
    _budget: SemaphorePermit<'static>,
}

#[derive(Default)]
struct Fetches {
    /// `None` once the file has had its turn.
    by_path: HashMap<Path, Option<Fetch>>,
    /// It grows with each file that is read, so a scan that ends early or skips files wastes little.
    files_ahead: usize,
}

/// What the partitions of one scan share while any of them runs. They take each other's files.
#[derive(Debug, Clone, Default)]
pub struct SharedFetches(Arc<Mutex<Weak<Mutex<Fetches>>>>);

/// Of one partition of a scan.
pub struct ReadAhead {
    store: Arc<dyn ObjectStore>,
    url: ObjectStoreUrl,
    /// For each small file, the next one of its group.
    successors: HashMap<Path, ObjectMeta>,
    fetches: Arc<Mutex<Fetches>>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl ReadAhead {
    pub fn new(shared: &SharedFetches, store: Arc<dyn ObjectStore>, scan: &FileScanConfig) -> Self {
        let url = scan.object_store_url.clone();
        let mut successors = HashMap::new();
        for group in scan.file_groups.iter().filter(|_| !url.as_str().starts_with("file:")) {
            let small =
                || group.iter().map(|file| &file.object_meta).filter(|file| file.size <= FILE_BYTES_MAX);
            let pairs = small().zip(small().skip(1)).filter(|(file, next)| file != next);
            successors.extend(pairs.map(|(file, next)| (file.location.clone(), next.clone())));
        }

        let mut shared = lock(&shared.0);
        let fetches = shared.upgrade().unwrap_or_default();
        *shared = Arc::downgrade(&fetches);
        Self { store, url, successors, fetches }
    }

    /// The store to read this file from.
    pub fn open(&self, file: &ObjectMeta) -> Arc<PinnedStore> {
        if self.successors.is_empty() {
            return self.pinned(file);
        }

        let mut fetches = lock(&self.fetches);
        let own =
            fetches.by_path.insert(file.location.clone(), None).flatten().filter(|fetch| fetch.file == *file);
        fetches.files_ahead = (2 * fetches.files_ahead + 1).min(FILES_AHEAD_MAX);

        let following = std::iter::successors(Some(file), |file| self.successors.get(&file.location)).skip(1);
        for next in following.take(fetches.files_ahead) {
            if !fetches.by_path.contains_key(&next.location) {
                let Some(fetch) = self.fetch(next) else { break };
                fetches.by_path.insert(next.location.clone(), Some(fetch));
            }
        }

        match own {
            Some(fetch) => PinnedStore::fetched(Arc::clone(&self.store), &self.url, file, fetch.content),
            None => self.pinned(file),
        }
    }

    /// For a file that statistics have ruled out.
    pub fn skip(&self, file: &ObjectMeta) {
        if !self.successors.is_empty() {
            let mut fetches = lock(&self.fetches);
            fetches.by_path.insert(file.location.clone(), None);
            fetches.files_ahead /= 2;
        }
    }

    fn pinned(&self, file: &ObjectMeta) -> Arc<PinnedStore> {
        PinnedStore::new(Arc::clone(&self.store), &self.url, [file])
    }

    /// `None` if the budget is spent. Dropped, the request is cancelled.
    fn fetch(&self, file: &ObjectMeta) -> Option<Fetch> {
        let budget = BUDGET.try_acquire_many(file.size.max(REQUEST_BYTES) as u32).ok()?;
        let store = self.pinned(file);
        let path = file.location.clone();

        let request = SpawnedTask::spawn(async move { store.get(&path).await?.bytes().await });
        let content = request.map(|outcome| outcome.ok()?.ok()).boxed().shared();
        Some(Fetch { file: file.clone(), content, _budget: budget })
    }
}
