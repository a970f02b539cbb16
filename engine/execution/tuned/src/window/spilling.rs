//! Windows that wait for the end of a partition, or of a group of peers. The planned operator gets small partitions, a few at a
//! time. A [large one](super::large_partition) goes into a buffer that spills.

use super::functions::{Function, skips_nulls_ahead};
use super::large_partition::LargePartition;
use super::{Overflow, null_peers, sorted_calls, window_function};
use crate::bounded::{Execution, Plan, Runner};
use crate::fallback::{self, Batches};
use crate::spill::{SpillBuffer, Spills};
use arrow::array::{ArrayRef, RecordBatch, make_comparator};
use arrow::compute::{SortOptions, partition};
use arrow::datatypes::SchemaRef;
use datafusion::error::Result;
use datafusion::logical_expr::{WindowFrameBound, WindowFrameUnits};
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr_common::physical_expr::is_volatile;
use datafusion::physical_plan::WindowExpr;
use firesteel_operators::batches::{BATCH_BYTES, row_bytes};
use futures::{StreamExt, TryStreamExt, stream};
use std::sync::Arc;

/// A partition of more batches is large.
const SMALL_BATCHES_MAX: usize = 4;

#[derive(Clone)]
pub struct SpillingWindow {
    calls: Vec<Arc<dyn WindowExpr>>,
    overflow: Overflow,
}

impl SpillingWindow {
    pub fn of(planned: &Plan, overflow: Overflow) -> Option<Self> {
        let calls = sorted_calls(planned)?;
        let input = planned.children()[0].schema();
        let waits = |call: &Arc<dyn WindowExpr>| {
            let reads_frame = window_function(call.as_ref())
                .is_none_or(|function| function.fun().name().ends_with("_value"));
            let slides = matches!(Function::of(call.as_ref(), &input, overflow), Some(Function::Sliding(_)));
            slides
                || gives_lists(call)
                || skips_nulls_ahead(call.as_ref())
                || null_peers::key_with_null_peers(call.as_ref()).is_some()
                || !call.uses_bounded_memory()
                || reads_frame && runs_to_last_peer(call.as_ref())
        };
        let keys = calls.first()?.partition_by();
        let has_same_keys =
            calls.iter().all(|call| call.partition_by() == keys) && !keys.iter().any(is_volatile);
        (has_same_keys && calls.iter().any(waits)).then(|| Self { calls: calls.to_vec(), overflow })
    }
}

/// Such as `collect_list`: the result of a partition may be quadratic in its rows.
fn gives_lists(call: &Arc<dyn WindowExpr>) -> bool {
    window_function(call.as_ref()).is_none() && call.field().is_ok_and(|field| field.data_type().is_nested())
}

/// Slices so short that each row may hold the values of all.
fn in_short_slices(batches: Batches) -> Batches {
    let slices = |batch: RecordBatch| {
        let rows = (BATCH_BYTES / row_bytes(&batch).max(1)).isqrt().max(1);
        let firsts = (0..batch.num_rows()).step_by(rows);
        stream::iter(firsts.map(move |first| Ok(batch.slice(first, rows.min(batch.num_rows() - first)))))
    };
    batches.map_ok(slices).try_flatten().boxed()
}

/// Whether it has the default frame of a window with an order.
pub fn runs_to_last_peer(call: &dyn WindowExpr) -> bool {
    let frame = call.get_window_frame();
    frame.units != WindowFrameUnits::Rows
        && frame.start_bound.is_unbounded()
        && frame.end_bound == WindowFrameBound::CurrentRow
}

impl Runner for SpillingWindow {
    fn execute(&self, run: Execution) -> Result<Batches> {
        let spills = run.spills("Window");
        let schema = run.planned.children()[0].schema();
        let metrics = run.baseline();
        let has_lists = self.calls.iter().any(gives_lists);
        let input = if has_lists { in_short_slices(run.input()?) } else { run.input()? };
        let batches = input.map_ok(Some).chain(stream::iter([Ok(None)]));

        let mut partitions = Partitions {
            boundaries: Boundaries::new(self.calls[0].partition_by().to_vec()),
            open: SpillBuffer::new(&spills, Arc::clone(&schema)),
            window: self.clone(),
            has_lists,
            schema,
            spills,
            run,
        };
        Ok(batches
            .map(move |batch| partitions.push(batch?))
            .map_ok(move |rows| fallback::measured(rows, metrics.clone()))
            .try_flatten()
            .boxed())
    }
}

