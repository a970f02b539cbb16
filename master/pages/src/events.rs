//! What has happened in the cluster.

use super::figures::timeline::{Event, Tone, of_cluster};
use super::format::{moment, utc_time};
use super::layout::{Live, Page, Section, cell, head, mark, number_cell, on_page, pager};
use super::{View, application_path};
use axum::extract::Query;
use axum::response::Response;
use firesteel_master_node::access::Access;
use maud::{Html, html};
use serde::Deserialize;

const PER_PAGE: usize = 50;
const EVENTS_MAX: usize = 5000;
const AUDIT_SHOWN: usize = 25;

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Shown {
    page: usize,
}

pub async fn page(view: View, Query(shown): Query<Shown>) -> Response {
    let all = of_cluster(&view.published.state, EVENTS_MAX);
    let (events, at) = on_page(&all, shown.page, PER_PAGE);
    let body = html! {
        h2.later { "In the cluster" }
        p.note { "As far as the replicated state remembers: what has left it is not here." }
        @if all.is_empty() { p.note { "Nothing has happened yet." } } @else { (table(&view, "Events, the newest first", events, true)) }
        (pager(at, PER_PAGE, all.len(), "events", |page| format!("/events?page={page}")))
    };
    let page = Page::new("Events", Section::Events, Live::Seldom)
        .part("head", &html! { h1 { "Events" } (view.role_notice()) })
        .part("audit", &audit(&view))
        .part("events", &body);
    view.page(page)
}

/// What people have asked this master to do. Who may only look does not see from where others came.
fn audit(view: &View) -> Html {
    if !view.may(Access::Operate) {
        return html! {};
    }
    let mut records = view.audit.recent();
    // A refusal may quote what was asked.
    if view.reader().is_some_and(|reader| !reader.sees_everything()) {
        let others =
            records.iter_mut().filter(|record| record.principal != view.by.name() && record.outcome != "ok");
        others
            .map(std::sync::Arc::make_mut)
            .for_each(|record| firesteel_master_core::hide_error(&mut record.outcome));
    }

    html! {
        section {
            h2 { "Who did what here" }
            @if records.is_empty() { p.note { "Nobody has asked this master for anything yet." } }
            @else {
                table.events {
                    (head("Audit trail of this master, the newest first", &["#When", "Who", "From", "Did", "To", "Outcome"]))
                    tbody { @for record in records.iter().rev().take(AUDIT_SHOWN) { tr {
                        (number_cell("When", when(record.time_ms, view.now_ms)))
                        (cell("Who", html! { span.name { @if record.principal.is_empty() { "nobody" } @else { (record.principal) } } }))
                        (cell("From", record.peer.map(|peer| peer.to_string()).unwrap_or_default()))
                        (cell("Did", html! { (record.action) }))
                        (cell("To", html! { span.message { (record.object) } }))
                        (cell("Outcome", match record.outcome.as_str() {
                            "ok" => mark("good", "✓", "ok"),
                            why => html! { (mark("bad", "✕", "no")) " " span.message { (why) } },
                        }))
                    } } }
                }
            }
        }
    }
}

fn when(at_ms: u64, now_ms: u64) -> Html {
    html! { span.clock { (utc_time(at_ms)) } " " span.quiet { (moment(at_ms, now_ms)) } }
}

/// `with_subject`: which application or worker each is about.
pub fn table(view: &View, caption: &str, events: &[Event], with_subject: bool) -> Html {
    let columns: &[&str] =
        if with_subject { &["#When", "What", "Of", "Event"] } else { &["#When", "What", "Event"] };
    html! {
        table.events {
            (head(caption, columns))
            tbody { @for event in events {
                tr {
                    (number_cell("When", when(event.at_ms, view.now_ms)))
                    (cell("What", what(event)))
                    @if with_subject { (cell("Of", html! {
                        @if let Some(id) = &event.application { a href=(application_path(id)) { code { (id) } } }
                        @else if let Some(id) = &event.worker { a href=(format!("/worker/{id}")) { code { (id) } } }
                    })) }
                    (cell("Event", html! { span.message { (event.text) } }))
                }
            } }
        }
    }
}

fn what(event: &Event) -> Html {
    match event.tone {
        Tone::Good => mark("good", "✓", &event.what),
        Tone::Run => mark("run", "▶", &event.what),
        Tone::Wait => mark("wait", "◔", &event.what),
        Tone::Bad => mark("bad", "✕", &event.what),
        Tone::Quiet => mark("quiet", "•", &event.what),
    }
}
