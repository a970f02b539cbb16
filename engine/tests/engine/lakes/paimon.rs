//! Paimon's type text, directories, tags and options.

use super::formats::{PAIMON, definition};
use super::model::{Change, TableState, TableWrite};
use super::table::TestTable;
use firesteel_lake::{DataFile, Datum, Definition, LakeTable, Version};
use firesteel_paimon::Paimon;
use firesteel_spark_tree::{DataType as T, Field};
use futures::executor::block_on;
use proptest::prelude::*;
use serde_json::{Value as Json, json};
use std::sync::Arc;

const SCHEMA: &str = "schema/schema-0";

async fn with_type(data_type: impl Into<Json>) -> Arc<dyn LakeTable> {
    let table = TestTable::absent(PAIMON);
    let schema = json!({ "version": 3, "fields": [{ "id": 0, "name": "c", "type": data_type.into() }] });
    table.put(SCHEMA, schema.to_string()).await;
    table.open(&Paimon).await.unwrap().unwrap()
}

#[tokio::test]
async fn types_are_read_and_written_as_paimon_spells_them() {
    let array = T::Array { element: Box::new(T::Integer), contains_null: false };
    let map = T::Map { key: Box::new(T::Date), value: Box::new(T::Long), value_contains_null: true };
    for (spelling, data_type) in [
        (json!("TINYINT"), T::Byte),
        (json!("SMALLINT"), T::Short),
        (json!("BYTES"), T::Binary),
        (json!("STRING"), T::String),
        (json!("CHAR(3)"), T::Char(3)),
        (json!("VARCHAR(3)"), T::VarChar(3)),
        (json!("DECIMAL(10, 2)"), T::Decimal { precision: 10, scale: 2 }),
        (json!("TIMESTAMP(6)"), T::TimestampNtz),
        (json!("TIMESTAMP(6) WITH LOCAL TIME ZONE"), T::Timestamp),
        (json!({ "type": "ARRAY", "element": "INT NOT NULL" }), array),
        (json!({ "type": "MAP", "key": "DATE NOT NULL", "value": "BIGINT" }), map),
    ] {
        assert_eq!(with_type(spelling.clone()).await.definition().columns[0].data_type, data_type);

        let table = TestTable::absent(PAIMON);
        table.create(&Paimon, definition(vec![Field::new("c", data_type, true)], 0), Vec::new()).await;
        assert_eq!(table.json(SCHEMA).await["fields"][0]["type"], spelling);
    }
}

#[tokio::test]
async fn other_spellings_of_a_type_are_read() {
    for (spelling, data_type) in [
        ("INTEGER", T::Integer),
        ("VARCHAR(2147483647)", T::String),
        ("VARBINARY(10)", T::Binary),
        ("decimal(38,0)", T::Decimal { precision: 38, scale: 0 }),
        ("TIMESTAMP_LTZ(3)", T::Timestamp),
    ] {
        assert_eq!(with_type(spelling).await.definition().columns[0].data_type, data_type);
    }
}

#[tokio::test]
async fn the_precision_of_a_timestamp_counts_in_any_case_of_letters() {
    for (spelling, ids) in [("TIMESTAMP(3)", vec![0]), ("timestamp(3)", vec![0]), ("TIMESTAMP(6)", vec![])] {
        let table = with_type(spelling).await;
        let encoding = table.layout(table.definition()).unwrap().encoding;
        let firesteel_lake::FileEncoding::Specified(spec) = encoding else { panic!("{encoding:?}") };
        assert_eq!(spec.millisecond_ids, ids, "{spelling}");
    }
}

#[tokio::test]
async fn not_null_can_be_kept_or_dropped_in_any_case_of_letters() {
    for spelling in ["INT NOT NULL", "int not null"] {
        for nullable in [false, true] {
            let table = with_type(spelling).await;
            let mut changed = Definition::clone(table.definition());
            changed.columns[0].nullable = nullable;
            assert_eq!(table.normalized(changed.clone()), Ok(changed), "{spelling}");
        }
    }
}

proptest! {
    #[test]
    fn a_table_opens_with_any_type_text_and_is_read_only_with_a_known_one(
        text in "(DECIMAL|CHAR|TIMESTAMP|ROW|é)?[(<]?-?[0-9]{0,11}(, ?[0-9]{1,3})?[)]?( NOT NULL)?",
    ) {
        let table = block_on(with_type(text.as_str()));
        let column = &table.definition().columns[0];

        prop_assert_eq!(column.nullable, !text.ends_with("NULL"));
        prop_assert_eq!(block_on(table.files()).is_err(), column.data_type == T::Null);
    }
}

