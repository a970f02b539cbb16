//! A batch's row counts and event times, and the metrics of `df.observe`, which come back with the tasks that read the rows.
//!
//! Where no job is sure to see each row once, a job of their own finds them: below a join, which may broadcast or
//! skip a side, and below a limit.

mod exec;
mod observed;

pub use exec::{CollectMetrics, CollectMetricsExec};
pub use observed::{CollectObserved, CollectObservedExec};

use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder, when};
use firesteel_operators::{PlansItself, UpdateOwner, step_as, step_of};
use firesteel_spark_plans::{
    EventTimeWatermark, MetricsId, MicroBatchScan, ObservedRows, watermark_filters,
    with_python_below_watermarks,
};
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::errors::internal;
use firesteel_spark_tree::Condition;
use firesteel_stream::metrics::{Metrics, complete_pass};
use std::sync::Arc;

const EVENT_TIME: &str = "event time";

/// Jobs collect them as long as this lives.
pub struct PendingMetrics(Arc<String>);

impl PendingMetrics {
    pub fn new() -> Self {
        Self(Arc::new(uuid::Uuid::new_v4().to_string()))
    }

    pub fn id(&self) -> MetricsId {
        Arc::downgrade(&self.0)
    }

    /// `None` if no job has seen all rows.
    pub fn take(self, cx: &StatementContext<'_>) -> Result<Option<Metrics>, Condition> {
        let updates = cx.wait(cx.engine.accumulator_updates(UpdateOwner::Metrics(self.0.to_string())))?;
        let updates: Result<_, _> = updates.iter().map(|update| serde_json::from_slice(update)).collect();
        Ok(complete_pass(updates.map_err(|error| internal(error.to_string()))?))
    }
}

/// Lets a job's plan collect the metrics that are pending in it.
pub fn with_metrics(plan: LogicalPlan) -> Result<LogicalPlan> {
    let plan = with_observations(plan)?;
    if !plan.exists(|node| Ok(pending_id(node).is_some()))? {
        return Ok(plan);
    }

    let plan = with_python_below_watermarks(plan)?;
    let filters = watermark_filters(&plan)?;
    let collecting = plan.transform_down(|node| match pending_id(&node) {
        Some(id) => collector(node, id, &filters).map(Transformed::yes),
        None if reads_input_once(&node) => Ok(Transformed::no(node)),
        None => Ok(Transformed::new(node, false, TreeNodeRecursion::Jump)),
    });
    Ok(collecting?.data)
}

fn with_observations(plan: LogicalPlan) -> Result<LogicalPlan> {
    let search = plan.apply_with_subqueries(|node| {
        Ok(step_as::<ObservedRows>(node).map_or(TreeNodeRecursion::Continue, |_| TreeNodeRecursion::Stop))
    })?;
    if search != TreeNodeRecursion::Stop {
        return Ok(plan);
    }

    let collecting = plan.transform_up_with_subqueries(|node| {
        let Some(marker) = step_as::<ObservedRows>(&node) else { return Ok(Transformed::no(node)) };
        let input = node.inputs()[0].clone();
        Ok(Transformed::yes(match marker.id.upgrade() {
            Some(id) => CollectObserved { id, calls: marker.calls.clone() }.above(input)?,
            None => input,
        }))
    })?;
    Ok(collecting.data)
}

fn pending_id(marker: &LogicalPlan) -> Option<Arc<String>> {
    match step_as::<MicroBatchScan>(marker) {
        Some(scan) => scan.metrics.upgrade(),
        None => step_as::<EventTimeWatermark>(marker)?.metrics.upgrade(),
    }
}

/// Takes the marker's place. No filter passes it, so the optimizer does not decide which rows move a watermark.
fn collector(marker: LogicalPlan, id: Arc<String>, filters: &[(usize, Option<Expr>)]) -> Result<LogicalPlan> {
    let input = marker.inputs()[0].clone();
    let Some(watermark) = step_as::<EventTimeWatermark>(&marker) else {
        return CollectMetrics { id, event_time: None }.above(input);
    };

    let time = watermark.time.clone().unalias();
    let time = match Vec::from_iter(filters.iter().filter(|(number, _)| *number == watermark.number))[..] {
        [(_, None)] => time,
        [(_, Some(condition))] => when(condition.clone(), time).end()?,
        _ => return Ok(marker),
    };

    let columns = Vec::from_iter(input.schema().columns().into_iter().map(Expr::Column));
    let timed =
        LogicalPlanBuilder::from(input).project(columns.iter().cloned().chain([time.alias(EVENT_TIME)]))?;
    let collected = CollectMetrics { id, event_time: Some(EVENT_TIME.to_owned()) }.above(timed.build()?)?;
    LogicalPlanBuilder::from(collected).project(columns)?.build()
}

fn reads_input_once(node: &LogicalPlan) -> bool {
    match node {
        LogicalPlan::Aggregate(_)
        | LogicalPlan::Copy(_)
        | LogicalPlan::Dml(_)
        | LogicalPlan::Projection(_)
        | LogicalPlan::Filter(_)
        | LogicalPlan::Repartition(_)
        | LogicalPlan::SubqueryAlias(_)
        | LogicalPlan::Union(_)
        | LogicalPlan::Unnest(_) => !has_subquery(node),
        LogicalPlan::Sort(sort) => sort.fetch.is_none(),
        _ => step_of(node).is_some(),
    }
}

/// It may become a join.
fn has_subquery(node: &LogicalPlan) -> bool {
    matches!(node.apply_subqueries(|_| Ok(TreeNodeRecursion::Stop)), Ok(TreeNodeRecursion::Stop))
}
