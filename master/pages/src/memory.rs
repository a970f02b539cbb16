//! What a job's page says of memory, spills and skew.

use super::application::stage_path;
use super::format::bytes;
use super::job::Found;
use firesteel_common::words::rounded;
use firesteel_proto::v1::{JobProgress, OperatorWork, StageProgress, StageWork};
use maud::{Html, html};

/// Less is not worth a line.
const HELD_BYTES_MIN: u64 = 1 << 20;
const SKEWED_ROWS_MIN: u64 = 100_000;
/// Times the average of the stage's other tasks.
const SKEW_FACTOR: u64 = 4;
const SKEWED_STAGES_SHOWN: usize = 5;

fn is_skewed(stage: &StageProgress, work: &StageWork) -> bool {
    let most = work.max_task_received_rows;
    let others = u64::from(stage.task_count).saturating_sub(1);
    let average = work.received_rows.saturating_sub(most).checked_div(others);

    // Before its end, some tasks have not begun.
    work.permille == 1000
        && most >= SKEWED_ROWS_MIN
        && average.is_some_and(|average| most / SKEW_FACTOR > average)
}

/// Whether one key explains much of the largest task.
fn has_hot_key(work: &StageWork) -> bool {
    !work.frequent_key.is_empty() && work.frequent_key_rows >= work.max_task_received_rows / 4
}

pub fn findings(found: &Found, job: &JobProgress) -> Html {
    let stages = || job.stages.iter().filter_map(|stage| Some((stage, stage.work.as_ref()?)));
    let operators = || stages().flat_map(|(stage, work)| work.operators.iter().map(move |one| (stage, one)));
    let greatest = |figure: fn(&OperatorWork) -> u64, least: u64| {
        operators().filter(|(_, one)| figure(one) >= least).max_by_key(|(_, one)| figure(one))
    };

    let held = greatest(|one| one.peak_memory_bytes, HELD_BYTES_MIN);
    let spilled = greatest(|one| one.spilled_bytes, 1);
    let all_spilled = operators().map(|(_, one)| one.spilled_bytes).fold(0, u64::saturating_add);
    let skewed: Vec<_> =
        stages().filter(|(stage, work)| is_skewed(stage, work)).take(SKEWED_STAGES_SHOWN).collect();
    let link = |stage: &StageProgress| html! { a href=(stage_path(&found.app, job.id, stage.id)) { "stage " (stage.id) } };

    html! {
        @if held.is_some() || spilled.is_some() || !skewed.is_empty() {
            section #memory {
                h2 { "Memory and skew" }
                @if let Some((stage, one)) = held {
                    p { "The " strong { (one.name) } " of " (link(stage)) " held most: " (bytes(one.peak_memory_bytes)) " in one task." }
                }
                @if let Some((stage, one)) = spilled {
                    p {
                        span.warn { (bytes(all_spilled)) " spilled" } " to disk, most of it by the " strong { (one.name) } " of " (link(stage))
                        ". More " code { "--executor-memory" } " saves that time."
                    }
                }
                @for (stage, work) in &skewed {
                    p {
                        span.warn { "Skew" } " in " (link(stage)) ": one task received " (rounded(work.max_task_received_rows))
                        " of " (rounded(work.received_rows)) " rows. "
                        @if has_hot_key(work) { "About " (rounded(work.frequent_key_rows)) " have the key " code { (work.frequent_key) } "." }
                        @else { "Look for a frequent key, or many NULLs." }
                    }
                }
            }
        }
    }
}
