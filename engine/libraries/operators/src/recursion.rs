//! Limits on the levels and rows of a recursive query.
//!
//! [`count_levels`] stands at the top of the recursive term, which runs once for each level. [`limit_recursion`] stands above the query, and
//! hands a counter down to it in the task's context, so that each run of a nested recursion has its own.

use crate::{PlansItself, one_input, planner::step_of};
use datafusion::arrow::error::ArrowError;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::logical_expr::LogicalPlan;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use futures::StreamExt;
use serde::{Deserialize, Serialize};
use std::any::Any;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// A limit, and the text of the error beyond it.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct RecursionLimit {
    pub most: u64,
    pub error: String,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum RecursionStep {
    CountLevels,
    /// The anchor is the first level.
    Limit {
        levels: Option<RecursionLimit>,
        rows: Option<RecursionLimit>,
    },
}

pub fn count_levels(recursive_term: LogicalPlan) -> Result<LogicalPlan> {
    RecursionStep::CountLevels.above(recursive_term)
}

pub fn limit_recursion(
    query: LogicalPlan,
    levels: Option<RecursionLimit>,
    rows: Option<RecursionLimit>,
) -> Result<LogicalPlan> {
    RecursionStep::Limit { levels, rows }.above(query)
}

/// Lifts the limit on rows from the recursive queries that a `LIMIT` above `plan` would stop.
pub fn without_row_limit(plan: LogicalPlan) -> Result<LogicalPlan> {
    let plan = plan.transform_down(|node| {
        let step = step_of(&node).and_then(|step| (step as &dyn Any).downcast_ref::<RecursionStep>());
        if let Some(RecursionStep::Limit { levels, .. }) = step {
            let lifted = limit_recursion(node.inputs()[0].clone(), levels.clone(), None)?;
            return Ok(Transformed::new(lifted, true, TreeNodeRecursion::Jump));
        }
        let passes =
            matches!(node, LogicalPlan::Projection(_) | LogicalPlan::Union(_) | LogicalPlan::Limit(_));
        let next = if passes { TreeNodeRecursion::Continue } else { TreeNodeRecursion::Jump };
        Ok(Transformed::new(node, false, next))
    })?;
    Ok(plan.data)
}

impl PlansItself for RecursionStep {
    fn name(&self) -> &str {
        match self {
            Self::CountLevels => "CountLevels",
            Self::Limit { .. } => "LimitRecursion",
        }
    }

    fn operator(&self, input: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(RecursionExec { input, step: self.clone() }))
    }
}

/// The level that is being computed.
struct Level(AtomicU64);

#[derive(Debug)]
pub(crate) struct RecursionExec {
    pub input: Arc<dyn ExecutionPlan>,
    pub step: RecursionStep,
}

impl RecursionExec {
    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Ok(Self { input, step: self.step.clone() })
    }
}

impl DisplayAs for RecursionExec {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "RecursionExec: {}", self.step.name())
    }
}

impl ExecutionPlan for RecursionExec {
    one_input!("RecursionExec", false);

    fn properties(&self) -> &Arc<PlanProperties> {
        self.input.properties()
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let RecursionStep::Limit { levels, rows } = self.step.clone() else {
            if let Some(level) = context.session_config().get_extension::<Level>().filter(|_| partition == 0)
            {
                level.0.fetch_add(1, Ordering::Relaxed);
            }
            return self.input.execute(partition, context);
        };
        let (level, mut count) = (Arc::new(Level(AtomicU64::new(1))), 0);
        let batches =
            self.input.execute(partition, with_level(&context, Arc::clone(&level)))?.map(move |batch| {
                let batch = batch?;
                count += batch.num_rows() as u64;
                for (limit, reached) in [(&levels, level.0.load(Ordering::Relaxed)), (&rows, count)] {
                    if let Some(limit) =
                        limit.as_ref().filter(|limit| batch.num_rows() > 0 && reached > limit.most)
                    {
                        // An error of this type is not retried.
                        return Err(DataFusionError::from(ArrowError::ComputeError(limit.error.clone())));
                    }
                }
                Ok(batch)
            });
        Ok(Box::pin(RecordBatchStreamAdapter::new(self.schema(), batches)))
    }
}

fn with_level(context: &TaskContext, level: Arc<Level>) -> Arc<TaskContext> {
    Arc::new(TaskContext::new(
        context.task_id(),
        context.session_id(),
        context.session_config().clone().with_extension(level),
        context.scalar_functions().clone(),
        context.higher_order_functions().clone(),
        context.aggregate_functions().clone(),
        context.window_functions().clone(),
        context.runtime_env(),
    ))
}
