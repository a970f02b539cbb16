//! Which executors get notice so that a queue gets what it is guaranteed.
//!
//! Where the ways to two leaves part, the taker's side stays within its guarantee, and the giver's is beyond its own. So the giver cannot
//! take anything back, and there is no circle. Nothing but the notices is stored: each round counts on the executors that have one, and
//! keeps the room that they will leave from everybody else.

use super::MAX_GRANTS_PER_ROUND;
use super::elastic::Step;
use super::ledger::{Ledger, Limit};
use super::queue::{Claim, apart};
use super::rooms::{Place, Rooms};
use super::terms::Terms;
use crate::process::Process;
use crate::state::{Application, ClusterState};
use firesteel_common::queues::{Quota, lineage};
use firesteel_common::settings::DYNAMIC_MIN;
use firesteel_common::{ProcessId, Resources};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// So long a preempted executor has to finish its tasks.
pub const NOTICE_MS: u64 = 3000;
/// Of so many workers on which room can be made, the one is taken that costs the fewest notices.
const WORKERS_COMPARED: usize = 8;

#[derive(Debug, Clone, Copy)]
pub(super) struct Victim<'a> {
    pub app: &'a Application,
    pub number: u32,
    pub process: &'a Process,
}

impl Victim<'_> {
    fn has_notice(&self) -> bool {
        self.process.eviction_ms().is_some()
    }

    fn key(&self) -> (u64, u32) {
        (self.app.sequence, self.number)
    }
}

/// How many executors an application can lose. It keeps its minimum, and one at least: a query without any would give up.
pub(crate) fn spare(app: &Application) -> usize {
    let elastic_min = app.spec.said(&DYNAMIC_MIN).parse().ok().filter(|_| app.spec.is_elastic());
    app.executors.staying().saturating_sub(app.executor_range().min.max(elastic_min.unwrap_or(0)).max(1))
        as usize
}

/// Whether another queue's guarantee could take executors from the application. What the queues hold now is left out, because that may
/// change during any query.
pub fn is_preemptible(state: &ClusterState, app: &Application) -> bool {
    let may_take = |queue: &&str| {
        state.queue(queue).guaranteed != Quota::NONE && !lineage(app.queue()).any(|own| own == *queue)
    };
    state.has_queues() && spare(app) > 0 && state.queue_names().iter().any(may_take)
}

/// What a round knows of preemptions.
#[derive(Debug, Default)]
pub(super) struct Preemptions<'a> {
    /// Executors that had notice before this round, and that no claim counts on yet.
    unclaimed: BTreeMap<(u64, u32), Victim<'a>>,
    /// Those, and the victims of this round.
    leaving: Vec<Victim<'a>>,
    /// Applications that can spare executors: elastic ones first, then the larger. Listed when first needed.
    givers: Option<Vec<&'a Application>>,
    /// What victims will leave beyond what their takers need.
    surplus: BTreeMap<Place, Resources>,
    /// Leaves and amounts for which there are not enough victims: the search is too long to repeat for each application.
    in_vain: Vec<(&'a str, Resources)>,
}

impl<'a> Preemptions<'a> {
    pub fn note(&mut self, victim: Victim<'a>) {
        self.unclaimed.insert(victim.key(), victim);
        self.leaving.push(victim);
    }

    /// Reserves room for the claim's step, and for as many more executors as its guarantee covers. Returns those that get notice for it
    /// now; `None` if not even the step can be had, and then nothing has changed.
    pub fn make_room(
        &mut self,
        claim: &Claim<'a>,
        terms: &Terms<'a>,
        rooms: &mut Rooms<'a>,
        ledger: &mut Ledger<'a>,
    ) -> Option<Vec<Victim<'a>>> {
        let (app, state) = (claim.app, ledger.state);
        if self.in_vain.contains(&(app.queue(), claim.step.total())) {
            return None;
        }
        let givers = self.givers.get_or_insert_with(|| givers(state));
        let search = Search { claim, terms, rooms, givers, surplus: &self.surplus };
        let mut plan = Plan::new(ledger.clone(), self.unclaimed.clone(), &self.leaving);
        if search.provide(&claim.step, claim.is_new(), &mut plan).is_none() {
            self.in_vain.extend((!terms.is_selective()).then_some((app.queue(), claim.step.total())));
            return None;
        }
        let (mut total, more) = (claim.step.total(), claim.step.one_more());
        for _ in (claim.step.executors..claim.missing()).take(MAX_GRANTS_PER_ROUND) {
            if !lineage(app.queue()).any(|queue| plan.ledger.guarantees(queue, more.executor)) {
                break;
            }
            // Only a limit takes victims before it is known that there is room.
            let before = plan.ledger.limit(app, more.executor, false).map(|_| plan.clone());
            if search.provide(&more, false, &mut plan).is_none() {
                plan = before.unwrap_or(plan);
                break;
            }
            total = Resources::total([total, more.executor]);
        }
        if claim.is_new() {
            ledger.start(app);
        }
        ledger.add(app, total);
        for (place, future) in plan.future {
            let now = rooms.all[place].free;
            let left = Resources::new(now.cores.min(future.cores), now.memory_mib.min(future.memory_mib));
            rooms.set_free(place, left);
            self.surplus.insert(place, future.saturating_sub(left));
        }
        self.unclaimed = plan.unclaimed;
        self.leaving.extend(&plan.notices);
        Some(plan.notices)
    }
}

