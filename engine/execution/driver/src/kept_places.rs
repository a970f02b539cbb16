//! Where the outputs of a cached table are. They move off a worker that is being drained.
//!
//! They are copied, not computed again: a checkpoint's query may give other rows the second time, or its source may be gone.

use crate::fleet::Executor;
use crate::jobs::{Command, Fragment, Jobs, KeptOutput, Order, Outcome, run_attempt};
use crate::link::MasterView;
use crate::progress::Listed;
use crate::reach::{Reach, news};
use arrow::datatypes::SchemaRef;
use datafusion::execution::TaskContext;
use firesteel_proto::v1;
use firesteel_runtime::cached::{CachedScanExec, Piece, Place};
use firesteel_runtime::panics::lock;
use firesteel_runtime::transport::ApplicationChannels;
use futures::StreamExt;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;
use tokio::sync::watch;

/// After a move that has failed, and while queries still read the old places.
const LOOK_AGAIN: Duration = Duration::from_secs(1);

#[derive(Default)]
pub struct KeptPlaces {
    outputs: Mutex<Vec<KeptOutput>>,
    /// The places of each scan that was planned. It needs them for as long as it lives.
    scans: Mutex<Vec<Weak<Vec<Place>>>>,
    pub is_lost: AtomicBool,
}

impl KeptPlaces {
    pub fn new(outputs: Vec<KeptOutput>) -> Self {
        Self { outputs: Mutex::new(outputs), ..Self::default() }
    }

    pub fn outputs(&self) -> Vec<KeptOutput> {
        lock(&self.outputs).clone()
    }

    pub fn workers(&self) -> BTreeSet<String> {
        lock(&self.outputs).iter().map(|output| output.worker.clone()).collect()
    }

    /// What a scan reads, and where. `addresses` are those of the workers.
    pub fn for_scan(&self, addresses: &BTreeMap<String, String>) -> (Vec<Piece>, Arc<Vec<Place>>) {
        // Nothing moves before this scan is known.
        let outputs = lock(&self.outputs);
        let mut places = Vec::<Place>::new();
        let mut all = Vec::new();
        for kept in outputs.iter() {
            let known = places.iter().position(|place| place.worker == kept.worker);
            all.extend(pieces(kept, known.unwrap_or(places.len())).flatten());
            places.extend(known.is_none().then(|| place(kept, addresses)));
        }

        let places = Arc::new(places);
        let mut scans = lock(&self.scans);
        scans.retain(|scan| scan.strong_count() > 0);
        scans.push(Arc::downgrade(&places));
        (all, places)
    }

    /// Those that have outputs, and those from which a scan still reads.
    fn needed_workers(&self) -> BTreeSet<String> {
        let mut workers = if self.is_lost.load(Ordering::Relaxed) { BTreeSet::new() } else { self.workers() };
        for places in lock(&self.scans).iter().filter_map(Weak::upgrade) {
            workers.extend(places.iter().map(|place| place.worker.clone()));
        }
        workers
    }

    pub fn bytes_by_worker(&self) -> BTreeMap<String, u64> {
        let mut bytes = BTreeMap::<String, u64>::new();
        for output in lock(&self.outputs).iter() {
            *bytes.entry(output.worker.clone()).or_default() += output.partition_bytes.iter().sum::<u64>();
        }
        bytes
    }
}

/// Of each partition; `None` for one without rows.
fn pieces(kept: &KeptOutput, place: usize) -> impl Iterator<Item = Option<Piece>> {
    (0..).zip(&kept.partition_bytes).map(move |(partition, &bytes)| {
        (bytes > 0).then(|| Piece { output: kept.output.clone(), partition, place, bytes })
    })
}

fn place(kept: &KeptOutput, addresses: &BTreeMap<String, String>) -> Place {
    Place {
        worker: kept.worker.clone(),
        // Without one, whoever reads from it finds it lost.
        address: addresses.get(&kept.worker).cloned().unwrap_or_default(),
        dir: kept.dir.clone(),
        machine: kept.machine.clone(),
    }
}

