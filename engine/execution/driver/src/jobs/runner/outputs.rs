//! Outputs that are read, kept or dropped.

use super::Runner;
use crate::jobs::inputs::output_id;
use crate::jobs::query::{KeptOutput, ResultPlace};
use firesteel_common::shuffle::OutputId;
use firesteel_engine_core::{AttemptId, JobId, Output, Place, StageId, TaskId};
use firesteel_proto::v1;
use firesteel_proto::v1::shuffle_client::ShuffleClient;
use firesteel_proto::v1::tasks_client::TasksClient;
use std::collections::BTreeMap;

impl Runner {
    pub(super) fn result_ready(&mut self, attempt: AttemptId) {
        let Some(job) = self.jobs.get(&attempt.task.job) else { return };
        let place = match self.scheduler.output(attempt.task).map(|(_, output)| output.place.clone()) {
            Some(Place::Inline) => {
                job.statuses.get(&attempt).and_then(|status| status.inline.clone()).map(ResultPlace::Inline)
            }
            Some(Place::Worker(worker)) => {
                let address = self.hosts.get(worker.as_str()).cloned().unwrap_or_default();
                Some(ResultPlace::Worker { worker: worker.as_str().to_owned(), address })
            }
            None => None,
        };
        if let Some(place) = place {
            let key = (attempt.task.stage.0, attempt.task.task);
            job.news.send_modify(|news| {
                news.results.insert(key, (attempt, place));
            });
        }
    }

    pub(super) fn discard(&mut self, attempt: AttemptId, place: Place) {
        let Some(job) = self.jobs.get_mut(&attempt.task.job) else { return };
        job.statuses.remove(&attempt);
        if let Place::Worker(worker) = place
            && let Some(address) = self.hosts.get(worker.as_str()).cloned()
        {
            let output = output_id(&job.graph, attempt).to_string();
            self.send_discard(address, vec![output], Vec::new());
        }
    }

    /// Where the results of a job are, if all are there. They stay, everything else of it goes when it ends.
    pub(super) fn keep(&mut self, id: JobId) -> Option<Vec<KeptOutput>> {
        let job = self.jobs.get_mut(&id)?;
        let mut kept = Vec::new();
        let mut not_kept: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for &stage in job.graph.stages.keys() {
            let is_result = job.graph.results.contains(&stage);
            for task in 0..job.task_count(stage) {
                let output = self.scheduler.output(TaskId { job: id, stage: StageId(stage), task });
                let (attempt, worker) = match output {
                    Some((attempt, Output { place: Place::Worker(worker), .. })) => {
                        (attempt, worker.as_str().to_owned())
                    }
                    // Of a result only what has no rows is not a file.
                    Some((_, Output { place: Place::Inline, .. })) => continue,
                    None if is_result => return None,
                    None => continue,
                };
                let output = output_id(&job.graph, attempt);
                if !is_result {
                    not_kept.entry(worker).or_default().push(output.to_string());
                    continue;
                }
                let (partition_bytes, rows) = job.measured.get(&attempt)?.clone();
                let (dir, machine) = self.dirs.get(&worker).cloned().unwrap_or_default();
                let fingerprint = *job.fingerprints.get(&attempt)?;
                kept.push(KeptOutput { output, worker, dir, machine, partition_bytes, rows, fingerprint });
            }
        }
        job.not_kept = Some(not_kept);
        self.allocating
            .kept_on
            .insert(job.graph.query, kept.iter().map(|output| output.worker.clone()).collect());
        Some(kept)
    }

    /// Files and memory of what a run of a query has kept.
    pub(super) fn forget(&self, query: u128) {
        for address in self.hosts.values() {
            self.send_discard(address.clone(), Vec::new(), vec![query_name(query)]);
        }
        for executor in self.executors.values() {
            let (channels, address) = (self.channels.clone(), executor.address.clone());
            tokio::spawn(async move {
                if let Ok(channel) = channels.channel(&address).await {
                    let request = v1::ForgetRequest { queries: vec![query_name(query)] };
                    if let Err(status) = TasksClient::new(channel).forget(request).await {
                        tracing::debug!("{address} was not told to forget: {}", status.message());
                    }
                }
            });
        }
    }

    /// A worker that cannot be told keeps its files until the application ends.
    pub(super) fn send_discard(&self, address: String, outputs: Vec<String>, queries: Vec<String>) {
        let (channels, application_id) = (self.channels.clone(), self.application.to_string());
        tokio::spawn(async move {
            if let Ok(channel) = channels.worker(&address).await {
                let request = v1::DiscardRequest { application_id, outputs, queries };
                if let Err(status) = ShuffleClient::new(channel).discard(request).await {
                    tracing::debug!("{address} was not told to discard: {}", status.message());
                }
            }
        });
    }

    pub(super) fn lost_attempt(&self, job: JobId, output: &str) -> Option<AttemptId> {
        let id: OutputId = output.parse().ok()?;
        let known = self.jobs.get(&job)?.graph.query == id.query;
        known.then(|| TaskId { job, stage: StageId(id.stage), task: id.task }.attempt(id.attempt))
    }
}

pub(super) fn query_name(query: u128) -> String {
    format!("{query:032x}")
}
