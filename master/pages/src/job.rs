//! One job: its statement and plan, its stages as a graph, as bars in time and as a table.

use super::application::{job_path, stage_path, took};
use super::applications::job_progress;
use super::figures::gantt::{Scale, stage_span};
use super::format::{bytes, count, duration, plural};
use super::layout::{Live, Page, Section, cell, fact, head, number_cell, path, task_state};
use super::{Answer, Refusal, View, application_path, stage_graph, work};
use axum::extract::Path;
use firesteel_master_core::Application;
use firesteel_proto::progress::{stage_done, statement_number};
use firesteel_proto::v1::{JobProgress, Progress, StageProgress, TaskState};
use maud::{Html, html};
use std::sync::Arc;

const STAGES_SHOWN: usize = 1000;

/// A job that the reader has asked for, with all that leads to it.
pub struct Found {
    pub app: Arc<Application>,
    progress: Arc<Progress>,
    at: usize,
    /// What a driver that is gone last said still runs does not run any more.
    pub now_ms: u64,
}

impl Found {
    /// Or the answer to whoever asked. `rest`: what follows the application's id in the path.
    pub fn job(view: &View, id: &str, number: u64, rest: &str) -> Result<Self, Refusal> {
        let app = view.application(id, rest)?;
        let progress = view.progress(&app.id);
        let found = progress.and_then(|progress| {
            let at = progress.jobs.iter().position(|known| statement_number(known.id) == number)?;
            Some((progress, at))
        });
        match found {
            Some((progress, at)) => {
                let now_ms = app.ended_ms.unwrap_or(view.now_ms);
                Ok(Self { app, progress, at, now_ms })
            }
            None => Err(view.not_found(
                "No such statement",
                &html! {
                    p { "No driver has told this master about statement " (number) " of " a href=(application_path(&app.id)) { (app.id) } "." }
                    (view.role_notice())
                },
            )
            .into()),
        }
    }

    pub fn of(&self) -> Option<&JobProgress> {
        self.progress.jobs.get(self.at)
    }

    pub fn stage(&self, stage: u32) -> Option<&StageProgress> {
        self.of()?.stages.iter().find(|known| known.id == stage)
    }

    /// Whether it may still change.
    pub fn live(&self) -> Live {
        let running =
            self.of().is_some_and(|job| matches!(job.state(), TaskState::Running | TaskState::Pending));
        if running && !self.app.state.is_final() { Live::Often } else { Live::Seldom }
    }

    pub fn steps(&self) -> Vec<(String, String)> {
        vec![
            ("/apps".into(), "Applications".into()),
            (application_path(&self.app.id), self.app.spec.name.clone()),
        ]
    }
}

pub async fn page(view: View, Path((id, job)): Path<(String, u64)>) -> Answer {
    let found = Found::job(&view, &id, job, &format!("/statement/{job}"))?;
    let Some(job) = found.of() else { return Ok(view.not_found("No such statement", &html! {})) };
    let title = format!("Statement {} of {}", statement_number(job.id), found.app.spec.name);
    let page = Page::new(&title, Section::Applications, found.live())
        .part("head", &heading(&view, &found, job))
        .part("statement", &statement(job))
        .part("iterations", &iterations(job))
        .part("files", &files(job))
        .part("graph", &stage_graph::section(&found, job))
        .part("stages", &stages(&found, job))
        .part("memory", &super::memory::findings(&found, job))
        .part("operators", &work::operators(&found, job, &job.stages))
        .part("times", &times(&found, job));
    Ok(view.page(page))
}

