//! One application: its state and why, its jobs, its executors, what it has cost, how it was submitted.

use super::figures::allocation::peak_cores;
use super::figures::submit_command::submit_command;
use super::figures::timeline;
use super::format::{bytes, cost, count, decimal, duration, moment, plural, running_for};
use super::layout::{
    Live, Page, Section, application_link, application_state, cell, command, executor_state, fact, head,
    number_cell, on_page, pager, parts_bar, path, task_state,
};
use super::{Answer, View, application_path, applications, events, run};
use axum::extract::{Path, Query};
use firesteel_common::{ApplicationState, DeployMode, ExecutorId, MemorySize, ProcessId, WorkerId};
use firesteel_master_core::{Application, ClusterState, Obstacle, Process, spent};
use firesteel_master_node::access::Access;
use firesteel_master_node::status::shown_spec;
use firesteel_proto::progress::{stage_done, statement_number};
use firesteel_proto::v1::{JobProgress, ProcessUsage, StageProgress, TaskState};
use maud::{Html, html};
use serde::Deserialize;

/// Ended executors that are shown beside the live ones.
const ENDED_EXECUTORS_SHOWN: usize = 50;
const EVENTS_SHOWN: usize = 200;
const JOBS_PER_PAGE: usize = 200;

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Asked {
    /// The page of the statements, from 0; without it the one with the last that has begun.
    jobs: Option<usize>,
}

pub async fn page(view: View, Path(id): Path<String>, Query(asked): Query<Asked>) -> Answer {
    let app = view.application(&id, "")?;
    let live = if app.state.is_final() { Live::Seldom } else { Live::Often };
    let progress = view.progress(&app.id).unwrap_or_default();
    let last_run = super::last_run::section(&view, &app);
    let page = Page::new(&app.spec.name, Section::Applications, live)
        .part("head", &heading(&view, &app))
        .part("why", &why(&view, &app))
        .part("facts", &facts(&view, &app))
        .part(
            "streams",
            &super::streams::query::table(
                &progress.streams.iter().map(|stream| (&*app, stream)).collect::<Vec<_>>(),
            ),
        )
        .part("tabs", &tabs(last_run.is_some()))
        .part("jobs", &jobs(&view, &app, asked.jobs))
        .part("load", &run::load(&view.consumption(&app)))
        .part("tasks", &run::tasks(&view, &app, &progress))
        .part("cached", &run::cached(&view, &app, &progress))
        .part("executors", &executors(&view, &app))
        .part("last", &last_run.unwrap_or_default())
        .part("bill", &costs(&view, &app))
        .part("submission", &submission(&view, &app))
        .part("events", &timeline_of(&view, &app));
    Ok(view.page(page))
}

/// The style sheet shows the parts that the address names, so tabs need no script and all parts stay up to date.
fn tabs(has_last_run: bool) -> Html {
    const TABS: [(&str, &str); 6] = [
        ("jobs", "Statements"),
        ("executors", "Executors"),
        ("last", "Beside the last run"),
        ("bill", "Bill"),
        ("submission", "Submission"),
        ("events", "Events"),
    ];
    let shown = TABS.into_iter().filter(|(part, _)| has_last_run || *part != "last");
    html! { nav.tabs.panels aria-label="Parts of this page" { @for (part, name) in shown { a href=(format!("#part-{part}")) { (name) } } } }
}

fn heading(view: &View, app: &Application) -> Html {
    let at = application_path(&app.id);
    html! {
        (path(&[("/apps".into(), "Applications".into())], &app.spec.name))
        (view.role_notice())
        h1 { span.name { (app.spec.name) } " " (application_state(app.state)) " " code.sub { (app.id) } }
        @if view.owns(app) { div.actions {
            @if app.is_cluster_mode() && let Some((attempt, _)) = app.driver() {
                @let log = format!("{at}/log/driver-{attempt}");
                a.button href=(format!("/sql/{}", app.id)) { "Result" }
                a.button href=(format!("{log}?stream=stderr")) { @if app.spec.kind.needs_executors() { "Driver log" } @else { "Program log" } }
            }
            @if app.state == ApplicationState::Waiting && view.may(Access::Operate) && view.published.leader {
                @let act = if app.is_held() { "resume" } else { "hold" };
                form method="post" action=(format!("{at}/{act}")) {
                    button.button type="submit" { @if app.is_held() { "Resume" } @else { "Hold" } }
                }
            }
            @if !app.state.is_final() && view.may(Access::Operate) { a.button.danger href=(format!("{at}/kill")) { "Kill …" } }
        } }
    }
}

