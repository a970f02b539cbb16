//! Iceberg's manifests, types, delete files, expiry and commits of several tables.

use super::avro::record_schema;
use super::formats::{ICEBERG, definition};
use super::model::{Change, TableWrite};
use super::strategies::{hex, primitive_type, typed_datum};
use super::table::TestTable;
use firesteel_iceberg::Iceberg;
use firesteel_lake::avro::{self, Value};
use firesteel_lake::{
    ColumnStatistics, DataFile, Datum, Definition, LakeFormat, LakeTable, Maintenance, Result, Transaction,
    Version, commit_all,
};
use firesteel_spark_tree::{DataType as T, Field};
use futures::executor::block_on;
use proptest::collection::vec;
use proptest::prelude::*;
use serde_json::{Value as Json, json};
use std::sync::Arc;

const FIRST_METADATA: &str = "metadata/v1.metadata.json";
const EXPIRE_ALL: Maintenance =
    Maintenance::ExpireSnapshots { older_than_ms: Some(i64::MAX), retain_last: None };

async fn open(table: &TestTable) -> Arc<dyn LakeTable> {
    table.open(&Iceberg).await.unwrap().unwrap()
}

async fn maintain(table: &TestTable, task: Maintenance) -> Result<()> {
    open(table).await.maintain(&task).await.map(drop)
}

fn data_file() -> DataFile {
    DataFile { path: "memory://b/a.parquet".to_owned(), rows: 1, ..DataFile::default() }
}

struct StoredManifest {
    listed: Value,
    entries: Vec<Value>,
}

/// Those of the last snapshot, from the store and not from the cache.
async fn manifests(table: &TestTable) -> Vec<StoredManifest> {
    let version = table.paths().await.iter().filter(|path| path.ends_with(".metadata.json")).count();
    let metadata = table.json(&format!("metadata/v{version}.metadata.json")).await;
    let snapshot = metadata["snapshots"].as_array().unwrap().last().unwrap();
    let io = table.io();

    let mut manifests = Vec::new();
    for listed in io.read_avro(snapshot["manifest-list"].as_str().unwrap()).await.unwrap() {
        let content = io.read(listed.get("manifest_path").text().unwrap()).await.unwrap();
        assert_eq!(listed.get("manifest_length").count(), Some(content.len() as u64));
        manifests.push(StoredManifest { listed, entries: avro::read(&content).unwrap() });
    }
    manifests
}

/// The names are those of the specification's JSON, and the bytes follow its single-value serialization.
#[tokio::test]
async fn types_and_bounds_are_stored_as_the_specification_says() {
    for (data_type, name, value, bytes) in [
        (T::Boolean, "boolean", Datum::Boolean(true), "01"),
        (T::Integer, "int", Datum::Long(-2), "feffffff"),
        (T::Long, "long", Datum::Long(258), "0201000000000000"),
        (T::Float, "float", Datum::double(1.0), "0000803f"),
        (T::Double, "double", Datum::double(1.0), "000000000000f03f"),
        (T::Date, "date", Datum::Long(1000), "e8030000"),
        (T::Timestamp, "timestamptz", Datum::Long(-1), "ffffffffffffffff"),
        (T::TimestampNtz, "timestamp", Datum::Long(1), "0100000000000000"),
        (T::String, "string", Datum::Text("aé".to_owned()), "61c3a9"),
        (T::Binary, "binary", Datum::Bytes(vec![0, 255]), "00ff"),
        (T::Decimal { precision: 9, scale: 2 }, "decimal(9, 2)", Datum::Decimal(-129), "ff7f"),
    ] {
        let table = TestTable::absent(ICEBERG);
        let bounds = Some((value.clone(), value.clone()));
        let statistics = vec![ColumnStatistics { id: 1, nulls: None, bounds }];
        let file = DataFile { partition: vec![value], statistics, ..data_file() };
        table.create(&Iceberg, definition(vec![Field::new("c", data_type, false)], 1), vec![file]).await;

        let fields = json!([{ "id": 1, "name": "c", "required": true, "type": name }]);
        assert_eq!(table.json(FIRST_METADATA).await["schemas"][0]["fields"], fields);

        let manifest = manifests(&table).await.remove(0);
        let summary = &manifest.listed.get("partitions").items()[0];
        for side in ["lower", "upper"] {
            let bounds = manifest.entries[0].get("data_file").get(&format!("{side}_bounds"));
            assert_eq!(bounds.items(), [Value::record([("key", 1.into()), ("value", hex(bytes).into())])]);
            assert_eq!(summary.get(&format!("{side}_bound")), &Value::Bytes(hex(bytes)));
        }
    }
}