/// Moves the outputs of one table.
pub struct Mover {
    pub table: String,
    pub schema: SchemaRef,
    pub places: Arc<KeptPlaces>,
    pub listed: Weak<Listed>,
    /// It encodes plans.
    pub context: Arc<TaskContext>,
    pub channels: ApplicationChannels,
    pub view: watch::Receiver<MasterView>,
    pub reach: Reach,
    pub jobs: Jobs,
}

impl Mover {
    /// Runs until it is dropped.
    pub async fn follow_drains(mut self) {
        let Some(query) = self.places.outputs().first().map(|kept| kept.output.query) else { return };
        loop {
            let draining = self.view.borrow_and_update().draining.clone();
            let mut is_in_the_way = false;
            if !draining.is_empty() {
                if !self.places.is_lost.load(Ordering::Relaxed)
                    && !self.places.workers().is_disjoint(&draining)
                {
                    self.move_off(&draining, query).await;
                    self.listed.upgrade().inspect(|listed| listed.lies_on(self.places.bytes_by_worker()));
                }
                let workers = self.places.needed_workers();
                is_in_the_way = !workers.is_disjoint(&draining);
                self.jobs.send(Command::KeptOn { query, workers });
            }
            news(&mut self.view, is_in_the_way.then_some(LOOK_AGAIN)).await;
        }
    }

    /// What cannot move now stays where it is.
    async fn move_off(&self, draining: &BTreeSet<String>, query: u128) {
        // An idle application may have no executor.
        let _under_way = self.reach.begin_query();
        self.jobs.send(Command::Allocate);
        let Ok((mut targets, _pin)) = self.reach.pinned().await else { return };
        targets.retain(|executor| !draining.contains(&executor.worker));
        let mut workers = self.places.needed_workers();
        workers.extend(targets.iter().map(|executor| executor.worker.clone()));
        self.jobs.send(Command::KeptOn { query, workers });

        let leaving =
            self.places.outputs().into_iter().enumerate().filter(|(_, kept)| draining.contains(&kept.worker));
        let moves = Vec::from_iter(leaving.zip(targets.iter().cycle()));
        let moved = futures::stream::iter(moves).for_each_concurrent(
            targets.len(),
            |((index, kept), target)| async move {
                if let Some(copy) = self.copy(&kept, target).await {
                    lock(&self.places.outputs)[index] = copy;
                }
            },
        );
        moved.await;
    }

    /// A task reads the output's partitions, and writes them under the same name on its own worker.
    async fn copy(&self, kept: &KeptOutput, target: &Executor) -> Option<KeptOutput> {
        let places = Arc::new(vec![place(kept, &self.view.borrow().hosts)]);
        let partitions = pieces(kept, 0).map(Vec::from_iter).collect();
        let columns = (0..self.schema.fields().len()).collect();
        let scan = CachedScanExec::try_new(
            self.table.clone(),
            Arc::clone(&self.schema),
            columns,
            partitions,
            places,
        );
        let fragment = Arc::new(Fragment::new(Arc::new(scan.ok()?), Arc::clone(&self.context)));
        let request = v1::RunTask {
            output: kept.output.to_string(),
            task_count: 1,
            compression: "lz4".to_owned(),
            ..Default::default()
        };

        let order = Order { request, fragment, filters: None };
        let why = match run_attempt(self.channels.clone(), target.address.clone(), order).await {
            Outcome::Success(v1::TaskSuccess {
                dir,
                machine,
                partition_bytes,
                rows,
                is_inline: false,
                ..
            }) => {
                let worker = target.worker.clone();
                return Some(KeptOutput {
                    output: kept.output.clone(),
                    worker,
                    dir,
                    machine,
                    partition_bytes,
                    rows,
                    fingerprint: kept.fingerprint,
                });
            }
            Outcome::Success(_) => "the copy is no file".to_owned(),
            Outcome::Failure(failure) => {
                // The worker has answered, and does not have it whole.
                let is_lost = !failure.lost_output.is_empty() && failure.unreachable_worker.is_empty();
                self.places.is_lost.fetch_or(is_lost, Ordering::Relaxed);
                failure.message
            }
            Outcome::Unknown(why) | Outcome::Impossible(why) => why,
        };
        tracing::warn!("a part of cached table {} could not leave worker {}: {why}", self.table, kept.worker);
        None
    }
}
