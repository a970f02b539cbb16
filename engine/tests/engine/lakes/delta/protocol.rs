//! Table features and properties.

use super::{
    add, base_of, begin, commit, latest, legacy_protocol, lines, log_file, metadata, schema, table_with,
};
use firesteel_delta::{Metadata, properties};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use serde_json::{Value as Json, json};

fn with_features(reader: &[&str], writer: &[&str]) -> Json {
    json!({ "protocol": {
        "minReaderVersion": 3, "minWriterVersion": 7, "readerFeatures": reader, "writerFeatures": writer,
    } })
}

#[tokio::test]
async fn an_unknown_reader_feature_is_refused_from_its_version_on() {
    for (protocol, named) in [
        (legacy_protocol(4, 7), "reader version 4"),
        (with_features(&["catalogManaged"], &["catalogManaged"]), "catalogManaged"),
    ] {
        let table = table_with(&[]).await;
        table.put(&log_file(1, "json"), lines(&[protocol])).await;

        let error = latest(&table).await.unwrap_err();
        assert_eq!(error.condition, "DELTA_UNSUPPORTED_FEATURES_FOR_READ");
        assert!(error.message.contains(named), "{error}");
        assert!(table.delta_log().at_version(0).await.is_ok());
        assert_eq!(table.delta_log().exists().await, Ok(true));
    }
}

#[tokio::test]
async fn an_unknown_writer_feature_is_refused_only_for_writes() {
    for (protocol, named) in [
        (legacy_protocol(1, 8), "writer version 8"),
        (with_features(&[], &["icebergCompatV2"]), "icebergCompatV2"),
        (with_features(&[], &["icebergCompatV2"]), "icebergCompatV2"),
    ] {
        let table = table_with(&[protocol, metadata()]).await;
        assert!(latest(&table).await.is_ok());

        let error = begin(&table).await.err().unwrap();
        assert_eq!(error.name, "DELTA_UNSUPPORTED_FEATURES_FOR_WRITE");
        assert!(error.message.contains(named), "{error}");
    }
}

#[tokio::test]
async fn a_feature_that_comes_during_a_write_stops_it_and_vacuum() {
    let table = table_with(&[]).await;
    let transaction = begin(&table).await.unwrap();
    table.put(&log_file(1, "json"), lines(&[with_features(&[], &["future"])])).await;

    assert_eq!(commit(&transaction).await.unwrap_err().name, "DELTA_PROTOCOL_CHANGED");
    assert!(table.delta_log().unreferenced(0).await.is_err());
}

#[tokio::test]
async fn the_protocol_rises_as_far_as_the_metadata_needs() {
    let vectors = with_features(&["deletionVectors"], &["appendOnly", "deletionVectors", "invariants"]);
    let ntz = with_features(&["timestampNtz"], &["appendOnly", "invariants", "timestampNtz"]);
    let nested_ntz = json!({ "type": "array", "elementType": "timestamp_ntz", "containsNull": true });

    for (key, value, data_type, expected) in [
        ("delta.appendOnly", "true", json!("long"), legacy_protocol(1, 2)),
        ("delta.minWriterVersion", "1", json!("long"), legacy_protocol(1, 2)),
        ("delta.constraints.positive", "c > 0", json!("long"), legacy_protocol(1, 3)),
        ("delta.enableChangeDataFeed", "true", json!("long"), legacy_protocol(1, 4)),
        ("delta.columnMapping.mode", "name", json!("long"), legacy_protocol(2, 5)),
        ("delta.enableDeletionVectors", "true", json!("long"), vectors.clone()),
        ("delta.feature.deletionvectors", "supported", json!("long"), vectors),
        ("other", "", nested_ntz, ntz),
    ] {
        let table = table_with(&[]).await;
        let mut transaction = begin(&table).await.unwrap();
        let mut metadata = Metadata::clone(&base_of(&transaction).metadata);
        metadata.configuration.insert(key.to_owned(), value.to_owned());
        metadata.schema_string = schema(data_type, json!({}));
        transaction.set_definition(metadata.definition().unwrap()).unwrap();
        commit(&transaction).await.unwrap();

        assert_eq!(json!({ "protocol": latest(&table).await.unwrap().protocol }), expected, "{key}");
    }
}

#[tokio::test]
async fn an_append_only_table_loses_files_only_by_compaction() {
    let mut metadata = metadata();
    metadata["metaData"]["configuration"]["delta.appendOnly"] = json!("true");
    let table = table_with(&[metadata, add("a")]).await;

    let mut transaction = begin(&table).await.unwrap();
    transaction.removed = transaction.base().files().await.unwrap().to_vec();
    assert_eq!(commit(&transaction).await.unwrap_err().name, "DELTA_CANNOT_MODIFY_APPEND_ONLY");

    transaction.operation = "OPTIMIZE";
    assert_eq!(commit(&transaction).await, Ok(1));
}

const RETENTION: &str = "delta.deletedFileRetentionDuration";
const UNIT_SECONDS: &[(&str, i64)] =
    &[("second", 1), ("minutes", 60), ("HOURS", 3600), ("day", 86_400), ("Weeks", 604_800)];

fn retention_ms(text: &str) -> i64 {
    let configuration = [(RETENTION.to_owned(), text.to_owned())].into();
    properties::retention_ms(&Metadata { configuration, ..Metadata::default() })
}

proptest! {
    #[test]
    fn an_interval_is_the_sum_of_its_parts(parts in vec((0..10_000i64, select(UNIT_SECONDS)), 1..4)) {
        let words = Vec::from_iter(parts.iter().map(|(count, (unit, _))| format!("{count} {unit}")));
        let seconds: i64 = parts.iter().map(|(count, (_, seconds))| count * seconds).sum();
        prop_assert_eq!(retention_ms(&format!("interval {}", words.join(" "))), seconds * 1000);
    }
}

#[test]
fn an_invalid_retention_cannot_be_set_and_lets_no_file_expire() {
    for text in ["", "interval", "7", "-1 days", "1 month", "1 day 2", &"4000000000 weeks ".repeat(5)] {
        assert!(properties::checked(RETENTION, text).is_err(), "{text}");
        assert_eq!(retention_ms(text), i64::MAX, "{text}");
    }
}
