//! Outputs get lost: what is needed is made again, and nothing else.
//!
//! An output is needed while a task that reads it is open, or the driver has not had it. Making an output again may need
//! lost inputs again, and so on down to the leaves. Outputs that nobody needs are only noted as gone; they are made again
//! if a task that reads them has to run again later.

use super::task::Attempt;
use super::{At, Job, TaskState};
use crate::context::Context;
use crate::fleet::WorkerIndex;
use crate::{AttemptId, AttemptState, Cause, JobErrorKind};

impl Job {
    /// Whether the output that counts for its task is this attempt's.
    pub fn holds_output(&self, id: AttemptId) -> bool {
        let Some(at) = self.find(id.task) else { return false };
        self.task(at).output.as_ref().is_some_and(|made| made.attempt == id.attempt)
    }

    /// Somebody could not read this output. If it still counts, it does no longer, and is made again if it is needed.
    pub fn fetch_failed(&mut self, cx: &mut Context, id: AttemptId, message: &str) {
        let Some(at) = self.find(id.task) else { return };
        if !self.is_alive() || !self.holds_output(id) {
            return;
        }
        self.lose(at);
        if self.is_needed(at) {
            self.make_again(cx, at, message);
        }
    }

    /// A worker's files are gone. Its executors' attempts have been dealt with.
    pub fn worker_lost(&mut self, cx: &mut Context, worker: WorkerIndex, reason: &str) {
        if !self.is_alive() {
            return;
        }
        let mut lost = Vec::new();
        // Consumers first: what they need again is known before their producers are looked at.
        for stage in (0..self.stages.len()).rev() {
            for task in 0..self.stages[stage].task_count() {
                let at = At { stage, task };
                if self.task(at).output.as_ref().is_some_and(|made| made.worker == Some(worker)) {
                    self.lose(at);
                    lost.push(at);
                }
            }
        }
        for at in lost {
            // It may have been opened with another.
            if self.is_alive() && self.task(at).state == TaskState::Gone && self.is_needed(at) {
                self.make_again(cx, at, reason);
            }
        }
    }

    /// The output of a task that is done is not there any more.
    pub fn lose(&mut self, at: At) {
        let stage = &mut self.stages[at.stage];
        let task = &mut stage.tasks[at.task as usize];
        if let Some(made) = task.output.take() {
            stage.output_bytes = stage.output_bytes.saturating_sub(made.output.bytes);
            stage.output_rows = stage.output_rows.saturating_sub(made.output.rows);
            if let Some(worker) = made.worker
                && let Some(bytes) = stage.bytes_on.get_mut(&worker)
            {
                *bytes = bytes.saturating_sub(made.output.bytes);
                if *bytes == 0 {
                    stage.bytes_on.remove(&worker);
                }
            }
        }
        task.state = TaskState::Gone;
        stage.gone.insert(at.task);
    }

    /// Whether an open task reads this output, or the driver has yet to.
    pub fn is_needed(&self, at: At) -> bool {
        (self.stages[at.stage].result && !self.task(at).delivered) || self.is_read(at.stage)
    }

    /// Opens a task that is gone because its output is needed, or fails the job if that has happened too often.
    pub fn make_again(&mut self, cx: &mut Context, at: At, why: &str) {
        let made = |attempt: &Attempt| attempt.state == AttemptState::Succeeded;
        let made_before = self.task(at).attempts.iter().any(made);
        if made_before {
            let stage = &self.stages[at.stage];
            let (consumed, repeatable) = (stage.consumed, stage.repeatable);
            let retries = &mut self.task_mut(at).retries;
            why.clone_into(&mut retries.last_error);
            if retries.lost_too_often(&cx.policy, consumed, repeatable) {
                let times = retries.losses;
                return self.fail(cx, at, JobErrorKind::LostTooOften, times, why.to_owned());
            }
        }
        if self.refuses_to_run_again(cx, at) {
            return;
        }
        let differs = made_before && !self.stages[at.stage].repeatable;
        if differs {
            // The driver may hold what was there, and must not take it together with what comes.
            self.raise_barrier(&[at]);
        }
        self.count_open(cx, at);
        self.enqueue(cx, at, Cause::OutputLost);
        self.make_inputs_again(cx, at.stage, why);
        if differs {
            self.roll_back_readers(cx, at.stage, why);
        }
    }

    /// Counts a task that is gone as open.
    pub fn count_open(&mut self, cx: &mut Context, at: At) {
        let stage = &mut self.stages[at.stage];
        stage.gone.remove(&at.task);
        stage.tasks[at.task as usize].state = TaskState::Waiting;
        stage.open += 1;
        if stage.open == 1 {
            self.opened(cx, at.stage);
        }
    }

    /// Opens what an open stage reads and what is gone.
    pub fn make_inputs_again(&mut self, cx: &mut Context, stage: usize, why: &str) {
        for edge in self.stages[stage].inputs.clone() {
            for task in self.stages[edge.stage].gone.clone() {
                let input = At { stage: edge.stage, task };
                if self.is_alive() && self.task(input).state == TaskState::Gone {
                    self.make_again(cx, input, why);
                }
            }
        }
    }
}
