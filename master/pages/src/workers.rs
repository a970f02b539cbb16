//! The workers, and each of them.

use super::application::{executor_row, memory};
use super::format::{count, duration, moment};
use super::layout::{
    Live, Page, Section, application_link, bar, cell, fact, head, mark, memory_used_of, number_cell, on_page,
    pager, path, used_of, worker_status,
};
use super::{View, application_path};
use axum::extract::{Path, Query};
use axum::response::Response;
use firesteel_common::{ExecutorId, ExecutorState, ProcessId, WorkerId};
use firesteel_master_core::{Process, Worker, shuffle_workers};
use firesteel_master_node::access::Access;
use maud::{Html, html};
use serde::Deserialize;
use std::sync::Arc;

const PER_PAGE: usize = 200;
const LOST_SHOWN: usize = 50;

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Shown {
    page: usize,
}

pub async fn list_page(view: View, Query(shown): Query<Shown>) -> Response {
    let all = sorted(&view);
    let (workers, at) = on_page(&all, shown.page, PER_PAGE);
    let body = html! {
        @if all.is_empty() { p.note { "No worker has registered yet. The " a href="/" { "overview" } " says how to start one." } }
        @else { (table(&view, workers)) }
        (pager(at, PER_PAGE, all.len(), "workers", |page| format!("/workers?page={page}")))
    };
    let page = Page::new("Workers", Section::Workers, going(&view))
        .part("head", &html! { h1 { "Workers" } (view.role_notice()) })
        .part("workers", &body);
    view.page(page)
}

fn going(view: &View) -> Live {
    if view.published.state.active().next().is_some() { Live::Often } else { Live::Seldom }
}

/// Those that are there first, then the newest of those that are gone.
fn sorted(view: &View) -> Vec<&Arc<Worker>> {
    let mut workers: Vec<_> = view.published.state.workers().collect();
    workers.sort_by_key(|w| (!w.is_alive(), std::cmp::Reverse(w.status_changed_ms), w.id.clone()));
    workers
}

/// For the overview: the first of them.
pub fn section(view: &View, shown: usize) -> Html {
    let all = sorted(view);
    html! {
        @if !all.is_empty() {
            section {
                h2 { "Workers " span.count { (count(all.len() as u64)) } }
                (table(view, all.get(..shown).unwrap_or(&all)))
                @if all.len() > shown { p.note { a href="/workers" { "All " (count(all.len() as u64)) " workers" } } }
            }
        }
    }
}

fn table(view: &View, workers: &[&Arc<Worker>]) -> Html {
    html! {
        table {
            (head("Workers", &["Worker", "Host", "State", "Cores", "Memory", "Sandbox", "#Last heartbeat"]))
            tbody { @for worker in workers { (row(view, worker)) } }
        }
    }
}

fn row(view: &View, worker: &Worker) -> Html {
    let capacity = worker.capacity;
    html! {
        tr.gone[!worker.is_alive()] id=(worker.id) {
            (cell("Worker", html! { a href=(format!("/worker/{}", worker.id)) { code { (worker.id) } } }))
            (cell("Host", html! { (worker.host) ":" (worker.port) @if !worker.equipment.is_empty() { div.quiet { (equipment(worker)) } } }))
            (cell("State", state(view, worker)))
            (cell("Cores", used_of(worker.used.cores.into(), capacity.cores.into())))
            (cell("Memory", memory_used_of(worker.used.memory_mib, capacity.memory_mib)))
            (cell("Sandbox", sandbox_word(view, &worker.id)))
            (number_cell("Last heartbeat", heartbeat(view, worker)))
        }
    }
}

fn equipment(worker: &Worker) -> String {
    firesteel_proto::v1::Equipment::from(&worker.equipment).in_words()
}

fn state(view: &View, worker: &Worker) -> Html {
    html! {
        (worker_status(worker.status))
        @if worker.is_alive() && worker.draining { " " (mark("warn", "◐", "draining")) }
        @if worker.is_alive() && worker.is_disk_full { " " (mark("bad", "✕", "disk full")) }
        @if worker.is_alive() && worker.exclusions_at(view.now_ms).next().is_some() { " " (mark("warn", "!", "excluded")) }
    }
}

