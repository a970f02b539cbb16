//! `DynamicJoinSelection`: a join of two shuffles builds the side that has turned out far smaller, whatever was estimated.
//!
//! Each task decides for itself. That changes only the order of its rows, which no reader of a shuffle can rely on.

use crate::bounded::Plan;
use datafusion::error::Result;
use datafusion::logical_expr::JoinType;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::joins::{HashJoinExec, PartitionMode};

/// Bytes tell only roughly what a table costs, and the planned side may have been chosen for a faster kind of join.
const SIZE_RATIO_MIN: u64 = 4;

/// Gives the bytes that a task reads through a plan, if that does nothing but read a shuffle.
pub type ShuffleBytes = Box<dyn Fn(&Plan) -> Option<u64> + Send + Sync>;

/// An extension of a task's session.
pub struct TaskShuffles {
    pub bytes_of: ShuffleBytes,
    /// A smaller build side costs too little to matter.
    pub build_bytes_min: u64,
    pub may_use_words: bool,
}

impl TaskShuffles {
    pub(super) fn has_larger_build_side(&self, join: &HashJoinExec) -> bool {
        let sizes = (self.bytes_of)(join.left()).zip((self.bytes_of)(join.right()));
        sizes.is_some_and(|(build, probe)| build >= self.build_bytes_min && build / SIZE_RATIO_MIN > probe)
    }
}

/// A join with the same columns and rows that builds the other side. `None` if there is none.
pub(super) fn swapped(join: &HashJoinExec) -> Result<Option<Plan>> {
    let is_free = *join.partition_mode() == PartitionMode::Partitioned
        && !join.null_aware
        && !matches!(join.join_type(), JoinType::LeftMark | JoinType::RightMark)
        && join.fetch().is_none()
        && join.properties().output_ordering().is_none();
    if !is_free {
        return Ok(None);
    }

    // With a projection of its own it keeps its columns in their order. Its dynamic filter is dropped: no scan reads that beyond a shuffle.
    let all_columns = || Vec::from_iter(0..join.schema().fields().len());
    let projection = join.projection.as_deref().map_or_else(all_columns, <[usize]>::to_vec);
    let projected = join.builder().reset_state().with_projection(Some(projection)).build()?;
    let swapped = projected.swap_inputs(PartitionMode::Partitioned)?;
    Ok((swapped.schema() == join.schema()).then_some(swapped))
}
