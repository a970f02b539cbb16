//! The executors of this application as the driver knows them: pure, told by the master and by failed calls.

use firesteel_common::exclusion::{EXCLUSION_SECONDS_MAX, ExclusionReason};
use firesteel_common::{ExecutorState, Resources};
use firesteel_runtime::version::BUILD;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// An executor in the master's list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Executor {
    pub number: u32,
    pub state: ExecutorState,
    /// `HOST:PORT`; empty until it runs.
    pub address: String,
    /// The worker that it runs under, which keeps its map outputs.
    pub worker: String,
    pub host: String,
    pub resources: Resources,
    /// How it ended, in words.
    pub message: String,
    /// The master wants it back.
    pub has_notice: bool,
}

/// Whether a query may start now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Readiness {
    /// Run on these.
    Ready(Vec<Executor>),
    /// Ask again when the fleet changes, or at the latest after so long.
    Wait(Option<Duration>),
    /// There were executors, now there are none, and none came in time.
    GaveUp(String),
}

/// How often to look whether an executor that was out of reach answers again.
pub const LOOK_AGAIN: Duration = Duration::from_secs(3);

/// So many executors that get no tasks are named to the user.
const NOTICES_MAX: usize = 20;
const REACHABLE: &str =
    "drivers and executors must reach each other on any port: look at the workers' --host and at firewalls";
const SAME_BUILD: &str = "install the same version on the workers and where you submit, or use --deploy-mode cluster, where drivers are \
                          the workers' own";

/// Executors that are starting hold a query back for at most so long once another one is up.
pub const STRAGGLER_PATIENCE: Duration = Duration::from_secs(3);

/// A worker is left out for so long, and for twice as long each further time, up to the maximum.
const EXCLUSION_FIRST: Duration = Duration::from_secs(300);
const EXCLUSION_MAX: Duration = Duration::from_secs(EXCLUSION_SECONDS_MAX as u64);

/// An application that has left its only host goes back if it gets no executor elsewhere in this time.
pub const MOVE_PATIENCE: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, Copy)]
pub struct Exclusion {
    pub reason: ExclusionReason,
    pub time: Duration,
}

#[derive(Debug)]
pub struct Fleet {
    executors: Vec<Executor>,
    target: u32,
    waiting_reason: String,
    /// Out of reach of this driver, and since when: dead, which the master may not know yet, or behind a network that is away. Each
    /// runs as far as the master knows.
    missed: BTreeMap<u32, Instant>,
    /// Which build each of those is that have been heard of.
    builds: BTreeMap<u32, String>,
    /// Workers whose executors answer, but are of no use, and why.
    excluded: BTreeMap<String, Exclusion>,
    /// For how long each worker was left out last.
    exclusion_times: BTreeMap<String, Duration>,
    /// Workers that had all executors, and were left on a suspicion. A reason has one trial at a time.
    suspects: BTreeMap<ExclusionReason, String>,
    /// The master knows another host that could take the executors.
    pub has_spare_host: bool,
    /// Since when executors are wanted, and none can be used.
    lacking_since: Option<Instant>,
    had_executors: bool,
    /// Beyond the application's share: as if they had notice.
    pub surplus: BTreeSet<u32>,
    /// Given back, which the master may not have heard yet.
    released: BTreeSet<u32>,
    /// How many queries need each to stay, whether it runs a task or not.
    pins: BTreeMap<u32, usize>,
    /// Queries under way; `Some(0)` from the end of the last until the next look.
    queries: Option<usize>,
    /// When the set of usable executors last became empty, or non-empty while others were starting.
    since: Instant,
    patience: Duration,
}

impl Fleet {
    pub fn new(now: Instant, patience: Duration) -> Self {
        Self {
            executors: Vec::new(),
            target: 0,
            waiting_reason: String::new(),
            missed: BTreeMap::new(),
            builds: BTreeMap::new(),
            excluded: BTreeMap::new(),
            exclusion_times: BTreeMap::new(),
            suspects: BTreeMap::new(),
            has_spare_host: false,
            lacking_since: None,
            had_executors: false,
            surplus: BTreeSet::new(),
            released: BTreeSet::new(),
            pins: BTreeMap::new(),
            queries: None,
            since: now,
            patience,
        }
    }

    /// The master's newest list replaces the one before.
    pub fn update(&mut self, executors: Vec<Executor>, target: u32, waiting_reason: String, now: Instant) {
        let before = self.running().count();
        self.executors = executors;
        self.missed.retain(|number, _| lists(&self.executors, *number));
        self.builds.retain(|number, _| lists(&self.executors, *number));
        self.released.retain(|number| lists(&self.executors, *number));
        self.target = target;
        // Executors that were given back are not missed: the next query waits for new ones as the first did.
        self.had_executors &= target > 0;
        self.waiting_reason = waiting_reason;
        self.note_change(before, now);
    }

