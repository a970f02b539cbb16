//! A limit against the beginning of all rows.

use crate::query::{EVENT_TYPES, Event, Query, event_columns, record_batch, rows_of, streams};
use firesteel_state::{GlobalLimit, OutputMode};
use proptest::prelude::*;

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn the_first_rows_of_all_batches_pass(stream in streams(), limit in 0..20usize) {
        let operator = GlobalLimit { columns: EVENT_TYPES.to_vec(), limit: limit as u64 };
        let mut query = Query::new(&operator, OutputMode::Append);

        let mut left = limit;
        for batch in &stream {
            let expected = Vec::from_iter(batch.events().take(left).map(|event| event.row()));
            left -= expected.len();

            let output = query.run(&operator, batch, |events: &[Event]| record_batch(event_columns(events)));
            assert_eq!(rows_of(&output.rows), expected);
        }
    }
}
