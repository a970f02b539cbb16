//! `DESCRIBE HISTORY` and `DESCRIBE DETAIL` of Iceberg and Paimon tables, in Delta's columns.

use crate::context::StatementContext;
use firesteel_lake::SnapshotInfo;
use firesteel_lake::definition::COMMENT;
use firesteel_spark_files::lake::OpenTable;
use firesteel_spark_tree::Condition;
use serde_json::{Value, json};

impl StatementContext<'_> {
    /// A version is a snapshot's id.
    pub fn lake_history(&self, open: &OpenTable, limit: usize) -> Result<Vec<Value>, Condition> {
        let row = |snapshot: SnapshotInfo| {
            let (metrics, parameters): (Vec<_>, Vec<_>) =
                snapshot.summary.into_iter().partition(|(_, value)| value.parse::<i64>().is_ok());
            json!({
                "version": snapshot.id,
                "timestamp": snapshot.timestamp_ms.saturating_mul(1000),
                "operation": snapshot.operation,
                "operationParameters": Value::from_iter(parameters),
                "readVersion": snapshot.parent_id,
                "operationMetrics": Value::from_iter(metrics),
                "engineInfo": snapshot.writer,
            })
        };
        Ok(self.wait(open.table.history(limit))??.into_iter().map(row).collect())
    }

    pub fn lake_detail(&self, open: &OpenTable) -> Result<Value, Condition> {
        let (table, files) = (&open.table, self.wait(open.table.files())??);
        let mut properties = table.definition().properties.clone();
        Ok(json!({
            "format": table.format(),
            "id": table.id(),
            "name": table.name(),
            "description": properties.remove(COMMENT),
            "location": table.location(),
            "lastModified": table.snapshot().map(|snapshot| snapshot.timestamp_ms.saturating_mul(1000)),
            "partitionColumns": table.definition().partitioning_sql(),
            "clusteringColumns": [],
            "numFiles": files.len(),
            "sizeInBytes": files.iter().map(|task| task.file.size).fold(0, u64::saturating_add),
            "properties": Value::from_iter(properties.iter().map(|(key, value)| (key, firesteel_common::redacted_value(key, value)))),
        }))
    }
}
