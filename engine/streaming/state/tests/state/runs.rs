//! Format 2: the hash, what a batch reads and writes, and damaged files.

use crate::query::{
    Event, MicroBatch, Query, assert_same_rows, batch_of, column, record_batch, rows_of, streams,
};
use crate::{deduplicate, join};
use arrow::array::{ArrayRef, StructArray};
use arrow::datatypes::DataType;
use datafusion::common::JoinType;
use firesteel_state::{
    Deduplicate, HashRanges, Manifest, OutputMode, Retention, Run, RunFile, Sizes, hash_keys, runs_to_compact,
};
use proptest::prelude::*;
use std::collections::BTreeSet;
use std::sync::Arc;

/// With another hash, no stored key would be found again.
#[test]
fn the_hash_is_a_stored_format() {
    let types = [
        DataType::Boolean,
        DataType::Int32,
        DataType::Float64,
        DataType::Decimal128(20, 2),
        DataType::Utf8,
        DataType::new_list(DataType::Utf8View, true),
    ];
    let mut columns = types.map(|data_type| column([Some(1), Some(7), None], &data_type)).to_vec();
    columns.push(Arc::new(StructArray::from(record_batch(columns.clone()))));
    let sliced: Vec<ArrayRef> = columns.iter().map(|column| column.slice(1, 2)).collect();

    assert_eq!(hash_keys(&sliced, 2).unwrap(), hash_keys(&columns, 3).unwrap()[1..]);
    assert_eq!(hash_keys(&sliced, 2).unwrap(), [12_947_647_098_448_825_363, 2_967_514_259_942_960_035]);
}

#[test]
fn ranges_have_each_hash_once() {
    for ranges in [1, 2, 3, 7, 1024].map(HashRanges) {
        let mut next = Some(0);
        for number in 0..ranges.0 {
            let (first, last) = ranges.range(number).into_inner();
            assert_eq!(Some(first), next);
            assert_eq!([first, last].map(|hash| ranges.number_of(hash)), [number; 2]);
            next = last.checked_add(1);
        }
        assert_eq!(next, None);
    }
}

#[test]
fn a_batch_reads_and_writes_only_what_it_touches() {
    let operator = deduplicate::operator(1, Retention::Within(0));
    let sizes = Sizes { block: 4096, ..Sizes::default() };
    let mut query = Query::new(&operator, OutputMode::Append);
    query.run(
        &operator,
        &MicroBatch { sizes, ..batch_of((1..=20_000).map(|key| [key, key, 0])) },
        deduplicate::input(1),
    );

    let batch = MicroBatch { watermark: 2, ..batch_of([[500, 9, 0], [-1, 9, 0]]) };
    let output = query.run(&operator, &batch, deduplicate::input(1));
    assert_eq!((output.updated, output.removed), (1, 2));
    assert_eq!(query.stores[0].runs[1].rows(), 3);
    assert!(query.files.bytes_read.take() < query.files.contents.borrow()[0].len() as u64 / 10);

    query.run(&operator, &MicroBatch { watermark: 2, ..MicroBatch::default() }, deduplicate::input(1));
    assert_eq!(query.files.bytes_read.get(), 0);
    assert_eq!(query.files.contents.borrow().len(), 2);
}

#[test]
fn the_blocks_of_a_small_state_are_read_once() {
    let operator = deduplicate::operator(1, Retention::Within(0));
    let batch = MicroBatch { is_cached: true, ..batch_of((1..=5_000).map(|key| [key, key, 0])) };
    let mut query = Query::new(&operator, OutputMode::Append);
    query.run(&operator, &batch, deduplicate::input(1));

    let [first, second] = [(); 2].map(|()| {
        assert_eq!(query.run(&operator, &batch, deduplicate::input(1)).rows.num_rows(), 0);
        query.files.bytes_read.take()
    });

    // Only the footer is read again.
    assert!(second < first / 10, "{first}, then {second}");
}

