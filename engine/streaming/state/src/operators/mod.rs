//! The operators. Each works on the entries of some keys in memory, and knows nothing of runs and tasks.

mod aggregate;
mod deduplicate;
mod encoded;
mod groups;
mod join;
mod limit;
mod partial_aggregate;
mod sessions;

pub use aggregate::Aggregate;
pub use deduplicate::{Deduplicate, Retention};
pub use encoded::EncodedOperator;
pub use groups::{FlatMapGroups, GroupFunction};
pub use join::{Join, JoinSide};
pub use limit::GlobalLimit;
pub use partial_aggregate::PartialAggregate;

use crate::{NEVER, Store, StoreSchema};
use arrow::array::{ArrayRef, AsArray, Int64Array, RecordBatch};
use arrow::datatypes::{DataType, Int64Type};
use datafusion::error::Result;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum OutputMode {
    Append,
    Update,
    Complete,
}

/// What one batch runs with. Times are microseconds.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct Epoch {
    pub batch: u64,
    pub mode: OutputMode,
    /// Rows at or before this are dropped.
    pub late: i64,
    /// State that expires at or before this is evicted.
    pub evict: i64,
}

/// The entries that a batch works on, beside those of its rows' keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Scan {
    Nothing,
    ExpiredBy(i64),
    All,
}

/// Takes an operator's output.
pub type Emit<'a> = &'a mut dyn FnMut(RecordBatch) -> Result<()>;

/// An operator as the query describes it. Rows of its inputs have the types that it was given.
pub trait StatefulOperator {
    /// As Spark calls it in a query's progress.
    fn name(&self) -> &'static str;

    /// At least one.
    fn stores(&self) -> Vec<StoreSchema>;

    fn output_types(&self) -> Vec<DataType>;

    /// The store in which the rows of an input look up their keys.
    fn store_read_by(&self, _input: usize) -> usize {
        0
    }

    fn scan(&self, epoch: Epoch) -> Scan {
        Scan::ExpiredBy(epoch.evict)
    }

    /// `None` if it runs only in the driver.
    fn encode(&self) -> Result<Option<EncodedOperator>>;

    fn begin<'a>(&'a self, stores: &'a mut [Store], epoch: Epoch) -> Result<Box<dyn OperatorRun + 'a>>;
}

/// An operator in one slice of a batch. It gets all rows of the slice's keys.
pub trait OperatorRun {
    fn update(&mut self, input: usize, rows: &RecordBatch, emit: Emit<'_>) -> Result<()>;

    /// Returns how many rows were late.
    fn finish(self: Box<Self>, emit: Emit<'_>) -> Result<u64>;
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
