//! The entries of Spark's logs: a line with the version, then lines of JSON.

use crate::{CheckpointError, Offset};
use serde_json::{Value, json};

/// Every tenth entry of a file log holds all before it.
pub const COMPACT_INTERVAL: u64 = 10;

/// `offsets/N`: what batch N reads. It is written before the batch runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OffsetEntry {
    pub watermark_ms: i64,
    /// What `current_timestamp()` is in the batch.
    pub timestamp_ms: i64,
    pub ends: Vec<Offset>,
}

impl OffsetEntry {
    pub fn text(&self) -> String {
        let header =
            json!({"batchWatermarkMs": self.watermark_ms, "batchTimestampMs": self.timestamp_ms, "conf": {}});
        let line = |end: &Offset| end.as_ref().map_or_else(|| "\n-".to_owned(), |end| format!("\n{end}"));
        format!("v1\n{header}{}", self.ends.iter().map(line).collect::<String>())
    }

    pub fn parse(text: &str) -> Result<Self, CheckpointError> {
        let mut lines = lines(text, &["v1"])?;
        let header = value(lines.next().unwrap_or_default())?;
        let ends = lines.map(|line| (line != "-").then(|| value(line)).transpose());
        Ok(Self {
            watermark_ms: number(&header, "batchWatermarkMs")?,
            timestamp_ms: number(&header, "batchTimestampMs")?,
            ends: ends.collect::<Result<_, _>>()?,
        })
    }
}

/// `commits/N`: the sink has batch N.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommitEntry {
    pub next_watermark_ms: i64,
    /// A line of our own, which names the files of the state.
    pub manifest: Option<String>,
}

impl CommitEntry {
    pub fn text(&self) -> String {
        let manifest = self.manifest.as_ref().map(|line| format!("\n{line}")).unwrap_or_default();
        format!("v1\n{}{manifest}", json!({"nextBatchWatermarkMs": self.next_watermark_ms}))
    }

    pub fn parse(text: &str) -> Result<Self, CheckpointError> {
        let mut lines = lines(text, &["v1", "v2"])?;
        let header = value(lines.next().unwrap_or_default())?;
        Ok(Self {
            next_watermark_ms: number(&header, "nextBatchWatermarkMs")?,
            manifest: lines.next().map(str::to_owned),
        })
    }
}

/// The name of an entry in the log of a file source or a file sink.
pub fn file_log_name(number: u64) -> String {
    if is_compaction(number) { format!("{number}.compact") } else { number.to_string() }
}

pub fn is_compaction(number: u64) -> bool {
    number % COMPACT_INTERVAL == COMPACT_INTERVAL - 1
}

pub fn text_of(values: &[Value]) -> String {
    values.iter().fold("v1".to_owned(), |text, value| text + "\n" + &value.to_string())
}

pub fn values_of(text: &str) -> Result<Vec<Value>, CheckpointError> {
    lines(text, &["v1"])?.map(value).collect()
}

pub fn number(object: &Value, key: &str) -> Result<i64, CheckpointError> {
    object[key].as_i64().ok_or_else(|| CheckpointError::Damaged(format!("{object} has no number {key}")))
}

fn lines<'t>(text: &'t str, versions: &[&str]) -> Result<impl Iterator<Item = &'t str>, CheckpointError> {
    let mut lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
    match lines.next() {
        Some(version) if versions.contains(&version) => Ok(lines),
        Some(version) => Err(CheckpointError::Version(version.chars().take(20).collect())),
        None => Err(CheckpointError::Damaged("the file is empty".to_owned())),
    }
}

fn value(line: &str) -> Result<Value, CheckpointError> {
    serde_json::from_str(line).map_err(|error| CheckpointError::Damaged(error.to_string()))
}
