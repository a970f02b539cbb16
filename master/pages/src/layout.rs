//! What all pages share: the frame, states, bars, tables.

use super::format::plural;
use super::{View, assets};
use firesteel_common::{ApplicationState, ExecutorState, MemorySize, WorkerStatus};
use firesteel_master_node::access::Access;
use firesteel_proto::v1::TaskState;
use maud::{DOCTYPE, Html, html};
use std::hash::{DefaultHasher, Hasher};
use url::form_urlencoded::byte_serialize;

/// Seconds between reloads of a page on which something goes on, in a browser without script.
const REFRESH_SECONDS: u32 = 2;

/// Whether a page changes while it is open.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Live {
    /// Only when it is asked for again.
    Never,
    /// No more; but one that was opened before shall show how it ended.
    Settled,
    /// Perhaps; a browser without script need not look.
    Seldom,
    /// Something goes on.
    Often,
}

/// The entry of the navigation that a page belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Section {
    Overview,
    Applications,
    Queues,
    Schedules,
    Streams,
    Executors,
    Workers,
    Usage,
    Events,
    Masters,
    Environment,
    Sql,
    Catalog,
    None,
}

/// A page's path and name.
type Link = (Section, &'static str, &'static str);

/// The menu. An entry leads to its first page, and shows the others there.
const NAVIGATION: [(&str, &[Link]); 5] = [
    ("Overview", &[(Section::Overview, "/", "Overview")]),
    (
        "SQL",
        &[(Section::Sql, "/sql", "Console"), (Section::Catalog, super::console::catalog::PATH, "Catalog")],
    ),
    (
        "Applications",
        &[
            (Section::Applications, "/apps", "Runs"),
            (Section::Schedules, super::schedules::PATH, "Schedules"),
            (Section::Queues, "/queues", "Queues"),
            (Section::Usage, "/usage", "Usage"),
        ],
    ),
    ("Streams", &[(Section::Streams, super::streams::PATH, "Streams")]),
    (
        "Cluster",
        &[
            (Section::Workers, "/workers", "Workers"),
            (Section::Executors, "/executors", "Executors"),
            (Section::Masters, "/masters", "Masters"),
            (Section::Events, "/events", "Events"),
            (Section::Environment, "/environment", "Environment"),
        ],
    ),
];

/// A piece of a page that is replaced as a whole when it changes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Part {
    pub name: &'static str,
    pub html: String,
}

impl Part {
    /// Changes with the content. What stands in `time` elements does not count: the reader's side counts on by itself.
    pub fn fingerprint(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        let mut rest = self.html.as_str();
        while let Some(at) = rest.find("<time") {
            let (before, time) = rest.split_at(at);
            hasher.write(before.as_bytes());
            let tag_end = time.find('>').unwrap_or(time.len());
            let (tag, content) = time.split_at(tag_end);
            hasher.write(tag.as_bytes());
            rest = content.find("</time>").and_then(|end| content.get(end..)).unwrap_or_default();
        }
        hasher.write(rest.as_bytes());
        hasher.finish()
    }
}

pub struct Page {
    title: String,
    section: Section,
    pub live: Live,
    pub parts: Vec<Part>,
    pub fixed: Option<&'static str>,
}

/// This master's part in the group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    Leader,
    Follower,
    NoLeader,
}

impl Page {
    pub fn new(title: &str, section: Section, live: Live) -> Self {
        Self { title: title.to_owned(), section, live, parts: Vec::new(), fixed: None }
    }

    /// Adds a part, in the order in which they are shown.
    pub fn part(mut self, name: &'static str, content: &Html) -> Self {
        self.parts.push(Part { name, html: content.clone().into_string() });
        self
    }

    /// Adds a part that updates leave alone, because the reader writes in it.
    pub fn fixed(self, name: &'static str, content: &Html) -> Self {
        Self { fixed: Some(name), ..self.part(name, content) }
    }

