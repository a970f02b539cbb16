//! Attempts at tasks: what executors are told, and what comes of it.

use super::{INLINE_PAIRS_MAX, Runner, RunningAttempt};
use crate::driver::jobs::attempts::{self, Order, Outcome};
use crate::driver::jobs::health::Cut;
use crate::driver::jobs::hosts::{Reader, Unread};
use crate::driver::jobs::inputs::{MapStatus, StageOutputs, output_id};
use crate::driver::jobs::runner::Command;
use crate::driver::jobs::skew::Shares;
use firesteel_common::shuffle::OutputId;
use firesteel_engine_core::{
    AttemptId, Event, ExecutorId, Failure, Hints, JobId, Output, Place, StageId, TaskId, WorkerKey,
};
use firesteel_proto::v1;
use firesteel_runtime::settings::Compression;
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
        let has_effects = stage.is_some_and(|stage| stage.has_effects);
        self.attempts.insert(
            attempt,
            RunningAttempt { call: running.abort_handle(), executor: executor.0, has_effects },
        );
        self.changed(attempt.task.job);
    }

    /// What the executor is told about an attempt.
    fn order(&mut self, attempt: AttemptId, executor: ExecutorId, hints: Hints) -> Option<Order> {
        let TaskId { job: id, stage, task } = attempt.task;
        let job = self.jobs.get_mut(&id)?;
        let shape = job.graph.stages.get(&stage.0)?.clone();
        let (task_index, producers) = match job.shares.get(&stage.0) {
            Some(shares) => shares.of_task(task, shape.tasks)?,
            None => (task, None),
        };
        let fragment = Arc::clone(job.fragments.get(&(stage.0, task_index))?);
        let places: Vec<&String> = self.hosts.keys().collect();
        let mut inputs = Vec::with_capacity(shape.inputs.len());
        for input in &shape.inputs {
            if !job.inputs.contains_key(input) {
                let made = StageOutputs::of(
                    &self.scheduler,
                    id,
                    *input,
                    job.graph.stages.get(input)?,
                    job.shares.get(input),
                    &job.statuses,
                    &places,
                )?;
                job.inputs.insert(*input, made);
            }
            let producers = producers.as_ref().filter(|_| shape.probe == Some(*input));
            inputs.push(job.inputs.get(input)?.for_reader(task_index, producers));
        }
        let readers: u64 = job
            .graph
            .stages
            .values()
            .filter(|s| s.inputs.contains(&stage.0))
            .map(|s| u64::from(s.tasks))
            .sum::<u64>()
            .max(1);
        let few = readers * u64::from(shape.tasks) <= INLINE_PAIRS_MAX;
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
            task_index,
            task_count: shape.tasks,
            plan: Vec::new(),
            headers: BTreeMap::new(),
            inputs,
            locations,
            inline_bytes_max,
            collect_metrics: fragment.wants_metrics(),
            frugal: hints.out_of_memory_before > 0,
            alone: hints.out_of_memory_before > 1,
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
            Outcome::Failure(failed) => match attempts::failure(&failed) {
                Some(failure) => self.tell(Event::Failed { attempt, failure }),
                None => match self.lost_attempt(attempt.task.job, &failed.lost_output) {
                    // A cached table: only who has the statement can have it made again.
                    None if failed.lost_output.parse::<OutputId>().is_ok() => {
                        self.tell(Event::Failed { attempt, failure: Failure::Fatal(failed.message) });
                    }
                    Some(lost) => {
                        let (message, reader) = (failed.message, Reader::Task(attempt));
                        let source = failed.unreachable_worker;
                        let reading = self.executors.get(&executor).filter(|_| !source.is_empty());
                        let cut = reading.map(|reading| Cut { reader: reading.worker.clone(), source });
                        self.look_at_host(Unread { attempt: lost, message, reader, cut });
                    }
                    None => {
                        let failure = Failure::Retryable(failed.message);
                        self.tell(Event::Failed { attempt, failure });
                    }
                },
            },
            Outcome::Unknown(message) => self.look_at_executor(attempt, executor, message),
        }
    }

    fn succeeded(&mut self, attempt: AttemptId, executor: u32, success: v1::TaskSuccess) {
        let worker = self.executors.get(&executor).map(|e| e.worker.clone());
        if let Some(worker) = &worker
            && !self.dirs.contains_key(worker)
        {
            self.dirs.insert(worker.clone(), (success.dir.clone(), success.machine.clone()));
        }
        let place = match (success.is_inline, worker) {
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
            if kept || job.graph.stages.values().any(|s| s.probe == Some(attempt.task.stage.0)) {
                job.measured.insert(attempt, (success.partition_bytes.clone(), success.rows));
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

    /// All that a stage reads is there: are there tasks with too much of it?
    pub(super) fn share_out(&mut self, id: JobId, stage: StageId) {
        let shares = self.shares(id, stage).unwrap_or_default();
        let more = shares.more.len() as u32;
        if more > 0 {
            tracing::info!(
                "{id}: {stage} has {more} more tasks, because some have far more to read than others"
            );
        }
        if let Some(job) = self.jobs.get_mut(&id) {
            job.shares.insert(stage.0, shares);
        }
        self.tell(Event::Widen { job: id, stage, more });
    }

    fn shares(&self, id: JobId, stage: StageId) -> Option<Shares> {
        let job = self.jobs.get(&id)?;
        let shape = job.graph.stages.get(&stage.0)?;
        let probe = shape.probe?;
        let own = job.graph.stages.get(&probe)?.tasks;
        // Shares of shares are not made.
        if job.shares.get(&probe).is_some_and(|shares| !shares.more.is_empty()) {
            return None;
        }
        let bytes = (0..own).map(|task| {
            let (attempt, _) = self.scheduler.output(TaskId { job: id, stage: StageId(probe), task })?;
            job.measured.get(&attempt).map(|(partitions, _)| partitions.as_slice())
        });
        Some(Shares::of(&bytes.collect::<Option<Vec<_>>>()?, shape.tasks, self.skew))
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
