//! The queues: who has what, and who waits for what.

use super::format::{count, plural};
use super::layout::{Live, Page, Section, bar, cell, command, head, number_cell};
use super::{View, application_path};
use axum::response::Response;
use firesteel_common::Resources;
use firesteel_proto::v1::QueueInfo;
use maud::{Markup, html};
use std::cmp::Reverse;
use std::collections::BTreeMap;

const USERS_SHOWN: usize = 5;
const WAITING_SHOWN: usize = 5;

pub async fn page(view: View) -> Response {
    let list = firesteel_master_node::queues::list(&view.published.state);
    let queues = html! {
        @for warning in &list.warnings { p.notice { "Note: " (warning) "." } }
        table {
            (head("Queues", &["Queue", "Share of the cluster", "#Running", "#Waiting", "Held by", "Settings"]))
            tbody { @for queue in &list.queues { (row(queue)) } }
        }
        @if !view.published.state.has_queues() {
            p.note { "All applications wait in one line. This makes a queue beside it:" }
            (command("submit queues set reports weight=2 guaranteed-cores=4"))
        }
    };
    let page = Page::new("Queues", Section::Queues, Live::Often)
        .part("head", &html! { h1 { "Queues" } (view.role_notice()) })
        .part("queues", &queues)
        .part("waiting", &waiting(&view));
    view.page(page)
}

fn row(queue: &QueueInfo) -> Markup {
    let share = format!("{:.0} %", queue.share * 100.0);
    let (above, own) = queue.name.split_at(queue.name.rfind('.').map_or(0, |at| at + 1));
    let mut users: Vec<_> = queue.used_by_user.iter().filter(|(_, used)| used.memory_mib > 0).collect();
    users.sort_by_key(|(_, used)| Reverse((used.cores, used.memory_mib)));
    html! {
        tr {
            (cell("Queue", html! { span.name { span.quiet { (above) } strong { (own) } } }))
            (cell("Share", html! { span.used { (share) } (bar((queue.share * 1000.0) as u64, 1000, &share)) }))
            (number_cell("Running", count(queue.running.into())))
            (number_cell("Waiting", count(queue.waiting.into())))
            (cell("Held by", html! {
                @for (user, used) in users.iter().take(USERS_SHOWN) { div { span.name { (user) } " " span.quiet.used { (Resources::from(**used)) } } }
                @if users.len() > USERS_SHOWN { div.quiet { "and " (plural((users.len() - USERS_SHOWN) as u64, "other")) } }
            }))
            (cell("Settings", html! {
                @if !queue.settings.is_empty() { div.settings { @for (key, value) in &queue.settings { code { (key) "=" (value) } " " } } }
            }))
        }
    }
}

fn waiting(view: &View) -> Markup {
    let (why, mut lines) = (view.why(), BTreeMap::<_, Vec<_>>::new());
    for (app, why) in view.published.state.active().filter_map(|app| Some((app, why.get(&app.id)?))) {
        lines.entry(app.queue()).or_default().push((app, why));
    }
    html! {
        @for (queue, line) in &lines {
            section {
                h2 { "Wanting more in " (queue) " " span.count { (line.len()) } }
                table.pairs {
                    (head(&format!("The oldest of {queue}"), &["Application", "Why"]))
                    tbody {
                        @for (app, why) in line.iter().take(WAITING_SHOWN) {
                            tr {
                                (cell("Application", html! { a href=(application_path(&app.id)) { code { (app.id) } } div.name { (app.spec.name) " of " (app.spec.user) } }))
                                (cell("Why", &why.text))
                            }
                        }
                    }
                }
            }
        }
    }
}
