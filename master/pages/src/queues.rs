//! The queues: who has what, and who waits for what.

use super::application::memory;
use super::format::{count, plural};
use super::layout::{Live, Page, Section, application_link, cell, command, head, number_cell};
use super::{View, queue_form};
use axum::response::Response;
use firesteel_common::Resources;
use firesteel_common::queues::{QueueSpec, Quota};
use firesteel_master_node::access::Access;
use firesteel_proto::v1::QueueInfo;
use maud::{Html, html};
use std::cmp::Reverse;
use std::collections::BTreeMap;

const USERS_SHOWN: usize = 5;
const WAITING_SHOWN: usize = 5;
const IN_GAUGES: [&str; 4] = ["guaranteed-cores", "guaranteed-memory", "max-cores", "max-memory"];

pub async fn page(view: View) -> Response {
    let state = &view.published.state;
    let list = firesteel_master_node::queues::list(state);
    let capacity = Resources::total(state.alive_workers().map(|worker| worker.capacity));
    let may_edit = view.may(Access::Admin);
    let queues = html! {
        @for warning in &list.warnings { p.notice { "Note: " (warning) "." } }
        table.queues {
            (head("Queues", &["Queue", "Cores", "Memory", "#Running", "#Waiting", "Held by", "Rules", ""]))
            tbody { @for queue in &list.queues { (row(queue, state.queue(&queue.name), capacity, may_edit)) } }
        }
        @if !view.published.state.has_queues() {
            p.note { "All applications wait in one line. This makes a queue beside it:" }
            (command("submit queues set reports weight=2 guaranteed-cores=4"))
        }
    };
    let page = Page::new("Queues", Section::Queues, Live::Often)
        .part("head", &html! { h1 { "Queues" } (view.role_notice()) @if may_edit { p.actions { a.button href="/queues/edit" { "New queue …" } } } })
        .part("queues", &queues)
        .part("waiting", &waiting(&view));
    view.page(page)
}

fn row(queue: &QueueInfo, rules: &QueueSpec, capacity: Resources, may_edit: bool) -> Html {
    let (above, own) = queue.name.split_at(queue.name.rfind('.').map_or(0, |at| at + 1));
    let used = queue.used.map(Resources::from).unwrap_or_default();
    let mut users: Vec<_> = queue.used_by_user.iter().filter(|(_, used)| used.memory_mib > 0).collect();
    users.sort_by_key(|(_, used)| Reverse((used.cores, used.memory_mib)));
    let cores = |quota: Quota| quota.cores.map(u64::from);
    html! {
        tr {
            (cell("Queue", html! {
                span.name { span.quiet { (above) } strong { (own) } }
                div.id { (format!("{:.0} %", queue.share * 100.0)) " of the cluster" }
            }))
            (cell("Cores", gauge(used.cores.into(), capacity.cores.into(), cores(rules.guaranteed), cores(rules.max), count)))
            (cell("Memory", gauge(used.memory_mib, capacity.memory_mib, rules.guaranteed.memory_mib, rules.max.memory_mib, memory)))
            (number_cell("Running", count(queue.running.into())))
            (number_cell("Waiting", count(queue.waiting.into())))
            (cell("Held by", html! {
                @for (user, used) in users.iter().take(USERS_SHOWN) { div { span.name { (user) } " " span.quiet.used { (Resources::from(**used)) } } }
                @if users.len() > USERS_SHOWN { div.quiet { "and " (plural((users.len() - USERS_SHOWN) as u64, "other")) } }
            }))
            (cell("Rules", html! { @for (key, value) in rules.settings().filter(|(key, _)| !IN_GAUGES.contains(key)) {
                div.message { span.quiet { (queue_form::label(key)) } " " (value) }
            } }))
            (cell("", html! {
                @if may_edit { a.button href=(format!("/queues/edit?name={}", queue.name)) aria-label=(format!("Change queue {}", queue.name)) { "Change …" } }
            }))
        }
    }
}

/// What is used of the cluster's `total`. The guarantee is a line below the bar, and beyond the maximum the bar fades.
fn gauge(used: u64, total: u64, guaranteed: Option<u64>, max: Option<u64>, text: fn(u64) -> String) -> Html {
    let width = |amount: u64| format!("{:.1}", (amount as f64 * 100.0 / total.max(1) as f64).min(100.0));
    let bounds = [
        guaranteed.map(|amount| format!("{} guaranteed", text(amount))),
        max.map(|amount| format!("at most {}", text(amount))),
    ];
    html! {
        span.used { (text(used)) " / " (text(total)) }
        svg.gauge viewBox="0 0 100 12" preserveAspectRatio="none" aria-hidden="true" {
            rect.beyond width="100" height="7" {}
            rect.track width=(width(max.unwrap_or(total))) height="7" {}
            rect.fill width=(width(used)) height="7" {}
            @if let Some(amount) = guaranteed { rect.good y="9" width=(width(amount)) height="3" {} }
            @if let Some(amount) = max { line x1=(width(amount)) x2=(width(amount)) y2="12" {} }
        }
        div.id { (bounds.into_iter().flatten().collect::<Vec<_>>().join(", ")) }
    }
}

fn waiting(view: &View) -> Html {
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
                                (cell("Application", html! { (application_link(app.id.as_str(), &app.spec.name)) div.id { (app.spec.user) } }))
                                (cell("Why", &why.text))
                            }
                        }
                    }
                }
            }
        }
    }
}
