//! What the web UI and the terminal show of a streaming query.

use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

#[derive(Debug, Clone, Default)]
pub struct StreamStatus {
    pub run_id: String,
    pub name: String,
    pub sources: Vec<String>,
    pub sink: String,
    pub is_active: bool,
    /// What it waits for, or has failed with.
    pub problem: String,
    pub batches: u64,
    pub rows: u64,
    pub bad_rows: u64,
    pub history: StreamHistory,
    pub lag: Vec<PartitionLag>,
}

/// Of all runs from one checkpoint, where it is stored.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct StreamHistory {
    pub totals: StreamTotals,
    pub recent: VecDeque<BatchStatus>,
    pub events: VecDeque<StreamEvent>,
}

#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct StreamTotals {
    pub batches: u64,
    pub rows: u64,
    pub bad_rows: u64,
    pub rescued_rows: u64,
}

/// A notice or a failure.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct StreamEvent {
    pub at_ms: u64,
    pub text: String,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct BatchStatus {
    pub id: u64,
    pub started_ms: u64,
    pub duration_ms: u64,
    pub rows: u64,
    pub lag: u64,
    pub watermark_ms: u64,
    pub state_rows: u64,
    pub state_bytes: u64,
}

#[derive(Debug, Clone)]
pub struct PartitionLag {
    pub partition: String,
    pub messages: u64,
    /// The age of the oldest.
    pub ms: u64,
}
