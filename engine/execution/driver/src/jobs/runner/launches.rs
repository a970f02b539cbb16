//! Attempts at tasks: what executors are told, and what comes of it.

use super::{INLINE_PAIRS_MAX, Runner, RunningAttempt};
use crate::jobs::attempts::{self, Order, Outcome};
use crate::jobs::effects::Effects;
use crate::jobs::graph::Graph;
use crate::jobs::health::Cut;
use crate::jobs::hosts::{Reader, Unread};
use crate::jobs::inputs::{MapStatus, StageOutputs, output_id};
use crate::jobs::runner::Command;
use crate::jobs::runner::job::MoveOfHost;
use crate::jobs::sizing::Sizing;
use firesteel_common::exclusion::ExclusionReason;
use firesteel_common::shuffle::OutputId;
use firesteel_engine_core::{
    AttemptId, Event, ExecutorId, Failure, Hints, JobId, Output, Place, TaskId, WorkerKey,
};
use firesteel_proto::v1;
use firesteel_runtime::settings::Compression;
use firesteel_runtime::tasks::{Fingerprint, may_be_of_one_host};
use futures::FutureExt;
use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

impl Runner {
    pub(super) fn launch(&mut self, attempt: AttemptId, executor: ExecutorId, hints: Hints) {
        let Some(own) = self.own.upgrade() else { return };
        let Some(address) = self.executors.get(&executor.0).map(|e| e.address.clone()) else {
            let outcome = Outcome::Unknown("the executor is gone".to_owned());
            let _ = own.send(Command::Ended { attempt, executor: executor.0, outcome });
            return;
        };
        if let Some(worker) = self.closed_cache(attempt) {
            let outcome =
                Outcome::Impossible(format!("cached rows are lost: worker {worker} does not answer"));
            let _ = own.send(Command::Ended { attempt, executor: executor.0, outcome });
            return;
        }
        let Some(order) = self.order(attempt, executor, hints) else {
            let outcome = Outcome::Impossible(format!("{attempt} has no fragment"));
            let _ = own.send(Command::Ended { attempt, executor: executor.0, outcome });
            return;
        };
        let channels = self.channels.clone();
        let running = tokio::spawn(async move {
            let run = AssertUnwindSafe(attempts::run(channels, address, order)).catch_unwind();
            let outcome =
                run.await.unwrap_or_else(|_| Outcome::Impossible("the driver could not send it".to_owned()));
            let _ = own.send(Command::Ended { attempt, executor: executor.0, outcome });
        });
        let stage =
            self.jobs.get(&attempt.task.job).and_then(|job| job.graph.stages.get(&attempt.task.stage.0));
        let effects = stage.map_or(Effects::None, |stage| stage.effects);
        self.attempts
            .insert(attempt, RunningAttempt { call: running.abort_handle(), executor: executor.0, effects });
        self.changed(attempt.task.job);
    }

    /// A worker with cached rows that the attempt reads, and whose port is known to be closed. A task would find that out
    /// only after half a minute.
    fn closed_cache(&self, attempt: AttemptId) -> Option<String> {
        let stage = self.jobs.get(&attempt.task.job)?.graph.stages.get(&attempt.task.stage.0)?;
        let worker = stage.near.get(attempt.task.task as usize)?.as_ref()?;
        let reason = self.reach.fleet().exclusions().get(worker)?.reason;
        (reason == ExclusionReason::PortClosed).then(|| worker.clone())
    }

