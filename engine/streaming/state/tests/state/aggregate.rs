//! Aggregations against one computation over all rows so far.

use crate::query::{
    Cell, Event, MicroBatch, Query, Row, SESSION, TIMESTAMP, assert_same_rows, column, event_columns,
    record_batch, rows_of, streams,
};
use arrow::array::{RecordBatch, StructArray};
use datafusion::common::ToDFSchema;
use datafusion::functions_aggregate::expr_fn::{
    avg, count, count_distinct, first_value, last_value, max, min, sum,
};
use datafusion::logical_expr::expr::NullTreatment;
use datafusion::logical_expr::{Expr, ExprFunctionExt, col, lit};
use firesteel_state::{Aggregate, OutputMode};
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

const WINDOW: i64 = 3;

/// Its start and its end.
type Window = [Cell; 2];

pub fn tumbling(event: &Event) -> Window {
    [0, WINDOW].map(|offset| Some(event.time?.div_euclid(WINDOW) * WINDOW + offset))
}

/// The gap depends on the row, so one window can lie inside another.
pub fn session(event: &Event) -> Window {
    let start = event.time.unwrap_or(0);
    [Some(start), Some(start + 1 + event.value.unwrap_or(0).rem_euclid(3))]
}

/// The key, the window and the value.
pub fn input(window: fn(&Event) -> Window) -> impl Fn(&[Event]) -> RecordBatch {
    move |events| {
        let [keys, _, values] = event_columns(events);
        let bounds = [0, 1].map(|side| column(events.iter().map(|event| window(event)[side]), &TIMESTAMP));
        record_batch([keys, Arc::new(StructArray::from(record_batch(bounds))), values])
    }
}

pub fn calls() -> Vec<Expr> {
    let value = || col("c2");
    vec![
        count(lit(1)),
        count_distinct(value()),
        sum(value()),
        sum(value()).filter(value().gt(lit(0i64))).build().unwrap(),
        avg(value() * lit(1000i64)),
        min(value()),
        max(value()),
        first_value(value(), Vec::new()),
        last_value(value(), Vec::new()),
        first_value(value(), Vec::new()).null_treatment(NullTreatment::IgnoreNulls).build().unwrap(),
        last_value(value(), Vec::new()).null_treatment(NullTreatment::IgnoreNulls).build().unwrap(),
    ]
}

/// By so many of the input's first columns.
pub fn operator(keys: usize) -> Aggregate {
    with_calls(keys, &calls())
}

pub fn with_calls(keys: usize, calls: &[Expr]) -> Aggregate {
    let input = input(tumbling)(&[]).schema().to_dfschema_ref().unwrap();
    let mut operator = Aggregate::new(&input, keys, calls, &SESSION).unwrap();
    operator.event_time = (keys == 2).then_some(1);
    operator
}

/// So many of the calls do not depend on the order of rows.
const UNORDERED_CALLS: usize = 7;

pub fn session_operator() -> Aggregate {
    let mut operator = with_calls(2, &calls()[..UNORDERED_CALLS]);
    operator.has_sessions = true;
    operator
}

/// What the calls of [`operator`] give.
pub fn aggregates(values: &[Cell]) -> Row {
    let present = || values.iter().flatten().copied();
    let total = present().reduce(|a, b| a + b);
    vec![
        Some(values.len() as i64),
        Some(BTreeSet::from_iter(present()).len() as i64),
        total,
        present().filter(|value| *value > 0).reduce(|a, b| a + b),
        total.map(|total| total * 1000 / present().count() as i64),
        present().min(),
        present().max(),
        values.first().copied().flatten(),
        values.last().copied().flatten(),
        present().next(),
        present().next_back(),
    ]
}

