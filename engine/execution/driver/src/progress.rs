//! What the driver tells the master about its jobs; the newest picture replaces the one before.

use crate::stages::StageShape;
use datafusion_distributed::TaskKey;
use firesteel_common::redacted;
use firesteel_common::words::plural;
use firesteel_proto::progress::statement_number;
use firesteel_proto::v1::{
    CachedTable, CommitPhase, ConsoleRun, FileCounts, Forecast, JobProgress, Progress, StageProgress,
    StageWork, StreamProgress, TaskMeasurement, TaskProgress, TaskState,
};
use firesteel_runtime::error_text::with_plain_condition;
use firesteel_runtime::notices::TOLD_MAX;
use firesteel_sources::file_counts::{CommittedFiles, ScannedFiles};
use firesteel_sources::write::CommitProgress;
use prost::Message;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::sync::watch;

/// Pictures are kept small: the first so many tasks of a stage are told one by one,
pub const TASKS_TOLD_MAX: usize = 10_000;
/// and so many of all jobs: the oldest give theirs up first.
const TASKS_TOLD_IN_ALL: usize = 30_000;
const DESCRIPTION_CHARS_MAX: usize = 200;
/// A script's line, and the SQL behind it.
const SOURCE_CHARS_MAX: usize = 2000;
/// A longer statement or plan is told in its beginning only, and so much of all of them.
pub const TEXT_BYTES_MAX: usize = 64 << 10;
pub const TEXTS_BYTES_IN_ALL: usize = 1 << 20;
/// A session may run any number of statements; the last so many are told.
const SESSION_JOBS_TOLD_MAX: usize = 1000;
const STREAMS_TOLD_MAX: usize = 20;
const LOSSES_TOLD_MAX: usize = 500;
const COMMIT_INTERVAL: Duration = Duration::from_millis(400);

/// The lines of the driver's log that tell what it does have this target.
pub const LOG: &str = "driver";

/// Shared by whoever learns something about the work; every change wakes the link to the master.
#[derive(Debug, Clone, Default)]
pub struct ProgressBoard {
    progress: Arc<Mutex<Progress>>,
    /// Of statements, beside those of the fleet, which come and go.
    noticed: Arc<Mutex<Vec<String>>>,
    changed: Arc<watch::Sender<u64>>,
    tables_cached: Arc<AtomicU32>,
    /// The jobs that go on when one of their queries ends, with the time and number of their first iteration.
    loops: Arc<Mutex<BTreeMap<u32, Option<Mark>>>>,
}

type Mark = (u64, usize);

/// A cached table's entry on the board.
pub struct Listed {
    board: ProgressBoard,
    id: u32,
}

impl Listed {
    /// `bytes` are by worker.
    pub fn lies_on(&self, bytes: BTreeMap<String, u64>) {
        self.board.change(|p| {
            if let Some(table) = p.cached.iter_mut().find(|table| table.id == self.id) {
                table.bytes = bytes;
            }
        });
    }
}

impl Drop for Listed {
    fn drop(&mut self) {
        self.board.change(|p| p.cached.retain(|table| table.id != self.id));
    }
}

pub fn now_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |d| d.as_millis() as u64)
}

