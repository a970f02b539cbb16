//! Which executors this driver reaches, and whether a query may start on them. Who does not answer is asked again, until it does or the
//! master says how it ended. Who is of another build gets nothing: it may read a plan otherwise than it was meant.

use crate::error::RunError;
use crate::fleet::{Executor, Fleet, LOOK_AGAIN, Readiness};
use crate::link::MasterView;
use crate::mode::Standing;
use crate::progress::ProgressBoard;
use datafusion_distributed::GetWorkerInfoRequest;
use datafusion_distributed::grpc::create_worker_client;
use firesteel_common::exclusion::ExclusionReason;
use firesteel_runtime::transport::{ANSWER_TIMEOUT, ApplicationChannels};
use futures::future::join_all;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, Instant};
use tokio::sync::{Notify, watch};

/// A host is excluded whose executors are silent for so long, while another host answers.
const SILENCE_MAX: Duration = Duration::from_secs(30);

/// Cloning shares it.
#[derive(Clone)]
pub struct Reach(Arc<Shared>);

struct Shared {
    fleet: Mutex<Fleet>,
    channels: ApplicationChannels,
    board: ProgressBoard,
    changed: Notify,
    view: watch::Receiver<MasterView>,
}

/// While it lives, these executors are not given back.
pub struct Pin(Reach, Vec<u32>);

impl Pin {
    /// Lets all but one go.
    pub fn keep_first(mut self) -> Self {
        let others = self.1.split_off(self.1.len().min(1));
        self.0.fleet().unpin(&others);
        self
    }
}

impl Drop for Pin {
    fn drop(&mut self) {
        self.0.fleet().unpin(&self.1);
    }
}

/// While it lives, a query is under way.
pub struct UnderWay(Reach);

impl Drop for UnderWay {
    fn drop(&mut self) {
        self.0.fleet().count_queries(-1);
    }
}

impl Reach {
    /// `patience`: how long a query waits for executors when all are gone.
    pub fn new(
        channels: ApplicationChannels,
        board: ProgressBoard,
        view: watch::Receiver<MasterView>,
        patience: Duration,
    ) -> Self {
        let fleet = Mutex::new(Fleet::new(Instant::now(), patience));
        Self(Arc::new(Shared { fleet, channels, board, changed: Notify::new(), view }))
    }

    pub fn fleet(&self) -> MutexGuard<'_, Fleet> {
        self.0.fleet.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Executors that run and are in reach.
    pub fn running(&self) -> Vec<Executor> {
        self.fleet().running().cloned().collect()
    }

    pub fn standing(&self) -> Standing {
        let view = self.0.view.borrow();
        Standing {
            is_preemptible: view.is_preemptible,
            is_alone: view.has_whole_cluster && !view.is_idle_wanted && view.share.is_none(),
        }
    }

    /// Ends when the application has had more executors than its share for so long.
    pub async fn beyond_share_for(&self, patience: Duration) {
        let mut view = self.0.view.clone();
        let mut since = None;
        loop {
            let share = view.borrow_and_update().share;
            let is_beyond = share.is_some_and(|share| self.fleet().live().count() > share as usize);
            since = is_beyond.then(|| since.unwrap_or_else(Instant::now));
            let left = since.map(|since| patience.saturating_sub(since.elapsed()));
            if left.is_some_and(|left| left.is_zero()) {
                return;
            }
            news(&mut view, left).await;
        }
    }

    pub fn apply(&self, news: MasterView) {
        if let Some(executors) = news.executors {
            let mut fleet = self.fleet();
            fleet.has_spare_host = news.spare_worker.is_some();
            fleet.update(executors, news.target, news.waiting_reason, Instant::now());
        }
    }

    /// Tells the user of executors that get no tasks although they run.
    pub fn report(&self) {
        let notices = self.fleet().notices(Instant::now());
        self.0.board.set_notices(notices);
    }

    /// Returns when other executors may be used than at the last call. For one caller.
    pub async fn changed(&self) {
        self.0.changed.notified().await;
    }

    /// Which build the executor says that it is; `None` when it does not answer.
    async fn build_of(&self, address: &str) -> Option<String> {
        let call = async {
            let channel = self.0.channels.channel(address).await?;
            create_worker_client(channel).get_worker_info(GetWorkerInfoRequest {}).await
        };
        let answer = tokio::time::timeout(ANSWER_TIMEOUT, call).await.ok()?.ok()?;
        Some(answer.version)
    }

    /// Whether the process answers a call, over a new connection.
    pub async fn answers(&self, address: &str) -> bool {
        self.0.channels.forget(address);
        self.build_of(address).await.is_some()
    }

    /// Asks those that have not been heard of yet which build they are. From then on who does not answer, or is another one, is not
    /// among [`Self::running`].
    pub async fn meet(&self, executors: &[Executor]) {
        let asked = executors.iter().map(|executor| async move {
            if self.fleet().knows(executor.number) {
                return;
            }
            let Some(build) = self.build_of(&executor.address).await else { return self.lost(executor) };
            self.fleet().met(executor.number, build, Instant::now());
            self.0.changed.notify_one();
        });
        join_all(asked).await;
    }

    /// It does not answer, so it is not used until it does.
    pub fn lost(&self, executor: &Executor) {
        let Executor { number, address, worker, .. } = executor.clone();
        if !self.fleet().lost(number, Instant::now()) {
            return;
        }
        tracing::warn!("executor {number} does not answer");
        self.0.changed.notify_one();
        // The application may end meanwhile.
        let shared = Arc::downgrade(&self.0);
        tokio::spawn(async move {
            let mut silent_since = Instant::now();
            loop {
                tokio::time::sleep(LOOK_AGAIN).await;
                let Some(reach) = shared.upgrade().map(Self).filter(|reach| reach.fleet().misses(number))
                else {
                    return;
                };
                reach.report();
                if reach.answers(&address).await {
                    tracing::info!("executor {number} answers again");
                    reach.fleet().found(number, Instant::now());
                    return reach.0.changed.notify_one();
                }
                if !reach.is_only_silent_one(&worker).await {
                    silent_since = Instant::now();
                } else if silent_since.elapsed() >= SILENCE_MAX {
                    reach.exclude(&worker, ExclusionReason::NoAnswer);
                }
            }
        });
    }