#[tokio::test]
async fn a_partition_summary_orders_numbers_and_leaves_out_null_and_nan() {
    let table = TestTable::absent(ICEBERG);
    let values = [-1.0, f64::NAN, -2.0, 0.5].map(Datum::double).into_iter().chain([Datum::Null]);
    let files = values.map(|value| DataFile { partition: vec![value], ..data_file() }).collect();
    table.create(&Iceberg, definition(vec![Field::new("c", T::Double, true)], 1), files).await;

    let expected = Value::record([
        ("contains_null", true.into()),
        ("contains_nan", true.into()),
        ("lower_bound", (-2f64).to_le_bytes().to_vec().into()),
        ("upper_bound", 0.5f64.to_le_bytes().to_vec().into()),
    ]);
    assert_eq!(manifests(&table).await[0].listed.get("partitions").items(), [expected]);
}

#[tokio::test]
async fn a_widened_column_keeps_its_bounds() {
    let table = TestTable::absent(ICEBERG);
    let bounds = Some((Datum::Long(-5), Datum::Long(7)));
    let file = DataFile { statistics: vec![ColumnStatistics { id: 1, nulls: None, bounds }], ..data_file() };
    let narrow = definition(vec![Field::new("c", T::Integer, true)], 0);
    let created = table.create(&Iceberg, narrow, vec![file.clone()]).await;

    let mut wide = Definition::clone(created.definition());
    wide.columns[0].data_type = T::Long;
    let mut transaction = Transaction::begin(created, "CHANGE COLUMN");
    transaction.set_definition(wide).unwrap();
    commit_all(&[transaction]).await.unwrap();

    assert_eq!(open(&table).await.files().await.unwrap()[0].file.statistics, file.statistics);
}

async fn assert_partition_comes_back(columns: Vec<Field>, partition: Vec<Datum>) {
    let new = definition(columns, partition.len());
    let file = DataFile { partition: partition.clone(), ..data_file() };
    let table = TestTable::absent(ICEBERG).create(&Iceberg, new, vec![file]).await;
    assert_eq!(table.files().await.unwrap()[0].file.partition, partition);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn partition_values_come_back(keys in vec(typed_datum(primitive_type()), 1..10)) {
        let (types, partition): (Vec<_>, Vec<_>) = keys.into_iter().unzip();
        let columns = types.into_iter().enumerate().map(|(at, own)| Field::new(format!("{at} é"), own, true));
        block_on(assert_partition_comes_back(columns.collect(), partition));
    }
}

#[tokio::test]
async fn partition_fields_with_the_same_name_in_avro_keep_their_values() {
    let columns = ["1st", "_1st", "a b", "a_x20b"].map(|name| Field::new(name, T::Long, true));
    assert_partition_comes_back(columns.into(), (0..4).map(Datum::Long).collect()).await;
}

#[tokio::test]
async fn merged_manifests_keep_sequence_numbers_and_emptied_ones_go() {
    let (table, mut state) = TestTable::with_commits(ICEBERG, 11).await;
    let files = open(&table).await.files().await.unwrap();
    let numbers = Vec::from_iter(files.iter().map(|task| task.file.sequence_number));
    assert_eq!(numbers, Vec::from_iter((1..=11).flat_map(|number| [number; 2])));

    // Added, existing and deleted files.
    let counts = async || {
        let of_manifest = |manifest: &StoredManifest| {
            ["added", "existing", "deleted"]
                .map(|kind| manifest.listed.get(&format!("{kind}_files_count")).long().unwrap())
        };
        Vec::from_iter(manifests(&table).await.iter().map(of_manifest))
    };
    assert_eq!(counts().await, [[2, 0, 0], [0, 20, 0]]);

    table.apply(&mut state, Change::Overwrite).await;
    table.apply(&mut state, Change::Overwrite).await;
    assert_eq!(counts().await, [[2, 0, 0], [0, 0, 2]]);
}