impl ProgressBoard {
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.changed.subscribe()
    }

    pub fn picture(&self) -> Progress {
        let mut progress = self.progress.lock().unwrap_or_else(PoisonError::into_inner);
        keep_small(&mut progress);
        let mut picture = progress.clone();
        picture.at_ms = now_ms();
        progress.jobs.iter().for_each(|job| add_bytes(&mut picture, bytes_of(job)));
        picture.notices.extend(self.noticed.lock().unwrap_or_else(PoisonError::into_inner).iter().cloned());
        picture
    }

    fn change(&self, f: impl FnOnce(&mut Progress)) {
        f(&mut self.progress.lock().unwrap_or_else(PoisonError::into_inner));
        self.changed.send_modify(|n| *n += 1);
    }

    fn change_job(&self, id: u32, f: impl FnOnce(&mut JobProgress)) {
        self.change(|p| {
            if let Some(job) = p.jobs.iter_mut().find(|job| job.id == id) {
                f(job);
            }
        });
    }

    /// For a change that ends a run of the job: its bytes go into the totals, which outlast its stages.
    fn settle_job(&self, id: u32, f: impl FnOnce(&mut JobProgress)) {
        self.change(|p| {
            let Some(job) = p.jobs.iter_mut().find(|job| job.id == id) else { return };
            let bytes = bytes_of(job);
            f(job);
            add_bytes(p, bytes);
        });
    }

    /// What the user should know now; nobody is woken for what is known.
    pub fn set_notices(&self, notices: Vec<String>) {
        let told = self.progress.lock().unwrap_or_else(PoisonError::into_inner).notices == notices;
        if !told {
            self.change(|p| p.notices = notices);
        }
    }

    /// What the user should know of a statement, for good.
    pub fn notice(&self, notice: String) {
        let mut noticed = self.noticed.lock().unwrap_or_else(PoisonError::into_inner);
        if noticed.len() < TOLD_MAX && !noticed.contains(&notice) {
            noticed.push(notice);
            drop(noticed);
            self.change(|_| {});
        }
    }

    /// Lists one more job.
    pub fn add_job(&self, id: u32, statement: &str) {
        let job = JobProgress {
            id,
            description: summary(statement, DESCRIPTION_CHARS_MAX),
            statement: beginning(statement.into()),
            state: TaskState::Pending.into(),
            ..Default::default()
        };
        self.change(|p| {
            p.jobs.push(job);
            if p.jobs.len() > SESSION_JOBS_TOLD_MAX {
                p.jobs.remove(0);
            }
        });
    }

    pub fn loop_started(&self, id: u32) {
        self.job_started(id);
        firesteel_runtime::panics::lock(&self.loops).insert(id, None);
    }

    fn is_looping(&self, id: u32) -> bool {
        firesteel_runtime::panics::lock(&self.loops).contains_key(&id)
    }

    /// The time left is that of all iterations that may follow: nobody knows when a fit converges.
    pub fn iteration_ended(&self, id: u32, done: usize, total: usize, loss: Option<f64>) {
        let mut loops = firesteel_runtime::panics::lock(&self.loops);
        let Some((first_ms, first)) = loops.get_mut(&id).map(|mark| *mark.get_or_insert((now_ms(), done)))
        else {
            return;
        };
        drop(loops);
        let each_ms =
            now_ms().saturating_sub(first_ms).checked_div(done.saturating_sub(first) as u64).unwrap_or(0);
        let left_ms = each_ms.saturating_mul(total.saturating_sub(done) as u64);
        self.change_job(id, |job| {
            let told = job.iterations.get_or_insert_default();
            (told.done, told.total) = (done as u32, total as u32);
            told.losses.extend(loss.filter(|loss| loss.is_finite()));
            told.losses.drain(..told.losses.len().saturating_sub(LOSSES_TOLD_MAX));
            let permille = (1000 * done).checked_div(total).unwrap_or(0).min(1000) as u32;
            job.forecast =
                Some(Forecast { permille, least_ms: left_ms, most_ms: left_ms, ..Default::default() });
        });
    }

    pub fn loop_ended(&self, id: u32, error: Option<&str>) {
        firesteel_runtime::panics::lock(&self.loops).remove(&id);
        self.job_ended(id, 0, error);
    }

    pub fn job_started(&self, id: u32) {
        if self.is_looping(id) {
            return;
        }
        self.change_job(id, |job| {
            job.state = TaskState::Running.into();
            job.started_ms = now_ms();
            tracing::info!(target: LOG, "statement {}: {}", statement_number(id), job.description);
        });
    }

    /// A query (again) begins: its plan as `EXPLAIN` shows it, and its stages, all tasks pending.
    pub fn stages_planned(&self, id: u32, plan: &str, stages: &[StageShape], restarts: u32) {
        self.settle_job(id, |job| {
            job.restarts = job.restarts.max(restarts);
            job.forecast.take_if(|_| job.iterations.is_none());
            // A statement's text comes without them.
            job.plan = beginning(redacted(plan));
            job.stages = stages
                .iter()
                .map(|stage| StageProgress {
                    id: stage.id as u32,
                    description: stage.description.clone(),
                    inputs: stage.inputs.iter().map(|id| *id as u32).collect(),
                    task_count: stage.tasks as u32,
                    tasks: (0..stage.tasks.min(TASKS_TOLD_MAX))
                        .map(|index| TaskProgress {
                            index: index as u32,
                            state: TaskState::Pending.into(),
                            ..Default::default()
                        })
                        .collect(),
                    ..Default::default()
                })
                .collect();
        });
    }

    pub fn task_changed(&self, id: u32, key: TaskKey, state: TaskState, executor: Option<u32>) {
        self.change_job(id, |job| {
            let Some(stage) = job.stages.iter_mut().find(|stage| stage.id as usize == key.stage_id) else {
                return;
            };
            let Some(task) = stage.tasks.get_mut(key.task_number) else { return };
            task.state = state.into();
            if let Some(executor) = executor {
                task.executor = executor;
            }
            match state {
                TaskState::Running => task.started_ms = now_ms(),
                TaskState::Succeeded | TaskState::Failed => task.ended_ms = now_ms(),
                TaskState::Pending | TaskState::Unspecified => {}
            }
            count(stage);
        });
    }

    /// One stage as it is now; its description stays.
    pub fn stage_changed(&self, id: u32, stage: StageProgress) {
        self.change_job(id, |job| {
            if let Some(told) = job.stages.iter_mut().find(|s| s.id == stage.id) {
                let (description, inputs) =
                    (std::mem::take(&mut told.description), std::mem::take(&mut told.inputs));
                *told = StageProgress { description, inputs, work: told.work.take(), ..stage };
            }
        });
    }

    /// What tasks of a pipelined query have handed on; the scheduler tells that of a staged one.
    pub fn tasks_measured(&self, id: u32, tasks: &[TaskMeasurement]) {
        self.change_job(id, |job| {
            for stage in &mut job.stages {
                for measured in tasks {
                    let name = measured.name.filter(|name| name.stage == stage.id);
                    let Some(task) = name.and_then(|name| stage.tasks.get_mut(name.task as usize)) else {
                        continue;
                    };
                    (task.rows, task.bytes) = (measured.rows, measured.bytes);
                    task.spilled_bytes =
                        measured.operators.iter().map(|operator| operator.spilled_bytes).sum();
                    if measured.is_complete && task.state() == TaskState::Running {
                        task.state = TaskState::Succeeded.into();
                        task.ended_ms = now_ms().min(task.started_ms + measured.elapsed_us.div_ceil(1000));
                    }
                }
                stage.output_rows = stage.tasks.iter().map(|task| task.rows).sum();
                stage.output_bytes = stage.tasks.iter().map(|task| task.bytes).sum();
                stage.spilled_bytes = stage.tasks.iter().map(|task| task.spilled_bytes).sum();
                count(stage);
            }
        });
    }

    pub fn work_measured(&self, id: u32, mut stages: BTreeMap<u32, StageWork>, forecast: Forecast) {
        self.change_job(id, |job| {
            if job.iterations.is_none() {
                job.forecast = Some(forecast);
            }
            job.stages.iter_mut().for_each(|stage| stage.work = stages.remove(&stage.id));
        });
    }

    /// Lists a cached table until what this returns is dropped.
    pub fn cached(&self, table: CachedTable) -> Listed {
        let id = self.tables_cached.fetch_add(1, Ordering::Relaxed);
        self.change(|p| p.cached.push(CachedTable { id, ..table }));
        Listed { board: self.clone(), id }
    }

    /// Of many queries, those that have ended first are forgotten.
    pub fn stream_changed(&self, stream: StreamProgress) {
        self.change(|p| match p.streams.iter_mut().find(|told| told.run_id == stream.run_id) {
            Some(told) => *told = stream,
            None => {
                let oldest = p
                    .streams
                    .iter()
                    .position(|told| !told.is_active)
                    .filter(|_| p.streams.len() >= STREAMS_TOLD_MAX);
                oldest.into_iter().for_each(|at| drop(p.streams.remove(at)));
                p.streams.push(stream);
            }
        });
    }

    pub fn console(&self, change: impl FnOnce(&mut ConsoleRun)) {
        self.change(|p| change(p.console.get_or_insert_default()));
    }

    /// How the query runs, and why.
    pub fn mode_chosen(&self, id: u32, mode: String) {
        if !self.is_looping(id) {
            tracing::info!(target: LOG, "statement {} runs {mode}", statement_number(id));
        }
        self.change_job(id, |job| job.mode = mode);
    }

    pub fn restarting(&self, id: u32, cause: &str) {
        self.change_job(id, |job| job.restart_cause = summary(cause, DESCRIPTION_CHARS_MAX));
    }

    /// Shows what a committer reports while `commit` runs. A short commit shows nothing.
    pub async fn committing<T>(
        &self,
        id: u32,
        progress: &CommitProgress,
        commit: impl Future<Output = T>,
    ) -> T {
        let showing = async {
            loop {
                tokio::time::sleep(COMMIT_INTERVAL).await;
                let Some(phase) = progress.phase() else { continue };
                self.change_job(id, |job| {
                    job.commit = Some(CommitPhase {
                        phase: summary(&phase.name, DESCRIPTION_CHARS_MAX),
                        permille: phase.fraction.map_or(0, |done| (done * 1000.0) as u32),
                        left_ms: phase
                            .remaining
                            .map_or(0, |left| left.as_millis().try_into().unwrap_or(u64::MAX)),
                    });
                    // The tasks' pace and time left are of the past.
                    let permille = job.forecast.map_or(0, |forecast| forecast.permille);
                    job.forecast = Some(Forecast { permille, ..Default::default() });
                });
            }
        };
        let outcome = tokio::select! {
            outcome = commit => outcome,
            never = showing => never,
        };
        if progress.phase().is_some() {
            self.change_job(id, |job| job.commit = None);
        }
        outcome
    }

    pub fn committed(&self, id: u32, rows: u64) {
        self.change_job(id, |job| job.written_rows = Some(rows));
    }

    pub fn files_scanned(&self, id: u32, files: ScannedFiles<'_>) {
        self.change_files(id, files.table, |counts| {
            counts.read += files.read;
            counts.skipped += files.skipped;
        });
    }

    /// For a query that is planned anew.
    pub fn forget_files(&self, id: u32) {
        self.change_job(id, |job| job.files.clear());
    }

    pub fn files_committed(&self, id: u32, files: CommittedFiles<'_>) {
        self.change_files(id, files.table, |counts| {
            counts.added += files.added;
            counts.removed += files.removed;
            counts.version = files.version.to_string();
        });
    }

    fn change_files(&self, id: u32, table: &str, f: impl FnOnce(&mut FileCounts)) {
        let table = redacted(table);
        self.change_job(id, |job| {
            let at = job.files.iter().position(|counts| counts.table == table).unwrap_or_else(|| {
                job.files.push(FileCounts { table: table.into_owned(), ..Default::default() });
                job.files.len() - 1
            });
            f(&mut job.files[at]);
        });
    }

    pub fn called_from(&self, id: u32, source_line: &str) {
        self.change_job(id, |job| {
            job.source_line =
                firesteel_common::redacted_code(source_line).chars().take(SOURCE_CHARS_MAX).collect()
        });
    }

    pub fn job_ended(&self, id: u32, rows: u64, error: Option<&str>) {
        if self.is_looping(id) {
            return;
        }
        self.settle_job(id, |job| {
            let (done, open) = match error {
                None => (TaskState::Succeeded, TaskState::Succeeded),
                Some(_) => (TaskState::Failed, TaskState::Failed),
            };
            job.state = done.into();
            job.ended_ms = now_ms();
            job.rows = rows;
            job.error = error.map(|e| summary(&with_plain_condition(e), 1000)).unwrap_or_default();
            (job.forecast, job.commit) = (None, None);
            log_end(job);
            for stage in &mut job.stages {
                let mut changed = false;
                for task in stage.tasks.iter_mut().filter(|task| task.state() == TaskState::Running) {
                    task.state = open.into();
                    task.ended_ms = job.ended_ms;
                    changed = true;
                }
                if changed {
                    count(stage);
                }
            }
        });
    }

    /// For statements that were dropped.
    pub fn end_running_jobs(&self, why: &str) {
        let is_running = |job: &&JobProgress| job.state() == TaskState::Running;
        let running: Vec<u32> = firesteel_runtime::panics::lock(&self.progress)
            .jobs
            .iter()
            .filter(is_running)
            .map(|job| job.id)
            .collect();
        running.into_iter().for_each(|id| self.loop_ended(id, Some(why)));
    }

    pub fn notices(&self) -> Vec<String> {
        firesteel_runtime::panics::lock(&self.noticed).clone()
    }

    /// By stage.
    pub fn task_counts(&self, id: u32) -> BTreeMap<u32, u32> {
        let progress = self.progress.lock().unwrap_or_else(PoisonError::into_inner);
        let stages = progress.jobs.iter().filter(|job| job.id == id).flat_map(|job| &job.stages);
        stages.map(|stage| (stage.id, stage.task_count)).collect()
    }

    pub fn rows_so_far(&self, id: u32, rows: u64) {
        self.change_job(id, |job| job.rows = rows);
    }
}