struct Partitions {
    boundaries: Boundaries,
    /// The partition that has not ended.
    open: SpillBuffer,
    window: SpillingWindow,
    has_lists: bool,
    schema: SchemaRef,
    spills: Spills,
    run: Execution,
}

impl Partitions {
    /// Gives the results of the partitions that end in this batch. `None` ends the input.
    fn push(&mut self, batch: Option<RecordBatch>) -> Result<Batches> {
        let Some(batch) = batch else { return self.close(None) };
        let starts = self.boundaries.starts(&batch)?;
        let (Some(&first), Some(&last)) = (starts.first(), starts.last()) else {
            self.open.push(batch)?;
            return Ok(stream::empty().boxed());
        };

        self.open.push(batch.slice(0, first))?;
        let results = self.close((first < last).then(|| batch.slice(first, last - first)))?;
        self.open.push(batch.slice(last, batch.num_rows() - last))?;
        Ok(results)
    }

    /// The results of the open partition, and of the `whole` ones behind it.
    fn close(&mut self, whole: Option<RecordBatch>) -> Result<Batches> {
        let ended =
            std::mem::replace(&mut self.open, SpillBuffer::new(&self.spills, Arc::clone(&self.schema)));
        let is_large = ended.is_spilling
            || self.has_lists && ended.rows * ended.bytes_in_memory() > BATCH_BYTES
            || ended.rows > SMALL_BATCHES_MAX * self.spills.batch_size();
        let rows = ended.finish()?;
        let whole = stream::iter(whole.map(Ok));
        if !is_large {
            return self.as_planned(rows.read().chain(whole).boxed());
        }

        let large = LargePartition {
            rows,
            input: Arc::clone(self.run.planned.children()[0]),
            spills: self.spills.clone(),
            overflow: self.window.overflow,
        };
        Ok(large
            .evaluate(&self.window.calls, self.run.planned.schema())?
            .chain(self.as_planned(whole.boxed())?)
            .boxed())
    }

    fn as_planned(&self, rows: Batches) -> Result<Batches> {
        let rows =
            self.window.calls.iter().fold(rows, |rows, call| null_peers::in_one_batch(rows, call.as_ref()));
        Ok(fallback::over(&self.run.planned, 0, rows)?.execute(0, Arc::clone(&self.run.context))?.boxed())
    }
}

/// Finds where keys change in a stream.
pub struct Boundaries {
    keys: Vec<PhysicalExprRef>,
    /// The keys of the last batch.
    earlier: Vec<ArrayRef>,
}

impl Boundaries {
    pub fn new(keys: Vec<PhysicalExprRef>) -> Self {
        Self { keys, earlier: Vec::new() }
    }

    /// The rows that differ from the one before. The stream's first is none of them.
    pub fn starts(&mut self, batch: &RecordBatch) -> Result<Vec<usize>> {
        if self.keys.is_empty() || batch.num_rows() == 0 {
            return Ok(Vec::new());
        }
        let keys: Vec<_> = self
            .keys
            .iter()
            .map(|key| key.evaluate(batch)?.into_array(batch.num_rows()))
            .collect::<Result<_>>()?;

        let mut goes_on = true;
        for (earlier, key) in self.earlier.iter().zip(&keys) {
            goes_on &= make_comparator(earlier, key, SortOptions::default())?(earlier.len() - 1, 0).is_eq();
        }
        let ranges = partition(&keys)?.ranges();
        self.earlier = keys;
        Ok(ranges.into_iter().skip(usize::from(goes_on)).map(|range| range.start).collect())
    }
}
