//! The stored format: segments of earlier releases, of other queries, and damaged ones.

use crate::query::{
    Event, MicroBatch, Query, Row, SESSION, assert_same_rows, batch_of, column, record_batch, rows_of,
    streams,
};
use crate::{aggregate, deduplicate, join, store};
use arrow::array::RecordBatch;
use arrow::datatypes::DataType;
use arrow::ipc::reader::StreamReader;
use arrow::ipc::writer::StreamWriter;
use datafusion::common::JoinType;
use firesteel_state::{Deduplicate, OutputMode, Retention, Segment, StatefulOperator};
use proptest::prelude::*;
use std::collections::BTreeSet;

/// The bytes that end an Arrow stream. They hold no data.
const END_MARKER: usize = 8;

/// `format-1/OPERATOR.BATCH.STORE` were written by the code of commit 6de757f, and are never written anew.
///
/// | batch | input | watermark | key, time, value |
/// |---|---|---|---|
/// | 0, a snapshot | the first | 0 | 1, 1, 10 and 2, 21, 20 and 3, 21, 30 |
/// | 1, its changes | a join's second | 10 | 2, 22, 5 |
fn format_1(name: &str, batch: usize, store: usize) -> Vec<u8> {
    let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/state/format-1");
    std::fs::read(format!("{directory}/{name}.{batch}.{store}")).unwrap()
}

/// Goes on from a stored checkpoint with one batch, whose watermark passes all rows.
fn resume(name: &str, operator: &dyn StatefulOperator, input: impl Fn(&[Event]) -> RecordBatch) -> Vec<Row> {
    let mut query = Query::new(operator, OutputMode::Append);
    for batch in 0..2 {
        query.checkpoint.push((0..query.stores.len()).map(|store| format_1(name, batch, store)).collect());
    }
    query.restart(operator);

    let batch = MicroBatch { late: 10, watermark: 100, ..batch_of([[1, 23, 6], [2, 23, 7]]) };
    rows_of(&query.run(operator, &batch, input).rows)
}

fn row(cells: &[i64]) -> Row {
    cells.iter().copied().map(Some).collect()
}

#[test]
fn format_1_of_deduplication_still_opens() {
    let found = resume("deduplicate", &deduplicate::operator(1, Retention::Within(2)), deduplicate::input(1));

    assert_eq!(found, [row(&[1, 23, 6])]);
}

/// The states are those of DataFusion's accumulators, which an upgrade may change.
#[test]
fn format_1_of_aggregation_still_opens() {
    let group = |key, values: &[i64]| [row(&[key, 21, 24]), aggregate::aggregates(&row(values))].concat();
    let found = resume("aggregate", &aggregate::operator(2), aggregate::input(aggregate::tumbling));

    assert_same_rows(found, vec![group(1, &[6]), group(2, &[20, 5, 7]), group(3, &[30])]);
}

#[test]
fn format_1_of_sessions_still_opens() {
    let found = resume("sessions", &aggregate::session_operator(), aggregate::input(aggregate::session));
    let counts = found.iter().map(|row| row[..4].to_vec()).collect();

    assert_same_rows(counts, vec![row(&[1, 23, 24, 1]), row(&[2, 21, 25, 3]), row(&[3, 21, 22, 1])]);
}

#[test]
fn format_1_of_a_join_still_opens_and_knows_the_matched_rows() {
    let unmatched = |left: &[i64]| [row(left), vec![None; 3]].concat();
    let expected = vec![row(&[2, 23, 7, 2, 22, 5]), unmatched(&[1, 23, 6]), unmatched(&[3, 21, 30])];

    assert_same_rows(resume("join", &join::operator(JoinType::Full), join::input), expected);
}

#[test]
fn format_1_of_a_function_still_opens_with_its_timers() {
    let found = resume("function", &store::operator(100), store::input);
    let states = found.iter().filter(|row| row[store::STATE].is_some());
    let states = states.map(|row| vec![row[store::KEY], row[store::DUE], row[store::STATE]]);

    assert_same_rows(states.collect(), vec![row(&[2, 22, 5]), row(&[3, 21, 30])]);
}

