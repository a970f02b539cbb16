//! One run of a streaming query: its figures, and charts of its last batches.

use crate::curve::{Curve, curve};
use crate::format::{bytes, count, duration, moment, utc_time};
use crate::layout::{Live, Page, Section, cell, fact, head, mark, number_cell, path};
use crate::{Answer, View, application_path};
use axum::extract::Path;
use firesteel_master_core::Application;
use firesteel_proto::v1::{StreamBatch, StreamEvent, StreamProgress, StreamTotals};
use maud::{Html, html};

const DAY_MS: u64 = 86_400_000;

fn state(app: &Application, stream: &StreamProgress) -> Html {
    match (stream.is_active && !app.state.is_final(), stream.problem.is_empty()) {
        (true, true) => mark("run", "▶", "running"),
        (true, false) => mark("wait", "◔", "waiting"),
        (false, false) if !stream.is_active => mark("bad", "✕", "failed"),
        (false, _) => mark("quiet", "■", "stopped"),
    }
}

pub fn table(queries: &[(&Application, &StreamProgress)]) -> Html {
    html! { @if !queries.is_empty() { section #queries {
        h2 { "Streaming queries " span.count { (queries.len()) } }
        table {
            (head("Streaming queries", &["Query", "State", "#Batches", "#Rows", "#Lag"]))
            tbody { @for (app, stream) in queries { tr {
                @let run: String = url::form_urlencoded::byte_serialize(stream.run_id.as_bytes()).collect();
                (cell("Query", html! {
                    a.name href=(format!("{}/stream/{run}", application_path(&app.id))) { (stream.name) } div.id { (app.spec.name) }
                }))
                (cell("State", html! { (state(app, stream)) @if !stream.problem.is_empty() { div.warn { (crate::job::short(&stream.problem, 200)) } } }))
                (number_cell("Batches", count(stream.batches)))
                (number_cell("Rows", count(stream.rows)))
                (number_cell("Lag", if stream.lag.is_empty() { String::new() } else { count(stream.lag_messages()) }))
            } } }
        }
    } } }
}

pub async fn page(view: View, Path((id, run)): Path<(String, String)>) -> Answer {
    let app = view.application(&id, "")?;
    let progress = view.progress(&app.id).unwrap_or_default();
    let Some(stream) = progress.streams.iter().find(|stream| stream.run_id == run) else {
        return Ok(view.not_found(
            "No such query",
            &html! { p { "The application tells of no such streaming query." } },
        ));
    };
    let heading = html! {
        (path(&[(application_path(&app.id), app.spec.name.clone())], &stream.name))
        h1 { span.name { (stream.name) } " " (state(&app, stream)) }
        @if !stream.problem.is_empty() { p.notice.bad role="alert" { (stream.problem) } }
        @if !app.is_private { p.facts-line { span { "From " code { (stream.sources.join(", ")) } } span { "to " code { (stream.sink) } } } }
    };
    let live = if app.state.is_final() { Live::Settled } else { Live::Often };
    let page = Page::new(&stream.name, Section::Streams, live).part("head", &heading);
    Ok(view
        .page(page.part("figures", &figures(&view, stream)).part("events", &events(&view, &stream.events))))
}

