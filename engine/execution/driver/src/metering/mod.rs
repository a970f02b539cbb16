//! How far a running query is: asks its executors what they have measured, and tells the progress board.

pub mod forecast;
pub mod lag;
pub mod outline;
pub mod work;

use crate::cluster::ClusterBackend;
use crate::fleet::Executor;
use crate::mode::has_udfs;
use crate::prepare::Prepared;
use firesteel_common::ApplicationId;
use firesteel_common::exclusion::ExclusionReason;
use firesteel_proto::v1::tasks_client::TasksClient;
use firesteel_proto::v1::{MeasureRequest, MeasureResponse, TaskName};
use firesteel_runtime::settings::Mode;
use firesteel_runtime::tasks::CPU_PROBE_TIME;
use firesteel_runtime::transport::ApplicationChannels;
use forecast::Forecaster;
use futures::future::join_all;
use lag::{Lags, SlowDisks, stuck_worker};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::{Duration, Instant};
use work::Work;

const INTERVAL: Duration = Duration::from_millis(400);
/// An executor that is slower to answer tells its numbers the next time.
const PATIENCE: Duration = Duration::from_secs(2);
/// The end of a statement waits so long at most for the last numbers.
const LAST_PATIENCE: Duration = Duration::from_millis(500);
/// Once a query has lasted so long, each question and its answer are padded, which takes a link of 4 Mbit/s a quarter of a second.
const PADDED_AFTER: Duration = Duration::from_secs(5);
const PADDING_BYTES: usize = 64 << 10;
/// For all executors together.
const ALL_PADDING_BYTES: usize = 512 << 10;

/// From then on the workers' daemons are asked, too, and executors try how much CPU time they get. That costs more.
const PROBED_AFTER: Duration = Duration::from_secs(15);
/// Stands among the workers for a host without executors, with which an application's only host is compared.
const SPARE: &str = "";

/// Measures one run of a query.
pub struct Metering<'a> {
    cluster: &'a ClusterBackend,
    job: u32,
    query: u128,
    is_pipelined: bool,
    work: Work,
    forecaster: Forecaster,
    started: Instant,
    /// By executor: the tasks whose ends it has told last, and may forget.
    ended: HashMap<u32, Vec<TaskName>>,
    /// For padded questions. Behind a large result, a healthy host's answer would be late.
    own_channels: ApplicationChannels,
    /// A user's function may start so many threads that it starves the probe itself.
    may_probe_cpu: bool,
    executor_lags: Lags,
    worker_lags: Lags,
    cpu_lags: Lags,
    slow_disks: SlowDisks,
}

impl<'a> Metering<'a> {
    pub fn new(cluster: &'a ClusterBackend, job: u32, run: &Prepared) -> Self {
        Self {
            cluster,
            job,
            query: run.graph.query,
            is_pipelined: run.choice.mode != Mode::Staged,
            work: Work::new(run.stages.clone()),
            forecaster: Forecaster::default(),
            started: Instant::now(),
            ended: HashMap::new(),
            own_channels: cluster.channels.apart(),
            may_probe_cpu: !has_udfs(&run.plan).unwrap_or(true),
            executor_lags: Lags::of_answers(),
            worker_lags: Lags::of_answers(),
            cpu_lags: Lags::of_cpu_probes(),
            slow_disks: SlowDisks::default(),
        }
    }

    /// Measures while `query` runs, and once more at its end. `on_lag` hears of a worker that is slow or stuck, and may
    /// end the query with an outcome of its own.
    pub async fn during<T>(
        mut self,
        query: impl Future<Output = T>,
        on_lag: impl Fn(&str, ExclusionReason) -> Option<T>,
    ) -> T {
        let measuring = async {
            loop {
                tokio::time::sleep(INTERVAL).await;
                if let Some(outcome) =
                    self.measure(false).await.and_then(|(worker, reason)| on_lag(&worker, reason))
                {
                    return outcome;
                }
            }
        };
        let outcome = tokio::select! {
            outcome = query => outcome,
            outcome = measuring => outcome,
        };
        self.measure(true).await;
        outcome
    }