/// What a job that runs has handed on and read.
fn bytes_of(job: &JobProgress) -> (u64, u64) {
    match job.ended_ms {
        0 => (job.stages.iter().map(|stage| stage.output_bytes).sum(), job.scanned().bytes),
        _ => (0, 0),
    }
}

fn add_bytes(progress: &mut Progress, (shuffled, read): (u64, u64)) {
    progress.shuffle_bytes += shuffled;
    progress.storage_bytes += read;
}

fn log_end(job: &JobProgress) {
    let (number, ms) = (statement_number(job.id), job.ended_ms.saturating_sub(job.started_ms));
    match job.scanned().texts().join(", ") {
        _ if job.state() == TaskState::Failed => {
            tracing::info!(target: LOG, "statement {number} failed after {ms} ms")
        }
        read if read.is_empty() => tracing::info!(target: LOG, "statement {number} took {ms} ms"),
        read => {
            tracing::info!(target: LOG, "statement {number} took {ms} ms: read {read}; gave {}", plural(job.rows, "row"))
        }
    }
}

/// The numbers of a stage whose tasks are told one by one. A pipelined stage has no more tasks than there are cores.
fn count(stage: &mut StageProgress) {
    let of = |state| stage.tasks.iter().filter(|task| task.state() == state).count() as u32;
    (stage.succeeded, stage.running) = (of(TaskState::Succeeded), of(TaskState::Running));
    stage.started_ms = stage.tasks.iter().map(|task| task.started_ms).filter(|ms| *ms > 0).min().unwrap_or(0);
    let is_open = stage.tasks.iter().any(|task| task.ended_ms == 0);
    stage.ended_ms =
        if is_open { 0 } else { stage.tasks.iter().map(|task| task.ended_ms).max().unwrap_or(0) };
}

