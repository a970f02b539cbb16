//! A hash join that spills. A build side that fits goes into a table of [packed keys](crate::keys), or else to
//! DataFusion's join. One that does not is [partitioned on disk](grace).

mod broadcast;
mod build;
mod existence;
mod grace;
mod library;
mod probe;
mod range;
mod sides;

pub use broadcast::{BroadcastCache, BroadcastNames, TaskBroadcasts};
pub(crate) use range::RangeJoin;
pub use sides::{ShuffleBytes, TaskShuffles};

use crate::fallback::{self, Batches};
use crate::keys::RowLayout;
use crate::spill::{Budget, Gathered, Spills};
use arrow::compute::concat_batches;
use arrow::datatypes::DataType;
use broadcast::{Broadcast, Lease};
use build::BuildSide;
use datafusion::common::NullEquality;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::logical_expr::JoinType;
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::expressions::DynamicFilterPhysicalExpr;
use datafusion::physical_plan::ExecutionPlanProperties;
use datafusion::physical_plan::joins::{HashJoinExec, PartitionMode};
use datafusion::physical_plan::metrics::RecordOutput;
use datafusion::physical_plan::metrics::{
    BaselineMetrics, ExecutionPlanMetricsSet, MetricBuilder, MetricsSet, Time,
};
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use existence::ExistenceJoin;
use firesteel_operators::{in_time_slices, no_expressions};
use futures::future::{BoxFuture, Shared};
use futures::{FutureExt, StreamExt, TryFutureExt};
use grace::{GraceJoin, SpilledBuild};
use library::LibraryJoin;
use probe::Probe;
use std::fmt;
use std::sync::{Arc, OnceLock};

/// About what either hash table takes for a row.
const TABLE_ROW_BYTES: usize = 32;

enum Built {
    Words {
        side: Arc<BuildSide>,
        _memory: Budget,
    },
    /// DataFusion's join has the rows. `None` if there are none.
    Library {
        row_bytes: Option<usize>,
        _memory: Budget,
    },
    Existence {
        join: Arc<ExistenceJoin>,
        _memory: Budget,
    },
    Spilled(SpilledBuild),
    /// Other tasks have the same table.
    Broadcast(Arc<BuildSide>),
}

/// A build side that several partitions wait for.
type Building<T> = Shared<BoxFuture<'static, Result<Arc<T>, Arc<DataFusionError>>>>;

fn shared<T: Send + Sync + 'static>(build: impl Future<Output = Result<T>> + Send + 'static) -> Building<T> {
    build.map_ok(Arc::new).map_err(Arc::new).boxed().shared()
}

/// Whether the result is rows that follow from each probe row alone.
fn is_by_probe_row(join_type: JoinType) -> bool {
    matches!(join_type, JoinType::Inner | JoinType::Right | JoinType::RightSemi | JoinType::RightAnti)
}

/// None unless both sides have the same.
fn key_types(join: &HashJoinExec) -> Vec<DataType> {
    let types = join.on().iter().map(|(built, probed)| {
        let own = built.data_type(&join.left().schema()).ok()?;
        (probed.data_type(&join.right().schema()).ok()? == own).then_some(own)
    });
    types.collect::<Option<_>>().unwrap_or_default()
}

pub struct SpillingJoinExec {
    planned: Arc<HashJoinExec>,
    uses_words: bool,
    library: Arc<LibraryJoin>,
    /// Of a broadcast join, for all partitions.
    collected: OnceLock<Building<Built>>,
    /// On what it shares with other tasks.
    lease: Arc<OnceLock<Lease>>,
    /// The join that runs in its place, for all partitions.
    swapped: OnceLock<Result<Option<Arc<Self>>, Arc<DataFusionError>>>,
    metrics: ExecutionPlanMetricsSet,
}

impl SpillingJoinExec {
    /// Whether our table is faster. With it, a partitioned join leaves its dynamic filter open.
    pub fn suits_words(join: &HashJoinExec) -> bool {
        *join.partition_mode() != PartitionMode::Auto && Self::can_use_words(join)
    }

    fn can_use_words(join: &HashJoinExec) -> bool {
        is_by_probe_row(*join.join_type())
            && join.filter().is_none()
            && join.fetch().is_none()
            && !join.null_aware
            && join.null_equality() == NullEquality::NullEqualsNothing
            && RowLayout::new(key_types(join)).is_some()
    }

    /// `uses_words` is for one that [suits](Self::suits_words) them.
    pub fn new(planned: &HashJoinExec, uses_words: bool) -> Result<Self> {
        Ok(Self {
            planned: Arc::new(planned.builder().build()?),
            uses_words,
            library: Arc::new(LibraryJoin::new(planned)?),
            collected: OnceLock::new(),
            lease: Arc::default(),
            swapped: OnceLock::new(),
            metrics: ExecutionPlanMetricsSet::new(),
        })
    }

