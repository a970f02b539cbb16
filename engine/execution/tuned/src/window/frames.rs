//! Aggregates over a whole window partition, or over a few rows around each row. Either is a grouping: by partition, or by the row whose
//! frame it is. Values are added in their order, so sums of doubles have Spark's last digit.

use super::functions::{Chunk, is_flat};
use arrow::array::{ArrayRef, BooleanArray, UInt64Array};
use arrow::buffer::BooleanBuffer;
use arrow::compute::take;
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::logical_expr::{EmitTo, WindowFrame, WindowFrameBound, WindowFrameUnits};
use datafusion::physical_expr::aggregate::AggregateFunctionExpr;
use datafusion::physical_expr_common::physical_expr::is_volatile;
use std::sync::Arc;

/// Each row of a frame is a pass over the chunk. Beyond so many on one side, a [sweep](super::sliding) is faster.
const REACH_MAX: u64 = 32;

#[derive(Clone)]
pub struct FrameAggregate {
    aggregate: Arc<AggregateFunctionExpr>,
    /// From a row to the first and the last of its frame. `None` for the whole partition.
    pub offsets: Option<[isize; 2]>,
}

impl FrameAggregate {
    pub fn of(aggregate: &AggregateFunctionExpr, frame: &WindowFrame) -> Option<Self> {
        let offset = |bound: &WindowFrameBound| match bound {
            _ if frame.units != WindowFrameUnits::Rows => None,
            WindowFrameBound::Preceding(ScalarValue::UInt64(Some(rows @ ..=REACH_MAX))) => {
                Some(-(*rows as isize))
            }
            WindowFrameBound::Following(ScalarValue::UInt64(Some(rows @ ..=REACH_MAX))) => {
                Some(*rows as isize)
            }
            WindowFrameBound::CurrentRow => Some(0),
            _ => None,
        };
        let offsets = match frame.start_bound.is_unbounded() && frame.end_bound.is_unbounded() {
            true => None,
            false => Some([offset(&frame.start_bound)?, offset(&frame.end_bound)?]),
        };
        let result = aggregate.field().data_type().clone();
        let is_alike = match aggregate.fun().name() {
            // Those of groups treat NaN otherwise.
            "min" | "max" => !result.is_floating(),
            "sum" | "count" | "avg" | "bool_and" | "bool_or" => true,
            name => name.starts_with("spark_"),
        };
        let fits = is_alike
            && is_flat(&result)
            && offsets.is_none_or(|[first, last]| first <= last)
            && aggregate.groups_accumulator_supported()
            && !aggregate.is_distinct()
            && !aggregate.expressions().iter().any(is_volatile);
        fits.then(|| Self { aggregate: Arc::new(aggregate.clone()), offsets })
    }

    /// Without offsets, the rows that are due are whole partitions.
    pub fn evaluate(&self, chunk: &Chunk<'_>) -> Result<ArrayRef> {
        let (rows, due, partitions) = (chunk.rows.num_rows(), chunk.due.clone(), chunk.partition_numbers());
        let arguments = self
            .aggregate
            .expressions()
            .into_iter()
            .map(|value| value.evaluate(chunk.rows)?.into_array(rows))
            .collect::<Result<Vec<_>>>()?;
        let sliced =
            |first, count| arguments.iter().map(|values| values.slice(first, count)).collect::<Vec<_>>();
        let mut accumulator = self.aggregate.create_groups_accumulator()?;
        let Some([first, last]) = self.offsets else {
            let groups: Vec<usize> =
                partitions[due.clone()].iter().map(|number| number - partitions[due.start]).collect();
            accumulator.update_batch(
                &sliced(due.start, due.len()),
                &groups,
                None,
                groups[due.len() - 1] + 1,
            )?;
            let groups = UInt64Array::from_iter_values(groups.into_iter().map(|group| group as u64));
            return Ok(take(&accumulator.evaluate(EmitTo::All)?, &groups, None)?);
        };
        let groups = Vec::from_iter(0..due.len());
        for offset in first..=last {
            let [start, end] = [due.start, due.end].map(|row| row.saturating_add_signed(offset).min(rows));
            // The row whose frame has `start` at this offset.
            let (owner, count) =
                (start.saturating_add_signed(-offset).clamp(due.start, due.end), end - start);
            let is_within = BooleanArray::from(BooleanBuffer::collect_bool(count, |at| {
                partitions[start + at] == partitions[owner + at]
            }));
            accumulator.update_batch(
                &sliced(start, count),
                &groups[owner - due.start..][..count],
                Some(&is_within),
                due.len(),
            )?;
        }
        accumulator.evaluate(EmitTo::All)
    }
}
