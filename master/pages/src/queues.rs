//! The queues: who has what, and who waits for what.

use super::format::{count, plural, utc_time};
use super::layout::{Live, Page, Section, bar, cell, command, head, number_cell};
use super::{View, application_path};
use axum::response::Response;
use firesteel_common::Resources;
use firesteel_master_node::access::Access;
use firesteel_proto::v1::QueueInfo;
use maud::{Markup, html};
use std::cmp::Reverse;
use std::collections::BTreeMap;

const USERS_SHOWN: usize = 5;
const WAITING_SHOWN: usize = 5;

pub async fn page(view: View) -> Response {
    let list = firesteel_master_node::queues::list(&view.published.state);
    let may_edit = view.may(Access::Admin);
    let queues = html! {
        @for warning in &list.warnings { p.notice { "Note: " (warning) "." } }
        table {
            (head("Queues", &["Queue", "Share of the cluster", "#Running", "#Waiting", "Held by", "Settings"]))
            tbody { @for queue in &list.queues { (row(queue, may_edit)) } }
        }
        @if !view.published.state.has_queues() {
            p.note { "All applications wait in one line. This makes a queue beside it:" }
            (command("submit queues set reports weight=2 guaranteed-cores=4"))
        }
    };
    let page = Page::new("Queues", Section::Queues, Live::Often)
        .part("head", &html! { h1 { "Queues" } (view.role_notice()) @if may_edit { p.actions { a.button href="/queues/edit" { "New queue …" } } } })
        .part("queues", &queues)
        .part("waiting", &waiting(&view))
        .part("standing", &standing(&view));
    view.page(page)
}

fn row(queue: &QueueInfo, may_edit: bool) -> Markup {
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
                @if may_edit { a href=(format!("/queues/edit?name={}", queue.name)) aria-label=(format!("Change queue {}", queue.name)) { "Change" } }
            }))
        }
    }
}

fn waiting(view: &View) -> Markup {
    let (why, mut lines) = (view.why(), BTreeMap::<_, Vec<_>>::new());
    for app in view.published.state.active().filter(|app| why.reason(&app.id).is_some()) {
        lines.entry(app.queue()).or_default().push(app);
    }
    html! {
        @for (queue, line) in &lines {
            section {
                h2 { "Wanting more in " (queue) " " span.count { (line.len()) } }
                table.pairs {
                    (head(&format!("The oldest of {queue}"), &["Application", "Why"]))
                    tbody {
                        @for (app, why) in line.iter().take(WAITING_SHOWN).filter_map(|app| Some((app, why.summary(&app.id)?))) {
                            tr {
                                (cell("Application", html! { a href=(application_path(&app.id)) { code { (app.id) } } div.name { (app.spec.name) " · " (app.spec.user) } }))
                                (cell("Why", &why.text))
                            }
                        }
                    }
                }
            }
        }
    }
}

fn standing(view: &View) -> Markup {
    let all = firesteel_master_node::standing::list(&view.published.state).standing;
    html! {
        @if !all.is_empty() {
            section {
                h2 { "Standing applications " span.count { (all.len()) } }
                table {
                    (head("Standing applications", &["Name", "Every", "Next run", "Last run"]))
                    tbody { @for one in &all { tr {
                        (cell("Name", html! { span.name { strong { (one.name) } " · " (one.user) } }))
                        (cell("Every", html! { code { (one.cron) } " " span.quiet { (one.time_zone) } }))
                        (cell("Next run", if one.due_ms == 0 { "stopped".to_owned() } else { utc_time(one.due_ms) }))
                        (cell("Last run", html! {
                            @if let Ok(state) = one.run_state().try_into() {
                                a href=(format!("/app/{}", one.run)) { code { (one.run) } } " " (super::layout::application_state(state))
                            }
                            @if !one.missed.is_empty() { div.quiet { "Missed: " (one.missed) } }
                        }))
                    } } }
                }
            }
        }
    }
}