#[test]
fn compaction_keeps_runs_few_and_rewrites_a_row_few_times() {
    let file = |rows| RunFile {
        name: String::new(),
        footer: 0..0,
        hashes: HashRanges::ALL,
        expiries: None,
        rows,
        bytes: 0,
    };
    let mut store =
        Query::new(&deduplicate::operator(1, Retention::Forever), OutputMode::Append).stores.remove(0);
    let mut rewritten = 0;

    for batch in 0..10_000 {
        let rows = 1 + batch * 7919 % 2000;
        store.rows += rows;
        store.runs.push(Run { files: vec![file(rows)], expired_through: None });
        if let Some(runs) = runs_to_compact(&store, 0) {
            let rows = store.runs[runs.clone()].iter().map(Run::rows).sum();
            store.replace_runs(runs, vec![file(rows)]);
            rewritten += rows;
        }
        assert!(store.runs.len() <= 25);
    }
    assert!(rewritten <= 9 * store.rows);

    store.rows = 0;
    assert_eq!(runs_to_compact(&store, 0), Some(0..store.runs.len()));
}

#[test]
fn each_changed_byte_and_each_cut_is_found() {
    let operator = deduplicate::operator(1, Retention::Within(0));
    let mut query = Query::new(&operator, OutputMode::Append);
    query.run(&operator, &batch_of([[1, 23, 6], [2, 23, 7]]), deduplicate::input(1));
    let damaged = |whole: Vec<u8>| {
        (0..whole.len()).flat_map(move |index| {
            let mut changed = whole.clone();
            changed[index] ^= 1 << (index % 7);
            [changed, whole[..index].to_vec()]
        })
    };

    for bytes in damaged(query.files.contents.take().remove(0)) {
        query.files.contents.replace(vec![bytes]);
        let outcome = query.try_run(
            &operator,
            &MicroBatch { watermark: 30, ..MicroBatch::default() },
            deduplicate::input(1),
        );
        assert!(outcome.unwrap_err().to_string().contains("file 0: it"));
    }

    let manifest = Manifest { operators: vec![query.stores], first_open_batch: 1 };
    for bytes in damaged(manifest.text().unwrap().into()) {
        assert!(Manifest::parse(str::from_utf8(&bytes).unwrap()).is_err());
    }
}

#[test]
fn a_key_whose_state_does_not_fit_is_named_as_the_cause() {
    let operator = join::operator(JoinType::Inner);
    let mut batch = MicroBatch {
        sizes: Sizes { block: 500, key_max: 2000, ..Sizes::default() },
        ..batch_of([[1, 1, 1]; 100])
    };
    let mut query = Query::new(&operator, OutputMode::Append);
    query.run(&operator, &batch, join::input);

    batch.chunks[0].input = 1;
    assert!(
        query
            .try_run(&operator, &batch, join::input)
            .unwrap_err()
            .to_string()
            .contains("the state of one key")
    );
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]

    #[test]
    fn keys_of_any_type_are_known_again_after_a_restart(stream in streams()) {
        for data_type in [
            DataType::Int8,
            DataType::Float64,
            DataType::Decimal128(20, 2),
            DataType::Date32,
            DataType::Utf8View,
            DataType::Binary,
            DataType::new_list(DataType::Utf8, true),
            DataType::Dictionary(Box::new(DataType::Int32), Box::new(DataType::Utf8)),
        ] {
            let keys = vec![data_type.clone()];
            let columns = vec![DataType::Int64];
            let operator = Deduplicate { keys, columns, event_time: None, retention: Retention::Forever };
            let input = |events: &[Event]| {
                let values = || events.iter().map(|event| event.value);
                record_batch([column(values(), &data_type), column(values(), &DataType::Int64)])
            };

            let mut query = Query::new(&operator, OutputMode::Append);
            let mut seen = BTreeSet::new();
            for batch in &stream {
                let new = batch.events().map(|event| event.value).filter(|value| seen.insert(*value));
                let new = new.map(|value| vec![value]).collect();
                assert_same_rows(rows_of(&query.run(&operator, batch, input).rows), new);
            }
        }
    }
}
