//! Which workers an application may be placed on, and how many of its processes each would take.

use super::elastic::Step;
use super::rooms::{Room, Rooms};
use super::setbacks::{Fault, Setback, Setbacks};
use crate::state::{Application, Worker};
use firesteel_common::settings::{APART, DRIVER_RESOURCE, EXECUTOR_RESOURCE, LABELS, PER_WORKER};
use firesteel_common::{ApplicationId, Resources, WorkerId};
use std::collections::BTreeMap;

/// Units of custom resources by name.
pub(super) type Amounts<'a> = Vec<(&'a str, usize)>;

/// What an application may have of a worker.
#[derive(Debug, Clone, Copy)]
pub(super) struct Space {
    pub amount: Resources,
    /// The most executors that custom resources and the limit per worker allow.
    most: u64,
    /// The same beside the driver; `None` where that lacks its own resources.
    most_beside_driver: Option<u64>,
}

impl Space {
    const NONE: Self = Self { amount: Resources::new(0, 0), most: 0, most_beside_driver: None };

    pub fn executors(self, executor: Resources) -> u64 {
        count(self.amount, executor).min(self.most)
    }

    /// How many fewer executors fit with the driver; `None` if it does not fit itself.
    pub fn displaced(self, driver: Resources, executor: Resources) -> Option<u64> {
        let beside = count(self.amount.checked_sub(driver)?, executor).min(self.most_beside_driver?);
        Some(self.executors(executor) - beside)
    }
}

fn count(room: Resources, need: Resources) -> u64 {
    let by_cores = room.cores.checked_div(need.cores).map_or(u64::from(u32::MAX), u64::from);
    by_cores.min(room.memory_mib.checked_div(need.memory_mib).unwrap_or(u64::from(u32::MAX)))
}

#[derive(Debug)]
pub(super) struct Terms<'a> {
    pub app: &'a Application,
    axes: Vec<&'a str>,
    /// The driver of a PySpark script is to be placed, or a process of a session.
    needs_python: bool,
    pub selector: &'a str,
    pub group: &'a str,
    pub per_worker: Option<u32>,
    pub executor_amounts: Amounts<'a>,
    pub driver_amounts: Amounts<'a>,
    /// Its live executors by worker, with this round's. Counted only where they matter.
    pub executors: BTreeMap<&'a WorkerId, u32>,
    /// One that runs is not told that it could never have more because of the executors that it has.
    keeps_executors: bool,
    suspects: BTreeMap<&'a WorkerId, Setback<'a>>,
    /// It leaves the suspects alone. Where the other workers could never hold it, it does not: then suspects only come last.
    avoids_suspects: bool,
    pub packs: bool,
    /// It leaves the workers alone that these have reserved.
    pub yields_to: Vec<&'a ApplicationId>,
    /// Its driver stays off these workers: see [`Rooms::last_for_executors`].
    pub kept_for_executors: Vec<&'a WorkerId>,
}

impl<'a> Terms<'a> {
    pub fn of(app: &'a Application, step: &Step, rooms: &Rooms<'a>, setbacks: &Setbacks<'a>) -> Self {
        let (spec, suspects) = (&app.spec, setbacks.for_application(app));
        let mut terms = Self {
            app,
            axes: spec.required_axes().collect(),
            needs_python: wants_python(app, step, rooms),
            selector: spec.said(&LABELS),
            group: spec.said(&APART),
            per_worker: spec.said(&PER_WORKER).parse().ok(),
            executor_amounts: spec.amounts(&EXECUTOR_RESOURCE).collect(),
            driver_amounts: spec.amounts(&DRIVER_RESOURCE).filter(|_| app.is_cluster_mode()).collect(),
            executors: BTreeMap::new(),
            keeps_executors: step.is_start,
            avoids_suspects: !suspects.is_empty(),
            suspects,
            packs: false,
            yields_to: Vec::new(),
            kept_for_executors: rooms.last_for_executors(app),
        };
        if step.is_start || terms.per_worker.is_some() {
            terms.count_executors();
        }
        terms.avoids_suspects = terms.avoids_suspects && rooms.could_hold(step, &terms);
        terms
    }

    pub fn count_executors(&mut self) {
        self.executors.clear();
        for (_, executor) in self.app.live_executors() {
            *self.executors.entry(&executor.worker).or_default() += 1;
        }
    }

    pub fn executors_on(&self, worker: &Worker) -> u32 {
        self.executors.get(&worker.id).copied().unwrap_or(0)
    }

    /// When they change although no state has: the first suspect is none any more.
    pub fn end_ms(&self) -> Option<u64> {
        self.suspects.values().map(|setback| setback.until_ms).min()
    }

    pub fn has_suspects(&self) -> bool {
        !self.suspects.is_empty()
    }

    /// Something could not be launched there lately.
    pub fn suspects(&self, worker: &Worker) -> bool {
        self.suspects.contains_key(&worker.id)
    }

