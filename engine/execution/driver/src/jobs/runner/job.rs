//! What the runner knows of a job beside what the scheduler does.

use crate::jobs::filters::JobFilters;
use crate::jobs::graph::Graph;
use crate::jobs::health::Trials;
use crate::jobs::inputs::{MapStatus, StageOutputs};
use crate::jobs::query::{Fragment, News, TaskKeyParts};
use crate::jobs::sizing::Sizing;
use firesteel_engine_core::AttemptId;
use firesteel_operators::UpdateOwner;
use firesteel_runtime::tasks::Fingerprint;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use tokio::sync::watch;

/// A job has the application leave its only host at most once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum MoveOfHost {
    Untried,
    /// The host is at fault if this stage finishes.
    OnTrial {
        stage: u32,
    },
    Decided,
}

pub struct Job {
    pub(super) graph: Graph,
    pub(super) fragments: HashMap<TaskKeyParts, Arc<Fragment>>,
    pub(super) news: watch::Sender<News>,
    pub(super) statuses: HashMap<AttemptId, MapStatus>,
    pub(super) filters: JobFilters,
    /// Of the stages that do not run as planned.
    pub(super) sizings: HashMap<u32, Sizing>,
    /// Of each shuffle, what all attempts have written into each partition.
    pub(super) partition_bytes: HashMap<u32, Vec<u64>>,
    pub(super) trials: HashMap<u32, Trials>,
    pub(super) move_of_host: MoveOfHost,
    /// Of each stage; made when first asked for, dropped when an output changes.
    pub(super) inputs: HashMap<u32, StageOutputs>,
    /// Bytes that the tasks of each stage have spilled, and those that attempts have.
    pub spilled: HashMap<u32, u64>,
    pub attempt_spilled: HashMap<AttemptId, u64>,
    /// Why attempts failed, in words.
    pub errors: HashMap<AttemptId, String>,
    pub(super) statement: Option<u32>,
    pub(super) changed: bool,
    pub(super) keep: bool,
    /// Bytes of the partitions and rows of results that are to be kept, and of what may be shared out.
    pub(super) measured: HashMap<AttemptId, (Vec<u64>, u64)>,
    pub(super) fingerprints: HashMap<AttemptId, Fingerprint>,
    /// What the last attempt of each task has added to accumulators.
    pub(super) updates: BTreeMap<TaskKeyParts, Vec<Vec<u8>>>,
    pub(super) finished_stages: HashSet<u32>,
    /// Of a job whose results stay: what goes nevertheless, by worker.
    pub(super) not_kept: Option<BTreeMap<String, Vec<String>>>,
}

impl Job {
    pub(super) fn new(
        graph: Graph,
        fragments: HashMap<TaskKeyParts, Arc<Fragment>>,
        news: watch::Sender<News>,
    ) -> Self {
        Self {
            filters: JobFilters::new(&graph.filter_scope),
            sizings: HashMap::new(),
            partition_bytes: HashMap::new(),
            trials: HashMap::new(),
            move_of_host: MoveOfHost::Untried,
            graph,
            fragments,
            news,
            statuses: HashMap::new(),
            inputs: HashMap::new(),
            spilled: HashMap::new(),
            attempt_spilled: HashMap::new(),
            errors: HashMap::new(),
            statement: None,
            changed: false,
            keep: false,
            measured: HashMap::new(),
            fingerprints: HashMap::new(),
            updates: BTreeMap::new(),
            finished_stages: HashSet::new(),
            not_kept: None,
        }
    }

    pub(super) fn task_count(&self, stage: u32) -> u32 {
        let planned = self.graph.stages.get(&stage).map_or(0, |shape| shape.tasks);
        Sizing::task_count(self.sizings.get(&stage), planned)
    }

    pub(super) fn into_updates(self) -> impl Iterator<Item = Vec<u8>> {
        self.updates.into_iter().flat_map(move |((stage, _), mut updates)| {
            if !self.finished_stages.contains(&stage) {
                updates.retain(|update| UpdateOwner::Script.payload(update).is_some());
            }
            updates
        })
    }
}