    pub fn render(&self, view: &View) -> Html {
        let stream = (self.live != Live::Never).then(|| {
            let page: String = byte_serialize(view.path.as_bytes()).collect();
            format!("/live?page={page}")
        });
        html! {
            (DOCTYPE)
            html lang="en" {
                head {
                    meta charset="utf-8";
                    meta name="viewport" content="width=device-width, initial-scale=1";
                    meta name="color-scheme" content="light dark";
                    @if self.live == Live::Often {
                        noscript { meta http-equiv="refresh" content=(REFRESH_SECONDS); }
                    }
                    title { (self.title) " · Firesteel" }
                    link rel="icon" href=(assets::icon_url());
                    link rel="stylesheet" href=(assets::style_url());
                    script type="module" src=(assets::script_url()) {}
                    @if self.section == Section::Sql { script type="module" src=(assets::editor_url()) {} }
                }
                body {
                    a.skip href="#main" { "Skip to the content" }
                    header.top {
                        a.brand href="/" {
                            img src=(assets::icon_url()) alt="" width="22" height="22";
                            "Firesteel"
                        }
                        (self.navigation(view))
                        span.master {
                            @if stream.is_some() { span.updated id="updated" role="status" {} }
                            code { (view.master_url) }
                            (role(view.role()))
                            @if view.has_logged_in() { a.user href="/login" title="Log out" { (view.by.name()) } }
                        }
                    }
                    main #main data-live=[stream] data-assets=(assets::script_url()) tabindex="-1" {
                        @for part in &self.parts { div id=(format!("part-{}", part.name)) { (Html::from_already_escaped(part.html.clone())) } }
                    }
                    footer {
                        "Firesteel " (env!("CARGO_PKG_VERSION"))
                        @if self.live == Live::Often {
                            noscript { " · reloads every " (REFRESH_SECONDS) " s while something is active" }
                        }
                    }
                }
            }
        }
    }

    fn navigation(&self, view: &View) -> Html {
        // Nobody is led to what they may not use.
        let entries =
            NAVIGATION.iter().filter(|(_, links)| links[0].0 != Section::Sql || view.may(Access::Operate));
        let is_here = |links: &[Link]| links.iter().any(|(section, ..)| *section == self.section);
        html! {
            nav.sections aria-label="Pages" {
                @for (name, links) in entries.clone() {
                    a href=(links[0].1) aria-current=[is_here(links).then_some("true")] { (name) }
                }
            }
            @for (name, links) in entries.filter(|(_, links)| links.len() > 1 && is_here(links)) {
                nav.sections.below aria-label=(format!("Parts of {name}")) { @for (section, path, name) in *links {
                    a href=(path) aria-current=[(*section == self.section).then_some("page")] { (name) }
                } }
            }
        }
    }
}

fn role(role: Role) -> Html {
    match role {
        Role::Leader => mark("good", "●", "leader"),
        Role::Follower => mark("quiet", "○", "follower"),
        Role::NoLeader => mark("bad", "✕", "no leader"),
    }
}

/// Icon, word and colour: never colour alone.
pub fn mark(tone: &str, icon: &str, word: &str) -> Html {
    html! { span.state.(tone) { span.icon aria-hidden="true" { (icon) } (word) } }
}

pub fn application_state(state: ApplicationState) -> Html {
    let (tone, icon) = match state {
        ApplicationState::Waiting => ("wait", "◔"),
        ApplicationState::Running => ("run", "▶"),
        ApplicationState::Finished => ("good", "✓"),
        ApplicationState::Failed => ("bad", "✕"),
        ApplicationState::Killed => ("quiet", "■"),
    };
    mark(tone, icon, &state.as_str().to_lowercase())
}

pub fn executor_state(state: ExecutorState) -> Html {
    let (tone, icon) = match state {
        ExecutorState::Launching => ("wait", "◔"),
        ExecutorState::Running => ("run", "▶"),
        ExecutorState::Exited => ("good", "✓"),
        ExecutorState::Failed => ("bad", "✕"),
        ExecutorState::Killed => ("quiet", "■"),
        ExecutorState::Lost => ("bad", "?"),
    };
    mark(tone, icon, &state.as_str().to_lowercase())
}

pub fn worker_status(status: WorkerStatus) -> Html {
    let (tone, icon) = match status {
        WorkerStatus::Alive => ("good", "●"),
        WorkerStatus::Dead => ("bad", "✕"),
        WorkerStatus::Left => ("quiet", "○"),
    };
    mark(tone, icon, &status.as_str().to_lowercase())
}

pub fn task_state(state: TaskState) -> Html {
    let (tone, icon, word) = match state {
        TaskState::Pending => ("quiet", "◌", "pending"),
        TaskState::Running => ("run", "▶", "running"),
        TaskState::Succeeded => ("good", "✓", "succeeded"),
        TaskState::Failed => ("bad", "✕", "failed"),
        TaskState::Unspecified => ("quiet", "?", "unknown"),
    };
    mark(tone, icon, word)
}

/// Used of total as a bar. Drawn with attributes: the content security policy allows no inline style.
pub fn bar(used: u64, total: u64, label: &str) -> Html {
    let percent = if total == 0 { 0.0 } else { (used as f64 / total as f64 * 100.0).min(100.0) };
    html! {
        svg.bar viewBox="0 0 100 6" preserveAspectRatio="none" role="img" aria-label=(label) {
            rect.track width="100" height="6" {}
            rect.fill width=(format!("{percent:.1}")) height="6" {}
        }
    }
}

