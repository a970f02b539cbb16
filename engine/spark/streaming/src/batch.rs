//! What the resolver finds while it resolves one batch: the sources' rows, and the state of the operators.
//!
//! Watermarks and operators are known by the order in which they are resolved. A first pass, in which nothing runs, finds them.

use super::metrics::PendingMetrics;
use super::state::{OperatorSchema, OperatorState};
use arrow::array::{AsArray, RecordBatch, RecordBatchOptions};
use arrow::datatypes::{DataType, Float64Type, Int64Type, SchemaRef};
use datafusion::error::DataFusionError;
use datafusion::execution::SessionState;
use datafusion::functions_aggregate::expr_fn::{avg, max, min};
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder, cast, col, union};
use firesteel_spark_plans::{
    BatchTimes, Clock, MetricsId, Resolved, Rows, StateInput, StateOutput, StreamContext,
    filtered_event_times, have_same_filters, indirectly_filtered_event_times, is_small, scan_of,
};
use firesteel_spark_session::batches::fit;
use firesteel_spark_session::connector::{MicroBatch, SourceDefinition};
use firesteel_spark_session::errors::{internal, invalid_stream, of_engine};
use firesteel_spark_session::{Query, StatementContext};
use firesteel_spark_tree::{Condition, Node};
use firesteel_state::{Epoch, OutputMode, StatefulOperator, schema_of};
use firesteel_stream::Batch;
use firesteel_stream::metrics::Metrics;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

pub struct BatchContext {
    mode: OutputMode,
    /// `None` in the first pass.
    batch: Option<Batch>,
    salt: i64,
    pub parts: RefCell<Parts>,
}

#[derive(Default)]
pub struct Parts {
    pub sources: Vec<(Arc<SourceDefinition>, Option<Rows>)>,
    /// The index of each scan's source. Several branches may scan one.
    pub scans: Vec<usize>,
    /// What the first pass finds.
    pub schemas: Vec<OperatorSchema>,
    pub operators: Vec<OperatorState>,
    /// Of each `withWatermark` so far; `None` if it has had no rows.
    pub event_times: Vec<Option<EventTimes>>,
    pub operators_run: usize,
}

#[derive(Clone, Copy)]
pub struct EventTimes {
    pub min_ms: i64,
    pub max_ms: i64,
    pub avg_ms: i64,
    pub delay_ms: i64,
}

impl EventTimes {
    fn of(metrics: Metrics, delay_ms: i64) -> Option<Self> {
        Some(Self {
            min_ms: metrics.min_time?.div_euclid(1000),
            max_ms: metrics.max_time?.div_euclid(1000),
            avg_ms: (metrics.time_sum.checked_div(metrics.rows.into())? / 1000) as i64,
            delay_ms,
        })
    }
}

impl BatchContext {
    pub fn first_pass(mode: OutputMode) -> Self {
        Self { mode, batch: None, salt: 0, parts: RefCell::default() }
    }

    pub fn new(mode: OutputMode, batch: &Batch, parts: Parts) -> Self {
        let salt = uuid::Uuid::new_v4().as_u64_pair().1.cast_signed();
        Self { mode, batch: Some(batch.clone()), salt, parts: RefCell::new(parts) }
    }

    /// Resolves the query, which runs its stateful operators.
    pub fn resolve(&self, cx: &StatementContext<'_>, relation_id: &str) -> Result<Resolved, Condition> {
        let batch = ResolvingBatch { cx, context: self, watermarks: RefCell::default() };
        let mut resolving = cx.clone();
        resolving.batch = Some(&batch);
        let output = resolving.resolve(&Node::CachedRelation(relation_id.to_owned()).into())?;
        if batch.watermarks.borrow().is_empty() {
            return Ok(output);
        }

        batch.follow_filters(&output.plan()?)?;
        for Watermark { all, filtered, indirectly_filtered, delay_ms, metrics } in batch.watermarks.take() {
            let times = match self.batch {
                Some(_) if let Some(times) = indirectly_filtered => {
                    metrics.take(cx)?;
                    event_times(cx, times, delay_ms)?
                }
                Some(_) if let Some(metrics) = metrics.take(cx)? => EventTimes::of(metrics, delay_ms),
                Some(_) => event_times(cx, filtered.unwrap_or(all), delay_ms)?,
                None => None,
            };
            self.parts.borrow_mut().event_times.push(times);
        }
        Ok(output)
    }
}