#[test]
fn a_segment_fits_only_the_query_that_wrote_it() {
    // These two calls have states of one type.
    let mut swapped = aggregate::operator(2);
    swapped.calls.swap(5, 6);
    let operators: [&dyn StatefulOperator; _] = [
        &deduplicate::operator(1, Retention::Forever),
        &deduplicate::operator(2, Retention::Forever),
        &deduplicate::operator(1, Retention::Within(1)),
        &Deduplicate { keys: vec![DataType::Int64], ..deduplicate::operator(1, Retention::Forever) },
        &aggregate::operator(1),
        &aggregate::operator(2),
        &swapped,
        &join::operator(JoinType::Inner),
        &join::operator(JoinType::Left),
    ];
    let stores = || operators.map(|operator| operator.stores(&SESSION).unwrap().remove(0));

    for (writer, mut written) in stores().into_iter().enumerate() {
        let segment = Segment::decode(&written.encode(0, 0).unwrap()).unwrap();
        for (reader, store) in stores().iter().enumerate() {
            assert_eq!(store.fits(&segment), reader == writer, "{reader} reads {writer}");
            assert_eq!(store.is_like(&written), reader == writer);
        }
    }
}

#[test]
fn a_later_version_is_refused_by_name() {
    let bytes = format_1("deduplicate", 0, 0);
    let mut schema = StreamReader::try_new(bytes.as_slice(), None).unwrap().schema().as_ref().clone();
    schema.metadata.insert("version".to_owned(), "99".to_owned());
    let later = StreamWriter::try_new(Vec::new(), &schema).unwrap().into_inner().unwrap();

    assert!(Segment::decode(&later).err().unwrap().to_string().contains(r#"version "99" is not supported"#));
}

#[test]
fn a_segment_that_is_cut_anywhere_is_refused() {
    let bytes = format_1("function", 1, 0);
    for end in 0..bytes.len() - END_MARKER {
        assert!(Segment::decode(&bytes[..end]).is_err(), "{end} of {} bytes", bytes.len());
    }
}

#[test]
fn a_large_segment_is_read_whole_and_refused_without_its_last_chunk() {
    let operator = deduplicate::operator(1, Retention::Forever);
    let batch = MicroBatch { restarts: true, ..batch_of((0..9000).map(|key| [key, 1, 1])) };
    let mut query = Query::new(&operator, OutputMode::Append);
    query.run(&operator, &batch, deduplicate::input(1));
    assert_eq!(query.stores[0].rows(), 9000);

    let bytes = &query.checkpoint[0][0];
    let mut rest = bytes.as_slice();
    StreamReader::try_new(&mut rest, None).unwrap().next().unwrap().unwrap();

    let error = Segment::decode(&bytes[..bytes.len() - rest.len()]).err().unwrap();
    assert!(error.to_string().contains("cut short"), "{error}");
}

#[test]
fn each_flipped_bit_and_each_cut_is_found() {
    let operator = deduplicate::operator(1, Retention::Forever);
    let mut query = Query::new(&operator, OutputMode::Append);
    query.run(&operator, &batch_of([[1, 23, 6], [2, 23, 7]]), deduplicate::input(1));
    let whole = &query.checkpoint[0][0];
    assert_eq!(Segment::decode(whole).unwrap().rows(), 2);

    for bit in 0..whole.len() * 8 {
        let mut bytes = whole.clone();
        bytes[bit / 8] ^= 1 << (bit % 8);
        assert!(Segment::decode(&bytes).is_err(), "bit {bit}");
        assert!(Segment::decode(&whole[..bit / 8]).is_err(), "{} bytes", bit / 8);
    }
}

/// Release 0.3 wrote no checksum, so this says nothing about the values of a segment that still opens.
#[test]
fn no_damaged_byte_ends_the_process() {
    let whole = format_1("function", 0, 0);
    for index in 0..whole.len() {
        for mask in [0x01, 0x40, 0xff] {
            let mut bytes = whole.clone();
            bytes[index] ^= mask;

            let Ok(segment) = Segment::decode(&bytes) else { continue };
            let mut store = store::operator(0).stores(&SESSION).unwrap().remove(0);
            assert_eq!(segment.rows(), 3);
            if store.fits(&segment) && store.restore(&segment).is_ok() {
                assert!(store.bytes() < whole.len());
            }
        }
    }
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
                assert_eq!(rows_of(&query.run(&operator, batch, input).rows).concat(), Row::from_iter(new));
            }
        }
    }

    #[test]
    fn other_bytes_are_no_segment(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
        assert!(Segment::decode(&bytes).is_err());
        assert!(Segment::decode(&[&[0xff; 4], &bytes[..]].concat()).is_err());
    }
}
