//! Drivers and executors as the masters know them.

use firesteel_common::placement::Addresses;
use firesteel_common::{ApplicationId, ExecutorState, Resources, WorkerId};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::{BTreeMap, btree_map};
use std::sync::Arc;

/// An executor, or a cluster-mode driver.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Process {
    pub worker: WorkerId,
    pub incarnation: u64,
    pub resources: Resources,
    pub state: ExecutorState,
    /// Log index of the grant: rises with every launch, across leaders.
    pub grant_index: u64,
    pub granted_ms: u64,
    pub started_ms: Option<u64>,
    pub ended_ms: Option<u64>,
    /// HOST:PORT of a running executor; empty otherwise.
    pub address: String,
    /// How it ended, in words; empty while it lives.
    pub message: String,
    /// Its units of custom resources.
    #[serde(default, skip_serializing_if = "Addresses::is_empty")]
    pub addresses: Addresses,
    /// An executor with notice counts no more as one of those that its application is meant to have.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub notice: Option<Box<Notice>>,
    /// Ended: its driver needs nothing more of what it has left on its worker.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_vacated: bool,
}

impl Process {
    pub fn is_live(&self) -> bool {
        !self.state.is_final()
    }

    /// When the leader ends it, unless its driver has given it back by then.
    pub fn eviction_ms(&self) -> Option<u64> {
        match self.notice.as_deref().filter(|_| self.is_live())? {
            Notice::Preemption { until_ms, .. } => Some(*until_ms),
            Notice::Drain | Notice::Exclusion => None,
        }
    }
}

/// Why an executor is to finish its tasks and go.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Notice {
    Preemption {
        for_application: ApplicationId,
        for_queue: String,
        until_ms: u64,
    },
    /// There is no deadline: a drain costs no query anything.
    Drain,
    /// Its own driver leaves the worker out.
    Exclusion,
}

impl Notice {
    /// Follows the name of an executor that has gone.
    pub(crate) fn in_words(&self) -> String {
        match self {
            Self::Preemption { for_queue, .. } => {
                format!("was preempted for the guarantee of queue {for_queue}")
            }
            Self::Drain => "has left its worker, which is being drained".to_owned(),
            Self::Exclusion => "has left its worker, which the application has excluded".to_owned(),
        }
    }
}

/// An application's executors by number. They are counted as they change, because each round of the scheduler asks for the sums.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Executors {
    by_number: BTreeMap<u32, Arc<Process>>,
    live: u32,
    leaving: u32,
    /// Of the live ones: cores and MiB.
    held: (u64, u128),
}

impl Executors {
    pub fn live(&self) -> u32 {
        self.live
    }

    /// Live ones without notice.
    pub fn staying(&self) -> u32 {
        self.live - self.leaving
    }

    pub(crate) fn has_leaving(&self) -> bool {
        self.leaving > 0
    }

    pub(crate) fn held(&self) -> Resources {
        Resources::new(self.held.0.try_into().unwrap_or(u32::MAX), self.held.1.try_into().unwrap_or(u64::MAX))
    }

    pub fn insert(&mut self, number: u32, process: Arc<Process>) {
        self.remove(number);
        if process.is_live() {
            self.live += 1;
            self.leaving += u32::from(process.notice.is_some());
            self.held.0 += u64::from(process.resources.cores);
            self.held.1 += u128::from(process.resources.memory_mib);
        }
        self.by_number.insert(number, process);
    }

    pub(crate) fn remove(&mut self, number: u32) -> Option<Arc<Process>> {
        let process = self.by_number.remove(&number)?;
        if process.is_live() {
            self.live -= 1;
            self.leaving -= u32::from(process.notice.is_some());
            self.held.0 -= u64::from(process.resources.cores);
            self.held.1 -= u128::from(process.resources.memory_mib);
        }
        Some(process)
    }

    pub(crate) fn change<T>(&mut self, number: u32, change: impl FnOnce(&mut Process) -> T) -> Option<T> {
        let mut process = self.remove(number)?;
        let changed = change(Arc::make_mut(&mut process));
        self.insert(number, process);
        Some(changed)
    }
}

impl std::ops::Deref for Executors {
    type Target = BTreeMap<u32, Arc<Process>>;

    fn deref(&self) -> &Self::Target {
        &self.by_number
    }
}

impl<'a> IntoIterator for &'a Executors {
    type Item = (&'a u32, &'a Arc<Process>);
    type IntoIter = btree_map::Iter<'a, u32, Arc<Process>>;

    fn into_iter(self) -> Self::IntoIter {
        self.by_number.iter()
    }
}

impl Serialize for Executors {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.by_number.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Executors {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut executors = Self::default();
        for (number, process) in BTreeMap::deserialize(deserializer)? {
            executors.insert(number, process);
        }
        Ok(executors)
    }
}
