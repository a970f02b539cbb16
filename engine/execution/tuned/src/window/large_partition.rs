//! Window functions over one partition that may be on disk. Each reads it by itself and gives a stream of values, so it can read
//! ahead as far as it likes without holding a row.

use super::functions::{Function, is_flat, skips_nulls_ahead};
use super::spilling::{Boundaries, runs_to_last_peer};
use super::{Overflow, Window, null_peers, window_function};
use crate::bounded::Plan;
use crate::fallback::{self, Batches, StartedExec};
use crate::sort::{by_row_number, numbered};
use crate::spill::{Buffered, SpillBuffer, Spills, must_fit};
use arrow::array::{ArrayRef, Float64Array, RecordBatch, UInt32Array, UInt64Array};
use arrow::compute::{concat, concat_batches, take, take_record_batch};
use arrow::datatypes::{Schema, SchemaRef};
use datafusion::common::{ScalarValue, internal_datafusion_err};
use datafusion::error::Result;
use datafusion::execution::memory_pool::MemoryReservation;
use datafusion::physical_expr::aggregate::AggregateFunctionExpr;
use datafusion::physical_expr::expressions::Literal;
use datafusion::physical_expr::window::{PlainAggregateWindowExpr, SlidingAggregateWindowExpr};
use datafusion::physical_expr::{PhysicalExprRef, PhysicalSortExpr};
use datafusion::physical_plan::windows::{BoundedWindowAggExec, WindowUDFExpr};
use datafusion::physical_plan::{ExecutionPlan, InputOrderMode, WindowExpr};
use firesteel_operators::batches::{BATCH_BYTES, array_bytes, rows_per_batch};
use firesteel_operators::copies::compact;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt, future};
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

type Call = Arc<dyn WindowExpr>;
/// One for each row, in arrays of any length.
type Values = BoxStream<'static, Result<ArrayRef>>;

/// Aggregates that may read their frame from its end.
const COMMUTATIVE: [&str; 9] =
    ["count", "sum", "avg", "min", "max", "bool_and", "bool_or", "spark_frame_sum", "spark_frame_avg"];

#[derive(Clone)]
pub struct LargePartition {
    /// One at least.
    pub rows: Buffered,
    pub input: Plan,
    pub spills: Spills,
    pub overflow: Overflow,
}

/// A batch of a partition, and the groups of peers that have ended with it. All rows are counted from the partition's start.
struct Peers {
    /// `None` after the last one.
    batch: Option<RecordBatch>,
    first_row: usize,
    ended: Vec<Range<usize>>,
}

impl LargePartition {
    pub fn evaluate(&self, calls: &[Call], schema: SchemaRef) -> Result<Batches> {
        let mut rows = self.rows.read();
        let width = self.input.schema().fields().len();
        for (at, call) in calls.iter().enumerate() {
            let schema = Arc::new(schema.project(&Vec::from_iter(0..=width + at))?);
            rows = with_column(rows, self.values(call)?, schema);
        }
        Ok(rows)
    }

    fn values(&self, call: &Call) -> Result<Values> {
        let frame = call.get_window_frame();
        let is_whole = frame.start_bound.is_unbounded() && frame.end_bound.is_unbounded();
        let order: Vec<_> = call.order_by().iter().map(|key| Arc::clone(&key.expr)).collect();
        let schema = self.input.schema();

        let has_flat_order = order.iter().all(|key| key.data_type(&schema).is_ok_and(|own| is_flat(&own)));
        match Function::of(call.as_ref(), &schema, self.overflow) {
            Some(Function::Sliding(function)) if function.is_exact() || !frame.end_bound.is_unbounded() => {
                let memory = self.must_fit(function.name());
                return function.over_buffer(&self.rows, memory);
            }
            Some(function) if has_flat_order && !function.includes_partition() => {
                return self.by_chunks(call, function, order);
            }
            _ => {}
        }
        if let Some(plain) = call.as_any().downcast_ref::<PlainAggregateWindowExpr>()
            && (is_whole || runs_to_last_peer(plain))
        {
            return self.accumulated(plain.get_aggregate_expr(), if is_whole { Vec::new() } else { order });
        }

        let count = self.rows.rows as f64;
        let function = window_function(call.as_ref());
        let constant = function.and_then(last_constant);
        match (function.map(|function| function.fun().name()), constant) {
            (Some("percent_rank"), _) => {
                Ok(self.shares(order, move |peers| peers.start as f64 / (count - 1.0).max(1.0)))
            }
            (Some("cume_dist"), _) => Ok(self.shares(order, move |peers| peers.end as f64 / count)),
            (Some("ntile"), Some(tiles @ 1..)) => Ok(self.tiles(tiles.unsigned_abs())),
            (Some("first_value" | "last_value"), _) if is_whole => {
                Ok(fallback::deferred(self.clone().near_an_end(Arc::clone(call), 1)))
            }
            (Some("nth_value"), Some(place)) if is_whole => Ok(fallback::deferred(
                self.clone().near_an_end(Arc::clone(call), place.unsigned_abs() as usize),
            )),
            _ if skips_nulls_ahead(call.as_ref())
                && let Some(lag) = call.get_reverse_expr() =>
            {
                Ok(fallback::deferred(self.clone().backwards(lag)))
            }
            _ if call.uses_bounded_memory() => self.by_library(call),
            _ if !is_whole && let Some(reversed) = reversed(call, &schema, self.overflow) => {
                Ok(fallback::deferred(self.clone().backwards(reversed)))
            }
            _ => Ok(fallback::deferred(self.clone().in_memory(Arc::clone(call)))),
        }
    }

