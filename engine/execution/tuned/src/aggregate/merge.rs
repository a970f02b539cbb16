//! The second half of a grouping merges the states of the first. Groups that do not fit into memory spill to buckets by their hash, which
//! are then merged one by one. DataFusion sorts what it spills, which takes several times as long.

use super::WordAggregateExec;
use super::groups::Groups;
use crate::fallback::{self, Batches};
use arrow::array::{RecordBatch, UInt32Array};
use arrow::compute::take_record_batch;
use datafusion::common::hash_utils::{QualityRandomState, create_hashes};
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::execution::TaskContext;
use datafusion::execution::memory_pool::MemoryConsumer;
use datafusion::physical_plan::SpillManager;
use datafusion::physical_plan::metrics::{BaselineMetrics, RecordOutput, SpillMetrics};
use firesteel_operators::TimeSlices;
use futures::{StreamExt, TryStreamExt, stream};
use std::sync::Arc;

const BUCKETS: usize = 8;
/// What does not fit after so many divisions may be a few large groups. It is left to DataFusion.
const LEVELS: u64 = 2;

#[derive(Clone)]
pub struct Merge {
    plan: WordAggregateExec,
    partition: usize,
    context: Arc<TaskContext>,
    spills: SpillManager,
    metrics: Arc<BaselineMetrics>,
    /// How often its rows have been divided into buckets.
    level: u64,
}

impl Merge {
    pub fn new(plan: &WordAggregateExec, partition: usize, context: Arc<TaskContext>) -> Self {
        let spills = SpillManager::new(
            context.runtime_env(),
            SpillMetrics::new(&plan.metrics, partition),
            plan.input.schema(),
        )
        .with_compression_type(context.session_config().spill_compression());
        let metrics = Arc::new(BaselineMetrics::new(&plan.metrics, partition));
        Self { plan: plan.clone(), partition, context, spills, metrics, level: 0 }
    }

    pub fn results(self, states: Batches) -> Batches {
        stream::once(self.merged(states)).try_flatten().boxed()
    }

    async fn merged(self, mut states: Batches) -> Result<Batches> {
        let schema = self.spills.schema();
        if self.level == LEVELS {
            let input = fallback::as_input(Arc::clone(schema), states)?;
            let planned = self.plan.planned.map_children(|_| Ok(Transformed::yes(Arc::clone(&input))))?.data;
            return fallback::execute(planned.as_ref(), 0, self.context, &self.plan.metrics);
        }
        let memory = MemoryConsumer::new(format!("FinalAggregate[{}]", self.partition))
            .with_can_spill(true)
            .register(self.context.memory_pool());
        let mut groups = Groups::new(&self.plan.work, self.context.session_config().batch_size())?;
        let (mut buckets, mut slices, mut has_ended) = (Vec::new(), TimeSlices::default(), false);
        while !has_ended {
            if let Some(batch) = states.try_next().await? {
                let _timer = self.metrics.elapsed_compute().timer();
                self.add(&mut groups, &batch)?;
                // Groups are copied when they are taken.
                if memory.try_resize(groups.size() + groups.size() / 2).is_ok() {
                    continue;
                }
            } else if buckets.is_empty() {
                drop(states);
                return self.in_memory(groups);
            } else {
                has_ended = true;
            }
            while buckets.len() < BUCKETS {
                buckets.push(self.spills.create_in_progress_file("Aggregate")?);
            }
            for batch in groups.take_states(schema)? {
                slices.yield_if_due().await;
                let _timer = self.metrics.elapsed_compute().timer();
                for (file, rows) in
                    buckets.iter_mut().zip(self.rows_by_bucket(&batch)?).filter(|(_, rows)| !rows.is_empty())
                {
                    file.append_batch(&take_record_batch(&batch, &UInt32Array::from(rows))?)?;
                }
            }
            memory.free();
        }
        let files = buckets.iter_mut().map(|file| file.finish()).collect::<Result<Vec<_>>>()?;
        let (next, mut results) = (Self { level: self.level + 1, ..self.clone() }, Vec::new());
        for file in files.into_iter().flatten() {
            results
                .push(next.clone().results(self.spills.read_spill_as_stream_unbuffered(file, None)?.boxed()));
        }
        Ok(stream::iter(results).flatten().boxed())
    }

    fn in_memory(&self, groups: Groups) -> Result<Batches> {
        let (_timer, metrics) = (self.metrics.elapsed_compute().timer(), Arc::clone(&self.metrics));
        let results = groups.into_results(&self.plan.work.schema)?;
        Ok(stream::iter(results).map(move |batch| Ok(batch.record_output(&metrics))).boxed())
    }

    /// A batch has the keys, then each function's state.
    fn add(&self, groups: &mut Groups, batch: &RecordBatch) -> Result<()> {
        if batch.num_rows() == 0 {
            return Ok(());
        }
        let (keys, mut states) = batch.columns().split_at(self.plan.work.keys.len());
        if let Some(successor) = groups.keys.successor_for(keys)? {
            let earlier = groups.take_states(self.spills.schema())?;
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

    fn rows_by_bucket(&self, batch: &RecordBatch) -> Result<[Vec<u32>; BUCKETS]> {
        let (mut hashes, mut buckets) = (vec![0; batch.num_rows()], <[Vec<u32>; BUCKETS]>::default());
        // The seed differs from that of the shuffle, which has divided these keys before.
        create_hashes(
            &batch.columns()[..self.plan.work.keys.len()],
            &QualityRandomState::with_seed(self.level + 1),
            &mut hashes,
        )?;
        (0..).zip(hashes).for_each(|(row, hash)| buckets[(hash >> 32) as usize % BUCKETS].push(row));
        Ok(buckets)
    }
}
