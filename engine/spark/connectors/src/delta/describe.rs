//! `DESCRIBE HISTORY` and `DESCRIBE DETAIL`, with the columns that Delta has for them.

use super::open_delta;
use firesteel_delta::Commit;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::catalog::Table;
use firesteel_spark_session::connector::TableReport;
use firesteel_spark_tree::Condition;
use serde_json::{Value, json};

pub fn describe_delta(
    cx: &StatementContext<'_>,
    stored: &Table,
    report: TableReport,
) -> Result<Vec<Value>, Condition> {
    let table = open_delta(cx, stored.location())?;
    let (log, snapshot) = (&table.log, &table.snapshot);
    if let TableReport::History { limit } = report {
        return Ok(cx.wait(table.commit_infos(limit))??.iter().map(history_row).collect());
    }

    let times = cx.wait(log.timestamps(snapshot))??;
    let (metadata, protocol) = (&snapshot.metadata, &snapshot.protocol);
    let full_name = [stored.catalog_name(), stored.database.as_deref(), Some(&stored.name)]
        .map(Option::unwrap_or_default)
        .join(".");
    let detail = json!({
        "format": "delta",
        "id": metadata.id,
        "name": if stored.name.contains('/') { metadata.name.clone() } else { Some(full_name) },
        "description": metadata.description,
        "location": log.shown(),
        "createdAt": metadata.created_time.map(micros),
        "lastModified": times.values().last().copied().map(micros),
        "partitionColumns": metadata.partition_columns,
        "clusteringColumns": stored.cluster_by().iter().map(|column| column.join(".")).collect::<Vec<_>>(),
        "numFiles": snapshot.files().len(),
        "sizeInBytes": snapshot.files().map(|file| file.size).sum::<u64>(),
        "properties": metadata.configuration,
        "minReaderVersion": protocol.min_reader_version,
        "minWriterVersion": protocol.min_writer_version,
        "tableFeatures": protocol.features(),
    });
    Ok(vec![detail])
}

fn micros(millis: i64) -> i64 {
    millis.saturating_mul(1000)
}

/// Writers put what they like into a commit's information, so each value is brought into its column's type.
fn history_row(commit: &Commit) -> Value {
    let info = |key: &str| commit.info().and_then(|info| info.get(key)).unwrap_or(&Value::Null);
    let text = |value: &Value| match value {
        Value::Null | Value::String(_) => value.clone(),
        other => other.to_string().into(),
    };
    let texts = |key: &str| {
        info(key)
            .as_object()
            .map(|all| all.iter().map(|(key, value)| (key.clone(), text(value))).collect::<Value>())
    };
    let mut row = json!({
        "version": commit.version,
        "timestamp": micros(commit.timestamp_ms),
        "readVersion": info("readVersion").as_i64(),
        "isBlindAppend": info("isBlindAppend").as_bool(),
    });
    for key in
        ["userId", "userName", "operation", "clusterId", "isolationLevel", "userMetadata", "engineInfo"]
    {
        row[key] = text(info(key));
    }
    for key in ["operationParameters", "operationMetrics", "job", "notebook"] {
        row[key] = texts(key).unwrap_or_default();
    }
    row
}
