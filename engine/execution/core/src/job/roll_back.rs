//! What has read an output that will not be the same again runs again.
//!
//! Problem: a task that is not repeatable (its rows depend on the order of arrival, on chance) has to run again. A consumer
//! that has read the old output and one that reads the new one would together miss rows or see them twice (SPARK-23207).
//! So all tasks that may have read the old one run again, and because their outputs may differ then, so does what has read
//! those, down to the results. If rows of a result have left the driver by then, the job fails: it cannot be right any more.

use super::{At, Job, TaskState};
use crate::context::Context;
use crate::{AttemptId, CancelReason, Cause};
use std::collections::BTreeSet;

impl Job {
    /// Rolls back whatever has read outputs of this stage.
    pub fn roll_back_readers(&mut self, cx: &mut Context, stage: usize, why: &str) {
        let readers: BTreeSet<usize> = self.stages[stage].consumers.iter().map(|edge| edge.stage).collect();
        for reader in readers {
            if self.is_alive() && self.roll_back_stage(cx, reader, why) && self.is_alive() {
                self.roll_back_readers(cx, reader, why);
            }
        }
    }

    /// `true` if others may have read what it left.
    fn roll_back_stage(&mut self, cx: &mut Context, stage: usize, why: &str) -> bool {
        let tasks: Vec<At> = (0..self.stages[stage].task_count()).map(|task| At { stage, task }).collect();
        if tasks.iter().any(|&at| self.refuses_to_differ(cx, at)) {
            return false;
        }
        let published = self.raise_barrier(&tasks);
        let mut reopened = false;
        for at in tasks {
            match self.task(at).state {
                TaskState::Waiting => continue,
                TaskState::Running => self.cancel(cx, at, CancelReason::InputsReplaced),
                TaskState::Done | TaskState::Gone => {
                    self.discard_and_lose(cx, at);
                    self.count_open(cx, at);
                    reopened = true;
                }
            }
            self.enqueue(cx, at, Cause::InputsReplaced);
        }
        if reopened {
            self.make_inputs_again(cx, stage, why);
        }
        published
    }

    /// Whether its inputs are still what later attempts read.
    pub fn counts(&self, attempt: AttemptId) -> bool {
        self.find(attempt.task).is_some_and(|at| attempt.attempt >= self.task(at).barrier)
    }

    /// No attempt so far counts for these tasks. Says whether others may have read any.
    pub fn raise_barrier(&mut self, tasks: &[At]) -> bool {
        let mut published = false;
        for &at in tasks {
            let task = self.task_mut(at);
            task.barrier = task.attempts.len() as u32;
            published |= std::mem::take(&mut task.published);
        }
        published
    }

    fn discard_and_lose(&mut self, cx: &mut Context, at: At) {
        let output = self.task(at).output.as_ref().map(|made| (made.attempt, made.output.clone()));
        if let Some((attempt, output)) = output {
            self.lose(at);
            super::accept::discard(cx, self.attempt_id(at, attempt), output);
        }
    }

    /// Fails the job if the driver has passed on rows of a result that would now be others.
    fn refuses_to_differ(&mut self, cx: &mut Context, at: At) -> bool {
        let delivered = self.task(at).delivered;
        if delivered {
            let message =
                "it read an output that was lost and is not the same when it is made again".to_owned();
            self.fail(cx, at, crate::JobErrorKind::Delivered, 1, message);
        }
        delivered
    }
}
