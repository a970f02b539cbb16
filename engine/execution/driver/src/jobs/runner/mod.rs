//! Carries out what the scheduler decides. One task owns it; everything else talks to it in messages.

mod allocation;
mod job;
mod launches;
mod looks;
mod outputs;
mod sizes;

pub use job::Job;

use crate::Attached;
use crate::fleet::Executor;
use crate::jobs::attempts::Outcome;
use crate::jobs::effects::Effects;
use crate::jobs::graph::Graph;
use crate::jobs::health::{Cut, HealthTracker};
use crate::jobs::hosts::{Absence, Answers, Reader, Unread};
use crate::jobs::pictures::picture;
use crate::jobs::query::{Fragment, KeptOutput, News, TaskKeyParts};
use crate::jobs::skew::Skew;
use crate::progress::ProgressBoard;
use crate::progress::summary;
use crate::reach::Reach;
use allocation::Allocating;
use firesteel_common::ApplicationId;
use firesteel_common::exclusion::ExclusionReason;
use firesteel_engine_core::{
    Action, AttemptId, Event, ExecutorId, Failure, JobId, JobSpec, Policy, Scheduler, TaskId,
};
use firesteel_operators::{JobFilter, UpdateOwner};
use firesteel_runtime::settings::{Compression, Settings};
use firesteel_runtime::transport::ApplicationChannels;
use outputs::query_name;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::AbortHandle;

/// Pairs of producer and consumer tasks up to which outputs travel in messages, and so through the driver.
const INLINE_PAIRS_MAX: u64 = 1024;
/// Of a job that fails at very many places, a part is told.
const ERRORS_TOLD_MAX: usize = 1000;
const ERROR_CHARS_MAX: usize = 500;
/// Pictures of the tasks are taken at most this often.
const PICTURE_INTERVAL: Duration = Duration::from_millis(100);

/// What the runner is told.
pub enum Command {
    Submit {
        spec: JobSpec,
        graph: Graph,
        fragments: HashMap<TaskKeyParts, Arc<Fragment>>,
        news: watch::Sender<News>,
        /// The outputs of the result are files, whatever their size, and may stay when the job ends.
        keep: bool,
    },
    /// The outputs of the result stay when the job ends, until [`Command::Forget`]; answered with where they are, if all are
    /// there.
    Keep {
        job: JobId,
        kept: oneshot::Sender<Option<Vec<KeptOutput>>>,
    },
    /// Those outputs are moving: a drain has to wait for these workers only.
    KeptOn {
        query: u128,
        workers: BTreeSet<String>,
    },
    /// Nobody needs the outputs that this run of a query has kept.
    Forget {
        query: u128,
    },
    /// The query has ended; answered once its last picture has been taken.
    Release(JobId, Option<oneshot::Sender<()>>),
    /// Answered with what the jobs have added to accumulators that have ended since the last time.
    TakeUpdates(UpdateOwner, JobFilter, oneshot::Sender<Vec<Vec<u8>>>),
    Delivered(TaskId),
    /// These attempts' outputs were read and are the result, if they belong together: answered with one that was replaced since.
    Confirm(Vec<AttemptId>, oneshot::Sender<Option<AttemptId>>),
    /// The driver could not read a result; answered with whether it is there nevertheless.
    ResultLost {
        attempt: AttemptId,
        message: String,
        is_there: oneshot::Sender<bool>,
    },
    /// There are other executors in reach than before, or other shuffle hosts: these.
    Fleet {
        hosts: BTreeMap<String, String>,
    },
    /// A query has begun, which may need executors.
    Allocate,
    /// Which statement a job belongs to, for progress.
    Watch {
        job: JobId,
        statement: u32,
    },
    Ended {
        attempt: AttemptId,
        executor: u32,
        outcome: Outcome,
    },
    /// An executor was looked at after a call to it had broken.
    Probed {
        executor: u32,
        alive: bool,
    },
    /// The worker of an output that could not be read was looked at.
    HostProbed {
        worker: String,
        answers: Answers,
    },
    /// A third host has tried the ends of a cut, and has found these further ones.
    CutProbed {
        cut: Cut,
        found: Vec<Cut>,
    },
}

/// The jobs of the application.
#[derive(Clone)]
pub struct Jobs {
    commands: mpsc::UnboundedSender<Command>,
    next: Arc<AtomicU32>,
}

impl Jobs {
    pub fn start(
        application: ApplicationId,
        policy: Policy,
        channels: ApplicationChannels,
        attached: Attached,
        settings: &Settings,
        reach: Reach,
    ) -> Self {
        let (commands, inbox) = mpsc::unbounded_channel();
        let runner = Runner {
            application,
            scheduler: Scheduler::new(policy),
            epoch: Instant::now(),
            channels,
            board: attached.board.clone(),
            allocating: Allocating::new(attached, settings.allocation),
            inline_bytes_max: settings.inline_bytes_max,
            jobs: HashMap::new(),
            executors: BTreeMap::new(),
            reach,
            hosts: BTreeMap::new(),
            dirs: HashMap::new(),
            compression: settings.compression,
            skew: Skew { bytes_min: settings.skew_bytes_min, factor: settings.skew_factor },
            task_bytes: settings.task_bytes as u64,
            attempts: HashMap::new(),
            probes: HashMap::new(),
            absences: HashMap::new(),
            health: HealthTracker::default(),
            given_up: BTreeSet::new(),
            finishing: BTreeSet::new(),
            updates: Vec::new(),
            own: commands.downgrade(),
        };
        tokio::spawn(runner.run(inbox));
        Self { commands, next: Arc::default() }
    }