    fn by_chunks(&self, call: &Call, mut function: Function, order: Vec<PhysicalExprRef>) -> Result<Values> {
        let includes_peers = match &mut function {
            Function::Running { includes_peers, .. } => std::mem::take(includes_peers),
            _ => false,
        };
        let fields: Vec<_> = self.input.schema().fields().iter().cloned().chain([call.field()?]).collect();
        let mut window = Window {
            partition_keys: Vec::new(),
            order_keys: if function.compares_peers() { order.clone() } else { Vec::new() },
            functions: vec![function],
            schema: Arc::new(Schema::new(fields)),
            held: Vec::new(),
            done: 0,
        };
        let batches = self.rows.read().map_ok(Some).chain(stream::iter([Ok(None)]));
        let rows = batches.try_filter_map(move |batch| future::ready(window.push(batch))).boxed();
        if !includes_peers {
            return Ok(rows.map_ok(|batch| last_column(&batch)).boxed());
        }

        // Peers get the running value of the last of them, which the batch before may have had.
        let mut before = arrow::array::new_null_array(call.field()?.data_type(), 1);
        Ok(self.by_peers(rows, order, move |peers| {
            let Some(running) = peers.batch.as_ref().map(last_column) else { return Ok(Arc::clone(&before)) };
            let values = concat(&[&before, &running])?;
            before = running.slice(running.len() - 1, 1);

            let lasts = peers.ended.iter().map(|group| (group.end - peers.first_row) as u32);
            Ok(take(&values, &UInt32Array::from_iter_values(lasts), None)?)
        }))
    }

    /// From the first row to each row's last peer.
    fn accumulated(&self, aggregate: &AggregateFunctionExpr, order: Vec<PhysicalExprRef>) -> Result<Values> {
        let mut accumulator = aggregate.create_accumulator()?;
        let arguments = aggregate.expressions();
        let none = arrow::array::new_empty_array(aggregate.field().data_type());
        let memory = self.must_fit(aggregate.fun().name());

        Ok(self.by_peers(self.rows.read(), order, move |peers| {
            let Some(batch) = &peers.batch else { return accumulator.evaluate()?.to_array() };
            let arguments: Vec<_> = arguments
                .iter()
                .map(|value| value.evaluate(batch)?.into_array(batch.num_rows()))
                .collect::<Result<_>>()?;
            let between = |start, end: usize| {
                arguments.iter().map(|values| values.slice(start, end - start)).collect::<Vec<_>>()
            };

            let mut values = Vec::new();
            let mut start = 0;
            for end in peers.ended.iter().map(|group| group.end - peers.first_row) {
                if start < end {
                    accumulator.update_batch(&between(start, end))?;
                }
                values.push(accumulator.evaluate()?);
                start = end;
            }
            accumulator.update_batch(&between(start, batch.num_rows()))?;

            // The partition itself may have taken the pool, and a small state must not fail for that.
            memory.try_resize(accumulator.size().saturating_sub(BATCH_BYTES))?;
            if values.is_empty() { Ok(Arc::clone(&none)) } else { ScalarValue::iter_to_array(values) }
        }))
    }

    fn shares(
        &self,
        order: Vec<PhysicalExprRef>,
        share: impl Fn(&Range<usize>) -> f64 + Send + 'static,
    ) -> Values {
        self.by_peers(self.rows.read(), order, move |peers| {
            Ok(Arc::new(Float64Array::from_iter_values(peers.ended.iter().map(&share))))
        })
    }