pub fn changed_plan() -> Condition {
    let message = "the query's stateful operators have changed while it ran, as a view or a cached DataFrame may do; start it again";
    invalid_stream("STREAMING_PLAN_CHANGED", message)
}

pub(crate) fn failed(error: impl Into<DataFusionError>) -> Condition {
    of_engine(&error.into())
}

/// The plan's rows in the types that it promises, with columns that are known by their positions.
pub(super) fn typed_rows(
    cx: &StatementContext<'_>,
    query: Query,
) -> Result<(SchemaRef, impl Iterator<Item = Result<RecordBatch, Condition>>), Condition> {
    let schema = Arc::new(schema_of(query.plan.schema().fields().iter().map(|field| field.data_type())));
    Ok((Arc::clone(&schema), cx.run(query)?.map(move |rows| with_schema(&rows?, &schema).map_err(failed))))
}

/// Planning may have chosen other types, such as views for text.
pub(crate) fn with_schema(rows: &RecordBatch, schema: &SchemaRef) -> datafusion::error::Result<RecordBatch> {
    let columns = rows.columns().iter().zip(schema.fields());
    let columns = columns.map(|(column, field)| fit(column, field.data_type())).collect::<Result<_, _>>()?;
    let options = RecordBatchOptions::new().with_row_count(Some(rows.num_rows()));
    Ok(RecordBatch::try_new_with_options(Arc::clone(schema), columns, &options)?)
}

pub(super) fn all_rows(cx: &StatementContext<'_>, query: Query) -> Result<RecordBatch, Condition> {
    let (schema, rows) = typed_rows(cx, query)?;
    arrow::compute::concat_batches(&schema, &rows.collect::<Result<Vec<_>, _>>()?).map_err(failed)
}

/// One row of aggregates over all of a plan's.
pub(super) fn totals(
    cx: &StatementContext<'_>,
    plan: LogicalPlan,
    calls: Vec<Expr>,
) -> Result<RecordBatch, Condition> {
    let plan = LogicalPlanBuilder::from(plan)
        .aggregate(Vec::<Expr>::new(), calls)
        .and_then(LogicalPlanBuilder::build);
    let plan = plan.map_err(failed)?;
    let row = all_rows(cx, Query { in_order: is_small(&plan, &cx.functions.conf), plan })?;
    if row.num_rows() == 1 { Ok(row) } else { Err(internal("an aggregate of all rows is not one row")) }
}

fn event_times(
    cx: &StatementContext<'_>,
    times: LogicalPlan,
    delay_ms: i64,
) -> Result<Option<EventTimes>, Condition> {
    let micros = || cast(col("time"), DataType::Int64);
    let calls = vec![
        min(micros()).alias("min"),
        max(micros()).alias("max"),
        avg(cast(micros(), DataType::Float64)).alias("avg"),
    ];
    let row = totals(cx, times, calls)?;
    let bound =
        |at: usize| Some(row.column(at).as_primitive_opt::<Int64Type>()?.iter().next()??.div_euclid(1000));
    let mean = || Some((row.column(2).as_primitive_opt::<Float64Type>()?.iter().next()?? / 1000.0) as i64);
    Ok((|| Some(EventTimes { min_ms: bound(0)?, max_ms: bound(1)?, avg_ms: mean()?, delay_ms }))())
}

struct ResolvingBatch<'a> {
    cx: &'a StatementContext<'a>,
    context: &'a BatchContext,
    watermarks: RefCell<Vec<Watermark>>,
}

/// The plans of one `withWatermark`'s event times.
struct Watermark {
    all: LogicalPlan,
    /// After the filters above it.
    filtered: Option<LogicalPlan>,
    /// After further filters, of which the batch's tasks have not known.
    indirectly_filtered: Option<LogicalPlan>,
    metrics: PendingMetrics,
    delay_ms: i64,
}

