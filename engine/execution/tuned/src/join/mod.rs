//! A hash join on [keys of a few words](crate::keys), for joins whose result follows from each probe row alone. A build side that turns
//! out not to suit it is left to DataFusion.

mod build;
mod probe;
mod started;

use crate::fallback;
use crate::keys::Layout;
use arrow::compute::concat_batches;
use arrow::datatypes::DataType;
use build::BuildSide;
use datafusion::common::NullEquality;
use datafusion::common::utils::memory::RecordBatchMemoryCounter;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::memory_pool::MemoryConsumer;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::logical_expr::JoinType;
use datafusion::physical_expr::expressions::DynamicFilterPhysicalExpr;
use datafusion::physical_plan::joins::{HashJoinExec, PartitionMode};
use datafusion::physical_plan::metrics::{
    BaselineMetrics, ExecutionPlanMetricsSet, MetricBuilder, MetricsSet,
};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use firesteel_operators::{in_time_slices, no_expressions};
use futures::future::{BoxFuture, Shared};
use futures::{FutureExt, StreamExt, TryFutureExt, TryStreamExt, stream};
use probe::Probe;
use started::StartedExec;
use std::fmt;
use std::sync::{Arc, OnceLock};

#[derive(Clone)]
enum Built {
    Words(Arc<BuildSide>),
    /// The planned join over the rows that have been read, and its probe side.
    Library(Arc<dyn ExecutionPlan>, Arc<StartedExec>),
}

type Building = Shared<BoxFuture<'static, Result<Built, Arc<DataFusionError>>>>;

pub struct WordJoinExec {
    planned: Arc<HashJoinExec>,
    /// Of a broadcast join, for all partitions.
    collected: OnceLock<Building>,
    metrics: ExecutionPlanMetricsSet,
}

impl WordJoinExec {
    /// A partitioned join leaves its dynamic filter open.
    pub fn can_replace(join: &HashJoinExec) -> bool {
        let types = join.on().iter().map(|(built, probed)| {
            let own = built.data_type(&join.left().schema()).ok()?;
            (probed.data_type(&join.right().schema()).ok()? == own).then_some(own)
        });
        let types: Vec<DataType> = types.collect::<Option<_>>().unwrap_or_default();
        let pays = match join.partition_mode() {
            PartitionMode::Partitioned => true,
            // A small table of numbers is as fast in DataFusion's.
            PartitionMode::CollectLeft => types.iter().any(DataType::is_string),
            PartitionMode::Auto => false,
        };
        pays && matches!(
            join.join_type(),
            JoinType::Inner | JoinType::Right | JoinType::RightSemi | JoinType::RightAnti
        ) && join.filter().is_none()
            && join.fetch().is_none()
            && !join.null_aware
            && join.null_equality() == NullEquality::NullEqualsNothing
            && Layout::new(types).is_some()
    }

    /// For one that it [can replace](Self::can_replace).
    pub fn new(planned: &HashJoinExec) -> Result<Self> {
        Ok(Self {
            planned: Arc::new(planned.builder().build()?),
            collected: OnceLock::new(),
            metrics: ExecutionPlanMetricsSet::new(),
        })
    }

    pub fn planned(&self) -> &HashJoinExec {
        &self.planned
    }

    fn building(&self, partition: usize, context: &Arc<TaskContext>) -> Building {
        let input = self.planned.left().execute(partition, Arc::clone(context));
        let (join, context, metrics) = (Arc::clone(&self.planned), Arc::clone(context), self.metrics.clone());
        async move { build(&join, input?, partition, &context, &metrics).await }
            .map_err(Arc::new)
            .boxed()
            .shared()
    }
}