    /// What the executor is told about an attempt.
    fn order(&mut self, attempt: AttemptId, executor: ExecutorId, hints: Hints) -> Option<Order> {
        let TaskId { job: id, stage, task } = attempt.task;
        let job = self.jobs.get_mut(&id)?;
        let shape = job.graph.stages.get(&stage.0)?.clone();
        let assignment = Sizing::assignment(job.sizings.get(&stage.0), task, shape.tasks)?;
        let fragment = Arc::clone(job.fragments.get(&(stage.0, assignment.planned))?);
        let places: Vec<&String> = self.hosts.keys().collect();
        let mut inputs = Vec::with_capacity(shape.inputs.len());
        for input in &shape.inputs {
            if !job.inputs.contains_key(input) {
                let made = StageOutputs::of(
                    &self.scheduler,
                    id,
                    *input,
                    job.graph.stages.get(input)?,
                    job.sizings.get(input),
                    &job.statuses,
                    &places,
                )?;
                job.inputs.insert(*input, made);
            }
            let is_split = Graph::split_input(&shape) == Some(*input);
            let partition_bytes = job.partition_bytes.get(input).map_or(&[][..], Vec::as_slice);
            inputs.push(job.inputs.get(input)?.for_reader(&assignment, is_split, partition_bytes));
        }
        let readers: u64 = job
            .graph
            .stages
            .values()
            .filter(|s| s.inputs.contains(&stage.0))
            .map(|s| u64::from(s.tasks))
            .sum::<u64>()
            .max(1);
        let few = readers * u64::from(job.task_count(stage.0)) <= INLINE_PAIRS_MAX;
        let kept = job.keep && job.graph.results.contains(&stage.0);
        let inline_bytes_max = if few && !kept { self.inline_bytes_max } else { 0 };
        let applies = !shape.filters.is_empty();
        let filters = applies.then(|| job.filters.delivery(executor.0, &shape.filters));
        let output = output_id(&job.graph, attempt).to_string();
        let locations = self
            .hosts
            .iter()
            .map(|(worker, address)| {
                let (dir, machine) = self.dirs.get(worker).cloned().unwrap_or_default();
                v1::Location { worker_id: worker.clone(), address: address.clone(), dir, machine }
            })
            .collect();
        let request = v1::RunTask {
            output,
            task_index: assignment.index,
            task_count: assignment.count,
            plan: Vec::new(),
            headers: BTreeMap::new(),
            inputs,
            locations,
            inline_bytes_max,
            collect_metrics: fragment.wants_metrics(),
            frugal: hints.out_of_memory_before > 0,
            alone: hints.out_of_memory_before > 1,
            fingerprint_columns: if kept { job.graph.fingerprint_columns } else { 0 },
            compression: self.compression().to_owned(),
        };
        Some(Order { request, fragment, filters })
    }

    pub(super) fn ended(&mut self, attempt: AttemptId, executor: u32, outcome: Outcome) {
        self.attempts.remove(&attempt);
        self.changed(attempt.task.job);
        match outcome {
            Outcome::Success(success) => self.succeeded(attempt, executor, success),
            Outcome::Impossible(message) => {
                self.tell(Event::Failed { attempt, failure: Failure::Fatal(message) });
            }
            Outcome::Failure(failed) => self.failed(attempt, executor, failed),
            Outcome::Unknown(message) => self.look_at_executor(attempt, executor, message),
        }
    }

    fn failed(&mut self, attempt: AttemptId, executor: u32, failed: v1::TaskFailure) {
        let worker = self.executors.get(&executor).map(|executor| executor.worker.clone());
        if let Some(failure) = attempts::failure(&failed) {
            if let (Failure::Retryable(_), Some(worker), Some(job)) =
                (&failure, worker, self.jobs.get_mut(&attempt.task.job))
            {
                let trials = job.trials.entry(attempt.task.stage.0).or_default();
                let is_lacking = attempt.attempt > 0
                    && !trials.passed_on.contains(&worker)
                    && may_be_of_one_host(&failed.message);
                trials.failed_on(worker.clone());
                if is_lacking {
                    self.try_another_host(attempt.task, &worker);
                }
            }
            return self.tell(Event::Failed { attempt, failure });
        }

        let v1::TaskFailure { message, lost_output, unreachable_worker: source, .. } = failed;
        let cut = worker.filter(|_| !source.is_empty()).map(|reader| Cut { reader, source });
        match self.lost_attempt(attempt.task.job, &lost_output) {
            Some(lost) => {
                self.look_at_host(Unread { attempt: lost, message, reader: Reader::Task(attempt), cut })
            }
            None if lost_output.parse::<OutputId>().is_ok() => {
                self.look_at_host(Unread { attempt, message, reader: Reader::CachedScan, cut });
            }
            None => self.tell(Event::Failed { attempt, failure: Failure::Retryable(message) }),
        }
    }

