//! Streaming DataFrames. A query is resolved anew for each batch, with that batch's rows as its sources.
//!
//! A stateful operator runs while it is resolved, and its output takes its place. So no rule of the optimizer sees across it.

mod checks;
mod constraints;
mod input;
mod join;
mod operators;
mod python;
mod scan;
mod state_output;
mod time_range;
mod watermark;

pub use input::StateInput;
pub use operators::scan_of;
pub use python::StateNotes;
pub use scan::{MetricsId, MicroBatchScan};
pub use watermark::{
    EventTimeWatermark, filtered_event_times, have_same_filters, indirectly_filtered_event_times,
    watermark_filters, with_python_below_watermarks,
};

use crate::faults::{Fault, Result};
use crate::resolve::Resolver;
use crate::rows::{Rows, project};
use crate::scope::by_id;
use arrow::array::RecordBatch;
use datafusion::execution::SessionState;
use datafusion::logical_expr::LogicalPlan;
use firesteel_operators::PlansItself;
use firesteel_spark_functions::time::interval;
use firesteel_spark_tree::{Condition, DataType, Expression};
use firesteel_state::{OutputMode, StatefulOperator};
use serde_json::{Map, Value};
use std::sync::Arc;

/// As in Spark, a column is the event time by this entry of its metadata, so that it stays one under another name.
const DELAY: &str = "spark.watermarkDelayMs";

/// The streaming query whose batch is being resolved.
pub trait StreamContext {
    fn output_mode(&self) -> OutputMode;

    /// Notes the event times of this batch, which are the plan's one column. Returns the watermark's number.
    fn watermark(&self, times: LogicalPlan, delay_ms: i64) -> (usize, MetricsId);

    /// Plans the expressions of operators.
    fn session_state(&self) -> SessionState;

    /// Gives the rows of `inputs` to an operator, and returns its output. `lag_micros` is that of [`Stream`].
    fn stateful(
        &self,
        operator: &dyn StatefulOperator,
        inputs: Vec<StateInput>,
        clock: Clock,
        lag_micros: i64,
    ) -> std::result::Result<StateOutput, Condition>;

    fn times(&self) -> BatchTimes;

    /// Runs a plan, and gives all its rows.
    fn all_rows_of(&self, plan: LogicalPlan) -> std::result::Result<RecordBatch, Condition>;
}

/// What a stateful operator gives in one batch.
pub struct StateOutput {
    pub scan: LogicalPlan,
    /// The operator got the rows of [`StateInput::in_order`], and not by their hashes.
    pub is_in_input_order: bool,
}

/// The time by which an operator's state changes without new rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize)]
pub enum Clock {
    None,
    EventTime,
    ProcessingTime,
}

impl Clock {
    fn event_time_if(evicts: bool) -> Self {
        if evicts { Self::EventTime } else { Self::None }
    }
}

#[derive(Debug, Clone, Copy, Default)]
pub struct BatchTimes {
    pub is_first: bool,
    pub timestamp_ms: i64,
    pub watermark_ms: i64,
    /// Rows at or before this are late.
    pub late_watermark_ms: i64,
}

/// What lies between a stream's sources and its rows.
#[derive(Debug, Clone, Copy, Default)]
pub struct Stream {
    pub is_aggregated: bool,
    pub has_watermark: bool,
    /// Joins over a range of time give rows so far behind the watermark. That of later operators is held back as much.
    pub lag_micros: i64,
}

impl Stream {
    pub(crate) fn of_all(streams: impl IntoIterator<Item = Option<Self>>) -> Option<Self> {
        streams.into_iter().flatten().reduce(|one, other| Self {
            is_aggregated: one.is_aggregated || other.is_aggregated,
            has_watermark: one.has_watermark || other.has_watermark,
            lag_micros: one.lag_micros.max(other.lag_micros),
        })
    }
}

impl Rows {
    /// `None` unless they come from `readStream`.
    pub fn stream(&self) -> Option<Stream> {
        self.stream
    }

    /// One batch of a stream, as a DataFrame like any other.
    #[must_use]
    pub fn into_batch(mut self) -> Self {
        self.scope.change(|column| column.metadata = with_delay(column.metadata.take(), None));
        Self { stream: None, ..self }
    }
}

/// The delay of the watermark, if this is the metadata of an event time.
pub(crate) fn delay_ms(metadata: &Option<String>) -> Option<i64> {
    let metadata = metadata.as_deref().filter(|metadata| metadata.contains(DELAY))?;
    serde_json::from_str::<Value>(metadata).ok()?.get(DELAY)?.as_i64()
}

pub(crate) fn with_delay(metadata: Option<String>, delay: Option<i64>) -> Option<String> {
    if delay_ms(&metadata) == delay {
        return metadata;
    }
    let mut entries: Map<String, Value> =
        metadata.and_then(|text| serde_json::from_str(&text).ok()).unwrap_or_default();
    entries.remove(DELAY);
    entries.extend(delay.map(|delay| (DELAY.to_owned(), delay.into())));
    (!entries.is_empty()).then(|| Value::Object(entries).to_string())
}

impl<'a> Resolver<'a> {
    /// The query that runs, if these rows are a stream's.
    pub(crate) fn running(&self, rows: &Rows) -> Option<&'a dyn StreamContext> {
        rows.stream.and(self.catalog.stream())
    }

    /// `withWatermark`. Only to a stream can rows come late.
    pub(crate) fn watermark(&mut self, mut rows: Rows, name: &[String], delay: &str) -> Result<Rows> {
        let Some(stream) = rows.stream else { return Ok(rows) };
        let delay_ms = interval::milliseconds(delay).filter(|delay| *delay >= 0).ok_or_else(|| {
            let message = format!("{delay:?} is no delay of a watermark; write it like \"10 minutes\"");
            Fault::new("CANNOT_PARSE_INTERVAL", "22006", message).with("intervalString", delay)
        })?;
        let written = Expression::Column { parts: name.to_vec(), plan_id: None };
        let value = self.value(&written, crate::expression::Names::of(&rows.scope))?;
        let is_window = |fields: &[firesteel_spark_tree::Field]| matches!(fields, [_, end] if end.name == "end" && end.data_type == DataType::Timestamp);
        let is_time = match &value.typed.data_type {
            DataType::Struct(fields) => is_window(fields),
            other => *other == DataType::Timestamp,
        };
        let Some(time) = value.column.filter(|_| is_time) else {
            let message = format!(
                "the event time `{}` has to be a column of the type TIMESTAMP; make one with withColumn",
                name.join(".")
            );
            return Err(Fault::new("EVENT_TIME_IS_NOT_ON_TIMESTAMP_TYPE", "42K09", message));
        };
        if let Some(query) = self.running(&rows) {
            if stream.has_watermark {
                return Err(checks::refused("a second withWatermark on one stream", "keep the first"));
            }
            let times = match time.data_type {
                DataType::Timestamp => by_id(&time.id),
                _ => firesteel_spark_functions::field(time.typed(), 1, self.session)?.expr,
            };
            let times = times.alias("time");
            let (number, metrics) =
                query.watermark(project(rows.plan.clone(), vec![times.clone()])?, delay_ms);
            let marker = EventTimeWatermark { number, columns: vec![time.id.clone()], time: times, metrics };
            rows.step(|plan| marker.above(plan))?;
        }
        for column in &mut rows.scope.columns {
            let delay = (column.id == time.id).then_some(delay_ms);
            Arc::make_mut(column).metadata = with_delay(column.metadata.clone(), delay);
        }
        rows.stream = Some(Stream { has_watermark: true, ..stream });
        Ok(rows)
    }
}