async fn build(
    join: &HashJoinExec,
    mut input: SendableRecordBatchStream,
    partition: usize,
    context: &TaskContext,
    metrics: &ExecutionPlanMetricsSet,
) -> Result<Built> {
    let memory = MemoryConsumer::new(format!("HashJoinInput[{partition}]")).register(context.memory_pool());
    let (schema, mut batches, mut counter) =
        (join.left().schema(), Vec::new(), RecordBatchMemoryCounter::new());
    while let Some(batch) = input.try_next().await? {
        memory.try_grow(counter.count_batch(&batch))?;
        batches.push(batch);
    }
    let compute = MetricBuilder::new(metrics).elapsed_compute(partition);
    let (_timer, rows) = (compute.timer(), concat_batches(&schema, &batches)?);
    drop((input, batches));
    // Batches from a shuffle are slices of larger ones.
    memory.resize(memory.size().min(RecordBatchMemoryCounter::new().count_batch(&rows)));

    let (build_keys, probe_keys): (Vec<_>, Vec<_>) = join.on().iter().cloned().unzip();
    let is_broadcast = *join.partition_mode() == PartitionMode::CollectLeft;
    let needs_match = matches!(join.join_type(), JoinType::Inner | JoinType::RightSemi);
    let filter = join.dynamic_expressions_produced().pop().filter(|_| is_broadcast && needs_match);
    let filter = filter.as_ref().and_then(|filter| filter.downcast_ref::<DynamicFilterPhysicalExpr>());
    // DataFusion gives a scan few keys as a list, which prunes more than bounds.
    let list_max = context.session_config().options().optimizer.hash_join_inlist_pushdown_max_distinct_values;
    let is_list = filter.is_some() && rows.num_rows() <= list_max;
    if !is_list && let Some(side) = BuildSide::new(rows.clone(), &build_keys, memory)?.map(Arc::new) {
        if let Some(filter) = filter {
            filter.update(side.dynamic_filter(&probe_keys)?)?;
            filter.mark_complete();
        }
        return Ok(Built::Words(side));
    }
    let probed = Arc::new(StartedExec::new(Arc::clone(join.right())));
    let inputs =
        vec![fallback::as_input(schema, stream::iter([Ok(rows)]).boxed())?, Arc::clone(&probed) as _];
    let library = join.builder().with_new_children(inputs)?.with_partition_mode(PartitionMode::CollectLeft);
    // One partition's keys must not filter the rows of all.
    let library = if is_broadcast { library } else { library.reset_state() };
    Ok(Built::Library(library.build_exec()?, probed))
}

impl fmt::Debug for WordJoinExec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl DisplayAs for WordJoinExec {
    fn fmt_as(&self, format: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.planned.fmt_as(format, f)
    }
}

impl ExecutionPlan for WordJoinExec {
    no_expressions!();

    // The driver knows it by the name of the operator that it has planned.
    fn name(&self) -> &str {
        self.planned.name()
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        self.planned.properties()
    }

    fn children(&self) -> Vec<&Arc<dyn ExecutionPlan>> {
        self.planned.children()
    }

    fn with_new_children(
        self: Arc<Self>,
        children: Vec<Arc<dyn ExecutionPlan>>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(Self::new(&self.planned.builder().with_new_children(children)?.build()?)?))
    }

    /// For the next step of a recursive query, which has other keys.
    fn reset_state(self: Arc<Self>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(Self::new(&self.planned.builder().reset_state().build()?)?))
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let building = match self.planned.partition_mode() {
            PartitionMode::CollectLeft => self.collected.get_or_init(|| self.building(0, &context)).clone(),
            _ => self.building(partition, &context),
        };
        let (join, metrics) = (Arc::clone(&self.planned), self.metrics.clone());
        let input = join.right().execute(partition, Arc::clone(&context))?;
        let rows = stream::once(async move {
            match building.await.map_err(DataFusionError::Shared)? {
                Built::Library(planned, probed) => {
                    probed.hand_over(partition, input);
                    fallback::execute(planned.as_ref(), partition, context, &metrics)
                }
                Built::Words(side) => {
                    let batch_rows = context.session_config().batch_size();
                    Ok(Probe::start(join, side, input, batch_rows, BaselineMetrics::new(&metrics, partition)))
                }
            }
        });
        Ok(in_time_slices(Box::pin(RecordBatchStreamAdapter::new(self.schema(), rows.try_flatten()))))
    }

    fn metrics(&self) -> Option<MetricsSet> {
        Some(self.metrics.clone_inner())
    }
}