    /// Returns a worker that lags.
    async fn measure(&mut self, is_last: bool) -> Option<(String, ExclusionReason)> {
        let ClusterBackend { channels, reach, board, .. } = self.cluster;
        let executors = reach.running();
        let given_up = if is_last { BTreeSet::new() } else { reach.fleet().given_up() };
        self.cluster.reader.give_up(self.query, given_up.clone());
        let is_long = !is_last && !self.cluster.is_local && self.started.elapsed() >= PADDED_AFTER;
        let is_probed = is_long && self.started.elapsed() >= PROBED_AFTER;
        let workers = if is_probed { self.worker_addresses(&executors) } else { BTreeMap::new() };
        let has_spare = workers.contains_key(SPARE);
        // The spare host gets no padding, so a narrow link of the driver would count against the other alone.
        let is_padded = is_long && !has_spare;
        let padding =
            if is_padded { PADDING_BYTES.min(ALL_PADDING_BYTES / executors.len().max(1)) } else { 0 };
        let channels = if is_long { &self.own_channels } else { channels };
        let began = Instant::now();
        let asked = executors.iter().map(|executor| {
            let known = self.ended.remove(&executor.number).unwrap_or_default();
            let request = MeasureRequest {
                query: format!("{:032x}", self.query),
                known,
                is_last,
                padding: vec![0; padding],
                probes_cpu: is_probed && self.may_probe_cpu,
                given_up_workers: Vec::from_iter(given_up.iter().cloned()),
            };
            let answer = async move {
                let channel = channels.channel(&executor.address).await.ok()?;
                let answer =
                    TasksClient::new(channel).max_decoding_message_size(usize::MAX).measure(request).await;
                Some((executor, answer.ok()?.into_inner()))
            };
            let answer = tokio::time::timeout(if is_last { LAST_PATIENCE } else { PATIENCE }, answer);
            async move { (answer.await.ok().flatten(), (executor.worker.as_str(), began.elapsed())) }
        });
        let (answers, worker_delays) =
            tokio::join!(join_all(asked), delays_of(&workers, channels, &self.cluster.application));
        let (answers, mut delays): (Vec<_>, Vec<_>) = answers.into_iter().unzip();
        delays.extend(worker_delays.iter().filter(|(worker, _)| *worker == SPARE));
        let mut cpu_probes = Vec::from_iter(has_spare.then_some((SPARE, CPU_PROBE_TIME)));
        let mut file_waits = Vec::new();
        for (executor, MeasureResponse { tasks, file_wait_ms, cpu_probe_us, .. }) in
            answers.into_iter().flatten()
        {
            if cpu_probe_us > 0 {
                cpu_probes.push((executor.worker.as_str(), Duration::from_micros(cpu_probe_us)));
            }
            file_waits.push((executor.worker.as_str(), Duration::from_millis(file_wait_ms)));
            self.ended.insert(
                executor.number,
                tasks.iter().filter(|task| task.has_ended).filter_map(|task| task.name).collect(),
            );
            for task in &tasks {
                let stage = task.name.unwrap_or_default().stage;
                self.slow_disks.note_task(&executor.worker, stage, task.has_ended);
            }
            if self.is_pipelined {
                board.tasks_measured(self.job, &tasks);
            }
            tasks.into_iter().for_each(|task| self.work.add(task));
        }
        if !self.is_pipelined {
            self.work.resize(&board.task_counts(self.job));
        }
        let (stages, share) = self.work.sum();
        let scanned = firesteel_proto::progress::scanned(stages.values());
        board.work_measured(self.job, stages, self.forecaster.next(self.started.elapsed(), share, scanned));
        // A driver that was stopped meanwhile has learnt nothing of that time.
        let round = INTERVAL + began.elapsed().min(PATIENCE);
        let lagging = [
            self.executor_lags.note(&delays, round),
            self.worker_lags.note(&worker_delays, round),
            self.cpu_lags.note(&cpu_probes, round),
            self.slow_disks.note(&file_waits, round),
        ];
        let slow = lagging.into_iter().flatten().find(|worker| worker != SPARE);
        let stuck = stuck_worker(&file_waits).map(|worker| (worker, ExclusionReason::Stuck));
        stuck.or(slow.map(|worker| (worker, ExclusionReason::Slow)))
    }

    /// Of the daemons that serve these executors' outputs, and of the [`SPARE`] one.
    fn worker_addresses(&self, executors: &[Executor]) -> BTreeMap<String, String> {
        let view = self.cluster.view.borrow();
        let own = executors.iter().filter_map(|executor| view.hosts.get_key_value(&executor.worker));
        let spare = view.spare_worker.clone().map(|address| (SPARE.to_owned(), address));
        own.map(|(worker, address)| (worker.clone(), address.clone())).chain(spare).collect()
    }
}

/// How long each daemon takes to answer. One that does not answer at all may be starting again, and is not merely slow.
async fn delays_of<'a>(
    workers: &'a BTreeMap<String, String>,
    channels: &ApplicationChannels,
    application: &ApplicationId,
) -> Vec<(&'a str, Duration)> {
    let began = Instant::now();
    let delay = |(worker, address): (&'a String, &'a String)| async move {
        let answer = tokio::time::timeout(PATIENCE, channels.ping_worker(address, application.to_string()));
        answer.await.ok()?.then(|| (worker.as_str(), began.elapsed()))
    };
    join_all(workers.iter().map(delay).collect::<Vec<_>>()).await.into_iter().flatten().collect()
}