    /// The executor does not answer. Whether that is news: it was in reach, and runs as far as the master knows.
    pub fn lost(&mut self, number: u32, now: Instant) -> bool {
        let before = self.running().count();
        let is_news = self.live().any(|e| e.number == number) && !self.misses(number);
        if is_news {
            self.missed.insert(number, now);
        }
        self.note_change(before, now);
        is_news
    }

    /// It has said which build it is. One of another build is not used, because it may read a plan otherwise than it was meant.
    pub fn met(&mut self, number: u32, build: String, now: Instant) {
        let before = self.running().count();
        self.builds.insert(number, build);
        self.note_change(before, now);
    }

    /// Whether it has been heard of.
    pub fn knows(&self, number: u32) -> bool {
        self.builds.contains_key(&number)
    }

    fn is_foreign(&self, number: u32) -> bool {
        self.builds.get(&number).is_some_and(|build| *build != *BUILD)
    }

    /// It has answered again.
    pub fn found(&mut self, number: u32, now: Instant) {
        let before = self.running().count();
        self.missed.remove(&number);
        self.note_change(before, now);
    }

    /// Whether an executor is out of reach that runs as far as the master knows.
    pub fn misses(&self, number: u32) -> bool {
        self.missed.contains_key(&number)
    }

    /// Returns for how long. `None` if fewer than half of the workers would be left: then the fault is hardly that of single hosts.
    /// The only worker becomes a [suspect](Self::suspect). If the same then happens on the next, the first is taken back.
    pub fn exclude(&mut self, worker: &str, reason: ExclusionReason) -> Option<Duration> {
        if self.excludes(worker) {
            return None;
        }
        if self.workers_beside(worker) > self.excluded.len() {
            return Some(self.leave_out(worker, reason));
        }
        if let Some(first) = self.suspects.get(&reason) {
            self.excluded.remove(first);
        }
        self.suspect(worker, reason)
    }

    /// Excludes a worker that has all executors, if there is a spare host. Only a trial there tells whether the host or the job is at
    /// fault.
    pub fn suspect(&mut self, worker: &str, reason: ExclusionReason) -> Option<Duration> {
        let is_on_trial = self.excludes(worker) || self.suspects.contains_key(&reason);
        if is_on_trial || !self.has_spare_host || self.workers_beside(worker) > 0 {
            return None;
        }
        self.suspects.insert(reason, worker.to_owned());
        // Only from now on does the master look for another host.
        self.lacking_since = None;
        Some(self.leave_out(worker, reason))
    }

    /// The suspect stays excluded if another host has done better.
    pub fn end_trial(&mut self, reason: ExclusionReason, is_confirmed: bool) {
        if let Some(worker) = self.suspects.remove(&reason).filter(|_| !is_confirmed) {
            self.excluded.remove(&worker);
            self.exclusion_times.remove(&worker);
        }
    }

    /// Executors that get no new tasks, but may finish those that they have: their host only lacks something.
    pub fn finishing(&self) -> BTreeSet<u32> {
        let is_sound =
            |e: &&Executor| self.excluded.get(&e.worker).is_some_and(|own| own.reason.spares_outputs());
        self.live().filter(is_sound).filter(|e| !self.misses(e.number)).map(|e| e.number).collect()
    }

    fn workers_beside(&self, worker: &str) -> usize {
        BTreeSet::from_iter(self.running().map(|e| e.worker.as_str()).filter(|own| *own != worker)).len()
    }

    fn leave_out(&mut self, worker: &str, reason: ExclusionReason) -> Duration {
        let last = self.exclusion_times.get(worker);
        let time = last.map_or(EXCLUSION_FIRST, |last| (*last * 2).min(EXCLUSION_MAX));
        self.exclusion_times.insert(worker.to_owned(), time);
        self.excluded.insert(worker.to_owned(), Exclusion { reason, time });
        time
    }

    fn is_suspect(&self, worker: &str) -> bool {
        self.suspects.values().any(|suspect| suspect == worker)
    }

    /// An ailing host is better than none. Returns whether exclusions have ended.
    pub fn readmit_if_lacking(&mut self, now: Instant) -> bool {
        let is_lacking = self.target > 0 && self.usable().next().is_none();
        self.lacking_since = is_lacking.then(|| self.lacking_since.unwrap_or(now));

        let is_moving = self.excluded.keys().any(|worker| self.is_suspect(worker));
        let has_waited = |since| now.saturating_duration_since(since) >= MOVE_PATIENCE;
        let is_due =
            self.lacking_since.is_some_and(|since| has_waited(since) || (self.had_executors && !is_moving));
        is_due && !std::mem::take(&mut self.excluded).is_empty()
    }

