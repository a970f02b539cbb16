//! From the master's status messages to lines for people. Pure: no clock, no terminal.

use crate::display::{between, duration, one_line, plural, shorten};
use firesteel_proto::progress::{done, eta, statement_number};
use firesteel_proto::v1::{
    ApplicationState, ApplicationStatus, ExecutorState, JobProgress, StageProgress, TaskState,
};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A statement with so long to go is worth a line about its progress.
const LONG_MS: u64 = 5000;

/// Something that changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Line {
    pub text: String,
    /// Worth keeping on a terminal, too, where the current state is shown by [`live`].
    pub keep: bool,
}

/// Remembers what has been said, so that each change is told once.
#[derive(Debug, Default)]
pub struct Tracker {
    waiting: String,
    running_executors: u64,
    ended_executors: Vec<u32>,
    /// The driver's process, as last told; only a supervised one gets a successor.
    driver: String,
    /// By job id: its state and restarts as last told.
    jobs: BTreeMap<u32, (TaskState, u32)>,
    /// The driver's.
    notices: BTreeSet<String>,
    /// When a line last said how far a long statement is, by the driver's clock.
    forecast_ms: u64,
    /// By job id: the phase of its commit that a line last named.
    phases: BTreeMap<u32, String>,
    /// The runs of streaming queries that wait for something.
    waiting_streams: BTreeSet<String>,
}

impl Tracker {
    /// What is new in `status`.
    pub fn update(&mut self, status: &ApplicationStatus) -> Vec<Line> {
        let mut lines = Vec::new();
        let why = match status.state() {
            ApplicationState::Waiting => waiting(status),
            ApplicationState::Running if executor_counts(status) == (0, 0) => one_line(&status.message),
            _ => String::new(),
        };
        if !status.message.is_empty() && !why.is_empty() && why != self.waiting {
            lines.push(Line { text: why.clone(), keep: false });
            self.waiting = why;
        }
        if !status.driver.is_empty() && status.driver != self.driver {
            let before = std::mem::replace(&mut self.driver, status.driver.clone());
            if !before.is_empty() {
                let (before, now) = (one_line(&before), one_line(&status.driver));
                lines.push(Line { text: format!("{before} died; started again as {now}"), keep: true });
                // The new one begins at the first statement.
                self.jobs.clear();
            }
        }
        self.executors(status, &mut lines);
        let Some(progress) = &status.progress else { return lines };
        lines.extend(self.notices(&progress.notices));
        lines.extend(progress.streams.iter().filter_map(|stream| self.stream(stream)));
        // A PySpark script prints what its author wants to see of its actions.
        let is_pyspark =
            status.spec.iter().flat_map(|spec| &spec.program).any(|program| program.pyspark.is_some());
        for job in &progress.jobs {
            let name = statement_name(job, &progress.jobs);
            self.job(&name, progress.jobs.len() > 1 && !is_pyspark, job, &mut lines);
            lines.extend(self.forecast(name, job, progress.at_ms));
        }
        lines
    }

    /// Says when a streaming query begins to wait, and when it goes on.
    fn stream(&mut self, stream: &firesteel_proto::v1::StreamProgress) -> Option<Line> {
        let news = match stream.problem.as_str() {
            _ if !stream.is_active => None,
            "" => self.waiting_streams.remove(&stream.run_id).then(|| "goes on".to_owned()),
            problem => {
                self.waiting_streams.insert(stream.run_id.clone()).then(|| format!("waits: {problem}"))
            }
        };
        news.map(|news| Line {
            text: one_line(&format!("the streaming query {} {news}", stream.name)),
            keep: true,
        })
    }

    pub fn notices(&mut self, notices: &[String]) -> Vec<Line> {
        let news = notices.iter().filter(|notice| self.notices.insert(notice.to_string()));
        news.map(|notice| Line { text: one_line(notice), keep: true }).collect()
    }

    /// Where no line can be redrawn, a long statement gets a new one now and then: more seldom the longer it has run. So
    /// does each phase of its commit.
    fn forecast(&mut self, name: String, job: &JobProgress, at_ms: u64) -> Option<Line> {
        let elapsed_ms = at_ms.saturating_sub(job.started_ms);
        let is_due = at_ms >= self.forecast_ms.saturating_add((elapsed_ms / 5).max(LONG_MS));
        let is_told = match &job.commit {
            Some(_) if elapsed_ms < LONG_MS => false,
            Some(commit) => {
                self.phases.insert(job.id, commit.phase.clone()).as_ref() != Some(&commit.phase) || is_due
            }
            None => job.forecast?.least_ms >= LONG_MS && is_due,
        };
        if !is_told {
            return None;
        }
        self.forecast_ms = at_ms;
        Some(Line { text: running_job(name, job).join(" · "), keep: false })
    }

