//! A result as a table that sorts and pages. Which result, order and page stand in the address, so it needs no script.

use super::chart::chart;
use super::rows::{self, Row, is_number, type_name};
use crate::actions::error_text;
use crate::format::{count, plural};
use crate::layout::{on_page, pager};
use crate::{View, logs};
use firesteel_master_core::Application;
use firesteel_proto::progress::statement_number;
use firesteel_proto::v1::{ColumnDescription, Progress, ResultPlace};
use maud::{Html, html};
use serde::Deserialize;
use std::sync::Arc;
use tonic::Status;

/// The page sorts so much of a result; downloads have all of it.
const BYTES_MAX: u64 = 4 << 20;
const ROWS_MAX: usize = 10_000;
const PER_PAGE: usize = 100;
const CELL_CHARS_MAX: usize = 20_000;

#[derive(Debug, Default, Clone, Copy, Deserialize)]
#[serde(default)]
pub struct Shown {
    /// Its number; without one the last that has a result.
    statement: Option<u64>,
    /// A column, from 0.
    sort: Option<usize>,
    descending: bool,
    page: usize,
}

pub async fn section(view: &View, app: &Arc<Application>, progress: &Progress, shown: &Shown) -> Html {
    // Other applications have written what their submitters asked for.
    let Some(run) = &progress.console else {
        return html! { section { h2 { "Result" } (logs::result(view, app).await) } };
    };
    let wanted = run.results.iter().find(|result| Some(statement_number(result.job)) == shown.statement);
    let Some(result) = wanted.or(run.results.last()) else { return html! {} };
    let number = statement_number(result.job);
    let here = format!("/sql/{}?statement={number}", app.id);
    let rows = read(view, app, result).await;
    html! {
        section #results tabindex="-1" {
            div.title {
                h2 { "Result " span.count { (plural(result.rows, "row")) @if !result.is_complete { ", incomplete" } } }
                @if result.is_complete { div.actions { @for format in ["CSV", "Parquet", "JSON"] {
                    a.button href=(format!("/sql/{}/{number}/{}", app.id, format.to_lowercase())) aria-label=(format!("Download as {format}")) { "↓ " (format) }
                } } }
            }
            @if run.results.len() > 1 { nav.tabs aria-label="Results" { @for other in run.results.iter().map(|other| statement_number(other.job)) {
                a href=(format!("/sql/{}?statement={other}#results", app.id)) aria-current=[(other == number).then_some("true")] { "result " (other) }
            } } }
            @match rows {
                Ok(rows) => (table(result, rows, &here, shown)),
                Err(error) => (error_text(&error)),
            }
        }
    }
}

pub async fn read(view: &View, app: &Arc<Application>, result: &ResultPlace) -> Result<Vec<Row>, Status> {
    let (mut output, mut text) =
        (logs::Output::open(view, app, result.offset, result.bytes.min(BYTES_MAX))?, Vec::new());
    while let Some(piece) = output.next().await? {
        text.extend(piece);
    }
    let lines =
        text.split_inclusive(|byte| *byte == b'\n').filter(|line| line.ends_with(b"\n")).take(ROWS_MAX);
    let rows: Result<_, _> = lines.map(|line| rows::row(line, &result.columns)).collect();
    rows.map_err(|error| Status::data_loss(format!("the result is damaged: {error}")))
}

fn table(result: &ResultPlace, mut rows: Vec<Row>, here: &str, shown: &Shown) -> Html {
    let columns = &result.columns;
    let sort = shown.sort.filter(|at| *at < columns.len());
    if let Some(at) = sort {
        rows::sort(&mut rows, at, is_number(&columns[at]), shown.descending);
    }
    let order = |at: usize, descending: bool| format!("{here}&sort={at}&descending={descending}");
    let link = |page: usize| {
        format!("{}&page={page}#results", sort.map_or(here.to_owned(), |at| order(at, shown.descending)))
    };
    let (on_this, page) = on_page(&rows, shown.page, PER_PAGE);
    let is_whole = rows.len() as u64 >= result.rows;
    html! {
        @if is_whole { (chart(columns, &rows)) }
        @else { p.note { "The first " (count(rows.len() as u64)) " rows are shown, and sorted, here. ORDER BY sorts all; downloads have all." } }
        div.sheet tabindex="0" role="group" aria-label="Rows, scrolls" { table #result {
            caption.hidden { "Result" }
            thead { tr { @for (at, column) in columns.iter().enumerate() {
                @let direction = (sort == Some(at)).then_some(if shown.descending { "descending" } else { "ascending" });
                th.number[is_number(column)] scope="col" aria-sort=[direction] {
                    a href=(format!("{}#results", order(at, direction == Some("ascending")))) aria-label=(format!("Sort by {}", column.name)) { (column.name) }
                    small { (type_name(&column.data_type)) }
                }
            } } }
            (body(columns, on_this))
        } }
        (pager(page, PER_PAGE, rows.len(), "rows", link))
    }
}

/// A few rows, in their order.
pub fn plain_table(columns: &[ColumnDescription], rows: &[Row]) -> Html {
    html! {
        div.sheet tabindex="0" role="group" aria-label="Rows, scrolls" { table #result {
            caption.hidden { "Rows" }
            thead { tr { @for column in columns { th.number[is_number(column)] scope="col" { (column.name) } } } }
            (body(columns, rows))
        } }
    }
}

fn body(columns: &[ColumnDescription], rows: &[Row]) -> Html {
    html! {
        tbody { @for row in rows { tr { @for (value, column) in row.iter().zip(columns) {
            td.number[is_number(column)] { @match value {
                None => i.quiet { "NULL" },
                Some(text) if text.contains('\n') => pre { (crate::job::short(text, CELL_CHARS_MAX)) },
                Some(text) => (crate::job::short(text, CELL_CHARS_MAX)),
            } }
        } } } }
    }
}
