//! Hides a store's latency: a scan requests the next bytes of its file, and of the files after it, while it decodes.

mod budget;
mod prefetch;

pub use budget::{fit_to_memory, slow_down};
pub use prefetch::FetchPlan;
pub(super) use prefetch::Prefetch;

use super::pinned::PinnedStore;
use super::ranges::REQUEST_BYTES_MAX;
use datafusion::common::runtime::SpawnedTask;
use datafusion::datasource::listing::{FileRange, PartitionedFile};
use datafusion::datasource::physical_plan::FileScanConfig;
use datafusion::execution::object_store::ObjectStoreUrl;
use futures::future::BoxFuture;
use object_store::ObjectStore;
use object_store::path::Path;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

const SMALL_FILES_AHEAD: usize = 128;
/// A large file counts as so many small ones: its footer is fetched outside the budget.
const LARGE_FILE_WEIGHT: usize = 16;

/// A format's guess of what it will read of a split. It may read the footer from the store.
pub type FetchPlanner =
    Box<dyn Fn(Arc<dyn ObjectStore>, PartitionedFile) -> BoxFuture<'static, FetchPlan> + Send + Sync>;

type SplitKey = (Path, Option<FileRange>);

fn key(split: &PartitionedFile) -> SplitKey {
    (split.path().clone(), split.range.clone())
}

struct Started {
    prefetch: Arc<Prefetch>,
    planning: SpawnedTask<()>,
}

enum SplitState {
    Waiting,
    Started(Started),
    Taken,
}

/// The splits of one scan.
struct Queue {
    /// One file group after the other.
    splits: Vec<(PartitionedFile, SplitState)>,
    places: HashMap<SplitKey, Place>,
    /// Whether a partition has taken a split of another's group. DataFusion then hands out all splits in
    /// one order. Until then the other groups may be those of other executors.
    steals_work: bool,
    /// Below a limit it grows with each file that is read, so a scan that ends early wastes little.
    files_ahead: usize,
}

#[derive(Clone, Copy)]
struct Place {
    index: usize,
    group: usize,
    group_end: usize,
}

impl Queue {
    fn new(scan: &FileScanConfig) -> Self {
        let mut splits = Vec::new();
        let mut places = HashMap::new();
        for (group, files) in scan.file_groups.iter().enumerate() {
            let group_end = splits.len() + files.len();
            for split in files.iter() {
                places.insert(key(split), Place { index: splits.len(), group, group_end });
                splits.push((split.clone(), SplitState::Waiting));
            }
        }

        let files_ahead = if scan.limit.is_some() { 0 } else { SMALL_FILES_AHEAD };
        Self { splits, places, steals_work: false, files_ahead }
    }

    /// What was started for the split, and the splits that follow it.
    fn take(
        &mut self,
        partition: usize,
        split: &PartitionedFile,
    ) -> (Option<Started>, &mut [(PartitionedFile, SplitState)]) {
        let Some(&place) = self.places.get(&key(split)) else { return (None, &mut []) };
        let (queued, state) = &mut self.splits[place.index];
        let started = match std::mem::replace(state, SplitState::Taken) {
            SplitState::Started(started) if queued.object_meta == split.object_meta => Some(started),
            _ => None,
        };

        self.steals_work |= place.group != partition;
        let end = if self.steals_work { self.splits.len() } else { place.group_end };
        (started, &mut self.splits[place.index + 1..end])
    }
}

/// What the partitions of one scan share while any of them runs. They take each other's files.
#[derive(Debug, Clone, Default)]
pub struct SharedFetches(Arc<Mutex<Vec<Weak<Mutex<Queue>>>>>);

impl SharedFetches {
    /// Copies of a source may scan other files.
    fn queue(&self, scan: &FileScanConfig) -> Arc<Mutex<Queue>> {
        let is_its = |queue: &Arc<Mutex<Queue>>| {
            let queue = lock(queue);
            scan.file_groups
                .iter()
                .flat_map(|group| group.iter())
                .all(|split| queue.places.contains_key(&key(split)))
        };

        let mut all = lock(&self.0);
        all.retain(|queue| queue.strong_count() > 0);
        all.iter().filter_map(Weak::upgrade).find(is_its).unwrap_or_else(|| {
            let queue = Arc::new(Mutex::new(Queue::new(scan)));
            all.push(Arc::downgrade(&queue));
            queue
        })
    }
}

/// Of one partition of a scan.
pub struct ReadAhead {
    store: Arc<dyn ObjectStore>,
    url: ObjectStoreUrl,
    planner: FetchPlanner,
    partition: usize,
    has_limit: bool,
    /// `None` on a disk.
    queue: Option<Arc<Mutex<Queue>>>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl ReadAhead {
    pub fn new(
        shared: &SharedFetches,
        store: Arc<dyn ObjectStore>,
        scan: &FileScanConfig,
        partition: usize,
        planner: FetchPlanner,
    ) -> Self {
        let url = scan.object_store_url.clone();
        let queue = (!url.as_str().starts_with("file:")).then(|| shared.queue(scan));
        Self { store, url, planner, partition, has_limit: scan.limit.is_some(), queue }
    }

    /// The store to read this split from.
    pub async fn open(&self, split: &PartitionedFile) -> Arc<PinnedStore> {
        let Some(queue) = &self.queue else { return self.pinned(split) };
        let Started { prefetch, planning } = self.advance(&mut lock(queue), split);

        let _ = planning.await;
        PinnedStore::prefetched(Arc::clone(&self.store), &self.url, &split.object_meta, prefetch)
    }

    /// For a split that statistics have ruled out.
    pub fn skip(&self, split: &PartitionedFile) {
        if let Some(queue) = &self.queue {
            lock(queue).take(self.partition, split);
        }
    }

    fn advance(&self, queue: &mut Queue, split: &PartitionedFile) -> Started {
        let mut room = queue.files_ahead;
        queue.files_ahead = (2 * room + 1).min(SMALL_FILES_AHEAD);

        let (own, following) = queue.take(self.partition, split);
        let own = own.unwrap_or_else(|| self.start(split));
        own.prefetch.open();

        for (next, state) in following {
            let weight = if next.object_meta.size > REQUEST_BYTES_MAX { LARGE_FILE_WEIGHT } else { 1 };
            let Some(left) = room.checked_sub(weight) else { break };
            room = left;
            match state {
                SplitState::Waiting => *state = SplitState::Started(self.start(next)),
                SplitState::Started(started) => started.prefetch.send(),
                SplitState::Taken => {}
            }
        }
        own
    }

    fn start(&self, split: &PartitionedFile) -> Started {
        let store: Arc<dyn ObjectStore> = self.pinned(split);
        let prefetch = Arc::new(Prefetch::new(Arc::clone(&store), split.object_meta.clone()));
        let may_end_early = self.has_limit && split.object_meta.size > REQUEST_BYTES_MAX;
        let plan = (!may_end_early).then(|| (self.planner)(store, split.clone()));

        let planned = Arc::clone(&prefetch);
        let planning = SpawnedTask::spawn(async move {
            if let Some(plan) = plan {
                planned.follow(plan.await);
            }
        });
        Started { prefetch, planning }
    }

    fn pinned(&self, split: &PartitionedFile) -> Arc<PinnedStore> {
        PinnedStore::new(Arc::clone(&self.store), &self.url, [&split.object_meta])
    }
}
