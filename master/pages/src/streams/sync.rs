//! The page of a sync.

use super::{PATH, always_state, may_change, path_of, query, running_stream, start_or_stop};
use crate::actions::{Question, before, cluster, error_text, failure};
use crate::layout::{Live, Page, Section, fact, path};
use crate::{Answer, View, application_path};
use axum::extract::Path;
use axum::response::{IntoResponse, Redirect};
use firesteel_master_node::access::Access;
use firesteel_master_node::owners::Owned;
use firesteel_master_node::syncs::{self, SyncAction};
use firesteel_proto::v1::StreamProgress;
use maud::html;
use tonic::Status;
use url::form_urlencoded::Serializer;

pub async fn page(view: View, Path(name): Path<String>) -> Answer {
    let state = &view.published.state;
    let (one, sync) =
        state.find_sync(&name).map_err(|why| failure(&view, "No such sync", &syncs::refused(why)))?;
    let (own, stream, run) = (&sync.definition, running_stream(&view, one), one.last_run(state));
    let live_run = run.filter(|run| !run.state.is_final());
    let told = live_run.and_then(|run| view.progress(&run.id)).unwrap_or_default();
    let last_stream = match &view.cluster {
        Some(cluster) if live_run.is_none() => {
            let ended = syncs::json::last_stream(cluster, state, one).await;
            ended.map(|ended| StreamProgress { lag: Vec::new(), ..ended })
        }
        _ => stream.clone(),
    };
    let events = syncs::json::events(one, last_stream.as_ref());
    let notices = told.notices.iter().filter(|notice| events.iter().all(|event| event.text != **notice));
    let problems = [one.problem(state), stream.as_ref().map_or("", |stream| &stream.problem)];
    let (database, table) = own.table.split_once('.').unwrap_or(("default", &own.table));
    let console =
        Serializer::new(String::new()).append_pair("database", database).append_pair("table", table).finish();
    let heading = html! {
        (path(&[(PATH.into(), "Streams".into())], &name))
        (view.role_notice())
        h1 { span.name { (name) } " " (always_state(one.state(state))) }
        div.actions {
            (start_or_stop(&view, one, "sync"))
            @if view.may(Access::Operate) && !table.contains('.') { a.button href=(format!("/sql?{console}")) { "Query in the console" } }
            @if let Some((run, (attempt, _))) = run.and_then(|run| Some((run, run.driver()?))) {
                a.button href=(format!("{}/log/driver-{attempt}?stream=stderr", application_path(&run.id))) { "Log" }
            }
            @if may_change(&view, Owned::spec(&one.spec)) { a.button.danger href=(format!("{}/drop", path_of("sync", &name))) { "Drop …" } }
        }
        @for problem in problems.into_iter().filter(|problem| !problem.is_empty()) {
            section.card.bad role="alert" { (error_text(&Status::unknown(problem))) }
        }
        @if let Some(why) = live_run.and_then(|run| view.why().explain(&run.id)) { p.notice { (why.text) } }
        @if one.run.is_some() && live_run.is_none() && syncs::database_of(state, sync).is_some() { p.notice { (syncs::SLOT_WARNING) } }
        @for notice in notices { p.notice { (notice) } }
    };
    let facts = html! { dl.facts {
        (fact("Source", html! { a href=(path_of("source", &own.source)) { (own.source) } }))
        (fact("Table", html! { code { (own.table) } " (" (own.using.as_str()) ")" }))
        (fact("Commits every", own.every()))
        (fact("Cores", own.cores))
        (fact("User", html! { span.name { (one.spec.user) } }))
        @if let Some(run) = run { (fact("Last run", html! { a href=(application_path(&run.id)) { (run.id) } })) }
    } };
    let page = Page::new(&name, Section::Streams, if one.is_started { Live::Often } else { Live::Seldom })
        .part("head", &heading)
        .part("facts", &facts)
        .part("figures", &html! { @if let Some(stream) = &last_stream { (query::figures(&view, stream)) } })
        .part("events", &query::events(&view, &events))
        .part(
            "statement",
            &html! { section { h2 { "Statement" } pre.sql tabindex="0" { (own.to_string()) } } },
        );
    Ok(view.page(page))
}

pub async fn drop_page(view: View, Path(name): Path<String>) -> Answer {
    before(&view, Access::Operate, &view.path)?;
    let text = html! { p { strong.name { (name) } " is stopped and forgotten. Its table stays." } };
    let back = path_of("sync", &name);
    Ok(Question { title: "Drop this sync?", text, act: "Drop it", path: format!("{back}/drop"), back }
        .page(&view, Section::Streams))
}

pub async fn drop(view: View, Path(name): Path<String>) -> Answer {
    before(&view, Access::Operate, PATH)?;
    Ok(match syncs::change_sync(cluster(&view)?, &view.by, &name, SyncAction::Drop).await {
        Ok(()) => Redirect::to(PATH).into_response(),
        Err(error) => failure(&view, "Dropping the sync has failed", &error),
    })
}
