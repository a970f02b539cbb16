//! Who has held how much of the cluster, and when.

use super::actions::failure;
use super::format::{bytes, count, decimal};
use super::layout::{Live, Page, Section, application_link, bar, cell, head, number_cell, on_page, pager};
use super::{Answer, Refusal, View};
use axum::extract::Query;
use axum::http::header;
use axum::response::IntoResponse;
use firesteel_master_core::UsageBy;
use firesteel_master_node::billing;
use firesteel_proto::v1::UsageRow;
use maud::{Html, html};
use serde::Deserialize;

const PER_PAGE: usize = 200;

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Shown {
    by: Grouping,
    from: String,
    to: String,
    all_columns: bool,
    page: usize,
}

impl Shown {
    fn lines(&self, view: &View) -> Result<Vec<UsageRow>, Refusal> {
        let days =
            billing::period(&self.from, &self.to).map_err(|error| failure(view, "No such period", &error))?;
        Ok(billing::account(&view.published.state, self.by.by(), &days, view.now_ms))
    }

    fn query(&self, by: &str) -> String {
        let pairs = [("by", by), ("from", &self.from), ("to", &self.to)]
            .into_iter()
            .filter(|(_, value)| !value.is_empty());
        url::form_urlencoded::Serializer::new(String::new()).extend_pairs(pairs).finish()
    }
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

pub async fn page(view: View, Query(shown): Query<Shown>) -> Answer {
    let lines = shown.lines(&view)?;
    let (on_this, at) = on_page(&lines, shown.page, PER_PAGE);
    let name = shown.by.name();
    let body = html! {
        nav.tabs aria-label="Sums" {
            @for (grouping, name) in Grouping::ALL {
                a href=(format!("/usage?{}", shown.query(name))) aria-current=[(grouping == shown.by).then_some("true")] { "by " (name) }
            }
            a href=(format!("/usage.csv?{}&all_columns=true", shown.query(name))) { "CSV" }
        }
        p.note {
            "What was granted counts, from grant to end, used or not. Days are in UTC. Applications have lines of their own while the cluster remembers them."
        }
        @if lines.is_empty() { p.note { "Nothing has run " (if shown.from.is_empty() && shown.to.is_empty() { "yet." } else { "on these days." }) } } @else { (table(shown.by, on_this, &lines)) }
        (pager(at, PER_PAGE, lines.len(), "lines", |page| format!("/usage?{}&page={page}", shown.query(name))))
    };
    let period = html! {
        form.filter action="/usage" {
            input type="hidden" name="by" value=(name);
            label { "From" input type="date" name="from" value=(shown.from); }
            label { "to" input type="date" name="to" value=(shown.to); }
            button type="submit" { "Show" }
        }
    };
    let page = Page::new("Usage", Section::Usage, Live::Seldom)
        .part("head", &html! { h1 { "Usage" } (view.role_notice()) })
        .part("period", &period)
        .part("usage", &body);
    Ok(view.page(page))
}

fn table(by: Grouping, lines: &[UsageRow], all: &[UsageRow]) -> Html {
    let first = match by {
        Grouping::User => "User",
        Grouping::Queue => "Queue",
        Grouping::Day => "Day",
        Grouping::Application => "Application",
    };
    let core_ms = |line: &UsageRow| (line.core_seconds * 1000.0) as u64;
    let whole = all.iter().map(core_ms).fold(0, u64::saturating_add);
    let mut columns = vec![first, "#Applications", "#Core-seconds", "#GiB-seconds", "#Shuffled", "#Read"];
    columns.extend(all.iter().any(|line| line.cost.is_some()).then_some("#Cost"));
    columns.push("Share of core-seconds");
    columns.retain(|column| by != Grouping::Application || *column != "#Applications");
    html! {
        table {
            (head(&format!("Usage by {}", by.name()), &columns))
            tbody { @for line in lines { tr {
                (cell(first, key(by, line)))
                @if by != Grouping::Application { (number_cell("Applications", count(line.applications.into()))) }
                (number_cell("Core-seconds", decimal(line.core_seconds)))
                (number_cell("GiB-seconds", decimal(line.gib_seconds)))
                (number_cell("Shuffled", bytes(line.shuffle_bytes)))
                (number_cell("Read", bytes(line.storage_bytes)))
                @if let Some(cost) = line.cost { (number_cell("Cost", super::format::cost(cost, &line.currency))) }
                @let share = format!("{:.0} %", core_ms(line) as f64 * 100.0 / whole.max(1) as f64);
                (cell("Share", html! { span.used { (share) } (bar(core_ms(line), whole, &share)) }))
            } } }
        }
    }
}

fn key(by: Grouping, line: &UsageRow) -> Html {
    html! {
        @if by == Grouping::Application {
            (application_link(&line.key, &line.name))
        } @else { span.name { (line.key) } }
    }
}

/// RFC 4180, with a header line.
pub async fn csv(view: View, Query(shown): Query<Shown>) -> Answer {
    let lines = shown.lines(&view)?;
    let name = shown.by.name();
    let headers = [
        (header::CONTENT_TYPE, "text/csv; charset=utf-8".to_owned()),
        (header::CONTENT_DISPOSITION, format!("attachment; filename=\"usage-by-{name}.csv\"")),
    ];
    Ok((headers, firesteel_proto::csv::usage(name, false, shown.all_columns, &lines)).into_response())
}
