//! What a task's order says of its inputs: which outputs, by whom, and where.

use super::graph::{Graph, GraphStage};
use super::skew::Shares;
use bytes::Bytes;
use firesteel_common::shuffle::OutputId;
use firesteel_engine_core::{AttemptId, JobId, Place, Scheduler, StageId, TaskId};
use firesteel_proto::v1;
use std::collections::HashMap;
use std::sync::Arc;

pub fn output_id(graph: &Graph, attempt: AttemptId) -> OutputId {
    let TaskId { stage, task, .. } = attempt.task;
    OutputId { query: graph.query, stage: stage.0, task, attempt: attempt.attempt }
}

/// Leaves only these producers of an input; the others have nothing for the reader.
pub fn leave_out(input: &mut v1::StageInput, producers: &std::ops::Range<u32>) {
    for (n, output) in (0..).zip(&mut input.outputs) {
        if !producers.contains(&n) {
            *output = v1::InputOutput { attempt: output.attempt, is_inline: true, ..Default::default() };
        }
    }
}

/// The outputs of a stage, as a reader of all of them is told; `None` if one is missing.
pub fn stage_input(
    scheduler: &Scheduler,
    job: JobId,
    stage: u32,
    shape: &GraphStage,
    shares: Option<&Shares>,
    inline: &HashMap<AttemptId, Arc<HashMap<u32, Bytes>>>,
    places: &[&String],
) -> Option<v1::StageInput> {
    let output = |task: u32| {
        let (attempt, output) = scheduler.output(TaskId { job, stage: StageId(stage), task })?;
        Some(match &output.place {
            Place::Inline => v1::InputOutput {
                attempt: attempt.attempt,
                location: 0,
                is_inline: true,
                inline: inline
                    .get(&attempt)?
                    .iter()
                    .map(|(&partition, bytes)| v1::InlinePartition { partition, bytes: bytes.to_vec() })
                    .collect(),
            },
            Place::Worker(worker) => v1::InputOutput {
                attempt: attempt.attempt,
                // A worker that is not known any more makes the reader report the output as lost.
                location: places
                    .iter()
                    .position(|place| place.as_str() == worker.as_str())
                    .map_or(u32::MAX, |at| at as u32),
                is_inline: false,
                inline: Vec::new(),
            },
        })
    };
    let more = (shape.tasks..).zip(shares.into_iter().flat_map(|shares| &shares.more));
    let more = more
        .map(|(task, share)| Some(v1::SharedOutput { task, of: share.task, output: Some(output(task)?) }));
    Some(v1::StageInput {
        stage,
        outputs: (0..shape.tasks).map(&output).collect::<Option<Vec<_>>>()?,
        more: more.collect::<Option<Vec<_>>>()?,
        broadcast_partitions: shape.broadcast_partitions.unwrap_or(0),
    })
}