fn check_windows(stream: &[MicroBatch], mode: OutputMode) {
    let operator = operator(2);
    let mut query = Query::new(&operator, mode);
    let mut groups = BTreeMap::<[Cell; 3], Vec<Cell>>::new();

    for batch in stream {
        let mut updated = BTreeSet::new();
        let mut late = BTreeSet::new();
        for event in batch.events() {
            let [start, end] = tumbling(&event);
            let key = [event.key, start, end];
            if mode != OutputMode::Complete && batch.is_late(end) {
                late.insert(key);
            } else {
                updated.insert(key);
                groups.entry(key).or_default().push(event.value);
            }
        }

        let written = groups.iter().filter(|(key, _)| match mode {
            OutputMode::Append => batch.evicts(key[2]) && !batch.is_late(key[2]),
            OutputMode::Update => updated.contains(*key),
            OutputMode::Complete => true,
        });
        let expected = written.map(|(key, values)| [key.to_vec(), aggregates(values)].concat());
        let stored = groups.keys().filter(|[.., end]| mode == OutputMode::Complete || !batch.evicts(*end));

        let output = query.run(&operator, batch, input(tumbling));
        assert_same_rows(rows_of(&output.rows), expected.collect());
        assert_eq!(output.late_rows, late.len() as u64);
        assert_eq!(query.rows(), stored.count());
    }
}

/// The key and the session of an event: its window, grown until it meets no more of that key.
fn session_around(event: &Event, all: &[Event]) -> [Cell; 3] {
    let windows: Vec<Window> = all.iter().filter(|other| other.key == event.key).map(session).collect();
    let [mut start, mut end] = session(event);
    while let Some([from, to]) =
        windows.iter().find(|[from, to]| *from <= end && start <= *to && (*from < start || end < *to))
    {
        start = start.min(*from);
        end = end.max(*to);
    }
    [event.key, start, end]
}

fn check_sessions(stream: &[MicroBatch], mode: OutputMode) {
    let operator = session_operator();
    let is_complete = mode == OutputMode::Complete;
    let mut query = Query::new(&operator, mode);
    let mut open = Vec::new();

    for batch in stream {
        open.extend(batch.events().filter(|event| is_complete || !batch.is_late(session(event)[1])));
        let mut sessions = BTreeMap::<[Cell; 3], Vec<Event>>::new();
        for event in &open {
            sessions.entry(session_around(event, &open)).or_default().push(*event);
        }

        let mut expected = Vec::new();
        for (key, events) in sessions.iter().filter(|([.., end], _)| is_complete || batch.evicts(*end)) {
            let values: Vec<Cell> = events.iter().map(|event| event.value).collect();
            expected.push([key, &aggregates(&values)[..UNORDERED_CALLS]].concat());
        }
        sessions.retain(|[.., end], _| is_complete || !batch.evicts(*end));

        assert_same_rows(rows_of(&query.run(&operator, batch, input(session)).rows), expected);
        assert_eq!(query.rows(), sessions.len());
        open = sessions.into_values().flatten().collect();
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn append_mode_gives_a_window_once_when_the_watermark_reaches_its_end(stream in streams()) {
        check_windows(&stream, OutputMode::Append);
    }

    #[test]
    fn update_mode_gives_the_windows_that_have_new_rows(stream in streams()) {
        check_windows(&stream, OutputMode::Update);
    }

    #[test]
    fn complete_mode_ignores_the_watermark(stream in streams()) {
        check_windows(&stream, OutputMode::Complete);
    }

    #[test]
    fn without_keys_there_is_always_one_row(stream in streams()) {
        let operator = operator(0);
        let mut query = Query::new(&operator, OutputMode::Complete);
        let mut values = Vec::new();

        for batch in &stream {
            values.extend(batch.events().map(|event| event.value));
            assert_eq!(rows_of(&query.run(&operator, batch, input(tumbling)).rows), [aggregates(&values)]);
        }
    }

    #[test]
    fn sessions_that_meet_become_one(stream in streams()) {
        check_sessions(&stream, OutputMode::Complete);
    }

    #[test]
    fn the_watermark_closes_sessions(stream in streams()) {
        check_sessions(&stream, OutputMode::Append);
    }
}
