//! All applications, page by page.

use super::application::memory;
use super::figures::allocation::peak_cores;
use super::format::{count, decimal, duration, moment, plural, running_for};
use super::layout::{
    Live, Page, Section, application_state, cell, head, number_cell, on_page, pager, parts_bar,
};
use super::{View, application_path};
use axum::extract::Query;
use axum::response::Response;
use firesteel_common::ApplicationState;
use firesteel_master_core::{Application, spent};
use firesteel_master_node::access::Access;
use firesteel_proto::progress::eta;
use firesteel_proto::v1::{JobProgress, TaskState};
use maud::{Html, html};
use serde::Deserialize;
use std::sync::Arc;
use url::form_urlencoded::Serializer;

const PER_PAGE: usize = 100;

/// What the reader wants to see. It stands in the address.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct Filter {
    /// A state, `active` or `ended`; empty for all.
    state: String,
    user: String,
    /// A piece of an id or a name, in any case.
    q: String,
    page: usize,
}

impl Filter {
    fn takes(&self, app: &Application) -> bool {
        let state = match self.state.as_str() {
            "" => true,
            "active" => !app.state.is_final(),
            "ended" => app.state.is_final(),
            state => app.state.as_str().eq_ignore_ascii_case(state),
        };
        let text = self.q.trim().to_lowercase();
        state
            && (self.user.is_empty() || app.spec.user == self.user)
            && (text.is_empty()
                || app.id.as_str().contains(&text)
                || app.spec.name.to_lowercase().contains(&text))
    }

    fn link(&self, page: usize) -> String {
        let mut query = Serializer::new(String::new());
        for (name, value) in [("state", &self.state), ("user", &self.user), ("q", &self.q)] {
            if !value.is_empty() {
                query.append_pair(name, value);
            }
        }
        format!("/apps?{}", query.append_pair("page", &page.to_string()).finish())
    }
}

pub async fn page(view: View, Query(filter): Query<Filter>) -> Response {
    let state = &view.published.state;
    // Active ones in the order of the queue, then the others, the last to end first.
    let found: Vec<_> =
        state.active().chain(state.finished()).filter(|app| filter.takes(app)).cloned().collect();
    let (shown, at) = on_page(&found, filter.page, PER_PAGE);
    let live = if shown.iter().any(|app| !app.state.is_final()) { Live::Often } else { Live::Seldom };
    let table = html! {
        p.note { (count(found.len() as u64)) " of " (count(state.applications().count() as u64)) " applications" }
        @if shown.is_empty() { p.note { "None is like that." } } @else { (table(&view, "Applications", shown)) }
        (pager(at, PER_PAGE, found.len(), "applications", |page| filter.link(page)))
    };
    let page = Page::new("Applications", Section::Applications, live)
        .part("head", &html! { h1 { "Applications" } (view.role_notice()) })
        .part("filter", &form(&view, &filter))
        .part("table", &table);
    view.page(page)
}

fn form(view: &View, filter: &Filter) -> Html {
    let mut users: Vec<&str> =
        view.published.state.applications().map(|app| app.spec.user.as_str()).collect();
    users.sort_unstable();
    users.dedup();
    const STATES: [&str; 7] = ["active", "ended", "waiting", "running", "finished", "failed", "killed"];
    html! {
        form.filter method="get" action="/apps" {
            label { "State "
                select name="state" {
                    option value="" { "all" }
                    @for state in STATES { option value=(state) selected[filter.state == state] { (state) } }
                }
            }
            label { "User "
                select name="user" {
                    option value="" { "all" }
                    @for user in users { option value=(user) selected[filter.user == user] { (user) } }
                }
            }
            label { "Name or id " input type="search" name="q" value=(filter.q) maxlength="200"; }
            button type="submit" { "Show" }
        }
    }
}

pub fn table(view: &View, caption: &str, apps: &[Arc<Application>]) -> Html {
    let mut columns = vec![
        "Application",
        "User",
        "Queue",
        "State",
        "Progress or outcome",
        "#Executors",
        "#Bill",
        "#Duration",
        "",
    ];
    columns.retain(|column| *column != "Queue" || view.published.state.has_queues());
    html! {
        table.applications {
            (head(caption, &columns))
            tbody { @for app in apps { (row(view, app)) } }
        }
    }
}

