//! `SELECT * FROM t.snapshots` and its kin. The tables `files` and `partitions` are the same for all formats.

use crate::metadata::Snapshot;
use crate::table::IcebergTable;
use firesteel_lake::{MetadataRows, Result};
use serde_json::{Value, json};
use std::collections::{HashMap, HashSet};

fn micros(millis: i64) -> i64 {
    millis.saturating_mul(1000)
}

pub async fn rows(table: &IcebergTable, name: &str) -> Result<Option<MetadataRows>> {
    let metadata = &table.metadata;
    let snapshots: HashMap<i64, &Snapshot> =
        metadata.snapshots.iter().map(|snapshot| (snapshot.snapshot_id, snapshot)).collect();
    let (columns, rows): (_, Vec<Value>) = match name {
        "snapshots" => {
            let row = |snapshot: &Snapshot| {
                let info = snapshot.info();
                json!({
                    "committed_at": micros(info.timestamp_ms), "snapshot_id": info.id, "parent_id": info.parent_id,
                    "operation": info.operation, "manifest_list": snapshot.manifest_list, "summary": info.summary,
                })
            };
            let columns = "committed_at TIMESTAMP, snapshot_id BIGINT, parent_id BIGINT, operation STRING, manifest_list STRING, summary MAP<STRING, STRING>";
            (columns, metadata.snapshots.iter().map(row).collect())
        }
        "history" => {
            let ancestors: HashSet<i64> = metadata
                .ancestors(metadata.current_snapshot_id)
                .map(|snapshot| snapshot.snapshot_id)
                .collect();
            let rows = metadata.snapshot_log.iter().map(|entry| {
                json!({
                    "made_current_at": micros(entry.timestamp_ms), "snapshot_id": entry.snapshot_id,
                    "parent_id": snapshots.get(&entry.snapshot_id).and_then(|snapshot| snapshot.parent_snapshot_id),
                    "is_current_ancestor": ancestors.contains(&entry.snapshot_id),
                })
            });
            (
                "made_current_at TIMESTAMP, snapshot_id BIGINT, parent_id BIGINT, is_current_ancestor BOOLEAN",
                rows.collect(),
            )
        }
        "refs" => {
            let rows = metadata.refs.iter().map(|(name, reference)| {
                json!({
                    "name": name, "type": reference.kind.to_uppercase(), "snapshot_id": reference.snapshot_id,
                    "max_reference_age_in_ms": reference.max_ref_age_ms, "min_snapshots_to_keep": reference.min_snapshots_to_keep,
                    "max_snapshot_age_in_ms": reference.max_snapshot_age_ms,
                })
            });
            let columns = "name STRING, type STRING, snapshot_id BIGINT, max_reference_age_in_ms BIGINT, min_snapshots_to_keep INT, max_snapshot_age_in_ms BIGINT";
            (columns, rows.collect())
        }
        "metadata_log_entries" => {
            let earlier =
                metadata.metadata_log.iter().map(|entry| (entry.timestamp_ms, Some(&entry.metadata_file)));
            let rows = earlier.chain([(metadata.last_updated_ms, table.metadata_location.as_ref())]).map(|(time, file)| {
                let latest = metadata.snapshot_log.iter().rfind(|entry| entry.timestamp_ms <= time).and_then(|entry| snapshots.get(&entry.snapshot_id));
                json!({
                    "timestamp": micros(time), "file": file, "latest_snapshot_id": latest.map(|snapshot| snapshot.snapshot_id),
                    "latest_schema_id": latest.and_then(|snapshot| snapshot.schema_id),
                    "latest_sequence_number": latest.map(|snapshot| snapshot.sequence_number),
                })
            });
            (
                "timestamp TIMESTAMP, file STRING, latest_snapshot_id BIGINT, latest_schema_id INT, latest_sequence_number BIGINT",
                rows.collect(),
            )
        }
        "manifests" => {
            let manifests = table.manifests(table.current()).await?;
            let rows = manifests.iter().map(|manifest| {
                let mut row = json!({
                    "content": i32::from(manifest.has_deletes), "path": manifest.path, "length": manifest.length,
                    "partition_spec_id": manifest.spec_id, "added_snapshot_id": manifest.record.get("added_snapshot_id").long(),
                });
                for kind in ["added", "existing", "deleted"] {
                    let count = manifest.record.get(&format!("{kind}_files_count")).long();
                    row[format!("{kind}_data_files_count")] = json!(if manifest.has_deletes { Some(0) } else { count });
                    row[format!("{kind}_delete_files_count")] = json!(if manifest.has_deletes { count } else { Some(0) });
                }
                row
            });
            let columns = "content INT, path STRING, length BIGINT, partition_spec_id INT, added_snapshot_id BIGINT, \
                added_data_files_count INT, existing_data_files_count INT, deleted_data_files_count INT, \
                added_delete_files_count INT, existing_delete_files_count INT, deleted_delete_files_count INT";
            (columns, rows.collect())
        }
        _ => return Ok(None),
    };
    Ok(Some(MetadataRows { columns, rows }))
}
