//! What stays between a user's scripts: name, tables and history. All but the name come from the applications that the cluster remembers.

use crate::View;
use crate::format::moment;
use crate::layout::application_state;
use axum::http::{HeaderMap, header};
use firesteel_common::redacted;
use firesteel_common::settings::WORKING_DIRECTORY;
use firesteel_common::shell::{CONSOLE_SCRIPT, typed_in_console};
use firesteel_master_core::Application;
use firesteel_master_node::privacy;
use firesteel_proto::v1::{Progress, TableDescription};
use maud::{Html, html};
use std::os::unix::fs::MetadataExt;
use std::sync::{Arc, LazyLock};
use url::form_urlencoded;

const NAME_COOKIE: &str = "firesteel-name";
const HISTORY_SHOWN: usize = 15;
const COLUMNS_SHOWN: usize = 500;

/// A master without security listens on loopback, so its own user is the likeliest reader.
static OWN_USER: LazyLock<String> = LazyLock::new(|| {
    let named = || {
        let (id, users) = (
            std::fs::metadata("/proc/self").ok()?.uid().to_string(),
            std::fs::read_to_string("/etc/passwd").ok()?,
        );
        users.lines().find(|line| line.split(':').nth(2) == Some(&id))?.split(':').next().map(str::to_owned)
    };
    named().or_else(|| std::env::var("USER").ok()).unwrap_or_else(|| "anonymous".to_owned())
});

/// Whoever has logged in. Without logins people say their names themselves, as `submit` does.
pub fn user(view: &View, headers: &HeaderMap) -> String {
    if view.has_logged_in() {
        return view.by.principal.name.clone();
    }
    let cookies = headers
        .get_all(header::COOKIE)
        .iter()
        .filter_map(|all| all.to_str().ok())
        .flat_map(|all| all.split("; "));
    let said = cookies
        .flat_map(|cookie| form_urlencoded::parse(cookie.as_bytes()))
        .find(|(name, _)| name == NAME_COOKIE);
    said.map_or_else(|| OWN_USER.clone(), |(_, user)| user.into_owned())
}

pub fn name_cookie(user: &str) -> String {
    let user: String = form_urlencoded::byte_serialize(user.as_bytes()).collect();
    format!("{NAME_COOKIE}={user}; Path=/sql; Max-Age=31536000; HttpOnly; SameSite=Strict")
}

pub fn is_run(app: &Application) -> bool {
    app.spec.resource == CONSOLE_SCRIPT && app.is_cluster_mode()
}

/// The user's scripts from the console, the newest first.
pub fn runs<'a>(view: &'a View, user: &str) -> Vec<&'a Arc<Application>> {
    let mut runs: Vec<_> =
        view.published.state.applications().filter(|app| is_run(app) && app.spec.user == user).collect();
    runs.sort_by_key(|app| std::cmp::Reverse(app.sequence));
    runs
}

/// Where the user has last called `submit`.
pub fn last_directory(view: &View, user: &str) -> String {
    let last = view
        .published
        .state
        .applications()
        .filter(|app| app.spec.user == user && app.spec.conf.contains_key(WORKING_DIRECTORY.about.name))
        .max_by_key(|app| app.sequence);
    last.and_then(|app| app.spec.conf.get(WORKING_DIRECTORY.about.name)).cloned().unwrap_or_default()
}

pub async fn told(view: &View, app: &Application) -> Option<Arc<Progress>> {
    let live = view.soft.latest_progress(&app.id);
    // The record may have taken its place since the view was made.
    let state = view.cluster.as_ref().map_or_else(|| view.published.state.clone(), |cluster| cluster.state());
    let progress = match (&state.application(&app.id)?.record, &view.history) {
        (Some(record), Some(history)) => history.load(record).await.ok(),
        _ => live,
    };
    Some(privacy::progress(app, progress?))
}

/// The warehouse's, as the user's last successful script or visit to the catalog has seen them.
async fn stored_tables(view: &View, user: &str) -> Option<Vec<TableDescription>> {
    let has_listed = |app: &&Arc<Application>| {
        (is_run(app) || app.spec.resource == super::catalog_script::RESOURCE)
            && app.spec.user == user
            && app.state == firesteel_common::ApplicationState::Finished
    };
    let last = view.published.state.applications().filter(has_listed).max_by_key(|app| app.sequence)?;
    Some(told(view, last).await?.console.as_ref()?.stored_tables.clone())
}

fn with_columns(table: &TableDescription) -> Html {
    html! {
        details {
            summary { code { (table.name) } }
            dl.columns { @for column in table.columns.iter().take(COLUMNS_SHOWN) {
                div { dt { code { (column.name) } } dd { (super::rows::type_name(&column.data_type)) } }
            } }
        }
    }
}

/// A run's script: its driver's copy, which has no secrets; before there is one, the upload, for its own user alone.
pub async fn script(view: &View, app: &Application, reader: &str, progress: &Progress) -> String {
    if let Some(run) = progress.console.as_ref().filter(|run| !run.script.is_empty()) {
        return run.script.clone();
    }
    if let Some(cluster) = view.cluster.as_ref().filter(|_| app.spec.user == reader)
        && let Ok(Some(content)) = cluster.artifacts().read(&app.spec.artifact).await
        && let Ok(Ok(text)) = content.read_to_end(u64::MAX).await.map(String::from_utf8)
    {
        return redacted(typed_in_console(&text).unwrap_or(&text)).into_owned();
    }
    progress.jobs.iter().map(|job| format!("{};\n", job.statement)).collect()
}

pub async fn aside(view: &View, user: &str, current: Option<&Application>) -> Html {
    let (runs, mut history) = (runs(view, user), Vec::new());
    for app in &runs[..runs.len().min(HISTORY_SHOWN)] {
        let progress = told(view, app).await.unwrap_or_default();
        let last = progress.console.as_ref().map(|run| &run.script);
        let text =
            last.filter(|text| !text.is_empty() && app.spec.name == CONSOLE_SCRIPT).unwrap_or(&app.spec.name);
        history.push((app, text.chars().take(120).collect::<String>()));
    }
    let stored = stored_tables(view, user).await;
    let all = form_urlencoded::Serializer::new(String::new()).append_pair("user", user).finish();
    html! {
        section.card #tables {
            h2 { "Tables" }
            @if stored.as_ref().is_none_or(Vec::is_empty) {
                p.note {
                    "Files need no declaration: " code { "FROM 'sales.csv'" } ". Tables and views that you store appear here."
                }
            }
            div.stored { @for table in stored.iter().flatten() { (with_columns(table)) } }
            p.note {
                @if stored.is_none() { "The warehouse's tables appear here once a script of yours has finished. " }
                "The " a href=(super::catalog::PATH) { "catalog" } " has all shared tables."
            }
        }
        section.card #history {
            h2 { "History of " span.name { (user) } }
            @if history.is_empty() { p.note { "Nothing yet." } }
            @else { ul.plain.history { @for (app, text) in &history { li {
                a href=(format!("/sql/{}", app.id)) aria-current=[current.filter(|current| current.id == app.id).map(|_| "page")] { code { (text) } }
                (application_state(app.state)) " " span.quiet { (moment(app.submitted_ms, view.now_ms)) }
            } } } }
            @if runs.len() > HISTORY_SHOWN { p.note { a href=(format!("/apps?{all}")) { "Earlier ones" } } }
        }
    }
}
