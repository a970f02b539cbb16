//! The first half of a grouping, for each of its grouping sets.
//!
//! DataFusion enters each row into every set of a `ROLLUP` or `CUBE`. Here rows are grouped by all keys, and each other set merges
//! the groups of the smallest one that has its keys (Agarwal and others, "On the computation of multidimensional aggregates", 1996).

use super::Work;
use super::partial::{Grouping, Values};
use crate::fallback::Batches;
use arrow::array::{ArrayRef, RecordBatch, RecordBatchOptions, UInt8Array, new_null_array};
use arrow::datatypes::{DataType, Field, Schema};
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::execution::TaskContext;
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_plan::aggregates::{PhysicalGroupBy, evaluate_group_by};
use datafusion::physical_plan::metrics::{BaselineMetrics, ExecutionPlanMetricsSet};
use futures::{StreamExt, TryStreamExt, stream};
use std::cmp::Reverse;
use std::collections::VecDeque;
use std::sync::Arc;

pub struct KeySet {
    /// The numbers of its keys, ascending.
    pub keys: Vec<usize>,
    /// The set whose groups it merges. The first reads the rows.
    parent: Option<usize>,
    /// Its groups leave once for each, with that grouping id if the query has sets. The query may not ask for the first set at all.
    outputs: Vec<Option<ScalarValue>>,
}

/// Each after its parent.
pub fn key_sets(grouping: &PhysicalGroupBy) -> Result<Vec<KeySet>> {
    let all = KeySet { keys: Vec::from_iter(0..grouping.expr().len()), parent: None, outputs: Vec::new() };
    if grouping.is_single() {
        return Ok(vec![KeySet { outputs: vec![None], ..all }]);
    }

    let mut sets = vec![all];
    for (is_null, id) in grouping.groups().iter().zip(grouping_ids(grouping)?) {
        let keys = Vec::from_iter((0..is_null.len()).filter(|key| !is_null[*key]));
        match sets.iter_mut().find(|set| set.keys == keys) {
            Some(set) => set.outputs.push(Some(id)),
            None => sets.push(KeySet { keys, parent: None, outputs: vec![Some(id)] }),
        }
    }
    sets.sort_by_key(|set| Reverse(set.keys.len()));
    for at in 1..sets.len() {
        let has_keys = |other: &KeySet| sets[at].keys.iter().all(|key| other.keys.contains(key));
        sets[at].parent = sets[..at].iter().rposition(has_keys);
    }
    Ok(sets)
}

/// As DataFusion numbers the sets: the last column that it evaluates for each.
fn grouping_ids(grouping: &PhysicalGroupBy) -> Result<Vec<ScalarValue>> {
    let nulls = grouping.null_expr().to_vec();
    let of_nulls = PhysicalGroupBy::new(nulls.clone(), nulls, grouping.groups().to_vec(), true);
    let options = RecordBatchOptions::new().with_row_count(Some(1));
    let row = RecordBatch::try_new_with_options(Arc::new(Schema::empty()), Vec::new(), &options)?;

    let sets = evaluate_group_by(&of_nulls, &row)?;
    sets.iter().filter_map(|columns| columns.last()).map(|id| ScalarValue::try_from_array(id, 0)).collect()
}

impl KeySet {
    /// A set without keys is grouped by a constant.
    fn key_schema(&self, work: &Work) -> Result<Schema> {
        Ok(match self.keys.is_empty() {
            true => Schema::new(vec![Field::new("constant", DataType::UInt8, false)]),
            false => work.key_schema.project(&self.keys)?,
        })
    }

    fn key<'a>(&self, groups: &'a RecordBatch, number: usize) -> Option<&'a ArrayRef> {
        self.keys.binary_search(&number).ok().map(|at| groups.column(at))
    }

    fn states<'a>(&self, groups: &'a RecordBatch) -> &'a [ArrayRef] {
        &groups.columns()[self.keys.len().max(1)..]
    }
}

