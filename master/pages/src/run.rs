//! Pictures of a whole application: the tasks of its staged queries by executor, its processor time and memory, its cached tables.

use super::View;
use super::application::{executor_host, job_path, worker_link};
use super::curve::{Curve, curve};
use super::figures::gantt::{Scale, lanes};
use super::format::{bytes, count, decimal, duration};
use super::job::is_pipelined;
use super::layout::{cell, head, number_cell};
use firesteel_master_core::Application;
use firesteel_master_node::consumption::{Consumption, Sample};
use firesteel_proto::progress::statement_number;
use firesteel_proto::v1::{Progress, TaskState};
use maud::{Html, html};
use std::collections::{BTreeMap, BTreeSet};

/// Of more, the longest are drawn: the others would be too thin to see.
const BARS_MAX: usize = 2000;
const EXECUTORS_MAX: usize = 64;
/// Statements take these colours in turn.
const COLOURS: u32 = 6;
const NAMED_MAX: usize = 12;

pub fn tasks(view: &View, app: &Application, progress: &Progress) -> Html {
    let now_ms = app.ended_ms.unwrap_or(view.now_ms);
    let mut bars = Vec::new();
    for (job, stage) in progress
        .jobs
        .iter()
        .filter(|job| !is_pipelined(job))
        .flat_map(|job| job.stages.iter().map(move |stage| (job.id, stage)))
    {
        for task in stage.tasks.iter().filter(|task| task.started_ms > 0) {
            let to_ms = if task.ended_ms == 0 { now_ms } else { task.ended_ms };
            bars.push(((task.started_ms, to_ms.max(task.started_ms)), job, stage, task));
        }
    }
    let Some(scale) = Scale::over(bars.iter().map(|(span, ..)| *span)) else { return html! {} };
    let all = bars.len();
    if all > BARS_MAX {
        bars.sort_by_key(|((from, to), ..)| std::cmp::Reverse(to - from));
        bars.truncate(BARS_MAX);
    }
    let jobs: BTreeSet<u32> = bars.iter().map(|(_, job, ..)| *job).collect();
    let mut executors: BTreeMap<u32, Vec<_>> = BTreeMap::new();
    bars.into_iter().for_each(|bar| executors.entry(bar.3.executor).or_default().push(bar));
    html! {
        section #task-stream {
            h2 { "Tasks over time " span.count { (count(all as u64)) } }
            div.card {
                div.stream { @for (executor, bars) in executors.iter().take(EXECUTORS_MAX) {
                    @let (lane_of, lines) = lanes(&bars.iter().map(|(span, ..)| *span).collect::<Vec<_>>());
                    span title=[executor_host(view, app, *executor)] { "Executor " (executor) }
                    svg.lanes viewBox=(format!("0 0 100 {}", lines * 10)) height=((lines * 10).clamp(16, 80)) preserveAspectRatio="none" role="img"
                        aria-label=(format!("{} tasks, {lines} at a time", bars.len())) {
                        rect.track width="100" height=(lines * 10) {}
                        @for (((from, to), job, stage, task), lane) in bars.iter().zip(lane_of) {
                            @let (start, width) = scale.place(*from, *to);
                            rect.(if task.state() == TaskState::Failed { "bad".to_owned() } else { colour(*job) })
                                x=(format!("{start:.2}")) y=(lane * 10 + 1) width=(format!("{width:.2}")) height="8" {
                                title { "statement " (statement_number(*job)) ", " (stage.description) ", task " (task.index) ": " (duration(to - from)) }
                            }
                        }
                    }
                } p.axis { span { "0" } span { (duration(scale.to_ms - scale.from_ms)) } } }
                @if jobs.len() <= NAMED_MAX { p.facts-line { @for job in jobs {
                    span { span.(colour(job)) aria-hidden="true" { "■ " } a href=(job_path(app, job)) { "Statement " (statement_number(job)) } }
                } } }
                @if progress.jobs.iter().any(is_pipelined) { p.note { "Pipelined statements are left out: all their tasks run at once." } }
                @if all > BARS_MAX || executors.len() > EXECUTORS_MAX {
                    p.note { "At most the longest " (count(BARS_MAX as u64)) " tasks, on the first " (EXECUTORS_MAX) " executors, are drawn." }
                }
            }
        }
    }
}

fn colour(job: u32) -> String {
    format!("c{}", job % COLOURS)
}

pub fn load(taken: &Consumption) -> Html {
    let [first, _, _, ..] = taken.samples.as_slice() else { return html! {} };
    let points = |of: fn(&Sample) -> u64| {
        taken.samples.iter().map(|sample| (sample.at_ms as f64, of(sample) as f64)).collect::<Vec<_>>()
    };
    let place = &|at_ms: f64| duration((at_ms as u64).saturating_sub(first.at_ms));
    html! {
        section #load {
            h2 { "CPU and memory" }
            div.pair {
                (curve(&Curve { title: "Cores at work", points: &points(|one| one.millicores), place, label: &|value| decimal(value / 1000.0) }))
                (curve(&Curve { title: "Memory in use", points: &points(|one| one.memory_bytes), place, label: &|value| bytes(value as u64) }))
            }
        }
    }
}

pub fn cached(view: &View, app: &Application, progress: &Progress) -> Html {
    html! { @if !progress.cached.is_empty() && !app.state.is_final() {
        section #cached {
            h2 { "Cached tables " span.count { (progress.cached.len()) } }
            table {
                (head("Cached tables", &["Table", "#Rows", "#Size", "#Partitions", "On workers"]))
                tbody { @for table in &progress.cached { tr {
                    (cell("Table", html! { code.value { (table.name) } }))
                    (number_cell("Rows", count(table.rows)))
                    (number_cell("Size", bytes(table.bytes.values().copied().fold(0, u64::saturating_add))))
                    (number_cell("Partitions", table.partitions))
                    (cell("On workers", html! { @for (worker, size) in table.bytes.iter().take(EXECUTORS_MAX) {
                        @if let Ok(worker) = worker.parse() { div { (worker_link(&view.published.state, &worker)) " " span.quiet { (bytes(*size)) } } }
                    } }))
                } } }
            }
        }
    } }
}
