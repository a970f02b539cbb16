//! The first page: what the cluster has, what it does, what needs attention.

use super::curve::{Curve, curve};
use super::figures::allocation::peak_cores_by_minute;
use super::figures::attention::{Item, attention};
use super::format::{count, plural};
use super::layout::{Live, Page, Section, bar, command, mark};
use super::{View, applications, masters, workers};
use axum::response::Response;
use firesteel_common::{ApplicationState, MasterUrl, MemorySize, Resources, WorkerStatus};
use firesteel_master_node::access::Access;
use firesteel_master_node::disks;
use firesteel_proto::channel;
use firesteel_security::{RENEW_DAYS, RENEW_WITHIN};
use maud::{Html, html};

/// Applications on this page; all of them have pages of their own.
const ACTIVE_SHOWN: usize = 50;
const FINISHED_SHOWN: usize = 10;
const WORKERS_SHOWN: usize = 50;
const ATTENTION_SHOWN: usize = 12;

pub async fn page(view: View) -> Response {
    let state = &view.published.state;
    let live = if state.active().next().is_some() { Live::Often } else { Live::Seldom };
    let page = Page::new("Overview", Section::Overview, live)
        .part("head", &html! { h1.hidden { "Cluster overview" } (view.role_notice()) })
        .part("tiles", &tiles(&view))
        .part("trend", &trend(&view))
        .part("attention", &needs_attention(&view))
        .part("begin", &begin(&view))
        .part("active", &active(&view))
        .part("workers", &workers::section(&view, WORKERS_SHOWN))
        .part("masters", &masters::section(&view))
        .part("finished", &finished(&view));
    view.page(page)
}

fn tiles(view: &View) -> Html {
    let state = &view.published.state;
    let capacity = Resources::total(state.alive_workers().map(|w| w.capacity));
    let used = Resources::total(state.alive_workers().map(|w| w.used));
    let (used_memory, memory) =
        (MemorySize::from_mib(used.memory_mib), MemorySize::from_mib(capacity.memory_mib));
    let alive = state.alive_workers().count() as u64;
    let dead = state.workers().filter(|w| w.status == WorkerStatus::Dead).count() as u64;
    let running = state.active().filter(|a| a.state == ApplicationState::Running).count() as u64;
    let queued = state.active().filter(|a| a.state == ApplicationState::Waiting).count() as u64;
    html! {
        div.tiles {
            div.tile {
                h2 { "Cores in use" }
                p.big { (used.cores) span.of { " / " (capacity.cores) } }
                (bar(used.cores.into(), capacity.cores.into(), &format!("{} of {} cores in use", used.cores, capacity.cores)))
            }
            div.tile {
                h2 { "Memory in use" }
                p.big {
                    @if used.memory_mib == 0 { "0" } @else { (used_memory) }
                    span.of { " / " @if capacity.memory_mib == 0 { "0" } @else { (memory) } }
                }
                (bar(used.memory_mib, capacity.memory_mib, &format!("{used_memory} of {memory} in use")))
            }
            div.tile {
                h2 { a href="/workers" { "Workers" } }
                p.big { (count(alive)) }
                p.note { "alive" @if dead > 0 { ", " span.bad { (count(dead)) " dead" } } }
            }
            div.tile {
                h2 { a href="/apps" { "Applications" } }
                p.big { (count(running)) span.of { " running" } }
                p.note { (count(queued)) " waiting in the queue" }
            }
        }
    }
}

/// The last hour, and where clients connect.
fn trend(view: &View) -> Html {
    let state = &view.published.state;
    let peaks = peak_cores_by_minute(state.applications().map(|app| &**app), view.now_ms, 60);
    let points: Vec<_> =
        peaks.iter().enumerate().map(|(minute, cores)| (minute as f64, *cores as f64)).collect();
    let end = points.last().map_or(1.0, |(minute, _)| *minute);
    let start = points.first().map_or(0.0, |(minute, _)| *minute);
    let place = |at: f64| match ((end - at) / (end - start) * 60.0).round() {
        0.0 => "now".to_owned(),
        minutes => format!("{minutes} min ago"),
    };

    let connect = view
        .environment
        .settings
        .iter()
        .find(|(name, value)| *name == "connect-port" && value.starts_with("sc://"));
    html! {
        div.trend {
            (curve(&Curve { title: "Cores in use, the most of each minute", points: &points, place: &place, label: &|cores| count(cores as u64) }))
            div.card {
                p.note { "Scripts and schedulers" }
                (command(&view.master_url))
                @if let Some((_, url)) = connect { p.note { "Notebooks" } (command(url)) }
            }
        }
    }
}

