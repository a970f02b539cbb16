//! One stage: how its tasks stand, how evenly they take their time, and each of them.

use super::application::{executor_host, stage_path, took};
use super::figures::gantt::{Scale, by_executor};
use super::figures::skew::{Skew, skew};
use super::format::{bytes, count, duration};
use super::job::{Found, job_step, output, stage_duration};
use super::layout::{Live, Page, Section, cell, fact, head, number_cell, on_page, pager, path, task_state};
use super::{Answer, View, work};
use axum::extract::{Path, Query};
use firesteel_proto::progress::{statement_number, task_ms};
use firesteel_proto::v1::{JobProgress, StageProgress, TaskProgress, TaskState};
use maud::{Html, html};
use serde::Deserialize;
use std::collections::BTreeMap;

const TASKS_PER_PAGE: usize = 200;
/// More bars could not be told from each other.
const BARS_MAX: usize = 2000;
const LANES_MAX: usize = 64;

/// Which tasks the reader wants to see, and in what order. It stands in the address.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct Shown {
    /// Page of the task table, from 0.
    page: usize,
    /// A state; empty for all.
    state: String,
    sort: Sort,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Sort {
    #[default]
    Index,
    /// The slowest first.
    Duration,
    Bytes,
}

impl Sort {
    const ALL: [(Self, &'static str, &'static str); 3] = [
        (Self::Index, "index", "number"),
        (Self::Duration, "duration", "duration"),
        (Self::Bytes, "bytes", "bytes"),
    ];

    fn as_str(self) -> &'static str {
        Self::ALL.iter().find(|(sort, ..)| *sort == self).map_or("index", |(_, value, _)| value)
    }
}

const STATES: [(TaskState, &str); 4] = [
    (TaskState::Pending, "pending"),
    (TaskState::Running, "running"),
    (TaskState::Succeeded, "succeeded"),
    (TaskState::Failed, "failed"),
];

pub async fn page(
    view: View,
    Path((id, job, stage)): Path<(String, u64, u32)>,
    Query(shown): Query<Shown>,
) -> Answer {
    let found = Found::job(&view, &id, job, &format!("/statement/{job}/stage/{stage}"))?;
    let (Some(job), Some(stage)) = (found.of(), found.stage(stage)) else {
        let text = html! { p { "The statement has no stage of that number." } };
        return Ok(view.not_found("No such stage", &text));
    };
    let page = Page::new(
        &format!("Stage {} of statement {}", stage.id, statement_number(job.id)),
        Section::Applications,
        found.live(),
    )
    .part("head", &heading(&view, &found, job, stage))
    .part("operators", &work::operators(&found, job, std::slice::from_ref(stage)))
    .part("skew", &skew_strip(&view, &found, job, stage))
    .part("times", &times(&view, &found, stage))
    .part("filter", &form(&found, job, stage, &shown))
    .part("tasks", &tasks(&view, &found, job, stage, &shown));
    Ok(view.page(page))
}

fn heading(view: &View, found: &Found, job: &JobProgress, stage: &StageProgress) -> Html {
    let mut steps = found.steps();
    steps.push(job_step(found, job));
    html! {
        (path(&steps, &format!("Stage {}", stage.id)))
        (view.role_notice())
        h1 { "Stage " (stage.id) span.sub { (stage.description) } }
        dl.facts {
            (fact("Tasks", work::stage_progress(stage)))
            (fact("Duration", stage_duration(stage, found)))
            @if let Some(done) = &stage.work {
                (fact("Computed", duration(done.compute_ms)))
                (fact("Waited", duration(done.waited_ms)))
                (fact("Input", work::input(stage)))
            }
            (fact("Output", output(stage)))
            @if stage.attempts > 0 {
                (fact("Attempts", html! { (count(stage.attempts.into())) @if stage.again > 0 { span.warn { ", " (count(stage.again.into())) " again" } } }))
            }
            @if !stage.inputs.is_empty() {
                (fact("Reads", html! { @for (n, input) in stage.inputs.iter().take(50).enumerate() {
                    @if n > 0 { ", " }
                    a href=(stage_path(&found.app, job.id, *input)) { "stage " (input) }
                } }))
            }
        }
    }
}

