//! The migration of segments of earlier releases, also those of other queries and damaged ones.

use crate::query::{Event, Files, MicroBatch, Query, Row, assert_same_rows, batch_of, rows_of};
use crate::{aggregate, deduplicate, join, store};
use arrow::array::RecordBatch;
use arrow::datatypes::DataType;
use arrow::ipc::reader::StreamReader;
use arrow::ipc::writer::StreamWriter;
use datafusion::common::JoinType;
use datafusion::error::Result;
use firesteel_state::{
    Deduplicate, Migration, OutputMode, Retention, Segment, Sizes, StatefulOperator, StoreManifest,
    StoreSchema,
};
use proptest::prelude::*;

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

fn migrate(schema: &StoreSchema, segments: &[Vec<u8>], files: &Files) -> Result<StoreManifest> {
    let mut migration = Migration::new(schema.clone(), files, Sizes { file: 1, ..Sizes::default() });
    for bytes in segments {
        let segment = Segment::open(Box::new(bytes.clone()))?;
        if !segment.fits(schema) {
            return datafusion::common::exec_err!("another query");
        }
        migration.add(&segment)?;
    }
    migration.finish()
}

fn of_function(bytes: &[u8]) -> Result<StoreManifest> {
    migrate(&store::operator(0).stores()[0], &[bytes.to_vec()], &Files::default())
}

/// The function's snapshot with one more entry of metadata.
fn with_metadata(key: &str, value: &str) -> Vec<u8> {
    let bytes = format_1("function", 0, 0);
    let reader = StreamReader::try_new(bytes.as_slice(), None).unwrap();
    let mut schema = reader.schema().as_ref().clone();
    schema.metadata.insert(key.to_owned(), value.to_owned());

    let mut writer = StreamWriter::try_new(Vec::new(), &schema).unwrap();
    reader.for_each(|chunk| writer.write(&chunk.unwrap()).unwrap());
    writer.into_inner().unwrap()
}

/// Goes on from a stored checkpoint with one batch, whose watermark passes all rows.
fn resume(name: &str, operator: &dyn StatefulOperator, input: impl Fn(&[Event]) -> RecordBatch) -> Vec<Row> {
    let mut query = Query::new(operator, OutputMode::Append);
    for (number, store) in query.stores.iter_mut().enumerate() {
        *store =
            migrate(&store.schema, &[0, 1].map(|batch| format_1(name, batch, number)), &query.files).unwrap();
    }
    query.next_batch = 2;

    let batch = MicroBatch { late: 10, watermark: 100, ..batch_of([[1, 23, 6], [2, 23, 7]]) };
    let rows = rows_of(&query.run(operator, &batch, &input).rows);

    query.run(operator, &MicroBatch { watermark: 100, ..MicroBatch::default() }, &input);
    assert!(query.stores.iter().all(|store| store.rows == 0 && store.bytes == 0));
    rows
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
    let mut swapped = aggregate::calls();
    swapped.swap(5, 6);
    let operators: [&dyn StatefulOperator; _] = [
        &deduplicate::operator(1, Retention::Forever),
        &deduplicate::operator(2, Retention::Forever),
        &deduplicate::operator(1, Retention::Within(1)),
        &Deduplicate { keys: vec![DataType::Int64], ..deduplicate::operator(1, Retention::Within(1)) },
        &aggregate::operator(1),
        &aggregate::operator(2),
        &aggregate::with_calls(2, &swapped),
        &join::operator(JoinType::Inner),
        &join::operator(JoinType::Full),
    ];

    for (name, writer) in [("deduplicate", 2), ("aggregate", 5), ("join", 8)] {
        let segment = Segment::open(Box::new(format_1(name, 0, 0))).unwrap();
        for (reader, operator) in operators.iter().enumerate() {
            assert_eq!(segment.fits(&operator.stores()[0]), reader == writer, "{reader} reads {name}");
        }
    }
}

#[test]
fn a_later_version_is_refused_by_name() {
    let error = of_function(&with_metadata("version", "99")).unwrap_err();

    assert!(error.to_string().contains(r#"version "99" is not supported"#));
}

#[test]
fn a_segment_that_is_cut_anywhere_is_refused() {
    let bytes = format_1("function", 1, 0);
    for end in 0..bytes.len() - END_MARKER {
        assert!(of_function(&bytes[..end]).is_err(), "{end} of {} bytes", bytes.len());
    }
}

#[test]
fn with_a_checksum_each_changed_byte_and_each_cut_is_found() {
    let mut whole = with_metadata("checksum", "crc32");
    whole.extend(crc32fast::hash(&whole).to_le_bytes());
    assert_eq!(of_function(&whole).unwrap().rows, 3);

    for index in 0..whole.len() {
        let mut bytes = whole.clone();
        bytes[index] ^= 1 << (index % 8);
        assert!(of_function(&bytes).is_err(), "byte {index}");
        assert!(of_function(&whole[..index]).is_err(), "{index} bytes");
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
            assert!(of_function(&bytes).ok().is_none_or(|store| store.rows <= 3));
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]

    #[test]
    fn other_bytes_are_no_segment(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
        assert!(of_function(&bytes).is_err());
        assert!(of_function(&[&[0xff; 4], &bytes[..]].concat()).is_err());
    }
}
