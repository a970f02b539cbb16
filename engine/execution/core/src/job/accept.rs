//! An attempt has succeeded.

use super::queue::Queue;
use super::{Ask, At, Job, Made, Reason, Task, TaskState};
use crate::context::Context;
use crate::fleet::{Found, WorkerIndex};
use crate::spec::MAX_TASKS;
use crate::{Action, AttemptId, AttemptState, CancelReason, JobState, Output, Place, StageId};

impl Job {
    pub fn succeeded(&mut self, cx: &mut Context, id: AttemptId, output: Output) {
        let Some(at) = self.find(id.task) else { return discard(cx, id, output) };
        let Some(attempt) = self.task(at).attempts.get(id.attempt as usize) else {
            return discard(cx, id, output);
        };
        let (state, executor) = (attempt.state, attempt.executor);
        let found = cx.fleet.find_output(&output.place, executor, attempt.life);
        match (state, found) {
            // Said twice.
            (AttemptState::Succeeded, _) => {}
            (AttemptState::Running, Found::Gone) => {
                let message = "its output is on a worker that is lost".to_owned();
                self.failed(cx, id, Reason::Interrupted(message));
            }
            (AttemptState::Running, found) => {
                cx.trust(executor);
                self.accept(cx, at, Made { attempt: id.attempt, output, worker: found.worker() });
            }
            // It was thought lost, and was not: rather this output than another attempt.
            (AttemptState::Interrupted, Found::Inline | Found::On(_)) if self.may_revive(at, id.attempt) => {
                self.revive(cx, at, id.attempt);
                self.accept(cx, at, Made { attempt: id.attempt, output, worker: found.worker() });
            }
            _ => discard(cx, id, output),
        }
    }

    fn may_revive(&self, at: At, number: u32) -> bool {
        let task = self.task(at);
        let open = matches!(task.state, TaskState::Waiting | TaskState::Running);
        // The driver may have the rows of another attempt.
        open && !task.delivered && self.is_running() && number >= task.barrier
    }

    /// Its end has been booked as an interruption.
    fn revive(&mut self, cx: &mut Context, at: At, number: u32) {
        let stage = &mut self.stages[at.stage];
        let attempt = &mut stage.tasks[at.task as usize].attempts[number as usize];
        attempt.state = AttemptState::Succeeded;
        attempt.ended = Some(cx.now);
        for counters in [&mut stage.counters, &mut cx.totals] {
            counters.interrupted -= 1;
            counters.succeeded += 1;
        }
    }

    /// This output counts, and no other attempt at its task.
    fn accept(&mut self, cx: &mut Context, at: At, made: Made) {
        let number = made.attempt;
        if self.task(at).attempts[number as usize].state == AttemptState::Running {
            let started = self.task(at).attempts[number as usize].started;
            self.stages[at.stage].durations.add(cx.now.saturating_sub(started));
            self.end(cx, at, number, AttemptState::Succeeded);
        }
        self.cancel(cx, at, CancelReason::LostRace);
        self.stages[at.stage].queue.remove(at.task);
        self.done(cx, at, made);
        if self.stages[at.stage].open == 0 {
            self.closed(cx, at.stage, true);
        }
        self.refresh(cx, at.stage);
    }

    /// The output is there for all to read. The caller looks whether this was the last of the stage.
    fn done(&mut self, cx: &mut Context, at: At, made: Made) {
        let attempt = self.attempt_id(at, made.attempt);
        let stage = &mut self.stages[at.stage];
        stage.open -= 1;
        // Numbers from outside: whatever they are, they are no reason to stop.
        stage.output_bytes = stage.output_bytes.saturating_add(made.output.bytes);
        stage.output_rows = stage.output_rows.saturating_add(made.output.rows);
        if let Some(worker) = made.worker {
            let bytes = stage.bytes_on.entry(worker).or_default();
            *bytes = bytes.saturating_add(made.output.bytes);
        }
        let task = &mut stage.tasks[at.task as usize];
        task.state = TaskState::Done;
        task.published = true;
        task.output = Some(made);
        if stage.result {
            cx.actions.push(Action::ResultReady { attempt });
        }
        for n in 0..self.stages[at.stage].inputs.len() {
            let producer = self.stages[at.stage].inputs[n].stage;
            self.stages[producer].consumed += 1;
        }
    }

