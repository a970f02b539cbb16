//! Tasks and jobs that need not run on.

use super::{At, Job, TaskState};
use crate::context::Context;
use crate::{Action, CancelReason, JobError, JobState, TaskId};

impl Job {
    pub fn is_alive(&self) -> bool {
        !matches!(self.state, JobState::Failed(_))
    }

    /// Whether an open task reads the stage. All tasks of a consumer read all of its producers' outputs, or a share of each.
    pub fn is_read(&self, stage: usize) -> bool {
        self.stages[stage].consumers.iter().any(|edge| self.stages[edge.stage].open > 0)
    }

    /// Whether anybody still needs anything of the stage.
    pub fn is_stage_needed(&self, stage: usize) -> bool {
        (self.stages[stage].result && self.stages[stage].undelivered > 0) || self.is_read(stage)
    }

    /// All that read this stage have what they need: what is open of it need not run.
    pub fn abandon(&mut self, cx: &mut Context, stage: usize) {
        for task in 0..self.stages[stage].task_count() {
            let at = At { stage, task };
            if self.task(at).is_open() {
                self.cancel(cx, at, CancelReason::NotNeeded);
                self.set_gone(at);
            }
        }
        self.closed(cx, stage, false);
        self.refresh(cx, stage);
    }

    /// An open task that nobody needs.
    pub fn give_up(&mut self, cx: &mut Context, at: At) {
        if self.task(at).live.len() > 0 {
            return;
        }
        self.set_gone(at);
        if self.stages[at.stage].open == 0 {
            self.closed(cx, at.stage, false);
        }
        self.refresh(cx, at.stage);
    }

    fn set_gone(&mut self, at: At) {
        let stage = &mut self.stages[at.stage];
        stage.tasks[at.task as usize].state = TaskState::Gone;
        stage.gone.insert(at.task);
        stage.queue.remove(at.task);
        stage.copies.remove(&at.task);
        stage.open -= 1;
    }

    pub fn delivered(&mut self, cx: &mut Context, id: TaskId) {
        let Some(at) = self.find(id) else { return };
        if !self.stages[at.stage].result || !self.is_alive() || self.task(at).delivered {
            return;
        }
        self.task_mut(at).delivered = true;
        let stage = &mut self.stages[at.stage];
        stage.copies.remove(&at.task);
        stage.undelivered -= 1;
        stage.consumed += 1;
        // One that runs may as well end, its status has numbers for the pages.
        if self.task(at).state == TaskState::Waiting && !self.is_needed(at) {
            self.give_up(cx, at);
        }
        self.refresh(cx, at.stage);
    }

    /// The job has failed.
    pub fn end_with(&mut self, cx: &mut Context, error: JobError) {
        if !self.is_alive() {
            return;
        }
        self.stop(cx, JobState::Failed(error.clone()));
        cx.actions.push(Action::JobFailed { error });
    }

    /// Nobody wants to hear of the job any more.
    pub fn release(mut self, cx: &mut Context) {
        if self.is_alive() {
            self.stop(cx, JobState::Finished);
        }
        cx.pools.leave(&self.pool);
    }

    /// Takes all of it off the executors, the queues and the clock.
    fn stop(&mut self, cx: &mut Context, state: JobState) {
        self.state = state;
        self.ended = self.ended.or(Some(cx.now));
        for stage in 0..self.stages.len() {
            if self.stages[stage].running > 0 {
                for task in 0..self.stages[stage].task_count() {
                    self.cancel(cx, At { stage, task }, CancelReason::JobEnded);
                }
            }
            self.stages[stage].queue.clear();
            self.stages[stage].copies.clear();
            self.refresh(cx, stage);
        }
        cx.actions.push(Action::DiscardJob { job: self.id });
    }
}
