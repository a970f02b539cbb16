//! What a task's order says of its inputs: which blocks have rows for it, by whom, and where.

use super::graph::{Graph, GraphStage};
use super::sizing::{Assignment, Sizing};
use arrow::buffer::BooleanBuffer;
use bytes::Bytes;
use firesteel_common::shuffle::OutputId;
use firesteel_engine_core::{AttemptId, JobId, Place, Scheduler, StageId, TaskId};
use firesteel_proto::v1;
use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;

pub fn output_id(graph: &Graph, attempt: AttemptId) -> OutputId {
    let TaskId { stage, task, .. } = attempt.task;
    OutputId { query: graph.query, stage: stage.0, task, attempt: attempt.attempt }
}

/// What the driver keeps of a map output: a bit for each partition, unless the rows themselves came with the answer.
#[derive(Debug, Clone)]
pub struct MapStatus {
    has_rows: BooleanBuffer,
    pub inline: Option<Arc<HashMap<u32, Bytes>>>,
}

impl MapStatus {
    pub fn new(partition_bytes: &[u64], inline: Option<Vec<v1::InlinePartition>>) -> Self {
        let by_partition = |parts: Vec<v1::InlinePartition>| {
            parts.into_iter().map(|part| (part.partition, part.bytes.into())).collect()
        };
        Self {
            has_rows: partition_bytes.iter().map(|bytes| *bytes > 0).collect(),
            inline: inline.map(by_partition).map(Arc::new),
        }
    }
}

/// The outputs of a stage, when all are there.
pub struct StageOutputs {
    stage: u32,
    producers: u32,
    broadcast_partitions: Option<u32>,
    partitions_per_reader: Option<u32>,
    outputs: Vec<Output>,
}

struct Output {
    attempt: AttemptId,
    /// The planned task for whose output readers take it.
    of: u32,
    location: u32,
    status: MapStatus,
}

impl StageOutputs {
    /// `None` if one is missing. `places` are the workers in the order in which readers are told of them.
    pub fn of(
        scheduler: &Scheduler,
        job: JobId,
        stage: u32,
        shape: &GraphStage,
        sizing: Option<&Sizing>,
        statuses: &HashMap<AttemptId, MapStatus>,
        places: &[&String],
    ) -> Option<Self> {
        let locations: HashMap<&str, u32> = places.iter().map(|place| place.as_str()).zip(0..).collect();
        let output = |task: u32| {
            let of = Sizing::assignment(sizing, task, shape.tasks)?.planned;
            let (attempt, output) = scheduler.output(TaskId { job, stage: StageId(stage), task })?;
            let location = match &output.place {
                Place::Inline => 0,
                // A worker that is not known any more makes the reader report the output as lost.
                Place::Worker(worker) => locations.get(worker.as_str()).copied().unwrap_or(u32::MAX),
            };
            Some(Output { attempt, of, location, status: statuses.get(&attempt)?.clone() })
        };
        Some(Self {
            stage,
            producers: shape.tasks,
            broadcast_partitions: shape.broadcast_partitions,
            partitions_per_reader: shape.partitions_per_reader,
            outputs: (0..Sizing::task_count(sizing, shape.tasks)).map(output).collect::<Option<_>>()?,
        })
    }

    /// What one task of the consumer is told. `is_split`: this is the shuffle whose producers the assignment may name.
    pub fn for_reader(&self, reader: &Assignment, is_split: bool, partition_bytes: &[u64]) -> v1::StageInput {
        let (wanted, regrouping) = match (self.partitions_per_reader, &reader.partitions) {
            (Some(planned), Some((partitions, used))) => {
                (partitions.clone(), Some(v1::Regrouping { planned, used: *used }))
            }
            (Some(count), None) => (reader.planned * count..(reader.planned + 1) * count, None),
            (None, _) => (
                0..self.outputs.iter().map(|output| output.status.has_rows.len() as u32).max().unwrap_or(0),
                None,
            ),
        };
        let producers = reader.producers.as_ref().filter(|_| is_split);
        let is_read =
            |output: &&Output| producers.is_none_or(|only| only.contains(&output.attempt.task.task));
        let outputs = self.outputs.iter().filter(is_read);
        v1::StageInput {
            stage: self.stage,
            producers: self.producers,
            broadcast_partitions: self.broadcast_partitions.unwrap_or(0),
            first_partition: wanted.start,
            partitions: wanted.end - wanted.start,
            regrouping,
            bytes: partition_bytes.iter().take(wanted.end as usize).skip(wanted.start as usize).sum(),
            outputs: outputs.filter_map(|output| output.within(&wanted)).collect(),
        }
    }
}

impl Output {
    /// `None` if it has no row in these partitions.
    fn within(&self, partitions: &Range<u32>) -> Option<v1::InputOutput> {
        let all = &self.status.has_rows;
        let end = all.len().min(partitions.end as usize);
        let start = end.min(partitions.start as usize);
        if !(start..end).any(|partition| all.value(partition)) {
            return None;
        }

        let inline = self.status.inline.iter().flat_map(|parts| parts.iter());
        let inline = inline.filter(|(partition, _)| partitions.contains(partition));
        Some(v1::InputOutput {
            task: self.attempt.task.task,
            of: self.of,
            attempt: self.attempt.attempt,
            location: self.location,
            has_rows: all.slice(start, end - start).sliced().to_vec(),
            is_inline: self.status.inline.is_some(),
            inline: inline
                .map(|(&partition, bytes)| v1::InlinePartition { partition, bytes: bytes.to_vec() })
                .collect(),
        })
    }
}
