//! The second half of a grouping merges the states of the first. Groups that do not fit into memory spill to buckets by their hash, which
//! are then merged one by one. DataFusion sorts what it spills, which takes several times as long.

use super::WordAggregateExec;
use super::groups::Groups;
use crate::fallback::{self, Batches};
use crate::spill::{Budget, SpillWriter, Spills, buckets_of, into_buckets, must_fit, one_group_of};
use arrow::array::RecordBatch;
use datafusion::error::Result;
use datafusion::execution::TaskContext;
use datafusion::physical_plan::metrics::{BaselineMetrics, RecordOutput};
use firesteel_operators::TimeSlices;
use firesteel_operators::batches::{BATCH_BYTES, used_bytes};
use futures::{StreamExt, TryStreamExt, stream};
use std::sync::Arc;

const BUCKETS: usize = 8;
/// What does not fit after so many divisions is a few large groups.
const LEVELS_MAX: u64 = 6;

#[derive(Clone)]
pub struct Merge {
    plan: WordAggregateExec,
    spills: Spills,
    metrics: Arc<BaselineMetrics>,
    /// How often its rows have been divided into buckets.
    level: u64,
    /// Whether dividing them again may help.
    may_spill: bool,
}

impl Merge {
    pub fn new(plan: &WordAggregateExec, partition: usize, context: Arc<TaskContext>) -> Self {
        let spills = Spills::new("FinalAggregate", partition, &context, &plan.metrics);
        let metrics = Arc::new(BaselineMetrics::new(&plan.metrics, partition));
        Self { plan: plan.clone(), spills, metrics, level: 0, may_spill: true }
    }

    pub fn results(self, states: Batches) -> Batches {
        fallback::deferred(self.merged(states))
    }

    async fn merged(self, mut states: Batches) -> Result<Batches> {
        let budget = self.spills.budget();
        let calls = self.plan.work.functions.iter().map(|function| &function.call);
        let unspillable = must_fit(one_group_of(calls), &self.spills.context);
        let mut groups = Groups::new(&self.plan.work, &self.plan.work.key_schema, self.spills.batch_size())?;
        let mut buckets = Vec::new();

        while let Some(batch) = states.try_next().await? {
            let timer = self.metrics.elapsed_compute().timer();
            self.add(&mut groups, &batch)?;
            timer.done();

            let bytes = groups.size_when_taken();
            if !self.may_spill {
                unspillable.try_resize(bytes.saturating_sub(BATCH_BYTES))?;
            } else if !budget.try_resize(bytes) {
                self.spill(&mut groups, &mut buckets).await?;
                budget.reservation.free();
            }
        }
        drop(states);

        if buckets.is_empty() {
            return self.in_memory(groups, budget);
        }
        self.spill(&mut groups, &mut buckets).await?;

        let mut results = Vec::new();
        for bucket in buckets {
            let bucket = bucket.finish()?;
            let level = self.level + 1;
            let may_spill = level < LEVELS_MAX && bucket.bytes > bucket.batch_bytes_max;
            results.push(Self { level, may_spill, ..self.clone() }.results(bucket.read()));
        }
        Ok(stream::iter(results).flatten().boxed())
    }

    async fn spill(&self, groups: &mut Groups, buckets: &mut Vec<SpillWriter>) -> Result<()> {
        let schema = self.plan.input.schema();
        buckets.resize_with(BUCKETS, || self.spills.writer(Arc::clone(&schema)));

        let mut slices = TimeSlices::default();
        for batch in groups.take_states(&schema)? {
            slices.yield_if_due().await;
            let _timer = self.metrics.elapsed_compute().timer();
            let keys = &batch.columns()[..self.plan.work.keys.len()];
            into_buckets(&batch, &buckets_of(keys, self.level, BUCKETS)?, buckets)?;
        }
        Ok(())
    }

    fn in_memory(&self, groups: Groups, budget: Budget) -> Result<Batches> {
        let _timer = self.metrics.elapsed_compute().timer();
        let results = groups.into_results(&self.plan.work.schema)?;
        budget.reservation.resize(results.iter().map(used_bytes).sum());

        let metrics = Arc::clone(&self.metrics);
        Ok(fallback::holding(
            stream::iter(results).map(move |batch| Ok(batch.record_output(&metrics))).boxed(),
            budget,
        ))
    }

    /// A batch has the keys, then each function's state.
    fn add(&self, groups: &mut Groups, batch: &RecordBatch) -> Result<()> {
        if batch.num_rows() == 0 {
            return Ok(());
        }
        let (keys, mut states) = batch.columns().split_at(self.plan.work.keys.len());
        if let Some(successor) = groups.keys.successor_for(keys)? {
            let earlier = groups.take_states(&self.plan.input.schema())?;
            groups.keys = successor;
            earlier.into_iter().try_for_each(|batch| self.add(groups, &batch))?;
        }
        let mut numbers = Vec::new();
        groups.keys.intern(keys, &mut numbers)?;
        for (function, accumulator) in self.plan.work.functions.iter().zip(&mut groups.accumulators) {
            let (own, rest) = states.split_at(function.arguments.len());
            accumulator.merge_batch(own, &numbers, groups.keys.len())?;
            states = rest;
        }
        Ok(())
    }
}
