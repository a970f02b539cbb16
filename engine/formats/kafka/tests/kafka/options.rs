//! The options of Spark's source. Nothing here connects.

use crate::config::Pairs;
use crate::offsets::offsets;
use firesteel_kafka::{KafkaReadOptions, Position};
use firesteel_types::{Condition, Options};
use proptest::prelude::*;
use std::time::Duration;

#[derive(Clone, Copy, PartialEq)]
pub enum ReadMode {
    Batch,
    Stream,
}

pub fn options_of(servers: &str, pairs: Pairs<'_>) -> Options {
    let all = [&[("kafka.bootstrap.servers", servers)], pairs].concat();
    all.iter().map(|(name, value)| (name.to_lowercase(), value.to_string())).collect()
}

pub fn no_file(_: &str) -> std::io::Result<Vec<u8>> {
    Err(std::io::ErrorKind::NotFound.into())
}

/// It subscribes to `orders`, unless the options name another subscription.
pub fn take(mode: ReadMode, options: &mut Options) -> Result<KafkaReadOptions, Condition> {
    if !options.keys().any(|name| name.starts_with("subscribe") || name == "assign") {
        options.insert("subscribe".to_owned(), "orders".to_owned());
    }
    KafkaReadOptions::take(options, mode == ReadMode::Stream, &no_file, &mut Vec::new())
}

fn parse(mode: ReadMode, pairs: Pairs<'_>) -> Result<KafkaReadOptions, Condition> {
    take(mode, &mut options_of("broker.invalid", pairs))
}

#[test]
fn a_batch_reads_everything_and_a_stream_what_is_new() {
    let batch = parse(ReadMode::Batch, &[]).unwrap();
    assert_eq!([batch.start, batch.end], [Position::Earliest, Position::Latest]);

    let stream = parse(ReadMode::Stream, &[]).unwrap();
    assert_eq!(stream.start, Position::Latest);
    assert!(stream.fails_on_data_loss && !stream.includes_headers && !stream.starts_late_at_latest);
}

#[test]
fn known_options_are_followed_and_others_left_to_the_caller() {
    let pairs = [
        ("subscribe", " b, a,,b "),
        ("failOnDataLoss", "FALSE"),
        ("includeHeaders", " true"),
        ("minPartitions", "2"),
        ("maxRecordsPerPartition", "3"),
        ("minOffsetsPerTrigger", "4"),
        ("maxOffsetsPerTrigger", "5"),
        ("kafkaConsumer.pollTimeoutMs", "6"),
        ("fetchOffset.retryIntervalMs", "7"),
        ("fetchOffset.numRetries", "0"),
        ("groupIdPrefix", "team"),
        ("mistyped", "1"),
    ];
    let mut options = options_of("broker.invalid", &pairs);
    let found = take(ReadMode::Stream, &mut options).unwrap();

    assert_eq!(Vec::from_iter(options.keys()), ["mistyped"]);
    assert_eq!(found.subscription.to_string(), "Subscribe[a, b]");
    assert!(!found.fails_on_data_loss && found.includes_headers);
    assert_eq!([found.splits_min, found.split_size_max], [Some(2), Some(3)]);
    assert_eq!([found.offsets_per_trigger_min, found.offsets_per_trigger_max], [Some(4), Some(5)]);
    assert_eq!([found.poll_timeout, found.offset_retry_interval], [6, 7].map(Duration::from_millis));
    assert_eq!(found.offset_retries, 0);
    assert!(found.client.property("group.id").unwrap().starts_with("team-"));
}

#[test]
fn a_time_counts_before_times_by_partition_and_those_before_offsets() {
    let pairs = [
        ("startingTimestamp", "5"),
        ("startingOffsetsByTimestamp", r#"{"orders":{"0":6}}"#),
        ("startingOffsets", r#"{"orders":{"0":7,"1":-2}}"#),
    ];
    let start = |pairs| parse(ReadMode::Batch, pairs).unwrap().start;

    assert_eq!(start(&pairs), Position::Timestamp(5));
    assert_eq!(start(&pairs[1..]), Position::Timestamps(offsets(&[6])));
    assert_eq!(start(&pairs[2..]), Position::Offsets(offsets(&[7, -2])));
}

#[test]
fn a_wrong_value_is_refused_with_its_options_name() {
    for (name, value) in [
        ("subscribe", " , "),
        ("subscribePattern", "("),
        ("subscribePattern", ""),
        ("assign", r#"{"orders":[]}"#),
        ("assign", r#"{"orders":[2147483648]}"#),
        ("startingOffsets", "first"),
        ("startingOffsets", r#"{"orders":{"0":-3}}"#),
        ("startingOffsets", r#"{"orders":{"0":1.5}}"#),
        ("startingOffsets", r#"{"orders":{"0":9223372036854775808}}"#),
        ("startingOffsets", r#"{"orders":{"zero":1}}"#),
        ("startingOffsets", r#"{"orders":[1]}"#),
        ("startingOffsets", &"[".repeat(100_000)),
        ("startingOffsetsByTimestamp", r#"{"orders":{"0":-1}}"#),
        ("startingTimestamp", "-1"),
        ("failOnDataLoss", "no"),
        ("minPartitions", "0"),
        ("maxOffsetsPerTrigger", "1e3"),
    ] {
        let error = parse(ReadMode::Stream, &[(name, value)]).unwrap_err();
        assert!(error.message.starts_with(&format!("{name} is ")), "{error}");
    }
}

#[test]
fn options_that_cannot_be_followed_are_refused() {
    let cases: [(ReadMode, Pairs<'_>, &str); _] = [
        (ReadMode::Stream, &[("endingOffsets", "latest")], "no ending offsets"),
        (ReadMode::Stream, &[("minOffsetsPerTrigger", "3"), ("maxOffsetsPerTrigger", "2")], "is more than"),
        (ReadMode::Batch, &[("startingOffsets", "LATEST")], "start at the latest"),
        (ReadMode::Batch, &[("startingOffsets", r#"{"orders":{"0":-1}}"#)], "start at the latest"),
        (ReadMode::Batch, &[("endingOffsets", "earliest")], "end at the earliest"),
        (ReadMode::Batch, &[("subscribe", "a"), ("subscribePattern", "b")], "exactly one"),
        (ReadMode::Batch, &[("subscribe", &"a".repeat(250))], "no topic's name"),
        (ReadMode::Batch, &[("assign", r#"{"a\u0000b":[0]}"#)], "no topic's name"),
    ];

    for (mode, pairs, expected) in cases {
        let error = parse(mode, pairs).unwrap_err();
        assert!(error.message.contains(expected), "{error}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn offsets_are_read_whole_or_refused(values in proptest::collection::vec(0..=i64::MAX, 1..4)) {
        let entries: Vec<_> = (0..).zip(&values).map(|(index, own)| format!(r#""{index}": {own}"#)).collect();
        let text = format!(r#"{{"orders": {{{}}}}}"#, entries.join(", "));
        let start = |text: &str| parse(ReadMode::Batch, &[("startingOffsets", text)]).map(|all| all.start);

        assert_eq!(start(&text), Ok(Position::Offsets(offsets(&values))));
        for end in 0..text.len() {
            assert!(start(&text[..end]).is_err());
            assert!(start(&[&text[..end], &text[end..]].join("\"")).is_err());
        }
    }
}