fn givers(state: &ClusterState) -> Vec<&Application> {
    let mut givers: Vec<&Application> =
        state.active().map(|app| &**app).filter(|app| spare(app) > 0).collect();
    givers.sort_by_cached_key(|app| Reverse((app.spec.is_elastic(), spare(app), app.sequence)));
    givers
}

/// The cluster as it will be when the victims have gone and the taker has come.
#[derive(Clone)]
struct Plan<'a> {
    ledger: Ledger<'a>,
    unclaimed: BTreeMap<(u64, u32), Victim<'a>>,
    /// Executors that get notice in this round, by the sequence number of their application.
    noticed: BTreeMap<u64, BTreeSet<u32>>,
    /// Those of them that this plan adds.
    notices: Vec<Victim<'a>>,
    /// What is free then, where that differs from now.
    future: BTreeMap<Place, Resources>,
    executors: BTreeMap<Place, u64>,
}

impl<'a> Plan<'a> {
    fn new(
        mut ledger: Ledger<'a>,
        unclaimed: BTreeMap<(u64, u32), Victim<'a>>,
        leaving: &[Victim<'a>],
    ) -> Self {
        let mut noticed: BTreeMap<u64, BTreeSet<u32>> = BTreeMap::new();
        for victim in leaving {
            ledger.subtract(victim.app, victim.process.resources);
            if !victim.has_notice() {
                noticed.entry(victim.app.sequence).or_default().insert(victim.number);
            }
        }
        Self {
            ledger,
            unclaimed,
            noticed,
            notices: Vec::new(),
            future: BTreeMap::new(),
            executors: BTreeMap::new(),
        }
    }

    fn take(&mut self, victim: Victim<'a>) {
        if self.unclaimed.remove(&victim.key()).is_none() {
            self.ledger.subtract(victim.app, victim.process.resources);
            self.noticed.entry(victim.app.sequence).or_default().insert(victim.number);
            self.notices.push(victim);
        }
    }

    /// Undoes the last [`Self::take`].
    fn give_back(&mut self, victim: Victim<'a>) {
        if victim.has_notice() {
            self.unclaimed.insert(victim.key(), victim);
        } else {
            self.ledger.add(victim.app, victim.process.resources);
            self.noticed.entry(victim.app.sequence).or_default().remove(&victim.number);
            self.notices.pop();
        }
    }

    /// Whether `giver` can lose one more executor to a `taker` that grows by `more`.
    fn yields(&self, giver: &Application, taker: &str, more: Resources) -> bool {
        apart(taker, giver.queue()).next().is_some_and(|own| self.ledger.guarantees(own, more))
            && !apart(giver.queue(), taker).any(|queue| self.ledger.guarantees(queue, Resources::default()))
            && self.noticed.get(&giver.sequence).map_or(0, BTreeSet::len) < spare(giver)
    }

    fn may_take(&self, victim: &Victim<'a>, taker: &str, more: Resources) -> bool {
        let is_noticed =
            || self.noticed.get(&victim.app.sequence).is_some_and(|numbers| numbers.contains(&victim.number));
        match victim.process.notice {
            Some(_) => self.unclaimed.contains_key(&victim.key()),
            None => !is_noticed() && self.yields(victim.app, taker, more),
        }
    }
}

struct Search<'r, 'a> {
    claim: &'r Claim<'a>,
    terms: &'r Terms<'a>,
    rooms: &'r Rooms<'a>,
    givers: &'r [&'a Application],
    surplus: &'r BTreeMap<Place, Resources>,
}