impl ResolvingBatch<'_> {
    /// For each plan that is complete.
    fn follow_filters(&self, plan: &LogicalPlan) -> Result<(), Condition> {
        let mut watermarks = self.watermarks.borrow_mut();
        for (number, times) in filtered_event_times(plan).map_err(failed)? {
            let Some(watermark) = watermarks.get_mut(number) else { continue };
            watermark.filtered = Some(match watermark.filtered.take() {
                Some(earlier) => union(earlier, times).map_err(failed)?,
                None => times,
            });
        }

        let mut indirect = BTreeMap::new();
        for (number, times) in indirectly_filtered_event_times(plan).map_err(failed)? {
            let all = match indirect.remove(&number) {
                Some(earlier) => union(earlier, times).map_err(failed)?,
                None => times,
            };
            indirect.insert(number, all);
        }
        for (number, times) in indirect {
            let Some(watermark) = watermarks.get_mut(number) else { continue };
            if !have_same_filters(watermark.filtered.as_ref().unwrap_or(&watermark.all), &times)
                .map_err(failed)?
            {
                watermark.indirectly_filtered = Some(times);
            }
        }
        Ok(())
    }
}

impl MicroBatch for ResolvingBatch<'_> {
    fn salt(&self) -> i64 {
        self.context.salt
    }

    fn rows_of(&self, source: &Arc<SourceDefinition>) -> Option<Rows> {
        let Parts { sources, scans, .. } = &mut *self.context.parts.borrow_mut();
        let index = sources.iter().position(|(known, _)| Arc::ptr_eq(known, source)).unwrap_or_else(|| {
            sources.push((Arc::clone(source), None));
            sources.len() - 1
        });
        scans.push(index);
        sources[index].1.clone()
    }
}

impl StreamContext for ResolvingBatch<'_> {
    fn output_mode(&self) -> OutputMode {
        self.context.mode
    }

    fn watermark(&self, times: LogicalPlan, delay_ms: i64) -> (usize, MetricsId) {
        let metrics = PendingMetrics::new();
        let id = metrics.id();

        let mut watermarks = self.watermarks.borrow_mut();
        watermarks.push(Watermark {
            all: times,
            filtered: None,
            indirectly_filtered: None,
            metrics,
            delay_ms,
        });
        (watermarks.len() - 1, id)
    }

    fn session_state(&self) -> SessionState {
        self.cx.engine.context().state()
    }

    fn stateful(
        &self,
        operator: &dyn StatefulOperator,
        inputs: Vec<StateInput>,
        clock: Clock,
        lag_micros: i64,
    ) -> Result<StateOutput, Condition> {
        let parts = &mut *self.context.parts.borrow_mut();
        let Some(batch) = &self.context.batch else {
            parts.schemas.push(OperatorSchema { name: operator.name(), clock, stores: operator.stores() });
            let no_rows = RecordBatch::new_empty(Arc::new(schema_of(&operator.output_types())));
            return Ok(StateOutput { scan: scan_of(no_rows).map_err(failed)?, is_in_input_order: false });
        };
        inputs.iter().try_for_each(|input| self.follow_filters(&input.plan))?;

        let [late, evict] = [batch.late_watermark_ms, batch.entry.watermark_ms]
            .map(|ms| ms.saturating_mul(1000).saturating_sub(lag_micros).max(0));
        let state = parts.operators.get_mut(parts.operators_run).ok_or_else(changed_plan)?;
        parts.operators_run += 1;
        state.run(self.cx, operator, &inputs, Epoch { batch: batch.id, mode: self.context.mode, late, evict })
    }

    fn times(&self) -> BatchTimes {
        self.context.batch.as_ref().map_or_else(BatchTimes::default, |batch| BatchTimes {
            is_first: batch.id == 0,
            timestamp_ms: batch.entry.timestamp_ms,
            watermark_ms: batch.entry.watermark_ms,
            late_watermark_ms: batch.late_watermark_ms,
        })
    }

    fn all_rows_of(&self, plan: LogicalPlan) -> Result<RecordBatch, Condition> {
        self.follow_filters(&plan)?;
        all_rows(self.cx, self.cx.query(plan))
    }
}
