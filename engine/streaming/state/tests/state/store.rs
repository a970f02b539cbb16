//! The store against a map. A user's function with state can read, put and remove any entry.

use crate::query::{
    Cell, Event, Query, Row, TIMESTAMP, assert_same_rows, batch_of, column, event_columns, record_batch,
    rows_of, streams,
};
use arrow::array::RecordBatch;
use arrow::compute::cast;
use arrow::datatypes::DataType;
use datafusion::error::Result;
use firesteel_state::{FlatMapGroups, OutputMode, has_expired};
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

// The columns of a call.
const PART: usize = 0;
const GROUP: usize = 1;
const KIND: usize = 2;
pub const STATE: usize = 3;
pub const DUE: usize = 4;
pub const KEY: usize = 5;
const TIME: usize = 6;
const VALUE: usize = 7;
const CALL_COLUMNS: usize = 10;

/// Gives its call as output. A key's state and timer become the value and time of its last row of the
/// stream, so a key without such a row is removed.
fn echo(call: RecordBatch) -> Result<RecordBatch> {
    let rows = rows_of(&call);
    let mut answer: Vec<Row> = rows.iter().map(|row| [&[None; 3], &row[..]].concat()).collect();
    for group in rows.chunk_by(|a, b| a[GROUP] == b[GROUP]) {
        let last = group.last().unwrap();
        answer.push([&[last[GROUP], last[VALUE], last[TIME]][..], &[None; CALL_COLUMNS]].concat());
    }

    let cells = |index: usize| column(answer.iter().map(|row| row[index]), &DataType::Int64);
    let mut columns: Vec<_> = (0..3 + CALL_COLUMNS).map(cells).collect();
    columns[1] = cast(&cast(&columns[1], &DataType::Utf8)?, &DataType::Binary)?;
    Ok(record_batch(columns))
}

pub fn operator(now_ms: i64) -> FlatMapGroups<'static> {
    let columns = vec![TIMESTAMP, DataType::Int64];
    FlatMapGroups {
        name: "applyInPandasWithState",
        signature: "digits".to_owned(),
        keys: vec![DataType::Utf8],
        inputs: [columns.clone(), columns],
        output: vec![DataType::Int64; CALL_COLUMNS],
        event_time: Some(1),
        now_ms: Some(now_ms),
        parts_max: 3,
        function: &echo,
    }
}

pub fn input(events: &[Event]) -> RecordBatch {
    record_batch(event_columns(events))
}

#[derive(Default, PartialEq)]
struct Entry {
    state: Cell,
    due: Cell,
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    #[test]
    fn the_store_is_a_map_across_ranges_compactions_and_restarts(stream in streams()) {
        let mut query = Query::new(&operator(0), OutputMode::Update);
        let mut model = BTreeMap::<Cell, Entry>::new();

        for batch in &stream {
            let mut called = BTreeMap::<Cell, [Vec<Event>; 2]>::new();
            for (key, _) in model.iter().filter(|(_, entry)| batch.evicts(entry.due)) {
                called.entry(*key).or_default();
            }
            let is_due = has_expired(&query.stores[0], batch.watermark * 1000, &query.files).unwrap();
            assert_eq!(is_due, !called.is_empty());

            for chunk in &batch.chunks {
                for event in chunk.events.iter().filter(|own| chunk.input == 1 || !batch.is_late(own.time)) {
                    called.entry(event.key).or_default()[chunk.input].push(*event);
                }
            }

            let mut expected = Vec::new();
            let mut updated = 0;
            let mut removed = 0;
            for (key, [events, initial]) in called {
                let old = model.remove(&key).unwrap_or_default();
                expected.push([Some(0), old.state, old.due, key, None, None, None, None]);
                for event in &initial {
                    expected.push([Some(2), None, None, key, None, None, event.time, event.value]);
                }
                for event in &events {
                    expected.push([Some(1), None, None, key, event.time, event.value, None, None]);
                }

                let new = events.last().map(|last| Entry { state: last.value, due: last.time });
                if let Some(new) = new.filter(|new| *new != Entry::default()) {
                    model.insert(key, new);
                    updated += 1;
                } else if old != Entry::default() {
                    removed += 1;
                }
            }

            let output = query.run(&operator(batch.watermark), batch, input);
            let mut found = rows_of(&output.rows);
            found.sort_by_key(|row| row[KEY]);
            assert_eq!(Vec::from_iter(found.iter().map(|row| &row[KIND..])), expected);
            assert_eq!(query.rows(), model.len());
            assert_eq!((output.updated, output.removed), (updated, removed));
        }
    }
}

#[test]
fn many_groups_are_shared_out_whole() {
    let batch = batch_of((0..3500).map(|value| [value % 101, 1, value]));
    let operator = operator(0);
    let rows = rows_of(&Query::new(&operator, OutputMode::Update).run(&operator, &batch, input).rows);

    assert_eq!(BTreeSet::from_iter(rows.iter().map(|row| row[PART])).len(), operator.parts_max);
    assert_eq!(BTreeSet::from_iter(rows.iter().map(|row| [row[PART], row[KEY]])).len(), 101);

    let events = rows.iter().filter(|row| row[KIND] == Some(1)).map(|row| row[KEY..=VALUE].to_vec());
    assert_same_rows(events.collect(), batch.events().map(|event| event.row()).collect());
}

#[test]
fn the_state_of_an_unknown_group_is_an_error() {
    for group in [-1, 1] {
        let types = [DataType::Int64, DataType::Binary, DataType::Int64];
        let function = |_| Ok(record_batch(types.iter().map(|data_type| column([Some(group)], data_type))));
        let operator = FlatMapGroups { function: &function, output: Vec::new(), ..operator(0) };

        let outcome =
            Query::new(&operator, OutputMode::Update).try_run(&operator, &batch_of([[1, 1, 1]]), input);
        assert!(outcome.unwrap_err().to_string().contains("the state of no group"));
    }
}
