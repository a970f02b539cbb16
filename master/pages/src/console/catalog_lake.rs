//! The tabs of a lake table's page: its history, files and partitions.

use super::catalog::PATH;
use super::catalog_script::{Description, LISTED_ROWS, Tab, Target};
use super::rows::Row;
use crate::format::{bytes, count};
use crate::layout::{cell, fact, head, number_cell};
use firesteel_proto::v1::ResultPlace;
use maud::{Html, html};
use serde_json::Value;

const FORMATS: [&str; 3] = ["delta", "iceberg", "paimon"];

/// A row of a result. The formats have more columns than these pages show, each its own, so they are found by name.
#[derive(Clone, Copy)]
struct Record<'a>(&'a ResultPlace, &'a Row);

impl<'a> Record<'a> {
    fn text(self, column: &str) -> &'a str {
        let at = self.0.columns.iter().position(|known| known.name == column);
        at.and_then(|at| self.1.get(at)?.as_deref()).unwrap_or_default()
    }

    fn number(self, column: &str, shown: fn(u64) -> String) -> String {
        self.text(column).parse().map_or("–".to_owned(), shown)
    }

    /// A map or a struct as `name = value`, each on a line.
    fn entries(self, column: &str) -> Html {
        let Ok(Value::Object(entries)) = serde_json::from_str(self.text(column)) else {
            return html! { (self.text(column)) };
        };
        html! { @for (name, value) in &entries { div {
            span.quiet { (name) " = " }
            @match value {
                Value::Null => i.quiet { "NULL" },
                Value::String(text) => (text),
                other => (other.to_string()),
            }
        } } }
    }
}

/// Nothing for a table of another format.
pub fn tabs(target: &Target, description: &Description<'_>) -> Html {
    let is_lake = |(name, value): &(&str, &str)| {
        *name == "Provider" && FORMATS.iter().any(|format| value.eq_ignore_ascii_case(format))
    };
    let all = [
        (None, "Columns"),
        (Some(Tab::History), "History"),
        (Some(Tab::Files), "Files"),
        (Some(Tab::Partitions), "Partitions"),
    ];
    html! { @if description.details.iter().any(is_lake) {
        nav.tabs aria-label="Parts of this table" { @for (tab, name) in all {
            a href=(Target { tab, ..target.clone() }.url(PATH)) aria-current=[(tab == target.tab).then_some("true")] { (name) }
        } }
    } }
}

/// `detail` is the result of `DESCRIBE DETAIL`, and `listed` that of the tab's own statement.
pub fn content(tab: Tab, detail: (&ResultPlace, &[Row]), listed: (&ResultPlace, &[Row])) -> Html {
    let Some(detail) = detail.1.first().map(|row| Record(detail.0, row)) else { return html! {} };
    let records: Vec<Record<'_>> = listed.1.iter().map(|row| Record(listed.0, row)).collect();
    let partition_by: Vec<String> = serde_json::from_str(detail.text("partitionColumns")).unwrap_or_default();
    let (shown, is_partitioned) = (&records[..records.len().min(LISTED_ROWS)], !partition_by.is_empty());
    let (table, first) = match tab {
        Tab::History => (history(shown), "newest versions"),
        Tab::Files => (files(shown, detail.text("location"), is_partitioned), "largest files"),
        Tab::Partitions => (partitions(shown), "largest partitions"),
    };
    html! {
        section #details { dl.facts {
            (fact("Format", detail.text("format")))
            (fact("Files", detail.number("numFiles", count)))
            (fact("Size", detail.number("sizeInBytes", bytes)))
            @if is_partitioned { (fact("Partitioned by", partition_by.join(", "))) }
        } }
        section #listed {
            @if tab == Tab::Partitions && !is_partitioned { p.note { "This table is not partitioned." } }
            @else if shown.is_empty() { p.note { "There are none." } }
            @else {
                (table)
                @if records.len() > shown.len() { p.note { "The " (LISTED_ROWS) " " (first) " are shown." } }
            }
        }
    }
}

fn history(versions: &[Record<'_>]) -> Html {
    html! { table {
        (head("Versions, the newest first", &["#Version", "Time", "User", "Operation", "Metrics"]))
        tbody { @for version in versions { tr {
            (number_cell("Version", version.text("version")))
            (cell("Time", version.text("timestamp")))
            (cell("User", version.text("userName")))
            (cell("Operation", html! { strong { (version.text("operation")) } div.name { (version.entries("operationParameters")) } }))
            (cell("Metrics", version.entries("operationMetrics")))
        } } }
    } }
}

fn files(files: &[Record<'_>], location: &str, is_partitioned: bool) -> Html {
    let columns: Vec<&str> = ["File", "Partition", "#Rows", "#Size"]
        .into_iter()
        .filter(|name| is_partitioned || *name != "Partition")
        .collect();
    html! { table {
        (head("Data files, the largest first", &columns))
        tbody { @for file in files { tr {
            (cell("File", html! { span.name { (within(location, file.text("file_path"))) } }))
            @if is_partitioned { (cell("Partition", file.entries("partition"))) }
            (number_cell("Rows", file.number("record_count", count)))
            (number_cell("Size", file.number("file_size_in_bytes", bytes)))
        } } }
    } }
}

fn partitions(partitions: &[Record<'_>]) -> Html {
    html! { table {
        (head("Partitions, the largest first", &["Partition", "#Files", "#Rows", "#Size"]))
        tbody { @for partition in partitions { tr {
            (cell("Partition", partition.entries("partition")))
            (number_cell("Files", partition.number("file_count", count)))
            (number_cell("Rows", partition.number("record_count", count)))
            (number_cell("Size", partition.number("total_data_file_size_in_bytes", bytes)))
        } } }
    } }
}

/// The path from the table's directory; the whole of one that lies elsewhere.
fn within<'a>(location: &str, path: &'a str) -> &'a str {
    let below = path
        .trim_start_matches("file:")
        .strip_prefix(location.trim_start_matches("file:").trim_end_matches('/'));
    below.and_then(|below| below.strip_prefix('/')).unwrap_or(path)
}
