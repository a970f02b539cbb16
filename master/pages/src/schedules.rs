//! Scheduled applications: when each runs next, how its last runs went, and what can be done with it.

use super::actions::{Question, before, cluster, failure};
use super::format::{duration, utc_time};
use super::layout::{Live, Page, Section, application_state, cell, command, head, mark};
use super::{Answer, View, application_path};
use axum::body::Bytes;
use axum::extract::Query;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect, Response};
use firesteel_master_core::{Application, Standing};
use firesteel_master_node::access::Access;
use firesteel_master_node::owners::Owned;
use firesteel_master_node::standing;
use firesteel_proto::v1::StandingChange;
use maud::{Html, html};
use serde::Deserialize;
use std::collections::BTreeMap;
use url::form_urlencoded;

pub const PATH: &str = "/schedules";
const RUNS_SHOWN: usize = 5;

#[derive(Debug, Deserialize)]
pub struct Named {
    name: String,
}

pub async fn page(view: View) -> Response {
    let state = &view.published.state;
    let mut runs: BTreeMap<(&str, &str), Vec<&Application>> = BTreeMap::new();
    for app in state.active().chain(state.finished()) {
        runs.entry((&app.spec.name, &app.spec.user)).or_default().push(app);
    }
    let table = html! {
        @if state.standing().next().is_none() {
            section.card.start {
                h2 { "Nothing is scheduled" }
                p { "This runs a script at 02:30 on weekdays:" }
                (command(r#"submit --deploy-mode cluster --name nightly --every "30 2 * * 1-5" load.py"#))
            }
        } @else {
            table {
                (head("Scheduled applications", &["Name", "Every", "Next run", "Last runs", ""]))
                tbody { @for one in state.standing() {
                    (row(&view, one, runs.get(&(one.spec.name.as_str(), one.spec.user.as_str())).map_or(&[], Vec::as_slice)))
                } }
            }
        }
    };
    let page = Page::new("Schedules", Section::Schedules, Live::Seldom)
        .part("head", &html! { h1 { "Schedules" } (view.role_notice()) })
        .part("schedules", &table);
    view.page(page)
}

fn row(view: &View, one: &Standing, runs: &[&Application]) -> Html {
    let name = &one.spec.name;
    let owns = |cluster| Owned::standing(one).check(cluster, &view.by.principal, "").is_ok();
    let may_change =
        view.may(Access::Operate) && view.published.leader && view.cluster.as_ref().is_some_and(owns);
    let button = |act: &str, text: &str| {
        html! { form method="post" action=(target(PATH, name)) {
            button type="submit" name="act" value=(act) aria-label=(format!("{text}: {name}")) { (text) }
        } }
    };
    html! {
        tr {
            (cell("Name", html! { strong.name { (name) } div.id { (one.spec.user) } }))
            (cell("Every", html! { code { (one.cron) } div.id { (one.time_zone) } }))
            (cell("Next run", html! {
                @match one.due_ms {
                    Some(due_ms) => (utc_time(due_ms)),
                    None => (mark("quiet", "■", "paused")),
                }
                @if !one.missed.is_empty() { div.warn { "Missed: " (one.missed) } }
            }))
            (cell("Last runs", html! {
                @if runs.is_empty() { span.quiet { "none yet" } }
                @for run in runs.iter().take(RUNS_SHOWN) { div.used {
                    a href=(application_path(&run.id)) { (utc_time(run.submitted_ms)) } " " (application_state(run.state))
                    @if let Some(ended) = run.ended_ms { " " span.quiet { (duration(ended.saturating_sub(run.submitted_ms))) } }
                } }
            }))
            (cell("", html! { @if may_change { div.actions {
                @if one.due_ms.is_some() { (button("run", "Run now")) (button("stop", "Pause")) } @else { (button("start", "Resume")) }
                a.button.danger href=(target("/schedules/remove", name)) aria-label=(format!("Remove: {name}")) { "Remove …" }
            } } }))
        }
    }
}

fn target(path: &str, name: &str) -> String {
    format!("{path}?name={}", form_urlencoded::byte_serialize(name.as_bytes()).collect::<String>())
}

pub async fn change(view: View, Query(Named { name }): Query<Named>, body: Bytes) -> Answer {
    before(&view, Access::Operate, PATH)?;
    let (cluster, by) = (cluster(&view)?, &view.by);
    let act = form_urlencoded::parse(&body).find(|(key, _)| key == "act").map(|(_, act)| act);
    let done = match act.as_deref() {
        Some("run") => standing::run_now(cluster, by, &name).await,
        Some("stop") => standing::change(cluster, by, &name, StandingChange::Stop).await,
        Some("start") => standing::change(cluster, by, &name, StandingChange::Start).await,
        _ => {
            return Ok(view.message(
                StatusCode::BAD_REQUEST,
                "Nothing was changed",
                &html! { p { "The form names no action." } },
            ));
        }
    };
    Ok(back(&view, done))
}

pub async fn remove_page(view: View, Query(Named { name }): Query<Named>) -> Answer {
    before(&view, Access::Operate, &view.path)?;
    let text = html! { p { strong.name { (name) } " will not run again. A run that has begun goes on." } };
    let (path, back) = (target("/schedules/remove", &name), PATH.to_owned());
    Ok(Question { title: "Remove this schedule?", text, act: "Remove it", path, back }
        .page(&view, Section::Schedules))
}

pub async fn remove(view: View, Query(Named { name }): Query<Named>) -> Answer {
    before(&view, Access::Operate, PATH)?;
    Ok(back(&view, standing::change(cluster(&view)?, &view.by, &name, StandingChange::Remove).await))
}

fn back(view: &View, done: Result<(), tonic::Status>) -> Response {
    match done {
        Ok(()) => Redirect::to(PATH).into_response(),
        Err(error) => failure(view, "Nothing was changed", &error),
    }
}
