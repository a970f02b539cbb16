//! What actions hold: their fields, paths, schemas and partition values.

use super::{add, base_of, begin, checkpoint, commit, latest, log_file, paths, schema, table_with};
use crate::lakes::formats::DELTA;
use crate::lakes::strategies::{mutations, nested_columns, text};
use crate::lakes::table::TestTable;
use datafusion::execution::SessionStateBuilder;
use firesteel_delta::schema::DeltaSchema;
use firesteel_delta::{AddFile, Delta, DeltaTable, Metadata, encode_path, properties};
use firesteel_lake::{DataFile, Datum, LakeFormat, Overwrite};
use firesteel_spark_files::Files;
use firesteel_spark_functions::Session;
use firesteel_spark_lakes::delta::schema::{PhysicalNames, set_columns};
use firesteel_spark_lakes::lake::{LakeScanner, set_overwrite};
use firesteel_spark_tree::{Options, SqlConf};
use futures::executor::block_on;
use proptest::collection::{btree_map, vec};
use proptest::option;
use proptest::prelude::*;
use serde_json::{Value as Json, json};
use std::sync::Arc;

fn add_file() -> impl Strategy<Value = AddFile> {
    let values = || btree_map(text(4), option::of(text(6)), 0..3);
    let parts = (values(), 0..=i64::MAX, any::<i64>(), option::of(text(20)), option::of(values()));
    parts.prop_map(|(partition_values, size, modification_time, stats, tags)| AddFile {
        partition_values,
        size: size.cast_unsigned(),
        modification_time,
        stats,
        tags,
        data_change: true,
        ..AddFile::default()
    })
}

fn carried(add: AddFile) -> DataFile {
    DataFile { path: format!("memory://b/{}", add.path), entry: Some(Arc::new(add)), ..DataFile::default() }
}