    /// `values` gives one for each group that has ended.
    fn by_peers(
        &self,
        rows: Batches,
        order: Vec<PhysicalExprRef>,
        mut values: impl FnMut(&Peers) -> Result<ArrayRef> + Send + 'static,
    ) -> Values {
        let batch_size = self.spills.batch_size();
        let mut boundaries = Boundaries::new(order);
        let mut group_start = 0;
        let mut next_row = 0;

        let of_batch = move |batch: Result<Option<RecordBatch>>| -> Result<Values> {
            let batch = batch?;
            let first_row = next_row;
            next_row += batch.as_ref().map_or(0, RecordBatch::num_rows);

            let ends = batch.as_ref().map_or(Ok(vec![0]), |batch| boundaries.starts(batch))?;
            let group = |end: usize| std::mem::replace(&mut group_start, first_row + end)..first_row + end;
            let peers = Peers { ended: ends.into_iter().map(group).collect(), batch, first_row };
            Ok(repeated(values(&peers)?, peers.ended.iter().map(Range::len).collect(), batch_size))
        };
        rows.map_ok(Some).chain(stream::iter([Ok(None)])).map(of_batch).try_flatten().boxed()
    }

    /// The first tiles have one row more.
    fn tiles(&self, tiles: u64) -> Values {
        let count = self.rows.rows as u64;
        let size = count / tiles;
        let larger = count % tiles;
        let tile = move |row: u64| match row.checked_sub(larger * (size + 1)) {
            None => 1 + row / (size + 1),
            Some(behind) => 1 + larger + behind / size,
        };

        let batch_size = self.spills.batch_size();
        let batch = move |first: u64| {
            Ok(Arc::new(UInt64Array::from_iter_values((first..count).take(batch_size).map(tile))) as _)
        };
        stream::iter((0..count).step_by(batch_size).map(batch)).boxed()
    }

    /// For a function of the whole partition that gives one of the first or last `reach` values, with or without NULLs.
    async fn near_an_end(self, call: Call, reach: usize) -> Result<Values> {
        let schema = self.input.schema();
        let mut ends = RecordBatch::new_empty(Arc::clone(&schema));
        let mut batches = self.rows.read();
        while let Some(batch) = batches.try_next().await? {
            let rows = concat_batches(&schema, [&ends, &batch])?;
            let nulls = call.evaluate_args(&rows)?[0].logical_nulls();
            let all = 0..rows.num_rows() as u32;
            let valid =
                all.clone().filter(|row| nulls.as_ref().is_none_or(|nulls| nulls.is_valid(*row as usize)));

            let mut kept: BTreeSet<u32> =
                all.clone().take(reach.max(1)).chain(all.rev().take(reach)).collect();
            kept.extend(valid.clone().take(reach).chain(valid.rev().take(reach)));
            ends = compact(&take_record_batch(&rows, &UInt32Array::from_iter_values(kept))?)?;
        }
        Ok(repeated(call.evaluate(&ends)?.slice(0, 1), vec![self.rows.rows], self.spills.batch_size()))
    }

    /// DataFusion holds the rows of one frame.
    fn by_library(&self, call: &Call) -> Result<Values> {
        let input = StartedExec::new(Arc::clone(&self.input));
        input.hand_over(0, null_peers::in_one_batch(self.rows.read(), call.as_ref()));
        let window = BoundedWindowAggExec::try_new(
            vec![Arc::clone(call)],
            Arc::new(input),
            InputOrderMode::Sorted,
            false,
        )?;
        Ok(window.execute(0, Arc::clone(&self.spills.context))?.map_ok(|batch| last_column(&batch)).boxed())
    }

    /// A frame that ends with the partition begins with it when the rows are reversed.
    async fn backwards(self, reversed: Call) -> Result<Values> {
        let reverse =
            |batches, schema: &Schema| by_row_number(numbered(batches, schema), schema, true, &self.spills);
        let mut rows = SpillBuffer::new(&self.spills, self.input.schema());
        let mut batches = reverse(self.rows.read(), &self.input.schema());
        while let Some(batch) = batches.try_next().await? {
            rows.push(batch)?;
        }

        let values = Self { rows: rows.finish()?, ..self.clone() }.values(&reversed)?;
        let schema = Schema::new([reversed.field()?]);
        let shared = Arc::new(schema.clone());
        let batches = values.map(move |values| Ok(RecordBatch::try_new(Arc::clone(&shared), vec![values?])?));
        Ok(reverse(batches.boxed(), &schema).map_ok(|batch| last_column(&batch)).boxed())
    }

