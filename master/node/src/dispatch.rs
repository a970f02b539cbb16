//! Wakes the streams of the workers and drivers that a commit concerns, and no others.

use crate::cluster::Cluster;
use crate::consensus::Published;
use firesteel_common::{ApplicationId, Secret, WorkerId};
use firesteel_master_core::{ShuffleTenants, changes, shuffle_tenants};
use std::collections::{BTreeMap, HashMap};
use std::hash::Hash;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::watch;

pub struct Dispatch(Mutex<Inner>);

struct Inner {
    published: watch::Receiver<Published>,
    /// Whoever is concerned by anything up to here has been woken.
    seen: Published,
    tenants: ShuffleTenants,
    workers: Bells<WorkerId>,
    drivers: Bells<ApplicationId>,
}

struct Bells<K>(HashMap<K, watch::Sender<()>>);

impl<K: Eq + Hash + Clone> Bells<K> {
    fn subscribe(&mut self, key: &K) -> watch::Receiver<()> {
        self.0.entry(key.clone()).or_default().subscribe()
    }

    fn ring(&mut self, key: &K) {
        if self.0.get(key).is_some_and(|bell| bell.send(()).is_err()) {
            self.0.remove(key);
        }
    }

    fn ring_all(&mut self) {
        self.0.retain(|_, bell| bell.send(()).is_ok());
    }
}

impl Dispatch {
    pub fn new(published: watch::Receiver<Published>) -> Self {
        let seen = published.borrow().clone();
        let (workers, drivers) = (Bells(HashMap::new()), Bells(HashMap::new()));
        Self(Mutex::new(Inner { published, tenants: shuffle_tenants(&seen.state), seen, workers, drivers }))
    }

    fn caught_up(&self) -> MutexGuard<'_, Inner> {
        let mut guard = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let inner = &mut *guard;
        let now = inner.published.borrow().clone();
        let old = std::mem::replace(&mut inner.seen, now.clone());
        let mut concerns_all = (old.epoch, old.leader) != (now.epoch, now.leader);
        if !Arc::ptr_eq(&old.state, &now.state) {
            let changes = changes(&old.state, &now.state, &mut inner.tenants);
            changes.workers.iter().for_each(|id| inner.workers.ring(id));
            changes.applications.iter().for_each(|id| inner.drivers.ring(id));
            concerns_all |= changes.concern_all;
        }
        if concerns_all {
            inner.workers.ring_all();
            inner.drivers.ring_all();
        }
        guard
    }

    pub fn worker_bell(&self, id: &WorkerId) -> watch::Receiver<()> {
        self.caught_up().workers.subscribe(id)
    }

    pub fn driver_bell(&self, id: &ApplicationId) -> watch::Receiver<()> {
        self.caught_up().drivers.subscribe(id)
    }

    /// The newest state. A stream must read it here: a change that is undone before the next look rings no bell.
    pub fn published(&self) -> Published {
        self.caught_up().seen.clone()
    }

    /// The newest state, and whose map outputs the worker shall keep in it.
    pub fn of_worker(&self, id: &WorkerId) -> (Published, BTreeMap<ApplicationId, Secret>) {
        let inner = self.caught_up();
        (inner.seen.clone(), inner.tenants.get(id).cloned().unwrap_or_default())
    }
}

/// Runs until the master stops.
pub async fn run(cluster: Cluster) {
    let mut published = cluster.published();
    loop {
        drop(cluster.dispatch().caught_up());
        tokio::select! {
            () = cluster.stopping().cancelled() => return,
            changed = published.changed() => if changed.is_err() { return },
        }
    }
}