    pub fn next_job(&self) -> JobId {
        JobId(self.next.fetch_add(1, Ordering::Relaxed))
    }

    pub fn send(&self, command: Command) {
        // The runner ends with the process.
        let _ = self.commands.send(command);
    }
}

struct RunningAttempt {
    call: AbortHandle,
    executor: u32,
    effects: Effects,
}

struct Runner {
    application: ApplicationId,
    scheduler: Scheduler,
    allocating: Allocating,
    epoch: Instant,
    channels: ApplicationChannels,
    board: ProgressBoard,
    /// Outputs up to this size travel in messages: they would be more file than data.
    inline_bytes_max: u64,
    jobs: HashMap<JobId, Job>,
    executors: BTreeMap<u32, Executor>,
    reach: Reach,
    /// Where each worker's outputs are served.
    hosts: BTreeMap<String, String>,
    /// Where each worker keeps them on its machine, and which machine that is.
    dirs: HashMap<String, (String, String)>,
    compression: Compression,
    skew: Skew,
    task_bytes: u64,
    attempts: HashMap<AttemptId, RunningAttempt>,
    /// Executors being looked at, with the attempts whose calls broke.
    probes: HashMap<u32, Vec<(AttemptId, String)>>,
    /// Workers being looked at.
    absences: HashMap<String, Absence>,
    health: HealthTracker,
    /// The excluded workers whose outputs the scheduler has been told to do without.
    given_up: BTreeSet<String>,
    /// See [`Fleet::finishing`](crate::fleet::Fleet::finishing).
    finishing: BTreeSet<u32>,
    /// Of accumulators, from jobs that have ended.
    updates: Vec<(Option<u32>, Vec<u8>)>,
    own: mpsc::WeakUnboundedSender<Command>,
}

impl Runner {
    async fn run(mut self, mut inbox: mpsc::UnboundedReceiver<Command>) {
        let mut pictures = tokio::time::interval(PICTURE_INTERVAL);
        pictures.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let mut looks = tokio::time::interval(allocation::LOOK);
        looks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            let wakeup = self.scheduler.next_wakeup().map(|at| self.epoch + at);
            let tick = async {
                match wakeup {
                    Some(at) => tokio::time::sleep_until(at.into()).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                command = inbox.recv() => match command {
                    Some(command) => self.take(command),
                    None => return,
                },
                () = tick => self.tell(Event::Tick),
                _ = looks.tick(), if self.allocating.is_pending => self.allocate(),
                _ = pictures.tick(), if self.jobs.values().any(|job| job.changed) => self.take_pictures(),
            }
        }
    }

    fn take(&mut self, command: Command) {
        match command {
            Command::Submit { spec, graph, fragments, news, keep } => {
                let id = spec.id;
                // Its query has ended already.
                let Some(announced) = self.jobs.remove(&id) else { return };
                let statement = announced.statement;
                let job = Job { statement, changed: true, keep, ..Job::new(graph, fragments, news) };
                self.jobs.insert(id, job);
                self.tell(Event::Submit(spec));
            }
            Command::Keep { job, kept } => {
                let _ = kept.send(self.keep(job));
            }
            Command::KeptOn { query, workers } => {
                self.allocating.kept_on.entry(query).and_modify(|known| *known = workers);
            }
            Command::Forget { query } => {
                self.allocating.kept_on.remove(&query);
                self.forget(query);
            }
            Command::Watch { job, statement } => {
                let placeholder =
                    || Job::new(Graph::default(), HashMap::new(), watch::Sender::new(News::default()));
                self.jobs.entry(job).or_insert_with(placeholder).statement = Some(statement);
            }
            Command::Release(job, done) => {
                self.show(job);
                self.end_trial(job, None);
                self.tell(Event::Release { job });
                if let Some(ended) = self.jobs.remove(&job) {
                    let statement = ended.statement;
                    self.updates.extend(ended.into_updates().map(|update| (statement, update)));
                }
                self.allocating.ran_on.remove(&job);
                if let Some(done) = done {
                    let _ = done.send(());
                }
            }
            Command::TakeUpdates(owner, is_wanted, taken) => {
                let mut own = Vec::new();
                self.updates.retain(|(statement, update)| {
                    let payload = owner.payload(update).filter(|_| statement.is_none_or(&is_wanted));
                    own.extend(payload.map(<[u8]>::to_vec));
                    payload.is_none()
                });
                let _ = taken.send(own);
            }
            Command::Delivered(task) => self.tell(Event::Delivered { task }),
            Command::Confirm(attempts, replaced) => {
                let _ = replaced.send(attempts.into_iter().find(|attempt| !self.scheduler.counts(*attempt)));
            }
            Command::ResultLost { attempt, message, is_there } => {
                self.look_at_host(Unread { attempt, message, reader: Reader::Driver(is_there), cut: None });
            }
            Command::Fleet { hosts } => {
                self.fleet(hosts);
                self.allocate();
            }
            Command::Allocate => self.allocate(),
            Command::Ended { attempt, executor, outcome } => self.ended(attempt, executor, outcome),
            Command::Probed { executor, alive } => {
                let waiting = self.probes.remove(&executor).unwrap_or_default();
                if !alive && let Some(lost) = self.executors.remove(&executor) {
                    let reason = waiting.first().map(|(_, m)| m.clone()).unwrap_or_default();
                    self.tell(Event::ExecutorLost { executor: ExecutorId(executor), reason });
                    self.reach.lost(&lost);
                }
                for (attempt, message) in waiting {
                    self.tell(Event::Failed { attempt, failure: Failure::ExecutorGone(message) });
                }
                // It answers: only the call had broken.
                if let Some(known) = self.executors.get(&executor).cloned() {
                    self.executor_up(&known);
                }
            }
            Command::HostProbed { worker, answers } => self.host_probed(worker, answers),
            Command::CutProbed { cut, found } => self.cut_probed(&cut, found),
        }
    }