/// How the tasks' times lie, and who is behind.
fn skew_strip(view: &View, found: &Found, job: &JobProgress, stage: &StageProgress) -> Html {
    let Some(skew) = skew(stage, found.now_ms) else { return html! {} };
    let by_index: BTreeMap<u32, &TaskProgress> = stage.tasks.iter().map(|task| (task.index, task)).collect();
    html! {
        section {
            h2 { "How evenly they run" }
            div.card {
                (strip(&skew))
                p.facts-line {
                    span { "median " strong { (duration(skew.p50_ms)) } }
                    span { "95 % within " strong { (duration(skew.p95_ms)) } }
                    span { "longest " strong { (duration(skew.max_ms)) } }
                    @if skew.p50_ms > 0 { span { "longest ÷ median " strong { (format!("{:.1}", skew.max_ms as f64 / skew.p50_ms as f64)) } } }
                }
            }
            table {
                (head("The slowest tasks", &["Partition", "State", "Host", "#Took", "#Rows", "#Bytes"]))
                tbody { @for (index, ms) in &skew.slowest {
                    @if let Some(task) = by_index.get(index) { tr {
                        (cell("Partition", html! { a href=(task_path(found, job, stage, *index)) { (index) } }))
                        (cell("State", task_state(task.state())))
                        (cell("Host", executor_host(view, &found.app, task.executor).unwrap_or_else(|| "–".into())))
                        (number_cell("Took", duration(*ms)))
                        (number_cell("Rows", rows(task)))
                        (number_cell("Bytes", size(task)))
                    } }
                } }
            }
        }
    }
}

fn strip(skew: &Skew) -> Html {
    let most = skew.histogram.iter().copied().max().unwrap_or(0).max(1);
    let step = 100.0 / skew.histogram.len().max(1) as f64;
    let place = |ms: u64| ms as f64 / skew.max_ms.max(1) as f64 * 100.0;
    let label = format!(
        "Durations of tasks: median {}, 95 % within {}, longest {}",
        duration(skew.p50_ms),
        duration(skew.p95_ms),
        duration(skew.max_ms)
    );
    html! {
        svg.strip viewBox="0 0 100 30" preserveAspectRatio="none" role="img" aria-label=(label) {
            rect.track y="29" width="100" height="1" {}
            @for (n, tasks) in skew.histogram.iter().enumerate() {
                @if *tasks > 0 {
                    // Few are seen, too: the root, and one unit at least.
                    @let height = (f64::from(*tasks) / f64::from(most)).sqrt() * 27.0 + 1.0;
                    rect.run x=(format!("{:.2}", n as f64 * step)) y=(format!("{:.2}", 29.0 - height)) width=(format!("{:.2}", step * 0.9)) height=(format!("{height:.2}")) {
                        title { (tasks) " tasks" }
                    }
                }
            }
            @for (class, ms) in [("p50", skew.p50_ms), ("p95", skew.p95_ms)] {
                rect.(class) x=(format!("{:.2}", (place(ms) - 0.2).max(0.0))) width="0.4" height="30" {}
            }
        }
        p.axis { span { "0" } span { (duration(skew.max_ms)) } }
    }
}

/// When each task ran, executor by executor.
fn times(view: &View, found: &Found, stage: &StageProgress) -> Html {
    let rows = by_executor(stage, found.now_ms, BARS_MAX);
    let spans = rows.values().flat_map(|(bars, _)| bars).map(|bar| (bar.from_ms, bar.to_ms));
    let Some(scale) = Scale::over(spans) else { return html! {} };
    html! {
        section {
            h2 { "When they ran" }
            table.gantt {
                (head("When the tasks ran, by executor", &["Executor", "Tasks", "#Tasks"]))
                tbody { @for (executor, (bars, lanes)) in &rows {
                    @let lanes = (*lanes).clamp(1, LANES_MAX);
                    tr {
                        th scope="row" { "Executor " (executor) @if let Some(host) = executor_host(view, &found.app, *executor) { span.quiet { " " (host) } } }
                        td.line {
                            svg.lanes viewBox=(format!("0 0 100 {}", lanes * 10)) height=(lanes * 12) preserveAspectRatio="none" role="img"
                                aria-label=(format!("{} tasks, {lanes} at a time", bars.len())) {
                                rect.track width="100" height=(lanes * 10) {}
                                @for bar in bars.iter().filter(|bar| bar.lane < LANES_MAX) {
                                    @let (start, width) = scale.place(bar.from_ms, bar.to_ms);
                                    rect.(tone(bar.state)) x=(format!("{start:.2}")) y=(bar.lane * 10 + 1) width=(format!("{width:.2}")) height="8" {
                                        title { "task " (bar.index) ", " (duration(bar.to_ms - bar.from_ms)) }
                                    }
                                }
                            }
                        }
                        (number_cell("Tasks", bars.len()))
                    }
                } }
            }
            p.axis { span { "0" } span { (duration(scale.to_ms - scale.from_ms)) } }
            @if stage.tasks.len() > BARS_MAX { p.note { "The first " (count(BARS_MAX as u64)) " tasks are drawn." } }
        }
    }
}