pub struct Groupings {
    work: Arc<Work>,
    /// `None` once it has ended.
    input: Option<Batches>,
    /// One for each set.
    groupings: Vec<Grouping>,
    /// So many of them have handed on their last groups.
    ended: usize,
    /// Groups with the number of their set, the next ones last. Those of smaller sets come first, so that few are waiting.
    pending: Vec<(usize, RecordBatch)>,
    ready: VecDeque<RecordBatch>,
    metrics: BaselineMetrics,
}

impl Groupings {
    pub fn start(
        work: Arc<Work>,
        input: Batches,
        context: &TaskContext,
        metrics: &ExecutionPlanMetricsSet,
        partition: usize,
    ) -> Result<Batches> {
        let grouping = |set: &KeySet| Grouping::new(&work, set.key_schema(&work)?, context, partition);
        let groupings = Self {
            input: Some(input),
            groupings: work.sets.iter().map(grouping).collect::<Result<_>>()?,
            ended: 0,
            pending: Vec::new(),
            ready: VecDeque::new(),
            metrics: BaselineMetrics::new(metrics, partition),
            work,
        };
        let next = |mut this: Box<Self>| async { Ok(this.next().await?.map(|batch| (batch, this))) };
        Ok(stream::try_unfold(Box::new(groupings), next).boxed())
    }

    async fn next(&mut self) -> Result<Option<RecordBatch>> {
        let compute = self.metrics.elapsed_compute().clone();
        loop {
            if let Some(batch) = self.ready.pop_front() {
                self.metrics.record_output(batch.num_rows());
                return Ok(Some(batch));
            }
            if let Some((set, groups)) = self.pending.pop() {
                let _timer = compute.timer();
                self.pass_on(set, &groups)?;
            } else if let Some(input) = &mut self.input {
                let batch = input.try_next().await?;
                let _timer = compute.timer();
                match batch {
                    Some(batch) => self.add(&batch)?,
                    None => self.input = None,
                }
            } else if let Some(grouping) = self.groupings.get_mut(self.ended) {
                let _timer = compute.timer();
                grouping.hand_on()?;
                self.take_groups_of(self.ended);
                self.ended += 1;
            } else {
                return Ok(None);
            }
        }
    }

    fn add(&mut self, batch: &RecordBatch) -> Result<()> {
        if batch.num_rows() > 0 {
            let array = |key: &PhysicalExprRef| key.evaluate(batch)?.into_array(batch.num_rows());
            let keys = self.work.keys.iter().map(array).collect::<Result<_>>()?;
            self.groupings[0].add(keys, Values::Rows(batch))?;
            self.take_groups_of(0);
        }
        Ok(())
    }

    fn take_groups_of(&mut self, set: usize) {
        self.pending.extend(self.groupings[set].ready.drain(..).rev().map(|groups| (set, groups)));
    }

    /// To the output, and to the sets that merge them.
    fn pass_on(&mut self, number: usize, groups: &RecordBatch) -> Result<()> {
        let work = Arc::clone(&self.work);
        let set = &work.sets[number];
        let rows = groups.num_rows();
        for id in &set.outputs {
            let key = |at: usize| match set.key(groups, at) {
                Some(key) => Arc::clone(key),
                None => new_null_array(work.key_schema.field(at).data_type(), rows),
            };
            let mut columns = Vec::from_iter((0..work.keys.len()).map(key));
            columns.extend(id.as_ref().map(|id| id.to_array_of_size(rows)).transpose()?);
            columns.extend_from_slice(set.states(groups));
            self.ready.push_back(RecordBatch::try_new(Arc::clone(&work.schema), columns)?);
        }

        for (at, child) in work.sets.iter().enumerate().filter(|(_, child)| child.parent == Some(number)) {
            let mut keys = Vec::from_iter(child.keys.iter().filter_map(|key| set.key(groups, *key)).cloned());
            if keys.is_empty() {
                keys.push(Arc::new(UInt8Array::from_value(0, rows)));
            }
            self.groupings[at].add(keys, Values::States(set.states(groups)))?;
            self.take_groups_of(at);
        }
        Ok(())
    }
}