/// Parts of a whole, side by side: (class, number).
pub fn parts_bar(parts: &[(&str, usize)], label: &str) -> Html {
    let total: usize = parts.iter().map(|(_, n)| n).sum();
    let scale = if total == 0 { 0.0 } else { 100.0 / total as f64 };
    let mut start = 0.0;
    let drawn: Vec<_> = parts
        .iter()
        .map(|(class, n)| {
            let (from, width) = (start, *n as f64 * scale);
            start += width;
            (*class, format!("{from:.2}"), format!("{width:.2}"))
        })
        .collect();
    html! {
        svg.bar viewBox="0 0 100 6" preserveAspectRatio="none" role="img" aria-label=(label) {
            rect.track width="100" height="6" {}
            @for (class, from, width) in &drawn { rect.(class) x=(from) width=(width) height="6" {} }
        }
    }
}

pub fn used_of(used: u64, total: u64) -> Html {
    html! {
        span.used { (used) " / " (total) }
        (bar(used, total, &format!("{used} of {} used", plural(total, "core"))))
    }
}

pub fn memory_used_of(used_mib: u64, total_mib: u64) -> Html {
    let (used, total) = (MemorySize::from_mib(used_mib), MemorySize::from_mib(total_mib));
    html! {
        span.used { @if used_mib == 0 { "0" } @else { (used) } " / " (total) }
        (bar(used_mib, total_mib, &format!("{used} of {total} used")))
    }
}

/// An application by its name, with its id below.
pub fn application_link(id: &str, name: &str) -> Html {
    html! { a.name href=(format!("/app/{id}")) { (name) } div.id { code { (id) } } }
}

/// A command to copy: one click selects the whole of it.
pub fn command(text: &str) -> Html {
    html! { pre.command tabindex="0" { code { (text) } } }
}

/// The head of a table whose cells become labelled lines on narrow screens, under a caption for those who do not see it. A
/// column whose name begins with `#` holds numbers; one without a name, what can be done.
pub fn head(caption: &str, columns: &[&str]) -> Html {
    html! {
        caption.hidden { (caption) }
        thead { tr {
            @for column in columns {
                @match column.strip_prefix('#') {
                    Some(column) => th.number scope="col" { (column) },
                    None if column.is_empty() => th scope="col" { span.hidden { "Actions" } },
                    None => th scope="col" { (column) },
                }
            }
        } }
    }
}

pub fn cell(label: &str, content: impl maud::ToHtml) -> Html {
    html! { td data-label=(label) { (content) } }
}

/// A cell with a number or a time, set to the right.
pub fn number_cell(label: &str, content: impl maud::ToHtml) -> Html {
    html! { td.number data-label=(label) { (content) } }
}

/// A term and what it is, in a `dl.facts`.
pub fn fact(term: &str, value: impl maud::ToHtml) -> Html {
    html! { div { dt { (term) } dd { (value) } } }
}

/// The way from the overview to this page.
pub fn path(steps: &[(String, String)], here: &str) -> Html {
    html! {
        nav.path aria-label="Path" {
            a href="/" { "Overview" } " / "
            @for (href, name) in steps { a href=(href) { (name) } " / " }
            span aria-current="page" { (here) }
        }
    }
}

/// A way through a long table. `link` makes the address of a page.
pub fn pager(page: usize, per_page: usize, total: usize, what: &str, link: impl Fn(usize) -> String) -> Html {
    let pages = total.div_ceil(per_page).max(1);
    let page = page.min(pages - 1);
    let (first, last) = (page * per_page + 1, ((page + 1) * per_page).min(total));
    html! {
        @if pages > 1 {
            nav.pages aria-label=(format!("Pages of {what}")) {
                @if page > 0 { a href=(link(page - 1)) rel="prev" { "← before" } }
                span { (what) " " (first) " to " (last) " of " (super::format::count(total as u64)) }
                @if page + 1 < pages { a href=(link(page + 1)) rel="next" { "after →" } }
            }
        }
    }
}

/// The items of one page, and the page that this is when there are not so many.
pub fn on_page<T>(items: &[T], page: usize, per_page: usize) -> (&[T], usize) {
    let pages = items.len().div_ceil(per_page).max(1);
    let page = page.min(pages - 1);
    let end = ((page + 1) * per_page).min(items.len());
    (items.get(page * per_page..end).unwrap_or_default(), page)
}