    fn with_smaller_build_side(&self, context: &TaskContext) -> Result<Option<Arc<Self>>> {
        let shuffles = context.session_config().get_extension::<TaskShuffles>();
        let Some(shuffles) = shuffles.filter(|shuffles| shuffles.has_larger_build_side(&self.planned)) else {
            return Ok(None);
        };
        let swapped = sides::swapped(&self.planned)?;
        let Some(swapped) = swapped.as_ref().and_then(|swapped| swapped.downcast_ref::<HashJoinExec>())
        else {
            return Ok(None);
        };

        MetricBuilder::new(&self.metrics).global_counter("swapped_sides").add(1);
        let uses_words = shuffles.may_use_words && Self::suits_words(swapped);
        Ok(Some(Arc::new(Self { metrics: self.metrics.clone(), ..Self::new(swapped, uses_words)? })))
    }

    fn building(&self, partition: usize, grace: GraceJoin) -> Building<Built> {
        let input = self.planned.left().execute(partition, Arc::clone(&grace.spills.context));
        let builder = self.builder(partition, grace);
        shared(async move { builder.build(input?.boxed()).await })
    }

    /// For all partitions of a broadcast join.
    fn collecting(&self, grace: GraceJoin) -> Building<Built> {
        let context = Arc::clone(&grace.spills.context);
        let broadcasts = context.session_config().get_extension::<TaskBroadcasts>();
        let name = broadcasts.as_ref().and_then(|broadcasts| (broadcasts.name_of)(self.planned.left()));
        let Some((broadcasts, name)) = broadcasts.zip(name) else { return self.building(0, grace) };

        let uses_words = broadcasts.may_use_words && Self::can_use_words(&self.planned);
        let builder = self.builder(0, grace);
        let held = Arc::clone(&self.lease);
        shared(async move {
            let GraceJoin { join, spills, .. } = &builder.grace;
            let planned: Arc<dyn ExecutionPlan> = Arc::<HashJoinExec>::clone(join);
            let (broadcast, lease) = broadcasts.cache.get(&name, &planned, spills, uses_words).await?;
            let _ = held.set(lease);
            if let Broadcast::Table { side, .. } = broadcast.as_ref() {
                fill_dynamic_filter(join, side)?;
                return Ok(Built::Broadcast(Arc::clone(side)));
            }
            let input = broadcast.rows_for(&planned, spills)?;
            builder.build(input).await
        })
    }

    fn builder(&self, partition: usize, grace: GraceJoin) -> Builder {
        let compute = MetricBuilder::new(&self.metrics).elapsed_compute(partition);
        Builder { grace, library: Arc::clone(&self.library), partition, compute }
    }
}

/// Makes the build side of one partition.
struct Builder {
    grace: GraceJoin,
    library: Arc<LibraryJoin>,
    partition: usize,
    compute: Time,
}

impl Builder {
    async fn build(self, mut input: Batches) -> Result<Built> {
        let Self { grace, library, partition, compute } = self;
        let mut rows = Gathered::new(&grace.spills, TABLE_ROW_BYTES);
        if !rows.fill(&mut input).await? {
            return grace.spill_build(rows.into_stream().chain(input).boxed()).await.map(Built::Spilled);
        }
        drop(input);

        let _timer = compute.timer();
        if grace.uses_words
            && let Some(side) = words_with_filter(&grace.join, &mut rows, &grace.spills.context)?
        {
            return Ok(Built::Words { side, _memory: rows.budget });
        }
        rows.budget.reservation.resize(rows.held_bytes());
        let probes = match grace.join.partition_mode() {
            PartitionMode::CollectLeft => grace.join.right().output_partitioning().partition_count(),
            _ => 1,
        };
        if grace.join.fetch().is_none()
            && let Some(join) = ExistenceJoin::for_hot_keys(&grace.join, &mut rows, probes)?
        {
            return Ok(Built::Existence { join, _memory: rows.budget });
        }

        let row_bytes = (rows.rows > 0).then(|| rows.repeated_row_bytes());
        library.build_from(partition, rows.batches);
        Ok(Built::Library { row_bytes, _memory: rows.budget })
    }
}

