//! `DESCRIBE HISTORY` and `DESCRIBE DETAIL`, with the columns that Delta has for them.

use super::path_in;
use crate::context::StatementContext;
use crate::output::output;
use crate::statements::Output;
use firesteel_delta::Commit;
use firesteel_spark_files::delta::condition;
use firesteel_spark_sql::parse_name;
use firesteel_spark_tree::Condition;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The questions that [`StatementContext::describe_delta`] answers.
pub const QUESTIONS: [&str; 3] = ["describe_history", "describe_detail", "is_delta_table"];

const HISTORY: &str = "version BIGINT, timestamp TIMESTAMP, userId STRING, userName STRING, operation STRING, \
    operationParameters MAP<STRING, STRING>, \
    job STRUCT<jobId: STRING, jobName: STRING, jobRunId: STRING, runId: STRING, jobOwnerId: STRING, triggerType: STRING>, \
    notebook STRUCT<notebookId: STRING>, clusterId STRING, readVersion BIGINT, isolationLevel STRING, isBlindAppend BOOLEAN, \
    operationMetrics MAP<STRING, STRING>, userMetadata STRING, engineInfo STRING";
const DETAIL: &str = "format STRING, id STRING, name STRING, description STRING, location STRING, createdAt TIMESTAMP, \
    lastModified TIMESTAMP, partitionColumns ARRAY<STRING>, clusteringColumns ARRAY<STRING>, numFiles BIGINT, sizeInBytes BIGINT, \
    properties MAP<STRING, STRING>, minReaderVersion INT, minWriterVersion INT, tableFeatures ARRAY<STRING>";

impl StatementContext<'_> {
    pub fn describe_delta(
        &self,
        question: &str,
        arguments: &BTreeMap<String, String>,
    ) -> Result<Output, Condition> {
        let name = parse_name(arguments.get("table").map_or("", String::as_str))?;
        if let Some(path) = path_in(&name).filter(|_| question == "is_delta_table") {
            let exists = self.wait(self.delta_log(path)?.exists())?.map_err(condition)?;
            return output("isDeltaTable BOOLEAN", &[json!({ "isDeltaTable": exists })]);
        }
        let is_history = question == "describe_history";
        let limit = arguments.get("limit").and_then(|limit| limit.parse().ok()).unwrap_or(usize::MAX);
        if let Some(open) = self.find(&name)?.map(|table| self.lake_table(&table)).transpose()?.flatten() {
            return match (is_history, self.analysis.is_some()) {
                (true, true) => output(HISTORY, &[]),
                (true, false) => output(HISTORY, &self.lake_history(&open, limit)?),
                (false, true) => output(DETAIL, &[]),
                (false, false) => output(DETAIL, &[self.lake_detail(&open)?]),
            };
        }
        let (stored, table) =
            self.delta_table(&name, if is_history { "DESCRIBE HISTORY" } else { "DESCRIBE DETAIL" })?;
        // Analysis needs the columns alone.
        if self.analysis.is_some() {
            return output(if is_history { HISTORY } else { DETAIL }, &[]);
        }
        let (log, snapshot) = (&table.log, &table.snapshot);
        let times = self.wait(log.timestamps(snapshot))?.map_err(condition)?;
        if is_history {
            let first =
                times.keys().rev().take(limit).next_back().map_or(snapshot.version + 1, |first| *first);
            let commits = self
                .wait(log.commits(&times, first..=snapshot.version, |action| action.commit_info.is_some()))?;
            return output(
                HISTORY,
                &Vec::from_iter(commits.map_err(condition)?.iter().rev().map(history_row)),
            );
        }
        let (metadata, protocol) = (&snapshot.metadata, &snapshot.protocol);
        let full_name = [stored.catalog_name(), stored.database.as_deref(), Some(&stored.name)]
            .map(Option::unwrap_or_default)
            .join(".");
        let detail = json!({
            "format": "delta",
            "id": metadata.id,
            "name": if path_in(&name).is_some() { metadata.name.clone() } else { Some(full_name) },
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
        output(DETAIL, &[detail])
    }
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
