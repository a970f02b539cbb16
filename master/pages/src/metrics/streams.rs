//! The metrics of syncs, of applications that always run, and of streaming queries.

use super::Gauges;
use crate::View;
use crate::streams::active_streams;
use firesteel_master_core::AlwaysState;
use firesteel_proto::v1::{StreamProgress, StreamTotals};
use std::collections::BTreeMap;
use std::fmt::Write;

fn escaped(label: &str) -> String {
    label.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n")
}

fn seconds(ms: u64) -> f64 {
    ms as f64 / 1000.0
}

pub fn add(view: &View, out: &mut Gauges) {
    states(view, out);

    // A series must not stand twice, so of two queries with the same names the later application's counts.
    let labelled = active_streams(view).into_iter().map(|(app, stream)| {
        (
            format!("{{application=\"{}\",query=\"{}\"}}", escaped(&app.spec.name), escaped(&stream.name)),
            stream,
        )
    });
    let streams: BTreeMap<String, StreamProgress> = labelled.collect();
    if streams.is_empty() {
        return;
    }

    let mut gauge = |name: &str, help: &str, value: &dyn Fn(&StreamProgress) -> Option<f64>| {
        out.family(name, help);
        for (labels, value) in streams.iter().filter_map(|(labels, stream)| Some((labels, value(stream)?))) {
            let _ = writeln!(out.0, "{name}{labels} {value}");
        }
    };
    gauge("firesteel_stream_waiting", "1 while its source does not answer.", &|stream| {
        Some((!stream.problem.is_empty()).into())
    });
    gauge("firesteel_stream_lag_messages", "Messages that no committed batch has.", &|stream| {
        stream.lag.first().map(|_| stream.lag_messages() as f64)
    });
    gauge("firesteel_stream_lag_seconds", "The age of the oldest of them.", &|stream| {
        stream.lag.first().map(|_| seconds(stream.lag_ms()))
    });
    gauge("firesteel_stream_last_commit_age_seconds", "Seconds since its last batch has ended.", &|stream| {
        Some(seconds(view.now_ms.saturating_sub(stream.last_commit_ms()?)))
    });
    gauge("firesteel_stream_state_rows", "Rows in its state.", &|stream| {
        Some(stream.recent.last()?.state_rows as f64)
    });
    gauge("firesteel_stream_state_bytes", "The size of its state.", &|stream| {
        Some(stream.recent.last()?.state_bytes as f64)
    });

    let mut counter = |name: &str, help: &str, value: fn(StreamTotals) -> u64| {
        let values =
            streams.iter().filter_map(|(labels, stream)| Some((labels.as_str(), value(stream.totals?))));
        out.counter(name, help, &Vec::from_iter(values));
    };
    counter("firesteel_stream_batches_total", "Batches of all its runs.", |totals| totals.batches);
    counter("firesteel_stream_rows_total", "Input rows of all its runs.", |totals| totals.rows);
    counter("firesteel_stream_bad_rows_total", "Messages in a sync's table of errors.", |totals| {
        totals.bad_rows
    });
    counter("firesteel_stream_rescued_rows_total", "Rows of a sync with a rescued value.", |totals| {
        totals.rescued_rows
    });
}

fn states(view: &View, out: &mut Gauges) {
    let state = &view.published.state;
    for (name, help, is_of_syncs) in [
        ("firesteel_sync_state", "1 for the state that a sync is in.", true),
        ("firesteel_always_state", "1 for the state of an application that always runs.", false),
    ] {
        let all = Vec::from_iter(state.always_on().filter(|one| one.sync.is_some() == is_of_syncs));
        if !all.is_empty() {
            out.family(name, help);
        }

        for one in all {
            for each in
                [AlwaysState::Stopped, AlwaysState::Starting, AlwaysState::Running, AlwaysState::Failed]
            {
                let labels =
                    format!("application=\"{}\",state=\"{}\"", escaped(&one.spec.name), each.as_str());
                let _ = writeln!(out.0, "{name}{{{labels}}} {}", u8::from(one.state(state) == each));
            }
        }
    }
}