    fn executors(&mut self, status: &ApplicationStatus, lines: &mut Vec<Line>) {
        let alive = status.state() == ApplicationState::Running;
        let (mut running, mut cores) = (0, 0);
        let mut launching = 0;
        for executor in &status.executors {
            match executor.state() {
                ExecutorState::Running => {
                    running += 1;
                    cores += executor.resources.map_or(0, |resources| u64::from(resources.cores));
                }
                ExecutorState::Launching => launching += 1,
                state @ (ExecutorState::Failed | ExecutorState::Lost)
                    if alive && !self.ended_executors.contains(&executor.number) =>
                {
                    self.ended_executors.push(executor.number);
                    let what = if state == ExecutorState::Lost { "was lost" } else { "failed" };
                    let host = one_line(&executor.host);
                    let why = one_line(&executor.message);
                    let separator = if why.is_empty() { "" } else { ": " };
                    let text = format!("executor {} on {host} {what}{separator}{why}", executor.number);
                    lines.push(Line { text, keep: true });
                }
                _ => {}
            }
        }
        // While some are still starting the number changes again in a moment.
        if alive && running > 0 && launching == 0 && running != self.running_executors {
            self.running_executors = running;
            // A large cluster is not used as a whole unless that is asked for: the number makes one ask.
            let with = if cores > 0 { format!(" with {}", plural(cores, "core")) } else { String::new() };
            let text = format!("running on {}{with}", plural(running, "executor"));
            lines.push(Line { text, keep: false });
        }
    }

    fn job(&mut self, name: &str, tells_end: bool, job: &JobProgress, lines: &mut Vec<Line>) {
        let before = self.jobs.insert(job.id, (job.state(), job.restarts));
        let (state_before, restarts_before) = before.unwrap_or((TaskState::Unspecified, 0));
        if job.restarts > restarts_before {
            let cause = if job.restart_cause.is_empty() {
                String::new()
            } else {
                format!(": {}", one_line(&job.restart_cause))
            };
            lines.push(Line { text: format!("{name} started again{cause}"), keep: true });
        }
        // A failure is told once, as the application's error.
        if tells_end && job.state() == TaskState::Succeeded && state_before != TaskState::Succeeded {
            let time = between(job.started_ms, job.ended_ms);
            // Most statements without rows are no queries.
            let text = match (job.written_rows, job.rows) {
                (Some(rows), _) => format!("{name}: wrote {} in {time}", plural(rows, "row")),
                (None, 0) => format!("{name}: {time}"),
                (None, rows) => format!("{name}: {} in {time}", plural(rows, "row")),
            };
            lines.push(Line { text, keep: false });
        }
    }
}

/// The state of affairs in one line of at most `width` characters, for a terminal.
pub fn live(status: &ApplicationStatus, elapsed: Duration, width: usize) -> String {
    let mut parts = Vec::new();
    match status.state() {
        ApplicationState::Waiting => {
            parts.push(waiting(status));
        }
        ApplicationState::Running => {
            let jobs = status.progress.as_ref().map_or(&[][..], |progress| &progress.jobs);
            match jobs.iter().find(|job| job.ended_ms == 0 && job.state() == TaskState::Running) {
                Some(job) => parts = running_job(statement_name(job, jobs), job),
                None => parts.push("running".to_owned()),
            }
            let (ready, all) = executor_counts(status);
            parts.extend(match all {
                0 => Some(one_line(&status.message)).filter(|message| !message.is_empty()),
                _ if ready == all => Some(plural(ready, "executor")),
                _ => Some(format!("{ready} of {} up", plural(all, "executor"))),
            });
        }
        state => parts.push(state_name(state).to_lowercase()),
    }
    // The time must stay visible when the rest is too long.
    let time = duration(elapsed);
    let room = width.saturating_sub(time.chars().count() + 2);
    while parts.len() > 2 && parts.join(" · ").chars().count() > room {
        parts.pop();
    }
    format!("{}  {time}", shorten(&parts.join(" · "), room))
}

/// The master's reason says itself that it is one for waiting, as a rule.
fn waiting(status: &ApplicationStatus) -> String {
    let why = one_line(&status.message);
    match why.get(..7) {
        _ if why.is_empty() => "waiting".to_owned(),
        Some(word) if word.eq_ignore_ascii_case("waiting") => why,
        _ => format!("waiting: {why}"),
    }
}

fn statement_name(job: &JobProgress, all: &[JobProgress]) -> String {
    format!("statement {}/{}", statement_number(job.id), statement_number(all.last().unwrap_or(job).id))
}

