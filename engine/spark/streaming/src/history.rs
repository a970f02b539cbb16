//! A query's totals, last batches and events, in a file of its checkpoint. Nothing depends on them, so errors are only logged.

use firesteel_spark_session::connector::InputCounts;
use firesteel_spark_session::directory::Directory;
use firesteel_spark_session::{BatchStatus, StreamEvent, StreamHistory, now_ms};

const FILE: &str = "firesteel-history";
const BATCHES_MAX: usize = 100;
const EVENTS_MAX: usize = 20;
const EVENT_CHARS_MAX: usize = 1000;

pub fn load(checkpoint: &Directory) -> StreamHistory {
    let text = checkpoint.text(FILE).ok().flatten();
    text.and_then(|text| serde_json::from_str(text.strip_prefix("v1\n")?).ok()).unwrap_or_default()
}

pub fn save(checkpoint: &Directory, history: &StreamHistory) {
    if let Err(error) = checkpoint.overwrite(FILE, format!("v1\n{}", serde_json::json!(history)).into_bytes())
    {
        tracing::warn!(%error, "the query's totals are not saved");
    }
}

pub fn add_batch(history: &mut StreamHistory, batch: BatchStatus, counts: InputCounts) {
    let totals = &mut history.totals;
    totals.batches = totals.batches.saturating_add(1);
    totals.rows = totals.rows.saturating_add(batch.rows);
    totals.bad_rows = totals.bad_rows.saturating_add(counts.bad_rows);
    totals.rescued_rows = totals.rescued_rows.saturating_add(counts.rescued_rows);

    history.recent.push_back(batch);
    history.recent.drain(..history.recent.len().saturating_sub(BATCHES_MAX));
}

/// One that repeats stands once, with its last time.
pub fn add_event(history: &mut StreamHistory, text: &str) {
    let text: String = firesteel_common::redacted(text).chars().take(EVENT_CHARS_MAX).collect();
    tracing::info!(text, "streaming query");

    history.events.retain(|event| event.text != text);
    history.events.push_back(StreamEvent { at_ms: now_ms().unsigned_abs(), text });
    history.events.drain(..history.events.len().saturating_sub(EVENTS_MAX));
}