fn row(view: &View, app: &Application) -> Html {
    let live = !app.state.is_final();
    let executors = app.live_executors().count();
    let (spent, peak) = (spent(app, view.now_ms), peak_cores(app));
    html! {
        tr id=(app.id) {
            (cell("Application", html! {
                a.name href=(application_path(&app.id)) { (app.spec.name) }
                div.id { code { (app.id) } " · " (app.spec.kind.type_name(app.is_cluster_mode())) @if app.spec.runs_on_spark() { " on Spark" } }
            }))
            (cell("User", html! { span.name { (app.spec.user) } }))
            @if view.published.state.has_queues() { (cell("Queue", app.queue())) }
            (cell("State", state(view, app)))
            (cell("Progress", progress(view, app)))
            (number_cell("Executors", html! {
                @if live { div { (executors) " / " (app.executor_target()) } }
                div.quiet { @if live { (plural(app.held().cores.into(), "core")) } @else { "max " (plural(peak, "core")) } }
            }))
            (number_cell("Bill", html! { (decimal(spent.core_seconds())) " core-s" div.quiet { (decimal(spent.gib_seconds())) " GiB-s" } }))
            (number_cell("Duration", html! {
                @match app.ended_ms {
                    Some(ended) => (duration(ended.saturating_sub(app.submitted_ms))),
                    None => (running_for(app.submitted_ms, view.now_ms)),
                }
                div.quiet title="Submitted" { (moment(app.submitted_ms, view.now_ms)) }
            }))
            (cell("", html! {
                @if live && view.may(Access::Operate) {
                    a.act href=(format!("{}/kill", application_path(&app.id))) aria-label=(format!("kill {}", app.id)) { "kill" }
                }
            }))
        }
    }
}

/// The state with what there is to say about it.
fn state(view: &View, app: &Application) -> Html {
    let why = view.why().summary(&app.id);
    html! {
        (application_state(app.state))
        @if let Some(position) = why.and_then(|w| w.queue_position) { span.position { " #" (position) } }
        @if let Some(code) = app.exit_code() { div.position { " exit code " (code) } }
    }
}

/// Why it waits, how far its statement is, or how it ended.
fn progress(view: &View, app: &Application) -> Html {
    let progress = view.progress(&app.id);
    let job =
        progress.as_ref().and_then(|p| p.jobs.iter().rev().find(|job| job.state() == TaskState::Running));
    html! {
        @if let Some(job) = job.filter(|_| app.state == ApplicationState::Running) { (job_progress(job, true)) }
        @if job.is_none() && app.state == ApplicationState::Running && app.spec.kind.is_interactive() && let Some(progress) = &progress {
            @let since_ms = progress.jobs.iter().map(|job| job.ended_ms).chain(app.started_ms).max().unwrap_or(app.submitted_ms);
            p.why { "Idle for " (running_for(since_ms, view.now_ms)) @if app.held().memory_mib > 0 { ", holding " (memory(app.held().memory_mib)) } }
        }
        @if let Some(why) = view.why().summary(&app.id) { p.why { (why.text) } }
        @else if !app.message.is_empty() { p.why.brief { (first_line(&app.message)) } }
    }
}

/// `is_alive`: its driver is; what one that is gone has foretold does not come.
pub fn job_progress(job: &JobProgress, is_alive: bool) -> Html {
    let left = eta(job).filter(|_| is_alive).map(|eta| eta.text(|ms| duration(ms).replace(".0", "")));
    let read = job.scanned().texts().into_iter().chain(job.rate().filter(|_| is_alive));
    html! {
        @if let Some(commit) = &job.commit {
            @let (done, percent) = (commit.permille.min(1000) as usize, format!("{} %", commit.permille / 10));
            span.used {
                strong { (first_line(&commit.phase)) }
                @if done > 0 { " · " (percent) }
                @if let Some(left) = left { " · " (left) }
            }
            @if done > 0 { (parts_bar(&[("run", done), ("track", 1000 - done)], &percent)) }
        } @else if let Some(forecast) = job.forecast {
            @let (done, percent) = (forecast.permille.min(1000) as usize, format!("{} %", forecast.permille / 10));
            span.used { strong { (percent) } @for text in job.iterations.iter().flat_map(|own| own.texts()) { " · " (text) } @if let Some(left) = left { " · " (left) } }
            (parts_bar(&[("run", done), ("track", 1000 - done)], &percent))
        } @else if !job.stages.is_empty() {
            span.used.quiet { "tasks: " } (super::application::tasks_bar(job.stages.iter(), None))
            @if let Some(left) = left { span.note { (left) } }
        }
        @if !job.stages.is_empty() { div.read { @for text in read { span { (text) } } } }
    }
}

/// Enough of a message for a table; the application's page has all of it.
pub fn first_line(message: &str) -> String {
    const SHOWN: usize = 160;
    let line = message.lines().next().unwrap_or_default();
    match line.char_indices().nth(SHOWN) {
        Some((end, _)) => format!("{}…", line.get(..end).unwrap_or_default()),
        None => line.to_owned(),
    }
}
