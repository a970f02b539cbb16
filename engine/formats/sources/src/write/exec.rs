//! The operator that has a [`DataWriter`] write each of its partitions.

use super::{Attempt, CommitMessage, DataWriter, WriteRun};
use crate::directory;
use crate::invalid_utf8;
use arrow::datatypes::SchemaRef;
use datafusion::common::internal_err;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::{EquivalenceProperties, LexOrdering, OrderingRequirements};
use datafusion::physical_plan::execution_plan::{Boundedness, EmissionType, check_not_null_constraints};
use datafusion::physical_plan::metrics::{ExecutionPlanMetricsSet, MetricBuilder, MetricsSet};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, Distribution, ExecutionPlan, ExecutionPlanProperties,
    InputDistributionRequirements, Partitioning, PlanProperties,
};
use firesteel_operators::{among_tasks, no_expressions};
use futures::{StreamExt, stream};
use std::fmt;
use std::sync::Arc;

/// Gives one [`CommitMessage`] for each partition.
#[derive(Debug, Clone)]
pub struct WriteExec {
    input: Arc<dyn ExecutionPlan>,
    pub(crate) writer: Arc<dyn DataWriter>,
    /// The input's first columns. Those behind them only distribute and sort the rows.
    pub(crate) writer_schema: SchemaRef,
    /// Whether the statement has asked for the order that the input has.
    pub(crate) is_sorted: bool,
    /// Set when the query runs.
    pub(crate) run: Option<WriteRun>,
    requirements: Requirements,
    properties: Arc<PlanProperties>,
    metrics: ExecutionPlanMetricsSet,
}

/// What planning has to provide. A task has no use for it.
#[derive(Clone)]
pub(super) struct Requirements {
    pub distribution: Distribution,
    pub ordering: Option<LexOrdering>,
    pub is_rebalanced: bool,
}

/// Left out, so that an operator looks the same before and after it is sent.
impl fmt::Debug for Requirements {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("..")
    }
}

impl WriteExec {
    pub(super) fn new(
        input: Arc<dyn ExecutionPlan>,
        writer: Arc<dyn DataWriter>,
        writer_schema: SchemaRef,
        is_sorted: bool,
        requirements: Requirements,
    ) -> Self {
        let (properties, metrics) = (properties(&input), ExecutionPlanMetricsSet::new());
        Self { input, writer, writer_schema, is_sorted, run: None, requirements, properties, metrics }
    }

    pub(crate) fn decoded(
        input: Arc<dyn ExecutionPlan>,
        writer: Arc<dyn DataWriter>,
        writer_schema: SchemaRef,
        is_sorted: bool,
        run: Option<WriteRun>,
    ) -> Self {
        let requirements = Requirements {
            distribution: Distribution::UnspecifiedDistribution,
            ordering: None,
            is_rebalanced: false,
        };
        Self { run, ..Self::new(input, writer, writer_schema, is_sorted, requirements) }
    }

    /// Whether it is left to the engine which rows share a file.
    pub fn is_rebalanced(&self) -> bool {
        self.requirements.is_rebalanced
    }

    pub fn is_seen_before_commit(&self) -> bool {
        self.writer.is_seen_before_commit()
    }

    /// The writer's columns of a partition, checked for NULLs where they may have none.
    fn rows(&self, partition: usize, context: &Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let (schema, given) = (Arc::clone(&self.writer_schema), self.input.schema());
        let columns: Vec<usize> = (0..schema.fields().len()).collect();
        let is_checked = |at: &usize| !schema.field(*at).is_nullable() && given.field(*at).is_nullable();
        let not_null: Vec<usize> = columns.iter().copied().filter(is_checked).collect();
        let rows = self.input.execute(partition, Arc::clone(context))?;
        let decodes = self.writer.decodes_strings();
        let rows = rows.map(move |batch| {
            let batch = check_not_null_constraints(batch?.project(&columns)?, &not_null)?;
            Ok(if decodes { invalid_utf8::replaced_in_batch(batch)? } else { batch })
        });
        Ok(Box::pin(RecordBatchStreamAdapter::new(schema, rows)))
    }
}