/// A file that another writer has committed. The first letter of its name is its content: data, positions
/// or equality.
#[derive(Debug, Clone)]
struct ForeignFile {
    name: String,
    partition: i64,
    sequence_number: i64,
}

/// Gives the only snapshot of a new table these files, each in a manifest from which it inherits its number.
async fn with_foreign_files(files: &[ForeignFile]) -> Arc<dyn LakeTable> {
    fn schema_of(name: &str, value: &Value) -> Json {
        match value {
            Value::Long(_) => json!("long"),
            Value::Text(_) => json!("string"),
            Value::List(_) => json!({ "type": "array", "items": "int" }),
            _ => {
                let fields = value.fields().iter().map(|(name, value)| (&**name, schema_of(name, value)));
                record_schema(name, &Vec::from_iter(fields))
            }
        }
    }
    let encode = |records: Vec<Value>| avro::write(&schema_of("r", &records[0]), &[], records).unwrap();
    let (table, _) = TestTable::with_commits(ICEBERG, 1).await;

    let mut list = Vec::new();
    for file in files {
        let content = "dpe".find(&file.name[..1]).unwrap() as u64;
        let data_file = Value::record([
            ("content", content.into()),
            ("file_path", file.name.as_str().into()),
            ("file_format", "parquet".into()),
            ("partition", Value::record([("p", file.partition.into())])),
            ("record_count", 1.into()),
            ("file_size_in_bytes", 1.into()),
            ("equality_ids", Value::List(vec![2.into()])),
        ]);
        let manifest = encode(vec![Value::record([("status", 1.into()), ("data_file", data_file)])]);
        list.push(Value::record([
            ("manifest_path", format!("{}/{}", table.location(), file.name).as_str().into()),
            ("manifest_length", (manifest.len() as u64).into()),
            ("partition_spec_id", 0.into()),
            ("content", content.min(1).into()),
            ("sequence_number", file.sequence_number.into()),
        ]));
        table.put(&file.name, manifest).await;
    }

    let path = table.paths().await.into_iter().find(|path| path.starts_with("metadata/snap-")).unwrap();
    table.put(&path, encode(list)).await;
    open(&table).await
}

#[tokio::test]
async fn deletes_apply_within_their_partition_by_sequence_number() {
    let files = [("d1", 0, 1), ("d2", 0, 2), ("d3", 0, 3), ("d-other", 1, 1), ("p2", 0, 2), ("e2", 0, 2)];
    let files = files.map(|(name, partition, sequence_number)| ForeignFile {
        name: name.to_owned(),
        partition,
        sequence_number,
    });
    let tasks = with_foreign_files(&files).await.files().await.unwrap();

    assert_eq!(tasks.len(), 4);
    for (name, expected) in [("d1", "p2 e2"), ("d2", "p2"), ("d3", ""), ("d-other", "")] {
        let task = tasks.iter().find(|task| task.file.path == name).unwrap();
        let deletes = Vec::from_iter(task.deletes.iter().map(|delete| delete.file.path.as_str()));
        assert_eq!(deletes.join(" "), expected, "{name}");
    }
}

#[tokio::test]
async fn a_table_with_an_unsupported_feature_opens_and_names_it() {
    let (base, state) = TestTable::with_commits(ICEBERG, 1).await;
    let with_default =
        json!({ "id": 2, "name": "n", "required": false, "type": "long", "initial-default": 1 });
    for (pointer, value, named, is_readable) in [
        ("/format-version", json!(1), "format version 1", true),
        ("/format-version", json!(4), "format version 4", false),
        ("/schemas/0/fields/1/type", json!("uuid"), "uuid", true),
        ("/schemas/0/fields/1/type", json!("fixed[4]"), "fixed[4]", true),
        ("/schemas/0/fields/1/type", json!("geometry"), "geometry", false),
        ("/schemas/0/fields/1/type", json!("decimal(39, 0)"), "decimal(39, 0)", false),
        ("/schemas/0/fields/1", with_default, "default value", false),
        ("/properties", json!({ "encryption.key-id": "k" }), "encryption", true),
        ("/location", json!("memory://b/original"), "a copy", true),
    ] {
        let table = base.fork();
        table.edit_json(FIRST_METADATA, |metadata| *metadata.pointer_mut(pointer).unwrap() = value).await;
        assert!(open(&table).await.exists());
        assert_eq!(
            ICEBERG.read(&table, None).await.ok(),
            is_readable.then(|| Some(state.clone())),
            "{named}"
        );

        let error = table.write(&TableWrite::new(Change::Append(0))).await.unwrap_err();
        assert!(error.name == "UNSUPPORTED_FEATURE" && error.message.contains(named), "{error}");
        assert_eq!(table.paths().await, base.paths().await);
    }
}

