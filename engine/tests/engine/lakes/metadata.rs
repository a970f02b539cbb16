//! What each `LakeFormat` has to keep in its metadata, and how it takes damage there.

use super::formats::{ICEBERG, PAIMON, TestFormat, definition};
use super::model::Change;
use super::strategies::{datum, mutations, nested_columns, primitive_type};
use super::table::TestTable;
use firesteel_iceberg::Iceberg;
use firesteel_lake::definition::{each_field, id_of, without_ids};
use firesteel_lake::{ChangeKind, ColumnStatistics, DataFile, LakeFormat, Result, Version};
use firesteel_paimon::Paimon;
use firesteel_spark_tree::{DataType, Field};
use futures::executor::block_on;
use proptest::collection::vec;
use proptest::prelude::*;

const FORMATS: [(TestFormat, &dyn LakeFormat); 2] = [(ICEBERG, &Iceberg), (PAIMON, &Paimon)];

fn field_ids(columns: &[Field]) -> Vec<i32> {
    let mut ids = Vec::new();
    each_field(&mut columns.to_vec(), &mut |field| ids.push(id_of(field).unwrap()));
    ids
}

fn column_with_bounds() -> impl Strategy<Value = (DataType, ColumnStatistics)> {
    let has_bounds = |own: &DataType| !matches!(own, DataType::Float | DataType::Double | DataType::Binary);
    primitive_type().prop_filter("has no bounds", has_bounds).prop_flat_map(|data_type| {
        let parts = (datum(&data_type), datum(&data_type), prop::option::of(0..9u64));
        parts.prop_map(move |(a, b, nulls)| {
            let bounds = Some(if a < b { (a, b) } else { (b, a) });
            (data_type.clone(), ColumnStatistics { id: 0, nulls, bounds })
        })
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn columns_come_back_with_their_ids(columns in nested_columns()) {
        let given = definition(columns.clone(), 0);
        for (adapter, format) in FORMATS {
            let table = block_on(TestTable::absent(adapter).create(format, given.clone(), Vec::new()));
            let found = table.definition();

            prop_assert_eq!(&without_ids(&found.columns), &columns);
            prop_assert_eq!(field_ids(&found.columns), field_ids(&given.columns));
            prop_assert_eq!(found.last_id, given.last_id);
        }
    }

    #[test]
    fn bounds_come_back(given in vec(column_with_bounds(), 1..12)) {
        let mut columns = Vec::new();
        let mut file = DataFile { path: "memory://b/a.parquet".to_owned(), ..DataFile::default() };
        for ((data_type, statistics), id) in given.into_iter().zip(1..) {
            columns.push(Field::new(format!("c{id}"), data_type, true));
            file.statistics.push(ColumnStatistics { id, ..statistics });
        }

        for (adapter, format) in FORMATS {
            let table = TestTable::absent(adapter);
            let opened = block_on(table.create(format, definition(columns.clone(), 0), vec![file.clone()]));

            let mut found = block_on(opened.files()).unwrap()[0].file.statistics.clone();
            found.sort_by_key(|column| column.id);
            prop_assert_eq!(&found, &file.statistics);
        }
    }
}

#[tokio::test]
async fn a_snapshot_tells_what_it_has_added_and_how_many_rows_there_are() {
    for (adapter, format) in FORMATS {
        let (table, mut state) = TestTable::with_commits(adapter, 1).await;
        for (change, expected) in [
            (Change::Append(0), ChangeKind::Append),
            (Change::Compact(0), ChangeKind::Compaction),
            (Change::Update(1), ChangeKind::Overwrite),
        ] {
            let before = state.clone();
            table.apply(&mut state, change).await;

            let opened = table.open(format).await.unwrap().unwrap();
            let snapshot = opened.history(1).await.unwrap().remove(0);
            let (kind, added) = opened.change_of(snapshot.id).await.unwrap();
            assert_eq!(kind, expected);
            assert_eq!(snapshot.summary["total-records"], state.files.len().to_string());
            assert_eq!(added.len(), 2);
            for file in state.files.difference(&before.files) {
                assert!(added.iter().any(|task| task.file.path.ends_with(&file.path)), "{file:?}");
            }
        }
    }
}

async fn count_files(table: &TestTable, format: &dyn LakeFormat) -> Result<usize> {
    let opened = table.open(format).await?.unwrap();
    let count = opened.files().await?.len();

    opened.history(10).await?;
    opened.metadata_table("snapshots").await?;
    opened.as_of(&Version::AtMillis(i64::MAX)).await?;
    Ok(count)
}

#[tokio::test]
async fn any_wrong_value_in_a_metadata_file_gives_an_error_or_all_files() {
    let [iceberg, paimon] = FORMATS;
    for ((adapter, format), path) in
        [(iceberg, "metadata/v1.metadata.json"), (paimon, "schema/schema-0"), (paimon, "snapshot/snapshot-1")]
    {
        let (table, state) = TestTable::with_commits(adapter, 1).await;
        for damaged in mutations(&table.json(path).await) {
            table.put(path, damaged.to_string()).await;
            match count_files(&table, format).await {
                Ok(count) => assert_eq!(count, state.files.len(), "{damaged}"),
                Err(error) => assert!(error.name.starts_with("LAKE_") || error.state == "0A000", "{error}"),
            }
        }
    }
}

#[tokio::test]
async fn a_cut_metadata_file_or_manifest_is_named() {
    for (adapter, format) in FORMATS {
        let is_hint = |path: &str| ["LATEST", "EARLIEST", ".text"].iter().any(|end| path.ends_with(end));
        // A new table each time, as manifests are cached.
        for index in 0.. {
            let (table, _) = TestTable::with_commits(adapter, 1).await;
            let mut paths = table.paths().await;
            paths.retain(|path| !is_hint(path) && !path.ends_with(".parquet"));
            assert!(paths.len() >= 3);

            let Some(path) = paths.get(index) else { break };
            let content = table.get(path).await;
            table.put(path, &content[..content.len() - 1]).await;

            let error = count_files(&table, format).await.unwrap_err();
            assert_eq!(error.name, "LAKE_METADATA_DAMAGED");
            assert!(error.message.contains(path), "{error}");
        }
    }
}
