//! Whom a change of the state concerns, so that a commit wakes those workers and drivers, and not ten thousand.

use crate::desired::{ShuffleTenants, shuffle_changes};
use crate::state::{Application, ClusterState, Worker};
use firesteel_common::{ApplicationId, WorkerId};
use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Those who may have to be told something new.
#[derive(Debug, Default)]
pub struct Changes {
    pub concern_all: bool,
    pub workers: BTreeSet<WorkerId>,
    pub applications: BTreeSet<ApplicationId>,
}

/// Also turns `tenants`, the [`crate::shuffle_tenants`] of the old state, into those of the new one.
pub fn changes(old: &ClusterState, new: &ClusterState, tenants: &mut ShuffleTenants) -> Changes {
    let concern_all =
        old.members != new.members || old.queues != new.queues || old.feature_level != new.feature_level;
    let mut changes = Changes { concern_all, ..Changes::default() };
    for (id, before, after) in differences(&old.applications, &new.applications) {
        changes.applications.insert(id.clone());
        for (worker, is_tenant) in shuffle_changes(before, after) {
            let own = tenants.entry(worker.clone()).or_default();
            match after.filter(|_| is_tenant) {
                Some(app) => own.insert(id.clone(), app.token.clone()),
                None => own.remove(id),
            };
            if own.is_empty() {
                tenants.remove(worker);
            }
            changes.workers.insert(worker.clone());
        }
        // Launches carry the specification, and a drained worker waits for the record.
        let is_alike =
            |(a, b): (&Application, &Application)| Arc::ptr_eq(&a.spec, &b.spec) && a.record == b.record;
        if let Some(app) = after.or(before).filter(|_| !before.zip(after).is_some_and(is_alike)) {
            changes.workers.extend(
                app.drivers.values().chain(app.executors.values()).map(|process| process.worker.clone()),
            );
        }
    }
    for (id, before, after) in differences(&old.workers, &new.workers) {
        changes.workers.insert(id.clone());
        let as_host = |worker: &Worker| (worker.status, worker.draining, worker.host.clone(), worker.port);
        if before.map(as_host) != after.map(as_host) {
            changes.applications.extend(tenants.get(id).into_iter().flat_map(BTreeMap::keys).cloned());
        }
    }
    changes
}

/// The entries that two maps do not share, each as it was and as it is.
pub(crate) fn differences<'a, K: Ord, V>(
    old: &'a BTreeMap<K, Arc<V>>,
    new: &'a BTreeMap<K, Arc<V>>,
) -> impl Iterator<Item = (&'a K, Option<&'a V>, Option<&'a V>)> {
    let (mut old, mut new) = (old.iter().peekable(), new.iter().peekable());
    std::iter::from_fn(move || {
        while old.peek().zip(new.peek()).is_some_and(|(a, b)| Arc::ptr_eq(a.1, b.1)) {
            old.next();
            new.next();
        }
        let order = match (old.peek(), new.peek()) {
            (Some(a), Some(b)) => a.0.cmp(b.0),
            (Some(_), None) => Ordering::Less,
            (None, _) => Ordering::Greater,
        };
        let (before, after) = (old.next_if(|_| order.is_le()), new.next_if(|_| order.is_ge()));
        Some((before.or(after)?.0, before.map(|(_, value)| &**value), after.map(|(_, value)| &**value)))
    })
}

impl ClusterState {
    /// Whether an earlier state knew an application or a worker that this one does not.
    pub fn has_forgotten_since(&self, old: &Self) -> bool {
        old.forgotten_applications() != self.forgotten_applications()
            || differences(&old.workers, &self.workers).any(|(_, _, after)| after.is_none())
    }
}
