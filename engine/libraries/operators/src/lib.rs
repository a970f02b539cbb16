//! Operators that DataFusion lacks. Front ends put them into plans, and executors run them; neither needs the other for that.

mod arrangement;
pub mod batches;
mod codec;
pub mod copies;
mod expand;
mod fence;
pub mod file_lists;
mod fixed_splits;
mod hot_keys;
mod in_turn;
mod join_hint;
mod numbers;
mod one_input;
mod planner;
mod projected;
mod prunable;
mod range;
mod range_partitioning;
mod recursion;
mod sample;
mod time_slices;
mod unread;
mod updates;
mod window_keys;

pub use arrangement::{Arrangement, Spread};
pub use codec::OperatorCodec;
pub use expand::{Expand, Slot};
pub use fence::{fence, fence_all};
pub use fixed_splits::{
    PARTITION_COLUMN, SPLIT_COLUMN, assign_splits, has_fixed_splits, is_same_partition, reads_fixed_splits,
};
pub use hot_keys::{Destination, Routing, SplitHotKeys, SplitHotKeysExec, UNSPLIT};
pub use in_turn::{InOrder, UnionsInTurn};
pub use join_hint::JoinHint;
pub use numbers::{NumberRowsExec, Numbering, ROW_BITS};
pub use planner::{
    PlansItself, added_columns, has_accumulators, is_worth_tasks, physical_planner, step_as, step_of,
};
pub use projected::projected;
pub use prunable::{PrunableColumns, PrunableFiles};
pub use range::{Range, range_tasks};
pub use range_partitioning::{RangeCount, RangeKey, RangePartitioning, encoded_keys};
pub use recursion::{RecursionLimit, count_levels, limit_recursion, without_row_limit};
pub use sample::Sample;
pub use time_slices::{TimeSlices, in_time_slices};
pub use unread::UnreadSteps;
pub use updates::{AccumulatorUpdates, JobFilter, UpdateOwner};
pub use window_keys::few_partition_keys;

use datafusion::execution::TaskContext;
use datafusion_distributed::DistributedTaskContext;
use std::sync::Arc;

/// A partition's number among those of all tasks of its stage, and how many there are. Each task has `partitions`.
pub fn among_tasks(partition: usize, partitions: usize, context: &Arc<TaskContext>) -> (usize, usize) {
    let task = DistributedTaskContext::from_ctx(context);
    (task.task_index * partitions + partition, task.task_count * partitions)
}

/// The metric by which a scan of text says how far it is in its files.
pub const BYTES_READ: &str = "bytes_read";

/// The name of the operator that runs a user's own code, of which nobody knows whether it gives the same rows twice.
pub const USER_CODE: &str = "PythonExec";

/// The name of the function by which a scan asks our join's table whether a row has a match.
pub const HASH_LOOKUP: &str = "hash_lookup";
