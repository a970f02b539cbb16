//! Where a process fits: what the alive workers have free, as a round uses it up.

use super::elastic::Step;
use super::rank::{ExecutorsByWorker, rank};
use super::setbacks::{Setback, Setbacks};
use crate::state::{Application, ClusterState, Process, Worker};
use firesteel_common::{Resources, WorkerId};
use std::collections::BTreeMap;

/// The alive workers and what is free on each.
#[derive(Debug, Clone)]
pub(super) struct Rooms<'a>(Vec<(&'a Worker, Resources)>);

/// Where in [`Rooms`] a worker is.
#[derive(Debug, Clone, Copy)]
pub(super) struct Place(usize);

/// What an application may have of a worker: nothing where nothing of it may be placed.
#[derive(Debug, Clone, Copy)]
pub(super) struct Offer<'a> {
    pub worker: &'a Worker,
    pub free: Resources,
    /// If the worker ran nothing.
    pub capacity: Resources,
    /// Something could not be launched there lately.
    pub is_suspect: bool,
}

/// Which workers an application may be placed on.
#[derive(Debug)]
pub(super) struct Terms<'a> {
    axes: Vec<&'a str>,
    /// The specification of a PySpark script whose driver is to be placed.
    needs_python: Option<&'a firesteel_common::ApplicationSpec>,
    /// What it has on each worker and keeps.
    own: BTreeMap<&'a WorkerId, Resources>,
    suspects: BTreeMap<&'a WorkerId, Setback<'a>>,
    /// It leaves the suspects alone. Where the other workers could never hold it, it does not: then suspects only come last.
    avoids_suspects: bool,
    pub packs: bool,
}

impl<'a> Terms<'a> {
    pub fn of(app: &'a Application, step: &Step, rooms: &Rooms<'a>, setbacks: &Setbacks<'a>) -> Self {
        let suspects = setbacks.for_application(app);
        // One that runs is not told that it could never have more because of what it has.
        let executors = app.live_executors().filter(|_| step.is_start);
        let mut own = BTreeMap::new();
        for (_, process) in app.live_driver().into_iter().chain(executors) {
            let taken: &mut Resources = own.entry(&process.worker).or_default();
            *taken = Resources::total([*taken, process.resources]);
        }
        let mut terms = Self {
            axes: app.spec.required_axes().collect(),
            needs_python: (step.driver.is_some() && app.spec.kind.is_pyspark()).then_some(&*app.spec),
            own,
            avoids_suspects: !suspects.is_empty(),
            suspects,
            packs: false,
        };
        terms.avoids_suspects = terms.avoids_suspects && rooms.could_hold(step, &terms);
        terms
    }

    /// When they change although no state has: the first suspect is none any more.
    pub fn end_ms(&self) -> Option<u64> {
        self.suspects.values().map(|setback| setback.until_ms).min()
    }