    pub fn excludes(&self, worker: &str) -> bool {
        self.excluded.contains_key(worker)
    }

    pub fn exclusions(&self) -> &BTreeMap<String, Exclusion> {
        &self.excluded
    }

    /// The excluded workers whose map outputs nobody shall wait for.
    pub fn given_up(&self) -> BTreeSet<String> {
        let without_outputs =
            self.excluded.iter().filter(|(_, exclusion)| !exclusion.reason.spares_outputs());
        without_outputs.map(|(worker, _)| worker.clone()).collect()
    }

    pub fn readmit(&mut self, worker: &str) {
        self.excluded.remove(worker);
        self.suspects.retain(|_, suspect| suspect != worker);
    }

    fn note_change(&mut self, before: usize, now: Instant) {
        self.readmit_if_lacking(now);
        let after = self.running().count();
        self.had_executors |= after > 0;
        if (before == 0) != (after == 0) {
            self.since = now;
        }
    }

    /// Those that run or are about to, as far as the master knows.
    pub fn live(&self) -> impl Iterator<Item = &Executor> {
        self.executors.iter().filter(|e| !e.state.is_final() && !self.released.contains(&e.number))
    }

    fn usable(&self) -> impl Iterator<Item = &Executor> {
        self.live()
            .filter(|e| !self.misses(e.number) && !self.is_foreign(e.number) && !self.excludes(&e.worker))
    }

    /// Executors that can take tasks.
    pub fn running(&self) -> impl Iterator<Item = &Executor> {
        self.usable().filter(|e| e.state == ExecutorState::Running && !e.address.is_empty())
    }

    /// Those that get new work: one with notice only for lack of others.
    pub fn offered(&self) -> impl Iterator<Item = &Executor> {
        let are_others = self.running().any(|e| !self.is_leaving(e));
        self.running().filter(move |e| !(self.is_leaving(e) && are_others))
    }

    pub fn is_leaving(&self, executor: &Executor) -> bool {
        executor.has_notice || self.surplus.contains(&executor.number)
    }

    /// They are not used again.
    pub fn release(&mut self, numbers: &[u32], now: Instant) {
        let before = self.running().count();
        self.released.extend(numbers);
        self.missed.retain(|number, _| !numbers.contains(number));
        self.had_executors = self.had_executors && self.live().next().is_some();
        self.note_change(before, now);
    }

    /// Keeps them from being released; `false`, and nothing is pinned, if one has been.
    pub fn pin(&mut self, numbers: &[u32]) -> bool {
        let live: BTreeSet<u32> = self.live().map(|e| e.number).collect();
        let are_there = numbers.iter().all(|number| live.contains(number));
        numbers.iter().filter(|_| are_there).for_each(|number| *self.pins.entry(*number).or_default() += 1);
        are_there
    }

    pub fn unpin(&mut self, numbers: &[u32]) {
        for number in numbers {
            self.pins.entry(*number).and_modify(|pins| *pins -= 1);
        }
    }

    pub fn count_queries(&mut self, more: isize) {
        self.queries = Some(self.queries.unwrap_or(0).saturating_add_signed(more));
    }

    /// Whether there has been a query since the last call, and which executors have been pinned.
    pub fn take_activity(&mut self) -> (bool, BTreeSet<u32>) {
        let activity = (self.queries.is_some(), self.pins.keys().copied().collect());
        self.queries.take_if(|queries| *queries == 0);
        self.pins.retain(|_, pins| *pins > 0);
        activity
    }

    /// How many executors a plan made now should count on: those granted, or the target while none is.
    pub fn planned(&self) -> usize {
        match self.usable().count() {
            0 => self.target.max(1) as usize,
            granted => granted,
        }
    }

    pub fn waiting_reason(&self) -> &str {
        &self.waiting_reason
    }

    pub fn readiness(&self, now: Instant) -> Readiness {
        let running: Vec<Executor> = self.offered().cloned().collect();
        let waited = now.saturating_duration_since(self.since);
        if !running.is_empty() {
            let starting = self.usable().count() - self.running().count();
            return match STRAGGLER_PATIENCE.checked_sub(waited) {
                Some(left) if starting > 0 && !left.is_zero() => Readiness::Wait(Some(left)),
                _ => Readiness::Ready(running),
            };
        }
        if let Some(first) = self.live().next()
            && self.live().all(|e| self.is_foreign(e.number))
        {
            return Readiness::GaveUp(format!("{}\nhint: {SAME_BUILD}", self.foreign(first)));
        }
        if !self.had_executors {
            // The application is queued: the master says why, and the user decides how long that is acceptable.
            return Readiness::Wait(None);
        }
        match self.patience.checked_sub(waited) {
            Some(left) if !left.is_zero() => {
                // One that comes back is no news of the master's.
                Readiness::Wait(Some(if self.misses_any() { left.min(LOOK_AGAIN) } else { left }))
            }
            _ => Readiness::GaveUp(self.obituary()),
        }
    }

