//! Deduplication against a search among all earlier rows.

use crate::query::{
    EVENT_TYPES, Event, MicroBatch, Query, assert_same_rows, event_columns, record_batch, rows_of, streams,
};
use arrow::array::RecordBatch;
use firesteel_state::{Deduplicate, OutputMode, Retention};
use proptest::prelude::*;

/// By so many of an event's first columns.
pub fn operator(keys: usize, retention: Retention) -> Deduplicate {
    Deduplicate {
        keys: EVENT_TYPES[..keys].to_vec(),
        columns: EVENT_TYPES.to_vec(),
        event_time: (retention != Retention::Forever).then_some(keys + 1),
        retention,
    }
}

pub fn input(keys: usize) -> impl Fn(&[Event]) -> RecordBatch {
    move |events| {
        let columns = event_columns(events);
        record_batch([&columns[..keys], &columns].concat())
    }
}

fn check(stream: &[MicroBatch], keys: usize, retention: Retention) {
    let operator = operator(keys, retention);
    let mut query = Query::new(&operator, OutputMode::Append);
    let mut seen = Vec::<Event>::new();

    for batch in stream {
        let mut expected = Vec::new();
        let mut late_rows = 0;
        for event in batch.events() {
            if retention != Retention::Forever && batch.is_late(event.time) {
                late_rows += 1;
            } else if seen.iter().all(|earlier| earlier.row()[..keys] != event.row()[..keys]) {
                seen.push(event);
                expected.push(event.row());
            }
        }

        // Only this kind may let a key pass twice.
        if let Retention::Within(delay) = retention {
            seen.retain(|first| first.time.unwrap_or(0) + delay > batch.watermark);
        }
        let is_stored = |event: &&Event| retention != Retention::UntilEventTime || !batch.evicts(event.time);

        let output = query.run(&operator, batch, input(keys));
        match batch.ranges {
            None => assert_eq!(rows_of(&output.rows), expected),
            Some(_) => assert_same_rows(rows_of(&output.rows), expected),
        }
        assert_eq!(output.late_rows, late_rows);
        assert_eq!(query.rows(), seen.iter().filter(is_stored).count());
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn the_first_row_of_each_key_passes(stream in streams(), keys in 0..4usize) {
        check(&stream, keys, Retention::Forever);
    }

    #[test]
    fn evicting_keys_by_their_event_time_lets_no_duplicate_pass(stream in streams()) {
        check(&stream, 2, Retention::UntilEventTime);
    }

    #[test]
    fn within_a_watermark_a_key_passes_again_after_the_delay(stream in streams(), delay in 0..4i64) {
        check(&stream, 1, Retention::Within(delay));
    }
}