#[tokio::test]
async fn a_files_directory_follows_from_its_partition() {
    let text = |text: &str| Datum::Text(text.to_owned());
    for (data_type, value, option, directory) in [
        (T::String, text("a/b=c%{é} d"), None, "a%2Fb%3Dc%25%7Bé%7D d"),
        (T::String, text(" \t"), None, "__DEFAULT_PARTITION__"),
        (T::String, text("\u{a0}"), None, "\u{a0}"),
        (T::Integer, Datum::Null, Some(("partition.default-name", "none")), "none"),
        (T::Byte, Datum::Long(-1), None, "-1"),
        (T::Boolean, Datum::Boolean(true), None, "true"),
        (T::Date, Datum::Long(17_486), None, "17486"),
        (T::Date, Datum::Long(17_486), Some(("partition.legacy-name", "false")), "2017-11-16"),
    ] {
        let table = TestTable::absent(PAIMON);
        let mut new = definition(vec![Field::new("p", data_type, true), Field::new("n", T::Long, true)], 1);
        new.properties.extend(option.map(|(key, value)| (key.to_owned(), value.to_owned())));
        let path = format!("{}/p={directory}/bucket-0/a.parquet", table.location());
        let file = DataFile { path, partition: vec![value], ..DataFile::default() };

        let found = table.create(&Paimon, new, vec![file.clone()]).await.files().await.unwrap();
        assert_eq!(found[0].file.path, file.path);
        assert_eq!(found[0].file.partition, file.partition);
    }
}

#[tokio::test]
async fn a_tag_outlives_its_snapshot() {
    let (table, tagged) = TestTable::with_commits(PAIMON, 1).await;
    table.put("tag/tag-first", table.get("snapshot/snapshot-1").await).await;
    table.write(&TableWrite::new(Change::Overwrite)).await.unwrap();
    table.delete("snapshot/snapshot-1").await;

    assert_eq!(PAIMON.read(&table, Some(Version::Named("first".to_owned()))).await, Ok(Some(tagged)));
    assert!(PAIMON.read(&table, Some(Version::Named("1".to_owned()))).await.is_err());
    assert_eq!(table.versions().await, 1);
}

#[tokio::test]
async fn a_table_with_an_unsupported_feature_opens_and_names_it() {
    let (base, state) = TestTable::with_commits(PAIMON, 1).await;
    for (pointer, value, named, is_readable) in [
        ("/primaryKeys", json!(["n"]), "a primary key", true),
        ("/fields/1/type", json!("BLOB"), "BLOB", false),
        ("/options", json!({ "deletion-vectors.enabled": "true" }), "deletion-vectors", true),
        ("/options", json!({ "data-evolution.enabled": "true" }), "data-evolution", false),
        ("/options", json!({ "bucket": "4" }), "bucket=4", true),
        ("/options", json!({ "file.format": "orc" }), "orc", true),
        ("/options", json!({ "row-tracking.enabled": "true" }), "row-tracking", true),
        ("/fields/1/type", json!("TIMESTAMP(9)"), "TIMESTAMP(9)", true),
    ] {
        let table = base.fork();
        table.edit_json(SCHEMA, |schema| *schema.pointer_mut(pointer).unwrap() = value).await;
        assert!(table.open(&Paimon).await.unwrap().is_some());
        assert_eq!(PAIMON.read(&table, None).await.ok(), is_readable.then(|| Some(state.clone())), "{named}");

        let error = table.write(&TableWrite::new(Change::Append(0))).await.unwrap_err();
        assert!(error.name == "UNSUPPORTED_FEATURE" && error.message.contains(named), "{error}");
        assert_eq!(table.paths().await, base.paths().await);
    }
}

/// With so many snapshots, of which later commits keep `retained`.
async fn expiring(snapshots: usize, retained: usize) -> (TestTable, TableState) {
    let (table, mut state) = TestTable::with_commits(PAIMON, snapshots.max(1)).await;
    if snapshots == 0 {
        table.delete("snapshot/snapshot-1").await;
        state = TableState::empty();
    }

    let options =
        json!({ "snapshot.num-retained.min": "1", "snapshot.num-retained.max": retained.to_string() });
    table.edit_json(SCHEMA, |schema| schema["options"] = options).await;
    (table, state)
}

async fn snapshot_files(table: &TestTable) -> usize {
    table.paths().await.iter().filter(|path| path.starts_with("snapshot/snapshot-")).count()
}