fn heading(view: &View, found: &Found, job: &JobProgress) -> Html {
    html! {
        (path(&found.steps(), &format!("Statement {}", statement_number(job.id))))
        (view.role_notice())
        h1 {
            @if job.description.is_empty() { "Statement " (statement_number(job.id)) } @else { span.name { (short(&job.description, 70)) } }
            " " (task_state(job.state()))
        }
        dl.facts {
            (fact("Duration", took(job.started_ms, job.ended_ms, found.live() == Live::Often, found.now_ms)))
            @if let Some(rows) = job.written_rows { (fact("Rows written", count(rows))) }
            @else if job.rows > 0 { (fact("Rows", count(job.rows))) }
            @if !job.mode.is_empty() { div.wide { dt { "Mode" } dd { (job.mode) } } }
            @if !job.stages.is_empty() { div.wide { dt { "Progress" } dd { (job_progress(job, found.live() == Live::Often)) } } }
            @if job.restarts > 0 { div.wide { dt { "Started again" } dd {
                (plural(job.restarts.into(), "time")) @if !job.restart_cause.is_empty() { ": " (job.restart_cause) }
            } } }
        }
        @if !job.error.is_empty() { section.card.final.bad { h2 { "Why it failed" } pre { (job.error) } } }
    }
}

fn statement(job: &JobProgress) -> Html {
    let text = [&job.source_line, &job.statement]
        .into_iter()
        .find(|text| !text.is_empty())
        .unwrap_or(&job.description);
    html! {
        section {
            h2.hidden { "Text" }
            pre.sql tabindex="0" { (text) }
            @if !job.plan.is_empty() {
                details id="plan" { summary { "Plan" } pre.plan tabindex="0" { (job.plan) } }
            }
        }
    }
}

/// What it has read and changed of lake tables.
fn iterations(job: &JobProgress) -> Html {
    let Some(own) = &job.iterations else { return html! {} };
    let first = f64::from(own.done) + 1.0 - own.losses.len() as f64;
    let points: Vec<_> = own.losses.iter().enumerate().map(|(at, loss)| (first + at as f64, *loss)).collect();
    let place =
        |at: f64| if at.fract() == 0.0 { format!("iteration {}", at.max(0.0)) } else { String::new() };
    html! { section {
        h2 { "Iterations" }
        p.note { (plural(own.done.into(), "iteration")) ". The stages below are those of the latest pass over the data." }
        (crate::curve::curve(&crate::curve::Curve { title: "Loss", points: &points, place: &place, label: &firesteel_proto::progress::loss_text }))
    } }
}

fn files(job: &JobProgress) -> Html {
    let shown = |number: u64, applies: bool| if applies { count(number) } else { "–".to_owned() };
    html! { @if !job.files.is_empty() {
        section #files {
            h2 { "Files of lake tables" }
            table {
                (head("Files of lake tables", &["Table", "#Read", "#Skipped", "#Added", "#Removed", "#New version"]))
                tbody { @for files in &job.files {
                    @let (has_scanned, has_committed) = (files.read > 0 || files.skipped > 0, !files.version.is_empty());
                    tr {
                        (cell("Table", html! { span.name { (files.table) } }))
                        (number_cell("Read", shown(files.read, has_scanned)))
                        (number_cell("Skipped", shown(files.skipped, has_scanned)))
                        (number_cell("Added", shown(files.added, has_committed)))
                        (number_cell("Removed", shown(files.removed, has_committed)))
                        (number_cell("New version", if has_committed { files.version.as_str() } else { "–" }))
                    }
                } }
            }
        }
    } }
}

pub fn tone(stage: &StageProgress) -> &'static str {
    let any = |state| stage.tasks.iter().any(|task| task.state() == state);
    let (done, total) = stage_done(stage);
    match () {
        () if any(TaskState::Failed) => "bad",
        () if stage.running > 0 || any(TaskState::Running) => "run",
        () if total > 0 && done == total => "good",
        () => "quiet",
    }
}

pub fn short(text: &str, chars_max: usize) -> String {
    if text.chars().count() <= chars_max {
        return text.to_owned();
    }
    text.chars().take(chars_max - 1).chain(['…']).collect()
}

/// All tasks of a pipelined query last as long as the query, so a picture of their times says nothing.
pub fn is_pipelined(job: &JobProgress) -> bool {
    job.mode.starts_with("pipelined")
}