/// The text above the list counts all workers.
const OBSTACLES_SHOWN: usize = 200;

fn why(view: &View, app: &Application) -> Html {
    let explanation = view.why().explain(&app.id).filter(|_| !app.state.is_final());
    html! {
        @if let Some(why) = explanation {
            section.card.why-panel {
                h2 { "Why it waits" }
                p { (why.text) }
                @if !why.workers.is_empty() {
                    details id="why-workers" {
                        summary { "Worker by worker" }
                        ul.plain { @for (worker, obstacle) in why.workers.iter().take(OBSTACLES_SHOWN) {
                            li { a href=(format!("/worker/{worker}")) { (worker) } ": " (obstacle_text(obstacle)) }
                        } }
                    }
                }
            }
        }
        @if !app.message.is_empty() {
            section.card.final.bad[app.state == ApplicationState::Failed] {
                h2 { "How it ended" } pre { (app.message) }
            }
        }
    }
}

fn obstacle_text(obstacle: &Obstacle) -> String {
    match obstacle {
        Obstacle::TooSmall { .. } => "too small, even when idle".to_owned(),
        Obstacle::LacksCores { free } => format!("lacks cores: {free} free"),
        Obstacle::LacksMemory { free_mib } => format!("lacks memory: {} free", memory(*free_mib)),
        Obstacle::Draining => "is being drained".to_owned(),
        Obstacle::Excluded(reason) => format!("excluded: {}", reason.in_words()),
        Obstacle::DiskFull => "has a full disk".to_owned(),
        Obstacle::CannotLaunch { why } => format!("avoided: the last process there {why}"),
        Obstacle::LacksPython => "has no Python with PySpark 4".to_owned(),
        Obstacle::LacksIsolation => "does not isolate as the application demands".to_owned(),
        Obstacle::TooFewAtOnce => "no room for all executors that start at the same time".to_owned(),
        Obstacle::NoRoomForDriver => "no room for the driver at the same time".to_owned(),
        Obstacle::HeldFor(other) => format!("held for {other}, which comes first"),
        Obstacle::LacksLabels => "lacks the labels".to_owned(),
        Obstacle::LacksResource(name) => format!("has too little of {name} free"),
        Obstacle::KeptApart(other) => format!("runs {other}, which it stays apart from"),
        Obstacle::HasEnough => "has as many of its executors as one worker may".to_owned(),
        Obstacle::Held => "the application is held, or not yet due".to_owned(),
        Obstacle::Limited => "has room, but the queue is at its limit".to_owned(),
        Obstacle::Fits => "fits".to_owned(),
    }
}

fn facts(view: &View, app: &Application) -> Html {
    let spec = &app.spec;
    let held = app.held();
    let live = app.live_executors().count();
    html! {
        dl.facts {
            (fact("User", html! { span.name { (spec.user) } }))
            @if !app.queue.is_empty() { (fact("Queue", html! { a href="/queues" { (app.queue) } })) }
            @if spec.kind.uses_spark_connect() {
                (fact("Engine", html! { @if spec.runs_on_spark() { "Apache Spark" } @else { "Firesteel" } }))
            }
            @match spec.program() {
                Some(_) if spec.kind.is_interactive() && spec.kind.is_jar() => (fact("Shell", html! { code { (spec.resource) } })),
                Some(_) if spec.kind.is_interactive() => (fact("PySpark session", html! { code { (spec.resource) } })),
                Some(program) => (fact(if spec.kind.is_pyspark() { "PySpark script" } else if spec.kind.is_jar() { "Jar" } else { "Program" }, html! { code { (program.name) } })),
                None => (fact("Script", html! { code { (spec.resource) } })),
            }
            @if let Some(code) = app.exit_code() { (fact("Exit code", code)) }
            (fact("Mode", match spec.deploy_mode { DeployMode::Client => "client", DeployMode::Cluster => "cluster" }))
            (fact("Submitted", moment(app.submitted_ms, view.now_ms)))
            @if let Some(started) = app.started_ms { (fact("Waited", duration(started.saturating_sub(app.submitted_ms)))) }
            @match app.ended_ms {
                Some(ended) => {
                    (fact("Ended", moment(ended, view.now_ms)))
                    (fact("Duration", duration(ended.saturating_sub(app.submitted_ms))))
                }
                None => (fact("Duration", running_for(app.submitted_ms, view.now_ms))),
            }
            (fact("Executors", html! { (live) " of " (app.executor_target()) }))
            @if app.executor_target() > 0 { (fact("Per executor", spec.executor.to_string())) }
            @if !app.state.is_final() {
                (fact("Holds", html! { (held.cores) @if held.cores == 1 { " core, " } @else { " cores, " } (memory(held.memory_mib)) }))
            }
            @if let Some((attempt, driver)) = app.driver() {
                @let id = ProcessId::Driver { application: app.id.clone(), attempt };
                div.wide { dt { @if spec.kind.reports_result() { "Driver" } @else { "Process" } } dd {
                    (executor_state(driver.state)) " on " (worker_link(&view.published.state, &driver.worker))
                    @if attempt > 0 { ", attempt " (attempt + 1) }
                    @if let Some(usage) = view.usage(app, &id) {
                        p.why { (memory_used(Some(&usage))) ", " (duration(usage.cpu_ms)) " of CPU time" }
                    }
                    @if !driver.message.is_empty() { p.why { (driver.message) } }
                } }
            }
        }
    }
}