    /// Why nothing of the application is placed on a worker that would take it.
    pub fn avoided(&self, worker: &Worker) -> Option<Fault<'a>> {
        self.suspects.get(&worker.id).filter(|_| self.avoids_suspects).map(|setback| setback.why)
    }

    /// Whether the worker isolates as the application demands.
    pub fn isolates(&self, worker: &Worker) -> bool {
        worker.isolates(&self.axes)
    }

    pub fn has_python(&self, worker: &Worker) -> bool {
        !self.needs_python || worker.python.as_ref().is_some_and(|python| python.serves(&self.app.spec))
    }

    pub fn selects(&self, worker: &Worker) -> bool {
        self.selector.is_empty() || worker.equipment.satisfies(self.selector)
    }

    /// Whether only some workers could ever serve it, whatever their size.
    pub fn is_selective(&self) -> bool {
        !(self.selector.is_empty() && self.executor_amounts.is_empty() && self.driver_amounts.is_empty())
    }

    /// Whether another application asks for the same labels and custom resources.
    pub fn selects_as(&self, other: &Application) -> bool {
        let (own, other) = (&self.app.spec, &other.spec);
        self.selector == other.said(&LABELS)
            && [&EXECUTOR_RESOURCE, &DRIVER_RESOURCE]
                .into_iter()
                .all(|setting| own.amounts(setting).eq(other.amounts(setting)))
    }

    /// The other application of its group that is there.
    pub fn rival(&self, room: &Room<'a>) -> Option<&'a ApplicationId> {
        room.groups.iter().find(|(group, id)| *group == self.group && **id != self.app.id).map(|(_, id)| *id)
    }

    pub fn reserver(&self, room: &Room<'a>) -> Option<&'a ApplicationId> {
        room.reserved_for.filter(|id| self.yields_to.contains(id))
    }

    pub fn admit(&self, room: &Room<'a>) -> bool {
        let worker = room.worker;
        worker.takes_work()
            && self.isolates(worker)
            && self.has_python(worker)
            && self.selects(worker)
            && self.avoided(worker).is_none()
            && self.rival(room).is_none()
    }

    /// What the application may have of a worker now.
    pub fn free(&self, room: &Room<'a>) -> Space {
        if !self.admit(room) || self.reserver(room).is_some() {
            return Space::NONE;
        }
        let space = self.space(room.free, self.executors_on(room.worker), |name| room.free_units(name));
        let takes_driver = !self.kept_for_executors.contains(&&room.worker.id);
        Space { most_beside_driver: space.most_beside_driver.filter(|_| takes_driver), ..space }
    }

    /// What it could have if nothing of other applications ran.
    pub fn idle(&self, room: &Room<'a>) -> Space {
        if !self.admit(room) {
            return Space::NONE;
        }
        let worker = room.worker;
        let executors = if self.keeps_executors { self.executors_on(worker) } else { 0 };
        let driver =
            self.app.live_driver().map(|(_, driver)| driver).filter(|driver| driver.worker == worker.id);
        let own = Resources::total(
            driver.map(|driver| driver.resources).into_iter().chain([self
                .app
                .spec
                .executor
                .times(executors)]),
        );
        self.space(worker.capacity.saturating_sub(own), executors, |name| {
            let own = amount_of(&self.executor_amounts, name).saturating_mul(executors as usize);
            let own = own.saturating_add(driver.map_or(0, |_| amount_of(&self.driver_amounts, name)));
            room.units(name).saturating_sub(own)
        })
    }

    fn space(&self, amount: Resources, executors: u32, units: impl Fn(&str) -> usize) -> Space {
        let most = |beside: &[(&str, usize)]| {
            let by_units = self
                .executor_amounts
                .iter()
                .map(|(name, each)| units(name).saturating_sub(amount_of(beside, name)) / each);
            let by_limit = self.per_worker.map(|most| u64::from(most.saturating_sub(executors)));
            by_units.map(|most| most as u64).chain(by_limit).min().unwrap_or(u64::MAX)
        };
        let has_driver_units = self.driver_amounts.iter().all(|(name, amount)| units(name) >= *amount);
        Space {
            amount,
            most: most(&[]),
            most_beside_driver: has_driver_units.then(|| most(&self.driver_amounts)),
        }
    }

    /// The most executors that the driver displaces on any worker.
    pub fn most_displaced(&self, driver: Resources, executor: Resources) -> u64 {
        let by_cores = driver.cores.div_ceil(executor.cores.max(1)).into();
        let by_units = self.driver_amounts.iter().map(|(_, amount)| *amount as u64);
        by_units.fold(driver.memory_mib.div_ceil(executor.memory_mib.max(1)).max(by_cores), u64::max)
    }
}

/// The functions of a session or of a remote client run with the executors' PySpark. DataFrames need none, so neither waits where no
/// worker has any.
fn wants_python(app: &Application, step: &Step, rooms: &Rooms<'_>) -> bool {
    let serves = |room: &Room<'_>| {
        room.worker.takes_work() && room.worker.python.as_ref().is_some_and(|python| python.serves(&app.spec))
    };
    match app.spec.is_session() || app.spec.kind.is_pyspark() && app.spec.has_remote_client() {
        true => rooms.all.iter().any(serves),
        false => step.driver.is_some() && app.spec.kind.is_pyspark(),
    }
}

pub(super) fn amount_of(amounts: &[(&str, usize)], name: &str) -> usize {
    amounts.iter().find(|(own, _)| *own == name).map_or(0, |(_, amount)| *amount)
}
