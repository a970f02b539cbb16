//! What the scheduler is told.

use crate::{AttemptId, ExecutorId, JobId, JobSpec, StageId, TaskId, WorkerKey};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// A specification that makes no sense is answered with [`crate::Action::JobFailed`]; a job whose number is taken is
    /// ignored.
    Submit(JobSpec),
    /// The driver needs nothing of the job any more: it is forgotten. Cancels it if it runs.
    Release {
        job: JobId,
    },
    /// The driver has all rows of this task of a result stage, and needs its output no longer. If it would get others when the
    /// task runs again, for other readers, the job fails.
    Delivered {
        task: TaskId,
    },
    /// An executor takes tasks. Said again of one that is up, it changes its slots and ends any suspicion; one without slots
    /// gets nothing new.
    ExecutorUp {
        executor: ExecutorId,
        worker: WorkerKey,
        slots: u32,
    },
    /// Its running attempts are lost; what it has finished stays, because its worker serves it.
    ExecutorLost {
        executor: ExecutorId,
        reason: String,
    },
    /// As [`Self::ExecutorLost`], but the application has chosen so. That may happen to a task any number of times.
    ExecutorGivenBack(ExecutorId),
    /// Its files are gone, and its executors are as good as lost until they are said to be up again. What it wrote before
    /// stays gone, even if it comes back with it.
    WorkerLost {
        worker: WorkerKey,
        reason: String,
    },
    /// The answer to [`crate::Action::StageReady`]: the stage has so many tasks, more or fewer than planned, and at least one.
    Resize {
        job: JobId,
        stage: StageId,
        tasks: u32,
    },
    Succeeded {
        attempt: AttemptId,
        output: Output,
    },
    Failed {
        attempt: AttemptId,
        failure: Failure,
    },
    /// The driver itself could not read a result.
    FetchFailed {
        lost: AttemptId,
        message: String,
    },
    /// Time has passed.
    Tick,
}

/// What an attempt has left.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Output {
    pub place: Place,
    pub bytes: u64,
    pub rows: u64,
}

/// Who has an output.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Place {
    /// The shuffle service of this worker.
    Worker(WorkerKey),
    /// The driver: it came with the status. Cannot get lost.
    Inline,
}

/// Why an attempt has ended without success.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Failure {
    /// May succeed elsewhere or later.
    Retryable(String),
    /// Fails everywhere: a bad cast, a division by zero. Ends the job at once.
    Fatal(String),
    /// An input could not be read.
    FetchFailed { lost: AttemptId, message: String },
    /// As retryable; the next attempt is told.
    OutOfMemory(String),
    /// It was stopped, by whomever. Of an attempt that the scheduler has cancelled it is the expected end.
    Cancelled,
    /// It may run again at once, and nobody is to blame: an input was out of reach for a while.
    Interrupted(String),
    /// Nothing is known of the attempt: it could not be sent, or the connection broke. Whether the executor is lost is
    /// another event; until it has been heard of it gets nothing for [`crate::Policy::suspicion`].
    ExecutorGone(String),
}