    /// Why nothing of the application is placed on a worker that would take it.
    pub fn avoided(&self, worker: &Worker) -> Option<&'a str> {
        self.suspects.get(&worker.id).filter(|_| self.avoids_suspects).map(|setback| setback.why)
    }

    /// Whether the worker isolates as the application demands.
    pub fn isolates(&self, worker: &Worker) -> bool {
        worker.isolates(&self.axes)
    }

    pub fn has_python(&self, worker: &Worker) -> bool {
        self.needs_python.is_none_or(|spec| worker.python.as_ref().is_some_and(|python| python.serves(spec)))
    }

    fn admit(&self, worker: &Worker) -> bool {
        worker.takes_work()
            && self.isolates(worker)
            && self.has_python(worker)
            && self.avoided(worker).is_none()
    }

    fn offer(&self, (worker, free): &(&'a Worker, Resources)) -> Offer<'a> {
        let is_open = self.admit(worker);
        let open = |amount| if is_open { amount } else { Resources::default() };
        Offer {
            worker,
            free: open(*free),
            capacity: open(worker.capacity),
            is_suspect: self.suspects.contains_key(&worker.id),
        }
    }

    /// What the application could ever get of a worker.
    fn idle(&self, offer: &Offer<'_>) -> Resources {
        offer.capacity.saturating_sub(self.own.get(&offer.worker.id).copied().unwrap_or_default())
    }
}

impl<'a> Rooms<'a> {
    pub fn of(state: &'a ClusterState) -> Self {
        Self(state.alive_workers().map(|worker| (&**worker, worker.free())).collect())
    }

    /// What the application may have of each worker.
    pub fn offers(&self, terms: &Terms<'a>) -> impl Iterator<Item = Offer<'a>> {
        self.0.iter().map(|room| terms.offer(room))
    }

    /// Whether all of `step` fits now.
    pub fn hold(&self, step: &Step, terms: &Terms<'a>) -> bool {
        fits(step, || self.offers(terms).map(|offer| offer.free))
    }

    /// Whether all of `step` would fit if nothing of other applications ran.
    pub fn could_hold(&self, step: &Step, terms: &Terms<'a>) -> bool {
        fits(step, || self.offers(terms).map(|offer| terms.idle(&offer)))
    }

    /// The best place for an executor.
    pub fn best(&self, need: Resources, terms: &Terms<'a>, own: &ExecutorsByWorker<'_>) -> Option<Place> {
        self.best_where(terms, own, |offer| offer.free.fits(need))
    }

    /// The best place for the driver that leaves room for the executors of `step`.
    pub fn best_for_driver(&self, driver: Resources, step: &Step, terms: &Terms<'a>) -> Option<Place> {
        let all: u64 = self.offers(terms).map(|offer| count(offer.free, step.executor)).sum();
        let leaves_room = |offer: &Offer<'_>| leaves_room(offer.free, driver, step, all);
        self.best_where(terms, &ExecutorsByWorker::new(), leaves_room)
    }

    fn best_where(
        &self,
        terms: &Terms<'a>,
        own: &ExecutorsByWorker<'_>,
        fits: impl Fn(&Offer<'a>) -> bool,
    ) -> Option<Place> {
        let fitting = self.offers(terms).enumerate().filter(|(_, offer)| fits(offer));
        fitting.min_by_key(|(_, offer)| rank(offer, own, terms.packs)).map(|(place, _)| Place(place))
    }

    pub fn release(&mut self, process: &Process) {
        if let Some((_, free)) = self.0.iter_mut().find(|(worker, _)| worker.id == process.worker) {
            *free = Resources::total([*free, process.resources]);
        }
    }

    pub fn take(&mut self, Place(place): Place, need: Resources) -> &'a Worker {
        let (worker, free) = &mut self.0[place];
        *free = free.saturating_sub(need);
        worker
    }
}

/// Whether rooms of these sizes hold all of `step` at the same time.
fn fits<I: Iterator<Item = Resources>>(step: &Step, rooms: impl Fn() -> I) -> bool {
    let all: u64 = rooms().map(|room| count(room, step.executor)).sum();
    match step.driver {
        None => all >= u64::from(step.executors),
        Some(driver) => rooms().any(|room| leaves_room(room, driver, step, all)),
    }
}

/// Whether a room holds the driver and leaves place for the executors of `step`, there and elsewhere. `all`: how many all rooms hold
/// without the driver.
fn leaves_room(room: Resources, driver: Resources, step: &Step, all: u64) -> bool {
    let left = room.checked_sub(driver);
    let executors = |left| all - count(room, step.executor) + count(left, step.executor);
    left.is_some_and(|left| executors(left) >= u64::from(step.executors))
}

/// How many times `need` fits.
fn count(room: Resources, need: Resources) -> u64 {
    let by_cores = room.cores.checked_div(need.cores).map_or(u64::from(u32::MAX), u64::from);
    let by_memory = room.memory_mib.checked_div(need.memory_mib).unwrap_or(u64::from(u32::MAX));
    by_cores.min(by_memory)
}
