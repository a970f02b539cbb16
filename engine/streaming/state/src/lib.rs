//! The stateful operators of streaming queries, and the store in which they keep rows from one batch to the next. No I/O.

mod aggregate;
mod codec;
mod deduplicate;
mod groups;
mod join;
mod segment;
mod sessions;
mod store;

pub use aggregate::Aggregate;
pub use deduplicate::{Deduplicate, Retention};
pub use groups::{FlatMapGroups, GroupFunction};
pub use join::{Join, JoinSide};
pub use segment::Segment;
pub use store::Store;

use arrow::array::{ArrayRef, AsArray, Int64Array, RecordBatch};
use arrow::datatypes::{DataType, Int64Type};
use datafusion::error::Result;
use datafusion::execution::SessionState;

/// The expiry of what no watermark evicts.
const NEVER: i64 = i64::MAX;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OutputMode {
    Append,
    Update,
    Complete,
}

/// What one batch runs with. Times are microseconds.
#[derive(Clone, Copy)]
pub struct Epoch<'a> {
    pub batch: u64,
    pub mode: OutputMode,
    /// Rows at or before this are dropped.
    pub late: i64,
    /// State that expires at or before this is evicted.
    pub evict: i64,
    pub session: &'a SessionState,
}

/// An operator as the query describes it. Rows of its inputs have the types that it was given.
pub trait StatefulOperator {
    /// As Spark calls it in a query's progress.
    fn name(&self) -> &'static str;

    /// Its stores, empty.
    fn stores(&self, session: &SessionState) -> Result<Vec<Store>>;

    fn begin<'a>(&'a self, stores: &'a mut [Store], epoch: Epoch<'a>) -> Result<Box<dyn OperatorRun + 'a>>;
}

/// An operator in one batch.
pub trait OperatorRun {
    fn update(&mut self, input: usize, rows: &RecordBatch) -> Result<()>;

    fn finish(self: Box<Self>) -> Result<Output>;
}

pub struct Output {
    pub rows: RecordBatch,
    pub late_rows: u64,
}

/// A timestamp's microseconds; of a window, those of its end.
fn event_times(column: &ArrayRef) -> Result<Int64Array> {
    let times = column.as_struct_opt().and_then(|window| window.columns().last()).unwrap_or(column);
    let times = arrow::compute::cast(times, &DataType::Int64)?.as_primitive::<Int64Type>().clone();
    let nulls = arrow::buffer::NullBuffer::union(arrow::array::Array::nulls(&times), column.nulls());
    Ok(Int64Array::new(times.values().clone(), nulls))
}

/// When each row expires by this column. A row without a time is never late, and never evicted.
fn expiries(rows: &RecordBatch, column: Option<usize>) -> Result<Vec<i64>> {
    match column {
        Some(at) => Ok(event_times(rows.column(at))?.iter().map(|time| time.unwrap_or(NEVER)).collect()),
        None => Ok(vec![NEVER; rows.num_rows()]),
    }
}
