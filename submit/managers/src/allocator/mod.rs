//! Which containers an application should have. Pure: it is told what there is and what time it is, and answers with actions.
//!
//! Each container holds one worker with room for one executor. A container that the application does not need any more is not
//! stopped, because its worker may keep shuffle files or cached tables. That worker is drained, and ends when they are not needed.

#[cfg(test)]
mod tests;

use crate::{Container, ContainerState, ManagerError, Obstacle, SparkConf};
use firesteel_common::Resources;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// An error that is still there after the manager's own first retry does not pass.
pub const OBSTACLE_PATIENCE: Duration = Duration::from_secs(15);
/// From a container's start to its worker's registration. YARN calls a container running while it still copies the programs.
const REGISTRATION_PATIENCE: Duration = Duration::from_secs(300);
const REFUSAL_PAUSE: Duration = Duration::from_secs(2);
/// A hundred containers wait for the same reason, each under its own name.
const OBSTACLE_NOTICE_GAP: Duration = Duration::from_secs(30);
const FAILURES_MIN: usize = 3;

#[derive(Debug, Clone, PartialEq)]
pub struct Policy {
    /// `None` is twice the executors, and at least three.
    pub max_failures: Option<usize>,
    /// Older failures do not count.
    pub failure_window: Duration,
    /// The most containers that may be asked for and not be running.
    pub max_pending: usize,
    /// The first query waits for this share of the executors, but no longer than `start_wait`.
    pub start_ratio: f64,
    pub start_wait: Duration,
}

impl Policy {
    pub fn of(conf: &SparkConf) -> Result<Self, ManagerError> {
        let max_failures = conf.whole_number("spark.executor.maxNumFailures")?;
        let window = conf.time("spark.executor.failuresValidityInterval")?;
        let window = window.or(conf.time("spark.yarn.executor.failuresValidityInterval")?);
        let start_wait = conf.time("spark.scheduler.maxRegisteredResourcesWaitingTime")?;
        Ok(Self {
            max_failures: max_failures.or(conf.whole_number("spark.yarn.max.executor.failures")?),
            failure_window: window.unwrap_or(Duration::from_secs(3600)),
            max_pending: conf
                .whole_number("spark.kubernetes.allocation.maxPendingPods")?
                .unwrap_or(200)
                .max(1),
            start_ratio: conf.factor("spark.scheduler.minRegisteredResourcesRatio")?.unwrap_or(0.8),
            start_wait: start_wait.unwrap_or(Duration::from_secs(30)),
        })
    }
}