impl<'a> Search<'_, 'a> {
    fn provide(&self, step: &Step, is_new: bool, plan: &mut Plan<'a>) -> Option<()> {
        let (app, more) = (self.claim.app, step.total());
        // The maximum of a queue above may be used up by siblings, whatever the workers have free.
        while let Some((queue, limit)) = plan.ledger.limit(app, more, is_new) {
            let helps = |victim: &Victim<'a>| {
                limit == Limit::Max
                    && !victim.has_notice()
                    && lineage(victim.app.queue()).any(|own| own == queue)
            };
            let victim = self.candidates(more, plan).find(helps)?;
            self.take(victim, plan);
        }
        let executors = std::iter::repeat_n((step.executor, true), step.executors as usize);
        for (need, is_executor) in executors.chain(step.driver.map(|driver| (driver, false))) {
            let (place, way) = self.cheapest(need, is_executor, more, plan)?;
            way.into_iter().for_each(|victim| self.take(victim, plan));
            plan.future.insert(place, self.future(place, plan).saturating_sub(need));
            *plan.executors.entry(place).or_default() += u64::from(is_executor);
        }
        plan.ledger.add(app, more);
        Some(())
    }

    /// Those that have notice first; of each application the newest, which lose the least.
    fn candidates(&self, more: Resources, plan: &Plan<'a>) -> impl Iterator<Item = Victim<'a>> {
        let taker = self.claim.app.queue();
        let givers = self.givers.iter().filter(move |app| plan.yields(app, taker, more));
        let executors = givers.flat_map(|&app| {
            app.executors.iter().rev().map(move |(&number, process)| Victim { app, number, process })
        });
        let fresh = executors.filter(move |victim| {
            victim.process.is_live() && !victim.has_notice() && plan.may_take(victim, taker, more)
        });
        plan.unclaimed.values().copied().chain(fresh)
    }

    fn future(&self, place: Place, plan: &Plan<'a>) -> Resources {
        let now = || {
            Resources::total(
                self.surplus.get(&place).copied().into_iter().chain([self.rooms.all[place].free]),
            )
        };
        plan.future.get(&place).copied().unwrap_or_else(now)
    }

    fn take(&self, victim: Victim<'a>, plan: &mut Plan<'a>) {
        if let Some(place) = self.rooms.place_of(&victim.process.worker) {
            plan.future.insert(place, Resources::total([self.future(place, plan), victim.process.resources]));
        }
        plan.take(victim);
    }

    /// Where one process goes, and who has to go for it.
    fn cheapest(
        &self,
        need: Resources,
        is_executor: bool,
        more: Resources,
        plan: &mut Plan<'a>,
    ) -> Option<(Place, Vec<Victim<'a>>)> {
        let is_open = |place: Place, plan: &Plan<'a>| {
            let room = &self.rooms.all[place];
            let mut space = self.terms.free(room);
            space.amount = room.worker.capacity;
            match is_executor {
                true => space.executors(need) > plan.executors.get(&place).copied().unwrap_or(0),
                false => space.displaced(need, need).is_some(),
            }
        };
        let mut free =
            plan.future.keys().chain(self.surplus.keys()).copied().chain(self.rooms.with_room_for(need));
        if let Some(place) = free.find(|&place| self.future(place, plan).fits(need) && is_open(place, plan)) {
            return Some((place, Vec::new()));
        }
        drop(free);
        let mut tried = BTreeSet::new();
        // Batches grow, so that a search in vain goes through the candidates a few times only.
        for batch in (0..).map(|round| WORKERS_COMPARED << (2 * round)) {
            let places =
                self.candidates(more, plan).filter_map(|victim| self.rooms.place_of(&victim.process.worker));
            let places: Vec<Place> =
                places.filter(|&place| tried.insert(place) && is_open(place, plan)).take(batch).collect();
            let ways =
                places.iter().filter_map(|&place| Some((place, self.way_to_free(place, need, more, plan)?)));
            let best = ways
                .min_by_key(|(_, way)| (way.iter().filter(|victim| !victim.has_notice()).count(), way.len()));
            if best.is_some() || places.len() < batch {
                return best;
            }
        }
        None
    }

    /// The executors that would have to go on one worker. The plan stays as it was.
    fn way_to_free(
        &self,
        place: Place,
        need: Resources,
        more: Resources,
        plan: &mut Plan<'a>,
    ) -> Option<Vec<Victim<'a>>> {
        let state = plan.ledger.state;
        let victim = |id: &ProcessId| {
            let (ProcessId::Executor(executor), app) = (id, state.application(id.application())?) else {
                return None;
            };
            Some(Victim { app, number: executor.number, process: app.process(id)? })
        };
        let mut there: Vec<Victim<'a>> =
            self.rooms.all[place].worker.live.iter().filter_map(victim).collect();
        there.sort_by_cached_key(|victim| {
            Reverse((victim.has_notice(), victim.app.spec.is_elastic(), victim.process.grant_index))
        });
        let (mut free, mut way) = (self.future(place, plan), Vec::new());
        for victim in there {
            if !free.fits(need) && plan.may_take(&victim, self.claim.app.queue(), more) {
                plan.take(victim);
                way.push(victim);
                free = Resources::total([free, victim.process.resources]);
            }
        }
        way.iter().rev().for_each(|victim| plan.give_back(*victim));
        free.fits(need).then_some(way)
    }
}