pub fn memory(mib: u64) -> String {
    if mib == 0 { "0 MiB".to_owned() } else { MemorySize::from_mib(mib).to_string() }
}

/// Its host and port, which tell workers on one machine apart; its id if it is forgotten.
fn worker_name(state: &ClusterState, id: &WorkerId) -> String {
    state.worker(id).map_or_else(
        || id.to_string(),
        |worker| firesteel_proto::channel::authority(&worker.host, worker.port),
    )
}

pub fn worker_link(state: &ClusterState, id: &WorkerId) -> Html {
    html! { a href=(format!("/worker/{id}")) title=(id) { (worker_name(state, id)) } }
}

/// The host of the application's executor of this number, if it is remembered.
pub fn executor_host(view: &View, app: &Application, number: u32) -> Option<String> {
    app.executors.get(&number).map(|process| worker_name(&view.published.state, &process.worker))
}

fn jobs(view: &View, app: &Application, page: Option<usize>) -> Html {
    if app.spec.runs_on_spark() {
        return html! {
            section { h2 { "Statements" } p.note { "Spark runs this application, and tells only its own log about its jobs." } }
        };
    }
    let Some(progress) = view.progress(&app.id) else {
        return html! {
            // What needs no executors reports jobs only if it runs any.
            @if app.spec.kind.needs_executors() {
                section {
                    h2 { "Statements" }
                    @if let Some(error) = view.progress_error(&app.id) { p.note.bad { (error) } }
                    @else if app.state.is_final() { p.note { "No driver has told the masters about any statements." } } @else { p.note { "The driver has not reported yet." } }
                }
            }
        };
    };
    // What a driver that is gone last said still runs does not run any more.
    let now_ms = app.ended_ms.unwrap_or(view.now_ms);
    let current = progress.jobs.iter().rposition(|job| job.started_ms > 0).unwrap_or(0) / JOBS_PER_PAGE;
    let (shown, page) = on_page(&progress.jobs, page.unwrap_or(current), JOBS_PER_PAGE);
    html! {
        // Older drivers also tell a script's exception, which is in the box above.
        @for notice in progress.notices.iter().filter(|notice| !app.message.ends_with(notice.as_str())) { p.notice { (notice) } }
        section {
            h2 { "Statements " span.count { (count(progress.jobs.len() as u64)) } }
            @if progress.jobs.is_empty() { p.note { "No statement has begun yet." } }
            @else {
                table.jobs {
                    (head("Statements", &["Number", "State", "Statement", "Progress", "#Rows", "#Duration"]))
                    tbody { @for job in shown { (job_row(app, job, now_ms)) } }
                }
                (pager(page, JOBS_PER_PAGE, progress.jobs.len(), "statements", |page| format!("{}?jobs={page}", application_path(&app.id))))
            }
        }
    }
}