/// What the master says.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Demand {
    pub executors: u32,
    pub size: Resources,
    /// By the number of the container.
    pub workers: BTreeMap<u32, Worker>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Worker {
    pub status: WorkerStatus,
    pub has_executor: bool,
    /// The driver has found its host ailing.
    pub is_excluded: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum WorkerStatus {
    #[default]
    Alive,
    Draining,
    /// It has said goodbye, so its container is about to end.
    Left,
    Dead,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    Request(u32, Resources),
    Release(u32),
    /// The master takes the executor off this container's worker, and dismisses the worker when it keeps nothing that is needed.
    Drain(u32),
    Undrain(u32),
    /// Enough workers are there for the first query. Said once.
    Start,
    Notice(String),
    /// The application cannot go on.
    Fail(String),
}

#[derive(Debug, Clone, Copy)]
struct Slot {
    size: Resources,
    running_since: Option<Duration>,
    error_since: Option<Duration>,
}

/// Times are counted from any fixed moment.
#[derive(Debug)]
pub struct Allocator {
    policy: Policy,
    slots: BTreeMap<u32, Slot>,
    next_number: u32,
    most_executors: u32,
    has_had_worker: bool,
    first_look: Option<Duration>,
    has_started: bool,
    failures: VecDeque<Duration>,
    last_failure: Option<String>,
    last_obstacle: Option<(Duration, String)>,
    no_request_before: Duration,
}

impl Allocator {
    pub fn new(policy: Policy) -> Self {
        Self {
            policy,
            slots: BTreeMap::new(),
            next_number: 1,
            most_executors: 0,
            has_had_worker: false,
            first_look: None,
            has_started: false,
            failures: VecDeque::new(),
            last_failure: None,
            last_obstacle: None,
            no_request_before: Duration::ZERO,
        }
    }

    /// It may explain why the application has failed afterwards.
    pub fn last_failure(&self) -> Option<&str> {
        self.last_failure.as_deref()
    }

    /// `containers` have to be listed after all earlier actions were carried out.
    pub fn look(&mut self, demand: &Demand, containers: &[Container], now: Duration) -> Vec<Action> {
        self.most_executors = self.most_executors.max(demand.executors);
        self.has_had_worker |= !demand.workers.is_empty();

        let mut actions = Vec::new();
        self.remove_ended(demand, containers, now, &mut actions);
        if actions.iter().any(|action| matches!(action, Action::Fail(_))) {
            return actions;
        }
        self.resize(demand, now, &mut actions);
        self.start(demand, now, &mut actions);
        actions
    }

    /// A request of the last look has failed. Those behind it were not tried, and are in `numbers` too.
    pub fn refused(&mut self, numbers: &[u32], error: &ManagerError, now: Duration) -> Vec<Action> {
        self.slots.retain(|number, _| !numbers.contains(number));
        self.no_request_before = now + REFUSAL_PAUSE;

        let mut actions = Vec::new();
        let is_only_chance = self.slots.is_empty();
        match error {
            ManagerError::Unreachable(_) => self.tell_obstacle(&error.to_string(), now, &mut actions),
            ManagerError::QuotaExceeded(_) => {
                self.tell_obstacle(&error.to_string(), now, &mut actions);
                let has_waited = now >= self.first_look.unwrap_or(now) + OBSTACLE_PATIENCE;
                if is_only_chance && !self.has_had_worker && has_waited {
                    actions.push(Action::Fail(error.to_string()));
                }
            }
            _ if is_only_chance => actions.push(Action::Fail(error.to_string())),
            _ => self.tell_obstacle(&error.to_string(), now, &mut actions),
        }
        actions
    }

    fn remove_ended(
        &mut self,
        demand: &Demand,
        containers: &[Container],
        now: Duration,
        actions: &mut Vec<Action>,
    ) {
        // The answer to its request, or to its release, was lost.
        let strays = containers.iter().filter(|container| !self.slots.contains_key(&container.number));
        actions.extend(strays.map(|container| Action::Release(container.number)));

        let states =
            BTreeMap::from_iter(containers.iter().map(|container| (container.number, &container.state)));
        for number in Vec::from_iter(self.slots.keys().copied()) {
            let worker = demand.workers.get(&number);
            let Some(end) = self.end_of(number, states.get(&number).copied(), worker, now, actions) else {
                continue;
            };

            self.slots.remove(&number);
            actions.push(Action::Release(number));
            // The master would wait for the worker's heartbeats before it replaces the executor.
            if worker.is_some_and(|worker| worker.status == WorkerStatus::Alive) {
                actions.push(Action::Drain(number));
            }
            match end {
                End::Dismissed => {}
                End::TakenAway(cause) => actions.push(Action::Notice(cause)),
                End::Failed(cause) => actions.push(self.count_failure(cause, now)),
                End::NeverStarts(cause) if self.has_had_worker => {
                    actions.push(self.count_failure(cause, now))
                }
                End::NeverStarts(cause) => actions.push(Action::Fail(cause)),
            }
        }
    }

    /// `None` while the container serves, or still may.
    fn end_of(
        &mut self,
        number: u32,
        state: Option<&ContainerState>,
        worker: Option<&Worker>,
        now: Duration,
        actions: &mut Vec<Action>,
    ) -> Option<End> {
        let status = worker.map(|worker| worker.status);
        let slot = self.slots.get_mut(&number)?;
        match state {
            None => Some(End::TakenAway(format!("the container of executor {number} was deleted"))),
            Some(ContainerState::Ended { cause, is_failure: true }) => Some(End::Failed(cause.clone())),
            Some(ContainerState::Ended { .. }) if status == Some(WorkerStatus::Left) => Some(End::Dismissed),
            Some(ContainerState::Ended { cause, .. }) => Some(End::TakenAway(cause.clone())),
            Some(_) if status == Some(WorkerStatus::Dead) => {
                Some(End::Failed(format!("the container of executor {number} has stopped answering")))
            }
            Some(ContainerState::Running) => {
                let running_since = *slot.running_since.get_or_insert(now);
                let is_overdue = worker.is_none() && now >= running_since + REGISTRATION_PATIENCE;
                is_overdue
                    .then(|| End::Failed(format!("the container of executor {number} has never registered")))
            }
            Some(ContainerState::Pending(None)) => None,
            Some(ContainerState::Pending(Some(Obstacle { cause, is_error }))) => {
                let error_since = is_error.then(|| *slot.error_since.get_or_insert(now));
                self.tell_obstacle(cause, now, actions);
                error_since
                    .filter(|since| now >= *since + OBSTACLE_PATIENCE)
                    .map(|_| End::NeverStarts(cause.clone()))
            }
        }
    }

    fn count_failure(&mut self, cause: String, now: Duration) -> Action {
        self.failures.retain(|at| now < *at + self.policy.failure_window);
        self.failures.push_back(now);
        self.last_failure = Some(cause.clone());

        let usual = FAILURES_MIN.max(2 * self.most_executors as usize);
        let limit =
            self.policy.max_failures.unwrap_or(if self.has_had_worker { usual } else { FAILURES_MIN });
        match self.failures.len() {
            count if count < limit => Action::Notice(cause),
            count => Action::Fail(format!(
                "executors have failed {count} times (spark.executor.maxNumFailures). Last, {cause}"
            )),
        }
    }

    fn tell_obstacle(&mut self, cause: &str, now: Duration, actions: &mut Vec<Action>) {
        let is_news = |(at, told): &(Duration, String)| told != cause && now >= *at + OBSTACLE_NOTICE_GAP;
        if self.last_obstacle.as_ref().is_none_or(is_news) {
            self.last_obstacle = Some((now, cause.to_owned()));
            actions.push(Action::Notice(cause.to_owned()));
        }
    }

    fn resize(&mut self, demand: &Demand, now: Duration, actions: &mut Vec<Action>) {
        let mut starting = Vec::new();
        let mut serving = Vec::new();
        let mut draining = Vec::new();
        for (&number, slot) in &self.slots.clone() {
            let worker = demand.workers.get(&number);
            let fits = slot.size == demand.size && worker.is_none_or(|worker| !worker.is_excluded);
            match (worker.map(|worker| worker.status), fits) {
                (None, true) => starting.push(number),
                (None, false) => self.release(number, actions),
                (Some(WorkerStatus::Alive), true) => serving.push(number),
                (Some(WorkerStatus::Alive), false) => actions.push(Action::Drain(number)),
                (Some(WorkerStatus::Draining), true) => draining.push(number),
                (Some(_), _) => {}
            }
        }

        let wanted = demand.executors as usize;
        let surplus = (starting.len() + serving.len()).saturating_sub(wanted);
        for &number in starting.iter().rev().take(surplus) {
            self.release(number, actions);
        }
        let idle = serving
            .iter()
            .rev()
            .filter(|number| demand.workers.get(number).is_some_and(|worker| !worker.has_executor));
        actions.extend(idle.take(surplus.saturating_sub(starting.len())).copied().map(Action::Drain));

        let missing = wanted.saturating_sub(starting.len() + serving.len());
        actions.extend(draining.iter().take(missing).copied().map(Action::Undrain));
        if now < self.no_request_before {
            return;
        }
        let room = self.policy.max_pending.saturating_sub(starting.len());
        for _ in 0..missing.saturating_sub(draining.len()).min(room) {
            self.slots
                .insert(self.next_number, Slot { size: demand.size, running_since: None, error_since: None });
            actions.push(Action::Request(self.next_number, demand.size));
            self.next_number += 1;
        }
    }

    fn release(&mut self, number: u32, actions: &mut Vec<Action>) {
        self.slots.remove(&number);
        actions.push(Action::Release(number));
    }

    fn start(&mut self, demand: &Demand, now: Duration, actions: &mut Vec<Action>) {
        let first_look = *self.first_look.get_or_insert(now);
        let is_serving = |number: &u32| {
            demand.workers.get(number).is_some_and(|worker| worker.status == WorkerStatus::Alive)
        };
        let serving =
            self.slots.iter().filter(|(number, slot)| slot.size == demand.size && is_serving(number));

        let are_enough = serving.count() as f64 >= f64::from(demand.executors) * self.policy.start_ratio;
        // What the manager has refused is not on its way.
        let is_all_there_is =
            now < self.no_request_before && !self.slots.is_empty() && self.slots.keys().all(is_serving);
        if !self.has_started && (are_enough || is_all_there_is || now >= first_look + self.policy.start_wait)
        {
            self.has_started = true;
            actions.push(Action::Start);
        }
    }
}

enum End {
    /// Its worker was drained, and has left.
    Dismissed,
    TakenAway(String),
    Failed(String),
    NeverStarts(String),
}