    /// An application on a single host would use up its task's attempts there.
    fn try_another_host(&mut self, task: TaskId, worker: &str) {
        let Some(job) = self.jobs.get_mut(&task.job).filter(|job| job.move_of_host == MoveOfHost::Untried)
        else {
            return;
        };
        if self.reach.suspect(worker, ExclusionReason::FailsTasks) {
            job.move_of_host = MoveOfHost::OnTrial { stage: task.stage.0 };
            self.fleet(self.hosts.clone());
        }
    }

    /// The stage has finished; without one, the job has ended.
    pub(super) fn end_trial(&mut self, job: JobId, finished: Option<u32>) {
        let Some(job) = self.jobs.get_mut(&job) else { return };
        let MoveOfHost::OnTrial { stage } = job.move_of_host else { return };
        if finished.is_none_or(|finished| finished == stage) {
            job.move_of_host = MoveOfHost::Decided;
            self.reach.end_trial(ExclusionReason::FailsTasks, finished.is_some());
            // The application may end with this job.
            self.tell_exclusions();
        }
    }

    fn succeeded(&mut self, attempt: AttemptId, executor: u32, success: v1::TaskSuccess) {
        let worker = self.executors.get(&executor).map(|e| e.worker.clone());
        if let Some(worker) = &worker
            && !self.dirs.contains_key(worker)
        {
            self.dirs.insert(worker.clone(), (success.dir.clone(), success.machine.clone()));
        }
        let place = match (success.is_inline, &worker) {
            (true, _) => Place::Inline,
            (false, Some(worker)) => Place::Worker(WorkerKey::from(worker.as_str())),
            (false, None) => {
                // Its executor was given up meanwhile: the scheduler has moved on.
                let gone = Failure::ExecutorGone("the executor is gone".to_owned());
                return self.tell(Event::Failed { attempt, failure: gone });
            }
        };
        if let Some(job) = self.jobs.get_mut(&attempt.task.job) {
            job.inputs.remove(&attempt.task.stage.0);
            job.trials.entry(attempt.task.stage.0).or_default().passed_on.extend(worker);
            let sums = job.partition_bytes.entry(attempt.task.stage.0).or_default();
            sums.resize(sums.len().max(success.partition_bytes.len()), 0);
            sums.iter_mut().zip(&success.partition_bytes).for_each(|(sum, bytes)| *sum += bytes);
            if success.spilled_bytes > 0 {
                *job.spilled.entry(attempt.task.stage.0).or_default() += success.spilled_bytes;
                job.attempt_spilled.insert(attempt, success.spilled_bytes);
            }
            let key = (attempt.task.stage.0, attempt.task.task);
            if !success.metrics.is_empty()
                && let Some(fragment) = job.fragments.get(&key)
            {
                fragment.measured(&success.metrics);
            }
            let kept = job.keep && job.graph.results.contains(&attempt.task.stage.0);
            if kept || job.graph.stages.values().any(|s| Graph::split_input(s) == Some(attempt.task.stage.0))
            {
                job.measured.insert(attempt, (success.partition_bytes.clone(), success.rows));
            }
            if kept {
                job.fingerprints.insert(attempt, Fingerprint(success.fingerprint));
            }
            success.filter_parts.into_iter().for_each(|part| job.filters.add(part));
            if !success.accumulator_updates.is_empty() || job.updates.contains_key(&key) {
                job.updates.insert(key, success.accumulator_updates);
            }
            let inline = success.is_inline.then_some(success.inline);
            job.statuses.insert(attempt, MapStatus::new(&success.partition_bytes, inline));
        }
        let bytes = success.partition_bytes.iter().sum();
        self.tell(Event::Succeeded { attempt, output: Output { place, bytes, rows: success.rows } });
    }

    /// Compression pays where outputs cross a network.
    fn compression(&self) -> &'static str {
        let mut hosts = self.executors.values().map(|e| &e.host);
        let first = hosts.next();
        match self.compression {
            Compression::None => "none",
            Compression::Auto if hosts.all(|host| Some(host) == first) => "none",
            Compression::Auto | Compression::Lz4 => "lz4",
            Compression::Zstd => "zstd",
        }
    }
}
