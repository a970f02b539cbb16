//! `StreamingQueryProgress`, as JSON. PySpark's client fails on a missing key.

use super::batch::EventTimes;
use super::manager::Streams;
use super::query::StreamingQuery;
use super::run::Run;
use crate::ListenerEvent;
use crate::state::OperatorMetrics;
use arrow::datatypes::{Field, Schema};
use firesteel_spark_plans::Observed;
use firesteel_spark_session::errors::internal;
use firesteel_spark_session::{BatchStatus, StatementContext};
use firesteel_spark_tree::Condition;
use firesteel_stream::{Offset, Outcome};
use serde_json::{Map, Value, json};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// What one trigger has done.
#[derive(Default)]
pub struct Report {
    pub began_ms: i64,
    batch_id: u64,
    watermark_ms: i64,
    starts: Vec<Offset>,
    pub ends: Vec<Offset>,
    pub input_rows: Vec<u64>,
    /// `None` if the sink does not count them.
    pub output_rows: Option<u64>,
    pub event_times: Vec<Option<EventTimes>>,
    pub state_commit: Duration,

    pub observed: Map<String, Value>,
    durations: Map<String, Value>,
}

impl Report {
    pub fn begin(run: &Run, began_ms: i64) -> Self {
        let starts = run.timeline.committed().to_vec();
        Self {
            began_ms,
            batch_id: run.timeline.next_id(),
            watermark_ms: run.timeline.watermark_ms(),
            ends: starts.clone(),
            input_rows: vec![0; starts.len()],
            starts,
            output_rows: Some(0),
            ..Self::default()
        }
    }

    pub fn status(&self, run: &Run) -> BatchStatus {
        BatchStatus {
            id: self.batch_id,
            started_ms: self.began_ms.unsigned_abs(),
            duration_ms: (firesteel_spark_session::now_ms() - self.began_ms).max(0).unsigned_abs(),
            rows: self.input_rows.iter().sum(),
            lag: 0,
            watermark_ms: self.watermark_ms.max(0).unsigned_abs(),
            state_rows: run.state.stores().map(|store| store.rows).sum(),
            state_bytes: run.state.stores().map(|store| store.bytes).sum(),
        }
    }

    pub fn took(&mut self, step: &str, began: Instant) {
        self.durations.insert(step.to_owned(), milliseconds(began.elapsed()));
    }
}

pub struct Reporter {
    idle_event_interval_ms: i64,
    progress_max: usize,
    last_trigger_ms: Option<i64>,
    last_published_ms: Option<i64>,
    has_watermark: bool,
}

impl Reporter {
    pub fn new(idle_event_interval_ms: i64, progress_max: usize) -> Self {
        Self {
            idle_event_interval_ms,
            progress_max,
            last_trigger_ms: None,
            last_published_ms: None,
            has_watermark: false,
        }
    }

    /// Of idle triggers only the first is published, and then one in each interval.
    pub fn publish(&mut self, run: &mut Run, streams: &Streams, report: Report, outcome: Outcome) {
        let (now, began_ms) = (firesteel_spark_session::now_ms(), report.began_ms);
        let since_last_ms = self.last_trigger_ms.replace(began_ms).map(|last| began_ms - last);
        if outcome != Outcome::Ran
            && self.last_published_ms.is_some_and(|last| now - last < self.idle_event_interval_ms)
        {
            return;
        }
        self.has_watermark |= !report.event_times.is_empty();
        let progress = self.progress(run, report, now - began_ms, since_last_ms);
        run.query.status.send_modify(|status| {
            status.progress.push_back(progress.to_string());
            status.progress.drain(..status.progress.len().saturating_sub(self.progress_max.max(1)));
        });
        match (outcome, self.last_published_ms.replace(now)) {
            (Outcome::Ran, _) => streams.post(ListenerEvent::Progress(json!({"progress": progress}))),
            (_, Some(_)) => streams.post(ListenerEvent::Idle(event(&run.query, now))),
            (_, None) => {}
        }
    }