/// When each stage ran.
fn times(found: &Found, job: &JobProgress) -> Html {
    if is_pipelined(job) {
        return html! {};
    }
    let spans: Vec<_> = job
        .stages
        .iter()
        .filter_map(|stage| Some((stage, stage_span(stage, found.now_ms)?)))
        .take(STAGES_SHOWN)
        .collect();
    let Some(scale) = Scale::over(spans.iter().map(|(_, span)| *span)) else { return html! {} };
    html! {
        section {
            h2 { "When they ran" }
            table.gantt {
                (head("When the stages ran", &["Stage", "From the first task's start to the last one's end", "#Took"]))
                tbody {
                    @for (stage, (from, to)) in &spans {
                        @let (start, width) = scale.place(*from, *to);
                        tr {
                            th scope="row" { a href=(stage_path(&found.app, job.id, stage.id)) { "Stage " (stage.id) } }
                            td.line {
                                svg.lanes viewBox="0 0 100 10" height="14" preserveAspectRatio="none" role="img"
                                    aria-label=(format!("starts after {}, takes {}", duration(from - scale.from_ms), duration(to - from))) {
                                    rect.track width="100" height="10" {}
                                    rect.(tone(stage)) x=(format!("{start:.2}")) width=(format!("{width:.2}")) height="10" {
                                        title { (stage.description) }
                                    }
                                }
                            }
                            (number_cell("Took", duration(to - from)))
                        }
                    }
                }
            }
            p.axis { span { "0" } span { (duration(scale.to_ms - scale.from_ms)) } }
        }
    }
}

fn stages(found: &Found, job: &JobProgress) -> Html {
    html! {
        section {
            h2 { "Stages " span.count { (count(job.stages.len() as u64)) } }
            @if job.stages.is_empty() { p.note { "This statement needs no executor, or has not been planned yet." } }
            @else {
                table.stages {
                    (head("Stages", &["Stage", "Does", "Tasks", "Input", "Output", "#Computed", "#Waited", "#Duration"]))
                    tbody { @for stage in job.stages.iter().take(STAGES_SHOWN) { (stage_row(found, job, stage)) } }
                }
            }
        }
    }
}

fn stage_row(found: &Found, job: &JobProgress, stage: &StageProgress) -> Html {
    html! {
        tr id=(format!("stage-{}", stage.id)) {
            (cell("Stage", html! { a href=(stage_path(&found.app, job.id, stage.id)) { "Stage " (stage.id) } }))
            (cell("Does", html! {
                span.name { (stage.description) }
                @if !stage.inputs.is_empty() { div.note { "after " @for (n, input) in stage.inputs.iter().take(50).enumerate() {
                    @if n > 0 { ", " }
                    a href=(stage_path(&found.app, job.id, *input)) { "stage " (input) }
                } } }
            }))
            (cell("Tasks", work::stage_progress(stage)))
            (cell("Input", work::input(stage)))
            (cell("Output", match work::written_rows(job, stage) {
                Some(rows) => html! { div.used { (plural(rows, "row")) " written" } },
                None => output(stage),
            }))
            (number_cell("Computed", stage.work.as_ref().map_or("–".to_owned(), |work| duration(work.compute_ms))))
            (number_cell("Waited", stage.work.as_ref().map_or("–".to_owned(), |work| duration(work.waited_ms))))
            (number_cell("Duration", stage_duration(stage, found)))
        }
    }
}

/// What it left for later stages, and what did not fit into memory.
pub fn output(stage: &StageProgress) -> Html {
    html! {
        @if stage.output_bytes == 0 { "–" } @else {
            div.used { (bytes(stage.output_bytes)) } div.used { (plural(stage.output_rows, "row")) }
        }
        @if stage.spilled_bytes > 0 { div.used.warn { (bytes(stage.spilled_bytes)) " spilled" } }
    }
}

/// From its first task's start to its last one's end.
pub fn stage_duration(stage: &StageProgress, found: &Found) -> Html {
    match stage_span(stage, found.now_ms) {
        None => html! { "–" },
        Some((from, to)) => {
            let running = stage.running > 0 || stage.tasks.iter().any(|t| t.state() == TaskState::Running);
            took(from, if running { 0 } else { to }, running && found.live() == Live::Often, found.now_ms)
        }
    }
}

/// For the pages below a job.
pub fn job_step(found: &Found, job: &JobProgress) -> (String, String) {
    (job_path(&found.app, job.id), format!("Statement {}", statement_number(job.id)))
}
