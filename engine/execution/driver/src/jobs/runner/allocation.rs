//! Gives executors back and asks for more. The runner does it, because it alone launches tasks: what it finds idle stays so.

use super::Runner;
use crate::Attached;
use crate::allocator::{Allocator, Load};
use crate::fleet::Executor;
use crate::jobs::effects::Effects;
use crate::link::MasterView;
use firesteel_common::ExecutorState;
use firesteel_common::allocation::Allocation;
use firesteel_engine_core::{Event, ExecutorId, JobId};
use firesteel_proto::v1;
use std::collections::{BTreeSet, HashMap};
use std::time::{Duration, Instant};

pub(super) const LOOK: Duration = Duration::from_millis(50);

pub(super) struct Allocating {
    attached: Attached,
    rules: Option<Allocation>,
    /// Made when the master has said how many the application was submitted for.
    allocator: Option<Allocator>,
    /// Something may have to be given back, or asked for, as time passes.
    pub is_pending: bool,
    /// Executors with notice, or beyond the share, that get no new tasks.
    pub retiring: BTreeSet<u32>,
    /// Executors that were given a task since the last look.
    launched: BTreeSet<u32>,
    /// The workers that may have outputs of each job, and of each cached table.
    pub ran_on: HashMap<JobId, BTreeSet<String>>,
    pub kept_on: HashMap<u128, BTreeSet<String>>,
}

impl Allocating {
    pub fn new(attached: Attached, rules: Option<Allocation>) -> Self {
        let (retiring, launched, ran_on, kept_on) = Default::default();
        Self { attached, rules, allocator: None, is_pending: false, retiring, launched, ran_on, kept_on }
    }

    pub fn note_launch(&mut self, job: JobId, executor: &Executor) {
        self.launched.insert(executor.number);
        self.ran_on.entry(job).or_default().insert(executor.worker.clone());
    }

    /// The workers that are being drained and have nothing that is needed.
    fn vacated(&self) -> Vec<String> {
        let view = self.attached.view.borrow();
        let is_needed = |worker: &String| {
            view.executors
                .iter()
                .flatten()
                .any(|executor| executor.worker == *worker && !executor.state.is_final())
                || self.ran_on.values().chain(self.kept_on.values()).any(|workers| workers.contains(worker))
        };
        view.draining.iter().filter(|worker| !is_needed(worker)).cloned().collect()
    }
}

impl Runner {
    pub(super) fn allocate(&mut self) {
        let view = self.allocating.attached.view.borrow();
        let MasterView { is_elastic, target, is_idle_wanted, share, .. } = *view;
        let has_drains = !view.draining.is_empty();
        drop(view);
        if !is_elastic {
            return;
        }
        self.tell_exclusions();
        self.retire();
        let (running, waiting) = self.scheduler.running_and_waiting();
        let (now, own) = (Instant::now(), &mut self.allocating);
        // No query pins an executor between the look and the release.
        let mut fleet = self.reach.fleet();
        let (has_queries, mut used) = fleet.take_activity();
        let mut pinned = used.clone();
        let with_effects = self.attempts.values().filter(|attempt| attempt.effects == Effects::Intended);
        pinned.extend(with_effects.map(|attempt| attempt.executor));
        used.append(&mut own.launched);
        let is_busy = |number: u32| used.contains(&number) || self.scheduler.is_busy(ExecutorId(number));
        let mut released: Vec<u32> =
            own.retiring.difference(&fleet.surplus).copied().filter(|number| !is_busy(*number)).collect();
        let mut has_more_than_least = false;
        if let Some(rules) = own.rules {
            let slots = fleet.live().map(|executor| executor.resources.cores).max().unwrap_or(1).max(1);
            let needed = (running + waiting).div_ceil(slots.into()).try_into().unwrap_or(u32::MAX);
            let staying = fleet.live().filter(|executor| !executor.has_notice);
            let executors =
                staying.map(|e| (e.number, is_busy(e.number) || e.state != ExecutorState::Running)).collect();
            let allocator = own.allocator.get_or_insert_with(|| Allocator::new(rules, target, now));
            let load = Load { has_queries, waiting, needed, executors, pinned, is_idle_wanted, share };
            released.extend(allocator.look(&load, now));
            fleet.surplus = allocator.surplus();
            if allocator.wanted() == 0 {
                released.extend(
                    fleet.live().filter(|executor| executor.has_notice).map(|executor| executor.number),
                );
            }
            has_more_than_least = has_queries || allocator.wanted() > rules.min;
        }
        fleet.release(&released, now);
        drop(fleet);
        own.is_pending = has_more_than_least || has_drains || !own.retiring.is_empty();
        let (wanted, vacated) = (own.allocator.as_ref().map(Allocator::wanted), own.vacated());
        own.attached.wish(|wish| {
            wish.maximum = wanted.or(wish.maximum);
            wish.released.extend(&released);
            wish.vacated = vacated;
        });
        for number in released {
            self.executors.remove(&number);
            self.tell(Event::ExecutorGivenBack(ExecutorId(number)));
        }
    }

    pub(super) fn tell_exclusions(&self) {
        let fleet = self.reach.fleet();
        let excluded =
            Vec::from_iter(fleet.exclusions().iter().map(|(worker, exclusion)| v1::ExcludedWorker {
                worker_id: worker.clone(),
                reason: exclusion.reason.code().to_owned(),
                seconds: exclusion.time.as_secs() as u32,
            }));
        drop(fleet);
        let takes_wishes = self.allocating.attached.view.borrow().is_elastic;
        if takes_wishes {
            self.allocating.attached.wish(|wish| wish.excluded = excluded);
        }
    }

    /// Takes the slots from executors that are to leave while others run, and gives them back when none does.
    fn retire(&mut self) {
        let retiring: BTreeSet<u32> = {
            let fleet = self.reach.fleet();
            let offered: BTreeSet<u32> = fleet.offered().map(|executor| executor.number).collect();
            fleet
                .live()
                .filter(|e| fleet.is_leaving(e) && !offered.contains(&e.number))
                .map(|e| e.number)
                .collect()
        };
        let before = std::mem::replace(&mut self.allocating.retiring, retiring.clone());
        for number in before.symmetric_difference(&retiring) {
            if let Some(executor) = self.executors.get(number).cloned() {
                self.executor_up(&executor);
            }
        }
    }
}