/// At most [`TEXT_BYTES_MAX`], whole characters.
fn beginning(text: Cow<'_, str>) -> String {
    text[..text.floor_char_boundary(TEXT_BYTES_MAX)].to_owned()
}

/// The oldest jobs give up their tasks, then their texts and operators, until the bounds hold.
fn keep_small(progress: &mut Progress) {
    let tasks = |job: &JobProgress| job.stages.iter().map(|stage| stage.tasks.len()).sum::<usize>();
    let operators = |stage: &StageProgress| stage.work.as_ref().map_or(0, Message::encoded_len);
    let texts = |job: &JobProgress| {
        let files = job.files.iter().map(Message::encoded_len).sum::<usize>();
        let losses = job.iterations.as_ref().map_or(0, Message::encoded_len);
        job.statement.len()
            + job.plan.len()
            + files
            + losses
            + job.stages.iter().map(operators).sum::<usize>()
    };
    let mut tasks_left = TASKS_TOLD_IN_ALL;
    let mut texts_left = TEXTS_BYTES_IN_ALL;
    for job in progress.jobs.iter_mut().rev() {
        match tasks_left.checked_sub(tasks(job)) {
            Some(left) => tasks_left = left,
            None if job.ended_ms > 0 => {
                tasks_left = 0;
                job.stages.iter_mut().for_each(|stage| stage.tasks.clear());
            }
            None => tasks_left = 0,
        }
        match texts_left.checked_sub(texts(job)) {
            Some(left) => texts_left = left,
            None => {
                texts_left = 0;
                (job.statement, job.plan, job.files) = Default::default();
                job.iterations.iter_mut().for_each(|told| told.losses.clear());
                job.stages
                    .iter_mut()
                    .flat_map(|stage| &mut stage.work)
                    .for_each(|work| work.operators.clear());
            }
        }
    }
}

/// A short form of a statement for one line of a page or a terminal: white space folded, at most `max` characters.
pub fn summary(text: &str, max: usize) -> String {
    let code = text.lines().flat_map(|line| line.split("--").next().unwrap_or_default().split_whitespace());
    let mut line = String::new();
    let mut chars = 0;
    for word in code {
        if !line.is_empty() {
            line.push(' ');
            chars += 1;
        }
        for c in word.chars() {
            if chars == max {
                line.pop();
                line.push('…');
                return line;
            }
            line.push(c);
            chars += 1;
        }
    }
    line
}
