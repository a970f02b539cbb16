//! The runs before a query: the small sides of joins that prune files, its shared parts, and the samples for its range partitionings and
//! hot keys.

use crate::error::RunError;
use crate::jobs::Purpose;
use crate::kept::KeptOutputs;
use crate::mode::Choice;
use crate::prepare::Room;
use crate::query_output::{Output, Outputs, outputs};
use crate::runs::Query;
use arrow::array::RecordBatch;
use arrow::compute::concat_batches;
use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::SessionState;
use datafusion::logical_expr::LogicalPlan;
use firesteel_operators::RangePartitioning;
use firesteel_operators::batches::used_bytes;
use firesteel_runtime::panics::lock;
use firesteel_runtime::plans::optimized::{
    Improved, Prelude, Shared, Sharing, SideRunner, SkewPlanner, Splittable, optimized,
};
use firesteel_sources::write::shows_partitions;
use futures::TryStreamExt;
use std::sync::{Arc, Mutex};

/// A sample ends here, however wrong the estimate of its rows was.
const SAMPLE_BYTES_MAX: usize = 128 << 20;

impl Query<'_> {
    /// Runs the sides of its joins that the optimizer asks for.
    pub(super) async fn optimized(
        self,
        state: &SessionState,
        sharing: Sharing,
    ) -> Result<Improved, RunError> {
        let sides = SideRuns { query: self, state, failure: Mutex::default() };
        let improved = optimized(state, self.query, sharing, Some(&sides)).await;
        let failure = lock(&sides.failure).take();
        failure.map_or_else(|| Ok(improved?), Err)
    }

    /// Of another plan, which is optimized, as a part of this job.
    async fn first_rows(self, plan: LogicalPlan, state: &SessionState) -> Result<Vec<RecordBatch>, RunError> {
        let mut rows = outputs(|outputs| async move {
            let query = Query { query: &plan, optimized_by: Some(&[]), outputs: &outputs, ..self };
            query.cluster.deliver(query, query.planned(None, state).await?).await
        });

        let mut batches = Vec::new();
        let mut bytes = 0;
        while bytes < SAMPLE_BYTES_MAX
            && let Some(output) = rows.try_next().await?
        {
            if let Output::Batch(batch) = output {
                bytes += used_bytes(&batch);
                batches.push(batch);
            }
        }
        Ok(batches)
    }
}

struct SideRuns<'a> {
    query: Query<'a>,
    state: &'a SessionState,
    /// What would end the query itself, too, after the same wait.
    failure: Mutex<Option<RunError>>,
}

#[async_trait::async_trait]
impl SideRunner for SideRuns<'_> {
    async fn rows(&self, plan: LogicalPlan) -> Option<Vec<RecordBatch>> {
        if lock(&self.failure).is_some() {
            return None;
        }
        match Box::pin(self.query.first_rows(plan, self.state)).await {
            Ok(batches) => return Some(batches),
            Err(error @ (RunError::NoExecutors(_) | RunError::Stopped(_))) => {
                *lock(&self.failure) = Some(error)
            }
            Err(error) => {
                tracing::warn!("a join prunes no files, because its small side has failed: {error}")
            }
        }
        None
    }
}

pub(super) struct PreludeRuns<'a> {
    query: Query<'a>,
    state: &'a SessionState,
    /// What the rest of the query reads.
    pub kept: Vec<Arc<KeptOutputs>>,
    pub splittable: Splittable,
    /// Why the planner has been stopped.
    failure: Option<RunError>,
}

impl<'a> PreludeRuns<'a> {
    pub fn new(query: Query<'a>, state: &'a SessionState) -> Self {
        Self {
            query: Query { optimized_by: Some(&[]), ..query },
            state,
            kept: Vec::new(),
            splittable: if shows_partitions(query.query) {
                Splittable::Joins
            } else {
                Splittable::JoinsAndWindows
            },
            failure: None,
        }
    }

    /// Returns the rest of the query.
    pub async fn run(&mut self, improved: &Improved) -> Result<LogicalPlan, RunError> {
        let mut in_parts = self.splittable.anywhere_in(&improved.plan)?;
        for part in &improved.shared {
            in_parts = in_parts.anywhere_in(&part.plan)?;
        }

        for Shared { plan, rows } in &improved.shared {
            let plan = self.sampled(plan, in_parts).await?;
            self.compute(&Shared { plan, rows: Arc::clone(rows) }).await?;
        }
        self.sampled(&improved.plan, self.splittable).await
    }

    async fn sampled(&mut self, plan: &LogicalPlan, splittable: Splittable) -> Result<LogicalPlan, RunError> {
        self.sample_ranges(plan).await?;

        let Query { cluster, settings, .. } = self.query;
        let mut planner = SkewPlanner {
            session: self.state,
            slots: usize::MAX,
            bytes_min: settings.skew_bytes_min as f64,
            splittable,
        };
        if settings.skew_factor == 0.0 || !planner.may_split(plan)? {
            return Ok(plan.clone());
        }

        planner.slots = Room::on(&cluster.reach.ready().await?).slots;
        let split = planner.split(plan.clone(), self).await;
        self.failure.take().map_or_else(|| Ok(split?), Err)
    }

    async fn sample_ranges(&self, plan: &LogicalPlan) -> Result<(), RunError> {
        let mut nodes = Vec::new();
        plan.apply_with_subqueries(|node| {
            nodes.extend(RangePartitioning::unsampled(node).map(|_| node.clone()));
            Ok(TreeNodeRecursion::Continue)
        })?;

        // From below, because an input may have ranges of its own.
        while let Some(node) = nodes.pop() {
            let Some((ranges, input)) = RangePartitioning::unsampled(&node) else { continue };
            ranges.set_bounds(&self.first_rows(ranges.sample_of(input)?).await?)?;
        }
        Ok(())
    }

    async fn first_rows(&self, plan: LogicalPlan) -> Result<Vec<RecordBatch>, RunError> {
        let plan = self.state.optimizer().optimize(plan, self.state, |_, _| {})?;
        self.query.first_rows(plan, self.state).await
    }

    async fn compute(&mut self, part: &Shared) -> Result<u64, RunError> {
        let query = Query { query: &part.plan, outputs: &Outputs::nowhere(), ..self.query };
        let planned = query.planned(None, self.state).await?;
        let schema = planned.plan.schema();

        let choice = Choice::for_shared_rows();
        query.cluster.board.mode_chosen(query.job, choice.to_string());
        let outputs = query.run_staged(&choice, Some(planned), Purpose::Keep).await?;

        let rows = Arc::new(query.cluster.kept(&part.rows.name, schema, outputs));
        part.rows.are(Arc::clone(&rows) as _);
        self.kept.push(Arc::clone(&rows));
        Ok(rows.rows())
    }
}

#[async_trait::async_trait]
impl Prelude for PreludeRuns<'_> {
    async fn collect(&mut self, plan: LogicalPlan) -> Option<RecordBatch> {
        let batches = self.first_rows(plan).await;
        let batches = batches.inspect_err(|error| tracing::warn!("hot keys are not split: {error}")).ok()?;
        if batches.iter().map(used_bytes).sum::<usize>() >= SAMPLE_BYTES_MAX {
            return None;
        }
        concat_batches(batches.first()?.schema_ref(), &batches).ok().filter(|all| all.num_rows() > 0)
    }

    async fn keep(&mut self, part: &Shared) -> Result<u64> {
        let outcome = self.compute(part).await;
        outcome.map_err(|error| DataFusionError::Execution(self.failure.insert(error).to_string()))
    }
}
