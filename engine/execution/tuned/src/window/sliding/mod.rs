//! Aggregates over sliding frames of any width. Three cursors move through a partition: at the current row, and at either end of its
//! frame. Each reads a large partition by itself, so the rows between them may be on disk.

mod bounds;
mod state;

use super::Overflow;
use super::functions::{Chunk, is_flat};
use crate::fallback::Batches;
use crate::spill::Buffered;
use arrow::array::{ArrayRef, AsArray, RecordBatch};
use arrow::datatypes::{DataType, Decimal128Type, Int64Type, Schema};
use bounds::Bounds;
use datafusion::error::Result;
use datafusion::execution::memory_pool::MemoryReservation;
use datafusion::physical_expr::aggregate::AggregateFunctionExpr;
use datafusion::physical_expr_common::physical_expr::is_volatile;
use datafusion::physical_expr_common::utils::evaluate_expressions_to_arrays;
use datafusion::physical_plan::WindowExpr;
use firesteel_operators::batches::BATCH_BYTES;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use state::{AccumulatorState, Exact, ExactState, FrameState, NewAccumulator};
use std::ops::Range;
use std::sync::Arc;

#[derive(Clone)]
pub struct SlidingAggregate {
    aggregate: Arc<AggregateFunctionExpr>,
    bounds: Bounds,
    exact: Option<Exact>,
    create: NewAccumulator,
}

/// What a frame reads of a batch.
#[derive(Default)]
struct Block {
    positions: Vec<i128>,
    arguments: Vec<ArrayRef>,
    /// The argument of an exact aggregate.
    numbers: Vec<Option<i128>>,
}

impl Block {
    /// Takes the rows before a position off the front of `unread`.
    fn take_before(&self, unread: &mut Range<usize>, end: i128) -> Option<Range<usize>> {
        let first = unread.start;
        unread.start += self.positions[unread.clone()].iter().take_while(|position| **position < end).count();
        (first < unread.start).then_some(first..unread.start)
    }
}

impl SlidingAggregate {
    pub fn of(
        call: &dyn WindowExpr,
        aggregate: &AggregateFunctionExpr,
        input: &Schema,
        overflow: Overflow,
    ) -> Option<Self> {
        let arguments = aggregate.expressions();
        let result = aggregate.field().data_type().clone();
        if !is_flat(&result) || arguments.iter().any(is_volatile) {
            return None;
        }

        let exact = match (aggregate.fun().name(), arguments.first()?.data_type(input).ok()?, &result) {
            _ if aggregate.is_distinct() || arguments.len() > 1 => None,
            ("count", _, DataType::Int64) => Some(Exact::Count),
            ("sum", DataType::Int64, DataType::Int64) => Some(Exact::IntegerSum(overflow)),
            // Ten digits more than its values have.
            ("sum", DataType::Decimal128(..), DataType::Decimal128(..38, _)) => {
                Some(Exact::DecimalSum(result))
            }
            _ => None,
        };
        let create: NewAccumulator = match call.get_window_frame().start_bound.is_unbounded() {
            true => AggregateFunctionExpr::create_accumulator,
            false => AggregateFunctionExpr::create_sliding_accumulator,
        };
        Some(Self { aggregate: Arc::new(aggregate.clone()), bounds: Bounds::of(call, input)?, exact, create })
    }

    /// Whether its state has the same size for any frame.
    pub fn is_exact(&self) -> bool {
        self.exact.is_some()
    }

    pub fn name(&self) -> &str {
        self.aggregate.fun().name()
    }

    fn state(&self) -> Result<Box<dyn FrameState>> {
        Ok(match self.exact.clone() {
            Some(kind) => Box::new(ExactState::new(kind)),
            None => Box::new(AccumulatorState::new(Arc::clone(&self.aggregate), self.create)?),
        })
    }

