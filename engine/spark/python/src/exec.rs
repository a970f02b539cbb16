//! The operator that calls a function.

use crate::exchange::Exchange;
use crate::work::{Flow, Meeting, Work};
use arrow::compute::SortOptions;
use arrow::datatypes::Schema;
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::expressions::col;
use datafusion::physical_expr::{EquivalenceProperties, LexOrdering, OrderingRequirements, PhysicalSortExpr};
use datafusion::physical_plan::execution_plan::CardinalityEffect;
use datafusion::physical_plan::metrics::{BaselineMetrics, ExecutionPlanMetricsSet, MetricsSet};
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, Distribution, ExecutionPlan, ExecutionPlanProperties,
    InputDistributionRequirements, Partitioning, PlanProperties,
};
use datafusion_distributed::{DesiredTaskCountEvent, DesiredTaskCountEventResponse};
use firesteel_operators::{USER_CODE, among_tasks, one_input};
use std::fmt;
use std::sync::Arc;

/// Bytes say nothing of how long a function takes, so its stage gets all tasks that there is room for.
pub fn python_tasks(event: DesiredTaskCountEvent<'_>) -> Option<Result<DesiredTaskCountEventResponse>> {
    let python = event.plan.downcast_ref::<PythonExec>()?;
    let is_spread = python.properties.output_partitioning().partition_count() > 1;
    is_spread.then(|| Ok(DesiredTaskCountEventResponse::desired(u16::MAX.into())))
}

#[derive(Debug)]
pub(crate) struct PythonExec {
    input: Arc<dyn ExecutionPlan>,
    pub work: Arc<Work>,
    distribution: Distribution,
    ordering: Option<LexOrdering>,
    properties: Arc<PlanProperties>,
    metrics: ExecutionPlanMetricsSet,
}

impl PythonExec {
    pub fn new(input: Arc<dyn ExecutionPlan>, work: Arc<Work>) -> Result<Self> {
        let (below, partitioning) = (input.schema(), input.output_partitioning());
        let (kept, partitioning) = match work.flow {
            Flow::Groups => (&[][..], Partitioning::UnknownPartitioning(partitioning.partition_count())),
            Flow::Batches | Flow::Rows => (&below.fields()[..], partitioning.clone()),
        };
        let fields: Vec<_> = kept.iter().cloned().chain(work.made()).collect();
        let properties = Arc::new(PlanProperties::new(
            EquivalenceProperties::new(Arc::new(Schema::new(fields))),
            partitioning,
            input.pipeline_behavior(),
            input.boundedness(),
        ));
        let distribution = match &work.meeting {
            Meeting::None => Distribution::UnspecifiedDistribution,
            Meeting::All => Distribution::SinglePartition,
            Meeting::By(ids) => {
                Distribution::KeyPartitioned(ids.iter().map(|id| col(id, &below)).collect::<Result<_>>()?)
            }
        };
        let keys = work.order.iter().map(|key| {
            let how = SortOptions { descending: key.descending, nulls_first: key.nulls_first };
            Ok(PhysicalSortExpr::new(col(&key.id, &below)?, how))
        });
        let ordering = LexOrdering::new(keys.collect::<Result<Vec<_>>>()?);
        Ok(Self { input, work, distribution, ordering, properties, metrics: ExecutionPlanMetricsSet::new() })
    }

    fn above(&self, input: Arc<dyn ExecutionPlan>) -> Result<Self> {
        Self::new(input, Arc::clone(&self.work))
    }
}

impl DisplayAs for PythonExec {
    fn fmt_as(&self, _t: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let arguments: Vec<&str> = self.work.sends.iter().map(|column| column.id.as_str()).collect();
        write!(f, "{USER_CODE}: {}({})", self.work.name, arguments.join(", "))
    }
}

impl ExecutionPlan for PythonExec {
    // A sort that moved below would change what a function with a memory answers.
    one_input!(USER_CODE, false);

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn cardinality_effect(&self) -> CardinalityEffect {
        match self.work.flow {
            Flow::Batches | Flow::Rows => CardinalityEffect::Equal,
            Flow::Groups => CardinalityEffect::Unknown,
        }
    }

    fn required_input_ordering(&self) -> Vec<Option<OrderingRequirements>> {
        vec![self.ordering.clone().map(OrderingRequirements::from)]
    }

    fn input_distribution_requirements(&self) -> InputDistributionRequirements {
        InputDistributionRequirements::new(vec![self.distribution.clone()])
    }

    fn metrics(&self) -> Option<MetricsSet> {
        Some(self.metrics.clone_inner())
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let partitions = self.input.output_partitioning().partition_count();
        let (number, _) = among_tasks(partition, partitions, &context);
        let metrics = BaselineMetrics::new(&self.metrics, partition);
        let exchange =
            Exchange::new(&self.work, &self.input.schema(), self.schema(), number, &context, metrics)?;
        Ok(exchange.run(self.input.execute(partition, context)?))
    }
}
