//! `DESCRIBE HISTORY` and `DESCRIBE DETAIL` of Iceberg and Paimon tables, in Delta's columns.

use crate::output::output;
use firesteel_lake::SnapshotInfo;
use firesteel_lake::definition::COMMENT;
use firesteel_spark_lakes::lake::OpenTable;
use firesteel_spark_session::connector::TableReport;
use firesteel_spark_session::{Output, StatementContext};
use firesteel_spark_tree::Condition;
use serde_json::{Value, json};

const HISTORY: &str = "version BIGINT, timestamp TIMESTAMP, userId STRING, userName STRING, operation STRING, \
    operationParameters MAP<STRING, STRING>, \
    job STRUCT<jobId: STRING, jobName: STRING, jobRunId: STRING, runId: STRING, jobOwnerId: STRING, triggerType: STRING>, \
    notebook STRUCT<notebookId: STRING>, clusterId STRING, readVersion BIGINT, isolationLevel STRING, isBlindAppend BOOLEAN, \
    operationMetrics MAP<STRING, STRING>, userMetadata STRING, engineInfo STRING";

const DETAIL: &str = "format STRING, id STRING, name STRING, description STRING, location STRING, createdAt TIMESTAMP, \
    lastModified TIMESTAMP, partitionColumns ARRAY<STRING>, clusteringColumns ARRAY<STRING>, numFiles BIGINT, sizeInBytes BIGINT, \
    properties MAP<STRING, STRING>, minReaderVersion INT, minWriterVersion INT, tableFeatures ARRAY<STRING>";

/// The columns are Delta's for every format.
pub fn report_output(
    cx: &StatementContext<'_>,
    report: TableReport,
    rows: impl FnOnce() -> Result<Vec<Value>, Condition>,
) -> Result<Output, Condition> {
    let columns = match report {
        TableReport::History { .. } => HISTORY,
        TableReport::Detail => DETAIL,
    };
    // Analysis needs the columns alone.
    if cx.analysis.is_some() { output(columns, &[]) } else { output(columns, &rows()?) }
}

/// A version is a snapshot's id.
pub fn lake_history(
    cx: &StatementContext<'_>,
    open: &OpenTable,
    limit: usize,
) -> Result<Vec<Value>, Condition> {
    let row = |mut snapshot: SnapshotInfo| {
        let user = snapshot.summary.remove(firesteel_lake::USER_PROPERTY);
        let (metrics, parameters): (Vec<_>, Vec<_>) =
            snapshot.summary.into_iter().partition(|(_, value)| value.parse::<i64>().is_ok());
        json!({
            "version": snapshot.id,
            "timestamp": snapshot.timestamp_ms.saturating_mul(1000),
            "userName": user,
            "operation": snapshot.operation,
            "operationParameters": Value::from_iter(parameters),
            "readVersion": snapshot.parent_id,
            "operationMetrics": Value::from_iter(metrics),
            "engineInfo": snapshot.writer,
        })
    };
    Ok(cx.wait(open.table.history(limit))??.into_iter().map(row).collect())
}

pub fn lake_detail(cx: &StatementContext<'_>, open: &OpenTable) -> Result<Value, Condition> {
    let (table, files) = (&open.table, cx.wait(open.table.files())??);
    let newest = cx.wait(table.history(1))??.pop();
    let mut properties = table.definition().properties.clone();
    Ok(json!({
        "format": table.format().name(),
        "id": table.id(),
        "name": table.name(),
        "description": properties.remove(COMMENT),
        "location": table.location(),
        "lastModified": newest.map(|snapshot| snapshot.timestamp_ms.saturating_mul(1000)),
        "partitionColumns": table.definition().partitioning_sql(),
        "clusteringColumns": [],
        "numFiles": files.len(),
        "sizeInBytes": files.iter().map(|task| task.file.size).fold(0, u64::saturating_add),
        "properties": Value::from_iter(properties.iter().map(|(key, value)| (key, firesteel_common::redacted_value(key, value)))),
    }))
}