fn heartbeat(view: &View, worker: &Worker) -> Html {
    let signs = view.soft.worker(&worker.id).filter(|signs| signs.incarnation == worker.incarnation);
    html! {
        @if let Some(signs) = signs {
            @let age = view.now.saturating_duration_since(signs.last_heartbeat).as_millis() as u64;
            (moment(view.now_ms.saturating_sub(age), view.now_ms))
        }
        @else if worker.is_alive() { span.quiet { "none yet" } }
        @else { "left " (moment(worker.status_changed_ms, view.now_ms)) }
    }
}

/// One word. Without any isolation it stands out.
fn sandbox_word(view: &View, id: &WorkerId) -> Html {
    html! {
        @match view.soft.sandbox(id) {
            None => span.quiet { "not told" },
            Some(sandbox) if sandbox.axes.is_empty() => strong { "✖ none" },
            Some(sandbox) => (sandbox.label),
        }
    }
}

pub async fn page(view: View, Path(id): Path<String>) -> Response {
    let Some(worker) = find(&view, &id) else {
        return view
            .not_found("No such worker", &html! { p { "The cluster does not remember such a worker." } });
    };
    let page = Page::new(worker.id.as_str(), Section::Workers, going(&view))
        .part("head", &heading(&view, &worker))
        .part("facts", &facts(&view, &worker))
        .part("processes", &processes(&view, &worker))
        .part("lost", &lost(&view, &worker))
        .part("sandbox", &sandbox(&view, &worker))
        .part("outputs", &map_outputs(&view, &worker));
    view.page(page)
}

pub fn find(view: &View, id: &str) -> Option<Arc<Worker>> {
    view.published.state.worker(&id.parse().ok()?).cloned()
}

fn heading(view: &View, worker: &Worker) -> Html {
    let at = format!("/worker/{}", worker.id);
    html! {
        (path(&[("/workers".into(), "Workers".into())], worker.id.as_str()))
        (view.role_notice())
        h1 { span.name { (worker.host) } " " (state(view, worker)) }
        p.actions {
            @if worker.is_alive() && view.may(Access::Admin) {
                @if worker.draining { a.button href=(format!("{at}/undrain")) { "Take work again …" } }
                @else { a.button.danger href=(format!("{at}/drain")) { "Drain …" } }
            }
            @if worker.ui_url.starts_with("http://") || worker.ui_url.starts_with("https://") {
                a.button href=(worker.ui_url) rel="noreferrer" { "Its own page" }
            }
        }
    }
}

fn facts(view: &View, worker: &Worker) -> Html {
    let signs = view.soft.worker(&worker.id).filter(|signs| signs.incarnation == worker.incarnation);
    html! {
        dl.facts {
            (fact("Cores", used_of(worker.used.cores.into(), worker.capacity.cores.into())))
            (fact("Memory", memory_used_of(worker.used.memory_mib, worker.capacity.memory_mib)))
            @if let Some(signs) = signs.filter(|signs| signs.attached) {
                (fact("Machine", html! {
                    (format!("{:.0} % of the CPU", signs.usage.cpu_percent)) ", " (memory(signs.usage.memory_used_mib)) " of memory in use"
                    (bar(signs.usage.cpu_percent.clamp(0.0, 100.0) as u64, 100, "CPU of the machine"))
                }))
            }
            @if let Some(disk) = view.soft.worker_disk(&worker.id) { (fact("Disk", disk.to_string())) }
            @for (application, exclusion) in worker.exclusions_at(view.now_ms) {
                (fact("Excluded", html! {
                    "by " a href=(format!("/app/{application}")) { (application) } ": " (exclusion.reason.in_words()) "; " (exclusion.reason.hint())
                }))
            }
            (fact("Last heartbeat", heartbeat(view, worker)))
            (fact("Address", html! { code { (worker.host) ":" (worker.port) } }))
            (fact("Registered", moment(worker.registered_ms, view.now_ms)))
            @if !worker.is_alive() { (fact("Gone", moment(worker.status_changed_ms, view.now_ms))) }
            @if !worker.equipment.is_empty() { (fact("Labels and resources", equipment(worker))) }
            (fact("Version", worker.version.clone()))
            (fact("Draining", match (worker.draining, worker.live.len()) {
                (false, _) => "no".to_owned(),
                (true, 0) => "yes, nothing runs here any more".to_owned(),
                (true, n) => format!("yes, {n} still run"),
            }))
        }
    }
}