pub fn figures(view: &View, stream: &StreamProgress) -> Html {
    let last = stream.recent.last();
    // A history record of release 0.3 has only the figures of the last run.
    let of_run = StreamTotals {
        batches: stream.batches,
        rows: stream.rows,
        bad_rows: stream.bad_rows,
        rescued_rows: 0,
    };
    let totals = stream.totals.unwrap_or(of_run);
    html! {
        dl.facts #figures {
            (fact("Batches", count(totals.batches)))
            (fact("Input rows", count(totals.rows)))
            @if totals.bad_rows > 0 { (fact("Bad messages", count(totals.bad_rows))) }
            @if totals.rescued_rows > 0 { (fact("Rows with rescued values", count(totals.rescued_rows))) }
            @if let Some(last) = last {
                (fact("Last batch", html! { (moment(last.started_ms, view.now_ms)) ", took " (duration(last.duration_ms)) }))
                @if last.watermark_ms > 0 { (fact("Watermark", utc_time(last.watermark_ms))) }
                @if last.state_bytes > 0 { (fact("State", format!("{} rows, {}", count(last.state_rows), bytes(last.state_bytes)))) }
            }
            @if !stream.lag.is_empty() { (fact("Lag", crate::format::plural(stream.lag_messages(), "message"))) }
            @if let Some(ms) = stream.catch_up_ms() { (fact("Caught up in", duration(ms))) }
        }
        (charts(stream))
        @if !stream.lag.is_empty() { section #lag {
            h2 { "Lag by partition" }
            table {
                (head("Lag by partition", &["Partition", "#Messages", "#Age of the oldest"]))
                tbody { @for lag in &stream.lag { tr {
                    (cell("Partition", html! { code { (lag.partition) } }))
                    (number_cell("Messages", count(lag.messages)))
                    (number_cell("Age of the oldest", if lag.messages == 0 { String::new() } else { duration(lag.ms) }))
                } } }
            }
        } }
    }
}

pub fn events(view: &View, events: &[StreamEvent]) -> Html {
    html! { @if !events.is_empty() { section #notices {
        h2 { "Notices and failures" }
        table {
            (head("Notices and failures", &["When", "What"]))
            tbody { @for event in events.iter().rev() { tr {
                (cell("When", moment(event.at_ms, view.now_ms)))
                (cell("What", &event.text))
            } } }
        }
    } } }
}

fn charts(stream: &StreamProgress) -> Html {
    let [first, .., last] = stream.recent.as_slice() else {
        return html! { p.note { "Charts follow with the second batch." } };
    };
    // Without the day, unless they have several.
    let is_one_day = first.started_ms / DAY_MS == last.started_ms / DAY_MS;
    let place = &|at_ms: f64| {
        let time = utc_time(at_ms as u64);
        match time.split_once(' ') {
            Some((_, clock)) if is_one_day => clock.to_owned(),
            _ => time,
        }
    };
    let chart = |title: &str, points: &[(f64, f64)], label: fn(u64) -> String| {
        curve(&Curve { title, points, place, label: &|value| label(value as u64) })
    };
    let points = |of: fn(&StreamBatch) -> u64| {
        stream.recent.iter().map(|batch| (batch.started_ms as f64, of(batch) as f64)).collect::<Vec<_>>()
    };
    let rate = |(at, batch): (usize, &StreamBatch)| {
        let before = at.checked_sub(1).map(|before| stream.recent[before].started_ms);
        let ms = before.map_or(batch.duration_ms, |before| batch.started_ms.saturating_sub(before));
        (batch.started_ms as f64, batch.rows as f64 * 1000.0 / ms.max(1) as f64)
    };
    // Since 1970 it would be a flat line.
    let watermarks = stream.recent.iter().filter(|batch| batch.watermark_ms > 0);
    let watermarks: Vec<_> = watermarks
        .map(|batch| (batch.started_ms as f64, batch.started_ms.saturating_sub(batch.watermark_ms) as f64))
        .collect();
    html! { section #charts {
        h2 { "The last " (stream.recent.len()) " batches" }
        div.pair {
            (chart("Input rows a second", &stream.recent.iter().enumerate().map(rate).collect::<Vec<_>>(), count))
            (chart("Batch time", &points(|batch| batch.duration_ms), duration))
            @if !stream.lag.is_empty() { (chart("Lag in messages", &points(|batch| batch.lag), count)) }
            (chart("Watermark behind the clock", &watermarks, duration))
            @if last.state_bytes > 0 { (chart("State size", &points(|batch| batch.state_bytes), bytes)) }
        }
    } }
}
