//! Who has held how much of the cluster, and when.

use super::View;
use super::format::{count, decimal};
use super::layout::{Live, Page, Section, bar, cell, head, number_cell, on_page, pager};
use axum::extract::Query;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use firesteel_master_core::{UsageBy, UsageRow, usage};
use maud::{Markup, html};
use serde::Deserialize;
use std::fmt::Write;

const PER_PAGE: usize = 200;

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Shown {
    by: Grouping,
    page: usize,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Grouping {
    #[default]
    User,
    Application,
    Queue,
    Day,
}

impl Grouping {
    const ALL: [(Self, &'static str); 4] = [
        (Self::User, "user"),
        (Self::Application, "application"),
        (Self::Queue, "queue"),
        (Self::Day, "day"),
    ];

    fn by(self) -> UsageBy {
        match self {
            Self::User => UsageBy::User,
            Self::Application => UsageBy::Application,
            Self::Queue => UsageBy::Queue,
            Self::Day => UsageBy::Day,
        }
    }

    fn name(self) -> &'static str {
        Self::ALL.iter().find(|(grouping, _)| *grouping == self).map_or("user", |(_, name)| name)
    }
}

pub async fn page(view: View, Query(shown): Query<Shown>) -> Response {
    let lines = usage(&view.published.state, shown.by.by(), view.now_ms);
    let (on_this, at) = on_page(&lines, shown.page, PER_PAGE);
    let name = shown.by.name();
    let body = html! {
        nav.tabs aria-label="Sums" {
            @for (grouping, name) in Grouping::ALL {
                a href=(format!("/usage?by={name}")) aria-current=[(grouping == shown.by).then_some("true")] { "by " (name) }
            }
            a href=(format!("/usage.csv?by={name}")) { "CSV" }
        }
        p.note {
            "What was granted counts, from grant to end, used or not. Of the applications that the cluster remembers; days are in UTC."
        }
        @if lines.is_empty() { p.note { "Nothing has run yet." } } @else { (table(shown.by, on_this, &lines)) }
        (pager(at, PER_PAGE, lines.len(), "lines", |page| format!("/usage?by={name}&page={page}")))
    };
    let page = Page::new("Usage", Section::Usage, Live::Seldom)
        .part("head", &html! { h1 { "Usage" } (view.role_notice()) })
        .part("usage", &body);
    view.page(page)
}

fn table(by: Grouping, lines: &[UsageRow], all: &[UsageRow]) -> Markup {
    let first = match by {
        Grouping::User => "User",
        Grouping::Queue => "Queue",
        Grouping::Day => "Day",
        Grouping::Application => "Application",
    };
    let whole = all.iter().map(|line| line.spent.core_ms).fold(0, u64::saturating_add);
    let mut columns = vec![first, "#Applications", "#Core-seconds", "#GiB-seconds", "Share of core-seconds"];
    columns.retain(|column| by != Grouping::Application || *column != "#Applications");
    html! {
        table {
            (head(&format!("Usage by {}", by.name()), &columns))
            tbody { @for line in lines { tr {
                (cell(first, key(by, line)))
                @if by != Grouping::Application { (number_cell("Applications", count(line.applications.into()))) }
                (number_cell("Core-seconds", decimal(line.spent.core_seconds())))
                (number_cell("GiB-seconds", decimal(line.spent.gib_seconds())))
                @let share = format!("{:.0} %", line.spent.core_ms as f64 * 100.0 / whole.max(1) as f64);
                (cell("Share", html! { span.used { (share) } (bar(line.spent.core_ms, whole, &share)) }))
            } } }
        }
    }
}

fn key(by: Grouping, line: &UsageRow) -> Markup {
    html! {
        @if by == Grouping::Application {
            a href=(format!("/app/{}", line.key)) { code { (line.key) } } div.name { (line.name) }
        } @else { span.name { (line.key) } }
    }
}

/// RFC 4180, with a header line.
pub async fn csv(view: View, Query(shown): Query<Shown>) -> Response {
    let lines = usage(&view.published.state, shown.by.by(), view.now_ms);
    let name = shown.by.name();
    let mut text = format!("{name},applications,core_seconds,gib_seconds\r\n");
    for line in &lines {
        let (cores, memory) = (line.spent.core_seconds(), line.spent.gib_seconds());
        let _ = write!(text, "{},{},{cores:.3},{memory:.3}\r\n", csv_field(&line.key), line.applications);
    }
    let headers = [
        (header::CONTENT_TYPE, "text/csv; charset=utf-8".to_owned()),
        (header::CONTENT_DISPOSITION, format!("attachment; filename=\"usage-by-{name}.csv\"")),
    ];
    (headers, text).into_response()
}

/// Quoted where it must be. What a spreadsheet would take for a formula gets an apostrophe in front: names are what users say.
pub fn csv_field(text: &str) -> String {
    let text = match text.chars().next() {
        Some('=' | '+' | '-' | '@' | '\t' | '\r') => format!("'{text}"),
        _ => text.to_owned(),
    };
    if text.contains(['"', ',', '\r', '\n']) { format!("\"{}\"", text.replace('"', "\"\"")) } else { text }
}