    /// Whether none of the worker's executors is in reach, while another host is. If none is, the driver's own network is away.
    async fn is_only_silent_one(&self, worker: &str) -> bool {
        let running = self.running();
        if running.iter().any(|executor| executor.worker == worker) {
            return false;
        }
        let spare = self.0.view.borrow().spare_worker.clone();
        match (running.first(), spare) {
            (Some(other), _) => self.build_of(&other.address).await.is_some(),
            (None, Some(spare)) => self.0.channels.worker_answers(&spare, String::new()).await,
            (None, None) => false,
        }
    }

    /// The worker's executors get no tasks for a while; `false` if the application cannot do without them.
    pub fn exclude(&self, worker: &str, reason: ExclusionReason) -> bool {
        self.leave_out(worker, reason, Fleet::exclude)
    }

    /// See [`Fleet::suspect`].
    pub fn suspect(&self, worker: &str, reason: ExclusionReason) -> bool {
        self.leave_out(worker, reason, Fleet::suspect)
    }

    /// See [`Fleet::end_trial`].
    pub fn end_trial(&self, reason: ExclusionReason, is_confirmed: bool) {
        self.fleet().end_trial(reason, is_confirmed);
        self.0.changed.notify_one();
    }

    fn leave_out(&self, worker: &str, reason: ExclusionReason, decide: Decision) -> bool {
        let mut fleet = self.fleet();
        let before = fleet.exclusions().len();
        let time = decide(&mut fleet, worker, reason);
        let has_changed = fleet.exclusions().len() != before;
        drop(fleet);
        if has_changed {
            self.report();
            self.0.changed.notify_one();
        }

        let Some(time) = time else { return false };
        tracing::warn!("worker {worker} is excluded for {} s: {}", time.as_secs(), reason.in_words());
        tokio::spawn(readmit_after(time, worker.to_owned(), Arc::downgrade(&self.0)));
        true
    }

    /// Waits until a query may start.
    pub async fn ready(&self) -> Result<Vec<Executor>, RunError> {
        let mut view = self.0.view.clone();
        loop {
            self.apply(view.borrow_and_update().clone());
            let readiness = self.fleet().readiness(Instant::now());
            let wait = match readiness {
                Readiness::Ready(executors) if executors.iter().all(|e| self.fleet().knows(e.number)) => {
                    return Ok(executors);
                }
                Readiness::Ready(executors) => {
                    self.meet(&executors).await;
                    continue;
                }
                Readiness::GaveUp(why) => return Err(RunError::NoExecutors(why)),
                Readiness::Wait(wait) => wait,
            };
            news(&mut view, wait).await;
        }
    }

    /// As [`Self::ready`], for a query that needs these very executors.
    pub async fn pinned(&self) -> Result<(Vec<Executor>, Pin), RunError> {
        loop {
            let executors = self.ready().await?;
            let numbers: Vec<u32> = executors.iter().map(|executor| executor.number).collect();
            if self.fleet().pin(&numbers) {
                return Ok((executors, Pin(self.clone(), numbers)));
            }
        }
    }

    pub fn begin_query(&self) -> UnderWay {
        self.fleet().count_queries(1);
        UnderWay(self.clone())
    }

    /// Ends when there have been no executors for too long.
    pub async fn starved(&self) -> RunError {
        let mut view = self.0.view.clone();
        loop {
            self.apply(view.borrow_and_update().clone());
            let readiness = self.fleet().readiness(Instant::now());
            let wait = match readiness {
                Readiness::GaveUp(why) => return RunError::NoExecutors(why),
                // That none answers any more is no news of the master's.
                Readiness::Ready(_) => Some(LOOK_AGAIN),
                Readiness::Wait(wait) => wait,
            };
            news(&mut view, wait).await;
        }
    }

    /// After a failure: which of the attempt's executors are gone? Those are not used again.
    pub async fn bury_the_dead(&self, executors: &[Executor]) -> usize {
        let probes = executors
            .iter()
            .map(|executor| async move { (!self.answers(&executor.address).await).then_some(executor) });
        let dead: Vec<&Executor> = join_all(probes).await.into_iter().flatten().collect();
        for executor in &dead {
            self.lost(executor);
        }
        dead.len()
    }
}

/// Whether a worker is left out, and for how long.
type Decision = fn(&mut Fleet, &str, ExclusionReason) -> Option<Duration>;

/// Or sooner, if the application gets no executors elsewhere.
async fn readmit_after(time: Duration, worker: String, shared: Weak<Shared>) {
    let end = Instant::now() + time;
    loop {
        tokio::time::sleep(LOOK_AGAIN).await;
        let Some(reach) = shared.upgrade().map(Reach) else { return };
        let now = Instant::now();
        if now >= end {
            reach.fleet().readmit(&worker);
            return reach.0.changed.notify_one();
        }
        if reach.fleet().readmit_if_lacking(now) {
            reach.0.changed.notify_one();
        }
    }
}

/// Waits for the master's next word, at most so long.
pub async fn news(view: &mut watch::Receiver<MasterView>, wait: Option<Duration>) {
    let changed = async {
        if view.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    };
    match wait {
        None => changed.await,
        Some(wait) => {
            let _ = tokio::time::timeout(wait, changed).await;
        }
    }
}