fn tone(state: TaskState) -> &'static str {
    match state {
        TaskState::Succeeded => "good",
        TaskState::Failed => "bad",
        _ => "run",
    }
}

fn form(found: &Found, job: &JobProgress, stage: &StageProgress, shown: &Shown) -> Html {
    html! {
        h2.later { "Tasks " span.count { (count(stage.tasks.len() as u64)) } }
        form.filter method="get" action=(stage_path(&found.app, job.id, stage.id)) {
            label { "State "
                select name="state" {
                    option value="" { "all" }
                    @for (_, state) in STATES { option value=(state) selected[shown.state == state] { (state) } }
                }
            }
            label { "Order "
                select name="sort" {
                    @for (sort, value, name) in Sort::ALL { option value=(value) selected[shown.sort == sort] { (name) } }
                }
            }
            button type="submit" { "Show" }
        }
    }
}

fn tasks(view: &View, found: &Found, job: &JobProgress, stage: &StageProgress, shown: &Shown) -> Html {
    let wanted = STATES.iter().find(|(_, name)| *name == shown.state).map(|(state, _)| *state);
    let mut tasks: Vec<&TaskProgress> =
        stage.tasks.iter().filter(|task| wanted.is_none_or(|state| task.state() == state)).collect();
    let time = |task: &TaskProgress| task_ms(task, found.now_ms).unwrap_or(0);
    match shown.sort {
        Sort::Index => {}
        Sort::Duration => tasks.sort_by_key(|task| std::cmp::Reverse(time(task))),
        Sort::Bytes => tasks.sort_by_key(|task| std::cmp::Reverse(task.bytes)),
    }
    let (on_page, at) = on_page(&tasks, shown.page, TASKS_PER_PAGE);
    let link = |page: usize| {
        let at = stage_path(&found.app, job.id, stage.id);
        format!(
            "{at}?state={}&sort={}&page={page}",
            wanted.map_or("", |_| shown.state.as_str()),
            shown.sort.as_str()
        )
    };
    html! {
        table.tasks {
            (head("Tasks", &["Task", "State", "Executor", "Host", "#Attempts", "#Rows", "#Bytes", "#Spilled", "#Duration"]))
            tbody { @for task in on_page { (task_row(view, found, job, stage, task)) } }
        }
        @if tasks.is_empty() { p.note { "None is like that." } }
        (pager(at, TASKS_PER_PAGE, tasks.len(), "tasks", link))
        @if stage.task_count as usize > stage.tasks.len() {
            p.note { "The driver has told of the first " (count(stage.tasks.len() as u64)) " of " (count(stage.task_count.into())) " tasks." }
        }
    }
}

fn task_row(
    view: &View,
    found: &Found,
    job: &JobProgress,
    stage: &StageProgress,
    task: &TaskProgress,
) -> Html {
    let placed = task.state() != TaskState::Pending;
    html! {
        tr id=(format!("task-{}", task.index)) {
            (cell("Task", html! { a href=(task_path(found, job, stage, task.index)) { (task.index) } }))
            (cell("State", task_state(task.state())))
            (cell("Executor", html! { @if placed { (task.executor) } @else { "–" } }))
            (cell("Host", html! { @if placed { (executor_host(view, &found.app, task.executor).unwrap_or_default()) } }))
            (number_cell("Attempts", task.attempts.max(u32::from(placed))))
            (number_cell("Rows", rows(task)))
            (number_cell("Bytes", size(task)))
            (number_cell("Spilled", html! { @if task.spilled_bytes > 0 { span.warn { (bytes(task.spilled_bytes)) } } @else { "–" } }))
            (number_cell("Duration", took(task.started_ms, task.ended_ms, running(found, task), found.now_ms)))
        }
    }
}

pub fn running(found: &Found, task: &TaskProgress) -> bool {
    task.state() == TaskState::Running && found.live() == Live::Often
}

pub fn rows(task: &TaskProgress) -> String {
    if task.rows == 0 { "–".into() } else { count(task.rows) }
}

pub fn size(task: &TaskProgress) -> String {
    if task.bytes == 0 { "–".into() } else { bytes(task.bytes) }
}

fn task_path(found: &Found, job: &JobProgress, stage: &StageProgress, index: u32) -> String {
    format!("{}/task/{index}", stage_path(&found.app, job.id, stage.id))
}