    /// Executors that workers have killed: one that takes too much is killed with a reason and a way out.
    fn killed(&self) -> impl Iterator<Item = &Executor> {
        self.executors.iter().filter(|e| e.state.is_final() && e.message.starts_with("was killed: "))
    }

    /// The numbers of executors that have been killed so far: they have nothing to do with what fails later.
    pub fn killed_so_far(&self) -> BTreeSet<u32> {
        self.killed().map(|executor| executor.number).collect()
    }

    /// Why workers have killed executors, but for those known `before`; empty when there is none.
    pub fn killings(&self, before: &BTreeSet<u32>) -> String {
        let news = self.killed().filter(|executor| !before.contains(&executor.number));
        news.map(|e| format!("executor {} {}", e.number, e.message)).collect::<Vec<_>>().join("; ")
    }

    /// What has become of those of these executors that are gone; `None` if all are there.
    pub fn losses(&self, used: &[Executor]) -> Option<String> {
        let loss = |e: &Executor| match e.state.is_final() {
            true => Some(format!("executor {} {}", e.number, e.message)),
            false if !self.misses(e.number) => None,
            // The master has yet to say how it ended.
            false if e.has_notice => {
                Some(format!("executor {} was preempted, or its worker drained", e.number))
            }
            false => Some(format!("executor {} does not answer", e.number)),
        };
        let was_used = |e: &&Executor| used.iter().any(|other| other.number == e.number);
        let losses: Vec<String> = self.executors.iter().filter(was_used).filter_map(loss).collect();
        (!losses.is_empty()).then(|| losses.join("; "))
    }

    /// Whether any executor is out of reach: how it ended, if it has, the master has yet to say.
    pub fn misses_any(&self) -> bool {
        !self.missed.is_empty()
    }

    /// What a user should know of executors that run and get no tasks. One that has died is silent, too, until the master says so.
    pub fn notices(&self, now: Instant) -> Vec<String> {
        let notice = |e: &Executor| {
            if self.is_foreign(e.number) {
                return Some(format!("{}, so it gets no tasks; {SAME_BUILD}", self.foreign(e)));
            }
            let since = self.missed.get(&e.number)?;
            (now.saturating_duration_since(*since) >= LOOK_AGAIN).then(|| {
                let Executor { number, address, .. } = e;
                format!(
                    "executor {number} at {address} does not answer this driver, so it gets no tasks; {REACHABLE}"
                )
            })
        };
        // The executors of an excluded worker are soon given back.
        let excluded = self.excluded.iter().map(|(worker, Exclusion { reason, time })| {
            let host = self.executors.iter().find(|e| e.worker == *worker).map_or("", |e| &e.host);
            let minutes = time.as_secs() / 60;
            let doubt = if self.is_suspect(worker) { ", if another host does better" } else { "" };
            format!(
                "host {host} ({worker}) gets no tasks for {minutes} minutes{doubt}: {}; {}",
                reason.in_words(),
                reason.hint()
            )
        });
        excluded.chain(self.live().filter_map(notice)).take(NOTICES_MAX).collect()
    }

    fn foreign(&self, executor: &Executor) -> String {
        let build = self.builds.get(&executor.number).map_or("", String::as_str);
        format!(
            "executor {} is another build of Firesteel ({build:?}) than this driver ({:?})",
            executor.number, *BUILD
        )
    }

    fn obituary(&self) -> String {
        if let Some(executor) = self.executors.iter().find(|e| self.misses(e.number)) {
            return format!(
                "no executor has answered this driver for {} s, though the master says that they run: executor {} at {}\nhint: \
                 {REACHABLE}",
                self.patience.as_secs(),
                executor.number,
                executor.address
            );
        }
        let last = self.executors.iter().rev().find(|e| e.state.is_final());
        let mut text =
            format!("all executors are gone and none came back within {} s", self.patience.as_secs());
        if let Some(executor) = last {
            text.push_str(&format!("; the last: executor {} {}", executor.number, executor.message));
        }
        if !self.waiting_reason.is_empty() {
            text.push_str(&format!("; {}", self.waiting_reason));
        }
        text
    }
}

/// Whether the master says that the executor runs, or is about to.
fn lists(executors: &[Executor], number: u32) -> bool {
    executors.iter().any(|e| e.number == number && !e.state.is_final())
}
