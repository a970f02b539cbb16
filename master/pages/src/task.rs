//! One task: where it runs or ran, what it left, and every attempt at it.

use super::application::{executor_host, stage_path, took};
use super::format::{bytes, utc_time};
use super::job::{Found, job_step};
use super::layout::{Live, Page, Section, cell, fact, head, mark, number_cell, path, task_state};
use super::stage::{rows, running, size};
use super::{Answer, View, application_path};
use axum::extract::Path;
use firesteel_proto::v1::{AttemptProgress, TaskProgress, TaskState};
use maud::{Html, html};

pub async fn page(view: View, Path((id, job, stage, task)): Path<(String, u64, u32, u32)>) -> Answer {
    let found = Found::job(&view, &id, job, &format!("/statement/{job}/stage/{stage}/task/{task}"))?;
    let stage = found.stage(stage);
    let known = stage.and_then(|stage| stage.tasks.iter().find(|known| known.index == task));
    let (Some(job), Some(stage), Some(task)) = (found.of(), stage, known) else {
        let text = html! { p { "The driver has not told of such a task. Of very large stages it tells of the first tasks only." } };
        return Ok(view.not_found("No such task", &text));
    };
    let mut steps = found.steps();
    steps.push(job_step(&found, job));
    steps.push((stage_path(&found.app, job.id, stage.id), format!("Stage {}", stage.id)));
    let title = format!("Task {} of stage {}", task.index, stage.id);
    let heading = html! {
        (path(&steps, &format!("Task {}", task.index)))
        (view.role_notice())
        h1 { "Task " (task.index) " " (task_state(task.state())) span.sub { (stage.description) } }
    };
    let page = Page::new(&title, Section::Applications, found.live())
        .part("head", &heading)
        .part("facts", &facts(&view, &found, task))
        .part("attempts", &attempts(&view, &found, task));
    Ok(view.page(page))
}

fn moment_text(ms: u64) -> String {
    if ms == 0 { "–".to_owned() } else { utc_time(ms) }
}

fn facts(view: &View, found: &Found, task: &TaskProgress) -> Html {
    html! {
        dl.facts {
            (fact("Partition", task.index))
            @if task.state() != TaskState::Pending { (fact("Executor", executor(view, found, task.executor))) }
            (fact("Started", moment_text(task.started_ms)))
            (fact("Ended", moment_text(task.ended_ms)))
            (fact("Duration", took(task.started_ms, task.ended_ms, running(found, task), found.now_ms)))
            (fact("Rows", rows(task)))
            (fact("Bytes", size(task)))
            @if task.spilled_bytes > 0 { (fact("Spilled", html! { span.warn { (bytes(task.spilled_bytes)) } })) }
            (fact("Attempts", task.attempts.max((task.state() != TaskState::Pending).into())))
        }
    }
}

fn executor(view: &View, found: &Found, number: u32) -> Html {
    html! {
        a href=(format!("{}/log/executor-{number}", application_path(&found.app.id))) { "executor " (number) }
        @if let Some(host) = executor_host(view, &found.app, number) { " on " (host) }
    }
}

/// All of them, the oldest first; of a task that needed only one, that one.
fn attempts(view: &View, found: &Found, task: &TaskProgress) -> Html {
    let only = AttemptProgress {
        state: task.state,
        executor: task.executor,
        started_ms: task.started_ms,
        ended_ms: task.ended_ms,
        ..Default::default()
    };
    let chain = match task.chain.as_slice() {
        [] if task.state() == TaskState::Pending => &[][..],
        [] => std::slice::from_ref(&only),
        chain => chain,
    };
    html! {
        section {
            h2 { "Attempts" }
            @if chain.is_empty() { p.note { "It waits for what it reads, or for a place." } }
            @else {
                table {
                    (head("Attempts, the oldest first", &["Attempt", "State", "Executor", "Started", "#Duration", "Error"]))
                    tbody { @for (n, attempt) in chain.iter().enumerate() {
                        @let running = attempt.state() == TaskState::Running && found.live() == Live::Often;
                        tr {
                            (cell("Attempt", html! { (n + 1) @if attempt.is_speculative { " " (mark("wait", "»", "speculative")) } }))
                            (cell("State", task_state(attempt.state())))
                            (cell("Executor", executor(view, found, attempt.executor)))
                            (cell("Started", moment_text(attempt.started_ms)))
                            (number_cell("Duration", took(attempt.started_ms, attempt.ended_ms, running, found.now_ms)))
                            (cell("Error", html! { @if !attempt.error.is_empty() { pre.error { (attempt.error) } } }))
                        }
                    } }
                }
            }
        }
    }
}
