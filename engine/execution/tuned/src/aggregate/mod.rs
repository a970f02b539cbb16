//! Either half of a grouping, on [packed keys](crate::keys).

mod groups;
mod merge;
mod partial;
mod sets;

use crate::decimals::narrow;
use crate::fallback::{self, Batches};
use arrow::datatypes::SchemaRef;
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::aggregate::AggregateFunctionExpr;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_plan::aggregates::{AggregateExec, AggregateMode, aggregate_expressions};
use datafusion::physical_plan::metrics::{ExecutionPlanMetricsSet, MetricsSet};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use firesteel_operators::{in_time_slices, one_input};
use futures::{StreamExt, TryStreamExt, stream};
use sets::KeySet;
use std::fmt;
use std::sync::Arc;

struct Function {
    call: Arc<AggregateFunctionExpr>,
    /// In the second half, the columns of its state.
    arguments: Vec<PhysicalExprRef>,
    filter: Option<PhysicalExprRef>,
    state_columns: usize,
}

struct Work {
    keys: Vec<PhysicalExprRef>,
    key_schema: SchemaRef,
    /// Of the first half. The first has all keys.
    sets: Vec<KeySet>,
    functions: Vec<Function>,
    schema: SchemaRef,
}

#[derive(Clone)]
pub struct WordAggregateExec {
    input: Arc<dyn ExecutionPlan>,
    work: Arc<Work>,
    planned: Arc<dyn ExecutionPlan>,
    is_partial: bool,
    metrics: ExecutionPlanMetricsSet,
}

impl WordAggregateExec {
    pub fn can_replace(aggregate: &AggregateExec) -> bool {
        let is_plain = |call: &Arc<AggregateFunctionExpr>| {
            call.groups_accumulator_supported() && call.order_bys().is_empty() && !call.is_distinct()
        };
        let keys = aggregate.group_expr();
        let is_column = |(at, key): (usize, &PhysicalExprRef)| {
            key.downcast_ref::<Column>().is_some_and(|key| key.index() == at)
        };
        let suits_mode = match aggregate.mode() {
            AggregateMode::Partial => aggregate.aggr_expr().iter().all(is_plain),
            AggregateMode::Final | AggregateMode::FinalPartitioned => {
                keys.input_exprs().iter().enumerate().all(is_column)
            }
            _ => false,
        };
        suits_mode
            && (keys.is_single() || *aggregate.mode() == AggregateMode::Partial)
            && !aggregate.group_expr().is_empty()
            && aggregate.limit_options().is_none()
            // A key that a filter has made constant counts as sorted, but promises no order.
            && aggregate.properties().output_ordering().is_none()
    }

    /// For one that it [can replace](Self::can_replace).
    pub fn new(aggregate: &AggregateExec, narrow_decimals: bool) -> Result<Self> {
        let input = aggregate.input().schema();
        let argument = |expr: PhysicalExprRef| match narrow_decimals {
            true => Ok(narrow(&expr, &input)?.unwrap_or(expr)),
            false => Ok(expr),
        };
        let calls = aggregate.aggr_expr();
        let arguments = aggregate_expressions(calls, aggregate.mode(), aggregate.group_expr().expr().len())?;
        let functions =
            calls.iter().zip(arguments).zip(aggregate.filter_expr()).map(|((call, arguments), filter)| {
                let arguments = arguments.into_iter().map(argument).collect::<Result<_>>()?;
                let state_columns = call.state_fields()?.len();
                Ok(Function { call: Arc::clone(call), arguments, filter: filter.clone(), state_columns })
            });
        let work = Work {
            keys: aggregate.group_expr().input_exprs(),
            key_schema: aggregate.group_expr().group_schema(&input)?,
            sets: sets::key_sets(aggregate.group_expr())?,
            functions: functions.collect::<Result<_>>()?,
            schema: aggregate.schema(),
        };
        Ok(Self {
            input: Arc::clone(aggregate.input()),
            work: Arc::new(work),
            planned: Arc::new(aggregate.clone()),
            is_partial: *aggregate.mode() == AggregateMode::Partial,
            metrics: ExecutionPlanMetricsSet::new(),
        })
    }

    /// Without a row, a grouping set without keys still has its group. DataFusion's operator makes that.
    fn first_half(&self, mut input: Batches, partition: usize, context: Arc<TaskContext>) -> Batches {
        let this = self.clone();
        fallback::deferred(async move {
            while let Some(first) = input.try_next().await? {
                if first.num_rows() > 0 {
                    let input = stream::iter([Ok(first)]).chain(input).boxed();
                    return sets::Groupings::start(this.work, input, &context, &this.metrics, partition);
                }
            }
            if this.work.sets.iter().all(|set| !set.keys.is_empty()) {
                return Ok(stream::empty().boxed());
            }
            let planned = fallback::over(&this.planned, partition, stream::empty().boxed())?;
            fallback::execute(planned.as_ref(), partition, context, &this.metrics)
        })
    }

    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Ok(Self { input, metrics: ExecutionPlanMetricsSet::new(), ..self.clone() })
    }
}

impl fmt::Debug for WordAggregateExec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl DisplayAs for WordAggregateExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

impl ExecutionPlan for WordAggregateExec {
    // The driver knows it by the name of the operator that it has planned.
    one_input!("AggregateExec", false);

    fn properties(&self) -> &Arc<PlanProperties> {
        self.planned.properties()
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let input = self.input.execute(partition, Arc::clone(&context))?;
        let rows = match self.is_partial {
            true => self.first_half(Box::pin(input), partition, context),
            false => merge::Merge::new(self, partition, context).results(Box::pin(input)),
        };
        Ok(in_time_slices(Box::pin(RecordBatchStreamAdapter::new(self.schema(), rows))))
    }

    fn metrics(&self) -> Option<MetricsSet> {
        Some(self.metrics.clone_inner())
    }
}
