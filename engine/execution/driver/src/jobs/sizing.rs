//! How many tasks a stage has, and what each reads, once the size of its input is known. Pure.
//!
//! All tasks of a stage that reads only shuffles and broadcasts run the same fragment. Rows with equal keys are in the partitions with
//! the same number, of all its shuffles. So any range of those numbers can be one task's work.

use super::skew::{Shares, cut};
use std::ops::Range;

/// Tasks are merged only as long as each slot still has so many, so that slots end at about the same time.
const WAVES: u64 = 4;
/// A slot gets a task for so many bytes, since a join may make far more of them, and a further one only for the larger amount.
const FIRST_WAVE_BYTES_MIN: u64 = 32 << 10;
const LATER_WAVE_BYTES_MIN: u64 = 8 << 20;
/// Beyond this a task's start costs nothing beside its work.
const MERGED_BYTES_MAX: u64 = 16 << 20;
/// A writer gets at least this part of the bytes that a task may have, however many slots are idle.
const WRITER_DIVISOR: u64 = 4;
/// A join may write far more than it reads.
const JOINING_WRITER_BYTES_MIN: u64 = 1 << 20;

/// How the work of a stage may be divided anew.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Regrouping {
    /// Neighbouring tasks may become one.
    Tasks,
    /// Each task gets one writer, and as many rows as make a good file.
    Writers(Writers),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Writers {
    /// They write the rows of one shuffle as they are, so a large partition may be split by its producers.
    OfShuffle,
    AfterGrouping,
    AfterJoin,
}

/// What one task reads of each shuffle.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Group {
    pub partitions: Range<u32>,
    /// `None` for all.
    pub producers: Option<Range<u32>>,
}

/// Of a stage that does not run as planned.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Sizing {
    Skewed(Shares),
    /// `streams` of the fragment's partitions get rows.
    Regrouped {
        groups: Vec<Group>,
        streams: u32,
    },
}

/// The work of one task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Assignment {
    /// The planned task whose fragment it runs, and for whose output readers take its own.
    pub planned: u32,
    /// Its number, as operators see it, and how many there are.
    pub index: u32,
    pub count: u32,
    /// With the number of streams that get rows; `None` if it reads the partitions of the planned task.
    pub partitions: Option<(Range<u32>, u32)>,
    /// Of the shuffle that is split; `None` for all.
    pub producers: Option<Range<u32>>,
}

/// What is known when a stage is about to start.
#[derive(Debug, Clone, Copy)]
pub struct Measured<'a> {
    pub planned_tasks: u32,
    /// Of each partition, in all shuffles together.
    pub partition_bytes: &'a [u64],
    /// The same for each producer. Only writers [of a shuffle](Writers::OfShuffle) need it.
    pub by_producer: &'a [&'a [u64]],
    pub slots: u64,
    /// The most that a task should read.
    pub task_bytes: u64,
}

impl Sizing {
    /// `None` if the stage is best left as it was planned.
    pub fn regrouped(how: Regrouping, measured: Measured<'_>) -> Option<Self> {
        let partitions = measured.partition_bytes.len() as u32;
        let per_task = partitions.checked_div(measured.planned_tasks).filter(|count| *count > 0)?;
        if per_task * measured.planned_tasks != partitions {
            return None;
        }
        match how {
            Regrouping::Tasks => {
                let groups = merged_tasks(measured, per_task);
                (groups.len() < measured.planned_tasks as usize)
                    .then_some(Self::Regrouped { groups, streams: per_task })
            }
            Regrouping::Writers(writers) => {
                Some(Self::Regrouped { groups: writer_groups(writers, measured), streams: 1 })
            }
        }
    }

    pub fn task_count(sizing: Option<&Self>, planned_tasks: u32) -> u32 {
        match sizing {
            None => planned_tasks,
            Some(Self::Skewed(shares)) => planned_tasks + shares.more.len() as u32,
            Some(Self::Regrouped { groups, .. }) => groups.len() as u32,
        }
    }

    /// `None` if there is no such task.
    pub fn assignment(sizing: Option<&Self>, task: u32, planned_tasks: u32) -> Option<Assignment> {
        let as_planned = |(planned, producers)| Assignment {
            planned,
            index: planned,
            count: planned_tasks,
            partitions: None,
            producers,
        };
        match sizing {
            None => (task < planned_tasks).then(|| as_planned((task, None))),
            Some(Self::Skewed(shares)) => shares.of_task(task, planned_tasks).map(as_planned),
            Some(Self::Regrouped { groups, streams }) => groups.get(task as usize).map(|group| Assignment {
                planned: task % planned_tasks,
                index: task,
                count: groups.len() as u32,
                partitions: Some((group.partitions.clone(), *streams)),
                producers: group.producers.clone(),
            }),
        }
    }
}

fn sum(bytes: &[u64]) -> u64 {
    bytes.iter().copied().fold(0, u64::saturating_add)
}

fn merged_tasks(measured: Measured<'_>, per_task: u32) -> Vec<Group> {
    let sizes = Vec::from_iter(measured.partition_bytes.chunks(per_task as usize).map(sum));
    let total = sum(&sizes);
    let slots = measured.slots.max(1);
    let waves = (total / (slots * LATER_WAVE_BYTES_MIN)).clamp(1, WAVES);
    let tasks = (waves * slots).min(total / FIRST_WAVE_BYTES_MIN).max(1);
    let target = total.div_ceil(tasks).min(MERGED_BYTES_MAX).min(measured.task_bytes);
    let group = |tasks: Range<u32>| Group {
        partitions: tasks.start * per_task..tasks.end * per_task,
        producers: None,
    };
    cut(&sizes, target).into_iter().map(group).collect()
}

fn writer_groups(writers: Writers, measured: Measured<'_>) -> Vec<Group> {
    let Measured { planned_tasks, partition_bytes, by_producer, slots, task_bytes } = measured;
    // A stage of one task may rely on seeing all rows.
    if planned_tasks == 1 && writers != Writers::OfShuffle {
        return vec![Group { partitions: 0..partition_bytes.len() as u32, producers: None }];
    }

    let least = match writers {
        Writers::AfterJoin => JOINING_WRITER_BYTES_MIN.min(task_bytes),
        Writers::OfShuffle | Writers::AfterGrouping => task_bytes / WRITER_DIVISOR,
    };
    let total = sum(partition_bytes).max(1);
    // In whole waves no slot is idle while the last writers run.
    let in_waves = total.div_ceil(task_bytes.max(1)).next_multiple_of(slots.max(1));
    let target = total.div_ceil(in_waves.min(total / least.max(1)).max(1));

    let split = |partitions: Range<u32>| {
        let within =
            |bytes: &[u64]| bytes.get(partitions.start as usize..partitions.end as usize).map_or(0, sum);
        let pieces = (within(partition_bytes).saturating_add(target / 2) / target).max(1);
        if pieces == 1 || writers != Writers::OfShuffle || by_producer.is_empty() {
            return vec![Group { partitions, producers: None }];
        }
        let sizes = Vec::from_iter(by_producer.iter().map(|bytes| within(bytes)));
        let ranges = cut(&sizes, sum(&sizes).div_ceil(pieces)).into_iter();
        ranges.map(|producers| Group { partitions: partitions.clone(), producers: Some(producers) }).collect()
    };
    cut(partition_bytes, target).into_iter().flat_map(split).collect()
}