/// `None` if the keys turn out not to suit our table.
fn words(join: &HashJoinExec, rows: &mut Gathered) -> Result<Option<Arc<BuildSide>>> {
    let all = concat_batches(&join.left().schema(), &rows.batches)?;
    rows.batches = vec![all.clone()];

    let keys: Vec<_> = join.on().iter().map(|(key, _)| Arc::clone(key)).collect();
    Ok(BuildSide::new(all, &keys, &rows.budget.reservation)?.map(Arc::new))
}

/// For a whole build side, which fills in the dynamic filter of a broadcast join.
fn words_with_filter(
    join: &HashJoinExec,
    rows: &mut Gathered,
    context: &TaskContext,
) -> Result<Option<Arc<BuildSide>>> {
    // DataFusion gives a scan few keys as a list, which prunes more than bounds.
    let list_max = context.session_config().options().optimizer.hash_join_inlist_pushdown_max_distinct_values;
    if dynamic_filter(join).is_some() && rows.rows <= list_max {
        return Ok(None);
    }

    let side = words(join, rows)?;
    side.iter().try_for_each(|side| fill_dynamic_filter(join, side))?;
    Ok(side)
}

/// The one that a whole build side decides.
fn dynamic_filter(join: &HashJoinExec) -> Option<PhysicalExprRef> {
    let is_broadcast = *join.partition_mode() == PartitionMode::CollectLeft;
    let needs_match = matches!(join.join_type(), JoinType::Inner | JoinType::RightSemi);
    join.dynamic_expressions_produced().pop().filter(|_| is_broadcast && needs_match)
}

fn fill_dynamic_filter(join: &HashJoinExec, side: &Arc<BuildSide>) -> Result<()> {
    let filter = dynamic_filter(join);
    if let Some(filter) =
        filter.as_ref().and_then(|filter| filter.downcast_ref::<DynamicFilterPhysicalExpr>())
    {
        let probe_keys: Vec<_> = join.on().iter().map(|(_, key)| Arc::clone(key)).collect();
        filter.update(side.dynamic_filter(&probe_keys)?)?;
        filter.mark_complete();
    }
    Ok(())
}

impl fmt::Debug for SpillingJoinExec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl DisplayAs for SpillingJoinExec {
    fn fmt_as(&self, format: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.planned.fmt_as(format, f)
    }
}

impl ExecutionPlan for SpillingJoinExec {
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
        Ok(Arc::new(Self::new(
            &self.planned.builder().with_new_children(children)?.build()?,
            self.uses_words,
        )?))
    }

    /// For the next step of a recursive query, which has other keys.
    fn reset_state(self: Arc<Self>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(Self::new(&self.planned.builder().reset_state().build()?, self.uses_words)?))
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let swapped = self.swapped.get_or_init(|| self.with_smaller_build_side(&context).map_err(Arc::new));
        if let Some(swapped) = swapped.clone().map_err(DataFusionError::Shared)? {
            return swapped.execute(partition, context);
        }

        let grace = GraceJoin {
            join: Arc::clone(&self.planned),
            uses_words: self.uses_words,
            spills: Spills::new("HashJoin", partition, &context, &self.metrics),
        };
        let building = match self.planned.partition_mode() {
            PartitionMode::CollectLeft => {
                self.collected.get_or_init(|| self.collecting(grace.clone())).clone()
            }
            _ => self.building(partition, grace.clone()),
        };
        let input = self.planned.right().execute(partition, Arc::clone(&context))?.boxed();
        let library = self.library.partition(partition, context);
        let metrics = self.metrics.clone();

        let rows = fallback::deferred(async move {
            let built = building.await.map_err(DataFusionError::Shared)?;
            let rows: Batches = match built.as_ref() {
                Built::Library { row_bytes, .. } => library.probe(input, *row_bytes, &metrics).await?,
                Built::Words { side, .. } | Built::Broadcast(side) => {
                    let batch_size = grace.spills.batch_size();
                    Probe::start(
                        grace.join,
                        Arc::clone(side),
                        input,
                        batch_size,
                        BaselineMetrics::new(&metrics, partition),
                    )
                }
                Built::Existence { join, .. } => {
                    drop(library);
                    let metrics = BaselineMetrics::new(&metrics, partition);
                    let rows = Arc::clone(join).probe(input, grace.spills.batch_size());
                    rows.map(move |batch| batch.record_output(&metrics)).boxed()
                }
                Built::Spilled(build) => {
                    drop(library);
                    fallback::measured(
                        grace.probe(build, input).await?,
                        BaselineMetrics::new(&metrics, partition),
                    )
                }
            };
            Ok(fallback::holding(rows, built))
        });
        Ok(in_time_slices(fallback::with_schema(self.schema(), rows)))
    }

    fn metrics(&self) -> Option<MetricsSet> {
        Some(self.metrics.clone_inner())
    }
}