fn job_row(app: &Application, job: &JobProgress, now_ms: u64) -> Html {
    html! {
        tr id=(format!("job-{}", job.id)) {
            (cell("Number", html! { a href=(job_path(app, job.id)) { "Statement " (statement_number(job.id)) } }))
            (cell("State", html! {
                (task_state(job.state()))
                @if job.restarts > 0 {
                    span.warn { " started again " @if job.restarts == 1 { "once" } @else { (job.restarts) " times" } }
                    @if !job.restart_cause.is_empty() { p.why { (job.restart_cause) } }
                }
            }))
            (cell("Statement", html! {
                @if job.source_line.is_empty() { code.statement { (applications::first_line(&job.description)) } }
                @else { code.statement { (applications::first_line(&job.source_line)) } div.id { (applications::first_line(&job.description)) } }
                @if !job.error.is_empty() { p.error { (applications::first_line(&job.error)) } }
            }))
            (cell("Progress", applications::job_progress(job, !app.state.is_final())))
            (number_cell("Rows", match (job.written_rows, job.rows) {
                (Some(rows), _) => format!("{} written", count(rows)),
                (None, 0) => "–".to_owned(),
                (None, rows) => plural(rows, "row"),
            }))
            (number_cell("Duration", took(job.started_ms, job.ended_ms, job.state() == TaskState::Running, now_ms)))
        }
    }
}

pub fn job_path(app: &Application, job: u32) -> String {
    format!("{}/statement/{}", application_path(&app.id), statement_number(job))
}

pub fn stage_path(app: &Application, job: u32, stage: u32) -> String {
    format!("{}/stage/{stage}", job_path(app, job))
}

/// How long something took; counting on while it runs.
pub fn took(started_ms: u64, ended_ms: u64, running: bool, now_ms: u64) -> Html {
    html! {
        @if started_ms == 0 { "–" }
        @else if ended_ms > 0 { (duration(ended_ms.saturating_sub(started_ms))) }
        @else if running { (running_for(started_ms, now_ms)) }
        @else { (duration(now_ms.saturating_sub(started_ms))) }
    }
}

/// Tasks by state in words, and a bar of what is done: `permille` of the work where that is known, else of the tasks.
pub fn tasks_bar<'a>(stages: impl Iterator<Item = &'a StageProgress>, permille: Option<u64>) -> Html {
    const STATES: [(TaskState, &str); 3] =
        [(TaskState::Succeeded, "done"), (TaskState::Running, "running"), (TaskState::Failed, "failed")];
    let (mut numbers, mut total, mut again) = ([0u64; 3], 0u64, 0u64);
    for stage in stages {
        let told = |state| stage.tasks.iter().filter(|task| task.state() == state).count() as u64;
        // Of a very large stage only the first tasks are told one by one.
        let all = [u64::from(stage.succeeded), u64::from(stage.running), 0];
        for ((number, (state, ..)), all) in numbers.iter_mut().zip(STATES).zip(all) {
            *number += told(state).max(all);
        }
        total += stage_done(stage).1;
        again += u64::from(stage.again);
    }
    let pending = total.saturating_sub(numbers.iter().sum());
    let named = STATES.iter().map(|(_, word)| *word).zip(numbers).chain([("pending", pending)]);
    let words: Vec<String> =
        named.filter(|(_, n)| *n > 0).map(|(word, n)| format!("{} {word}", count(n))).collect();
    let words = if words.is_empty() { "none".to_owned() } else { words.join(", ") };
    let [done, _, failed] = numbers;
    let permille = permille.unwrap_or(done * 1000 / total.max(1)).min(1000) as usize;
    let tone = if failed > 0 {
        "bad"
    } else if done < total {
        "run"
    } else {
        "good"
    };
    let parts = [(tone, permille), ("track", 1000 - permille)];
    html! {
        span.used { (words) @if again > 0 { span.warn { ", " (count(again)) " run again" } } }
        (parts_bar(&parts, &format!("Tasks: {words}")))
    }
}

