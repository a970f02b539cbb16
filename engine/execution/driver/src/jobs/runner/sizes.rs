//! Answers the scheduler when all that a stage reads is there: with how many tasks does it run?

use super::{Job, Runner};
use crate::jobs::graph::{Graph, GraphStage};
use crate::jobs::sizing::{Measured, Sizing};
use crate::jobs::skew::Shares;
use firesteel_engine_core::{Event, JobId, StageId, TaskId};

impl Runner {
    pub(super) fn size_stage(&mut self, id: JobId, stage: StageId) {
        let sizing = self.sizing(id, stage);
        let Some(job) = self.jobs.get_mut(&id) else { return };
        let planned = job.task_count(stage.0);
        job.sizings.extend(sizing.map(|sizing| (stage.0, sizing)));

        let tasks = job.task_count(stage.0);
        if tasks > planned {
            tracing::info!(
                "{id}: {stage} has {} more tasks, because some have far more to read than others",
                tasks - planned
            );
        }
        self.tell(Event::Resize { job: id, stage, tasks });
    }

    fn sizing(&self, id: JobId, stage: StageId) -> Option<Sizing> {
        let job = self.jobs.get(&id)?;
        let shape = job.graph.stages.get(&stage.0)?;
        let by_producer = Graph::split_input(shape).and_then(|input| self.bytes_by_producer(id, input));
        let by_producer = by_producer.unwrap_or_default();
        if shape.probe.is_some() {
            let shares = Shares::of(&by_producer, shape.tasks, self.skew);
            if !shares.more.is_empty() {
                return Some(Sizing::Skewed(shares));
            }
        }

        let measured = Measured {
            planned_tasks: shape.tasks,
            partition_bytes: &shuffled_bytes(job, shape)?,
            by_producer: &by_producer,
            slots: self.executors.values().map(|executor| u64::from(executor.resources.cores)).sum(),
            task_bytes: self.task_bytes,
        };
        Sizing::regrouped(shape.regrouping?, measured)
    }

    fn bytes_by_producer(&self, id: JobId, stage: u32) -> Option<Vec<&[u64]>> {
        let job = self.jobs.get(&id)?;
        let of_task = |task| {
            let (attempt, _) = self.scheduler.output(TaskId { job: id, stage: StageId(stage), task })?;
            job.measured.get(&attempt).map(|(partitions, _)| partitions.as_slice())
        };
        (0..job.task_count(stage)).map(of_task).collect()
    }
}

/// Of each partition, in all shuffles that a stage reads. `None` unless all are partitioned alike, and for this stage alone.
fn shuffled_bytes(job: &Job, shape: &GraphStage) -> Option<Vec<u64>> {
    let mut sums: Option<Vec<u64>> = None;
    for id in &shape.inputs {
        let input = job.graph.stages.get(id)?;
        if input.broadcast_partitions.is_some() {
            continue;
        }
        let partitions = (input.partitions_per_reader? * shape.tasks) as usize;
        let bytes = job.partition_bytes.get(id).filter(|bytes| bytes.len() == partitions)?;
        let sums =
            Some(sums.get_or_insert_with(|| vec![0; partitions])).filter(|sums| sums.len() == partitions)?;
        sums.iter_mut().zip(bytes).for_each(|(sum, bytes)| *sum += bytes);
    }
    sums
}