    /// Tells the scheduler and does what it says.
    fn tell(&mut self, event: Event) {
        if let Event::Failed { attempt, failure } = &event
            && let Some(job) = self.jobs.get_mut(&attempt.task.job)
            && job.errors.len() < ERRORS_TOLD_MAX
        {
            job.errors.insert(*attempt, summary(words(failure), ERROR_CHARS_MAX));
        }
        for action in self.scheduler.handle(self.epoch.elapsed(), event) {
            self.act(action);
        }
    }

    fn act(&mut self, action: Action) {
        match action {
            Action::Launch { attempt, executor, hints } => {
                if let Some(executor) = self.executors.get(&executor.0) {
                    self.allocating.note_launch(attempt.task.job, executor);
                }
                self.launch(attempt, executor, hints);
            }
            Action::Cancel { attempt, why, .. } => {
                tracing::debug!("{attempt} is cancelled: {why:?}");
                if let Some(running) = self.attempts.remove(&attempt) {
                    running.call.abort();
                }
                self.changed(attempt.task.job);
            }
            Action::Discard { attempt, place } => self.discard(attempt, place),
            Action::ResultReady { attempt } => self.result_ready(attempt),
            Action::StageReady { job, stage } => self.size_stage(job, stage),
            Action::StageFinished { job, stage } => {
                self.end_trial(job, Some(stage.0));
                if let Some(job) = self.jobs.get_mut(&job) {
                    job.finished_stages.insert(stage.0);
                    job.changed = true;
                    let trials = job.trials.remove(&stage.0).unwrap_or_default();
                    for worker in self.health.note_stage(trials, Instant::now()) {
                        self.reach.exclude(&worker, ExclusionReason::FailsTasks);
                        // The application may end with this stage.
                        self.tell_exclusions();
                    }
                }
            }
            Action::JobFinished { job } => self.changed(job),
            Action::JobFailed { error } => {
                self.changed(error.job);
                if let Some(job) = self.jobs.get(&error.job) {
                    job.news.send_modify(|news| news.failed = Some(error));
                }
            }
            Action::DiscardJob { job } => {
                if let Some(job) = self.jobs.get(&job) {
                    if let Some(not_kept) = &job.not_kept {
                        for (worker, outputs) in not_kept {
                            if let Some(address) = self.hosts.get(worker) {
                                self.send_discard(address.clone(), outputs.clone(), Vec::new());
                            }
                        }
                        return;
                    }
                    let queries = vec![query_name(job.graph.query)];
                    for address in self.hosts.values() {
                        self.send_discard(address.clone(), Vec::new(), queries.clone());
                    }
                }
            }
        }
    }

    fn changed(&mut self, job: JobId) {
        if let Some(job) = self.jobs.get_mut(&job) {
            job.changed = true;
        }
    }

    fn take_pictures(&mut self) {
        let changed: Vec<JobId> =
            self.jobs.iter().filter(|(_, job)| job.changed).map(|(id, _)| *id).collect();
        for id in changed {
            self.show(id);
        }
    }

    /// How far it is, for the pages.
    fn show(&mut self, id: JobId) {
        let Some(job) = self.jobs.get_mut(&id) else { return };
        job.changed = false;
        let Some(statement) = job.statement else { return };
        for picture in picture(id, job, &self.scheduler, self.epoch) {
            self.board.stage_changed(statement, picture);
        }
    }
}

fn words(failure: &Failure) -> &str {
    match failure {
        Failure::Retryable(message)
        | Failure::Fatal(message)
        | Failure::FetchFailed { message, .. }
        | Failure::OutOfMemory(message)
        | Failure::Interrupted(message)
        | Failure::ExecutorGone(message) => message,
        Failure::Cancelled => "cancelled",
    }
}