    async fn in_memory(self, call: Call) -> Result<Values> {
        let memory = self.must_fit(call.name());
        memory.try_grow(2 * self.rows.spilled_bytes() + self.rows.rows * size_of::<ScalarValue>())?;

        let batches: Vec<_> = self.rows.read().try_collect().await?;
        Ok(stream::iter([call.evaluate(&concat_batches(&self.input.schema(), &batches)?)]).boxed())
    }

    fn must_fit(&self, function: &str) -> MemoryReservation {
        let function = function.trim_start_matches("spark_").trim_start_matches("frame_");
        let name = format!("{function} over a window partition of {} rows", self.rows.rows);
        must_fit(name, &self.spills.context)
    }
}

fn last_constant(function: &WindowUDFExpr) -> Option<i64> {
    let value = function.args().last()?.downcast_ref::<Literal>()?.value();
    value.cast_to(&arrow::datatypes::DataType::Int64).ok()?.try_into().ok()
}

fn reversed(call: &Call, input: &Schema, overflow: Overflow) -> Option<Call> {
    let Some(sliding) = call.as_any().downcast_ref::<SlidingAggregateWindowExpr>() else {
        // DataFusion's `last_value` searches its whole frame for each row if it ignores NULLs.
        return call
            .get_reverse_expr()
            .filter(|reversed| Function::of(reversed.as_ref(), input, overflow).is_some());
    };
    let aggregate = Some(sliding.get_aggregate_expr())
        .filter(|aggregate| COMMUTATIVE.contains(&aggregate.fun().name()))?;
    let order: Vec<_> = call.order_by().iter().map(PhysicalSortExpr::reverse).collect();
    let frame = Arc::new(call.get_window_frame().reverse());
    Some(Arc::new(PlainAggregateWindowExpr::new(
        Arc::new(aggregate.clone()),
        call.partition_by(),
        &order,
        frame,
        None,
    )))
}

fn last_column(batch: &RecordBatch) -> ArrayRef {
    Arc::clone(batch.column(batch.num_columns() - 1))
}

/// Each value as often as its count says.
fn repeated(values: ArrayRef, counts: Vec<usize>, batch_size: usize) -> Values {
    let batch_size = rows_per_batch(array_bytes(&values) / values.len().max(1), batch_size);
    let mut picks = (0u32..).zip(counts).flat_map(|(value, count)| std::iter::repeat_n(value, count));
    let batches = std::iter::from_fn(move || {
        let picks = UInt32Array::from_iter_values(picks.by_ref().take(batch_size));
        (!picks.is_empty()).then(|| Ok(take(&values, &picks, None)?))
    });
    stream::iter(batches).boxed()
}

/// Batches stay whole unless the values are large. A slice of one row would keep its batch alive wherever rows are coalesced.
fn with_column(rows: Batches, values: Values, schema: SchemaRef) -> Batches {
    let zip = Zip { rows, values, schema, rows_left: None, values_left: None };
    stream::try_unfold(zip, |mut zip| async move { Ok(zip.next().await?.map(|batch| (batch, zip))) }).boxed()
}

struct Zip {
    rows: Batches,
    values: Values,
    schema: SchemaRef,
    rows_left: Option<RecordBatch>,
    values_left: Option<ArrayRef>,
}

impl Zip {
    async fn next(&mut self) -> Result<Option<RecordBatch>> {
        if self.rows_left.is_none() {
            self.rows_left = self.rows.try_next().await?;
        }
        let Some(rows) = self.rows_left.take() else { return Ok(None) };
        let mut parts = Vec::from_iter(self.values_left.take());
        while parts.iter().map(|part| part.len()).sum::<usize>() < rows.num_rows()
            && parts.iter().map(|part| array_bytes(part)).sum::<usize>() < BATCH_BYTES / 4
        {
            let part = self.values.try_next().await?;
            parts.push(part.ok_or_else(|| internal_datafusion_err!("a window has fewer values than rows"))?);
        }
        let values = concat(&Vec::from_iter(parts.iter().map(AsRef::as_ref)))?;

        let count = rows.num_rows().min(values.len());
        self.rows_left = (count < rows.num_rows()).then(|| rows.slice(count, rows.num_rows() - count));
        self.values_left = (count < values.len()).then(|| values.slice(count, values.len() - count));

        let (_, mut columns, _) = rows.slice(0, count).into_parts();
        columns.push(values.slice(0, count));
        Ok(Some(RecordBatch::try_new(Arc::clone(&self.schema), columns)?))
    }
}