    fn progress(
        &self,
        run: &mut Run,
        mut report: Report,
        duration_ms: i64,
        since_last_ms: Option<i64>,
    ) -> Value {
        let rate = |rows: u64, ms: Option<i64>| ms.map_or(0.0, |ms| rows as f64 * 1000.0 / ms.max(1) as f64);
        let source = |at: usize| {
            let rows = report.input_rows[at];
            json!({
                "description": run.sources[at].0.name(),
                "startOffset": report.starts[at],
                "endOffset": report.ends[at],
                "latestOffset": run.sources[at].1.latest_offset(),
                "metrics": run.sources[at].1.metrics(&report.ends[at]),
                "numInputRows": rows,
                "inputRowsPerSecond": rate(rows, since_last_ms),
                "processedRowsPerSecond": rate(rows, Some(duration_ms)),
            })
        };
        let sources: Vec<Value> = (0..run.sources.len()).map(source).collect();
        let mut operators = Vec::new();
        // As in Spark, the one nearest to the sink comes first.
        for operator in run.state.operators.iter_mut().rev() {
            let OperatorMetrics { updated_rows, removed_rows, late_rows, ranges, time } =
                std::mem::take(&mut operator.metrics);
            operators.push(json!({
                "operatorName": operator.name,
                "numRowsTotal": operator.stores.iter().map(|store| store.rows).sum::<u64>(),
                "numRowsUpdated": updated_rows,
                "numRowsRemoved": removed_rows,
                "allUpdatesTimeMs": milliseconds(time),
                "allRemovalsTimeMs": 0,
                "commitTimeMs": milliseconds(report.state_commit),
                "memoryUsedBytes": operator.bytes(),
                "numRowsDroppedByWatermark": late_rows,
                "numShufflePartitions": ranges.max(1),
                "numStateStoreInstances": operator.stores.len(),
            }));
        }
        let seen = report.event_times.iter().flatten().next();
        let seen = seen
            .into_iter()
            .flat_map(|times| [("avg", times.avg_ms), ("max", times.max_ms), ("min", times.min_ms)]);
        let times = seen.chain(self.has_watermark.then_some(("watermark", report.watermark_ms)));
        let times: Map<String, Value> =
            times.map(|(name, ms)| (name.to_owned(), timestamp(ms).into())).collect();
        let rows: u64 = report.input_rows.iter().sum();
        report.durations.insert("triggerExecution".to_owned(), duration_ms.into());
        json!({
            "id": run.query.id,
            "runId": run.query.run_id,
            "name": run.query.name,
            "timestamp": timestamp(report.began_ms),
            "batchId": report.batch_id,
            "batchDuration": duration_ms,
            "numInputRows": rows,
            "inputRowsPerSecond": rate(rows, since_last_ms),
            "processedRowsPerSecond": rate(rows, Some(duration_ms)),
            "durationMs": report.durations,
            "eventTime": times,
            "stateOperators": operators,
            "sources": sources,
            "sink": {"description": run.sink.description(), "numOutputRows": report.output_rows.map_or(json!(-1), Value::from)},
            "observedMetrics": report.observed,
        })
    }
}

/// That a query has started, or is idle.
pub fn event(query: &StreamingQuery, now_ms: i64) -> Value {
    json!({"id": query.id, "runId": query.run_id, "name": query.name, "timestamp": timestamp(now_ms), "jobTags": []})
}

/// The metrics of `df.observe` over one batch.
pub fn observed(cx: &StatementContext<'_>, observed: &[Observed]) -> Result<Map<String, Value>, Condition> {
    let metrics = |observed: &Observed| {
        let columns = cx.metrics_of(observed)?;
        let fields = observed.metrics.fields().into_iter().zip(&columns);
        let fields: Vec<Field> =
            fields.map(|(field, column)| Field::new(field.name, column.data_type().clone(), true)).collect();
        let mut writer = arrow::json::WriterBuilder::new()
            .with_explicit_nulls(true)
            .build::<_, arrow::json::writer::LineDelimited>(Vec::new());
        let named = arrow::array::RecordBatch::try_new(Arc::new(Schema::new(fields)), columns);
        named.and_then(|row| writer.write(&row)).map_err(|error| internal(error.to_string()))?;
        let values =
            serde_json::from_slice(&writer.into_inner()).map_err(|error| internal(error.to_string()))?;
        Ok((observed.name.clone(), values))
    };
    observed.iter().map(metrics).collect()
}

fn milliseconds(time: Duration) -> Value {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX).into()
}

fn timestamp(ms: i64) -> String {
    chrono::DateTime::from_timestamp_millis(ms)
        .unwrap_or_default()
        .to_rfc3339_opts(chrono::SecondsFormat::Millis, true)
}