/// The most telling first: a narrow terminal loses the last.
pub fn running_job(name: String, job: &JobProgress) -> Vec<String> {
    let mut parts = vec![name];
    match (&job.commit, job.forecast, done(job)) {
        (Some(commit), ..) => {
            parts.push(one_line(&commit.phase));
            parts.extend((commit.permille > 0).then(|| format!("{} %", commit.permille / 10)));
        }
        (None, ..) if let Some(iterations) = &job.iterations => parts.extend(iterations.texts()),
        (None, Some(forecast), _) => parts.push(format!("{} %", forecast.permille / 10)),
        (None, None, (_, 0)) => {}
        (None, None, (done, total)) => parts.push(format!("tasks {done}/{total}")),
    }
    parts.extend(eta(job).map(|eta| eta.text(|ms| duration(Duration::from_millis(ms)).replace(".0", ""))));
    let mut scanned = job.scanned().texts().into_iter();
    parts.extend(scanned.next().into_iter().chain(job.rate()));
    parts.extend(
        current_stage(job)
            .map(|stage| shorten(&one_line(&stage.description), 40))
            .filter(|name| !name.is_empty()),
    );
    parts.extend(scanned);
    if job.rows > 0 {
        parts.push(format!("{} out", plural(job.rows, "row")));
    }
    parts
}

/// The first stage with a running task.
fn current_stage(job: &JobProgress) -> Option<&StageProgress> {
    job.stages.iter().find(|stage| stage.tasks.iter().any(|task| task.state() == TaskState::Running))
}

/// Executors that run, and those that are meant to.
pub fn executor_counts(status: &ApplicationStatus) -> (u64, u64) {
    let count = |state| status.executors.iter().filter(|e| e.state() == state).count() as u64;
    let running = count(ExecutorState::Running);
    (running, running + count(ExecutorState::Launching))
}

/// `WAITING`, `RUNNING`, …
pub use firesteel_proto::json::state_name;

pub fn is_final(status: &ApplicationStatus) -> bool {
    firesteel_common::ApplicationState::try_from(status.state()).is_ok_and(|state| state.is_final())
}

#[cfg(test)]
mod tests {
    use super::*;
    use firesteel_proto::v1::{CommitPhase, ExecutorInfo, Progress, TaskProgress};

    fn status(state: ApplicationState, message: &str) -> ApplicationStatus {
        ApplicationStatus { state: state.into(), message: message.into(), ..Default::default() }
    }

    fn executor(number: u32, state: ExecutorState) -> ExecutorInfo {
        ExecutorInfo {
            number,
            state: state.into(),
            host: "h".into(),
            message: "gone".into(),
            ..Default::default()
        }
    }

    fn job(id: u32, state: TaskState) -> JobProgress {
        JobProgress { id, state: state.into(), started_ms: 1000, ..Default::default() }
    }

    fn progress(jobs: Vec<JobProgress>) -> Progress {
        Progress { jobs, ..Default::default() }
    }

    fn texts(lines: Vec<Line>) -> Vec<String> {
        lines.into_iter().map(|line| line.text).collect()
    }

    #[test]
    fn the_reason_for_waiting_is_told_once_per_change() {
        let mut tracker = Tracker::default();
        assert!(tracker.update(&status(ApplicationState::Waiting, "")).is_empty());
        let why = status(ApplicationState::Waiting, "needs 4 cores;\nnone is free");
        assert_eq!(texts(tracker.update(&why)), ["waiting: needs 4 cores; none is free"]);
        assert!(tracker.update(&why).is_empty());
        let other = status(ApplicationState::Waiting, "Waiting, 2nd in queue.");
        assert_eq!(texts(tracker.update(&other)), ["Waiting, 2nd in queue."]);
    }

    #[test]
    fn executors_are_counted_when_none_is_starting() {
        let mut tracker = Tracker::default();
        let mut s = status(ApplicationState::Running, "");
        s.executors = vec![executor(0, ExecutorState::Running), executor(1, ExecutorState::Launching)];
        assert!(tracker.update(&s).is_empty());
        s.executors[1] = executor(1, ExecutorState::Running);
        let resources = Some(firesteel_common::Resources::new(2, 1024).into());
        s.executors.iter_mut().for_each(|executor| executor.resources = resources);
        assert_eq!(texts(tracker.update(&s)), ["running on 2 executors with 4 cores"]);
        s.executors[1] = executor(1, ExecutorState::Lost);
        assert_eq!(
            texts(tracker.update(&s)),
            ["executor 1 on h was lost: gone", "running on 1 executor with 2 cores"]
        );
        assert!(tracker.update(&s).is_empty());
    }

    #[test]
    fn why_nothing_goes_on_is_told_also_of_one_that_runs() {
        let mut tracker = Tracker::default();
        let why = "0 of 1 executors granted. No worker is alive.";
        let mut s = status(ApplicationState::Running, why);
        assert_eq!(texts(tracker.update(&s)), [why]);
        assert!(live(&s, Duration::from_secs(1), 100).contains(why));
        s.executors = vec![executor(0, ExecutorState::Running)];
        assert_eq!(texts(tracker.update(&s)), ["running on 1 executor"]);
    }