    /// The last task of the stage is done or given up.
    pub fn closed(&mut self, cx: &mut Context, stage: usize, finished: bool) {
        self.stages[stage].ended = Some(cx.now);
        let failures = self.stages[stage].distrust.take_failures();
        if finished {
            if let Some(rules) = cx.policy.exclusion {
                failures.into_iter().for_each(|(executor, n)| cx.fleet.note_failures(executor, n, rules));
            }
            cx.actions.push(Action::StageFinished { job: self.id, stage: self.stages[stage].id });
        }
        let readers = self.stages[stage].consumers.clone().into_iter().map(|edge| edge.stage);
        for waiting in readers.chain(self.no_longer_waiting_for(stage)) {
            self.stages[waiting].blocked_by -= 1;
            self.less_blocked(cx, waiting);
        }
        for edge in self.stages[stage].inputs.clone() {
            if self.stages[edge.stage].open > 0 && !self.is_stage_needed(edge.stage) {
                self.abandon(cx, edge.stage);
            }
        }
        if self.stages[stage].result {
            self.results_open -= 1;
            if self.results_open == 0 && self.is_running() {
                self.state = JobState::Finished;
                self.ended = Some(cx.now);
                cx.actions.push(Action::JobFinished { job: self.id });
            }
        }
    }

    /// The stages that have waited for this one to end once.
    fn no_longer_waiting_for(&mut self, ended: usize) -> Vec<usize> {
        let mut waited = Vec::new();
        for (n, stage) in self.stages.iter_mut().enumerate() {
            let before = stage.waits_for.len();
            stage.waits_for.retain(|&earlier| earlier != ended);
            waited.extend(std::iter::repeat_n(n, before - stage.waits_for.len()));
        }
        waited
    }

    /// Something that the stage waited for is there, or it waits for nothing.
    pub fn less_blocked(&mut self, cx: &mut Context, stage: usize) {
        let this = &mut self.stages[stage];
        match (this.blocked_by, this.ask) {
            (0, _) => self.unblocked(cx, stage),
            // The answer alone.
            (1, Ask::Later) => {
                this.ask = Ask::Now;
                cx.actions.push(Action::StageReady { job: self.id, stage: this.id });
            }
            _ => {}
        }
    }

    /// The driver's answer to [`Action::StageReady`].
    pub fn resize(&mut self, cx: &mut Context, stage: StageId, tasks: u32) {
        let Some(&number) = self.numbers.get(&stage) else { return };
        let stage = &mut self.stages[number];
        if stage.ask != Ask::Now {
            return;
        }
        stage.ask = Ask::No;
        stage.blocked_by -= 1;
        // Of one that nobody needs any more there is nothing to share.
        if stage.open == stage.task_count() && self.is_alive() {
            let stage = &mut self.stages[number];
            // None of them has begun.
            let tasks = tasks.clamp(1, MAX_TASKS);
            stage.tasks = (0..tasks).map(|_| Task::new()).collect();
            stage.open = tasks;
            stage.queue = Queue::all(tasks);
        }
        self.less_blocked(cx, number);
    }

    /// All that the stage reads is there.
    fn unblocked(&mut self, cx: &mut Context, stage: usize) {
        self.sort_by_place(cx, stage);
        self.refresh(cx, stage);
    }

    /// The stage was done with, and is not any more.
    pub fn opened(&mut self, cx: &mut Context, stage: usize) {
        self.stages[stage].ended = None;
        for edge in self.stages[stage].consumers.clone() {
            self.stages[edge.stage].blocked_by += 1;
            self.refresh(cx, edge.stage);
        }
        if self.stages[stage].result {
            self.results_open += 1;
            if self.state == JobState::Finished {
                self.state = JobState::Running;
                self.ended = None;
                // A dead worker's attempts end before its outputs are missed: what is said between is not so.
                cx.actions.retain(|action| *action != Action::JobFinished { job: self.id });
            }
        }
    }
}

impl Found {
    fn worker(self) -> Option<WorkerIndex> {
        match self {
            Found::On(worker) => Some(worker),
            Found::Inline | Found::Gone => None,
        }
    }
}

/// An output that came too late. One that is inline is nowhere.
pub(crate) fn discard(cx: &mut Context, attempt: AttemptId, output: Output) {
    if let Place::Worker(_) = output.place {
        cx.actions.push(Action::Discard { attempt, place: output.place });
    }
}