fn processes(view: &View, worker: &Worker) -> Html {
    let state = &view.published.state;
    let live: Vec<_> = worker
        .live
        .iter()
        .filter_map(|id| Some((id, state.process(id)?, state.application(id.application())?)))
        .collect();
    let drivers: Vec<_> = live.iter().filter(|(id, ..)| matches!(id, ProcessId::Driver { .. })).collect();
    html! {
        section {
            h2 { "Running here " span.count { (live.len()) } }
            @if live.is_empty() { p.note { "Nothing." } }
            @if !drivers.is_empty() {
                table {
                    (head("Drivers and programs", &["Application", "Process", "State", "#Memory", "#CPU time", "Log"]))
                    tbody { @for (id, process, app) in &drivers {
                        @let usage = view.soft.process_usage(&worker.id, id);
                        tr {
                            (cell("Application", application_link(app.id.as_str(), &app.spec.name)))
                            (cell("Process", id.name()))
                            (cell("State", super::layout::executor_state(process.state)))
                            (number_cell("Memory", memory(process.resources.memory_mib)))
                            (number_cell("CPU time", usage.map_or("–".to_owned(), |usage| duration(usage.cpu_ms))))
                            (cell("Log", html! { a href=(format!("{}/log/{}", application_path(&app.id), id.name())) { "log" } }))
                        }
                    } }
                }
            }
            @if live.len() > drivers.len() {
                table {
                    (head("Executors", &["Application", "Executor", "State", "Worker", "#Cores", "#Memory", "#Used", "#CPU time", "#Ran", "Message", "Log"]))
                    tbody { @for (id, process, app) in &live {
                        @if let ProcessId::Executor(executor) = id { (executor_row(view, app, executor.number, process, true)) }
                    } }
                }
            }
        }
    }
}

/// What ended because this worker was gone.
fn lost(view: &View, worker: &Worker) -> Html {
    let here = |process: &Process| process.worker == worker.id && process.state == ExecutorState::Lost;
    let mut lost = Vec::new();
    for app in view.published.state.applications() {
        for (attempt, process) in app.drivers.iter().filter(|(_, process)| here(process)) {
            let id = ProcessId::Driver { application: app.id.clone(), attempt: *attempt };
            lost.push((process.ended_ms.unwrap_or(0), id));
        }
        for (number, process) in app.executors.iter().filter(|(_, process)| here(process)) {
            let id = ProcessId::Executor(ExecutorId { application: app.id.clone(), number: *number });
            lost.push((process.ended_ms.unwrap_or(0), id));
        }
    }
    lost.sort();
    html! {
        @if !lost.is_empty() {
            section {
                h2 { "Lost here " span.count { (lost.len()) } }
                ul.plain { @for (when, id) in lost.iter().rev().take(LOST_SHOWN) { li {
                    a href=(application_path(id.application())) { code { (id.application()) } } " " (id.name()) ", " (moment(*when, view.now_ms))
                } } }
            }
        }
    }
}

fn sandbox(view: &View, worker: &Worker) -> Html {
    html! {
        section {
            h2 { "Sandbox" }
            @match view.soft.sandbox(&worker.id) {
                None => p.note { "The worker has not told this master how it isolates what it runs." },
                Some(sandbox) if sandbox.axes.is_empty() => p.notice.bad { "✖ Nothing isolates what runs there: its operator has switched the sandbox off." },
                Some(sandbox) => {
                    p { "In one word: " strong { (sandbox.label) } }
                    table {
                        (head("What isolates processes on this worker", &["Axis", "State", "By what, and what is missing"]))
                        tbody { @for axis in &sandbox.axes { tr {
                            (cell("Axis", html! { (axis.axis) }))
                            (cell("State", match axis.state.as_str() {
                                "ENFORCED" | "WEIGHTED" => mark("good", "✓", &axis.state.to_lowercase()),
                                "OFF" => mark("bad", "✕", "off"),
                                other => mark("wait", "◐", &other.to_lowercase()),
                            }))
                            (cell("Reason", html! { span.message { (axis.reason) } }))
                        } } }
                    }
                }
            }
        }
    }
}

fn map_outputs(view: &View, worker: &Worker) -> Html {
    let tenants: Vec<_> =
        view.published.state.active().filter(|app| shuffle_workers(app).contains(&worker.id)).collect();
    if tenants.is_empty() {
        return html! {};
    }
    html! {
        section {
            h2 { "Keeps map outputs of" }
            ul.plain { @for app in tenants { li { (application_link(app.id.as_str(), &app.spec.name)) } } }
        }
    }
}