async fn assert_files_come_back(mut files: Vec<AddFile>) {
    for (index, file) in files.iter_mut().enumerate() {
        file.path = index.to_string();
    }
    let table = table_with(&[]).await;
    let mut transaction = begin(&table).await.unwrap();
    transaction.added = files.iter().cloned().map(carried).collect();
    commit(&transaction).await.unwrap();

    let from_checkpoint = latest(&table).await.unwrap();
    assert!(table.has(&log_file(1, "checkpoint.parquet")).await);
    table.delete(&log_file(1, "checkpoint.parquet")).await;
    let from_commit = latest(&table).await.unwrap();

    for snapshot in [from_commit, from_checkpoint] {
        assert_eq!(Vec::from_iter(snapshot.files().map(|file| AddFile::clone(file))), files);
        assert_eq!(&snapshot.metadata, &base_of(&transaction).metadata);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn files_come_back_from_a_commit_and_from_a_checkpoint(files in vec(add_file(), 1..9)) {
        block_on(assert_files_come_back(files));
    }

    #[test]
    fn columns_come_back_under_column_mapping(columns in nested_columns()) {
        let mut metadata = Metadata::default();
        metadata.configuration.insert(properties::COLUMN_MAPPING.to_owned(), "name".to_owned());
        set_columns(&mut metadata, &columns, PhysicalNames::Random).unwrap();

        let fields = metadata.schema_string.matches("\"nullable\":").count();
        prop_assert_eq!(&metadata.configuration[properties::MAX_COLUMN_ID], &fields.to_string());
        prop_assert_eq!(DeltaSchema::of(&metadata).unwrap().columns(), columns);
    }

    #[test]
    fn a_path_means_the_same_file_to_us_and_to_a_uri_parser(names in vec("a[ -.0-~é😀]{0,20}", 1..4)) {
        let path = names.join("/");
        let encoded = encode_path(&path);
        let ours = TestTable::absent(DELTA).delta_log().resolve(&encoded).unwrap();
        let theirs = url::Url::parse("file:///t/").unwrap().join(&encoded).unwrap().to_file_path().unwrap();

        prop_assert_eq!(ours.to_string(), format!("t/{path}"));
        prop_assert_eq!(theirs, std::path::Path::new("/t").join(path));
    }
}

#[test]
fn a_path_stays_within_its_store() {
    let log = TestTable::absent(DELTA).delta_log();
    assert_eq!(log.resolve(&format!("{}other/a%20b", log.url)).unwrap().as_ref(), "other/a b");
    for path in ["memory://another/t/a", "file:///t/a", "../a", "%2E%2E/a", "a%00"] {
        assert!(log.resolve(path).is_err(), "{path}");
    }
}

#[tokio::test]
async fn a_commit_has_the_fields_of_the_protocol() {
    let table = table_with(&[add("old")]).await;
    let mut transaction = begin(&table).await.unwrap();
    transaction.removed = transaction.base().files().await.unwrap().to_vec();
    transaction.added = vec![carried(AddFile {
        path: "new".to_owned(),
        size: 1,
        modification_time: 1,
        ..AddFile::default()
    })];
    transaction.write_id = Some(("app".to_owned(), 7));
    commit(&transaction).await.unwrap();

    let text = String::from_utf8(table.get(&log_file(1, "json")).await).unwrap();
    let actions: Vec<Json> = text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let time = actions[0]["commitInfo"]["timestamp"].as_i64().unwrap();
    let txn = json!({ "txn": { "appId": "app", "version": 7, "lastUpdated": time } });
    let remove = json!({ "remove": {
        "path": "old", "deletionTimestamp": time, "dataChange": true,
        "extendedFileMetadata": true, "partitionValues": {}, "size": 1,
    } });
    assert_eq!(actions[1..], [txn, remove, add("new")]);
}

#[tokio::test]
async fn unknown_actions_and_fields_are_ignored() {
    let file = json!({ "add": { "path": "a", "size": 1, "tags": null, "future": [1] }, "remove": null });
    let table = table_with(&[file, json!({ "future": { "path": "b" } })]).await;
    checkpoint(&table).await;
    assert_eq!(paths(&latest(&table).await.unwrap()), ["a"]);
}

#[test]
fn a_damaged_schema_is_refused_or_keeps_its_column() {
    let array = json!({ "type": "array", "elementType": "decimal(9,2)", "containsNull": true });
    let map = json!({ "type": "map", "keyType": "string", "valueType": array, "valueContainsNull": true });
    let whole = serde_json::from_str(&schema(map, json!({ "delta.columnMapping.id": 1 }))).unwrap();
    let columns = |json: &Json| {
        let metadata = Metadata { schema_string: json.to_string(), ..Metadata::default() };
        DeltaSchema::of(&metadata).map(|schema| schema.columns().len())
    };

    assert_eq!(columns(&whole), Ok(1));
    for damaged in mutations(&whole) {
        assert!(matches!(columns(&damaged), Ok(1) | Err(_)), "{damaged}");
    }
}

fn with_files<T>(work: impl FnOnce(&Files<'_>) -> T) -> T {
    let settings = Options::from([("spark.sql.session.timeZone".to_owned(), "+01:00".to_owned())]);
    work(&Files {
        notify: &drop,
        session: &Session::new(SqlConf::new(settings.clone().into_iter().collect())),
        state: &SessionStateBuilder::new().build(),
        settings: &settings,
        run: &|_| unreachable!("no query runs"),
    })
}

/// As a session in the zone +01:00 reads it. `None` after an error.
fn partition_value(data_type: &str, text: &str) -> Option<Datum> {
    let metadata = Metadata {
        schema_string: schema(json!(data_type), json!({})),
        partition_columns: vec!["c".to_owned()],
        ..Metadata::default()
    };
    let place = TestTable::absent(DELTA);
    let table = Delta.stage(&place.io(), &place.location(), "t", metadata.definition().unwrap()).unwrap();
    let scanner =
        with_files(|files| LakeScanner::new(files, &table, table.definition(), &Options::new())).unwrap();

    let partition_values = [("c".to_owned(), Some(text.to_owned()))].into();
    let add = Arc::new(AddFile { partition_values, ..AddFile::default() });
    scanner.partition(&DeltaTable::of(&table).unwrap().task(&add).unwrap().file).ok()?.pop()
}

#[test]
fn partition_values_are_read_as_the_protocol_spells_them() {
    for (data_type, text, expected) in [
        ("string", "a%20b", Datum::Text("a%20b".to_owned())),
        ("string", "", Datum::Null),
        ("integer", "", Datum::Null),
        ("boolean", "true", Datum::Boolean(true)),
        ("double", "1.0E10", Datum::double(1e10)),
        ("double", "-Infinity", Datum::double(f64::NEG_INFINITY)),
        ("decimal(9,2)", "-14.20", Datum::Decimal(-1420)),
        ("decimal(20,10)", "0.0000000001", Datum::Decimal(1)),
        ("binary", "\u{1}\u{2}", Datum::Bytes(vec![1, 2])),
        ("date", "2017-11-16", Datum::Long(17_486)),
        ("timestamp", "1970-01-01 01:00:00", Datum::Long(0)),
        ("timestamp", "1970-01-01T00:00:00.123456Z", Datum::Long(123_456)),
        ("timestamp_ntz", "1970-01-01 00:00:00.123456", Datum::Long(123_456)),
    ] {
        assert_eq!(partition_value(data_type, text), Some(expected), "{data_type} {text}");
    }

    for (data_type, text) in [("byte", "128"), ("long", "é"), ("date", "2017-02-30"), ("decimal(2,0)", "100")]
    {
        assert_eq!(partition_value(data_type, text), None, "{data_type} {text}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn partition_values_of_the_years_1_to_9999_are_read(
        micros in -62_135_596_800_000_000..253_402_300_800_000_000i64,
    ) {
        let time = chrono::DateTime::from_timestamp_micros(micros).unwrap();
        let read = |data_type, format| partition_value(data_type, &time.format(format).to_string());

        prop_assert_eq!(read("timestamp", "%FT%T%.6fZ"), Some(Datum::Long(micros)));
        prop_assert_eq!(read("timestamp_ntz", "%F %T%.6f"), Some(Datum::Long(micros)));
        prop_assert_eq!(read("date", "%F"), Some(Datum::Long(micros.div_euclid(86_400_000_000))));
    }
}

#[test]
fn metadata_comes_back_from_its_definition() {
    let nested =
        json!({ "name": "x", "type": "long", "nullable": true, "metadata": { "parquet.field.id": 1 } });
    let id = json!({ "parquet.field.id": 7 });
    let field = |name, own| json!({ "name": name, "type": own, "nullable": true, "metadata": id });
    let fields = [field("s", json!({ "type": "struct", "fields": [nested] })), field("p", json!("long"))];
    let schema = json!({ "type": "struct", "fields": fields });
    let metadata = Metadata {
        description: Some("one".to_owned()),
        configuration: [("comment".to_owned(), "another".to_owned())].into(),
        schema_string: schema.to_string(),
        partition_columns: vec!["P".to_owned()],
        ..Metadata::default()
    };

    let definition = metadata.definition().unwrap();
    assert_eq!(definition.partitioning_sql(), ["p"], "a field id of another table has counted");

    let back = Metadata::default().with_definition(&definition);
    assert_eq!(serde_json::from_str::<Json>(&back.schema_string).unwrap(), schema);
    assert_eq!(Metadata { schema_string: schema.to_string(), ..back }, metadata);
}

#[tokio::test]
async fn an_overwrite_finds_its_partition_under_any_spelling() {
    let mut metadata = super::metadata();
    metadata["metaData"]["schemaString"] = schema(json!("timestamp"), json!({})).into();
    metadata["metaData"]["partitionColumns"] = json!(["C"]);
    let file = |path, value| json!({ "add": { "path": path, "size": 1, "partitionValues": { "c": value } } });
    let table =
        table_with(&[metadata, file("same", "1970-01-01 01:00:00"), file("other", "1970-01-01 00:00:00")])
            .await;

    let mut transaction = begin(&table).await.unwrap();
    let mut respelt = transaction.definition().as_ref().clone();
    respelt.partitioning[0].name = "c".to_owned();
    transaction.set_definition(respelt).unwrap();
    with_files(|files| set_overwrite(files, &mut transaction, Overwrite::Partitions)).unwrap();
    transaction.add(vec![DataFile {
        path: format!("{}/new", table.location()),
        partition: vec![Datum::Text("1970-01-01T00:00:00Z".to_owned())],
        ..DataFile::default()
    }]);
    commit(&transaction).await.unwrap();

    assert_eq!(paths(&latest(&table).await.unwrap()), ["new", "other"]);
}

#[tokio::test]
async fn a_commit_steps_over_the_empty_one_of_a_crashed_writer() {
    let table = table_with(&[]).await;
    table.put(&log_file(1, "json"), "").await;

    let mut transaction = begin(&table).await.unwrap();
    transaction.add(vec![DataFile { path: format!("{}/new", table.location()), ..DataFile::default() }]);
    commit(&transaction).await.unwrap();

    let snapshot = latest(&table).await.unwrap();
    assert_eq!((snapshot.version, paths(&snapshot)), (2, vec!["new"]));
}