    #[test]
    fn executors_that_end_with_the_application_are_no_news() {
        let mut s = status(ApplicationState::Finished, "");
        s.executors = vec![executor(0, ExecutorState::Failed)];
        assert!(Tracker::default().update(&s).is_empty());
    }

    #[test]
    fn each_phase_of_a_long_commit_is_told_and_then_now_and_then() {
        let mut tracker = Tracker::default();
        let mut told = |at_ms, phase: &str, permille, left_ms| {
            let commit = Some(CommitPhase { phase: phase.into(), permille, left_ms });
            let jobs = vec![JobProgress { commit, ..job(0, TaskState::Running) }];
            let progress = Some(Progress { at_ms, ..progress(jobs) });
            texts(tracker.update(&ApplicationStatus { progress, ..status(ApplicationState::Running, "") }))
        };
        assert!(told(2000, "building indexes", 0, 0).is_empty(), "it may be a short one");
        assert_eq!(told(7000, "building indexes", 0, 0), ["statement 1/1 · building indexes"]);
        assert!(told(8000, "building indexes", 100, 9000).is_empty());
        assert_eq!(
            told(12_000, "building indexes", 500, 5000),
            ["statement 1/1 · building indexes · 50 % · up to 5 s left"]
        );
        assert_eq!(told(12_500, "publishing", 0, 0), ["statement 1/1 · publishing"]);
    }

    #[test]
    fn statements_are_told_as_they_end() {
        let mut tracker = Tracker::default();
        let mut s = status(ApplicationState::Running, "");
        s.progress = Some(progress(vec![job(0, TaskState::Running), job(1, TaskState::Pending)]));
        assert!(tracker.update(&s).is_empty());
        let done = JobProgress { ended_ms: 1300, rows: 4, ..job(0, TaskState::Succeeded) };
        let failed = JobProgress { error: "no such table".into(), restarts: 1, ..job(1, TaskState::Failed) };
        s.progress = Some(progress(vec![done, failed]));
        assert_eq!(
            texts(tracker.update(&s)),
            ["statement 1/2: 4 rows in 300 ms", "statement 2/2 started again",]
        );
        assert!(tracker.update(&s).is_empty());
    }

    #[test]
    fn what_the_driver_has_to_say_is_told_once() {
        let mut tracker = Tracker::default();
        let mut s = status(ApplicationState::Running, "");
        let notices = vec!["executor 1 does not\nanswer".to_owned()];
        s.progress = Some(Progress { notices, ..Default::default() });
        let told = tracker.update(&s);
        assert!(told[0].keep);
        assert_eq!(texts(told), ["executor 1 does not answer"]);
        assert!(tracker.update(&s).is_empty());
    }

    #[test]
    fn a_driver_that_was_started_again_is_told_once() {
        let mut tracker = Tracker::default();
        let mut s = status(ApplicationState::Running, "");
        let mut told = |driver: &str| {
            s.driver = driver.into();
            texts(tracker.update(&s))
        };
        assert!(told("").is_empty() && told("driver-0").is_empty());
        // Between two attempts there is none.
        assert!(told("").is_empty());
        assert_eq!(told("driver-1"), ["driver-0 died; started again as driver-1"]);
        assert!(told("driver-1").is_empty());
    }

    #[test]
    fn the_live_line_shows_where_it_is() {
        let mut s = status(ApplicationState::Running, "");
        s.executors = vec![executor(0, ExecutorState::Running), executor(1, ExecutorState::Launching)];
        let task = |state: TaskState| TaskProgress { state: state.into(), ..Default::default() };
        let mut running = JobProgress { rows: 1234, ..job(1, TaskState::Running) };
        running.stages = vec![
            StageProgress {
                id: 1,
                description: "scan".into(),
                tasks: vec![task(TaskState::Succeeded)],
                ..Default::default()
            },
            StageProgress {
                id: 2,
                description: "join\x1b[m".into(),
                tasks: vec![task(TaskState::Running)],
                ..Default::default()
            },
        ];
        let done = JobProgress { ended_ms: 5, ..job(0, TaskState::Succeeded) };
        s.progress = Some(progress(vec![done, running]));
        let line = live(&s, Duration::from_millis(3400), 200);
        assert_eq!(line, "statement 2/2 · tasks 1/2 · join [m · 1,234 rows out · 1 of 2 executors up  3.4 s");
    }

    #[test]
    fn the_live_line_keeps_to_the_width_and_shows_the_time() {
        let s = status(ApplicationState::Waiting, &"why ".repeat(100));
        let line = live(&s, Duration::from_secs(3), 40);
        assert_eq!(line.chars().count(), 40);
        assert!(line.starts_with("waiting: why") && line.ends_with("…  3.0 s"), "{line}");
    }
}