    fn block(&self, rows: &RecordBatch, first_row: usize) -> Result<Block> {
        let arguments = evaluate_expressions_to_arrays(&self.aggregate.expressions(), rows)?;
        let values = &arguments[0];
        let numbers = match &self.exact {
            None => Vec::new(),
            Some(Exact::Count) => match values.logical_nulls() {
                Some(nulls) => nulls.iter().map(|is_valid| is_valid.then_some(0)).collect(),
                None => vec![Some(0); values.len()],
            },
            Some(Exact::IntegerSum(_)) => {
                values.as_primitive::<Int64Type>().iter().map(|value| value.map(i128::from)).collect()
            }
            Some(Exact::DecimalSum(_)) => values.as_primitive::<Decimal128Type>().iter().collect(),
        };
        Ok(Block { positions: self.bounds.positions(rows, first_row)?, arguments, numbers })
    }

    /// The rows that are due are whole partitions.
    pub fn evaluate(&self, chunk: &Chunk<'_>) -> Result<ArrayRef> {
        let block = self.block(chunk.rows, 0)?;
        let mut state = self.state()?;
        let starts = chunk.due.clone().filter(|row| chunk.partition_starts.value(*row));

        for ends in Vec::from_iter(starts.chain([chunk.due.end])).windows(2) {
            let partition = ends[0]..ends[1];
            let mut entering = partition.clone();
            let mut leaving = partition.clone();

            for position in &block.positions[partition] {
                let frame = self.bounds.frame(*position);
                if let Some(rows) = block.take_before(&mut entering, frame.end() + 1) {
                    state.update(&block, rows)?;
                }
                if let Some(rows) = block.take_before(&mut leaving, *frame.start()) {
                    state.retract(&block, rows)?;
                }
                state.emit()?;
            }
            state.reset()?;
        }
        state.take_results()
    }

    /// Over one partition. `memory` is for the aggregate's state.
    pub fn over_buffer(
        self,
        rows: &Buffered,
        memory: MemoryReservation,
    ) -> Result<BoxStream<'static, Result<ArrayRef>>> {
        let cursor = || Cursor {
            batches: rows.read(),
            rows_left: rows.rows,
            next_row: 0,
            block: Block::default(),
            unread: 0..0,
        };
        let sweep = Sweep {
            current: cursor(),
            entering: cursor(),
            leaving: cursor(),
            state: self.state()?,
            function: self,
            memory,
        };
        let next = |mut sweep: Sweep| async move { Ok(sweep.next().await?.map(|values| (values, sweep))) };
        Ok(stream::try_unfold(sweep, next).boxed())
    }
}

struct Cursor {
    batches: Batches,
    rows_left: usize,
    next_row: usize,
    block: Block,
    unread: Range<usize>,
}

impl Cursor {
    fn needs_block(&self) -> bool {
        self.unread.is_empty() && self.rows_left > 0
    }

    async fn read(&mut self, function: &SlidingAggregate) -> Result<()> {
        let Some(rows) = self.batches.try_next().await? else {
            return datafusion::common::internal_err!("a window partition lacks {} rows", self.rows_left);
        };

        self.block = function.block(&rows, self.next_row)?;
        self.unread = 0..rows.num_rows();
        self.next_row += rows.num_rows();
        self.rows_left -= rows.num_rows();
        Ok(())
    }
}

struct Sweep {
    function: SlidingAggregate,
    current: Cursor,
    entering: Cursor,
    leaving: Cursor,
    state: Box<dyn FrameState>,
    memory: MemoryReservation,
}

impl Sweep {
    /// The values of one batch.
    async fn next(&mut self) -> Result<Option<ArrayRef>> {
        let Self { function, current, entering, leaving, state, memory } = self;
        if current.rows_left == 0 {
            return Ok(None);
        }
        current.read(function).await?;

        for position in &current.block.positions {
            let frame = function.bounds.frame(*position);
            loop {
                if let Some(rows) = entering.block.take_before(&mut entering.unread, frame.end() + 1) {
                    state.update(&entering.block, rows)?;
                }
                if !entering.needs_block() {
                    break;
                }
                // The partition itself may have taken the pool, and a small state must not fail for that.
                memory.try_resize(state.size().saturating_sub(BATCH_BYTES))?;
                entering.read(function).await?;
            }
            loop {
                if let Some(rows) = leaving.block.take_before(&mut leaving.unread, *frame.start()) {
                    state.retract(&leaving.block, rows)?;
                }
                if !leaving.needs_block() {
                    break;
                }
                leaving.read(function).await?;
            }
            state.emit()?;
        }
        state.take_results().map(Some)
    }
}
