//! What a driver asks to be run.

use crate::{JobId, StageId, WorkerKey};

/// Tasks of one stage. More than that is a mistake, and would take the driver's memory.
pub const MAX_TASKS: u32 = 1_000_000;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JobSpec {
    pub id: JobId,
    /// Which pool it belongs to, by any name. Matters with [`crate::JobOrder::Fair`] only.
    pub pool: String,
    /// A graph without cycles, in any order.
    pub stages: Vec<StageSpec>,
    /// The stages whose outputs the driver reads. At least one.
    pub results: Vec<StageId>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StageSpec {
    pub id: StageId,
    /// At least one, at most [`MAX_TASKS`].
    pub tasks: u32,
    pub inputs: Vec<Input>,
    /// Stages that must have ended once before this one starts, though it reads nothing of theirs: what is learnt from them
    /// makes it cheaper.
    pub after: Vec<StageId>,
    /// When all that it reads is there, the driver is asked ([`crate::Action::StageReady`]) with how many tasks it starts
    /// ([`crate::Event::Resize`]). A result stage does not ask.
    pub asks: bool,
    /// Others may see what each attempt does, so a slow task gets no copy.
    pub has_effects: bool,
    /// Running a task again gives the same rows in the same partitions. When an output of a stage that cannot say so is
    /// lost, whatever has read the old outputs runs again too: half of one run and half of another are wrong rows.
    pub repeatable: bool,
    /// The worker that each task would like to be on for what it reads from outside of the job. One per task, or none at all.
    pub near: Vec<Option<WorkerKey>>,
}

/// An edge: what the stage that has it reads, when all of it is there.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Input {
    /// The producer.
    pub stage: StageId,
    pub kind: InputKind,
}

/// How much a consumer task reads of the producer tasks. If in doubt, `Shuffle`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum InputKind {
    /// Every consumer task reads its share of every producer task.
    Shuffle,
    /// Every consumer task reads all of every producer task.
    Broadcast,
}
