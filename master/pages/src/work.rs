//! What stages have read and computed, operator by operator.

use super::application::{stage_path, tasks_bar};
use super::format::{bytes, count, duration};
use super::job::Found;
use super::layout::{bar, cell, head, number_cell};
use firesteel_common::words::rounded;
use firesteel_proto::progress::{scanned, stage_done};
use firesteel_proto::v1::{JobProgress, StageProgress};
use maud::{Html, html};

const OPERATORS_SHOWN: usize = 500;
const DEPTH_SHOWN: u32 = 12;
/// The name of the operator that writes.
const WRITE: &str = "write";

/// How much of a stage is done, of 1000: by its rows where the driver tells them, else by its tasks.
pub fn permille(stage: &StageProgress) -> u64 {
    let (done, total) = stage_done(stage);
    (done * 1000 / total.max(1)).max(stage.work.as_ref().map_or(0, |work| work.permille.into())).min(1000)
}

pub fn stage_progress(stage: &StageProgress) -> Html {
    tasks_bar(std::iter::once(stage), Some(permille(stage)))
}

/// Of the stage that writes. What it hands on are commit messages.
pub fn written_rows(job: &JobProgress, stage: &StageProgress) -> Option<u64> {
    job.written_rows
        .filter(|_| stage.work.iter().flat_map(|work| &work.operators).any(|operator| operator.name == WRITE))
}

/// From tables and from other stages.
pub fn input(stage: &StageProgress) -> Html {
    let (scanned, received) =
        (scanned(&stage.work).texts(), stage.work.as_ref().map_or(0, |work| work.received_rows));
    html! {
        @for text in &scanned { div.used { (text) } }
        @if received > 0 { div.used { (rounded(received)) span.quiet { " from stages" } } } @else if scanned.is_empty() { "–" }
    }
}

/// The result's stage first, and each operator above its inputs.
pub fn operators(found: &Found, job: &JobProgress, stages: &[StageProgress]) -> Html {
    let all = stages.iter().rev().flat_map(|stage| {
        stage.work.iter().flat_map(|work| work.operators.iter().enumerate()).map(move |one| (stage, one))
    });
    let all: Vec<_> = all.collect();
    let whole_ms = all.iter().map(|(_, (_, operator))| operator.compute_ms).fold(0, u64::saturating_add);
    html! { @if !all.is_empty() {
        section #operators {
            h2 { "Operators" }
            table.operators {
                (head("Operators, each above its inputs", &["Stage", "Operator", "#Rows out", "#Computed", "Share of the time"]))
                tbody { @for (stage, (at, operator)) in all.iter().take(OPERATORS_SHOWN) { tr.first[*at == 0] {
                    (cell("Stage", html! { @if *at == 0 { a href=(stage_path(&found.app, job.id, stage.id)) { "Stage " (stage.id) } } }))
                    (cell("Operator", html! { div.operator {
                        @for _ in 0..operator.depth.min(DEPTH_SHOWN) { span.indent {} }
                        span {
                            strong { (operator.name) } " " span.quiet { (operator.details) }
                            @if operator.spilled_bytes > 0 { span.warn { " " (bytes(operator.spilled_bytes)) " spilled" } }
                        }
                    } }))
                    (number_cell("Rows out", count(job.written_rows.filter(|_| operator.name == WRITE).unwrap_or(operator.rows))))
                    (number_cell("Computed", duration(operator.compute_ms)))
                    (cell("Share", bar(operator.compute_ms, whole_ms, &format!("of {}", duration(whole_ms)))))
                } } }
            }
            @if all.len() > OPERATORS_SHOWN { p.note { "The first " (OPERATORS_SHOWN) " are shown; each stage's page has its own." } }
        }
    } }
}
