//! Delta's log, as other writers may leave it.

mod actions;
mod protocol;
mod replay;

use super::formats::DELTA;
use super::table::TestTable;
use firesteel_delta::{DeltaTable, Result, Snapshot};
use firesteel_lake::{Transaction, commit_all};
use firesteel_spark_tree::Condition;
use serde_json::{Value as Json, json};
use std::sync::Arc;

fn log_file(version: u64, ending: &str) -> String {
    format!("_delta_log/{version:020}.{ending}")
}

fn lines(actions: &[Json]) -> String {
    Vec::from_iter(actions.iter().map(Json::to_string)).join("\n")
}

fn legacy_protocol(reader: i32, writer: i32) -> Json {
    json!({ "protocol": { "minReaderVersion": reader, "minWriterVersion": writer } })
}

fn schema(data_type: Json, metadata: Json) -> String {
    let field = json!({ "name": "c", "type": data_type, "nullable": true, "metadata": metadata });
    json!({ "type": "struct", "fields": [field] }).to_string()
}

/// Of a table in which each commit of ours writes a checkpoint.
fn metadata() -> Json {
    json!({ "metaData": {
        "id": "id",
        "format": { "provider": "parquet", "options": {} },
        "schemaString": schema(json!("long"), json!({})),
        "partitionColumns": [],
        "configuration": { "delta.checkpointInterval": "1" },
    } })
}

fn add(path: &str) -> Json {
    json!({ "add": {
        "path": path, "partitionValues": {}, "size": 1, "modificationTime": 1, "dataChange": true,
    } })
}

/// Version 0 has these actions, and a protocol and metadata if they have none.
async fn table_with(actions: &[Json]) -> TestTable {
    let mut all = actions.to_vec();
    for (name, default) in [("protocol", legacy_protocol(1, 2)), ("metaData", metadata())] {
        if actions.iter().all(|action| action.get(name).is_none()) {
            all.push(default);
        }
    }

    let table = TestTable::absent(DELTA);
    table.put(&log_file(0, "json"), lines(&all)).await;
    table
}

/// As a new process reads it.
async fn latest(table: &TestTable) -> Result<Arc<Snapshot>> {
    table.uncached().delta_log().latest().await.map(Option::unwrap)
}

async fn begin(table: &TestTable) -> Result<Transaction, Condition> {
    let base: Arc<dyn firesteel_lake::LakeTable> =
        DeltaTable::new(&table.io(), &table.delta_log(), latest(table).await?);
    base.check_change(base.definition(), false)?;
    Ok(Transaction::begin(base, "SET TBLPROPERTIES"))
}

fn base_of(transaction: &Transaction) -> Arc<Snapshot> {
    Arc::clone(&DeltaTable::of(transaction.base()).unwrap().snapshot)
}

/// Returns the new version.
async fn commit(transaction: &Transaction) -> Result<u64, Condition> {
    Ok(commit_all(std::slice::from_ref(transaction)).await?[0].snapshot_id.cast_unsigned())
}

/// Writes a checkpoint with an empty commit, and deletes all commits, so that readers depend on it.
async fn checkpoint(table: &TestTable) -> u64 {
    let version = commit(&begin(table).await.unwrap()).await.unwrap();
    for old in 0..=version {
        table.delete(&log_file(old, "json")).await;
    }
    version
}

fn paths(snapshot: &Snapshot) -> Vec<&str> {
    snapshot.files().map(|file| file.path.as_str()).collect()
}