fn low_disks(view: &View) -> Vec<Item> {
    let Some(cluster) = &view.cluster else { return Vec::new() };
    let state = &view.published.state;
    let leads = view.published.leader;

    let masters =
        state.members().filter(|member| leads || member.id == cluster.member_id()).filter_map(|member| {
            Some((
                format!("master {}", member.client_address),
                "/masters".to_owned(),
                disks::of_master(cluster, member.id)?,
            ))
        });
    let workers = state.alive_workers().filter(|_| leads).filter_map(|worker| {
        Some((worker.id.to_string(), format!("/worker/{}", worker.id), view.soft.worker_disk(&worker.id)?))
    });

    let low = masters.chain(workers).filter(|(.., disk)| disk.is_low());
    low.map(|(name, href, disk)| Item {
        urgent: disk.is_full(),
        text: format!("{name} has only {disk}"),
        href,
    })
    .collect()
}

fn excluded_workers(view: &View) -> impl Iterator<Item = Item> {
    view.published.state.alive_workers().filter_map(|worker| {
        let (_, exclusion) = worker.exclusions_at(view.now_ms).next()?;
        let applications = plural(worker.exclusions_at(view.now_ms).count() as u64, "application");
        let text = format!("{} is excluded by {applications}: {}", worker.host, exclusion.reason.in_words());
        Some(Item { urgent: false, text, href: format!("/worker/{}", worker.id) })
    })
}

fn needs_attention(view: &View) -> Html {
    let mut items = attention(&view.published.state, view.why(), &view.members, view.now, view.now_ms);
    items.extend(renewal(view));
    items.extend(super::streams::attention::items(view));
    items.extend(low_disks(view));
    items.extend(excluded_workers(view));
    items.sort_by_key(|item| !item.urgent);
    html! {
        @if !items.is_empty() {
            section.card.attention {
                h2 { "Needs attention" }
                ul.plain {
                    @for item in items.iter().take(ATTENTION_SHOWN) {
                        li {
                            @if item.urgent { (mark("bad", "✕", "now")) } @else { (mark("wait", "◐", "note")) }
                            " " a href=(item.href) { (item.text) }
                        }
                    }
                }
                @if items.len() > ATTENTION_SHOWN { p.note { "and " (items.len() - ATTENTION_SHOWN) " more" } }
            }
        }
    }
}

/// All certificates of a cluster are made at once, so the others end with this master's.
fn renewal(view: &View) -> Option<Item> {
    view.certificate.as_ref().filter(|certificate| certificate.ends_within(RENEW_WITHIN))?;
    let text = format!(
        "certificates end within {RENEW_DAYS} days: firesteel-master init-security DIR --renew makes new ones"
    );
    Some(Item { urgent: false, text, href: "/masters".to_owned() })
}

/// A worker of a master that others reach must be reached by them, too.
fn start_worker(master_url: &str, security: bool) -> String {
    let is_elsewhere = |url: MasterUrl| url.addresses().iter().any(|(host, _)| !channel::is_loopback(host));
    let start = format!("start-worker.sh {master_url}");
    match (master_url.parse().is_ok_and(is_elsewhere), security) {
        (true, true) => format!("{start} --host THIS_MACHINE --security-dir DIR/worker"),
        (true, false) => format!("{start} --host THIS_MACHINE --insecure-bind"),
        (false, true) => format!("{start} --security-dir DIR/worker"),
        (false, false) => start,
    }
}

/// How to go on from an empty cluster.
fn begin(view: &View) -> Html {
    let state = &view.published.state;
    html! {
        @if state.alive_workers().next().is_none() {
            section.card.start {
                h2 { "No worker is alive" }
                p { "Start one, on this machine or on another that can reach this master:" }
                (command(&start_worker(&view.master_url, view.certificate.is_some())))
                p { "then submit a script:" }
                (command(&format!("submit --master {} query.sql", view.master_url)))
            }
        } @else if state.applications().next().is_none() {
            section.card.start {
                h2 { "Ready" }
                p { "Nothing has been submitted yet. Submit a SQL script:" }
                (command(&format!("submit --master {} query.sql", view.master_url)))
                @if view.may(Access::Operate) { p { "or run one " a href="/sql" { "in the browser" } "." } }
            }
        }
    }
}

fn active(view: &View) -> Html {
    let total = view.published.state.active().count();
    let shown: Vec<_> = view.published.state.active().take(ACTIVE_SHOWN).cloned().collect();
    html! {
        @if total > 0 {
            section {
                h2 { "Active applications " span.count { (count(total as u64)) } }
                (applications::table(view, "Active applications", &shown))
                @if total > ACTIVE_SHOWN {
                    p.note { a href="/apps?state=active" { "All " (count(total as u64)) " active applications" } }
                }
            }
        }
    }
}

fn finished(view: &View) -> Html {
    let total = view.published.state.finished().count();
    let shown: Vec<_> = view.published.state.finished().take(FINISHED_SHOWN).cloned().collect();
    html! {
        @if total > 0 {
            section {
                h2 { "Finished applications " span.count { (count(total as u64)) } }
                (applications::table(view, "Finished applications", &shown))
                @if total > FINISHED_SHOWN {
                    p.note {
                        "The last " (FINISHED_SHOWN) " are shown. "
                        a href="/apps?state=ended" { (plural((total - FINISHED_SHOWN) as u64, "older one")) " among all applications" }
                    }
                }
            }
        }
    }
}