fn executors(view: &View, app: &Application) -> Html {
    if app.executor_target() == 0 && app.executors.is_empty() {
        return html! { p.note { "It has asked for no executors." } };
    }
    let (live, ended): (Vec<_>, Vec<_>) = app.executors.iter().partition(|(_, e)| e.is_live());
    // The newest ends are the interesting ones.
    let hidden = ended.len().saturating_sub(ENDED_EXECUTORS_SHOWN);
    let shown = live.iter().chain(ended.iter().rev().take(ENDED_EXECUTORS_SHOWN));
    html! {
        section {
            h2 { "Executors " span.count { (live.len()) " live" } }
            @if app.executors.is_empty() { p.note { "None has been granted yet." } }
            @else {
                table {
                    (head("Executors", &["Executor", "State", "Worker", "#Cores", "#Memory", "#Used", "#CPU time", "#Granted", "#Ran", "Message", "Log"]))
                    tbody { @for (number, executor) in shown { (executor_row(view, app, **number, executor, false)) } }
                }
                @if hidden > 0 { p.note { (hidden) " that ended before are not shown." } }
            }
        }
    }
}

/// `with_application`: in a table of several applications.
pub fn executor_row(
    view: &View,
    app: &Application,
    number: u32,
    executor: &Process,
    with_application: bool,
) -> Html {
    let end = executor.ended_ms.unwrap_or(0);
    let id = ExecutorId { application: app.id.clone(), number };
    let usage = view.usage(app, &ProcessId::Executor(id));
    html! {
        tr.gone[!executor.is_live()] id=(format!("{}-executor-{number}", app.id)) {
            @if with_application { (cell("Application", application_link(app.id.as_str(), &app.spec.name))) }
            (cell("Executor", number))
            (cell("State", executor_state(executor.state)))
            (cell("Worker", worker_link(&view.published.state, &executor.worker)))
            (number_cell("Cores", executor.resources.cores))
            (number_cell("Memory", MemorySize::from_mib(executor.resources.memory_mib).to_string()))
            (number_cell("Used", memory_used(usage.as_ref())))
            (number_cell("CPU time", usage.map_or("–".to_owned(), |usage| duration(usage.cpu_ms))))
            @if !with_application { (number_cell("Granted", moment(executor.granted_ms, view.now_ms))) }
            (number_cell("Ran", took(executor.started_ms.unwrap_or(0), end, executor.is_live(), view.now_ms)))
            (cell("Message", html! { span.message { (executor.message) } }))
            (cell("Log", html! { a href=(format!("{}/log/executor-{number}", application_path(&app.id))) { "log" } }))
        }
    }
}

/// Now, and the most so far.
pub fn memory_used(usage: Option<&ProcessUsage>) -> Html {
    html! {
        @if let Some(usage) = usage {
            @if usage.memory_bytes > 0 { (bytes(usage.memory_bytes)) " " } span.quiet { "peak " (bytes(usage.memory_peak_bytes)) }
        } @else { "–" }
    }
}

fn costs(view: &View, app: &Application) -> Html {
    let spent = spent(app, view.now_ms);
    html! {
        section {
            h2 { "Bill" }
            dl.facts {
                @if let Some(prices) = view.published.state.prices() { (fact("Cost", cost(prices.cost(spent), &prices.currency))) }
                (fact("Core-seconds", decimal(spent.core_seconds())))
                (fact("GiB-seconds", decimal(spent.gib_seconds())))
                (fact("Cores at most", peak_cores(app)))
            }
            p.note { "What was granted counts, from grant to end, used or not." }
        }
    }
}

fn submission(view: &View, app: &Application) -> Html {
    let spec = shown_spec(&app.spec);
    let mut conf: Vec<_> = spec.conf.iter().collect();
    conf.sort();
    html! {
        section {
            h2 { "Submission" }
            @if app.is_private { p.note { "Only its owner sees its arguments and all settings." } }
            @else if !app.spec.is_session() { (command(&submit_command(&view.master_url, &spec))) }
            @if conf.is_empty() { p.note { "No setting was changed." } }
            @else {
                table {
                    (head("Settings that the submission changed", &["Setting", "Value"]))
                    tbody { @for (name, value) in conf { tr {
                        (cell("Setting", html! { code { (name) } }))
                        (cell("Value", html! { code.value { (value) } }))
                    } } }
                }
            }
        }
    }
}

fn timeline_of(view: &View, app: &Application) -> Html {
    let all = timeline::of_application(app);
    html! {
        section {
            h2 { "Events " span.count { (count(all.len() as u64)) } }
            (events::table(view, "Events of this application", all.get(..EVENTS_SHOWN).unwrap_or(&all), false))
            @if all.len() > EVENTS_SHOWN { p.note { "The last " (EVENTS_SHOWN) " are shown." } }
        }
    }
}