#[tokio::test]
async fn a_writer_that_expiry_overtakes_commits_once_or_says_that_it_does_not_know() {
    for (snapshots, retained, others) in [(0, 1, 2), (0, 1, 3), (1, 1, 1), (1, 1, 2), (1, 2, 1), (1, 2, 4)] {
        for at in 0.. {
            let (table, mut state) = expiring(snapshots, retained).await;
            let write = TableWrite::new(Change::Append(0)).with_id("nightly", 1);
            let Some(stalled) = table.stall(at, async |table| table.write(&write).await).await else { break };
            for _ in 0..others {
                table.apply(&mut state, Change::Append(1)).await;
            }

            let case = format!("{snapshots}, {retained}, {others}, request {at}");
            if let Err(error) = stalled.resume().await {
                assert!(error.message.contains("it is not known whether"), "{case}: {error}");
            } else {
                assert_eq!(table.read().await, Some(state.after(&write)), "{case}");
            }

            table.write(&TableWrite::new(Change::Append(0)).with_id("nightly", 1)).await.unwrap();
            assert_eq!(table.read().await.unwrap().files.len(), state.files.len() + 2, "{case}");
        }
    }
}

#[tokio::test]
async fn an_overtaken_write_without_rows_hides_no_later_commit() {
    for at in 0.. {
        let (table, mut state) = expiring(1, 100).await;
        let write =
            TableWrite { files: Vec::new(), ..TableWrite::new(Change::Append(0)).with_id("nightly", 1) };
        let Some(stalled) = table.stall(at, async |table| table.write(&write).await).await else { break };

        table.edit_json(SCHEMA, |schema| schema["options"]["snapshot.num-retained.max"] = json!("1")).await;
        for _ in 0..3 {
            table.apply(&mut state, Change::Append(1)).await;
        }
        let _ = stalled.resume().await;
        assert_eq!(table.read().await, Some(state), "request {at}");
    }
}

#[tokio::test]
async fn a_snapshot_under_an_expired_id_expires_without_its_write_id() {
    for (others, expires_first) in [(2, false), (2, true), (4, true)] {
        let (table, mut state) = expiring(1, 1).await;
        let before = table.paths().await;
        let stalled = table.fork();
        stalled.write(&TableWrite::new(Change::Append(0)).with_id("nightly", 1)).await.unwrap();
        for _ in 0..others {
            table.apply(&mut state, Change::Append(1)).await;
        }
        // A writer that is overtaken does not confirm its write id.
        let is_left = |path: &&String| !before.contains(path) && !path.contains("_firesteel/writes");
        for path in stalled.paths().await.iter().filter(is_left) {
            table.put(path, stalled.get(path).await).await;
        }

        if expires_first {
            table.apply(&mut state, Change::Append(1)).await;
            assert_eq!(snapshot_files(&table).await, 1);
        }

        let repeated = TableWrite::new(Change::Append(0)).with_id("nightly", 1);
        table.write(&repeated).await.unwrap();
        assert_eq!(table.read().await, Some(state.after(&repeated)));
    }
}

#[tokio::test]
async fn expiry_goes_on_past_a_missing_manifest_list_and_success_files() {
    let (table, mut state) = expiring(3, 2).await;
    let first = table.json("snapshot/snapshot-1").await;
    table.delete(&format!("manifest/{}", first["deltaManifestList"].as_str().unwrap())).await;
    table.put("tag/tag-success-file/first_SUCCESS", "").await;

    table.apply(&mut state, Change::Append(0)).await;
    assert_eq!(snapshot_files(&table).await, 2);
    assert_eq!(table.read().await, Some(state));
}

#[tokio::test]
async fn the_identifier_of_batch_jobs_is_no_write_version() {
    let (table, _) = TestTable::with_commits(PAIMON, 1).await;
    let error =
        table.write(&TableWrite::new(Change::Append(0)).with_id("nightly", i64::MAX)).await.unwrap_err();
    assert!(error.message.contains("txnVersion has to be less"), "{error}");
}

#[tokio::test]
async fn a_write_id_before_a_gap_is_kept() {
    let (table, state) = expiring(1, 3).await;
    let write = TableWrite::new(Change::Append(0)).with_id("nightly", 1);
    table.write(&write).await.unwrap();

    let mut state = state.after(&write);
    for id in 3..=6 {
        table.apply(&mut state, Change::Append(1)).await;
        if id == 4 {
            table.delete("snapshot/snapshot-3").await;
        }
    }
    table.write(&TableWrite::new(Change::Append(0)).with_id("nightly", 1)).await.unwrap();
    assert_eq!(table.read().await, Some(state));
}

#[tokio::test]
async fn a_maximum_below_the_default_minimum_is_refused() {
    let table = with_type("INT").await;
    let mut changed = Definition::clone(table.definition());
    changed.properties.insert("snapshot.num-retained.max".to_owned(), "3".to_owned());
    assert!(table.check_change(&changed, false).unwrap_err().message.contains("which is 10"));
}
