//! Joins of streams against a nested loop over all rows.

use crate::query::{
    EVENT_TYPES, Event, MicroBatch, Query, Row, SESSION, assert_same_rows, batch_of, event_columns,
    record_batch, rows_of, streams,
};
use arrow::array::{BooleanArray, RecordBatch};
use arrow::datatypes::DataType;
use datafusion::common::{JoinType, ToDFSchema};
use datafusion::logical_expr::{cast, col, lit};
use firesteel_state::{Join, JoinSide, OutputMode};
use proptest::prelude::*;
use std::sync::Arc;

/// How much later than a row of each side its partner may be.
const REACH: [i64; 2] = [4, 2];

pub fn operator(kind: JoinType) -> Join {
    let both = record_batch([event_columns(&[]), event_columns(&[])].concat());
    let distance = cast(col("c4"), DataType::Int64) - cast(col("c1"), DataType::Int64);
    let condition = distance.between(lit(-REACH[1]), lit(REACH[0]));
    let side =
        |reach| JoinSide { columns: EVENT_TYPES.to_vec(), event_time: Some(2), expiry: Some((2, reach)) };

    Join {
        kind,
        keys: vec![DataType::Utf8],
        sides: REACH.map(side),
        condition: Some(
            SESSION.create_physical_expr(condition, &both.schema().to_dfschema().unwrap()).unwrap(),
        ),
    }
}

/// The condition on one side alone.
fn qualifies(event: &Event) -> Option<bool> {
    event.value.map(|value| value != -1)
}

pub fn input(events: &[Event]) -> RecordBatch {
    let [keys, times, values] = event_columns(events);
    let flags = BooleanArray::from_iter(events.iter().map(qualifies));
    record_batch([keys.clone(), keys, times, values, Arc::new(flags)])
}

fn nested_loop(join: &Join, [lefts, rights]: &[Vec<Event>; 2]) -> Vec<Row> {
    let meet = |left: &Event, right: &Event| {
        let is_near = left.time.zip(right.time).is_some_and(|(a, b)| b <= a + REACH[0] && a <= b + REACH[1]);
        left.key.is_some()
            && left.key == right.key
            && [left, right].map(qualifies) == [Some(true); 2]
            && (is_near || join.condition.is_none())
    };

    let mut rows = Vec::new();
    for left in lefts {
        let partners: Vec<Row> = rights.iter().filter(|right| meet(left, right)).map(Event::row).collect();
        match join.kind {
            JoinType::LeftSemi => rows.extend(partners.first().map(|_| left.row())),
            JoinType::Left | JoinType::Full if partners.is_empty() => {
                rows.push([left.row(), vec![None; 3]].concat())
            }
            _ => rows.extend(partners.into_iter().map(|right| [left.row(), right].concat())),
        }
    }

    if matches!(join.kind, JoinType::Right | JoinType::Full) {
        let unmatched = rights.iter().filter(|right| !lefts.iter().any(|left| meet(left, right)));
        rows.extend(unmatched.map(|right| [vec![None; 3], right.row()].concat()));
    }
    rows
}

fn check(join: &Join, stream: &[MicroBatch]) {
    let has_watermark = join.sides[0].event_time.is_some();
    let mut query = Query::new(join, OutputMode::Append);
    let mut sides = [Vec::new(), Vec::new()];
    let mut found = Vec::new();

    for batch in stream {
        let is_late = |event: &Event| has_watermark && batch.is_late(event.time);
        for chunk in &batch.chunks {
            sides[chunk.input].extend(chunk.events.iter().copied().filter(|event| !is_late(event)));
        }

        let output = query.run(join, batch, input);
        assert_eq!(output.late_rows, batch.events().filter(is_late).count() as u64);
        found.extend(rows_of(&output.rows));

        // Only rows without a partner wait for the watermark.
        if !join.kind.is_outer() {
            assert_same_rows(found.clone(), nested_loop(join, &sides));
        }
    }

    assert_same_rows(found, nested_loop(join, &sides));
    if has_watermark {
        assert!(query.stores.iter().all(|store| store.rows == 0 && store.bytes == 0));
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn inner_and_semi_joins_lose_nothing_by_eviction(stream in streams()) {
        for kind in [JoinType::Inner, JoinType::LeftSemi] {
            check(&operator(kind), &stream);
        }
    }

    #[test]
    fn outer_joins_are_complete_once_the_watermark_has_passed(mut stream in streams()) {
        // No watermark passes a row without a time.
        for chunk in stream.iter_mut().flat_map(|batch| &mut batch.chunks) {
            chunk.events.retain(|event| event.time.is_some());
        }

        for kind in [JoinType::Left, JoinType::Right, JoinType::Full] {
            check(&operator(kind), &stream);
        }
    }

    #[test]
    fn without_a_watermark_rows_of_all_batches_meet(stream in streams()) {
        let side = || JoinSide { columns: EVENT_TYPES.to_vec(), event_time: None, expiry: None };
        check(&Join { sides: [side(), side()], condition: None, ..operator(JoinType::Inner) }, &stream);
    }
}

#[test]
fn a_key_may_have_more_pairs_than_are_compared_at_once() {
    for sides in [[0, 1], [1, 0]] {
        let mut stream = Vec::new();
        for side in sides {
            let mut batch = batch_of((0..100).map(|value| [1, 1 + value % 40, value]));
            batch.chunks[0].input = side;
            stream.push(batch);
        }
        stream.push(MicroBatch { watermark: 1000, ..MicroBatch::default() });

        check(&operator(JoinType::Full), &stream);
        check(&operator(JoinType::LeftSemi), &stream);
    }
}