fn properties(input: &Arc<dyn ExecutionPlan>) -> Arc<PlanProperties> {
    Arc::new(PlanProperties::new(
        EquivalenceProperties::new(CommitMessage::schema()),
        Partitioning::UnknownPartitioning(input.output_partitioning().partition_count()),
        EmissionType::Final,
        Boundedness::Bounded,
    ))
}

/// The plan for one run of its write.
pub fn with_run(plan: Arc<dyn ExecutionPlan>, run: &WriteRun) -> Result<Arc<dyn ExecutionPlan>> {
    change_run(plan, |_| Some(run.clone()))
}

/// A task's fragment for one of its attempts, whose output can then be told from that of the others.
pub fn into_attempt(plan: Arc<dyn ExecutionPlan>, attempt: &str) -> Result<Arc<dyn ExecutionPlan>> {
    change_run(plan, |run| run.map(|run| WriteRun { attempt: Some(attempt.to_owned()), ..run }))
}

fn change_run(
    plan: Arc<dyn ExecutionPlan>,
    change: impl Fn(Option<WriteRun>) -> Option<WriteRun>,
) -> Result<Arc<dyn ExecutionPlan>> {
    let plan = plan.transform_down(|node| {
        Ok(match node.downcast_ref::<WriteExec>() {
            Some(write) => {
                Transformed::yes(Arc::new(WriteExec { run: change(write.run.clone()), ..write.clone() }) as _)
            }
            None => Transformed::no(node),
        })
    });
    Ok(plan?.data)
}

impl DisplayAs for WriteExec {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "WriteExec: format={}", self.writer.format())?;
        match self.run.as_ref().and_then(|run| run.directory.as_ref()) {
            Some(directory) => write!(f, ", directory={}", directory.shown()),
            None => Ok(()),
        }
    }
}

impl ExecutionPlan for WriteExec {
    no_expressions!();

    fn name(&self) -> &str {
        "WriteExec"
    }

    fn children(&self) -> Vec<&Arc<dyn ExecutionPlan>> {
        vec![&self.input]
    }

    fn with_new_children(
        self: Arc<Self>,
        children: Vec<Arc<dyn ExecutionPlan>>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        match <[_; 1]>::try_from(children) {
            Ok([input]) => {
                let (properties, metrics) = (properties(&input), ExecutionPlanMetricsSet::new());
                Ok(Arc::new(Self { input, properties, metrics, ..Self::clone(&self) }))
            }
            Err(children) => internal_err!("{} inputs of WriteExec", children.len()),
        }
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    /// DataFusion keeps a sort only below operators that say so, also one by a column that is not written.
    fn maintains_input_order(&self) -> Vec<bool> {
        vec![self.is_sorted]
    }

    fn benefits_from_input_partitioning(&self) -> Vec<bool> {
        vec![false]
    }

    fn required_input_ordering(&self) -> Vec<Option<OrderingRequirements>> {
        vec![self.requirements.ordering.clone().map(OrderingRequirements::from)]
    }

    fn input_distribution_requirements(&self) -> InputDistributionRequirements {
        InputDistributionRequirements::new(vec![self.requirements.distribution.clone()])
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let count = self.input.output_partitioning().partition_count();
        let Some(run) = self.run.clone().filter(|_| partition < count) else {
            return internal_err!("WriteExec has no partition {partition}, or nobody who commits it");
        };
        let rows = self.rows(partition, &context)?;
        let rows_written = MetricBuilder::new(&self.metrics).counter("rows_written", partition);
        let (partition, partitions) = among_tasks(partition, count, &context);
        let ordering = self.input.output_ordering().filter(|_| self.is_sorted).cloned();
        let (attempt, writer) = (Attempt { run, partition, partitions, ordering }, Arc::clone(&self.writer));
        let message = async move {
            attempt.run.check_mount(&context.runtime_env()).await?;
            let written = writer.write(&attempt, rows, &context).await;
            if written.is_err() {
                // The application may end as soon as it has the error.
                directory::abort_dropped_uploads().await;
            }
            let message = written?;
            rows_written.add(usize::try_from(message.rows).unwrap_or(usize::MAX));
            CommitMessage { attempt: attempt.run.attempt, ..message }.into_batch()
        };
        Ok(Box::pin(RecordBatchStreamAdapter::new(self.schema(), stream::once(message))))
    }

    fn metrics(&self) -> Option<MetricsSet> {
        Some(self.metrics.clone_inner())
    }
}