#[tokio::test]
async fn a_clean_up_at_any_request_of_a_write_deletes_only_replaced_files() {
    let (base, first) = TestTable::with_commits(ICEBERG, 1).await;
    let mut old = first.clone();
    base.apply(&mut old, Change::Update(0)).await;
    let write = TableWrite::new(Change::Append(0));

    for at in 0.. {
        let table = base.fork();
        let Some(stalled) = table.stall(at, async |table| table.write(&write).await).await else { break };
        maintain(&table, EXPIRE_ALL).await.unwrap();
        maintain(&table, Maintenance::RemoveOrphanFiles { older_than_ms: None, is_dry_run: false })
            .await
            .unwrap();
        stalled.resume().await.unwrap();

        assert_eq!(table.read().await, Some(old.after(&write)), "at {at}");
        assert_eq!(manifests(&table).await.len(), 3);
        for file in &first.files {
            assert_eq!(table.has(&file.path).await, file.partition == 1, "at {at}");
        }
    }
}

#[tokio::test]
async fn a_killed_expiry_deletes_no_file_of_a_snapshot_that_is_left() {
    let (base, first) = TestTable::with_commits(ICEBERG, 1).await;
    let mut last = first.clone();
    base.apply(&mut last, Change::Update(0)).await;

    for at in 0.. {
        let table = base.fork();
        if table.stall(at, async |table| maintain(&table, EXPIRE_ALL).await).await.is_none() {
            assert_eq!(table.versions().await, 1);
            break;
        }

        assert_eq!(table.read().await.unwrap(), last, "at {at}");
        assert_eq!(manifests(&table).await.len(), 2);
        if let [oldest, _] = ICEBERG.history(&table).await[..] {
            let version = Version::Named(oldest.id.to_string());
            maintain(&table, Maintenance::SetSnapshot { version, is_rollback: true }).await.unwrap();
            assert_eq!(table.read().await.unwrap(), first, "at {at}");
        }
    }
}

#[tokio::test]
async fn a_killed_commit_of_two_tables_changes_both_or_none() {
    let directory = tempfile::tempdir().unwrap();
    let catalog = |store: &TestTable| {
        let uri = format!("jdbc:sqlite:{}/catalog.db", directory.path().display());
        let settings = [("type", "jdbc".to_owned()), ("uri", uri), ("warehouse", store.location())];
        Iceberg
            .catalog("lake", settings.map(|(key, value)| (key.to_owned(), value)).into(), store.io())
            .unwrap()
    };
    let store = TestTable::absent(ICEBERG);
    let reader = catalog(&store);
    reader.create_namespace("db", Default::default()).await.unwrap();
    for name in ["a", "b"] {
        let new = definition(vec![Field::new("c", T::Long, true)], 0);
        let staged = reader.stage_table("db", name, new, None).await.unwrap();
        commit_all(&[Transaction::begin(staged, "CREATE TABLE")]).await.unwrap();
    }

    for at in 0.. {
        let append_to_both = async |store: TestTable| {
            let mut transactions = Vec::new();
            for name in ["a", "b"] {
                let table = catalog(&store).load_table("db", name).await?.unwrap();
                let mut transaction = Transaction::begin(table, "WRITE");
                transaction.add(vec![data_file()]);
                transactions.push(transaction);
            }
            commit_all(&transactions).await
        };
        // The swap in the database follows the last request.
        let has_committed = store.stall(at, append_to_both).await.is_none();

        for name in ["a", "b"] {
            let table = reader.load_table("db", name).await.unwrap().unwrap();
            assert_eq!(table.files().await.unwrap().len(), usize::from(has_committed), "{name} at {at}");
        }
        if has_committed {
            break;
        }
    }
}
